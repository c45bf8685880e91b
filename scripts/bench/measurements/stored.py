"""Publishes that wait for the disk, beside NATS JetStream and Redis Streams."""

from __future__ import annotations

import json
import re
import secrets
import select
import signal
import socket
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median, quantiles
from typing import NamedTuple
from urllib.request import Request, urlopen

from nodes import Failed, Node, free_base, run, start_linked, temporary_nodes

from measurements.compare import PROGRAMS, Rounds, cells, installed
from measurements.report import Report, progress, shown
from measurements.servers import port_of, running, wait_started
from measurements.site import BODY, connect, expect
from measurements.storms import derived_keys
from measurements.tools import NO_RATE, PATIENCE_S, Meter, metric

SYSTEMS = ("waxwing", "nats", "redis")
PARTS = (*SYSTEMS, "start")
#: The messages that each system keeps for a topic.
KEPT = 10_000
APP = f"""
[[app]]
name = "shop"
{NO_RATE}
[[app.rule]]
pattern = "room:*"
history = "{KEPT} 1h 16MB"
store = true
"""
STORED = b'"stored":true'
WARM_UP_S = 0.5
FULL_TOPICS = 1_000
READY_GOAL_S = 3


class Target(NamedTuple):
    pids: Sequence[int]
    #: The connection of each sender, with the request that it repeats.
    senders: list[tuple[socket.socket, bytes]]
    #: Matches the end of a complete answer, also of an error.
    end: bytes
    #: A part of each successful answer.
    success: bytes


@contextmanager
def storing_nodes(program: Path, count: int, *flags: str) -> Iterator[tuple[list[Node], str]]:
    """Linked nodes, and the key of their app."""
    with temporary_nodes(count) as nodes:
        app, secret = nodes[0].folder / "waxwing.app.toml", nodes[0].folder / "cluster.secret"
        app.write_text(APP)
        secret.touch(0o600)
        secret.write_text(secrets.token_urlsafe(32))
        for node in nodes:
            node.key, key = derived_keys(secret.read_text(), "shop")
        files = ("--app-file", app, "--secret-file", secret)
        start_linked(program, nodes, *files, "--log-level=warn", *flags)
        wait_started(nodes)
        yield nodes, key


def waxwing(stack: ExitStack, program: Path, count: int, size: int) -> Target:
    nodes, key = stack.enter_context(storing_nodes(program, size))
    senders = []
    for at in range(count):
        node = nodes[at % size]
        head = (
            f"POST /v1/topics/room:{at}/publish?confirm=cluster HTTP/1.1\r\nhost: {node.http}\r\n"
        )
        head += f"authorization: Bearer {key}\r\ncontent-length: {len(BODY)}\r\n"
        connection = stack.enter_context(connect(port_of(node.http)))
        senders.append((connection, f"{head}\r\n{BODY}".encode()))
    return Target([node.pid for node in nodes], senders, rb"}\s*\Z", STORED)


def can_nats_sync() -> bool:
    version = re.findall(r"\d+", run(Path(PROGRAMS["nats"]), "--version"))
    return tuple(map(int, version[:2])) >= (2, 10)


def nats(stack: ExitStack, program: Path, count: int) -> Target:
    port, folder = free_base(1), stack.enter_context(tempfile.TemporaryDirectory())
    file, sync = Path(folder, "nats.conf"), "sync_interval: always" if can_nats_sync() else ""
    file.write_text(f'ping_interval: "1h"\njetstream {{\nstore_dir: "{folder}"\n{sync}\n}}\n')
    command = [str(program), "-a", "127.0.0.1", "-p", str(port), "-c", str(file)]
    pids, senders = stack.enter_context(running({port: command})).pids, []
    for at in range(count):
        connection = expect(stack.enter_context(connect(port)), "INFO")
        connection.sendall(f'CONNECT {{"verbose":false}}\r\nSUB r.{at} 1\r\n'.encode())
        if at == 0:
            limits = {"storage": "file", "max_msgs_per_subject": KEPT}
            stream = json.dumps({"name": "rooms", "subjects": ["room.*"], **limits})
            create = f"PUB $JS.API.STREAM.CREATE.rooms r.0 {len(stream)}\r\n{stream}\r\n"
            connection.sendall(create.encode())
            expect(connection, '"created"')
        senders.append((connection, f"PUB room.{at} r.{at} {len(BODY)}\r\n{BODY}\r\n".encode()))
    # The server sends one early PING, and tolerates a missing PONG. Errors begin with `{"error"`.
    return Target(pids, senders, rb"}\r\n", b'\n{"stream"')


def redis(stack: ExitStack, program: Path, count: int) -> Target:
    port = free_base(1)
    flags = f"--bind 127.0.0.1 --port {port} --appendonly yes --appendfsync always"
    command = [str(program), *flags.split(), "--save", ""]
    pids, senders = stack.enter_context(running({port: command})).pids, []
    for at in range(count):
        words = ["XADD", f"room:{at}", "MAXLEN", "~", str(KEPT), "*", "m", BODY]
        request = f"*{len(words)}\r\n" + "".join(f"${len(it)}\r\n{it}\r\n" for it in words)
        senders.append((stack.enter_context(connect(port)), request.encode()))
    return Target(pids, senders, rb"-.*\r\n", b"$")


def publish(target: Target, seconds: float) -> list[float]:
    """The duration of each request. A request costs one write and one read in all protocols."""
    senders = {sender[0].fileno(): sender for sender in target.senders}
    is_complete, clock = re.compile(target.end).search, time.perf_counter
    partial: dict[int, bytes] = {}
    sent, durations, end = {}, [], clock() + seconds
    with select.epoll() as poll:
        for number, (connection, request) in senders.items():
            # With a time limit, Python polls before each call.
            connection.settimeout(None)
            poll.register(number, select.EPOLLIN)
            sent[number] = clock()
            connection.sendall(request)
        while sent:
            if not (events := poll.poll(PATIENCE_S)):
                raise Failed(f"no complete answer within {PATIENCE_S} s: {partial}")
            for number, _ in events:
                connection, request = senders[number]
                if not (data := connection.recv(4096)):
                    raise Failed(f"the server has closed a connection: {partial.get(number)!r}")
                answer = partial.pop(number, b"") + data
                if not is_complete(answer):
                    partial[number] = answer
                    continue
                if target.success not in answer:
                    raise Failed(f"a message is not stored: {answer!r}")
                now = clock()
                durations.append(now - sent.pop(number))
                if now < end:
                    sent[number] = now
                    connection.sendall(request)
    return durations


def turn(program: Path, system: str, nodes: int, senders: int, seconds: float) -> dict[str, float]:
    with ExitStack() as stack:
        if system == "waxwing":
            target = waxwing(stack, program, senders, nodes)
        else:
            target = {"nats": nats, "redis": redis}[system](stack, Path(PROGRAMS[system]), senders)
        publish(target, WARM_UP_S)
        meter, before = Meter(target.pids), time.process_time()
        durations = publish(target, seconds)
        elapsed, server, generator = meter.seconds(), meter.cpu_s(), time.process_time() - before
    percentiles = quantiles(durations, n=100, method="inclusive")
    return {
        "messages/s": len(durations) / elapsed,
        "p50 ms": 1e3 * percentiles[49],
        "p99 ms": 1e3 * percentiles[98],
        "server CPU µs/message": 1e6 * server / len(durations),
        "generator CPU µs/message": 1e6 * generator / len(durations),
        "generator cores": generator / elapsed,
    }


def kept_mib(node: Node) -> float:
    return metric(node, "waxwing_history_bytes", "kind=") / 2**20


def fill(node: Node, key: str) -> float:
    """Publishes until history stops growing. Returns its MiB."""
    batch = [{"topic": f"room:{at}", "payload": BODY} for at in range(FULL_TOPICS)]
    headers = {"authorization": f"Bearer {key}", "content-type": "application/json"}
    url = f"http://{node.http}/v1/publish?confirm=cluster"
    request, before = Request(url, json.dumps(batch).encode(), headers), -1.0
    while (kept := kept_mib(node)) > before:
        before = kept
        for _ in range(20):
            with urlopen(request, timeout=PATIENCE_S) as response:
                answer = response.read()
            if (count := answer.count(STORED)) != len(batch):
                raise Failed(f"only {count} of {len(batch)} messages are stored: {answer[:300]!r}")
    return kept


def measure_start(program: Path, report: Report, end: signal.Signals, rounds: int) -> None:
    name = "an orderly stop" if end == signal.SIGTERM else "a kill"
    # One namespace may use all of the default `limits.history`.
    with storing_nodes(program, 1, "--limits-namespace-history=256MiB") as ((node,), key):
        full, times = fill(node, key), []
        report.figure(f"history before {name}", full, "MiB")
        report.figure("history.redb", (node.data / "history.redb").stat().st_size / 2**20, "MiB")
        for _ in range(rounds):
            node.end(end)
            began = time.monotonic()
            node.start_again()
            node.wait_ready(PATIENCE_S)
            times.append(time.monotonic() - began)
            if (kept := kept_mib(node)) < 0.9 * full:
                raise Failed(f"the ready node has {kept:.0f} of {full:.0f} MiB after {name}")
        # Only the first stop follows writes.
        report.goal(f"ready after {name}, first start", times[0], "s", READY_GOAL_S)
        report.goal(f"ready after {name}, median", median(times), "s", READY_GOAL_S)


def compare(
    program: Path,
    report: Report,
    systems: list[str],
    nodes: int,
    senders: int,
    seconds: float,
    rounds: int,
) -> None:
    names = list(systems)
    if "nats" in systems and not can_nats_sync():
        progress("nats: answers before it syncs; put nats-server 2.10 or later on the PATH")
        names[systems.index("nats")], report.is_incomplete = "nats (NO SYNC)", True
    rows: dict[str, dict[str, Rounds]] = defaultdict(lambda: defaultdict(dict))
    for number in range(rounds):
        first = number % len(systems)
        for system in systems[first:] + systems[:first]:
            with report.attempt(what := f"round {number + 1}, {system}"):
                figures = turn(program, system, nodes, senders, seconds)
                progress(f"{what}: {', '.join(shown(figures[it], it) for it in figures)}")
                for figure, value in figures.items():
                    rows[figure][system][number] = value
    table = Report()
    table.headings = ("Figure", *names, *(f"/ {other}" for other in names[1:]))
    for figure, values in rows.items():
        table.row(figure, *cells([values[system] for system in systems]))
    print()


def measure(
    program: Path,
    report: Report,
    only: Sequence[str],
    nodes: int,
    senders: int,
    seconds: float,
    rounds: int,
) -> None:
    """Stored publishes beside NATS JetStream and Redis Streams, and the start with a full store.

    Each sender has a connection and a topic, sends 128 bytes, and waits for the answer. NATS has
    one stream in files with `sync_interval: always`, and Redis has `appendfsync always`. TMPDIR
    chooses the disk. The table has medians, and the ratios of the first system to the others. The
    generator limits a rate if `generator cores` is near 1. `--nodes` is the size of Waxwing's
    cluster. The other systems have one server.

    `start` fills the default `limits.history` through 1,000 topics, and measures the time until the
    node is ready again. The store's file is in the page cache.
    """
    if min(nodes, senders, seconds, rounds) <= 0:
        raise Failed("give --nodes, --senders, --seconds and --rounds more than 0")
    if systems := installed(program, report, [it for it in only if it in SYSTEMS]):
        compare(program, report, systems, nodes, senders, seconds, rounds)
    if "start" in only:
        for end in (signal.SIGTERM, signal.SIGKILL):
            with report.attempt(f"the start after {end.name}"):
                measure_start(program, report, end, rounds)
