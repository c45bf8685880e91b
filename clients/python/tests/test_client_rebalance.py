"""What operators see of a client, and its moves. The tests send the `go_away` of a rebalance."""

from __future__ import annotations

import asyncio
import socket
import sys
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from scenario import new_topic, scenario, take, until

from waxwing_client import Client, Message, connect
from waxwing_client import _proto as pb
from waxwing_client.session.attachment import Attachment
from waxwing_client.session.settings import read_settings
from waxwing_client.testing import Cluster


def streams(client: Client) -> list[Any]:
    """Return the streams of the session, of the requests and of the members."""
    session = client._session
    return [session._current, client._requests._stream, *(it._stream for it in session.members)]


async def rebalance(client: Client, target: str) -> list[str]:
    """Move one stream after another, the session's last. Return their new addresses."""
    for stream in reversed(streams(client)):
        stream._on_event(pb.Event(go_away=pb.GoAway(reason="rebalance", endpoints=[target])))
        await until(lambda old=stream: old not in streams(client), "a move")  # type: ignore[misc]
    return [it.address for it in streams(client)]


@pytest.fixture(params=["refusing", "silent"])
def unreachable(request: pytest.FixtureRequest) -> Iterator[str]:
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        if request.param == "silent":
            held.listen()
        yield f"127.0.0.1:{held.getsockname()[1]}"


@pytest.mark.parametrize(
    ("file", "program"),
    [("/srv/billing.py", "billing"), ("/srv/shop/__main__.py", "shop"), (None, "python")],
)
def test_default_name_has_program_and_host(
    file: str | None, program: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "__main__", SimpleNamespace(__file__=file))
    assert read_settings([], app="").name == f"{program}@{socket.gethostname()}"


@scenario
async def test_each_stream_has_the_name(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    hellos, send, topic = [], Attachment.hello, new_topic()

    async def record(stream: Attachment, hello: pb.Hello) -> pb.Welcome:
        hellos.append((hello.name, hello.can_move))
        return await send(stream, hello)

    monkeypatch.setattr(Attachment, "hello", record)
    async with connect(cluster.grpc[0], name="billing") as client, client.serve(topic, str):
        await client.request(topic)
    assert hellos == [("billing", True)] * 3


@scenario
async def test_streams_move_or_stay_without_loss(cluster: Cluster, unreachable: str) -> None:
    (first, second, third), topic, service = cluster.grpc, new_topic(), new_topic()
    may_reply, changes = asyncio.Semaphore(0), list[Any]()

    async def echo(request: Message) -> bytes:
        await client.publish(topic, request.data)
        await may_reply.acquire()
        return request.data

    async with connect(first, on_connection=changes.append) as client:
        room = await client.join(topic, "ann")
        await client.serve(service, echo)
        for target, expected in (second, second), (unreachable, second), (first, first):
            reply = asyncio.create_task(client.request(service, target, timeout=30))
            [message] = await take(room, 1)
            assert isinstance(message, Message)
            assert await rebalance(client, target) == [expected] * 3
            assert third in client._session.endpoints
            may_reply.release()
            assert (await reply).text == target
        await client.publish(topic, "last")
        assert isinstance((await take(room, 1))[0], Message)
    assert [it.change for it in changes] == ["moved"] * 3


@scenario
async def test_member_stays_if_the_target_refuses(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    (first, second, _), topic, ask = cluster.grpc, new_topic(), Attachment.ask

    def refuse(stream: Attachment, *arguments: Any, **kind: Any) -> asyncio.Future[pb.Reply]:
        if stream.address == second and "join_group" in kind:
            kind["join_group"] = "not a valid name"
        return ask(stream, *arguments, **kind)

    monkeypatch.setattr(Attachment, "ask", refuse)
    async with connect(first) as client, client.serve(topic, lambda it: it.data):
        await client.request(topic)
        assert await rebalance(client, second) == [second, second, first]
        assert (await client.request(topic, "back")).text == "back"


@scenario
async def test_slow_target_loses_to_no_other_node(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    (first, second, _), start = cluster.grpc, Attachment.connect

    def connect_late(stream: Attachment) -> None:
        asyncio.get_running_loop().call_later(0.6 if stream.address == second else 0, start, stream)

    async with connect(first) as client, client.serve(topic := new_topic(), lambda it: it.data):
        await client.request(topic)
        monkeypatch.setattr(Attachment, "connect", connect_late)
        assert await rebalance(client, second) == [second] * 3
