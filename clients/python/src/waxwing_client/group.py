"""Members of groups: a loop over a share of the messages, and a service that replies."""

from __future__ import annotations

import asyncio
import logging
import time

from . import _proto as pb
from ._reply import RequestHandler, run_handler
from .errors import WaxwingError
from .events import Gap
from .model import Message
from .session.attachment import Attachment
from .session.member import Member
from .session.requests import Requests
from .session.resource import AsyncResource, finish, spawn
from .session.session import Session

log = logging.getLogger("waxwing_client")


class GroupSubscription(AsyncResource):
    """One member's share of the messages of a group, for `async with` and `async for`."""

    def __init__(self, session: Session, member: Member) -> None:
        self._session, self._member = session, member

    def __del__(self) -> None:
        if self._member in self._session.members:
            self._session.close_later(self._member.close_unused)

    async def _open(self) -> None:
        try:
            await self._member.open()
        except asyncio.CancelledError:
            await self.close()
            raise

    async def drain(self) -> None:
        """Leave the group without a loss. The loop returns the remaining messages, and ends."""
        self._session.check_caller()
        self._member.before_drain()
        await self._member.drain()

    async def close(self) -> None:
        """Leave the group. Unread messages are lost, and the other members receive a `Gap`."""
        if self._session.can_close():
            self._member.before_close()
            await finish(self._member.close())

    def __aiter__(self) -> GroupSubscription:
        self._member.begin_loop()
        return self

    async def __anext__(self) -> Message | Gap:
        try:
            await self._member.open()
            if not (found := await self._member.get()):
                await self._member.finish()
        except asyncio.CancelledError:
            del self  # A cancelled task keeps this frame, which must not keep the member.
            raise
        if not found:
            raise StopAsyncIteration
        event, stream, _ = found
        if isinstance(event, Message):
            self._member.consumed(stream)
        return event


class Service(AsyncResource):
    """Handles the requests and messages of a topic. Create it with `Client.serve`."""

    def __init__(
        self, session: Session, requests: Requests, member: Member, handler: RequestHandler
    ) -> None:
        self._session, self._requests = session, requests
        self._member, self._handler = member, handler
        self._slots = asyncio.Semaphore(member.window)
        self._handlers: set[asyncio.Task[None]] = set()
        self._runner: asyncio.Task[None] | None = None
        self._error: WaxwingError | None = None

    async def _open(self) -> None:
        try:
            await self._member.open()
        except asyncio.CancelledError:
            await finish(self._member.close())
            raise
        if not self._runner:
            self._session.services.add(self)
            self._runner = spawn(self._run())
            self._runner.add_done_callback(lambda _: self._session.services.discard(self))

    async def wait(self) -> None:
        """Wait until the service is closed. Raise the error if the nodes refuse it later on."""
        await self._open()
        assert self._runner, "the service is open"
        await asyncio.wait([self._runner])
        if self._error:
            raise self._error

    async def close(self) -> None:
        """Leave the group, and answer the remaining requests.

        Handlers that still run after the client's `timeout` are cancelled. A handler that ends its
        own service must not wait for this call.
        """
        if self._session.can_close():
            await finish(self._close())

    async def _close(self) -> None:
        await self._member.drain()
        if self._runner:
            seconds = self._session.settings.timeout
            await asyncio.wait([self._runner], timeout=seconds)
            if self._runner.cancel():
                text = "cancelled the handlers of %s after %g s; raise the timeout of connect()"
                log.warning(text, self._member.names.topics[0], seconds)
                for handler in self._handlers:
                    handler.cancel()
                await self._member.close(is_handled=False)

    async def _run(self) -> None:
        [topic] = self._member.names.topics
        try:
            while found := await self._member.get():
                event, stream, arrived = found
                if isinstance(event, Gap):
                    log.warning("requests for %s may be lost: %s", topic, event.reason)
                    continue
                await self._slots.acquire()  # A batch can exceed the credit.
                handler = spawn(self._handle(event, stream, arrived))
                self._handlers.add(handler)
                handler.add_done_callback(self._handlers.discard)
        except WaxwingError as error:
            log.warning("the service of %s has ended: %s", topic, error)
            self._error = error
        if self._handlers:
            await asyncio.wait(self._handlers)
        await self._requests.flush()
        await self._member.finish()

    async def _handle(self, message: Message, stream: Attachment, arrived: float) -> None:
        try:
            timeout_ms = message.headers.get("waxwing-timeout-ms", "")
            if timeout_ms.isdecimal() and (time.monotonic() - arrived) * 1000 >= float(timeout_ms):
                return  # The caller has given up.
            namespace = self._session.settings.namespace or None
            payload, failure = await run_handler(self._handler, message, namespace)
            if reply_to := message.headers.get("waxwing-reply-to"):
                response = pb.CallResponse(reply_to=reply_to, payload=payload, error=failure)
                await self._requests.respond(response)
        except WaxwingError as error:
            log.warning("can't reply to a request for %s: %s", message.topic, error)
        finally:
            self._slots.release()
            self._member.consumed(stream)
