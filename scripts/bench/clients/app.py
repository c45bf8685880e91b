"""An application in Python. `measurements/clients.py` describes its arguments and its output."""

from __future__ import annotations

import asyncio
import itertools
import sys
from collections.abc import Awaitable, Callable
from importlib import import_module
from typing import Any, NamedTuple

system, port, mode = sys.argv[1], int(sys.argv[2]), sys.argv[3]
PAYLOAD, TOPICS = b"x" * 128, [f"user:{number}" for number in range(1000)]
counter = itertools.count(1)
tasks: list[asyncio.Task[None]] = []


class Client(NamedTuple):
    publish: Callable[[str, bytes], Awaitable[object]]
    #: Publishes to each topic, and waits once.
    pipeline: Callable[[], Awaitable[object]]
    subscribe: Callable[[str], Awaitable[object]]


def count(payload: bytes = PAYLOAD) -> None:
    assert len(payload) == len(PAYLOAD)
    if next(counter) % len(TOPICS) == 0:
        print(flush=True)


async def waxwing() -> Client:
    client = await import_module("waxwing_client").connect(f"127.0.0.1:{port}")

    async def pipeline() -> None:
        for topic in TOPICS[1:]:
            await client.publish(topic, PAYLOAD, confirm="none")
        await client.publish(TOPICS[0], PAYLOAD)

    async def read(events: Any) -> None:
        async for event in events:
            count(event.data)

    async def subscribe(topic: str) -> None:
        tasks.append(asyncio.create_task(read(await client.subscribe(topic))))

    return Client(client.publish, pipeline, subscribe)


async def redis() -> Client:
    client = import_module("redis.asyncio").Redis(host="127.0.0.1", port=port)
    pubsub = client.pubsub()

    async def pipeline() -> None:
        commands = client.pipeline(transaction=False)
        for topic in TOPICS:
            commands.publish(topic, PAYLOAD)
        await commands.execute()

    async def subscribe(topic: str) -> None:
        await pubsub.subscribe(**{topic: lambda message: count(message["data"])})
        if not tasks:
            tasks.append(asyncio.create_task(pubsub.run()))

    return Client(client.publish, pipeline, subscribe)


async def nats() -> Client:
    client = await import_module("nats").connect(f"nats://127.0.0.1:{port}")

    async def publish(topic: str, payload: bytes) -> None:
        await client.publish(topic, payload)
        await client.flush()

    async def pipeline() -> None:
        for topic in TOPICS:
            await client.publish(topic, PAYLOAD)
        await client.flush()

    async def receive(message: Any) -> None:
        count(message.data)

    async def subscribe(topic: str) -> None:
        await client.subscribe(topic, cb=receive)
        await client.flush()

    return Client(publish, pipeline, subscribe)


async def main() -> None:
    client = await {"waxwing": waxwing, "redis": redis, "nats": nats}[system]()

    async def send() -> None:
        for topic in itertools.cycle(TOPICS):
            await client.publish(topic, PAYLOAD)
            count()

    if mode.startswith("receive"):
        for topic in TOPICS:
            await client.subscribe(topic)
    await client.publish("start", PAYLOAD)
    print(flush=True)
    while mode == "pipeline":
        await client.pipeline()
        print(flush=True)
    senders = {"publish": 1, "publish-64": 64}.get(mode, 0)
    await asyncio.gather(asyncio.Event().wait(), *tasks, *(send() for _ in range(senders)))


def publish_synchronously() -> None:
    if system == "redis":
        client = import_module("redis").Redis(host="127.0.0.1", port=port)
    else:
        client = import_module("waxwing_client.http").Http(f"127.0.0.1:{port}")
    print(flush=True)
    for topic in itertools.cycle(TOPICS):
        client.publish(topic, PAYLOAD)
        count()


if mode == "publish-sync":
    publish_synchronously()
else:
    asyncio.run(main())
