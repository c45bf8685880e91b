"""The CPU time that an open status page costs a busy node."""

from __future__ import annotations

import json
import statistics
import urllib.request
from contextlib import ExitStack
from pathlib import Path

from nodes import Failed, Node, cluster

from measurements.redis_clients import connect, subscribe
from measurements.report import Report, progress
from measurements.tools import Meter, idle_connections, processors

# The limit for one client is 100,000.
TOPICS_PER_CLIENT = 50_000


def processors_while_watched(node: Node, seconds: float) -> float:
    """Reads the stream of the page. Returns the processors that the node has used meanwhile."""
    request = urllib.request.Request(
        f"http://{node.http}/status/cluster", headers={"accept": "text/event-stream"}
    )
    with urllib.request.urlopen(request, timeout=10) as stream:
        meter, documents = Meter([node.pid]), []
        for line in stream:
            if line.startswith(b"data:"):
                documents.append(line.removeprefix(b"data:"))
            if meter.seconds() >= seconds:
                break
        used = meter.processors()
    if len(documents) < 0.9 * seconds:
        raise Failed(f"the node has sent only {len(documents)} documents in {seconds:g} s")
    shown = json.loads(documents[-1])["now"]["connections"]
    progress(f"{len(documents)} documents, the last one with {shown} connections")
    return used


def measure(
    program: Path,
    report: Report,
    topics: int,
    connections: int,
    nodes: int,
    seconds: float,
    rounds: int,
) -> None:
    """CPU time that an open status page costs a busy node.

    The first node has all topics and connections, and the page. It runs with and without a
    watcher, in turns. Each connection needs a file descriptor: see `ulimit -Hn`.
    """
    with cluster(program, nodes) as (node, *_), ExitStack() as clients:
        names = [b"topic:%d" % number for number in range(topics)]
        for first in range(0, topics, TOPICS_PER_CLIENT):
            client = clients.enter_context(connect(node))
            subscribe(client, names[first : first + TOPICS_PER_CLIENT])
        if connections:
            clients.enter_context(idle_connections(node, connections))
        costs = []
        for _round in range(rounds):
            alone, watched = processors([node], seconds), processors_while_watched(node, seconds)
            progress(f"{alone:.2%} of a processor without a watcher, {watched:.2%} with one")
            costs.append(100 * (watched - alone))
    what = f"share of a processor for a watcher, {topics:,} topics, {connections:,} connections"
    report.figure(what, statistics.median(costs), "%", 1)
