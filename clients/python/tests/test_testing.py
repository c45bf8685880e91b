"""The fakes and the fixtures for applications."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys

import pytest
from conftest import wait_for

from waxwing_client import (
    Changed,
    Client,
    Joined,
    Left,
    Message,
    NoNodeError,
    Published,
    WaxwingError,
    connect,
)
from waxwing_client.http import Http
from waxwing_client.testing import Cluster, Fake


@pytest.fixture(params=["fake", "nodes"])
def http(request: pytest.FixtureRequest) -> Http:
    """Return the fake, and then a client of real nodes: both must behave alike."""
    if request.param == "fake":
        return Fake()
    cluster: Cluster = request.getfixturevalue("cluster")
    return Http(*cluster.http)


def connected(http: Http, cluster: Cluster) -> Client:
    """Return an asynchronous client of the same topics."""
    return http.connect() if isinstance(http, Fake) else connect(*cluster.grpc)


def test_fake_answers_like_nodes(http: Http) -> None:
    topic = f"history:{os.urandom(8).hex()}"
    results = http.publish_many([(topic, "a"), Message(topic, b"b", "x")], confirm="cluster")
    assert [type(result) for result in results] == [Published, Published]
    http.publish(topic, {"n": 1}, headers={"from": "me"}, confirm="cluster")
    page = http.history(topic, limit=2)
    assert [(message.text, message.event) for message in page.messages] == [("a", ""), ("b", "x")]
    rest = http.history(topic, since=page.position)
    assert [(message.json(), message.headers) for message in rest.messages] == [
        ({"n": 1}, {"from": "me"})
    ]
    assert (page.more, rest.more, rest.recovered) == (True, False, True)
    assert http.history(topic, since=1).messages == rest.messages
    assert http.history(topic, since=rest.position).messages == []
    assert len(http.history(topic, since="5m").messages) == 3

    http.present(topic, "bob")
    http.present(topic, "alice", {"seat": "w"}, id="phone")
    http.present(topic, "alice", id="laptop")
    alice, bob = http.who(topic)
    assert (alice.key, bob.key) == ("alice", "bob")
    assert [(it.id, it.meta) for it in alice.presences] == [
        ("laptop", None),
        ("phone", {"seat": "w"}),
    ]
    assert http.count(topic) == 2
    assert next(http.watch(topic)) == http.who(topic)
    http.absent(topic, "bob")
    http.absent(topic, "nobody")
    assert [person.key for person in http.who(topic)] == ["alice"]


def test_asynchronous_fake_answers_like_nodes(http: Http, cluster: Cluster) -> None:
    topic = f"history:{os.urandom(8).hex()}"

    async def main() -> None:
        async with connected(http, cluster) as client:
            await client.publish(topic, "early", confirm="cluster")
            async with client.subscribe(topic, since="5m") as events:
                await client.publish(topic, {"n": 1}, event="late", confirm="cluster")
                first, second = await anext(events), await anext(events)
                assert isinstance(first, Message)
                assert isinstance(second, Message)
                assert (first.text, second.event, second.json()) == ("early", "late", {"n": 1})
            async with client.join(topic, "alice", {"seat": "w"}) as room:
                assert [person.key for person in room.people] == ["alice"]
                bob = await client.track(topic, "bob", id="phone")
                event = await anext(room)
                assert isinstance(event, Joined)
                assert event.person.key == "bob"
                await bob.update({"seat": "b"})
                event = await anext(room)
                assert isinstance(event, Changed)
                assert event.person.presences[0].meta == {"seat": "b"}
                await room.publish("hello")
                event = await anext(room)
                assert isinstance(event, Message)
                await bob.end()
                event = await anext(room)
                assert isinstance(event, Left)
                assert [person.key for person in await client.who(topic)] == ["alice"]
            async with connected(http, cluster) as other:
                async with client.lease(topic) as lease:
                    assert lease.held_for() > 0
                    assert lease.fence > 0
                    with pytest.raises(WaxwingError) as raised:
                        await other.lease(topic, wait=0).__aenter__()
                    assert raised.value.code == "lease_busy"
                    waiting = asyncio.create_task(other.lease(topic).__aenter__())
                    await asyncio.sleep(0)  # the task begins to wait
                next_lease = await waiting
                assert next_lease.fence > lease.fence
                await next_lease.__aexit__(None, None, None)

    asyncio.run(asyncio.wait_for(main(), 30))


def test_fake_subscriber_receives_messages_of_threads() -> None:
    async def main() -> None:
        fake = Fake()
        async with fake.connect().subscribe(patterns=["room:*"]) as events:
            await asyncio.to_thread(fake.publish, "other", "no")
            published = await asyncio.to_thread(fake.publish, "room:1", "yes")
            assert published.subscriptions == 1
            event = await asyncio.wait_for(anext(events), 10)
            assert isinstance(event, Message)
            assert event.text == "yes"

    asyncio.run(main())


def test_nodes_end_with_a_killed_process() -> None:
    program = (
        "from waxwing_client.testing import Cluster; import time\n"
        "print(Cluster().http[0], flush=True); time.sleep(60)"
    )
    command = [sys.executable, "-c", program]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        address = process.stdout.readline().strip()
        assert Http(address).count("room:1") == 0
        process.send_signal(signal.SIGKILL)

    def has_ended() -> bool:
        try:
            Http(address).count("room:1")
        except NoNodeError:
            return True
        return False

    wait_for(has_ended, "the node has ended")


def test_node_can_be_killed_right_after_its_start() -> None:
    with Cluster(nodes=1) as cluster:
        cluster.kill(1)
        cluster.restart(1)
        assert Http(*cluster.http).publish("room:1", "hello").id


def test_fake_separates_tenants_and_notes_removals() -> None:
    fake = Fake()
    fake.publish("room:1", "hello", namespace="tenant-7")
    fake.present("room:1", "ann", namespace="tenant-7")
    assert (fake.messages, fake.who("room:1")) == ([], [])
    assert fake.messages_of("tenant-7")[0].text == "hello"
    assert fake.count("room:1", namespace="tenant-7") == 1
    assert asyncio.run(fake.connect(namespace="tenant-7").remove("ann")) == []
    assert fake.remove("bob", "room:1") == []
    assert (fake.removed("tenant-7"), fake.removed()) == ([("ann", None)], [("bob", "room:1")])
    assert fake.count("room:1", namespace="tenant-7") == 0
