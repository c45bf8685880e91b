"""The delay that the web pages of namespace A cause for the messages of namespace B.

Both are tenants of one app. In the control run, the same pages use a separate cluster. So the
processors are as busy, and only the shared nodes explain a difference. A run fails if B receives no
message for 2 s.
"""

from __future__ import annotations

import base64
import hmac
import json
import secrets
import time
from pathlib import Path
from statistics import median
from typing import NamedTuple

from nodes import Node, temporary_nodes

from measurements.pages import pages, start_for_pages, web
from measurements.redis_clients import connect, encode, read_replies
from measurements.report import Report, progress
from measurements.tools import NO_RATE, bench_figures

DELAY_MAX_MS = 5
# A namespace uses up the burst of its rate in this time.
WARMUP_S = 1.5
# Messages that a returning page requests.
KEPT = 100


class Storm(NamedTuple):
    """The load of namespace A."""

    what: str
    #: The request that each busy page repeats.
    request: str
    #: Lines of the application's file, for the app and for its rooms.
    rate: str = ""
    rule: str = ""
    #: Busy pages in a room.
    members: int = 200
    #: Pages of a room on the second node. The messages of B then go there, too.
    listeners: int = 0
    #: Multiplies --pages. A returning page mostly waits for the other node.
    times: int = 1


STORMS = {
    "pages": Storm("pages send in rooms, default rate", "events"),
    "pages-unlimited": Storm("pages send in rooms, unlimited rate", "events", NO_RATE),
    "joins": Storm("pages leave and join", "joins"),
    "connections": Storm("pages connect and join", "connections"),
    "presence": Storm("pages change their presences", "presence"),
    "resumes": Storm(
        "pages return with `since`", "resumes", rule=f'history = "{KEPT} 1h"\n', times=4
    ),
    "pages-link": Storm("pages send to another node", "events", members=100, listeners=900),
}


def derived_keys(cluster_secret: str, app: str) -> tuple[str, str]:
    """The admin key and the key of an app, as docs/internals/formats.md derives them."""

    def expand(key: bytes, label: str) -> bytes:
        return hmac.digest(key, f"{label}\x01".encode(), "sha256")

    def key(name: str, secret: bytes) -> str:
        return f"wx_{name}_{base64.urlsafe_b64encode(secret).decode().rstrip('=')}"

    root = hmac.digest(b"waxwing v1", cluster_secret.encode(), "sha256")
    of_app = expand(expand(root, f"app {app} 1"), "key")
    return key("cluster-admin", expand(root, "admin")), key(f"app-{app}", of_app)


def fill_history(node: Node, key: str, rooms: int) -> None:
    """Publishes the messages that returning pages request."""
    payload = json.dumps({"n": "." * 119})
    with connect(node, key, "a") as client:
        for room in range(rooms):
            client.sendall(encode("PUBLISH", f"room:{room}", payload) * KEPT)
            read_replies(client, KEPT)


def measure(
    program: Path, report: Report, name: str, count: int, seconds: float, rounds: int
) -> None:
    storm = STORMS[name]
    rooms = max(1, storm.times * count // (storm.members + storm.listeners))
    with temporary_nodes(4) as nodes:
        shared, separate = nodes[:2], nodes[2:]
        apps, secret = (nodes[0].folder / name for name in ("waxwing.app.toml", "cluster.secret"))
        rule = f'[[app.rule]]\npattern = "room:*"\nclient_events = ["m"]\n{storm.rule}'
        apps.write_text(f'[[app]]\nname = "storm"\nnamespaces = ["a", "b"]\n{storm.rate}{rule}')
        secret.touch(0o600)
        secret.write_text(secrets.token_urlsafe(32))
        admin, key = derived_keys(secret.read_text(), "storm")
        for node in nodes:
            node.key = admin
        for cluster in (shared, separate):
            start_for_pages(program, cluster, "--app-file", apps, "--secret-file", secret)
            if storm.request == "resumes":
                fill_history(cluster[0], key, rooms)

        def latency_ms(where: str, busy: list[Node]) -> tuple[float, float]:
            """The median and the p99 of B, while the pages use the nodes `busy`."""
            load = f"storm {storm.request} {web(busy[0])} --rooms {rooms} --members {storm.members}"
            load += f" --listeners {storm.listeners} --listeners-node {web(busy[1])}"
            load += f" --missed {KEPT}"
            quiet, across = (shared, "--across") if storm.listeners else (shared[:1], "")
            with pages(load, key) as running:
                running.expect("ready")
                time.sleep(WARMUP_S)
                arguments = f"latency --rate 200 --subscribers 1 --duration {seconds:g}s {across}"
                figures = bench_figures(quiet, f"{arguments} --namespace b", key)
                rates = json.loads(running.finish())
            p50, p99 = figures["p50_us"] / 1000, figures["p99_us"] / 1000
            work = ", ".join(f"{rate:,.0f} {what}/s" for what, rate in rates.items())
            progress(f"{name}, {where}: median {p50:.2f} ms, p99 {p99:.2f} ms beside {work}")
            return p50, p99

        controls, results = [], []
        for _ in range(rounds):
            controls.append(latency_ms("separate nodes", separate))
            results.append(latency_ms("same nodes", shared))
    (p50, p99), (control_p50, control_p99) = (
        map(median, zip(*runs, strict=True)) for runs in (results, controls)
    )
    report.figure(f"{storm.what}: median", p50, "ms", round(control_p50 + DELAY_MAX_MS, 2))
    report.figure(f"{storm.what}: median, control", control_p50, "ms")
    report.figure(f"{storm.what}: p99", p99, "ms")
    report.figure(f"{storm.what}: p99, control", control_p99, "ms")
