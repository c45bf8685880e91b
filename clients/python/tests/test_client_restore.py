"""The restoring of a session. The tests play the nodes, and so choose the order of events."""

from __future__ import annotations

import asyncio
import time
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from scenario import scenario, until

from waxwing_client import _proto as pb
from waxwing_client import connect
from waxwing_client.events import Joined
from waxwing_client.session import presences
from waxwing_client.session.attachment import Attachment
from waxwing_client.session.presences import Name
from waxwing_client.session.session import Session
from waxwing_client.session.settings import Settings

ADDRESS = "127.0.0.1:1"


@pytest.fixture(autouse=True)
def no_network(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("waxwing_client.session.pool.open_channel", Mock(return_value=None))
    monkeypatch.setattr("waxwing_client.session.session.OVERLAP_MAX", None)
    monkeypatch.setattr(Attachment, "leave", AsyncMock())
    monkeypatch.setattr(Attachment, "hello", AsyncMock(return_value=pb.Welcome(resumed=True)))
    monkeypatch.setattr(Session, "_fence", AsyncMock())
    monkeypatch.setattr(Session, "check_open", Mock())


async def answer(stream: Attachment, **reply: Any) -> list[pb.Request]:
    """Answer the next frame, and return its requests."""
    await until(lambda: stream._queue, "a request")
    requests = list(pb.ClientFrame.FromString(stream._next_frame()).requests)
    for request in requests:
        stream._on_reply(pb.Reply(id=request.id, **reply))
    return requests


def report(stream: Attachment, key: str, *, snapshot: bool = False) -> None:
    event = pb.PresenceEvent(topic="t", snapshot=snapshot, joins=[pb.PresenceEntry(key=key)])
    stream._on_event(pb.Event(presence=event))


async def attach(session: Session, old: Attachment | None) -> Attachment:
    await session._greet(new := session._new_attachment(ADDRESS, False, old), old)
    return new


async def join() -> tuple[Session, Attachment, Mock]:
    session, watcher = Session(Settings((ADDRESS,))), Mock()
    stream = await attach(session, None)
    stream.deliver()
    await asyncio.gather(session.presences.track(Name("t", "ann", ""), b"", 1), answer(stream))
    watching = asyncio.create_task(session.presences.watch("t", watcher, None))
    await answer(stream)
    report(stream, "ann", snapshot=True)
    await watching
    return session, stream, watcher


@scenario
async def test_held_snapshot_undoes_no_join() -> None:
    session, old, watcher = await join()
    new = await attach(session, old)
    report(new, "ann", snapshot=True)
    report(old, "bob")
    report(new, "bob")
    new.deliver()
    assert [type(call.args[0]) for call in watcher.put.call_args_list] == [Joined]


@scenario
async def test_move_waits_only_for_restoring_requests() -> None:
    session, old, _ = await join()
    new = await attach(session, old)
    move = asyncio.create_task(session._take_over(old, new))
    while new._queue:
        for _turn in range(10):
            await asyncio.sleep(0)
        assert not move.done()
        await answer(new)
    new.ping()
    await until(move.done, "the end of the move")
    assert move.result()


@scenario
async def test_session_repeats_last_untracks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Attachment, "hello", AsyncMock(return_value=pb.Welcome(resumed=False)))
    session, old, _ = await join()
    for key, seconds in {"early": 0, "late": 4, "back": 5, "last": 6}.items():
        monkeypatch.setattr(presences, "monotonic", Mock(return_value=seconds))
        await asyncio.gather(session.presences.track(Name("t", key, ""), b"", 1), answer(old))
        await asyncio.gather(session.presences.untrack(Name("t", key, ""), 0, 1), answer(old))
    await asyncio.gather(session.presences.track(Name("t", "back", ""), b"", 1), answer(old))
    requests = await answer(await attach(session, None))
    assert [it.untrack.key for it in requests if it.HasField("untrack")] == ["late", "last"]


@scenario
async def test_watch_follows_the_repeated_track() -> None:
    session, _, _ = await join()
    new = await attach(session, None)
    another_room = asyncio.create_task(session.presences.watch("t", Mock(), None))
    await asyncio.sleep(0)
    requests = await answer(new, error=pb.Error(code="not_tracked")) + await answer(new)
    assert [it.WhichOneof("kind") for it in requests] == ["update", "track", "watch"]
    await another_room


@pytest.mark.parametrize("is_resumed", [True, False])
@scenario
async def test_only_repeated_tracks_are_marked(
    is_resumed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    session, old, _ = await join()
    pending = asyncio.create_task(session.presences.track(Name("t", "bob", ""), b"", 1))
    await until(lambda: old._queue, "the track")
    monkeypatch.setattr(Attachment, "hello", AsyncMock(return_value=pb.Welcome(resumed=is_resumed)))
    new = await attach(session, old)
    if is_resumed:
        [update] = await answer(new, error=pb.Error(code="not_tracked"))
        assert (update.update.key, update.update.restores) == ("ann", True)
    requests = await answer(new) + await answer(new)
    await pending
    tracks = [(it.track.key, it.track.restores) for it in requests if it.HasField("track")]
    assert tracks == [("ann", True), ("bob", False)]


@scenario
async def test_each_request_fails_at_its_own_deadline() -> None:
    stream = Attachment(Mock(), Settings((ADDRESS,)), Mock(), Mock(), Mock())
    last, *early = (stream.ask(None, time.monotonic() + it, credit=1) for it in (600, 0.2, 0.01))
    for request in early:
        with pytest.raises(asyncio.TimeoutError):
            await request
    await answer(stream)
    assert (await last).id == 1


def test_calls_have_20_seconds_by_default() -> None:
    assert connect(ADDRESS)._session.settings.timeout == 20
