"""The errors and warnings of an outage. scripts/checks/contract.py has the other cases."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from unittest.mock import patch

import pytest
from scenario import new_topic, scenario, take, until

from waxwing_client import ConnectionEvent, Gap, Message, NoNodeError, Room, Subscription, connect
from waxwing_client.testing import Cluster


async def next_message(events: Subscription | Room) -> Message:
    """Return the next message, and skip reports of gaps and people."""
    while True:
        [event] = await take(events, 1)
        if isinstance(event, Message):
            return event


@scenario
async def test_client_reconnects_after_all_nodes_stopped(caplog: pytest.LogCaptureFixture) -> None:
    topic = new_topic()
    with Cluster(nodes=1) as cluster:
        async with connect(*cluster.grpc) as client:
            async with client.join(topic, "alice") as room:
                await asyncio.to_thread(cluster.kill, 1)
                short = replace(client._session.settings, timeout=1)
                with (
                    patch.object(client._session, "settings", short),
                    pytest.raises(NoNodeError) as raised,
                ):
                    await client.publish(topic, "nobody hears this")
                assert raised.value.code in ("timeout", "outcome_unknown")
                await until(lambda: caplog.records, "a warning")
                assert "no connection for 5 s, still trying: no Waxwing node answers" in caplog.text
                assert f"{cluster.grpc[0]}: connection refused\nStart a node" in caplog.text
                await asyncio.to_thread(cluster.restart, 1)
                await until(lambda: "connected again" in caplog.text, "the connection is back")
                await client.publish(topic, "hello")
                assert (await next_message(room)).text == "hello"
                assert [person.key for person in await client.who(topic)] == ["alice"]
                assert [person.key for person in room.people] == ["alice"]


@scenario
async def test_pattern_receives_a_gap_despite_history() -> None:
    with Cluster(nodes=1) as cluster:
        async with connect(*cluster.grpc) as client:
            events = await client.subscribe(patterns=["history:*"])
            await asyncio.to_thread(cluster.kill, 1)
            await asyncio.to_thread(cluster.restart, 1)
            assert await take(events, 1) == [Gap(("history:*",), "reconnected")]


@scenario
async def test_program_learns_of_break_and_return(caplog: pytest.LogCaptureFixture) -> None:
    seen: list[tuple[str, str, bool, bool]] = []

    def record(event: ConnectionEvent) -> None:
        seen.append((event.change, event.node, bool(event.error), client.connected))
        raise ValueError("the client survives this")

    with Cluster(nodes=1) as cluster:
        client = connect(*cluster.grpc, on_connection=record)
        states = [client.connected]
        async with client:
            node = client.node
            states.append(client.connected)
            await asyncio.to_thread(cluster.kill, 1)
            await asyncio.to_thread(cluster.restart, 1)
            await until(lambda: len(seen) == 2, "the return")
    assert [*states, client.connected] == [False, True, False]
    assert seen == [("disconnected", node, True, False), ("reconnected", node, False, True)]
    assert "on_connection has failed" in caplog.text
