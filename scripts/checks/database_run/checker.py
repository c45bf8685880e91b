"""Finds broken promises in the records of a run.

Invariant: no check depends on the speed of the machine. A check compares the order of steps, or
times that enclose the moment of a decision.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from database_run.load import QUEUES, Outcomes

Row = dict[str, Any]
#: The kind of each broken promise, and the details.
Findings = Iterator[tuple[str, object]]
ENDED = ("done", "failed")
NEVER_DONE = ("empty", "failed", "poison")


@dataclass
class Records:
    #: The tables of tables.sql.
    steps: list[Row]
    ledger: list[Row]
    counters: list[Row]
    ticks: list[Row]
    jobs: list[Row]
    #: The batches with changes that no round has seen yet.
    unswept: list[Row]
    #: The calls that handlers and workers have received.
    calls: list[Row]
    #: The payloads that the subscriber has received, by topic.
    messages: dict[str, list[Row]]
    outcomes: Outcomes
    #: The queues of each killed handler, and the times between which it did not run.
    outages: list[tuple[list[str], float, float]]


def check(records: Records) -> dict[str, list[object]]:
    """The findings by kind. There must be none if all writers and all jobs have ended."""
    found = defaultdict(list)
    for part in (commits, results, limits, turns, unique_jobs, attempts, batches, cron, messages):
        for kind, details in part(records):
            found[kind].append(details)
    return found


def starts(records: Records, queue: str) -> list[Row]:
    return [step for step in records.steps if (step["queue"], step["status"]) == (queue, "running")]


def commits(records: Records) -> Findings:
    """A job or a message exists if and only if its transaction has committed."""
    jobs = {job["id"]: job for job in records.jobs}
    stored = Counter(job["payload"].get("token") for job in records.jobs)
    committed = {row["token"] for row in records.ledger}
    for token in records.outcomes.committed - committed:
        yield "lost commit", token
    for row in records.ledger:
        if row["is_cancelled"]:
            continue
        if row["job"] and row["job"] not in jobs:
            yield "lost job", row
        elif row["job"] and not (row["key"] or row["once"]) and stored[row["token"]] != 1:
            yield "lost or doubled job", row
    for tokens, ids in records.outcomes.requests:
        if ids and [jobs.get(id, {}).get("payload", {}).get("token") for id in ids] != tokens:
            yield "lost job", (tokens, ids)
        if {stored[token] for token in tokens} not in ({0}, {1}):
            yield "list of jobs stored in part or twice", tokens
        committed.update(token for token in tokens if stored[token])
    seen = [row["payload"] for row in records.jobs + records.calls]
    seen += records.messages["kept:messages"]
    seen += [change["new"] for change in records.messages["kept:counters"]]
    for token in {payload["token"] for payload in seen if "token" in payload}:
        if token not in committed or token in records.outcomes.rolled_back:
            yield "job or message without a commit", token


def results(records: Records) -> Findings:
    """Each job runs, always with the same id, and has one result with the effects of one run."""
    for step in records.steps:
        if step["old_status"] in ENDED or (
            step["status"] in ENDED and step["old_status"] != "running"
        ):
            yield f"result without a ticket in {step['queue']}", step
    keyed = {row["job"] for row in records.ledger if row["key"]}
    calls, children, published = defaultdict(list), defaultdict(list), defaultdict(set)
    for call in records.calls:
        calls[call["id"]].append(call)
    for job in records.jobs:
        if job["queue"] == "effects":
            children[job["payload"]["parent"]].append(job["payload"]["run"])
    for message in records.messages["kept:effects"]:
        published[message["parent"]].add(message["run"])
    for job in records.jobs:
        id = f"job_{job['id']}"
        own, runs = calls.pop(id, []), children[id]
        is_answered = job["status"] == "done" or job["error"] == "planned"
        if job["status"] not in ENDED:
            yield "job without an end", job
        elif not is_answered and job["attempt"] != QUEUES[job["queue"]]["attempts"]:
            yield "job failed with attempts left", job
        elif is_answered and not any(call["payload"] == job["payload"] for call in own):
            yield "result without a call", job
        elif job["status"] == "done" and job["payload"].get("plan") in NEVER_DONE:
            yield "job done without such an answer", job
        # A crash can undo a start, and a job with a key can then be replaced.
        if len({call["payload"].get("token") for call in own}) > 1 and job["id"] not in keyed:
            yield "one id for two jobs", own
        expected = int(is_answered and "plan" in job["payload"])
        if len(runs) != expected or not set(runs) <= {call["run"] for call in own}:
            yield "lost or doubled effect", (job, runs)
        if published[id] != set(runs):
            yield "message of an effect differs from the result", (job, runs, published[id])
    cancelled = {f"job_{row['job']}" for row in records.ledger if row["is_cancelled"]}
    for id in cancelled & {*children, *published}:
        yield "effect of a cancelled job", id
    for id in calls.keys() - cancelled:
        yield "call without a job", id


def limits(records: Records) -> Findings:
    """The jobs with a ticket exceed no limit of their queue."""
    running: dict[str, dict[int, str]] = defaultdict(dict)
    for step in records.steps:
        queue, groups = QUEUES[step["queue"]], running[step["queue"]]
        if step["status"] != "running":
            groups.pop(step["job"], None)
            continue
        groups[step["job"]] = step["grp"]
        if len(groups) > queue["concurrency"]:
            yield "concurrency exceeded", (step, dict(groups))
        if Counter(groups.values())[step["grp"]] > queue.get("group_limit", math.inf):
            yield "group limit exceeded", (step, dict(groups))
    # From any start to a later one, the queue may use a full bucket and what the time adds.
    rate, lowest = QUEUES["rated"]["rate"], math.inf
    for count, step in enumerate(starts(records, "rated")):
        lowest = min(lowest, count - rate * (step["began"] - records.steps[0]["at"]))
        used = count + 1 - rate * (step["at"] - records.steps[0]["at"]) - lowest
        if used > 1 + rate / 5 + 0.01:
            yield "rate exceeded", step


def turns(records: Records) -> Findings:
    """Groups take turns, and a group starts its jobs by priority and age."""
    hidden, visible = defaultdict(list), {}
    transactions = {}
    passed: dict[str, set[str]] = {}
    for step in records.steps:
        if step["queue"] == "turns" and step["old_status"] is None:
            hidden[step["xact"]].append(step)
            transactions[step["job"]] = step["xact"]
    for step in starts(records, "turns"):
        # The start of one job proves that all jobs of its transaction have committed.
        visible.update({job["job"]: job for job in hidden.pop(transactions[step["job"]], [])})
        if visible.pop(step["job"], None):
            for job in visible.values():
                is_rival = (job["grp"], job["xact"]) == (step["grp"], transactions[step["job"]])
                if is_rival and (job["priority"], job["job"]) < (step["priority"], step["job"]):
                    yield "job started out of order", (step, job)
        if passed.get(step["grp"]):
            yield "group passed over", (step, set(passed[step["grp"]]))
        passed[step["grp"]] = {job["grp"] for job in visible.values()}
        for groups in passed.values():
            groups.discard(step["grp"])


def unique_jobs(records: Records) -> Findings:
    """`key` replaces a job that has not started, and `once` ignores a second job."""
    waiting: dict[str, int] = {}
    started = set()
    for step in records.steps:
        if step["status"] == "running":
            started.add(step["job"])
        elif step["key"]:
            before = waiting.get(step["key"], step["job"])
            if step["job"] in started or (before != step["job"] and before not in started):
                yield "key replaced a started job, or kept a waiting one", step
            waiting[step["key"]] = step["job"]
    tokens = {job["id"]: job["payload"].get("token") for job in records.jobs}
    newest = {row["job"]: row["token"] for row in records.ledger if row["key"]}
    for job, token in newest.items():
        if tokens.get(job) != token:
            yield "job with a key lacks the newest payload", (job, token)
    first: dict[str, int] = {}
    for row in records.ledger:
        if row["once"] and first.setdefault(row["once"], row["job"]) != row["job"]:
            yield "second job with once", row


def attempts(records: Records) -> Findings:
    """A failed attempt is repeated after 2^n seconds. A call to a dead handler does not count."""
    started = {}
    for step in records.steps:
        if step["old_status"] == "scheduled" and step["at"] < step["old_due"]:
            yield "job ready too early", step
        if step["status"] == "running":
            started[step["job"]] = step["began"]
            if step["attempt"] > QUEUES[step["queue"]]["attempts"]:
                yield "too many attempts", step
        is_counted = step["old_status"] == "running" and step["attempt"] == step["old_attempt"]
        if not is_counted or step["status"] == "done":
            continue
        wait = 2 ** step["attempt"]
        earliest, latest = step["began"] + wait - 0.001, step["at"] + wait * 1.25 + 0.001
        if step["status"] == "scheduled" and not earliest <= step["due"] <= latest:
            yield "wrong time for the next attempt", step
        # A timeout counts, and a paused node has timeouts with any handler.
        is_in_time = step["at"] - started[step["job"]] < QUEUES[step["queue"]].get("timeout", 30)
        for queues, killed, back in records.outages:
            is_within = killed < started[step["job"]] and step["at"] < back
            if step["queue"] in queues and is_within and is_in_time:
                yield "attempt counted without a handler", step


def batches(records: Records) -> Findings:
    return batch_ends(records.steps, records.unswept)


def batch_ends(steps: list[Row], unswept: list[Row]) -> Findings:
    """Each batch enqueues one job, after the end of all its jobs, and with their counts."""
    members: dict[int, list[int]] = defaultdict(list)
    statuses, ended = dict[int, str](), set[int]()

    def counts(batch: int) -> dict[str, int]:
        seen = Counter(statuses[job] for job in members[batch])
        return {status: seen[status] for status in (*ENDED, "cancelled")}

    for step in steps:
        statuses[step["job"]] = step["status"]
        if step["old_status"] or not step["payload"]:
            continue
        if batch := step["payload"].get("of"):
            members[batch].append(step["job"])
        elif given := step["payload"].get("batch"):
            batch, total = given["id"], len(members[given["id"]])
            if batch in ended:
                yield "batch ended twice", step
            elif not total or sum(counts(batch).values()) < total:
                yield "batch ended early", step
            elif given != {"id": batch, "total": total, **counts(batch)}:
                yield "batch with wrong counts", (step, counts(batch))
            ended.add(batch)
    for batch in members.keys() - ended - {row["batch"] for row in unswept}:
        if sum(counts(batch).values()) == len(members[batch]):
            yield "batch without an end", batch


def cron(records: Records) -> Findings:
    """Each time of the entry enqueues one job, and so do all times of an outage together."""
    added = [
        step for step in records.steps if (step["queue"], step["old_status"]) == ("cron", None)
    ]
    if sorted(step["xact"] for step in added) != sorted(tick["xact"] for tick in records.ticks):
        yield "cron time without exactly one job", (added, records.ticks)
    if not records.ticks or records.ticks[0]["following"] <= records.ticks[0]["due"] + 3600:
        yield "missed cron times without exactly one job", records.ticks[:2]
    for tick in records.ticks:
        is_next = tick["due"] < tick["following"] <= tick["at"] + 60 and tick["following"] % 60 == 0
        if tick["at"] < tick["due"] or not is_next:
            yield "cron time early, repeated or skipped", tick


def messages(records: Records) -> Findings:
    """Each message arrives. Without repeats, those of a writer and of a row are in order."""
    places: dict[str, int] = {}
    for message in records.messages["kept:messages"]:
        places.setdefault(message["token"], len(places))
    last: dict[int, int] = {}
    for row in records.ledger:
        if row["job"] is None and row["token"] not in places:
            yield "lost message", row
        elif row["job"] is None:
            if places[row["token"]] < last.get(row["writer"], 0):
                yield "message out of order", row
            last[row["writer"]] = places[row["token"]]
    for counter in records.counters:
        rows = [change["new"] for change in records.messages["kept:counters"]]
        versions = list(dict.fromkeys(row["version"] for row in rows if row["id"] == counter["id"]))
        if missing := set(range(1, counter["version"] + 1)) - set(versions):
            yield "lost change of a row", (counter, sorted(missing))
        if versions != sorted(versions):
            pairs = pairwise(versions)
            yield "change of a row out of order", (counter, [(a, b) for a, b in pairs if a > b])
