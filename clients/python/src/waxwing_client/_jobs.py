"""Jobs and events as the nodes and the SQL functions read them."""

from __future__ import annotations

from datetime import datetime, timedelta, timezone
from typing import Any

from ._json import dumps, loads
from .errors import SettingError
from .model import Identifier, identifier

#: Nodes read nine digits.
_SECONDS_MAX = 999_999_999
#: The database keeps no more of an error.
_ERROR_LENGTH_MAX = 2000


def seconds(after: float | timedelta) -> float:
    """Return a delay in seconds. A negative delay is no delay."""
    value = after.total_seconds() if isinstance(after, timedelta) else after
    if not isinstance(value, (int, float)) or not value <= _SECONDS_MAX:
        raise SettingError("after", f"it is {after!r}; pass seconds or a timedelta below 31 years")
    return round(max(value, 0), 3)


def job_number(id: int | str) -> str:
    """Return the id of a job without `job_`. It is safe in a path and in a pattern."""
    _check_not_none(id)
    number = str(id).removeprefix("job_")
    if not number or number.strip("0123456789abcdef"):  # A direct call has a random id.
        raise SettingError("id", f"it is {id!r:.40}; pass the number that enqueue has returned")
    return number


def batch_number(id: int) -> int:
    """Return the id of a batch. It is safe in a path and in a pattern."""
    _check_not_none(id)
    return int(id)


def _check_not_none(id: object) -> None:
    if id is None:
        text = "it is None, which enqueuing returns in a Django transaction without PostgreSQL"
        hint = "enqueue outside the transaction, or check that the id is set"
        raise SettingError("id", f"{text}; {hint}")


def error_text(error: str) -> str:
    """Return an error as the database can store it."""
    return error[:_ERROR_LENGTH_MAX].replace("\0", "\ufffd")


def event_row(event: str, payload: object, **names: Identifier | None) -> dict[str, Any]:
    """Return an event for a topic with state, with a copy of the payload."""
    row = {"event": event, "payload": {} if payload is None else loads(dumps(payload))}
    return row | {name: identifier(name, it) for name, it in names.items() if it is not None}


def job_row(
    kind: str,
    payload: object,
    *,
    group: Identifier | None = None,
    after: float | timedelta | None = None,
    run_at: datetime | None = None,
    priority: int | None = None,
    key: Identifier | None = None,
    once: Identifier | None = None,
) -> dict[str, Any]:
    """Return the members of a job that have a value, with a copy of the payload."""
    if key is not None and once is not None:
        raise SettingError("key, once", "pass key to replace a job, or once to ignore a second job")
    row = {"kind": kind, "payload": {} if payload is None else loads(dumps(payload))}
    for name, value in (("group", group), ("key", key), ("once", once)):
        if value is not None:
            row[name] = identifier(name, value)
    if after is not None:
        row["after"] = seconds(after)
    if run_at is not None:
        if not isinstance(run_at, datetime):
            raise SettingError("run_at", f"it is a {type(run_at).__name__}; pass a datetime")
        row["run_at"] = run_at.astimezone(timezone.utc).isoformat()
    if priority is not None:
        if not isinstance(priority, int) or abs(priority) >= 1 << 31:
            raise SettingError("priority", f"it is {priority!r}; pass an integer of 32 bits")
        row["priority"] = int(priority)
    return row
