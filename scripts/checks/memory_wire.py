"""The protocols of the step `memory`, on plain sockets that read only when a flood wants it."""

from __future__ import annotations

import json
import re
import socket
import struct
from collections.abc import Iterable
from contextlib import closing
from http.client import HTTPConnection, HTTPException

from nodes import Failed

PATIENCE = 30
UPGRADE = (
    "upgrade: websocket",
    "connection: upgrade",
    "sec-websocket-version: 13",
    "sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==",
)
DATA, HEADERS, RESET, SETTINGS, GO_AWAY, WINDOW_UPDATE = 0, 1, 3, 4, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
#: The fields of `Request` in proto/waxwing/v1/frames.proto.
ID, HELLO, SUBSCRIBE, UNSUBSCRIBE, PUBLISH, TRACK, UPDATE = range(1, 8)
WATCH, CREDIT, BYE, JOIN_GROUP, CALL, RESPOND = 9, 11, 12, 13, 14, 15
#: The bytes of requests between two replies. They fit the window of a gRPC stream.
BATCH = 200_000


def head(request: str, *headers: str) -> bytes:
    return "\r\n".join([f"{request} HTTP/1.1", "host: 127.0.0.1", *headers, "", ""]).encode()


def text_frame(value: object) -> bytes:
    text = json.dumps(value).encode().ljust(126)
    return struct.pack("!BBH4x", 0x81, 0x80 | 126, len(text)) + text


def join(topic: str, **payload: object) -> bytes:
    return text_frame(["1", "1", topic, "phx_join", payload])


def command(*words: str) -> bytes:
    return (f"*{len(words)}\r\n" + "".join(f"${len(one)}\r\n{one}\r\n" for one in words)).encode()


def http2_frame(kind: int, flags: int, payload: bytes = b"", stream: int = 1) -> bytes:
    stream = 0 if kind in (SETTINGS, WINDOW_UPDATE) else stream
    return len(payload).to_bytes(3, "big") + struct.pack("!BBI", kind, flags, stream) + payload


def grpc_message(message: bytes, flags: int = 0, stream: int = 1) -> bytes:
    """The frames of one message. The last one has `flags`."""
    data, size = struct.pack("!xI", len(message)) + message, 16_384
    return b"".join(
        http2_frame(DATA, flags if at + size >= len(data) else 0, data[at : at + size], stream)
        for at in range(0, len(data), size)
    )


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, *values: int | str | bytes) -> bytes:
    """A field of Protobuf: one integer, or the concatenation of texts and encoded fields."""
    if values and isinstance(values[0], int):
        return varint(number << 3) + varint(values[0])
    data = b"".join(it if isinstance(it, bytes) else str(it).encode() for it in values)
    return varint(number << 3 | 2) + varint(len(data)) + data


def grpc_request(kind: int, *values: int | str | bytes, reply_id: int = 1) -> bytes:
    """One request of a `ClientFrame`."""
    return field(1, field(ID, reply_id), field(kind, *values))


def short_string(text: str) -> bytes:
    """Up to 126 bytes behind their length, as in HPACK."""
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


def ask(connection: HTTPConnection, request: str, body: str = "", key: str = "") -> str:
    """The response to a request. Its status must be 200."""
    method, path = request.split()
    headers = {"authorization": f"Bearer {key}"} if key else {}
    try:
        connection.request(method, path, body.encode(), headers)
        response = connection.getresponse()
        text = response.read().decode()
    except (OSError, HTTPException) as error:
        raise Failed(f"{request} at port {connection.port}: {error!r}") from error
    if response.status != 200:
        raise Failed(f"{request} at port {connection.port}: {response.status} {text}")
    return text


def call(address: str, request: str, body: str = "", key: str = "") -> str:
    """Like `ask`, on a new connection."""
    with closing(HTTPConnection(address, timeout=PATIENCE)) as connection:
        return ask(connection, request, body, key)


class Grpc:
    """A connection of gRPC. Unless it `reads`, the node can send it only 64 KiB."""

    def __init__(self, client: socket.socket, key: str, reads: bool):
        self.client, self.key, self.stream = client, key, -1
        self.unread = client.makefile("rb")
        window = 1 << 30
        settings = struct.pack("!HI", 4, window) if reads else b""
        client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + http2_frame(SETTINGS, 0, settings))
        if reads:
            client.sendall(http2_frame(WINDOW_UPDATE, 0, struct.pack("!I", window)))
        while self.frame()[:2] != (SETTINGS, ACK):
            pass
        client.sendall(http2_frame(SETTINGS, ACK))

    def frame(self) -> tuple[int, int, bytes]:
        if len(header := self.unread.read(9)) < 9:
            raise ConnectionError("the node closed the connection")
        return header[3], header[4], self.unread.read(int.from_bytes(header[:3], "big"))

    def open(self, method: str) -> Grpc:
        """Starts a call. The other methods apply to the latest one."""
        self.stream += 2
        headers = {":method": "POST", ":scheme": "http", ":path": f"/waxwing.v1.{method}"}
        headers |= {"content-type": "application/grpc", "authorization": f"Bearer {self.key}"}
        block = b"".join(b"\0" + b"".join(map(short_string, pair)) for pair in headers.items())
        self.client.sendall(http2_frame(HEADERS, END_HEADERS, block, self.stream))
        return self

    def send(self, message: bytes, flags: int = 0) -> None:
        self.client.sendall(grpc_message(message, flags, self.stream))

    def confirm(self, requests: bytes) -> bytes:
        """Returns the events of a session until the node has carried out the requests."""
        self.send(requests + grpc_request(UNSUBSCRIBE, field(1, "none"), reply_id=2**63 - 1))
        last, received = field(ID, 2**63 - 1), b""
        while last not in received:
            kind, flags, data = self.frame()
            if kind in (RESET, GO_AWAY) or (kind == HEADERS and flags & END_STREAM):
                raise ConnectionError("the node ended the session")
            received += data if kind == DATA else b""
        return received

    def confirm_all(self, requests: Iterable[bytes]) -> int:
        """Returns how many requests the node has refused for lack of memory."""
        batch, refused = bytearray(), 0
        for one in requests:
            batch += one
            if len(batch) >= BATCH:
                refused += self.confirm(bytes(batch)).count(b"memory_short")
                batch.clear()
        return refused + self.confirm(bytes(batch)).count(b"memory_short")
