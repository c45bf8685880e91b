"""Reports of publishes without confirmation, over a line that swallows bytes and breaks."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager, suppress

import pytest
from scenario import new_topic, scenario, take, until

from waxwing_client import Client, Message, WaxwingError, connect
from waxwing_client import _proto as pb
from waxwing_client.session import attachment
from waxwing_client.session.attachment import Attachment
from waxwing_client.session.losses import Flushes
from waxwing_client.session.settings import split_address
from waxwing_client.testing import Cluster, Fake


class Line:
    def __init__(self, target: str) -> None:
        self.is_frozen, self.swallowed = False, b""
        self.reports: list[int] = []
        self._target = target
        self._writers: list[asyncio.StreamWriter] = []

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        answers, node = await asyncio.open_connection(*split_address(self._target))
        self._writers += [writer, node]
        await asyncio.gather(self._carry(reader, node), self._carry(answers, writer))

    async def _carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            while data := await reader.read(65536):
                if self.is_frozen:
                    self.swallowed += data
                else:
                    writer.write(data)

    def cut(self) -> None:
        while self._writers:
            self._writers.pop().close()
        self.is_frozen = False

    def report(self, count: int) -> None:
        self.reports.append(count)
        raise RuntimeError("a fault of the application")


@asynccontextmanager
async def behind_line(cluster: Cluster) -> AsyncIterator[tuple[Client, Line]]:
    line = Line(cluster.grpc[0])
    async with await asyncio.start_server(line.accept, "127.0.0.1", 0) as server:
        address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        try:
            async with connect(address, on_unconfirmed=line.report) as client:
                yield client, line
        finally:
            line.cut()


async def code_of(call: Awaitable[object]) -> str:
    with pytest.raises(WaxwingError) as raised:
        await call
    return raised.value.code


def stream_of(client: Client) -> Attachment:
    assert client._session._sender
    return client._session._sender


@scenario
async def test_publishes_after_a_thaw_keep_their_order(cluster: Cluster) -> None:
    async with (
        behind_line(cluster) as (client, line),
        connect(cluster.grpc[0]) as other,
        other.subscribe("thaw") as events,
    ):
        line.is_frozen = True
        stream_of(client)._liveness._checked -= 60
        publishes = asyncio.gather(
            *(
                client.publish("thaw", f"{it}", confirm="none" if it % 2 else "node")
                for it in range(4)
            )
        )
        await until(lambda: b"_waxwing_ping" in line.swallowed, "a ping")
        line.cut()
        await publishes
        received = [await anext(events) for _ in range(4)]
        assert [it.text for it in received if isinstance(it, Message)] == ["0", "1", "2", "3"]


@pytest.mark.parametrize("running", [0, 2])
@scenario
async def test_loss_fails_running_flushes_or_the_next(
    cluster: Cluster, caplog: pytest.LogCaptureFixture, running: int
) -> None:
    async with behind_line(cluster) as (client, line):
        await client.publish("t", "kept", confirm="none")
        await client.flush()
        line.is_frozen = True
        for _ in range(3):
            await client.publish("t", "lost", confirm="none")
        flushes = [asyncio.create_task(client.flush()) for _ in range(running)]
        # The client refuses this itself, which confirms nothing.
        assert await code_of(client.publish("t", bytes(20 << 20))) == "payload_too_large"
        await until(lambda: line.swallowed.count(b"lost") == 3, "the messages are sent")
        line.cut()
        await until(lambda: line.reports, "a report")
        for flush in flushes or [asyncio.create_task(client.flush())]:
            assert await code_of(flush) == "outcome_unknown"
        await client.publish("t", "kept", confirm="none")
        await client.flush()
    assert (line.reports, caplog.text.count("up to 3 messages")) == ([3], 1)
    assert await code_of(client.flush()) == "closed"


@scenario
async def test_flush_follows_messages_to_the_next_connection(cluster: Cluster) -> None:
    topic = new_topic()
    async with behind_line(cluster) as (client, line), connect(cluster.grpc[0]) as other:
        events = await other.subscribe(topic)
        stream_of(client)._tasks[-1].cancel()  # Without its writer, the message stays queued.
        await client.publish(topic, "queued", confirm="none")
        line.cut()
        await client.flush()
        assert stream_of(client)._confirmed == 1
        assert isinstance((await take(events, 1))[0], Message)
    assert line.reports == []


@scenario
async def test_flush_waits_for_publish_without_connection(cluster: Cluster) -> None:
    async with behind_line(cluster) as (client, _):
        await stream_of(client).close()
        publish = asyncio.create_task(client.publish("t", "", confirm="none"))
        await client.flush()
        assert (publish.done(), stream_of(client).unconfirmed) == (True, 0)


@scenario
async def test_quiet_client_confirms_its_last_publish(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(attachment, "CHECK", 600)
    async with connect(cluster.grpc[0]) as client:
        await client.publish("t", "", confirm="none")
        await until(lambda: not stream_of(client).unconfirmed, "a confirmation")


@scenario
async def test_messages_to_a_superseded_stream_are_reported(cluster: Cluster) -> None:
    async with behind_line(cluster) as (client, line):
        await client.publish("t", "", confirm="none")
        stream_of(client)._on_reply(pb.Reply(error=pb.Error(code="superseded")))
        await client.publish("t", "")
    assert line.reports == [1]


@scenario
async def test_lost_reply_is_reported(cluster: Cluster) -> None:
    topic = new_topic()
    async with behind_line(cluster) as (client, line):

        def handle(_: object) -> str:
            line.is_frozen = True
            return "lost"

        await client.serve(topic, handle)
        request = asyncio.create_task(code_of(client.request(topic, timeout=50)))
        await until(lambda: b"lost" in line.swallowed, "the reply is sent")
        line.cut()
        await request
    assert line.reports == [1]


@scenario
async def test_refusals_fail_one_flush_with_few_warnings(
    cluster: Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    async with connect(cluster.grpc[0]) as client:
        for _ in range(100):
            await client.publish("", "", confirm="none")
        code = await code_of(client.publish("", ""))
        assert 0 < caplog.text.count("has refused a message") < 10
        assert await code_of(client.flush()) == code
        await client.flush()


@scenario
async def test_fake_flush_follows_earlier_publishes() -> None:
    client = Fake().connect()
    publish = asyncio.create_task(client.publish("t", "", confirm="none"))
    await client.flush()
    assert publish.done()


@scenario
async def test_earlier_flush_leaves_loss_for_later_one() -> None:
    flushes = Flushes()

    async def lose_later_publish() -> None:
        flushes.end_publish(flushes.begin_publish(), None)
        flushes.fail(WaxwingError("lost", code="outcome_unknown"))

    for confirm in (lose_later_publish, lambda: asyncio.sleep(0)):
        with pytest.raises(WaxwingError, match="lost"):
            await flushes.flush(confirm, 600)
    await flushes.flush(lambda: asyncio.sleep(0), 600)
