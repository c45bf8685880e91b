"""Waxwing beside other servers. The example `load-generator` of cluster-tests has the clients."""

from __future__ import annotations

import argparse
import json
import re
import shutil
from collections import defaultdict
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from statistics import median
from typing import NamedTuple

from nodes import Failed, run

from measurements import servers
from measurements.report import Report, progress, shown
from measurements.tools import GENERATOR, PATIENCE_S

#: The systems for clients of Redis or NATS, each with its protocol.
DIALECTS = {"waxwing": "resp", "redis": "resp", "valkey": "resp", "nats": "nats"}
#: The systems for web pages, each with its protocol.
WIRES = {
    "waxwing-web": "phoenix",
    "bun": "phoenix",
    "phoenix": "phoenix",
    "waxwing-pusher": "pusher",
    "soketi": "pusher",
    "waxwing-cable": "cable",
    "action-cable": "cable",
}
SYSTEMS = (*DIALECTS, *WIRES)
PROGRAMS = {"redis": "redis-server", "valkey": "valkey-server", "nats": "nats-server", "bun": "bun"}
PROGRAMS |= {"soketi": "soketi", "action-cable": "puma"}
#: The value of a figure in each round that has succeeded.
Rounds = dict[int, float]
MEMORY = "rss_bytes_per_connection"


class Running(NamedTuple):
    """A server on this machine that the user has started."""

    port: int
    pid: int

    @classmethod
    def parse(cls, text: str) -> Running:
        """Reads the option --phoenix.

        >>> Running.parse("127.0.0.1:4000,1")
        Running(port=4000, pid=1)
        """
        if not (found := re.fullmatch(r"127\.0\.0\.1:(\d+),([1-9]\d*)", text)):
            raise argparse.ArgumentTypeError("give 127.0.0.1:PORT,PID")
        if not Path("/proc", found[2]).exists():
            raise argparse.ArgumentTypeError(f"process {found[2]} does not run; start the server")
        return cls(int(found[1]), int(found[2]))


class Mode(NamedTuple):
    #: Arguments of the load generator.
    load: str
    nodes: int = 1
    #: More lines for the rule of the rooms.
    rule: str = ""
    #: Multiplies --seconds, because quantiles need many messages.
    times: int = 1
    #: The protocols of pages that can run a load of rooms.
    wires: Sequence[str] = ("phoenix",)

    def suits(self, system: str) -> bool:
        if system in ("bun", "phoenix") and (self.nodes > 1 or self.rule or "backend" in self.load):
            return False
        return (
            system in DIALECTS
            if self.load.startswith("pubsub")
            else WIRES.get(system) in self.wires
        )


ALL_WIRES = ("phoenix", "pusher", "cable")
CURSORS = "rooms --count 10 --members 50 --senders all"
MODES = {
    "1x1": Mode("pubsub throughput --subscribers 1"),
    "1x100": Mode("pubsub throughput --subscribers 100"),
    "1x1000": Mode("pubsub throughput --subscribers 1000"),
    "latency": Mode("pubsub latency --subscribers 10 --rate 5000"),
    "fanout": Mode("pubsub fanout --subscribers {connections}"),
    "idle": Mode("pubsub idle --subscribers {connections}"),
    "cross-1x1": Mode("pubsub throughput --subscribers 1", nodes=3),
    "cross-1x100": Mode("pubsub throughput --subscribers 100", nodes=3),
    "cross-latency": Mode("pubsub latency --subscribers 1 --rate 200", nodes=3, times=2),
    "cursors": Mode(CURSORS),
    "busy-room": Mode("rooms --members 101 --window 256"),
    "large-room": Mode("rooms --members 1001 --window 32"),
    "pairs": Mode("rooms --count 500 --members 2"),
    "small-rooms": Mode("rooms --count 500 --members 10"),
    "stadium": Mode("rooms --members {with_sender}"),
    "joins": Mode("rooms --members {connections} --senders none", wires=ALL_WIRES),
    # A room has one message on its way, because the threads of Action Cable keep no order.
    "broadcasts": Mode("rooms --count 10 --members 100 --senders backend", wires=ALL_WIRES),
    "whispers": Mode(
        "rooms --count 10 --members 50 --senders whispers --window 50", wires=("phoenix", "pusher")
    ),
    "cursors-history": Mode(CURSORS, rule='history = "100 5m"\nhistory_events = ["m"]\n'),
    "cursors-cluster": Mode(CURSORS, nodes=3),
}


def start(
    program: Path, system: str, mode: Mode, phoenix: Running | None
) -> AbstractContextManager[servers.Servers]:
    match system:
        case "phoenix":
            assert phoenix
            return servers.borrowed(*phoenix)
        case "waxwing":
            return servers.waxwing(program, mode.nodes)
        case "waxwing-web":
            return servers.waxwing_web(program, mode.nodes, mode.rule)
        case "waxwing-pusher" | "waxwing-cable":
            return servers.waxwing_app(program)
        case "soketi":
            return servers.soketi(PROGRAMS[system])
        case "action-cable":
            return servers.action_cable(PROGRAMS[system])
        case "nats":
            return servers.nats(PROGRAMS[system], mode.nodes)
        case "bun":
            return servers.bun(PROGRAMS[system])
        case _:
            return servers.redis(PROGRAMS[system], mode.nodes)


def turn(
    program: Path, system: str, mode: Mode, phoenix: Running | None, connections: int, seconds: int
) -> dict[str, float]:
    """The figures of one system, which has the machine for itself."""
    load = mode.load.format(connections=connections, with_sender=connections + 1).split()
    load += [f"--seconds={seconds * mode.times}"]
    if system in DIALECTS:
        load += [f"--dialect={DIALECTS[system]}"]
    else:
        load += [f"--wire={WIRES[system]}"]
    with start(program, system, mode, phoenix) as (ports, pids, key):
        load += [f"--servers=127.0.0.1:{port}" for port in ports]
        load += [f"--pids={pid}" for pid in pids]
        timeout = seconds * mode.times + PATIENCE_S
        return dict(json.loads(run(GENERATOR, *load, key=key, timeout=timeout)))


def installed(program: Path, report: Report, systems: Sequence[str]) -> list[str]:
    """The systems that can run. Prints their versions."""
    found = []
    for system in systems:
        server = Path(PROGRAMS.get(system, program))
        if system == "phoenix":
            found.append(system)
        elif shutil.which(server):
            progress(f"{system}: {run(server, '--version').strip()}")
            found.append(system)
        else:
            progress(f"{system}: not run (put {server} on the PATH)")
            report.is_incomplete = True
    return found


def cells(systems: Sequence[Rounds]) -> list[str]:
    """The median of each system, and then the ratios of the first system to the others.

    A ratio compares values of one round, so that other load on the machine affects both alike.

    >>> cells([{0: 50, 1: 300, 2: 80}, {0: 100, 1: 600}, {}])
    ['80', '350', '-', '0.5', '-']
    """
    first, *others = systems
    columns = [list(rounds.values()) for rounds in systems]
    columns += [[first[at] / other[at] for at in first if other.get(at, 0) > 0] for other in others]
    return [shown(median(values), "").strip() if values else "-" for values in columns]


def measure(
    program: Path,
    report: Report,
    systems: Sequence[str],
    modes: Sequence[str],
    phoenix: Running | None,
    rounds: int,
    **sizes: int,
) -> None:
    """Waxwing and other servers take turns under the same load.

    The systems `waxwing` (the Redis port), `redis`, `valkey` and `nats` run the modes from `1x1` to
    `cross-latency`. `waxwing-web` and `bun` run the others, in which web pages send in rooms.
    docs/performance.md describes the main modes. --connections is for `fanout`, `idle`, `stadium`
    and `joins`. A lost, repeated or changed message fails a turn.

    `waxwing-pusher`, `soketi`, `waxwing-cable` and `action-cable` run `joins` and `broadcasts`, in
    which a backend publishes over HTTP. The first two also run `whispers`, which has client events.
    Soketi needs Node.js 18 and @soketi/soketi from npm. Action Cable needs Debian's packages puma
    and ruby-actioncable.

    `phoenix` is a running server that speaks Phoenix Channels at /socket, and --phoenix names it.
    It runs the modes of `bun`. Its channels `room:*` must send the event `m` to the other members,
    and reply with `ok`. All other systems restart for each turn. This one reuses the memory of
    earlier turns, so `joins` runs first, and only its first round reports that server's memory.
    Restart the server before each comparison.

    The table has medians, and the ratios of the first system to the others. `others_cores` is the
    load of all other programs, and should be near 0.
    """
    if min(rounds, *sizes.values()) <= 0:
        raise Failed("give --rounds, --seconds and --connections more than 0")
    if ("phoenix" in systems) != bool(phoenix):
        raise Failed("give both `phoenix` in --systems and --phoenix, or neither")
    if phoenix:
        modes = sorted(modes, key=lambda mode: mode != "joins")
    systems = installed(program, report, systems)
    if not any(MODES[mode].suits(system) for mode in modes for system in systems):
        raise Failed("none of these systems can run these modes; see --help")
    rows: dict[tuple[str, str], dict[str, Rounds]] = defaultdict(lambda: defaultdict(dict))
    for number in range(rounds):
        # Another system begins in each round.
        first = number % len(systems)
        for mode in modes:
            for system in filter(MODES[mode].suits, systems[first:] + systems[:first]):
                what = f"round {number + 1}, {mode}, {system}"
                with report.attempt(what):
                    figures = turn(program, system, MODES[mode], phoenix, **sizes)
                    if system == "phoenix" and number > 0:
                        figures.pop(MEMORY, None)
                    progress(f"{what}: {', '.join(shown(figures[it], it) for it in figures)}")
                    for figure, value in figures.items():
                        rows[mode, figure][system][number] = value
    report.headings = ("Mode", "Figure", *systems, *(f"/ {other}" for other in systems[1:]))
    for (mode, figure), values in rows.items():
        report.row(mode, figure, *cells([values[system] for system in systems]))
