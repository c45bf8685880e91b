#!/usr/bin/env python3
"""Measures nodes on loopback, and prints the figures of docs/performance.md.

`cargo xtask bench NAME` builds the optimized program and runs this script. WAXWING_BIN names the
program; the default is target/release/waxwing. `compare`, `groups`, `neighbour` and `scale` also
need the example `load-generator`, which LOAD_GENERATOR names. `crowd` needs the example `crowd`,
which CROWD names. Use an idle machine with Linux. The clients run on the same processors as the
nodes.

Exit codes: 0 all targets are reached; 1 a target is missed, or a measurement has failed; 2 the
machine can't measure a figure that has a target, or lacks a system to compare with.
"""

from __future__ import annotations

import argparse
import inspect
import os
import resource
import signal
import sys
from collections.abc import Callable, Collection
from pathlib import Path

# The checks and the measurements start nodes with the same modules.
sys.path.append(str(Path(__file__).resolve().parents[1] / "checks"))

from measurements import (
    abuse,
    changes,
    channels,
    churn,
    clients,
    compare,
    compression,
    cost,
    crowd,
    groups,
    growth,
    instructions,
    jobs,
    live,
    neighbour,
    notify,
    presence,
    scale,
    state,
    stored,
    throughput,
    visits,
)
from measurements.report import Report
from measurements.tools import ROOT


def some_of(parts: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if not set(text.split(",")) <= set(parts):
            raise argparse.ArgumentTypeError(f"use some of these: {','.join(parts)}")
        return text.split(",")

    return parse


def integers(text: str) -> list[int]:
    return [int(number) for number in text.split(",")]


def command_line() -> argparse.ArgumentParser:
    raw, shown = argparse.RawDescriptionHelpFormatter, "default: %(default)s"
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=raw)
    commands = parser.add_subparsers(metavar="NAME", required=True)

    def add(
        name: str, measure: Callable[..., None], parts: Collection[str] = (), **numbers: float
    ) -> argparse.ArgumentParser:
        """Adds a measurement. Each option becomes an argument of `measure`."""
        text = inspect.getdoc(measure) or ""
        command = commands.add_parser(
            name, help=text.splitlines()[0], description=text, formatter_class=raw
        )
        command.set_defaults(measure=measure)
        if parts:
            command.add_argument("--only", type=some_of(parts), default=",".join(parts), help=shown)
        for option, default in numbers.items():
            command.add_argument(f"--{option}", type=type(default), default=default, help=shown)
        return command

    command = add("compare", compare.measure, connections=10_000, seconds=3, rounds=5)
    for option, parts, default in (
        ("--systems", compare.SYSTEMS, "waxwing,redis,nats"),
        ("--modes", compare.MODES, ",".join(compare.MODES)),
    ):
        command.add_argument(option, type=some_of(parts), default=default, help=shown)
    command.add_argument(
        "--phoenix",
        type=compare.Running.parse,
        metavar="127.0.0.1:PORT,PID",
        help="the address and the process id of the system `phoenix`",
    )
    add("clients", clients.measure, clients.LANGUAGES, seconds=1.0, rounds=5).add_argument(
        "--modes", type=some_of(clients.MODES), default=",".join(clients.MODES), help=shown
    )
    add("groups", groups.measure, seconds=1, rounds=3, prefetch=16_384)
    add("throughput", throughput.measure, seconds=5.0)
    sizes = {"presences": 100_000, "attachments": 2_000, "sessions": 1_000}
    add("presence", presence.measure, presence.PARTS, **sizes)
    add("abuse", abuse.measure, abuse.KINDS, seconds=6.0, rounds=3, factor=2.0)
    add(
        "neighbour",
        neighbour.measure,
        neighbour.PARTS,
        seconds=5.0,
        rounds=5,
        factor=2.0,
        pages=2_000,
    )
    add("scale", scale.measure, sockets=100_000, nodes=8)
    add("visits", visits.measure, rate=200, burst=1, seconds=4.0).add_argument(
        "--sizes", type=integers, default="1,3,8,16", help=shown
    )
    add("notify", notify.measure, notify.PARTS, users=1_000, seconds=3, rounds=3)
    command = add("instructions", instructions.measure, instructions.PARTS, requests=400)
    command.add_argument("--update", action="store_true", help="store the counts")
    add("churn", churn.measure, nodes=48, pages=10_000, seconds=30.0, kills=8)
    add("live", live.measure, viewers=5_000, seconds=5.0, rounds=9)
    add("channels", channels.measure, channels.PARTS, pages=5_000, seconds=12.0, rounds=3)
    add("compression", compression.measure, pages=1_000, rounds=60)
    sizes = {"jobs": 30_000, "samples": 30, "backlog": 1_000_000, "groups": 1}
    sizes |= {"transaction": 0, "feed": 200}
    add("jobs", jobs.measure, jobs.PARTS, **sizes, seconds=1.5, rounds=3)
    sizes = {"events": 30_000, "topics": 1_000, "senders": 100}
    add("state", state.measure, state.PARTS, **sizes, seconds=3.0, rounds=3)
    add("stored", stored.measure, stored.PARTS, nodes=1, senders=64, seconds=3.0, rounds=3)
    add("changes", changes.measure, changes.PARTS, users=1_000, rows=500, samples=100, rounds=5)
    add("cost", cost.compare_builds, rate=100_000, seconds=3.0, rounds=9).add_argument(
        "before", metavar="BEFORE", type=Path, help="the program before the change"
    )
    add("tls", cost.compare_tls, rate=100_000, seconds=3.0, rounds=9)
    add("growth", growth.measure, growth.PARTS, scale=1.0, rounds=3)
    add("crowd", crowd.measure, idle=60, rounds=3).add_argument(
        "--sizes", type=integers, default="100000,2000000", help=shown
    )
    return parser


def main() -> int:
    options = vars(command_line().parse_args())
    program = Path(os.environ.get("WAXWING_BIN", ROOT / "target/release/waxwing")).resolve()
    if not program.is_file():
        sys.exit(f"{program} does not exist; run: cargo xtask bench NAME")
    # Shells usually allow too few sockets.
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    # SIGTERM must end the nodes too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    report = Report()
    with report.attempt("the measurement"):
        options.pop("measure")(program, report, **options)
    return report.exit_code()


if __name__ == "__main__":
    sys.exit(main())
