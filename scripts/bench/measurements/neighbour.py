"""The delay that a busy namespace A causes for the messages of namespace B."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

from nodes import Node, run, start_linked, temporary_nodes

from measurements import storms
from measurements.interference import Load, in_process, ratio
from measurements.redis_clients import connect, encode, read_replies, subscribe
from measurements.report import Report
from measurements.tools import NO_RATE, bench_figures, bench_load

QUOTA = "sessions = 1000\nsubscriptions = 10000\ntopics = 1000\npresences = 5000\npayload = 65536\n"
LOW_RATE = "publish_rate = 500\npublish_burst = 2000\n"
STREAMS = "pubsub --publishers 2 --subscribers 2 --topics 2 --duration 1h --warmup 0s"


class Kind(NamedTuple):
    """The load of namespace A."""

    what: str
    #: Lines of the access file.
    rate: str = ""
    #: With two nodes, the messages of both namespaces share a link.
    nodes: int = 1
    is_redis: bool = False


KINDS = {
    "grpc": Kind("gRPC streams, default rate"),
    "link": Kind("gRPC streams to another node, default rate", nodes=2),
    "redis": Kind("Redis pipelines, default rate", is_redis=True),
    "limited": Kind("Redis pipelines, far over a low rate", LOW_RATE, is_redis=True),
    "unlimited": Kind("gRPC streams, unlimited rate", NO_RATE),
    "unlimited-link": Kind("gRPC streams to another node, unlimited rate", NO_RATE, nodes=2),
}
PARTS = [*KINDS, *storms.STORMS]


def pipelines(node: Node, key: str, has_subscriber: bool) -> None:
    """Sends pipelined publishes, and ignores whether they are refused."""
    publisher, subscriber = connect(node, key, "a"), connect(node, key, "a")
    if has_subscriber:
        subscribe(subscriber, [b"flood"])
    subscriber.setblocking(False)
    data = encode("PUBLISH", "flood", b"x" * 128) * 500
    while True:
        publisher.sendall(data)
        read_replies(publisher, 500)
        with suppress(BlockingIOError):
            while has_subscriber and subscriber.recv(1 << 20):
                pass


def across(nodes: list[Node]) -> str:
    return "--across" if len(nodes) > 1 else ""


def p99_us(nodes: list[Node], key: str, seconds: float) -> float:
    arguments = f"latency --rate 1000 --subscribers 5 --duration {seconds:g}s {across(nodes)}"
    return float(bench_figures(nodes, arguments, key)["p99_us"])


def measure(
    program: Path,
    report: Report,
    only: list[str],
    seconds: float,
    rounds: int,
    factor: float,
    pages: int,
) -> None:
    """Delay that a busy namespace causes for another one.

    One namespace publishes as fast as it can, and the other one 1,000 messages per second. Each
    result is a p99 latency, divided by that beside another program with the same CPU time. It
    must not exceed --factor, unless the rate is unlimited.

    In the storms of pages, the busy namespace has --pages web pages, and four times as many
    in `resumes`. The other one publishes 200 messages per second. In the control run, the pages use
    separate nodes. The median latency must not be over 5 ms longer than there.
    """
    if kinds := [name for name in only if name in KINDS]:
        measure_backends(program, report, kinds, seconds, rounds, factor)
    for name in only:
        if name in storms.STORMS:
            with report.attempt(name):
                storms.measure(program, report, name, pages, seconds, rounds)


def measure_backends(
    program: Path, report: Report, only: list[str], seconds: float, rounds: int, factor: float
) -> None:
    with temporary_nodes(2) as nodes:
        access = nodes[0].folder / "access.toml"

        def create_key(*flags: str) -> str:
            return run(program, "-q", "key", "create", "--file", access, *flags).strip()

        key_a, key_b = (create_key("-n", name, "--publish=*", "--subscribe=*") for name in "ab")
        nodes[0].key = nodes[1].key = create_key("--admin")
        others = f'{access.read_text()}\n[[namespace]]\nname = "*"\n{QUOTA}'
        access.write_text(others)
        start_linked(program, nodes, "--access-file", access)
        p99_us(nodes, key_b, 1)
        for name in only:
            kind = KINDS[name]
            access.write_text(f'{others}\n[[namespace]]\nname = "a"\n{QUOTA}{kind.rate}')
            for node in nodes:
                node.reload()
            used = nodes[: kind.nodes]
            load: Load
            if kind.is_redis:
                load = partial(in_process, partial(pipelines, used[0], key_a, not kind.rate))
            else:
                load = partial(bench_load, used, f"{STREAMS} {across(used)}", key_a)
            result = ratio(name, load, nodes, partial(p99_us, used, key_b, seconds), rounds)
            report.figure(kind.what, result, "", None if kind.rate == NO_RATE else factor)
