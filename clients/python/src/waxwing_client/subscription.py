"""The loop over the messages of topics."""

from __future__ import annotations

import asyncio
import re
import traceback
import weakref
from collections import deque
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from . import _proto as pb
from .errors import NoNodeError, WaxwingError
from .events import Gap
from .model import Message
from .session.positions import Positions, before
from .session.queue import Event, Overflow, Position, Queue
from .session.resource import AsyncResource
from .session.timeout import wait_for
from .session.topics import to_messages

if TYPE_CHECKING:
    from typing_extensions import Self

    from .session.calls import Calls
    from .session.session import Session

_PAGE = 1_000
#: A number, an age or "latest". Positions are longer, and times have colons.
_RELATIVE = re.compile(r"[^:]{1,25}")
EventT = TypeVar("EventT", bound=Event)


class _Inlet:
    """The session's reference to a stream.

    It is weak if only a loop has opened the stream, because `async for` closes nothing at its end.
    """

    def __init__(self, stream: EventStream[Any], queue: Queue) -> None:
        self.topics, self.patterns = stream.topics, stream.patterns
        self.put = queue.put
        self.kept: object = None
        self._stream = weakref.ref(stream)

    def set_position(self, topic: str, position: str) -> None:
        if stream := self._stream():
            stream.set_position(topic, position)

    def read_latest(self, topic: str) -> None:
        if stream := self._stream():
            stream._behind.setdefault(topic, "latest")

    def end(self, error: WaxwingError | None) -> None:
        if stream := self._stream():
            stream.end(error)


class EventStream(AsyncResource, Generic[EventT]):
    """Topics and patterns, and the events that the application has not read yet.

    If the application reads too slowly, it receives a gap. On topics with history, it receives the
    missing messages instead. A stream that only `async for` has opened closes when the application
    has no reference to it any more.
    """

    def __init__(
        self,
        session: Session,
        calls: Calls,
        topics: tuple[str, ...],
        patterns: tuple[str, ...],
        since: str | int | None,
    ) -> None:
        self.topics, self.patterns = topics, patterns
        self._session, self._calls = session, calls
        self._queue = Queue()
        self._inlet: _Inlet = _Inlet(self, self._queue)
        self._is_open = self._has_begun = self._is_closed = False
        #: Topics whose history comes next, with the position where it begins.
        self._behind: dict[str, str] = {}
        #: Topics whose first page has not come while the stream opened.
        self._late: set[str] = set()
        self._page: deque[Event | Position] = deque()
        #: How far the history was read. These messages can also arrive from the session.
        self._history = Positions()
        self._positions = Positions()
        if since:
            self._behind = dict.fromkeys(topics, str(since))
            for topic in topics:
                self._positions.set(topic, str(since))

    def __del__(self) -> None:
        if self._is_open and not self._is_closed:
            self._session.close_later(self.close)

    async def __aenter__(self) -> Self:
        was_open = self._is_open
        await self._open()
        if self._behind and not was_open:
            try:
                await wait_for(self._read_first_pages(), self._session.settings.timeout)
            except (WaxwingError, asyncio.TimeoutError):
                pass  # The loop tries again, and reports errors.
            except BaseException:
                await self.close()
                raise
        self._inlet.kept = self
        return self

    async def _read_first_pages(self) -> None:
        """Fix where each topic begins. Later, a number or an age would skip queued messages."""
        self._late = set(self._behind)
        for topic in list(self._behind):
            await self._read_page(topic)
            self._late.discard(topic)

    async def _open(self) -> None:
        if not self._is_open:
            await self._session.topics.subscribe(self._inlet)
            self._is_open = True

    async def close(self) -> None:
        """Unsubscribe, and end the loop."""
        self._session.topics.unsubscribe(self._inlet)
        self._is_closed, self._inlet.kept = True, None
        self._queue.end(None)

    def position(self, topic: str) -> str:
        """Return where the loop is in a topic with history.

        The application can store it, and pass it as `since` after a restart. It then receives the
        messages after the last one that the loop has returned. Empty: the topic has no history, or
        the loop has not begun.
        """
        return self._positions.get(topic)

    def __aiter__(self) -> EventStream[EventT]:
        return self

    async def __anext__(self) -> EventT:
        self._session.check_caller()
        try:
            if not self._has_begun and not self._is_closed:
                await self._open()
                self._has_begun = True
            while (event := self._take()) is None:
                await (self._catch_up() if self._behind else self._queue.news(self._session.loop))
        except asyncio.CancelledError as error:
            # A cancelled task keeps its error, whose frames must not keep the stream open.
            del self
            traceback.clear_frames(error.__traceback__)
            raise
        return event  # type: ignore[return-value]  # A subclass receives only its own events.

    def _take(self) -> Event | None:
        """Return the next event. None: the queue is empty, or a page of history comes first."""
        while True:
            event: Event | Position | Overflow | None
            if self._page:
                event = self._page.popleft()
            elif self._behind or (event := self._queue.take()) is None:
                return None
            elif isinstance(event, Message) and self._history.has(event.topic, event.id):
                continue
            if isinstance(event, Message):
                self._positions.receive(event.topic, event.id)
                return event
            if isinstance(event, Position):
                self._positions.set(event.topic, event.position)
            elif isinstance(event, Overflow):
                self._on_overflow(event)
            else:
                return event

    async def _catch_up(self) -> None:
        topic, since = next(iter(self._behind.items()))
        try:
            await self._read_page(topic)
        except NoNodeError:
            return  # The session reports lasting problems.
        except WaxwingError as error:
            del self._behind[topic]
            if error.code == "closed":
                return
            raise
        if topic in self._late and _RELATIVE.fullmatch(since):
            self._page.appendleft(Gap((topic,), "no_answer"))

    async def _read_page(self, topic: str) -> None:
        request = pb.HistoryRequest(topic=topic, since=self._behind[topic], limit=_PAGE)
        try:
            page = await self._calls.history(request)
        except WaxwingError as error:
            if error.code != "no_history":
                raise
            del self._behind[topic]
            self._page.append(Gap((topic,), "no_history"))
            return
        if not page.recovered:
            self._page.append(Gap((topic,), page.reason))
        messages = [message for batch in page.batches for message in to_messages(batch)]
        begin = before((message.id for message in messages), page.position)
        self._page += [Position(topic, begin), *messages, Position(topic, page.position)]
        if page.more:
            self._behind[topic] = page.position
        else:
            del self._behind[topic]
            self._history.set(topic, page.position)
            self._queue.drop_positions(topic)

    def _on_overflow(self, overflow: Overflow) -> None:
        """Read the lost messages of topics with history, and report all others."""
        reason = "slow_subscriber"
        for topic, missing in overflow.missing.items():
            if position := self._positions.get(topic):
                self._behind[topic] = position
            else:
                self._page.append(Gap((topic,), reason, missing))
        unclear = () if overflow.concerns_all else tuple(sorted(overflow.unclear))
        if unclear or overflow.concerns_all:
            self._page.append(Gap(unclear, reason))

    # The session calls the following methods.

    def put(self, event: Event) -> None:
        self._queue.put(event)

    def set_position(self, topic: str, position: str) -> None:
        if self._behind or self._page or not self._queue.is_empty:
            self._queue.put_position(Position(topic, position))
        else:
            self._positions.set(topic, position)

    def end(self, error: WaxwingError | None) -> None:
        self._queue.end(error)


class Subscription(EventStream[Message | Gap]):
    """Messages of topics and patterns, for `async with` and `async for`."""
