"""The subscriptions of the session, and the way of messages to the application.

A node sends one copy of a message to a session. The client passes it to each subscription of the
application that wants the topic.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from functools import lru_cache
from typing import TYPE_CHECKING, Protocol

from .. import _proto as pb
from .._pattern import matches
from ..errors import WaxwingError
from ..events import Gap
from ..model import Message, from_fields
from .attachment import Action, Attachment
from .channel import refused
from .duplicates import Duplicates
from .positions import Positions

if TYPE_CHECKING:
    from .session import Session

#: Limits of a request that restores subscriptions.
_NAMES_MAX = 1_000
_BYTES_MAX = 64 << 10
_ROUTES_MAX = 10_000
_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


class Subscriber(Protocol):
    """A subscription of the application. These methods never wait."""

    topics: tuple[str, ...]
    patterns: tuple[str, ...]

    def put(self, event: Message | Gap) -> None: ...

    def set_position(self, topic: str, position: str) -> None:
        """The subscriber has received all messages up to this position."""

    def read_latest(self, topic: str) -> None:
        """The node does not send the topic's latest value, because the session has the topic."""

    def end(self, error: WaxwingError | None) -> None:
        """No events follow."""


@dataclass
class _Name:
    """A topic or a pattern."""

    subscribers: list[Subscriber] = field(default_factory=list)
    #: Whether a node has accepted it. The client then restores it after a reconnect.
    is_accepted: bool = False


class Topics:
    """All topics and patterns of the session."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._topics: dict[str, _Name] = {}
        self._patterns: dict[str, _Name] = {}
        self._positions = Positions()
        self._duplicates = Duplicates()
        self._routes: dict[str, list[Subscriber]] = {}

    async def subscribe(self, subscriber: Subscriber) -> None:
        """Subscribe to all names of `subscriber`. Raise WaxwingError if a node refuses one."""
        # This comes first, because it raises an error for a name that is no valid text.
        request = pb.SubscribeRequest(topics=subscriber.topics, patterns=subscriber.patterns)
        for names, name in self._names_of(subscriber):
            names.setdefault(name, _Name()).subscribers.append(subscriber)
        self._routes.clear()
        try:
            reply = await self._session.ask(
                lambda reply: self._accept(subscriber, reply), subscribe=request
            )
            for result in reply.topics:
                if result.HasField("error"):
                    raise refused(result.error)
        except BaseException:
            self.unsubscribe(subscriber)
            raise

    def unsubscribe(self, subscriber: Subscriber) -> None:
        """Remove the subscriber, and unsubscribe from names that no other one has."""
        unused = pb.SubscribeRequest()
        for names, name in self._names_of(subscriber):
            known = names.get(name)
            if not known or subscriber not in known.subscribers:
                continue
            known.subscribers.remove(subscriber)
            if not known.subscribers:
                del names[name]
                (unused.topics if names is self._topics else unused.patterns).append(name)
                if names is self._topics:
                    self._positions.remove(name)
        self._routes.clear()
        if unused.topics or unused.patterns:
            self._session.tell(unsubscribe=unused)

    def close(self) -> None:
        """End the loops of the application."""
        for subscriber in self._all():
            subscriber.end(None)

    def _names_of(self, subscriber: Subscriber) -> Iterator[tuple[dict[str, _Name], str]]:
        for topic in subscriber.topics:
            yield self._topics, topic
        for pattern in subscriber.patterns:
            yield self._patterns, pattern

    def _accept(self, subscriber: Subscriber, reply: pb.Reply) -> Action | None:
        """Note the names that the node has accepted. Return where their messages begin."""
        begins: dict[str, str] = {}
        for (names, name), result in zip(self._names_of(subscriber), reply.topics, strict=False):
            known = names.get(name)
            if result.latest and names is self._topics and self._is_received(name):
                subscriber.read_latest(name)
            if known and not known.is_accepted and not result.HasField("error"):
                known.is_accepted = True
                if names is self._topics:
                    begins[name] = result.position

        def begin() -> None:
            for topic, position in begins.items():
                self._duplicates.forget(topic)
                self._positions.set(topic, position)
            for topic in subscriber.topics:
                if position := self._positions.get(topic):
                    subscriber.set_position(topic, position)

        return begin

    def _is_received(self, topic: str) -> bool:
        """Whether a node has accepted the topic, or a pattern for it."""
        patterns = (it for glob, it in self._patterns.items() if matches(glob, topic))
        return any(it and it.is_accepted for it in (self._topics.get(topic), *patterns))

    def restore(self, attachment: Attachment) -> None:
        """Subscribe again. For topics with history, the node sends what the client has missed."""
        plain: list[str] = []
        kept: list[str] = []
        for topic, known in self._topics.items():
            if known.is_accepted:
                (kept if self._positions.get(topic) else plain).append(topic)
        patterns = [pattern for pattern, known in self._patterns.items() if known.is_accepted]
        # Missed messages can take a node seconds, so these topics come later. Patterns are last: a
        # node sends no missed messages of a topic that a pattern covers already.
        for topics in (*self._parts(plain), *self._parts(kept)):
            self._restore_part(attachment, topics, is_topics=True)
        for part in self._parts(patterns):
            self._restore_part(attachment, part, is_topics=False)

    def _parts(self, names: Iterable[str]) -> Iterator[list[str]]:
        part: list[str] = []
        size = 0
        for name in names:
            added = 2 * len(name.encode()) + len(self._positions.get(name))
            if part and (len(part) == _NAMES_MAX or size + added > _BYTES_MAX):
                yield part
                part, size = [], 0
            part.append(name)
            size += added
        if part:
            yield part

    def _restore_part(self, attachment: Attachment, part: list[str], *, is_topics: bool) -> None:
        request = pb.SubscribeRequest()
        (request.topics if is_topics else request.patterns).extend(part)
        for topic in part if is_topics else ():
            if position := self._positions.get(topic):
                request.since[topic] = position
        names = self._topics if is_topics else self._patterns

        def handle(reply: pb.Reply) -> Action | None:
            if reply.HasField("error") and len(part) > 1:
                # The node may accept fewer names at once, or refuse only some of them.
                half = len(part) // 2
                for names_left in (part[:half], part[half:]):
                    names_left = [name for name in names_left if name in names]
                    if names_left:
                        self._restore_part(attachment, names_left, is_topics=is_topics)
                return None
            return self._restored(attachment, part, names, reply)

        attachment.restore(handle, subscribe=request)

    def _restored(
        self, attachment: Attachment, part: list[str], names: dict[str, _Name], reply: pb.Reply
    ) -> Action:
        results = [reply.error] if reply.HasField("error") else [it.error for it in reply.topics]
        refusals = {name: error for name, error in zip(part, results, strict=False) if error.code}
        for name, error in refusals.items():
            if known := names.pop(name, None):
                for subscriber in known.subscribers:
                    subscriber.end(refused(error))
        self._routes.clear()
        missed = {
            result.topic: result.reason or "reconnected"
            for result in reply.topics
            if not result.recovered and result.topic not in refusals
        }
        if attachment.uncertain is not None:
            # The old attachment still receives these messages.
            attachment.uncertain |= missed
            missed = {}

        def begin() -> None:
            if names is self._topics:
                for result in reply.topics:
                    self.set_position(result.topic, result.position)
            if missed:
                self.report_missed(missed)

        return begin

    def receive(self, batch: pb.Batch) -> None:
        """Pass messages on to the subscriptions."""
        messages = self._duplicates.remove(batch.origin, to_messages(batch))
        if not messages:
            return
        topic = messages[0].topic
        self._positions.receive(topic, messages[-1].id)
        for subscriber in self._subscribers(topic):
            for message in messages:
                subscriber.put(message)

    def set_position(self, topic: str, position: str) -> None:
        """Note how far a topic is, unless the application has unsubscribed since."""
        known = self._topics.get(topic)
        if known and (position or self._positions.get(topic)):
            self._positions.set(topic, position)
            for subscriber in known.subscribers:
                subscriber.set_position(topic, self._positions.get(topic))

    def on_gap(self, gap: pb.Gap) -> None:
        # After a reconnect, the replies list the topics that may have missed messages.
        if gap.reason != pb.Gap.RECONNECTED:
            missing = gap.missing if gap.HasField("missing") else None
            self._report(gap.topics, pb.Gap.Reason.Name(gap.reason).lower(), missing)

    def report_missed(self, names: dict[str, str]) -> None:
        """Report topics and patterns that may have lost messages, with the reasons."""
        for reason in dict.fromkeys(names.values()):
            self._report([name for name, its in names.items() if its == reason], reason, None)

    def _report(self, names: Iterable[str], reason: str, missing: int | None) -> None:
        concerned: dict[Subscriber, list[str]] = {}
        for name in names:
            for subscriber in self._subscribers(name):
                concerned.setdefault(subscriber, []).append(name)
        if not names:
            concerned = {subscriber: [] for subscriber in self._all()}
        for subscriber, topics in concerned.items():
            subscriber.put(Gap(tuple(topics), reason, missing))

    def _subscribers(self, topic: str) -> list[Subscriber]:
        """Return who wants a topic. A pattern also stands for itself."""
        found = self._routes.get(topic)
        if found is None:
            names = [self._topics.get(topic), self._patterns.get(topic)]
            names += [it for glob, it in self._patterns.items() if matches(glob, topic)]
            found = list(dict.fromkeys(one for name in names if name for one in name.subscribers))
            if len(self._routes) >= _ROUTES_MAX:
                self._routes.clear()
            self._routes[topic] = found
        return found

    def _all(self) -> list[Subscriber]:
        names = [*self._topics.values(), *self._patterns.values()]
        return list(dict.fromkeys(one for name in names for one in name.subscribers))


def to_messages(batch: pb.Batch) -> list[Message]:
    """Return the messages as the application receives them."""
    topic, messages = batch.topic, []
    # Without the slice, protobuf ends each loop with an exception.
    for raw in batch.messages[:]:
        time, headers = raw.time, raw.headers
        fields = {
            "topic": topic,
            "data": raw.payload,
            "event": raw.event,
            "id": raw.id,
            "time": _datetime(time.seconds, time.nanos),
            "headers": dict(headers) if headers else {},
        }
        messages.append(from_fields(Message, fields))
    return messages


@lru_cache(maxsize=16)  # Nodes count milliseconds, so the messages of a burst share their times.
def _datetime(seconds: int, nanos: int) -> datetime:
    return _EPOCH + timedelta(0, seconds, nanos // 1_000)
