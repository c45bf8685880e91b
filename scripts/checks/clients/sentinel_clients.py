"""Clients for sentinel.py, whose header describes the arguments and the output.

The first argument selects a function of `PROGRAMS`.
"""

from __future__ import annotations

import os
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

PROGRAM, NAME, PASSWORD = sys.argv[1:4]
SENTINELS = [(host, int(port)) for host, port in (it.split(":") for it in sys.argv[4:])]
OPTIONS: dict[str, Any] = {"password": PASSWORD, "retry": Retry(NoBackoff(), 0)}


def report(*words: object) -> None:
    # One write, so that the lines of threads don't mix.
    os.write(sys.stdout.fileno(), f"{' '.join(map(str, words))}\n".encode())


def repeat(client: str, action: Callable[[], None]) -> None:
    def run() -> None:
        while True:
            try:
                action()
            except redis.RedisError as error:
                report(client, "failed", error)
            time.sleep(0.1)

    threading.Thread(target=run).start()


def publish_times(client: str, connection: Callable[[], Any]) -> None:
    def publish() -> None:
        now = time.time_ns() // 1_000_000
        connection().publish(client, now)
        report(client, "accepted", now)

    repeat(client, publish)


def listen(server: Any, command: str, channels: list[str], handle: Callable[[Any], None]) -> None:
    with server.pubsub(ignore_subscribe_messages=True) as subscription:
        getattr(subscription, command)(*channels)
        for message in subscription.listen():
            handle(message)


def receive_times(server: Any, *clients: str) -> None:
    def handle(message: Any) -> None:
        report(message["channel"].decode(), "received", int(message["data"]))

    repeat(clients[0], lambda: listen(server, "subscribe", list(clients), handle))


def connect(address: tuple[str, int]) -> Any:
    return redis.Redis(*address, socket_timeout=None, **OPTIONS)


def redis_py() -> None:
    def master(sentinels: list[tuple[str, int]], others: int) -> Any:
        options = {**OPTIONS, "socket_timeout": 1}
        sentinel: Any = redis.Sentinel(
            list(sentinels), min_other_sentinels=others, sentinel_kwargs=options
        )
        return sentinel.master_for(NAME, password=PASSWORD, socket_timeout=2)

    def run(client: str, others: int) -> None:
        receive_times(master(SENTINELS[::-1], others), client)
        publisher = master(SENTINELS, others)
        publish_times(client, lambda: publisher)

    run("redis-py", 0)
    run("redis-py-min-2", 2)


def lettuce() -> None:
    """Replays `MasterReplica`, which looks for a new master only after an announcement."""
    masters: list[Any] = []

    def refresh() -> None:
        for address in SENTINELS:
            options = {**OPTIONS, "socket_timeout": 1}
            with suppress(redis.RedisError), redis.Redis(*address, **options) as sentinel:
                master = sentinel.execute_command("SENTINEL MASTER", NAME, return_responses=True)
                sentinel.execute_command("SENTINEL", "REPLICAS", NAME)
                masters.append(redis.Redis(master["ip"], master["port"], **options))
                return

    def handle(message: Any) -> None:
        if message["channel"] == b"+switch-master" and message["data"].split()[0] == NAME.encode():
            refresh()

    refresh()
    for address in SENTINELS:
        repeat("lettuce", partial(listen, connect(address), "psubscribe", ["*"], handle))
    publish_times("lettuce", lambda: masters[-1])


def witness(*clients: str) -> None:
    """Subscribes for clients that only publish, at a fixed server that has no trouble."""
    receive_times(connect(SENTINELS[0]), *clients)


PROGRAMS: dict[str, Callable[[], None]] = {
    "redis-py": redis_py,
    "lettuce": lettuce,
    "witness": partial(witness, "lettuce", "predis", "redis-rb"),
}
PROGRAMS[PROGRAM]()
