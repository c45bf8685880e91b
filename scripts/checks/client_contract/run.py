"""The nodes, the line and the clients of one scenario."""

from __future__ import annotations

import itertools
import os
import subprocess
import threading
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path

from nodes import ENVIRONMENT, Failed, Node, free_port, wait_linked, wait_until

from .line import Line
from .proxy import PROXIES, Proxy

PATIENCE = 60
#: The first of five ports, for gRPC, peers, HTTP, Redis and browsers: of a node, and of its lines.
PORT, LINE_PORT = 21400, 21410
#: The ways from a client to its nodes, besides the fast line and `PROXIES`.
SLOW_LINE, IPV6 = "a slow line", "[::1]"
_numbers = itertools.count()


class Lacks(Exception):
    """The client does not have a feature that the scenario needs."""


class Answer:
    """Calling it waits for the text, such as `ok` or `error not_owner`."""

    def __init__(self, command: str) -> None:
        self.command, self.text = command, ""
        self.is_over = threading.Event()

    def __call__(self) -> str:
        if not self.is_over.wait(PATIENCE):
            raise Failed(f"not within {PATIENCE} s: the answer to {self.command[:100]}")
        if not self.text:
            raise Failed(f"the driver has ended without an answer to {self.command[:100]}")
        return self.text

    @property
    def is_ok(self) -> bool:
        return self.text.startswith("ok")

    def value(self) -> str:
        if not self().startswith("ok"):
            raise Failed(f"{self.command}: {self.text}")
        return self.text.removeprefix("ok").strip()


class Client:
    """A driver. Calling it sends a command, and returns the value of the answer."""

    def __init__(self, command: list[str], variables: dict[str, str]) -> None:
        self.process = subprocess.Popen(
            command,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=ENVIRONMENT | variables,
        )
        self.lines: list[str] = []
        #: The lines by their first word.
        self.by_word: dict[str, list[str]] = defaultdict(list)
        self._unanswered: dict[str, Answer] = {}
        self._ids = itertools.count(1)
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        for line in self.process.stdout or ():
            self.lines.append(line.strip() + " ")
            word, _, rest = line.strip().partition(" ")
            if answer := self._unanswered.pop(word, None):
                answer.text = rest
                answer.is_over.set()
            else:
                self.by_word[word].append(self.lines[-1])
        for answer in list(self._unanswered.values()):
            answer.is_over.set()

    def begin(self, command: str) -> Answer:
        id = str(next(self._ids))
        answer = self._unanswered[id] = Answer(command)
        print(id, command, file=self.process.stdin, flush=True)
        return answer

    def __call__(self, command: str) -> str:
        return self.begin(command).value()

    def events(self, start: str) -> list[str]:
        """The rest of each line that starts with these words."""
        lines = self.by_word[start.split()[0]]
        return [it[len(start) :].strip() for it in lines if it.startswith(start + " ")]

    def expect(self, start: str, seconds: float = PATIENCE) -> str:
        def find() -> list[str]:
            has_ended = not self._reader.is_alive()
            if not (found := self.events(start)) and has_ended:
                raise Failed(f"the driver has ended without the line: {start}")
            return found

        return wait_until(f"the line: {start}", seconds, find, pause=0.02)[0]

    def has(self, feature: str) -> bool:
        return (feature in self.expect("ready").split()) == feature.startswith("+")

    def needs(self, feature: str) -> None:
        if not self.has(feature):
            raise Lacks(feature.lstrip("+"))


class Run:
    """Each run has a loopback network of its own, so all use the same ports."""

    def __init__(self, program: Path, driver: list[str], folder: Path, way: str) -> None:
        number = next(_numbers)
        self._network = f"127.{1 + (os.getpid() + number // 250) % 250}.{number % 250}"
        self.program, self._driver, self.folder = (
            program,
            driver,
            folder / str(number),
        )
        self.folder.mkdir()
        self.line = Line(round_trip=0.3, bits=1e6) if way == SLOW_LINE else Line()
        self.proxy = Proxy(way, self._network, PORT, self.folder) if way in PROXIES else None
        self._is_ipv6 = way == IPV6
        #: The line between the nodes that start later.
        self.peer_line: Line | None = None
        #: The environment of the drivers that start later.
        self.variables: dict[str, str] = {}
        self.resources = ExitStack()
        self.nodes: list[Node] = []
        self.addresses: dict[str, str] = {}
        self._clients: list[Client] = []

    def start(self, names: str, *settings: str) -> list[Node]:
        """Adds a node for each letter. Nodes advertise addresses that lead along the run's way."""
        for name in names:
            node, host = (
                Node(name, PORT, self.folder),
                f"{self._network}.{len(self.nodes) + 1}",
            )
            node.grpc, node.peer, node.http, node.redis = (f"{host}:{PORT + i}" for i in range(4))
            if self._is_ipv6:
                self.addresses[name] = node.grpc = f"[::1]:{free_port()}"
            elif self.proxy:
                self.addresses[name] = self.proxy.address
            else:
                self.addresses[name] = self.line.to(node.grpc, LINE_PORT)
            for offset in range(2, 5):
                self.line.to(f"{host}:{PORT + offset}", LINE_PORT + offset)
            flags = [*settings, "--development", f"--listen-web={host}:{PORT + 4}"]
            flags += [f"--join={it.peer}" for it in self.nodes if it.is_running()]
            if self.peer_line:
                self.peer_line.pass_datagrams(node.peer, LINE_PORT + 1)
                flags += [f"--advertise-peer={self.peer_line.to(node.peer, LINE_PORT + 1)}"]
            node.start(self.program, f"--advertise-grpc={self.addresses[name]}", *flags)
            self.nodes.append(node)
        self.converge()
        if self.proxy:
            self.resources.callback(self.proxy.end)
            self.proxy.start()
        return self.nodes[-len(names) :]

    def converge(self) -> None:
        wait_linked([node for node in self.nodes if node.is_running()])

    def client(self, node: Node, timeout: int = PATIENCE) -> Client:
        """A client behind the line or the proxy."""
        return self._connect(self.addresses[node.name], timeout)

    def near_client(self, node: Node) -> Client:
        """A client that uses the line only when it leaves this node."""
        return self._connect(node.grpc, PATIENCE)

    def _connect(self, address: str, timeout: int) -> Client:
        client = Client([*self._driver, address, str(timeout)], self.variables)
        self._clients.append(client)
        client.expect("ready")
        return client

    def report(self) -> str:
        clients = [
            f"client {at}: {it.lines[-20:]}\nits warnings: {it.events('warning')[-3:]}"
            for at, it in enumerate(self._clients, 1)
        ]
        return "\n".join(clients + [f"node {it.name}:\n{it.log_end()[-800:]}" for it in self.nodes])

    def end(self) -> None:
        for client in self._clients:
            client.process.kill()
            client.process.wait()
        for node in self.nodes:
            node.kill()
        self.line.end()
        if self.peer_line:
            self.peer_line.end()
        self.resources.close()
