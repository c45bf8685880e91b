"""The context of a job in Django, and the records of `django.tasks`."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import django
import pytest
from asgiref.sync import sync_to_async
from conftest import app_node, waxwing
from django.db import connection
from django.utils import timezone, translation
from test_jobs import MANAGE, call, send
from test_jobs import postgres as postgres
from test_recipes import run

from waxwing_client.django import client, current_job, job, use
from waxwing_client.testing import Fake

if TYPE_CHECKING or django.VERSION < (6,):
    from django_tasks import signals, task
    from django_tasks.exceptions import TaskResultDoesNotExist
else:
    from django.tasks import signals, task
    from django.tasks.exceptions import TaskResultDoesNotExist

loops: set[asyncio.AbstractEventLoop] = set()


@job(queue="mail")
async def travel() -> list[object]:
    loops.add(asyncio.get_running_loop())
    found = [translation.get_language(), timezone.get_current_timezone_name()]
    translation.activate("de")
    timezone.activate("Asia/Tokyo")
    return [*found, await sync_to_async(lambda: connection.in_atomic_block)()]


@task()
def parse(text: str) -> Any:
    assert not connection.in_atomic_block
    return json.loads(text)


def test_jobs_share_only_their_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    answers = send([call("travel", {})] * 2)
    assert [it["result"] for it in answers] == [["en-us", "America/Chicago", True]] * 2
    assert len(loops) == 1


def test_job_reads_itself_in_its_namespace() -> None:
    job(queue="mail", kind="read")(lambda: client().read_job(current_job().id)["namespace"])
    with use(Fake()) as fake:
        fake.enqueue("mail", "read", namespace="acme")
        assert send(call("read", {}, namespace="acme"))["result"] == "acme"


def test_task_finishes_with_value_and_no_transaction(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    values = []

    def receive(task_result: Any, **_: object) -> None:
        values.append(task_result.return_value)

    signals.task_finished.connect(receive)
    send(call(f"task:{parse.module_path}", {"args": ["7"], "kwargs": {}}))
    signals.task_finished.disconnect(receive)
    assert values == [7]


@pytest.mark.parametrize("id", ["job_1", "job_2", "job_ab", ""])
def test_id_of_no_task_has_no_result(id: str) -> None:
    with use(Fake()) as fake:
        fake.enqueue("mail", "welcome")
        with pytest.raises(TaskResultDoesNotExist):
            parse.get_result(id)


APP = '[[app]]\nname = "shop"\n[[app.queue]]\nname = "default"\npull = true\nattempts = 1\n'
SETTINGS = """
SECRET_KEY, INSTALLED_APPS, WAXWING = "x", ["waxwing_client.django"], {"TIMEOUT": 60}
TASKS = {"default": {"BACKEND": "waxwing_client.django.tasks.WaxwingBackend"}}
INSTALLED_APPS += ["django_tasks"]
"""
REPORTS = """
import json, time
from django_tasks import task

@task()
def parse(text):
    return json.loads(text)

def check():
    good, bad = parse.using(priority=3).enqueue("[7]"), parse.enqueue(text="{")
    for result in (good, bad):
        while not result.is_finished:
            time.sleep(0.1)
            result.refresh()
        assert result.enqueued_at <= result.started_at <= result.finished_at, result
        assert result.attempts == 1 and all(result.worker_ids), result
    assert (good.return_value, parse.get_result(good.id).task.priority) == ([7], 3), good
    [error] = bad.errors
    assert error.exception_class is json.JSONDecodeError and "in parse" in error.traceback, bad
"""


def test_task_outside_of_apps_leaves_a_record(postgres: Any, tmp_path: Path) -> None:
    (tmp_path / "settings").mkdir()
    files = {"settings/__init__.py": SETTINGS, "settings/reports.py": REPORTS, "manage.py": MANAGE}
    (file := tmp_path / "waxwing.app.toml").write_text(APP)
    waxwing("database", "migrate", "--database", postgres.url, "--app-file", file)
    with app_node(tmp_path, APP, f"--database-url={postgres.url}") as node:
        for name, text in (files | {".env": node.variable}).items():
            (tmp_path / name).write_text(text)
        code = "from settings.reports import check; check()"
        with (
            run("manage.py", "waxwing_worker", "--processes=1", cwd=tmp_path) as worker,
            run("manage.py", "shell", "--command", code, cwd=tmp_path) as check,
        ):
            try:
                assert check.wait(120) == 0, (tmp_path / "log").read_text()
            finally:
                check.kill()
                worker.terminate()
