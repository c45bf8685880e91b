"""The application: writers with SQL and HTTP, and workers that pull."""

from __future__ import annotations

import http.client
import itertools
import json
import random
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psycopg
from nodes import Node
from psycopg.types.json import Json

from database_run.handler import answer

Connection = psycopg.Connection[tuple[Any, ...]]

QUEUES: dict[str, dict[str, Any]] = {
    "single": {"concurrency": 4, "group_limit": 2, "attempts": 3, "timeout": 5},
    "lists": {"concurrency": 8, "group_limit": 4, "attempts": 3, "timeout": 5, "calls": 4},
    "rated": {"concurrency": 32, "rate": 5, "attempts": 3},
    "turns": {"concurrency": 1, "attempts": 3},
    "pulled": {"concurrency": 2, "group_limit": 1, "attempts": 3, "timeout": 2, "pull": True},
    "worked": {"concurrency": 4, "group_limit": 2, "attempts": 3, "timeout": 2, "pull": True},
    "python": {"concurrency": 2, "attempts": 2, "timeout": 60, "pull": True},
    "nodejs": {"concurrency": 2, "attempts": 2, "timeout": 60, "pull": True},
    "ends": {"concurrency": 32, "attempts": 3},
    "effects": {"concurrency": 32, "attempts": 3, "calls": 20},
    "cron": {"concurrency": 32, "attempts": 3},
}
PLANS = ["done"] * 16 + ["error", "error", "later", "failed", "empty"]
GROUPS = ["a", "b", "c", "d"]
NEW_BATCH = """SELECT waxwing.enqueue_batch(%s, '{"queue": "ends", "kind": "end"}') AS id"""
#: A node calls this for a new subscriber of a batch.
FOLLOW_BATCH = "SELECT waxwing._follow('{default}', '{batch}', ARRAY[%s::bigint])"


@dataclass
class Outcomes:
    """What the writers know. A token names one job, one message or one change of a row."""

    committed: set[str] = field(default_factory=set)
    rolled_back: set[str] = field(default_factory=set)
    #: The tokens of each HTTP request, and the ids in its answer if it had one.
    requests: list[tuple[list[str], list[int] | None]] = field(default_factory=list)


def request(node: Node, method: str, path: str, body: object = None) -> Any:
    headers = {"content-type": "application/json", "authorization": f"Bearer {node.key}"}
    data = None if body is None else json.dumps(body).encode()
    sent = urllib.request.Request(f"http://{node.http}{path}", data, headers, method=method)
    with urllib.request.urlopen(sent, timeout=30) as response:
        return json.loads(response.read() or "null")


def planned(dice: random.Random) -> dict[str, Any]:
    return {"plan": dice.choice(PLANS), "seconds": dice.choice([0, 0, 0.05, 0.3])}


class Load:
    def __init__(self, url: str, nodes: Sequence[Node], calls: Path, seed: int):
        self.url, self.nodes, self.calls, self.seed = url, nodes, calls, seed
        self.outcomes = Outcomes()
        self.numbers = itertools.count()
        self.batches = 0
        self.futures: list[Future[None]] = []

    def raise_errors(self) -> None:
        for future in self.futures:
            if future.done():
                future.result()

    @contextmanager
    def writers(self) -> Iterator[None]:
        with self.threads([self.write] * 3 + [self.post], pause=1):
            yield

    @contextmanager
    def workers(self) -> Iterator[None]:
        with self.threads([self.pull] * 3, pause=0.6):
            yield

    @contextmanager
    def threads(
        self, actions: Sequence[Callable[[Connection, random.Random, int], None]], pause: float
    ) -> Iterator[None]:
        """Repeats each action in a thread. An error other than a lost connection ends the run."""
        ended = threading.Event()

        def repeat(index: int) -> None:
            dice = random.Random(f"{self.seed} {actions[index].__name__} {index}")
            while not ended.wait(0.3):
                with (
                    suppress(psycopg.OperationalError),
                    psycopg.connect(
                        self.url,
                        autocommit=True,
                        connect_timeout=3,
                        target_session_attrs="read-write",
                    ) as db,
                ):
                    while not ended.wait(dice.uniform(0, pause)):
                        actions[index](db, dice, index)

        with ThreadPoolExecutor(len(actions)) as pool:
            self.futures += [pool.submit(repeat, index) for index in range(len(actions))]
            try:
                yield
            finally:
                ended.set()
        self.raise_errors()

    def write(self, db: Connection, dice: random.Random, writer: int) -> None:
        """One transaction with a message, a changed row and jobs."""
        tokens: list[str] = []

        def note(call: str, payload: dict[str, Any], **values: object) -> None:
            number = next(self.numbers)
            tokens.append(token := f"t{number}")
            values = {"key": None, "once": None, **values, "writer": writer, "number": number}
            db.execute(
                "INSERT INTO ledger SELECT %(token)s, %(writer)s, %(number)s,"
                f" nullif({call}::text, '')::bigint, %(key)s, %(once)s",
                {**values, "token": token, "payload": Json({**payload, "token": token})},
            )

        def enqueue(queue: str, group: str, payload: dict[str, Any], **options: object) -> None:
            named = "".join(f", {name} => %({name})s" for name in options)
            call = f"waxwing.enqueue(%(queue)s, 'work', %(payload)s, %(group)s{named})"
            note(call, payload, queue=queue, group=group, **options)

        commits, shape = dice.random() < 0.8, dice.random()
        with db.transaction(force_rollback=not commits):
            note("waxwing.publish('kept:messages', 'written', %(payload)s)", {})
            # Other transactions get higher ids in the outbox, and commit earlier.
            time.sleep(dice.choice([0, 0, 0.1, 0.5]))
            change = "UPDATE counters SET version = version + 1, token = %s WHERE id = %s"
            db.execute(change, [tokens[0], dice.randrange(3)])
            if shape < 0.15:
                for group in "aaaabbc":
                    enqueue("turns", group, {}, priority=dice.randrange(3))
            elif shape < 0.3:
                for group in "aaabbc":
                    enqueue("single", group, {"plan": "done", "seconds": 0.2})
            elif shape < 0.45:
                for _ in range(4):
                    enqueue("rated", "", {})
            elif shape < 0.6:
                for _ in range(2):
                    enqueue("single", "a", planned(dice), key=f"writer {writer}")
            elif shape < 0.7:
                enqueue("lists", "a", planned(dice), once=f"once {next(self.numbers) // 100}")
            else:
                for queue in ("single", "lists", "pulled"):
                    enqueue(queue, dice.choice(GROUPS), planned(dice))
            if not commits:
                self.outcomes.rolled_back.update(tokens)
        if commits:
            self.outcomes.committed.update(tokens)

    def write_batch(self, db: Connection, dice: random.Random, _writer: int) -> None:
        """A batch for workers and a handler. Each 30th has a poison job, and some lose a job."""
        # A backlog would only make the run longer.
        waiting = "SELECT 1 FROM waxwing.jobs WHERE queue = 'worked' AND status = 'ready' OFFSET 7"
        if db.execute(waiting).fetchone():
            return
        plans = dice.choices(["done", "error", "failed"], [6, 1, 1], k=5)
        if self.batches % 30 == 1:
            plans[1] = "poison"
        tokens = [f"t{next(self.numbers)}" for _ in plans]
        commits = dice.random() < 0.8
        if not commits:
            self.outcomes.rolled_back.update(tokens)
        with db.transaction(force_rollback=not commits):
            [(batch,)] = db.execute(NEW_BATCH, [Json([])])
            for queue, plan, token in zip(["worked"] * 4 + ["lists"], plans, tokens, strict=True):
                payload = {**planned(dice), "plan": plan, "token": token, "of": batch}
                job = {"queue": queue, "kind": "work", "group": dice.choice("aabc")}
                db.execute(
                    "SELECT waxwing.add_to_batch(%s, %s)",
                    [batch, Json([{**job, "payload": payload}])],
                )
                note = "INSERT INTO ledger (token, job) SELECT %s, currval('waxwing.jobs_id_seq')"
                db.execute(note, [token])
        if commits:
            self.outcomes.committed.update(tokens)
            self.batches += 1
        if dice.random() < 0.5:
            time.sleep(dice.choice([0, 0.1]))
            db.execute(
                "WITH gone AS (DELETE FROM waxwing.jobs WHERE status NOT IN ('done', 'failed')"
                " AND id = (SELECT job FROM ledger WHERE token = %s) RETURNING id)"
                " UPDATE ledger SET is_cancelled = true WHERE job IN (TABLE gone)",
                tokens[:1],
            )
        db.execute(FOLLOW_BATCH, [batch - 5])

    def post(self, _db: Connection, dice: random.Random, _writer: int) -> None:
        """Sends a list of jobs to any node."""
        tokens = [f"t{next(self.numbers)}" for _ in range(2)]
        jobs = [
            {"kind": "work", "payload": {**planned(dice), "token": token}, "after": after}
            for token, after in zip(tokens, (0, 1), strict=True)
        ]
        ids = None
        try:
            ids = request(dice.choice(self.nodes), "POST", "/v1/queues/lists/jobs", jobs)["ids"]
        except urllib.error.HTTPError as error:
            if error.code != 503:
                raise RuntimeError(f"enqueue by HTTP: {error.code} {error.read()!r}") from error
        except (OSError, http.client.HTTPException):
            pass
        self.outcomes.requests.append((tokens, ids))

    def pull(self, db: Connection, dice: random.Random, _worker: int) -> None:
        """Runs a job. The worker is sometimes too late, and always sends its result twice."""
        taken = db.execute("SELECT id, ticket, attempt, payload FROM waxwing.take('pulled')")
        for job, ticket, attempt, payload in taken.fetchall():
            result = answer(
                self.calls, {"id": f"job_{job}", "attempt": attempt, "payload": payload}
            )
            time.sleep(3 if dice.random() < 0.03 else 0)
            for _ in range(2):
                try:
                    db.execute("SELECT waxwing.finish(%s, %s, %s)", [job, ticket, Json(result)])
                except psycopg.Error as error:
                    # The ticket has ended, or the answer is {}.
                    if error.sqlstate not in ("WX409", "WX400"):
                        raise
