"""The nodes, the line and the clients of one scenario."""

from __future__ import annotations

import itertools
import os
import subprocess
import threading
from collections.abc import Callable
from pathlib import Path

from nodes import ENVIRONMENT, Failed, Node, wait_linked, wait_until

from .line import Line

PATIENCE = 60
PORT = 21400
_numbers = itertools.count()


class Lacks(Exception):
    """The client does not have a feature that the scenario needs."""


class Client:
    """A driver. Calling it sends a command, and returns the value of the answer."""

    def __init__(self, command: list[str]) -> None:
        self.process = subprocess.Popen(
            command,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=ENVIRONMENT,
        )
        self.lines: list[str] = []
        self._ids = itertools.count(1)
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        for line in self.process.stdout or ():
            self.lines.append(line.strip() + " ")

    def begin(self, command: str) -> Callable[[], str]:
        """Sends a command. The result waits for its answer, such as `ok` or `error not_owner`."""
        id = next(self._ids)
        print(id, command, file=self.process.stdin, flush=True)
        return lambda: self.expect(str(id))

    def __call__(self, command: str) -> str:
        answer = self.begin(command)()
        if not answer.startswith("ok"):
            raise Failed(f"{command}: {answer}")
        return answer.removeprefix("ok").strip()

    def events(self, start: str) -> list[str]:
        """The rest of each line that starts with these words."""
        return [it[len(start) :].strip() for it in self.lines if it.startswith(start + " ")]

    def expect(self, start: str, seconds: float = PATIENCE) -> str:
        def find() -> list[str]:
            has_ended = not self._reader.is_alive()
            if not (found := self.events(start)) and has_ended:
                raise Failed(f"the driver has ended without the line: {start}")
            return found

        return wait_until(f"the line: {start}", seconds, find, pause=0.02)[0]

    def needs(self, feature: str) -> None:
        if feature in self.expect("ready").split():
            raise Lacks(feature)


class Run:
    """Each run has a loopback network of its own, so all use the same ports."""

    def __init__(self, program: Path, driver: list[str], folder: Path, is_slow: bool) -> None:
        number = next(_numbers)
        self._network = f"127.{1 + os.getpid() % 250}.{number % 250}"
        self._program, self._driver, self._folder = (
            program,
            driver,
            folder / str(number),
        )
        self.line = Line(round_trip=0.3, bits=1e6) if is_slow else Line()
        self.nodes: list[Node] = []
        self.addresses: dict[str, str] = {}
        self._clients: list[Client] = []

    def start(self, names: str, *settings: str) -> list[Node]:
        """Adds a node for each letter. Nodes advertise addresses that lead through the line."""
        self._folder.mkdir(exist_ok=True)
        for name in names:
            node, host = (
                Node(name, PORT, self._folder),
                f"{self._network}.{len(self.nodes) + 1}",
            )
            node.grpc, node.peer, node.http, node.redis = (f"{host}:{PORT + i}" for i in range(4))
            self.addresses[name] = self.line.to(node.grpc)
            flags = [*settings, "--development", f"--listen-web={host}:{PORT + 4}"]
            flags += [f"--join={it.peer}" for it in self.nodes if it.is_running()]
            node.start(self._program, f"--advertise-grpc={self.addresses[name]}", *flags)
            self.nodes.append(node)
        self.converge()
        return self.nodes[-len(names) :]

    def converge(self) -> None:
        wait_linked([node for node in self.nodes if node.is_running()])

    def client(self, node: Node, timeout: int = PATIENCE) -> Client:
        """A client behind the line."""
        return self._connect(self.addresses[node.name], timeout)

    def near_client(self, node: Node) -> Client:
        """A client that uses the line only when it leaves this node."""
        return self._connect(node.grpc, PATIENCE)

    def _connect(self, address: str, timeout: int) -> Client:
        client = Client([*self._driver, address, str(timeout)])
        self._clients.append(client)
        client.expect("ready")
        return client

    def report(self) -> str:
        clients = [f"client {at}: {it.lines[-20:]}" for at, it in enumerate(self._clients, 1)]
        return "\n".join(clients + [f"node {it.name}:\n{it.log_end()[-800:]}" for it in self.nodes])

    def end(self) -> None:
        for client in self._clients:
            client.process.kill()
            client.process.wait()
        for node in self.nodes:
            node.kill()
        self.line.end()
