"""What an idle node, a presence change and a subscribe cost as the cluster grows."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from nodes import Failed, Node, temporary_nodes

from measurements.pages import start_for_pages
from measurements.report import Report, progress
from measurements.rooms import RoomPage, Rooms
from measurements.tools import Meter, metric, pids_of

# One page sends all changes, and a few pages join all topics.
LIMITS = [f"--limits-web-{name}=100000" for name in ("events", "joins", "channels")]
IDLE_TRIES = 10


class Usage(NamedTuple):
    """What all nodes use together, on average."""

    seconds: float
    processors: float
    bytes_per_s: float


def usage(nodes: list[Node], work: Callable[[], None]) -> Usage:
    def link_bytes() -> float:
        return sum(metric(node, "waxwing_link_bytes_total", 'direction="out"') for node in nodes)

    # The CPU time leaves out the requests for metrics.
    began, before, meter = time.monotonic(), link_bytes(), Meter(pids_of(nodes))
    work()
    seconds, processors, between = meter.seconds(), meter.processors(), time.monotonic() - began
    return Usage(seconds, processors, (link_bytes() - before) / between)


def measure_size(
    report: Report, nodes: list[Node], rooms: Rooms, rate: int, seconds: float
) -> None:
    size, count = len(nodes), max(1, round(rate * seconds))

    def rest() -> Usage:
        return usage(nodes, lambda: rooms.run(seconds))

    def cost(what: str, action: Callable[[int], None], before: Usage) -> Usage:
        """Reports the cost of an action. Returns the idle usage after it."""

        def work() -> None:
            rooms.paced(count, rate, action)
            # The other nodes receive the last changes.
            rooms.run(1)

        busy, after = usage(nodes, work), rest()
        cpu = busy.processors - (before.processors + after.processors) / 2
        sent = busy.bytes_per_s - (before.bytes_per_s + after.bytes_per_s) / 2
        each = busy.seconds / count
        report.figure(f"{size} nodes, {what}: CPU time of all", 1e6 * cpu * each, "µs")
        report.figure(f"{size} nodes, {what}: sent on all links", sent * each, "B")
        return after

    def subscribe(number: int) -> None:
        rooms.pages[number % size].push("phx_join", {"watch": "none"}, f"topic:{number}")

    idle = rest()
    for _ in range(IDLE_TRIES):
        earlier, idle = idle, rest()
        if abs(idle.processors - earlier.processors) <= 0.2 * idle.processors:
            break
    else:
        progress(f"the CPU time of {size} idle nodes varies by over 20%; raise --settle")
    report.figure(f"{size} nodes, idle: CPU of one", 100 * idle.processors / size, "%")
    report.figure(f"{size} nodes, idle: sent on the links of one", idle.bytes_per_s / size, "B/s")
    idle = cost("a presence change", lambda _: rooms.pages[0].track(), idle)
    cost("a subscribe", subscribe, idle)
    if rooms.retries or rooms.subscribes != count:
        retries = dict(rooms.retries)
        raise Failed(f"{rooms.subscribes} of {count} subscribes succeeded; retries: {retries}")
    RoomPage(rooms, rooms.pages[0].room, nodes[-1])
    rooms.wait_right()


def measure(
    program: Path, report: Report, sizes: list[int], rate: int, seconds: float, settle: float
) -> None:
    """Costs of an idle node, a presence change and a subscribe, for each size of a cluster.

    Each node has one page in a room of its own. After --settle seconds, one page changes its
    presence --rate times a second for --seconds. Then all pages join new topics at that rate in
    all. Both costs are for all nodes together, less the idle cost before and after. Nodes send
    several changes together, so a lower rate costs more for each. The bytes are those of
    `waxwing_link_bytes_total`, without gossip, Raft and the headers of TCP and HTTP/2.
    """
    if min(sizes) < 2 or rate < 1 or seconds <= 0:
        raise Failed("use at least two nodes, a rate of at least 1, and more than 0 seconds")
    for size in sizes:
        with report.attempt(f"{size} nodes"), temporary_nodes(size) as nodes, Rooms(nodes) as rooms:
            start_for_pages(program, nodes, *LIMITS)
            for node in nodes:
                RoomPage(rooms, f"room:{node.name}", node)
            rooms.wait_right()
            rooms.retries.clear()
            rooms.run(settle)
            measure_size(report, nodes, rooms, rate, seconds)
