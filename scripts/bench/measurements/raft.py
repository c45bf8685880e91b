"""Times in which the Raft group of three nodes accepts no changes, and its idle cost."""

from __future__ import annotations

import itertools
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from nodes import (
    Node,
    background,
    cluster,
    create_namespace,
    group_flags,
    is_one_group,
    namespaces,
    temporary_nodes,
    wait_until,
    wait_voting,
)

from measurements.report import Report
from measurements.tools import processors

MOST_S = 3
NAMES = (f"n-{number}" for number in itertools.count())


def start(program: Path) -> float:
    """Starts nodes in a random order. Returns the time from the last start to one group."""
    with temporary_nodes(3) as nodes:
        for node in random.sample(nodes, len(nodes)):
            time.sleep(random.choice([0, 0.05, 0.2, 0.6]))
            node.start(program, *group_flags(nodes))
        began = time.monotonic()
        wait_until("the nodes are one group", 60, lambda: is_one_group(nodes), pause=0.02)
        return time.monotonic() - began


def change(nodes: list[Node]) -> tuple[str, float]:
    """Creates a namespace. Returns its name, and the time of all attempts."""
    name, began = next(NAMES), time.monotonic()
    wait_until("a change succeeds", 60, lambda: create_namespace(nodes, name), pause=0.02)
    return name, time.monotonic() - began


def return_of_majority(nodes: list[Node], remaining: Node) -> float:
    """Kills and restarts the other nodes. Returns the time from their answer to a change."""
    others = [node for node in nodes if node is not remaining]
    for node in others:
        node.kill()
    wait_until("no quorum", 10, lambda: remaining.status("control").get("quorum") is False)
    with background([remaining], "-q", "presence", "track", "room", name := next(NAMES)):
        listing = ("presence", "list", "room")
        wait_until("presence works without a quorum", 10, lambda: name in remaining.run(*listing))
    for node in others:
        node.start_again()
    wait_until("the nodes answer", 20, lambda: all(node.status("node") for node in others))
    _, seconds = change(nodes)
    wait_voting(nodes)
    return seconds


def rolling_restart(nodes: list[Node]) -> float:
    """Restarts one node after the other. Returns the longest time that a change has needed."""
    stop = threading.Event()

    def write() -> dict[str, float]:
        return dict(change(nodes) for _ in iter(lambda: stop.wait(0.05), True))

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            for node in nodes:
                node.end()
                node.start_again()
                wait_voting(nodes)
        finally:
            stop.set()
    times = writer.result()
    wait_until("all changes are listed", 10, lambda: set(times) <= namespaces(nodes[0]))
    return max(times.values())


def measure(program: Path, report: Report, rounds: int) -> None:
    """Times in which the Raft group accepts no changes. Each is the longest of all rounds."""
    longest = max(start(program) for _ in range(rounds))
    report.figure("the last of three nodes starts, until they are a group", longest, "s", MOST_S)
    with cluster(program, 3) as nodes:
        wait_voting(nodes)
        longest = max(return_of_majority(nodes, node) for _ in range(rounds) for node in nodes)
        report.figure("two killed nodes return, until a change succeeds", longest, "s", MOST_S)
        longest = max(rolling_restart(nodes) for _ in range(rounds))
        report.figure("a change during a rolling restart", longest, "s", MOST_S)
        idle = processors(nodes, 6 * rounds) / len(nodes)
        report.figure("share of a processor for an idle node", 100 * idle, "%")
