"""Publish and subscribe with the asynchronous client."""

from __future__ import annotations

import asyncio

import pytest
from scenario import new_topic, scenario, take

from waxwing_client import Gap, Message, Published, WaxwingError, connect
from waxwing_client.session import queue
from waxwing_client.testing import Cluster


@scenario
async def test_message_reaches_subscriber_on_other_node(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(cluster.grpc[0]) as client, connect(cluster.grpc[1]) as other:
        async with client.subscribe(topic) as events:
            sent = [
                ("hello", b"hello"),
                (b"\xff\x00", b"\xff\x00"),
                ({"a": "ä"}, '{"a":"ä"}'.encode()),
            ]
            headers = {"from": "alice"}
            for data, _ in sent:
                published = await other.publish(
                    topic, data, event="chat", headers=headers, confirm="cluster"
                )
                assert published.subscriptions == 1
            messages = [event for event in await take(events, 3) if isinstance(event, Message)]
        assert [message.data for message in messages] == [data for _, data in sent]
        assert {(message.event, message.headers["from"]) for message in messages} == {
            ("chat", "alice")
        }
        assert messages[-1].id == published.id
        assert messages[-1].json() == {"a": "ä"}


@scenario
async def test_each_subscription_gets_its_own_messages(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(*cluster.grpc) as client:
        one = await client.subscribe(f"{topic}:1")
        both = await client.subscribe(f"{topic}:1", f"{topic}:2")
        pattern = await client.subscribe(patterns=[f"{topic}:*"])
        for name in ("1", "2", "3"):
            await client.publish(f"{topic}:{name}", name)
        for events, expected in ((one, "1"), (both, "12"), (pattern, "123")):
            received = await take(events, len(expected))
            assert [event.text for event in received if isinstance(event, Message)] == [*expected]
        await both.close()
        await client.publish(f"{topic}:1", "later")
        [message] = await take(one, 1)
        assert isinstance(message, Message)
        assert message.text == "later"
        assert [event async for event in both] == []


@scenario
async def test_last_subscription_unsubscribes(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(*cluster.grpc) as client:
        async with client.subscribe(topic):
            async with client.subscribe(topic):
                pass
            assert (await client.publish(topic, "x")).subscriptions == 1
        assert (await client.publish(topic, "x")).subscriptions == 0


@scenario
async def test_slow_loop_receives_gap_with_count(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(queue, "EVENTS_MAX", 3)
    topic = new_topic()
    async with connect(*cluster.grpc) as client, client.subscribe(topic) as events:
        async with client.subscribe(topic) as fast:
            for number in range(10):
                await client.publish(topic, str(number))
                await take(fast, 1)
        *messages, gap = await take(events, 4)
        assert [event.text for event in messages if isinstance(event, Message)] == ["0", "1", "2"]
        assert gap == Gap((topic,), "slow_subscriber", 7)
        await client.publish(topic, "next")
        [message] = await take(events, 1)
        assert isinstance(message, Message)
        assert message.text == "next"


@scenario
async def test_unconfirmed_messages_arrive_in_order(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(cluster.grpc[0]) as subscriber, subscriber.subscribe(topic) as events:
        async with connect(cluster.grpc[1]) as client:
            for number in range(5_000):
                await client.publish(topic, str(number), confirm="none")
        texts = [event.text for event in await take(events, 5_000) if isinstance(event, Message)]
        assert texts == [str(number) for number in range(5_000)]


@scenario
async def test_refusal_has_code_of_node(cluster: Cluster) -> None:
    async with connect(*cluster.grpc) as client:
        for refused, code in (
            (client.publish("", "x"), "topic_empty"),
            (client.subscribe("x" * 10_000), "topic_too_long"),
            (client.track("room", "\n"), "key_control_character"),
            (client.who(""), "topic_empty"),
        ):
            with pytest.raises(WaxwingError) as raised:
                await refused
            assert raised.value.code == code


@scenario
async def test_closed_client_ends_loops_and_refuses_calls(cluster: Cluster) -> None:
    client = connect(*cluster.grpc)
    with pytest.raises(WaxwingError, match="async with"):
        await client.publish("room", "x")
    await client
    events = await client.subscribe(new_topic())

    async def read() -> list[Message | Gap]:
        return [event async for event in events]

    loop = asyncio.create_task(read())
    await client.publish("room", "x")
    await client.close()
    assert await loop == []
    with pytest.raises(WaxwingError) as raised:
        await client.publish("room", "x")
    assert raised.value.code == "closed"


@scenario
async def test_confirmation_equals_constructed_one(cluster: Cluster) -> None:
    async with connect(*cluster.grpc) as client:
        published = await client.publish("confirmation", "")
    assert vars(published) == vars(Published(published.id, 0, published.members))
