"""Finds broken promises in the records of auctions.

Invariant: no check depends on the speed of the machine. All times are from the database's clock.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass

from database_run.auction import FIRST
from database_run.checker import Findings, Row
from database_run.pages import Bid

#: After these outcomes, a page can't know whether its bid has counted.
UNCERTAIN = ("no reply", "handler_no_answer", "database_down")
REFUSED = ("busy", "handler_down", "draining")


@dataclass
class Records:
    #: Copied before the tables are read, so each answered bid has committed.
    bids: list[Bid]
    #: The table of auction.sql.
    changes: list[Row]
    #: The payloads of the jobs that the ends of auctions have enqueued.
    invoices: list[Row]

    def steps(self) -> Iterator[tuple[Row, Row]]:
        """Each change, after the previous one of its topic."""
        last: dict[str, Row] = defaultdict(lambda: {"version": 0, "state": FIRST})
        for change in self.changes:
            yield last[change["topic"]], change
            last[change["topic"]] = change

    def winners(self) -> set[tuple[str, int, str]]:
        """Each topic, lot and winner in the newest states."""
        states = {change["topic"]: change["state"] for change in self.changes}
        return {(topic, *sold) for topic in states for sold in enumerate(states[topic]["winners"])}


def check(records: Records) -> dict[str, list[object]]:
    """The findings by kind. There must be none at any time."""
    found = defaultdict(list)
    for part in (bids, chains, ends):
        for kind, details in part(records):
            found[kind].append(details)
    return found


def bids(records: Records) -> Findings:
    """An answered bid counts once, a refused one never, and any other at most once."""
    counted = defaultdict(list)
    for change in records.changes:
        if (state := change["state"])["type"] == "event":
            counted[state["cause"]["id"]].append((change["topic"], state["run"]))
    for bid in records.bids:
        if len(counted[bid.id]) > 1:
            yield "bid counts twice", bid
        elif bid.outcome == "ok" and counted[bid.id] != [(bid.topic, bid.run)]:
            yield "answered bid is lost", bid
        elif bid.outcome in REFUSED and counted[bid.id]:
            yield "refused bid counts", bid
        elif bid.outcome not in ("ok", *REFUSED, *UNCERTAIN):
            yield "unexpected error", bid


def chains(records: Records) -> Findings:
    """Each state is the answer to a call with the previous state, and has the next version."""
    for before, change in records.steps():
        follows = change["state"]["basis"] == before["state"]["run"]
        if not follows or change["version"] != before["version"] + 1:
            yield "broken chain", (change["topic"], change["version"])


def ends(records: Records) -> Findings:
    """Only the newest timer ends a lot, once and not early. Its job commits with it."""
    endings = Counter[str]()
    for before, change in records.steps():
        old, state = before["state"], change["state"]
        if state["type"] != "timer":
            continue
        endings[state["run"]] += 1
        where = (change["topic"], change["version"])
        if state["cause"]["timer"] != old["timer"]:
            yield "replaced or repeated timer fires", where
        # The call's time is rounded to milliseconds.
        elif min(state["time"], change["at"] * 1000) + 1 < old["ends"]:
            yield "timer is early", (*where, old["ends"] - state["time"])
    invoices = Counter(invoice["run"] for invoice in records.invoices)
    for run in (endings - invoices) + (invoices - endings):
        yield "end and job differ", run
