"""One node with millions of pages. The example `crowd` has the node and the pages."""

from __future__ import annotations

import json
import os
import secrets
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median

from nodes import ENVIRONMENT, Failed, Node, run, temporary_nodes, wait_until

from measurements.growth import PAUSE_MAX_MS
from measurements.growth_events import probing
from measurements.pages import web
from measurements.redis_clients import connect, encode
from measurements.report import Report, progress
from measurements.servers import wait_started
from measurements.site import expect
from measurements.storms import derived_keys
from measurements.tools import NO_RATE, PATIENCE_S, ROOT, Meter, memory

CROWD = Path(os.environ.get("CROWD", ROOT / "target/release/examples/crowd"))
APP = f'[[app]]\nname = "shop"\nnamespaces = ["default", "probe"]\n{NO_RATE}'
PUBLISHERS = 32
#: The largest crowd may cost this many times as much for a page as the smallest.
GROWTH_MAX = 2.0
JOIN, ONE, MANY, PAGE = "join", "one message", f"{PUBLISHERS} messages", "memory of a page"

#: The values of a run, by name and unit.
Figures = dict[tuple[str, str], float]


class Crowd:
    """The process of a node and its pages."""

    def __init__(self, stack: ExitStack, program: Path, pages: int):
        self.pages, self.figures = pages, Figures()
        (self.node,) = stack.enter_context(temporary_nodes(1))
        node, folder = self.node, self.node.folder
        app, secret = folder / "waxwing.app.toml", folder / "cluster.secret"
        app.write_text(APP)
        secret.touch(0o600)
        secret.write_text(secrets.token_urlsafe(32))
        node.key, self.key = derived_keys(secret.read_text(), "shop")
        show = f"-o json app show --grpc {node.grpc} --http {node.http} --pages http://{web(node)}"
        shown = json.loads(run(program, *show.split(), "--cluster-secret-file", secret, cwd=folder))
        settings = {f"listen-{it}": getattr(node, it) for it in ("grpc", "peer", "http", "redis")}
        settings |= {"listen-web": web(node), "app-file": app, "secret-file": secret}
        settings |= {"data-dir": folder, "limits-sessions": pages + 1_000}
        flags = [f"--{name}={value}" for name, value in settings.items()]
        command, pipe = [str(CROWD), str(pages), shown["token_secret"], *flags], subprocess.PIPE
        with node.log.open("ab") as log:
            node.process = subprocess.Popen(
                command, bufsize=0, stdin=pipe, stdout=pipe, stderr=log, env=ENVIRONMENT
            )
        node.wait_ready()
        wait_started([node])

    def run(self, command: str) -> tuple[float, int]:
        """Returns the CPU seconds of the pages so far, and the bytes of one."""
        process = self.node.process
        assert process
        assert process.stdin
        assert process.stdout
        process.stdin.write(f"{command}\n".encode())
        answer = process.stdout.readline().decode()
        if not answer.startswith("ok "):
            raise Failed(f"{command}: {answer}\n{self.node.log_end()}")
        _, seconds, size = answer.split()
        return float(seconds), int(size)

    @contextmanager
    def phase(self, name: str, operations: int) -> Iterator[None]:
        with probing([self.node], self.key) as stop_probe:
            (own_before, _), meter = self.run("report"), Meter([self.node.pid])
            yield
            own = self.run("report")[0] - own_before
            cpu_s, seconds, pause_ms = meter.cpu_s() - own, meter.seconds(), stop_probe()
        self.figures[name, "µs"] = 1e6 * cpu_s / operations
        self.figures[f"{name}: the harness", "µs"] = 1e6 * own / operations
        self.figures[f"{name}: time of all", "s"] = seconds
        self.figures[f"{name}: pause", "ms"] = pause_ms
        progress(f"  {name}: {seconds:.1f} s, CPU {cpu_s:.1f} s, pause {pause_ms:.0f} ms")

    def publish(self, numbers: range) -> None:
        """Each message has a Redis connection of its own, whose answer has no time limit."""
        with ExitStack() as stack:
            backends = [stack.enter_context(connect(self.node, self.key)) for _ in numbers]
            for backend, number in zip(backends, numbers, strict=True):
                backend.settimeout(PATIENCE_S)
                backend.sendall(encode("PUBLISH", "all", f'{{"pad":"{"x" * 110}","n":{number}}}'))
            for backend in backends:
                expect(backend, f":{self.pages}\r\n")
        self.run(f"receive {numbers.stop}")

    def play(self, idle_s: int) -> Figures:
        before, own_bytes = memory([self.node.pid]), self.run("report")[1]
        with self.phase(JOIN, self.pages):
            self.run("join")
        with self.phase(f"{idle_s} idle seconds", self.pages):
            self.run(f"idle {idle_s}")
        self.figures[PAGE, "bytes"] = (memory([self.node.pid]) - before) / self.pages
        self.figures[f"{PAGE}: the harness", "bytes"] = own_bytes
        with self.phase(ONE, self.pages):
            self.publish(range(1))
        with self.phase(MANY, PUBLISHERS * self.pages):
            self.publish(range(1, 1 + PUBLISHERS))
        with self.phase("leave", self.pages):
            self.run("leave")
            wait_until("all sessions end", PATIENCE_S, lambda: has_no_pages(self.node), pause=0.5)
        pauses = [value for (_, unit), value in self.figures.items() if unit == "ms"]
        self.figures["longest pause", "ms"] = max(pauses)
        return self.figures


def has_no_pages(node: Node) -> bool:
    sessions, presence = node.status("sessions"), node.status("presence")
    return bool(sessions.get("lingering") == 0 and presence.get("presences") == 0)


def measure(program: Path, report: Report, sizes: list[int], idle: int, rounds: int) -> None:
    """One node with two million pages, beside one with 100,000.

    The pages are in the node's process, and have no kernel sockets and no TLS. Each one has a
    token, and joins its user's topic and the topic `all`. A tenth of them track a presence, in
    rooms of ten. They join, send heartbeats for `--idle` seconds, receive one message and then 32
    at once, and leave. Each page must receive each message once.

    µs are the node's CPU time for one page, or for one delivery. The rows of the harness show what
    the pages themselves use besides. Another tenant publishes every 10 ms. A pause is its longest
    wait, capped by the CPU time that the node used meanwhile. All figures are medians.

    The targets are a pause of at most 100 ms, and at most twice the cost of a join, a delivery and
    a page's memory with the last size. Two million pages need about 10 GB.
    """
    if min(*sizes, rounds) <= 0:
        raise Failed("give --sizes and --rounds more than 0")
    runs: list[list[Figures]] = [[] for _ in sizes]
    for number in range(rounds):
        for pages, of_size in zip(sizes, runs, strict=True):
            progress(f"{pages:,} pages, round {number + 1} of {rounds}")
            with ExitStack() as stack:
                of_size.append(Crowd(stack, program, pages).play(idle))
    report.headings = ("Figure", "Unit", *(f"{pages:,} pages" for pages in sizes), "Verdict")
    for name, unit in runs[0][0]:
        values = [median(it[name, unit] for it in of_size) for of_size in runs]
        limits = dict.fromkeys((JOIN, ONE, MANY, PAGE), GROWTH_MAX * values[0])
        most = (limits | {"longest pause": PAUSE_MAX_MS}).get(name)
        verdict = "" if most is None else "reached" if values[-1] <= most else "MISSED"
        report.has_failed |= verdict == "MISSED"
        cells = (f"{it:,.0f}" if it >= 100 else f"{it:.3g}" for it in values)
        report.row(name, unit, *cells, verdict)
