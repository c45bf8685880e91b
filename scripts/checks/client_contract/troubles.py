"""Steady load meets one trouble. Three rules judge each run:

1. A pause, a quota or distance ends no connection, and loses only what the quota refuses.
2. In other troubles, each message arrives, or its sender or its receiver gets a report.
3. After the trouble, waits return to their usual length. Distance does not make them grow.
"""

from __future__ import annotations

import json
import os
import signal
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from urllib.request import Request, urlopen

from nodes import Failed, Node, wait_until
from redis import Redis

from .line import Line
from .load import Flow, Load
from .run import PATIENCE, Run

#: Limits in rounds. A join takes up to three round trips.
USUAL_WAIT, DISTANT_WAIT, RECOVERY = 5, 8, 80
#: One WebSocket carries the load of many pages.
SETTINGS = [f"--limits-web-{name}=100000" for name in ("events", "joins", "channels")]


def during(trouble: Callable[[], object], round: Callable[[], None]) -> None:
    """The trouble has a thread of its own, because it can block a round."""
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(trouble)
        while not running.done():
            round()
        running.result()


def pause(load: Load) -> None:
    def resume() -> None:
        time.sleep(2)
        os.kill(load.a.pid, signal.SIGCONT)

    os.kill(load.a.pid, signal.SIGSTOP)
    load.call(60)
    during(resume, lambda: load.round(is_rush=True, round_trip=False))


def quota(load: Load) -> None:
    """16,000 messages press against the quota. A pool of connections has no such backlog."""
    rate, rounds = (400, 20) if load.gateway.has("session") else (20, 1)
    load.a.run("namespace", "create", "default", f"--publish-rate={rate}/s")
    if load.gateway.has("session"):
        # The node refuses messages until this debt is paid, and then only slows a gRPC stream.
        batch = json.dumps([{"topic": "debt", "payload": ""}] * 2 * rate).encode()
        url, headers = f"http://{load.a.http}/v1/publish", {"content-type": "application/json"}
        urlopen(Request(url, batch, headers), timeout=PATIENCE).close()
    for _ in range(rounds):
        load.round(is_rush=True)
    if load.waits[-1] <= 1 and not (load.up.failures() or load.up.reports("warning")):
        raise Failed("the quota has neither slowed nor refused the gateway")
    load.a.run("namespace", "delete", "default")


def distance(load: Load) -> None:
    assert load.run.peer_line
    load.run.peer_line.round_trip = 0.08
    for _ in range(24):
        load.round()
    load.run.peer_line.round_trip = 0
    if statistics.median(load.waits[-5:]) > DISTANT_WAIT:
        raise Failed(f"waits grow with distance, in round trips: {load.waits}")


def drain(load: Load) -> None:
    def stop() -> None:
        grace = "30s" if load.gateway.has("reconnects") else "2s"
        load.a.run("drain", "a", f"--grace={grace}")
        wait_until("a has drained", PATIENCE, lambda: not load.a.is_running())

    during(stop, load.round)


def cut(load: Load) -> None:
    """The line swallows messages in both directions before it breaks."""
    line = load.run.line

    def cut_and_mend() -> None:
        wait_until("a loss", PATIENCE, lambda: min(map(len, line.swallowed.values())) > 90)
        line.cut()
        line.mend()

    line.freeze()
    during(cut_and_mend, load.round)


@dataclass
class Trouble:
    apply: Callable[[Load], None]
    ends_connections: bool = False

    def __call__(self, run: Run) -> str:
        run.peer_line = Line() if self.apply is distance else None
        a, b = run.start("ab", *SETTINGS)
        load = Load(run, a, b, is_behind_line=self.apply is cut)
        for _ in range(3):
            load.round()
        ended = ended_connections(load)
        try:
            self.apply(load)
            if self.ends_connections and not load.gateway.has("reconnects"):
                load.replace_gateway(a if a.is_running() else b)
            settle(load)
            finish(load)
            faults = [fault for flow in load.flows for fault in self._judge(load, flow)]
        except Failed as error:
            faults = [str(error)]
        if not self.ends_connections:
            faults += [f"a connection has ended: {it}" for it in ended_connections(load) - ended]
            failed = [it for one in load.rounds for it in one.answers if it.text and not it.is_ok]
            faults += [f"{it.command}: {it.text}" for it in failed[:1]]
        for node in filter(Node.is_running, run.nodes):
            faults += [f"{node.name} has {it}" for it in metrics(node, "guard_disconnects_total")]
        if faults:
            raise Failed("\n".join(faults))
        sent = sum(flow.sent for flow in load.flows)
        return f"{sent - sum(len(flow.received()[0]) for flow in load.flows)} of {sent}"

    def _judge(self, load: Load, flow: Flow) -> Iterator[str]:
        numbers, in_gaps = flow.received()
        missing, failures = set(range(flow.sent)) - set(numbers), flow.failures()
        unconfirmed = sum(map(int, flow.reports("unconfirmed")))
        if repeated := len(numbers) - len(set(numbers)):
            yield f"{flow.topic}: {repeated} messages arrived twice"
        is_one_connection = flow is load.down or not self.ends_connections
        if is_one_connection and load.gateway.has("session") and numbers != sorted(numbers):
            yield f"{flow.topic}: the order has changed"
        allowed = 0
        if self.apply is cut or (self.apply is drain and not load.gateway.has("reconnects")):
            missing, allowed = missing - in_gaps - set(failures), unconfirmed
        else:
            if self.apply is quota:
                missing -= {number for number, code in failures.items() if is_rate(code)}
                failures = {number: code for number, code in failures.items() if not is_rate(code)}
                if any(map(is_rate, flow.reports("warning"))):
                    allowed = flow.sent - accepted(load, flow)
            if failures or unconfirmed:
                yield f"{flow.topic}: {unconfirmed} unconfirmed, errors {set(failures.values())}"
        if len(missing) > allowed:
            lost = f"{len(missing)} of {flow.sent} are lost, from {min(missing)} to {max(missing)}"
            yield f"{flow.topic}: {lost}; reports explain {allowed}"


TROUBLES = {
    "pause": Trouble(pause),
    "quota": Trouble(quota),
    "distance": Trouble(distance),
    "drain": Trouble(drain, ends_connections=True),
    "cut": Trouble(cut, ends_connections=True),
}


def is_rate(error: str) -> bool:
    return "publish_rate" in error or "faster than its quota" in error


def accepted(load: Load, flow: Flow) -> int:
    """The node's count, because a refusal without an id does not name its messages."""
    node, calls = (load.a, load.calls) if flow is load.up else (load.b, [])
    requests = sum(it.command.startswith("request") and not is_rate(it.text) for it in calls)
    return sum(metrics(node, 'messages_published_total{front="grpc"}').values()) - requests


def settle(load: Load) -> None:
    """Continues the load until three new rounds in a row succeed after the usual wait."""
    first = len(load.rounds)
    for _ in range(RECOVERY):
        load.round()
        latest = load.rounds[first : load.finished][-3:]
        is_ok = all(answer.is_ok for round in latest for answer in round.answers)
        if len(latest) == 3 and is_ok and max(load.waits[-3:]) <= USUAL_WAIT:
            return
        if load.gateway.events("disconnected"):
            raise Failed("the gateway is disconnected")
    answers = (answer for round in load.rounds[load.finished - 1 :] for answer in round.answers)
    oldest = next((f"{it.command}: {it.text}" for it in answers if not it.is_ok), "messages")
    raise Failed(f"waits stay long ({oldest}), in rounds: {load.waits}")


def finish(load: Load) -> None:
    """Each call ends, and exactly the remaining users are subscribed."""
    for answer in load.calls + [answer for round in load.rounds for answer in round.answers]:
        answer()
    for flow in load.flows:
        flow.send(1).value()
        flow.receivers[-1].expect(f"message {flow.topic} {flow.sent - 1}")
    if load.gateway.has("session"):
        rooms = {topic.encode() for topic, arrival in load.users if arrival.is_ok}
        observer = load.run.resources.enter_context(Redis.from_url(f"redis://{load.b.redis}"))

        def wrong() -> set[bytes]:
            return rooms.symmetric_difference(observer.pubsub_channels("room:*"))

        wait_until(lambda: f"the subscriptions of {wrong()}", PATIENCE, lambda: not wrong())


def metrics(node: Node, name: str) -> dict[str, int]:
    """The series of a counter that are above 0."""
    lines = [it for it in node.get("/metrics").splitlines() if it.startswith(f"waxwing_{name}")]
    return {line: count for line in lines if (count := int(line.split()[-1]))}


def ended_connections(load: Load) -> set[str]:
    """What nodes and drivers have reported about the ends of sessions and links."""
    names = "sessions_closed_total", "link_reconnects_total"
    counted = {f"{n.name} has {it}" for n in load.run.nodes for m in names for it in metrics(n, m)}
    return counted.union(*(flow.reports("disconnected") for flow in load.flows))
