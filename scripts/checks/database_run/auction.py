"""The handler of a topic that sells one lot after the other. A bid opens the next lot.

Invariant: the handler trusts the nodes. It ignores no repeated bid and no early or old timer, so
each of them appears in the state.
"""

from __future__ import annotations

import os
import random
import time
from datetime import datetime, timezone
from typing import Any

#: A lot is open for this many milliseconds after its first bid.
DURATION = 1500
#: A later bid keeps it open for at least this long.
EXTENSION = 700
FIRST: dict[str, Any] = {"run": None, "best": None, "ends": None, "timer": None, "winners": []}
#: The bids for these topics follow each other closely, and so share commits.
HOT = ["art:hot", "cars:hot"]
#: The most events that share a commit.
RUN_MAX = 64


def answer(call: dict[str, Any]) -> dict[str, Any]:
    state = call["state"] or FIRST
    if call["event"] == "look":
        return {"response": {"winners": state["winners"]}}
    is_hot = call["topic"] in HOT
    time.sleep(random.choice([0] * 50 + [0.03] if is_hot else [0, 0, 0.02, 0.2]))
    # `run` names this answer, and `basis` the answer whose state the call had.
    run = os.urandom(8).hex()
    state = {**state, "run": run, "basis": state["run"], "cause": call["payload"]}
    state |= {"type": call["type"], "time": call["time"]}
    effects = end(state) if call["type"] == "timer" else bid(state)
    if call["type"] == "timer" and call["attempt"] == 1 and random.random() < 0.05:
        # The attempt fails after valid effects. None of them may count.
        effects.append({"type": "unknown"})
    if is_hot and call["payload"].get("amount", 1) % 200 == 0:
        # Only the database finds this fault, so it refuses the complete run.
        effects.append({"type": "timer", "event": "end", "after": "soon"})
    step = {name: value for name, value in state.items() if name not in ("steps", "winners")}
    state["steps"] = [*state.get("steps", []), step | {"in_list": "events" in call}][-RUN_MAX:]
    return {"state": state, "response": {"run": run}, "effects": effects, "runs": takes_lists(call)}


def takes_lists(call: dict[str, Any]) -> bool:
    return str(call["topic"]).startswith("cars:")


def answer_run(probe: dict[str, Any]) -> dict[str, Any]:
    """Answers a list of events, and sends only the last state."""
    run, answers = probe["run"], list[dict[str, Any]]()
    for event in run["events"]:
        answers.append(answer(probe | run | event))
        if "state" in answers[-1]:
            run |= {"state": answers[-1]["state"], "version": run["version"] + 1}
    for replaced in [it for it in answers if "state" in it][:-1]:
        replaced["changed"] = bool(replaced.pop("state"))
    return {"answers": answers}


def bid(state: dict[str, Any]) -> list[dict[str, Any]]:
    bids = filter(None, [state["best"], state["cause"]])
    state["best"] = max(bids, key=lambda bid: int(bid["amount"]))
    wait = EXTENSION if state["ends"] else DURATION
    if state["time"] + wait <= (state["ends"] or 0):
        return []
    state |= {"ends": state["time"] + wait, "timer": state["run"]}
    run_at = datetime.fromtimestamp(state["ends"] / 1000, timezone.utc).isoformat()
    name, when = random.choice([("after", wait / 1000), ("run_at", run_at)])
    return [{"type": "timer", "event": "end", "payload": {"timer": state["run"]}, name: when}]


def end(state: dict[str, Any]) -> list[dict[str, Any]]:
    best = state["best"] or {"id": None}
    sold = {"lot": len(state["winners"]), "winner": best["id"], "run": state["run"]}
    state |= {"best": None, "ends": None, "timer": None, "winners": [*state["winners"], best["id"]]}
    return [
        {"type": "publish", "event": "sold", "payload": sold},
        {"type": "job", "queue": "invoices", "kind": "sold", "payload": sold},
    ]
