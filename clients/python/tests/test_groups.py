"""Groups, requests and options, with nodes and with the fake."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest
from scenario import new_topic, scenario, take, until

from waxwing_client import Client, Gap, GroupSubscription, Message, WaxwingError, connect
from waxwing_client.testing import Cluster, Fake

Connect = Callable[[int], Client]


@pytest.fixture(params=["fake", "nodes"])
def at(request: pytest.FixtureRequest, cluster: Cluster) -> Connect:
    fake = Fake()
    return lambda node: fake.connect() if request.param == "fake" else connect(cluster.grpc[node])


async def read(member: GroupSubscription) -> list[int]:
    """Return all numbers, and -1 for a gap."""
    return [it.json() if isinstance(it, Message) else -1 async for it in member]


@scenario
async def test_drained_members_have_each_message_once(at: Connect) -> None:
    topic = new_topic()
    async with at(0) as one, at(1) as two, at(2) as sender:
        members = [await it.subscribe(topic, group="g", prefetch=4) for it in (one, two)]
        for number in range(100):
            await sender.publish(topic, number, confirm="cluster")
        for member in members:
            await member.drain()
        shares = [await read(it) for it in members]
    assert all(shares)
    assert sorted(shares[0] + shares[1]) == list(range(100))


@scenario
async def test_abandoned_loop_gives_others_a_gap(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(cluster.grpc[0]) as client, client.subscribe(topic, group="g") as other:

        async def publish() -> None:
            while True:
                await client.publish(topic, 0)

        publishing = asyncio.create_task(publish())
        async for _ in client.subscribe(topic, group="g", prefetch=1):
            break
        publishing.cancel()
        while not isinstance((await take(other, 1))[0], Gap):
            pass


@scenario
async def test_failed_requests_name_their_cause(at: Connect) -> None:
    topic, done = new_topic(), asyncio.Event()

    async def handle(message: Message) -> object:
        if message.text == "request_failed":
            raise KeyError
        await done.wait()
        return [message.json(), message.event, message.headers["a"]]

    async with at(0) as server, at(1) as client, server.serve(topic, handle):
        for name, code, seconds in [
            (new_topic(), "no_responders", 20),
            (topic, "request_failed", 20),
            (topic, "timeout", 0.05),
        ]:
            with pytest.raises(WaxwingError) as error:
                await client.request(name, code, timeout=seconds)
            assert error.value.code == code
        done.set()
        reply = await client.request(topic, 1, event="e", headers={"a": "b"}, timeout=20)
        assert reply.json() == [1, "e", "b"]


@scenario
async def test_handler_may_be_cancelled_or_return_nothing(cluster: Cluster) -> None:
    async def handle(message: Message) -> None:
        if message.text == "cancelled":
            look_up = asyncio.create_task(asyncio.Event().wait())
            look_up.cancel()
            await look_up

    topic = new_topic()
    async with connect(cluster.grpc[0]) as client, client.serve(topic, handle):
        with pytest.raises(WaxwingError, match="cancelled") as error:
            await client.request(topic, "cancelled", timeout=20)
        assert error.value.code == "request_failed"
        assert (await client.request(topic, "nothing", timeout=20)).json() is None


@scenario
async def test_large_payloads_fail_alone(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(cluster.grpc[0]) as client, client.serve(topic, lambda it: bytes(it.json())):
        for data in (bytes(20 << 20), 20 << 20):
            with pytest.raises(WaxwingError, match="send a reference"):
                await client.request(topic, data, timeout=20)
        assert (await client.request(topic, 1, timeout=20)).data == bytes(1)


@scenario
async def test_closing_client_answers_remaining_requests(at: Connect) -> None:
    topic, done, before = new_topic(), asyncio.Event(), asyncio.all_tasks()
    started: list[Message] = []

    async def handle(message: Message) -> bytes:
        started.append(message)
        await done.wait()
        return message.data

    async with at(0) as server, at(0) as client:
        service = await server.serve(topic, handle, concurrency=3)
        replies = asyncio.gather(*(client.request(topic, it, timeout=30) for it in range(10)))
        await until(lambda: len(started) >= 3, "handlers run at once")
        with pytest.raises(WaxwingError, match="no group"):  # This follows the other requests.
            await client.request(new_topic(), timeout=20)
        assert len(started) == 3
        asyncio.get_running_loop().call_soon(done.set)
        await server.close()
        await service.wait()
        assert [it.json() for it in await replies] == list(range(10))
    await until(lambda: asyncio.all_tasks() <= before, "all tasks end")


@scenario
async def test_exclude_self_skips_only_the_publisher(at: Connect) -> None:
    topic = new_topic()
    async with at(0) as one, at(0) as two, one.join(topic) as own, two.join(topic) as other:
        await own.publish("others", exclude_self=True)
        await own.publish("all")
        events = [await anext(own), await anext(other)]
        assert [it.text for it in events if isinstance(it, Message)] == ["all", "others"]


@scenario
async def test_wrong_options_are_named(at: Connect, cluster: Cluster) -> None:
    client: Any = at(0)
    calls: dict[str, Callable[[], Any]] = {
        "confirm": lambda: client.publish("a", "", confirm=True),
        "exclude_self": lambda: client.publish("a", "", exclude_self="no"),
        "since": lambda: client.subscribe("a", group="g", since="5m"),
        "group": lambda: client.subscribe("a", group=""),
        "prefetch": lambda: client.subscribe("a", prefetch=1),
        "concurrency": lambda: client.serve("a", print, concurrency=0),
        "timeout": lambda: client.request("a", timeout="5s"),
        "linger": lambda: connect(*cluster.grpc, linger=-1),
    }
    for name, call in calls.items():
        with pytest.raises(ValueError, match=f"^{name}: "):
            await call()


@scenario
async def test_long_handlers_leave_free_slots_usable(cluster: Cluster) -> None:
    topic, done = new_topic(), asyncio.Event()
    started: list[Message] = []

    async def handle(message: Message) -> None:
        started.append(message)
        if message.json():
            await done.wait()

    async with connect(cluster.grpc[0]) as client:
        await client.serve(topic, handle, concurrency=4)
        long = asyncio.gather(*(client.request(topic, 1, timeout=60) for _ in range(3)))
        await until(lambda: len(started) == 3, "the long handlers run")
        for _ in range(3):
            await client.request(topic, 0, timeout=20)
        done.set()
        await long


@pytest.mark.parametrize("way", ["break", "close", "task", "outside", "unread", "raise"])
@scenario
async def test_drained_loop_reports_only_unhandled_messages(cluster: Cluster, way: str) -> None:
    topic, closes = new_topic(), []
    async with connect(cluster.grpc[0]) as other, connect(cluster.grpc[0], timeout=600) as client:
        successor = other.subscribe(topic, group="g")

        async def retire(orders: GroupSubscription) -> None:
            async for _ in orders:
                await successor
                await orders.drain()
                if way == "raise":
                    raise KeyError
                if way == "close":
                    await client.close()
                elif way == "outside":
                    closes.append(asyncio.create_task(client.close()))
                    for number in range(20):
                        await client.publish("t", number)
                else:
                    break

        with suppress(KeyError):
            async with client.subscribe(topic, group="g") as orders:
                for number in range(2 if way == "unread" else 1):
                    await other.publish(topic, number, confirm="cluster")
                await (asyncio.create_task(retire(orders)) if way == "task" else retire(orders))
        await asyncio.gather(client.close(), *closes)
        if way in ("unread", "raise"):
            assert isinstance(await anext(successor), Gap)
        await other.publish(topic, 7, confirm="cluster")
        await successor.drain()
        assert await read(successor) == [7]


@pytest.mark.parametrize("topic", ["users.*", "user?", "users.[ab]"])
@scenario
async def test_service_refuses_a_pattern(at: Connect, topic: str) -> None:
    with pytest.raises(WaxwingError, match="is a pattern") as raised:
        at(0).serve(topic, lambda request: request.data)
    assert raised.value.code == "invalid"
    assert "serve() for each topic" in raised.value.hint
