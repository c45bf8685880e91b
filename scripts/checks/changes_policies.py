#!/usr/bin/env python3
"""Checks that each client of postgres_changes receives what a SELECT with its role returns.

Without --minutes, the run has a few rounds, and the comparison must then find planted bugs.
"""

from __future__ import annotations

import itertools
import time
from collections import Counter
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from random import Random

import nodes
import psycopg
from database_run.checker import Row
from database_run.faults import main, plant, say
from database_run.policies import (
    FINISH,
    ROLES,
    SIGNS,
    Table,
    name,
    names,
    new_members,
    new_tables,
    some,
    watch,
)
from database_run.system import HERE, PATIENCE, start_nodes, web_address
from database_run.viewers import (
    Database,
    Interrupted,
    Sight,
    Viewer,
    joining,
    readable_columns,
    receive,
    receive_changes,
    sign,
)
from nodes import PORTS_PER_NODE, Failed, Node, wait_until
from postgres import temporary_postgres
from psycopg.rows import dict_row
from websockets.sync.connection import Connection

VIEWERS = 15
TRANSACTIONS = 12
MOST_ROUNDS = 50
#: A run continues until it has compared each case this often. Operators count visible rows.
COVERAGE = (
    dict.fromkeys(["delivered INSERT", "delivered UPDATE", "delivered DELETE", "filtered"], 100)
    | dict.fromkeys(["hidden INSERT", "hidden UPDATE", "hidden DELETE", "hidden columns"], 100)
    | dict.fromkeys(["hidden old row", "refused join", "other partition", "rollback"], 2)
    | dict.fromkeys(["newer version", "gone at the check", "removed key", "other members"], 2)
    | dict.fromkeys([*SIGNS, "in", "is", "not", "select", "*"], 1)
)
#: Settings of a writer that change the text of values.
ODD_SETTINGS = (
    "SET DateStyle = 'SQL, DMY'; SET TimeZone = 'Asia/Kolkata'; SET extra_float_digits = 0;"
    " SET IntervalStyle = sql_standard; SET bytea_output = escape; SET search_path = '';"
)
#: For each bug: the finding that it must cause, a text in the SQL functions, and its replacement.
BUGS = {
    # One statement for several users has this effect on `(SELECT auth.uid())`.
    "the first user's claims serve all users": ("extra row", "claims[i]", "claims[1]"),
    "restrictive policies are ignored": ("extra row", "WHERE NOT p.polpermissive", "WHERE false"),
    "rows are sent as they were written": ("leak", "AS is_same", "OR true AS is_same"),
    "old rows are sent": ("leak", "AND NOT looks_up", "AND true"),
    "no row is looked up": ("leak", "'looks_up', looks_up", "'looks_up', false"),
    "column rights are ignored": (
        "extra column",
        "has_column_privilege(r.oid, c.oid, a.attnum,",
        "has_any_column_privilege(r.oid, c.oid,",
    ),
}


@dataclass
class Stored:
    """A version of a row."""

    key: str
    partition: int
    sights: dict[Viewer, Sight | None]


@dataclass
class Change:
    table: Table
    event: str
    n: int
    old: Stored | None
    new: Stored | None


class Round:
    """Generated tables, viewers and changes. The same seed generates the same round."""

    def __init__(self, db: Database, seed: str):
        self.db, self.dice = db, Random(seed)
        self.tables, self.statements = new_tables(self.dice)
        self.viewers: list[Viewer] = []
        self.rows: dict[str, list[int]] = {table.name: [] for table in self.tables}
        self.numbers = itertools.count(1)
        self.cases = Counter[str]()
        #: The first example of each kind of difference.
        self.findings: dict[str, str] = {}

    def play(self, cluster: list[Node], secret: bytes) -> None:
        self.db.execute(";\n".join(self.statements))
        with ExitStack() as stack:
            stack.callback(self.db.execute, f"DROP TABLE {', '.join(map(str, self.tables))}")
            stack.callback(self.db.execute, f"TRUNCATE {FINISH}")
            self.add_viewers()

            def join(viewer: Viewer, bindings: list[Row]) -> Connection:
                address = web_address(self.dice.choice(cluster))
                return stack.enter_context(joining(address, sign(viewer.claims, secret), bindings))

            # A node delays each refusal, so the round reads these replies last.
            refusals = [
                (join(viewer, [forbidden[0]]), viewer.role, *forbidden)
                for viewer in self.viewers
                if (forbidden := viewer.forbidden(self.dice, self.dice.choice(self.tables)))
            ]
            sockets = [join(one, [each.config for each in one.bindings]) for one in self.viewers]
            for viewer, socket in zip(self.viewers, sockets, strict=True):
                if (reply := receive(socket, "phx_reply"))["status"] != "ok":
                    raise Failed(f"a node refuses {viewer}: {reply}")
            received: dict[Viewer, list[tuple[int, Row]]] = {one: [] for one in self.viewers}
            for _ in range(TRANSACTIONS):
                self.transaction()
                # The nodes check a transaction before the next one begins.
                n = next(self.numbers)
                self.expect(self.change(FINISH, "INSERT", n, self.insert(FINISH, n)))
                for viewer, socket in zip(self.viewers, sockets, strict=True):
                    received[viewer] += receive_changes(socket)
            for viewer, got in received.items():
                self.findings = dict([*viewer.leaks(got), *viewer.compare(got)]) | self.findings
            for socket, role, config, reasons in [] if self.findings else refusals:
                self.cases["refused join"] += 1
                if (reply := receive(socket, "phx_reply"))["response"].get("reason") not in reasons:
                    self.findings["wrong reply"] = f"role {role}, {config}: {reply}"

    def add_viewers(self) -> None:
        tables = [*self.tables, FINISH]
        # Few roles let several users share each check.
        roles = self.dice.sample(ROLES, 3)
        readable = {
            role: {table.name: readable_columns(self.db, table, role) for table in tables}
            for role in roles
        }
        for role in self.dice.choices(roles, k=VIEWERS):
            self.viewers.append(viewer := Viewer(self.dice, role, readable[role]))
            for _ in range(self.dice.randint(1, 5)):
                viewer.bind(self.dice, self.tables)

    def transaction(self) -> None:
        dice = self.dice
        if dice.random() < 0.1:
            with self.db.transaction(force_rollback=True):
                self.db.execute(self.insert(dice.choice(self.tables), next(self.numbers)))
            self.cases["rollback"] += 1
        changes = []
        with self.db.transaction():
            if dice.random() < 0.3:
                self.statements.append(new_members(dice))
                self.db.execute(self.statements[-1])
                self.cases["other members"] += 1
            for table in dice.choices(self.tables, k=dice.choice([1, 3, 12])):
                stored = self.rows[table.name]
                event = dice.choice(["INSERT", "UPDATE"] * 2 + ["DELETE"]) if stored else "INSERT"
                n = next(self.numbers) if event == "INSERT" else dice.choice(stored)
                if event == "INSERT":
                    statement = self.insert(table, n)
                    stored.append(n)
                elif event == "UPDATE":
                    columns = some(dice, [column for column in table.types if column != "n"], 1, 8)
                    values = ", ".join(f"{name(one)} = {table.value(dice, one)}" for one in columns)
                    statement = f"UPDATE {table} SET {values} WHERE n = {n}"
                else:
                    statement = f"DELETE FROM {table} WHERE n = {n}"
                    stored.remove(n)
                changes.append(self.change(table, event, n, statement))
        for change in changes:
            self.expect(change)

    def insert(self, table: Table, n: int) -> str:
        values = [str(n) if one == "n" else table.value(self.dice, one) for one in table.types]
        return f"INSERT INTO {table} VALUES ({', '.join(values)})"

    def select(self, table: Table, n: int) -> Stored | None:
        find = f"SELECT ROW({names(table.key)})::text AS key, tableoid FROM {table} WHERE n = {n}"
        if not (row := self.db.execute(find).fetchone()):
            return None
        sights = {one: one.select(self.db, table, n) for one in self.viewers if one.is_bound(table)}
        return Stored(row["key"], row["tableoid"], sights)

    def change(self, table: Table, event: str, n: int, statement: str) -> Change:
        self.statements.append(statement)
        old = self.select(table, n)
        self.db.execute(f"{self.dice.choice(['', ODD_SETTINGS])} {statement}; RESET ALL")
        return Change(table, event, n, old, self.select(table, n))

    def expect(self, change: Change) -> None:
        """Notes what each viewer must receive for a committed change."""
        table, old, new = change.table, change.old, change.new
        sent = new
        if new and table.is_safe:
            current = self.select(table, change.n)
            for viewer, sight in current.sights.items() if current else []:
                if sight:
                    viewer.selected.setdefault(table.name, []).append(sight.record)
            sent = current if current and current.key == new.key else None
            self.cases["newer version" if sent else "gone at the check"] += sent != new
        steps = [(change.event, old, sent)]
        if old and new and old.partition != new.partition:
            steps = [("DELETE", old, None), ("INSERT", None, sent)]
            self.cases["other partition"] += 1
        same_key = bool(old and new and old.key == new.key)
        viewers = [viewer for viewer in self.viewers if viewer.is_bound(table)]
        for (kind, *versions), viewer in itertools.product(steps, viewers):
            before, after = (version.sights[viewer] if version else None for version in versions)
            if table.is_safe and kind == "UPDATE" and not same_key and before and not after:
                viewer.expect(table, "DELETE", before, None, same_key)
                self.cases["removed key"] += 1
            self.cases.update(viewer.expect(table, kind, before, after, same_key))


class Setup:
    """Two nodes and PostgreSQL. The nodes' role is no superuser."""

    def __init__(self, stack: ExitStack, program: Path, folder: Path, ports: int):
        self.folder = folder
        self.nodes = [Node(f"n{at}", ports + PORTS_PER_NODE * at, folder) for at in range(2)]
        port = ports + 2 * PORTS_PER_NODE
        server = stack.enter_context(temporary_postgres(port, fsync="off", timezone="UTC"))
        self.db = stack.enter_context(
            psycopg.connect(
                server.url, autocommit=True, row_factory=dict_row, prepare_threshold=None
            )
        )
        self.db.execute((HERE / "policies.sql").read_text())
        url = server.url.replace("postgres@", "node@")
        nodes.run(program, "database", "migrate", "--database", url)
        self.db.execute(watch(FINISH))
        self.secret = start_nodes(stack, program, self.nodes, url).read_bytes()
        dispatcher = "SELECT 1 FROM waxwing.meta WHERE until > now()"
        wait_until(
            "a node is the dispatcher", PATIENCE, lambda: self.db.execute(dispatcher).fetchone()
        )

    def play(self, seed: str) -> Round:
        for _ in range(3):
            played = Round(self.db, seed)
            try:
                played.play(self.nodes, self.secret)
                return played
            except Interrupted as error:
                say(f"round {seed} is repeated after {error}")
            finally:
                (self.folder / "round.sql").write_text(";\n".join(played.statements))
        raise Failed(f"round {seed} was interrupted three times")


def find_bug(setup: Setup, seed: int, bug: str) -> None:
    finding, text, replacement = BUGS[bug]
    originals = plant(setup.db, {bug: (text, replacement)})
    rounds = range(MOST_ROUNDS)
    found = next((at for at in rounds if finding in setup.play(f"{seed}.{at}").findings), None)
    if found is None:
        raise Failed(f"the comparison misses the planted bug: {bug}")
    setup.db.execute(";".join(originals))
    say(f"round {seed}.{found} finds the planted bug: {bug}")


def run(program: Path, folder: Path, seed: int, minutes: float, ports: int) -> None:
    with ExitStack() as stack:
        setup, cases = Setup(stack, program, folder, ports), Counter[str]()
        end = time.monotonic() + minutes * 60
        for rounds in itertools.count(1):
            played = setup.play(f"{seed}.{rounds - 1}")
            for kind, example in played.findings.items():
                say(f"{kind}: {example}")
            if played.findings:
                raise Failed(f"round {seed}.{rounds - 1} differs from SELECT; see round.sql")
            cases += played.cases
            rare = Counter(COVERAGE) - cases
            if rare and rounds >= MOST_ROUNDS:
                raise Failed(f"the run lacks these cases: {dict(rare)}")
            if not rare and time.monotonic() > end:
                break
        say(f"{rounds} rounds equal SELECT: { ({case: cases[case] for case in COVERAGE}) }")
        if not minutes:
            for bug in BUGS:
                find_bug(setup, seed, bug)


if __name__ == "__main__":
    main(run, __doc__)
