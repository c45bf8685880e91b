"""The costs of topics, connections, nodes and other items, each at three sizes."""

from __future__ import annotations

import asyncio
import random
import resource
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, NamedTuple

from nodes import Failed, Node, run, start_linked, temporary_nodes, wait_until

from measurements.redis_clients import Traffic, connect, subscribe
from measurements.report import Report
from measurements.tools import (
    PATIENCE_S,
    ROOT,
    Meter,
    cpu_s,
    held_presences,
    idle_connections,
    memory,
    pids_of,
    processors,
    wait_count,
)

# Only the access keys need these packages.
MISSING_PACKAGE = ""
try:
    import grpc
    from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
except ImportError as error:
    MISSING_PACKAGE = str(error)

# The clients that share the subscriptions of a run.
CLIENTS = 10
# Publishes go to these topics if the items have none.
TOPICS = [b"growth:%d" % number for number in range(1_000)]
# The messages of each topic with history.
KEPT = 100
ACCESS = f"""
[[namespace]]
name = "default"
publish_rate = "unlimited"
publish_bytes = "unlimited"

[[namespace.rule]]
pattern = "kept:*"
history = "{KEPT} 24h"
"""


class Usage(NamedTuple):
    """What processes have used since their start."""

    at: float
    cpu_s: float
    memory: int


def usage(nodes: Sequence[Node]) -> Usage:
    return Usage(time.monotonic(), cpu_s(pids_of(nodes)), memory(pids_of(nodes)))


class Load:
    """Nodes and their clients. The clients end with `stack`."""

    def __init__(self, nodes: list[Node], stack: ExitStack):
        self.nodes, self.key, self.stack = nodes, nodes[0].key, stack
        self.traffic = stack.enter_context(closing(Traffic(connect(nodes[0], self.key))))

    def subscribe(self, names: Sequence[bytes], command: str = "SUBSCRIBE") -> None:
        """Adds a client with these subscriptions, on the last node."""
        client = connect(self.nodes[-1], self.key)
        subscribe(client, names, command)
        self.traffic.add(client)

    def subscribe_shared(self, names: Sequence[bytes], command: str = "SUBSCRIBE") -> None:
        for number in range(CLIENTS):
            self.subscribe(names[number::CLIENTS], command)


# These functions create items. They return the topics that the items subscribe to, if any.


def add_topics(load: Load, count: int) -> Sequence[bytes]:
    names = [b"topic:%d" % number for number in range(count)]
    load.subscribe_shared(names)
    return names


def add_patterns(load: Load, count: int) -> Sequence[bytes]:
    load.subscribe_shared([b"room:%d:*" % number for number in range(count)], "PSUBSCRIBE")
    return [b"room:%d:chat" % number for number in range(count)]


def add_suffixes(load: Load, count: int) -> Sequence[bytes]:
    load.subscribe_shared([b"*:%d" % number for number in range(count)], "PSUBSCRIBE")
    return [b"room:%d" % number for number in range(count)]


def add_redis_connections(load: Load, count: int) -> Sequence[bytes]:
    names = [b"user:%d" % number for number in range(count)]
    for name in names:
        load.subscribe([name])
    return names


def add_grpc_connections(load: Load, count: int) -> Sequence[bytes]:
    load.stack.enter_context(idle_connections(load.nodes[0], count))
    return []


def add_presences(load: Load, count: int) -> Sequence[bytes]:
    load.stack.enter_context(held_presences(load.nodes, count, f"--topics {count // 10}"))
    return []


def add_keys(load: Load, count: int) -> Sequence[bytes]:
    if MISSING_PACKAGE:
        raise Failed(f"{MISSING_PACKAGE}; run: pip install -r scripts/requirements.txt")
    pool = descriptor_pool.DescriptorPool()
    described = (ROOT / "crates/proto/generated/waxwing_v1.bin").read_bytes()
    for file in descriptor_pb2.FileDescriptorSet.FromString(described).file:
        pool.Add(file)

    def find(name: str) -> Any:
        return message_factory.GetMessageClass(pool.FindMessageTypeByName(f"waxwing.v1.{name}"))

    request_type, response_type = find("CreateKeyRequest"), find("CreateKeyResponse")
    request = request_type(rights=find("Rights")(publish=["*"], subscribe=["*"], observe=True))

    async def create() -> None:
        metadata, numbers = (("authorization", f"Bearer {load.key}"),), iter(range(count))
        async with grpc.aio.insecure_channel(load.nodes[0].grpc) as channel:
            path = "/waxwing.v1.Control/CreateKey"
            create_key = channel.unary_unary(
                path, request_type.SerializeToString, response_type.FromString
            )

            async def some() -> None:
                for _ in numbers:
                    await create_key(request, metadata=metadata, timeout=PATIENCE_S)

            await asyncio.gather(*(some() for _ in range(500)))

    try:
        asyncio.run(create())
    except grpc.RpcError as error:
        raise Failed(str(error)) from error
    wait_count(load.nodes[0], "control.keys", count)
    return []


def add_history(load: Load, count: int) -> Sequence[bytes]:
    names = [b"kept:%d" % number for number in range(count // KEPT)]
    load.subscribe(names)
    for _ in range(KEPT):
        publish(load, names)
    wait_count(load.nodes[0], "history.messages", count)
    return names


class Kind(NamedTuple):
    what: str
    sizes: tuple[int, ...]
    #: `None`: the nodes are the items.
    add: Callable[[Load, int], Sequence[bytes]] | None
    tiny: tuple[int, ...] = (100, 200, 400)
    nodes: int = 1


SMALL, LARGE = (100, 1_000, 10_000), (10_000, 100_000, 1_000_000)
KINDS = {
    "topics": Kind("topics", LARGE, add_topics),
    "patterns": Kind("patterns like `room:7:*`", (1_000, 10_000, 100_000), add_patterns),
    "suffixes": Kind("patterns like `*:7`", SMALL, add_suffixes),
    "presences": Kind("presences, 10 in a topic, on 2 nodes", LARGE, add_presences, nodes=2),
    "nodes": Kind("nodes", (5, 10, 40), None, tiny=(1, 2, 3)),
    "redis": Kind("Redis connections", SMALL, add_redis_connections),
    "grpc": Kind("gRPC connections", SMALL, add_grpc_connections),
    "keys": Kind("access keys", (1_000, 10_000, 90_000), add_keys),
    "history": Kind("messages with history", LARGE, add_history),
}


def publish(load: Load, topics: Sequence[bytes]) -> None:
    for start in range(0, len(topics), 1_000):
        load.traffic.publish(topics[start : start + 1_000])


def start(program: Path, nodes: list[Node]) -> None:
    """Starts nodes with a key that allows everything."""
    access = nodes[0].folder / "access.toml"
    rights = ["--admin", "--publish=*", "--subscribe=*", "--presence=*"]
    key = run(program, "--quiet", "key", "create", "--file", access, *rights).strip()
    access.write_text(access.read_text() + ACCESS)
    for node in nodes:
        node.key = key
    limits = ["--limits-history=8GiB", "--limits-namespace-history=8GiB"]
    start_linked(program, nodes, "--access-file", access, *limits)


def row(program: Path, kind: Kind, count: int, seconds: float) -> list[str]:
    """A row of the table. `seconds` is the length of each measurement after the items exist."""
    descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    if "connections" in kind.what and 1.2 * count + 200 > descriptors:
        raise Failed(f"{descriptors} open files are too few; see ulimit -Hn")
    with temporary_nodes(kind.nodes if kind.add else count) as nodes, ExitStack() as stack:
        before = Usage(time.monotonic(), 0, 0)
        start(program, nodes)
        after = usage(nodes)
        load = Load(nodes, stack)
        load.subscribe(TOPICS)
        publish(load, TOPICS)
        topics: Sequence[bytes] = TOPICS
        if kind.add:
            before = usage(nodes)
            topics = kind.add(load, count) or TOPICS
            after = usage(nodes)
        wait_idle(nodes)
        idle = processors(nodes, seconds) / len(nodes)
        cost = publish_cost(load, topics, idle, seconds)
    took, cpu, used = ((now - then) / count for now, then in zip(after, before, strict=True))
    costs = [duration(took), duration(cpu), size(used), duration(cost), f"{idle:.1%}"]
    return [kind.what, f"{count:,}", *costs]


def wait_idle(nodes: list[Node]) -> None:
    """Waits until the nodes use little, and no less than before."""
    last = float("inf")

    def is_idle() -> bool:
        nonlocal last
        before, last = last, processors(nodes, 0.3) / len(nodes)
        return 0.8 * before <= last < 0.1

    wait_until("the nodes are idle", PATIENCE_S, is_idle)


def publish_cost(load: Load, topics: Sequence[bytes], idle: float, seconds: float) -> float:
    """The CPU time of a publish to one subscriber, without that of idle nodes."""
    pids = pids_of({load.nodes[0], load.nodes[-1]})
    meter, published = Meter(pids), 0
    while meter.cpu_s() < seconds:
        load.traffic.publish(random.choices(topics, k=1_000))
        published += 1_000
    return (meter.cpu_s() - idle * len(pids) * meter.seconds()) / published


def duration(seconds: float) -> str:
    return in_units(seconds, ((1, "s"), (1e-3, "ms"), (1e-6, "µs")))


def size(amount: float) -> str:
    return in_units(amount, ((1e6, "MB"), (1e3, "kB"), (1, "B")))


def in_units(value: float, units: Sequence[tuple[float, str]]) -> str:
    unit, name = next((unit for unit in units if value >= unit[0]), units[-1])
    return f"{value / unit:.{1 if value < 10 * unit else 0}f} {name}"


def measure(program: Path, report: Report, only: list[str], sizes: str) -> None:
    """Costs of topics, patterns, presences, nodes, connections, keys and history, at three sizes.

    A cost that does not grow with the number is about the same in all three rows. The work of the
    clients is part of the time, but not of the CPU time. Needs 12,200 open files, and for `keys`
    the packages grpcio and protobuf.
    """
    each = ("Time each", "CPU time each", "Memory each")
    report.headings = ("Items", "Number", *each, "CPU time of a publish", "CPU of an idle node")
    for kind in (KINDS[name] for name in only):
        counts, seconds = (kind.tiny, 0.1) if sizes == "tiny" else (kind.sizes, 2)
        for count in counts:
            with report.attempt(f"{count:,} {kind.what}"):
                report.row(*row(program, kind, count, seconds))
