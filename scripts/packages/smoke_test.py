#!/usr/bin/env python3
"""Tests an installed package: sends a message and a presence from one node to another.

    scripts/packages/smoke_test.py COMMAND...                 starts two nodes with `COMMAND dev`
    scripts/packages/smoke_test.py --nodes A,B COMMAND...     uses two running nodes
    scripts/packages/smoke_test.py --client CLIENT COMMAND... runs this client with two new nodes

COMMAND runs the program of the package, such as `.venv/bin/waxwing-server`.
"""
from __future__ import annotations

import shlex
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "checks"))
from nodes import ENVIRONMENT, Failed, free_base, wait_until

TOPIC, TEXT, PERSON = "room:1", "hello from the package", "alice"


class Client:
    """Runs commands of the package at one node."""

    def __init__(self, command: list[str], node: str):
        self.command = [*command, "--node", node]
        self.error = ""

    def start(self, *arguments: str) -> subprocess.Popen[str]:
        return subprocess.Popen([*self.command, *arguments], stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, text=True, env=ENVIRONMENT)

    def run(self, *arguments: str) -> str | None:
        """The output, or `None` after an error, which is then in `error`."""
        done = subprocess.run([*self.command, *arguments], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=30, env=ENVIRONMENT)
        self.error = done.stderr if done.returncode else ""
        return None if done.returncode else done.stdout


@contextmanager
def cluster(command: list[str]) -> Iterator[list[str]]:
    """Starts two nodes. `dev` must end them without an error after SIGTERM."""
    base = free_base(20)
    process = subprocess.Popen([*command, "dev", "--nodes", "2", "--base-port", str(base)],
                               stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, env=ENVIRONMENT)

    def are_ready() -> bool:
        if process.poll() is not None:
            raise Failed(f"dev ended with {process.returncode}")
        try:
            for port in (base + 2, base + 12):
                urllib.request.urlopen(f"http://127.0.0.1:{port}/readyz", timeout=5).close()
        except OSError:
            return False
        return True

    try:
        wait_until("dev has two nodes that are ready", 60, are_ready)
        yield [f"127.0.0.1:{base}", f"127.0.0.1:{base + 10}"]
        process.terminate()
        if process.wait(30) != 0:
            raise Failed(f"dev ended with {process.returncode} after SIGTERM")
    finally:
        process.kill()
        process.wait()


def send(first: Client, last: Client) -> None:
    subscriber = last.start("subscribe", TOPIC, "--count", "1", "--raw")

    def has_arrived() -> bool:
        # The subscriber misses messages that are published before it has subscribed.
        return first.run("publish", TOPIC, TEXT) is not None and subscriber.poll() is not None

    try:
        wait_until(lambda: f"a message arrives at the other node\n{first.error}", 30,
                   has_arrived)
        output, _ = subscriber.communicate(timeout=30)
    finally:
        subscriber.kill()
        subscriber.wait()
    if output != f"{TEXT}\n":
        raise Failed(f"the subscriber has received {output!r}")

    with first.start("presence", "track", TOPIC, PERSON) as person:
        try:
            wait_until(lambda: f"a presence appears at the other node\n{last.error}", 30,
                       lambda: PERSON in (last.run("presence", "list", TOPIC) or ""))
        finally:
            person.terminate()


def main() -> None:
    command = sys.argv[1:]
    if command[0] == "--nodes":
        first, last = command[1].split(",")
        send(Client(command[2:], first), Client(command[2:], last))
        return
    client = ""
    if command[0] == "--client":
        _, client, *command = command
    with cluster(command) as (first, last):
        if client:
            environment = {**ENVIRONMENT, "WAXWING_NODES": f"{first},{last}"}
            subprocess.run(shlex.split(client), env=environment, timeout=60, check=True)
        else:
            send(Client(command, first), Client(command, last))


if __name__ == "__main__":
    try:
        main()
    except (Failed, subprocess.SubprocessError) as failed:
        sys.exit(f"smoke_test: {failed}")
