"""The processes of a run, and their faults. Each fault lasts as long as its `with` block."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import psycopg
from nodes import PORTS_PER_NODE, Node, group_flags, is_one_group, run, wait_linked, wait_until
from postgres import temporary_postgres, temporary_standby
from psycopg.rows import dict_row

from database_run.checker import Row
from database_run.load import request

HERE = Path(__file__).parent
PORTS = 4 * PORTS_PER_NODE
#: The time limit for all that must happen at some time.
PATIENCE = 120
ISSUER = """
[[issuer]]
name = "faults"
algorithm = "HS256"
secret_file = "handler.secret"
audience = "waxwing"
namespaces = ["default"]
"""


def web_address(node: Node) -> str:
    return f"127.0.0.1:{node.ports + 4}"


def read_lines(path: Path) -> list[Row]:
    """The complete lines of JSON in a file that another process writes."""
    return [json.loads(line) for line in path.read_text().split("\n")[:-1] if line.startswith("{")]


def start_nodes(
    stack: ExitStack, program: Path, nodes: list[Node], url: str, released: Path | None = None
) -> Path:
    """Starts a cluster with a database. Returns the file with the secret of tokens and handlers.

    The last node runs the program `released`, if there is one.
    """
    # Nodes without keys ignore rules.
    folder = nodes[0].folder
    access = folder / "access.toml"
    rights = [f"--{right}=*" for right in ("publish", "subscribe", "presence", "serve")]
    key = run(program, "-q", "key", "create", "--file", access, "--admin", *rights).strip()
    for node in nodes:
        node.key = key
        stack.callback(node.kill)
    secret = folder / "handler.secret"
    secret.touch(0o600)
    secret.write_text(f"whsec_{os.urandom(16).hex()}")
    access.write_text(access.read_text() + ISSUER)
    cluster_secret = folder / "cluster.secret"
    cluster_secret.touch(0o600)
    cluster_secret.write_text(os.urandom(32).hex())
    flags = ["--threads=1", "--access-file", str(access), "--database-url", url]
    flags += ["--secret-file", str(cluster_secret)]
    for node in nodes:
        web = ["--listen-web", web_address(node)]
        own = released if released and node is nodes[-1] else program
        node.start(own, *group_flags(nodes), *flags, *web)
    wait_linked(nodes)
    wait_until("the nodes have a leader", PATIENCE, lambda: is_one_group(nodes), 0.25)
    nodes[0].run("--timeout=60s", "namespace", "create", "default")
    return secret


class HandlerProcess:
    def __init__(self, port: int, calls: Path):
        self.port, self.calls = port, calls
        self.queues: list[str] = []
        self.start()

    def start(self) -> None:
        command = [sys.executable, "-m", "database_run.handler", str(self.port), str(self.calls)]
        with self.calls.with_name("handlers.log").open("ab") as log:
            self.process = subprocess.Popen(command, stderr=log, cwd=HERE.parent)
        wait_until("the handler listens", PATIENCE, self.is_listening)

    def is_listening(self) -> bool:
        with socket.socket() as one:
            return one.connect_ex(("127.0.0.1", self.port)) == 0

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class System:
    """Three nodes, two handlers, and PostgreSQL with a synchronous standby."""

    def __init__(
        self,
        stack: ExitStack,
        program: Path,
        folder: Path,
        ports: int,
        tables: str,
        released: Path | None = None,
    ):
        self.nodes = [Node(f"n{at}", ports + PORTS_PER_NODE * at, folder) for at in range(3)]
        self.calls = folder / "calls.jsonl"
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
        self.sql((HERE / tables).read_text())
        self.standby = stack.enter_context(temporary_standby(self.primary, ports + 1))
        self.url = f"postgres://postgres@127.0.0.1:{ports},127.0.0.1:{ports + 1}/postgres"

        self.handlers: list[HandlerProcess] = []
        for port in (ports + 2, ports + 3):
            self.handlers.append(handler := HandlerProcess(port, self.calls))
            stack.callback(handler.kill)
        self.secret = start_nodes(stack, program, self.nodes, self.url, released)

    def add_rule(self, pattern: str, *flags: object, handler: HandlerProcess | None = None) -> None:
        if handler:
            url = f"http://127.0.0.1:{handler.port}/"
            flags += ("--handler", url, "--handler-secret-file", self.secret)
        self.nodes[0].run("--timeout=60s", "namespace", "rule", "default", pattern, *flags)

    def wait_for_rules(self) -> None:
        """Adds a last rule, which gives `kept:*` history, and waits until all nodes follow it."""
        self.add_rule("kept:*", "--history", "100000 24h 30MB")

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

    def hand_over(self, node: Node) -> None:
        """Gives the role of the dispatcher to this node. Its predecessor is not warned."""
        newest = "SELECT id FROM waxwing.nodes WHERE id LIKE %s ORDER BY since DESC LIMIT 1"

        def has_role() -> bool:
            give = f"UPDATE waxwing.meta SET dispatcher = ({newest}), until = now() + '3 s'"
            self.sql(give, f"{node.name}/%")
            return self.dispatcher() is node

        wait_until(f"{node.name} is the dispatcher", PATIENCE, has_role)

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

    def skip_wait(self, status: str, queues: str = "%") -> None:
        """`queues` is a pattern for LIKE. The suspect of a crash stays one."""
        self.sql(
            "WITH moved AS (UPDATE waxwing.jobs SET due = now() WHERE id IN ("
            " SELECT id FROM waxwing.jobs WHERE status = %s AND queue LIKE %s AND due > now()"
            " FOR UPDATE SKIP LOCKED) RETURNING id)"
            " UPDATE waxwing.suspects SET retry_at = now() WHERE job_id IN (TABLE moved)",
            status,
            queues,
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
