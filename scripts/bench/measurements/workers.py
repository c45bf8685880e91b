"""Workers as processes of their own. Each job appends a byte to a file, whose size is the count."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path
from statistics import median

from nodes import ENVIRONMENT, Failed, wait_until
from postgres import Postgres, tool

from measurements.report import Report, progress
from measurements.servers import redis
from measurements.tools import PATIENCE_S, ROOT

FOLDER = ROOT / "scripts/bench/job-queues"
CACHE = ROOT / "target/bench"
CELERY = "5.7.0"
SLOTS, CORES = 32, len(os.sched_getaffinity(0))
WARM_UP_JOBS = 1500
#: For each row: the script in `FOLDER`, its mode, and the jobs at a time.
PARTS = {
    "supervised": {
        "Waxwing, Python, supervised": ("worker.py", "supervised", SLOTS),
        f"Celery, prefork, {CORES} processes": ("celery_worker.py", "redis", CORES),
        f"Celery, prefork, {SLOTS} processes": ("celery_worker.py", "redis", SLOTS),
        "Waxwing, Node.js, supervised": ("worker.mjs", "supervised", SLOTS),
        f"BullMQ, sandboxed, {CORES} processes": ("worker.mjs", "redis", CORES),
        f"BullMQ, sandboxed, {SLOTS} processes": ("worker.mjs", "redis", SLOTS),
    },
    "in-process": {
        "Waxwing, Python, one process": ("worker.py", "in-process", SLOTS),
        "Waxwing, Node.js, one process": ("worker.mjs", "in-process", SLOTS),
    },
}
FILL = """INSERT INTO waxwing.jobs (namespace, queue, grp, status, kind, payload)
  SELECT 'default', 'bench', '', 'ready', 'count', '{}' FROM generate_series(1, %d)"""
#: Starts a node of a program with a database and a rule, and yields its `http` and `key`.
StartNode = Callable[[Path, str, str], AbstractContextManager[dict[str, str]]]


def call(*command: object) -> None:
    subprocess.run(list(map(str, command)), cwd=ROOT, stdout=sys.stderr, check=True)


def install_celery() -> None:
    if not (CACHE / f"celery/celery-{CELERY}.dist-info").exists():
        flags = ["--quiet", "--upgrade", "--target", CACHE / "celery"]
        call(sys.executable, "-m", "pip", "install", *flags, f"celery[redis]=={CELERY}")
    progress(f"Python {sys.version.split()[0]}, Celery {CELERY}")


def rate(script: str, variables: dict[str, str], jobs: int, seconds: float) -> float:
    """Starts a worker, and returns its jobs per second after a warm-up."""
    command = [sys.executable if script.endswith(".py") else "node", script]
    with tempfile.NamedTemporaryFile() as counter:
        variables = ENVIRONMENT | variables | {"COUNTER": counter.name}
        worker = subprocess.Popen(command, cwd=FOLDER, env=variables, stdout=subprocess.DEVNULL)

        def count() -> int:
            if worker.poll() is not None:
                raise Failed(f"{script} has ended with {worker.returncode}")
            return os.fstat(counter.fileno()).st_size

        try:
            wait_until("jobs run", PATIENCE_S, lambda: count() > min(WARM_UP_JOBS, jobs / 10), 0.01)
            first, began = count(), time.monotonic()
            while count() < jobs and time.monotonic() < began + seconds:
                time.sleep(0.01)
            return (count() - first) / (time.monotonic() - began)
        finally:
            worker.terminate()
            try:
                worker.wait(PATIENCE_S)
            finally:
                worker.kill()


def compare(
    program: Path,
    report: Report,
    server: Postgres,
    start_node: StartNode,
    part: str,
    rounds: int,
    jobs: int,
    seconds: float,
) -> None:
    """Prints the table of a part. Each turn has new servers or an empty database."""

    def turn(stack: ExitStack, script: str, mode: str, slots: int) -> float:
        variables = {"MODE": mode, "SLOTS": str(slots), "JOBS": str(jobs)}
        if mode == "redis":
            port = stack.enter_context(redis("redis-server", 1)).ports[0]
            variables |= {"PORT": str(port), "PYTHONPATH": str(CACHE / "celery")}
            return rate(script, variables, jobs, seconds)
        server.sql("CREATE DATABASE bench")
        stack.callback(server.sql, "DROP DATABASE bench WITH (FORCE)")
        url = server.url.removesuffix("postgres") + "bench"
        node = stack.enter_context(start_node(program, url, ""))
        settings = json.dumps({"pull": True, "concurrency": slots})
        queue = f"SELECT waxwing.queue_set('default', 'bench', '{settings}')"
        tool("psql", "-Xq", url, "--command", f"{queue}; {FILL % jobs}; ANALYZE; CHECKPOINT")
        variables |= {"WAXWING_URL": f"http://{node['http']}", "WAXWING_KEY": node["key"]}
        variables["PYTHONPATH"] = str(ROOT / "clients/python/src")
        variables["CLIENT"] = (ROOT / "clients/typescript/dist/esm/index.js").as_uri()
        return rate(script, variables, jobs, seconds)

    if part == "supervised":
        install_celery()
    results: dict[str, list[float]] = {}
    for number in range(1, rounds + 1):
        for name, system in PARTS[part].items():
            with report.attempt(name), ExitStack() as stack:
                result = turn(stack, *system)
                results.setdefault(name, []).append(result)
                progress(f"round {number}, {name}: {result:,.0f} jobs/s")
    print()
    table = Report()
    table.headings = ("Worker", "Jobs/s, median", "Range")
    for name, rates in results.items():
        table.row(name, f"{median(rates):,.0f}", f"{min(rates):,.0f} to {max(rates):,.0f}")
