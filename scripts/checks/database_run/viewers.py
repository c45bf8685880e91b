"""Clients of `postgres_changes`, and the messages that a real SELECT lets each of them expect.

The expectation reads no policy and no right from the catalog, and calls no function of Waxwing.
"""

from __future__ import annotations

import base64
import hmac
import json
import time
import uuid
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from decimal import Decimal
from random import Random
from typing import Any

import psycopg
from nodes import Failed
from websockets.sync.client import connect
from websockets.sync.connection import Connection

from database_run.checker import Row
from database_run.policies import (
    FINISH,
    USERS,
    WORDS,
    Table,
    filter_columns,
    literal,
    name,
    names,
    new_condition,
    some,
)
from database_run.system import PATIENCE

Database = psycopg.Connection[Row]
#: An overloaded machine can end a channel for these reasons.
OVERLOAD = ("changes_lost", "policy_slow", "database_down")
TYPE_NAMES = {"int4[]": "_int4", "text[]": "_text", "char(3)": "bpchar"}


class Interrupted(Exception):
    """A node has reported a gap, so the round proves nothing."""


@dataclass(frozen=True)
class Number:
    """A JSON number that is not rounded, and equals no boolean."""

    value: Decimal


def parse(text: str | bytes) -> Any:
    def number(digits: str) -> Number:
        return Number(Decimal(digits))

    return json.loads(text, parse_int=number, parse_float=number)


def rows(messages: list[Row]) -> Counter[object]:
    """Counts messages by their table, event and row, as far as they show the row."""
    return Counter((one["table"], one["type"], one.get("record", {}).get("n")) for one in messages)


def sign(claims: str, secret: bytes) -> str:
    def encode(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    body = encode(b'{"alg":"HS256","typ":"JWT"}') + "." + encode(claims.encode())
    return f"{body}.{encode(hmac.digest(secret, body.encode(), 'sha256'))}"


def readable_columns(db: Database, table: Table, role: str) -> list[str]:
    def is_readable(column: str) -> bool:
        try:
            db.execute(f"SET LOCAL ROLE {name(role)}; SELECT {name(column)} FROM {table} LIMIT 0")
        except psycopg.errors.InsufficientPrivilege:
            return False
        return True

    return list(filter(is_readable, table.types))


@dataclass
class Binding:
    #: The item of `config.postgres_changes`.
    config: Row
    tables: list[Table]
    #: The filter as SQL.
    condition: str = "true"
    operators: list[str] = field(default_factory=list)


@dataclass
class Sight:
    """The result of a viewer's SELECT of one row."""

    record: Row
    #: Whether the row passes the filter of each binding.
    passes: list[bool]


class Viewer:
    """A user with one channel. `readable` has the columns of each table that the role may read."""

    def __init__(self, dice: Random, role: str, readable: dict[str, list[str]]):
        self.role, self.readable = role, readable
        claims = {"iss": "faults", "aud": "waxwing", "exp": int(time.time()) + 3600}
        claims |= {"jti": uuid.uuid4().hex, "sub": dice.choice(USERS), "word": dice.choice(WORDS)}
        claims |= {"app": {"org": dice.randint(1, 3)}, "subscribe": dice.choice([[], ["*"]])}
        if role != "anon" or dice.random() < 0.5:
            claims["role"] = role
        self.claims = json.dumps(claims, ensure_ascii=dice.random() < 0.5)
        self.bindings = [Binding({"event": "*", "schema": "auth", "table": "finish"}, [FINISH])]
        #: For each change that the viewer must receive, the data for each binding's id.
        self.expected: list[dict[int, Row]] = []
        #: The rows that the viewer's SELECT has returned after any commit, for each safe table.
        self.selected: dict[str, list[Row]] = {}

    def __str__(self) -> str:
        bindings = [binding.config for binding in self.bindings]
        return f"role {self.role}, claims {self.claims}, bindings {bindings}"

    def lacks_key(self, table: Table) -> bool:
        return table.is_safe and not set(table.key) <= set(self.readable[table.name])

    def bind(self, dice: Random, tables: list[Table]) -> None:
        """Adds a binding that the role has the rights for."""
        tables = [one for one in tables if self.role in one.roles and self.readable[one.name]]
        allowed = [one for one in tables if not self.lacks_key(one)]
        if not allowed:
            return
        table = dice.choice(allowed)
        event = dice.choice(["*"] * 5 + ["INSERT", "UPDATE", "DELETE"])
        binding = Binding({"event": event, "schema": table.schema, "table": table.name}, [table])
        self.bindings.append(binding)
        if dice.random() < 0.15 and allowed == tables:
            binding.config |= dice.choice([{"table": "*"}, {"schema": "*"}])
            if dice.random() < 0.3:
                binding.config |= {"schema": "*", "table": "*"}
            schemas, titles = binding.config["schema"], binding.config["table"]
            binding.operators = ["*"]
            binding.tables = [
                one
                for one in [*tables, FINISH]
                if schemas in ("*", one.schema) and titles in ("*", one.name)
            ]
            return
        columns = self.readable[table.name]
        if dice.random() < 0.3:
            binding.config["select"] = some(dice, columns, 1, 3)
        if dice.random() < 0.65:
            usable = filter_columns(columns)
            weights = [4 if table.types[column] == "text" else 1 for column in usable]
            chosen = dice.choices(usable, weights, k=dice.choice([1, 1, 1, 2, 3]))
            conditions = [new_condition(dice, table, column) for column in chosen]
            operators, texts, sql = zip(*conditions, strict=True)
            binding.config["filter"] = ",".join(texts)
            binding.condition = " AND ".join(sql)
            binding.operators = [operator for used in operators for operator in used]

    def forbidden(self, dice: Random, table: Table) -> tuple[Row, list[str]] | None:
        """A binding that the role lacks a right for, and the reasons that may refuse it."""
        config = {"event": "*", "schema": table.schema, "table": table.name}
        readable = self.readable[table.name]
        lacks = {"not_watched": self.role not in table.roles, "forbidden": not readable}
        lacks["forbidden"] |= self.lacks_key(table)
        if any(lacks.values()):
            return config, [reason for reason in lacks if lacks[reason]]
        if hidden := filter_columns([column for column in table.types if column not in readable]):
            column = dice.choice(hidden)
            uses: list[Row] = [{"filter": f"{column}=not.is.null"}, {"select": [column]}]
            return config | dice.choice(uses), ["invalid_filter"]
        return None

    def is_bound(self, table: Table) -> bool:
        return any(table in binding.tables for binding in self.bindings)

    def select(self, db: Database, table: Table, n: int) -> Sight | None:
        """Selects a row with the viewer's role and claims, in the open transaction."""
        passes = [one.condition if table in one.tables else "false" for one in self.bindings]
        cursor = db.execute(
            f"SET ROLE {name(self.role)}; SET request.jwt.claims = {literal(self.claims)};"
            f" SELECT to_json(seen.*)::text AS record, ARRAY[{', '.join(passes)}] AS passes"
            f" FROM (SELECT {names(self.readable[table.name])} FROM {table} WHERE n = {n}) seen;"
            " RESET ROLE"
        )
        cursor.nextset()
        cursor.nextset()
        row = cursor.fetchone()
        return Sight(parse(row["record"]), row["passes"]) if row else None

    def expect(
        self, table: Table, event: str, old: Sight | None, new: Sight | None, same_key: bool
    ) -> Counter[str]:
        """Notes the messages for a change, and returns the cases that the change covers."""
        sight, messages, cases = old if event == "DELETE" else new, {}, Counter[str]()
        for at, binding in enumerate(self.bindings):
            if table not in binding.tables or binding.config["event"] not in ("*", event):
                continue
            if sight and table is not FINISH:
                cases.update(binding.operators)
            if not sight or not sight.passes[at]:
                cases["filtered" if sight else f"hidden {event}"] += 1
                continue
            wanted = [*binding.config.get("select", table.types), *table.key]
            columns = [column for column in sight.record if column in wanted]
            key = [column for column in columns if column in table.key]
            data: Row = {"schema": table.schema, "table": table.name, "type": event, "errors": None}
            data["columns"] = [
                {"name": column, "type": TYPE_NAMES.get(kind, kind.split("(")[0])}
                for column, kind in table.types.items()
                if column in columns
            ]
            if event != "DELETE":
                data["record"] = {column: sight.record[column] for column in columns}
            if old:
                kept = columns if table.is_full and not table.is_safe else key
                data["old_record"] = {column: old.record[column] for column in kept}
            elif event == "UPDATE":
                data["old_record"] = {column: sight.record[column] for column in key if same_key}
                cases["hidden old row"] += 1
            messages[at + 1] = data
            if table is not FINISH:
                cases[f"delivered {event}"] += 1
                cases["select"] += "select" in binding.config
                cases["hidden columns"] += len(sight.record) < len(table.types)
        if messages:
            self.expected.append(messages)
        return cases

    def leaks(self, received: list[tuple[int, Row]]) -> Iterator[tuple[str, str]]:
        """The values from safe tables that no SELECT has returned, except for old keys."""
        tables = {one.name: one for each in self.bindings for one in each.tables if one.is_safe}
        for data in (data for _, data in received if data["table"] in tables):
            key, selected = tables[data["table"]].key, self.selected.get(data["table"], [])
            old = {
                one: value for one, value in data.get("old_record", {}).items() if one not in key
            }
            for part in filter(None, [data.get("record"), old]):
                if not any(part.items() <= row.items() for row in selected):
                    yield "leak", f"{self}\n  no SELECT has returned {part}"

    def compare(self, received: list[tuple[int, Row]]) -> Iterator[tuple[str, str]]:
        """The kind and the details of each binding's first difference."""
        for number, binding in enumerate(self.bindings, 1):
            got = [data for one, data in received if one == number]
            wanted = [change[number] for change in self.expected if number in change]
            if got == wanted:
                continue
            at = next(at for at in range(len(got) + 1) if got[at : at + 1] != wanted[at : at + 1])
            if rows(got) != rows(wanted):
                kind = "extra row" if rows(got) - rows(wanted) else "missing row"
            elif set(got[at].get("record", {})) - set(wanted[at].get("record", {})):
                kind = "extra column"
            else:
                kind = "wrong message"
            difference = f"received {got[at : at + 1]}\n  expected {wanted[at : at + 1]}"
            yield kind, f"{self}\n  message {at} of {binding.config}\n  {difference}"
        # The messages of one change have no order among themselves.
        rest = iter(received)
        if any(change != dict(next(rest, (0, {})) for _ in change) for change in self.expected):
            yield "wrong sequence", str(self)


@contextmanager
def joining(address: str, token: str, bindings: list[Row]) -> Iterator[Connection]:
    """A connection that has sent a join."""
    url = f"ws://{address}/realtime/v1/websocket?vsn=2.0.0&apikey={token}"
    join = {"access_token": token, "config": {"postgres_changes": bindings}}
    with connect(url, proxy=None, compression=None, max_queue=None, open_timeout=PATIENCE) as one:
        one.send(json.dumps(["1", "1", "realtime:changes", "phx_join", join]))
        yield one


def receive(socket: Connection, wanted: str) -> Row:
    """The payload of the next message with this event."""
    while True:
        *_, event, payload = parse(socket.recv(PATIENCE))
        if payload.get("response", payload).get("reason") in OVERLOAD:
            raise Interrupted(payload)
        if event == wanted:
            return dict(payload)
        if event != "presence_state" and (event, payload.get("status")) != ("system", "ok"):
            raise Failed(f"expected {wanted}, but received {event}: {payload}")


def receive_changes(socket: Connection) -> list[tuple[int, Row]]:
    """The binding's id and the data of each change, up to the end of a transaction."""
    received: list[tuple[int, Row]] = []
    while not received or received[-1][1]["table"] != FINISH.name:
        message = receive(socket, "postgres_changes")
        del message["data"]["commit_timestamp"]
        received += [(int(number.value), message["data"]) for number in message["ids"]]
    return received
