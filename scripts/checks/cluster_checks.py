#!/usr/bin/env python3
"""Checks real nodes on loopback in situations that the Rust tests do not set up.

    scripts/checks/cluster_checks.py WAXWING [CHECK ..]

by-hand     The commands of docs/three-nodes.md succeed, and print what the page shows.
full-disk   The disk of one of three nodes is full. The node reports it, and the others continue.
            With free space, the node catches up without a restart. Needs root.
two-groups  Two single nodes join. They become one Raft group if only one of them has data. If
            both have data, they report two groups until one node loses its data.
replace     Three nodes with empty disks replace three others, as the manual describes. Namespaces,
            keys and a held lease survive. REPLACE_ROUNDS sets the number of rounds, 1 by default.
rotation    Secrets, keys, an issuer and certificates change on three nodes. No message is lost,
            no link fails, and revoked clients are disconnected.
capture     Captured traffic of nodes with TLS has no plain text. Needs root and tcpdump.

The exit code is 1 if a check fails. A check that lacks what it needs is reported as not run.
The exit code is 77 if no check could run.
"""

from __future__ import annotations

import argparse
import itertools
import os
import re
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

from nodes import (
    ENVIRONMENT,
    NOTHING_CHECKED,
    Failed,
    Node,
    background,
    client_flags,
    create_namespace,
    free_base,
    is_one_group,
    namespaces,
    run,
    start_linked,
    start_together,
    temporary_nodes,
    use_tls,
    wait_linked,
    wait_until,
)

PATIENCE_S = 60
BY_HAND = Path(__file__).resolve().parents[2] / "docs/three-nodes.md"
TOPIC, PAYLOAD = "canary-topic", "canary-message-"
ISSUER = """
[[issuer]]
name = "app"
algorithm = "HS256"
secret_file = "app.secret"
audience = "waxwing"
namespaces = ["default"]
"""


class NotRun(Exception):
    """The machine lacks something that a check needs."""


def wait(what: str, condition: Callable[[], object]) -> None:
    wait_until(what, PATIENCE_S, condition)


def expect(what: str, condition: object) -> None:
    if not condition:
        raise Failed(f"not true: {what}")


def reports(node: Node, code: str) -> bool:
    return any(problem["code"] == code for problem in node.status("problems"))


def create(node: Node, name: str) -> None:
    wait(f"namespace {name} is created", lambda: create_namespace([node], name))


def run_script(script: str, folder: Path, variables: Mapping[str, str]) -> str:
    """Returns the output of a script whose commands all succeed. Ends what it leaves running."""
    with tempfile.TemporaryFile("w+") as output:
        shell = subprocess.Popen(
            ["bash", "-euo", "pipefail", "-c", script],
            cwd=folder,
            env={**ENVIRONMENT, **variables},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
        try:
            with suppress(subprocess.TimeoutExpired):
                shell.wait(4 * PATIENCE_S)
        finally:
            with suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
        output.seek(0)
        printed = output.read()
    expect(f"all commands succeed:\n{printed}", shell.wait() == 0)
    return printed


def by_hand(program: Path) -> None:
    base = free_base(40)
    page = re.sub(r"\b74(\d\d)\b", lambda port: str(base + int(port[1])), BY_HAND.read_text())
    blocks = re.findall(r"```(\w+)\n(.*?)```", page, re.S)
    with tempfile.TemporaryDirectory() as tools, tempfile.TemporaryDirectory() as folder:
        Path(tools, "waxwing").symlink_to(program)
        variables = {"PATH": f"{tools}:{os.environ['PATH']}", "WAXWING_NODE": f"127.0.0.1:{base}"}
        script = "".join(text for language, text in blocks if language == "sh")
        printed = run_script(script, Path(folder), variables)
    # Each search continues after the previous one. Later columns have versions, times and ids.
    lines = (line.split() for line in printed.splitlines())
    shown = "".join(text for language, text in blocks if language == "text")
    for line in filter(None, shown.splitlines()):
        words = re.split(r"\s(?:\d+\.\d+\.\d+|[0-9a-f]{16})(?:\s|$)", line)[0].split()
        is_printed = any(it[: len(words)] == words for it in lines)
        expect(f"the commands print {line!r}:\n{printed}", is_printed)


@contextmanager
def small_disk(node: Node) -> Iterator[None]:
    """Mounts 4 MB as the node's data directory."""
    node.data.mkdir()
    command = ["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", str(node.data)]
    if os.geteuid() != 0 or subprocess.run(command).returncode != 0:
        raise NotRun("mounting a small disk needs root")
    try:
        yield
    finally:
        node.kill()
        subprocess.run(["umount", node.data], check=True)


def fill_disk(node: Node) -> Path:
    ballast = node.data / "ballast"
    with ballast.open("wb", buffering=0) as file, suppress(OSError):
        while file.write(bytes(4096)):
            pass
    return ballast


def full_disk(program: Path) -> None:
    with temporary_nodes(3) as nodes, small_disk(nodes[2]):
        start_together(program, nodes)
        healthy, full = nodes[:2], nodes[2]
        ballast = fill_disk(full)
        numbers = itertools.count()

        def is_reported() -> bool:
            create_namespace(healthy, f"filler-{next(numbers)}")
            return reports(full, "control_stopped")

        wait("the node reports its full disk", is_reported)
        create(healthy[0], "meanwhile")
        full.run("publish", "room", "hello", "--confirm", "node")
        ballast.unlink()
        everything = namespaces(healthy[0]) | {"meanwhile"}
        wait("the node has all changes", lambda: everything <= namespaces(full))
        wait("the nodes are one group", lambda: is_one_group(nodes))


def two_groups(program: Path) -> None:
    with temporary_nodes(2) as nodes:
        a, b = nodes
        for node in nodes:
            start_together(program, [node])
        create(b, "of-b")
        a.run("join", b.peer)
        wait("the empty group joins the other", lambda: is_one_group(nodes))
        wait("both nodes have the data", lambda: all("of-b" in namespaces(it) for it in nodes))

    with temporary_nodes(2) as nodes:
        a, b = nodes
        for node, name in ((a, "of-a"), (b, "of-b")):
            start_together(program, [node])
            create(node, name)
        a.run("join", b.peer)
        wait("both report two groups", lambda: all(reports(n, "control_two_groups") for n in nodes))
        expect("each keeps its data", (namespaces(a), namespaces(b)) == ({"of-a"}, {"of-b"}))
        # The steps that the problem's hint names.
        b.run("control", "backup", b.folder / "b.backup")
        b.end()
        shutil.rmtree(b.data)
        b.start_again()
        b.wait_ready()
        a.run("join", b.peer)
        wait("the node without data joins the group", lambda: is_one_group(nodes))
        wait("it receives the group's data", lambda: "of-a" in namespaces(b))


def replace_node(program: Path, running: list[Node], new: Node, how: str) -> None:
    """Replaces the first of three nodes."""
    old, other = running[:2]
    converged = ("wait", "--converged", "--timeout=50s", "--members")
    new.start(program, "--join", other.peer)
    new.run(*converged, 4)
    if how == "kill":
        old.kill()
    else:
        other.run(how, old.name, *(["--wait"] if how == "drain" else []))
    assert old.process
    old.process.wait(PATIENCE_S)
    shutil.rmtree(old.data)
    other.run(*converged, 3)
    if how == "kill":
        other.run("leave", old.name)
    running[:] = [*running[1:], new]


def replace(program: Path) -> None:
    with temporary_nodes(6) as nodes:
        running = nodes[:3]
        start_together(program, running)
        running[0].run("key", "create", "--subscribe=*")
        with background(nodes, "lease", "run", "job", "--ttl=30s", "--", "cat") as holder:
            wait("the lease is held", lambda: running[0].status("control").get("leases"))

            def state(node: Node) -> tuple[object, ...]:
                leases = re.findall(r'"token": ?(\d+)', node.run("-o", "json", "lease", "list"))
                return node.json("key", "list"), leases

            before, names = state(running[0]), set[str]()
            expect("the lease has a token", before[1])
            for number in range(3 * int(os.environ.get("REPLACE_ROUNDS", "1"))):
                create(running[0], name := f"shop-{number}")
                names.add(name)
                new = nodes[(number + 3) % 6]
                new.name = f"new-{number}"
                replace_node(program, running, new, ("leave", "drain", "kill")[number % 3])
                for node in running:
                    expect(f"{node.name} has the key and the lease", state(node) == before)
                    expect(f"{node.name} has all namespaces", names <= namespaces(node))
                expect("the holder still has its lease", holder.poll() is None)


def write_private(file: Path, *lines: str) -> None:
    file.touch(0o600)
    file.write_text("".join(f"{line}\n" for line in lines))


class Access:
    """The access file of nodes, with a key for everything and an issuer of tokens."""

    def __init__(self, program: Path, nodes: list[Node]):
        self.program, self.file = program, nodes[0].folder / "access.toml"
        key = self.create_key("--admin", "--publish=*", "--subscribe=*")
        for node in nodes:
            node.key = key
        write_private(self.file.with_name("app.secret"), secrets.token_hex(32))
        self.file.write_text(self.file.read_text() + ISSUER)

    def create_key(self, *rights: str) -> str:
        return run(self.program, "-q", "key", "create", "--file", self.file, *rights).strip()

    def mint_token(self) -> str:
        command = "-q token mint --issuer app --sign-with app.secret --subscribe * --expires 1h"
        return run(self.program, *command.split(), cwd=self.file.parent).strip()


@contextmanager
def subscriber(node: Node, key: str = "") -> Iterator[Callable[[], str]]:
    """Subscribes to `TOPIC`. The result returns all that the command has printed."""
    with (
        tempfile.NamedTemporaryFile("ab", dir=node.folder) as file,
        background([node], "subscribe", TOPIC, "--raw", key=key, output=file.file),
    ):
        printed = Path(file.name).read_text
        wait_until(lambda: f"subscribed: {printed()}", 30, lambda: "subscribed" in printed())
        yield printed


@contextmanager
def traffic(source: Node, target: Node, key: str = "") -> Iterator[None]:
    """Sends messages between two nodes during the block. All must arrive in order, without a gap.

    `key` is that of the subscriber.
    """
    sent: list[str] = []
    stop = threading.Event()
    with (
        subscriber(target, key) as printed,
        background([source], "-q", "publish", TOPIC, "--lines") as publisher,
    ):

        def publish() -> None:
            assert publisher.stdin
            with publisher.stdin as lines:
                while not stop.wait(0.002):
                    sent.append(f"{PAYLOAD}{len(sent)}")
                    lines.write(f"{sent[-1]}\n".encode())

        thread = threading.Thread(target=publish)
        thread.start()
        try:
            wait("messages arrive", lambda: PAYLOAD in printed())
            yield
            count = len(sent)
            wait("messages continue", lambda: f"{PAYLOAD}{count + 100}\n" in printed())
        finally:
            stop.set()
            thread.join()
        expect("the publisher has no errors", publisher.wait(PATIENCE_S) == 0)
        wait("the last message arrives", lambda: f"{sent[-1]}\n" in printed())
        received = printed().partition("subscribed")[2].splitlines()[1:]
        expect(f"exactly the {len(sent)} published messages arrive", received == sent)


def rotation(program: Path) -> None:
    with temporary_nodes(3) as nodes:
        a, b, c = nodes
        use_tls(program, nodes)
        access, secret_file = Access(program, nodes), a.folder / "cluster.secret"
        with_issuer = access.file.read_text()
        revoked_key = access.create_key("--subscribe=*")
        old, new = secrets.token_hex(32), secrets.token_hex(32)
        write_private(secret_file, old)
        start_linked(program, nodes, "--access-file", access.file, "--secret-file", secret_file)
        # Links can fail while the nodes start, but not later.
        logged = [len(node.log_text()) for node in nodes]

        def reload() -> None:
            # A client that b disconnects tries the other nodes. They must refuse it by then.
            for node in (a, c, b):
                node.reload()

        def revoke(key: str, remaining: str) -> None:
            with subscriber(b, key) as printed:
                access.file.write_text(remaining)
                reload()
                wait_until(lambda: f"revoked: {printed()}", 10, lambda: "revoked" in printed())
            try:
                run(program, *client_flags([b]), "subscribe", TOPIC, "--count=1", key=key)
            except Failed:
                return
            raise Failed("a revoked client can subscribe again")

        def expiries() -> set[str]:
            return {node.status("node")["certificate_expires"] for node in nodes}

        with traffic(a, c):
            for step in ([old, new], [new, old], [new]):
                write_private(secret_file, *step)
                reload()
            revoke(revoked_key, with_issuer)
            revoke(access.mint_token(), with_issuer.removesuffix(ISSUER))
            before = expiries()
            for node in nodes:
                run(program, "certs", "node", node.name, "--days=90", "--replace", cwd=a.folder)
            wait("all nodes use their new certificates", lambda: not expiries() & before)
        for node, start in zip(nodes, logged, strict=True):
            log = node.log_text()[start:]
            faults = [it for it in ("link down", "link refused", "panicked") if it in log]
            expect(f"node {node.name} logs no fault:\n{log}", not faults)
            expect(f"node {node.name} counts no gap", node.status("pubsub")["gaps_total"] == 0)
        # This node knows only the new secret, and has a new certificate.
        b.end()
        b.start_again()
        wait_linked(nodes)


@contextmanager
def tcpdump(nodes: list[Node], file: Path) -> Iterator[None]:
    """Captures the traffic on the ports of these nodes."""
    if os.geteuid() != 0 or not shutil.which("tcpdump"):
        raise NotRun("a capture needs root and tcpdump")
    ports = f"host 127.0.0.1 and portrange {nodes[0].ports}-{nodes[-1].ports + 3}"
    command = ["tcpdump", "-i", "lo", "-B", "65536", "-U", "-w", "-", ports]
    with (
        file.open("wb") as output,
        subprocess.Popen(command, stdout=output, stderr=subprocess.PIPE, text=True) as process,
    ):
        assert process.stderr
        try:
            if "listening on" not in (line := process.stderr.readline()):
                raise NotRun(line.strip())
            yield
            # Packets are written in order, so the capture is complete with this one.
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
                udp.sendto(b"end of the capture", ("127.0.0.1", nodes[0].ports))
            wait("the capture is complete", lambda: b"end of the capture" in file.read_bytes())
        finally:
            process.send_signal(signal.SIGINT)


def readable_in_capture(program: Path, *, is_encrypted: bool) -> dict[str, bool]:
    """Captures a start and some messages. Returns whether each kind of text is readable."""
    with temporary_nodes(2) as nodes:
        a, b = nodes
        access, file = Access(program, nodes), a.folder / "capture.pcap"
        token = access.mint_token()
        flags: list[object] = ["--access-file", access.file]
        if is_encrypted:
            use_tls(program, nodes)
            write_private(a.folder / "cluster.secret", secrets.token_hex(32))
            flags += ["--secret-file", a.folder / "cluster.secret"]
        with tcpdump(nodes, file):
            start_linked(program, nodes, *flags)
            with traffic(a, b, token):
                pass
        captured = file.read_bytes()
    texts = {"topic": TOPIC, "payload": PAYLOAD, "key": a.key, "address of a node": b.grpc}
    return {what: text.encode() in captured for what, text in texts.items()}


def capture(program: Path) -> None:
    # The first capture shows that the search can find each text.
    plain = readable_in_capture(program, is_encrypted=False)
    expect(f"all is readable without encryption: {plain}", all(plain.values()))
    encrypted = readable_in_capture(program, is_encrypted=True)
    expect(f"nothing is readable with encryption: {encrypted}", not any(encrypted.values()))


CHECKS = {
    "by-hand": by_hand,
    "full-disk": full_disk,
    "two-groups": two_groups,
    "replace": replace,
    "rotation": rotation,
    "capture": capture,
}


def main(checks: Mapping[str, Callable[[Path], None]], description: str | None) -> int:
    parser = argparse.ArgumentParser(
        description=description, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("program", metavar="WAXWING", type=Path)
    parser.add_argument("checks", metavar="CHECK", nargs="*", default=list(checks))
    arguments = parser.parse_args()
    if not set(arguments.checks) <= set(checks):
        parser.error(f"CHECK must be one of these: {', '.join(checks)}")
    # SIGTERM must end the nodes and unmount the disk too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    has_failed, skipped = False, 0
    for name in arguments.checks:
        began = time.monotonic()
        try:
            checks[name](arguments.program.resolve())
            result = f"passed in {time.monotonic() - began:.0f} s"
        except NotRun as reason:
            skipped += 1
            result = f"not run ({reason})"
        except Failed as error:
            has_failed, result = True, f"FAILED: {error}"
        print(f"{name}: {result}", flush=True)
    if skipped == len(arguments.checks):
        return NOTHING_CHECKED
    return 1 if has_failed else 0


if __name__ == "__main__":
    sys.exit(main(CHECKS, __doc__))
