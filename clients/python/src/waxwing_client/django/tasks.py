"""A backend for `django.tasks`, and for its backport `django_tasks`.

A task is a job whose kind is `task:` and the path of its function. A job can call only a `@task`.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from functools import cache
from importlib import import_module
from pathlib import Path
from traceback import format_exc
from types import ModuleType
from typing import TYPE_CHECKING, Any
from uuid import uuid4

import django
from django.apps import apps
from django.conf import settings
from django.db import connections
from django.utils import timezone
from django.utils.dateparse import parse_datetime
from django.utils.module_loading import autodiscover_modules

from .._jobs import job_row
from .._tenant import tenant_of
from ..errors import WaxwingError
from ..jobs import Attempt
from ..jobs.outcome import Outcome
from .client import client
from .job_class import TASK, Job, finish
from .publish import log

if TYPE_CHECKING or django.VERSION < (6,) or "django_tasks" in settings.INSTALLED_APPS:
    from django_tasks import base, exceptions, signals, task_backends
    from django_tasks.backends.base import BaseTaskBackend
else:
    from django.tasks import base, exceptions, signals, task_backends
    from django.tasks.backends.base import BaseTaskBackend

#: Django's names for the status of a job. Each other status is READY.
_STATUSES = {"running": "RUNNING", "done": "SUCCESSFUL", "failed": "FAILED"}
_DEFINES_TASK = re.compile(rb"^(@|\w+ = )([\w.]+[._])?task\b", re.MULTILINE)
_IMPORTS_TASKS = re.compile(rb"django(\.|_| import )tasks")
_DECORATED = re.compile(rb"^[@)].*\n(?:async )?def (\w+)", re.MULTILINE)

_queues: set[str] = set()


class WaxwingBackend(BaseTaskBackend):
    """The `BACKEND` in the setting `TASKS`. A task commits with the current transaction.

    A task that raises an exception runs again, like each job. `get_result` reads its record.
    """

    supports_defer = supports_async_task = supports_priority = supports_get_result = True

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

    def get_result(self, result_id: str) -> Any:
        row: dict[str, Any] = {"kind": ""}
        try:
            if re.fullmatch("(job_)?[0-9]{1,18}", str(result_id)):
                row = client().read_job(result_id, namespace=tenant_of(None))
        except WaxwingError as error:
            if error.code != "not_found":
                raise
        if not row["kind"].startswith(TASK):
            raise exceptions.TaskResultDoesNotExist(
                f"no task has the id {result_id!r:.50}; read it after the commit and before its"
                " record expires; without PostgreSQL, enqueue it outside a transaction"
            )
        task = _find_task(row["kind"]).using(
            backend=self.alias, queue_name=row["queue"], priority=-row.get("priority", 0)
        )
        return _read_result(task, row)


def task_queues() -> set[str]:
    """Return the queues of the setting `TASKS`, and of the project's tasks."""
    _import_tasks()
    _warn_of_atomic_requests()
    own = (it for it in task_backends.all() if isinstance(it, WaxwingBackend))
    return _queues.union(*(it.queues for it in own))


def task_kinds() -> set[str]:
    """Return the kinds of the project's tasks. `using` can move any of them to this backend."""
    _import_tasks()
    # `isinstance` would evaluate lazy objects.
    modules = [it for it in list(sys.modules.values()) if type(it) is ModuleType]
    values = (it for module in modules for it in list(vars(module).values()))
    kinds = {TASK + it.module_path for it in values if issubclass(type(it), base.Task)}
    # In the other modules, any decorator may be `task` under another name.
    others = (it for it in _sources() if it[0] not in sys.modules)
    return kinds | {
        f"{TASK}{module}.{name.decode()}"
        for module, source in others
        for name in _DECORATED.findall(source)
    }


def has_task(kind: str) -> bool:
    """Import the task of a job. If that fails, a worker with newer code may succeed."""
    try:
        return bool(_find_task(kind))
    except Exception as error:
        log.warning("%s can't be imported: %r", kind, error)
        return False


@cache
def _warn_of_atomic_requests() -> None:
    if any(it["ATOMIC_REQUESTS"] for it in connections.settings.values()):
        log.warning(
            "ATOMIC_REQUESTS does not apply to a @task, so a task that fails keeps its writes;"
            " put @transaction.atomic below @task if it needs a transaction"
        )


@cache
def _import_tasks() -> None:
    """Import the tasks, which name their queues, and may be outside the installed apps."""
    autodiscover_modules("tasks")
    urls = getattr(settings, "ROOT_URLCONF", None)
    names = [urls] if isinstance(urls, str) else []
    for module, source in _sources():
        if _IMPORTS_TASKS.search(source) and _DEFINES_TASK.search(source):
            names.append(module)
    for name in names:
        try:
            import_module(name)
        except Exception:
            log.exception("%s can't be imported, so this process runs none of its tasks", name)


def _sources() -> Iterator[tuple[str, bytes]]:
    """Yield the name and the code of each module of the project and its apps."""
    project = (settings.SETTINGS_MODULE or "").partition(".")[0]
    for package in sorted({project, *(it.name for it in apps.get_app_configs())}):
        if not package.startswith("django."):
            for folder in getattr(sys.modules.get(package), "__path__", ()):
                yield from _sources_in(Path(folder), package)


def _sources_in(folder: Path, package: str) -> Iterator[tuple[str, bytes]]:
    for path in folder.glob("*"):
        if not path.stem.isidentifier() or re.match("tests?$|test_|node_modules$", path.stem):
            continue
        if path.suffix == ".py":
            with suppress(OSError):
                yield f"{package}.{path.stem}".removesuffix(".__init__"), path.read_bytes()
        elif not path.suffix and path.stem not in ("locale", "media", "static", "templates"):
            yield from _sources_in(path, f"{package}.{path.stem}")


def _find_task(kind: str) -> Any:
    module, _, name = kind.removeprefix(TASK).rpartition(".")
    if module not in sys.modules:
        _import_tasks()
    is_known = module in sys.modules or apps.get_containing_app_config(module)
    task = getattr(import_module(module), name, None) if is_known else None
    if not isinstance(task, base.Task):
        hint = "write @task above it, and import its module in tasks.py of an installed app"
        raise LookupError(f"{module}.{name} is no task; {hint}")
    return task


def run_task(attempt: Attempt) -> Any:
    """Call the task of a job, with Django's signals. Return its value."""
    _warn_of_atomic_requests()
    task = _find_task(attempt.kind)
    status, now = base.TaskResultStatus, timezone.now()
    result = _result(task, attempt.payload["args"], attempt.payload["kwargs"])
    result = replace(result, id=attempt.id, status=status.RUNNING)
    result = replace(result, started_at=now, last_attempted_at=now)
    result.worker_ids.extend([str(os.getpid())] * attempt.attempt)  # Django counts these.
    signals.task_started.send(WaxwingBackend, task_result=result)
    context = [base.TaskContext(task_result=result)] if task.takes_context else []
    value, end = None, "failed"
    try:
        value = finish(task.func(*context, *result.args, **result.kwargs))
        end = value.answer["status"] if isinstance(value, Outcome) else "done"
        return value
    except BaseException as error:
        path = f"{type(error).__module__}.{type(error).__qualname__}"
        result.errors.append(base.TaskError(exception_class_path=path, traceback=format_exc()))
        raise
    finally:
        result = replace(result, finished_at=timezone.now())
        result = _with_status(result, end, None if isinstance(value, Outcome) else value)
        signals.task_finished.send(WaxwingBackend, task_result=result)


def _with_status(result: Any, status: str, value: object) -> Any:
    result = replace(result, status=base.TaskResultStatus(_STATUSES.get(status, "READY")))
    object.__setattr__(result, "_return_value", value)  # Django's own backends do the same.
    return result


def _read_result(task: Any, row: dict[str, Any]) -> Any:
    errors, started = row.get("errors", []), _read_time(row.get("started_at"))
    workers = {it["attempt"]: it.get("worker") for it in [*errors, row]}
    result = replace(
        _result(task, row["payload"]["args"], row["payload"]["kwargs"]),
        id=f"job_{row['id']}",
        enqueued_at=_read_time(row.get("created")),
        started_at=started,
        last_attempted_at=started,
        finished_at=_read_time(row.get("ended")),
        errors=[_read_error(it["error"] or "", it.get("traceback") or "") for it in errors],
        worker_ids=[workers.get(it + 1) or "" for it in range(row["attempt"])],
    )
    return _with_status(result, row["status"], row.get("result"))


def _read_time(text: str | None) -> datetime | None:
    time = parse_datetime(text) if text else None
    return timezone.make_naive(time) if time and not settings.USE_TZ else time


def _read_error(error: str, traceback: str) -> Any:
    """An error begins with the name of its class, and only the traceback has the module."""
    name = error.partition(":")[0]
    path = "waxwing_client.errors.WaxwingError"  # A crash has no exception.
    if found := re.findall(rf"(?m)^(?:  \| )?([\w.<>]+\.)?{re.escape(name)}(?::|$)", traceback):
        path = (found[-1] or "builtins.") + name
    return base.TaskError(exception_class_path=path, traceback=traceback or error)


def _result(task: Any, args: Any, kwargs: Any) -> Any:
    values = dict.fromkeys(("enqueued_at", "started_at", "finished_at", "last_attempted_at"))
    values |= {"id": "", "status": base.TaskResultStatus.READY, "errors": [], "worker_ids": []}
    members: Any = values | {"args": args, "kwargs": kwargs}
    return base.TaskResult(task=task, backend=task.backend, **members)
