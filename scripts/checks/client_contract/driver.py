"""The driver of the Python client. A driver for another language does the same.

    driver.py ADDRESS TIMEOUT

It connects with a linger of 30 s and this timeout in seconds. Then it prints `ready`, followed by
the features that its client lacks: `leases`, or `handles` of presences. It also lists the optional
features that it has. Scenarios that need a missing feature are skipped.

    +flush    the command `flush`, and the event `unconfirmed` from the client's callback
    +load     the commands `stream`, `arrive` and `depart`
    +readers  the commands `open`, `read`, `position` and `drop`, and the confirmation `default`
    +who      the command `who`
    +block    the command `block`, if the client keeps its connection meanwhile
    +order    commands that arrive together begin at once, in their order
    +tls      it uses the files in the variables WAXWING_CA and WAXWING_KEY_FILE
    +files    the client reads these files itself

Each input line is a number, the name of a method of `Driver`, and its arguments. Commands run
concurrently. The answer is `NUMBER ok`, perhaps with a value, or `NUMBER error CODE`. Other lines
are events, with `*` for all topics:

    message TOPIC TEXT    gap TOPIC    joined TOPIC KEY    left TOPIC KEY    lost LEASE
    warning TEXT          request TOPIC TEXT               unconfirmed COUNT
    failed TOPIC TEXT CODE

A payload is its text, filled with dots up to SIZE bytes. Events have no dots at the end.

A driver only translates: it adds no timeout, retry or count to its client. A call that times out
before it is sent fails with `no_node` or `timeout`.
"""

from __future__ import annotations

import asyncio
import logging
import sys
import threading
from collections.abc import AsyncIterable, Coroutine
from typing import Any

from waxwing_client import Client, Gap, Joined, Left, Message, WaxwingError, connect


class Driver:
    def __init__(self, client: Client) -> None:
        self.client = client
        self.handles: dict[str, Any] = {}
        self.tasks: dict[str, asyncio.Task[None]] = {}

    def spawn(self, name: str, work: Coroutine[Any, Any, None]) -> None:
        self.tasks[name] = asyncio.create_task(work)

    async def run(self, id: str, verb: str, *arguments: str) -> None:
        try:
            print(id, "ok", await getattr(self, verb)(*arguments) or "")
        except WaxwingError as error:
            print(id, "error", error.code)

    async def report(
        self, topic: str, events: AsyncIterable[object], pause_ms: str = "0", results: str = ""
    ) -> None:
        async for event in events:
            if isinstance(event, Message):
                print("message", topic, text := event.text.partition(".")[0])
                if results:
                    await self.client.publish(results, text)
            elif isinstance(event, Gap):
                print("gap", topic)
            elif isinstance(event, Joined | Left):
                print(type(event).__name__.lower(), topic, event.person.key)
            if int(pause_ms):
                await asyncio.sleep(int(pause_ms) / 1000)

    async def subscribe(self, topic: str, since: str | None = None) -> None:
        self.spawn(topic, self.report(topic, await self.client.subscribe(topic, since=since)))

    async def open(self, handle: str, topic: str, since: str | None = None) -> None:
        """Subscribes, and does not read."""
        self.handles[handle] = await self.client.subscribe(topic, since=since)

    async def read(self, handle: str, results: str = "") -> None:
        """Starts the loop, whose events name the handle. It publishes each text to `results`."""
        self.spawn(handle, self.report(handle, self.handles[handle], results=results))

    async def position(self, handle: str, topic: str) -> str:
        return str(self.handles[handle].position(topic))

    async def drop(self, handle: str) -> None:
        await self.handles.pop(handle).close()

    async def publish(self, topic: str, text: str, size: str, confirm: Any, key: Any = None) -> str:
        """`confirm` is `none`, `node`, `cluster` or `default`. A known key returns `repeated`."""
        data = text.ljust(int(size), ".")
        options = {} if confirm == "default" else {"confirm": confirm}
        published = await self.client.publish(topic, data, once=key, **options)
        return "repeated" * published.repeated

    async def burst(self, topic: str, count: str, size: str) -> None:
        for number in range(int(count)):
            await self.publish(topic, str(number), size, "none")

    async def flush(self) -> None:
        await self.client.flush()

    async def stream(self, topic: str, first: str, count: str) -> None:
        """Publishes numbers without confirmation. The client gets time to write each one alone."""
        for number in range(int(first), int(first) + int(count)):
            try:
                await self.publish(topic, str(number), "0", "none")
            except WaxwingError as error:
                print("failed", topic, number, error.code)
            for _ in range(4):
                await asyncio.sleep(0)

    async def arrive(self, topic: str) -> None:
        """Subscribes, watches and tracks for a user."""
        self.handles[topic] = await self.client.join(topic, "ann")

    async def depart(self, topic: str) -> None:
        await self.handles.pop(topic).close()

    async def who(self, topic: str, _deadline_ms: str = "") -> None:
        """A unary call. The deadline is only for clients whose API takes one for a call."""
        await self.client.who(topic)

    async def track(self, handle: str, topic: str, key: str, id: str) -> None:
        self.handles[handle] = await self.client.track(topic, key, id=id)

    async def update(self, handle: str, meta: str) -> None:
        await self.handles[handle].update(meta)

    async def end(self, handle: str, linger: str) -> None:
        """Answers within the timeout, also without a connection."""
        await self.handles[handle].end(int(linger))

    async def watch(self, topic: str) -> None:
        room = await self.client.join(topic)
        for person in room.people:
            print("joined", topic, person.key)
        self.spawn(topic, self.report(topic, room))

    async def join(self, group: str, topic: str, pause_ms: str = "0") -> None:
        """The member pauses after each event."""
        self.handles[topic] = await self.client.subscribe(topic, group=group)
        self.spawn(topic, self.report(topic, self.handles[topic], pause_ms))

    async def leave(self, topic: str) -> None:
        """Answers after the member's last message."""
        await self.handles[topic].drain()
        await self.tasks[topic]

    async def serve(self, topic: str, concurrency: str = "") -> None:
        """Replies with the request's text. After `wait:MS`, it first waits so long."""

        async def echo(request: Message) -> bytes:
            print("request", topic, request.text)
            if request.text.startswith("wait:"):
                await asyncio.sleep(int(request.text[5:]) / 1000)
            return request.data

        options: dict[str, Any] = {"concurrency": int(concurrency)} if concurrency else {}
        await self.client.serve(topic, echo, **options)

    async def request(self, topic: str, text: str, timeout: str) -> str:
        return (await self.client.request(topic, text, timeout=int(timeout))).text

    async def lease(self, name: str, ttl: str, wait: str) -> int:
        """Returns the fencing token, or fails with `lease_busy`."""
        lease = self.client.lease(name, int(ttl), wait=int(wait))
        held = asyncio.get_running_loop().create_future()

        async def hold() -> None:
            try:
                async with lease:
                    held.set_result(None)
                    await asyncio.Event().wait()
            except WaxwingError as error:
                if held.done():
                    print("lost", name)
                else:
                    held.set_exception(error)

        self.spawn(name, hold())
        await held
        return lease.fence

    async def release(self, name: str) -> None:
        self.tasks[name].cancel()
        await asyncio.wait([self.tasks[name]])

    async def block(self, seconds: str) -> None:
        """Prints `blocked`, and blocks the event loop."""
        print("blocked")
        threading.Event().wait(int(seconds))

    async def close(self) -> None:
        await self.client.close()


async def main() -> None:
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    logging.basicConfig(stream=sys.stdout, format="warning %(message)s")
    options: dict[str, Any] = {"linger": 30, "timeout": int(sys.argv[2])}
    if has_flush := hasattr(Client, "flush"):
        options["on_unconfirmed"] = lambda count: print("unconfirmed", count)
    driver = Driver(await connect(sys.argv[1], **options))
    print("ready +load +readers +who +block +tls +files", "+flush" * has_flush)
    while words := (await asyncio.to_thread(sys.stdin.readline)).split():
        driver.spawn(words[0], driver.run(*words))


if __name__ == "__main__":
    asyncio.run(main())
