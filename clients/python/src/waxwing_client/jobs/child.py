"""A child process of the supervisor, seen from inside and from outside.

A child runs the worker's command again. Only children import the application, which may open a
port or start a thread. A child leads a process group, which ends with it and with the supervisor.

Both sides send lists of pairs. The supervisor sends a ticket with its job, or with a reason to
stop. The child sends its `Application`, and then a ticket with each answer. An empty list is a
heartbeat.

A pipe has one byte, a permit, for each job that is sent and not started. The side that reads the
permit has the job. So the supervisor can recall jobs from a child that is blocked.
"""

from __future__ import annotations

import io
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from pathlib import Path
from queue import Empty, SimpleQueue
from threading import Semaphore, Thread
from typing import Any

from .attempt import Control
from .define import registry
from .signals import on_termination

#: In a child: the descriptors of its connection and of the permits.
VARIABLE = "_WAXWING_SUPERVISOR"
_HEARTBEAT_SECONDS = 0.25
#: In place of a ticket: the request to exit.
_EXIT = ""
#: In place of a ticket: the child's `Application`.
APPLICATION = "application"
#: The supervisor passes these signals on if the application handles them.
SIGNALS = [it for it in signal.Signals if it.name in ("SIGHUP", "SIGUSR1", "SIGUSR2")]

Pairs = list[tuple[str, Any]]


@dataclass
class Application:
    """The values that the supervisor would otherwise have to import the application for."""

    queues: list[str]
    kinds: set[str]
    #: The arguments of `Http`, which also reads the environment and relative paths.
    client: tuple[list[str], dict[str, Any]]
    environment: dict[str, str] = field(default_factory=os.environ.copy)
    folder: Path = field(default_factory=Path.cwd)
    signals: list[signal.Signals] = field(
        default_factory=lambda: [it for it in SIGNALS if signal.getsignal(it) != signal.SIG_DFL]
    )


@dataclass
class Command:
    """The way in which the user has started the worker."""

    arguments: list[str]
    environment: dict[str, str] = field(default_factory=os.environ.copy)
    folder: Path = field(default_factory=Path.cwd)


class Process:
    """The supervisor's side. A thread calls `receive` for each list, and `ended` with the cause."""

    def __init__(
        self, command: Command, receive: Callable[[Pairs], None], ended: Callable[[str], None]
    ) -> None:
        self._connection, theirs = Pipe()
        watched, self._lifeline = Pipe(duplex=False)
        self._permits, self._new_permits = Pipe(duplex=False)
        os.set_blocking(self._permits.fileno(), False)
        with theirs, watched:
            self._process = subprocess.Popen(
                [sys.executable, *command.arguments],
                cwd=command.folder,
                env=command.environment | {VARIABLE: f"{theirs.fileno()} {self._permits.fileno()}"},
                pass_fds=(theirs.fileno(), watched.fileno(), self._permits.fileno()),
                start_new_session=True,
            )
            self.pid = self._process.pid
            _kill_at_close(watched.fileno(), self.pid)
        self.outbox: SimpleQueue[tuple[str, Any]] = SimpleQueue()
        Thread(target=self._watch, args=[receive, ended], daemon=True).start()
        Thread(target=self._end_group, daemon=True).start()

    def send(self, row: dict[str, Any], seconds: float) -> None:
        os.write(self._new_permits.fileno(), b".")
        self.outbox.put((row["ticket"], (row, seconds)))

    def recall(self, most: int) -> int:
        """Return how many of the last jobs never start. If there are any, send no further job."""
        return _take_permits(self._permits.fileno(), most)

    def exit(self) -> None:
        self.outbox.put((_EXIT, None))

    def kill(self) -> None:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self.pid, signal.SIGKILL)

    def mebibytes(self) -> float:
        """Return the resident memory, or 0 after the end."""
        with suppress(OSError):
            pages = int(Path(f"/proc/{self.pid}/statm").read_text().split()[1])
            return pages * os.sysconf("SC_PAGE_SIZE") / (1 << 20)
        return 0

    def _end_group(self) -> None:
        """A process that the application has forked during its import keeps the connection open."""
        self._process.wait()
        self.kill()

    def _watch(self, receive: Callable[[Pairs], None], ended: Callable[[str], None]) -> None:
        Thread(target=_send, args=[self._connection, self.outbox, None], daemon=True).start()
        with suppress(EOFError, OSError):
            while True:
                receive(self._connection.recv())
        # The connection closes a moment before the process has its exit code.
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(2)
        self.kill()
        code = self._process.wait()
        self.exit()  # ends the sending thread
        self._lifeline.close()
        ended(f"has exited with code {code}" if code >= 0 else f"was ended by signal {-code}")
        with suppress(ChildProcessError):  # The first process of a container inherits orphans.
            while True:
                os.waitpid(-self.pid, 0)


def _take_permits(pipe: int, most: int) -> int:
    with suppress(BlockingIOError):
        return len(os.read(pipe, most))
    return 0


def own_arguments() -> list[str]:
    """Return the arguments of this interpreter. The application may have changed the folder."""
    script = getattr(sys.modules["__main__"], "__file__", sys.argv[0])  # an absolute path
    return [script if it == sys.argv[0] else it for it in sys.orig_argv[1:]]


def _kill_at_close(pipe: int, group: int) -> None:
    """Let Linux kill a group when the pipe's other end closes, even if a job holds the GIL."""
    if sys.platform == "linux":
        import fcntl

        with suppress(OSError):  # `serve` also notices the end of the supervisor.
            fcntl.fcntl(pipe, fcntl.F_SETOWN, -group)
            fcntl.fcntl(pipe, fcntl.F_SETSIG, signal.SIGKILL)
            fcntl.fcntl(pipe, fcntl.F_SETFL, os.O_ASYNC)


def _send(
    connection: Connection, outbox: SimpleQueue[tuple[str, Any]], heartbeat: float | None
) -> None:
    pairs: Pairs = []
    with suppress(OSError):
        while True:
            connection.send(pairs)
            if (_EXIT, None) in pairs:
                return
            pairs = []
            with suppress(Empty):
                pairs.append(outbox.get(timeout=heartbeat))
            while not outbox.empty():
                pairs.append(outbox.get())


def serve(
    threads: int,
    describe: Callable[[], Application],
    new_control: Callable[[], Control],
    execute: Callable[[dict[str, Any], Control], dict[str, Any]],
    close_thread: Callable[[], None],
) -> None:
    """Run the supervisor's jobs. Only `threads` threads outlive a job, with their connections."""
    descriptor, permits = map(int, os.environ.pop(VARIABLE).split())
    connection = Connection(descriptor)
    # The supervisor sees this process end only if no other process has the connection.
    os.set_inheritable(connection.fileno(), False)
    os.register_at_fork(after_in_child=connection.close)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)  # A kill would lose the buffer.
    ready: SimpleQueue[dict[str, Any]] = SimpleQueue()
    answers: SimpleQueue[tuple[str, Any]] = SimpleQueue()
    controls: dict[str, Control] = {}
    idle, known = Semaphore(threads), len(registry)
    connection.send([(APPLICATION, describe())])

    def run(row: dict[str, Any], then: Callable[[], None]) -> None:
        nonlocal known
        answer = execute(row, controls[row["ticket"]])
        if known != len(registry):  # The job has imported further jobs.
            known = len(registry)
            answers.put((APPLICATION, describe()))
        del controls[row["ticket"]]
        try:
            then()
        finally:
            answers.put((row["ticket"], answer))

    def work() -> None:
        while True:
            run(ready.get(), idle.release)

    # Some platforms signal all processes of a service. Only the supervisor acts on that.
    with on_termination(lambda: None), suppress(EOFError, OSError):
        for _ in range(threads):
            Thread(target=work, daemon=True).start()
        Thread(target=_send, args=[connection, answers, _HEARTBEAT_SECONDS], daemon=True).start()
        while True:
            pairs = connection.recv()
            permitted = _take_permits(permits, sum(isinstance(it, tuple) for _, it in pairs))
            for ticket, value in pairs:
                if ticket == _EXIT:
                    return
                if isinstance(value, str):
                    if control := controls.get(ticket):
                        control.reason = value
                    continue
                if (permitted := permitted - 1) < 0:
                    continue
                row, seconds = value
                controls[ticket] = new_control()
                controls[ticket].deadline = time.monotonic() + seconds
                if idle.acquire(blocking=False):
                    ready.put(row)
                else:
                    Thread(target=run, args=[row, close_thread], daemon=True).start()
    os.killpg(0, signal.SIGKILL)
