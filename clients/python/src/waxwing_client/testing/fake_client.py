"""The asynchronous client without nodes."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Iterable, Mapping
from typing import Any

from .._options import (
    check_group,
    check_no_options,
    check_publish,
    check_seconds,
    check_service,
    check_subscription,
)
from .._pattern import matches
from .._reply import RequestHandler, run_handler
from .._tenant import refuse_other_tenant
from ..errors import WaxwingError
from ..model import Identifier, Message, Person, Published, encode, identifier
from ..session.resource import AsyncResource
from ..session.timeout import wait_for
from .memory import Event, Memory


class FakeClient(AsyncResource):
    """Has the methods of `waxwing_client.Client`."""

    def __init__(self, memory: Memory, namespace: str | None = None) -> None:
        self._memory, self._namespace = memory, namespace
        self._streams: list[FakeEvents] = []
        self.connected = False

    async def _open(self) -> None:
        self.connected = True

    def _check_tenant(self) -> None:
        if not self._namespace:
            refuse_other_tenant("default")

    async def close(self) -> None:
        await asyncio.gather(*(it.close() for it in self._streams if it.group))
        self.connected = False

    async def publish(
        self,
        topic: str,
        data: object,
        *,
        event: str = "",
        headers: Mapping[str, str] | None = None,
        confirm: str = "node",
        once: Identifier | None = None,
        exclude_self: bool = False,
    ) -> Published:
        self._check_tenant()
        check_publish(confirm, exclude_self)
        excluded = [it._receive for it in self._streams if exclude_self]
        return self._memory.publish(topic, data, event, headers or {}, once, excluded)

    async def flush(self) -> None:
        await asyncio.sleep(0)  # A task that was created to publish begins first.

    def subscribe(
        self,
        *topics: str,
        patterns: Iterable[str] = (),
        since: str | int | None = None,
        group: str | None = None,
        prefetch: int | None = None,
    ) -> FakeEvents:
        self._check_tenant()
        check_group(group, since, prefetch)
        patterns = check_subscription(topics, patterns)
        self._streams.append(events := FakeEvents(self._memory, topics, patterns, since, group))
        return events

    async def request(
        self,
        topic: str,
        data: object = b"",
        *,
        timeout: float = 5.0,
        event: str = "",
        headers: Mapping[str, str] | None = None,
    ) -> Message:
        self._check_tenant()
        check_seconds("timeout", timeout)
        address, loop = secrets.token_hex(8), asyncio.get_running_loop()
        replies: asyncio.Queue[tuple[bytes, str]] = asyncio.Queue()
        self._memory.callers[address] = lambda it: loop.call_soon_threadsafe(replies.put_nowait, it)
        headers = {**(headers or {}), "waxwing-reply-to": address}
        try:
            if not self._memory.share(Message(topic, encode(data), event, headers=headers)):
                raise WaxwingError("no group serves this topic", code="no_responders")
            payload, error = await wait_for(replies.get(), timeout)
        except asyncio.TimeoutError:
            raise WaxwingError(f"no reply within {timeout:g} s", code="timeout") from None
        finally:
            del self._memory.callers[address]
        if error:
            raise WaxwingError(error, code="request_failed")
        return Message(topic, payload)

    def serve(
        self, topic: str, handler: RequestHandler, *, group: str = "default", concurrency: int = 64
    ) -> FakeService:
        self._check_tenant()
        check_service(topic, handler, group, concurrency)
        service = FakeService(self._memory, topic, handler, group, concurrency, self._namespace)
        self._streams.append(service)
        return service

    async def who(self, topic: str) -> list[Person]:
        self._check_tenant()
        return self._memory.people(topic)

    async def remove(
        self, user: Identifier, topic: str | None = None, *, refuse_for: float | None = None
    ) -> list[str]:
        self._check_tenant()
        check_no_options('remove("ann", refuse_for=60)', topic)
        self._memory.remove(identifier("user", user), topic)
        return []

    def track(
        self, topic: str, key: Identifier, meta: object = None, *, id: Identifier = ""
    ) -> FakeTracked:
        self._check_tenant()
        key, id = identifier("key", key), identifier("id", "" if id is None else id)
        return FakeTracked(self._memory, topic, key, meta, id, self)

    def join(
        self,
        topic: str,
        key: Identifier = "",
        meta: object = None,
        *,
        id: Identifier = "",
        since: str | int | None = None,
    ) -> FakeRoom:
        self._check_tenant()
        tracked = self.track(topic, key, meta, id=id) if key or key == 0 else None
        self._streams.append(room := FakeRoom(self._memory, topic, tracked, since, self))
        return room

    def lease(
        self, name: str, ttl: float = 15.0, *, wait: float | None = None, note: str = ""
    ) -> FakeLease:
        self._check_tenant()
        return FakeLease(self._memory, name, ttl, wait)


class FakeEvents(AsyncResource):
    """Messages of topics and patterns, in a loop."""

    def __init__(
        self,
        memory: Memory,
        topics: tuple[str, ...],
        patterns: tuple[str, ...],
        since: str | int | None,
        group: str | None = None,
    ) -> None:
        self.topics, self.patterns, self.group = topics, patterns, group
        self._memory, self._since = memory, since
        self._loop = asyncio.get_running_loop()
        self._queue: asyncio.Queue[Event | None] = asyncio.Queue()
        self._positions: dict[str, str] = {}
        self._is_open = False

    async def _open(self) -> None:
        if self._is_open:
            return
        self._is_open = True
        if self._since is not None:
            for topic in self.topics:
                for message in self._memory.history(topic, self._since, 1_000_000).messages:
                    self._queue.put_nowait(message)
        if self.group:
            self._memory.members.append(self)
        else:
            self._memory.listeners.append(self._receive)

    def take(self, message: Message) -> None:
        self._receive(message.topic, message)

    async def drain(self) -> None:
        await self.close()

    async def close(self) -> None:
        if self in self._memory.members:
            self._memory.members.remove(self)
        if self._receive in self._memory.listeners:
            self._memory.listeners.remove(self._receive)
        self._loop.call_soon_threadsafe(self._queue.put_nowait, None)

    def position(self, topic: str) -> str:
        return self._positions.get(topic, "0" * 26)

    def __aiter__(self) -> FakeEvents:
        return self

    async def __anext__(self) -> Any:
        await self._open()
        event = await self._queue.get()
        if event is None:
            self._queue.put_nowait(None)  # for other readers
            raise StopAsyncIteration
        if isinstance(event, Message):
            self._positions[event.topic] = event.id
        return event

    def wants(self, topic: str, event: Event) -> bool:
        is_here = topic in self.topics or any(matches(it, topic) for it in self.patterns)
        return is_here and isinstance(event, Message)

    def _receive(self, topic: str, event: Event) -> bool:
        if not self.wants(topic, event):
            return False
        # The event may come from another thread.
        self._loop.call_soon_threadsafe(self._queue.put_nowait, event)
        return True


class FakeService(FakeEvents):
    """Answers the requests of all clients of the same `Fake`."""

    def __init__(
        self,
        memory: Memory,
        topic: str,
        handler: RequestHandler,
        group: str,
        concurrency: int,
        namespace: str | None = None,
    ) -> None:
        super().__init__(memory, (topic,), (), None, group)
        self._namespace, self._handler, self._concurrency = namespace, handler, concurrency
        self._workers: list[asyncio.Task[None]] = []

    async def _open(self) -> None:
        await super()._open()
        while len(self._workers) < self._concurrency:
            self._workers.append(asyncio.create_task(self._work()))

    async def wait(self) -> None:
        await self._open()
        await asyncio.wait(self._workers)

    async def close(self) -> None:
        await super().close()
        await asyncio.gather(*self._workers)

    async def _work(self) -> None:
        async for message in self:
            reply = await run_handler(self._handler, message, self._namespace)
            if caller := self._memory.callers.get(message.headers.get("waxwing-reply-to")):
                caller(reply)


class FakeTracked(AsyncResource):
    """One presence."""

    def __init__(
        self,
        memory: Memory,
        topic: str,
        key: str,
        meta: object,
        id: str,
        client: FakeClient | None = None,
    ) -> None:
        self._client = client
        self.id = id or secrets.token_hex(8)
        self._memory, self._name, self._meta = memory, (topic, key, self.id), meta

    async def _open(self) -> None:
        self._memory.track(*self._name, self._meta)
        self._memory.handles[self._name] = self

    async def update(self, meta: object) -> None:
        if self._client:
            self._client._check_tenant()
        owner = self._memory.handles.get(self._name)
        if isinstance(owner, FakeTracked) and owner._client is not self._client:
            text = "another client has taken the presence over"
            raise WaxwingError(text, code="not_owner")
        self._memory.track(*self._name, meta)

    async def end(self, linger: float = 0) -> None:
        if self._memory.handles.get(self._name, self) is self:
            self._memory.handles.pop(self._name, None)
            self._memory.untrack(*self._name)

    async def close(self) -> None:
        await self.end()


class FakeRoom(FakeEvents):
    """The messages and people of a topic, in a loop."""

    def __init__(
        self,
        memory: Memory,
        topic: str,
        tracked: FakeTracked | None,
        since: str | int | None,
        client: FakeClient | None = None,
    ) -> None:
        super().__init__(memory, (topic,), (), since)
        self._client = client or FakeClient(memory)
        self.topic, self._tracked = topic, tracked

    async def _open(self) -> None:
        if not self._is_open and self._tracked:
            await self._tracked
        await super()._open()

    async def close(self, linger: float = 0) -> None:
        check_seconds("linger", linger)
        await super().close()
        if self._tracked:
            await self._tracked.close()

    @property
    def people(self) -> list[Person]:
        return self._memory.people(self.topic)

    async def publish(self, data: object, **options: Any) -> Published:
        return await self._client.publish(self.topic, data, **options)

    async def update(self, meta: object) -> None:
        if not self._tracked:
            raise WaxwingError(
                "you are not listed in this room; join it with a key", code="not_tracked"
            )
        await self._tracked.update(meta)

    def wants(self, topic: str, event: Event) -> bool:
        return topic == self.topic


class FakeLease:
    """A lease that one client of the same `Fake` holds at a time."""

    def __init__(self, memory: Memory, name: str, ttl: float, wait: float | None) -> None:
        self.name, self.ttl, self.fence, self.lost = name, ttl, 0, True
        self._memory, self._wait = memory, wait

    def held_for(self) -> float:
        return 0.0 if self.lost else self.ttl

    async def __aenter__(self) -> FakeLease:
        if not self._try_acquire():
            try:
                await wait_for(self._acquire(), self._wait)
            except asyncio.TimeoutError:
                text = f"another client holds the lease {self.name}; try again later"
                raise WaxwingError(text, code="lease_busy") from None
            except asyncio.CancelledError:
                if self._memory.holders.get(self.name) is self:
                    await self.__aexit__()
                raise
        self.fence = next(self._memory.fences)
        self.lost = False
        return self

    async def __aexit__(self, *_: object) -> None:
        self.lost = True
        self._memory.holders.pop(self.name, None)
        for wake in tuple(self._memory.waiting):
            wake()

    def _try_acquire(self) -> bool:
        return self._memory.holders.setdefault(self.name, self) is self

    async def _acquire(self) -> None:
        # Another thread may release the lease.
        released, loop = asyncio.Event(), asyncio.get_running_loop()

        def wake() -> None:
            loop.call_soon_threadsafe(released.set)

        self._memory.waiting.append(wake)
        try:
            while not self._try_acquire():
                await released.wait()
                released.clear()
        finally:
            self._memory.waiting.remove(wake)
