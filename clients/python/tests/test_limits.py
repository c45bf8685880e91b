"""Input past a limit: the refusal is quick and clear, and costs only that request."""

from __future__ import annotations

import asyncio
import os
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from conftest import Secured, accepts, free_port, wait_for
from scenario import new_topic, scenario, take

from waxwing_client import Client, Message, WaxwingError, connect
from waxwing_client.http import Http
from waxwing_client.testing import Cluster

#: Past the limits of names, metadata and headers. Past that of payloads. Past `limits.frame`.
LONG, LARGE, HUGE = "x" * (20 << 10), "x" * (2 << 20), "x" * (5 << 20)
#: A refusal that waits for the timeout of its call outlasts the scenario.
HOUR = 3600

GRPC: list[tuple[str, Callable[[Client], Awaitable[object]]]] = [
    ("payload_too_large", lambda it: it.publish("t", LARGE)),
    ("payload_too_large", lambda it: it.publish("t", HUGE)),
    ("payload_too_large", lambda it: it.publish("t", HUGE, confirm="none")),
    ("headers_too_large", lambda it: it.publish("t", "", event=LONG)),
    ("headers_too_large", lambda it: it.publish("t", "", headers={"a": LONG})),
    ("frame_too_large", lambda it: it.publish("t", "", headers={"a": HUGE})),
    ("topic_too_long", lambda it: it.publish(LONG, "")),
    ("topic_empty", lambda it: it.publish("", "")),
    ("topic_control_character", lambda it: it.publish("a\nb", "")),
    ("frame_too_large", lambda it: it.publish(HUGE, "")),
    ("topic_too_long", lambda it: it.subscribe("t", LARGE)),
    ("topic_too_long", lambda it: it.subscribe(patterns=[LONG])),
    ("frame_too_large", lambda it: it.subscribe(HUGE)),
    ("frame_too_large", lambda it: it.subscribe(*(f"{n:01000}" for n in range(5000)))),
    ("invalid", lambda it: first(it, since=LONG)),
    ("frame_too_large", lambda it: first(it, since=HUGE)),
    ("metadata_too_large", lambda it: it.track("t", "ann", LONG)),
    ("metadata_too_large", lambda it: it.track("t", "ann", HUGE)),
    ("metadata_too_large", lambda it: it.join("t", "ann", HUGE)),
    ("key_too_long", lambda it: it.track("t", LONG)),
    ("id_too_long", lambda it: it.track("t", "ann", id=LONG)),
    ("frame_too_large", lambda it: it.track("t", HUGE)),
    ("frame_too_large", lambda it: it.join(HUGE)),
    ("topic_too_long", lambda it: it.who(LONG)),
    ("frame_too_large", lambda it: it.who(HUGE)),
    ("unlawful", lambda it: it.lease(LONG).__aenter__()),
    ("unlawful", lambda it: it.lease("job", note=LONG).__aenter__()),
    ("unlawful", lambda it: it.lease("job", ttl=1e9).__aenter__()),
    ("frame_too_large", lambda it: it.lease(HUGE).__aenter__()),
]

HTTP: list[tuple[str, Callable[[Http], object]]] = [
    ("payload_too_large", lambda it: it.publish("t", LARGE)),
    ("payload_too_large", lambda it: it.publish("t", HUGE)),
    ("payload_too_large", lambda it: it.publish("t", bytes(40 << 20))),
    ("payload_too_large", lambda it: it.publish("t", LARGE, headers={"a": "b"})),
    ("payload_too_large", lambda it: it.publish_many([("t", LONG)] * 300)),
    ("bad_json", lambda it: it.publish_many([("t", "")] * 1001)),
    ("headers_too_large", lambda it: it.publish("t", "", event=LONG)),
    ("headers_too_large", lambda it: it.publish("t", "", event=LARGE)),
    ("headers_too_large", lambda it: it.publish("t", "", headers={"a": LONG})),
    ("topic_too_long", lambda it: it.publish(LONG, "")),
    ("topic_too_long", lambda it: it.publish(LARGE, "")),
    ("topic_empty", lambda it: it.publish("", "")),
    ("topic_control_character", lambda it: it.publish("a\nb", "")),
    ("bad_json", lambda it: it.publish("\ud800", "")),
    ("metadata_too_large", lambda it: it.present("t", "ann", LONG)),
    ("metadata_too_large", lambda it: it.present("t", "ann", HUGE)),
    ("key_too_long", lambda it: it.present("t", "x" * 257)),
    ("id_too_long", lambda it: it.present("t", "ann", id="x" * 257)),
    ("key_empty", lambda it: it.present("t", "")),
    ("bad_ttl", lambda it: it.present("t", "ann", ttl=3601)),
    ("uri_too_long", lambda it: it.absent("t", LARGE)),
    ("topic_too_long", lambda it: it.who("x" * 1025)),
    ("bad_topic_encoding", lambda it: it.who("\ud800")),
    ("uri_too_long", lambda it: it.count(LARGE)),
    ("uri_too_long", lambda it: next(it.watch(LARGE))),
    ("uri_too_long", lambda it: it.history("t", since=LARGE)),
]


async def first(client: Client, since: str) -> object:
    """Return the first event of a topic with history."""
    async with client.subscribe(new_topic("history"), since=since) as events:
        return await anext(events)


async def texts_or_gaps(events: AsyncIterator[object], count: int) -> list[object]:
    """Return the next events. A new connection would put a gap between the texts."""
    return [it.text if isinstance(it, Message) else it for it in await take(events, count)]


@contextmanager
def node_with(*options: str) -> Iterator[str]:
    """Start a node, and return its gRPC address."""
    grpc, peer, http = (f"127.0.0.1:{free_port()}" for _ in range(3))
    command = [os.environ["WAXWING_BIN"], "start", "--name", "a", *options]
    command += ["--listen-grpc", grpc, "--listen-peer", peer, "--listen-http", http]
    with subprocess.Popen(command) as node:
        try:
            wait_for(lambda: accepts(Http(http)), "the node is ready")
            yield grpc
        finally:
            node.kill()


@contextmanager
def refused(code: str, row: int) -> Iterator[None]:
    """Expect an error with this code, and with a text that fits into a log."""
    with pytest.raises(WaxwingError) as raised:
        yield
    assert raised.value.code == code, f"row {row}: {raised.value!s:.500}"
    assert len(str(raised.value)) < 500, f"row {row}"


@scenario
async def test_grpc_refusal_costs_only_its_request(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(cluster.grpc[0], timeout=HOUR) as client, client.join(topic, "bob") as room:
        for row, (code, call) in enumerate(GRPC):
            others = asyncio.gather(room.publish(row, confirm="cluster"), client.who(topic))
            with refused(code, row):
                await call(client)
            await others
            await room.publish("after")
            assert await texts_or_gaps(room, 2) == [str(row), "after"]


@scenario
async def test_pattern_past_the_limit_costs_only_its_request(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(cluster.grpc[0], timeout=HOUR) as client, client.join(topic, "bob") as room:
        # The node accepts these patterns, so their time is not part of the refusal.
        async with client.subscribe(patterns=[f"p{n}*" for n in range(9_999)]):
            others = asyncio.gather(room.publish("before", confirm="cluster"), client.who(topic))
            with refused("too_many_patterns", 0):
                await client.subscribe(patterns=["last*", "one-more*"])
            await others
        await room.publish("after")
        assert await texts_or_gaps(room, 2) == ["before", "after"]


@pytest.mark.parametrize(("payload", "frame"), [(8 << 10, 32 << 10), (5 << 20, 6 << 20)])
@scenario
async def test_client_follows_the_frame_limit_of_its_node(payload: int, frame: int) -> None:
    with node_with(f"--limits-payload={payload}B", f"--limits-frame={frame}B") as address:
        async with connect(address, timeout=HOUR) as client, client.subscribe("t") as events:
            with refused("payload_too_large", 0):
                await client.publish("t", bytes(frame))
            # Together they are larger than a frame.
            await asyncio.gather(*(client.publish("u", bytes(8 << 10)) for _ in range(20)))
            await client.publish("t", bytes(payload))
            [message] = await take(events, 1)
            assert isinstance(message, Message)
            assert len(message.data) == payload


@pytest.mark.parametrize("tls", [False, True])
def test_http_refusal_costs_only_its_request(cluster: Cluster, secured: Secured, tls: bool) -> None:
    topic = new_topic()
    # A request that reaches its timeout has another code.
    if tls:
        client = Http(secured.http, ca=secured.ca, key=secured.key, timeout=60)
    else:
        client = Http(*cluster.http, timeout=60)
    watch = client.watch(topic)
    assert next(watch) == []
    for row, (code, call) in enumerate(HTTP):
        with refused(code, row):
            call(client)
        assert client.publish(topic, "after").id
    client.present(topic, "ann")
    assert [person.key for person in next(watch)] == ["ann"]


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ({"key": "x" * 9000}, "unauthenticated"),
        ({"key": LONG}, "invalid"),
        ({"namespace": LONG}, "invalid"),
        ({"namespace": "a\nb"}, "invalid"),
        ({"namespace": "café"}, "invalid"),
    ],
)
@scenario
async def test_long_key_or_namespace_is_refused(
    secured: Secured, options: dict[str, Any], code: str
) -> None:
    with refused(code, 0):
        await connect(secured.grpc, ca=secured.ca, **options)
    with refused(code, 1):
        Http(secured.http, ca=secured.ca, timeout=60, **options).publish("t", "")


@pytest.mark.parametrize("name", [".", "..", "a/../b", "/", "%2e", "?#", " ", "presence", "count"])
def test_names_that_look_like_paths_work(cluster: Cluster, name: str) -> None:
    with Http(cluster.http[0]) as client:
        client.present(name, name, id=name)
        [person] = next(client.watch(name))
        assert (person.key, person.presences[0].id) == (name, name)
        assert client.who(name) == [person]
        assert client.publish(name, "").id
        client.absent(name, name, id=name)
        assert client.count(name) == 0


@pytest.mark.parametrize("event", ["a\r\nb", " a ", "é", "..", "x" * 16_000])
def test_event_name_arrives_unchanged(http: Http, event: str) -> None:
    topic = new_topic("history")
    http.publish(topic, "", event=event, confirm="cluster")
    assert [message.event for message in http.history(topic).messages] == [event]


def test_largest_payload_fits_beside_headers(http: Http) -> None:
    assert http.publish(new_topic(), bytes(1 << 20), headers={"a": "b"}).id
