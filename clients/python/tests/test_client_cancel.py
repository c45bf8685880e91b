"""A task that is cancelled ends, at whichever step of a call that happens."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from unittest.mock import patch

import pytest
from scenario import new_topic, scenario, take, until

from waxwing_client import Client, Joined, Left, WaxwingError, connect
from waxwing_client.session.timeout import wait_for
from waxwing_client.testing import Cluster, Fake


async def publish(client: Client) -> None:
    await client.publish(new_topic(), "hello")


async def subscribe(client: Client) -> None:
    await client.subscribe(new_topic())


async def join(client: Client) -> None:
    await client.join(new_topic(), "alice")


@pytest.mark.parametrize("call", [publish, subscribe, join])
@scenario
async def test_cancellation_with_the_reply_ends_the_task(
    cluster: Cluster, call: Callable[[Client], Awaitable[None]]
) -> None:
    async with connect(cluster.grpc[0]) as client:
        task = asyncio.ensure_future(call(client))
        attachment = client._session._sender
        assert attachment
        while not attachment._pending:
            await asyncio.sleep(0)
        on_reply = attachment._on_reply
        with patch.object(attachment, "_on_reply", lambda it: (on_reply(it), task.cancel())):
            await asyncio.wait([task])
        assert task.cancelled()


@scenario
async def test_cancelled_wait_leaves_fake_lease_free() -> None:
    client = Fake().connect()

    async def hold() -> None:
        async with client.lease("nightly", wait=60):
            await asyncio.Event().wait()

    for steps in range(10):
        async with client.lease("nightly", wait=0):
            task = asyncio.create_task(hold())
            await run_loop(5)
        await run_loop(steps)
        task.cancel()
        await asyncio.wait([task], timeout=20)
        assert task.cancelled(), f"after {steps} steps"


async def run_loop(steps: int) -> None:
    for _ in range(steps):
        await asyncio.sleep(0)


@scenario
async def test_time_limit_waits_for_the_cleanup() -> None:
    cleaned = []

    async def hang() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0)
            cleaned.append(True)

    with pytest.raises(asyncio.TimeoutError):
        await wait_for(hang(), 0.01)
    assert cleaned


async def cancel_like_anyio(task: asyncio.Task[None]) -> None:
    while task.cancel():
        await asyncio.sleep(0)


@pytest.mark.parametrize("steps", [1, 5, 20, 100, None])
@scenario
async def test_cancelled_view_leaves_no_task(cluster: Cluster, steps: int | None) -> None:
    before, is_open = asyncio.all_tasks(), asyncio.Event()

    async def view() -> None:
        async with connect(cluster.grpc[0]) as client, client.join(new_topic(), "ann") as room:
            is_open.set()
            await anext(room)

    task = asyncio.create_task(view())
    await (run_loop(steps) if steps else is_open.wait())
    await cancel_like_anyio(task)
    await until(lambda: asyncio.all_tasks() <= before, "all tasks end")


@pytest.mark.parametrize("end", ["cancel", "break", "raise"])
@pytest.mark.parametrize("form", ["block", "aclosing", "loop"])
@scenario
async def test_ended_consumer_leaves_the_room(cluster: Cluster, form: str, end: str) -> None:
    topic, reads = new_topic(), asyncio.Event()

    async def view() -> None:
        async with contextlib.AsyncExitStack() as stack:
            room = None
            if form != "loop":
                room = client.join(topic, "ann")
                await stack.enter_async_context(
                    room if form == "block" else contextlib.aclosing(room)
                )
            async for _ in room or client.join(topic, "ann"):
                reads.set()
                if end == "break":
                    break
                if end == "raise":
                    raise KeyError

    async with connect(cluster.grpc[0]) as client, client.join(topic) as watcher:
        task = asyncio.create_task(view())
        assert isinstance(await anext(watcher), Joined)
        await client.publish(topic, "hello")
        await reads.wait()
        if end == "cancel":
            await cancel_like_anyio(task)
        await asyncio.gather(task, return_exceptions=True)
        assert isinstance((await take(watcher, 2))[1], Left)


@scenario
async def test_cancelled_holder_releases_its_lease(cluster: Cluster) -> None:
    name, holds = new_topic().replace(":", "-"), asyncio.Event()

    async def hold() -> None:
        async with connect(cluster.grpc[0]) as own, own.lease(name, ttl=60):
            holds.set()
            await asyncio.Event().wait()

    task = asyncio.create_task(hold())
    await holds.wait()
    await cancel_like_anyio(task)
    async with connect(cluster.grpc[0]) as client, client.lease(name, wait=20) as lease:
        assert not lease.lost


@scenario
async def test_loop_of_another_thread_publishes_and_reads(cluster: Cluster) -> None:
    async with connect(cluster.grpc[0]) as client, client.subscribe(topic := new_topic()) as events:
        await asyncio.to_thread(asyncio.run, client.publish(topic, "hello", confirm="none"))
        assert await asyncio.to_thread(asyncio.run, client.who(topic)) == []
        await take(events, 1)


def test_second_event_loop_is_refused(cluster: Cluster) -> None:
    client = asyncio.run(connect(cluster.grpc[0]).__aenter__())
    for call in (publish(client), join(client), client.who("a"), client.request("a")):
        with pytest.raises(WaxwingError, match="another event loop"):
            asyncio.run(call)
    asyncio.run(client.close())
