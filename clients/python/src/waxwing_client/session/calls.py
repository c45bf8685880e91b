"""Calls that need no session. Any node can answer them."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Coroutine
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from google.protobuf.message import Message
from grpc import StatusCode, aio

from .. import _proto as pb
from ..errors import NoNodeError, WaxwingError
from .channel import connected, open_channel, status_error
from .clock import boot_time
from .resource import spawn
from .settings import Tls

if TYPE_CHECKING:
    from .session import Session

#: How long a connection may take while another address is left. The channel continues to try.
_CONNECT_MAX = 2.0
#: How long one node may take at first. It waits 8 s for the messages that other nodes keep.
_ANSWER_MAX = 10.0
#: Other nodes would return the same error.
_FINAL = (
    StatusCode.INVALID_ARGUMENT,
    StatusCode.NOT_FOUND,
    StatusCode.ALREADY_EXISTS,
    StatusCode.PERMISSION_DENIED,
    StatusCode.UNAUTHENTICATED,
    StatusCode.OUT_OF_RANGE,
    StatusCode.UNIMPLEMENTED,
)
_FINAL_CODES = ("not_held", "control_full", "frame_too_large", "no_data_dir", "too_many_removals")
#: The codes if a proxy denies access. gRPC gives the HTTP statuses 403 and 401 these names too.
_DENIALS = {
    StatusCode.PERMISSION_DENIED: "forbidden",
    StatusCode.UNAUTHENTICATED: "unauthenticated",
}

Answer = TypeVar("Answer", bound=Message)


class _ProxyRefusal(NoNodeError):
    """A proxy has denied access, so no node has received the call."""

    @classmethod
    def of(cls, address: str, error: WaxwingError, code: str) -> _ProxyRefusal:
        hint = "let the proxy pass all paths that begin with /waxwing.v1."
        return cls(f"a proxy at {address} refuses the call: {error}", code=code, hint=hint)


@dataclass
class _Channel:
    channel: aio.Channel
    calls: int = 0


class Calls:
    """Calls the node that answered last, and the others if it fails."""

    def __init__(self, session: Session) -> None:
        self._session = session
        #: A channel reconnects with its first certificates, so new ones need another channel.
        self._channels: dict[tuple[str, Tls | None], _Channel] = {}
        self._last = ""
        self._cleanups: set[asyncio.Task[None]] = set()
        self._is_closed = False

    async def who(self, request: pb.ListRequest) -> pb.ListResponse:
        return await self._repeat("Presence/List", request, pb.ListResponse)

    async def history(self, request: pb.HistoryRequest) -> pb.HistoryResponse:
        # A subscription tries again without a pause.
        return await self._repeat("PubSub/History", request, pb.HistoryResponse, is_patient=True)

    async def remove(self, request: pb.RemoveUserRequest) -> pb.RemoveUserResponse:
        return await self._repeat("Control/RemoveUser", request, pb.RemoveUserResponse)

    async def _repeat(
        self, method: str, request: Message, answer: type[Answer], *, is_patient: bool = False
    ) -> Answer:
        """Call until a node answers, or the client's timeout is over.

        The refusal of a proxy also ends the call, unless it `is_patient`.
        """
        end, limit = time.monotonic() + self._session.settings.timeout, _ANSWER_MAX
        while True:
            began = time.monotonic()
            try:
                left = max(0.1, end - began)
                return (await self.call(method, request, answer, min(limit, left)))[0]
            except NoNodeError as error:
                if time.monotonic() >= end or (isinstance(error, _ProxyRefusal) and not is_patient):
                    raise
                if time.monotonic() - began >= limit:  # The line may be slow.
                    limit *= 4
            await asyncio.sleep(0.2)

    async def call(
        self, method: str, request: Message, answer: type[Answer], seconds: float, skipped: int = 0
    ) -> tuple[Answer, float]:
        """Try each node once. Return the answer, and the `boot_time` when its request was sent.

        The first `skipped` nodes come last. Raise NoNodeError if another try may succeed, and
        otherwise another WaxwingError.
        """
        call = partial(self.call, method, request, answer, seconds, skipped)
        if there := self._session.hand_over(call):
            return await there
        self._session.check_caller()
        failures: dict[str, WaxwingError] = {}
        addresses = self._addresses()
        first = skipped % len(addresses)
        addresses = addresses[first:] + addresses[:first]
        for address in addresses:
            limit = self._session.settings.timeout if address == addresses[-1] else 0
            limits = min(seconds, max(limit, _CONNECT_MAX)), seconds
            if self._is_closed:
                raise WaxwingError("the client is closed", code="closed")
            try:
                return await self._call_node(address, method, request, answer, *limits)
            except aio.AioRpcError as error:
                failure = status_error(error)
                if isinstance(failure, NoNodeError) and (code := _DENIALS.get(error.code())):
                    raise _ProxyRefusal.of(address, failure, code) from None
                if error.code() in _FINAL or failure.code in _FINAL_CODES:
                    raise failure from None
            except NoNodeError as error:
                failure = error
            failures[address] = failure
        codes = {failure.code for failure in failures.values()}
        text = "; ".join(f"{address}: {failure}" for address, failure in failures.items())
        raise NoNodeError(text, code=codes.pop() if len(codes) == 1 else "no_node")

    async def finish(self, cleanup: Coroutine[Any, Any, None]) -> None:
        """Run a cleanup to its end, even if the caller is cancelled and closes the client."""
        task = spawn(cleanup)
        self._cleanups.add(task)
        task.add_done_callback(self._cleanups.discard)
        await asyncio.shield(task)

    async def close(self) -> None:
        await asyncio.gather(*self._cleanups, return_exceptions=True)
        self._is_closed = True
        channels, self._channels = self._channels, {}
        await asyncio.gather(*(it.channel.close() for it in channels.values()))

    def _addresses(self) -> list[str]:
        known = [self._last, *self._session.endpoints, *self._session.settings.addresses]
        return [address for address in dict.fromkeys(known) if address]

    async def _call_node(
        self,
        address: str,
        method: str,
        request: Message,
        answer: type[Answer],
        connect_seconds: float,
        seconds: float,
    ) -> tuple[Answer, float]:
        settings = self._session.settings
        tls = settings.tls
        if (address, tls) not in self._channels:
            self._channels[address, tls] = _Channel(open_channel(address, tls))
        for name, other in list(self._channels.items()):
            if name[1] != tls and not other.calls:
                spawn(self._channels.pop(name).channel.close())
        used = self._channels[address, tls]
        used.calls += 1
        try:
            await connected(used.channel, connect_seconds)
            call = used.channel.unary_unary(
                f"/waxwing.v1.{method}", type(request).SerializeToString, answer.FromString
            )
            sent = boot_time()
            reply = await call(request, timeout=seconds, metadata=settings.metadata)
        finally:
            used.calls -= 1
        self._last = address
        return reply, sent
