"""Earlier messages of topics with history. `waxwing dev` keeps those of `history:...`."""

from __future__ import annotations

from unittest.mock import patch

import pytest
from scenario import new_topic, scenario, take

from waxwing_client import Gap, Message, connect
from waxwing_client.errors import NoNodeError
from waxwing_client.session import queue
from waxwing_client.session.calls import Calls
from waxwing_client.subscription import EventStream
from waxwing_client.testing import Cluster


async def texts(events: EventStream[Message | Gap], count: int) -> list[str]:
    """Return the texts of the next messages. A gap fails the test."""
    found = await take(events, count)
    assert [event for event in found if isinstance(event, Gap)] == []
    return [event.text for event in found if isinstance(event, Message)]


@scenario
async def test_earlier_messages_come_first_and_once(cluster: Cluster) -> None:
    topic = new_topic("history")
    async with connect(cluster.grpc[0]) as client, connect(cluster.grpc[1]) as other:
        for number in range(5):
            await client.publish(topic, str(number), confirm="cluster")
        for since, expected in (("5m", "01234"), (2, "34"), ("2000-01-01T00:00:00Z", "01234")):
            async with other.subscribe(topic, since=since) as events:
                assert await texts(events, len(expected)) == [*expected]
        # The client already receives the topic, and another loop still gets the earlier messages.
        async with other.subscribe(topic) as live, other.subscribe(topic, since="5m") as events:
            assert await texts(events, 5) == [*"01234"]
            await client.publish(topic, "last")
            assert await texts(events, 1) == ["last"]
            assert await texts(live, 1) == ["last"]


@scenario
async def test_stored_position_continues_after_each_message(cluster: Cluster) -> None:
    topic = new_topic("history")
    async with connect(cluster.grpc[0]) as client, connect(cluster.grpc[1]) as other:
        for number in range(6):
            # Two nodes, so the position has two parts.
            await (client, other)[number % 2].publish(topic, str(number), confirm="cluster")
        async with client.subscribe(topic, since="5m") as events:
            seen = await texts(events, 2)
            position = events.position(topic)
        for _ in range(4):
            async with client.subscribe(topic, since=position) as events:
                seen += await texts(events, 1)
                position = events.position(topic)
        assert sorted(seen) == [*"012345"]
        async with client.subscribe(topic, since=position) as events:
            await other.publish(topic, "new")
            assert await texts(events, 1) == ["new"]


@scenario
async def test_slow_loop_misses_nothing(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(queue, "EVENTS_MAX", 5)
    topic = new_topic("history")
    async with connect(*cluster.grpc) as client, client.subscribe(topic) as events:
        async with client.subscribe(topic) as fast:
            for number in range(50):
                await client.publish(topic, str(number))
                await take(fast, 1)
        assert await texts(events, 50) == [str(number) for number in range(50)]
        await client.publish(topic, "next")
        assert await texts(events, 1) == ["next"]


@scenario
async def test_late_history_of_a_number_is_a_gap(cluster: Cluster) -> None:
    topic = new_topic("history")
    async with connect(*cluster.grpc) as client:
        with patch.object(Calls, "history", side_effect=NoNodeError("down", code="no_node")):
            events = await client.subscribe(topic, since=1)
        for text in "ab":
            await client.publish(topic, text, confirm="cluster")
        assert await take(events, 1) == [Gap((topic,), "no_answer")]
        assert await texts(events, 1) == ["b"]


@scenario
async def test_since_without_history_is_a_gap(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(*cluster.grpc) as client:
        async with client.subscribe(topic, since="5m") as events:
            assert await take(events, 1) == [Gap((topic,), "no_history")]
            assert events.position(topic) == ""
            await client.publish(topic, "new")
            assert await texts(events, 1) == ["new"]


@scenario
async def test_room_begins_with_earlier_messages(cluster: Cluster) -> None:
    topic = new_topic("history")
    async with connect(*cluster.grpc) as client:
        await client.publish(topic, "hello", confirm="cluster")
        async with client.join(topic, "alice", since=10) as room:
            [message] = await take(room, 1)
            assert isinstance(message, Message)
            assert message.text == "hello"
