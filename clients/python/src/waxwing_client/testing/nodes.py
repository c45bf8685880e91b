"""Real nodes on this machine, with free ports."""

from __future__ import annotations

import json
import os
import random
import shutil
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from types import TracebackType
from typing import Any

#: The issuer and the secret of `waxwing dev`. Nodes in production do not accept them.
ISSUER = "development"
SECRET = "waxwing-development-secret-known-to-everybody"

_START_SECONDS_MAX = 60.0
_TRIES = 20
_PORTS_PER_NODE = 10
_PORTS_TAKEN = "these ports can't be used"


class Cluster:
    """The nodes of `waxwing dev`, without keys. They end with the block, or with this process.

        with Cluster(nodes=3) as cluster:
            client = Http(*cluster.http)

    The program is `program`, the variable `WAXWING_BIN`, that of the package `waxwing-server`, or
    `waxwing` in the `PATH`.
    """

    def __init__(self, nodes: int = 1, program: str | None = None) -> None:
        program = program or _find_program()
        self._program = str(Path(shutil.which(program) or program).absolute())
        # In the folder of an application, `waxwing dev` would use its file and require keys.
        self._folder = tempfile.TemporaryDirectory(prefix="waxwing-")
        self._killed: set[int] = set()
        self._log = tempfile.TemporaryFile()  # noqa: SIM115
        self._keys, self._terminal = os.openpty()
        for _ in range(_TRIES):
            # Systems use higher ports for outgoing connections.
            base = random.randrange(10_000, 32_000, _PORTS_PER_NODE)
            ports = range(base, base + nodes * _PORTS_PER_NODE, _PORTS_PER_NODE)
            self.grpc = [f"127.0.0.1:{port}" for port in ports]
            self.http = [f"http://127.0.0.1:{port + 2}" for port in ports]
            self.redis = [f"redis://127.0.0.1:{port + 3}" for port in ports]
            self.web = [f"http://127.0.0.1:{port + 4}" for port in ports]
            if self._start(base):
                return
        self.stop()
        raise ChildProcessError(f"no free ports after {_TRIES} tries")

    def __enter__(self) -> Cluster:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.stop()

    def kill(self, number: int) -> None:
        """Kill a node without a warning. The first one has the number 1."""
        before = os.fstat(self._log.fileno()).st_size
        self._press(f"k{number}")
        self._killed.add(number)
        # This line comes when the process is gone, with all its connections.
        self._wait(lambda: " killed (PID" in self._output(before), f"node {number} ends")

    def restart(self, number: int) -> None:
        """Start a killed node again, and wait until all others are connected to it."""
        self._press(f"r{number}")
        self._killed.discard(number)
        self._wait(self._is_complete, f"node {number} is ready")

    def stop(self) -> None:
        """End all nodes."""
        if self._process.poll() is None:
            self._process.terminate()
            try:
                self._process.wait(30)
            except subprocess.TimeoutExpired:
                self._process.kill()
                self._process.wait()
        for file in (self._keys, self._terminal):
            if file >= 0:
                os.close(file)
        self._keys = self._terminal = -1
        self._log.close()
        self._folder.cleanup()

    def _press(self, keys: str) -> None:
        os.write(self._keys, f"{keys}\n".encode())

    def _start(self, base: int) -> bool:
        """Start the nodes. Return whether their ports are free.

        The nodes have a terminal of their own. They end when it closes, so none outlives a killed
        test run.
        """
        terminal = os.ttyname(self._terminal)
        command = [self._program, "dev", "--nodes", str(len(self.http)), "--base-port", str(base)]
        self._process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" <"$0"', terminal, *command],
            cwd=self._folder.name,
            start_new_session=True,
            stdin=subprocess.DEVNULL,
            stdout=self._log,
            stderr=self._log,
            env={name: it for name, it in os.environ.items() if not name.startswith("WAXWING_")},
        )
        try:
            # `waxwing dev` accepts keys after this line.
            self._wait(lambda: "\nkeys" in self._output(), "the nodes are ready")
            self._wait(self._is_complete, "the nodes are connected")
        except ChildProcessError as error:
            if _PORTS_TAKEN in str(error):
                return False
            raise
        return True

    def _is_complete(self) -> bool:
        """Whether all running nodes are ready and connected to each other."""
        running = [it for number, it in enumerate(self.http, 1) if number not in self._killed]
        clusters = [_status(address).get("cluster", {}) for address in running]
        return all(it.get("converged") and it["members"] == len(running) for it in clusters)

    def _wait(self, condition: Callable[[], bool], what: str) -> None:
        end = time.monotonic() + _START_SECONDS_MAX
        while not condition():
            if self._process.poll() is not None:
                raise ChildProcessError(f"`waxwing dev` has ended:\n{self._output()}")
            if time.monotonic() > end:
                text = f"not within {_START_SECONDS_MAX:g} s: {what}\n{self._output()}"
                self.stop()
                raise TimeoutError(text)
            time.sleep(0.05)

    def _output(self, start: int = 0) -> str:
        # A seek would also move the place where the nodes write.
        return os.pread(self._log.fileno(), 100_000, start).decode(errors="replace")


def _find_program() -> str:
    if program := os.environ.get("WAXWING_BIN"):
        return program
    if find_spec("waxwing_server"):
        return str(import_module("waxwing_server").program())
    if program := shutil.which("waxwing"):
        return program
    text = "the program `waxwing` is missing; install it, or set WAXWING_BIN to its path"
    raise FileNotFoundError(text)


def _status(address: str) -> dict[str, Any]:
    """Return the status of a node. Empty: it does not answer."""
    try:
        with urllib.request.urlopen(f"{address}/status", timeout=2) as answer:
            status: dict[str, Any] = json.load(answer)
            return status
    except OSError:
        return {}
