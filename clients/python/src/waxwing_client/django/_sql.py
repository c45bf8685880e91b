"""Calls the functions of the schema `waxwing` on Django's connection."""

from __future__ import annotations

from typing import Any

from django.db import DatabaseError, transaction

from .._json import dumps, utf8
from ..errors import WaxwingError
from .client import _current, setting

_CODES = {"WX400": "invalid", "WX403": "forbidden", "WX413": "payload_too_large"}
_NO_SCHEMA = "3F000"


def uses_sql(using: str | None) -> bool:
    """Whether the database is PostgreSQL, and no test has replaced the client."""
    return _current.replacement is None and transaction.get_connection(using).vendor == "postgresql"


def encode_json(value: object) -> str:
    """Return JSON that PostgreSQL can read, which has no half of a surrogate pair."""
    return utf8(dumps(value)).decode()


def select(sql: str, values: list[Any], namespace: str | None, using: str | None) -> Any:
    """Return the result of a function whose last argument is the namespace."""
    try:
        with transaction.get_connection(using).cursor() as cursor:
            cursor.execute(sql, [*values, namespace or setting().get("NAMESPACE") or None])
            return cursor.fetchone()[0]
    except DatabaseError as error:
        # psycopg 2 and 3 both have `diag`.
        found: Any = getattr(error.__cause__, "diag", None)
        state = getattr(found, "sqlstate", None)
        if state == _NO_SCHEMA:
            hint = "run `waxwing database migrate`; in a test, write `with use(Fake()):`"
            text = "the database has no schema waxwing"
            raise WaxwingError(text, code="no_schema", hint=hint) from error
        if state in _CODES:
            hint = found.message_hint or ""
            raise WaxwingError(found.message_primary, code=_CODES[state], hint=hint) from error
        raise
