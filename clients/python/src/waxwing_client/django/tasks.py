"""A backend for `django.tasks`, and for its backport `django_tasks`.

A task is a job whose kind is `task:` and the path of its function. A job can call only a `@task`.
"""

from __future__ import annotations

import os
import sys
from dataclasses import replace
from importlib import import_module
from traceback import format_exc
from typing import TYPE_CHECKING, Any
from uuid import uuid4

import django
from django.apps import apps
from django.conf import settings
from django.utils import timezone
from django.utils.module_loading import autodiscover_modules

from .._jobs import job_row
from ..jobs import Attempt
from ..jobs.outcome import Outcome
from .job_class import TASK, Job, finish

if TYPE_CHECKING or django.VERSION < (6,) or "django_tasks" in settings.INSTALLED_APPS:
    from django_tasks import base, signals, task_backends
    from django_tasks.backends.base import BaseTaskBackend
else:
    from django.tasks import base, signals, task_backends
    from django.tasks.backends.base import BaseTaskBackend

_queues: set[str] = set()


class WaxwingBackend(BaseTaskBackend):
    """The `BACKEND` in the setting `TASKS`. A task commits with the current transaction.

    A task that raises an exception runs again, like each job. Return values are not stored.
    """

    supports_defer = supports_async_task = supports_priority = True

    def validate_task(self, task: Any) -> None:
        super().validate_task(task)
        if self.options:
            raise Job._mistake("WaxwingBackend has no OPTIONS; set queues in waxwing.app.toml")
        _queues.add(task.queue_name)

    def enqueue(self, task: Any, args: Any, kwargs: Any) -> Any:
        self.validate_task(task)
        result = _result(task, args, kwargs)
        payload = {"args": result.args, "kwargs": result.kwargs}
        # Django starts higher numbers first.
        priority = -int(task.priority)
        row = job_row(TASK + task.module_path, payload, run_at=task.run_after, priority=priority)
        id = Job._add(task.queue_name, row, None, None) or uuid4().hex
        result = replace(result, id=f"job_{id}", enqueued_at=timezone.now())
        signals.task_enqueued.send(type(self), task_result=result)
        return result


def task_queues() -> set[str]:
    """Return the queues of the setting `TASKS`, and of the tasks in each app's `tasks.py`."""
    autodiscover_modules("tasks")
    own = (it for it in task_backends.all() if isinstance(it, WaxwingBackend))
    return _queues.union(*(it.queues for it in own))


def run_task(attempt: Attempt) -> Outcome | None:
    """Call the task of a job, with Django's signals."""
    module, _, name = attempt.kind.removeprefix(TASK).rpartition(".")
    is_known = module in sys.modules or apps.get_containing_app_config(module)
    task = getattr(import_module(module), name, None) if is_known else None
    if not isinstance(task, base.Task):
        raise LookupError(f"{module}.{name} is no task; write @task above it, in an installed app")
    status, now = base.TaskResultStatus, timezone.now()
    result = _result(task, attempt.payload["args"], attempt.payload["kwargs"])
    result = replace(result, id=attempt.id, status=status.RUNNING)
    result = replace(result, started_at=now, last_attempted_at=now)
    result.worker_ids.extend([str(os.getpid())] * attempt.attempt)  # Django counts these.
    signals.task_started.send(WaxwingBackend, task_result=result)
    context = [base.TaskContext(task_result=result)] if task.takes_context else []
    try:
        value = finish(task.func(*context, *result.args, **result.kwargs))
        return value if isinstance(value, Outcome) else None
    except BaseException as error:
        path = f"{type(error).__module__}.{type(error).__qualname__}"
        result.errors.append(base.TaskError(exception_class_path=path, traceback=format_exc()))
        raise
    finally:
        end = status.FAILED if result.errors else status.SUCCESSFUL
        result = replace(result, status=end, finished_at=timezone.now())
        signals.task_finished.send(WaxwingBackend, task_result=result)


def _result(task: Any, args: Any, kwargs: Any) -> Any:
    values = dict.fromkeys(("enqueued_at", "started_at", "finished_at", "last_attempted_at"))
    values |= {"id": "", "status": base.TaskResultStatus.READY, "errors": [], "worker_ids": []}
    members: Any = values | {"args": args, "kwargs": kwargs}
    return base.TaskResult(task=task, backend=task.backend, **members)
