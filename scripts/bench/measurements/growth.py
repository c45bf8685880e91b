"""Ordinary operations on a cluster with very many tenants, topics, presences or sessions."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import ExitStack
from importlib.util import find_spec
from pathlib import Path
from statistics import median
from typing import Any

from nodes import Failed, Node

from measurements.growth_events import Cluster, Cost
from measurements.grpc_sessions import field, publish, subscribe, track, watch
from measurements.report import Report, progress
from measurements.tools import PATIENCE_S, memory

PAUSE_MAX_MS = 100
CALLS_AT_ONCE = 500
WATCHED_TENANTS = 500
ROOM_SIZE = 10
STORED = '[[app.rule]]\npattern = "inbox:*"\nhistory = "100 1h"\nstore = true\n'
UNRELATED = '[[app.rule]]\npattern = "news:*"\nhistory = "10 1h"\n'
#: `SetTopicRuleRequest.rule` with a pattern and its history.
TENANT_RULE = field(2, field(1, b"user:*") + field(4, b"100 1h"))
#: `CreateKeyRequest.rights` for publishes, subscriptions and presence on all topics.
TENANT_RIGHTS = field(4, field(1, b"*") + field(2, b"*") + field(3, b"*"))


def create_tenants(node: Node, names: Sequence[str]) -> list[str]:
    """Stores a namespace, a rule and a key for each name in the Raft group. Returns the keys."""
    # The other measurements run without this package.
    import grpc

    def call_all(method: str, fields: bytes = b"") -> list[bytes]:
        """Each request has a name as its first field. The client has no classes for them."""
        call: Any = channel.unary_unary(f"/waxwing.v1.Control/{method}")
        answers, metadata = [], [("authorization", f"Bearer {node.key}")]
        for at in range(0, len(names), CALLS_AT_ONCE):
            requests = (field(1, name.encode()) + fields for name in names[at : at + CALLS_AT_ONCE])
            calls = [call.future(request, PATIENCE_S, metadata) for request in requests]
            try:
                answers += [it.result() for it in calls]
            except grpc.RpcError as error:
                raise Failed(f"{method}: {error.details()}") from None
        return answers

    with grpc.insecure_channel(node.grpc, [("grpc.enable_http_proxy", 0)]) as channel:
        call_all("CreateNamespace")
        call_all("SetTopicRule", TENANT_RULE)
        answers = call_all("CreateKey", TENANT_RIGHTS)
    # The text of the key is the last field of an answer.
    return [re.findall(rb"wx_[\w-]+\Z", answer)[0].decode() for answer in answers]


def tenants(cluster: Cluster, size: int) -> None:
    cluster.start("--control-keys=true")
    # A cluster stores at most 10,000 namespaces, so the last tenant is a part of the size.
    *names, last = (f"org-{number}" for number in range(size))
    before = memory([cluster.nodes[1].pid])
    with cluster.event("import"):
        keys = create_tenants(cluster.loaded, names)
    grown = memory([cluster.nodes[1].pid]) - before
    progress(f"  a stored tenant takes {grown / len(names):,.0f} bytes on each node")
    joins = b"".join(map(subscribe, ("user:1", "user:2", "room:1")))
    joins += track("room:1", "ann") + track("room:1", "bob")
    messages = 5 * (publish("user:1") + publish("user:2"))
    for number, (name, key) in enumerate(zip(names, keys, strict=True)):
        cluster.clients.open(joins, messages, name, key)
        if number < WATCHED_TENANTS:
            cluster.watchers.open(watch("room:1") + subscribe("user:1"), b"", name, key)
    cluster.wait_loaded("presence", "presences", 2 * len(names), 2 * len(cluster.watchers.sessions))
    with cluster.event("one more tenant"):
        create_tenants(cluster.loaded, [last])


def store(cluster: Cluster, size: int) -> None:
    cluster.start("--limits-history=2GiB", "--limits-namespace-history=2GiB", rules=STORED)
    cluster.clients.open_gateways(publish(f"inbox:{number}") for number in range(size))
    cluster.wait_loaded("history", "topics", size)
    cluster.clients.close()
    cluster.clients = cluster.clients_of(cluster.loaded)
    with cluster.event("an unrelated rule"):
        cluster.set_rules(STORED + UNRELATED)
        for node in cluster.live():
            node.reload()
    # The user has no messages, so the figures are those of the search.
    with cluster.event("delete a user's messages"):
        cluster.loaded.run("--timeout=50s", "history", "delete", "--user", "ann")


def in_room(number: int) -> bytes:
    return track(f"room:{number // ROOM_SIZE}", f"user{number}")


def watch_rooms(cluster: Cluster, size: int, step: int) -> None:
    rooms = range(0, size // ROOM_SIZE, step)
    cluster.watchers.open_gateways(watch(f"room:{room}") for room in rooms)
    cluster.wait_loaded("presence", "presences", size, ROOM_SIZE * len(rooms))


def presences(cluster: Cluster, size: int) -> None:
    cluster.start()
    cluster.clients.open_gateways(map(in_room, range(size)))
    watch_rooms(cluster, size, step=10)


def sessions(cluster: Cluster, size: int) -> None:
    # One process moves all sessions, which takes longer than the default linger.
    cluster.start(f"--limits-sessions={2 * size + 1_000}", "--presence-linger=60s")
    for number in range(size):
        cluster.clients.open(subscribe(f"user:{number}") + in_room(number))
    watch_rooms(cluster, size, step=1)


#: The function that loads the cluster, and its size.
PARTS = {
    "tenants": (tenants, 10_000),
    "store": (store, 1_000_000),
    "presences": (presences, 1_000_000),
    "sessions": (sessions, 100_000),
}


def add_row(report: Report, part: str, event: str, costs: Sequence[Cost]) -> None:
    cpu_s, pause_ms, broken_links, leaves = zip(*costs, strict=True)
    is_missed = median(pause_ms) > PAUSE_MAX_MS or any(broken_links) or any(leaves)
    report.has_failed |= is_missed
    figures = (f"{it:,.0f}" for it in (median(pause_ms), sum(broken_links), sum(leaves)))
    report.row(part, event, f"{median(cpu_s):.1f}", *figures, "MISSED" if is_missed else "reached")


def measure(program: Path, report: Report, only: list[str], scale: float, rounds: int) -> None:
    """What a join, a drain, a kill and a restart cost when one of three nodes has a large load.

    tenants    10,000 tenants in the Raft group, each with a rule, a key, a session and presences
    store      1,000,000 topics with one stored message each
    presences  1,000,000 presences in rooms of 10, of which one in ten is watched
    sessions   100,000 gRPC sessions, each with a topic with history and a watched presence

    `--scale` multiplies these sizes. Sessions resume on another node at the drain and after the
    kill. An event lasts until the nodes have converged and are at rest.

    CPU time is that of the nodes that run after the event. A pause is the longest wait of another
    tenant's publish, capped by the CPU time that its node used meanwhile. Both are medians. Broken
    links and false leaves are sums of all rounds. A link breaks if a running peer is silent for too
    long, and each direction counts. A leave is false because every client resumes.

    The targets are a pause of at most 100 ms, no broken link and no false leave. The measurement
    needs the Python package of Waxwing's client.
    """
    if min(scale, rounds) <= 0:
        raise Failed("give --scale and --rounds more than 0")
    if not find_spec("waxwing_client"):
        raise Failed("waxwing_client is missing; set PYTHON to a Python that has clients/python")
    figures = ("CPU s", "Pause ms", "Broken links", "False leaves")
    report.headings = ("Part", "Event", *figures, "Verdict")
    for part in only:
        load, full_size = PARTS[part]
        size = max(ROOM_SIZE, round(scale * full_size))
        costs: dict[str, list[Cost]] = {}
        for number in range(rounds):
            progress(what := f"{part}, round {number + 1} of {rounds}")
            with report.attempt(what), ExitStack() as stack:
                cluster = Cluster(stack, program, costs)
                load(cluster, size)
                cluster.operate()
        for event, of_rounds in costs.items():
            add_row(report, f"{part}, {size:,}", event, of_rounds)
