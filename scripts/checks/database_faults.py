#!/usr/bin/env python3
"""Checks jobs and the outbox while nodes, handlers, workers and PostgreSQL are killed and paused.

Without --minutes, the run has a few short faults, and the checker must then find planted bugs.
"""

from __future__ import annotations

import sys
import time
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from database_run.checker import Records, batch_ends, check
from database_run.faults import inject_faults, main, plant, say
from database_run.jobs import JobSystem
from database_run.load import FOLLOW_BATCH, NEW_BATCH, Load
from database_run.system import PATIENCE, read_lines
from database_run.workers import COMMANDS, Worker, poison
from nodes import Failed, wait_until
from psycopg.types.json import Json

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
        "group limit exceeded": ("least(q.group_limit, own_limit) -", "1000 -"),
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
#: These bugs are planted one at a time.
BATCH_BUGS = {
    "batch ended twice": ("b.ended IS NULL AND sums", "sums"),
    "batch ended early": ("b.cancelled = b.total", "b.cancelled >= b.total - 1"),
    "batch with wrong counts": ("'done', b.done", "'done', b.total"),
    "batch without an end": ("cancelled + sums.cancelled", "cancelled"),
}
POISON_BUGS = {
    "neighbour of a poison job failed": ("= id AND runs_alone", "= id AND false"),
    "crash without an attempt": (
        "waxwing._fail_attempt(job, reason)",
        "waxwing._put_back(job, 'unsent', reason)",
    ),
}
#: The end of a batch counts as a job until a round has enqueued it.
UNFINISHED = (
    "SELECT 1 FROM waxwing.jobs WHERE status NOT IN ('done', 'failed')"
    " UNION ALL SELECT 1 FROM waxwing.batch_changes"
)


def finish_jobs(system: JobSystem, skips_waits: bool) -> None:
    """Waits for the end of all jobs, as long as their number falls."""
    began = time.time()
    system.wait_for("cron runs", "SELECT 1 FROM waxwing.crons WHERE next_at > now()")
    system.dispatcher()
    left = sys.maxsize

    def count() -> int:
        if skips_waits:
            system.skip_wait("scheduled")
        return len(system.sql(UNFINISHED))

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


def report_workers(system: JobSystem) -> None:
    """Fails if the run has missed a case. The progress of a job names its worker."""
    [counts] = system.sql(
        "SELECT count(*) FILTER (WHERE queue = 'ends') AS batches,"
        " count(*) FILTER (WHERE payload->>'plan' = 'poison') AS poison,"
        " count(*) FILTER (WHERE progress #>> '{}' = 'python') AS python,"
        " count(*) FILTER (WHERE progress #>> '{}' = 'nodejs') AS nodejs"
        " FROM waxwing.jobs LEFT JOIN waxwing.tracked_jobs ON job = id"
    )
    say(f"batches, poison jobs and jobs of each worker: {counts}")
    if not all(counts.values()):
        raise Failed("the run had no batch, no poison job, or a worker without a job")


def cancel_batch(system: JobSystem) -> set[str]:
    """Cancels the only job of a new batch, and then follows the batch. Returns the findings."""
    [last] = system.sql("SELECT max(place) FROM steps")
    with system.db.transaction():
        batch = system.sql(NEW_BATCH, Json([]))[0]["id"]
        job = {"queue": "lists", "kind": "work", "payload": {"of": batch}, "after": "1h"}
        system.sql("SELECT waxwing.add_to_batch(%s, %s)", batch, Json([job]))

    def wait_for_round() -> None:
        wait_until("a round runs", PATIENCE, lambda: not system.sql("TABLE waxwing.batch_changes"))

    cancel = "SELECT waxwing.job_cancel(NULL, job::text) FROM waxwing.tracked_jobs WHERE batch = %s"
    for statement in (cancel, FOLLOW_BATCH):
        wait_for_round()
        system.sql(statement, batch)
    wait_for_round()
    steps = system.sql("SELECT * FROM steps WHERE place > %s ORDER BY place", last["max"])
    return {kind for kind, _ in batch_ends(steps, unswept=[])}


def find_singly(
    system: JobSystem, bugs: dict[str, tuple[str, str]], trial: Callable[[], set[str]]
) -> None:
    """Each finding must be new in the trial with its bug."""
    found = set[str]()
    for name, bug in bugs.items():
        if name in found:
            raise Failed(f"found without its bug: {name}")
        originals = plant(system.db, {name: bug})
        if name not in (found := trial()):
            raise Failed(f"the checker has missed the planted bug: {name}")
        for original in originals:
            system.sql(original)
    say(f"found the planted bugs: {', '.join(bugs)}")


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
        workers = []
        for name in COMMANDS:
            workers.append(worker := Worker(system, name))
            stack.callback(worker.kill)

        def wait_working() -> None:
            load.raise_errors()
            done = "SELECT 1 FROM steps WHERE status = 'done' AND queue = 'single' AND at > %s"
            system.wait_for("jobs run", f"{done} LIMIT 1", time.time())

        with load.threads([worker.revive for worker in workers], pause=0.4):
            with (
                load.threads([worker.disturb for worker in workers], pause=20),
                load.threads([load.write_batch], pause=3),
                load.writers(),
            ):
                inject_faults(system, wait_working, seed, minutes, SHORT_FAULTS)
            finish_jobs(system, skips_waits=not minutes)
        records = system.records(load.outcomes)
        (folder / "steps.txt").write_text("\n".join(map(str, records.steps)))
        report(system, records)
        report_workers(system)
        if found := poison(system, workers):
            raise Failed(f"a promise is broken: {found}")
        if not minutes:
            find_singly(system, POISON_BUGS, lambda: poison(system, workers[-1:]))
            find_singly(system, BATCH_BUGS, lambda: cancel_batch(system))
            with load.writers():
                for bugs in BUGS:
                    find_bugs(system, load, bugs)


if __name__ == "__main__":
    main(run, __doc__)
