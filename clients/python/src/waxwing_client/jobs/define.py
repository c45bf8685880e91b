"""Functions with `@job`: how they are enqueued, and how an attempt finds its function."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from copy import copy
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cache, partial
from inspect import isawaitable
from typing import Any, ClassVar, TypeVar, overload
from uuid import uuid4

from .._annotations import signature
from .._jobs import batch_number, job_number, job_row
from .._sql import encode_json, select_in
from .._tenant import tenant_of
from ..handlers import Effect
from ..http import Http
from ..model import Identifier, identifier
from .attempt import Attempt, as_current, current

_ENQUEUE = """SELECT waxwing.enqueue(%s::text, %s::text, %s::text::json, %s::text,
  greatest(%s::text::timestamptz, clock_timestamp() + %s::float8 * interval '1 s'),
  %s::integer, %s::text, %s::text, %s::text)"""
_ENQUEUE_BATCH = "SELECT waxwing.enqueue_batch(%s::text::json, %s::text::json, %s::text, %s::text)"
_ADD_TO_BATCH = "SELECT 0, waxwing.add_to_batch(%s::bigint, %s::text::json, %s::text)"

_Job = TypeVar("_Job", bound="Job")
#: Enqueues with a client in a namespace, and returns the id.
Send = Callable[[Http, str | None], int]

#: The jobs by queue and kind.
registry: dict[tuple[str, str], Job] = {}
default_client = cache(Http)


class Job:
    """A function with `@job`. Calling it runs the function at once, as a test needs."""

    _mistake: ClassVar[type[Exception]] = TypeError

    def __init__(self, function: Callable[..., Any], queue: str, kind: str) -> None:
        self.function, self.queue, self.kind = function, queue, kind
        self._signature = signature(function)
        self._path = f"{function.__module__}.{function.__qualname__}"
        self._options: dict[str, Any] = {}
        if "group" in self._signature.parameters:
            text = f"the job {self._path} has the parameter group, which enqueue() uses itself"
            raise self._mistake(f"{text}; rename it, for example to group_id")

    def __call__(self, /, *arguments: Any, **named: Any) -> Any:
        place = self._options.get("namespace", "default"), "", int(time.time() * 1000)
        values: Any = {"queue": self.queue, "kind": self.kind, "attempt": 1, "payload": named}
        attempt = current.get() or Attempt("job", f"job_{uuid4().hex}", "", *place, **values)

        async def wait(pending: Awaitable[Any]) -> Any:
            with as_current(attempt):
                return await pending

        with as_current(attempt):
            result = self.function(*arguments, **named)
        return wait(result) if isawaitable(result) else result

    def options(
        self: _Job,
        *,
        after: float | timedelta | None = None,
        run_at: datetime | None = None,
        priority: int | None = None,
        key: Identifier | None = None,
        once: Identifier | None = None,
        namespace: str | None = None,
        using: Any = None,
    ) -> _Job:
        """Return a copy with options of `Http.enqueue`: `welcome.options(after=60).enqueue()`.

        `using` is a session or connection of SQLAlchemy, an `Http` or a `Fake`. In Django, it names
        the database. In a job or a live part, the default `namespace` is its own.
        """
        given = {"after": after, "run_at": run_at, "priority": priority, "key": key, "once": once}
        given |= {"namespace": namespace, "using": using}
        other = copy(self)
        other._options = self._options | {name: it for name, it in given.items() if it is not None}
        return other

    def enqueue(self, /, *, group: Identifier | None = None, **arguments: Any) -> int | None:
        """Enqueue the job in the transaction of `using`, or else by HTTP. Return its id.

        `arguments` are those of the function, and travel as JSON. Groups take turns in a queue.
        """
        options = dict(self._options)
        using, namespace = options.pop("using", None), options.pop("namespace", None)
        return self._add(self.queue, self._row(arguments, group, options), namespace, using)

    async def aenqueue(self, /, *, group: Identifier | None = None, **arguments: Any) -> int | None:
        """Enqueue the job in asynchronous code, also with an `AsyncSession` as `using`."""

        def enqueue(using: Any = None) -> int | None:
            return self.options(using=using).enqueue(group=group, **arguments)

        return await getattr(self._options.get("using"), "run_sync", asyncio.to_thread)(enqueue)

    def effect(self, /, *, group: Identifier | None = None, **arguments: Any) -> Effect:
        """Return an effect for `done` or `failed`, which enqueues the job in the same namespace."""
        if self._options.keys() & {"namespace", "using"}:
            raise TypeError("an effect has no namespace and no using; call enqueue() instead")
        return {"type": "job", "queue": self.queue, **self._row(arguments, group, self._options)}

    def prepare(self, /, *, group: Identifier | None = None, **arguments: Any) -> Prepared:
        """Return the job with its arguments, for `enqueue_batch`."""
        if self._options.keys() & {"namespace", "using"}:
            raise TypeError("a batch has one namespace and one using; pass them to enqueue_batch")
        return Prepared(self, group, arguments)

    def _row(
        self, arguments: dict[str, Any], group: Identifier | None, options: dict[str, Any]
    ) -> dict[str, Any]:
        try:
            self._signature.bind(**arguments)
        except TypeError as error:
            hint = "pass the function's arguments by name, and options with .options(...)"
            raise TypeError(f"the job {self.kind}: {error}; {hint}") from None
        return job_row(self.kind, arguments, group=group, **options)

    @classmethod
    def _decorate(cls, function: Callable[..., Any] | None, queue: str, kind: str | None) -> Any:
        """Return the job of a function, or without a function the decorator."""
        if function is None:
            return partial(cls._decorate, queue=queue, kind=kind)
        if not callable(function):
            raise TypeError('@job takes its options by name; write @job(queue="mail")')
        return cls(function, queue, kind or function.__name__)._register()

    def _register(self: _Job) -> _Job:
        old = registry.get((self.queue, self.kind), self)
        if old._path != self._path:
            text = f"{old._path} and {self._path} are both the job {self.kind}"
            hint = 'give one of them another kind="..."'
            raise self._mistake(f"{text} of the queue {self.queue}; {hint}")
        registry[self.queue, self.kind] = self
        return self

    @classmethod
    def _add(cls, queue: str, row: dict[str, Any], namespace: str | None, using: Any) -> int | None:
        def send(http: Http, namespace: str | None) -> int:
            run_at = row.get("run_at") and datetime.fromisoformat(row["run_at"])
            options: dict[str, Any] = {**row, "run_at": run_at}
            return http.enqueue(queue, namespace=namespace, **options)

        values = [queue, row["kind"], encode_json(row["payload"])]
        values += map(row.get, ("group", "run_at", "after", "priority", "key", "once"))
        return cls._store(_ENQUEUE, values, send, namespace, using)

    @staticmethod
    def _store(
        sql: str, values: list[Any], send: Send, namespace: str | None, using: Any
    ) -> int | None:
        attempt = current.get()
        if attempt and attempt._control.client:
            namespace = attempt.namespace if namespace is None else namespace
            using = attempt._control.client() if using is None else using
        if using is None or isinstance(using, Http):
            return send(using or default_client(), namespace)
        return int(select_in(using, sql, [*values, tenant_of(namespace)]))


@dataclass(frozen=True)
class Prepared:
    """The result of `Job.prepare`."""

    job: Job
    group: Identifier | None
    arguments: dict[str, Any]

    def row(self, **more: None) -> dict[str, Any]:
        row = self.job._row(dict(**self.arguments, **more), self.group, self.job._options)
        return {"queue": self.job.queue, **row}


@overload
def job(function: Callable[..., Any], /, *, queue: str = ..., kind: str | None = ...) -> Job: ...
@overload
def job(*, queue: str = ..., kind: str | None = ...) -> Callable[[Callable[..., Any]], Job]: ...
def job(
    function: Callable[..., Any] | None = None,
    /,
    *,
    queue: str = "default",
    kind: str | None = None,
) -> Any:
    """Decorate a function that a worker runs.

        @job(queue="mail")
        def welcome(user): ...

    A bare `@job` uses the queue `default`. `kind` names the job in its queue, and is the function's
    name by default. The function may be asynchronous. It returns `done`, `failed`, `later` or a
    JSON value. After an exception, it runs again.
    """
    return Job._decorate(function, queue, kind)


def enqueue_batch(
    jobs: Iterable[Prepared],
    *,
    then: Prepared | None = None,
    once: Identifier | None = None,
    namespace: str | None = None,
    using: Any = None,
) -> int | None:
    """Enqueue jobs of `Job.prepare` together, as `Job.enqueue` does. Return the id of the batch.

    `then` starts once, when all have ended. Its parameter `batch` receives a dict with `id`,
    `total`, `done`, `failed` and `cancelled`. Over HTTP, a batch has up to 1,000 jobs.

    The id is None only in a Django transaction on another database than PostgreSQL.
    """
    jobs, last = list(jobs), None
    every = [*jobs, then] if then else jobs
    if not every or not all(isinstance(it, Prepared) for it in every):
        raise TypeError("a batch needs prepared jobs or then; write resize.prepare(photo=7)")
    if then:
        if not any(
            it.name == "batch" or it.kind is it.VAR_KEYWORD
            for it in then.job._signature.parameters.values()
        ):
            raise TypeError(f"the job {then.job.kind} ends a batch; give it the parameter batch")
        last = then.row(batch=None)
        del last["payload"]["batch"]
    rows, once = [it.row() for it in jobs], None if once is None else identifier("once", once)

    def send(http: Http, namespace: str | None) -> int:
        return http.enqueue_batch(rows, then=last, once=once, namespace=namespace)

    values = [encode_json(rows), last and encode_json(last), once]
    return every[0].job._store(_ENQUEUE_BATCH, values, send, namespace, using)


def add_to_batch(
    id: int, jobs: Iterable[Prepared], *, namespace: str | None = None, using: Any = None
) -> None:
    """Add jobs of `Job.prepare` to a batch that has not ended, as `enqueue_batch` does.

    In a job, which can run twice, give each added job the option `once`.
    """
    id, jobs = batch_number(id), list(jobs)
    if not all(isinstance(it, Prepared) for it in jobs):
        raise TypeError("a batch needs prepared jobs; write resize.prepare(photo=7)")
    rows = [it.row() for it in jobs]

    def send(http: Http, namespace: str | None) -> int:
        http.add_to_batch(id, rows, namespace=namespace)
        return id

    if jobs:
        jobs[0].job._store(_ADD_TO_BATCH, [id, encode_json(rows)], send, namespace, using)


def job_topic(id: int | str) -> str:
    """Return the topic on which a page follows the status and the progress of a job."""
    return f"waxwing:job:{job_number(id)}"


def batch_topic(id: int) -> str:
    """Return the topic on which a page follows the counts of a batch."""
    return f"waxwing:batch:{batch_number(id)}"


def call_function(call: Attempt, place: str) -> Any:
    """Call the function of an attempt. `place` says where such functions belong."""
    found = registry.get((call.queue, call.kind))
    if found is None:
        hint = f'write @job(queue="{call.queue}") above it, {place}'
        raise LookupError(f"no function has the kind {call.kind!r}; {hint}")
    arguments = {} if call.payload is None else call.payload
    if not isinstance(arguments, dict):
        raise TypeError("the payload is no JSON object; send the function's arguments by name")
    return found.function(**arguments)
