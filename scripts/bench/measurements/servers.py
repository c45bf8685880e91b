"""Starts the systems of a comparison on loopback, each as one server or as a cluster."""

from __future__ import annotations

import json
import secrets
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

from nodes import (
    ENVIRONMENT,
    Failed,
    Node,
    cluster,
    free_base,
    is_one_group,
    run,
    temporary_nodes,
    wait_until,
)

from measurements.pages import start_for_pages, web
from measurements.storms import derived_keys
from measurements.tools import NO_RATE, ROOT, Meter, pids_of

START_S = 20
#: The share of a core below which a server is idle.
IDLE_CORES = 0.05
REDIS_SLOTS = 16_384
ROOMS = f"""
[[namespace]]
name = "default"
{NO_RATE}
[[namespace.rule]]
pattern = "room:*"
client_events = ["m"]
"""
# The load generator has the same name and key.
APP = f"""
[[app]]
name = "bench"
{NO_RATE}
pusher = {{ key = "bench-key", secret = "${{ROOMS_KEY}}" }}
turbo = {{ secret = "${{ROOMS_KEY}}" }}

[[app.rule]]
pattern = "private-room-*"
client_events = ["client-m"]
"""
WEB_FLAGS = ("--log-level=warn", "--limits-web-events=1000000", "--limits-web-bytes=1GiB")


class Servers(NamedTuple):
    #: The ports for clients, on 127.0.0.1.
    ports: Sequence[int]
    pids: Sequence[int]
    #: The key that clients need.
    key: str = ""


def port_of(address: str) -> int:
    return int(address.split(":")[1])


def wait_started(nodes: Sequence[Node]) -> None:
    """The Raft group begins a second after the nodes. A measurement must not include that work."""
    wait_until("the nodes have a Raft group", START_S, lambda: is_one_group(nodes))


@contextmanager
def waxwing(program: Path, count: int) -> Iterator[Servers]:
    """Nodes for Redis clients."""
    with cluster(program, count, "--log-level=warn") as nodes:
        wait_started(nodes)
        yield Servers([port_of(node.redis) for node in nodes], pids_of(nodes))


@contextmanager
def waxwing_web(program: Path, count: int, rule: str) -> Iterator[Servers]:
    """Nodes whose pages need a key and may send at any rate. `rule` has more lines for rooms."""
    with temporary_nodes(count) as nodes:
        access = nodes[0].folder / "access.toml"
        access.touch(0o600)
        access.write_text(ROOMS + rule)
        create_key = partial(run, program, "key", "create", "--file", access)
        key, admin = create_key("--subscribe=*", "--publish=*"), create_key("--admin")
        for node in nodes:
            node.key = admin.strip()
        start_for_pages(program, nodes, "--access-file", access, *WEB_FLAGS)
        wait_started(nodes)
        yield Servers([port_of(web(node)) for node in nodes], pids_of(nodes), key.strip())


@contextmanager
def waxwing_app(program: Path) -> Iterator[Servers]:
    """A node for Pusher and Turbo. The app's key is also the secret of both."""
    with temporary_nodes(1) as nodes:
        app, secret = (nodes[0].folder / name for name in ("waxwing.app.toml", "cluster.secret"))
        app.write_text(APP)
        secret.touch(0o600)
        secret.write_text(secrets.token_urlsafe(32))
        nodes[0].key, key = derived_keys(secret.read_text(), "bench")
        with patch.dict(ENVIRONMENT, ROOMS_KEY=key):
            start_for_pages(program, nodes, "--app-file", app, "--secret-file", secret, *WEB_FLAGS)
        wait_started(nodes)
        yield Servers([port_of(web(nodes[0]))], pids_of(nodes), key)


def is_listening(process: subprocess.Popen[bytes], port: int, log: Path) -> bool:
    if process.poll() is not None:
        raise Failed(f"the server has ended:\n{log.read_text(errors='replace')[-3000:]}")
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def running(commands: dict[int, list[str]]) -> Iterator[Servers]:
    """Runs each command in a folder of its own, and waits until it listens on its port."""
    with ExitStack() as stack:
        pids = []
        for port, command in commands.items():
            log = Path(stack.enter_context(tempfile.TemporaryDirectory()), "log")
            with log.open("wb") as output:
                process = subprocess.Popen(command, cwd=log.parent, stdout=output, stderr=output)
            stack.enter_context(process)
            stack.callback(process.kill)
            wait_until(f"{command[0]} listens", START_S, partial(is_listening, process, port, log))
            pids.append(process.pid)
        yield Servers(list(commands), pids)


@contextmanager
def borrowed(port: int, pid: int) -> Iterator[Servers]:
    """A server that runs already. Closing its connections must not slow the next system."""

    def is_idle() -> bool:
        meter = Meter([pid])
        time.sleep(0.5)
        return meter.processors() < IDLE_CORES

    try:
        yield Servers([port], [pid])
    finally:
        wait_until(f"process {pid} is idle", START_S, is_idle)


def free_ports(count: int) -> range:
    """A port for the clients of each server. The port after it is free for the other servers."""
    base = free_base(2 * count)
    return range(base, base + 2 * count, 2)


def redis_reply(port: int, command: str) -> str:
    with socket.create_connection(("127.0.0.1", port), START_S) as client:
        client.sendall(f"{command}\r\nQUIT\r\n".encode())
        with client.makefile() as replies:
            reply = replies.read()
    if reply.startswith("-"):
        raise Failed(f"{command}: {reply.splitlines()[0]}")
    return reply


def form_redis_cluster(ports: Sequence[int]) -> None:
    count = len(ports)
    for number, port in enumerate(ports):
        first, end = (REDIS_SLOTS * at // count for at in (number, number + 1))
        redis_reply(port, f"CLUSTER ADDSLOTSRANGE {first} {end - 1}")
        redis_reply(port, f"CLUSTER SET-CONFIG-EPOCH {number + 1}")
    for port in ports[1:]:
        redis_reply(ports[0], f"CLUSTER MEET 127.0.0.1 {port} {port + 1}")
    expected = {f"cluster_known_nodes:{count}", f"cluster_size:{count}", "cluster_state:ok"}

    def is_complete() -> bool:
        return all(expected <= set(redis_reply(port, "CLUSTER INFO").split()) for port in ports)

    wait_until("the servers form a cluster", START_S, is_complete)


@contextmanager
def redis(program: str, count: int) -> Iterator[Servers]:
    """Redis or Valkey, without persistence."""
    commands = {}
    for port in free_ports(count):
        flags = f"--bind 127.0.0.1 --port {port} --maxclients 15000"
        if count > 1:
            flags += f" --cluster-enabled yes --cluster-port {port + 1}"
        commands[port] = [program, *flags.split(), "--save", ""]
    with running(commands) as servers:
        if count > 1:
            form_redis_cluster(servers.ports)
        yield servers


@contextmanager
def nats(program: str, count: int) -> Iterator[Servers]:
    commands, ports = {}, free_ports(count)
    for port in ports:
        flags = f"-a 127.0.0.1 -p {port}"
        if count > 1:
            flags += f" --cluster_name compare --cluster nats://127.0.0.1:{port + 1}"
            flags += f" --routes nats://127.0.0.1:{ports[0] + 1}"
        commands[port] = [program, *flags.split()]
    with running(commands) as servers:
        yield servers


@contextmanager
def bun(program: str) -> Iterator[Servers]:
    port = free_base(1)
    with running({port: [program, str(ROOT / "scripts/bench/bun.js"), str(port)]}) as servers:
        yield servers


@contextmanager
def soketi(program: str) -> Iterator[Servers]:
    port, key = free_base(2), secrets.token_hex()
    app = {"id": "bench", "key": "bench-key", "secret": key, "enableClientMessages": True}
    settings = {
        "port": port,
        "metrics.port": port + 1,
        "cluster.port": port + 1,
        "appManager.array.apps": [app],
    }
    # By default, even a single server announces itself to the network by broadcast.
    for name in ("host", "metrics.host", "cluster.address", "cluster.unicast"):
        settings[name] = "127.0.0.1"
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(json.dumps(settings).encode())
        with running({port: [program, "start", f"--config={file.name}"]}) as servers:
            yield servers._replace(key=key)


@contextmanager
def action_cable(puma: str) -> Iterator[Servers]:
    port, key = free_base(1), secrets.token_hex()
    command = ["env", f"ROOMS_KEY={key}", puma, "-e", "production", "-b", f"tcp://127.0.0.1:{port}"]
    with running({port: [*command, str(ROOT / "scripts/bench/cable.ru")]}) as servers:
        yield servers._replace(key=key)
