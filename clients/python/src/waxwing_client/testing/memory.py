"""Topics and leases in memory, which the fakes share."""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping
from dataclasses import replace
from datetime import datetime, timezone
from itertools import count
from typing import Protocol

from .._once import once_key
from ..events import Changed, Joined, Left
from ..model import History, Identifier, Message, Person, Presence, Published, decode, encode

Event = Message | Joined | Left | Changed


class Listener(Protocol):
    """Receives the events of all topics."""

    def __call__(self, topic: str, event: Event) -> bool:
        """Return whether the event is for this listener."""


class Member(Protocol):
    """A member of a group."""

    group: str | None

    def wants(self, topic: str, event: Event) -> bool: ...

    def take(self, message: Message) -> None: ...


class Memory:
    """Messages and presences of all topics, and the holders of leases. Nothing expires."""

    def __init__(self) -> None:
        self.messages: list[Message] = []
        self.removed: list[tuple[str, str | None]] = []
        self.listeners: list[Listener] = []
        self.members: list[Member] = []
        #: Receive the payload and the error of a reply, by the address of the request.
        self.callers: dict[str, Callable[[tuple[bytes, str]], object]] = {}
        self.holders: dict[str, object] = {}
        self.fences = count(1)
        #: Called after each release of a lease.
        self.waiting: list[Callable[[], object]] = []
        self._ids_by_key: dict[tuple[str, str], str] = {}
        self._presences: dict[str, dict[tuple[str, str], Presence]] = {}
        #: The newest handle of each presence, by topic, key and id.
        self.handles: dict[tuple[str, str, str], object] = {}

    def publish(
        self,
        topic: str,
        data: object,
        event: str,
        headers: Mapping[str, str],
        once: Identifier | None = None,
        excluded: Container[object] = (),
    ) -> Published:
        key = once_key(once)
        if key and (first := self._ids_by_key.get((topic, key))):
            return Published(first, members=1, copies=2, repeated=True)
        number = f"{len(self.messages) + 1:026}"
        now = datetime.now(timezone.utc)
        message = Message(topic, encode(data), event, number, now, dict(headers))
        self.messages.append(message)
        if key:
            self._ids_by_key[topic, key] = number
        subscriptions = self._report(topic, message, excluded) + self.share(message)
        return Published(number, subscriptions, members=1, copies=2)

    def share(self, message: Message) -> int:
        """Pass a message to one member of each group, in turn. Return the number of groups."""
        chosen = {it.group: it for it in self.members[::-1] if it.wants(message.topic, message)}
        for member in chosen.values():
            self.members.remove(member)
            self.members.append(member)
            member.take(message)
        return len(chosen)

    def history(self, topic: str, since: str | int, limit: int) -> History:
        """Return messages after a position, or the newest ones. All are younger than any age."""
        found = [message for message in self.messages if message.topic == topic]
        since = str(since)
        if since.isdecimal() and len(since) < 26:
            found = found[-int(since) :]
        elif since.isdecimal():
            found = [message for message in found if message.id > since]
        page = found[:limit]
        position = page[-1].id if page else since or "0" * 26
        return History(page, position, len(found) > limit, recovered=True)

    def people(self, topic: str) -> list[Person]:
        found: dict[str, list[Presence]] = {}
        for (key, _), presence in sorted(self._presences.get(topic, {}).items()):
            found.setdefault(key, []).append(presence)
        return [Person(key, tuple(presences)) for key, presences in found.items()]

    def person(self, topic: str, key: str) -> Person | None:
        return next((person for person in self.people(topic) if person.key == key), None)

    def track(self, topic: str, key: str, id: str, meta: object) -> None:
        value = None if meta is None else decode(encode(meta))
        presences = self._presences.setdefault(topic, {})
        before = self.person(topic, key)
        new = Presence(id, value, "fake", datetime.now(timezone.utc))
        presences[key, id] = replace(presences.get((key, id), new), meta=value)
        after = self.person(topic, key)
        if after and after != before:
            self._report(topic, Changed(topic, after) if before else Joined(topic, after))

    def untrack(self, topic: str, key: str, id: str) -> None:
        before = self.person(topic, key)
        if self._presences.get(topic, {}).pop((key, id), None) is None or before is None:
            return
        after = self.person(topic, key)
        self._report(topic, Changed(topic, after) if after else Left(topic, before))

    def remove(self, user: str, topic: str | None) -> None:
        self.removed.append((user, topic))
        for name in list(self._presences) if topic is None else [topic]:
            person = self.person(name, user)
            for presence in person.presences if person else ():
                self.untrack(name, user, presence.id)

    def _report(self, topic: str, event: Event, excluded: Container[object] = ()) -> int:
        return sum(it(topic, event) for it in tuple(self.listeners) if it not in excluded)
