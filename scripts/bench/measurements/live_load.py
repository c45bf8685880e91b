"""Both ends of live pages: a backend that counts its calls, and pages that apply deltas."""

from __future__ import annotations

import asyncio
import json
import multiprocessing
import re
import selectors
import socket
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Any

from nodes import Failed, Node

from measurements.pages import web

PATIENCE_S = 60
TEXT, PING, PONG = 0x81, 0x89, 0x8A
HANDSHAKE = (
    "GET {}/websocket?vsn=2.0.0 HTTP/1.1\r\nhost: 127.0.0.1\r\nupgrade: websocket\r\n"
    "connection: upgrade\r\nsec-websocket-version: 13\r\n"
    "sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
)
ROWS = [
    f'<tr id="order-{n}" class="order">\n  <td class="customer">{name} {n * 7919 % 1000}</td>\n'
    f'  <td class="price text-right">{n * 104729 % 99991} €</td>\n  <td class="actions">'
    f'<button class="button button-small button-primary" phx-click="ship" phx-value-id="{n}">'
    "Ship this order</button></td>\n</tr>\n"
    for n, name in enumerate(["Ann", "Björn", "Chloé", "Dmitri", "Eve"] * 100)
]
TABLES = ["".join(ROWS), "".join(sorted(ROWS, key=lambda row: row.split("\n")[2]))]


def render(name: str, number: int) -> str:
    """The HTML of a part. The number changes one cell, the order of all rows, or a counter."""
    if name == "Orders":
        return TABLES[0].replace(ROWS[250], ROWS[250].replace("Ann", f"Ann {number}"))
    if name == "Sorted":
        return TABLES[number % 2]
    return f'<button phx-click="add" class="button">{number}</button>'


class Backend:
    """A handler. The path of a call is the number of its node. It checks no signatures."""

    def __init__(self, listener: socket.socket, nodes: int):
        self.listener = listener
        self.calls = multiprocessing.RawArray("q", nodes)
        #: The number that the shared part shows.
        self.version = multiprocessing.RawValue("q", 0)

    def run(self) -> None:
        async def serve() -> None:
            await (await asyncio.start_server(self.answer, sock=self.listener)).serve_forever()

        asyncio.run(serve())

    async def answer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                head = await reader.readuntil(b"\r\n\r\n")
                node, length = re.findall(rb"(?is)^POST /(\d+).*content-length: (\d+)", head)[0]
                call = json.loads(await reader.readexactly(int(length)))
                self.calls[int(node)] += 1
                number = call["state"].get("n", self.version.value)
                if call["type"] == "live_event":
                    number += call["payload"]["by"]
                writer.write(response(call["name"], number))
        writer.close()


@lru_cache(maxsize=16)
def response(name: str, number: int) -> bytes:
    answer = {"html": render(name, number), "state": {"n": number}}
    body = json.dumps(answer, separators=(",", ":"), ensure_ascii=False).encode()
    return b"HTTP/1.1 200 OK\r\ncontent-length: %d\r\n\r\n%s" % (len(body), body)


@lru_cache(maxsize=256)
def apply(html: bytes, frame: bytes) -> bytes:
    """The HTML after a frame. With the cache, equal pages share the work and the result."""
    *_, event, diff = json.loads(frame)
    if event == "phx_reply" and diff["status"] == "ok":
        diff = diff["response"].get("rendered", diff["response"].get("diff", {}))
    elif event != "diff":
        raise Failed(f"a page has received {frame[:300]!r}")
    if "e" in diff or "0" in diff:
        raise Failed(f"a page has received {frame[:300]!r} instead of a delta")
    if "delta" not in diff:
        return html
    old, new, *rest = diff["delta"]
    text, at, steps = bytearray(html if old else b""), 0, iter(rest)
    for step in steps:
        if isinstance(step, str):
            text += step.encode()
        else:
            start, at = at + step, at + step + next(steps)
            text += text[start:at]
    if old not in (0, len(html)) or len(text) != old + new:
        raise Failed(f"a delta does not fit the HTML of its page: {frame[:300]!r}")
    return bytes(text[old:])


class WebSocket:
    """The frames of a connection after its handshake. It answers pings, and collects texts."""

    def __init__(self, connection: socket.socket):
        self.socket, self.input = connection, b""
        self.frames: list[bytes] = []

    def send(self, kind: int, data: bytes) -> None:
        size = bytes([0x80 | len(data)]) if len(data) < 126 else b"\xfe" + len(data).to_bytes(2)
        # A mask of zeros leaves the data as it is.
        self.socket.sendall(bytes([kind]) + size + bytes(4) + data)

    def read(self) -> None:
        data = self.input + self.socket.recv(65_536)
        if data == self.input:
            raise Failed("a node has closed the connection of a page")
        while len(data) >= 2:
            start = 2 if data[1] < 126 else 4 if data[1] == 126 else 10
            end = start + (int.from_bytes(data[2:start]) if start > 2 else data[1])
            if len(data) < end:
                break
            if data[0] == PING:
                self.send(PONG, data[start:end])
            elif data[0] == TEXT:
                self.frames.append(data[start:end])
            else:
                raise Failed(f"a page has received the frame {data[:end]!r}")
            data = data[end:]
        self.input = data


class Page(WebSocket):
    """A WebSocket with one channel. It keeps frames until `html` is called, which takes longer."""

    def __init__(self, node: Node, path: str, topic: str, join: dict[str, Any]):
        host, port = web(node).split(":")
        super().__init__(socket.create_connection((host, int(port)), timeout=PATIENCE_S))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.sendall(HANDSHAKE.format(path).encode())
        if not (reply := self.socket.recv(4096)).startswith(b"HTTP/1.1 101"):
            raise Failed(f"node {node.name} refuses a page: {reply!r}")
        self.socket.settimeout(None)
        self.topic, self.shown, self.number = topic, b"", 0
        self.push("phx_join", join)

    def push(self, event: str, payload: dict[str, Any]) -> None:
        self.send(TEXT, json.dumps(["1", "1", self.topic, event, payload]).encode())

    def add(self, by: int) -> None:
        self.number += by
        self.push("event", {"type": "hook", "event": "add", "value": {"by": by}})

    def html(self) -> bytes:
        while self.frames:
            self.shown = apply(self.shown, self.frames.pop(0))
        return self.shown


@lru_cache(maxsize=16)
def expected(name: str, number: int) -> bytes:
    return render(name, number).encode()


class Crowd(selectors.EpollSelector):
    """All open pages."""

    def join(self, page: Page) -> Page:
        self.register(page.socket, selectors.EVENT_READ, page)
        self.read(0)
        return page

    def leave(self, pages: Sequence[Page]) -> None:
        for page in pages:
            self.unregister(page.socket)
            page.socket.close()

    def read(self, seconds: float) -> list[Page]:
        """Waits at most this time for input, and returns the pages that had some."""
        pages = [key.data for key, _ in self.select(seconds)]
        for page in pages:
            page.read()
        return pages

    def during(self, seconds: float) -> Iterator[Page]:
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            yield from self.read(left)

    def rest(self, seconds: float) -> None:
        for _ in self.during(seconds):
            pass

    def wait(self, what: str, pages: Sequence[Page], is_done: Callable[[Page], object]) -> None:
        end = time.monotonic() + PATIENCE_S
        for page in pages:
            while not is_done(page):
                if time.monotonic() > end:
                    raise Failed(f"not within {PATIENCE_S} s: {what}")
                self.read(1)

    def wait_frame(self, pages: Sequence[Page]) -> None:
        self.wait("each page receives a frame", pages, lambda page: page.frames)
