#!/usr/bin/env python3
"""Kills nodes during snapshot installations, log purges and voter changes, and checks the group.

    control_kills.py WAXWING [--kills 100] [--jobs 2] [--seed N]

The nodes are real processes on loopback, with data directories in TMPDIR. The script checks after
the kills of each round:

- every killed node starts again;
- every node lists each namespace, key and lease whose creation was acknowledged;
- a new node joins the group;
- `waxwing status` reports no problem that lasts.

A node logs the beginning and the end of each step. A kill comes up to 10 ms after a beginning. It
hits the step if the end is not logged before the kill.

Exit codes: 0 no violation; 1 a violation, whose data and logs are kept; 2 inconclusive, because a
step was hit fewer than 20 times.
"""
from __future__ import annotations

import argparse
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any

import nodes
from nodes import ENVIRONMENT, PORTS_PER_NODE, Failed, free_base, group_flags, wait_until

STEPS = ("snapshot installation", "log purge", "voter change")
HITS_MIN = 20
PATIENCE_S = 60.0
# The first snapshot and the first purge come after 2,000 log entries. Starting three nodes writes
# some of them.
ENTRIES = 1_960
STEP_LINE = re.compile(rf"^(\S+Z) .*control: ({'|'.join(STEPS)}) (begins|ends)")


def until(what: str, condition: Callable[[], object], seen: Callable[[], object] = str) -> None:
    """Waits for a condition. The error contains the result of `seen`."""
    wait_until(lambda: f"{what}; {seen()}", PATIENCE_S, condition)


class Node(nodes.Node):
    """A node, and the steps that it has logged."""

    def __init__(self, cluster: Cluster, name: str, ports: int) -> None:
        super().__init__(name, ports, cluster.folder)
        self.cluster = cluster
        self.reader: threading.Thread | None = None
        # Time, step, and "begins" or "ends".
        self.steps: list[tuple[float, str, str]] = []

    def begin(self) -> None:
        self.start(self.cluster.program, *group_flags(self.cluster.nodes[:3]), "--log-level", "info,waxwing::control=debug")

    def launch(self, command: list[str]) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=ENVIRONMENT)
        self.reader = threading.Thread(target=self.read, args=[process], daemon=True)
        self.reader.start()
        return process

    def read(self, process: subprocess.Popen[bytes]) -> None:
        assert process.stdout
        with self.log.open("ab") as log:
            for line in process.stdout:
                if found := STEP_LINE.match(line.decode(errors="replace")):
                    self.steps.append((datetime.fromisoformat(found[1]).timestamp(), found[2], found[3]))
                    self.cluster.on_step(self, found[2], found[3])
                log.write(line)

    def end(self, number: signal.Signals = signal.SIGTERM) -> None:
        """Also waits until the log is complete. A trap may kill the node while it drains."""
        try:
            super().end(number)
        except Failed:
            if not self.process or self.process.returncode != -signal.SIGKILL:
                raise
        if self.reader:
            self.reader.join(PATIENCE_S)

    def control(self) -> Any:
        return self.status("control")

    def answer(self, *arguments: str) -> Any:
        """The JSON output of a command, or None if the command fails."""
        try:
            return self.json(*arguments)
        except Failed:
            return None

    def problems(self) -> list[str] | None:
        """The problems in `waxwing status`, or None if the node does not answer."""
        status = self.answer("status")
        return status and [problem["message"] for problem in status["problems"] if problem["severity"] != "info"]

    def names(self, field: str, *arguments: str) -> set[str]:
        rows = self.answer(*arguments) or []
        return {row[field] for row in (rows["leases"] if isinstance(rows, dict) else rows)}


class Trap:
    """Kills a node when it begins a step, or kills the leader instead."""

    def __init__(self, step: str, kills_leader: bool, kills: int = 1) -> None:
        self.step, self.kills_leader, self.left = step, kills_leader, kills
        self.killed: list[Node] = []


class Cluster:
    """Three nodes of a prepared group, three new nodes, and the acknowledged changes."""

    def __init__(self, program: Path, folder: Path, rng: random.Random, base: int) -> None:
        self.program, self.folder, self.rng = program, folder, rng
        folder.mkdir(exist_ok=True)
        self.nodes: list[Node] = []
        for at, name in enumerate("abcdef"):
            self.nodes.append(Node(self, name, base + PORTS_PER_NODE * at))
        self.made: dict[str, set[str]] = {"namespace": set(), "key": set(), "lease": set()}
        self.count = 0
        self.lock = threading.Lock()
        self.trap: Trap | None = None
        # The leader at the last check. When a step begins, there is no time for a request.
        self.leader: Node | None = None
        # The node that began the step, the step, whether the leader was killed instead, and the
        # time.
        self.kills: list[tuple[Node, str, bool, float]] = []

    def on_step(self, node: Node, step: str, phase: str) -> None:
        """Runs in the thread that reads the node's log, so that the kill comes at once."""
        with self.lock:
            trap = self.trap
            if phase != "begins" or not trap or trap.step != step or not trap.left:
                return
            victim = self.leader if trap.kills_leader else node
            if not victim or not victim.process or not victim.is_running() or victim in trap.killed:
                return
            time.sleep(self.rng.choice([0, 0, self.rng.uniform(0, 0.002), self.rng.uniform(0, 0.01)]))
            victim.process.kill()
            self.kills.append((node, step, victim is not node, time.time()))
            trap.killed.append(victim)
            trap.left -= 1

    def hits(self) -> Counter[tuple[str, str, str]]:
        """Counts the kills of each step. Call it after all processes have ended."""
        hits: Counter[tuple[str, str, str]] = Counter()
        for node, step, was_leader, at in self.kills:
            phase = [phase for when, of, phase in node.steps if when <= at and of == step][-1:]
            hits[step, "leader" if was_leader else "node of the step", "within" if phase == ["begins"] else "after"] += 1
        return hits

    def running(self) -> list[Node]:
        return [node for node in self.nodes if node.is_running()]

    def find_leader(self) -> bool:
        for node in self.running():
            control = node.control()
            if control.get("quorum") and control.get("role") == "leader":
                self.leader = node
                return True
        return False

    def change(self) -> None:
        """Creates a namespace, a key or a lease, and remembers it if the group acknowledges it."""
        self.count += 1
        kind, name = self.rng.choice(list(self.made)), f"made-{self.count}"
        create = {"namespace": ["namespace", "create", name], "key": ["key", "create", "--note", name],
                  "lease": ["lease", "acquire", name, "--ttl", "24h"]}
        made = self.rng.choice(self.running()).answer(*create[kind])
        if made is not None:
            self.made[kind].add(made["id"] if kind == "key" else name)

    def missing(self, node: Node) -> str:
        """The acknowledged changes that the node does not list."""
        there = {"namespace": node.names("name", "namespace", "list"), "key": node.names("id", "key", "list"),
                 "lease": node.names("name", "lease", "list", "made-", "--limit", "10000")}
        return ", ".join(f"{kind} {name}" for kind, names in self.made.items() for name in names - there[kind])

    def recover(self) -> None:
        """Starts killed nodes again."""
        killed, self.trap = (self.trap.killed if self.trap else []), None
        for node in killed:
            node.kill()
            node.begin()
        for node in killed:
            until(f"{node.name} starts again", lambda: node.status("node").get("state") == "ready")
        until("a leader", self.find_leader)

    def purge(self) -> None:
        """Writes entries until each node takes a snapshot and purges its log."""
        for _ in range(3):
            kills_leader = self.rng.random() < 0.3
            self.trap = trap = Trap("log purge", kills_leader, 1 if kills_leader else 2)
            for _ in range(60):
                if trap.left and len(self.running()) > 1 and not all(node.steps for node in self.nodes[:3]):
                    self.change()
            self.recover()

    def elect_purged(self) -> None:
        """Replaces a leader that was killed within its purge. It would send its log, not a snapshot."""
        for _ in range(4):
            leader = self.leader
            if not leader or any(step[1:] == ("log purge", "ends") for step in leader.steps):
                return
            leader.kill()
            until("another leader", self.find_leader)
            leader.begin()
            until(f"{leader.name} has a quorum", lambda: leader.control().get("quorum"))

    def install(self, node: Node, times: int) -> None:
        """Starts a new node, which receives a snapshot. Without its data, it is new again."""
        for _ in range(times):
            node.kill()
            shutil.rmtree(node.data, ignore_errors=True)
            self.trap = trap = Trap(STEPS[0] if self.rng.random() < 0.8 else STEPS[1], self.rng.random() < 0.3)
            node.begin()
            until(f"{node.name} receives a snapshot", lambda: trap.killed or node.control().get("applied", 0) > ENTRIES)
            self.change()
            self.recover()
            until(f"{node.name} receives a snapshot", lambda: node.control().get("applied", 0) > ENTRIES)

    def replace_voters(self, new: list[Node]) -> None:
        """With two more nodes, there are five voters. Some seconds after both have left, there are three."""
        def is_voter(node: Node) -> bool:
            return node.control().get("role") in ("voter", "leader")

        def voters() -> int:
            members = (self.nodes[0].answer("control", "status") or {}).get("members", [])
            return sum(member["role"] in ("voter", "leader") for member in members)

        for _ in range(3):
            self.trap = trap = Trap("voter change", True)
            until("five voters", lambda: trap.killed or all(map(is_voter, self.running())))
            self.recover()
            until("five voters", lambda: all(map(is_voter, self.running())))
            self.trap = trap = Trap("voter change", True)
            for node in new:
                node.end()
            until("three voters", lambda: trap.killed or voters() == 3)
            self.change()
            self.recover()
            for node in new:
                node.begin()

    def check(self) -> None:
        newest = self.nodes[-1]
        newest.begin()
        until("a new node joins the group", lambda: newest.control().get("role", "none") != "none")
        for node in self.running():
            missing = partial(self.missing, node)
            until(f"{node.name} lists all acknowledged changes", lambda: not missing(), missing)
            until(f"waxwing status reports no problem of {node.name}", lambda: node.problems() == [], node.problems)

    def round(self) -> None:
        for node in self.nodes[:3]:
            node.begin()
        until("a leader", self.find_leader)
        self.purge()
        self.elect_purged()
        new = self.nodes[3:5]
        self.install(new[0], 4)
        self.install(new[1], 1)
        self.replace_voters(new)
        self.check()

    def end(self) -> None:
        self.trap = None
        for node in self.nodes:
            node.kill()


def prepare(program: Path, folder: Path, base: int) -> None:
    """Data directories of a group just before its first snapshot."""
    cluster = Cluster(program, folder, random.Random(0), base)
    three = cluster.nodes[:3]
    try:
        for node in three:
            node.begin()
        until("a group of three", lambda: cluster.find_leader() and all(node.control().get("role") != "none" for node in three))
        with ThreadPoolExecutor(6) as pool:
            count = 0
            while (missing := ENTRIES - int(three[0].control().get("applied", 0))) > 0:
                numbers = range(count, count + min(missing, 200))
                count = numbers.stop
                list(pool.map(lambda number: three[number % 3].answer("lease", "acquire", f"old-{number}", "--ttl", "24h"), numbers))
    finally:
        cluster.end()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", metavar="WAXWING", type=lambda path: Path(path).resolve())
    parser.add_argument("--kills", type=int, default=100)
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    arguments = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="waxwing-kills-"))
    print(f"seed {arguments.seed}, data in {folder}", flush=True)
    began = time.monotonic()
    base = free_base(60 * arguments.jobs)
    prepare(arguments.program, folder / "prepared", base)
    print(f"prepared in {time.monotonic() - began:.0f} s", flush=True)
    hits: Counter[tuple[str, str, str]] = Counter()
    violations: list[str] = []
    rounds = iter(range(1 << 30))
    lock = threading.Lock()

    def work(job: int) -> None:
        while hits.total() < arguments.kills and not violations:
            with lock:
                number = next(rounds)
            at = folder / f"round-{number}"
            shutil.copytree(folder / "prepared", at, ignore=shutil.ignore_patterns("*.log"))
            cluster = Cluster(arguments.program, at, random.Random(f"{arguments.seed}-{number}"), base + 60 * job)
            violation = ""
            try:
                cluster.round()
            except Failed as broken:
                violation = str(broken)
            except Exception:  # A node that ended unexpectedly, or a mistake in this script.
                violation = traceback.format_exc()
            cluster.end()
            with lock:
                hits.update(cluster.hits())
                print(f"round {number}: {len(cluster.kills)} kills, {hits.total()} in all, {time.monotonic() - began:.0f} s", flush=True)
                if violation:
                    violations.append(f"round {number}: {violation}\n  data and logs: {at}")
                else:
                    shutil.rmtree(at)

    with ThreadPoolExecutor(arguments.jobs) as pool:
        list(pool.map(work, range(arguments.jobs)))
    print(f"\n{'kills':>6}  step, victim, and whether the step had ended")
    for (step, victim, phase), count in sorted(hits.items()):
        print(f"{count:>6}  {step}, {victim}, {phase}")
    within = {step: sum(count for (of, _, phase), count in hits.items() if of == step and phase == "within") for step in STEPS}
    few = [f"{step} ({count})" for step, count in within.items() if count < HITS_MIN]
    if violations:
        print("\nviolation:", *violations, sep="\n")
        return 1
    shutil.rmtree(folder)
    print(f"\ninconclusive: fewer than {HITS_MIN} kills within: {', '.join(few)}" if few else "\nno violation")
    return 2 if few else 0


if __name__ == "__main__":
    sys.exit(main())
