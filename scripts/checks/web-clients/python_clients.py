"""Tests published Python clients against running nodes: Supabase's `realtime`, and `phxsocket`.

run.mjs starts each test, and ends it if it takes too long:

    python_clients.py TEST WEB_A WEB_B HTTP_C TOKEN_OF_ANN TOKEN_OF_BOB

Ann connects to the first node and Bob to the second. The backend publishes on the third.
"""

import asyncio
import json
import logging
import queue
import sys
import urllib.request
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import phxsocket  # type: ignore[import-untyped]
from realtime import AsyncRealtimeChannel, AsyncRealtimeClient, RealtimeSubscribeStates
from realtime.types import BroadcastPayload, RealtimeChannelBroadcastConfig

WAIT_SECONDS = 20


@dataclass(frozen=True)
class User:
    web: str
    token: str


@dataclass(frozen=True)
class Cluster:
    ann: User
    bob: User
    http: str

    def publish(self, topic: str, payload: object) -> None:
        url = f"http://{self.http}/v1/topics/{topic}/publish"
        request = urllib.request.Request(url, json.dumps(payload).encode(), {"waxwing-event": "e"})
        urllib.request.urlopen(request, timeout=WAIT_SECONDS).close()


class Errors(logging.Handler):
    """Collects logged errors. `realtime` only logs a message that it can't read."""

    def __init__(self) -> None:
        super().__init__(logging.ERROR)
        self.texts: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        self.texts.append(record.getMessage())


async def until(is_done: Callable[[], bool]) -> None:
    async with asyncio.timeout(WAIT_SECONDS):
        while not is_done():
            await asyncio.sleep(0.01)


async def subscribe(
    user: User, topic: str, broadcast: RealtimeChannelBroadcastConfig
) -> tuple[AsyncRealtimeChannel, list[BroadcastPayload]]:
    client = AsyncRealtimeClient(f"http://{user.web}/realtime/v1", user.token)
    channel = client.channel(
        topic, {"config": {"broadcast": broadcast, "presence": None, "private": True}}
    )
    received: list[BroadcastPayload] = []
    states: list[RealtimeSubscribeStates] = []
    channel.on_broadcast("e", received.append).on_presence_sync(lambda: None)
    await channel.subscribe(lambda state, _: states.append(state))
    await until(lambda: bool(states))
    assert states == [RealtimeSubscribeStates.SUBSCRIBED], states
    return channel, received


async def broadcast_and_presence(cluster: Cluster) -> None:
    topic = f"room:{uuid.uuid4()}"
    ann, _ = await subscribe(cluster.ann, topic, {"ack": True})
    bob, received = await subscribe(cluster.bob, topic, {})
    await ann.send_broadcast("e", {"x": "é"})
    await until(lambda: bool(received))
    assert received == [{"event": "e", "payload": {"x": "é"}}], received

    await ann.track({"seat": "n"})
    await until(lambda: "ann" in bob.presence_state())
    assert [dict(it)["seat"] for it in bob.presence_state()["ann"]] == ["n"]
    await ann.untrack()
    await until(lambda: not bob.presence_state())


async def history(cluster: Cluster) -> None:
    topic = f"history:{uuid.uuid4()}"
    _, live = await subscribe(cluster.ann, topic, {})
    for n in range(3):
        await asyncio.to_thread(cluster.publish, topic, {"n": n})
    await until(lambda: len(live) == 3)
    assert [it["payload"]["n"] for it in live] == [0, 1, 2], live

    _, replayed = await subscribe(cluster.bob, topic, {"replay": {"since": 0, "limit": 2}})
    await until(lambda: len(replayed) == 2)
    expected = [{"id": it["meta"]["id"], "replayed": True} for it in live[1:]]
    assert [it["meta"] for it in replayed] == expected, replayed


def device(cluster: Cluster) -> None:
    """The references of phxsocket are numbers."""
    topic = f"history:{uuid.uuid4()}"

    def join(user: User) -> tuple[Any, queue.Queue[object]]:
        socket = phxsocket.Client(f"ws://{user.web}/socket/websocket", {"token": user.token})
        socket.connect()
        channel = socket.channel(topic, {"watch": "none"})
        received: queue.Queue[object] = queue.Queue()
        channel.on("e", received.put)
        channel.join()
        return channel, received

    sensor, commands = join(cluster.ann)
    _, readings = join(cluster.bob)
    reply = sensor.push("e", {"celsius": 21.5}, reply=True).wait_for_response()
    assert reply["status"] == "ok", reply
    assert readings.get(timeout=WAIT_SECONDS) == {"celsius": 21.5}
    cluster.publish(topic, {"valve": "open"})
    assert commands.get(timeout=WAIT_SECONDS) == {"valve": "open"}


def main() -> None:
    test, web_a, web_b, http, ann, bob = sys.argv[1:]
    cluster = Cluster(User(web_a, ann), User(web_b, bob), http)
    errors = Errors()
    logging.getLogger().addHandler(errors)
    try:
        if test == "device":
            device(cluster)
        else:
            asyncio.run({"channel": broadcast_and_presence, "history": history}[test](cluster))
    finally:
        assert not errors.texts, errors.texts


if __name__ == "__main__":
    main()
