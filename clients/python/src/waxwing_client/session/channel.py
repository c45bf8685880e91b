"""Opens gRPC channels, and translates their errors."""

from __future__ import annotations

import asyncio
import gc
from contextlib import suppress

import grpc
from grpc import ChannelConnectivity, aio

from .. import _proto as pb
from .._app import NODE_NAME
from ..errors import NoNodeError, WaxwingError
from .fork import poller_thread, starting_grpc
from .settings import Tls
from .timeout import wait_for

_OPTIONS = (
    # Finds a connection whose other side has vanished.
    ("grpc.keepalive_time_ms", 5_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.ping_timeout_ms", 5_000),  # Newer versions of gRPC use this one.
    ("grpc.http2.max_pings_without_data", 0),
    # gRPC would measure the line with pings while data arrives. On a slow line their answers wait
    # behind the data, and the connection ends. So the window has a fixed size.
    ("grpc.http2.bdp_probe", 0),
    ("grpc.http2.lookahead_bytes", 4 << 20),
    ("grpc.dns_min_time_between_resolutions_ms", 1_000),
    # Behind a load balancer, a new connection can reach another node.
    ("grpc.use_local_subchannel_pool", 1),
    # gRPC must not send a publish again.
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 1_000),
    ("grpc.max_receive_message_length", 64 << 20),
)


@starting_grpc()
def open_channel(address: str, tls: Tls | None) -> aio.Channel:
    """Return a channel that has not connected yet."""
    _release_closed_loops()
    if tls is None:
        return aio.insecure_channel(address, options=_OPTIONS)
    credentials = grpc.ssl_channel_credentials(tls.ca, tls.cert_key, tls.cert)
    name = [("grpc.ssl_target_name_override", NODE_NAME)] if tls.is_pinned else []
    return aio.secure_channel(address, credentials, options=[*_OPTIONS, *name])


def _release_closed_loops() -> None:
    """gRPC keeps each event loop that has used it, until the last channel of any loop is closed.

    It has no call to release one, so this finds the table of its poller.
    """
    with suppress(AttributeError):
        poller = poller_thread()._target.__self__  # type: ignore[union-attr]
        for table in (it for it in gc.get_referents(poller) if isinstance(it, dict)):
            for loop in list(table):
                if isinstance(loop, asyncio.AbstractEventLoop) and loop.is_closed():
                    table.pop(loop, None)


def is_ready(channel: aio.Channel | None) -> bool:
    """Whether the channel has a connection that accepts further calls."""
    return channel is not None and channel.get_state() is ChannelConnectivity.READY


async def connected(channel: aio.Channel, seconds: float) -> None:
    """Wait until the channel has a connection. gRPC does not report why one fails."""

    async def follow() -> None:
        state = channel.get_state(try_to_connect=True)
        while state is not ChannelConnectivity.READY:
            if state in (ChannelConnectivity.TRANSIENT_FAILURE, ChannelConnectivity.SHUTDOWN):
                raise NoNodeError("can't connect", code="no_node")
            await channel.wait_for_state_change(state)
            state = channel.get_state(try_to_connect=True)

    try:
        await wait_for(follow(), seconds)
    except asyncio.TimeoutError:
        raise NoNodeError("no connection in time", code="no_node") from None


def refused(error: pb.Error) -> WaxwingError:
    """Return the error of a reply."""
    return WaxwingError(error.message, code=error.code, hint=error.hint)


def status_error(error: aio.AioRpcError) -> WaxwingError:
    """Return the error of a call. The text of a node's error has its hint already."""
    trailers = error.trailing_metadata() or ()
    code = next((value for name, value in trailers if name == "waxwing-code"), "")
    text = error.details() or error.code().name.lower()
    if isinstance(code, str) and code:
        return WaxwingError(text, code=code)
    return NoNodeError(text, code="no_node")
