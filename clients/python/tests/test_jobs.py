"""Jobs in Django: without nodes, and the recipe with a node and PostgreSQL."""

from __future__ import annotations

import asyncio
import json
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from importlib import import_module
from pathlib import Path
from threading import Barrier
from typing import Any
from unittest.mock import ANY, Mock
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import urlopen

import pytest
from conftest import REPOSITORY, app_node, free_port, wait_for, waxwing
from django.core.exceptions import ImproperlyConfigured
from django.db import connection, transaction
from django.test import Client
from django_project.settings import HANDLER_SECRET
from django_tasks import task
from test_handlers import JOIN, sign
from test_http_failures import node_error, response, server
from test_recipes import blocks, django, run

from waxwing_client import _transport
from waxwing_client.django import (
    Live,
    add_to_batch,
    batch_topic,
    current_job,
    enqueue_batch,
    event,
    job,
    job_topic,
    publish_in_transaction,
    use,
)
from waxwing_client.django.testing import LivePage
from waxwing_client.errors import WaxwingError
from waxwing_client.http import Http
from waxwing_client.jobs import define
from waxwing_client.testing import Fake


@job(queue="tests")
def remind(user: int, key: str = "") -> int:
    return user


@pytest.fixture
def fake() -> Iterator[Fake]:
    with use(fake := Fake()):
        yield fake


def call(kind: str, payload: object, **others: object) -> dict[str, object]:
    """Return the call of a job."""
    row = {"id": "job_1", "type": "job", "time": 1, "namespace": "default", "queue": "mail"}
    row["uid"] = "u1"
    return {**row, "kind": kind, "group": "", "attempt": 1, "payload": payload, **others}


def send(calls: object, path: str = "/routes") -> Any:
    """Return the answer of a view."""
    body = json.dumps(calls).encode()
    client = Client(raise_request_exception=False)
    response = client.post(path, body, "application/json", headers=sign(body, HANDLER_SECRET))
    assert response.status_code == 200
    return json.loads(response.content)


EFFECTS = [
    {"type": "publish", "event": "sent", "payload": 1, "topic": "a"},
    {"type": "job", "queue": "mail", "kind": "end", "payload": {"how": "none"}, "after": 5},
]
ANSWERS = {
    "none": {"status": "done"},
    "raise": {"status": "error", "error": "ValueError: no\ufffdserver", "traceback": ANY},
    "other": {"status": "done", "result": {"status": "failed"}},
    "failed": {"status": "failed", "error": "no address", "effects": []},
    "later": {"status": "later", "after": 60},
    "effects": {"status": "done", "effects": EFFECTS},
}


@pytest.mark.parametrize("path", ["/routes", "/waxwing", "/waxwing-async"])
def test_each_job_gets_its_own_answer(path: str, caplog: pytest.LogCaptureFixture) -> None:
    calls = [call("end", {"how": how}) for how in ANSWERS]
    assert [send(it, path) for it in calls] == list(ANSWERS.values())
    assert send([*calls, JOIN], path) == [*ANSWERS.values(), {"response": {"user": "ann"}}]
    assert "job_1 (end) failed" in caplog.text


@pytest.mark.parametrize(
    ("row", "advice"),
    [
        (call("unknown", {}), 'write @job(queue="mail")'),
        (call("end", {"how": "none"}, queue="other"), 'write @job(queue="other")'),
        (call("end", [1]), "arguments by name"),
        (call("end", {"why": 1}), "'why'"),
        (call("end", {"how": "no JSON"}), "convert it"),
    ],
)
def test_wrong_call_is_a_failed_attempt(row: object, advice: str) -> None:
    wrong, right = send([row, call("end", {"how": "none"})])
    assert (wrong["status"], right["status"]) == ("error", "done")
    assert advice in wrong["error"]


def test_job_enqueues_in_its_own_namespace(fake: Fake) -> None:
    assert send(call("next", {}, namespace="acme", group="g")) == {"status": "done"}
    row = {"queue": "mail", "kind": "end", "payload": {"how": "job_1"}}
    assert fake.jobs == [{**row, "namespace": "acme", "group": "g"}]


def test_atomic_request_rolls_back_only_failed_jobs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    with connection.cursor() as cursor:
        cursor.execute("CREATE TABLE numbers (number int)")
        answers = send([call("write", {"number": it}) for it in (1, -2, 3)])
        assert [it["status"] for it in answers] == ["done", "error", "done"]
        cursor.execute("SELECT number FROM numbers")
        assert cursor.fetchall() == [(1,), (3,)]


def test_non_atomic_job_has_no_transaction(monkeypatch: pytest.MonkeyPatch) -> None:
    @job(queue="mail")
    @transaction.non_atomic_requests
    def stream() -> None:
        assert not connection.in_atomic_block

    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    assert send(call("stream", {})) == {"status": "done"}


def test_each_job_of_a_list_commits_by_itself(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    with connection.cursor() as cursor:
        cursor.execute("CREATE TABLE known (number int PRIMARY KEY)")
        cursor.execute("INSERT INTO known VALUES (1), (3)")
        cursor.execute("DROP TABLE IF EXISTS numbers")
        column = "number int REFERENCES known DEFERRABLE INITIALLY DEFERRED"
        cursor.execute(f"CREATE TABLE numbers ({column})")
        answers = send([call("write", {"number": it}) for it in (1, 2, 3)])
        assert [it["status"] for it in answers] == ["done", "error", "done"]
        cursor.execute("DROP TABLE numbers")


def test_other_database_sends_after_the_commit(fake: Fake) -> None:
    for user in (1, 2):
        with transaction.atomic():
            assert remind.enqueue(user=user) == user
            publish_in_transaction("a", f"user {user}")
            assert (fake.jobs, fake.messages) == ([], [])
            transaction.set_rollback(user == 1)
    assert [it["payload"] for it in fake.jobs] == [{"user": 2}]
    assert [it.json() for it in fake.messages] == ["user 2"]


def test_options_and_arguments_are_separate(fake: Fake) -> None:
    noon = datetime(2030, 1, 1, 13, tzinfo=timezone(timedelta(hours=1)))
    delayed = remind.options(key=7, run_at=noon).options(priority=0, namespace="acme")
    assert delayed.enqueue(user=1, key="argument", group=3) == 1
    remind.enqueue(user=2)
    row = {"queue": "tests", "kind": "remind"}
    options = {"group": "3", "key": "7", "run_at": "2030-01-01T12:00:00+00:00", "priority": 0}
    assert fake.jobs == [
        {**row, "namespace": "acme", "payload": {"user": 1, "key": "argument"}, **options},
        {**row, "namespace": "default", "payload": {"user": 2}},
    ]
    assert remind(user=3) == 3


@pytest.mark.parametrize(
    ("options", "arguments", "advice"),
    [
        ({}, {"user": 1, "after": 5}, r"\.options"),
        ({}, {"user": object()}, "convert it"),
        ({"after": "5m"}, {"user": 1}, "pass seconds"),
        ({"after": float("nan")}, {"user": 1}, "pass seconds"),
        ({"run_at": "noon"}, {"user": 1}, "pass a datetime"),
        ({"priority": 1 << 40}, {"user": 1}, "pass an integer"),
        ({"key": "a", "once": "b"}, {"user": 1}, "pass key to replace"),
    ],
)
def test_mistake_raises_before_the_commit(options: Any, arguments: Any, advice: str) -> None:
    with transaction.atomic(), pytest.raises((TypeError, ValueError), match=advice):
        remind.options(**options).enqueue(**arguments)


@pytest.mark.parametrize("decorate", [job, define.job])
def test_bare_decorator_has_the_defaults(decorate: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    def greet(user: int) -> int:
        return user

    monkeypatch.setattr(define, "registry", {})
    bare = decorate(greet)
    assert (type(bare), bare(user=1)) == (type(decorate()(greet)), 1)
    assert list(define.registry) == [("default", "greet")]
    with pytest.raises(TypeError, match='queue="mail"'):
        decorate("mail")


def test_ambiguous_function_is_refused() -> None:
    with pytest.raises(ImproperlyConfigured, match="group_id"):
        job()(lambda group: None)
    with pytest.raises(ImproperlyConfigured, match="another kind"):
        job(queue="tests", kind="remind")(lambda: None)


def test_unanswered_request_is_not_repeated() -> None:
    with server(b"") as (address, requests), pytest.raises(WaxwingError, match="pass once="):
        Http(address).enqueue("mail", "welcome")
    assert len(requests) == 1


def test_repeated_request_cannot_double_a_job(monkeypatch: pytest.MonkeyPatch) -> None:
    answers = node_error(503, "database_down"), response(200, '{"id":7}')
    with server(*answers) as (address, requests), pytest.raises(WaxwingError, match="database"):
        Http(address).enqueue("mail", "welcome", key="a")
    assert len(requests) == 1

    send = Mock(wraps=_transport._send)
    monkeypatch.setattr(_transport, "_send", send)
    with server(*answers) as (address, _):
        assert [Http(address).enqueue("mail", "welcome") for _ in range(2)] == [7, 7]
    first, repeat, other = (json.loads(it.args[3])["once"] for it in send.call_args_list)
    assert first == repeat != other


@job(queue="tests")
def slow(seconds: float) -> int:
    current_job().progress(50)
    current_job().sleep(seconds)
    return current_job().attempt


@job(queue="tests")
async def slow_async(seconds: float) -> int:
    await asyncio.sleep(seconds)
    return current_job().attempt


def test_direct_call_is_a_first_attempt() -> None:
    assert (slow(0), asyncio.run(slow_async(0))) == (1, 1)
    with pytest.raises(WaxwingError, match="no job is running"):
        current_job()


@pytest.mark.parametrize("kind", ["slow", "slow_async"])
def test_pushed_job_stops_at_timeout_or_cancellation(
    kind: str, fake: Fake, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("waxwing_client.jobs.attempt._SEARCH_SECONDS", 0)
    row = call(kind, {"seconds": 20}, queue="tests")
    send(row | {"timeout": 30})
    assert "was cancelled" in caplog.text
    fake.enqueue("tests", kind)
    assert "timed out" in send(row | {"timeout": 0.3})["error"]


def test_stuck_job_gets_no_copies() -> None:
    barrier = Barrier(2, timeout=20)
    job(queue="tests", kind="stuck")(lambda: [barrier.wait(), barrier.wait()])
    row = call("stuck", {}, queue="tests", concurrency=1)
    with ThreadPoolExecutor() as pool:
        first = pool.submit(send, row)
        barrier.wait()
        assert send(row)["status"] == "later"
        assert "still runs" in send(row | {"attempt": 9})["error"]
        assert send(row | {"id": "job_2"})["status"] == "later"
        barrier.wait()
    assert first.result()["status"] == "done"


def test_batch_is_checked_and_sent_after_commit(fake: Fake) -> None:
    with transaction.atomic():
        with pytest.raises(TypeError, match="the parameter batch"):
            enqueue_batch([], then=remind.prepare(user=1))
        enqueue_batch([remind.prepare(user=it) for it in (1, 2)], namespace="acme")
        assert not fake.jobs
    assert fake.read_batch(1, namespace="acme")["total"] == 2


def test_page_follows_its_batch(fake: Fake) -> None:
    class Reminders(Live):
        batch: int = 0

        @event
        def start(self) -> None:
            self.batch = enqueue_batch([remind.prepare(user=1)]) or 0
            add_to_batch(self.batch, [remind.prepare(user=2)])

        def get_topics(self) -> list[str]:
            return [batch_topic(self.batch)] if self.batch else []

        def render(self) -> str:
            return "{done} of {total}".format(**fake.read_batch(self.batch)) if self.batch else ""

    with transaction.atomic():
        page = LivePage(Reminders)
        assert page.send("start") == "0 of 2"
        assert (page.answer["topics"], len(fake.jobs)) == (["waxwing:batch:1"], 2)
        fake.batches[0]["done"] = 1
        assert page.render() == "1 of 2"
        transaction.set_rollback(True)


def test_missing_id_names_its_cause() -> None:
    with use(http := Http("http://127.0.0.1:1")), transaction.atomic():
        id: Any = remind.enqueue(user=1)
        transaction.set_rollback(True)
    for function in (batch_topic, job_topic, http.read_batch, http.read_job):
        with pytest.raises(WaxwingError, match="without PostgreSQL"):
            function(id)


@task(priority=5, takes_context=True)
def divide(context: Any, number: int, *, by: int) -> float:
    return number / (by * int(context.attempt - 1))


def test_task_runs_as_a_job(fake: Fake) -> None:
    noon = datetime(2030, 1, 1, 12, tzinfo=timezone.utc)
    assert divide.using(run_after=noon).enqueue(6, by=3).id == "job_1"
    [row] = fake.jobs
    assert (row["queue"], row["priority"], row["run_at"]) == ("default", -5, noon.isoformat())
    assert "ZeroDivisionError" in send(call(row["kind"], row["payload"]))["error"]
    assert send(call(row["kind"], row["payload"], attempt=2)) == {"status": "done", "result": 2}
    for kind in ("task:os.getpid", "task:this.s"):
        assert "is no task" in send(call(kind, {"args": [], "kwargs": {}}))["error"]
    assert "this" not in sys.modules


SETTINGS = """
SECRET_KEY, ROOT_URLCONF, ALLOWED_HOSTS = "for tests only", "urls", ["127.0.0.1"]
INSTALLED_APPS = ["django.contrib.auth", "django.contrib.contenttypes", "chat"]
EMAIL_BACKEND, EMAIL_FILE_PATH = "django.core.mail.backends.filebased.EmailBackend", "mails"
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1"}}
DATABASES["default"] |= {"NAME": "postgres", "USER": "postgres", "PORT": %d}
"""
MANAGE = """
import os, django.core.management
os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
django.core.management.execute_from_command_line()
"""
URLS = """
from django.urls import path
from waxwing_client.django import handler
urlpatterns = [path("waxwing", handler())]
%s
@transaction.atomic
def fail(request):
    sign_up(request)
    raise ValueError

def delay(request):
    try:
        delayed = welcome.options(after=3600, priority=2, key="k", namespace="default")
        return HttpResponse(delayed.enqueue(user=request.POST["user"], group="it's 100%%s"))
    except Exception as error:
        return HttpResponse(repr(error))

urlpatterns += [path("fail", fail), path("delay", delay)]
"""
APP = """
[[app]]
name = "shop"
handler = "http://127.0.0.1:%d/waxwing"
[[app.rule]]
pattern = "room:*"
history = "100 5m"
history_events = ["*"]
"""


@pytest.fixture
def postgres(monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    monkeypatch.syspath_prepend(REPOSITORY / "scripts/checks")
    with import_module("postgres").temporary_postgres(fsync="off") as database:
        yield database


def test_recipe_runs_only_committed_jobs(postgres: Any, tmp_path: Path) -> None:
    jobs, urls = blocks("recipes/django.md", "python")[4:6]
    (tmp_path / "chat").mkdir()
    files = {"chat/__init__.py": "", "chat/jobs.py": jobs, "urls.py": URLS % urls}
    files |= {"settings.py": SETTINGS % postgres.port, "manage.py": MANAGE}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert run("manage.py", "migrate", cwd=tmp_path).wait(120) == 0, (tmp_path / "log").read_text()
    port = free_port()

    def post(path: str, **form: str) -> str:
        with urlopen(f"http://127.0.0.1:{port}/{path}", urlencode(form).encode(), 60) as answer:
            return str(answer.read().decode())

    with app_node(tmp_path, APP % port, f"--database-url={postgres.url}") as node:
        (tmp_path / ".env").write_text(node.variable)
        with django(tmp_path, port), Http(app=node.variable, timeout=60) as http:
            assert "waxwing database migrate" in post("delay", user="1")
            waxwing("database", "migrate", "--database", postgres.url)
            with pytest.raises(HTTPError, match="500"):
                post("fail", name="eve", email="eve@example.com")
            post("sign-up", name="ann", email="ann@example.com")
            wait_for(lambda: len(http.history("room:1").messages) >= 2, "ann is welcomed", 90)
            messages = {(it.event, it.json()["user"]) for it in http.history("room:1").messages}
            assert messages == {("joined", "ann"), ("welcomed", "ann")}
            assert "To: ann@example.com" in next((tmp_path / "mails").iterdir()).read_text()
            assert postgres.sql("SELECT grp, status FROM waxwing.jobs") == "acme|done"

            post("sign-up", name="bob", email="")
            unknown = http.enqueue("mail", "unknown", {"a": 1}, group=7, once="x")
            assert http.enqueue("mail", "unknown", group=7, once="x") == unknown
            errors = "SELECT error FROM waxwing.jobs WHERE error IS NOT NULL ORDER BY id"
            wait_for(lambda: "@job" in postgres.sql(errors), "the unknown job fails", 90)
            wait_for(lambda: "no address" in postgres.sql(errors), "bob's job fails", 90)

            delayed = int(post("delay", user="1"))
            assert int(post("delay", user="2")) == delayed
            columns = "status, grp, priority, payload, due > now() + '50 min'"
            row = postgres.sql(f"SELECT {columns} FROM waxwing.jobs WHERE id = {delayed}")
            assert row == """scheduled|it's 100%s|2|{"user":"2"}|t"""
            assert "and send its id" in post("delay", user="x" * 300_000)
