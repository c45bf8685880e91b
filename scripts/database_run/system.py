"""The processes of a run, and their faults. Each fault lasts as long as its `with` block."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import psycopg
from nodes import (
    PORTS_PER_NODE,
    Node,
    background,
    is_one_group,
    run,
    start_linked,
    wait_linked,
    wait_until,
)
from postgres import temporary_postgres, temporary_standby
from psycopg.rows import dict_row

from database_run.checker import Records, Row
from database_run.load import QUEUES, Outcomes, request

HERE = Path(__file__).parent
PORTS = 4 * PORTS_PER_NODE
#: The time limit for all that must happen at some time.
PATIENCE = 120
TOPICS = ["kept:messages", "kept:counters", "kept:effects", "kept:marks"]


def read_lines(path: Path) -> list[Row]:
    """The complete lines of JSON in a file that another process writes."""
    return [json.loads(line) for line in path.read_text().split("\n")[:-1] if line.startswith("{")]


class HandlerProcess:
    def __init__(self, port: int, queues: list[str], calls: Path):
        self.port, self.queues, self.calls = port, queues, calls
        self.start()

    def start(self) -> None:
        command = [sys.executable, str(HERE / "handler.py"), str(self.port), str(self.calls)]
        with self.calls.with_name("handlers.log").open("ab") as log:
            self.process = subprocess.Popen(command, stderr=log)
        wait_until("the handler listens", PATIENCE, self.is_listening)

    def is_listening(self) -> bool:
        with socket.socket() as one:
            return one.connect_ex(("127.0.0.1", self.port)) == 0

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class System:
    """Three nodes, two handlers, a subscriber, and PostgreSQL with a synchronous standby."""

    def __init__(self, stack: ExitStack, program: Path, folder: Path, ports: int):
        self.nodes = [Node(f"n{at}", ports + PORTS_PER_NODE * at, folder) for at in range(3)]
        self.calls, self.received = folder / "calls.jsonl", folder / "received.jsonl"
        self.calls.touch()
        self.outages: list[tuple[list[str], float, float]] = []
        self.slowest_request = 0.0
        self.faulty: Node | None = None
        self.is_database_up = True

        # A killed process loses nothing that it has written, so the disk is not needed.
        ports += 3 * PORTS_PER_NODE
        self.primary = stack.enter_context(temporary_postgres(ports, fsync="off"))
        run(program, "database", "migrate", "--database", self.primary.url)
        self.db = self.connect()
        stack.callback(lambda: self.db.close())
        self.sql((HERE / "tables.sql").read_text())
        for name, settings in QUEUES.items():
            self.sql("SELECT waxwing.queue_set('default', %s, %s)", name, json.dumps(settings))
        self.standby = stack.enter_context(temporary_standby(self.primary, ports + 1))
        self.url = f"postgres://postgres@127.0.0.1:{ports},127.0.0.1:{ports + 1}/postgres"

        self.handlers = []
        for at, queues in enumerate([["single", "rated", "cron"], ["lists", "turns", "effects"]]):
            self.handlers.append(HandlerProcess(ports + 2 + at, queues, self.calls))
            stack.callback(self.handlers[at].kill)
        # Nodes without keys ignore rules.
        access = folder / "access.toml"
        rights = [f"--{right}=*" for right in ("publish", "subscribe", "presence", "serve")]
        key = run(program, "-q", "key", "create", "--file", access, "--admin", *rights).strip()
        for node in self.nodes:
            node.key = key
            stack.callback(node.kill)
        flags = ["--threads=1", "--access-file", str(access), "--database-url", self.url]
        start_linked(program, self.nodes, *flags)
        self.add_rules(folder / "handler.secret")
        output = stack.enter_context(self.received.open("ab"))
        stack.enter_context(
            background(self.nodes, "-o", "json", "subscribe", *TOPICS, output=output)
        )
        wait_until(
            "the subscriber is ready",
            PATIENCE,
            lambda: self.received.read_text().count("subscribed") >= len(TOPICS),
        )

    def add_rules(self, secret: Path) -> None:
        secret.touch(0o600)
        secret.write_text(f"whsec_{os.urandom(16).hex()}")
        wait_until("the nodes have a leader", PATIENCE, lambda: is_one_group(self.nodes), 0.25)
        self.nodes[0].run("--timeout=60s", "namespace", "create", "default")
        rule = ["--timeout=60s", "namespace", "rule", "default"]
        self.nodes[0].run(*rule, "kept:*", "--history", "100000 24h 30MB")
        for handler in self.handlers:
            flags = ["--handler", f"http://127.0.0.1:{handler.port}/", "--handler-secret-file"]
            for queue in handler.queues:
                self.nodes[0].run(*rule, f"jobs:{queue}", *flags, secret)

        def keeps(node: Node) -> bool:
            path = "/v1/topics/kept:first/publish?confirm=cluster"
            return bool(request(node, "POST", path, {})["copies"] == 2)

        wait_until("all nodes keep messages", PATIENCE, lambda: all(map(keeps, self.nodes)))

    def sql(self, statement: str, *values: object) -> list[Row]:
        if self.db.closed:
            self.db = self.connect()
        cursor = self.db.execute(statement, values or None)
        return cursor.fetchall() if cursor.description else []

    def connect(self) -> psycopg.Connection[Row]:
        return psycopg.connect(self.primary.url, autocommit=True, row_factory=dict_row)

    def wait_for(self, what: str, query: str, *values: object) -> Row:
        return wait_until(what, PATIENCE, lambda: self.sql(query, *values), pause=0.25)[0]

    def dispatcher(self) -> Node:
        """Waits until a node without a fault takes or renews the role."""
        row = self.wait_for(
            "a node is the dispatcher",
            "SELECT name FROM waxwing.meta, split_part(dispatcher, '/', 1) name"
            " WHERE until > to_timestamp(%s) + '4 s' AND name <> %s",
            time.time(),
            self.faulty.name if self.faulty else "",
        )
        return next(node for node in self.nodes if node.name == row["name"])

    def wait_healthy(self) -> None:
        """Waits until history has two copies again, so that another node may fail."""
        wait_linked(self.nodes)

        def is_copied(node: Node) -> bool:
            try:
                return "\nwaxwing_history_uncopied 0\n" in node.get("/metrics")
            except OSError:
                return False

        wait_until("history is copied", PATIENCE, lambda: all(map(is_copied, self.nodes)), 0.25)

    def end_tickets(self) -> None:
        """Ends the tickets of running jobs, as 15 seconds without a dispatcher do."""
        self.skip_wait("running")

    def skip_wait(self, status: str) -> None:
        self.sql(
            "UPDATE waxwing.jobs SET due = now() WHERE id IN (SELECT id FROM waxwing.jobs"
            " WHERE status = %s AND due > now() FOR UPDATE SKIP LOCKED)",
            status,
        )

    @contextmanager
    def node_fault(self, node: Node, kills: bool) -> Iterator[None]:
        assert node.is_running(), f"node {node.name} has ended:\n{node.log_end()}"
        self.faulty = node
        if kills:
            node.kill()
        else:
            os.kill(node.pid, signal.SIGSTOP)
        yield
        if self.is_database_up:
            self.dispatcher()
        if kills:
            node.start_again()
        else:
            os.kill(node.pid, signal.SIGCONT)
        self.faulty = None

    @contextmanager
    def handler_fault(self, handler: HandlerProcess, kills: bool) -> Iterator[None]:
        if kills:
            handler.kill()
            killed = time.time()
            yield
            self.outages.append((handler.queues, killed, time.time()))
            handler.start()
        else:
            handler.process.send_signal(signal.SIGSTOP)
            yield
            handler.process.send_signal(signal.SIGCONT)

    @contextmanager
    def database_fault(self, kills: bool, promotes: bool) -> Iterator[None]:
        state = (
            "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync' AND state = 'streaming'"
        )
        self.wait_for("the standby is synchronous", state)
        self.db.close()
        failed, self.is_database_up = self.primary, False
        if kills:
            failed.kill()
        else:
            failed.send(signal.SIGSTOP)
        try:
            self.use_without_database()
            yield
            if promotes:
                self.primary, self.standby = self.standby, failed
                self.primary.promote()
                self.dispatcher()
                failed.follow(self.primary)
            elif kills:
                failed.start()
            else:
                failed.send(signal.SIGCONT)
        except BaseException:
            # A writer that waits for a stopped server would never end.
            failed.kill()
            raise
        self.is_database_up = True

    def use_without_database(self) -> None:
        """Subscribes, publishes and uses presence. The database stays down until all is done."""
        for node in self.nodes:
            if node is self.faulty:
                continue
            began, name = time.monotonic(), os.urandom(8).hex()
            host, port = node.redis.split(":")
            with (
                socket.create_connection((host, int(port)), 30) as one,
                one.makefile("rb") as lines,
            ):
                one.sendall(f"AUTH {node.key}\r\nSUBSCRIBE {name}\r\n".encode())
                assert b":1\r\n" in lines, "the node has closed a subscriber's connection"
                request(node, "POST", f"/v1/topics/{name}/publish", 7)
                assert b"7\r\n" in lines, "the node has closed a subscriber's connection"
            request(node, "PUT", f"/v1/topics/{name}/presence/user/1", {})
            assert request(node, "GET", f"/v1/topics/{name}/presence")["keys"], "nobody is present"
            # A subscribe also waits for a node that has just failed.
            if not self.faulty:
                self.slowest_request = max(self.slowest_request, time.monotonic() - began)

    def records(self, outcomes: Outcomes) -> Records:
        """Reads the tables, and then waits for the messages that had committed before."""
        queries = [
            "SELECT * FROM steps ORDER BY place",
            "SELECT * FROM ledger ORDER BY number",
            "SELECT * FROM counters",
            "SELECT * FROM ticks ORDER BY at",
            "SELECT id, queue, status, attempt, error, payload FROM waxwing.jobs",
        ]
        self.sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
        steps, ledger, counters, ticks, jobs = map(self.sql, queries)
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
            steps, ledger, counters, ticks, jobs, calls, messages, outcomes, self.outages
        )
