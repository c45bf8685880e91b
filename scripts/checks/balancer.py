#!/usr/bin/env python3
"""Restarts three nodes behind haproxy one by one, while 200 clients use them.

    scripts/checks/balancer.py WAXWING

haproxy runs with scripts/deploy/haproxy.cfg, on loopback. The clients know only its address. They use
gRPC, Redis and HTTP. The script checks:

- Every publish succeeds.
- All gRPC subscribers leave a node within 3 s after its drain began. The node sends its requests to
  leave spread over the first second.
- Each Redis subscriber receives messages after each restart. The application does nothing for it.
- Watchers see no client join or leave.

Exits with 1 after a violation, and with 2 if something is missing. Needs haproxy, the Python client in
clients/python, and the packages in scripts/requirements.txt.
"""
from __future__ import annotations

import asyncio
import http.client
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from pathlib import Path

from nodes import Failed, Node, free_base, group_flags, wait_until

ROOT = Path(__file__).resolve().parents[2]
try:
    import grpc
    import redis.asyncio as redis
    from redis.asyncio.retry import Retry
    from redis.backoff import ConstantBackoff
    from waxwing_client import Client, Gap, Message, Room, connect
    from waxwing_client import _proto as pb
except ImportError as error:
    print(f"{error}; run: pip install ./clients/python -r scripts/requirements.txt", file=sys.stderr)
    sys.exit(2)

SUBSCRIBERS, PUBLISHERS, WATCHERS, TOPICS = 85, 7, 2, 20  # of each kind: 2 * 85 + 4 * 7 + 2 = 200 clients
MOVE_MAX_S, SILENCE_MAX_S, PUBLISH_EVERY_S = 3, 15, 1


class Clients:
    """All clients, and what happens to them. `ports` are those of the balancer."""

    def __init__(self, ports: int):
        self.grpc, self.http, self.redis = f"127.0.0.1:{ports}", f"127.0.0.1:{ports + 2}", ports + 3
        self.violations: list[str] = []
        self.counts: Counter[str] = Counter()
        self.subscribers: list[Client] = []  # those that use gRPC
        self.heard: dict[int, float] = {}  # when each Redis subscriber received its last message
        self.silence = 0.0
        self.tasks: list[asyncio.Task[None]] = []
        self.rooms: list[Room] = []
        self.is_settled = False

    async def start(self) -> None:
        """Starts all clients, a few at a time, and waits until each works."""
        for number in range(SUBSCRIBERS):
            await self.run(self.subscribe_grpc, number)
            await self.run(self.subscribe_redis, number)
        for number in range(WATCHERS):
            await self.run(self.watch, number)
        for _ in range(PUBLISHERS):
            session, database = await connect(self.grpc), self.database()
            channel = grpc.aio.insecure_channel(self.grpc, options=[("grpc.use_local_subchannel_pool", 1)])
            call = channel.unary_unary("/waxwing.v1.PubSub/Publish", pb.PublishRequest.SerializeToString, pb.PublishResponse.FromString)
            web = http.client.HTTPConnection(self.http, timeout=10)
            self.publish("gRPC session", lambda topic, it=session: it.publish(topic, b"x"))
            self.publish("gRPC call", lambda topic, it=call: it(pb.PublishRequest(topic=topic, payload=b"x")))
            self.publish("Redis", lambda topic, it=database: it.publish(topic, "x"))
            self.publish("HTTP", lambda topic, it=web: asyncio.to_thread(post, it, topic))
        await self.until("all clients are in the room", lambda: all(len(it.people) == SUBSCRIBERS for it in self.rooms))
        await self.hears_all()
        self.is_settled = True

    async def run(self, client: Callable[[int, asyncio.Event], Awaitable[None]], number: int) -> None:
        """Runs a client until the end of the script, and returns when the client has started."""
        started = asyncio.Event()

        async def guarded() -> None:
            try:
                await client(number, started)
            except Exception as error:  # Any error here ends a client that must continue.
                self.violations.append(f"{client.__name__} {number} ended: {error!r}")

        self.tasks.append(asyncio.create_task(guarded()))
        await asyncio.wait_for(started.wait(), 20)

    async def subscribe_grpc(self, number: int, started: asyncio.Event) -> None:
        async with connect(self.grpc) as client, client.track("room", f"user{number}"):
            self.subscribers.append(client)
            async with client.subscribe(f"topic{number % TOPICS}") as events:
                started.set()
                async for event in events:
                    self.counts["gaps" if isinstance(event, Gap) else "messages"] += 1

    async def leave(self, node: Node) -> float:
        """Waits until no gRPC subscriber uses a node that drains. Returns how long that took."""
        began = time.monotonic()
        await self.until(f"no client on {node.name}", lambda: all(it.node not in ("", node.name) for it in self.subscribers))
        took = time.monotonic() - began
        if took > MOVE_MAX_S:
            self.violations.append(f"the last gRPC subscriber left {node.name} after {took:.1f} s")
        return took

    def database(self) -> redis.Redis:
        return redis.Redis(port=self.redis, retry=Retry(ConstantBackoff(0.2), 50))

    async def subscribe_redis(self, number: int, started: asyncio.Event) -> None:
        subscription = self.database().pubsub()
        await subscription.subscribe(f"topic{number % TOPICS}")
        async for message in subscription.listen():
            started.set()
            if message["type"] == "message":
                now = time.monotonic()
                self.silence = max(self.silence, now - self.heard.get(number, now))
                self.heard[number] = now

    async def watch(self, number: int, started: asyncio.Event) -> None:
        async with connect(self.grpc) as client, client.join("room") as room:
            self.rooms.append(room)
            started.set()
            async for event in room:
                if self.is_settled and not isinstance(event, (Gap, Message)):
                    self.counts["changes"] += 1
                    self.violations.append(f"watcher {number} saw: {event}")

    def publish(self, kind: str, send: Callable[[str], Awaitable[object]]) -> None:
        async def publish() -> None:
            while True:
                await asyncio.sleep(random.uniform(0.5, 1.5) * PUBLISH_EVERY_S)
                try:
                    await asyncio.wait_for(send(f"topic{random.randrange(TOPICS)}"), 10)
                    self.counts[kind] += 1
                except Exception as error:  # Each client library has errors of its own.
                    self.violations.append(f"{kind}: publish failed: {error!r}")

        self.tasks.append(asyncio.create_task(publish()))

    async def until(self, what: str, condition: Callable[[], bool]) -> None:
        end = time.monotonic() + SILENCE_MAX_S
        while not condition():
            if time.monotonic() > end:
                raise Failed(f"not within {SILENCE_MAX_S} s: {what}")
            await asyncio.sleep(0.05)

    async def hears_all(self) -> None:
        """Waits until each Redis subscriber has received a message that was sent from here on."""
        began = time.monotonic()
        silent = lambda: [number for number in range(SUBSCRIBERS) if self.heard.get(number, 0) < began]
        try:
            await self.until("messages", lambda: not silent())
        except Failed:
            self.violations.append(f"{len(silent())} Redis subscribers received nothing for {SILENCE_MAX_S} s")


def post(web: http.client.HTTPConnection, topic: str) -> None:
    try:
        web.request("POST", f"/v1/topics/{topic}/publish", b"x")
        answer = web.getresponse()
        text = answer.read().decode()
    except (OSError, http.client.HTTPException):
        web.close()
        raise
    if answer.status != 200:
        raise Failed(f"{answer.status} {text}")


def start_balancer(nodes: list[Node], ports: int, folder: Path) -> subprocess.Popen[bytes]:
    """Starts haproxy with the configuration for users. Only the addresses differ."""
    text = (ROOT / "scripts/deploy/haproxy.cfg").read_text()
    text = re.sub(r"bind :740(\d)", lambda at: f"bind 127.0.0.1:{ports + int(at[1])}", text)
    address = lambda at: (nodes[int(at[1]) - 1].grpc, "", nodes[int(at[1]) - 1].http, nodes[int(at[1]) - 1].redis, nodes[int(at[1]) - 1].http)[int(at[2])]
    text = re.sub(r"192\.0\.2\.(\d):740(\d)", address, text)
    config = folder / "haproxy.cfg"
    config.write_text(text)
    with (folder / "haproxy.log").open("wb") as log:
        return subprocess.Popen(["haproxy", "-db", "-f", str(config)], stdout=log, stderr=log, stdin=subprocess.DEVNULL)


async def rolling_restart(nodes: list[Node], flags: list[str], ports: int) -> bool:
    clients = Clients(ports)
    await clients.start()
    print(f"{2 * SUBSCRIBERS + 4 * PUBLISHERS + WATCHERS} clients are connected", flush=True)
    for node in nodes:
        began = time.monotonic()
        _, left = await asyncio.gather(asyncio.to_thread(node.end), clients.leave(node))
        drained = time.monotonic() - began
        node.start(node.program, *flags)
        await asyncio.to_thread(node.wait_ready)
        await clients.hears_all()
        await asyncio.sleep(2)  # The balancer uses the node again.
        print(f"node {node.name}: stopped in {drained:.1f} s, the last gRPC subscriber left after {left:.1f} s", flush=True)
    for task in clients.tasks:
        task.cancel()
    counts = clients.counts
    print("published:", ", ".join(f"{counts[kind]} by {kind}" for kind in ("gRPC session", "gRPC call", "Redis", "HTTP")))
    print(f"gRPC subscribers: {counts['messages']} messages, {counts['gaps']} gaps")
    print(f"Redis subscribers: longest silence {clients.silence:.1f} s")
    print(f"presences: {counts['changes']} changes")
    for violation, count in Counter(clients.violations).most_common(20):
        print(f"violation: {violation}" + (f" ({count} times)" if count > 1 else ""))
    print(f"{len(clients.violations)} violations")
    return not clients.violations


def main() -> int:
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    program = Path(sys.argv[1]).resolve()
    if not shutil.which("haproxy"):
        print("haproxy is missing; install it with: apt-get install haproxy, or: brew install haproxy", file=sys.stderr)
        return 2
    with tempfile.TemporaryDirectory() as name:
        folder, base = Path(name), free_base(40)
        nodes, ports = [Node(letter, base + 10 * index, folder) for index, letter in enumerate("abc")], base + 30
        flags = [*group_flags(nodes), "--advertise-grpc", f"127.0.0.1:{ports}"]
        balancer = start_balancer(nodes, ports, folder)
        try:
            for node in nodes:
                node.start(program, *flags)
            for node in nodes:
                node.wait_ready()
            wait_until("haproxy uses the nodes", 10, lambda: is_served(ports + 2))
            return 0 if asyncio.run(rolling_restart(nodes, flags, ports)) else 1
        except Failed as error:
            print(error, (folder / "haproxy.log").read_text()[-1000:], file=sys.stderr)
            return 2
        finally:
            for process in [balancer, *(node.process for node in nodes)]:
                if process:
                    process.kill()
                    process.wait()


def is_served(port: int) -> bool:
    web = http.client.HTTPConnection("127.0.0.1", port, timeout=2)
    try:
        web.request("GET", "/readyz")
        return web.getresponse().status == 200
    except OSError:
        return False
    finally:
        web.close()


if __name__ == "__main__":
    sys.exit(main())
