"""A member of a group, on a stream of its own.

The node's credit limits the queue, so the client drops nothing. A member that abandons messages
ends its stream without a bye, and the other members receive a gap. So a drain has two steps: the
member stops taking messages, and sends the bye when the application has handled the last one.
"""

from __future__ import annotations

import asyncio
import itertools
import logging
import sys
import time
from collections import deque
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, WeakSet

from .. import _proto as pb
from .._once import TEMPORARY_CODES
from ..errors import NoNodeError, WaxwingError
from ..events import Gap
from ..model import Message
from .attachment import Attachment, Interrupted
from .resource import spawn
from .session import Session
from .streams import accepted, back_off, open_stream
from .timeout import wait_for
from .topics import to_messages

log = logging.getLogger("waxwing_client")

#: After about 5 seconds.
_WARN_AT_TRY = 7
_TEMPORARY_CODES = (*TEMPORARY_CODES, "memory_short")
#: Longest delay before the client returns a handled message's credit, in seconds.
_CREDIT_DELAY = 0.05


class Delivery(NamedTuple):
    event: Message | Gap
    stream: Attachment
    #: By `time.monotonic`.
    arrived: float


@dataclass
class _Credit:
    """The messages that the node may still send, and the consumed ones that it does not know of."""

    left: int
    owed: int = 0
    has_timer: bool = False


class Member:
    """Joins again when its stream breaks, or its node sends `go_away`."""

    def __init__(
        self, session: Session, group: str, names: pb.SubscribeRequest, window: int
    ) -> None:
        self.group, self.names, self.window = group, names, window
        self._session = session
        self._events: deque[Delivery] = deque()
        #: Has only the streams that take more messages.
        self._credits: WeakKeyDictionary[Attachment, _Credit] = WeakKeyDictionary()
        self._stream: Attachment | None = None
        self._runner: asyncio.Task[None] | None = None
        self._has_news, self._has_joined = asyncio.Event(), asyncio.Event()
        #: The last message is in the queue.
        self._has_all = asyncio.Event()
        #: The application has handled it.
        self._is_handled = asyncio.Event()
        #: The application has a message, and has not requested the next one.
        self._is_busy = False
        self._is_leaving = self._is_ended = False
        self._readers = 0
        #: The tasks with a loop. A cancelled task keeps its frames, so the references are weak.
        self._loops: WeakSet[asyncio.Task[Any]] = WeakSet()
        self._is_drained_by_loop = self._is_closed_by_loop = self._has_failed = False
        self._error: WaxwingError | None = None
        self.is_client_closing = False

    async def open(self) -> None:
        if not self._runner and not self._is_ended:
            self._session.check_open()
            self._session.members.add(self)
            self._runner = spawn(self._run())
            self._runner.add_done_callback(lambda _: self._end())
        self._session.check_caller()
        await self._has_joined.wait()
        if self._error and not self._stream:
            raise self._error
        if self.is_client_closing and not self._stream:
            self.is_client_closing = False
            log.warning("group %s: the client has closed before it joined", self.group)

    async def get(self) -> Delivery | None:
        """Return the next event, or None after the last one. Then call `finish`."""
        self._is_busy = False
        while not self._events:
            if self._error:
                raise self._error
            if self._has_all.is_set():
                return None
            self._has_news.clear()
            self._readers += 1
            try:
                await self._has_news.wait()
            finally:
                self._readers -= 1
        self._is_busy = isinstance(self._events[0].event, Message)
        return self._events.popleft()

    def consumed(self, stream: Attachment) -> None:
        """Return the credit of one message."""
        self._renew(stream, consumed=1)

    def _renew(self, stream: Attachment, *, received: int = 0, consumed: int = 0) -> None:
        if credit := self._credits.get(stream):
            credit.left -= received
            credit.owed += consumed
            if credit.owed >= max(1, credit.left):
                self._repay(stream)
            elif credit.owed and not credit.has_timer:
                credit.has_timer = True
                asyncio.get_running_loop().call_later(_CREDIT_DELAY, self._repay, stream, True)

    def _repay(self, stream: Attachment, is_timer: bool = False) -> None:
        if credit := self._credits.get(stream):
            if credit.owed:
                stream.tell(credit=credit.owed)
            credit.left, credit.owed = credit.left + credit.owed, 0
            credit.has_timer &= not is_timer

    async def drain(self) -> None:
        """Stop taking messages. Afterwards, the queue has all remaining ones."""
        self._is_leaving = True
        if self._stream:
            self._stream.must_leave.set()
        if self._runner:
            await self._has_all.wait()
        else:
            self._end()

    def begin_loop(self) -> None:
        with suppress(RuntimeError):  # A web framework may call `aiter` in a thread.
            if (task := asyncio.current_task()) and task not in self._loops and not self._is_ended:
                self._loops.add(task)
                task.add_done_callback(self._on_loop_end)

    def before_drain(self) -> None:
        """Call this in the task that drains."""
        self._is_drained_by_loop |= asyncio.current_task() in self._loops

    def before_close(self) -> None:
        """Call this in the task that closes. A loop in that task can't continue meanwhile."""
        if self._is_drained_by_loop and set(self._loops) == {asyncio.current_task()}:
            error = sys.exc_info()[1]
            self._is_closed_by_loop = True
            self._end_loop(not error or (isinstance(error, SystemExit) and not error.code))

    def _on_loop_end(self, task: asyncio.Task[Any]) -> None:
        self._loops.discard(task)
        if self._is_drained_by_loop and self._is_busy and not self._loops:
            # asyncio does not log an exception that was read.
            if error := None if task.cancelled() else task.exception():
                log.warning("group %s: the loop has failed", self.group, exc_info=error)
            self._end_loop(not error and not task.cancelled())

    def _end_loop(self, is_orderly: bool) -> None:
        """A loop that ends in order after its own `drain` has handled its current message."""
        self._has_failed |= not is_orderly
        if not self._has_failed:
            self._is_busy = False
            if self._has_all.is_set() and not self._events:
                self._is_handled.set()

    async def close_unused(self) -> None:
        """Close a member that the application does not refer to."""
        if self._is_drained_by_loop and self._loops:
            self._end_loop(is_orderly=True)
        await self.close()

    async def finish(self) -> None:
        """Leave the group after `drain`, without a gap."""
        self._is_handled.set()
        if self._runner:
            await asyncio.wait([self._runner])

    async def close(self, *, is_handled: bool = True) -> None:
        """Leave in order if a loop waits, or has read all after `drain`. Else abandon messages."""
        if self._readers and is_handled:
            return await self._leave_after_loop(self._session.settings.timeout)
        if self._runner and not (self._is_leaving and is_handled):
            self._runner.cancel()
        await self._leave_after_loop(0)
        if unread := sum(isinstance(event, Message) for event, *_ in self._events):
            step = "call drain() and read the loop to its end"
            log.warning("group %s loses %d unread messages; %s", self.group, unread, step)
        self._events.clear()

    async def close_with_client(self) -> None:
        """After `drain`, the loop keeps its messages."""
        if self._is_leaving:
            seconds = 0 if self._is_closed_by_loop else self._session.settings.timeout
            await self._leave_after_loop(seconds)
        else:
            await self.close()

    async def _leave_after_loop(self, seconds: float) -> None:
        """Send no bye if the loop has messages left, and takes none within this time."""
        await self.drain()
        while self._runner and not self._runner.done() and (self._events or self._is_busy):
            before = len(self._events)
            await asyncio.wait([self._runner], timeout=seconds)
            if len(self._events) == before and not self._is_handled.is_set():
                if seconds:
                    log.warning("group %s: the loop has not ended after drain()", self.group)
                self._runner.cancel()
                break
        await self.finish()

    def _end(self) -> None:
        self._is_ended = True
        self._session.members.discard(self)
        for task in self._loops:
            task.remove_done_callback(self._on_loop_end)
        self._has_all.set()
        self._has_news.set()
        self._has_joined.set()

    async def _run(self) -> None:
        try:
            self._stream = await self._join(None)
            self._has_joined.set()
            while old := self._stream:
                if not self._is_leaving:
                    await old.must_leave.wait()
                new = await self._join(old)
                self._stream = new or old
                self._credits.pop(old, None)
                is_broken, seconds = old.ended.is_set(), self._session.settings.timeout
                if not new and await self._stop_taking(old, seconds):
                    self._has_all.set()
                    self._has_news.set()
                    await self._is_handled.wait()
                    await old.leave(keep_session=False, seconds=seconds)
                    return
                if not await old.leave(keep_session=False, seconds=seconds) or is_broken:
                    self._put(Gap((*self.names.topics, *self.names.patterns), "reconnected"), old)
                if not new:
                    return
        except WaxwingError as error:
            self._error = error
        finally:
            if self._stream:
                await self._stream.close()

    async def _stop_taking(self, stream: Attachment, seconds: float) -> bool:
        """Return whether the last message has arrived."""
        try:
            accepted(await wait_for(stream.ask(stop_taking=pb.StopTaking()), seconds))
        except (WaxwingError, Interrupted, asyncio.TimeoutError):
            return False
        return True

    async def _join(self, old: Attachment | None) -> Attachment | None:
        """Return a new stream, or None if the member leaves. Only the first join has a limit."""
        end = time.monotonic() + self._session.settings.timeout
        for tries in itertools.count():
            if self._is_leaving:
                break
            try:
                return await self._try_join(old)
            except WaxwingError as error:
                if old and old.is_rebalanced and old.endpoints:
                    old.endpoints = []  # The target's refusal must not end a working member.
                    continue
                is_temporary = isinstance(error, NoNodeError) or error.code in _TEMPORARY_CODES
                if not is_temporary or (not old and time.monotonic() >= end):
                    raise
                if tries == _WARN_AT_TRY:
                    log.warning("can't join group %s, still trying: %s", self.group, error)
            await back_off(tries)
        return None

    async def _try_join(self, old: Attachment | None) -> Attachment:
        stream = await open_stream(self._session, old, self._receive)
        seconds = self._session.settings.timeout
        try:
            joined = stream.ask(join_group=self.group, prefetch=self.window)
            accepted(await wait_for(joined, seconds))
            self._credits[stream] = _Credit(self.window)
            stream.tell(credit=self.window)
            accepted(await wait_for(stream.ask(subscribe=self.names), seconds))
        except BaseException as error:
            await stream.close()
            if isinstance(error, Interrupted | asyncio.TimeoutError):
                raise NoNodeError(f"{stream.address} has not answered", code="no_node") from None
            raise
        return stream

    def _receive(self, stream: Attachment, event: pb.Event) -> None:
        messages = to_messages(event.batch)
        for message in messages:
            self._put(message, stream)
        self._renew(stream, received=len(messages))
        if event.HasField("gap"):
            gap = event.gap
            reason = pb.Gap.Reason.Name(gap.reason).lower()
            missing = gap.missing if gap.HasField("missing") else None
            self._put(Gap(tuple(gap.topics), reason, missing), stream)

    def _put(self, event: Message | Gap, stream: Attachment) -> None:
        self._events.append(Delivery(event, stream, time.monotonic()))
        self._has_news.set()
