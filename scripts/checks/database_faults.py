#!/usr/bin/env python3
"""Checks jobs and the outbox while nodes, handlers and PostgreSQL are killed and paused.

Without --minutes, the run has a few short faults, and the checker must then find planted bugs.
"""

from __future__ import annotations

import sys
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

from database_run.checker import Records, check
from database_run.faults import inject_faults, main, plant, say
from database_run.jobs import JobSystem
from database_run.load import Load
from database_run.system import PATIENCE, read_lines
from nodes import Failed, wait_until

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


def finish_jobs(system: JobSystem, skips_waits: bool) -> None:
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


def report(system: JobSystem, records: Records) -> None:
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


def find_bugs(system: JobSystem, load: Load, bugs: dict[str, tuple[str, str]]) -> None:
    missing = set(bugs)
    if early := missing & set(check(system.records(load.outcomes))):
        raise Failed(f"found without their bugs: {early}")
    plant(system.db, bugs)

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
        system = JobSystem(stack, program, folder, ports)
        load = Load(system.url, system.nodes, system.calls, seed)
        stack.enter_context(load.workers())

        def wait_working() -> None:
            load.raise_errors()
            done = "SELECT 1 FROM steps WHERE status = 'done' AND queue = 'single' AND at > %s"
            system.wait_for("jobs run", f"{done} LIMIT 1", time.time())

        with load.writers():
            inject_faults(system, wait_working, seed, minutes, SHORT_FAULTS)
        finish_jobs(system, skips_waits=not minutes)
        records = system.records(load.outcomes)
        (folder / "steps.txt").write_text("\n".join(map(str, records.steps)))
        report(system, records)
        if not minutes:
            with load.writers():
                for bugs in BUGS:
                    find_bugs(system, load, bugs)


if __name__ == "__main__":
    main(run, __doc__)
