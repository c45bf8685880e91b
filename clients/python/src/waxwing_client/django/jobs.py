"""Jobs in Django: they are enqueued in its transaction, and run like its views.

A job that fails changes neither the answers nor the writes of the other jobs in its request.
"""

from __future__ import annotations

import logging
import math
import os
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from typing import Any, overload

from asgiref.sync import SyncToAsync
from django.conf import settings
from django.core.handlers.asgi import ASGIRequest
from django.core.signals import got_request_exception
from django.db import connections, transaction
from django.http import HttpRequest
from django.utils.module_loading import autodiscover_modules

from ..handlers import Answer, Call
from ..jobs import current_job as current_job
from ..jobs import define
from ..jobs import done as done
from ..jobs import failed as failed
from ..jobs import later as later
from ..jobs.attempt import Attempt, Control, log, run
from ..jobs.loop import shared_loop
from ..jobs.outcome import Outcome as Outcome
from ..jobs.outcome import answer_of, error_answer
from ._locale import in_locale_of
from .client import client
from .job_class import TASK as TASK
from .job_class import Job as Job
from .job_class import finish as finish


@overload
def job(function: Callable[..., Any], /, *, queue: str = ..., kind: str | None = ...) -> Job: ...
@overload
def job(*, queue: str = ..., kind: str | None = ...) -> Callable[[Callable[..., Any]], Job]: ...
def job(
    function: Callable[..., Any] | None = None,
    /,
    *,
    queue: str = "default",
    kind: str | None = None,
) -> Any:
    """Decorate a function in the module `jobs` of an application, as `waxwing_client.jobs.job`.

    `manage.py waxwing_worker` runs it for a pull queue, and the view of `handler` for other queues.
    With `ATOMIC_REQUESTS`, it is one transaction unless it has `@transaction.non_atomic_requests`.
    """
    return Job._decorate(function, queue, kind)


def answer(call: Call, request: HttpRequest) -> Answer:
    """Run a job that a node has pushed. The jobs of a request share its timeout."""
    start = vars(request).setdefault("_waxwing_start", time.monotonic())
    control = Control(client, start + (call.timeout or math.inf))
    return run(Attempt(**vars(call), _control=control), partial(answer_attempt, request=request))


def answer_attempt(call: Attempt, request: HttpRequest | None) -> dict[str, Any]:
    """Run the function of a job, in a view or in a worker."""
    try:
        with ExitStack() as stack:
            call = stack.enter_context(in_locale_of(call))
            if not isinstance(request, ASGIRequest):  # An ASGI server has the process's loop.
                stack.enter_context(_using_shared_loop())
            discover()
            found = define.registry.get((call.queue, call.kind))
            if not found and call.kind.startswith(TASK):
                # Before Django 6, this module needs the optional package django-tasks.
                from .tasks import run_task

                return answer_of(run_task(call), call.kind)
            exempt = getattr(found and found.function, "_non_atomic_requests", ())
            for alias, database in connections.settings.items():
                if database["ATOMIC_REQUESTS"] and alias not in exempt:
                    stack.enter_context(transaction.atomic(alias))
            result = define.call_function(call, "in jobs.py of an installed application")
            return answer_of(finish(result), call.kind)
    except Exception as error:
        got_request_exception.send(sender=None, request=request)
        logging.getLogger("django.request").exception("%s (%s) failed", call.id, call.kind)
        if not (settings.DEBUG or settings.LOGGING or logging.root.handlers):
            log.exception("%s (%s) failed", call.id, call.kind)  # Django only mails its ADMINS.
        return error_answer(error)


@contextmanager
def _using_shared_loop() -> Iterator[None]:
    """Make `async_to_sync` use the process's loop instead of a new one, as it does under ASGI.

    The queries of a coroutine still run in this thread, and so in its transaction.
    """
    values = vars(SyncToAsync.threadlocal)
    before = dict(values)
    values.update(main_event_loop=shared_loop(), main_event_loop_pid=os.getpid())
    try:
        yield
    finally:
        values.clear()
        values.update(before)


@cache
def discover() -> None:
    """Import the module `jobs` of each application."""
    autodiscover_modules("jobs")
