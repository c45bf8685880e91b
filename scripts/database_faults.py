#!/usr/bin/env python3
"""Checks jobs and the outbox while nodes, handlers and PostgreSQL are killed and paused.

Without --minutes, the run has a few short faults, and the checker must then find planted bugs.
"""

from __future__ import annotations

import argparse
import random
import shutil
import signal
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, nullcontext
from pathlib import Path

from database_run.checker import Records, check
from database_run.load import Load
from database_run.system import PATIENCE, PORTS, System, read_lines
from nodes import Failed, free_base, wait_until

#: The faults of one list never overlap. A fault that is listed twice is twice as frequent.
FAULTS = [
    ["kill dispatcher", "pause dispatcher"] * 3 + ["kill node", "pause node"],
    ["kill handler", "pause handler"],
    ["kill database", "pause database", "kill and promote", "pause and promote", "end tickets"],
]
SHORT_FAULTS = [
    ["kill dispatcher", "pause handler"],
    ["kill handler"],
    ["pause database"],
    ["kill database"],
    ["pause dispatcher", "kill and promote"],
]

#: The finding that each bug must cause, a text in the SQL functions, and its replacement. The bugs
#: of a round are planted together. No bug causes another finding of its round or of a later one.
BUGS = [
    {
        "result without a ticket in single": (" AND ticket = result.ticket", ""),
        "result without a ticket in pulled": (" AND ticket = job_ticket", ""),
        "group passed over": ("last_group = served", "last_group = ''"),
        "group limit exceeded": ("q.group_limit -", "1000 -"),
        "rate exceeded": ("floor(q.tokens)", "1000"),
    },
    {
        "concurrency exceeded": ("q.concurrency -", "1000 -"),
        "lost message": (
            "DELETE FROM waxwing.outbox WHERE id = ANY (published);",
            "PERFORM setval('public.last_published', p) FROM unnest(published) p; DELETE FROM"
            " waxwing.outbox WHERE id <= (SELECT last_value FROM public.last_published);",
        ),
    },
]


def say(text: str) -> None:
    print(time.strftime("%H:%M:%S"), text, flush=True)


def plan(dice: random.Random, minutes: float) -> Iterator[tuple[list[str], float]]:
    """The faults that overlap in each step, and the seconds that they last at least."""
    if not minutes:
        for names in dice.sample(SHORT_FAULTS, len(SHORT_FAULTS)):
            yield names, 1
    end = time.monotonic() + minutes * 60
    while time.monotonic() < end:
        names = [dice.choice(faults) for faults in dice.sample(FAULTS, dice.choice([1, 2, 2]))]
        # The role of the dispatcher ends after 5 seconds, and a ticket after 15.
        yield names, dice.choice([0.5, 1, 3, 7, 7, 20])


def fault(
    system: System, name: str, dice: random.Random, dispatcher: int
) -> AbstractContextManager[None]:
    kills, target = name.startswith("kill"), name.split()[-1]
    if target in ("dispatcher", "node"):
        distance = dice.choice([1, 2]) if target == "node" else 0
        return system.node_fault(system.nodes[(dispatcher + distance) % 3], kills)
    if target == "handler":
        return system.handler_fault(dice.choice(system.handlers), kills)
    if target == "tickets":
        system.end_tickets()
        return nullcontext()
    return system.database_fault(kills, promotes=target == "promote")


def inject_faults(system: System, load: Load, seed: int, minutes: float) -> None:
    dice, counts = random.Random(seed), Counter[str]()
    for names, seconds in plan(dice, minutes):
        load.raise_errors()
        system.wait_healthy()
        # Each fault meets a system that works.
        done = "SELECT 1 FROM steps WHERE status = 'done' AND queue = 'single' AND at > %s LIMIT 1"
        if not minutes:
            system.end_tickets()
        system.wait_for("jobs run", done, time.time())
        dispatcher = system.nodes.index(system.dispatcher())
        say(f"{' + '.join(names)} for {seconds:g} s; the dispatcher is n{dispatcher}")
        with ExitStack() as stack:
            for name in names:
                stack.enter_context(fault(system, name, dice, dispatcher))
            time.sleep(seconds)
        counts.update(names)
    system.wait_healthy()
    say(f"faults: {dict(sorted(counts.items()))}")


def finish_jobs(system: System, skips_waits: bool) -> None:
    """Waits for the end of all jobs, as long as their number falls."""
    began = time.time()
    system.wait_for("cron runs", "SELECT 1 FROM waxwing.crons WHERE next_at > now()")
    system.dispatcher()
    left = sys.maxsize

    def count() -> int:
        if skips_waits:
            system.skip_wait("scheduled")
        return len(system.sql("SELECT 1 FROM waxwing.jobs WHERE status NOT IN ('done', 'failed')"))

    # Another job of the entry would be unfinished in the records.
    system.sql("DELETE FROM waxwing.crons")
    if skips_waits:
        system.end_tickets()
    while left := count():
        wait_until(f"one of {left} jobs ends", PATIENCE, lambda: count() < left, pause=0.3)
    say(f"all jobs have ended after {time.time() - began:.0f} s")


def report(system: System, records: Records) -> None:
    outcomes = records.outcomes
    messages = [str(payload) for payloads in records.messages.values() for payload in payloads]
    statuses = Counter(job["status"] for job in records.jobs)
    gaps = [line for line in read_lines(system.received) if "gap" in line]
    say(
        f"jobs: {dict(statuses)}, {len(records.calls)} calls, "
        f"{len(records.ticks)} cron times; {len(set(messages))} messages, "
        f"{len(messages) - len(set(messages))} repeats, {len(gaps)} gaps; "
        f"{len(outcomes.rolled_back)} jobs and messages rolled back; subscribe, publish and "
        f"presence without the database: {system.slowest_request:.2f} s at most"
    )
    found = check(records)
    for kind, cases in found.items():
        say(f"{kind}: {len(cases)} times, first {cases[:3]}")
    if found:
        raise Failed("a promise is broken")
    if not (outcomes.committed and outcomes.rolled_back and any(i for _, i in outcomes.requests)):
        raise Failed("the run had no commit, no rollback or no job by HTTP")


def find_bugs(system: System, load: Load, bugs: dict[str, tuple[str, str]]) -> None:
    missing = set(bugs)
    if early := missing & set(check(system.records(load.outcomes))):
        raise Failed(f"found without their bugs: {early}")
    for text, replacement in bugs.values():
        functions = system.sql(
            "SELECT pg_get_functiondef(oid) AS source FROM pg_proc"
            " WHERE pronamespace = 'waxwing'::regnamespace AND strpos(prosrc, %s) > 0",
            text,
        )
        if not functions:
            raise Failed(f"no SQL function contains {text!r}; update BUGS in {__file__}")
        for function in functions:
            system.sql(function["source"].replace(text, replacement))

    def are_found() -> bool:
        load.raise_errors()
        if "result without a ticket in single" in missing:
            system.end_tickets()
        missing.difference_update(check(system.records(load.outcomes)))
        return not missing

    wait_until(lambda: f"the checker finds {missing}", PATIENCE, are_found, pause=0.5)
    say(f"found the planted bugs: {', '.join(bugs)}")


def run(program: Path, folder: Path, seed: int, minutes: float, ports: int) -> None:
    with ExitStack() as stack:
        system = System(stack, program, folder, ports)
        load = Load(system.url, system.nodes, system.calls, seed)
        stack.enter_context(load.workers())
        with load.writers():
            inject_faults(system, load, seed, minutes)
        finish_jobs(system, skips_waits=not minutes)
        records = system.records(load.outcomes)
        (folder / "steps.txt").write_text("\n".join(map(str, records.steps)))
        report(system, records)
        if not minutes:
            with load.writers():
                for bugs in BUGS:
                    find_bugs(system, load, bugs)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--minutes", type=float, default=0, help="how long to inject faults")
    parser.add_argument("--seed", type=int, default=1, help="chooses the faults and the load")
    parser.add_argument("--ports", type=int, help=f"the first of {PORTS} ports; default: free ones")
    given = parser.parse_args()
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


if __name__ == "__main__":
    main()
