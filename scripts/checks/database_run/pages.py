"""Pages that bid over WebSockets, with the protocol of Phoenix Channels."""

from __future__ import annotations

import asyncio
import itertools
import json
import random
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any

from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import WebSocketException

from database_run.auction import HOT
from database_run.checker import Row

PAGES = 100
#: So many pages bid almost without a pause, and only in a hot topic.
HOT_PAGES = 16
#: The two halves have different handlers.
AUCTIONS = [f"{half}:{number}" for half in ("art", "cars") for number in range(10)]
AUCTIONS_OF_PAGE = 3
#: A node answers within 9 seconds. After this time, a page uses another connection.
SILENCE = 12


@dataclass
class Bid:
    id: str
    topic: str
    #: `ok`, the reason of the error, or `no reply`.
    outcome: str = "no reply"
    #: The handler's answer that the reply is from.
    run: str | None = None


class Rejoin(Exception):
    """The page needs a new connection."""


class Page:
    """A page that follows history, and loads the winners only if a node reports a loss."""

    def __init__(self, crowd: Crowd, number: int):
        self.crowd, self.number = crowd, number
        self.dice = random.Random(f"{crowd.seed} page {number}")
        self.topics = [AUCTIONS[(number + 7 * at) % 20] for at in range(AUCTIONS_OF_PAGE)]
        self.pause = 6.0
        if number < HOT_PAGES:
            self.topics, self.pause = [HOT[number % 2]], 0.02
        self.positions: dict[str, str] = {}
        self.stale: set[str] = set()
        #: Each topic, lot and winner that the page has shown.
        self.winners: set[tuple[str, int, str]] = set()
        self.refs = map(str, itertools.count())
        self.has_joined = False

    async def live(self) -> None:
        while True:
            url = f"ws://{self.dice.choice(self.crowd.addresses)}/socket/websocket?vsn=2.0.0"
            with suppress(OSError, asyncio.TimeoutError, WebSocketException, Rejoin):
                async with connect(
                    url, proxy=None, compression=None, open_timeout=3, close_timeout=0.1
                ) as socket:
                    await self.visit(socket)
            await asyncio.sleep(self.dice.uniform(0.1, 1))

    async def visit(self, socket: ClientConnection) -> None:
        """Uses a connection for some time. So a node that has restarted gets pages again."""
        for topic in self.topics:
            join = {"access_token": self.crowd.token, "watch": "none"}
            since = {"since": self.positions[topic]} if topic in self.positions else {}
            status, response = await self.push(socket, topic, "phx_join", join | since)
            if status != "ok":
                self.crowd.refused_join = response
                raise Rejoin
            self.positions[topic] = response.get("position") or self.positions.get(topic, "1000")
            if response.get("recovered") is False:
                self.stale.add(topic)
        self.has_joined = True
        leaves = time.monotonic() + self.dice.uniform(5, 40)
        while time.monotonic() < leaves:
            with suppress(asyncio.TimeoutError):
                pause = self.pause if self.crowd.bidding.is_set() else 1
                await self.receive(socket, None, self.dice.uniform(0, pause))
            for topic in sorted(self.stale):
                await self.load(socket, topic)
            if self.crowd.bidding.is_set():
                await self.bid(socket)
            else:
                await self.push(socket, "phoenix", "heartbeat", {})

    async def load(self, socket: ClientConnection, topic: str) -> None:
        self.stale.remove(topic)
        status = None
        try:
            status, response = await self.push(socket, topic, "look", {})
        finally:
            if status != "ok":
                self.stale.add(topic)
        if status == "ok":
            self.crowd.loads += 1
            self.winners.update((topic, *sold) for sold in enumerate(response["winners"]))

    async def bid(self, socket: ClientConnection) -> None:
        bid = Bid(f"{self.number}.{next(self.refs)}", self.dice.choice(self.topics))
        self.crowd.bids.append(bid)
        self.crowd.open_bids += 1
        try:
            payload = {"id": bid.id, "amount": self.dice.randrange(1_000_000)}
            status, response = await self.push(socket, bid.topic, "bid", payload)
            bid.run = response.get("run")
            bid.outcome = "ok" if status == "ok" else response["reason"]
        finally:
            self.crowd.open_bids -= 1

    async def push(
        self, socket: ClientConnection, topic: str, event: str, payload: Row
    ) -> tuple[str, Row]:
        ref = next(self.refs)
        await socket.send(json.dumps(["1", ref, topic, event, payload]))
        reply = await self.receive(socket, ref, SILENCE)
        return reply["status"], reply["response"]

    async def receive(self, socket: ClientConnection, awaited: str | None, seconds: float) -> Any:
        """Reads messages until the reply to `awaited` arrives, or time is up."""

        async def read() -> Any:
            while True:
                _, ref, topic, event, payload = json.loads(await socket.recv())
                if event == "phx_reply" and ref == awaited:
                    return payload
                if event in ("phx_error", "phx_close"):
                    raise Rejoin
                if event == "sold":
                    self.winners.add((topic, payload["lot"], payload["winner"]))
                if event == "gap":
                    self.stale.add(topic)
                if ref and not event.startswith("phx_"):
                    self.positions[topic] = ref

        reader = asyncio.create_task(read())
        try:
            done, _ = await asyncio.wait([reader], timeout=seconds)
        finally:
            reader.cancel()
        if done:
            return reader.result()
        # The socket allows one reader at a time.
        await asyncio.wait([reader])
        raise asyncio.TimeoutError


class Crowd:
    """All pages. They run in one thread."""

    def __init__(self, addresses: Sequence[str], token: str, seed: int):
        self.addresses, self.token, self.seed = addresses, token, seed
        self.bidding, self.ended = threading.Event(), threading.Event()
        self.bids: list[Bid] = []
        self.open_bids = self.loads = 0
        self.refused_join: Row | None = None
        self.pages = [Page(self, number) for number in range(PAGES)]

    def raise_errors(self) -> None:
        if self.future.done():
            self.future.result()

    @contextmanager
    def running(self) -> Iterator[None]:
        async def live() -> None:
            tasks = [asyncio.create_task(page.live()) for page in self.pages]
            while not self.ended.is_set():
                done, _ = await asyncio.wait(tasks, timeout=0.2)
                for task in done:
                    task.result()

        with ThreadPoolExecutor(1) as pool:
            self.future = pool.submit(asyncio.run, live())
            try:
                yield
            finally:
                self.ended.set()
        self.raise_errors()
