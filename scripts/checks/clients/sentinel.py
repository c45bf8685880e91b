"""Tests that Sentinel clients continue within 10 s of a kill or a drain of their master.

    sentinel.py WAXWING              the test
    sentinel.py WAXWING --compare    also a freeze, and the same with redis-server and its Sentinel

Each client publishes the time to its own subscriber. The script prints the longest pause between
two messages. A trouble hits the master and the first Sentinel, as if they shared a host.
"""

from __future__ import annotations

import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from itertools import pairwise
from pathlib import Path
from typing import Any

import redis

FOLDER = Path(__file__).parent
sys.path.append(str(FOLDER.parent))
from nodes import Failed, free_base, start_linked, temporary_nodes, wait_until  # noqa: E402

NAME, PASSWORD = "orders", "a-password-for-redis-clients"
CLIENTS = ("ioredis", "ioredis5", "node-redis", "redis-py")
CONTINUES_WITHIN_S, PATIENCE_S = 10, 30
SIGNALS = {"kill": signal.SIGKILL, "drain": signal.SIGTERM, "freeze": signal.SIGSTOP}
#: The addresses of the Sentinels, and the processes on the master's host.
Servers = tuple[list[str], list["subprocess.Popen[bytes]"]]


def run_redis_py(addresses: list[str]) -> None:
    sentinels = [(host, int(port)) for host, port in (it.split(":") for it in addresses)]
    sentinel = redis.Sentinel(
        sentinels, sentinel_kwargs={"password": PASSWORD, "socket_timeout": 1}
    )
    client = sentinel.master_for(NAME, password=PASSWORD, socket_timeout=2)

    def publish() -> None:
        while True:
            with suppress(redis.ConnectionError, redis.TimeoutError):
                client.publish("redis-py", time.time_ns() // 1_000_000)
            time.sleep(0.05)

    threading.Thread(target=publish, daemon=True).start()
    subscription = client.pubsub(ignore_subscribe_messages=True)
    subscription.subscribe("redis-py")
    while True:
        with suppress(redis.ConnectionError, redis.TimeoutError):
            for message in subscription.listen():
                print("redis-py", int(message["data"]), flush=True)
        time.sleep(0.05)


@contextmanager
def running(*command: object) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def master_of(address: str) -> Any:
    return redis.Redis.from_url(f"redis://:{PASSWORD}@{address}").sentinel_master(NAME)


@contextmanager
def waxwing() -> Iterator[Servers]:
    with temporary_nodes(3) as nodes:
        file = nodes[0].folder / "password"
        file.touch(0o600)
        file.write_text(PASSWORD)
        flags = ("--redis-password-file", file, "--redis-sentinel-names", NAME)
        start_linked(Path(sys.argv[1]).resolve(), nodes, *flags)
        master = "{ip}:{port}".format_map(master_of(nodes[0].redis))
        nodes.sort(key=lambda node: node.redis != master)
        assert nodes[0].process
        yield [node.redis for node in nodes], [nodes[0].process]


@contextmanager
def redis_server() -> Iterator[Servers]:
    """A master, two replicas, and three Sentinels that find it down after 2 s."""
    base = free_base(6)
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:

        def start(port: int, *lines: str, flags: tuple[str, ...] = ()) -> subprocess.Popen[bytes]:
            file = Path(folder, f"{port}.conf")
            own = [f"port {port}", "bind 127.0.0.1", f"dir {folder}", f"logfile {port}.log"]
            file.write_text("\n".join([*own, f"requirepass {PASSWORD}", *lines]))
            return stack.enter_context(running("redis-server", file, *flags))

        def sees_all(port: int) -> bool:
            with suppress(redis.RedisError):
                master = master_of(f"127.0.0.1:{port}")
                return bool(master["num-slaves"] == master["num-other-sentinels"] == 2)
            return False

        first = [start(base, "repl-diskless-sync-delay 0")]
        for port in (base + 1, base + 2):
            start(port, f"replicaof 127.0.0.1 {base}", f"masterauth {PASSWORD}")
        settings = (f"monitor {NAME} 127.0.0.1 {base} 2", f"auth-pass {NAME} {PASSWORD}")
        lines = [f"sentinel {it}" for it in (*settings, f"down-after-milliseconds {NAME} 2000")]
        ports = range(base + 3, base + 6)
        sentinels = [start(port, *lines, flags=("--sentinel",)) for port in ports]
        wait_until("the Sentinels see all", PATIENCE_S, lambda: all(map(sees_all, ports)))
        yield [f"127.0.0.1:{port}" for port in ports], [*first, sentinels[0]]


def longest_pauses(servers: Servers, trouble: str) -> dict[str, float | None]:
    """The pause of each client in seconds, or `None` if it does not continue."""
    addresses, victims = servers
    # By client: when it received a message, and when it had published it.
    received: dict[str, list[tuple[float, float]]] = {name: [] for name in CLIENTS}

    def read(process: subprocess.Popen[bytes]) -> None:
        with suppress(ValueError):
            for name, sent in map(bytes.split, process.stdout or []):
                received[name.decode()].append((time.time(), int(sent) / 1000))

    def has_message(sent_after: float) -> Callable[[str], bool]:
        return lambda name: any(sent > sent_after for _, sent in received[name][-1:])

    with (
        running("node", FOLDER / "sentinel.js", NAME, PASSWORD, *addresses) as of_node,
        running(sys.executable, __file__, "--redis-py", *addresses) as of_python,
    ):
        for process in (of_node, of_python):
            threading.Thread(target=read, args=[process], daemon=True).start()
        wait_until("all clients receive", PATIENCE_S, lambda: min(map(len, received.values())) > 20)
        for victim in victims:
            victim.send_signal(SIGNALS[trouble])
        for victim in victims if trouble != "freeze" else []:
            victim.wait(PATIENCE_S)
        continues = has_message(time.time() + 0.1)
        with suppress(Failed):
            wait_until("all clients continue", PATIENCE_S, lambda: all(map(continues, CLIENTS)))
    pauses = {it: max(b[0] - a[0] for a, b in pairwise(received[it])) for it in CLIENTS}
    return {name: pause if continues(name) else None for name, pause in pauses.items()}


def main() -> None:
    compares, has_failed = "--compare" in sys.argv, False
    for trouble in SIGNALS if compares else ("kill", "drain"):
        for start in (waxwing, redis_server) if compares else (waxwing,):
            with start() as servers:
                pauses = longest_pauses(servers, trouble)
            shown = (f"{it} {'stops' if s is None else f'{s:.1f} s'}" for it, s in pauses.items())
            print(f"{start.__name__}, {trouble}: {', '.join(shown)}", flush=True)
            is_late = any(it is None or it > CONTINUES_WITHIN_S for it in pauses.values())
            has_failed |= is_late and start is waxwing and trouble != "freeze"
    sys.exit(has_failed)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    if sys.argv[1] == "--redis-py":
        run_redis_py(sys.argv[2:])
    else:
        main()
