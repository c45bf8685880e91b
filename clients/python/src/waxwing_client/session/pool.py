"""The channels of a client's streams. Each has one connection, and its last stream closes it.

A channel takes no new stream after one of its streams has failed or must move.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from grpc import aio

from .channel import is_ready, open_channel
from .settings import Tls

if TYPE_CHECKING:
    from .attachment import Attachment

_STREAMS_MAX = 32


class SharedChannel:
    def __init__(self, address: str, tls: Tls | None) -> None:
        self.address, self.tls = address, tls
        self.grpc: aio.Channel | None = open_channel(address, tls)
        self.streams: set[Attachment] = set()
        self.is_retired = False

    @property
    def takes_streams(self) -> bool:
        if self.is_retired or len(self.streams) >= _STREAMS_MAX:
            return False
        # After a GOAWAY, a new stream would connect again, and hide the GOAWAY from the others.
        return is_ready(self.grpc) or not any(it.node for it in self.streams)

    async def release(self, stream: Attachment) -> None:
        self.streams.discard(stream)
        if not self.streams and (channel := self.grpc):
            # Without objects of gRPC, the process can fork.
            self.grpc, self.is_retired = None, True
            await channel.close()


class Pool:
    def __init__(self) -> None:
        self._channels: list[SharedChannel] = []

    def get(self, address: str, tls: Tls | None, *, may_share: bool) -> SharedChannel:
        """Return the newest channel that takes streams, or a new one. It may not be connected."""
        self._channels = [it for it in self._channels if not it.is_retired]
        for it in reversed(self._channels):
            if may_share and (it.address, it.tls) == (address, tls) and it.takes_streams:
                return it
        self._channels.append(SharedChannel(address, tls))
        return self._channels[-1]
