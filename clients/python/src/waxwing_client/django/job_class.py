"""The class `Job`, and the other items that jobs and the backend for tasks share."""

from __future__ import annotations

from functools import partial
from inspect import isawaitable
from typing import Any

from asgiref.sync import async_to_sync, sync_to_async
from django.core.exceptions import ImproperlyConfigured
from django.db import transaction
from django.utils.asyncio import async_unsafe

from .._tenant import tenant_of
from ..jobs import define
from ..jobs.attempt import until_stopped
from ..model import Identifier
from ._sql import select, uses_sql
from .client import client

#: The kind of a job of `django.tasks` begins with this.
TASK = "task:"


class Job(define.Job):
    """A `waxwing_client.jobs.Job` that is enqueued in Django's current transaction.

    If the database is not PostgreSQL, a node receives the job by HTTP after the commit. Then the
    id is None in a transaction, and a failed request raises its error after the commit.
    A `Fake` returns an id with every database, and lists the job after the commit.
    """

    _mistake = ImproperlyConfigured

    async def aenqueue(self, /, *, group: Identifier | None = None, **arguments: Any) -> int | None:
        return await sync_to_async(partial(self.enqueue, group=group, **arguments))()

    @staticmethod
    @async_unsafe("This waits for the database. Use: await aenqueue(...), or sync_to_async.")
    def _store(
        sql: str, values: list[Any], send: define.Send, namespace: str | None, using: Any
    ) -> int | None:
        namespace = tenant_of(namespace)
        if uses_sql(using):
            return int(select(sql, values, namespace, using))
        if not transaction.get_connection(using).in_atomic_block:
            return send(client(), namespace)
        id, commit = client()._defer(partial(send, client(), namespace))
        transaction.on_commit(commit, using)
        return id


def finish(result: Any) -> Any:
    """Wait for the result of an asynchronous function."""
    return async_to_sync(until_stopped)(result) if isawaitable(result) else result
