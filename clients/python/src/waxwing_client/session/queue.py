"""Keeps the events that the application has not read yet."""

from __future__ import annotations

import asyncio
from collections import deque
from dataclasses import dataclass, field

from ..errors import WaxwingError
from ..events import Changed, Gap, Joined, Left
from ..model import Message

Event = Message | Gap | Joined | Left | Changed

EVENTS_MAX = 10_000
BYTES_MAX = 64 << 20


@dataclass(frozen=True)
class Position:
    """The subscription has received all messages of the topic up to here."""

    topic: str
    position: str


@dataclass
class Overflow:
    """What the queue had no room for."""

    #: The number of messages, by topic.
    missing: dict[str, int] = field(default_factory=dict)
    #: Topics with other lost events.
    unclear: set[str] = field(default_factory=set)
    concerns_all: bool = False

    def add(self, event: Event) -> None:
        if isinstance(event, Message):
            self.missing[event.topic] = self.missing.get(event.topic, 0) + 1
        elif isinstance(event, Gap):
            self.unclear.update(event.topics)
            self.concerns_all |= not event.topics
        else:
            self.unclear.add(event.topic)


class Queue:
    """A queue with a limit. It is for one reader.

    A full queue drops events until the reader has taken all others. An `Overflow` then stands in
    their place.
    """

    def __init__(self) -> None:
        self._events: deque[Event | Position] = deque()
        self._bytes = 0
        self._overflow: Overflow | None = None
        self._readers: list[asyncio.Future[None]] = []
        self._is_ended = False
        self._error: WaxwingError | None = None

    @property
    def is_empty(self) -> bool:
        return not self._events and not self._overflow

    def put(self, event: Event) -> None:
        """Add an event. Never waits."""
        size = len(event.data) if isinstance(event, Message) else 0
        is_full = len(self._events) >= EVENTS_MAX or self._bytes + size > BYTES_MAX
        if self._overflow or (is_full and self._events):
            self._overflow = self._overflow or Overflow()
            self._overflow.add(event)
            return
        self._events.append(event)
        self._bytes += size
        self._wake()

    def put_position(self, position: Position) -> None:
        """Add a position. It may be left out, because a later one replaces it."""
        if not self._overflow and len(self._events) < EVENTS_MAX:
            self._events.append(position)
            self._wake()

    def drop_positions(self, topic: str) -> None:
        """Remove the positions of a topic."""
        kept = (it for it in self._events if not isinstance(it, Position) or it.topic != topic)
        self._events = deque(kept)

    def end(self, error: WaxwingError | None) -> None:
        """Let the reader take what is left, and then stop."""
        if not self._is_ended:
            self._is_ended, self._error = True, error
            self._wake()

    def take(self) -> Event | Position | Overflow | None:
        """Return the next event or None. Raise StopAsyncIteration or the error at the end."""
        if self._events:
            event = self._events.popleft()
            if isinstance(event, Message):
                self._bytes -= len(event.data)
            return event
        if self._is_ended and not self._overflow:
            raise self._error or StopAsyncIteration
        overflow, self._overflow = self._overflow, None
        return overflow

    def news(self, loop: asyncio.AbstractEventLoop | None) -> asyncio.Future[None]:
        """Return a future that ends with the next event. It costs less than an `asyncio.Event`."""
        if self._readers:
            self._readers = [reader for reader in self._readers if not reader.cancelled()]
        reader: asyncio.Future[None] = asyncio.Future(loop=loop)
        self._readers.append(reader)
        return reader

    def _wake(self) -> None:
        for reader in self._readers:
            if not reader.cancelled():
                reader.set_result(None)
        self._readers.clear()
