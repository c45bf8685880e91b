"""Starts a temporary PostgreSQL on loopback, with or without a synchronous standby.

The programs, their user and their flags come from `crates/dev`. This file adds the faults.
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any

from nodes import Failed, free_port, run, wait_until

ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", Path(__file__).resolve().parents[2] / "target"))


@cache
def installation() -> Any:
    """What Waxwing finds on this machine. WAXWING_BIN may name a release without the command."""
    errors = []
    for program in filter(None, [os.environ.get("WAXWING_BIN"), *TARGET.glob("*/waxwing")]):
        try:
            return json.loads(run(Path(program), "database", "installation"))
        except (Failed, OSError) as error:
            errors.append(str(error))
    raise Failed("\n".join(["can't find PostgreSQL; install it, and run `cargo build`", *errors]))


def programs() -> Path:
    return Path(installation()["folder"], "initdb").resolve().parent


def as_owner() -> dict[str, Any]:
    """Arguments for `subprocess`. PostgreSQL refuses to run as root."""
    arguments: dict[str, Any] = {"cwd": "/", "env": ENVIRONMENT, "stdin": subprocess.DEVNULL}
    if owner := installation()["owner"]:
        arguments.update(user=owner[0], group=owner[1], extra_groups=[])
    return arguments


def tool(name: str, *arguments: object) -> str:
    """The output of one of PostgreSQL's programs. Raises `Failed` with its errors."""
    command = [str(programs() / name), *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, **as_owner())
    if done.returncode != 0:
        raise Failed(f"{name}: {done.stderr.strip() or done.returncode}")
    return str(done.stdout).strip()


class Postgres:
    """A server with a temporary folder. The user `postgres` needs no password."""

    def __init__(self, port: int = 0, **settings: object):
        self.port, self.settings = port or free_port(), settings
        self.url = f"postgres://postgres@127.0.0.1:{self.port}/postgres"
        self.folder = Path(tempfile.mkdtemp(prefix="waxwing-postgres-"))
        self.data, self.log = self.folder / "data", self.folder / "log"
        self.process: subprocess.Popen[bytes] | None = None
        if "user" in (owner := as_owner()):
            os.chown(self.folder, owner["user"], owner["group"])

    def create(self) -> None:
        """Creates an empty database, and starts the server."""
        tool("initdb", *installation()["initdb"], "--auth=trust", self.data)
        self.start()

    def follow(self, primary: Postgres) -> None:
        """Replaces the data with a copy of `primary`, and starts as its synchronous standby."""
        self.kill()
        shutil.rmtree(self.data, ignore_errors=True)
        flags = ["--no-sync", "--checkpoint=fast", "--write-recovery-conf", "--no-manifest"]
        tool("pg_basebackup", *flags, "--dbname", primary.url, "--pgdata", self.data)
        self.start()
        # The copy has this setting or not. `promote` removes it.
        primary.set_standby_names("*")
        state = "SELECT sync_state FROM pg_stat_replication"
        wait_until("the standby is synchronous", 120, lambda: "sync" in primary.sql(state).split())

    def promote(self) -> None:
        """Makes this standby a primary that commits without a standby."""
        self.set_standby_names("")
        tool("pg_ctl", "promote", "--timeout=120", "--pgdata", self.data)

    def set_standby_names(self, names: str) -> None:
        self.sql(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
        self.sql("SELECT pg_reload_conf()")

    def start(self) -> None:
        # Shared memory in the data folder is removed with it, also after a kill.
        settings = {"port": self.port, "dynamic_shared_memory_type": "mmap", **self.settings}
        command = [str(programs() / "postgres"), *installation()["server"], "-D", str(self.data)]
        command += [f"--{name}={value}" for name, value in settings.items()]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, **as_owner())
        wait_until("PostgreSQL accepts connections", 120, self.is_ready, pause=0.1)

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def is_ready(self) -> bool:
        if not self.is_running():
            raise Failed(f"PostgreSQL ended:\n{self.log.read_text(errors='replace')[-3000:]}")
        try:
            return bool(tool("pg_isready", "--dbname", self.url))
        except Failed:
            return False

    def sql(self, statement: str) -> str:
        """Runs SQL with psql, and returns the rows as text."""
        return tool("psql", "-XAtq", "--dbname", self.url, "--command", statement)

    def pids(self) -> list[int]:
        """The server's process, and then its children."""
        if not (self.process and self.is_running()):
            return []
        pid = self.process.pid
        return [pid, *(child for child, parent, _ in processes() if parent == pid)]

    def send(self, number: signal.Signals) -> None:
        """Sends a signal to all processes of the server. Each has its own process group."""
        if self.process and number != signal.SIGCONT:
            # A stopped server starts no further child.
            self.process.send_signal(signal.SIGSTOP)
        for pid in reversed(self.pids()):
            with suppress(ProcessLookupError):
                os.kill(pid, number)
        if self.process and number != signal.SIGSTOP:
            self.process.send_signal(signal.SIGCONT)

    def kill(self) -> None:
        """Ends all processes with SIGKILL. `start` then recovers the data."""
        if not (self.process and (pids := self.pids())):
            return
        self.send(signal.SIGKILL)
        self.process.wait(60)

        def have_ended() -> bool:
            return not any(pid in pids and state[0] != "Z" for pid, _, state in processes())

        wait_until("PostgreSQL's processes end", 60, have_ended)

    def remove(self) -> None:
        """Stops the server at once, and removes its folder."""
        if self.process and self.is_running():
            self.send(signal.SIGCONT)
            self.process.send_signal(signal.SIGQUIT)
            self.process.wait(60)
        shutil.rmtree(self.folder, ignore_errors=True)


def processes() -> list[tuple[int, int, str]]:
    """The id, the parent's id and the state of each process."""
    lines = subprocess.check_output(["ps", "-A", "-o", "pid=,ppid=,stat="], text=True).splitlines()
    return [(int(pid), int(parent), state) for pid, parent, state in map(str.split, lines)]


@contextmanager
def temporary_postgres(port: int = 0, **settings: object) -> Iterator[Postgres]:
    """A running server. `settings` are those of postgresql.conf, such as `fsync="off"`."""
    server = Postgres(port, **settings)
    try:
        server.create()
        yield server
    finally:
        server.remove()


@contextmanager
def temporary_standby(primary: Postgres, port: int = 0) -> Iterator[Postgres]:
    """A running synchronous standby. Commits on `primary` wait for it."""
    server = Postgres(port, **primary.settings)
    try:
        server.follow(primary)
        yield server
    finally:
        server.remove()
