"""Pages that move between the nodes of a large cluster, and the death of several nodes."""

from __future__ import annotations

import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from nodes import Failed, Node, temporary_nodes

from measurements.pages import start_for_pages
from measurements.report import Report
from measurements.rooms import RoomPage, Rooms
from measurements.scale import LINGER_S
from measurements.tools import Meter, memory, metric, pids_of

PAGES_OF_ROOM = 10
MOVES_PER_PAGE_AND_S = 0.01
#: At the start, at most this many pages wait for their first list.
JOINING_MAX = 200
REST_S = 3


def report_events(report: Report, rooms: Rooms, phase: str, leaves_max: int | None) -> None:
    """Reports the counters of the pages, and resets them."""
    report.figure(f"{phase}: leaves that pages saw", rooms.leaves, "", leaves_max)
    report.figure(f"{phase}: retries", rooms.retries.total(), "")
    for reason, count in rooms.retries.most_common():
        report.figure(f"of these: {reason}", count, "")
    rooms.leaves = 0
    rooms.retries.clear()
    rooms.waits.clear()


def join(report: Report, rooms: Rooms, pages: int) -> None:
    began, nodes = time.monotonic(), rooms.nodes
    for number in range(pages):
        RoomPage(rooms, f"room:{number // PAGES_OF_ROOM}", nodes[number % len(nodes)])
        rooms.wait("pages join", lambda: len(rooms.pages) - len(rooms.waits) < JOINING_MAX, 0.01)
    rooms.wait_right(REST_S)
    what = f"{pages:,} pages join on {len(nodes)} nodes, until all lists are right"
    report.figure(what, rooms.changed - began, "s")
    report_events(report, rooms, "joining", None)


def seen_down(nodes: list[Node], seconds: float) -> float | None:
    """The most members that a node reports as down. Each second, the next node is queried."""
    counts, end = [], time.monotonic() + seconds
    while time.monotonic() < end:
        nodes = [*nodes[1:], nodes[0]]
        with suppress(OSError):
            counts.append(metric(nodes[0], "waxwing_members", 'state="down"'))
        time.sleep(1)
    return max(counts, default=None)


def churn(report: Report, rooms: Rooms, nodes: list[Node], seconds: float) -> None:
    pids, rate = pids_of(nodes), MOVES_PER_PAGE_AND_S * len(rooms.pages)
    count, order = max(1, round(rate * seconds)), rooms.random.sample(rooms.pages, len(rooms.pages))

    def move(number: int) -> None:
        page = order[number % len(order)]
        page.move(rooms.random.choice([node for node in nodes if node is not page.node]))

    meter = Meter(pids)
    rooms.run(REST_S)
    idle = meter.processors()
    report.figure("before the churn: CPU of all nodes", idle, "cores")
    with ThreadPoolExecutor() as threads:
        down = threads.submit(seen_down, nodes, seconds)
        meter, own = Meter(pids), Meter([os.getpid()])
        rooms.paced(count, rate, move)
        rooms.wait("each page has a list", lambda: all(page.has_list for page in rooms.pages))
        busy, each = meter.processors(), 1e3 * meter.seconds() / count
        report.figure(f"churn, {rate:g} reconnects a second: CPU of all nodes", busy, "cores")
        report.figure("the same, for each reconnect", busy * each, "ms")
        report.figure("the same, less the CPU before the churn", (busy - idle) * each, "ms")
        report.figure("churn: CPU of the load generator", own.processors(), "cores")
        waits = sorted(rooms.waits)
        for percent in (50, 99):
            wait = waits[len(waits) * percent // 100]
            report.figure(f"churn: from connect to the list, p{percent}", 1e3 * wait, "ms")
        report.figure("churn: memory of a node, mean", memory(pids) / len(pids) / 1e6, "MB")
        # A presence whose session was not resumed leaves only after its linger.
        rooms.wait_right(LINGER_S)
    report.figure("churn: most nodes that a queried node saw as down", down.result(), "")
    report_events(report, rooms, "churn", 0)


def kill(report: Report, rooms: Rooms, nodes: list[Node], kills: int) -> None:
    rooms.nodes = nodes[:-kills]
    began = rooms.changed = time.monotonic()
    # `Node.kill` would wait for each process.
    for node in nodes[-kills:]:
        os.kill(node.pid, signal.SIGKILL)
    rooms.wait_right(LINGER_S)
    what = f"`kill -9` of {kills} of the nodes, until all lists are right"
    report.figure(what, rooms.changed - began, "s")
    report_events(report, rooms, "after the kill", None)
    if ended := [node for node in rooms.nodes if not node.is_running()]:
        raise Failed(f"node {ended[0].name} ended:\n{ended[0].log_end()}")


def measure(
    program: Path, report: Report, nodes: int, pages: int, seconds: float, kills: int
) -> None:
    """Pages that reconnect to other nodes of a large cluster, and the death of several nodes.

    Each page has a presence in a room of 10, and watches its list. Each second, 1% of the pages
    close their socket and resume their session on another node. No page may see a leave. Then
    --kills nodes get `kill -9`, and their pages connect to the others. Pages retry as phoenix.js
    does. The measurement fails unless each page has the right list at the end.
    """
    if nodes < 2 or not 0 <= kills < nodes or pages < nodes or seconds <= 0:
        raise Failed("use at least two nodes, a page for each, fewer kills, and over 0 seconds")
    with temporary_nodes(nodes) as cluster, Rooms(cluster) as rooms:
        began = time.monotonic()
        start_for_pages(program, cluster)
        report.figure(f"{nodes} nodes start, until all are linked", time.monotonic() - began, "s")
        join(report, rooms, pages)
        churn(report, rooms, cluster, seconds)
        if kills:
            kill(report, rooms, cluster, kills)
