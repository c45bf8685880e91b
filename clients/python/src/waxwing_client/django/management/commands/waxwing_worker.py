"""The command `manage.py waxwing_worker`."""

from __future__ import annotations

import json
from argparse import ArgumentParser
from contextlib import ExitStack
from threading import current_thread, main_thread
from typing import Any

from django.conf import settings
from django.core.management.base import BaseCommand, CommandError
from django.db import close_old_connections, connections, reset_queries
from django.utils import autoreload

from ....jobs import Attempt
from ....jobs.child import Application
from ....worker import (
    Worker,
    _add_flags,
    _exec_supervisor,
    _exiting,
    _is_supervisor,
    _options,
    _work,
)
from ...client import client, client_arguments
from ...jobs import TASK, answer_attempt, discover


def _has_tasks() -> bool:
    return any("waxwing" in it["BACKEND"].lower() for it in getattr(settings, "TASKS", {}).values())


class _DjangoWorker(Worker):
    _task_kinds: frozenset[str] = frozenset()

    def _known_queues(self) -> set[str]:
        discover()
        if not _has_tasks():
            return super()._known_queues()
        from ...tasks import task_kinds, task_queues

        self._task_kinds = frozenset(task_kinds())
        return task_queues() | super()._known_queues()

    def _known_kinds(self) -> set[str]:
        return super()._known_kinds() | self._task_kinds

    def _find(self, attempt: Attempt) -> bool:
        if not (_has_tasks() and attempt.kind.startswith(TASK)):
            return False
        from ...tasks import has_task

        return has_task(attempt.kind)

    def _describe(self) -> Application:
        # The classes of the values may be those of the application.
        nodes, arguments = json.loads(json.dumps(client_arguments(), default=str))
        return Application(self._queues, self._known_kinds(), (nodes, arguments))

    def _close_thread(self) -> None:
        connections.close_all()

    def _answer(self, attempt: Attempt) -> dict[str, Any]:
        # Django does the same around a request.
        reset_queries()
        close_old_connections()
        try:
            return answer_attempt(attempt, None)
        finally:
            close_old_connections()


class Command(BaseCommand):
    help = "Runs the jobs of pull queues until SIGTERM."
    requires_system_checks = ()

    def add_arguments(self, parser: ArgumentParser) -> None:
        _add_flags(parser)
        parser.add_argument("--reload", action="store_true", help="restart when the code changes")

    def handle(self, *arguments: Any, **flags: Any) -> None:
        # The reloader sees only the imports of its process, and a child repeats the command line.
        if flags["reload"] or not getattr(self, "_called_from_command_line", False):
            if flags["processes"]:
                raise CommandError("--reload and call_command use one process; remove --processes")
            flags["processes"] = 0

        def work() -> None:
            worker = _DjangoWorker(flags["queue"], client=client(), **_options(flags))
            if current_thread() is not main_thread():  # The reloader ends the main thread.
                at_exit.callback(current_thread().join)
                at_exit.callback(worker.stop)
            _work(worker, flags)

        with _exiting(), ExitStack() as at_exit:
            if _is_supervisor(flags):
                _exec_supervisor(flags)
            elif flags["reload"]:
                autoreload.run_with_reloader(work)
            else:
                work()
