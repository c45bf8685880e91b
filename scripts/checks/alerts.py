#!/usr/bin/env python3
"""Checks the alerts on the metrics of real nodes, and the audit records.

    scripts/checks/alerts.py WAXWING [CHECK ..]

cluster    Three nodes fire no alert. Dead nodes and a lost quorum do.
database   One node fires no alert. Waiting jobs and a dead database do. Queues have totals.
full-disk  A full disk fires alerts, and free space ends them. Needs root.
audit      Changes of jobs, files and the node leave records.

All checks but the last need promtool.
"""

from __future__ import annotations

import json
import re
import secrets
import shutil
import subprocess
import sys
import urllib.request
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from cluster_checks import PATIENCE_S, NotRun, expect, fill_disk, main, small_disk, wait
from nodes import (
    Node,
    run,
    start_linked,
    temporary_nodes,
    wait_until,
    wait_voting,
)
from postgres import Postgres, temporary_postgres

RULES = Path(__file__).resolve().parents[1] / "deploy/alerts.yml"
APP = """
[[app]]
name = "shop"
[[app.rule]]
pattern = "room:*"
history = "100 1h"
store = true
"""
QUEUE = """
[[app.queue]]
name = "mail"
pull = true
"""


def start(program: Path, nodes: Sequence[Node], *flags: object) -> None:
    app, secret, access = (nodes[0].folder / name for name in ("app.toml", "secret", "access.toml"))
    # A node without a database warns of a queue.
    app.write_text(APP + QUEUE if "--database-url" in flags else APP)
    secret.touch(0o600)
    secret.write_text(secrets.token_hex(32))
    key = run(program, "key", "create", "--file", access, "--admin", "--publish", "*").strip()
    for node in nodes:
        node.key = key
    files = ["--app-file", app, "--secret-file", secret, "--access-file", access]
    start_linked(program, nodes, *files, *flags)
    wait_voting(nodes)
    nodes[0].run("publish", "room:1", "hello")


@contextmanager
def with_database(program: Path) -> Iterator[tuple[Node, Postgres]]:
    with temporary_postgres(fsync="off") as postgres, temporary_nodes(1) as nodes:
        app = nodes[0].folder / "app.toml"
        app.write_text(APP + QUEUE)
        run(program, "database", "migrate", "--database", postgres.url, "--app-file", app)
        start(program, nodes, "--expect", 1, "--database-url", postgres.url)
        wait_metric(nodes[0], "waxwing_dispatcher 1")
        yield nodes[0], postgres


def post(node: Node, path: str, body: object) -> Any:
    headers = {"authorization": f"Bearer {node.key}", "content-type": "application/json"}
    request = urllib.request.Request(
        f"http://{node.http}{path}", json.dumps(body).encode(), headers
    )
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
        return json.load(answer)


def wait_metric(node: Node, line: str) -> None:
    wait(f"the metrics have {line}", lambda: line in node.get("/metrics").splitlines())


def firing(nodes: Sequence[Node], with_disk: bool) -> set[str]:
    """The alerts that fire if the current metrics stay for 20 minutes."""
    if not shutil.which("promtool"):
        raise NotRun("needs promtool")
    series = []
    for node in nodes:
        page = f"up 1\n{node.get('/metrics')}" if node.is_running() else "up 0"
        for name, labels, value in re.findall(r"^(\w+)(?:\{(.*)\})? ([\d.]+)$", page, re.M):
            # The disk of this machine may be almost full.
            if with_disk or not name.startswith("waxwing_disk"):
                selector = f'{name}{{job="waxwing",instance="{node.name}",{labels}}}'
                series.append({"series": selector, "values": f"{value}x20"})
    query = {"expr": 'ALERTS{alertstate="firing"}', "eval_time": "20m", "exp_samples": []}
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [query]}
    file = nodes[0].folder / "test.yml"
    file.write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))
    done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True)
    output = done.stdout + done.stderr
    names = set(re.findall(r'alertname="Waxwing(\w+)"', output))
    expect(f"promtool evaluates the rules: {output}", names or done.returncode == 0)
    return names


def wait_alerts(nodes: Sequence[Node], *names: str, with_disk: bool = False) -> None:
    """Waits until at least these alerts fire. Without names, none may fire."""

    def is_met() -> bool:
        seen = firing(nodes, with_disk)
        return seen >= set(names) if names else not seen

    wait_until(lambda: f"{names} fire, not {firing(nodes, with_disk)}", PATIENCE_S, is_met, 1)


def cluster(program: Path) -> None:
    with temporary_nodes(3) as nodes:
        start(program, nodes)
        wait_alerts(nodes)
        nodes[2].kill()
        wait_alerts(nodes, "NodeDown", "MembersMissing")
        nodes[1].kill()
        wait_alerts(nodes, "NoQuorum")


def database(program: Path) -> None:
    with with_database(program) as (node, postgres):
        wait_alerts([node])
        post(node, "/v1/queues/mail/jobs", [{"kind": "welcome"}] * 3)
        postgres.sql("UPDATE waxwing.jobs SET due = now() - interval '1 h'")
        wait_metric(node, 'waxwing_queue_jobs_stored{queue="mail",state="ready"} 3')
        wait_alerts([node], "JobsWaiting", "QueueUnserved")

        jobs = post(node, "/v1/work", {"count": 2, "wait": 20})["jobs"]
        results = [{"id": job["id"], "ticket": job["ticket"], "status": "done"} for job in jobs]
        # A worker repeats its request if the answer is lost.
        for _ in range(2):
            post(node, "/v1/work", {"results": results})
        wait_metric(node, 'waxwing_queue_jobs_total{queue="mail",reason="done"} 2')
        run(program, "queue", "set", "mail", "--pause", "--database", postgres.url)
        wait_alerts([node])

        postgres.sql("SELECT waxwing.enqueue('q' || n, 'k') FROM generate_series(1, 300) n")
        wait_metric(node, 'waxwing_queue_jobs_stored{queue="(other)",state="ready"} 201')
        postgres.kill()
        wait_alerts([node], "DatabaseDown")
        wait_metric(node, 'waxwing_queue_jobs_stored{queue="(other)",state="ready"} 0')


def full_disk(program: Path) -> None:
    with temporary_nodes(1) as nodes, small_disk(nodes[0]):
        start(program, nodes, "--expect", 1)
        node = nodes[0]
        wait_alerts(nodes, with_disk=True)
        ballast = fill_disk(node)
        wait_alerts(nodes, "DiskFull", "NoQuorum", with_disk=True)
        post(node, "/v1/topics/room:1/publish", "x" * 20_000)
        wait_alerts(nodes, "HistoryNotStored", with_disk=True)
        ballast.unlink()
        wait_alerts(nodes, with_disk=True)


def audit(program: Path) -> None:
    with with_database(program) as (node, postgres):

        def command(*arguments: object) -> str:
            return run(program, "-o", "json", *arguments, "--database", postgres.url)

        def latest(action: str, **details: object) -> Any:
            [record] = json.loads(command("database", "audit", "--limit", 1))
            is_right = record["action"] == action and details.items() <= record["details"].items()
            expect(f"{record} is {action} with {details}", is_right)
            return record

        ids = post(node, "/v1/queues/mail/jobs", [{"kind": "k", "payload": "private"}] * 3)["ids"]
        command("job", "cancel", ids[0])
        expect("the role is named", latest("job_cancel", id=ids[0])["role"] == "postgres")
        change = {"namespace": "default", "action": "cancel", "filter": {"queue": "mail"}}
        post(node, "/status/jobs/change", change)
        author = latest("job_change", count=2, filter={"queue": "mail"})["by"]
        expect("the key is named, without its secret", author and node.key not in author)
        command("queue", "set", "mail", "--pause")
        latest("queue_set", settings={"paused": True})
        postgres.sql("SELECT waxwing.state_delete('default', 'game:1')")
        latest("state_delete", topic="game:1")
        entry = {"name": "n", "pattern": "0 0 1 1 *", "queue": "mail", "kind": "k"}
        for action, crons in (("cron_set", [{**entry, "payload": "private"}]), ("cron_remove", [])):
            postgres.sql(f"SELECT waxwing.apply_app('a', '[]', 'x', '[]', '{json.dumps(crons)}')")
            latest(action, name="n")
        expect("records have no payload", "private" not in command("database", "audit"))
        expect("-n selects", len(json.loads(command("database", "audit", "-n", "x"))) == 2)

        postgres.sql(
            "SELECT waxwing._audit('x', 'job_cancel', '{}') FROM generate_series(1, 12000)"
        )
        expect("old records go", int(postgres.sql("SELECT count(*) FROM waxwing.audit")) < 11_000)
        expect("other actions stay", "job_change" in command("database", "audit", "-n", "default"))

        (node.folder / "app.toml").write_text(APP.replace("100 1h", "5 1h") + QUEUE)
        line = 'by="file" what="changed the rule room:* of default"'
        wait(f"the log has {line}", lambda: line in node.log_text())
        node.run("drain", node.name)
        line = f'by="{author}" what="requested a drain"'
        wait(f"the log has {line}", lambda: line in node.log_text())


if __name__ == "__main__":
    checks = {"cluster": cluster, "database": database, "full-disk": full_disk, "audit": audit}
    sys.exit(main(checks, __doc__))
