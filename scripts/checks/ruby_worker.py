"""The checks of the gem's worker for ruby_gem.py. They share three nodes and a database."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster_checks import PATIENCE_S, expect, wait
from nodes import ENVIRONMENT, Failed, Node
from postgres import Postgres, processes

GEM = Path(__file__).resolve().parents[2] / "clients/ruby"
TICKET_S = 3
APP = f"""[[app]]
name = "shop"
namespaces = ["default", "tenant-*"]
[[app.queue]]
name = "work"
pull = true
timeout = "{TICKET_S}s"
"""


@dataclass
class Site:
    """Runs test/nodes/worker.rb, whose jobs write their events into a file."""

    ruby: str
    app: str
    nodes: list[Node]
    database: Postgres
    folder: Path

    @contextmanager
    def worker(self, **options: object) -> Iterator[subprocess.Popen[bytes]]:
        script = ["test/nodes/worker.rb", str(self.folder), json.dumps(options)]
        # With this order, the worker begins at the first node.
        urls = ",".join(f"https://{node.http}" for node in self.nodes)
        variables = {**ENVIRONMENT, "WAXWING_APP": self.app, "WAXWING_URL": urls}
        with (self.folder / "log").open("ab") as log:
            command = [self.ruby, "-w", "-I", "lib", *script]
            process = subprocess.Popen(command, cwd=GEM, env=variables, stdout=log, stderr=log)
        try:
            yield process
        finally:
            process.kill()
            process.wait()

    def log(self) -> str:
        return (self.folder / "log").read_text()

    def add(self, kind: str, name: str, namespace: str = "default", **more: object) -> str:
        return self.add_text(kind, json.dumps({"name": name, **more}), namespace)

    def add_text(self, kind: str, payload: str, namespace: str = "default") -> str:
        arguments = f"'work', '{kind}', '{payload}', namespace => '{namespace}'"
        return self.database.sql(f"SELECT waxwing.enqueue({arguments})")

    def start(self, kind: str, name: str) -> str:
        job = self.add(kind, name)
        self.wait_event(name, "start")
        return job

    def release(self, *names: str) -> None:
        for name in names:
            (self.folder / f"go-{name}").touch()

    def events(self, name: str, event: str = "") -> list[Any]:
        rows = map(json.loads, (self.folder / "events").read_text().split("\n")[:-1])
        return [it for it in rows if it["name"] == name and event in ("", it["event"])]

    def wait_event(self, name: str, event: str, count: int = 1) -> Any:
        wait(f"{name} has {count} of {event}", lambda: len(self.events(name, event)) >= count)
        return self.events(name, event)[count - 1]

    def show(self, job: str) -> Any:
        return json.loads(self.database.sql(f"SELECT waxwing.job_show(NULL, '{job}')"))

    def wait_status(self, job: str, status: str) -> None:
        wait(f"job {job} is {status}", lambda: self.show(job)["status"] == status)
        expect(f"job {job} has lost no attempt: {self.show(job)}", not self.show(job)["errors"])

    def wait_error(self, job: str, text: str) -> None:
        wait(f"job {job} has an error", lambda: self.show(job)["errors"])
        error = self.show(job)["errors"][0]["error"]
        expect(f"{error!r} has {text!r}", text in error)
        self.cancel(job)

    def cancel(self, *jobs: str) -> None:
        chosen = json.dumps({"ids": list(map(int, jobs))} if jobs else {"queue": "work"})
        self.database.sql(f"SELECT waxwing.job_change(NULL, 'cancel', '{chosen}')")


def wait_gone(pid: int) -> None:
    wait(f"{pid} ends", lambda: all(it != pid or state[0] == "Z" for it, _, state in processes()))


def each_job_gets_its_answer(site: Site) -> None:
    large = {"type": "publish", "topic": "a", "event": "b", "payload": "x"}
    errors = {
        site.add("raise", "a"): "on purpose",
        site.add("exit", "b"): "SystemExit",
        site.add("thread_exit", "c"): "ended its thread",
        site.add("quick", "d", answer={"status": "done", "effects": [large]}): "refuse",
        site.add_text("quick", "[" * 300 + "]" * 300): "too many levels",
    }
    done = [site.add("quick", "e", answer={"status": "done", "result": "x"})]
    done += [site.add("quick", name, text="é" * 20_000) for name in "fgh"]
    unknown = site.add("unknown", "i")
    with site.worker(threads=8):
        for job in done:
            site.wait_status(job, "done")
        for job, text in errors.items():
            site.wait_error(job, text)
        site.wait_status(unknown, "ready")


def worker_serves_one_tenant_or_all(site: Site) -> None:
    jobs = {name: site.add("quick", name, name) for name in ("tenant-1", "tenant-2", "tenant-3")}
    with site.worker(namespace="tenant-2") as worker:
        site.wait_status(jobs["tenant-2"], "done")
        worker.terminate()
        expect("an idle worker ends at once", worker.wait(10) == 0)
    expect("other tenants wait", not site.events("tenant-1") and not site.events("tenant-3"))
    with site.worker(processes=2):
        for name in jobs:
            expect("a job runs for its tenant", site.wait_event(name, "end")["tenant"] == name)


def pushed_queue_is_reported(site: Site) -> None:
    with site.worker(queues="pushed") as worker:
        expect("the worker fails", worker.wait(PATIENCE_S) == 1)
    expect("the error names the queue", "the queue pushed is no pull queue" in site.log())
    with site.worker(queues=None):
        site.wait_status(site.add("quick", "a"), "done")
    expect("a worker for all queues warns", "pull_jobs = true" in site.log())


def crash_costs_only_the_culprit(site: Site) -> None:
    with site.worker():
        neighbour, culprit = site.start("spawn", "a"), site.start("crash", "b")
        forked = site.wait_event("a", "forked")
        site.release("b")
        site.wait_error(culprit, "SIGKILL")
        wait_gone(forked["pid"])
        suspect = site.wait_event("a", "start", 2)
        site.wait_status(site.add("quick", "c"), "done")
        expect("a suspect is alone", site.events("c")[0]["pid"] != suspect["pid"])
        site.release("a")
        site.wait_status(neighbour, "done")
        wait_gone(suspect["pid"])


def child_that_gets_sigterm_is_replaced(site: Site) -> None:
    with site.worker():
        job = site.start("obey", "a")
        os.kill(pid := site.events("a")[0]["pid"], signal.SIGTERM)
        wait_gone(pid)
        site.release("a")
        site.wait_status(job, "done")


def children_end_with_their_supervisor(site: Site) -> None:
    with site.worker() as worker:
        job = site.start("spawn", "a")
        forked = site.wait_event("a", "forked")
        site.release("b")
        site.start("block", "b")
        worker.kill()
        wait_gone(site.events("a")[0]["pid"])
        wait_gone(forked["pid"])
    site.cancel(str(int(job) + 1))
    with site.worker():
        site.wait_event("a", "start", 2)


def cancelled_jobs_stop_beside_a_neighbour(site: Site) -> None:
    with site.worker():
        neighbour = site.start("watch", "a")
        site.cancel(*(site.start(kind, kind) for kind in ("obey", "hold", "deaf")))
        expect("the job knows the reason", site.wait_event("obey", "end")["lost"])
        site.wait_event("hold", "end")
        site.wait_status(site.add("quick", "b"), "done")
        site.release("a")
        site.wait_status(neighbour, "done")
        expect("the neighbour is undisturbed", len(site.events("a")) == 2)
        wait_gone(site.events("deaf")[0]["pid"])


def timeout_costs_only_the_blocking_job(site: Site) -> None:
    with site.worker(timeout=2, grace=0):
        site.wait_error(site.add("obey", "a"), "timeout")
        site.release("c")
        neighbour, culprit = site.add("hold", "b"), site.add("block", "c")
        site.wait_event("c", "start")
        site.release("b")
        site.wait_status(neighbour, "done")
        site.wait_error(culprit, "timeout")


def job_waits_for_its_earlier_attempt(site: Site) -> None:
    with site.worker(processes=2) as worker:
        job = site.start("hold", "a")
        worker.send_signal(signal.SIGSTOP)
        wait("the ticket expires", lambda: site.show(job)["status"] == "ready")
        worker.send_signal(signal.SIGCONT)
        site.wait_event("a", "start", 2)
        order = [it["event"] for it in site.events("a")]
        expect(f"the attempts do not overlap: {order}", order == ["start", "end", "start"])


def sigterm_hands_jobs_back(site: Site) -> None:
    for grace in (2, 600):
        with site.worker(grace=grace) as worker:
            ends = site.start("watch", f"ends{grace}")
            others = [site.start(kind, f"{kind}{grace}") for kind in ("obey", "hold", "deaf")]
            worker.terminate()
            site.wait_event(f"ends{grace}", "stopping")
            site.release(f"ends{grace}")
            others.append(site.add("quick", "late"))
            site.wait_status(ends, "done")
            if grace > PATIENCE_S:
                worker.send_signal(signal.SIGINT)
            expect("the worker ends well", worker.wait(PATIENCE_S) == 0)
        for job in others:
            expect(f"job {job} is back", site.show(job)["status"] == "ready")
            site.wait_status(job, "ready")
        expect("the log explains the wait", f"have {grace} s" in site.log())
        expect("no job starts after the signal", not site.events("late"))
        site.cancel()


def locked_result_is_sent_again(site: Site) -> None:
    with site.worker():
        job = site.start("hold", "a")
        lock = f"SELECT FROM waxwing.jobs WHERE id = {job} FOR UPDATE"
        with ThreadPoolExecutor() as pool:
            pool.submit(site.database.sql, f"{lock}; SELECT pg_sleep({PATIENCE_S})")
            sleeper = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
            wait("the row is locked", lambda: site.database.sql(f"SELECT pid {sleeper}"))
            site.release("a")
            site.wait_event("again", "again")
            site.database.sql(f"SELECT pg_cancel_backend(pid) {sleeper}")
        site.wait_status(job, "done")


def jobs_outlast_nodes_and_database(site: Site) -> None:
    first, second, _ = site.nodes
    with site.worker():
        began, long = time.monotonic(), site.start("hold", "a")
        for node, number in ((first, signal.SIGKILL), (second, signal.SIGTERM)):
            node.end(number)
            site.wait_status(site.add("quick", node.name), "done")
            authority, node.ca = node.ca, None  # The node derives its certificate.
            node.start_again()
            node.ca = authority
            node.wait_ready()
        short = site.start("hold", "b")
        wait("the first ticket is over", lambda: time.monotonic() > began + 2 * TICKET_S)
        site.database.kill()
        site.release("b")
        site.wait_event("b", "end")
        site.database.start()
        site.wait_status(short, "done")
        site.release("a")
        site.wait_status(long, "done")
        expect("each job runs once", len(site.events("a")) == len(site.events("b")) == 2)


CASES: list[Callable[[Site], None]] = [
    each_job_gets_its_answer,
    worker_serves_one_tenant_or_all,
    pushed_queue_is_reported,
    crash_costs_only_the_culprit,
    child_that_gets_sigterm_is_replaced,
    children_end_with_their_supervisor,
    cancelled_jobs_stop_beside_a_neighbour,
    timeout_costs_only_the_blocking_job,
    job_waits_for_its_earlier_attempt,
    sigterm_hands_jobs_back,
    locked_result_is_sent_again,
    jobs_outlast_nodes_and_database,
]


def check_worker(ruby: str, app: str, nodes: list[Node], database: Postgres) -> None:
    """Runs the cases whose names contain the variable CASE."""
    failures = []
    cases = [it for it in CASES if os.environ.get("CASE", "") in it.__name__]
    expect("CASE names a case", cases)
    for case in cases:
        with tempfile.TemporaryDirectory() as folder:
            site, began = Site(ruby, app, nodes, database, Path(folder)), time.monotonic()
            (site.folder / "events").touch()
            try:
                case(site)
                expect("Ruby prints no warning", "warning:" not in site.log())
                print(f"{case.__name__}: {time.monotonic() - began:.0f} s", flush=True)
            except (Failed, subprocess.TimeoutExpired) as error:
                failures.append(f"CASE={case.__name__} with {ruby}")
                print(f"{failures[-1]}: {error}\n{site.log()[-3000:]}", flush=True)
            site.cancel()
    expect(f"all cases pass: {failures}", not failures)
