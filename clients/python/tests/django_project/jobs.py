"""The jobs of the project. Only the handler's search imports this module."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

from django.db import connection

from waxwing_client.django import current_job, done, failed, job, later
from waxwing_client.handlers import publish


@job(queue="mail")
def end(how: str) -> Any:
    """End as the argument says."""
    if how == "raise":
        raise ValueError("no\0server")
    return {
        "none": None,
        "other": {"status": "failed"},
        "failed": failed("no address"),
        "later": later(timedelta(minutes=1)),
        "effects": done(publish("sent", 1, topic="a"), end.options(after=5).effect(how="none")),
        "no JSON": done(publish("sent", object(), topic="a")),
    }[how]


@job(queue="mail", kind="next")
async def enqueue_next() -> None:
    """Enqueue a job with the id and the group of this one."""
    await end.aenqueue(how=current_job().id, group=current_job().group)


@job(queue="mail")
def write(number: int) -> None:
    """Write a row, and fail if the number is negative."""
    with connection.cursor() as cursor:
        cursor.execute("INSERT INTO numbers VALUES (%s)", [number])
    assert number > 0
