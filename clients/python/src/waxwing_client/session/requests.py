"""The stream that all requests and responses of a client share. No request is sent twice."""

from __future__ import annotations

import asyncio
import contextlib
import time

from .. import _proto as pb
from ..errors import NoNodeError, WaxwingError
from .attachment import Attachment, Interrupted
from .resource import spawn
from .session import BYE_MAX, Session
from .streams import accepted, back_off, open_stream
from .timeout import wait_for


class Requests:
    """Opens the stream at its first use, and replaces it after a break or a `go_away`."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._stream: Attachment | None = None
        self._has_changed = asyncio.Event()
        #: One task for each stream. A task outlives its turn until its calls are answered.
        self._keepers: set[asyncio.Task[None]] = set()
        self._failure = ""
        self._is_closed = False

    async def call(self, request: pb.CallRequest, seconds: float) -> bytes:
        end = time.monotonic() + seconds
        while True:
            stream = await self._ready(end)
            left_ms = max(1, (end - time.monotonic()) * 1000 + 1)
            request.timeout_ms = int(left_ms) if left_ms < 2**32 else 0
            answer = stream.ask(call=request)
            try:
                return accepted(await wait_for(answer, end - time.monotonic())).payload
            except Interrupted as interrupted:
                if interrupted.was_sent:
                    text = "the connection ended: the request may or may not have been handled"
                    raise NoNodeError(text, code="outcome_unknown") from None
            except asyncio.TimeoutError:
                text = f"no reply from {request.topic} within {seconds:g} s"
                hint = "check the service, or raise timeout"
                raise WaxwingError(text, code="timeout", hint=hint) from None

    async def respond(self, response: pb.CallResponse) -> None:
        stream = await self._ready(time.monotonic() + self._session.settings.timeout)
        try:
            stream.tell(respond=response)
        except WaxwingError as error:
            stream.tell(respond=pb.CallResponse(reply_to=response.reply_to, error=str(error)))
            raise

    async def flush(self) -> None:
        """Wait until the node has the responses."""
        if self._stream:
            with contextlib.suppress(Interrupted, asyncio.TimeoutError):
                await wait_for(self._stream.ping(), self._session.settings.timeout)

    async def close(self) -> None:
        self._is_closed = True
        self._has_changed.set()
        for keeper in self._keepers:
            keeper.cancel()
        await asyncio.gather(*self._keepers, return_exceptions=True)

    async def _ready(self, end: float) -> Attachment:
        """Wait for a stream with space in its queue."""
        self._session.check_open()
        try:
            while not self._is_closed:
                if (stream := self._stream) and not stream.ended.is_set():
                    if stream.has_space:
                        return stream
                    await stream.wait_for_space(end - time.monotonic())
                    continue
                if not self._keepers:
                    self._start_keeper()
                await wait_for(self._has_changed.wait(), end - time.monotonic())
        except asyncio.TimeoutError:
            text = f"nothing was sent: {self._failure or 'no node was ready in time'}"
            raise NoNodeError(text, code="timeout") from None
        raise WaxwingError("the client is closed", code="closed")

    def _start_keeper(self) -> None:
        keeper = spawn(self._keep())
        self._keepers.add(keeper)
        keeper.add_done_callback(self._keepers.discard)

    async def _keep(self) -> None:
        stream, tries = None, 0
        while not stream:
            try:
                stream = await open_stream(self._session, self._stream)
            except WaxwingError as error:
                self._failure = str(error)
                await back_off(tries)
                tries += 1
        self._stream, self._failure = stream, ""
        self._has_changed.set()
        self._has_changed = asyncio.Event()
        try:
            await stream.must_leave.wait()
            self._start_keeper()
            await self._has_changed.wait()
            await stream.answered()
        finally:
            await stream.leave(keep_session=False, seconds=BYE_MAX)
