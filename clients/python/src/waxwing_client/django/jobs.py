"""Functions that run as jobs: how they are enqueued, and how a call runs them.

A job that fails changes neither the answers nor the writes of the other jobs in its request.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from contextvars import ContextVar
from copy import copy
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cache, partial
from inspect import isawaitable, signature
from typing import Any

from asgiref.sync import async_to_sync, sync_to_async
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import got_request_exception
from django.db import connections, transaction
from django.http import HttpRequest
from django.utils.asyncio import async_unsafe
from django.utils.module_loading import autodiscover_modules

from .._jobs import error_text, job_row, seconds
from .._json import dumps, loads
from ..errors import WaxwingError
from ..handlers import Answer, Call, Effect
from ..model import Identifier
from ._sql import encode_json, select, uses_sql
from .client import client
from .publish import log, publishing_to, tenant_of

_ENQUEUE = """SELECT waxwing.enqueue(%s::text, %s::text, %s::text::json, %s::text,
  greatest(%s::timestamptz, clock_timestamp() + %s::float8 * interval '1 s'),
  %s::integer, %s::text, %s::text, %s::text)"""

#: The jobs by queue and kind.
_jobs: dict[tuple[str, str], Job] = {}
_call: ContextVar[Call] = ContextVar("job")


class Job:
    """A function with `@job`. Calling it runs the function at once, as a test needs."""

    def __init__(self, function: Callable[..., Any], queue: str, kind: str) -> None:
        self.function, self.queue, self.kind = function, queue, kind
        self._signature = signature(function)
        self._path = f"{function.__module__}.{function.__qualname__}"
        self._options: dict[str, Any] = {}
        if "group" in self._signature.parameters:
            text = f"the job {self._path} has the parameter group, which enqueue() uses itself"
            raise ImproperlyConfigured(f"{text}; rename it, for example to group_id")

    def __call__(self, *arguments: Any, **named: Any) -> Any:
        return self.function(*arguments, **named)

    def options(
        self,
        *,
        after: float | timedelta | None = None,
        run_at: datetime | None = None,
        priority: int | None = None,
        key: Identifier | None = None,
        once: Identifier | None = None,
        namespace: str | None = None,
        using: str | None = None,
    ) -> Job:
        """Return a copy with options of `Http.enqueue`: `welcome.options(after=60).enqueue()`.

        `using` names the database. In a job or a live part, the default `namespace` is its own.
        """
        given = {"after": after, "run_at": run_at, "priority": priority, "key": key, "once": once}
        given |= {"namespace": namespace, "using": using}
        other = copy(self)
        other._options = self._options | {name: it for name, it in given.items() if it is not None}
        return other

    @async_unsafe("enqueue() waits for the database. Use: await aenqueue(...)")
    def enqueue(self, /, *, group: Identifier | None = None, **arguments: Any) -> int | None:
        """Enqueue the job in the current transaction, and return its id.

        `arguments` are those of the function, and travel as JSON. Groups take turns in a queue.

        If the database is not PostgreSQL, a node receives the job by HTTP after the commit. Then
        the result is None in a transaction, and a failed request raises its error after the commit.
        """
        options = dict(self._options)
        using, namespace = options.pop("using", None), tenant_of(options.pop("namespace", None))
        row = self._row(arguments, group, options)
        if uses_sql(using):
            values: list[Any] = [self.queue, self.kind, encode_json(row["payload"])]
            values += map(row.get, ("group", "run_at", "after", "priority", "key", "once"))
            return int(select(_ENQUEUE, values, namespace, using))
        options |= {"group": group, "namespace": namespace}
        send = partial(client().enqueue, self.queue, self.kind, row["payload"], **options)
        if not transaction.get_connection(using).in_atomic_block:
            return send()
        transaction.on_commit(send, using)
        return None

    async def aenqueue(self, /, *, group: Identifier | None = None, **arguments: Any) -> int | None:
        """Enqueue the job in asynchronous code."""
        return await sync_to_async(partial(self.enqueue, group=group, **arguments))()

    def effect(self, /, *, group: Identifier | None = None, **arguments: Any) -> Effect:
        """Return an effect for `done` or `failed`, which enqueues the job in the same namespace."""
        if self._options.keys() & {"namespace", "using"}:
            raise TypeError("an effect has no namespace and no using; call enqueue() instead")
        return {"type": "job", "queue": self.queue, **self._row(arguments, group, self._options)}

    def _row(
        self, arguments: dict[str, Any], group: Identifier | None, options: dict[str, Any]
    ) -> dict[str, Any]:
        try:
            self._signature.bind(**arguments)
        except TypeError as error:
            hint = "pass the function's arguments by name, and options with .options(...)"
            raise TypeError(f"the job {self.kind}: {error}; {hint}") from None
        return job_row(self.kind, arguments, group=group, **options)


def job(*, queue: str = "default", kind: str | None = None) -> Callable[[Callable[..., Any]], Job]:
    """Decorate a function in the module `jobs` of an application. The view of `handler` runs it.

        @job(queue="mail")
        def welcome(user): ...

    `kind` names the job in its queue, and is the function's name by default. The function may be
    asynchronous. It returns None, `done`, `failed` or `later`. After an exception, it runs again.
    """

    def register(function: Callable[..., Any]) -> Job:
        new = Job(function, queue, kind or function.__name__)
        old = _jobs.get((queue, new.kind), new)
        if old._path != new._path:
            text = f"{old._path} and {new._path} are both the job {new.kind} of the queue {queue}"
            raise ImproperlyConfigured(f'{text}; give one of them another kind="..."')
        _jobs[queue, new.kind] = new
        return new

    return register


@dataclass(frozen=True)
class Outcome:
    """The result of `done`, `failed` or `later`."""

    answer: dict[str, Any]


def done(*effects: Effect) -> Outcome:
    """End a job with effects, which commit with its end.

    An effect is `handlers.publish(event, payload, topic=...)` or `Job.effect(...)`.
    """
    return Outcome({"status": "done", "effects": list(effects)})


def failed(error: str, *effects: Effect) -> Outcome:
    """End a job as failed, without a further attempt."""
    return Outcome({"status": "failed", "error": error_text(str(error)), "effects": list(effects)})


def later(after: float | timedelta) -> Outcome:
    """Run a job again after these seconds. This attempt does not count."""
    return Outcome({"status": "later", "after": seconds(after)})


def current_job() -> Call:
    """Return the call of the running job, with `id`, `attempt`, `group` and `namespace`."""
    if call := _call.get(None):
        return call
    raise WaxwingError("no job is running", hint="call current_job() in a job that a node calls")


def answer(call: Call, request: HttpRequest) -> Answer:
    """Run the function of a call."""
    before = _call.set(call)
    try:
        with ExitStack() as stack:
            stack.enter_context(publishing_to(call.namespace))
            for alias, database in connections.settings.items():
                if database["ATOMIC_REQUESTS"]:
                    stack.enter_context(transaction.atomic(alias))
            return _run(call)
    except Exception as error:
        got_request_exception.send(sender=None, request=request)
        logging.getLogger("django.request").exception("%s (%s) failed", call.id, call.kind)
        return {"status": "error", "error": error_text(f"{type(error).__name__}: {error}")}
    finally:
        _call.reset(before)


def _run(call: Call) -> Answer:
    _discover()
    found = _jobs.get((call.queue, call.kind))
    if found is None:
        hint = f'write @job(queue="{call.queue}") above it, in jobs.py of an installed application'
        raise LookupError(f"no function has the kind {call.kind!r}; {hint}")
    arguments = {} if call.payload is None else call.payload
    if not isinstance(arguments, dict):
        raise TypeError("the payload is no JSON object; send the function's arguments by name")
    result = found.function(**arguments)
    if isawaitable(result):
        result = async_to_sync(_wait)(result)
    if isinstance(result, Outcome):
        # An effect that JSON can't hold must fail here, and not with the complete response.
        checked: dict[str, Any] = loads(dumps(result.answer))
        return checked
    if result is not None:
        log.warning("the result of the job %s is ignored; return None or done(...)", call.kind)
    return {"status": "done"}


async def _wait(pending: Awaitable[Any]) -> Any:
    return await pending


@cache
def _discover() -> None:
    autodiscover_modules("jobs")
