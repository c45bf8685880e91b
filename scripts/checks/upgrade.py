#!/usr/bin/env python3
"""Replaces the nodes of a cluster one by one, from OLD to NEW and back, while clients use it.

    scripts/checks/upgrade.py OLD NEW RELEASE [--seconds N]

The cluster starts from the data directories of RELEASE, a folder in testdata/released.
Each node stops gracefully and starts again on its data directory. N seconds of load
follow each start. Publishers send to every node over HTTP and Redis. Needs `zstd`. The script checks:

- Messages: during each restart, gRPC and Redis subscribers stay on the two other nodes. Each must
  receive every confirmed message exactly once, in the publisher's order, without a gap. This
  includes messages that the restarted node confirmed before it stopped and after it was ready.
- Moving subscribers: three gRPC subscribers run through all restarts. A confirmed message may be
  missing only if the subscriber reported a gap because it reconnected. No message may arrive twice.
- Presences: watchers of a topic must see no join and no leave while its sessions move.
- Leases: `lease run` keeps its lease. Another candidate gets it only after the holder has released
  it, with a higher token.
- Data: after each restart, every node has the namespaces, keys and leases of the released data, and
  all namespaces and keys that were confirmed since.
- Formats: a node with NEW stores a topic rule, and the nodes with OLD list it.
- Groups: a member of a group on a node with NEW receives messages, whatever the other nodes run.
- Positions: in a second cluster, a client with a position of OLD receives exactly the later
  messages, after each restart.
- Stores: after a power cut, each program restores the messages that the other one has stored.
- Derived keys: nodes and commands of OLD and NEW need only the same cluster secret for TLS.
- End: all three nodes vote, and no node reports a problem.

Exits with 1 after a violation. Exits with 2 if the cluster did not start with OLD, or if there were
too few messages.
"""
from __future__ import annotations

import argparse
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from itertools import pairwise
from pathlib import Path
from typing import Any

from nodes import ENVIRONMENT, Failed, Node, group_flags, is_voter, make_nodes, run, start_linked, start_together, temporary_nodes, wait_linked, wait_until

TOPIC, ROOM, BURST, PAUSE_S = "load", "room", 10, 0.02
# Fewer confirmed messages during a restart prove nothing.
MESSAGES_LEAST = 300
TICKS = 'while :; do echo "$WAXWING_LEASE_TOKEN" >> "$0"; sleep 0.1; done'


class Publisher(threading.Thread):
    """Sends numbered messages to a node whenever it is ready, in turns over HTTP and Redis."""

    def __init__(self, node: Node):
        super().__init__(daemon=True)
        self.node, self.next, self.confirmed, self.stopped = node, 1, [0], False

    def run(self) -> None:
        while not self.stopped:
            try:
                self.publish()
            except (OSError, http.client.HTTPException):
                # The answers are lost. These messages may arrive or not.
                while not self.stopped and not self.node.is_ready():
                    time.sleep(0.05)

    def publish(self) -> None:
        web = http.client.HTTPConnection(self.node.http, timeout=10)
        with socket.create_connection(address(self.node.redis), timeout=10) as redis, redis.makefile("rb") as answers:
            while not self.stopped:
                numbers = self.take()
                messages = [{"topic": TOPIC, "payload": f"{self.node.name}:{number}"} for number in numbers]
                web.request("POST", "/v1/publish", json.dumps(messages), {"content-type": "application/json"})
                answer = json.loads(web.getresponse().read())
                results = answer.get("results", [])
                self.confirmed += [number for number, result in zip(numbers, results) if "id" in result]
                numbers = self.take()
                redis.sendall("".join(f"PUBLISH {TOPIC} {self.node.name}:{number}\r\n" for number in numbers).encode())
                for number in numbers:
                    line = answers.readline()
                    if not line:
                        raise ConnectionError("closed")
                    if line.startswith(b":"):
                        self.confirmed.append(number)
                time.sleep(PAUSE_S)

    def take(self) -> range:
        first = self.next
        self.next += BURST
        return range(first, first + BURST)


class Client:
    """A command that keeps running. Its output is in a file."""

    def __init__(self, program: Path, nodes: list[Node], folder: Path, *arguments: str):
        self.name = f"{arguments[0]} at {nodes[0].name}"
        self.out = Path(tempfile.mkstemp(dir=folder)[1])
        self.errors = self.out.with_suffix(".err")
        command = [str(program), "--node", ",".join(node.grpc for node in nodes), *arguments]
        with self.out.open("wb") as out, self.errors.open("wb") as errors:
            self.process = subprocess.Popen(command, stdout=out, stderr=errors, stdin=subprocess.DEVNULL, env=ENVIRONMENT)

    def wait_for(self, pattern: str) -> None:
        wait_until(f"{self.name} prints {pattern}", 15, lambda: re.search(pattern, self.errors.read_text()))

    def lines(self) -> list[Any]:
        """The objects of all complete lines."""
        return [json.loads(line) for line in self.out.read_text().splitlines(keepends=True) if line.endswith("\n")]

    def end(self) -> None:
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            self.process.wait(30)


class Subscriber(Client):
    """A gRPC subscriber. It has the messages and gaps in the order of their arrival."""

    def __init__(self, program: Path, nodes: list[Node], folder: Path):
        super().__init__(program, nodes, folder, "subscribe", TOPIC, "-o", "json")
        self.wait_for(r"subscribed \S+ \(3/3 members\)")

    def received(self) -> list[str]:
        """Returns payloads. Other events are JSON objects as text."""
        return [line.get("payload") or json.dumps(line) for line in self.lines()]


class RedisSubscriber(threading.Thread):
    def __init__(self, node: Node):
        super().__init__(daemon=True)
        self.name, self.data = f"Redis subscriber at {node.name}", b""
        self.socket = socket.create_connection(address(node.redis), timeout=60)
        self.socket.sendall(f"SUBSCRIBE {TOPIC}\r\n".encode())
        while b":1\r\n" not in self.data:
            self.data += self.socket.recv(1000)
        self.start()

    def run(self) -> None:
        try:
            while data := self.socket.recv(1 << 16):
                self.data += data
        except OSError:
            pass

    def received(self) -> list[str]:
        return re.findall(r"\r\n([a-z]:\d+)\r\n", self.data.decode())

    def end(self) -> None:
        self.socket.close()


class Writer(threading.Thread):
    """Creates namespaces with one key each. Stores the confirmed names and ids."""

    def __init__(self, program: Path, nodes: list[Node]):
        super().__init__(daemon=True)
        self.program, self.at = program, ",".join(node.grpc for node in nodes)
        self.made: set[str] = set()
        self.stopped = False

    def run(self) -> None:
        number = 0
        while not self.stopped:
            number += 1
            name = f"made-{number}"
            try:
                run(self.program, "--node", self.at, "namespace", "create", name, "--sessions", number)
                self.made.add(name)
                made = run(self.program, "--node", self.at, "-o", "json", "-n", name, "key", "create", "--publish", "*")
                self.made.add(json.loads(made)["id"])
            except Failed:
                pass  # Changes fail while the group elects a leader. `check_control_state` finds lasting failures.
            time.sleep(0.1)


def some(lost: set[str]) -> str:
    return f"{len(lost)} are missing, such as {' '.join(sorted(lost)[:5])}"


def address(text: str) -> tuple[str, int]:
    host, port = text.split(":")
    return host, int(port)


def control_state(node: Node) -> set[str]:
    """Returns names of namespaces, ids of keys, and leases with their tokens."""
    return control_state_of(node.json("namespace", "list"), node.json("key", "list"), node.json("lease", "list"))


def control_state_of(namespaces: Any, keys: Any, leases: Any) -> set[str]:
    held = {f"{lease['name']}, token {lease['token']}" for lease in leases["leases"]}
    return {row["name"] for row in namespaces} | {row["id"] for row in keys} | held


def check(holds: bool, what: str) -> None:
    if not holds:
        raise Failed(what)


class Upgrade:
    def __init__(self, old: Path, new: Path, seconds: float, folder: Path):
        self.old, self.new, self.seconds, self.folder = old, new, seconds, folder
        self.nodes = make_nodes("abc", folder)
        self.clients: list[Client] = []
        self.gaps = self.messages = 0
        self.fewest = sys.maxsize

    def begin(self, release: Path) -> None:
        for node in self.nodes:
            node.data.mkdir()
            for file in (release / "data" / node.name).glob("*.zst"):
                subprocess.run(["zstd", "-dq", str(file), "-o", str(node.data / file.stem)], check=True)
        start_together(self.old, self.nodes)
        first = self.nodes[0]
        recorded = json.loads((release / "data/a/facts.json").read_text())
        self.proof = self.folder / "kept.lease"
        first.run("lease", "acquire", "kept", "--ttl", "1h", "--owner-file", self.proof)
        self.control_state = control_state(first)
        lost = control_state_of(recorded["namespaces"], recorded["keys"], recorded["leases"]) - self.control_state
        check(not lost, f"these parts of the released data are missing: {lost}")
        self.tokens = self.folder / "tokens"
        orders = [self.nodes[i:] + self.nodes[:i] for i in range(3)]
        self.leader = self.client(self.old, orders[0], "lease", "run", "job", "--", "sh", "-c", TICKS, str(self.tokens))
        wait_until("the lease is held", 10, lambda: self.tokens.exists())
        self.candidate = self.client(self.new, orders[1], "lease", "run", "job", "--", "sh", "-c", TICKS, str(self.tokens))
        for order, program in zip(orders, (self.old, self.new, self.old)):
            self.client(program, order, "presence", "track", ROOM, f"user-{order[0].name}").wait_for("tracked")
        for node in self.nodes:
            wait_until("all presences are listed", 5, lambda: len(self.present(node)) == 3)
        self.watchers = [self.client(program, order, "presence", "watch", ROOM, "-o", "json")
                         for order, program in zip(orders, (self.new, self.old, self.new))]
        for watcher in self.watchers:
            wait_until("the watch has begun", 10, lambda: len(watcher.lines()) == 3)
        self.moving = [Subscriber(program, order, self.folder) for order, program in zip(orders, (self.old, self.new, self.old))]
        self.clients += self.moving
        self.publishers = [Publisher(node) for node in self.nodes]
        self.writer = Writer(self.new, self.nodes)
        for thread in (*self.publishers, self.writer):
            thread.start()

    def client(self, program: Path, nodes: list[Node], *arguments: str) -> Client:
        client = Client(program, nodes, self.folder, *arguments)
        self.clients.append(client)
        return client

    def replace(self, node: Node, program: Path) -> None:
        """Restarts a node with another program, and checks the clients of the other nodes."""
        began = time.monotonic()
        others = [other for other in self.nodes if other is not node]
        staying: list[Subscriber | RedisSubscriber] = [Subscriber(program, [other], self.folder) for other in others]
        staying += map(RedisSubscriber, others)
        first = {publisher: publisher.next for publisher in self.publishers}
        node.end()
        stopped = time.monotonic()
        node.start(program, *group_flags(self.nodes))
        node.wait_ready()
        ready = time.monotonic()
        for other in self.nodes:
            wait_until(f"{other.name} has a quorum of three voters", 20, lambda: is_voter(other, 3))
        time.sleep(self.seconds)
        confirmed = [f"{publisher.node.name}:{number}" for publisher in self.publishers
                     for number in list(publisher.confirmed) if number >= first[publisher]]
        for subscriber in staying:
            self.check_staying(subscriber, set(confirmed))
            subscriber.end()
        self.check_control_state()
        self.check_formats()
        self.check_groups()
        self.messages += len(confirmed)
        self.fewest = min(self.fewest, len(confirmed))
        print(f"{node.name}: stopped after {stopped - began:.1f} s, ready after {ready - stopped:.1f} s, {len(confirmed)} messages, "
              f"{time.monotonic() - began:.1f} s in all", flush=True)

    def check_staying(self, subscriber: Subscriber | RedisSubscriber, wanted: set[str]) -> None:
        wait_until(lambda: f"{subscriber.name} has all {len(wanted)} messages; {some(wanted - set(subscriber.received()))}", 10,
                   lambda: wanted <= set(subscriber.received()))
        received = subscriber.received()
        other = [text for text in received if text.startswith("{")]
        check(not other, f"{subscriber.name} stayed on its node, and reports {other[:3]}")
        check_order(subscriber.name, received)

    def check_control_state(self) -> None:
        wanted = self.control_state | set(self.writer.made)
        for node in self.nodes:
            wait_until(lambda: f"{node.name} has the complete state; {some(wanted - control_state(node))}", 5, lambda: wanted <= control_state(node))
            check(len(self.present(node)) == 3, f"{node.name} lists only {self.present(node)}")

    def check_formats(self) -> None:
        """Checks that OLD reads a rule that NEW has stored."""
        for writer in [node for node in self.nodes if node.program == self.new][:1]:
            pattern = f"after-{self.messages}:*"
            writer.run("namespace", "rule", "acme", pattern, "--history", "5 1m", "--join", "off", "--history-events", "chat")
            for node in self.nodes:
                wait_until(f"{node.name} lists the rule", 5, lambda: pattern in node.run("-o", "json", "namespace", "list"))

    def check_groups(self) -> None:
        for node in [node for node in self.nodes if node.program == self.new][:1]:
            member = self.client(self.new, [node], "subscribe", TOPIC, "--group", "workers")
            wait_until("the member of a group receives messages of all nodes", 15,
                       lambda: all(f"{other.name}:" in member.out.read_text() for other in self.nodes))
            member.end()
            self.clients.remove(member)

    def present(self, node: Node) -> list[str]:
        listed = json.loads(node.get(f"/v1/topics/{ROOM}/presence"))
        return [row["key"] for row in listed["keys"]]

    def check_moving(self, subscriber: Subscriber) -> None:
        """Checks that each confirmed message arrived, or that a gap is in its place."""
        latest = {f"{publisher.node.name}:{publisher.confirmed[-1]}" for publisher in self.publishers}
        wait_until(f"{subscriber.name} has the last messages", 10, lambda: latest <= set(subscriber.received()))
        received = subscriber.received()
        gaps = [json.loads(text)["gap"] for text in received if text.startswith('{"gap"')]
        check(all(gap["reason"] == "reconnected" for gap in gaps), f"{subscriber.name} did not only reconnect: {gaps}")
        self.gaps += len(gaps)
        check_order(subscriber.name, [text for text in received if not text.startswith("{")])
        for publisher in self.publishers:
            numbers, before_gap = [0], set()
            for text in received:
                if text.startswith('{"gap"'):
                    before_gap.add(numbers[-1])
                elif text.startswith(f"{publisher.node.name}:"):
                    numbers.append(int(text.split(":")[1]))
            confirmed = set(publisher.confirmed)
            for before, after in pairwise(numbers):
                lost = confirmed.intersection(range(before + 1, after))
                check(not lost or before in before_gap, f"{subscriber.name} did not receive {sorted(lost)[:5]} of {publisher.node.name}, and reported no gap")

    def end(self) -> None:
        threads: list[Publisher | Writer] = [*self.publishers, self.writer]
        for thread in threads:
            thread.stopped = True
            thread.join()
        for subscriber in self.moving:
            self.check_moving(subscriber)
        for watcher in self.watchers:
            events = [line for line in watcher.lines() if line["event"] in ("join", "leave")]
            check(not events, f"{watcher.name} reports {events[:2]}")
        self.check_leases()
        for node in self.nodes:
            def problems() -> list[str]:
                return [problem["message"] for problem in json.loads(node.get("/status"))["problems"]]
            wait_until(lambda: f"{node.name} reports no problems; it has {problems()}", 15, lambda: not problems())

    def check_leases(self) -> None:
        self.nodes[0].run("lease", "renew", "--owner-file", self.proof)
        check(self.leader.process.poll() is None, f"`lease run` has ended: {self.leader.errors.read_text()}")
        check(len(set(self.tokens.read_text().split())) == 1, "two holders had the lease while the first one ran")
        self.leader.end()
        wait_until("the candidate has the lease", 20, lambda: len(set(self.tokens.read_text().split())) == 2)
        ticks = [int(token) for token in self.tokens.read_text().split()]
        check(ticks == sorted(ticks), "two holders had the lease at the same time")

    def stop(self) -> None:
        for client in self.clients:
            client.process.kill()
            client.process.wait()
        for node in self.nodes:
            node.end(signal.SIGKILL)


def check_order(name: str, received: list[str]) -> None:
    """Checks that no message arrived twice, and that each publisher's messages are in order."""
    twice = [text for text, count in Counter(received).items() if count > 1]
    check(not twice, f"{name} received {twice[:5]} twice")
    last: dict[str, int] = {}
    for text in received:
        publisher, number = text.split(":")
        check(last.get(publisher, 0) < int(number), f"{name} received {text} after {publisher}:{last.get(publisher)}")
        last[publisher] = int(number)


def check_derived(old: Path, new: Path) -> None:
    """Checks that OLD and NEW accept the certificates and the admin key that the other one derives."""
    with temporary_nodes(2) as nodes:
        secret, app = nodes[0].folder / "cluster.secret", nodes[0].folder / "waxwing.app.toml"
        secret.touch(0o600)
        secret.write_text("test-only-" * 4)
        app.write_text('[[app]]\nname = "shop"\n')
        for node, program in zip(nodes, (old, new)):
            node.start(program, *group_flags(nodes), "--secret-file", secret, "--app-file", app, "--tls-derive")
        for node, program in zip(nodes, (new, old)):
            for command in ("wait --members 2 --converged --timeout 40s", "members"):
                run(program, *command.split(), "--node", node.grpc, "--cluster-secret-file", secret)


def start_with_history(program: Path, nodes: list[Node], rule: str = "") -> None:
    """Starts a cluster whose topics have history. Rules need keys."""
    access = nodes[0].folder / "access.toml"
    key = run(program, "key", "create", "--admin", "--publish", "*", "--subscribe", "*", "--file", access).strip()
    with access.open("a") as file:
        file.write(f'\n[[namespace]]\nname = "default"\n[[namespace.rule]]\npattern = "*"\nhistory = "100 1h"\n{rule}\n')
    for node in nodes:
        node.key = key
    start_linked(program, nodes, "--access-file", access)


def check_stores(old: Path, new: Path) -> None:
    """Checks that each program restores what the other has stored before a power cut."""
    with temporary_nodes(3) as nodes:
        start_with_history(old, nodes, "store = true")
        position = nodes[0].json("history", ROOM)["position"]
        stored: set[str] = set()

        def read() -> tuple[bool, set[str]]:
            page = nodes[1].json("history", ROOM, "--since", position)
            return page["recovered"], {message["payload"] for message in page["messages"]}

        for program in (new, old, new):
            # The keeper of the last message has not written its copy when the power fails.
            for node in reversed(nodes):
                text = f"message {len(stored)}"
                check(node.json("publish", ROOM, text, "--confirm", "cluster")["stored"], f"{text} is not stored")
                stored.add(text)
            for node in nodes:
                os.kill(node.pid, signal.SIGSTOP)
            for node in nodes:
                node.kill()
            for node in nodes[1:]:
                node.start(program, *node.flags)
            for node in nodes[1:]:
                node.wait_ready()
            is_recovered, found = read()
            check(not is_recovered or found == stored, f"{program} lacks {stored - found} without a report")
            nodes[0].start(program, *nodes[0].flags)
            wait_linked(nodes)
            wait_until(f"{program} has all stored messages", 20, lambda: read() == (True, stored))


def check_positions(old: Path, new: Path) -> None:
    """Checks that history and a position of OLD outlast the upgrade and the way back."""
    with temporary_nodes(3) as nodes:
        start_with_history(old, nodes)
        nodes[0].run("publish", ROOM, "before", "--confirm", "cluster")
        position = nodes[0].json("history", ROOM)["position"]
        published: list[str] = []
        for program in (new, old):
            for node in nodes:
                published.append(f"message {len(published)}")
                node.run("publish", ROOM, published[-1], "--confirm", "cluster")
                node.end()
                node.start(program, *node.flags)
                wait_linked(nodes)
                for reader in nodes:
                    read = reader.json("history", ROOM, "--since", position)
                    payloads = sorted(message["payload"] for message in read["messages"])
                    check(read["recovered"] and payloads == published, f"after {published}, {reader.name} answers {read}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("old", type=lambda path: Path(path).resolve(), metavar="OLD")
    parser.add_argument("new", type=lambda path: Path(path).resolve(), metavar="NEW")
    parser.add_argument("release", type=Path, metavar="RELEASE")
    parser.add_argument("--seconds", type=float, default=1, metavar="N", help="load after each restart")
    options = parser.parse_args()
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as folder:
        upgrade = Upgrade(options.old, options.new, options.seconds, Path(folder))
        has_begun = False
        try:
            upgrade.begin(options.release)
            has_begun = True
            for program in (options.new, options.old):
                for node in upgrade.nodes:
                    upgrade.replace(node, program)
            upgrade.end()
            upgrade.stop()
            check_positions(options.old, options.new)
            check_stores(options.old, options.new)
            check_derived(options.old, options.new)
        except Failed as failed:
            print(f"{'violation' if has_begun else 'inconclusive'}: {failed}", file=sys.stderr)
            return 1 if has_begun else 2
        finally:
            upgrade.stop()
    if upgrade.fewest < MESSAGES_LEAST:
        print(f"inconclusive: only {upgrade.fewest} messages were confirmed during a restart", file=sys.stderr)
        return 2
    print(f"upgrade: passed, {upgrade.messages} messages, {len(upgrade.writer.made)} namespaces and keys, {upgrade.gaps} gaps of moving clients, "
          f"{time.monotonic() - began:.0f} s")
    return 0


if __name__ == "__main__":
    sys.exit(main())
