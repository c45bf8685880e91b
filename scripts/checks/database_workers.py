#!/usr/bin/env python3
"""Checks both supervisors with jobs that compute, hang, leak, fork and crash, beside short mails.

An outage of a minute follows. No job may be lost, a healthy job may run twice only if its process
was killed, and the mails may not stand still while the node and the database run.
"""

from __future__ import annotations

import json
import random
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path
from subprocess import Popen

import psycopg
from database_run import rough
from database_run.checker import Row
from database_run.faults import main, say
from database_run.system import HERE, PATIENCE, read_lines, start_nodes
from nodes import ENVIRONMENT, PORTS_PER_NODE, Failed, Node, run, wait_until
from postgres import processes, temporary_postgres
from psycopg.rows import dict_row
from psycopg.types.json import Json

OUTAGE_SECONDS, STILL_SECONDS_MAX = 60, 5
#: A long job outlasts its ticket, and ends within the workers' timeout.
TICKET_SECONDS, LONG_SECONDS = 6, 8
#: A job that blocks Node.js also holds the mails that have started in its process. With a longer
#: backlog, which gathers while children start, these could take all 8 places of their queue.
UNSTARTED_MAILS_MAX = 2
FLAGS = "--processes=2 --concurrency=16 --timeout=14 --grace=2 --memory-max=200"
COMMANDS = {
    "python": [sys.executable, "-m", "waxwing_client.worker", rough.__name__, *FLAGS.split()],
    "nodejs": ["node", "database_run/rough.mjs"],
}
ATTEMPTS = {"mail": 20, "long": 20, "bad": 1}
#: The queue of each kind. Only the jobs of `bad` fail.
QUEUES = {"mail": "mail", "compute": "long", "wait": "long", "leak": "long"}
QUEUES |= {"hang": "bad", "fork": "bad", "crash": "bad"}
#: These kinds end their process. A `child` is the process that `fork` starts.
DEADLY = {"hang", "fork", "child", "crash", "leak"}


class Trial:
    """A node, PostgreSQL, and a supervisor of each language with its own queues."""

    def __init__(self, stack: ExitStack, program: Path, folder: Path, ports: int):
        self.server = stack.enter_context(temporary_postgres(ports + PORTS_PER_NODE, fsync="off"))
        run(program, "database", "migrate", "--database", self.server.url)
        self.db = self.connect()
        stack.callback(lambda: self.db.close())
        self.node = Node("n0", ports, folder)
        start_nodes(stack, program, [self.node], self.server.url)
        self.calls = folder / "calls.jsonl"
        self.calls.touch()
        self.kinds: dict[int, str] = {}
        self.mails: dict[str, set[str]] = {language: set() for language in COMMANDS}
        self.workers: list[Popen[bytes]] = []
        variables = ENVIRONMENT | {"CALLS": str(self.calls), "WAXWING_KEY": self.node.key}
        variables["WAXWING_URL"] = f"http://{self.node.http}"
        for language, command in COMMANDS.items():
            for queue, attempts in ATTEMPTS.items():
                settings = {"pull": True, "concurrency": 8, "timeout": TICKET_SECONDS}
                values = f"{language}-{queue}", json.dumps(settings | {"attempts": attempts})
                self.sql("SELECT waxwing.queue_set('default', %s, %s)", *values)
            log = stack.enter_context((folder / f"{language}.log").open("ab"))
            worker = Popen(command, stdout=log, stderr=log, cwd=HERE.parent, env=variables)
            self.workers.append(stack.enter_context(worker))
            stack.callback(worker.kill)

    def connect(self) -> psycopg.Connection[Row]:
        return psycopg.connect(self.server.url, autocommit=True, row_factory=dict_row)

    def sql(self, statement: str, *values: object) -> list[Row]:
        return self.db.execute(statement, values).fetchall()

    def enqueue(self, kind: str, languages: Iterable[str] = COMMANDS) -> set[int]:
        """Enqueues a job for each language."""
        queues = [f"{language}-{QUEUES[kind]}" for language in languages]
        statement = "SELECT waxwing.enqueue(queue, %s, %s) AS id FROM unnest(%s::text[]) queue"
        rows = self.sql(statement, kind, Json({"seconds": LONG_SECONDS}), queues)
        self.kinds |= {row["id"]: kind for row in rows}
        return {row["id"] for row in rows}

    def mail(self) -> None:
        """Enqueues a mail for each language that has no backlog."""
        started = {call["id"] for call in read_lines(self.calls)}
        for language, mails in self.mails.items():
            if len(mails - started) < UNSTARTED_MAILS_MAX:
                mails |= {f"job_{id}" for id in self.enqueue("mail", [language])}

    def mail_until(self, what: str, condition: Callable[[], bool]) -> None:
        def step() -> bool:
            if any(worker.poll() is not None for worker in self.workers):
                raise Failed("a supervisor has ended")
            self.mail()
            return condition()

        wait_until(what, PATIENCE, step, pause=0.25)

    def start(self, kind: str, called: str = "") -> None:
        """Enqueues a job for each language, and waits until both have noted the kind `called`."""
        ids = {(f"job_{id}", called or kind) for id in self.enqueue(kind)}
        self.mail_until(
            f"the jobs {ids} start",
            lambda: ids <= {(call["id"], call["kind"]) for call in read_lines(self.calls)},
        )

    def have_ended(self, last: int) -> bool:
        query = "SELECT 1 FROM waxwing.jobs WHERE status NOT IN ('done', 'failed') AND id <= %s"
        return not self.sql(query, last)

    def finish(self) -> None:
        last = max(self.kinds)
        self.mail_until("the jobs end", lambda: self.have_ended(last))

    def living(self, kinds: set[str]) -> set[int]:
        """The running processes that have had one of these kinds."""
        pids = {call["pid"] for call in read_lines(self.calls) if call["kind"] in kinds}
        return {pid for pid, _, state in processes() if pid in pids and state[0] != "Z"}

    def outage(self) -> None:
        """First the database is away, then the node too, and then only the node."""
        self.db.close()
        for step in (self.server.kill, self.node.kill, self.server.start):
            step()
            time.sleep(OUTAGE_SECONDS / 3)
        self.node.start_again()
        self.node.wait_ready(PATIENCE)
        self.db = self.connect()


def check_repeats(trial: Trial) -> list[str]:
    calls, runs = read_lines(trial.calls), defaultdict(list)
    killed = {call["pid"] for call in calls if call["kind"] in DEADLY}
    for call in calls:
        runs[call["queue"], call["kind"], call["id"]].append(call["pid"])
    say(f"{len(runs)} jobs have run, with {len(calls) - len(runs)} repeats")
    return [f"{job} ran again without a kill" for job, it in runs.items() if {*it[:-1]} - killed]


def check_losses(trial: Trial) -> list[str]:
    found, called = [], {call["id"] for call in read_lines(trial.calls)}
    jobs = {job["id"]: job for job in trial.sql("SELECT id, status, error FROM waxwing.jobs")}
    for id, kind in trial.kinds.items():
        status = "failed" if QUEUES[kind] == "bad" else "done"
        if f"job_{id}" not in called or jobs.get(id, {}).get("status") != status:
            found.append(f"{kind} {id} has not run, or is not {status}: {jobs.get(id)}")
    return found


def check_pauses(trial: Trial, when: str, began: float) -> list[str]:
    found, calls, now = [], read_lines(trial.calls), time.time()
    for queue in (f"{language}-mail" for language in COMMANDS):
        times = sorted(it["at"] for it in calls if it["queue"] == queue and it["at"] > began)
        pause, at = max((b - a, a) for a, b in pairwise([began, *times, now]))
        say(text := f"{when}, {queue} stood still for {pause:.1f} s, from {at:.1f}")
        if pause > STILL_SECONDS_MAX:
            found.append(text)
    return found


def check(program: Path, folder: Path, seed: int, minutes: float, ports: int) -> None:
    with ExitStack() as stack:
        trial, dice = Trial(stack, program, folder, ports), random.Random(seed)
        trial.start("mail")
        trial.finish()
        began = time.time()
        # A deadly neighbour would excuse a second run.
        trial.start("compute")
        trial.finish()
        found = check_repeats(trial)
        for kind in ("leak", "crash"):
            trial.start(kind)
            trial.mail_until(f"{kind} ends its process", lambda: not trial.living(DEADLY))
        while True:
            trial.start("fork", "child")
            for kind in dice.sample(["hang", "compute"], 2):
                trial.start(kind)
            trial.finish()
            if time.time() > began + 60 * minutes:
                break
        trial.mail_until("hung processes and their children end", lambda: not trial.living(DEADLY))
        trial.start("wait")
        found += check_pauses(trial, "beside bad jobs", began)

        trial.outage()
        began = time.time()
        trial.start("mail")
        trial.finish()
        found += check_pauses(trial, "after the outage", began)
        wait_until("all jobs end", PATIENCE, lambda: trial.have_ended(max(trial.kinds)))
        found += check_repeats(trial) + check_losses(trial)
        if found:
            raise Failed("\n".join(["a promise is broken:", *found]))

        trial.start("fork", "child")
        trial.start("hang")
        for worker in trial.workers:
            worker.kill()
        kinds = DEADLY | set(QUEUES)
        wait_until("children end with their supervisor", 30, lambda: not trial.living(kinds), 0.25)


if __name__ == "__main__":
    main(check, __doc__)
