"""Presences, rooms and leases of the asynchronous client."""

from __future__ import annotations

import asyncio

import pytest
from scenario import new_topic, scenario, take, until

from waxwing_client import Changed, Joined, Left, Message, WaxwingError, connect
from waxwing_client.lease import LeaseLost
from waxwing_client.session.clock import boot_time
from waxwing_client.testing import Cluster, Fake


@scenario
async def test_tracked_people_are_listed_on_all_nodes(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(cluster.grpc[0]) as client, connect(cluster.grpc[1]) as other:
        async with client.track(topic, "alice", {"seat": "w"}), client.track(topic, "alice") as tab:
            async with client.track(topic, "bob", id="phone"), other.join(topic) as room:
                await until(lambda: len(room.people) == 2, "both are listed")
                alice, bob = await other.who(topic)
                assert (alice.key, bob.key, bob.presences[0].id) == ("alice", "bob", "phone")
                assert {"seat": "w"} in [presence.meta for presence in alice.presences]
                await tab.update("away")
                await until(
                    lambda: "away" in [it.meta for it in room.people[0].presences], "new metadata"
                )
        assert await client.who(topic) == []


@scenario
async def test_room_reports_people_and_messages_in_one_loop(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(cluster.grpc[0]) as client, connect(cluster.grpc[1]) as other:
        async with client.join(topic, "alice", {"seat": "w"}) as room:
            assert [person.key for person in room.people] == ["alice"]
            bob = await other.join(topic, "bob")
            assert "bob" in [person.key for person in bob.people]
            [joined] = await take(room, 1)
            assert isinstance(joined, Joined)
            assert (joined.topic, joined.person.key) == (topic, "bob")
            await bob.publish("hello")
            [message] = await take(room, 1)
            assert isinstance(message, Message)
            assert message.text == "hello"
            await bob.update({"seat": "e"})
            [changed] = await take(room, 1)
            assert isinstance(changed, Changed)
            assert changed.person.presences[0].meta == {"seat": "e"}
            await bob.close()
            [left] = await take(room, 1)
            assert isinstance(left, Left)
            assert left.person.key == "bob"
            assert [person.key for person in room.people] == ["alice"]


@scenario
async def test_room_with_linger_hides_a_reload(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(cluster.grpc[0]) as client, client.join(topic) as watcher:
        async with client.join(topic, "alice", id="tab") as room:
            await room.close(linger=30)
        async with client.join(topic, "alice", "reloaded", id="tab"):
            assert [type(it) for it in await take(watcher, 2)] == [Joined, Changed]
        assert isinstance((await take(watcher, 1))[0], Left)


@scenario
async def test_second_device_of_a_person_is_no_join(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(cluster.grpc[0]) as client, client.join(topic) as room:
        async with client.track(topic, "alice"):
            assert isinstance((await take(room, 1))[0], Joined)
            async with client.track(topic, "alice"):
                [changed] = await take(room, 1)
                assert isinstance(changed, Changed)
                assert len(changed.person.presences) == 2
            assert isinstance((await take(room, 1))[0], Changed)
        assert isinstance((await take(room, 1))[0], Left)


@scenario
async def test_room_without_key_has_no_presence(cluster: Cluster) -> None:
    topic = new_topic()
    async with connect(*cluster.grpc) as client, client.join(topic) as room:
        assert room.people == []
        with pytest.raises(WaxwingError) as raised:
            await room.update("x")
        assert raised.value.code == "not_tracked"


@scenario
async def test_lost_lease_cancels_the_block(
    own_cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with connect(own_cluster.grpc[0]) as client:
        lease = client.lease("nightly", ttl=3600)

        async def hold() -> None:
            async with lease:
                # Without a majority, the lease can't be renewed.
                await asyncio.to_thread(own_cluster.kill, 2)
                await asyncio.to_thread(own_cluster.kill, 3)
                # The last 3 s of the lease begin now.
                skipped = lease.held_for() - 3
                for module in ("lease", "session.calls"):
                    name = f"waxwing_client.{module}.boot_time"
                    monkeypatch.setattr(name, lambda: boot_time() + skipped)
                await asyncio.Event().wait()

        with pytest.raises(LeaseLost) as raised:
            await hold()
        assert raised.value.code == "lease_lost"
        assert lease.lost
        assert lease.held_for() == 0


@pytest.mark.parametrize("is_fake", [False, True])
@scenario
async def test_older_handle_owns_presence_until_another_is_accepted(
    cluster: Cluster, is_fake: bool
) -> None:
    topic = new_topic()
    async with Fake().connect() if is_fake else connect(cluster.grpc[0]) as client:
        old = await client.track(topic, "ann", id="tab")
        with pytest.raises((WaxwingError, TypeError)):
            await client.track(topic, "ann", object() if is_fake else "x" * 2**20, id="tab")
        await old.update("kept")
        async with client.track(topic, "ann", id="tab"):
            await old.update("typing")
            await old.end()
            assert [it.presences[0].meta for it in await client.who(topic)] == ["typing"]
        assert await client.who(topic) == []
