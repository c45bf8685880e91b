#!/usr/bin/env python3
"""Migrates a database, replaces each node of a release and goes back, all under load.

The loads and the checkers are those of database_faults.py and state_faults.py.
"""

from __future__ import annotations

import argparse
import os
import shutil
import signal
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import database_faults
import state_faults
from database_run.faults import say
from database_run.jobs import JobSystem
from database_run.load import Load
from database_run.system import PATIENCE, PORTS, System
from nodes import Failed, free_base, run


def upgrade_and_go_back(system: System, old: Path, new: Path, progress: str) -> None:
    """The query `progress` must find work that has ended after the time in its parameter."""

    def wait_working() -> None:
        system.wait_healthy()
        system.wait_for("the work continues", f"{progress} AND at > %s LIMIT 1", time.time())

    wait_working()
    run(new, "database", "migrate", "--database", system.primary.url)
    wait_working()
    for program in (new, old):
        # The dispatcher comes last, so each version dispatches for nodes of the other one.
        dispatcher = system.dispatcher()
        for node in [*(node for node in system.nodes if node is not dispatcher), dispatcher]:
            # After SIGTERM, the node would move its pages over 20 seconds.
            node.run("drain", "--grace=3s")
            assert node.process
            assert node.process.wait(PATIENCE) == 0, node.log_end()
            node.start(program, *node.flags)
            wait_working()
            say(f"{node.name} runs {program}")
    # The writers would try again after a deadlock, but an application may not.
    if "deadlock detected" in (log := system.primary.log.read_text()):
        raise Failed(f"a transaction has ended in a deadlock:\n{log}")


def check_jobs(stack: ExitStack, old: Path, new: Path, folder: Path) -> None:
    system = JobSystem(stack, old, folder, free_base(PORTS))
    load = Load(system.url, system.nodes, system.calls, seed=1)
    stack.enter_context(load.workers())
    with load.writers():
        done = "SELECT 1 FROM steps WHERE status = 'done' AND queue = 'single'"
        upgrade_and_go_back(system, old, new, done)
    database_faults.finish_jobs(system, skips_waits=True)
    database_faults.report(system, system.records(load.outcomes))


def check_state(stack: ExitStack, old: Path, new: Path, folder: Path) -> None:
    system = System(stack, old, folder, free_base(PORTS), "auction.sql")
    crowd = state_faults.open_pages(stack, system, seed=1)
    crowd.bidding.set()
    upgrade_and_go_back(system, old, new, "SELECT 1 FROM changes WHERE state->>'type' = 'timer'")
    state_faults.report(crowd, state_faults.finish_auctions(system, crowd))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=Path, help="the program of a release")
    parser.add_argument("new", type=Path, help="the program under test")
    given = parser.parse_args()
    old, new = given.old.resolve(), given.new.resolve()
    # The module `postgres` finds the server with this program.
    os.environ.setdefault("WAXWING_BIN", str(new))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    for check in (check_jobs, check_state):
        folder = Path(tempfile.mkdtemp(prefix="waxwing-upgrade-"))
        say(f"logs in {folder}")
        with ExitStack() as stack:
            check(stack, old, new, folder)
        shutil.rmtree(folder)
    say("passed")


if __name__ == "__main__":
    main()
