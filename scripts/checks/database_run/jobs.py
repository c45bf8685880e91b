"""The system for jobs and the outbox: its queues, its subscriber and its records."""

from __future__ import annotations

import json
import os
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from nodes import background, wait_until

from database_run.checker import Records
from database_run.load import QUEUES, Outcomes
from database_run.system import PATIENCE, System, read_lines

TOPICS = ["kept:messages", "kept:counters", "kept:effects", "kept:marks"]


class JobSystem(System):
    def __init__(self, stack: ExitStack, program: Path, folder: Path, ports: int):
        super().__init__(stack, program, folder, ports, "tables.sql")
        for name, settings in QUEUES.items():
            self.sql("SELECT waxwing.queue_set('default', %s, %s)", name, json.dumps(settings))
        self.handlers[0].queues = ["single", "rated", "cron", "ends"]
        self.handlers[1].queues = ["lists", "turns", "effects"]
        for handler in self.handlers:
            for queue in handler.queues:
                self.add_rule(f"jobs:{queue}", handler=handler)
        self.wait_for_rules()
        self.received = folder / "received.jsonl"
        output = stack.enter_context(self.received.open("ab"))
        stack.enter_context(
            background(self.nodes, "-o", "json", "subscribe", *TOPICS, output=output)
        )
        wait_until(
            "the subscriber is ready",
            PATIENCE,
            lambda: self.received.read_text().count("subscribed") >= len(TOPICS),
        )

    def records(self, outcomes: Outcomes) -> Records:
        """Reads the tables, and then waits for the messages that had committed before."""
        queries = [
            "SELECT * FROM steps ORDER BY place",
            "SELECT * FROM ledger ORDER BY number",
            "SELECT * FROM counters",
            "SELECT * FROM ticks ORDER BY at",
            "SELECT id, queue, status, attempt, error, payload FROM waxwing.jobs",
            "SELECT batch FROM waxwing.batch_changes",
        ]
        self.sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
        steps, ledger, counters, ticks, jobs, unswept = map(self.sql, queries)
        self.sql("COMMIT")

        marks: list[str] = []

        def has_mark() -> bool:
            # A planted bug can lose a mark.
            marks.append(os.urandom(8).hex())
            self.sql("SELECT waxwing.publish('kept:marks', 'mark', to_json(%s::text))", marks[-1])
            text = self.received.read_text()
            return any(mark in text for mark in marks)

        wait_until("the subscriber receives a mark", PATIENCE, has_mark, pause=0.2)
        messages: dict[str, list[Any]] = defaultdict(list)
        for line in read_lines(self.received):
            if "topic" in line:
                messages[line["topic"]].append(json.loads(line["payload"]))
        calls = read_lines(self.calls)
        return Records(
            steps, ledger, counters, ticks, jobs, unswept, calls, messages, outcomes, self.outages
        )
