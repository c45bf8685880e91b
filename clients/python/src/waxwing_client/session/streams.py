"""Streams beside the session, for groups and requests. They are never resumed."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable

from .. import _proto as pb
from ..errors import NoNodeError, WaxwingError
from .attachment import Attachment
from .channel import refused
from .round import Round
from .session import Session


async def open_stream(
    session: Session,
    old: Attachment | None,
    receive: Callable[[Attachment, pb.Event], None] = lambda *_: None,
) -> Attachment:
    """Try all nodes for a successor of `old`. Raise NoNodeError, or the refusal of the key."""

    def new_stream(address: str, is_repeat: bool) -> Attachment:
        stream: Attachment = Attachment(
            session.channel_to(address, is_repeat, old),
            session.settings,
            lambda event: receive(stream, event),
            session.on_stream_end,
            session.losses.refused,
        )
        return stream

    failures: dict[str, WaxwingError] = {}
    addresses, target = session.addresses_after(old), old.target if old else None
    tries = Round(addresses, session.settings.timeout, new_stream, failures, target)
    if stream := await tries.run(lambda it: it.hello(session.new_hello(linger={}))):
        stream.deliver()
        return stream
    for error in failures.values():
        if error.code in ("forbidden", "unauthenticated"):
            raise error
    reasons = "; ".join(f"{address}: {error}" for address, error in failures.items())
    raise NoNodeError(f"no node accepts the client: {reasons}", code="no_node")


async def back_off(tries: int) -> None:
    await asyncio.sleep(random.uniform(0.05, 0.1) * 2 ** min(tries, 4))


def accepted(reply: pb.Reply) -> pb.Reply:
    """Return the reply, or raise its first error."""
    for error in (reply.error, *(it.error for it in reply.topics)):
        if error.code:
            raise refused(error)
    return reply
