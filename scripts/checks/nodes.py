"""Starts Waxwing nodes on loopback, finds ports and waits, for all Python scripts here."""

from __future__ import annotations

import json
import os
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import IO, Any, TypeVar

T = TypeVar("T")
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("WAXWING")}
PORTS_PER_NODE = 10
FIRST_PORT, BLOCKS, BLOCK = 23000, 100, 50
_reserved: dict[int, socket.socket] = {}
#: The exit code of a script that could run none of its checks.
NOTHING_CHECKED = 77


class Failed(Exception):
    """A command or a node did not do what the script needs."""


def wait_until(
    what: str | Callable[[], str],
    seconds: float,
    condition: Callable[[], T | None],
    pause: float = 0.05,
) -> T:
    """Returns the first true value of `condition`. Raises `Failed` with `what` if time is up."""
    end = time.monotonic() + seconds
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise Failed(f"not within {seconds:g} s: {what if isinstance(what, str) else what()}")
        time.sleep(pause)


def reserve(block: int) -> None:
    """Keeps other scripts from a block of ports, also before a node starts and while it restarts.

    The reservation is the block's last UDP port. Raises `OSError` if another script has it.
    """
    if block not in _reserved:
        with ExitStack() as stack:
            lock = stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
            lock.bind(("127.0.0.1", block + BLOCK - 1))
            _reserved[block] = lock
            stack.pop_all()


def free_base(count: int) -> int:
    """Returns the first of `count` consecutive ports that are free for TCP and UDP."""
    # nodes.mjs uses the ports from 28000 on.
    for at in range(BLOCKS):
        base = FIRST_PORT + (os.getpid() + at) % BLOCKS * BLOCK
        if base + count > FIRST_PORT + BLOCKS * BLOCK:
            continue
        try:
            for block in range(base, base + count, BLOCK):
                reserve(block)
            for port in range(base, base + count):
                is_lock = port % BLOCK == BLOCK - 1
                for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM)[: 1 if is_lock else 2]:
                    with socket.socket(socket.AF_INET, kind) as one:
                        one.bind(("127.0.0.1", port))
            return base
        except OSError:
            continue
    raise Failed("there are not enough consecutive free ports")


def single_ports() -> Iterator[int]:
    """Yields free TCP ports. Reserves their blocks, so `free_base` and other scripts skip them."""
    with ExitStack() as locks:
        for at in range(BLOCKS):
            base = FIRST_PORT + (os.getpid() + at) % BLOCKS * BLOCK
            lock = locks.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
            with suppress(OSError):
                lock.bind(("127.0.0.1", base + BLOCK - 1))
                yield from filter(can_bind, range(base, base + BLOCK - 1))
    raise Failed("there are no free ports")


def can_bind(port: int) -> bool:
    with socket.socket() as one, suppress(OSError):
        one.bind(("127.0.0.1", port))
        return True
    return False


_single_ports, _single_ports_lock = single_ports(), threading.Lock()


def free_port() -> int:
    """Returns a free TCP port, and never the same one twice, as port 0 can."""
    with _single_ports_lock:
        return next(_single_ports)


def environment(key: str) -> dict[str, str]:
    return {**ENVIRONMENT, "WAXWING_KEY": key} if key else ENVIRONMENT


def run(
    program: Path, *arguments: object, cwd: Path | None = None, key: str = "", timeout: float = 60
) -> str:
    """The output of a command of the product. Raises `Failed` with its errors."""
    command = [str(program), *map(str, arguments)]
    done = subprocess.run(
        command,
        capture_output=True,
        text=True,
        timeout=timeout,
        cwd=cwd,
        stdin=subprocess.DEVNULL,
        env=environment(key),
    )
    if done.returncode != 0:
        raise Failed(f"{' '.join(command[1:])}: {done.stderr.strip() or done.returncode}")
    return done.stdout


class Node:
    """A node with a data directory. Each start may use another program."""

    def __init__(self, name: str, ports: int, folder: Path):
        self.name, self.folder, self.ports = name, folder, ports
        self.data, self.log = folder / name, folder / f"{name}.log"
        self.grpc, self.peer, self.http, self.redis = (f"127.0.0.1:{ports + i}" for i in range(4))
        self.program = Path()
        self.flags: tuple[object, ...] = ()
        self.process: subprocess.Popen[bytes] | None = None
        #: The key for commands and HTTP requests, if the node requires keys.
        self.key = ""
        #: The certificate authority, after `use_tls`.
        self.ca: Path | None = None

    def start(self, program: Path, *flags: object) -> None:
        self.program, self.flags = program, flags
        command = [program, "start", "--name", self.name, "--data-dir", self.data, *flags]
        for port in ("grpc", "peer", "http", "redis"):
            command += [f"--listen-{port}", getattr(self, port)]
        if self.ca:
            command += ["--tls-cert", f"{self.data}.pem", "--tls-key", f"{self.data}.key"]
            command += ["--tls-peer-ca", self.ca]
        self.process = self.launch(list(map(str, command)))

    def launch(self, command: list[str]) -> subprocess.Popen[bytes]:
        with self.log.open("ab") as log:
            return subprocess.Popen(
                command, stdout=log, stderr=log, stdin=subprocess.DEVNULL, env=ENVIRONMENT
            )

    def start_again(self) -> None:
        self.start(self.program, *self.flags)

    @property
    def pid(self) -> int:
        assert self.process, "the node was never started"
        return self.process.pid

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def end(self, number: signal.Signals = signal.SIGTERM) -> None:
        """Sends a signal, SIGTERM for a graceful stop, and waits until the process has ended."""
        if self.process and self.is_running():
            self.process.send_signal(number)
            code = self.process.wait(60)
            if number == signal.SIGTERM and code != 0:
                raise Failed(f"node {self.name} ended with {code}:\n{self.log_end()}")

    def kill(self) -> None:
        self.end(signal.SIGKILL)

    def reload(self) -> None:
        """Sends SIGHUP, and waits until the node has read its files again."""
        line = "settings read again"
        before = self.log_text().count(line)
        os.kill(self.pid, signal.SIGHUP)
        wait_until(f"node {self.name} reloads", 30, lambda: self.log_text().count(line) > before)

    def log_text(self) -> str:
        return self.log.read_text(errors="replace")

    def log_end(self) -> str:
        return self.log_text()[-3000:]

    def get(self, path: str) -> str:
        request = urllib.request.Request(
            f"{'https' if self.ca else 'http'}://{self.http}{path}",
            headers={"authorization": f"Bearer {self.key}"} if self.key else {},
        )
        context = ssl.create_default_context(cafile=self.ca) if self.ca else None
        with urllib.request.urlopen(request, timeout=5, context=context) as answer:
            text: str = answer.read().decode()
            return text

    def status(self, part: str) -> Any:
        """A part of the node's status. It is empty if the node does not answer."""
        try:
            return json.loads(self.get("/status")).get(part) or {}
        except OSError:
            return {}

    def is_ready(self) -> bool:
        try:
            return bool(self.get("/readyz"))
        except OSError:
            return False

    def wait_ready(self, seconds: float = 30) -> None:
        def ready() -> bool:
            if not self.is_running():
                raise Failed(f"node {self.name} ended:\n{self.log_end()}")
            return self.is_ready()

        wait_until(f"node {self.name} is ready", seconds, ready, pause=0.02)

    def run(self, *arguments: object) -> str:
        """The output of a command that queries this node. Raises `Failed` with its errors."""
        return run(self.program, *client_flags([self]), *arguments, key=self.key)

    def json(self, *arguments: object) -> Any:
        return json.loads(self.run("-o", "json", *arguments))


def client_flags(nodes: Sequence[Node]) -> list[str]:
    """The flags of a command that uses these nodes."""
    tls = ["--tls-ca", str(nodes[0].ca)] if nodes[0].ca else []
    return ["--node", ",".join(node.grpc for node in nodes), *tls]


@contextmanager
def background(
    nodes: Sequence[Node], *arguments: object, key: str = "", output: IO[bytes] | None = None
) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a command until the block ends. `output` receives its output and its errors."""
    with subprocess.Popen(
        [str(nodes[0].program), *client_flags(nodes), *map(str, arguments)],
        stdin=subprocess.PIPE,
        stdout=output or subprocess.DEVNULL,
        stderr=output,
        bufsize=0,
        env=environment(key or nodes[0].key),
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def make_nodes(names: Sequence[str], folder: Path) -> list[Node]:
    """Nodes with free ports, one for each name or letter. None of them is started."""
    base = free_base(PORTS_PER_NODE * len(names))
    return [Node(name, base + PORTS_PER_NODE * at, folder) for at, name in enumerate(names)]


@contextmanager
def temporary_nodes(count: int) -> Iterator[list[Node]]:
    """Nodes that are not started. The end of the block kills them and removes their files."""
    with tempfile.TemporaryDirectory(prefix="waxwing-") as folder:
        nodes = make_nodes([f"n{number}" for number in range(count)], Path(folder))
        try:
            yield nodes
        finally:
            for node in nodes:
                node.kill()


@contextmanager
def cluster(program: Path, count: int, *flags: object) -> Iterator[list[Node]]:
    """Temporary nodes that are linked with each other."""
    with temporary_nodes(count) as nodes:
        start_linked(program, nodes, *flags)
        yield nodes


def use_tls(program: Path, nodes: Sequence[Node]) -> None:
    """Creates certificates. After their next start, the nodes use TLS on all ports."""
    run(program, "certs", "ca", cwd=nodes[0].folder)
    for node in nodes:
        run(program, "certs", "node", node.name, cwd=node.folder)
        node.ca = node.folder / "ca.pem"


def group_flags(nodes: Sequence[Node]) -> list[str]:
    if len(nodes) == 1:
        return []
    return ["--expect", str(len(nodes)), "--join", ",".join(node.peer for node in nodes)]


def start_linked(program: Path, nodes: Sequence[Node], *flags: object) -> None:
    """Starts the nodes of a new cluster, and waits until each has links with all others."""
    for node in nodes:
        node.start(program, *group_flags(nodes), *flags)
    wait_linked(nodes)


def wait_linked(nodes: Sequence[Node]) -> None:
    def is_linked(node: Node) -> bool:
        members = node.status("cluster")
        return bool(members.get("ready") == len(nodes) and members["converged"])

    # Many nodes on one machine start slowly.
    seconds = 30 + 6 * len(nodes)
    for node in nodes:
        node.wait_ready(seconds)
    wait_until("all nodes are linked", seconds, lambda: all(map(is_linked, nodes)))


def start_together(program: Path, nodes: Sequence[Node]) -> None:
    """Starts the nodes of a new cluster, and waits until all vote."""
    start_linked(program, nodes)
    wait_voting(nodes)


def wait_voting(nodes: Sequence[Node]) -> None:
    wait_until("all nodes vote", 30, lambda: all(is_voter(node, len(nodes)) for node in nodes))


def is_voter(node: Node, count: int) -> bool:
    """Whether the node has a quorum and lists `count` voters."""
    try:
        status = node.json("control", "status")
    except Failed:
        return False
    voters = [member for member in status["members"] if member["role"] in ("voter", "leader")]
    return bool(status["quorum"]) and len(voters) == count


def is_one_group(nodes: Sequence[Node]) -> bool:
    """Whether all nodes have a quorum, the same Raft group and the same leader."""
    controls = [node.status("control") for node in nodes]
    if not all(control.get("quorum") and control.get("leader") for control in controls):
        return False
    return len({(control["group"], control["leader"]) for control in controls}) == 1


def create_namespace(nodes: Sequence[Node], name: str) -> bool:
    """Tries to create a namespace. Returns whether the Raft group has acknowledged it."""
    try:
        command = [*client_flags(nodes), "--timeout=3s", "namespace", "create", name]
        run(nodes[0].program, *command, key=nodes[0].key)
    except Failed as error:
        # An earlier attempt may have succeeded after its time limit.
        return "there is such a namespace" in str(error)
    return True


def namespaces(node: Node) -> set[str]:
    """The namespaces that the node lists. The set is empty if the command fails."""
    try:
        return {row["name"] for row in node.json("namespace", "list")}
    except Failed:
        return set()
