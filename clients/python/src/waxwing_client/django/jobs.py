"""Jobs in Django: they are enqueued in its transaction, and run like its views.

A job that fails changes neither the answers nor the writes of the other jobs in its request.
"""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import cache, partial
from inspect import isawaitable
from typing import Any

from asgiref.sync import async_to_sync, sync_to_async
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import got_request_exception
from django.db import connections, transaction
from django.http import HttpRequest
from django.utils.asyncio import async_unsafe
from django.utils.module_loading import autodiscover_modules

from ..handlers import Answer, Call
from ..jobs import current_job as current_job
from ..jobs import define
from ..jobs import done as done
from ..jobs import failed as failed
from ..jobs import later as later
from ..jobs.attempt import Attempt, Control, run, until_stopped
from ..jobs.outcome import Outcome as Outcome
from ..jobs.outcome import answer_of, error_answer
from ..model import Identifier
from ._sql import select, uses_sql
from .client import client
from .publish import publishing_to, tenant_of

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


def job(*, queue: str = "default", kind: str | None = None) -> Callable[[Callable[..., Any]], Job]:
    """Decorate a function in the module `jobs` of an application, as `waxwing_client.jobs.job`.

    `manage.py waxwing_worker` runs it for a pull queue, and the view of `handler` for other queues.
    With `ATOMIC_REQUESTS`, it is one transaction unless it has `@transaction.non_atomic_requests`.
    """
    return lambda function: Job(function, queue, kind or function.__name__)._register()


def answer(call: Call, request: HttpRequest) -> Answer:
    """Run a job that a node has pushed. The jobs of a request share its timeout."""
    start = vars(request).setdefault("_waxwing_start", time.monotonic())
    control = Control(client, start + (call.timeout or math.inf))
    return run(Attempt(**vars(call), _control=control), partial(answer_attempt, request=request))


def answer_attempt(call: Attempt, request: HttpRequest | None) -> dict[str, Any]:
    """Run the function of a job, in a view or in a worker."""
    try:
        with ExitStack() as stack:
            stack.enter_context(publishing_to(call.namespace))
            discover()
            found = define.registry.get((call.queue, call.kind))
            exempt = getattr(found and found.function, "_non_atomic_requests", ())
            for alias, database in connections.settings.items():
                if database["ATOMIC_REQUESTS"] and alias not in exempt:
                    stack.enter_context(transaction.atomic(alias))
            return answer_of(_call(call), call.kind)
    except Exception as error:
        got_request_exception.send(sender=None, request=request)
        logging.getLogger("django.request").exception("%s (%s) failed", call.id, call.kind)
        return error_answer(error)


def _call(call: Attempt) -> Any:
    if call.kind.startswith(TASK) and (call.queue, call.kind) not in define.registry:
        from .tasks import run_task

        return run_task(call)
    return finish(define.call_function(call, "in jobs.py of an installed application"))


def finish(result: Any) -> Any:
    """Wait for the result of an asynchronous function."""
    return async_to_sync(until_stopped)(result) if isawaitable(result) else result


@cache
def discover() -> None:
    """Import the module `jobs` of each application."""
    autodiscover_modules("jobs")
