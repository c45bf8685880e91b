"""Worker processes, with a node and PostgreSQL."""

from __future__ import annotations

import asyncio
import json
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, replace
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
from conftest import REPOSITORY, app_node, wait_for, waxwing
from sqlalchemy import NullPool, create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session
from test_http_failures import server
from test_jobs import MANAGE, SETTINGS
from test_recipes import blocks, run

from waxwing_client.errors import WaxwingError
from waxwing_client.handlers import Call, Request
from waxwing_client.http import Http
from waxwing_client.jobs import Job, add_to_batch, current_job, enqueue_batch
from waxwing_client.jobs.define import registry
from waxwing_client.jobs.supervisor import RETURN_SECONDS
from waxwing_client.testing import Fake
from waxwing_client.worker import Worker

APP = """
[[app]]
name = "shop"
namespaces = ["default", "team-*"]
[[app.queue]]
name = "default"
pull = true
"""
JOBS = """
import asyncio, ctypes, json, multiprocessing, os, subprocess, sys, threading, time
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

@job()
def gated(file):
    os.write(1, f"gated in {os.getpid()}.".encode())
    while not os.path.exists(file):
        current_job().sleep(0.05)

@job()
def block():
    print(f"pids {os.getpid()} {subprocess.Popen(['sleep', '600']).pid}.")
    ctypes.PyDLL(None).sleep(600)  # holds the GIL

@job()
def fork():
    process = multiprocessing.get_context("fork").Process(target=time.sleep, args=[600])
    process.start()
    process.terminate()
    process.join()

@job()
def leak():
    data = b"x" * (200 << 20)
    threading.Event().wait()

@job()
def stubborn(file):
    os.write(1, f"stubborn {file} in {os.getpid()}.".encode())
    while not os.path.exists(file):
        time.sleep(0.05)

@job()
async def hog():
    threading.Event().wait()

@job()
def odd(name):
    values = {"deep": json.loads("[" * 200 + "]" * 200), "binary": {"\\0": "\\0\\ud800"}}
    return (values | {"object": object(), "long": "\\x01" * 2_000_000})[name]

job(kind="define")(lambda: job(kind="lazy")(lambda: None) and None)
job(kind="crash")(lambda: os._exit(7))
job(kind="uid")(lambda: [current_job().uid])
job(kind="stuck")(lambda: threading.Event().wait())
job(kind="exit")(lambda: sys.exit(3))
job(kind="large")(lambda: done(publish("a", "x" * 5_000_000, topic="a")))
job(kind="quick")(lambda: None)
"""
TASKS = """
from django.db import connection
from .tasks import background

@background
def create(name):
    connection.cursor().execute(f"CREATE TABLE {name} ()")
"""
#: An application that only one process can import at a time, and that finds the nodes itself.
SINGLE = """
import fcntl, os, signal
fcntl.flock(lock := open("lock", "w"), fcntl.LOCK_EX | fcntl.LOCK_NB)
signal.signal(signal.SIGHUP, lambda *_: os.write(1, b"hung up."))
os.environ["WAXWING_APP"] = %r
"""
IN_THREADS = """
import jobs, waxwing_client.worker
waxwing_client.jobs.supervisor.ALONE_SECONDS = %s
waxwing_client.worker.Worker().run()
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


@pytest.mark.parametrize("is_fake", [False, True])
def test_only_own_unfinished_job_is_cancelled(project: Project, is_fake: bool) -> None:
    http = (fake := Fake()) if is_fake else project.http
    id, ended = (http.enqueue("default", "wait", namespace="team-1") for _ in range(2))
    if is_fake:
        fake.jobs[1]["status"] = "done"
    else:
        done = "status = 'done', due = now() + '24 h'"  # A node deletes it when it is due.
        project.postgres.sql(f"UPDATE waxwing.jobs SET {done} WHERE id = {ended}")

    def refusal(id: int, namespace: str) -> str:
        with pytest.raises(WaxwingError) as error:
            http.cancel_job(id, namespace=namespace)
        return error.value.code

    assert (refusal(id, "team-2"), refusal(ended, "team-1")) == ("not_found", "conflict")
    assert http.cancel_job(f"job_{id}", namespace="team-1")["id"] == id
    assert refusal(id, "team-1") == "not_found"
    assert not is_fake or [it["status"] for it in fake.jobs] == ["done"]


def test_cancellation_frees_room_and_sigterm_hands_back(project: Project) -> None:
    first, second = (project.http.enqueue("default", it) for it in ("wait_async", "wait"))
    with project.start(*WORKER, "jobs", "--concurrency=1", "--grace=0") as worker:
        project.wait(first, "progress", "started")
        assert project.http.read_job(second)["status"] == "ready"
        assert project.http.cancel_job(first)["kind"] == "wait_async"
        project.wait(second, "progress", "started")
        worker.terminate()
        assert worker.wait(15) == 0
    assert project.postgres.sql("SELECT status, attempt FROM waxwing.jobs") == "ready|0"


@pytest.mark.parametrize(("crashes", "is_alone"), [(1, False), (9, True)])
def test_suspect_runs_alone_longer_after_more_crashes(
    project: Project, crashes: int, is_alone: bool
) -> None:
    code = IN_THREADS % 0.1
    suspect, other = (project.http.enqueue("default", it) for it in ("wait", "quick"))
    sql = project.postgres.sql
    table = "waxwing.suspects (job_id, runs_alone, crashes)"
    sql(f"INSERT INTO {table} VALUES ({suspect}, true, {crashes})")
    sql(f"UPDATE waxwing.jobs SET attempt = 9 WHERE id = {suspect}")
    with project.start("-c", code):
        project.wait(suspect, "progress", "started")
        if is_alone:
            first = sql(due := f"SELECT due FROM waxwing.jobs WHERE id = {suspect}")
            wait_for(lambda: sql(due) != first, "the worker extends the ticket")
            assert project.http.read_job(other)["status"] == "ready"
            sql(f"DELETE FROM waxwing.jobs WHERE id = {suspect}")
        project.wait(other, "status", "done")


def test_suspects_wait_once_for_a_long_job(project: Project) -> None:
    code = IN_THREADS % 1
    sql = project.postgres.sql
    with project.start("-c", code):
        project.wait(project.http.enqueue("default", "wait"), "progress", "started")
        ids = "SELECT waxwing.enqueue('default', 'quick', '{}'), true FROM generate_series(1, 8)"
        sql(f"INSERT INTO waxwing.suspects {ids}")
        done = "FROM waxwing.jobs WHERE status = 'done'"
        wait_for(lambda: sql(f"SELECT count(*) {done}") == "8", "the suspects end")
        assert float(sql(f"SELECT extract(epoch FROM max(due) - min(due)) {done}")) < 6


def has_ended(pid: str) -> bool:
    try:
        return ") Z " in Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return True


@pytest.mark.parametrize("command", [(*WORKER, "single", "jobs"), ("manage.py", "waxwing_worker")])
def test_only_one_process_has_the_application(
    project: Project, tmp_path: Path, command: tuple[str, ...]
) -> None:
    variable = (project.folder / ".env").read_text().partition("=")[2].strip("'\"\n")
    settings = 'import single, jobs\nSECRET_KEY, INSTALLED_APPS = "x", ["waxwing_client.django"]'
    files = {"single.py": SINGLE % variable, "settings.py": settings}
    for name, it in (files | {"jobs.py": JOBS, "manage.py": MANAGE}).items():
        (tmp_path / name).write_text(it)
    project = replace(project, folder=tmp_path)
    ids = [project.http.enqueue("default", "gated", {"file": "go"}) for _ in range(4)]
    with project.start(*command) as worker:
        wait_for(lambda: project.log().count("gated") == 4, "the jobs start")
        worker.send_signal(signal.SIGHUP)
        wait_for(lambda: "hung up" in project.log(), "the application receives the signal")
        (tmp_path / "go").touch()
        for id in ids:
            project.wait(id, "status", "done")
        project.wait(project.http.enqueue("default", "crash"), "error", "code 7")
        project.wait(project.http.enqueue("default", "quick"), "status", "done")
    assert len(set(re.findall(r"gated in (\d+)", project.log()))) == 1
    assert "BlockingIOError" not in project.log()


def test_suspects_take_turns_in_the_only_child(project: Project) -> None:
    neighbour = project.http.enqueue("default", "gated", {"file": "turns"})
    crash = project.http.enqueue("default", "crash")
    with project.start(*WORKER, "jobs"):
        wait_for(lambda: re.search("code 7.*gated", project.log(), re.S), "the neighbour restarts")
        (project.folder / "turns").touch()
        project.wait(crash, "error", "code 7")
        project.wait(neighbour, "status", "done")
    assert project.http.read_job(neighbour)["attempt"] == 1


@pytest.mark.parametrize("flags", [[], ["--processes=1"]])
def test_cancelled_job_is_killed_after_its_neighbour(project: Project, flags: list[str]) -> None:
    gate, sql = f"neighbour{len(flags)}", project.postgres.sql
    ids = [project.http.enqueue("default", "stubborn", {"file": it}) for it in ("never", gate)]
    with project.start(*WORKER, "jobs", "--grace=0", *flags):
        wait_for(lambda: project.log().count("stubborn") == 2, "the jobs start")
        sql(f"DELETE FROM waxwing.jobs WHERE id = {ids[0]}")
        # The supervisor has found the job stuck when this later one runs.
        project.wait(project.http.enqueue("default", "quick", after=6), "status", "done")
        (project.folder / gate).touch()
        project.wait(ids[1], "status", "done")
        pid = re.findall(r"never in (\d+)", project.log())[0]
        wait_for(lambda: has_ended(pid), "the child ends")
    assert project.log().count(f"stubborn {gate}") == 1


def test_late_job_may_return_in_the_grace_period(project: Project) -> None:
    id = project.http.enqueue("default", "stubborn", {"file": "late"})
    with project.start(*WORKER, "jobs", "--timeout=0.1", "--grace=600"):
        wait_for(lambda: "stubborn" in project.log(), "the job starts")
        project.wait(project.http.enqueue("default", "uid", after=3), "worker", ":")
        (project.folder / "late").touch()
        project.wait(id, "status", "done")
    assert project.log().count("stubborn late") == 1


def test_child_that_hangs_at_import_is_replaced(project: Project) -> None:
    hang = "if (file := open('imports', 'ab', 0)).write(b'.') == file.tell(): time.sleep(600)"
    (project.folder / "hanging.py").write_text(JOBS + hang)
    (project.folder / "impatient.py").write_text(
        "from waxwing_client import jobs, worker\n"
        "jobs.supervisor._START_SECONDS = 0\nworker._main()"
    )
    with project.start("impatient.py", "hanging", "--processes=2"):
        project.wait(project.http.enqueue("default", "quick"), "status", "done")
        wait_for(lambda: "killed, because it has not imported" in project.log(), "the child ends")


def test_log_names_a_job_that_blocks_the_loop(project: Project) -> None:
    id = project.http.enqueue("default", "hog")
    with project.start(*WORKER, "jobs"):
        wait_for(lambda: f"job_{id} (hog) blocks the event loop" in project.log(), "a warning")


def test_no_return_value_repeats_a_job(project: Project) -> None:
    names = "deep", "binary", "object", "long"
    ids = [project.http.enqueue("default", "odd", {"name": it}) for it in names]
    with project.start(*WORKER, "jobs"):
        for id in ids:
            project.wait(id, "status", "done")
            assert project.http.read_job(id)["attempt"] == 1


def test_kind_that_a_job_defines_is_taken(project: Project) -> None:
    ids = [project.http.enqueue("default", it) for it in ("define", "lazy")]
    with project.start(*WORKER, "jobs", "--concurrency=1"):
        project.wait(ids[1], "status", "done")


@pytest.mark.parametrize(("kind", "error"), [("crash", "code 7"), ("leak", "--memory-max")])
def test_ended_child_costs_neighbours_no_attempt(project: Project, kind: str, error: str) -> None:
    neighbour = project.http.enqueue("default", "gated", {"file": kind})
    with project.start(*WORKER, "jobs", "--processes=1", "--memory-max=100"):
        wait_for(lambda: "gated" in project.log(), "the neighbour starts")
        project.wait(project.http.enqueue("default", kind), "error", error)
        project.wait(project.http.enqueue("default", "quick"), "status", "done")
        (project.folder / kind).touch()
        project.wait(neighbour, "status", "done")
    assert project.http.read_job(neighbour)["attempt"] == 1


@pytest.mark.parametrize("end", ["cancel", "timeout", "terminate", "kill"])
def test_blocked_child_ends_with_its_programs(project: Project, end: str) -> None:
    id, sql = project.http.enqueue("default", "block"), project.postgres.sql
    timeout = f"--timeout={2 if end == 'timeout' else 600}"
    with project.start(*WORKER, "jobs", "--processes=1", "--grace=0", timeout) as worker:
        wait_for(lambda: "pids" in project.log(), "the job starts")
        pids = re.findall(r"pids (\d+) (\d+)", project.log())[0]
        if end == "cancel":
            project.wait(project.http.enqueue("default", "quick"), "status", "done")
            first = sql(due := f"SELECT due FROM waxwing.jobs WHERE id = {id}")
            wait_for(lambda: sql(due) != first, "the worker extends the ticket")
            sql("DELETE FROM waxwing.jobs")
        elif end == "timeout":
            project.wait(id, "error", "ignores its timeout")
        elif end == "terminate":
            worker.terminate()
            assert worker.wait(30) == 0
            assert sql("SELECT status, attempt FROM waxwing.jobs") == "ready|0"
        else:
            worker.kill()
        wait_for(lambda: all(map(has_ended, pids)), "both processes end")
        if end in ("cancel", "timeout"):
            project.wait(project.http.enqueue("default", "quick"), "status", "done")


def test_fork_during_import_hides_no_crash(project: Project) -> None:
    fork = "if '_WAXWING_SUPERVISOR' in os.environ and not os.fork(): time.sleep(600)"
    (project.folder / "forking.py").write_text(JOBS + fork)
    with project.start(*WORKER, "forking", "--processes=1"):
        project.wait(project.http.enqueue("default", "crash"), "error", "code 7")


def test_sigterm_to_all_processes_lets_jobs_finish(project: Project) -> None:
    id = project.http.enqueue("default", "gated", {"file": "sigterm"})
    with project.start(*WORKER, "jobs", "--processes=1") as worker:
        wait_for(lambda: "gated" in project.log(), "the job starts")
        os.kill(int(re.findall(r"gated in (\d+)", project.log())[0]), signal.SIGTERM)
        worker.terminate()
        (project.folder / "sigterm").touch()
        assert worker.wait(30) == 0
    assert project.http.read_job(id)["status"] == "done"


@pytest.mark.parametrize("processes", [0, 1])
def test_forked_process_obeys_terminate(project: Project, processes: int) -> None:
    with project.start(*WORKER, "jobs", f"--processes={processes}"):
        project.wait(project.http.enqueue("default", "fork"), "status", "done")


def test_worker_takes_and_records_known_kinds(project: Project) -> None:
    new, good, bad = (project.http.enqueue("default", it) for it in ("new", "uid", "exit"))
    moved = project.http.enqueue("photos", "quick")
    with project.start(*WORKER, "jobs", "photos", "--processes=1") as worker:
        project.wait(moved, "status", "scheduled")
        assert project.http.read_job(moved)["attempt"] == 0
        project.wait(good, "status", "done")
        project.wait(bad, "errors", "jobs.py")
    record = project.http.read_job(good)
    assert record["result"] == [record["uid"]]
    assert record["worker"].endswith(f":{worker.pid}")
    assert project.http.read_job(new)["attempt"] == 0


def test_outage_and_refused_result_stop_no_job(monkeypatch: pytest.MonkeyPatch) -> None:
    row = {"id": 1, "ticket": "t", "namespace": "default", "queue": "outage", "kind": "long"}
    rows = [row | {"uid": "u", "group": "", "attempt": 1, "payload": {}, "timeout": 0.1}]
    failures: list[object] = []
    results: list[object] = []

    def long() -> int:
        while len(failures) < 3:
            current_job().sleep(0.01)
        return 7

    def node(method: str, path: str, body: bytes, *_: object, **__: object) -> object:
        request = json.loads(body)
        if any("result" in it for it in request.get("results", ())):
            raise WaxwingError("the body is too large", code="payload_too_large")
        if rows:
            return {"jobs": [rows.pop()]}
        if not request.get("results"):
            failures.append(request)
            raise WaxwingError("the node is away", code="no_node")
        results.extend(request["results"])
        worker.stop()
        return {"lost": [], "again": []}

    http = Http("http://127.0.0.1:1")
    monkeypatch.setattr(http._transport, "request", node)
    monkeypatch.setitem(registry, ("outage", "long"), Job(long, "outage", "long"))
    worker = Worker("outage", concurrency=1, client=http)
    worker.run()
    assert results == [{"id": 1, "ticket": "t", "status": "done"}]


@pytest.mark.parametrize(
    ("status", "code", "message", "is_final"),
    [
        (409, "conflict", "an open transaction holds this job, its key or its queue", False),
        (503, "database_busy", "an open transaction holds this job, its key or its queue", False),
        (503, "database_schema", "the database has no current schema waxwing", False),
        (503, "database_down", "canceling statement due to statement timeout", False),
        (409, "conflict", "the queue upkeep is no pull queue", True),
    ],
)
def test_upkeep_of_database_ends_no_worker(
    monkeypatch: pytest.MonkeyPatch, status: int, code: str, message: str, is_final: bool
) -> None:
    def stop_after_takes() -> None:
        wait_for(lambda: len(takes) > 1 or ended, "the worker tries again or ends")
        worker.stop()

    def request(*arguments: Any, **options: Any) -> Any:
        if "take" in json.loads(arguments[2]):
            takes.append(arguments[2])
        return send(*arguments, **options)

    body = json.dumps({"error": {"code": code, "message": message, "hint": "wait"}}).encode()
    head = b"HTTP/1.1 %d No\r\nConnection: close\r\nContent-Length: %d\r\n\r\n"
    monkeypatch.setitem(registry, ("upkeep", "print"), Job(print, "upkeep", "print"))
    monkeypatch.setattr("waxwing_client.worker._PAUSE_SECONDS", 0.01)
    monkeypatch.setattr("waxwing_client.worker._STORE_SECONDS", -RETURN_SECONDS)
    takes, ended = list[bytes](), False
    with server(head % (status, len(body)) + body) as (address, _), ThreadPoolExecutor() as pool:
        http = Http(address, timeout=0.5)
        send, worker = http._transport.request, Worker("upkeep", grace=0, client=http)
        monkeypatch.setattr(http._transport, "request", request)
        stopper = pool.submit(stop_after_takes)
        with pytest.raises(WaxwingError, match=message) if is_final else nullcontext():
            try:
                worker.run()
            finally:
                ended = True
        stopper.result()


def test_key_rotation_during_take_stops_no_worker(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (file := tmp_path / "key").write_text("old")

    def node(method: str, path: str, body: bytes, *_: object, **__: object) -> object:
        if file.read_text() == "old":
            file.write_text("new")
            raise WaxwingError("the key is revoked", code="unauthenticated")
        if "take" in json.loads(body):
            worker.stop()
        return {"jobs": []}

    http = Http("http://127.0.0.1:1", key_file=file)
    monkeypatch.setattr(http._transport, "request", node)
    monkeypatch.setitem(registry, ("rotation", "print"), Job(print, "rotation", "print"))
    worker = Worker("rotation", client=http)
    worker.run()


def test_long_response_drops_its_largest_results() -> None:
    answers = [{"status": "done", "result": "x" * it} for it in [1, *[60_000] * 20]]
    body = Request([Call("job", "job_1", "", "default", "", 0)] * 21, True).answer(answers)
    assert len(body) <= 1 << 20
    assert json.loads(body) == answers[:18] + [{"status": "done"}] * 3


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
    errors = {"wait": "timed out", "exit": "SystemExit", "large": "bytes"}
    ids = {kind: project.http.enqueue("default", kind) for kind in [*errors, "stuck"]}
    good = project.http.enqueue("default", "quick", namespace="team-1")
    with project.start(*WORKER, "jobs", "--timeout=1", "--grace=0", "--processes=0") as worker:
        assert worker.wait(30) == 1
    for kind, error in (errors | {"stuck": "ignores its timeout"}).items():
        assert error in project.http.read_job(ids[kind])["error"]
    project.wait(good, "status", "done", "team-1")


@pytest.mark.parametrize(
    ("flag", "advice"),
    [
        ("--queue=pushed", "pull"),
        ("--queue=typo", "check the name"),
        ("--processes=9", "--concurrency"),
        ("--memory-max=1", "without a job"),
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
    settings += '\nDATABASES["default"]["ATOMIC_REQUESTS"] = True'
    files = {"chat/tasks.py": "from django_tasks import task as background", "chat/sql.py": TASKS}
    for name, it in (files | {"settings.py": settings, "manage.py": MANAGE}).items():
        (project.folder / name).write_text(it)
    code = "from chat.sql import create; create.enqueue('made')"
    unknown = project.http.enqueue("default", "task:chat.later.create")
    with project.start("manage.py", "waxwing_worker") as worker:
        assert run("manage.py", "shell", "-c", code, cwd=project.folder).wait(60) == 0
        wait_for(lambda: project.postgres.sql("SELECT to_regclass('made')"), "the task runs")
        worker.terminate()
        assert worker.wait(15) == 0  # earlier than the end of its waiting take
    assert project.postgres.sql(f"SELECT status FROM waxwing.jobs WHERE id <> {unknown}") == "done"
    assert project.http.read_job(unknown)["started_at"] is None
    assert project.log().count("ATOMIC_REQUESTS does not apply") == 1
