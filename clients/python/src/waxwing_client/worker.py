"""A process that takes jobs from pull queues: `python -m waxwing_client.worker shop.jobs`.

One thread takes as many jobs as there are free slots. Another stores results and extends the
tickets. A ticket is extended until its function returns, so no other worker starts a copy.
The commands run the functions in the children of a supervisor, and `Worker` in its own threads.
"""

from __future__ import annotations

import asyncio
import json
import logging
import math
import os
import socket
import sys
import time
from argparse import ArgumentParser
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context
from importlib import import_module
from pathlib import Path
from queue import Empty, SimpleQueue
from threading import TIMEOUT_MAX, Condition, Thread, Timer
from typing import Any, NoReturn
from uuid import uuid4

from ._json import dumps, utf8
from .errors import SettingError, WaxwingError
from .http import _JSON, Http, _tenant
from .jobs import child
from .jobs.attempt import Attempt, Control, log, run, until_stopped
from .jobs.define import call_function, default_client, registry
from .jobs.loop import shared_loop
from .jobs.outcome import answer_of, error_answer, later
from .jobs.signals import on_termination
from .jobs.supervisor import RETURN_SECONDS, Held, Supervisor

_WAIT_SECONDS, _EXTEND_SECONDS, _PAUSE_SECONDS = 20, 2.0, 1.0
#: The time for the last results of a worker that stops.
_STORE_SECONDS = 3.0
#: The first jobs wait this long for the other children, which would otherwise get none of them.
_SIBLINGS_SECONDS = 3.0
#: The delay of a job that this worker has taken, but has no function for.
_UNKNOWN_KIND_SECONDS = 15
_LIST_MAX = 1000
#: Trying again does not help after these errors.
_FINAL = {"conflict", "invalid", "forbidden", "other_namespace", "unauthenticated", "no_database"}
#: Nodes of 0.7.0 report a lock timeout as a `conflict` with this text.
_LOCKED = "an open transaction holds"


class Worker:
    """Runs the functions with `@job` in threads of this process, without a supervisor.

    - `queues` must be pull queues. Default: all that the functions name.
    - `concurrency` is the number of jobs that run at a time.
    - `timeout` stops a job after these seconds, as a failed attempt.
    - `grace` is how many seconds running jobs have after `stop`. The worker then hands them back.
    - `namespace` limits the worker to one tenant. Default: all of the application.
    """

    def __init__(
        self,
        queues: Iterable[str] = (),
        *,
        concurrency: int = 8,
        timeout: float | None = None,
        grace: float = 20.0,
        namespace: str | None = None,
        client: Http | None = None,
    ) -> None:
        if not 1 <= concurrency <= _LIST_MAX:
            raise SettingError("concurrency", f"it is {concurrency}; pass 1 to 1,000")
        if not (grace >= 0 and (timeout is None or timeout > 0)):
            raise SettingError("timeout, grace", "pass a positive number of seconds")
        self._concurrency, self._timeout, self._grace = concurrency, timeout or math.inf, grace
        self._headers = _JSON | _tenant(namespace)
        self._changed = Condition()
        self._held: dict[str, Held] = {}
        self._abandoned: list[str] = []
        self._ready: SimpleQueue[Held | None] = SimpleQueue()
        self._wake: SimpleQueue[None] = SimpleQueue()  # safe in a signal handler
        self._interrupt: Callable[[], None] = lambda: None
        self._name = ""
        self._stop_at, self._warned_at = math.inf, -math.inf
        self._error: Exception | None = None
        self._load(queues, client)

    def _load(self, queues: Iterable[str], client: Http | None) -> None:
        known = self._known_queues()
        self._queues = sorted({queues} if isinstance(queues, str) else set(queues) or known)
        if unknown := set(self._queues or ["default"]) - known:
            text = f'no function has @job(queue="{min(unknown)}")'
            raise SettingError("queue", f"{text}; check the name, and import the module of the job")
        self._client = client or default_client()

    def run(self) -> None:
        """Work until `stop`, SIGTERM or SIGINT. While no node answers, the worker keeps trying.

        End the process afterwards, because a function that was handed back may still run.
        """
        self._name = f"{socket.gethostname()[:200]}:{os.getpid()}"
        with on_termination(self.stop):
            self._run(self._concurrency)

    def _run(self, count: int) -> None:
        taker = Thread(target=self._take, daemon=True)
        threads = [Thread(target=self._work, daemon=True) for _ in range(count)]
        for thread in (*threads, taker):
            thread.start()
        while time.monotonic() < self._stop_at + RETURN_SECONDS + _STORE_SECONDS:
            self._check_times()
            self._report()
            if not (taker.is_alive() or self._held or self._abandoned):
                break
            with suppress(Empty):
                self._wake.get(timeout=0.1)
                while True:
                    self._wake.get_nowait()
        for _ in threads:
            self._ready.put(None)
        if self._held:
            log.warning("no node has stored %d results; these jobs run again", len(self._held))
        if self._error:
            raise self._error

    def stop(self) -> None:
        """Take no more jobs, and begin the grace period. A second call ends that period."""
        grace = 0 if self._is_stopping() else self._grace
        self._stop_at = min(self._stop_at, time.monotonic() + grace)
        self._wake.put(None)

    def _is_stopping(self) -> bool:
        return self._stop_at < math.inf

    def _fail(self, error: Exception) -> None:
        self._error = self._error or error
        self._stop_at = min(self._stop_at, time.monotonic() + self._grace)

    def _busy(self) -> int:
        return sum(it.answer is None for it in self._held.values())

    def _wait_for(self, condition: Callable[[], object], seconds: float | None = None) -> bool:
        """Wait, and return whether the worker continues."""
        with self._changed:
            self._changed.wait_for(lambda: self._is_stopping() or condition(), seconds)
        return not self._is_stopping()

    def _take(self) -> None:
        self._interrupt = self._client._transport.interrupter()
        # Results that no node stores must not pile up.
        most = 2 * self._concurrency
        while self._wait_for(lambda: self._busy() < self._concurrency and len(self._held) < most):
            with self._changed:
                take, count = str(uuid4()), self._concurrency - self._busy()
            body = {"take": take, "count": count, "wait": _WAIT_SECONDS}
            key = self._client._transport.key()
            try:
                if len(kinds := self._known_kinds()) <= _LIST_MAX:
                    body["kinds"] = sorted(kinds)
                answer = self._request(
                    body, repeatable=False, patience=_WAIT_SECONDS + 5, final="database_down"
                )
                jobs = [Held(row, self._new_control()) for row in answer["jobs"]]
                with self._changed:
                    self._held |= {it.row["ticket"]: it for it in jobs}
                self._accept(jobs)
            except Exception as error:
                has_same_key = key == self._client._transport.key()
                if not isinstance(error, WaxwingError) or (_is_final(error) and has_same_key):
                    self._fail(error)
                elif error.code not in ("no_node", "not_found"):
                    self._abandoned.append(take)
                self._wait_for(lambda: False, _PAUSE_SECONDS)

    def _new_control(self) -> Control:
        return Control(lambda: self._client)

    def _accept(self, jobs: list[Held]) -> None:
        for job in jobs:
            self._start(job)

    def _start(self, job: Held) -> None:
        if job.row.get("alone"):
            log.warning("job_%s starts alone after a crash, so other jobs wait", job.row["id"])
            self._wait_for_young_jobs()
        if self._is_stopping():
            job.answer = later(0).answer
            return
        job.started = time.monotonic()
        job.control.deadline = job.started + self._timeout
        self._ready.put(job)
        if job.row.get("alone"):
            self._wait_for(lambda: job.answer, min(job.alone_seconds(), TIMEOUT_MAX))

    def _wait_for_young_jobs(self) -> None:
        with self._changed:
            while not self._is_stopping():
                end = max(it.is_old_at() for it in self._held.values())
                if (seconds := end - time.monotonic()) <= 0:
                    return
                self._changed.wait(seconds)

    def _execute(self, row: dict[str, Any], control: Control) -> dict[str, Any]:
        names = ("namespace", "queue", "kind", "group", "attempt", "payload", "traceparent", "uid")
        values = {name: row[name] for name in names if name in row}
        values |= {"id": f"job_{row['id']}", "time": int(time.time() * 1000)}
        attempt = Attempt("job", topic="", client="", _control=control, **values)
        try:
            if (attempt.queue, attempt.kind) not in registry and not self._find(attempt):
                # A take names its kinds for all queues together, or none.
                text = "%s waits for a worker with %s in the queue %s"
                log.warning(text, attempt.id, attempt.kind, attempt.queue)
                return later(_UNKNOWN_KIND_SECONDS).answer
            return Context().run(run, attempt, self._answer)
        except BaseException as error:  # `sys.exit` in a job must not end the thread.
            log.exception("%s (%s) failed", attempt.id, attempt.kind)
            return error_answer(error)

    def _work(self) -> None:
        while job := self._ready.get():
            answer = self._execute(job.row, job.control)
            with self._changed:
                job.answer = answer
                self._changed.notify_all()
            self._wake.put(None)

    def _check_times(self) -> None:
        now = time.monotonic()
        with self._changed:
            for job in (it for it in self._held.values() if it.answer is None):
                if now > self._stop_at:
                    job.control.reason = "the worker stops"
                self._check_function(job, now)
            if self._is_stopping():
                self._interrupt()
                self._changed.notify_all()

    def _check_function(self, job: Held, now: float) -> None:
        stuck = None
        if now > job.control.deadline + max(self._grace, RETURN_SECONDS):
            text = f"the job {job.row['kind']} ignores its timeout, so the worker stops"
            hint = "call current_job().raise_if_stopped() between its steps"
            self._fail(stuck := WaxwingError(text, hint=hint))
        if now > self._stop_at + RETURN_SECONDS:
            job.answer = error_answer(stuck) if stuck else later(0).answer

    def _report(self) -> None:
        now = time.monotonic()
        with self._changed:
            ended = [it for it in self._held.values() if it.answer and it.send_at <= now]
            kept = [it for it in self._held.values() if not it.answer or it.send_at > now]
        if all(now < it.extended + min(_EXTEND_SECONDS, it.row["timeout"] / 3) for it in kept):
            kept = []
        try:
            if ended or kept or self._abandoned:
                self._store(ended[:_LIST_MAX], kept[:_LIST_MAX])
        except WaxwingError:
            time.sleep(_PAUSE_SECONDS / 4)

    def _store(self, ended: list[Held], kept: list[Held]) -> None:
        def name(job: Held) -> dict[str, Any]:
            return {"id": job.row["id"], "ticket": job.row["ticket"]}

        now, abandoned = time.monotonic(), self._abandoned[:_LIST_MAX]
        results = [name(it) | (it.answer or {}) for it in ended]
        try:
            body = {"results": results, "running": list(map(name, kept)), "abandoned": abandoned}
            answer = self._request(body)
        except WaxwingError as error:
            if error.code not in ("payload_too_large", "invalid", "bad_json") or not ended:
                raise
            if len(ended) == 1 and not kept:
                # A job that has done its work must not run again because of its return value.
                has_result = "result" in results[0]
                ended[0].answer = {"status": "done"} if has_result else error_answer(error)
                return
            self._store([], kept)
            for job in ended:
                self._store([job], [])
            return
        del self._abandoned[: len(abandoned)]
        with self._changed:
            for job in kept:
                job.extended = now
                if job.row["ticket"] in answer["lost"]:
                    job.control.reason = "the job was cancelled, or its ticket has expired"
            for job in ended:
                job.send_at = now + _PAUSE_SECONDS
                if job.row["ticket"] not in answer["again"]:
                    del self._held[job.row["ticket"]]
            self._changed.notify_all()

    def _request(self, members: dict[str, Any], **options: Any) -> Any:
        body = utf8(dumps({"queues": self._queues, "worker": self._name, **members}))
        transport = self._client._transport
        try:
            return transport.request("POST", "/v1/work", body, self._headers, **options)
        except WaxwingError as error:
            if error.code == "database_down":
                transport.prefer_next()
            is_quiet = self._is_stopping() or ("take" in members and _is_final(error))
            if not is_quiet and time.monotonic() > self._warned_at + 30:
                self._warned_at = time.monotonic()
                reason = "a node has not answered" if error.code == "outcome_unknown" else error
                log.warning("the worker tries again: %s", reason)
            raise

    def _known_queues(self) -> set[str]:
        return {queue for queue, _ in registry}

    def _known_kinds(self) -> set[str]:
        return {kind for queue, kind in list(registry) if queue in self._queues}

    def _find(self, attempt: Attempt) -> bool:
        """Return whether a framework has a function for a job that the registry lacks."""
        return False

    def _describe(self) -> child.Application:
        return child.Application(self._queues, self._known_kinds(), ([], {}))

    def _announce(self) -> None:
        print(f"The worker takes jobs from: {', '.join(self._queues)}", flush=True)

    def _close_thread(self) -> None:
        """Close the connections that a framework keeps for this thread."""

    def _answer(self, attempt: Attempt) -> dict[str, Any]:
        result = call_function(attempt, "in a module that the worker imports")
        if asyncio.iscoroutine(result):
            result = asyncio.run_coroutine_threadsafe(until_stopped(result), shared_loop()).result()
        return answer_of(result, attempt.kind)


def _is_final(error: WaxwingError) -> bool:
    return error.code in _FINAL and not str(error).startswith(_LOCKED)


class _SupervisedWorker(Worker):
    """Takes jobs for its children, which report the queues, the kinds and the client's settings."""

    def __init__(self, flags: dict[str, Any], command: child.Command) -> None:
        super().__init__(**_options(flags))
        self._supervisor = Supervisor(
            command,
            flags["processes"] or 1,
            flags["processes"] is None,
            flags["memory_max"] or math.inf,
            self._timeout,
            self._grace,
            self._changed,
            answered=lambda: self._wake.put(None),
            is_stopping=self._is_stopping,
            fail=self._fail,
        )

    def _load(self, queues: Iterable[str], client: Http | None) -> None:
        """The children check the queues."""

    def _run(self, count: int) -> None:
        try:
            self._supervisor.start()
            super()._run(0)
        finally:
            self._supervisor.close()

    def _take(self) -> None:
        self._wait_for(lambda: self._supervisor.application)
        is_running = self._wait_for(self._supervisor.have_all_started, _SIBLINGS_SECONDS)
        if is_running and (found := self._supervisor.application):
            try:
                os.environ.clear()
                os.environ.update(found.environment)
                os.chdir(found.folder)
                self._queues, self._client = found.queues, Http(*found.client[0], **found.client[1])
            except Exception as error:
                return self._fail(error)
            self._announce()
            super()._take()

    def _known_kinds(self) -> set[str]:
        return found.kinds if (found := self._supervisor.application) else set()

    def _accept(self, jobs: list[Held]) -> None:
        self._supervisor.add(jobs)

    def _check_function(self, job: Held, now: float) -> None:
        """The supervisor kills a function that does not return."""


def _add_flags(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("--queue", action="append", default=[], help="may repeat; default: the queues of all jobs")
    add("--concurrency", type=int, default=8, help="jobs that run at a time; default: 8")
    add("--processes", type=int, help="children that run the jobs; default: never more than 1")
    add("--memory-max", type=int, metavar="MIB", help="replaces a larger child; default: none")
    add("--timeout", type=float, help="seconds after which a job stops; default: none")
    add("--grace", type=float, default=20, help="seconds for jobs after SIGTERM; default: 20")
    add("--namespace", help="one tenant; default: all of the application")


def _options(flags: dict[str, Any]) -> dict[str, Any]:
    return {it: flags[it] for it in ("concurrency", "timeout", "grace", "namespace")}


def _is_supervisor(flags: dict[str, Any]) -> bool:
    """Check the flags for children, and return whether this process starts them."""
    count, most = flags["processes"], flags["concurrency"] if os.name == "posix" else 0
    if count is not None and not 0 <= count <= most:
        raise SettingError("processes", f"it is {count}; pass 0 to --concurrency, or 0 on Windows")
    size, has_children = flags["memory_max"], count != 0 and os.name == "posix"
    if size is not None and not (size > 0 and has_children and sys.platform == "linux"):
        text = "it needs a positive number, --processes above 0 and Linux"
        raise SettingError("memory-max", text)
    return has_children and child.VARIABLE not in os.environ


def _work(worker: Worker, flags: dict[str, Any]) -> None:
    """Run the jobs of a command in this process, as a child or without a supervisor."""
    if child.VARIABLE in os.environ:
        threads = math.ceil(worker._concurrency / (flags["processes"] or 1))
        child.serve(
            threads, worker._describe, worker._new_control, worker._execute, worker._close_thread
        )
    else:
        worker._announce()
        worker.run()


def _supervise(flags: dict[str, Any], arguments: list[str]) -> None:
    logging.basicConfig()
    with _exiting():
        _SupervisedWorker(flags, child.Command(arguments)).run()


def _exec_supervisor(flags: dict[str, Any]) -> NoReturn:
    """Become a supervisor, without the ports and threads of the application that is loaded."""
    environment = dict(os.environb)
    with suppress(OSError, ValueError):  # A variable may mark that the application has started.
        lines = Path("/proc/self/environ").read_bytes().removesuffix(b"\0").split(b"\0")
        environment = dict(it.split(b"=", 1) for it in lines)
    own = _options(flags) | {it: flags[it] for it in ("processes", "memory_max")}
    environment[b"_WAXWING_WORKER"] = json.dumps([sys.path, own], default=str).encode()
    code = (
        "import json, os, sys; sys.path[:], flags = json.loads(os.environ.pop('_WAXWING_WORKER'));"
        "from waxwing_client.worker import _supervise; _supervise(flags, sys.argv[1:])"
    )
    sys.stdout.flush()
    os.execve(sys.executable, [sys.executable, "-c", code, *child.own_arguments()], environment)


@contextmanager
def _exiting() -> Iterator[None]:
    """End the process after the block, even if a job that was handed back has a thread pool."""
    failure = None
    try:
        yield
    except WaxwingError as error:
        failure = f"error: {error}"
    timer = Timer(RETURN_SECONDS, os._exit, [1 if failure else 0])
    timer.daemon = True
    timer.start()
    sys.exit(failure)


def _main() -> None:
    parser = ArgumentParser("python -m waxwing_client.worker", description="Run jobs.")
    parser.add_argument("module", nargs="+", help="has functions with @job, such as shop.jobs")
    _add_flags(parser)
    flags = vars(parser.parse_args())
    with _exiting():
        if _is_supervisor(flags):
            return _supervise(flags, child.own_arguments())
        for module in flags["module"]:
            import_module(module)
        logging.basicConfig()
        _work(Worker(flags["queue"], **_options(flags)), flags)


if __name__ == "__main__":
    _main()
