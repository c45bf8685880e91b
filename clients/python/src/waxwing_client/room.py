"""Presences, and rooms: messages and people of a topic in one loop."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

from ._options import check_seconds
from .errors import NoNodeError, WaxwingError
from .events import Changed, Gap, Joined, Left
from .model import Message, Person, Published, encode
from .session.presences import Name
from .session.resource import AsyncResource, finish
from .session.roster import Roster
from .session.timeout import wait_for
from .subscription import EventStream

if TYPE_CHECKING:
    from .session.calls import Calls
    from .session.session import Session

#: How long the end of a block waits for the node. If it takes longer, the client repeats the
#: request when it is connected again.
_END_MAX = 2.0
#: The same without a connection. The request is then only noted.
_END_MIN = 0.01


class Tracked(AsyncResource):
    """One presence, for example of a browser tab."""

    def __init__(self, session: Session, topic: str, key: str, meta: object, id: str) -> None:
        self.id = id or secrets.token_hex(8)
        self._session = session
        self.name = Name(topic, key, self.id)
        self._meta = meta
        self._is_open = False

    async def _open(self) -> None:
        if self._is_open:
            return
        self._is_open = True
        try:
            await self._session.presences.track(self.name, _meta(self._meta), self)
        except BaseException:
            await self.close()
            raise

    async def update(self, meta: object) -> None:
        """Replace the metadata. Fails with `not_owner` if another client has taken over."""
        self._session.check_tenant()
        await self._session.presences.update(self.name, _meta(meta))

    async def end(self, linger: float = 0) -> None:
        """End the presence after `linger` seconds.

        Another client can take it over within that time, with the same topic, key and id. Watchers
        then notice nothing.
        """
        if not self._is_open:
            return
        self._is_open = False
        try:
            await self._session.presences.untrack(self.name, linger, self)
        except WaxwingError as error:
            # The presence has ended already, or belongs to another client.
            if error.code not in ("not_tracked", "not_owner"):
                raise

    async def close(self) -> None:
        """End the presence at once."""
        await finish(self._close(0))

    async def _close(self, linger: float) -> None:
        seconds = _END_MAX if self._session.node else _END_MIN
        with contextlib.suppress(WaxwingError, asyncio.TimeoutError):
            await wait_for(self.end(linger), seconds)


class Room(EventStream[Message | Gap | Joined | Left | Changed]):
    """The messages and people of a topic, for `async with` and `async for`."""

    def __init__(
        self,
        session: Session,
        calls: Calls,
        publish: Callable[..., Awaitable[Published]],
        topic: str,
        tracked: Tracked | None,
        since: str | int | None,
    ) -> None:
        super().__init__(session, calls, (topic,), (), since)
        self.topic = topic
        self._publish, self._tracked = publish, tracked
        self._roster = Roster(topic)
        self._has_people = False

    async def _open(self) -> None:
        if self._has_people:
            return
        presences, timeout = self._session.presences, self._session.settings.timeout
        try:
            await super()._open()
            if self._tracked:
                await self._tracked
            own = self._tracked.name if self._tracked else None
            watching = presences.watch(self.topic, self._inlet, own)
            self._roster = await wait_for(watching, timeout)
        except asyncio.TimeoutError:
            await self.close()
            text = f"no list of {self.topic} within {timeout:g} s"
            raise NoNodeError(text, code="timeout") from None
        except BaseException:
            await self.close()
            raise
        self._has_people = True

    async def close(self, linger: float = 0) -> None:
        """Leave the room, and end the loop. `linger` delays the leave, as in `Tracked.end`."""
        check_seconds("linger", linger)
        self._session.presences.unwatch(self.topic, self._inlet)
        await super().close()
        if self._tracked:
            await finish(self._tracked._close(linger))

    @property
    def people(self) -> list[Person]:
        """Who is present, ordered by key."""
        return [person for _, person in sorted(self._roster.people.items())]

    async def publish(self, data: object, **options: Any) -> Published:
        """Publish to the room, with the options of `Client.publish`."""
        return await self._publish(self.topic, data, **options)

    async def update(self, meta: object) -> None:
        """Replace your own metadata."""
        if not self._tracked:
            raise WaxwingError(
                "you are not listed in this room; join it with a key", code="not_tracked"
            )
        await self._tracked.update(meta)


def _meta(meta: object) -> bytes:
    return b"" if meta is None else encode(meta)
