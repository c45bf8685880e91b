#!/usr/bin/env python3
"""Checks topics with state: pages bid in auctions while nodes, handlers and PostgreSQL fail.

Each fault meets runs of several events. If RELEASED_BIN names the program of the latest release,
one node runs it, and is the dispatcher for a while before each fault.

Without --minutes, the run has a few short faults, and the checker must then find planted bugs.
"""

from __future__ import annotations

import os
import time
from collections import Counter
from contextlib import ExitStack
from copy import copy
from pathlib import Path

from database_run.auction_checker import Records, check
from database_run.faults import inject_faults, main, plant, say
from database_run.pages import Crowd
from database_run.system import PATIENCE, System, web_address
from nodes import Failed, wait_until

SHORT_FAULTS = [
    ["kill handlers"],
    ["kill dispatcher"],
    ["kill database"],
    ["kill node", "kill database", "pause handler"],
]

#: The finding that each bug must cause, a text in the SQL functions, and its replacement. The bugs
#: of a round are planted together. No bug causes another finding of its round or of a later one.
BUGS = [
    {
        "timer is early": ("greatest(fires, now())", "fires - interval '600 ms'"),
        "replaced or repeated timer fires": (
            "DELETE FROM waxwing.jobs\n  WHERE namespace = job.namespace",
            "UPDATE waxwing.jobs SET key = NULL WHERE namespace = job.namespace",
        ),
        "refused bid counts": (
            "event_id := ids[i];",
            "event_id := ids[i]; IF event_id % 4 = 0 THEN outcome := 'refused'; END IF;"
            " error_state := 'WX429'; error_text := 'planted'; error_hint := '';",
        ),
    },
    {
        "answered bid is lost": (
            "WHERE json_typeof(a.state) <> 'null'",
            "WHERE json_typeof(a.state) <> 'null' AND (a.job).id % 4 <> 1",
        ),
        "bid counts twice": (
            "for_page := '[]';",
            "for_page := '[]'; IF job.id % 4 = 2 AND waxwing._is_of_page(job) THEN"
            " PERFORM waxwing._send(job.namespace, job.grp, job.payload, NULL); END IF;",
        ),
    },
    {"broken chain": ("SET version = excluded.version,", "SET version = excluded.version + 1,")},
]


def open_pages(stack: ExitStack, system: System, seed: int) -> Crowd:
    flags = ["--state", "--history", "1000 24h 1MB"]
    system.add_rule("art:*", *flags, handler=system.handlers[0])
    system.add_rule("cars:*", *flags, "--handler-calls=4", handler=system.handlers[1])
    system.wait_for_rules()
    claims = ["--issuer=faults", "--subscribe=*", "--expires=24h"]
    token = system.nodes[0].run("-q", "token", "mint", "--sign-with", system.secret, *claims)
    crowd = Crowd([web_address(node) for node in system.nodes], token.strip(), seed)
    stack.enter_context(crowd.running())

    def have_joined() -> bool:
        crowd.raise_errors()
        return all(page.has_joined for page in crowd.pages)

    wait_until(lambda: f"all pages join; last refusal: {crowd.refused_join}", PATIENCE, have_joined)
    return crowd


def read_records(system: System, crowd: Crowd) -> Records:
    crowd.raise_errors()
    bids = [copy(bid) for bid in crowd.bids[:]]
    system.sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
    changes = system.sql("SELECT * FROM changes ORDER BY place")
    jobs = system.sql("SELECT payload FROM waxwing.jobs WHERE queue = 'invoices'")
    system.sql("COMMIT")
    return Records(bids, changes, [job["payload"] for job in jobs])


def finish_auctions(system: System, crowd: Crowd) -> Records:
    """Stops the bids, and waits for the end of each auction."""
    crowd.bidding.clear()
    unfinished = (
        "SELECT topic FROM waxwing.states WHERE state->>'ends' IS NOT NULL UNION SELECT grp FROM"
        " waxwing.jobs WHERE queue <> 'invoices' AND status NOT IN ('done', 'failed')"
    )
    wait_until(
        lambda: f"these auctions end: {system.sql(unfinished)}",
        PATIENCE,
        lambda: not crowd.open_bids and not system.sql(unfinished),
        pause=0.2,
    )
    return read_records(system, crowd)


def report(crowd: Crowd, records: Records) -> None:
    outcomes, winners = Counter(bid.outcome for bid in records.bids), records.winners()
    states = [(before["state"], change["state"]) for before, change in records.steps()]
    replaced = sum(bool(old["timer"]) and new["timer"] == new["run"] for old, new in states)
    counted = sum(new["type"] == "event" for _, new in states)
    say(
        f"bids: {dict(outcomes.most_common())}; {counted} have counted; {len(winners)} auctions "
        f"have ended; late bids have replaced {replaced} timers"
    )
    shared = Counter(it["state"]["in_list"] for it in records.changes if it["shared"] > 1)
    say(f"events that have shared a commit: {shared[False]} singly, {shared[True]} in lists")
    found = check(records)
    for kind, cases in found.items():
        say(f"{kind}: {len(cases)} times, first {cases[:3]}")
    if found:
        raise Failed("a promise is broken")
    if not (outcomes["ok"] and winners and replaced):
        raise Failed("the run had no answered bid, no winner or no replaced timer")

    def differences() -> list[object]:
        crowd.raise_errors()
        return [
            (page.number, sold)
            for page in crowd.pages
            for sold in page.winners.copy() ^ {sold for sold in winners if sold[0] in page.topics}
        ]

    wait_until(
        lambda: f"the pages show the winners; missing or wrong: {differences()[:10]}",
        PATIENCE,
        lambda: not differences(),
        pause=0.2,
    )
    say(f"all pages agree on the winners; they have loaded them {crowd.loads} times after a loss")


def find_bugs(system: System, crowd: Crowd, bugs: dict[str, tuple[str, str]]) -> None:
    missing = set(bugs)
    if early := missing & set(check(read_records(system, crowd))):
        raise Failed(f"found without their bugs: {early}")
    plant(system.db, bugs)

    def are_found() -> bool:
        missing.difference_update(check(read_records(system, crowd)))
        return not missing

    wait_until(lambda: f"the checker finds {missing}", PATIENCE, are_found, pause=0.3)
    say(f"found the planted bugs: {', '.join(bugs)}")


def run(program: Path, folder: Path, seed: int, minutes: float, ports: int) -> None:
    with ExitStack() as stack:
        released = Path(path).resolve() if (path := os.environ.get("RELEASED_BIN")) else None
        system = System(stack, program, folder, ports, "auction.sql", released)
        crowd = open_pages(stack, system, seed)

        def wait_for(what: str, condition: str) -> None:
            crowd.raise_errors()
            query = f"SELECT 1 FROM changes WHERE {condition} AND at > %s LIMIT 1"
            system.wait_for(what, query, time.time())

        def wait_working() -> None:
            if released:
                system.hand_over(system.nodes[-1])
            wait_for("an auction ends", "state->>'type' = 'timer'")
            if released:
                system.hand_over(system.nodes[0])
            wait_for("single calls share a commit", "shared > 1 AND topic = 'art:hot'")
            wait_for("a list is stored", "(state->'in_list')::boolean")

        crowd.bidding.set()
        inject_faults(system, wait_working, seed, minutes, SHORT_FAULTS)
        if not minutes:
            system.end_tickets()
        records = finish_auctions(system, crowd)
        (folder / "changes.txt").write_text("\n".join(map(str, records.changes)))
        report(crowd, records)
        if any(bid.outcome == "draining" for bid in records.bids):
            raise Failed("a node has refused a bid with `draining`, but no node has drained")
        if not minutes:
            crowd.bidding.set()
            for bugs in BUGS:
                find_bugs(system, crowd, bugs)


if __name__ == "__main__":
    main(run, __doc__)
