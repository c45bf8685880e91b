"""The instructions of complete requests, counted by Valgrind in a running node."""

from __future__ import annotations

import itertools
import json
import re
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from unittest.mock import patch

from instructions import environment
from nodes import Failed, Node, run, temporary_nodes

from measurements.report import Report, progress
from measurements.servers import port_of
from measurements.site import BODY, MARK, Site, connect, expect
from measurements.tools import ROOT

COUNTS = ROOT / "crates/hot-paths/requests.json"
#: The node's wake-ups vary.
TOLERANCE = 1.15
ROUNDS = 5
IDLE_SECONDS = 4
PARTS = {
    "http": "HTTP publish",
    "redis": "Redis publish",
    "join": "connect and join",
    "request": "request and reply",
    "unary": "unary gRPC publish",
    "track": "track a presence",
}


def count_during(node: Node, work: Callable[[], object]) -> tuple[int, float]:
    """The node's instructions since the last count, and the seconds that `work` took."""
    start = time.monotonic()
    work()
    run(Path("vgdb"), f"--pid={node.pid}", "--max-invoke-ms=0", "dump")
    seconds = time.monotonic() - start
    [dump] = node.folder.glob("calls.*")
    [total] = re.findall(r"^totals: (\d+)", dump.read_text(), re.MULTILINE)
    dump.unlink()
    return int(total), seconds


def count(node: Node, request: Callable[[], object], requests: int) -> int:
    """The instructions of one request, in the round with the fewest.

    A round lasts longer on a busy machine, so the instructions of the node's timers are subtracted.
    """

    def send_all() -> None:
        for _ in range(requests):
            request()

    rounds = [count_during(node, send_all) for _ in range(ROUNDS)]
    idle, idle_seconds = count_during(node, lambda: time.sleep(IDLE_SECONDS))
    counts = (total - idle * seconds / idle_seconds for total, seconds in rounds)
    return round(min(counts) / requests)


def count_all(program: Path, only: list[str], requests: int) -> dict[str, int]:
    with temporary_nodes(1) as [node], ExitStack() as stack:
        valgrind = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={node.folder}/calls"]
        launch, users = node.launch, (f"u{number}" for number in itertools.count())
        with patch.object(node, "launch", lambda command: launch([*valgrind, *command])):
            site = Site(program, [node], "--threads=1", "--limits-handshake=5m")
        page = stack.enter_context(site.open_page(node, "ann"))
        http = stack.enter_context(connect(port_of(node.http)))
        redis, subscriber = (
            stack.enter_context(expect(connect(port_of(node.redis), f"AUTH {site.key}\r\n"), "+OK"))
            for _ in range(2)
        )
        subscriber.sendall(b"SUBSCRIBE news\r\n")
        expect(subscriber, "subscribe")

        def over_http() -> None:
            http.sendall(site.publish_request("ann"))
            expect(http, '"subscriptions":1')
            page.recv(65_536)

        def over_redis() -> None:
            redis.sendall(f"*3\r\n$7\r\nPUBLISH\r\n$4\r\nnews\r\n$128\r\n{BODY}\r\n".encode())
            expect(redis, ":1")
            expect(subscriber, MARK)

        def join() -> None:
            stack.enter_context(site.open_page(node, next(users)))

        def prepare(part: str) -> Callable[[], object]:
            if plain := {"http": over_http, "redis": over_redis, "join": join}.get(part):
                return plain
            # Only these parts need a package.
            from measurements.grpc_requests import REQUESTS, Session

            return REQUESTS[part](*(Session(stack, node.grpc, site.key) for _ in range(2)))

        return {PARTS[part]: count(node, prepare(part), requests) for part in only}


def measure(program: Path, report: Report, only: list[str], requests: int, update: bool) -> None:
    """Instructions of single requests, which hardly depend on the machine.

    The stored counts are those of the packaged program. They are compared only with an optimized
    program, and the same compiler, target and C library. --update stores new ones. The parts for
    gRPC need Waxwing's Python package.
    """
    is_optimized = program.parent.name != "debug"
    if update and not is_optimized:
        raise Failed("only the counts of an optimized program are stored; run without --dev")
    counts, stored = count_all(program, only, requests), json.loads(COUNTS.read_text())
    current = {**environment(), "requests": requests}
    known = stored["instructions"] if is_optimized and stored["of"] == current else {}
    if update:
        known = {**known, **counts}
        COUNTS.write_text(json.dumps({"of": current, "instructions": known}, indent=2) + "\n")
    elif not known:
        progress(f"comparison: not run (it needs an optimized program, and {stored['of']})")
    elif missing := counts.keys() - known.keys():
        raise Failed(f"no count is stored for {', '.join(sorted(missing))}; run with --update")
    for name, instructions in counts.items():
        most = round(TOLERANCE * known[name]) if name in known else None
        report.figure(name, instructions, "instructions", most)
