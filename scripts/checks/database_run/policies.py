"""Generates tables with policies and rights, values for their rows, and filters."""

from __future__ import annotations

import re
from dataclasses import dataclass
from random import Random

ROLES = ["anon", "authenticated", "staff", 'Team "Lead"', "guest", "service_role", "keeper"]
USERS = [f"0000000a-0000-4000-8000-00000000000{number}" for number in range(4)]
WORDS = ["a", "A", "ab", "", " a ", "a,b", 'say "hi"', "it's", "back\\slash", "(x)", "50%", "null"]
WORDS += ["Zoë 🐦", "two\nlines", "a.b=c", "{}", "$1"]
#: The values of each type. Some are equal, but written differently.
VALUES = {
    "int2": ["-32768", "0", "7", "07"],
    "int8": ["-1", "7", "+7", "9007199254740992", "9007199254740993"],
    "numeric": ["1.5", "1.50", "-0.001", "12345678901234567890.123456789", "NaN"],
    "numeric(6,2)": ["1.5", "1.504", "20"],
    "float8": ["0.30000000000000004", "0.3", "1e300", "-Infinity"],
    "text": WORDS,
    "varchar(3)": ["a", "abc", "abc  ", "é,"],
    "char(3)": ["a", "a  ", "abc"],
    "bool": ["true", "false", "t"],
    "uuid": [*USERS, USERS[0].upper()],
    "timestamptz": ["2026-01-02T03:04:05.678Z", "2026-01-02 05:04:05.678+02", "1999-12-31 23:00Z"],
    "date": ["2026-01-02", "2026-02-01", "infinity"],
    "interval": ["1 day", "24 hours", "-1 day -02:00:00"],
    "bytea": ["\\x00ff", "\\x"],
    "jsonb": ["null", '"null"', '{"a": null}', '{"a": [1.10, "\\"é"]}', "7"],
    "int4[]": ["{}", "{1,NULL}", "{{1,2},{3,4}}", "[0:1]={1,2}"],
    "text[]": ["{}", "{a}", '{"a,b","NULL",NULL}', '{"\\"",ab}'],
    "mood": ["sad", "so, so", "happy"],
    "pair": ["(,)", '(1,"a,b")', '(2,"")'],
    "amount": ["0", "7", "100"],
}
#: The columns that policies use. `n` identifies a row, and each role with a right may read it.
COMMON = {"n": "int4", "id": "int8", "org": "int4", "owner": "uuid", "open": "bool"}
COMMON |= {"word": "text", "meta": "jsonb"}
COLUMN_NAMES = ["Mixed Case", "select", "größe", 'a"b', "it's", "%s", "claims", "r", "value", "x,y"]
TABLE_NAMES = ["todos", "Order Items", 'a"b', "members", "user", "r", "größe", "100%I", "a.b"]
SIGNS = {"eq": "=", "neq": "<>", "lt": "<", "lte": "<=", "gt": ">", "gte": ">="}
SIGNS |= {"isdistinct": "IS DISTINCT FROM", "like": "LIKE", "ilike": "ILIKE"}
SIGNS |= {"match": "~", "imatch": "~*"}
CONDITIONS = [
    "owner = auth.uid()",
    "owner = (SELECT auth.uid())",
    "owner <> (SELECT auth.uid())",
    "open",
    "open IS NOT TRUE",
    "n % 3 <> 0",
    "org = (SELECT (auth.jwt()->'app'->>'org')::int)",
    "word >= auth.jwt()->>'word'",
    "word LIKE '%a%' OR word = 'it''s'",
    "meta IS NULL",
    "jsonb_typeof(meta) IN ('null', 'object')",
    "org IN (SELECT org FROM auth.members)",
    "EXISTS (SELECT FROM auth.members m WHERE m.org = {table}.org)",
    "NOT EXISTS (SELECT FROM auth.members m WHERE m.member = {table}.owner)",
    "auth.was_member(org)",
    "auth.owns({table}.*)",
    "current_user IN ('authenticated', 'guest')",
    "current_setting('role') = auth.jwt()->>'role'",
]


def name(text: str) -> str:
    return '"' + text.replace('"', '""') + '"'


def names(texts: list[str]) -> str:
    return ", ".join(map(name, texts))


def literal(text: str | None) -> str:
    return "NULL" if text is None else "'" + text.replace("'", "''") + "'"


def some(dice: Random, items: list[str], least: int, most: int) -> list[str]:
    return dice.sample(items, dice.randint(least, min(most, len(items))))


@dataclass
class Table:
    schema: str
    name: str
    #: The type of each column, in the table's order.
    types: dict[str, str]
    key: list[str]
    #: Whether the table has `REPLICA IDENTITY FULL`.
    is_full: bool
    #: The roles of the watch.
    roles: list[str]
    has_row_security: bool = False
    #: Whether the watch has `leak_hidden_versions`.
    leaks: bool = False

    @property
    def is_safe(self) -> bool:
        """Whether a viewer must receive only what its SELECT returns after a commit."""
        return self.has_row_security and not self.leaks

    def __str__(self) -> str:
        return f"{name(self.schema)}.{name(self.name)}"

    def values(self, column: str) -> list[str]:
        return ["1", "2", "3"] if self.types[column] == "int4" else VALUES[self.types[column]]

    def value(self, dice: Random, column: str) -> str:
        """A value as SQL."""
        if column == "id":
            return str(dice.getrandbits(62))
        if column not in self.key and dice.random() < 0.15:
            return "NULL"
        if self.types[column] == "text" and dice.random() < 0.03:
            # PostgreSQL stores such a value outside the row.
            return literal(dice.randbytes(3000).hex())
        return literal(dice.choice(self.values(column)))


FINISH = Table("auth", "finish", {"n": "int4"}, [], False, ROLES)


def watch(table: Table) -> str:
    roles = ", ".join(map(literal, table.roles))
    option = ", leak_hidden_versions => true" if table.leaks else ""
    return f"SELECT waxwing.watch({literal(str(table))}, roles => ARRAY[{roles}]{option})"


def new_members(dice: Random) -> str:
    """The statements that give all users other organizations."""
    members = [
        f"({org}, '{user}', {dice.random() < 0.7})"
        for user in USERS
        for org in some(dice, ["1", "2", "3"], 1, 2)
    ]
    return f"DELETE FROM auth.members; INSERT INTO auth.members VALUES {','.join(members)}"


def new_tables(dice: Random) -> tuple[list[Table], list[str]]:
    """Three tables, and the statements that create and watch them."""
    statements = [new_members(dice)]
    tables = []
    for title in dice.sample(TABLE_NAMES, 3):
        extra = {column: dice.choice(list(VALUES)) for column in some(dice, COLUMN_NAMES, 2, 7)}
        columns = list((COMMON | extra).items())
        table = Table(
            schema=dice.choice(["public", "Other Schema"]),
            name=title,
            types=dict(dice.sample(columns, len(columns))),
            key=dice.choice([[], *[["id"], ["org", "id"]] * 2]),
            is_full=dice.random() < 0.5,
            roles=[role for role in ROLES if dice.random() < 0.9] or ROLES,
            has_row_security=dice.random() < 0.85,
        )
        table.leaks = not table.key or dice.random() < 0.2
        tables.append(table)
        steps = [*policies(dice, table), *grants(dice, table)]
        steps.insert(dice.choice([0, len(steps)]), watch(table))
        statements += [*create(dice, table), *steps]
    return tables, statements


def create(dice: Random, table: Table) -> list[str]:
    columns = [f"{name(column)} {kind}" for column, kind in table.types.items()]
    parts = columns[:]
    parts.insert(dice.randrange(len(parts)), "dropped text")
    if table.key:
        parts.append(f"PRIMARY KEY ({names(table.key)})")
    has_partitions = table.key != ["id"] and dice.random() < 0.4
    partitioned = "PARTITION BY LIST (org)" if has_partitions else ""
    statements = [
        f"CREATE TABLE {table} ({', '.join(parts)}) {partitioned}",
        f"ALTER TABLE {table} DROP dropped",
    ]
    identity = f"REPLICA IDENTITY {'FULL' if table.is_full else 'DEFAULT'}"
    for number, bound in enumerate(["FOR VALUES IN (1)", "DEFAULT"] if has_partitions else []):
        partition = name(f"{table.name} {number}")
        shuffled = ", ".join(dice.sample(columns, len(columns)))
        statements.append(f"CREATE TABLE {partition} ({shuffled})")
        statements += [
            f"ALTER TABLE {partition} ALTER {name(key)} SET NOT NULL" for key in table.key
        ]
        statements.append(f"ALTER TABLE {table} ATTACH PARTITION {partition} {bound}")
        statements.append(f"ALTER TABLE {partition} {identity}")
    return [*statements, f"ALTER TABLE {table} {identity}, OWNER TO keeper"]


def policies(dice: Random, table: Table) -> list[str]:
    def condition() -> str:
        parts = [f"({part})" for part in some(dice, CONDITIONS, 1, 2)]
        return dice.choice([" AND ", " OR ", " OR "]).join(parts).format(table=name(table.name))

    statements = [
        f"ALTER TABLE {table} {verb} ROW LEVEL SECURITY"
        for verb, is_used in [("ENABLE", table.has_row_security), ("FORCE", dice.random() < 0.5)]
        if is_used
    ]
    kinds = ["PERMISSIVE"] * dice.randint(1, 4) + ["RESTRICTIVE"] * dice.randint(0, 2)
    for number, kind in enumerate(kinds):
        command = dice.choice(["SELECT", "ALL"] * 4 + ["INSERT", "UPDATE", "DELETE"])
        roles = dice.choice(["PUBLIC", "PUBLIC", names(some(dice, ROLES, 1, 4))])
        only_checks = command == "INSERT" or (command == "ALL" and dice.random() < 0.15)
        clause = f"{'WITH CHECK' if only_checks else 'USING'} ({condition()})"
        statements.append(
            f"CREATE POLICY p{number} ON {table} AS {kind} FOR {command} TO {roles} {clause}"
        )
    return statements


def grants(dice: Random, table: Table) -> list[str]:
    statements = []
    for role in ROLES:
        key = table.key if dice.random() < 0.8 else []
        columns = names(["n", *key, *(column for column in table.types if dice.random() < 0.6)])
        right = dice.choice(["SELECT", f"SELECT ({columns})"] * 4 + ["INSERT, UPDATE"])
        statements.append(f"GRANT {right} ON {table} TO {name(role)}")
    return statements


def filter_columns(columns: list[str]) -> list[str]:
    return [column for column in columns if not set(column) & set(',"')]


def new_condition(dice: Random, table: Table, column: str) -> tuple[list[str], str, str]:
    """The operators of a filter's condition, its text, and the same condition in SQL."""

    def quoted(value: str) -> str:
        if re.fullmatch(r"[\w.+%-]+", value) and value != "null" and dice.random() < 0.8:
            return value
        return '"' + value.replace("\\", "\\\\").replace('"', '\\"') + '"'

    kind, values = table.types[column], table.values(column)
    operators = ["eq", "eq", "eq", "neq", "lt", "lte", "gt", "gte", "isdistinct", "in", "is"]
    patterns: dict[str, tuple[str, ...]] = dict.fromkeys(
        ["like", "ilike"], ("%a%", "%A%", "_", "__%", "%\\%", "%,%")
    )
    patterns |= dict.fromkeys(["match", "imatch"], ("a", "^A", "^.{1,3}$", "\\d|,", "'"))
    operator = dice.choice(operators + [*patterns] * (6 if kind == "text" else 0))
    # PostgreSQL compares no composite value with a text.
    if operator == "is" or kind == "pair":
        operator = "is"
        text = dice.choice(["null", "true", "false", "unknown"] if kind == "bool" else ["null"])
        sql = f"IS {text}"
    elif operator == "in":
        chosen = some(dice, values, 1, 3)
        text = f"({','.join(map(quoted, chosen))})"
        sql = f"IN ({', '.join(map(literal, chosen))})"
    else:
        value = dice.choice(patterns.get(operator, values))
        text, sql = quoted(value), f"{SIGNS[operator]} {literal(value)}"
    if dice.random() < 0.25:
        return ["not", operator], f"{column}=not.{operator}.{text}", f"NOT ({name(column)} {sql})"
    return [operator], f"{column}={operator}.{text}", f"{name(column)} {sql}"
