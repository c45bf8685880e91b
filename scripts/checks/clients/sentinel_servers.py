"""Three hosts with Waxwing, or with Redis and its Sentinel, for sentinel.py.

Each host is a network namespace. The first host has the master.
"""

from __future__ import annotations

import itertools
import secrets
import signal
import subprocess
from abc import ABC, abstractmethod
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import redis
from nodes import ENVIRONMENT, wait_until

NAME, PASSWORD = "orders", "a-password-for-redis-clients"
PATIENCE_S = 30
HOSTS = range(3)
#: No process listens on this port.
WRONG_PORT = 7999
_networks = itertools.count()


def shell(script: str) -> None:
    subprocess.run(["bash", "-euc", script], check=True)


class Servers(ABC):
    """A system under test. `stack` ends its processes."""

    server_port: int
    sentinel_port: int

    def __init__(self, folder: Path, stack: ExitStack):
        self.folder, self.stack, network = folder, stack, next(_networks)
        self.addresses = [f"10.77.{network}.{host + 1}" for host in HOSTS]
        self.spaces = [f"host{network}-{host}" for host in HOSTS]
        self.processes: list[list[subprocess.Popen[bytes]]] = [[] for _ in HOSTS]
        bridge = f"bridge{network}"
        shell(f"""ip link add name {bridge} address 02:00:00:00:00:01 up type bridge
            ip address add 10.77.{network}.100/24 dev {bridge}""")
        for space, address in zip(self.spaces, self.addresses, strict=True):
            shell(f"""ip netns add {space}
                ip link add name {space} master {bridge} up type veth peer name eth0 netns {space}
                ip -n {space} address add {address}/24 dev eth0
                ip -n {space} link set eth0 up
                ip -n {space} link set lo up""")

    @abstractmethod
    def launch_all(self, host: int, can_join: bool) -> None:
        """Starts the processes of a host. Unless `can_join`, they advertise a wrong port."""

    @abstractmethod
    def is_complete(self) -> bool:
        """Whether all hosts know each other."""

    def start(self, host: int, *, can_join: bool = True) -> None:
        self.launch_all(host, can_join)
        wait_until(f"host {host} answers", PATIENCE_S, lambda: self.ask(host, "CLIENT", "ID"))

    def start_all(self) -> None:
        for host in HOSTS:
            self.start(host)
        wait_until("the hosts know each other", PATIENCE_S, self.is_complete, pause=0.2)
        # A query to the other hosts would tell them that Sentinel clients exist.
        master = self.ask(0, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)
        assert master[0] == self.addresses[0], f"the master is {master}"

    def launch(self, host: int, *command: object) -> None:
        words = ["ip", "netns", "exec", self.spaces[host], *map(str, command)]
        with (self.folder / f"{host}.log").open("ab") as log:
            process = subprocess.Popen(words, stdout=log, stderr=log, env=ENVIRONMENT)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        self.processes[host].append(process)

    def stop(self, host: int, number: signal.Signals) -> None:
        for process in self.processes[host]:
            process.send_signal(number)
        for process in self.processes[host] if number != signal.SIGSTOP else []:
            process.wait(PATIENCE_S)

    def cut(self, host: int) -> None:
        """Silently drops the packets between a host and its peers. Clients still reach all."""
        for one, other in itertools.permutations(HOSTS, 2):
            if host in (one, other):
                nowhere = f"{self.addresses[other]} lladdr 02:00:00:00:00:02 dev eth0"
                shell(f"ip -n {self.spaces[one]} neighbour replace {nowhere}")

    def ask(self, host: int, *command: str, protocol: int = 2) -> Any:
        """The unparsed answer of a Sentinel, or `None` if it gives none."""
        connection: Any = redis.Connection(  # type: ignore[no-untyped-call]
            host=self.addresses[host],
            port=self.sentinel_port,
            password=PASSWORD,
            protocol=protocol,
            socket_timeout=2,
            decode_responses=True,
        )
        try:
            connection.send_command(*command)
            return connection.read_response()
        except redis.RedisError:
            return None
        finally:
            connection.disconnect()


class Waxwing(Servers):
    server_port = sentinel_port = 7403
    program = Path()

    def launch_all(self, host: int, can_join: bool) -> None:
        address, password = self.addresses[host], self.folder / "password"
        secret = self.folder / "secret"
        for file, text in ((password, PASSWORD), (secret, secrets.token_hex(32))):
            if not file.exists():
                file.touch(0o600)
                file.write_text(text)
        flags = {
            "name": f"n{host}",
            "data-dir": self.folder / f"n{host}",
            "secret-file": secret,
            "expect": len(HOSTS),
            "join": ",".join(f"{it}:7401" for it in self.addresses),
            "listen-peer": f"{address}:7401",
            "advertise-peer": f"{address}:{7401 if can_join else WRONG_PORT}",
            "listen-redis": f"{address}:{self.server_port}",
            "redis-password-file": password,
            "redis-sentinel-names": NAME,
        }
        words = (f"--{flag}={value}" for flag, value in flags.items())
        self.launch(host, self.program, "start", "--allow-plaintext", *words)

    def is_complete(self) -> bool:
        nodes = (self.ask(host, "CLUSTER", "NODES") or "" for host in HOSTS)
        return all(len(it.splitlines()) == len(HOSTS) for it in nodes)


class Redis(Servers):
    """A master, two replicas, and three Sentinels that find a server down after 2 s."""

    server_port, sentinel_port = 6379, 26379

    def launch_all(self, host: int, can_join: bool) -> None:
        def run(port: int, lines: list[str], *flags: str) -> None:
            file = self.folder / f"{host}-{port}.conf"
            # A Sentinel keeps what it has learned in its file.
            if not file.exists() or not can_join:
                own = [f"port {port}", f"bind {self.addresses[host]}", f"dir {self.folder}"]
                file.write_text("\n".join([*own, f"requirepass {PASSWORD}", *lines]))
            self.launch(host, "redis-server", file, *flags)

        master = f"{self.addresses[0]} {self.server_port}"
        server = [f"masterauth {PASSWORD}", "repl-diskless-sync-delay 0", f"dbfilename {host}.rdb"]
        run(self.server_port, server + ([f"replicaof {master}"] if host else []))
        settings = [
            f"monitor {NAME} {master} 2",
            f"auth-pass {NAME} {PASSWORD}",
            f"down-after-milliseconds {NAME} 2000",
            # After a split vote, the Sentinels wait twice this time.
            f"failover-timeout {NAME} 5000",
            f"announce-port {self.sentinel_port if can_join else WRONG_PORT}",
        ]
        run(self.sentinel_port, [f"sentinel {it}" for it in settings], "--sentinel")

    def is_complete(self) -> bool:
        lists = itertools.product(HOSTS, ("REPLICAS", "SENTINELS"))
        return all(len(self.ask(host, "SENTINEL", it, NAME) or []) == 2 for host, it in lists)
