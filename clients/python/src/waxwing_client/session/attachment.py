"""One stream of a session: requests to a node, and events back."""

from __future__ import annotations

import asyncio
import math
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

from google.protobuf.message import DecodeError
from grpc import RpcError, aio

from .. import _proto as pb
from ..errors import NoNodeError, WaxwingError
from .channel import is_ready, refused, status_error
from .frame import DEFAULT_MAX, encode_frame, reported_max, too_large
from .liveness import CHECK, FRAGMENTS_HEADER, Liveness
from .pool import SharedChannel
from .resource import finish
from .settings import Settings
from .timeout import wait_for

_HANDSHAKE_SECONDS = 5
#: How long gRPC may take to report the end of a call.
_STATUS_MAX = 0.5
#: How long the end of a stream may take while bytes arrive. A silent connection fails sooner.
FLUSH_MAX = 60.0
#: One request with a reply follows this many that request none, or the first after this time.
_CONFIRM_EVERY, _CONFIRM_SECONDS = 256, 0.5
#: Minimum seconds between two searches for requests that are past their deadline.
_EXPIRY_STEP = 0.05
#: Stands in the queue for the id of a message that requests no reply.
_ONE_WAY = -1
#: Bytes of requests that share a frame.
FRAME_MAX = 256 << 10
#: Bytes of queued requests. Above this, publishes wait.
_QUEUE_MAX = 1 << 20
#: Bytes of events that are held back while the client moves.
_HELD_MAX = 32 << 20

#: Requests an empty frame, because a proxy may pass the headers of a response only with data.
_EARLY_FRAME = "x-waxwing-early-frame", "1"
#: Seconds without a response until the client sends an empty frame.
_FLUSH_PROXY = 0.5
_PING = pb.WatchRequest(topic="_waxwing_ping")

Action = Callable[[], None]
#: Receives a reply at once. The returned action runs after all earlier events.
Handler = Callable[[pb.Reply], Action | None]


class Interrupted(Exception):
    """The connection ended before the answer. With `was_sent`, the node may have the request."""

    def __init__(self, was_sent: bool) -> None:
        super().__init__("the connection ended")
        self.was_sent = was_sent


@dataclass(slots=True)
class _Pending:
    """A request without an answer."""

    answer: asyncio.Future[pb.Reply]
    handler: Handler | None
    is_publish: bool
    #: The number of earlier messages that request no reply.
    one_way: int
    #: By `time.monotonic`.
    deadline: float
    was_sent: bool = False
    is_restoring: bool = False


class Attachment:
    """A stream to one node.

    Callers receive their replies at once. All other events wait until `deliver`, and then go to
    `receive`.
    """

    def __init__(
        self,
        channel: SharedChannel,
        settings: Settings,
        receive: Callable[[pb.Event], None],
        on_end: Callable[[Attachment], None],
        on_refusal: Callable[[WaxwingError], None],
    ) -> None:
        self.address = channel.address
        #: The name of the node, after `hello`.
        self.node = ""
        #: The session's namespace. Empty until the headers of the response report it.
        self.namespace = ""
        self.ended = asyncio.Event()
        #: The client needs another attachment after `go_away`, a GOAWAY or the stream's end.
        self.must_leave = asyncio.Event()
        #: Too many events are held back.
        self.is_full = asyncio.Event()
        #: The addresses of the last `go_away`.
        self.endpoints: list[str] = []
        #: These name only the target of `waxwing rebalance`, and this node continues to serve.
        self.is_rebalanced = False
        #: Why the stream ended. None: the node has sent all that it had.
        self.failure: WaxwingError | None = None
        #: While an older attachment still receives: the names whose messages may be missing if that
        #: one breaks, with the reasons. None: there is no older one.
        self.uncertain: dict[str, str] | None = None
        self._settings, self._receive, self._on_end = settings, receive, on_end
        self._on_refusal = on_refusal
        self._channel = channel
        channel.streams.add(self)
        self._frame_max = DEFAULT_MAX
        self._loop = asyncio.get_running_loop()
        #: None if a node has started its response, and otherwise why none has.
        self.reached: asyncio.Future[WaxwingError | None] = self._loop.create_future()
        self._call: Any = None
        self._welcome: asyncio.Future[pb.Welcome] = self._loop.create_future()
        self._tasks: list[asyncio.Task[Any]] = []
        self._ids = 0
        #: Messages that request no reply, and how many of them the node certainly has.
        self._one_way = self._confirmed = 0
        self._confirm_timer: asyncio.TimerHandle | None = None
        #: The node ignores messages, because another node has the session.
        self._is_ignored = False
        #: The stream has ended, and each message is confirmed, handed over or given up.
        self._is_settled = asyncio.Event()
        #: The held snapshots of a successor would undo the presence events of this stream.
        self._has_successor = False
        self._liveness, self._has_fragments = Liveness(), False
        self._must_ping = False
        self._check_timer: asyncio.TimerHandle | None = None
        self._pending: dict[int, _Pending] = {}
        #: One timer serves all deadlines. It ends at `_next_expiry`.
        self._expiry_timer: asyncio.TimerHandle | None = None
        self._next_expiry = math.inf
        self._queue: deque[tuple[int, bytes]] = deque()
        self._queued = 0
        self._has_requests, self._has_space = asyncio.Event(), asyncio.Event()
        self._has_space.set()
        self._is_last = False
        self._held: list[Action] | None = []
        self._held_bytes = 0
        self._delivers = asyncio.Event()

    def connect(self) -> None:
        """Open the stream, and set `reached`. A running node starts its response before a hello."""
        assert self._channel.grpc, "the attachment is not closed"
        metadata = (*self._settings.metadata, (FRAGMENTS_HEADER, "1"), _EARLY_FRAME)
        self._call = self._channel.grpc.stream_stream("/waxwing.v1.Session/Open")(metadata=metadata)
        self._tasks = [asyncio.create_task(self._read(self._call))]

    def late_step(self) -> WaxwingError:
        """Return the error of a try that has not reached a node in time."""
        if is_ready(self._channel.grpc):
            text = "the connection is open, but no node has answered in time"
            return NoNodeError(text, code="no_node")
        return NoNodeError("no connection in time", code="no_node")

    async def hello(self, hello: pb.Hello) -> pb.Welcome:
        """Raise WaxwingError if the node refuses the session."""
        refusal = self.ask(hello=hello)
        if not self.ended.is_set():
            self._tasks.append(asyncio.create_task(self._write(self._call)))
        for _ in range(_HANDSHAKE_SECONDS):  # A blocked event loop then counts as one second.
            answers = self._welcome, refusal
            done, _ = await asyncio.wait(answers, timeout=1, return_when=asyncio.FIRST_COMPLETED)
            if done:
                break
        if self._welcome.done():
            welcome = self._welcome.result()
            self.node = welcome.node
            return welcome
        if refusal.done() and not refusal.exception():
            raise refused(refusal.result().error)
        if self.ended.is_set() and self.failure:
            raise self.failure
        raise NoNodeError("no welcome in time", code="no_node")

    def ask(
        self, handler: Handler | None = None, deadline: float = math.inf, **kind: Any
    ) -> asyncio.Future[pb.Reply]:
        """Send a request.

        The future raises `Interrupted` if the stream ends before the answer, and
        `asyncio.TimeoutError` after `deadline`, a value of `time.monotonic`.
        """
        self._ids += 1
        answer: asyncio.Future[pb.Reply] = asyncio.Future(loop=self._loop)
        pending = _Pending(answer, handler, "publish" in kind, self._one_way, deadline)
        if self.ended.is_set():
            _interrupt(pending)
            return answer
        self._pending[self._ids] = pending
        if deadline < self._next_expiry:
            self._set_expiry(deadline)
        if "call" in kind:  # Its reply may never come.
            id = self._ids
            answer.add_done_callback(lambda _: self._pending.pop(id, None))
        if error := self._enqueue(self._ids, encode_frame(self._ids, kind)):
            self._pending[self._ids].one_way = 0  # This reply confirms nothing.
            # Like a node's refusal, this reaches the handler after the caller has continued.
            self._loop.call_soon(self._on_reply, pb.Reply(id=self._ids, error=error))
        return answer

    def _set_expiry(self, at: float) -> None:
        if self._expiry_timer:
            self._expiry_timer.cancel()
        self._expiry_timer, self._next_expiry = None, at
        if at < math.inf:
            self._expiry_timer = self._loop.call_later(at - time.monotonic(), self._expire)

    def _expire(self) -> None:
        """Fail the requests that are past their deadline. Late replies still reach handlers."""
        now, earliest = time.monotonic(), math.inf
        for pending in self._pending.values():
            if pending.deadline <= now:
                _fail(pending, asyncio.TimeoutError())
            else:
                earliest = min(earliest, pending.deadline)
        self._set_expiry(max(earliest, now + _EXPIRY_STEP))

    def restore(self, handler: Handler | None = None, **kind: Any) -> None:
        """Send a request that restores the session."""
        if not self.ask(handler, **kind).done():
            self._pending[self._ids].is_restoring = True

    def tell(self, **kind: Any) -> None:
        """Send a request that needs no answer. Raise WaxwingError if it is too large."""
        is_message = "publish" in kind or "respond" in kind
        if error := self._enqueue(_ONE_WAY if is_message else 0, encode_frame(0, kind)):
            raise refused(error)

    def ping(self) -> asyncio.Future[pb.Reply]:
        """Send a request without an effect. Its answer shows that the node has the earlier ones."""
        self._stop_confirm_timer()
        return self.ask(unwatch=_PING)

    async def confirm(self) -> None:
        """Wait until each earlier message is confirmed, handed over or given up."""
        earlier = self._one_way
        if self.unconfirmed and not self._is_last:
            await asyncio.wait([self.ping()])
        if self._confirmed < min(earlier, self._one_way):
            await self._is_settled.wait()

    def give_up(self, *, keep_unsent: bool) -> int:
        """After the end, forget the unconfirmed messages, and return their number."""
        if not keep_unsent:
            self._queue.clear()
        count = self.unconfirmed - len(self._unsent())
        self._forget(count)
        return count

    def _unsent(self) -> list[bytes]:
        return [data for id, data in self._queue if id == _ONE_WAY]

    def _forget(self, messages: int) -> None:
        self._one_way -= messages
        if self.ended.is_set() and not self.unconfirmed:
            self._is_settled.set()

    def _count_message(self) -> None:
        self._one_way += 1
        if self._one_way % _CONFIRM_EVERY == 0:
            self.ping()
        elif not self._confirm_timer:
            self._confirm_timer = self._loop.call_later(_CONFIRM_SECONDS, self.ping)

    def _stop_confirm_timer(self) -> None:
        if self._confirm_timer:
            self._confirm_timer.cancel()
            self._confirm_timer = None

    @property
    def unconfirmed(self) -> int:
        """At most this many messages that request no reply have not reached the node."""
        return self._one_way - self._confirmed

    @property
    def is_sending(self) -> bool:
        """Whether messages may be on their way to the node."""
        return self.unconfirmed > 0 or any(it.is_publish for it in self._pending.values())

    @property
    def has_space(self) -> bool:
        """After a thaw, publishes wait for a ping. They keep their order on the next stream."""
        if self._liveness.take_thaw() and not self.ended.is_set():
            self._must_ping = True
            self._has_space.clear()
            self._has_requests.set()
        return self._has_space.is_set()

    async def wait_for_space(self, seconds: float) -> None:
        """Wait until the queue has space for a publish, or the stream has ended."""
        if not self._has_space.is_set():
            await wait_for(self._has_space.wait(), seconds)

    async def answered(self) -> None:
        """Wait until the node has answered all requests."""
        while answers := [it.answer for it in self._pending.values() if not it.answer.done()]:
            await asyncio.wait(answers)

    async def restored(self) -> None:
        """Wait until the node has answered the requests that restore the session."""
        while answers := [it.answer for it in self._pending.values() if it.is_restoring]:
            await asyncio.wait(answers)

    def hand_over(self, successor: Attachment) -> None:
        """Let the callers repeat their requests on another attachment. Publishes never repeat."""
        self._has_successor = True
        for id, pending in list(self._pending.items()):
            if not pending.is_publish or not pending.was_sent:
                del self._pending[id]
                _interrupt(pending)
        # Publishes without an answer have no caller that could repeat them.
        unsent = self._unsent()
        self._queue.clear()
        self._queued = 0
        self._has_space.set()
        self._forget(len(unsent))
        successor._is_settled.clear()  # It may have ended already.
        for data in unsent:
            if error := successor._enqueue(_ONE_WAY, data):
                successor._on_reply(pb.Reply(error=error))

    def deliver(self) -> None:
        """Pass on the events that were held back, and from here on all others as they arrive."""
        held, self._held = self._held, None
        self._delivers.set()
        for action in held or ():
            action()

    async def leave(self, keep_session: bool, seconds: float) -> bool:
        """End the stream. Return whether the node has sent all that it had.

        This takes longer than `seconds` only while messages are on their way to the node.
        """
        if self.is_sending:
            seconds = max(seconds, FLUSH_MAX)
        self.tell(bye=pb.Bye(keep_session=keep_session))
        self._is_last = True
        self._stop_confirm_timer()
        try:
            await wait_for(self.ended.wait(), seconds)
        except asyncio.TimeoutError:
            return False
        finally:
            await self.close()
        return self.failure is None

    async def close(self) -> None:
        await finish(self._close())

    async def _close(self) -> None:
        if self.reached.done() and not self.node:  # The try was late, or has no welcome.
            self._channel.is_retired = True
        if self._tasks:
            # A cancelled read or write would end after its event loop, and gRPC would log that.
            self._call.cancel()
            self._finish()
            await asyncio.wait(self._tasks, timeout=_STATUS_MAX)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self._channel.release(self)
        # Without objects of gRPC, the process can fork.
        self._call, self._tasks = None, []
        self._finish()

    def _enqueue(self, id: int, data: bytes) -> pb.Error | None:
        """Queue a request, or return why the node can't read it."""
        if len(data) > self._frame_max:
            return too_large(data, self._frame_max)
        if not self._queue:
            self._has_requests.set()
        self._queue.append((id, data))
        self._queued += len(data)
        if self._queued > _QUEUE_MAX:
            self._has_space.clear()
        if id == _ONE_WAY:
            self._count_message()
        return None

    def _check_later(self, follows_proxy: bool) -> None:
        if not self.ended.is_set():
            self._check_timer = self._loop.call_later(CHECK, self._check, follows_proxy)

    @property
    def _is_read(self) -> bool:
        return not self.ended.is_set() and (self._held is None or self._held_bytes <= 2 * _HELD_MAX)

    def _is_node_silent(self) -> bool:
        """A ping can wait behind the channel's other streams, so their messages count too."""
        return self._liveness.is_silent and all(
            it._liveness.is_silent
            for it in self._channel.streams
            if it.node == self.node and it._is_read
        )

    def _check(self, follows_proxy: bool) -> None:
        self._liveness.check(is_read=self._is_read)
        # A proxy may remove the header for fragments. A large frame then looks like silence.
        if self._has_fragments and self._is_node_silent():
            self._set_failure(NoNodeError("the node is silent", code="no_node"))
            self._call.cancel()
            return self._finish()
        if follows_proxy and not is_ready(self._channel.grpc):  # This is how gRPC shows a GOAWAY.
            self.must_leave.set()
        if self._liveness.needs_ping and not self._is_last:
            self.ping()
        self._check_later(follows_proxy)

    async def _write(self, call: Any) -> None:
        """Send the queued requests. The reader learns why this fails."""
        try:
            while True:
                while (self._queue or self._must_ping) and not self.ended.is_set():
                    if (self._must_ping or self._liveness.take_thaw()) and self._welcome.done():
                        await self._ping_first(call)
                    else:
                        await call.write(self._next_frame())
                if self.ended.is_set():
                    return
                if self._is_last:
                    # Without this, haproxy reports an error when the node ends the stream.
                    await call.done_writing()
                    return
                self._has_requests.clear()
                await self._has_requests.wait()
        except (RpcError, asyncio.InvalidStateError):
            pass

    async def _ping_first(self, call: Any) -> None:
        """The queue waits for the answer, so another attachment can take it if the stream ends."""
        self._ids += 1
        self._must_ping = False
        self._has_space.clear()
        answer: asyncio.Future[pb.Reply] = self._loop.create_future()
        self._pending[self._ids] = _Pending(answer, None, False, 0, math.inf)
        await call.write(encode_frame(self._ids, {"unwatch": _PING}))
        await asyncio.wait([answer])
        if self._queued <= _QUEUE_MAX // 2 and not self._must_ping:
            self._has_space.set()

    @property
    def target(self) -> str | None:
        """The node that `waxwing rebalance` has named."""
        return self.endpoints[0] if self.is_rebalanced and self.endpoints else None

    def _next_frame(self) -> bytes:
        """Take requests from the queue. Encoded frames can be joined, because they are lists."""
        frame, size_max = bytearray(), min(FRAME_MAX, self._frame_max)
        while self._queue and (not frame or len(frame) + len(self._queue[0][1]) <= size_max):
            id, data = self._queue.popleft()
            frame += data
            if pending := self._pending.get(id):
                pending.was_sent = True
        self._queued -= len(frame)
        if self._queued <= _QUEUE_MAX // 2:
            self._has_space.set()
        return bytes(frame)

    async def _read(self, call: Any) -> None:
        self.failure = NoNodeError("the connection was closed", code="no_node")
        try:
            self._on_headers(await self._await_headers(call))
            while (message := await call.read()) is not aio.EOF:
                if not (data := self._liveness.receive(message)):
                    continue
                frame = pb.ServerFrame.FromString(data)
                if self._held is not None:
                    await self._hold(frame)
                for event in frame.events[:]:
                    self._on_event(event)
            self.failure = None
            if self._is_last and not self._unsent() and not self._is_ignored:
                self._confirmed = self._one_way
        except aio.AioRpcError as error:
            self._set_failure(status_error(error))
        except DecodeError:
            text = "the answer is invalid; check the proxy"
            self._set_failure(NoNodeError(text, code="no_node"))
        finally:
            self._finish()

    async def _await_headers(self, call: Any) -> aio.Metadata:
        """A proxy may pass a request only with data, so an empty frame follows a silence."""
        headers: asyncio.Task[aio.Metadata] = asyncio.create_task(call.initial_metadata())
        self._tasks.append(headers)
        await asyncio.wait([headers], timeout=_FLUSH_PROXY)
        if not headers.done():
            with suppress(RpcError, asyncio.InvalidStateError):  # The next read raises the cause.
                await call.write(b"")
        return await headers

    def _on_headers(self, headers: aio.Metadata) -> None:
        self._frame_max = reported_max(headers)
        self.namespace = next((str(it) for name, it in headers if name == "waxwing-namespace"), "")
        self._has_fragments = any(name == FRAGMENTS_HEADER for name, _ in headers)
        # A failed call has no headers. Its status follows, unless a proxy has removed them.
        if any(name.startswith("waxwing-") for name, _ in headers):
            self._set_reached(None)
        else:
            self._loop.call_later(_STATUS_MAX, self._set_reached, None)

    def _set_reached(self, error: WaxwingError | None) -> None:
        if not self.reached.done():
            self.reached.set_result(error)

    async def _hold(self, frame: pb.ServerFrame) -> None:
        """Count the bytes that are held back. Stop reading if they are too many."""
        self._held_bytes += frame.ByteSize()
        if self._held_bytes > _HELD_MAX:
            self.is_full.set()
        if self._held_bytes > 2 * _HELD_MAX:
            await self._delivers.wait()

    def _on_event(self, event: pb.Event) -> None:
        kind = event.WhichOneof("kind")
        if kind == "reply":
            self._on_reply(event.reply)
        elif kind == "welcome":
            self._pending.clear()  # It answers the hello, which is the first request.
            if not self._welcome.done():
                self._welcome.set_result(event.welcome)
                # A proxy that allows one call for each connection would cause endless moves.
                self._check_later(follows_proxy=is_ready(self._channel.grpc))
        elif kind == "go_away":
            self.endpoints = list(event.go_away.endpoints)
            self.is_rebalanced = event.go_away.reason == "rebalance"
            self._channel.is_retired = True
            self.must_leave.set()
        elif kind != "presence" or not self._has_successor:
            if self._held is None:
                self._receive(event)
            else:
                self._held.append(partial(self._receive, event))

    def _on_reply(self, reply: pb.Reply) -> None:
        pending = self._pending.pop(reply.id, None)
        if pending is None:
            if reply.id == 0 and reply.error.code == "superseded":
                self._is_ignored = True
            elif reply.id == 0 and reply.HasField("error"):
                self._on_refusal(refused(reply.error))
            return
        if not self._is_ignored:
            self._confirmed = max(self._confirmed, pending.one_way)
        if reply.HasField("error") and reply.error.code == "superseded":
            # The node has ignored the request, because another node has the session.
            pending.was_sent = False
            return _interrupt(pending)
        action = pending.handler(reply) if pending.handler else None
        if action:
            self._in_order(action)
        if not pending.answer.done():
            pending.answer.set_result(reply)

    def _in_order(self, action: Action) -> None:
        if self._held is None:
            action()
        else:
            self._held.append(action)

    def _set_failure(self, error: WaxwingError) -> None:
        self.failure, self._channel.is_retired = error, True

    def _finish(self) -> None:
        if self.ended.is_set():
            return
        self.ended.set()
        self._set_reached(self.failure or NoNodeError("the stream has ended", code="no_node"))
        self._stop_confirm_timer()
        self._set_expiry(math.inf)
        self.must_leave.set()
        self._has_space.set()
        self._has_requests.set()
        if self._check_timer:
            self._check_timer.cancel()
        pending, self._pending = self._pending, {}
        for request in pending.values():
            _interrupt(request)
        self._on_end(self)


def _interrupt(pending: _Pending) -> None:
    _fail(pending, Interrupted(pending.was_sent))


def _fail(pending: _Pending, error: Exception) -> None:
    if not pending.answer.done():
        pending.answer.set_exception(error)
        pending.answer.exception()  # asyncio logs errors that no caller has read.
