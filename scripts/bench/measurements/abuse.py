"""The delay that misbehaving clients of the Redis port cause for other clients."""

from __future__ import annotations

import select
import socket
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

from nodes import Failed, Node, cluster

from measurements.interference import in_process, ratio
from measurements.redis_clients import connect, encode, read_replies, receive, subscribe
from measurements.report import Report
from measurements.tools import memory

RATE, SUBSCRIBERS = 500, 5
MEMORY_MAX_MB = 600
JUNK = [
    b"*1000000000\r\n",
    b"*1\r\n$-5\r\n",
    b"\xff" * 70_000,
    b"*1\r\n:1\r\n",
    b"POST / HTTP/1.1\r\n\r\n",
]

# Each of these clients starts again when it returns, or when the node closes its connection.


def junk(node: Node) -> None:
    """bytes that are no commands"""
    clients = [connect(node) for _ in range(20)]
    for client, data in zip(clients, JUNK * 4, strict=True):
        with client:
            client.sendall(data)


def flood(node: Node) -> None:
    """commands whose answers are not read"""
    client, data = connect(node), b"PING\r\n" * 2000 + b"NOSUCH x\r\n" * 500
    client.settimeout(None)
    while True:
        client.sendall(data)


def publishers(node: Node) -> None:
    """publishing as fast as possible"""
    client, data = connect(node), encode("PUBLISH", "abuse:unused", b"x" * 100) * 500
    while True:
        client.sendall(data)
        read_replies(client, 500)


def half_open(node: Node) -> None:
    """half-open connections"""
    clients: list[socket.socket] = []
    while True:
        if len(clients) < 400:
            clients.append(connect(node))
            clients[-1].sendall(b"*2\r\n$4\r\nECHO\r\n$60000\r\n")
        for client in clients:
            client.send(b"x")
        time.sleep(0.01)


def storm(node: Node) -> None:
    """storms of connections"""
    with connect(node) as client:
        subscribe(client, [b"abuse:%d" % time.monotonic_ns()])


def patterns(node: Node) -> None:
    """many patterns"""
    subscriber, publisher = connect(node), connect(node)
    # These patterns are slow to match with the topic below.
    for number in range(100):
        subscriber.sendall(encode("PSUBSCRIBE", b"*" + b"a*" * 100 + b"b%d" % number))
        receive(subscriber)
    while True:
        publisher.sendall(encode("PUBLISH", b"a" * 200, "x"))
        read_replies(publisher, 1)


def slow_reader(node: Node) -> None:
    """slow subscribers"""
    publisher, *subscribers = (connect(node) for _ in range(6))
    for subscriber in subscribers:
        subscriber.sendall(encode("SUBSCRIBE", "abuse:flooded"))
    data = encode("PUBLISH", "abuse:flooded", b"x" * 10_000) * 20
    while True:
        publisher.sendall(data)
        read_replies(publisher, 20)


KINDS = {
    kind.__name__: kind
    for kind in (junk, flood, publishers, half_open, storm, patterns, slow_reader)
}


def repeat(client: Callable[[Node], None], node: Node) -> None:
    while True:
        with suppress(OSError, Failed):
            client(node)


def p99_us(node: Node, seconds: float) -> float:
    """The latency of `RATE` messages per second. Each message holds the time of its publish."""
    with ExitStack() as stack:
        publisher, *subscribers = (
            stack.enter_context(connect(node)) for _ in range(1 + SUBSCRIBERS)
        )
        for subscriber in subscribers:
            subscribe(subscriber, [b"victim"])
        unread = dict.fromkeys(subscribers, b"")
        latencies: list[float] = []
        began, sent, total = time.monotonic(), 0, int(RATE * seconds)
        while missing := total * SUBSCRIBERS - len(latencies):
            if time.monotonic() > began + seconds + 10:
                raise Failed(f"{missing} of {total * SUBSCRIBERS} messages did not arrive")
            if sent < total and time.monotonic() >= began + sent / RATE:
                publisher.sendall(encode("PUBLISH", "victim", b"%020d" % time.monotonic_ns()))
                sent += 1
            pause = max(0, began + sent / RATE - time.monotonic()) if sent < total else 0.1
            for client in select.select([publisher, *subscribers], [], [], pause)[0]:
                data, arrived = receive(client), time.monotonic_ns()
                if client is publisher:
                    continue
                data = unread[client] + data
                while (at := data.find(b"$20\r\n")) >= 0 and len(data) >= at + 27:
                    latencies.append((arrived - int(data[at + 5 : at + 25])) / 1000)
                    data = data[at + 27 :]
                unread[client] = data
    return sorted(latencies)[int(len(latencies) * 0.99)]


def measure(
    program: Path, report: Report, only: list[str], seconds: float, rounds: int, factor: float
) -> None:
    """Delay that misbehaving clients of the Redis port cause for other clients.

    Each result is a p99 latency, divided by that beside another program with the same CPU time.
    It must not exceed --factor.
    """
    with cluster(program, 1) as (node,):
        p99_us(node, 1)
        for name in only:
            load = partial(in_process, partial(repeat, KINDS[name], node))
            result = ratio(name, load, [node], partial(p99_us, node, seconds), rounds)
            report.figure(str(KINDS[name].__doc__), result, "", factor)
        used = memory([node.pid], "VmRSS") / 2**20
        report.figure("memory of the node afterwards", used, "MB", MEMORY_MAX_MB)
