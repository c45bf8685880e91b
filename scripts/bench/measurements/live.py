"""Live pages on three nodes: many viewers of a shared part, and events."""

from __future__ import annotations

import base64
import hmac
import json
import secrets
import socket
import time
from pathlib import Path
from statistics import median
from typing import Any

from nodes import Failed, Node, group_flags, run, temporary_nodes, wait_linked

from measurements.interference import in_process
from measurements.live_load import Backend, Crowd, Page, expected, response
from measurements.pages import LIMITS, web
from measurements.redis_clients import connect, encode, receive
from measurements.report import Report
from measurements.tools import Meter, memory, pids_of

NODES = 3
# Longer than the pause of the shared part.
REST_S = 0.5
STORM = 1_000
SMALL_PAGES = 100
ACCESS = """
[[issuer]]
name = "bench"
algorithm = "HS256"
secret_file = "secret"
audience = "waxwing"
namespaces = ["default"]
live = true

[[namespace]]
name = "default"

[[namespace.rule]]
pattern = "lv:*"
join = "live"
handler = {{ url = "http://127.0.0.1:{port}/{node}", secret_file = "secret" }}
"""


class Bench:
    """Running nodes with their backend and their pages."""

    def __init__(self, program: Path, report: Report, nodes: list[Node], backend: Backend):
        self.report, self.nodes, self.backend, self.crowd = report, nodes, backend, Crowd()
        self.secret = b"whsec_" + base64.b64encode(secrets.token_bytes(32))
        keys, secret = nodes[0].folder / "keys.toml", nodes[0].folder / "secret"
        secret.touch(0o600)
        secret.write_bytes(self.secret)
        admin, key = (
            run(program, "-q", "key", "create", "--file", keys, right).strip()
            for right in ("--admin", "--publish=*")
        )
        for number, node in enumerate(nodes):
            access, node.key = node.data.with_suffix(".toml"), admin
            access.touch(0o600)
            port = backend.listener.getsockname()[1]
            access.write_text(keys.read_text() + ACCESS.format(port=port, node=number))
            flags = ["--listen-web", web(node), *LIMITS, "--limits-web-events=1000000"]
            node.start(program, *group_flags(nodes), "--access-file", access, *flags)
        wait_linked(nodes)
        self.publisher = connect(nodes[0], key)

    def token(self, user: int, topic: str, **claims: Any) -> str:
        def encoded(data: bytes) -> bytes:
            return base64.urlsafe_b64encode(data).rstrip(b"=")

        now = int(time.time())
        claims |= {"iss": "bench", "aud": "waxwing", "iat": now, "exp": now + 3600}
        claims |= {"sub": f"user-{user}", "subscribe": [topic]}
        signed = b".".join(encoded(json.dumps(it).encode()) for it in ({"alg": "HS256"}, claims))
        return (signed + b"." + encoded(hmac.digest(self.secret, signed, "sha256"))).decode()

    def open(self, count: int, name: str = "", **part: Any) -> list[Page]:
        """Pages of different users with this part. Without a name, each has an ordinary channel."""
        topic, pages = f"lv:{name}-5f3a9c1e07b2d864" if name else "news", []
        for user in range(count):
            if name:
                token = self.token(user, topic, live={"name": name, **part})
                path, join = "/v1/live", {"session": token, "url": "http://127.0.0.1/", "delta": 1}
            else:
                path, join = "/socket", {"access_token": self.token(user, topic), "watch": "none"}
            pages.append(self.crowd.join(Page(self.nodes[user % NODES], path, topic, join)))
        self.crowd.wait_frame(pages)
        for page in pages:
            check(page, expected(name, 0) if name else b"")
        return pages

    def publish(self) -> None:
        """Changes one cell of the shared part."""
        self.backend.version.value += 1
        self.publisher.sendall(encode("PUBLISH", "orders", "{}"))

    def confirm(self, messages: int) -> None:
        while messages:
            if b"-" in (replies := receive(self.publisher)):
                raise Failed(f"a node refuses a message: {replies[:200]!r}")
            messages -= replies.count(b"\n")

    def calls_since(self, before: list[int]) -> int:
        """The highest number of calls of one node, including late ones."""
        self.crowd.rest(REST_S)
        return int(max(now - then for now, then in zip(self.backend.calls, before, strict=True)))

    def viewers(self, count: int, seconds: float) -> list[Page]:
        def used() -> int:
            self.crowd.rest(seconds)
            return memory(pids_of(self.nodes))

        # The first pages of a node cause costs that the others don't have.
        first = self.open(NODES) + self.open(NODES, "Orders", topics=["orders"], shared=True)
        empty, ordinary = used(), self.open(count)
        between, calls, began = used(), self.backend.calls[:], time.monotonic()
        viewers = self.open(count, "Orders", topics=["orders"], shared=True)
        self.report.figure(f"{count:,} viewers join", time.monotonic() - began, "s")
        self.report.figure("the same: calls of a node", self.calls_since(calls), "")
        each = (between - empty) / count
        self.report.figure("memory of a connection with an ordinary channel", each, "B")
        self.report.goal("a viewer needs more by", (used() - between) / count - each, "B", 2048)
        self.crowd.leave(first + ordinary)
        self.crowd.rest(REST_S)
        return viewers

    def messages(self, viewers: list[Page], rounds: int) -> None:
        times, calls, sizes = [], [], set()
        for _ in range(rounds):
            before, began = self.backend.calls[:], time.monotonic()
            self.publish()
            self.confirm(1)
            self.crowd.wait_frame(viewers)
            times.append(1000 * (time.monotonic() - began))
            calls.append(self.calls_since(before))
            for page in viewers:
                sizes.add(sum(map(len, page.frames)))
                check(page, expected("Orders", self.backend.version.value))
        self.report.figure("one message: calls of a node", max(calls), "", 1)
        self.report.goal("the same, until the last viewer has it: median", median(times), "ms", 100)
        self.report.figure(f"the same: longest of {rounds}", max(times), "ms")
        self.report.figure("the frame for one changed cell", max(sizes), "B", 99)

    def storm(self, viewers: list[Page]) -> None:
        before, began = self.backend.calls[:], time.monotonic()
        # The pages don't read meanwhile, which would delay the messages.
        for number in range(STORM):
            time.sleep(max(0, began + number / STORM - time.monotonic()))
            self.publish()
        self.confirm(STORM)
        seconds, last = time.monotonic() - began, expected("Orders", self.backend.version.value)
        self.crowd.wait("each viewer shows the last change", viewers, lambda it: it.html() == last)
        # A node calls at once, ten times a second, and after the last message.
        what, most = f"{STORM:,} messages in {seconds:.1f} s", 2 + int(10 * seconds)
        self.report.figure(f"{what}: calls of a node", self.calls_since(before), "", most)
        for page in viewers:
            check(page, last)

    def events(self, name: str, by: int, seconds: float) -> tuple[float, float]:
        """The median time of one page's events, and the node's CPU time for each, in ms."""
        [page], times = self.open(1, name, state={"n": 0}), []
        meter = Meter([self.nodes[0].pid])
        while meter.seconds() < seconds:
            began = time.monotonic()
            page.add(by)
            self.crowd.wait_frame([page])
            times.append(time.monotonic() - began)
            check(page, expected(name, page.number % 2 if name == "Sorted" else page.number))
        self.crowd.leave([page])
        return 1000 * median(times), 1000 * meter.cpu_s() / len(times)

    def backend_ms(self) -> float:
        """The median time of an event's call without a node."""
        call = b'{"type":"live_event","name":"Counter","state":{"n":0},"payload":{"by":1}}'
        request, times = b"POST /0 HTTP/1.1\r\ncontent-length: %d\r\n\r\n%s" % (len(call), call), []
        with socket.create_connection(self.backend.listener.getsockname(), timeout=60) as client:
            for _ in range(500):
                began = time.monotonic()
                client.sendall(request)
                if client.recv(4096) != response("Counter", 1):
                    raise Failed("the backend gives a wrong answer")
                times.append(time.monotonic() - began)
        return 1000 * median(times)

    def busy_pages(self, seconds: float) -> None:
        pages = self.open(SMALL_PAGES, "Counter", state={"n": 0})
        before, meter = sum(self.backend.calls), Meter(pids_of(self.nodes))
        for page in pages:
            page.add(1)
        for page in self.crowd.during(seconds):
            if page.frames:
                check(page, expected("Counter", page.number))
                page.add(1)
        self.crowd.wait_frame(pages)
        events, calls = sum(page.number for page in pages), sum(self.backend.calls) - before
        if calls != events:
            raise Failed(f"{events} events have caused {calls} calls")
        self.report.figure(f"events of {SMALL_PAGES} small pages", events / meter.seconds(), "/s")
        self.report.figure("the same: CPU time of the nodes", 1e6 * meter.cpu_s() / events, "µs")


def check(page: Page, html: bytes) -> None:
    if page.html() != html:
        raise Failed(f"a page of {page.topic} shows wrong HTML: {page.html()[:100]!r}")


def measure(program: Path, report: Report, viewers: int, seconds: float, rounds: int) -> None:
    """Calls, times and memory of live pages.

    The viewers of a shared part of 500 rows receive --rounds single messages, and then 1,000 in a
    second. Then pages send events for --seconds. Each page applies its deltas, and compares the
    result with the backend's HTML. Times and memory have goals that don't change the exit code.
    Memory needs --seconds 5, in which nodes return what is free.
    """
    if viewers < NODES or rounds < 1 or seconds <= 0:
        raise Failed(f"use at least {NODES} viewers, one round, and more than 0 seconds")
    with socket.create_server(("127.0.0.1", 0)) as listener, temporary_nodes(NODES) as nodes:
        backend = Backend(listener, NODES)
        with in_process(backend.run):
            bench = Bench(program, report, nodes, backend)
            pages = bench.viewers(viewers, seconds)
            bench.messages(pages, rounds)
            bench.storm(pages)
            bench.crowd.leave(pages)
            added = bench.events("Counter", 1, seconds)[0] - bench.backend_ms()
            report.goal("an event, without the time of the backend: median", added, "ms", 1)
            bench.busy_pages(seconds)
            same, changed = (bench.events("Sorted", by, seconds)[1] for by in (0, 1))
            report.figure("CPU time of an event that leaves 500 rows as they are", same, "ms")
            report.goal("a delta that sorts them needs more by", changed - same, "ms", 0.5)
