"""Times and memory of presence, on three nodes with default settings."""

from __future__ import annotations

import json
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path

from nodes import Failed, Node, cluster

from measurements.report import Report
from measurements.tools import ROOT, Meter, bench_figures, held_presences, wait_count

PARTS = ("spread", "join", "storm", "memory", "killed", "rolling")
MILLISECONDS = {"ns": 1e-6, "µs": 1e-3, "ms": 1.0, "s": 1e3}


def spread(report: Report, nodes: list[Node], count: int) -> None:
    meters = {"its own": Meter([nodes[0].pid]), "another": Meter([nodes[2].pid])}
    figures = bench_figures(nodes[:2], f"presence --presences {count}")
    for role, meter in meters.items():
        micros = 1e6 * meter.cpu_s() / count
        report.figure(f"CPU time of a join and its leave, on {role} node", micros, "µs")
    for what, name, unit, most in (
        (f"{count:,} tracked, until another node lists all", "complete_from_first_s", "s", 3),
        ("the same, from the last one", "complete_from_last_s", "s", 1),
        ("their session ends, until all are gone", "gone_s", "s", None),
        ("one tracked, until another node has it, p50", "one_p50_ms", "ms", 20),
        ("the same, p99", "one_p99_ms", "ms", 60),
    ):
        report.figure(what, figures[name], unit, most)


def join(report: Report, nodes: list[Node], count: int) -> None:
    with held_presences(nodes[:2], count):
        new = nodes[2]
        new.kill()
        new.start_again()
        new.wait_ready()
        began = time.monotonic()
        wait_count(new, "presence.presences", count)
        report.figure(f"a node is ready, until it has {count:,}", time.monotonic() - began, "s", 2)


def storm(report: Report, nodes: list[Node], count: int) -> None:
    figures = bench_figures(nodes, f"storm --attachments {count}")
    invalid = sum(
        figures[name] for name in ("false_leaves", "double_joins", "updates", "strangers")
    )
    report.figure(f"{count:,} join a topic, until all see all", figures["all_saw_all_s"], "s", 3)
    report.figure("invalid events meanwhile", invalid, "", 0)
    report.figure("CPU time of the load generator", figures["bench_cpu_s"], "s")


def cargo(arguments: str, **variables: str) -> str:
    """The output of a command of cargo."""
    command = [os.environ.get("CARGO", "cargo"), *arguments.split()]
    environment = {**os.environ, **variables}
    done = subprocess.run(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        raise Failed(f"cargo {arguments}:\n{done.stdout[-3000:]}")
    return done.stdout


def memory(report: Report) -> None:
    cargo("build --locked --release --workspace --example presence_memory")
    target = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
    text = subprocess.check_output([target / "release/examples/presence_memory"], text=True)

    def find(pattern: str) -> list[tuple[str, str]]:
        if found := re.findall(pattern, text, re.MULTILINE):
            return found
        raise Failed(f"presence_memory has printed nothing like {pattern}:\n{text}")

    def longest_ms(before: str) -> float:
        times = find(before + r"([\d.]+)(ns|µs|ms|s)\b")
        return max(float(number) * MILLISECONDS[unit] for number, unit in times)

    for case, size in find(r"^(.*): (\d+) B of resident"):
        report.figure(f"memory of a presence of another node, {case}", float(size), "B", 400)
    report.figure("merging 1,000 into 1,000,000, median", longest_ms("median "), "ms", 2)
    report.figure("counting 1,000,000", 1e3 * longest_ms(r"counting \d+: "), "µs", 10)


def run_test(program: Path, name: str, sessions: int) -> dict[str, float]:
    """Runs a test of cluster-tests, whose clients check every event. Returns its figures."""
    name = f"presence::failures::{name}"
    with tempfile.NamedTemporaryFile("r") as figures:
        output = cargo(
            f"test --locked --workspace --test cluster -- --exact {name}",
            WAXWING_BIN=str(program),
            WAXWING_FIGURES=figures.name,
            PRESENCE_SESSIONS=str(sessions),
        )
        # Without such a test, cargo succeeds too.
        if f"test {name} ... ok" not in output:
            raise Failed(f"there is no test {name}")
        return {figure["name"]: figure["value"] for figure in map(json.loads, figures)}


def killed(report: Report, program: Path, sessions: int) -> None:
    figures = run_test(program, "killed_clients_leave_once_without_linger", sessions)
    report.figure("kill -9, until the last leave", figures["presence.kill9.linger_0"], "s", 2)
    run_test(program, "clients_of_killed_node_return_unnoticed", sessions)
    report.passed("no events with a linger of 5 s, if the clients return")
    figures = run_test(program, "killed_clients_leave_once_after_linger", sessions)
    report.figure("the last leave, if they don't", figures["presence.kill9.linger_5s"], "s", 8)


def rolling(report: Report, program: Path, sessions: int) -> None:
    run_test(program, "rolling_restart_is_invisible_to_watchers", sessions)
    report.passed(f"no events in a rolling restart with {sessions:,} sessions")


def measure(
    program: Path, report: Report, only: list[str], presences: int, attachments: int, sessions: int
) -> None:
    """Presence: spread, a new node, a burst, memory, kills and a rolling restart.

    `memory` builds examples/presence_memory.rs. `killed` and `rolling` build and run tests of
    cluster-tests.
    """
    on_nodes = {
        "spread": (spread, presences),
        "join": (join, presences),
        "storm": (storm, attachments),
    }
    for part in only:
        with report.attempt(part):
            if part in on_nodes:
                function, count = on_nodes[part]
                with cluster(program, 3) as nodes:
                    function(report, nodes, count)
            elif part == "memory":
                memory(report)
            elif part == "killed":
                killed(report, program, sessions)
            else:
                rolling(report, program, sessions)
