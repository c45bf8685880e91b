"""Clients while nodes are killed, or restarted with a drain."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from functools import partial

import pytest
from conftest import waxwing
from scenario import new_topic, scenario, take, until

from waxwing_client import Client, Gap, Message, NoNodeError, Room, Subscription, connect
from waxwing_client.http import Http
from waxwing_client.session import session
from waxwing_client.testing import Cluster


class Publisher:
    """Publishes numbers to a topic, one after another."""

    def __init__(self, client: Client, topic: str, pause: float) -> None:
        self.client, self.topic, self.pause = client, topic, pause
        self.sent = 0
        #: Numbers whose publish had no answer.
        self.unknown: set[int] = set()
        #: Numbers that two nodes have. They survive a killed node.
        self.safe: set[int] = set()

    async def run(self) -> None:
        while True:
            number, self.sent = self.sent, self.sent + 1
            try:
                published = await self.client.publish(self.topic, number, confirm="cluster")
                if published.copies == 2:
                    self.safe.add(number)
            except NoNodeError:
                self.unknown.add(number)
            await asyncio.sleep(self.pause)

    async def is_heard(self, received: list[int]) -> None:
        """Wait until a message from here on has arrived."""
        sent = self.sent
        await until(lambda: bool(received) and received[-1] > sent, "new messages")


@contextlib.asynccontextmanager
async def publishing(client: Client, topic: str, pause: float = 0.002) -> AsyncIterator[Publisher]:
    """Publish until the block ends."""
    publisher = Publisher(client, topic, pause)
    task = asyncio.create_task(publisher.run())
    try:
        yield publisher
    finally:
        task.cancel()


async def collect(events: Subscription | Room, received: list[int], gaps: list[Gap]) -> None:
    """Sort the events of a topic."""
    async for event in events:
        if isinstance(event, Message):
            received.append(event.json())
        elif isinstance(event, Gap):
            gaps.append(event)


async def next_message(events: Subscription | Room) -> Message:
    """Return the next message, and skip reports of gaps and people."""
    while True:
        [event] = await take(events, 1)
        if isinstance(event, Message):
            return event


async def restart(cluster: Cluster, number: int) -> None:
    """Stop a node with a drain, and start it again."""
    await asyncio.to_thread(
        waxwing, "drain", "--wait", "--grace", "10s", "--node", cluster.grpc[number - 1]
    )
    await asyncio.to_thread(cluster.restart, number)


@pytest.mark.parametrize("kind", ["test", "history"])
@scenario
async def test_drained_nodes_lose_and_repeat_nothing(
    own_cluster: Cluster, kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The client must move when the nodes have answered, and not when these times are over.
    for limit in ("FENCE_MAX", "OVERLAP_MAX"):
        monkeypatch.setattr(session, limit, 60)
    topic = new_topic(kind)
    received: list[int] = []
    gaps: list[Gap] = []
    async with connect(own_cluster.grpc[0]) as client, connect(own_cluster.grpc[1]) as other:
        async with client.subscribe(topic) as events, publishing(other, topic) as publisher:
            reader = asyncio.create_task(collect(events, received, gaps))
            for number in (1, 2, 3):
                await restart(own_cluster, number)
                await publisher.is_heard(received)
            reader.cancel()
        assert publisher.unknown == set()
        assert received == list(range(len(received)))
        assert gaps == []


@pytest.mark.parametrize("killed", [1, 2], ids=["of_subscriber", "of_publisher"])
@scenario
async def test_killed_node_loses_and_repeats_nothing_with_history(
    own_cluster: Cluster, killed: int
) -> None:
    topic = new_topic("history")
    pause = (
        0.05  # `waxwing dev` keeps 100 messages, which must be enough for the time without a node.
    )
    received: list[int] = []
    gaps: list[Gap] = []
    async with connect(own_cluster.grpc[0]) as client, connect(own_cluster.grpc[1]) as other:
        async with client.subscribe(topic) as events, publishing(other, topic, pause) as publisher:
            reader = asyncio.create_task(collect(events, received, gaps))
            await publisher.is_heard(received)
            await asyncio.to_thread(own_cluster.kill, killed)
            await publisher.is_heard(received)
            await asyncio.to_thread(own_cluster.restart, killed)
            await publisher.is_heard(received)
            reader.cancel()
        assert gaps == []
        assert len(received) == len(set(received))
        expected = {number for number in publisher.safe if number <= max(received)}
        assert expected
        assert expected <= set(received)


@scenario
async def test_loop_continues_after_gap_when_node_is_killed(own_cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(own_cluster.grpc[0]) as client, connect(own_cluster.grpc[1]) as other:
        async with client.subscribe(topic) as events, client.subscribe(patterns=["x*"]) as quiet:
            await asyncio.to_thread(own_cluster.kill, 1)
            assert await take(events, 1) == [Gap((topic,), "reconnected")]
            assert await take(quiet, 1) == [Gap(("x*",), "reconnected")]
            assert (await other.publish(topic, "hello", confirm="cluster")).subscriptions == 1
            assert (await next_message(events)).text == "hello"


@scenario
async def test_client_leaves_frozen_node_within_seconds(cluster: Cluster) -> None:
    topic, is_frozen = new_topic(), asyncio.Event()
    writers: list[asyncio.StreamWriter] = []

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers.append(writer)
        while (data := await reader.read(1 << 16)) and not is_frozen.is_set():
            writer.write(data)

    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        from_node, to_node = await asyncio.open_connection(*cluster.grpc[0].split(":"))
        await asyncio.gather(copy(reader, to_node), copy(from_node, writer))

    proxy = await asyncio.start_server(forward, "127.0.0.1", 0)
    try:
        async with connect(f"127.0.0.1:{proxy.sockets[0].getsockname()[1]}") as client:
            async with client.subscribe(topic) as events:
                is_frozen.set()
                assert await take(events, 1, seconds=20) == [Gap((topic,), "reconnected")]
    finally:
        proxy.close()
        for writer in writers:
            writer.close()


@scenario
async def test_killed_node_causes_no_leave(own_cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(own_cluster.grpc[0]) as client, connect(own_cluster.grpc[1]) as other:
        await client.track(topic, "alice", "here")
        for address in own_cluster.http[1:]:
            await until(partial(Http(address).count, topic), "the other nodes list alice")
        async with other.join(topic) as room:
            assert [person.key for person in room.people] == ["alice"]
            await asyncio.to_thread(own_cluster.kill, 1)
            await until(lambda: client.node not in ("", "a"), "alice's client is connected again")
            await client.publish(topic, "back")
            events = [await take(room, 1)]
            while not isinstance(events[-1][0], Message):
                events.append(await take(room, 1))
            assert [type(event) for [event] in events if not isinstance(event, Gap)] == [Message]
            [alice] = await other.who(topic)
            assert alice.presences[0].meta == "here"


@scenario
async def test_client_reconnects_after_all_nodes_stopped(caplog: pytest.LogCaptureFixture) -> None:
    topic = new_topic()
    with Cluster(nodes=1) as cluster:
        async with connect(*cluster.grpc, timeout=1) as client:
            async with client.join(topic, "alice") as room:
                await asyncio.to_thread(cluster.kill, 1)
                with pytest.raises(NoNodeError) as raised:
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
