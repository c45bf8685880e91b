"""Worker processes, with a node and PostgreSQL."""

from __future__ import annotations

import asyncio
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
from conftest import REPOSITORY, app_node, wait_for, waxwing
from sqlalchemy import NullPool, create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session
from test_jobs import MANAGE, SETTINGS
from test_recipes import blocks, run

from waxwing_client.errors import WaxwingError
from waxwing_client.http import Http
from waxwing_client.jobs import add_to_batch, enqueue_batch

APP = """
[[app]]
name = "shop"
namespaces = ["default", "team-*"]
[[app.queue]]
name = "default"
pull = true
"""
JOBS = """
import asyncio, sys, threading
from waxwing_client.handlers import publish
from waxwing_client.jobs import current_job, done, job

@job()
def wait():
    current_job().progress("started")
    current_job().sleep(600)

@job()
async def wait_async():
    current_job().progress("started")
    await asyncio.sleep(600)

job(kind="stuck")(lambda: threading.Event().wait())
job(kind="exit")(lambda: sys.exit(3))
job(kind="large")(lambda: done(publish("a", "x" * 5_000_000, topic="a")))
job(kind="quick")(lambda: None)
"""
TASKS = """
from django.db import connection
from django_tasks import task

@task
def create(name):
    connection.cursor().execute(f"CREATE TABLE {name} ()")
"""
WORKER = "-m", "waxwing_client.worker"


@dataclass
class Project:
    folder: Path
    postgres: Any
    http: Http

    @contextmanager
    def start(self, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
        (self.folder / "log").write_text("")
        with run(*arguments, cwd=self.folder) as process:
            try:
                yield process
            finally:
                process.kill()
                print(self.log())

    def log(self) -> str:
        return (self.folder / "log").read_text()

    def wait(self, id: int, member: str, part: str, namespace: str = "default") -> None:
        wait_for(lambda: part in str(self.http.read_job(id, namespace=namespace)[member]), part)


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Project]:
    folder = tmp_path_factory.mktemp("worker")
    app, file = APP + blocks("recipes/python-jobs.md", "toml")[0], folder / "waxwing.app.toml"
    file.write_text(app)
    (folder / "jobs.py").write_text(JOBS)
    (folder / "photos.py").write_text(blocks("recipes/python-jobs.md", "python")[0])
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(REPOSITORY / "scripts/checks")
        patch.syspath_prepend(folder)
        with import_module("postgres").temporary_postgres(fsync="off") as postgres:
            waxwing("database", "migrate", "--database", postgres.url, "--app-file", file)
            with app_node(folder, app, f"--database-url={postgres.url}") as node:
                (folder / ".env").write_text(node.variable)
                yield Project(folder, postgres, Http(app=node.variable, timeout=60))


@pytest.fixture
def project(shared: Project) -> Project:
    shared.postgres.sql("DELETE FROM waxwing.jobs")
    return shared


def test_recipe_commits_jobs_with_sqlalchemy(project: Project) -> None:
    photos = import_module("photos")
    url = f"postgresql+psycopg://postgres@127.0.0.1:{project.postgres.port}/postgres"

    async def enqueue() -> Any:
        async with AsyncSession(create_async_engine(url, poolclass=NullPool)) as it, it.begin():
            with pytest.raises(WaxwingError, match="aenqueue"):
                photos.add_photo(it, 1)
            return await photos.resize.options(using=it).aenqueue(photo=":a 100%s")

    with Session(create_engine(url, poolclass=NullPool)) as session:
        photos.add_photo(session, 1)
        photos.add_album(session, "Oslo", [1])
        session.execute(text("CREATE TABLE orders (id int PRIMARY KEY, team int, status text)"))
        session.execute(text(blocks("recipes/python-jobs.md", "sql")[0]))
        with pytest.raises(WaxwingError, match="send its id"):
            photos.add_photo(session, "x" * 300_000)
        session.rollback()
        assert project.postgres.sql("SELECT count(*) FROM waxwing.jobs") == "0"
        batch = photos.add_album(session, "Rome", [1, 2])
        session.commit()
    photos.add_album(project.http, "Bern", [3])
    single = asyncio.run(enqueue())
    with project.start(*WORKER, "photos"):
        wait_for(lambda: "Rome: 2 of 2" in project.log(), "the batch of SQL ends")
        wait_for(lambda: "Bern: 1 of 1" in project.log(), "the batch of HTTP ends")
        project.wait(single, "status", "done")
    assert project.http.read_job(single)["progress"] == 100
    assert project.http.read_batch(batch)["status"] == "ended"


def test_cancellation_frees_room_and_sigterm_hands_back(project: Project) -> None:
    first, second = (project.http.enqueue("default", it) for it in ("wait_async", "wait"))
    with project.start(*WORKER, "jobs", "--concurrency=1", "--grace=0") as worker:
        project.wait(first, "progress", "started")
        assert project.http.read_job(second)["status"] == "ready"
        waxwing("job", "cancel", str(first), "--database", project.postgres.url)
        project.wait(second, "progress", "started")
        worker.terminate()
        assert worker.wait(15) == 0
    assert project.postgres.sql("SELECT status, attempt FROM waxwing.jobs") == "ready|0"


@pytest.mark.parametrize(("failures", "is_alone"), [(1, False), (9, True)])
def test_suspect_runs_alone_longer_after_more_failures(
    project: Project, failures: int, is_alone: bool
) -> None:
    code = "import jobs, waxwing_client.worker as w; w._ALONE_SECONDS = 0.1; w.Worker().run()"
    suspect, other = (project.http.enqueue("default", it) for it in ("wait", "quick"))
    sql = project.postgres.sql
    sql(f"INSERT INTO waxwing.suspects VALUES ({suspect}, true)")
    sql(f"UPDATE waxwing.jobs SET attempt = {failures} WHERE id = {suspect}")
    with project.start("-c", code):
        project.wait(suspect, "progress", "started")
        if is_alone:
            first = sql(due := f"SELECT due FROM waxwing.jobs WHERE id = {suspect}")
            wait_for(lambda: sql(due) != first, "the worker extends the ticket")
            assert project.http.read_job(other)["status"] == "ready"
            sql(f"DELETE FROM waxwing.jobs WHERE id = {suspect}")
        project.wait(other, "status", "done")


def test_suspects_wait_once_for_a_long_job(project: Project) -> None:
    code = "import jobs, waxwing_client.worker as w; w._ALONE_SECONDS = 1; w.Worker().run()"
    sql = project.postgres.sql
    with project.start("-c", code):
        project.wait(project.http.enqueue("default", "wait"), "progress", "started")
        ids = "SELECT waxwing.enqueue('default', 'quick', '{}'), true FROM generate_series(1, 8)"
        sql(f"INSERT INTO waxwing.suspects {ids}")
        done = "FROM waxwing.jobs WHERE status = 'done'"
        wait_for(lambda: sql(f"SELECT count(*) {done}") == "8", "the suspects end")
        assert float(sql(f"SELECT extract(epoch FROM max(due) - min(due)) {done}")) < 6


def test_batch_grows_by_sql_and_http(project: Project) -> None:
    jobs = [import_module("photos").resize.prepare(photo=1)]
    url = f"postgresql+psycopg://postgres@127.0.0.1:{project.postgres.port}/postgres"
    batch = enqueue_batch(jobs, using=project.http)
    assert batch
    add_to_batch(batch, jobs, using=project.http)
    with create_engine(url, poolclass=NullPool).begin() as connection:
        add_to_batch(batch, jobs, using=connection)
    assert project.http.read_batch(batch)["total"] == 3


def test_bad_jobs_fail_alone(project: Project) -> None:
    errors = {"wait": "timed out", "exit": "SystemExit", "large": "bytes", "other": "@job"}
    ids = {kind: project.http.enqueue("default", kind) for kind in [*errors, "stuck"]}
    good = project.http.enqueue("default", "quick", namespace="team-1")
    with project.start(*WORKER, "jobs", "--timeout=1", "--grace=0") as worker:
        assert worker.wait(30) == 1
    for kind, error in (errors | {"stuck": "ignores its timeout"}).items():
        assert error in project.http.read_job(ids[kind])["error"]
    project.wait(good, "status", "done", "team-1")


@pytest.mark.parametrize(
    ("flag", "advice"),
    [
        ("--queue=pushed", "pull"),
        ("--queue=typo", "check the name"),
        ("--namespace=x", "namespace"),
    ],
)
def test_wrong_flag_ends_the_worker(project: Project, flag: str, advice: str) -> None:
    (project.folder / "pushed.py").write_text(f"{JOBS}\njob(queue='pushed')(lambda: None)")
    with project.start(*WORKER, "pushed", flag) as worker:
        assert worker.wait(30) == 1
    assert advice in project.log().partition("error: ")[2]


def test_django_command_runs_a_task(project: Project) -> None:
    settings = SETTINGS % project.postgres.port + blocks("recipes/django.md", "python")[6]
    settings += 'INSTALLED_APPS += ["waxwing_client.django"]'
    (project.folder / "chat").mkdir()
    for name, it in {"settings.py": settings, "manage.py": MANAGE, "chat/tasks.py": TASKS}.items():
        (project.folder / name).write_text(it)
    code = "from chat.tasks import create; create.enqueue('made')"
    with project.start("manage.py", "waxwing_worker") as worker:
        assert run("manage.py", "shell", "-c", code, cwd=project.folder).wait(60) == 0
        wait_for(lambda: project.postgres.sql("SELECT to_regclass('made')"), "the task runs")
        worker.terminate()
        assert worker.wait(15) == 0  # earlier than the end of its waiting take
    assert project.postgres.sql("SELECT status FROM waxwing.jobs") == "done"
