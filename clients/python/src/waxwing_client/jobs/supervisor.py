"""Gives a worker's jobs to child processes, and replaces a child that hangs, grows or dies.

A job has an answer only after its function or its process has ended. The end of a child uses an
attempt only of the job that caused it. If that job is unknown, each runs again alone, with the same
ticket.

An exclusive supervisor never has two children, so the application's locks and ports work.
"""

from __future__ import annotations

import math
import os
import signal
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from threading import Condition, Event, Thread
from typing import Any

from ..errors import SettingError, WaxwingError
from .attempt import Control, log
from .child import APPLICATION, SIGNALS, Application, Command, Pairs, Process
from .outcome import later

#: The time for a function to return after the request to stop, and for a child to exit.
RETURN_SECONDS = 2.0
#: The suspect of a crash waits for jobs up to this age, and then runs alone for this time.
ALONE_SECONDS = 30.0
#: A child without a heartbeat for this time has a job that holds the GIL.
_BLOCKED_SECONDS = 1.5
#: A surplus child exits after this time without a job.
_IDLE_SECONDS = 5.0
#: A start hangs after this time, if it also takes four times as long as the previous one.
_START_SECONDS = 120.0
_CHECK_SECONDS = 0.1
_FAILED_STARTS_MAX = 3


@dataclass
class Held:
    """A job that the worker has taken, until a node has stored its result."""

    row: dict[str, Any]
    control: Control
    extended: float = field(default_factory=time.monotonic)
    answer: dict[str, Any] | None = None
    send_at: float = 0.0
    started: float = -math.inf
    #: When the supervisor has sent the reason to stop.
    stopped: float = math.inf

    def alone_seconds(self) -> float:
        """The time grows, so that a job which crashes late also ends up alone."""
        return ALONE_SECONDS * 4.0 ** min(max(int(self.row.get("crashes", 1)) - 1, 0), 10)

    def is_old_at(self) -> float:
        return self.started + ALONE_SECONDS


@dataclass(eq=False)
class _Child:
    process: Process = field(init=False)
    jobs: dict[str, Held] = field(default_factory=dict)
    #: None until the child has imported the application.
    heard: float | None = None
    used: float = field(default_factory=time.monotonic)
    is_late: bool = False
    #: The suspect that the child runs, and the time from which other jobs may join it.
    suspect: Held | None = None
    alone_until: float = -math.inf
    has_stuck_job: bool = False
    was_recalled: bool = False
    too_large_at: float = math.inf
    exit_by: float = math.inf
    #: Why the supervisor has killed the child, and whether it knows the responsible jobs.
    cause: str = ""
    knows_culprits: bool = False

    def is_blocked(self, now: float) -> bool:
        return bool(self.jobs and self.heard and now > self.heard + _BLOCKED_SECONDS)

    def is_open(self, now: float) -> bool:
        """Whether the child takes jobs, or will after its start."""
        is_ending = (
            self.cause or self.was_recalled or min(self.too_large_at, self.exit_by) < math.inf
        )
        is_alone = now < self.alone_until
        return not (is_ending or is_alone or self.has_stuck_job or self.is_blocked(now))


@dataclass
class Supervisor:
    """Keeps `processes` children open for jobs. The worker's lock `changed` guards all state."""

    command: Command
    processes: int
    is_exclusive: bool
    memory_max: float
    timeout: float
    grace: float
    changed: Condition
    answered: Callable[[], None]
    is_stopping: Callable[[], bool]
    fail: Callable[[Exception], None]

    def __post_init__(self) -> None:
        #: None until a child has started.
        self.application: Application | None = None
        self._children: list[_Child] = []
        self._waiting: list[Held] = []
        self._failed_starts, self._next_start, self._start_seconds = 0, -math.inf, 0.0
        self._closed = Event()

    def start(self) -> None:
        for number in SIGNALS:
            # `nohup` ignores SIGHUP, but the application can still handle it.
            signal.signal(
                number, partial(self._pass_on, signal.getsignal(number) == signal.SIG_IGN)
            )
        with self.changed:
            self._resize(time.monotonic())
        Thread(target=self._watch, daemon=True).start()

    def _pass_on(self, was_ignored: bool, number: int, _: object) -> None:
        if self.application and number in self.application.signals:
            for child in [it for it in self._children if it.heard]:
                with suppress(ProcessLookupError):
                    os.kill(child.process.pid, number)
        elif not was_ignored:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)

    def have_all_started(self) -> bool:
        return all(it.heard for it in self._children)

    def add(self, jobs: list[Held]) -> None:
        with self.changed:
            self._waiting += jobs
            self._dispatch()

    def close(self) -> None:
        with self.changed:
            self._closed.set()
            for child in self._children:
                self._retire(child)
            self.changed.wait_for(lambda: not self._children, RETURN_SECONDS)
            for child in self._children:
                child.process.kill()

    def _dispatch(self) -> None:
        now = time.monotonic()
        children = [it for it in self._children if it.heard and it.is_open(now)]
        # A job whose ticket has expired can return while its earlier attempt runs.
        running = {job.row["id"] for it in self._children for job in it.jobs.values()}
        jobs, self._waiting = self._waiting, []
        for job in jobs:
            if job.control.reason or self.is_stopping():
                self._answer(job, later(0).answer)
                continue
            is_suspect = bool(job.row.get("alone"))
            # Surplus children stay idle, unless a suspect needs one.
            has_own_child = is_suspect and not self.is_exclusive
            choice = children[1:] if has_own_child else children[: self.processes]
            child = min(choice, key=lambda it: len(it.jobs), default=None)
            if not child or (has_own_child and child.jobs) or job.row["id"] in running:
                self._waiting.append(job)
                continue
            if is_suspect:
                children.remove(child)
                if any(now < it.is_old_at() for it in child.jobs.values()):
                    self._waiting.append(job)
                    continue
                child.suspect = job
                child.alone_until = math.inf if has_own_child else now + job.alone_seconds()
            job.started, job.control.deadline = now, now + self.timeout
            child.jobs[job.row["ticket"]], child.used = job, now
            child.process.send(job.row, self.timeout)

    def _answer(self, job: Held, answer: dict[str, Any]) -> None:
        job.answer = answer
        self.changed.notify_all()
        self.answered()

    def _receive(self, child: _Child, answers: Pairs) -> None:
        with self.changed:
            if not child.heard:
                self._failed_starts, self._start_seconds = 0, time.monotonic() - child.used
                if (size := child.process.mebibytes()) > self.memory_max:
                    text = f"a process needs {size:.0f} MiB without a job; raise --memory-max"
                    self.fail(SettingError("memory-max", text))
                self.changed.notify_all()
            child.heard = time.monotonic()
            for ticket, answer in answers:
                if ticket == APPLICATION:
                    self.application = answer
                    continue
                if (job := child.jobs.pop(ticket)) is child.suspect:
                    child.suspect, child.alone_until = None, -math.inf
                self._answer(job, answer)
            if self._waiting:
                self._dispatch()

    def _watch(self) -> None:
        while not self._closed.wait(_CHECK_SECONDS):
            with self.changed:
                now = time.monotonic()
                for child in self._children:
                    if not child.cause:
                        (self._check_jobs if child.heard else self._check_start)(child, now)
                    if not child.cause and child.heard and self.memory_max < math.inf:
                        self._check_memory(child, now)
                    if child.cause or now > child.exit_by:
                        child.process.kill()
                self._dispatch()
                if not (self.is_stopping() or self._closed.is_set()):
                    self._resize(now)

    def _check_start(self, child: _Child, now: float) -> None:
        if now > child.used + max(_START_SECONDS, 4 * self._start_seconds):
            text = f"has not imported the application in {now - child.used:.0f} s"
            if self.application:
                child.cause = f"was killed, because it {text}"
            elif not child.is_late:  # The first import has no time limit.
                log.warning("process %d %s, so jobs wait", child.process.pid, text)
                child.is_late = True

    def _check_jobs(self, child: _Child, now: float) -> None:
        is_blocked = child.is_blocked(now)
        if (
            is_blocked
            and not self.is_exclusive
            and (count := child.process.recall(len(child.jobs)))
        ):
            self._waiting += [child.jobs.pop(it) for it in list(child.jobs)[-count:]]
            child.was_recalled = True
        if child.was_recalled and not child.jobs:
            self._retire(child)
        for ticket, job in child.jobs.items():
            if job.control.reason and job.stopped == math.inf:
                job.stopped = now
                child.process.outbox.put((ticket, job.control.reason))
        times = {ticket: self._stuck_at(job) for ticket, job in child.jobs.items()}
        stuck = {ticket: it for ticket, it in times.items() if now > it}
        # The only child continues beside a cancelled job, because no other can take its place.
        child.has_stuck_job = any(
            not self.is_exclusive or now > child.jobs[it].control.deadline for it in stuck
        )
        if not stuck:
            return
        # Healthy jobs may finish, unless they can't run, or delay the only child's replacement.
        since = max(min(stuck.values()), child.heard or 0) if is_blocked else math.inf
        if self.is_exclusive and child.has_stuck_job:
            since = min(stuck.values())
        if len(stuck) == len(child.jobs) or now > since + self.grace:
            child.cause = "was killed, because a job ignores its timeout or a request to stop"
            # In a blocked child, the neighbours also miss their timeouts.
            child.knows_culprits = not is_blocked

    def _stuck_at(self, job: Held) -> float:
        late = job.control.deadline + max(self.grace, RETURN_SECONDS)
        return min(job.stopped + RETURN_SECONDS, late)

    def _check_memory(self, child: _Child, now: float) -> None:
        size = child.process.mebibytes()
        if size > self.memory_max and child.too_large_at == math.inf:
            log.warning("process %d has %.0f MiB, and is replaced", child.process.pid, size)
            child.too_large_at = now
        if child.too_large_at < math.inf and not child.jobs:
            self._retire(child)
        elif size > self.memory_max * (1 if now > child.too_large_at + self.grace else 2):
            child.cause = f"was killed at {size:.0f} MiB; use less memory, or raise --memory-max"

    def _resize(self, now: float) -> None:
        if self.is_exclusive and self._children:
            return
        children = [it for it in self._children if it.is_open(now)]
        suspects = sum(bool(it.row.get("alone")) for it in self._waiting)
        wanted = self.processes + min(suspects, self.processes)
        for child in children[wanted:]:
            if not child.jobs and now > child.used + _IDLE_SECONDS:
                self._retire(child)
        # A suspect needs an idle child, and surplus children may still have long jobs.
        lacks_idle = suspects > 0 and all(it.jobs for it in children[1:])
        count = 1 if self.is_exclusive else max(wanted - len(children), lacks_idle)
        for _ in range(count if now > self._next_start else 0):
            child = _Child()
            try:
                receive, ended = partial(self._receive, child), partial(self._ended, child)
                child.process = Process(self.command, receive, ended)
                self._children.append(child)
            except OSError as error:
                self._start_failed(f"can't be created: {error}")

    def _retire(self, child: _Child) -> None:
        if child.exit_by == math.inf:
            child.exit_by = time.monotonic() + RETURN_SECONDS
            child.process.exit()
            if not child.heard:
                child.process.kill()

    def _start_failed(self, cause: str) -> None:
        self._failed_starts += 1
        if any(it.heard for it in self._children):
            # That child continues. It may have a port that the new one needs.
            self._next_start = time.monotonic() + min(self._failed_starts**2, 60)
        elif self._failed_starts >= self.processes * (
            _FAILED_STARTS_MAX if self.application else 1
        ):
            hint = "see its output above, or pass --processes 0"
            self.fail(WaxwingError(f"a new process for jobs {cause}", hint=hint))

    def _ended(self, child: _Child, cause: str) -> None:
        with self.changed:
            self._children.remove(child)
            self.changed.notify_all()
            if child.heard:
                self._failed_starts, self._next_start = 0, -math.inf
            if child.exit_by < math.inf:
                return
            now, cause = time.monotonic(), child.cause or cause
            names = ", ".join(
                f"job_{it.row['id']} ({it.row['kind']})" for it in child.jobs.values()
            )
            log.warning("process %d with %s %s", child.process.pid, names or "no job", cause)
            if not child.heard:
                self._start_failed(cause)
            # A job that has returned may have left the memory behind.
            was_alone = len(child.jobs) == 1 and child.too_large_at == math.inf
            error = {"status": "error", "error": f"the job's process {cause}"}
            suspect = child.suspect if now < child.alone_until else None
            for job in child.jobs.values():
                is_stuck = now > self._stuck_at(job)
                if job.control.reason or (child.knows_culprits and not is_stuck):
                    self._answer(job, later(0).answer)
                elif child.knows_culprits or job is suspect or was_alone:
                    self._answer(job, error | {"crashed": True})
                else:
                    job.row |= {"alone": not suspect, "crashes": job.row.get("crashes", 0) + 1}
                    self._waiting.append(job)
