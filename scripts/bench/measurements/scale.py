"""Many WebSockets on a cluster: their memory, a message to all, and the death of a node."""

from __future__ import annotations

import mmap
import re
import time
from contextlib import ExitStack
from pathlib import Path

from nodes import Failed, Node, temporary_nodes, wait_until

from measurements.pages import Pages, pages, start_for_pages, web
from measurements.redis_clients import connect, encode, receive
from measurements.report import Report
from measurements.tools import PATIENCE_S, Meter, memory, pids_of

PAGES_OF_PROCESS = 15_000
# Nodes return free memory within this time.
SETTLE_S = 5
# The presences of a dead node end within this time, unless their pages return.
LINGER_S = 8
MESSAGES = 5
PAYLOAD = '{"n":"' + "." * 120 + '"}'


def kernel_bytes() -> int | None:
    """The objects and the TCP buffers of the machine's kernel, if /proc shows them."""
    try:
        slab = re.search(r"^Slab:\s+(\d+)", Path("/proc/meminfo").read_text(), re.MULTILINE)
        buffers = re.search(r"TCP:.* mem (\d+)", Path("/proc/net/sockstat").read_text())
    except OSError:
        return None
    return 1024 * int(slab[1]) + mmap.PAGESIZE * int(buffers[1]) if slab and buffers else None


def wait_listed(nodes: list[Node], count: int) -> None:
    def listed() -> list[int]:
        return [node.status("presence").get("presences") for node in nodes]

    def what() -> str:
        return f"each node lists {count} presences; they list {listed()}"

    wait_until(what, PATIENCE_S, lambda: set(listed()) == {count}, pause=0.2)


def message_ms(node: Node, crowd: list[Pages]) -> float:
    """The time from a publish until the last page has the message."""
    with connect(node) as client:
        began = time.monotonic()
        client.sendall(encode("PUBLISH", "all", PAYLOAD))
        if not (reply := receive(client)).startswith(b":"):
            raise Failed(f"node {node.name} refuses the message: {reply!r}")
        for part in crowd:
            part.expect("received")
        return 1000 * (time.monotonic() - began)


def measure(program: Path, report: Report, sockets: int, nodes: int) -> None:
    """Memory of many WebSockets, a message to all of them, and the death of a node.

    Each page joins the same topic with a presence, and does not watch the list. Every node keeps
    all presences. After `kill -9` of one node, its pages connect to the others at once. A node
    needs an open file for each of its pages.
    """
    if not 2 <= nodes <= sockets:
        raise Failed("use at least two nodes, and at least one socket for each")
    with temporary_nodes(nodes) as cluster, ExitStack() as running:
        start_for_pages(program, cluster)
        time.sleep(SETTLE_S)
        pids, addresses = pids_of(cluster), " ".join(map(web, cluster))
        memory_before, kernel_before, meter = memory(pids), kernel_bytes(), Meter(pids)
        # Each process has pages on all nodes.
        processes = -(-sockets // PAGES_OF_PROCESS)
        crowd = []
        for number in range(processes):
            first, end = (sockets * at // processes for at in (number, number + 1))
            arguments = f"crowd {addresses} --first {first} --count {end - first}"
            crowd.append(running.enter_context(pages(arguments)))
        for part in crowd:
            part.expect("joined")
        report.figure(f"{sockets:,} pages join on {nodes} nodes", meter.seconds(), "s")
        wait_listed(cluster, sockets)
        report.figure("CPU time of all nodes for each page", 1e6 * meter.cpu_s() / sockets, "µs")

        time.sleep(SETTLE_S)
        used, kernel = memory(pids) - memory_before, kernel_bytes()
        report.figure("memory of all nodes for each page", used / sockets, "B")
        # Other programs may free more than a small number of pages needs.
        added = kernel - kernel_before if kernel and kernel_before else 0
        each = added / sockets / 2 if added > 0 else None
        report.figure("memory of the kernel for each end of a connection", each, "B")

        times = sorted(message_ms(cluster[0], crowd) for _ in range(MESSAGES))
        report.figure("one message, until the last page has it: median", times[MESSAGES // 2], "ms")
        report.figure(f"the same: longest of {MESSAGES}", times[-1], "ms")

        began = time.monotonic()
        cluster.pop().kill()
        for part in crowd:
            part.expect("joined")
        report.figure(
            "`kill -9` of a node, until all pages are back", time.monotonic() - began, "s"
        )
        report.figure(
            "the next message, until the last page has it", message_ms(cluster[0], crowd), "ms"
        )
        time.sleep(LINGER_S)
        wait_listed(cluster, sockets)
