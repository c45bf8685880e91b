"""The rules that the asynchronous client shares with the nodes."""

from __future__ import annotations

import dataclasses
import pickle
from datetime import timezone

import pytest

from waxwing_client import _proto as pb
from waxwing_client._pattern import matches
from waxwing_client.events import Changed, Joined, Left
from waxwing_client.model import Message
from waxwing_client.session.duplicates import Duplicates
from waxwing_client.session.frame import encode_frame
from waxwing_client.session.positions import Positions, before
from waxwing_client.session.roster import Roster
from waxwing_client.session.topics import to_messages


@pytest.mark.parametrize(
    ("pattern", "topic", "expected"),
    [
        ("*", "anything", True),
        ("room:*", "room:1", True),
        ("room:*", "room:", True),
        ("room:*", "room", False),
        ("h?llo", "hello", True),
        ("h?llo", "hllo", False),
        ("h[ae]llo", "hallo", True),
        ("h[ae]llo", "hillo", False),
        ("h[^e]llo", "hallo", True),
        ("h[^e]llo", "hello", False),
        ("h[a-c]llo", "hbllo", True),
        ("h[c-a]llo", "hbllo", True),
        ("h[a-c]llo", "hdllo", False),
        ("h\\*llo", "h*llo", True),
        ("h\\*llo", "hello", False),
        ("a*b*c", "a-b-b-c", True),
        ("a*b*c", "a-c-b", False),
        ("a**c", "abc", True),
        ("[", "[", False),
        ("[a", "a", True),
        ("a\\", "a\\", True),
        ("", "a", False),
    ],
)
def test_pattern_matches_like_a_node(pattern: str, topic: str, expected: bool) -> None:
    assert matches(pattern, topic) is expected


def test_pattern_with_many_stars_is_fast() -> None:
    assert not matches("a*" * 100 + "b", "a" * 1_000)


def message_id(start: str, number: int) -> str:
    """Return the id of a message. `start` is one character."""
    return f"{start * 18}{number:08}"


def test_position_rises_with_messages_and_never_falls() -> None:
    positions = Positions()
    positions.receive("t", message_id("A", 1))
    assert positions.get("t") == "", "the topic has no history"
    positions.set("t", message_id("A", 5))
    positions.receive("t", message_id("A", 4))
    positions.receive("t", message_id("B", 2))
    assert positions.get("t") == f"{message_id('A', 5)}.{message_id('B', 2)}"
    assert positions.has("t", message_id("B", 2))
    assert not positions.has("t", message_id("B", 3))
    positions.set("t", f"{message_id('C', 1)}.{message_id('B', 1)}")
    assert positions.get("t") == f"{message_id('C', 1)}.{message_id('B', 2)}"
    positions.set("t", "")
    assert positions.get("t") == ""


@pytest.mark.parametrize(
    ("first", "expected"),
    [("00000002", "00000001"), ("000000A0", "0000009Z"), ("00000100", "000000ZZ")],
)
def test_position_before_messages_has_the_previous_number(first: str, expected: str) -> None:
    start, other = "A" * 18, message_id("B", 7)
    ids = [start + first, start + "00000ZZZ"]
    assert before(ids, f"{ids[1]}.{other}") == f"{start}{expected}.{other}"


@pytest.mark.parametrize("id", [0, 1, 127, 128, 2**40])
@pytest.mark.parametrize("size", [0, 120, 128, 20_000])
def test_protobuf_reads_frame_of_publish(id: int, size: int) -> None:
    publish = pb.PublishRequest(payload=bytes(size))
    frame = pb.ClientFrame.FromString(encode_frame(id, {"publish": publish}))
    assert frame == pb.ClientFrame(requests=[pb.Request(id=id, publish=publish)])


def test_received_message_equals_constructed_one() -> None:
    raw = pb.Message(id="i", event="e", payload=b"p", headers={"a": "b"})
    raw.time.FromMilliseconds(1_763_000_000_123)
    [received] = to_messages(pb.Batch(topic="t", messages=[raw]))
    expected = Message("t", b"p", "e", "i", raw.time.ToDatetime(timezone.utc), {"a": "b"})
    assert (received, repr(received), vars(received)) == (expected, repr(expected), vars(expected))
    assert pickle.loads(pickle.dumps(received)) == dataclasses.replace(received) == expected


def test_repeated_messages_are_removed_until_node_restarts() -> None:
    duplicates = Duplicates()

    def numbers(start: str, *sent: int) -> list[int]:
        messages = [Message("t", bytes([it]), id=message_id(start, it)) for it in sent]
        return [message.data[0] for message in duplicates.remove("a", messages)]

    assert numbers("A", 1, 2) == [1, 2]
    assert numbers("A", 1, 2, 3) == [3]
    assert numbers("A", 2) == []
    assert numbers("B", 1) == [1]
    duplicates.forget("t")
    assert numbers("A", 2) == [2]


def entries(**refs: str) -> list[pb.PresenceEntry]:
    """Return presences: `alice_1="x"` is the device 1 of alice in the state x."""
    names = [(name.partition("_"), ref) for name, ref in refs.items()]
    return [pb.PresenceEntry(key=key, id=id, ref=ref) for (key, _, id), ref in names]


def test_roster_reports_people_once() -> None:
    roster = Roster("t")

    def apply(**event: object) -> list[tuple[type, str]]:
        changes = roster.apply(pb.PresenceEvent(topic="t", **event))  # type: ignore[arg-type]
        return [(type(change), change.person.key) for change in changes]

    first = {"snapshot": True, "version": "1"}
    assert apply(**first, more=True, joins=entries(alice_1="x")) == []
    assert not roster.is_known
    assert apply(**first, joins=entries(bob_1="x")) == [(Joined, "alice"), (Joined, "bob")]
    assert apply(joins=entries(alice_2="x")) == [(Changed, "alice")]
    assert apply(updates=entries(alice_2="x")) == []
    assert apply(leaves=entries(alice_1="x")) == [(Changed, "alice")]
    assert apply(leaves=entries(alice_2="x")) == [(Left, "alice")]
    # After a reconnect, another node sends the complete list. Only the differences count.
    again = {"snapshot": True, "version": "2"}
    assert apply(**again, joins=entries(bob_1="x", eve_1="x")) == [(Joined, "eve")]
    assert [*roster.people] == ["bob", "eve"]
