"""The channel classes of scripts/checks/rails_channels, on three nodes and on Action Cable."""

from __future__ import annotations

import json
import selectors
import socket
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from urllib.parse import urlsplit

from cluster_checks import NotRun
from nodes import Failed, wait_until
from rails_channels import CHAT, Site

from measurements import servers
from measurements.compare import Rounds, cells
from measurements.live_load import TEXT, WebSocket
from measurements.pages import LIMITS
from measurements.report import Report, progress, shown
from measurements.tools import PATIENCE_S, Meter, memory, pids_of

PARTS = ("waxwing", "action-cable")
#: Rails' client spreads its reconnects over this time.
SPREAD_S = 6
BROADCASTS = 10
HANDSHAKE = (
    "GET {0.path}?{0.query} HTTP/1.1\r\nhost: {0.netloc}\r\norigin: {1}\r\ncookie: {2}\r\n"
    "upgrade: websocket\r\nconnection: upgrade\r\nsec-websocket-version: 13\r\n"
    "sec-websocket-protocol: actioncable-v1-json\r\n"
    "sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
)
IDENTIFIER = json.dumps({"channel": CHAT, "room": "lobby"})


class Page(WebSocket):
    """A page that subscribes to the chat after its welcome, and counts its messages."""

    def __init__(self, url: str, origin: str, cookie: str):
        address = urlsplit(url)
        super().__init__(socket.create_connection(("127.0.0.1", address.port), PATIENCE_S))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.sendall(HANDSHAKE.format(address, origin, cookie).encode())
        self.is_open = self.is_confirmed = False
        self.messages = 0

    def command(self, command: str, **more: str) -> None:
        self.send(TEXT, json.dumps({"command": command, "identifier": IDENTIFIER, **more}).encode())

    def perform(self, action: str, **data: str) -> None:
        self.command("message", data=json.dumps({"action": action, **data}))

    def read(self) -> None:
        if not self.is_open:
            # Frames may follow the head at once.
            head, end, _ = self.socket.recv(4096, socket.MSG_PEEK).partition(b"\r\n\r\n")
            if not (head.startswith(b"HTTP/1.1 101") and end):
                raise Failed(f"the server refuses a page: {head!r}")
            self.is_open = bool(self.socket.recv(len(head + end)))
            return
        super().read()
        for frame in map(json.loads, self.frames):
            match frame.get("type"):
                case None:
                    self.messages += 1
                case "welcome":
                    self.command("subscribe")
                case "confirm_subscription":
                    self.is_confirmed = True
                case kind if kind != "ping":
                    raise Failed(f"a page has received {frame}")
        self.frames.clear()


class Room(selectors.EpollSelector):
    """One page for each user of a site."""

    def __init__(self, site: Site, users: int):
        super().__init__()
        self.site = site
        self.pages: list[Page] = []
        site.database.sql(f"""
            CREATE INDEX ON users (name);
            INSERT INTO users (name) SELECT 'user-' || generate_series(1, {users})""")
        with ThreadPoolExecutor(3) as threads:
            list(threads.map(site.log_in, (f"user-{it + 1}" for it in range(users))))

    def read(self, seconds: float) -> None:
        for key, _ in self.select(seconds):
            key.data.read()

    def rest(self, until: float) -> None:
        while (left := until - time.monotonic()) > 0:
            self.read(left)

    def wait(self, what: str, is_done: Callable[[Page], object]) -> None:
        end = time.monotonic() + PATIENCE_S
        for page in self.pages:
            while not is_done(page):
                if time.monotonic() > end:
                    raise Failed(f"not within {PATIENCE_S} s: {what}")
                self.read(1)

    def connect(self) -> None:
        began, cookies = time.monotonic(), self.site.cookies
        for number, cookie in enumerate(cookies):
            self.rest(began + SPREAD_S * number / len(cookies))
            page = Page(self.site.cable_url(number % 3), self.site.url, cookie)
            self.register(page.socket, selectors.EVENT_READ, page)
            self.pages.append(page)
        # The channel greets each page.
        self.wait("each page is subscribed", lambda page: page.is_confirmed and page.messages == 1)

    def broadcast(self, number: int) -> None:
        """The pages take turns to speak, because the channel keeps their lines."""
        self.pages[number % len(self.pages)].perform("speak", text="x" * 90)
        self.wait("each page has the message", lambda page: page.messages == number + 2)

    def leave(self) -> None:
        def disconnects() -> int:
            return (self.site.folder / "calls").read_text().count(" disconnect\n")

        goal = disconnects() + len(self.pages)
        while self.pages:
            page = self.pages.pop()
            self.unregister(page.socket)
            page.socket.close()
        wait_until("Rails has run each disconnect", PATIENCE_S, lambda: disconnects() == goal, 0.2)


@contextmanager
def started(program: Path, system: str) -> Iterator[tuple[Site, list[int]]]:
    """The site, and its server processes other than the database."""
    with ExitStack() as stack:
        if system == "waxwing":
            site = Site(stack, program, "--log-level=warn", *LIMITS)
            yield site, [site.puma.pid, *pids_of(site.nodes)]
        else:
            redis = stack.enter_context(servers.redis("redis-server", 1))
            site = Site(stack, None, redis=f"redis://127.0.0.1:{redis.ports[0]}")
            yield site, [site.puma.pid, *redis.pids]


def turn(site: Site, pids: Sequence[int], pages: int, seconds: float) -> dict[str, float]:
    with Room(site, pages) as room:
        figures = {"memory without pages, MB": memory(pids) / 1e6}
        meter = Meter(pids)
        room.connect()
        figures["all pages connect and subscribe: CPU time, s"] = meter.cpu_s()
        figures["the same: elapsed time, s"] = meter.seconds()
        meter = Meter(pids)
        room.rest(time.monotonic() + seconds)
        idle = meter.processors()
        figures["idle, percent of a core"] = 100 * idle
        figures["memory of idle servers, MB"] = memory(pids) / 1e6
        meter, times = Meter(pids), []
        for number in range(BROADCASTS):
            began = time.monotonic()
            room.broadcast(number)
            times.append(time.monotonic() - began)
        busy_s = meter.cpu_s() - idle * meter.seconds()
        figures["a broadcast: CPU time above idle, ms"] = 1000 * busy_s / BROADCASTS
        figures["the same: until the last page has it, ms"] = 1000 * median(times)
        figures["memory after the broadcasts, MB"] = memory(pids) / 1e6
        meter = Meter(pids)
        room.leave()
        figures["all pages leave: CPU time, s"] = meter.cpu_s()
        return figures


def measure(
    program: Path, report: Report, only: Sequence[str], pages: int, seconds: float, rounds: int
) -> None:
    """Rails' channel classes on three nodes, beside Action Cable with Redis.

    Each page has its own user. The pages log in, subscribe to one chat, are idle for --seconds,
    receive ten broadcasts, and leave. The figures are medians for Puma and the nodes together, or
    for Puma and Redis. They leave out PostgreSQL. Rails runs in Debian 13, which needs root.
    """
    if min(pages, seconds, rounds) <= 0:
        raise Failed("give --pages, --seconds and --rounds more than 0")
    rows: dict[str, dict[str, Rounds]] = defaultdict(lambda: defaultdict(dict))
    try:
        for number in range(rounds):
            for system in only:
                with started(program, system) as (site, pids):
                    figures = turn(site, pids, pages, seconds)
                values = ", ".join(shown(it, "").strip() for it in figures.values())
                progress(f"round {number + 1}, {system}: {values}")
                for figure, value in figures.items():
                    rows[figure][system][number] = value
    except NotRun as reason:
        progress(f"not run: {reason}")
        report.is_incomplete = True
    report.headings = ("Figure", *only, *(f"/ {other}" for other in only[1:]))
    for figure, systems in rows.items():
        report.row(figure, *cells([systems[system] for system in only]))
