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
FIRST: dict[str, Any] = {"run": None, "bids": [], "ends": None, "timer": None, "winners": []}


def answer(call: dict[str, Any]) -> dict[str, Any]:
    state = call["state"] or FIRST
    if call["event"] == "look":
        return {"response": {"winners": state["winners"]}}
    time.sleep(random.choice([0, 0, 0.02, 0.2]))
    # `run` names this answer, and `basis` the answer whose state the call had.
    run = os.urandom(8).hex()
    state = {**state, "run": run, "basis": state["run"], "cause": call["payload"]}
    state |= {"type": call["type"], "time": call["time"]}
    effects = end(state) if call["type"] == "timer" else bid(state)
    if call["type"] == "timer" and call["attempt"] == 1 and random.random() < 0.05:
        # The attempt fails after valid effects. None of them may count.
        effects.append({"type": "unknown"})
    return {"state": state, "response": {"run": run}, "effects": effects}


def bid(state: dict[str, Any]) -> list[dict[str, Any]]:
    state["bids"] = [*state["bids"], state["cause"]]
    wait = EXTENSION if state["ends"] else DURATION
    if state["time"] + wait <= (state["ends"] or 0):
        return []
    state |= {"ends": state["time"] + wait, "timer": state["run"]}
    run_at = datetime.fromtimestamp(state["ends"] / 1000, timezone.utc).isoformat()
    name, when = random.choice([("after", wait / 1000), ("run_at", run_at)])
    return [{"type": "timer", "event": "end", "payload": {"timer": state["run"]}, name: when}]


def end(state: dict[str, Any]) -> list[dict[str, Any]]:
    best = max(state["bids"], key=lambda bid: int(bid["amount"]), default={"id": None})
    sold = {"lot": len(state["winners"]), "winner": best["id"], "run": state["run"]}
    state |= {"bids": [], "ends": None, "timer": None, "winners": [*state["winners"], best["id"]]}
    return [
        {"type": "publish", "event": "sold", "payload": sold},
        {"type": "job", "queue": "invoices", "kind": "sold", "payload": sold},
    ]
