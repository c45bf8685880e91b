"""The order of faults, planted bugs and the command line, for all scripts."""

from __future__ import annotations

import argparse
import os
import random
import shutil
import signal
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, nullcontext
from pathlib import Path

import psycopg
from nodes import Failed, free_base

from database_run.checker import Row
from database_run.system import PORTS, System

#: The faults of one list never overlap. A fault that is listed twice is twice as frequent.
FAULTS = [
    ["kill dispatcher", "pause dispatcher"] * 3 + ["kill node", "pause node"],
    ["kill handler", "pause handler"],
    ["kill database", "pause database", "kill and promote", "pause and promote", "end tickets"],
]


def say(text: str) -> None:
    print(time.strftime("%H:%M:%S"), text, flush=True)


def plan(
    dice: random.Random, minutes: float, short: list[list[str]]
) -> Iterator[tuple[list[str], float]]:
    """The faults that overlap in each step, and the seconds that they last at least."""
    if not minutes:
        for names in dice.sample(short, len(short)):
            yield names, 1
    end = time.monotonic() + minutes * 60
    while time.monotonic() < end:
        names = [dice.choice(faults) for faults in dice.sample(FAULTS, dice.choice([1, 2, 2]))]
        # The role of the dispatcher ends after 5 seconds, and a ticket after 15.
        yield names, dice.choice([0.5, 1, 3, 7, 7, 20])


def fault(
    system: System, name: str, dice: random.Random, dispatcher: int
) -> AbstractContextManager[object]:
    kills, target = name.startswith("kill"), name.split()[-1]
    if target in ("dispatcher", "node"):
        distance = dice.choice([1, 2]) if target == "node" else 0
        return system.node_fault(system.nodes[(dispatcher + distance) % 3], kills)
    if target == "handler":
        return system.handler_fault(dice.choice(system.handlers), kills)
    if target == "handlers":
        both = ExitStack()
        for handler in system.handlers:
            both.enter_context(system.handler_fault(handler, kills))
        return both
    if target == "tickets":
        system.end_tickets()
        return nullcontext()
    return system.database_fault(kills, promotes=target == "promote")


def inject_faults(
    system: System,
    wait_working: Callable[[], None],
    seed: int,
    minutes: float,
    short: list[list[str]],
) -> None:
    """Injects random faults for `minutes`, or else those in `short`."""
    dice, counts = random.Random(seed), Counter[str]()
    for names, seconds in plan(dice, minutes, short):
        system.wait_healthy()
        if not minutes:
            system.end_tickets()
        # Each fault meets a system that works.
        wait_working()
        dispatcher = system.nodes.index(system.dispatcher())
        say(f"{' + '.join(names)} for {seconds:g} s; the dispatcher is n{dispatcher}")
        with ExitStack() as stack:
            for name in names:
                stack.enter_context(fault(system, name, dice, dispatcher))
            time.sleep(seconds)
        counts.update(names)
    system.wait_healthy()
    say(f"faults: {dict(sorted(counts.items()))}")


def plant(db: psycopg.Connection[Row], bugs: dict[str, tuple[str, str]]) -> list[str]:
    """Replaces each bug's text in the SQL functions. Returns the statements that undo this."""
    originals: list[str] = []
    for text, replacement in bugs.values():
        functions = db.execute(
            "SELECT pg_get_functiondef(oid) AS source FROM pg_proc"
            " WHERE pronamespace = 'waxwing'::regnamespace AND strpos(prosrc, %s) > 0",
            [text],
        ).fetchall()
        if not functions:
            raise Failed(f"no SQL function contains {text!r}; update BUGS in {sys.argv[0]}")
        for function in functions:
            db.execute(function["source"].replace(text, replacement))
            originals.insert(0, function["source"])
    return originals


def main(run: Callable[[Path, Path, int, float, int], None], description: str) -> None:
    """Calls `run` with the program, a folder, the seed, the minutes and the first port."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("program", type=Path)
    parser.add_argument("--minutes", type=float, default=0, help="how long to run")
    parser.add_argument("--seed", type=int, default=1, help="chooses the faults and the load")
    parser.add_argument("--ports", type=int, help=f"the first of {PORTS} ports; default: free ones")
    given = parser.parse_args()
    # The module `postgres` finds the server with this program.
    os.environ.setdefault("WAXWING_BIN", str(given.program.resolve()))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = Path(tempfile.mkdtemp(prefix="waxwing-faults-"))
    say(f"seed {given.seed}, logs in {folder}")
    try:
        ports = given.ports or free_base(PORTS)
        run(given.program.resolve(), folder, given.seed, given.minutes, ports)
    except BaseException:
        again = f"{sys.argv[0]} {given.program} --seed {given.seed} --minutes {given.minutes:g}"
        say(f"FAILED with seed {given.seed}; the logs are in {folder}; repeat with: {again}")
        raise
    shutil.rmtree(folder)
    say("passed")
