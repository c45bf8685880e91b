"""The streams of a client share a connection to a node."""

from __future__ import annotations

import asyncio
import os
import socket
from contextlib import suppress
from pathlib import Path
from unittest.mock import Mock

import pytest
from scenario import new_topic, scenario, until

from waxwing_client import connect
from waxwing_client.session.attachment import Attachment
from waxwing_client.testing import Cluster


def connections(cluster: Cluster) -> int:
    """Return the number of TCP connections from this process to the gRPC ports."""
    ports, count = [int(it.rpartition(":")[2]) for it in cluster.grpc], 0
    for path in Path("/dev/fd").iterdir():
        with suppress(OSError, IndexError):
            if path.is_socket():
                with socket.socket(fileno=os.dup(int(path.name))) as copy:
                    count += copy.getpeername()[1] in ports
    return count


@pytest.mark.parametrize(
    ("host", "services", "expected"),
    [("127.0.0.1", 2, 1), ("127.0.0.1", 31, 2), ("localhost", 2, 4)],
    ids=["advertised", "33 streams", "not advertised"],
)
@scenario
async def test_streams_share_an_advertised_address(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, host: str, services: int, expected: int
) -> None:
    # On a busy machine, the try of another node could win.
    monkeypatch.setattr("waxwing_client.session.round._NEXT_ADDRESS", 60)
    topics = [new_topic() for _ in range(services)]
    async with connect(cluster.grpc[0].replace("127.0.0.1", host)) as client:
        await client.subscribe(new_topic())
        first, *_ = await asyncio.gather(*(client.serve(it, lambda _: "ok") for it in topics))
        await client.request(topics[0])
        assert connections(cluster) == expected
        await first.close()
        assert (await client.request(topics[1])).text == "ok"
    await until(lambda: not connections(cluster), "the last stream closes its connection")


@pytest.mark.parametrize(
    ("node", "is_read", "is_silent"), [("a", True, False), ("b", True, True), ("a", False, True)]
)
@scenario
async def test_other_stream_shows_its_node_alive(node: str, is_read: bool, is_silent: bool) -> None:
    channel = Mock(streams=set())
    quiet, busy = (Attachment(channel, Mock(), Mock(), Mock(), Mock()) for _ in range(2))
    quiet.node, busy.node, busy._held_bytes = "a", node, 0 if is_read else 1 << 30
    while not quiet._liveness.is_silent:
        quiet._liveness.check(is_read=True)
    assert quiet._is_node_silent() == is_silent
