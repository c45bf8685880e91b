#!/usr/bin/env python3
"""Crowds a node that has 256 MiB with clients that stop reading, stop sending, or just connect.

In each case, the peak of a new node must stay below the limit. Meanwhile a healthy page receives
every message of a backend, and health checks pass. New pages connect when the crowd has gone. The
case `files` fills the only port of a platform's node up to its limit of open files instead.

`--without-limit` shows what each load takes from a node that has no limit.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import resource
import selectors
import socket
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from http.client import HTTPConnection, HTTPException
from pathlib import Path

from nodes import ENVIRONMENT, Failed, run, temporary_nodes, wait_until
from overlap import page_token
from postgres import temporary_postgres

LIMIT_MIB = 256
PATIENCE = 30
#: The most connections of a case.
STORM = 12_000
#: The connections that arrive together. They fit the backlog of a port.
WAVE = 100
#: The size of an unfinished message. It fits `limits.payload` and the window of a gRPC stream.
LARGE = 1_000_000
APP = """[[app]]
name = "shop"
publish_bytes = "unlimited"
[app.pusher]
public = ["*"]
"""
#: All clients have one address, and no time limit may free memory in place of the budget.
FLAGS = """--limits-web-connections=100000 --limits-web-requests=100000 --limits-metadata=64KiB
    --limits-mailbox-stall=10m --limits-idle=10m --limits-handshake=10m --threads=2
    --presence-diff-interval=10ms"""
UPGRADE = (
    "upgrade: websocket",
    "connection: upgrade",
    "sec-websocket-version: 13",
    "sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==",
)
COOKIE = "cookie: " + "x" * 15_000
DATA, HEADERS, SETTINGS = 0, 1, 4
END_STREAM, ACK, END_HEADERS = 1, 1, 4


def head(request: str, *headers: str) -> bytes:
    return "\r\n".join([f"{request} HTTP/1.1", "host: 127.0.0.1", *headers, "", ""]).encode()


def text_frame(value: object) -> bytes:
    text = json.dumps(value).encode().ljust(126)
    return struct.pack("!BBH4x", 0x81, 0x80 | 126, len(text)) + text


def join(topic: str) -> bytes:
    return text_frame(["1", "1", topic, "phx_join", {}])


def command(*words: str) -> bytes:
    return (f"*{len(words)}\r\n" + "".join(f"${len(one)}\r\n{one}\r\n" for one in words)).encode()


def http2_frame(kind: int, flags: int, payload: bytes = b"") -> bytes:
    stream = 0 if kind == SETTINGS else 1
    return len(payload).to_bytes(3, "big") + struct.pack("!BBI", kind, flags, stream) + payload


def short_string(text: str) -> bytes:
    """Up to 126 bytes behind their length, as in HPACK and Protobuf."""
    return bytes([len(text)]) + text.encode()


def exchange(client: socket.socket, request: bytes, expected: bytes) -> bytes:
    """Sends the request, and returns all that arrives until `expected` has."""
    received = b""
    try:
        client.sendall(request)
        while expected not in received:
            if not (more := client.recv(65_536)):
                raise ConnectionError("the node closed the connection")
            received += more
    except OSError as error:
        raise Failed(f"expected {expected!r}, received {received[-400:]!r}: {error}") from error
    return received


def is_accepted(client: socket.socket) -> bool:
    """Reads the response to a page. A refusal must have a time to retry."""
    response = exchange(client, b"", b"\r\n\r\n")
    if response.startswith((b"HTTP/1.1 101", b"HTTP/1.1 200")):
        return True
    if not re.match(rb"(?is)HTTP/1.1 503.*\r\nretry-after: \d+\r\n", response):
        raise Failed(f"a refused page needs 503 with Retry-After, and received {response!r}")
    client.close()
    return False


def call(address: str, request: str, body: str = "", key: str = "") -> str:
    """The response to a request on a new connection. Its status must be 200."""
    method, path = request.split()
    headers = {"authorization": f"Bearer {key}"} if key else {}
    with closing(HTTPConnection(address, timeout=PATIENCE)) as connection:
        try:
            connection.request(method, path, body.encode(), headers)
            response = connection.getresponse()
            text = response.read().decode()
        except (OSError, HTTPException) as error:
            raise Failed(f"{request} at {address}: {error!r}") from error
    if response.status != 200:
        raise Failed(f"{request} at {address}: {response.status} {text}")
    return text


class Site:
    """A node with an app, and the connections of its crowd."""

    def __init__(self, stack: ExitStack, program: Path):
        self.stack, self.program = stack, program
        [self.node] = stack.enter_context(temporary_nodes(1))
        self.crowd = stack.enter_context(ExitStack())
        self.web = f"127.0.0.1:{self.node.ports + 4}"
        app_file, secret = self.node.folder / "waxwing.app.toml", self.node.folder / "secret"
        app_file.write_text(APP)
        secret.touch(0o600)
        secret.write_text(os.urandom(32).hex())
        self.flags = [f"--app-file={app_file}", f"--secret-file={secret}", *FLAGS.split()]
        self.flags.append(f"--listen-web={self.web}")
        show = ["app", "show", "--cluster-secret-file=secret", "--http=https://localhost"]
        app = json.loads(run(program, "-o", "json", *show, cwd=self.node.folder))
        self.key: str = app["key"]
        self.bearer = f"authorization: Bearer {self.key}"
        self.token = page_token(app["token_secret"], "ann", int(time.time()))
        self.upgrade = head(f"GET /socket/websocket?vsn=2.0.0&token={self.token}", *UPGRADE)
        #: The messages that the healthy page has received.
        self.received = 0

    def start(self, *flags: str) -> None:
        access = self.node.folder / "access.toml"
        self.node.key = run(self.program, "key", "create", "--file", access, "--observe").strip()
        self.node.start(self.program, "--access-file", access, *self.flags, *flags)
        self.node.wait_ready()

    def start_on_platform(self, files: int) -> None:
        postgres = self.stack.enter_context(temporary_postgres(fsync="off"))
        self.stack.callback(self.node.kill)
        start = ["prlimit", f"--nofile={files}", str(self.program), "start", "--platform"]
        env = {**ENVIRONMENT, "DATABASE_URL": postgres.url}
        with self.node.log.open("wb") as log:
            self.node.process = subprocess.Popen(
                [*start, *self.flags], stderr=log, cwd=self.node.folder, env=env
            )
        self.node.http = self.web
        self.node.wait_ready()

    def peak_mib(self) -> int:
        status = Path(f"/proc/{self.node.pid}/status").read_text()
        if not (found := re.search(r"VmHWM:\s+(\d+)", status)):
            raise Failed(f"the node has ended:\n{self.node.log_end()}")
        return int(found[1]) >> 10

    def shed(self) -> dict[str, int]:
        pattern = r'waxwing_memory_shed_total\{.*action="(\w+)".*\} (\d+)'
        return {name: int(count) for name, count in re.findall(pattern, self.node.get("/metrics"))}

    def connect(self, address: str) -> socket.socket:
        client = self.crowd.enter_context(socket.socket())
        client.settimeout(PATIENCE)
        # With the sizes of loopback, the kernel would hold megabytes in place of the node.
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        # A reset leaves no port in TIME_WAIT.
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        host, port = address.split(":")
        client.connect((host, int(port)))
        return client

    def visit(self) -> socket.socket | None:
        client = self.connect(self.web)
        client.sendall(self.upgrade)
        return client if is_accepted(client) else None

    def page(self, topic: str) -> socket.socket:
        """Returns a page that has joined. Repeats a join that is refused for lack of memory."""

        def joined() -> socket.socket | None:
            if not (client := self.visit()):
                return None
            reply = exchange(client, join(topic), b"}]")
            if b'"memory_short"' in reply:
                client.close()
                return None
            if b'"ok"' not in reply:
                raise Failed(f"the node has refused a join: {reply!r}")
            return client

        return wait_until("the node accepts a page and its join", PATIENCE, joined)

    def redis(self) -> socket.socket:
        client = self.connect(self.node.redis)
        exchange(client, command("AUTH", self.key), b"+OK\r\n")
        return client

    def grpc(self, method: str) -> socket.socket:
        client = self.connect(self.node.grpc)
        preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + http2_frame(SETTINGS, 0)
        exchange(client, preface, http2_frame(SETTINGS, ACK))
        headers = {":method": "POST", ":scheme": "http", ":path": f"/waxwing.v1.{method}"}
        headers |= {"content-type": "application/grpc", "authorization": f"Bearer {self.key}"}
        block = b"".join(b"\0" + b"".join(map(short_string, pair)) for pair in headers.items())
        client.sendall(http2_frame(SETTINGS, ACK) + http2_frame(HEADERS, END_HEADERS, block))
        return client

    def serve_page(self, page: socket.socket) -> None:
        """Checks the node's health, and sends one message from a backend to the page."""
        for address in {self.web, self.node.http}:
            call(address, "GET /healthz")
        message = f'{{"n":{self.received}}}'
        call(self.node.http, "POST /v1/topics/healthy/publish", message, self.key)
        if b'"gap"' in exchange(page, b"", message.encode()):
            raise Failed("the healthy page received a gap")
        self.received += 1

    @contextmanager
    def healthy_page(self) -> Iterator[None]:
        """Serves a page during the block, and then until the node's peak stops rising."""
        page, ended = self.page("healthy"), threading.Event()

        def serve() -> None:
            peak = calm_rounds = 0
            while calm_rounds < 10:
                self.serve_page(page)
                page.sendall(text_frame([None, "2", "phoenix", "heartbeat", {}]))
                before, peak = peak, self.peak_mib()
                calm_rounds = calm_rounds + 1 if ended.is_set() and peak == before else 0
                time.sleep(0.05)

        with ThreadPoolExecutor(1) as pool:
            served = pool.submit(serve)
            try:
                yield
            finally:
                ended.set()
            served.result()


def pusher_reader(site: Site, topic: str) -> None:
    client = site.connect(site.web)
    exchange(client, head("GET /app/shop?protocol=7", *UPGRADE), b"connection_established")
    subscribe = {"event": "pusher:subscribe", "data": {"channel": topic}}
    exchange(client, text_frame(subscribe), b"subscription_succeeded")


def event_reader(site: Site, topic: str) -> None:
    request = head(f"GET /v1/events?topic={topic}&access_token={site.token}")
    exchange(site.connect(site.web), request, b"200 OK")


def poll_reader(site: Site, topic: str) -> None:
    path = "/socket/longpoll?vsn=2.0.0&token="
    path += json.loads(call(site.web, f"GET {path}{site.token}"))["token"]
    call(site.web, f"POST {path}", json.dumps(["1", "1", topic, "phx_join", {}]))
    client = site.connect(site.web)
    exchange(client, head(f"GET {path}"), b"phx_reply")
    client.sendall(head(f"GET {path}"))


def grpc_reader(site: Site, topic: str) -> None:
    request = b"\x0a" + short_string(topic)
    frame = http2_frame(DATA, END_STREAM, struct.pack("!xI", len(request)) + request)
    exchange(site.grpc("PubSub/Subscribe"), frame, topic.encode())


def redis_reader(site: Site, topic: str) -> None:
    exchange(site.redis(), command("SUBSCRIBE", topic), b":1\r\n")


def stall(reader: Callable[[Site, str], object], count: int, messages: int, site: Site) -> None:
    """Publishes messages of 200 kB to readers that have stopped, each on a topic of its own."""
    topics = [f"user-{number}" for number in range(count)]
    for topic in topics:
        reader(site, topic)
    backend, payload = site.redis(), json.dumps({"html": "x" * 200_000})
    for topic in topics * messages:
        reply = exchange(backend, command("PUBLISH", topic, payload), b"\r\n")
        if not reply.startswith(b":"):
            raise Failed(f"the backend can't publish: {reply!r}")


def stall_watchers(site: Site) -> None:
    """The event streams of the HTTP port follow presence. Each starts with a list of 1 MB."""
    path = "/v1/topics/room/presence"
    request = head(f"GET {path}", site.bearer, "accept: text/event-stream")
    # A debug build encodes few long characters faster than many short ones.
    metadata = json.dumps({"text": "\N{BIRD}" * 15_000}, ensure_ascii=False)
    for number in range(16):
        call(site.node.http, f"PUT {path}/ann/{number}?ttl=5m", metadata, site.key)
    counter = site.connect(site.node.http)
    exchange(counter, request.replace(b"/presence", b"/presence/count"), b'"presences":16')
    for number in range(17, 200):
        # Watchers share a list until the node has reported a change.
        call(site.node.http, f"PUT {path}/bob/{number}?ttl=5m", "{}", site.key)
        exchange(counter, b"", b'"presences":%d' % number)
        exchange(site.connect(site.node.http), request, b"200 OK")


def send_unfinished(connect: Callable[[], socket.socket], beginning: bytes) -> None:
    """400 clients send at the same time, until the node closes them or reads no more."""
    with selectors.DefaultSelector() as selector:
        unsent = {connect(): memoryview(beginning) for _ in range(400)}
        for client in unsent:
            client.setblocking(False)
            selector.register(client, selectors.EVENT_WRITE, client)
        while selector.get_map() and (ready := selector.select(2)):
            for client in (key.data for key, _ in ready):
                rest = unsent.pop(client)
                with suppress(ConnectionError):
                    unsent[client] = rest[client.send(rest) :]
                if not unsent.get(client):
                    selector.unregister(client)


def unfinished_frames(site: Site) -> None:
    frame = struct.pack("!BBQ4x", 0x81, 0x80 | 127, LARGE) + b" " * LARGE
    send_unfinished(lambda: site.page("uploads"), frame[:-1])


def unfinished_bodies(site: Site, address: str) -> None:
    request = head("POST /v1/topics/uploads/publish", site.bearer, f"content-length: {LARGE}")
    send_unfinished(lambda: site.connect(address), request + b"x" * (LARGE - 1))


def unfinished_commands(site: Site) -> None:
    send_unfinished(site.redis, command("PUBLISH", "uploads", "x" * LARGE)[:-3])


def held_by_redis(request: bytes, reply: bytes, site: Site) -> None:
    """Each client reads its reply, so only what the node keeps of the request stays."""
    for _ in range(5_000):
        with suppress(Failed):
            exchange(site.redis(), request, reply)


def unfinished_calls(site: Site, method: str) -> None:
    message = struct.pack("!xI", LARGE) + b"x" * (LARGE - 1)
    frames = (http2_frame(DATA, 0, message[at : at + 16_384]) for at in range(0, LARGE, 16_384))
    send_unfinished(lambda: site.grpc(method), b"".join(frames))


def storm_of_connections(site: Site) -> None:
    """Each connection stops within the head of its request. 500 more arrive at the full node."""
    request, late = head("GET /v1/events", COOKIE)[:-4], 0
    for _ in range(STORM // WAVE):
        for _ in range(WAVE):
            with suppress(ConnectionError):
                site.connect(site.web).sendall(request)
        if not site.visit() and (late := late + WAVE) > 500:
            return


def storm_of_pages(site: Site) -> None:
    """Pages that keep up connect until the node refuses one. Event streams need the most memory."""
    request = head(f"GET /v1/events?topic=news&access_token={site.token}", COOKIE)
    for _ in range(STORM // WAVE):
        pages = [site.connect(site.web) for _ in range(WAVE)]
        for page in pages:
            page.sendall(request)
        if sum(map(is_accepted, pages)) < WAVE and not site.visit():
            return


TRANSACTION = command("MULTI") + command("PUBLISH", "uploads", "x" * 60_000)
#: Each load, with the actions of `waxwing_memory_shed_total` of which it must cause one.
CASES: dict[str, tuple[Callable[[Site], None], str]] = {
    "stalled-phoenix": (partial(stall, Site.page, 520, 2), "closed"),
    "stalled-pusher": (partial(stall, pusher_reader, 520, 2), "closed"),
    "stalled-events": (partial(stall, event_reader, 520, 2), "closed"),
    "stalled-polls": (partial(stall, poll_reader, 520, 2), "closed"),
    "stalled-watchers": (stall_watchers, "closed"),
    "stalled-grpc": (partial(stall, grpc_reader, 70, 16), "closed"),
    "stalled-redis": (partial(stall, redis_reader, 70, 16), "closed"),
    "unfinished-websocket": (unfinished_frames, "closed"),
    "unfinished-web": (lambda site: unfinished_bodies(site, site.web), "closed refused"),
    "unfinished-http": (lambda site: unfinished_bodies(site, site.node.http), "closed refused"),
    "unfinished-redis": (unfinished_commands, "closed"),
    "unfinished-multi": (partial(held_by_redis, TRANSACTION, b"+QUEUED"), "closed"),
    "long-names": (partial(held_by_redis, command("SUBSCRIBE", "x" * 60_000), b":1\r\n"), "closed"),
    "unfinished-session": (lambda site: unfinished_calls(site, "Session/Open"), "closed"),
    "unfinished-call": (lambda site: unfinished_calls(site, "PubSub/Publish"), "closed"),
    "connections": (storm_of_connections, "closed refused"),
    "pages": (storm_of_pages, "refused"),
}


def check_memory(site: Site, name: str, has_limit: bool) -> None:
    load, actions = CASES[name]
    site.start(*[f"--limits-memory={LIMIT_MIB}MiB"] if has_limit else [])
    with site.healthy_page():
        load(site)
    shed = site.shed()
    site.crowd.close()
    site.serve_page(site.page("healthy"))
    if site.peak_mib() >= LIMIT_MIB:
        raise Failed(f"the peak exceeds {LIMIT_MIB} MiB; shed clients: {shed}")
    if not any(map(shed.get, actions.split())):
        raise Failed(f"the load is too small, or waxwing_memory_shed_total lacks it: {shed}")


def check_files(site: Site) -> None:
    files = 512
    site.start_on_platform(files)
    with site.healthy_page():
        pages = len(list(iter(site.visit, None)))
    if pages < files // 2:
        raise Failed(f"only {pages} pages connected")
    site.crowd.close()
    site.serve_page(site.page("healthy"))


def passes(program: Path, name: str, has_limit: bool) -> bool:
    started, verdict = time.monotonic(), "ok"
    with ExitStack() as stack:
        site = Site(stack, program)
        try:
            if name == "files":
                check_files(site)
            else:
                check_memory(site, name, has_limit)
        except (Failed, OSError) as error:
            verdict = f"FAILED: {error}\n  repeat: {sys.argv[0]} {program} --case {name}"
        peak = site.peak_mib() if site.node.is_running() else "?"
        print(f"{name:21}{peak:>4} MiB {time.monotonic() - started:4.1f} s  {verdict}", flush=True)
    return verdict == "ok"


def main() -> int:
    names = [*CASES, "files"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, nargs="?", default=os.environ.get("WAXWING_BIN"))
    parser.add_argument("--case", action="append", choices=names)
    parser.add_argument("--without-limit", action="store_true")
    options = parser.parse_args()
    if not options.program:
        parser.error("name the program, or set WAXWING_BIN")
    # The node reserves a tenth of its files.
    needed, (_, allowed) = STORM * 5 // 4, resource.getrlimit(resource.RLIMIT_NOFILE)
    if allowed < needed:
        parser.error(f"the check needs {needed} open files; raise the hard limit (ulimit -Hn)")
    resource.setrlimit(resource.RLIMIT_NOFILE, (needed, allowed))
    program, has_limit = options.program.resolve(), not options.without_limit
    results = [passes(program, name, has_limit) for name in options.case or names]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
