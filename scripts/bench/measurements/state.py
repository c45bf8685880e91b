"""Topics with state, beside jobs. scripts/bench/job-queues has the handler and the senders."""

from __future__ import annotations

from pathlib import Path
from statistics import median, quantiles
from typing import Any

from nodes import Failed
from postgres import temporary_postgres

from measurements.jobs import build_client, prepare, turn
from measurements.report import Report, progress, shown

#: A measurement, the one that it is compared with, and the lowest ratio that is the goal.
GOALS = (("one", "graphile", 0.8), ("many", "jobs", 0.7), ("many-lists", "job-lists", 0.7))

Cases = dict[str, tuple[str, dict[str, Any]]]


def backlogs(events: int, topics: int) -> Cases:
    """The title and the options of each measurement that works on waiting events or jobs."""
    serial, parallel = {"jobs": events // 10}, {"jobs": events, "groups": topics}
    return {
        "one": ("events of 1 topic", {"system": "events", **serial}),
        "one-package": ("events of 1 topic, npm package", {"system": "runs", "jobs": events}),
        "graphile": ("graphile-worker, 1 job at a time", {"system": "graphile-serial", **serial}),
        "many": (f"events of {topics:,} topics", {"system": "events", **parallel}),
        "jobs": (f"jobs of {topics:,} groups", {"system": "calls", **parallel}),
        "many-lists": (
            f"events of {topics:,} topics, lists",
            {"system": "event-lists", **parallel},
        ),
        "job-lists": (f"jobs of {topics:,} groups, lists", {"system": "lists", **parallel}),
    }


def replies(senders: int) -> Cases:
    """The same for measurements in which senders wait for replies."""
    one, many = {"system": "runs", "senders": 1}, {"system": "runs", "senders": senders}
    pages = {**many, "pages": True}
    return {
        "idle": ("1 sender with pauses", {**one, "pauses": True}),
        "sender": ("1 sender", one),
        "senders-one": (f"{senders:,} senders, 1 topic", many),
        "senders": (f"{senders:,} senders, a topic for each", {**many, "groups": senders}),
        "pages-one": (f"{senders:,} pages, 1 topic", pages),
        "pages": (f"{senders:,} pages, a topic for each", {**pages, "groups": senders}),
    }


PARTS = (*backlogs(0, 0), *replies(0))


def heading(*headings: str) -> Report:
    print(flush=True)
    table = Report()
    table.headings = headings
    return table


def report_turns(cases: Cases, turns: dict[str, list[Any]]) -> None:
    rates = {name: [figures["rate"] for figures in results] for name, results in turns.items()}
    table = heading("Waiting work", "Per second, median", "Range")
    for name, values in rates.items():
        if "senders" not in cases[name][1]:
            spread = f"{min(values):,.0f} to {max(values):,.0f}"
            table.row(cases[name][0], f"{median(values):,.0f}", spread)
    table = heading("Measurement", "Divided by", "Ratio", "Goal", "Verdict")
    for name, other, goal in GOALS:
        if name in rates and other in rates:
            ratio = median(rates[name]) / median(rates[other])
            verdict = "reached" if ratio >= goal else "under the goal"
            table.row(cases[name][0], cases[other][0], f"{ratio:.2f}", f"{goal:g}", verdict)
    table = heading("Senders that wait for replies", "Events/s, median", "Reply, p50", "p99")
    for name, results in turns.items():
        title, options = cases[name]
        if "senders" in options:
            times = [time for figures in results for time in figures["milliseconds"]]
            rate = "-" if "pauses" in options else f"{median(rates[name]):,.0f}"
            p99 = quantiles(times, n=100, method="inclusive")[-1]
            table.row(title, rate, shown(median(times), "ms"), shown(p99, "ms"))


def measure(
    program: Path,
    report: Report,
    only: list[str],
    rounds: int,
    events: int,
    topics: int,
    senders: int,
    seconds: float,
) -> None:
    """Events per second of topics with state, and the time until their replies.

    The measurements take turns, each with one node and an empty database. PostgreSQL has its
    default settings, so commits wait for the disk. The handler checks signatures, adds 1 to a
    counter in the state, and fails if a topic skips or repeats a number.

    The first table works on --events waiting events or empty jobs for at most --seconds, 32 at a
    time. One topic and graphile-worker get a tenth of them, and run one at a time. The second
    table compares these rates with the goals, which do not change the exit code.

    In the third table, each sender posts an event over HTTP, or pushes it as a page, and sends the
    next one after the reply. Their handler uses the npm package, which takes runs as lists.

    This needs PostgreSQL and Node.js 26. It runs `npm ci` in scripts/bench/job-queues, and builds
    clients/typescript.
    """
    if events < 1000 or min(rounds, topics, senders, seconds) <= 0:
        raise Failed("give --events at least 1000, and other options more than 0")
    versions = prepare(needs_redis=False, queues=("graphile-worker",))
    build_client()
    cases = backlogs(events, topics) | replies(senders)
    turns: dict[str, list[Any]] = {}
    with temporary_postgres() as server:
        progress(f"PostgreSQL {server.sql('SHOW server_version').split()[0]}, {versions}")
        for number in range(1, rounds + 1):
            for name in only:
                title, options = cases[name]
                part = "replies" if "senders" in options else "waiting"
                with report.attempt(title):
                    figures = turn(program, server, part=part, seconds=seconds, **options)
                    turns.setdefault(name, []).append(figures)
                    progress(f"round {number}, {title}: {figures['rate']:,.0f} per second")
    report_turns(cases, turns)
