"""A task that is cancelled ends, at whichever step of a call that happens."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

import pytest
from scenario import new_topic, scenario

from waxwing_client import Client, connect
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
        for pending in attachment._pending.values():
            pending.answer.add_done_callback(lambda _: task.cancel())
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
        await asyncio.wait([task], timeout=5)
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
