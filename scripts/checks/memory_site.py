"""The nodes of the step `memory`, with an app, its handler, and a page that must stay healthy."""

from __future__ import annotations

import base64
import hmac
import json
import os
import re
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from functools import cached_property
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from memory_wire import (
    HELLO,
    PATIENCE,
    UPGRADE,
    Grpc,
    ask,
    call,
    command,
    exchange,
    field,
    grpc_request,
    head,
    is_accepted,
    join,
    text_frame,
)
from nodes import (
    ENVIRONMENT,
    Failed,
    Node,
    group_flags,
    run,
    temporary_nodes,
    wait_linked,
    wait_until,
)
from postgres import temporary_postgres

APP = """[[app]]
name = "shop"
namespaces = ["default", "tenant-*"]
handler = "http://127.0.0.1:%d/waxwing"
publish_rate = "unlimited"
publish_bytes = "unlimited"
[app.pusher]
public = ["*"]
[app.turbo]
[[app.rule]]
pattern = "log:*"
history = "100000 1h 1GiB"
[[app.rule]]
pattern = "stored:*"
history = "100000 1h 1GiB"
store = true
[[app.rule]]
pattern = "brief:*"
history = "1 10s"
[[app.rule]]
pattern = "ask:*"
handler = { timeout = "8s" }
[[app.rule]]
pattern = "lv:*"
join = "live"
"""
#: All clients have one address, and no time limit may free memory in place of the budget.
FLAGS = """--limits-web-connections=100000 --limits-web-requests=100000 --limits-metadata=64KiB
    --limits-mailbox-stall=10m --limits-idle=10m --limits-handshake=10m --threads=2
    --presence-diff-interval=10ms"""


class Handler(BaseHTTPRequestHandler):
    """Renders large live parts, and answers no other call."""

    def do_POST(self) -> None:
        call = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if call["type"] != "live_render":
            self.rfile.read()
            return
        body = json.dumps({"html": call["id"] + "x" * 500_000 + "END"}).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\ncontent-length: %d\r\n\r\n" % len(body) + body)


class HandlerServer(ThreadingHTTPServer):
    request_queue_size = 1_024

    def handle_error(self, request: object, client_address: object) -> None:
        """A node that is killed resets its calls."""


def memory_mib(node: Node, kind: str) -> int:
    status = Path(f"/proc/{node.pid}/status").read_text()
    if not (found := re.search(rf"{kind}:\s+(\d+)", status)):
        raise Failed(f"the node has ended:\n{node.log_end()}")
    return int(found[1]) >> 10


class Site:
    """A node with an app, perhaps with a peer, and the connections of its crowd."""

    def __init__(self, stack: ExitStack, program: Path, nodes: int = 1):
        self.stack, self.program = stack, program
        handler = stack.enter_context(HandlerServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=handler.serve_forever, args=[0.05]).start()
        stack.callback(handler.shutdown)
        self.nodes = stack.enter_context(temporary_nodes(nodes))
        self.node, self.peer = self.nodes[0], self.nodes[-1]
        self.crowd = stack.enter_context(ExitStack())
        self.web = f"127.0.0.1:{self.node.ports + 4}"
        app_file, secret = self.node.folder / "waxwing.app.toml", self.node.folder / "secret"
        app_file.write_text(APP % handler.server_port)
        secret.touch(0o600)
        secret.write_text(os.urandom(32).hex())
        self.flags = [f"--app-file={app_file}", f"--secret-file={secret}", *FLAGS.split()]
        self.app = self.show_app()
        self.key = self.app["key"]
        self.bearer = f"authorization: Bearer {self.key}"
        self.token = self.sign()
        #: The messages that the healthy page has received.
        self.received = 0

    def show_app(self, *flags: str) -> dict[str, str]:
        show = ["app", "show", "--cluster-secret-file=secret", "--http=https://localhost", *flags]
        app: dict[str, str] = json.loads(
            run(self.program, "-o", "json", *show, cwd=self.node.folder)
        )
        return app

    @cached_property
    def turbo_key(self) -> str:
        return self.show_app("--for=rails", "--pages=https://localhost")["WAXWING_TURBO_KEY"]

    def sign(self, **claims: object) -> str:
        def encode(data: bytes) -> str:
            return base64.urlsafe_b64encode(data).decode().rstrip("=")

        now = int(time.time())
        usual = {"iss": "shop", "aud": "waxwing", "sub": "ann", "iat": now, "exp": now + 3_600}
        claims = {**usual, "subscribe": ["*"], **claims}
        text = encode(b'{"alg":"HS256"}') + "." + encode(json.dumps(claims).encode())
        signature = hmac.digest(self.app["token_secret"].encode(), text.encode(), "sha256")
        return f"{text}.{encode(signature)}"

    def start(self, *flags: str) -> None:
        access = self.node.folder / "access.toml"
        key = run(self.program, "key", "create", "--file", access, "--observe").strip()
        for node in self.nodes:
            node.key = key
            own = [f"--access-file={access}", f"--listen-web=127.0.0.1:{node.ports + 4}"]
            node.start(self.program, *own, *group_flags(self.nodes), *self.flags, *flags)
        wait_linked(self.nodes)

    def start_on_platform(self, files: int) -> None:
        postgres = self.stack.enter_context(temporary_postgres(fsync="off"))
        self.stack.callback(self.node.kill)
        start = ["prlimit", f"--nofile={files}", str(self.program), "start", "--platform"]
        env = {**ENVIRONMENT, "DATABASE_URL": postgres.url}
        with self.node.log.open("wb") as log:
            self.node.process = subprocess.Popen(
                [*start, *self.flags, f"--listen-web={self.web}"],
                stderr=log,
                cwd=self.node.folder,
                env=env,
            )
        self.node.http = self.web
        self.node.wait_ready()

    def peak_mib(self) -> int:
        """The highest peak of all nodes."""
        return max(memory_mib(node, "VmHWM") for node in self.nodes)

    def shed(self) -> dict[str, int]:
        pattern = r'waxwing_memory_shed_total\{.*action="(\w+)".*\} (\d+)'
        return {name: int(count) for name, count in re.findall(pattern, self.node.get("/metrics"))}

    def connect(self, address: str, reads: bool = False) -> socket.socket:
        client = self.crowd.enter_context(socket.socket())
        client.settimeout(PATIENCE)
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if not reads:
            # With the sizes of loopback, the kernel would hold megabytes in place of the node.
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        # A reset leaves no port in TIME_WAIT.
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        host, port = address.split(":")
        client.connect((host, int(port)))
        return client

    def visit(self, token: str = "", reads: bool = False) -> socket.socket | None:
        client = self.connect(self.web, reads)
        client.sendall(
            head(f"GET /socket/websocket?vsn=2.0.0&token={token or self.token}", *UPGRADE)
        )
        return client if is_accepted(client) else None

    def page(self, topic: str, token: str = "") -> socket.socket:
        """Returns a page that has joined. Repeats a join that is refused for lack of memory."""

        def joined() -> socket.socket | None:
            if not (client := self.visit(token)):
                return None
            reply = exchange(client, join(topic), b"}]")
            if b'"memory_short"' in reply:
                client.close()
                return None
            if b'"ok"' not in reply:
                raise Failed(f"the node has refused a join: {reply!r}")
            return client

        return wait_until("the node accepts a page and its join", PATIENCE, joined)

    def redis(self, reads: bool = False) -> socket.socket:
        client = self.connect(self.node.redis, reads)
        exchange(client, command("AUTH", self.key), b"+OK\r\n")
        return client

    def grpc(self, node: Node | None = None, reads: bool = False) -> Grpc:
        connection = Grpc(self.connect((node or self.node).grpc, reads), self.key, reads)
        self.crowd.enter_context(connection.unread)
        return connection

    def session(self, node: Node | None = None, reads: bool = True) -> Grpc:
        """Returns a session of a backend. Its presences end with its connection."""
        session = self.grpc(node, reads).open("Session/Open")
        session.confirm(grpc_request(HELLO, field(3)))
        return session

    def serve_page(self, page: socket.socket, backend: HTTPConnection | None = None) -> None:
        """Checks the node's health, and sends one message from a backend to the page."""
        for address in {self.web, self.node.http}:
            call(address, "GET /healthz")
        message = f'{{"n":{self.received}}}'
        publish = "POST /v1/topics/healthy/publish", message, self.key
        if backend:
            ask(backend, *publish)
        else:
            call(self.node.http, *publish)
        if b'"gap"' in exchange(page, b"", message.encode()):
            raise Failed("the healthy page received a gap")
        self.received += 1

    @contextmanager
    def healthy_page(self, stays_connected: bool = False) -> Iterator[None]:
        """Serves a page during the block, and then until the node's peak stops rising.

        The backend connects for each message, unless it `stays_connected`.
        """
        page, ended, backend = self.page("healthy"), threading.Event(), None
        if stays_connected:
            backend = HTTPConnection(self.node.http, timeout=PATIENCE)
            self.serve_page(page, self.crowd.enter_context(closing(backend)))

        def serve() -> None:
            peak = calm_rounds = 0
            while calm_rounds < 10:
                self.serve_page(page, backend)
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
