"""One run of a job's function: its progress, and the request to stop.

Python can't end a thread. So a function that should stop counts as running until it returns, and
this process starts no second copy of its job.
"""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, nullcontext
from contextvars import ContextVar
from dataclasses import dataclass, field
from threading import Event, Lock, Thread
from typing import Any

from .._json import dumps, loads, utf8
from .._tenant import in_tenant
from .._trace import in_trace
from ..errors import SettingError, WaxwingError
from ..handlers import Call
from ..http import Http
from .outcome import error_answer, later

_PROGRESS_BYTES_MAX = 4 << 10
#: The pauses between two reports of progress, two searches for a pushed job, and two checks.
_REPORT_SECONDS, _SEARCH_SECONDS, _CHECK_SECONDS = 0.25, 2.0, 0.1

log = logging.getLogger("waxwing_client")
current: ContextVar[Attempt | None] = ContextVar("job", default=None)
_lock = Lock()
_running: dict[str, Attempt] = {}


class JobStopped(BaseException):
    """The job has timed out or was cancelled, or its worker stops. `except Exception` misses it."""


@dataclass
class Control:
    """The changing values of an attempt, which its threads share."""

    #: None if the function was called directly.
    client: Callable[[], Http] | None = None
    deadline: float = math.inf
    reason: str = ""
    progress: str | None = None
    ended: Event = field(default_factory=Event)
    reporter: Thread | None = None

    def stop_reason(self) -> str:
        return "the job has timed out" if time.monotonic() > self.deadline else self.reason


@dataclass(frozen=True)
class Attempt(Call):
    """The `Call` of a running job, with `id`, `uid`, `attempt`, `group` and `namespace`."""

    _control: Control = field(default_factory=Control, repr=False, compare=False)

    def __post_init__(self) -> None:
        if not self.uid:  # in a direct call
            object.__setattr__(self, "uid", self.id)

    def progress(self, value: object) -> None:
        """Show up to 4 KiB of JSON in the job's topic, and call `raise_if_stopped`.

        It does not wait. A thread sends the newest value, up to four times a second.
        """
        if len(utf8(text := dumps(value))) > _PROGRESS_BYTES_MAX:
            raise SettingError("progress", "it has more than 4 KiB; report a number or an id")
        self._control.progress = text
        self.raise_if_stopped()

    def raise_if_stopped(self) -> None:
        """Raise `JobStopped` if the job should stop. Call it between the steps of a long job."""
        control = self._control
        if reason := control.stop_reason():
            raise JobStopped(reason)
        with _lock:
            if control.client and not control.reporter and (control.progress or self.timeout):
                control.reporter = Thread(target=self._report, args=[control.client], daemon=True)
                control.reporter.start()

    def sleep(self, seconds: float) -> None:
        """Wait like `time.sleep`, but raise `JobStopped` as soon as the job should stop."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            self.raise_if_stopped()
            time.sleep(min(left, _CHECK_SECONDS))

    def _report(self, client: Callable[[], Http]) -> None:
        control, sent, searched, has_warned = self._control, None, time.monotonic(), False
        while True:
            is_last, text = control.ended.is_set(), control.progress
            # A WSGI view can't see that the node has closed the request of a cancelled job.
            if self.timeout and not is_last and time.monotonic() > searched + _SEARCH_SECONDS:
                searched = time.monotonic()
                try:
                    client().read_job(self.id, namespace=self.namespace)
                except WaxwingError as error:
                    if error.code == "not_found":
                        control.reason = "the job was cancelled"
            try:
                if text and text != sent and not control.stop_reason():
                    client()._report(self.id, loads(text), self.attempt, self.namespace)
                    sent = text
            except WaxwingError as error:
                if not has_warned:
                    log.warning("%s can't report its progress: %s", self.id, error)
                has_warned = True
            if is_last:
                return
            control.ended.wait(_REPORT_SECONDS)


def current_job() -> Attempt:
    """Return the running job. If a test calls the function, this is a first attempt."""
    if attempt := current.get():
        return attempt
    raise WaxwingError("no job is running", hint="call current_job() in a function with @job")


@contextmanager
def as_current(attempt: Attempt) -> Iterator[None]:
    """Set the result of `current_job`, and the current tenant."""
    before = current.set(attempt)
    # A test that calls the function may know nothing about namespaces.
    has_tenant = attempt._control.client or attempt.namespace != "default"
    try:
        with in_tenant(attempt.namespace, is_job=True) if has_tenant else nullcontext():
            yield
    finally:
        current.reset(before)


def run(attempt: Attempt, function: Callable[[Attempt], dict[str, Any]]) -> dict[str, Any]:
    """Return the answer of `function`, after the last progress is sent."""
    control, queue = attempt._control, (attempt.namespace, attempt.queue)
    with _lock:
        if previous := _running.get(attempt.id):
            # The nodes repeat an attempt after their own failure, which must cost the job nothing.
            has_time = time.monotonic() < previous._control.deadline
            if previous.attempt == attempt.attempt and has_time:
                return later(5).answer
            hint = "call current_job().raise_if_stopped() between the steps of the job"
            return {"status": "error", "error": f"the previous attempt still runs; {hint}"}
        if attempt.concurrency and attempt.concurrency <= sum(
            (it.namespace, it.queue) == queue for it in _running.values()
        ):
            return later(5).answer
        _running[attempt.id] = attempt
    try:
        if reason := control.stop_reason():
            raise JobStopped(reason)
        with as_current(attempt), in_trace(attempt.traceparent):
            return function(attempt)
    except JobStopped as error:
        log.warning("%s (%s) has stopped: %s", attempt.id, attempt.kind, error)
        is_handed_back = (
            control.reason and not attempt.timeout and time.monotonic() < control.deadline
        )
        return later(0).answer if is_handed_back else error_answer(error)
    finally:
        control.ended.set()
        if control.reporter:
            control.reporter.join()
        with _lock:
            del _running[attempt.id]


async def until_stopped(pending: Awaitable[Any]) -> Any:
    """Return the result of an asynchronous job. Cancel it if the job should stop."""
    task = asyncio.ensure_future(pending)
    if isinstance(task, asyncio.Task) and (attempt := current.get()):
        task.set_name(f"{attempt.id} ({attempt.kind})")
    try:
        while (await asyncio.wait([task], timeout=_CHECK_SECONDS))[1]:
            current_job().raise_if_stopped()
        return task.result()
    finally:
        task.cancel()
        await asyncio.wait([task])
