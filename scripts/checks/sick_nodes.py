#!/usr/bin/env python3
"""Checks nodes with a sick disk, a lost majority or vanished clients.

    scripts/checks/sick_nodes.py WAXWING [CHECK ..]

hung-volume    All files and the log of a node hang for two minutes, with one thread and with two.
               Messages and presence continue, the status names the cause, and a backup has all
               changes. Afterwards, the node catches up. Needs cc.
hung-drain     A node with such a volume drains. Needs cc.
lost-majority  Two of three nodes restart without their data. They report the lost quorum.
vanished       Event streams and a Redis subscriber whose host is gone end after limits.idle. A
               Redis subscriber that only stops reading stays. Needs root.
"""

from __future__ import annotations

import os
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from cluster_checks import PATIENCE_S, NotRun, create, expect, main, reports, traffic, wait
from cluster_checks import write_private as write
from nodes import (
    ENVIRONMENT,
    Node,
    background,
    group_flags,
    run,
    start_together,
    temporary_nodes,
    use_tls,
    wait_linked,
    wait_until,
    wait_voting,
)

HANG_S = 120
IDLE_S = 3
APP = '[[app]]\nname = "shop"\n[[app.rule]]\npattern = "*"\nhistory = "100 1h"\nstore = true\n'


@contextmanager
def hanging_volume(program: Path, threads: int) -> Iterator[tuple[list[Node], Path]]:
    """Three nodes. All files of the first one hang while the returned file exists."""
    if not shutil.which("cc"):
        raise NotRun("needs cc")
    with temporary_nodes(3) as nodes:
        sick, folder = nodes[0], nodes[0].folder
        library, switch = folder / "hang.so", folder.with_suffix(".hangs")
        source = Path(__file__).with_name("hung_volume.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
        wrapper = folder / "sick"
        variables = f"LD_PRELOAD={library} HANG_WHILE={switch} HANG_BELOW={folder}/"
        wrapper.write_text(f'#!/bin/sh\n{variables} exec {program} "$@"\n')
        wrapper.chmod(0o755)
        use_tls(program, nodes)
        write(folder / "secret", secrets.token_hex(32))
        write(folder / "app.toml", APP)
        write(folder / "expect", "3")
        rights = ["--admin", "--publish=*", "--subscribe=*", "--presence=*"]
        key = run(program, "key", "create", "--file", folder / "access.toml", *rights).strip()
        flags = [
            *("--secret-file", folder / "secret", "--app-file", folder / "app.toml"),
            *("--access-file", folder / "access.toml", "--cluster-expect-file", folder / "expect"),
            *("--threads", threads, "--join", ",".join(node.peer for node in nodes)),
        ]
        for node in nodes:
            node.key = key
            node.start(wrapper if node is sick else program, *flags)
        sick.program = program
        wait_linked(nodes)
        wait_voting(nodes)
        try:
            yield nodes, switch
        finally:
            switch.unlink(missing_ok=True)


def check_presence(source: Node, target: Node) -> None:
    def count() -> int:
        return int(target.run("presence", "count", "room"))

    with background([source], "presence", "track", "room", "ann", "--linger=0s"):
        wait_until(f"{target.name} lists a presence", 10, lambda: count() == 1)
    wait_until(f"the presence leaves on {target.name}", 10, lambda: count() == 0)


def check_backup(program: Path, sick: Node, healthy: Node) -> None:
    create(healthy, "meanwhile")
    wait("the copy is outdated", lambda: sick.status("control").get("fresh") is False)
    file = sick.folder / "sick.backup"
    expect("the backup is fresh", sick.json("control", "backup", file)["fresh"])
    with temporary_nodes(1) as [new]:
        start_together(program, [new])
        expect("it has the change", new.json("control", "restore", file)["namespaces"] == 1)


def hung_volume_with(program: Path, threads: int) -> None:
    with hanging_volume(program, threads) as ([sick, b, c], switch):
        with traffic(b, sick):
            switch.touch()
            end = time.monotonic() + HANG_S
            # These make the node write its members, and read its settings.
            c.end()
            c.start_again()
            os.kill(sick.pid, signal.SIGHUP)
            wait("the status names the volume", lambda: reports(sick, "disk_hung"))
            check_backup(program, sick, b)
            while time.monotonic() < end:
                check_presence(sick, b)
                check_presence(b, sick)
                sick.run("publish", "other", "hello", "--confirm", "node")
                expect("the node is ready, and names the volume", reports(sick, "disk_hung"))
                expect(
                    "the metrics have it",
                    'disk_hung",severity="warning"} 1' in sick.get("/metrics"),
                )
                wait("its peer lists it", lambda: b.status("cluster").get("ready") == 3)
            count = len(list(Path(f"/proc/{sick.pid}/task").iterdir()))
            expect(f"calls don't pile up in {count} threads", count < 30)
            switch.unlink()
        wait("the problem ends", lambda: not reports(sick, "disk_hung"))
        wait("the node catches up", lambda: sick.status("control").get("fresh"))


def hung_volume(program: Path) -> None:
    with ProcessPoolExecutor(2) as pool:
        list(pool.map(hung_volume_with, [program] * 2, [1, 2]))


def hung_drain(program: Path) -> None:
    with hanging_volume(program, 1) as ([sick, b, _], switch):
        switch.touch()
        wait("the status names the volume", lambda: reports(sick, "disk_hung"))
        os.kill(sick.pid, signal.SIGTERM)
        wait("the node leaves", lambda: len(b.status("members")) == 2)
        wait("the process ends", lambda: not sick.is_running())


def lost_majority(program: Path) -> None:
    with temporary_nodes(3) as nodes:
        start_together(program, nodes)
        create(nodes[2], "shop")
        for node in nodes[:2]:
            node.kill()
        for node in nodes[:2]:
            shutil.rmtree(node.data)
            node.start(program, *group_flags(nodes))

        def names_majority(node: Node) -> bool:
            return any("lost majority" in problem["hint"] for problem in node.status("problems"))

        wait("all nodes name the lost majority", lambda: all(map(names_majority, nodes)))


def redis(node: Node, command: bytes, source: str = "127.0.0.1") -> socket.socket:
    client = socket.create_connection(("127.0.0.1", node.ports + 3), PATIENCE_S, (source, 0))
    client.sendall(command + b"\r\n")
    client.recv(100)
    return client


def event_stream(port: int, path: str) -> socket.socket:
    client = socket.create_connection(("127.0.0.1", port), PATIENCE_S, ("10.0.0.2", 0))
    head = f"GET {path} HTTP/1.1\r\nhost: 127.0.0.1\r\naccept: text/event-stream\r\n\r\n"
    client.sendall(head.encode())
    expect(f"{path} is a stream", b"200 OK" in client.recv(4096))
    return client


def vanished(program: Path) -> None:
    if "OWN_NETWORK" not in os.environ:
        if os.geteuid() != 0 or not shutil.which("ip"):
            raise NotRun("needs root and ip")
        command = ["unshare", "--net", sys.executable, __file__, str(program), "vanished"]
        variables = {**ENVIRONMENT, "OWN_NETWORK": "1"}
        done = subprocess.run(command, env=variables, capture_output=True, text=True)
        expect(f"it passes in its own network: {done.stdout}{done.stderr}", done.returncode == 0)
        return
    subprocess.run("ip link set lo up; ip address add 10.0.0.2/32 dev lo", shell=True, check=True)
    with temporary_nodes(1) as [node]:
        web = f"--listen-web=127.0.0.1:{node.ports + 4}"
        node.start(program, f"--limits-idle={IDLE_S}s", web, "--insecure")
        node.wait_ready()
        with (
            redis(node, b"SUBSCRIBE gone", "10.0.0.2"),
            event_stream(node.ports + 2, "/status/cluster"),
            event_stream(node.ports + 4, "/v1/events?topic=gone"),
            redis(node, b"SUBSCRIBE full") as full,
            redis(node, b"PING") as publisher,
        ):

            def receivers(channel: bytes, payload: bytes = b"x") -> int:
                publisher.sendall(b"PUBLISH %s %s\r\n" % (channel, payload))
                return int(publisher.recv(100)[1:])

            # This closes the subscriber's window, but fits into the node's socket.
            for _ in range(20):
                receivers(b"full", b"x" * 20_000)
            end = time.monotonic() + 4 * IDLE_S
            subprocess.run(["ip", "address", "del", "10.0.0.2/32", "dev", "lo"], check=True)

            def have_ended() -> bool:
                sockets = run(Path("ss"), "-Htn", "state", "established", "dst", "10.0.0.2")
                return receivers(b"gone") == 0 and not sockets

            wait_until("the subscriber and the streams end", 4 * IDLE_S, have_ended)
            while time.monotonic() < end:
                expect("the other subscriber stays", receivers(b"full") == 1)
                node.run("health")
            expect("it can read", full.recv(100))


if __name__ == "__main__":
    checks = {
        "hung-volume": hung_volume,
        "hung-drain": hung_drain,
        "lost-majority": lost_majority,
        "vanished": vanished,
    }
    sys.exit(main(checks, __doc__))
