"""Keeps a client connected: it resumes its session on another node when a connection breaks, and
moves without a loss when a node drains or rebalances.

While the client moves, two attachments exist. The old one continues to receive, and the events of
the new one are held back until the old one has ended. So messages stay in order.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import random
import time
from collections.abc import Callable, Coroutine, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from .. import _proto as pb
from .._once import ONCE_SECONDS, TEMPORARY_CODES
from .._tenant import refuse_other_tenant, tenant_of
from ..errors import NoNodeError, WaxwingError
from ..events import ConnectionEvent
from .attachment import FLUSH_MAX, Attachment, Handler, Interrupted
from .channel import refused
from .diagnosis import explain
from .fork import is_forked, refuse_if_forked
from .losses import Flushes, Losses
from .pool import Pool, SharedChannel
from .presences import Presences
from .resource import AsyncResource, call_back, spawn
from .round import LATE_HELLO, Round
from .settings import Settings, shuffled
from .timeout import wait_for
from .topics import Topics

if TYPE_CHECKING:
    from .member import Member

T = TypeVar("T")
log = logging.getLogger("waxwing_client")

CLIENT = "waxwing-python/0.8.0"
#: How long the client waits for the old node's answers before it uses the new node, and how long
#: if messages are on their way. The old node reads them for the 30 s of a drain's default grace.
FENCE_MAX, SENDING_FENCE_MAX = 1.5, 30.0
#: The old node sends for 10 s after the new one has welcomed the client.
OVERLAP_MAX = 9.0
BYE_MAX = 2.0
#: After how many seconds without a connection the client logs a warning.
WARN_AFTER = 5.0


class Session:
    """The client's identity. All its requests go to one node at a time."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.topics = Topics(self)
        self.presences = Presences(self)
        self.losses = Losses(settings.on_unconfirmed, settings.namespace)
        self._flushes = Flushes()
        self._pool = Pool()
        #: These have streams of their own, and end with the client.
        self.services: set[AsyncResource] = set()
        self.members: set[Member] = set()
        #: The gRPC addresses of the ready nodes.
        self.endpoints: list[str] = []
        self._token, self._epoch = b"", 0
        #: The only tenant that may use the client. Empty: any may, or no node has reported it.
        self._tenant = ""
        self._current: Attachment | None = None
        #: The attachment that represents the session. While the client moves, it is the new one.
        self._newest: Attachment | None = None
        self._sender: Attachment | None = None
        #: The last sender, until its stream ends. It also exists while a move pauses requests.
        self._connection: Attachment | None = None
        self._has_sender = asyncio.Event()
        self._handshake = asyncio.Lock()
        self._runner: asyncio.Task[None] | None = None
        #: The event loop of the runner.
        self.loop: asyncio.AbstractEventLoop | None = None
        self._is_closed = False
        self._failures: dict[str, WaxwingError] = {}
        self._warning: asyncio.TimerHandle | None = None
        self._report: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Connect to the first node that accepts the client."""
        refuse_if_forked()
        self._failures = {}
        if not (first := await self._dial(dict.fromkeys(self.settings.addresses), None)):
            raise await explain(self._failures, self.settings)
        self._current = first
        first.deliver()
        self._runner = asyncio.create_task(self._run(first))
        self.loop = self._runner.get_loop()

    async def close(self) -> None:
        """End the session. The node then ends its presences and subscriptions."""
        if self._is_closed:
            return
        self._is_closed = True
        async with self._handshake:  # Only the newest attachment can end the session.
            if self._runner:
                self._runner.cancel()
        if self._runner:
            await asyncio.gather(self._runner, return_exceptions=True)
        if self._newest and not self._newest.ended.is_set():
            await self._newest.leave(keep_session=False, seconds=BYE_MAX)
        if self._newest:
            self._on_end(self._newest)  # It may have kept messages for a successor.
        if self._current and self._current is not self._newest:
            await self._current.close()
        if self._warning:
            self._warning.cancel()
        if self._report:
            self._report.cancel()
        self._has_sender.set()  # Waiting calls then notice the end.
        self.topics.close()

    @property
    def node(self) -> str:
        """The node that gets the requests. Empty: none at present."""
        return self._sender.node if self._sender else ""

    @property
    def is_connected(self) -> bool:
        return self._connection is not None and not self._is_closed

    def new_hello(self, **fields: Any) -> pb.Hello:
        """Return a hello with the fields that all streams of the client share."""
        return pb.Hello(client=CLIENT, name=self.settings.name, can_move=True, **fields)

    def check_caller(self) -> None:
        """Refuse a call from a forked process, or from another event loop."""
        refuse_if_forked()
        if self.loop and self.loop is not asyncio.get_running_loop():
            raise WaxwingError(
                "the client was connected in another event loop",
                code="other_loop",
                hint="use waxwing_client.http.Http in synchronous code and short loops, "
                "or call connect() in each lasting loop",
            )

    def check_tenant(self) -> None:
        """Refuse a call of the application that would use another namespace than its tenant's.

        Background work must not call this, because it keeps the tenant that opened the client.
        """
        if self._tenant:
            refuse_other_tenant(self._tenant)
        if self._runner or not self.settings.checks_tenant:
            return
        # Some calls need no session, but only a session reveals the namespace.
        if tenant_of(None) not in (None, "default"):
            self.check_open()

    def hand_over(self, call: Callable[[], Coroutine[Any, Any, T]]) -> asyncio.Future[T] | None:
        """Start a call in the client's event loop, if that runs in another thread."""
        loop = self.loop
        if not loop or loop is asyncio.get_running_loop() or not loop.is_running() or is_forked():
            return None
        return asyncio.wrap_future(asyncio.run_coroutine_threadsafe(call(), loop))

    def check_open(self) -> None:
        self.check_caller()
        if not self._runner:
            text = "the client is not connected: use `async with connect(...)` or `await`"
            raise WaxwingError(text, code="closed")
        if self._is_closed:
            raise WaxwingError("the client is closed", code="closed")

    def can_close(self) -> bool:
        """False if the streams belong to the parent process, or have ended with their loop."""
        if is_forked() or (self._runner and self._runner.get_loop().is_closed()):
            return False
        self.check_caller()
        return True

    def close_later(self, close: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Close something for the garbage collector, which runs at any time and in any thread."""
        if self._runner and not self._runner.done() and not is_forked():
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._runner.get_loop().call_soon_threadsafe(lambda: spawn(close()))

    def addresses_after(self, old: Attachment | None) -> list[str]:
        """All addresses for another stream. Those of the `go_away` of `old` come first.

        The node of `old` comes last, but second in a rebalance. Among the others, the session's
        node comes first. Reported addresses are shuffled, so that clients spread.
        """
        last, offered = (old.address, old.endpoints) if old else ("", [])
        own = [self._sender.address] if self._sender else []
        reported = shuffled({*self.endpoints, *offered})
        known = dict.fromkeys([*own, *reported, *self.settings.addresses])
        if old and old.is_rebalanced and not old.ended.is_set():
            return sorted(known, key=lambda address: (address not in offered, address != last))
        return sorted(known, key=lambda address: (address == last, address not in offered))

    def channel_to(self, address: str, is_repeat: bool, old: Attachment | None) -> SharedChannel:
        """Return the channel for a successor of `old`. A repeated try gets a new one.

        Streams share only an address that exactly one node advertises. Another address may be a
        proxy, which can lead each stream to another node.
        """
        nodes = self.endpoints.count(address) or (old.endpoints.count(address) if old else 0)
        return self._pool.get(address, self.settings.tls, may_share=nodes == 1 and not is_repeat)

    async def ask(
        self,
        handler: Handler | None = None,
        is_current: Callable[[], bool] = lambda: True,
        **kind: Any,
    ) -> pb.Reply:
        """Return the reply to a request. After an interruption, another node gets the request.

        The reply is empty if a later request has replaced this one before it was sent.
        """
        end = time.monotonic() + self.settings.timeout
        while True:
            sender = await self._ready(end)
            if not is_current():
                return pb.Reply()
            try:
                reply = await sender.ask(handler, end, **kind)
            except Interrupted:
                await asyncio.sleep(0.02)
            except asyncio.TimeoutError:
                raise self._timed_out() from None
            else:
                if reply.HasField("error"):
                    raise refused(reply.error)
                return reply

    async def publish(self, request: pb.PublishRequest) -> pb.PublishResponse | None:
        """Publish a message, and return its confirmation. It is sent twice only with a key."""
        # Before Python 3.12, each `get_running_loop` is a system call.
        if self.loop is not asyncio.get_running_loop() or is_forked():
            if elsewhere := self.hand_over(partial(self.publish, request)):
                return await elsewhere
            self.check_open()
        number, failure = self._flushes.begin_publish(), None
        try:
            if request.once:
                return await self._publish_once(request)
            return await self._publish(request, time.monotonic() + self.settings.timeout)
        except WaxwingError as error:
            failure = error
            raise
        finally:
            self._flushes.end_publish(number, failure)

    async def flush(self) -> None:
        if elsewhere := self.hand_over(self.flush):
            return await elsewhere
        self.check_open()
        await asyncio.sleep(0)  # A task that was created to publish begins first.
        try:
            await self._flushes.flush(self._confirm, self.settings.timeout)
        except asyncio.TimeoutError:
            raise self._timed_out() from None

    async def _confirm(self) -> None:
        """Follow the messages to the attachments that take them over."""
        newest = None
        while newest is not self._newest:
            newest = self._newest
            for attachment in filter(None, dict.fromkeys((self._current, newest))):
                await attachment.confirm()

    async def _publish_once(self, request: pb.PublishRequest) -> pb.PublishResponse | None:
        if request.confirm == pb.CONFIRM_NONE:
            request.confirm = pb.CONFIRM_NODE
        end = time.monotonic() + min(self.settings.timeout, ONCE_SECONDS)
        unknown = None
        while True:
            try:
                return await self._publish(request, end)
            except WaxwingError as error:
                if error.code == "outcome_unknown":
                    unknown = error
                pause = random.uniform(0.05, 0.1)
                is_temporary = error is unknown or error.code in TEMPORARY_CODES
                if not is_temporary or time.monotonic() + pause >= end:
                    raise unknown or error from None
            await asyncio.sleep(pause)

    async def _publish(self, request: pb.PublishRequest, end: float) -> pb.PublishResponse | None:
        unknown = "the message may or may not have been published"
        while True:
            sender = self._sender
            if not sender or self._is_closed:
                sender = await self._ready(end)
            if not sender.has_space:
                try:
                    await sender.wait_for_space(end - time.monotonic())
                except asyncio.TimeoutError:
                    raise self._timed_out() from None
                if sender is not self._sender:
                    continue
            if request.confirm == pb.CONFIRM_NONE:
                sender.tell(publish=request)
                return None
            try:
                reply = await sender.ask(None, end, publish=request)
            except Interrupted as interrupted:
                if interrupted.was_sent:
                    text = f"the connection broke: {unknown}"
                    raise NoNodeError(text, code="outcome_unknown") from None
                await asyncio.sleep(0.02)
            except asyncio.TimeoutError:
                text = f"no answer within {self.settings.timeout:g} s: {unknown}"
                raise NoNodeError(text, code="outcome_unknown") from None
            else:
                if reply.HasField("error"):
                    raise refused(reply.error)
                return reply.publish

    def tell(self, **kind: Any) -> None:
        """Send a request that needs no answer, if the client is connected."""
        if self._sender and not is_forked():
            self._sender.ask(**kind)

    async def _ready(self, end: float) -> Attachment:
        """Wait for the attachment that accepts requests."""
        self.check_open()
        while self._sender is None:
            if self._is_closed:
                raise WaxwingError("the client is closed", code="closed")
            try:
                await wait_for(self._has_sender.wait(), end - time.monotonic())
            except asyncio.TimeoutError:
                raise self._timed_out() from None
        return self._sender

    def _timed_out(self) -> WaxwingError:
        reasons = "".join(f"\n  {address}: {error}" for address, error in self._failures.items())
        text = f"no answer within {self.settings.timeout:g} s"
        return NoNodeError(
            text + (reasons and f"; the last tries failed:{reasons}"), code="timeout"
        )

    def _set_sender(self, attachment: Attachment | None) -> None:
        """Choose the attachment for all requests. Without one for some time, log a warning."""
        self._sender = attachment if attachment and not attachment.ended.is_set() else None
        if not self._sender:
            self._has_sender.clear()
            if self._runner and not self._is_closed and not self._warning:
                loop = asyncio.get_running_loop()
                self._warning = loop.call_later(WARN_AFTER, self._start_report)
            return
        self._has_sender.set()
        if self._warning:
            self._warning.cancel()
            self._warning = None
        if self._report:
            if self._report.done():
                log.warning("connected again")
            self._report.cancel()
            self._report = None
        previous, self._connection = self._connection, self._sender
        if previous is not self._sender:
            self._notify(ConnectionEvent("moved" if previous else "reconnected", self._sender.node))

    def _notify(self, event: ConnectionEvent) -> None:
        if self._runner and not self._is_closed:
            call_back("on_connection", self.settings.on_connection, event, self.settings.namespace)

    def _start_report(self) -> None:
        self._report = asyncio.create_task(self._warn())

    async def _warn(self) -> None:
        """Log why there is no connection, and the next step."""
        reason = await explain(dict(self._failures), self.settings)
        log.warning("no connection for %g s, still trying: %s", WARN_AFTER, reason)

    def _on_end(self, attachment: Attachment) -> None:
        if self._sender is attachment:
            self._set_sender(None)
        if self._connection is attachment:
            self._connection = None
            ended = NoNodeError("the node has closed the connection", code="no_node")
            cause = attachment.failure or ended
            self._notify(ConnectionEvent("disconnected", attachment.node, cause))
        has_successor = attachment is self._newest and not self._is_closed
        if count := attachment.give_up(keep_unsent=has_successor):
            self._flushes.fail(self.losses.unconfirmed(count, self._is_closed))

    def on_stream_end(self, stream: Attachment) -> None:
        """Report the unconfirmed responses of a stream beside the session."""
        if count := stream.give_up(keep_unsent=False):
            self.losses.unconfirmed(count, self._is_closed)

    def _on_refusal(self, error: WaxwingError) -> None:
        self.losses.refused(error)
        self._flushes.fail(error)

    async def _run(self, current: Attachment) -> None:
        """Replace the attachment whenever it breaks, or its node sends `go_away`."""
        while True:
            await current.must_leave.wait()
            if not current.is_rebalanced:
                self.endpoints = current.endpoints or self.endpoints
            self._failures = {current.address: current.failure} if current.failure else {}
            current = await self._replace(current)
            self._current = current
            current.deliver()

    async def _replace(self, old: Attachment) -> Attachment:
        """Try all known addresses until one accepts the session."""
        pause = 0.1
        while True:
            try:
                new = await self._dial(self.addresses_after(old), old)
            except Exception:
                log.exception("can't connect")
            else:
                if new and await self._take_over(old, new):
                    return new
            # Behind a load balancer, the client may reach a draining node again at first.
            await asyncio.sleep(random.uniform(0.5, 1) * min(pause, 5 if old.ended.is_set() else 1))
            pause *= 2

    async def _dial(self, addresses: Iterable[str], old: Attachment | None) -> Attachment | None:
        new_stream = partial(self._new_attachment, old=old)
        target = old.target if old else None
        tries = Round(addresses, self.settings.timeout, new_stream, self._failures, target)
        new = await tries.run(partial(self._greet, old=old))
        if old and not new:
            self._set_sender(old)
        return new

    def _new_attachment(self, address: str, is_repeat: bool, old: Attachment | None) -> Attachment:
        channel = self.channel_to(address, is_repeat, old)
        return Attachment(channel, self.settings, self._receive, self._on_end, self._on_refusal)

    async def _greet(self, new: Attachment, old: Attachment | None) -> None:
        """Open or resume the session, and restore what the client has. `old` may still receive."""
        try:
            if old and self._sender is old:
                await self._fence(old)
            async with self._handshake:
                overlap = old is not None and not old.ended.is_set()
                hello = self.new_hello(resume_token=self._token, epoch=self._epoch, overlap=overlap)
                if self.settings.linger is not None:
                    hello.linger.FromMilliseconds(round(self.settings.linger * 1000))
                welcome = await new.hello(hello)
                previous, self._newest = self._newest, new
        except BaseException as error:
            if old and getattr(error, "code", "") != LATE_HELLO:
                self._set_sender(old)  # It still accepts requests, or reports an error.
            raise
        self._token, self._epoch = welcome.resume_token or self._token, welcome.epoch
        if self.settings.checks_tenant:
            self._tenant = new.namespace or self._tenant
        self.endpoints = list(welcome.endpoints)
        new.uncertain = {} if overlap else None
        if previous and previous is not old:  # A move to it has failed.
            previous.hand_over(new)
        if old:
            old.hand_over(new)
        self.topics.restore(new)
        self.presences.restore(new, welcome.resumed)
        self._set_sender(new)

    async def _fence(self, old: Attachment) -> None:
        """Let the old node answer everything first. It refuses requests after the new welcome."""
        self._sender = None
        self._has_sender.clear()
        old.ping()
        with contextlib.suppress(asyncio.TimeoutError):
            await wait_for(old.answered(), SENDING_FENCE_MAX if old.is_sending else FENCE_MAX)

    async def _take_over(self, old: Attachment, new: Attachment) -> bool:
        """End `old` when `new` has the subscriptions. Return False if `new` has ended instead."""
        if new.uncertain is None:
            await old.close()
            return True
        waits = [
            asyncio.ensure_future(wait)
            for wait in (new.restored(), new.is_full.wait(), new.ended.wait(), old.ended.wait())
        ]
        try:
            await asyncio.wait(waits, timeout=OVERLAP_MAX, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for wait in waits:
                wait.cancel()
        if new.ended.is_set() and not old.ended.is_set():
            await new.close()
            return False
        uncertain, new.uncertain = new.uncertain, None
        is_complete = await old.leave(keep_session=True, seconds=FLUSH_MAX)
        if uncertain and not is_complete:
            self.topics.report_missed(uncertain)
        return True

    def _receive(self, event: pb.Event) -> None:
        """Take an event in its order."""
        kind = event.WhichOneof("kind")
        if kind == "batch":
            self.topics.receive(event.batch)
        elif kind == "mark":
            self.topics.set_position(event.mark.topic, event.mark.position)
        elif kind == "gap":
            self.topics.on_gap(event.gap)
        elif kind == "presence":
            self.presences.receive(event.presence)
        elif kind == "endpoints":
            self.endpoints = list(event.endpoints.addresses)
