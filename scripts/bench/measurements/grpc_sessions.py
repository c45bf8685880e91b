"""Many gRPC sessions over a minimal HTTP/2. A gRPC library would use more CPU time than the node.

Requests are encoded by hand for the same reason. Concatenated requests are a `ClientFrame`.
"""

from __future__ import annotations

import socket
import struct
import threading
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from itertools import islice
from typing import Any

from nodes import Failed, Node, wait_until

from measurements.servers import port_of
from measurements.site import BODY, connect
from measurements.tools import PATIENCE_S

DATA, HEADERS, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
ACK, END_STREAM, END_HEADERS, INITIAL_WINDOW_SIZE = 1, 1, 4, 4
DEFAULT_WINDOW, LARGE_WINDOW, FRAME_BYTES = 65_535, 1 << 30, 16_384
#: The default of `limits.streams` is 1,000.
STREAMS = 900
#: The sessions that may wait for their welcome.
OPENING = 500
PAYLOAD = BODY.encode()


def varint(value: int) -> bytes:
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def field(number: int, value: bytes) -> bytes:
    return b"%c%b%b" % (number << 3 | 2, varint(len(value)), value)


def subscribe(topic: str) -> bytes:
    return field(1, field(3, field(1, topic.encode())))


def publish(topic: str) -> bytes:
    return field(1, field(5, field(1, topic.encode()) + field(2, PAYLOAD)))


def track(topic: str, key: str) -> bytes:
    meta = field(4, PAYLOAD[:32])
    return field(1, field(6, field(1, topic.encode()) + field(2, key.encode()) + meta))


def watch(topic: str) -> bytes:
    return field(1, field(9, field(1, topic.encode())))


@cache
def request_headers(namespace: str, key: str) -> bytes:
    """HPACK literals. Each name and value is shorter than 127 bytes."""
    fields = {":method": "POST", ":scheme": "http", ":path": "/waxwing.v1.Session/Open"}
    fields |= {":authority": "127.0.0.1", "te": "trailers", "content-type": "application/grpc"}
    fields |= {"authorization": f"Bearer {key}", "waxwing-namespace": namespace}
    return "".join(f"\0{len(it):c}{it}{len(text):c}{text}" for it, text in fields.items()).encode()


@dataclass(eq=False, slots=True)
class Session:
    headers: bytes
    #: The requests that the client repeats when it resumes.
    joins: bytes
    #: The fields of `Hello` that resume the session. They are empty before the welcome.
    resume: bytes = b""
    unread: bytes = b""


class Connection:
    """A connection with a thread that reads it. Writes are buffered."""

    def __init__(self, clients: Clients):
        self.clients = clients
        self.socket = connect(port_of(clients.node.grpc), "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.output, self.initial_window = self.socket.makefile("wb"), DEFAULT_WINDOW
        self.sessions: dict[int, Session] = {}
        #: Flow control for each stream, and for the connection as stream 0.
        self.granted: Counter[int] = Counter()
        self.sent: Counter[int] = Counter()
        self.write(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, LARGE_WINDOW))
        self.write(WINDOW_UPDATE, 0, 0, struct.pack(">I", LARGE_WINDOW))
        threading.Thread(target=self.read, daemon=True).start()

    def write(self, kind: int, flags: int, stream: int, body: bytes) -> None:
        self.output.write(struct.pack(">IBI", len(body) << 8 | kind, flags, stream) + body)

    def open(self, session: Session, frames: Iterable[bytes]) -> None:
        stream = 2 * len(self.sessions) + 1
        self.sessions[stream] = session
        self.write(HEADERS, END_HEADERS, stream, session.headers)
        data = b"".join(struct.pack(">BI", 0, len(frame)) + frame for frame in frames)

        def window() -> int:
            of_stream = self.initial_window + self.granted[stream] - self.sent[stream]
            return max(0, min(of_stream, DEFAULT_WINDOW + self.granted[0] - self.sent[0]))

        while data:
            self.clients.wait("the node reads requests", window)
            size = min(window(), len(data), FRAME_BYTES)
            self.write(DATA, 0, stream, data[:size])
            self.sent[0] += size
            self.sent[stream] += size
            data = data[size:]

    def read(self) -> None:
        with suppress(OSError, ValueError, struct.error), self.socket.makefile("rb") as file:
            while True:
                head, flags, stream = struct.unpack(">IBI", file.read(9))
                kind, body = head & 255, file.read(head >> 8)
                if kind == DATA:
                    self.clients.receive(self.sessions[stream], body)
                elif kind == RST_STREAM or (kind == HEADERS and flags & END_STREAM):
                    self.clients.errors.append("the node has ended a session")
                elif kind == WINDOW_UPDATE:
                    self.granted[stream] += int.from_bytes(body, "big")
                elif kind in (SETTINGS, PING) and not flags & ACK:
                    settings = dict(struct.iter_unpack(">HI", body)) if kind == SETTINGS else {}
                    self.initial_window = settings.get(INITIAL_WINDOW_SIZE, self.initial_window)
                    self.write(kind, ACK, 0, body if kind == PING else b"")
                    self.output.flush()
        self.clients.errors.append("the node has closed a connection")


class Clients:
    """The sessions on one node, and what they have received."""

    def __init__(self, node: Node, key: str):
        # The other measurements run without this package.
        from waxwing_client._proto import frames_pb2

        self.node, self.key, self.decode = node, key, frames_pb2.ServerFrame.FromString
        self.connections: list[Connection] = []
        self.sessions: list[Session] = []
        self.errors: list[str] = []
        self.lock = threading.Lock()
        #: The presences that each watcher lists in each topic.
        self.listed: Counter[tuple[Session, str]] = Counter()
        self.welcomes = self.leaves = 0
        self.is_sent_away = False

    def check(self) -> None:
        if self.errors:
            raise Failed(f"clients of node {self.node.name}: {self.errors[0]}")

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        if not condition():
            self.connections[-1].output.flush()
            wait_until(what, PATIENCE_S, lambda: self.errors or condition(), pause=0.002)
        self.check()

    def wait_open(self) -> None:
        self.flush()
        self.wait("all sessions are open", lambda: self.welcomes == len(self.sessions))

    def flush(self) -> None:
        for connection in self.connections[-1:]:
            connection.output.flush()

    def start(self, session: Session, hello: bytes, frames: Iterable[bytes] = ()) -> None:
        if len(self.sessions) % STREAMS == 0:
            self.flush()
            self.connections.append(Connection(self))
        self.sessions.append(session)
        self.connections[-1].open(session, [field(1, field(2, hello)) + session.joins, *frames])
        self.wait("sessions open", lambda: len(self.sessions) - self.welcomes < OPENING)

    def open(
        self, joins: bytes, once: bytes = b"", namespace: str = "default", key: str = ""
    ) -> None:
        session = Session(request_headers(namespace, key or self.key), joins)
        self.start(session, b"", [once] if once else [])

    def open_gateways(self, requests: Iterable[bytes]) -> None:
        """Opens a session for each 10,000 requests. It does not repeat them when it resumes."""
        rest = iter(requests)
        frames = iter(lambda: b"".join(islice(rest, 500)), b"")
        while some := list(islice(frames, 20)):
            self.start(Session(request_headers("default", self.key), b""), b"", some)

    def resume(self, old: Clients, overlap: bool) -> None:
        for session in old.sessions:
            hello = session.resume + bytes([5 << 3, overlap])
            self.start(Session(session.headers, session.joins), hello)
        self.wait_open()

    def receive(self, session: Session, data: bytes) -> None:
        data = session.unread + data
        while len(data) >= (end := 5 + int.from_bytes(data[1:5], "big")):
            with self.lock:
                for event in self.decode(data[5:end]).events:
                    self.handle(session, event)
            data = data[end:]
        session.unread = data

    def handle(self, session: Session, event: Any) -> None:
        kind = event.WhichOneof("kind")
        if kind == "welcome":
            welcome = event.welcome
            session.resume = field(1, welcome.resume_token) + varint(4 << 3) + varint(welcome.epoch)
            self.welcomes += 1
        elif kind == "presence":
            change, watcher = event.presence, (session, event.presence.topic)
            if change.snapshot:
                # A slow watcher receives a snapshot instead of leaves. A room fits in one event.
                self.leaves += max(0, self.listed.pop(watcher, 0) - len(change.joins))
            self.listed[watcher] += len(change.joins) - len(change.leaves)
            self.leaves += len(change.leaves)
        elif kind == "reply":
            errors = (event.reply.error, *(topic.error for topic in event.reply.topics))
            self.errors += [error.message for error in errors if error.code]
        elif kind == "go_away":
            self.is_sent_away = True

    def count_listed(self) -> int:
        with self.lock:
            return self.listed.total()

    def close(self) -> None:
        for connection in self.connections:
            with suppress(OSError):
                connection.socket.shutdown(socket.SHUT_RDWR)
            with suppress(OSError), connection.socket:
                connection.output.close()
