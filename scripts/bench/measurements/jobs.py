"""Jobs on PostgreSQL, beside other job queues. scripts/bench/job-queues has the workers."""

from __future__ import annotations

import base64
import json
import secrets
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from typing import Any

from nodes import Failed, free_port, run, temporary_nodes
from postgres import Postgres, temporary_postgres

from measurements import workers
from measurements.report import Report, progress, shown
from measurements.servers import redis
from measurements.tools import PATIENCE_S, ROOT

FOLDER = ROOT / "scripts/bench/job-queues"
CLIENT = ROOT / "clients/typescript"
WORKERS = {"worker": "Waxwing, a worker", "worker-500": "Waxwing, a worker with 500 slots"}
OURS = {
    **WORKERS,
    "calls": "Waxwing, a call for each job",
    "lists": "Waxwing, lists of 32",
    "take": "Waxwing, `take` in SQL",
    "batches": "Waxwing, enqueued in batches of 1,000",
    "expiry": "Waxwing, deleted when they are old",
    "outbox": "Waxwing, messages of `publish` in SQL, to a page",
}
SYSTEMS = {
    **OURS,
    "graphile": "graphile-worker",
    "graphile-batches": "graphile-worker, local queue of 500",
    "pg-boss": "pg-boss, batches of 32",
    "bullmq": "BullMQ, Redis without persistence",
}
PARTS = (*SYSTEMS, *workers.PARTS, "backlog")
RULE = """
[[namespace]]
name = "default"

[[namespace.rule]]
pattern = "jobs:*"
handler = {{ url = "http://127.0.0.1:{port}/", secret_file = "secret" }}
"""
STATE_RULE = """
[[namespace]]
name = "default"

[[namespace.rule]]
pattern = "bench:*"
state = true
handler = {{ url = "http://127.0.0.1:{port}/", secret_file = "secret", calls = {calls} }}
"""
ISSUER = """
[[issuer]]
name = "bench"
algorithm = "HS256"
secret_file = "secret"
audience = "waxwing"
namespaces = ["default"]
"""
#: The systems of `bench state`, and the most calls in one request.
STATE_CALLS = {"events": 1, "runs": 1, "event-lists": 32}
QUEUES = ("graphile-worker", "pg-boss", "bullmq")


def output(*command: object) -> str:
    done = subprocess.run(list(map(str, command)), cwd=FOLDER, capture_output=True, text=True)
    if done.returncode != 0:
        raise Failed(f"{command[0]}: {done.stderr.strip() or done.returncode}")
    return done.stdout.strip()


def prepare(needs_redis: bool, queues: Sequence[str] = QUEUES) -> str:
    """Installs the npm packages. Returns the versions of the workers' software."""
    node = output("node", "--version") if shutil.which("node") else "v0.0"
    if int(node[1:].split(".")[0]) < 26:
        raise Failed("this needs Node.js 26 or later; put one on the PATH")
    if needs_redis and not shutil.which("redis-server"):
        raise Failed("BullMQ needs Redis: run `sudo apt install redis-server`")
    output("npm", "ci", "--no-audit", "--no-fund", "--prefer-offline")
    packages = json.loads((FOLDER / "package-lock.json").read_text())["packages"]
    versions = [f"Node.js {node[1:]}"]
    for name in queues:
        versions.append(f"{name} {packages[f'node_modules/{name}']['version']}")
    if needs_redis:
        versions.append("Redis " + output("redis-server", "--version").split()[2].lstrip("v="))
    return ", ".join(versions)


def build_client() -> None:
    if not (CLIENT / "node_modules").exists():
        output("npm", "--prefix", CLIENT, "ci", "--no-audit", "--no-fund")
    output("npm", "--prefix", CLIENT, "run", "build")


@contextmanager
def waxwing(program: Path, url: str, rule: str) -> Iterator[dict[str, str]]:
    """A node with this rule. Yields the handler's secret, its addresses, a key and a token."""
    secret = "whsec_" + base64.b64encode(secrets.token_bytes(32)).decode()
    run(program, "database", "migrate", "--database", url)
    with temporary_nodes(1) as (node,):
        access, secret_file = node.folder / "access.toml", node.folder / "secret"
        secret_file.touch(0o600)
        secret_file.write_text(secret)
        node.key = run(program, "-q", "key", "create", "--file", access, "--admin").strip()
        access.write_text(access.read_text() + rule + ISSUER)
        web = f"127.0.0.1:{node.ports + 4}"
        node.start(program, "--access-file", access, "--database-url", url, "--listen-web", web)
        node.wait_ready()
        claims = ["--issuer=bench", "--subscribe=*", "--expires=24h"]
        token = node.run("-q", "token", "mint", "--sign-with", secret_file, *claims).strip()
        yield {"secret": secret, "http": node.http, "key": node.key, "web": web, "token": token}


def turn(program: Path, server: Postgres, system: str, **options: Any) -> Any:
    """The figures of one system, which has an empty database and the machine for itself."""
    url, port = server.url.removesuffix("postgres") + "bench", free_port()
    with ExitStack() as stack:
        server.sql("CREATE DATABASE bench")
        stack.callback(server.sql, "DROP DATABASE bench WITH (FORCE)")
        if system in OURS:
            options |= stack.enter_context(waxwing(program, url, RULE.format(port=port)))
        elif system in STATE_CALLS:
            rule = STATE_RULE.format(port=port, calls=STATE_CALLS[system])
            options |= stack.enter_context(waxwing(program, url, rule))
        elif system == "bullmq":
            port = stack.enter_context(redis("redis-server", 1)).ports[0]
        done = subprocess.run(
            ["node", FOLDER / "run.mjs"],
            input=json.dumps({"system": system, "url": url, "port": port, **options}),
            stdout=subprocess.PIPE,
            text=True,
            timeout=PATIENCE_S + 2 * options.get("transaction", 0),
            check=True,
        )
    return json.loads(done.stdout)


def report_speed(report: Report, name: str, turns: Sequence[Any]) -> None:
    rates = [figures["rate"] for figures in turns]
    times = [time for figures in turns for time in figures["milliseconds"]]
    spread = f"{min(rates):,.0f} to {max(rates):,.0f}"
    report.row(name, f"{median(rates):,.0f}", spread, shown(median(times), "ms") if times else "-")


def report_backlog(report: Report, figures: Any, groups: int) -> None:
    ahead = "most jobs of the backlog before another group's new job"
    report.figure(f"1 job at a time: {ahead}", max(figures["one"]["ahead"]), "", groups)
    report.figure(f"32 jobs at a time: {ahead}", max(figures["all"]["ahead"]), "")
    time = median(figures["all"]["milliseconds"])
    report.figure("32 jobs at a time: from that job's enqueue to its handler, p50", time, "ms")
    report.figure("32 jobs at a time, in lists", figures["rate"], "jobs/s")


def measure(
    program: Path,
    report: Report,
    only: Sequence[str],
    rounds: int,
    jobs: int,
    backlog: int,
    groups: int,
    transaction: int,
    **sizes: float,
) -> None:
    """Jobs per second and their delay, beside graphile-worker, pg-boss and BullMQ.

    The systems take turns, each with 32 empty jobs at a time in one process of Node.js. PostgreSQL
    has its default settings, so commits wait for the disk. Waxwing's handler checks signatures.

    A turn first times --samples single jobs on an idle queue, from the start of the enqueue to the
    handler. This includes the commit. It then works on --jobs waiting jobs for at most --seconds.

    `batches`, `expiry` and `outbox` count jobs that are enqueued, jobs that are deleted, and
    messages that reach a page.

    --jobs 1000000 compares the systems with a million waiting jobs. --transaction 600 begins each
    turn with a transaction that stays open, and runs --feed jobs a second for 600 seconds first.

    `backlog` enqueues --backlog jobs in --groups groups, and then single jobs of another group. It
    counts the calls that arrive between the commit of such a job and its own call. They include
    calls that were on their way at the commit.

    `supervised` compares the supervised workers with Celery's prefork and BullMQ's sandboxed
    workers, on Redis without persistence. Those two run one job in a process, so they have a turn
    with a process for each core, and one with 32. Celery is installed into target/bench.
    `in-process` measures the workers that run inside one process.

    This needs PostgreSQL, redis-server and Node.js 26. It runs `npm ci` in
    scripts/bench/job-queues, and builds clients/typescript.
    """
    if min(jobs, backlog) < 1000 or min(rounds, groups, *sizes.values()) <= 0:
        raise Failed("give --jobs and --backlog at least 1000, and other options more than 0")
    if transaction < 0:
        raise Failed("give --transaction a number of seconds, or 0 for none")
    sizes["transaction"] = transaction
    queues = QUEUES if set(only) - workers.PARTS.keys() else ["bullmq"]
    versions = prepare("bullmq" in only or "supervised" in only, queues)
    if {*WORKERS, *workers.PARTS} & set(only):
        build_client()
    turns: dict[str, list[Any]] = {system: [] for system in only if system in SYSTEMS}
    with temporary_postgres() as server:
        progress(f"PostgreSQL {server.sql('SHOW server_version').split()[0]}, {versions}")
        for number in range(1, rounds + 1):
            for system, results in turns.items():
                with report.attempt(system):
                    results.append(turn(program, server, system, part="speed", jobs=jobs, **sizes))
                    progress(f"round {number}, {system}: {results[-1]['rate']:,.0f} jobs/s")
        table = Report()
        table.headings = ("System", "Jobs/s, median", "Range", "From enqueue to handler, p50")
        for system, results in turns.items():
            if results:
                report_speed(table, SYSTEMS[system], results)
        for part in (it for it in only if it in workers.PARTS):
            workers.compare(program, report, server, waxwing, part, rounds, jobs, sizes["seconds"])
        if "backlog" in only:
            print(f"\nA backlog of {backlog:,} jobs; groups: {groups:,}\n", flush=True)
            sizes |= {"jobs": backlog, "groups": groups}
            report_backlog(report, turn(program, server, "lists", part="backlog", **sizes), groups)
