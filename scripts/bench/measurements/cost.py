"""Instructions and CPU time of the nodes per delivery, for variants that take turns.

perf counts the instructions outside the kernel, if the processor can.
"""

from __future__ import annotations

import re
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from typing import NamedTuple

from nodes import start_linked, temporary_nodes, use_tls

from measurements.report import Report
from measurements.tools import bench_figures, pids_of

PERF = ["perf", "stat", "-x,", "-e", "instructions:u"]


class Variant(NamedTuple):
    program: Path
    #: Whether the subscriber is on another node than the publisher.
    across: bool = True
    tls: bool = False


class Cost(NamedTuple):
    """The cost of a delivery."""

    instructions: float | None
    cpu_us: float


def counted(output: str) -> int:
    """The sum of the counts of perf, which prints a line for each kind of core."""
    return sum(map(int, re.findall(r"^(\d+),", output, re.MULTILINE)))


def can_count() -> bool:
    if not shutil.which("perf"):
        return False
    return bool(counted(subprocess.run([*PERF, "true"], capture_output=True, text=True).stderr))


def cost_of(variant: Variant, rate: int, seconds: float) -> Cost:
    with temporary_nodes(2) as nodes:
        if variant.tls:
            use_tls(variant.program, nodes)
        start_linked(variant.program, nodes)
        used, flag = (nodes, "--across") if variant.across else (nodes[:1], "")
        arguments = f"pubsub {flag} --rate {rate} --duration {seconds:g}s --warmup 100ms"
        if not can_count():
            return Cost(None, bench_figures(used, arguments)["node_cpu_us_per_delivery"])
        # perf counts until `cat` ends, at the end of its input.
        command = [*PERF, "-p", ",".join(map(str, pids_of(nodes))), "--", "cat"]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stderr=pipe, text=True) as perf:
            figures = bench_figures(used, arguments)
            instructions = counted(perf.communicate()[1])
    each = instructions / figures["received"] if instructions else None
    return Cost(each, figures["node_cpu_us_per_delivery"])


def medians(variants: Sequence[Variant], rate: int, seconds: float, rounds: int) -> list[Cost]:
    results = [[cost_of(variant, rate, seconds) for variant in variants] for _ in range(rounds)]
    costs = []
    for of_variant in zip(*results, strict=True):
        counts = [cost.instructions for cost in of_variant if cost.instructions]
        cpu_us = median(cost.cpu_us for cost in of_variant)
        costs.append(Cost(median(counts) if counts else None, cpu_us))
    return costs


def compare_builds(
    program: Path, report: Report, before: Path, rate: int, seconds: float, rounds: int
) -> None:
    """Cost of a delivery between two nodes, before and after a change."""
    old, new = medians([Variant(before.resolve()), Variant(program)], rate, seconds, rounds)
    for (what, unit, most), was, now in zip(
        [("instructions", "", 1.05), ("CPU time", "µs", 1.10)], old, new, strict=True
    ):
        report.figure(f"{what} per delivery, before", was, unit)
        report.figure(f"{what} per delivery, after", now, unit)
        report.figure(f"{what}, after / before", now / was if was and now else None, "", most)


def compare_tls(program: Path, report: Report, rate: int, seconds: float, rounds: int) -> None:
    """Cost of TLS between nodes and for clients.

    TLS between nodes needs TLS for clients. So the script measures the clients' TLS on one node,
    and subtracts it from the cost on two nodes.
    """
    names = ["two nodes", "two nodes with TLS", "one node", "one node with TLS"]
    variants = [Variant(program, across, tls) for across in (True, False) for tls in (False, True)]
    costs = medians(variants, rate, seconds, rounds)
    instructions = [cost.instructions for cost in costs if cost.instructions]
    cpu_us = [cost.cpu_us for cost in costs]
    for what, unit, values, most in (
        ("instructions", "", instructions, None),
        ("CPU time", "µs", cpu_us, 30),
    ):
        if len(values) < len(names):
            report.figure(f"{what} per delivery", None, unit, most)
            continue
        for name, value in zip(names, values, strict=True):
            report.figure(f"{what} per delivery, {name}", value, unit)
        across, across_tls, here, here_tls = values
        of_links = (across_tls - across - (here_tls - here)) / across
        report.figure(f"{what} that TLS between nodes adds", 100 * of_links, "%", most)
        report.figure(f"{what} that the clients' TLS adds", 100 * (here_tls - here) / here, "%")
