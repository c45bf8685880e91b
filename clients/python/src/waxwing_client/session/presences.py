"""The presences that the session tracks, and the topics that it watches.

After each reconnect, the client restores what a node has accepted. It marks these requests with
`restores`, so that they take no presence from another session. Nodes of 0.7.0 ignore this mark, so
a resumed session sends updates.

A presence belongs to its newest handle. Older handles can change it, but not end it.
"""

from __future__ import annotations

import asyncio
import logging
from collections import OrderedDict
from collections.abc import Callable
from functools import partial
from time import monotonic
from typing import TYPE_CHECKING, NamedTuple, Protocol

from .. import _proto as pb
from ..errors import WaxwingError
from ..events import Changed, Joined, Left
from .attachment import Attachment
from .channel import refused
from .roster import Roster

if TYPE_CHECKING:
    from .session import Session

log = logging.getLogger("waxwing_client")

#: A node that is killed may not have replicated the untracks of its last seconds.
_UNTRACKS_KEPT = 5.0


class Name(NamedTuple):
    """What identifies a presence."""

    topic: str
    key: str
    id: str


class Watcher(Protocol):
    """A room of the application. These methods never wait."""

    def put(self, event: Joined | Left | Changed) -> None: ...

    def end(self, error: WaxwingError | None) -> None: ...


class Watch:
    """A watched topic."""

    def __init__(self, topic: str) -> None:
        self.roster = Roster(topic)
        #: True: the watcher receives changes. Until then, it only waits for the list.
        self.watchers: dict[Watcher, bool] = {}
        self.is_accepted = False
        self._has_changed = asyncio.Event()

    def receive(self, event: pb.PresenceEvent) -> None:
        listeners = [watcher for watcher, listens in self.watchers.items() if listens]
        for change in self.roster.apply(event):
            for watcher in listeners:
                watcher.put(change)
        self._has_changed.set()
        self._has_changed = asyncio.Event()

    async def until(self, condition: Callable[[], bool]) -> None:
        """Wait until an event has made the condition true."""
        while not condition():
            await self._has_changed.wait()


class Presences:
    """All presences and watches of the session."""

    def __init__(self, session: Session) -> None:
        self._session = session
        #: The last request that a node has accepted.
        self._tracked: dict[Name, pb.TrackRequest] = {}
        #: The open handles of each presence. The last one owns it.
        self._handles: dict[Name, list[object]] = {}
        #: Presences that must end, until a node has confirmed it.
        self._ending: dict[Name, pb.UntrackRequest] = {}
        #: The last answered untracks with their times, oldest first.
        self._ended: OrderedDict[Name, tuple[float, pb.UntrackRequest]] = OrderedDict()
        #: Unanswered restoring updates. A snapshot could lack these presences, so watches wait.
        self._updating: set[Name] = set()
        self._watches: dict[str, Watch] = {}
        # They rise over all presences, so that nodes recognise repeated requests.
        self._revisions = 0

    async def track(self, name: Name, meta: bytes, handle: object) -> None:
        """Add a presence. It lasts until `untrack`, or until the client closes."""
        self._ending.pop(name, None)
        self._ended.pop(name, None)
        handles = self._handles.setdefault(name, [])
        handles.append(handle)
        try:
            await self._request("track", name, meta)
        except BaseException:
            if len(handles) > 1 and handle in handles:  # The other handle keeps the presence.
                handles.remove(handle)
            raise

    async def update(self, name: Name, meta: bytes) -> None:
        """Change the metadata of a presence that the session still has."""
        await self._request("update", name, meta)

    async def _request(self, kind: str, name: Name, meta: bytes) -> None:
        self._revisions += 1
        request = pb.TrackRequest(**name._asdict(), meta=meta, revision=self._revisions)

        def accept(reply: pb.Reply) -> None:
            known = self._tracked.get(name)
            is_newer = not known or known.revision < request.revision
            if not reply.HasField("error") and is_newer and name not in self._ending:
                self._tracked[name] = request

        def is_current() -> bool:
            return kind == "update" or name in self._handles

        await self._session.ask(accept, is_current, **{kind: request})

    async def untrack(self, name: Name, linger: float, handle: object) -> None:
        """End a presence after `linger` seconds, unless another session takes it over."""
        handles = self._handles.get(name, [])
        if handles[-1:] != [handle]:
            handles[:] = [it for it in handles if it is not handle]
            return
        del self._handles[name]
        request = pb.UntrackRequest(**name._asdict())
        request.linger.FromMilliseconds(round(linger * 1000))
        self._tracked.pop(name, None)
        self._ending[name] = request
        confirm = partial(self._confirm_end, name, request)
        await self._session.ask(confirm, lambda: name not in self._handles, untrack=request)

    def _confirm_end(self, name: Name, request: pb.UntrackRequest, _reply: pb.Reply) -> None:
        if self._ending.get(name) is request:
            now = monotonic()
            self._ended[name] = now, self._ending.pop(name)
            while next(iter(self._ended.values()))[0] < now - _UNTRACKS_KEPT:
                self._ended.popitem(last=False)

    async def watch(self, topic: str, watcher: Watcher, own: Name | None) -> Roster:
        """Return the list of a topic when it is complete and contains the presence `own`.

        The watcher receives all later changes, until `unwatch`.
        """
        watch = self._watches.setdefault(topic, Watch(topic))
        watch.watchers[watcher] = False

        def accept(reply: pb.Reply) -> None:
            watch.is_accepted = watch.is_accepted or not reply.HasField("error")

        def is_needed() -> bool:
            return not (watch.is_accepted and self._updating)

        await self._session.ask(accept, is_needed, watch=pb.WatchRequest(topic=topic))
        roster = watch.roster
        await watch.until(lambda: roster.is_known and (not own or roster.has(own.key, own.id)))
        watch.watchers[watcher] = True
        return roster

    def unwatch(self, topic: str, watcher: Watcher) -> None:
        watch = self._watches.get(topic)
        if watch and watcher in watch.watchers:
            del watch.watchers[watcher]
            if not watch.watchers:
                del self._watches[topic]
                self._session.tell(unwatch=pb.WatchRequest(topic=topic))

    def receive(self, event: pb.PresenceEvent) -> None:
        if watch := self._watches.get(event.topic):
            watch.receive(event)

    def restore(self, attachment: Attachment, is_resumed: bool) -> None:
        """Repeat what an earlier node has accepted."""
        for name, untrack in self._ending.items():
            attachment.restore(partial(self._confirm_end, name, untrack), untrack=untrack)
        for _, untrack in self._ended.values():
            attachment.restore(untrack=untrack)
        self._updating = set(self._tracked if is_resumed else ())
        for name, request in self._tracked.items():
            self._restore(attachment, name, request, is_resumed)
        self._restore_watches(attachment)

    def _restore_watches(self, attachment: Attachment) -> None:
        if self._updating:
            return
        for topic, watch in self._watches.items():
            if watch.is_accepted:
                attachment.restore(partial(_end_refused, watch), watch=pb.WatchRequest(topic=topic))

    def _restore(
        self, attachment: Attachment, name: Name, request: pb.TrackRequest, is_update: bool
    ) -> None:
        def handle(reply: pb.Reply) -> None:
            # A newer request reports its own errors.
            if not reply.HasField("error") or self._tracked.get(name) is not request:
                return
            if is_update and reply.error.code == "not_tracked":
                self._restore(attachment, name, request, False)
            elif reply.error.code != "older_revision":
                del self._tracked[name]
                if reply.error.code != "not_owner":  # Another session has taken it over.
                    log.warning("%s is not in %s: %s", name.key, name.topic, refused(reply.error))

        def handle_update(reply: pb.Reply) -> None:
            handle(reply)
            self._updating.discard(name)
            self._restore_watches(attachment)

        restoring = pb.TrackRequest(restores=True)
        restoring.MergeFrom(request)
        if is_update:
            attachment.restore(handle_update, update=restoring)
        else:
            attachment.restore(handle, track=restoring)


def _end_refused(watch: Watch, reply: pb.Reply) -> None:
    if reply.HasField("error"):
        for watcher in watch.watchers:
            watcher.end(refused(reply.error))
