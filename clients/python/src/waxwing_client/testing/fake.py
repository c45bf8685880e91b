"""Clients without nodes, for unit tests."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from copy import deepcopy
from datetime import datetime, timedelta, timezone
from typing import TYPE_CHECKING, Any, cast

from .._jobs import batch_number, event_row, job_number, seconds
from .._once import once_keys
from .._options import check_no_options, check_publish, check_tenant
from ..errors import WaxwingError
from ..http import Confirm, Http
from ..model import (
    EventReply,
    History,
    Identifier,
    Message,
    Person,
    Published,
    StoredState,
    identifier,
)
from .memory import Memory
from .nodes import ISSUER, SECRET
from .states import States

if TYPE_CHECKING:
    from ..client import Client


class Fake(Http):
    """A client with the methods of `Http` that keeps everything in memory.

        fake = Fake()
        greet(fake, "room:1")
        assert fake.messages[0].text == "hello"

    All topics have history. Presences stay until `absent` or `remove`, whatever their `ttl` is.

    Events run at once in each `StateTopic` that the test has imported, and so do the events that
    they send. An exception in a method reaches the test. `messages` and `jobs` have the effects.
    """

    def __init__(self) -> None:
        super().__init__("http://fake.invalid", app="", secret=SECRET, issuer=ISSUER)
        self._pages, self._follows_tenant = ("http://fake.invalid",), True
        self._memories: dict[str, Memory] = {}
        #: What was enqueued: `queue`, `kind`, `payload`, `namespace` and the options. No job runs.
        self.jobs: list[dict[str, Any]] = []
        #: The batches, with `jobs`, `then` and `namespace`. Their jobs are also in `jobs`.
        self.batches: list[dict[str, Any]] = []
        # An id is a position in these lists, which also have the entries without a commit.
        self._all_jobs: list[dict[str, Any]] = []
        self._all_batches: list[dict[str, Any]] = []
        self._states = States(self)

    @property
    def messages(self) -> list[Message]:
        """What was published without a namespace, the oldest first."""
        return self._memory(None).messages

    def messages_of(self, namespace: str) -> list[Message]:
        """Return what was published for a tenant."""
        return self._memory(namespace).messages

    def removed(self, namespace: str | None = None) -> list[tuple[str, str | None]]:
        """Return the user and the topic of each call of `remove`."""
        return self._memory(namespace).removed

    def connect(self, *, namespace: str | None = None) -> Client:
        """Return an asynchronous client for the same topics."""
        from .fake_client import FakeClient

        return cast("Client", FakeClient(self._memory(namespace), namespace))

    def publish(
        self,
        topic: str,
        data: object,
        *,
        event: str = "",
        headers: Mapping[str, str] | None = None,
        confirm: Confirm = "node",
        once: Identifier | None = None,
        namespace: str | None = None,
    ) -> Published:
        check_publish(confirm)
        return self._memory_of(namespace).publish(topic, data, event, headers or {}, once)

    def publish_many(
        self,
        messages: Iterable[Message | tuple[str, object]],
        *,
        confirm: Confirm = "node",
        once: Iterable[Identifier | None] | None = None,
        namespace: str | None = None,
    ) -> list[Published | WaxwingError]:
        check_publish(confirm)
        messages = list(messages)
        keys: list[dict[str, Any]] = [
            {"once": it} if it else {} for it in once_keys(once, len(messages))
        ]
        return [
            self.publish(
                it.topic, it.data, event=it.event, headers=it.headers, namespace=namespace, **key
            )
            if isinstance(it, Message)
            else self.publish(*it, namespace=namespace, **key)
            for it, key in zip(messages, keys, strict=True)
        ]

    def read_state(self, topic: str, *, namespace: str | None = None) -> StoredState:
        return deepcopy(self._states.read(self._name_of(namespace), topic))

    def delete_state(self, topic: str, *, namespace: str | None = None) -> None:
        self._states.delete(self._name_of(namespace), topic)

    def page_event(
        self,
        topic: str,
        event: str,
        payload: object = None,
        *,
        user: Identifier | None = None,
        namespace: str | None = None,
    ) -> EventReply:
        """Send an event to a `StateTopic` as a page of this user."""
        return self._page("event", topic, event_row(event, payload, user=user), namespace)

    def page_join(
        self,
        topic: str,
        payload: object = None,
        *,
        user: Identifier | None = None,
        namespace: str | None = None,
    ) -> EventReply:
        """Call `on_join` of a `StateTopic` for a page of this user."""
        return self._page("join", topic, event_row("", payload, user=user), namespace)

    def page_leave(
        self, topic: str, *, user: Identifier | None = None, namespace: str | None = None
    ) -> None:
        """Call `on_leave` of a `StateTopic` for a page of this user."""
        self._page("leave", topic, event_row("", None, user=user), namespace)

    @property
    def now(self) -> datetime:
        """The clock of topics with state. Set it at the start, and move it with `advance`."""
        return self._states.now

    @now.setter
    def now(self, time: datetime) -> None:
        self._states.now = time.astimezone(timezone.utc)

    def advance(self, by: float | timedelta) -> None:
        """Move the clock by these seconds, and run each timer that is due at its own time."""
        self._states.advance(seconds(by))

    def _page(
        self, type: str, topic: str, row: dict[str, Any], namespace: str | None
    ) -> EventReply:
        page = {"type": type, "client": f"page-{row.get('user', '')}"}
        return self._states.send(self._name_of(namespace), topic, row | page)

    def _add_job(self, queue: str, row: dict[str, Any], namespace: str | None) -> int:
        self.jobs.append({"queue": queue, "namespace": namespace or "default", **row})
        self._all_jobs.append(self.jobs[-1])
        return len(self._all_jobs)

    def _add_batch(self, row: dict[str, Any], namespace: str | None) -> int:
        for job in row["jobs"]:
            self._add_job(job["queue"], job, namespace)
        self.batches.append({"namespace": _name(namespace), "then": None, **row})
        self._all_batches.append(self.batches[-1])
        return len(self._all_batches)

    def add_to_batch(
        self, id: int, jobs: Iterable[Mapping[str, Any]], *, namespace: str | None = None
    ) -> None:
        namespace = self._job_namespace(namespace)
        batch = _find(self._all_batches, batch_number(id), namespace)
        for job in list(jobs):
            self._add_job(job["queue"], dict(job), namespace)
            batch["jobs"].append(job)

    def _defer(self, enqueue: Callable[[], int]) -> tuple[int | None, Callable[[], object]]:
        job_count, batch_count = len(self.jobs), len(self.batches)
        id = enqueue()
        jobs, batches = self.jobs[job_count:], self.batches[batch_count:]
        del self.jobs[job_count:], self.batches[batch_count:]

        def commit() -> None:
            self.jobs += jobs
            self.batches += batches

        return id, commit

    def _report(self, id: str, progress: object, attempt: int, namespace: str) -> None:
        _find(self._all_jobs, int(job_number(id)), namespace)["progress"] = progress

    def read_job(self, id: int | str, *, namespace: str | None = None) -> dict[str, Any]:
        """Return an entry of `jobs`. It is `ready` until the test sets its `status`."""
        number = int(job_number(id))
        new: dict[str, Any] = {"id": number, "status": "ready", "attempt": 0, "progress": None}
        new |= {"error": None, "worker": None, "started_at": None, "result": None, "errors": []}
        return new | _find(self._all_jobs, number, self._job_namespace(namespace))

    def cancel_job(self, id: int | str, *, namespace: str | None = None) -> dict[str, Any]:
        """Remove an entry from `jobs`, unless the test has set its `status` to `done`."""
        record = self.read_job(id, namespace=namespace)
        if record["status"] == "done":
            hint = "nothing is left to cancel"
            raise WaxwingError(f"the job {id} is done", code="conflict", hint=hint)
        index = int(job_number(id)) - 1
        self.jobs[:] = [it for it in self.jobs if it is not self._all_jobs[index]]
        self._all_jobs[index] = {"namespace": None}
        return record

    def read_batch(self, id: int, *, namespace: str | None = None) -> dict[str, Any]:
        """Return an entry of `batches`. The test can set its `status` and its counts there."""
        batch = _find(self._all_batches, batch_number(id), self._job_namespace(namespace))
        counts = {"total": len(batch["jobs"]), "done": 0, "failed": 0, "cancelled": 0}
        return {"id": id, "status": "running", **counts, **batch}

    def _add_event(
        self, topic: str, row: dict[str, Any], wait: bool, namespace: str | None
    ) -> EventReply:
        reply = self._states.send(self._name_of(namespace), topic, row)
        return reply if wait else EventReply(reply.id, "waiting")

    def who(self, topic: str, *, namespace: str | None = None) -> list[Person]:
        return self._memory_of(namespace).people(topic)

    def count(self, topic: str, *, namespace: str | None = None) -> int:
        return len(self.who(topic, namespace=namespace))

    def present(
        self,
        topic: str,
        key: Identifier,
        meta: object = None,
        *,
        id: Identifier = "1",
        ttl: float = 30.0,
        namespace: str | None = None,
    ) -> None:
        self._memory_of(namespace).track(topic, identifier("key", key), identifier("id", id), meta)

    def absent(
        self, topic: str, key: Identifier, *, id: Identifier = "1", namespace: str | None = None
    ) -> None:
        self._memory_of(namespace).untrack(topic, identifier("key", key), identifier("id", id))

    def history(
        self, topic: str, *, since: str | int = "", limit: int = 100, namespace: str | None = None
    ) -> History:
        return self._memory_of(namespace).history(topic, since, limit)

    def watch(
        self, topic: str, *, repeat: bool = False, namespace: str | None = None
    ) -> Iterator[list[Person]]:
        """Yield who is present, once."""
        yield self.who(topic, namespace=namespace)

    def remove(
        self,
        user: Identifier,
        topic: str | None = None,
        *,
        refuse_for: float | None = None,
        namespace: str | None = None,
    ) -> list[str]:
        check_no_options('remove("ann", refuse_for=60)', topic)
        self._memory_of(namespace).remove(identifier("user", user), topic)
        return []

    def _name_of(self, namespace: str | None) -> str:
        return _name(self._namespace_of(namespace))

    def _memory_of(self, namespace: str | None) -> Memory:
        return self._memory(self._namespace_of(namespace))

    def _memory(self, namespace: str | None) -> Memory:
        return self._memories.setdefault(_name(namespace), Memory())


def _find(rows: list[dict[str, Any]], id: int, namespace: str | None) -> dict[str, Any]:
    if 0 < id <= len(rows) and rows[id - 1]["namespace"] == _name(namespace):
        return rows[id - 1]
    raise WaxwingError(f"the id {id} is unknown", code="not_found", hint="check the namespace")


def _name(namespace: str | None) -> str:
    return "default" if namespace is None else check_tenant(namespace)
