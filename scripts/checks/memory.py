#!/usr/bin/env python3
"""Lists what a client or a peer can make a node keep, and floods a small node with each item.

In each case, the peak of a new node must stay below the limit. Meanwhile a healthy page receives
every message of a backend, and health checks pass. New pages connect when the crowd has gone. The
case `files` fills the only port of a platform's node up to its limit of open files instead.

These items have no flood: removed users, of which the cluster holds 100,000; leases; the records of
handlers' stays and of occupancy, which are presences; and a peer's full presence state, which has
`limits.presence_transfer`.

`--without-limit` shows what each flood takes from a node that has no limit.
"""

from __future__ import annotations

import argparse
import os
import resource
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import memory_floods as floods
from memory_floods import STORM, held_by_redis, stall
from memory_site import Site
from memory_wire import SUBSCRIBE, WATCH, command
from nodes import Failed, Node


@dataclass(frozen=True)
class Check:
    """How a node holds an item in check."""

    rule: str
    #: The actions of `waxwing_memory_shed_total` of which a flood must cause one.
    actions: str = ""
    #: Whether the node refuses new connections at the end of a flood.
    fills_node: bool = False


CLOSED = Check("counted; the node closes stalled clients from 50%", "closed")
CLOSED_OR_REFUSED = Check("counted; the node closes or refuses the connection", "closed refused")
PAGES_REFUSED = Check("measured; refused from 70%, and joins from 80%", "refused")
REFUSED = Check("measured; refused from 95%", "refused", fills_node=True)
PEER_REFUSES = Check("measured; the peers refuse it from 88%", fills_node=True)
EVICTED = Check("counted; `limits.history` is a quarter of the memory, and less from 45%")


@dataclass(frozen=True)
class Row:
    item: str
    check: Check
    flood: Callable[[Site], None]
    #: A debug build takes 80 MiB for itself.
    limit_mib: int = 160
    nodes: int = 1
    #: Raises the limits that would end the flood before the memory does.
    flags: str = ""


def large(item: str, check: Check, flood: Callable[[Site], None]) -> Row:
    """A row whose many connections need a larger node."""
    return Row(item, check, flood, limit_mib=256)


MANY = "--limits-topic=8KiB --limits-patterns=100000 --limits-watches=100000"
FAST = "--limits-web-bytes=1GiB --limits-web-joins=100000 --limits-web-events=100000"
CASES = {
    # Output that a client does not read
    "stalled-phoenix": large("messages for phoenix.js", CLOSED, partial(stall, Site.page, 520, 2)),
    "stalled-pusher": large(
        "messages for Pusher", CLOSED, partial(stall, floods.pusher_reader, 520, 2)
    ),
    "stalled-cable": large(
        "messages for Action Cable", CLOSED, partial(stall, floods.cable_reader, 520, 2)
    ),
    "stalled-events": large(
        "messages for event streams", CLOSED, partial(stall, floods.event_reader, 520, 2)
    ),
    "stalled-polls": large(
        "messages for long polls", CLOSED, partial(stall, floods.poll_reader, 520, 2)
    ),
    "stalled-watchers": large("snapshots for watchers", CLOSED, floods.stall_watchers),
    "stalled-grpc": large("messages for gRPC", CLOSED, partial(stall, floods.grpc_reader, 70, 16)),
    "stalled-redis": large(
        "messages for Redis", CLOSED, partial(stall, floods.redis_reader, 70, 16)
    ),
    "stalled-groups": Row(
        "queues of groups and their requests", CLOSED, floods.unanswered_requests
    ),
    "unread-replies": Row("replies to requests", CLOSED, floods.unread_replies),
    "unread-replays": Row("missed messages of subscribers", CLOSED, floods.unread_replays),
    "unread-http": Row("history in HTTP responses", CLOSED_OR_REFUSED, floods.unread_http),
    "unread-grpc": Row("history in gRPC responses", CLOSED_OR_REFUSED, floods.unread_grpc),
    "unread-lists": Row("lists of presences", CLOSED, floods.unread_lists),
    # Input that a client does not finish
    "unfinished-websocket": large("WebSocket messages", CLOSED, floods.unfinished_frames),
    "unfinished-web": large(
        "bodies on the web port",
        CLOSED_OR_REFUSED,
        lambda site: floods.unfinished_bodies(site, site.web),
    ),
    "unfinished-http": large(
        "bodies on the HTTP port",
        CLOSED_OR_REFUSED,
        lambda site: floods.unfinished_bodies(site, site.node.http),
    ),
    "unfinished-redis": large("Redis commands", CLOSED, floods.unfinished_commands),
    "unfinished-multi": large(
        "Redis transactions", CLOSED, partial(held_by_redis, floods.TRANSACTION, b"+QUEUED")
    ),
    "long-names": large(
        "Redis channels above `limits.topic`",
        CLOSED,
        partial(held_by_redis, command("SUBSCRIBE", "x" * 60_000), b":1\r\n"),
    ),
    "unfinished-session": large(
        "frames of sessions", CLOSED, lambda site: floods.unfinished_calls(site, "Session/Open")
    ),
    "unfinished-call": large(
        "gRPC calls", CLOSED, lambda site: floods.unfinished_calls(site, "PubSub/Publish")
    ),
    "connections": large(
        "connections and their heads", CLOSED_OR_REFUSED, floods.storm_of_connections
    ),
    # State of clients that keep up
    "pages": large("pages", PAGES_REFUSED, floods.storm_of_pages),
    "channels": Row("channels of pages", PAGES_REFUSED, floods.channels, flags=f"{FAST} {MANY}"),
    "sessions": Row("sessions, also while they linger", REFUSED, floods.sessions),
    "subscriptions": Row(
        "subscriptions and topics", REFUSED, partial(floods.long_topics, SUBSCRIBE), flags=MANY
    ),
    "patterns": Row("patterns, also on a peer", REFUSED, floods.patterns, 144, 2, MANY),
    "watches": Row("watches", REFUSED, partial(floods.long_topics, WATCH), flags=MANY),
    "presences": Row("presences", REFUSED, floods.new_presences),
    "metadata": Row("metadata that grows", REFUSED, floods.growing_presences),
    "http-presences": Row(
        "presences without a session, and their writers", REFUSED, floods.http_presences
    ),
    # History
    "history": Row("messages in history", EVICTED, partial(floods.long_history, "log")),
    "stored": Row(
        "messages that wait for the store", EVICTED, partial(floods.long_history, "stored")
    ),
    "topics": Row("topics in history", EVICTED, floods.tiny_topics),
    "keys": Row(
        "idempotency keys",
        Check("one for each 512 bytes of `limits.history`"),
        floods.idempotency_keys,
        flags="--limits-history=1MiB",
    ),
    # Peers
    "peer-presences": Row(
        "presences of a peer", PEER_REFUSES, floods.presences_of_peer, nodes=2, flags=MANY
    ),
    "peer-history": Row(
        "copies of a peer's history", EVICTED, partial(floods.long_history, "log"), nodes=2
    ),
    "frozen-peer": Row(
        "messages that a peer has not acknowledged",
        Check("`limits.link_window`, an eighth of the memory"),
        floods.frozen_peer,
        nodes=2,
    ),
    # Bounded tables
    "handler-calls": Row(
        "calls that a handler has not answered",
        Check("`limits.handler_bytes`, 16 MiB"),
        partial(floods.handler_calls, 1),
        flags=FAST,
    ),
    "handler-tenants": Row(
        "such calls of many tenants",
        Check("64 KiB for each tenant from 80%"),
        partial(floods.handler_calls, 30),
        flags=FAST,
    ),
    "live-parts": Row(
        "HTML of live parts",
        Check("`limits.live_bytes`, a sixteenth of the memory"),
        floods.live_parts,
        flags=FAST,
    ),
    "tenants": Row(
        "meters and rates of tenants",
        Check("25,000 meters, and 65,536 idle namespaces"),
        floods.tenants,
    ),
    "incidents": Row("refusals and ended connections", Check("10 MiB"), floods.incidents),
    "scripts": Row("Redis scripts", Check("10,000, without their text"), floods.scripts),
    "client-names": large(
        "names of Redis clients",
        Check("256 bytes"),
        partial(held_by_redis, command("CLIENT", "SETNAME", "x" * 60_000), b"\r\n"),
    ),
}


def check_memory(site: Site, row: Row, has_limit: bool) -> None:
    site.start(*row.flags.split(), *[f"--limits-memory={row.limit_mib}MiB"] if has_limit else [])
    with site.healthy_page(stays_connected=row.check.fills_node):
        row.flood(site)
    shed = site.shed()
    if site.peak_mib() < row.limit_mib:
        site.crowd.close()
        site.serve_page(site.page("healthy"))
    if site.peak_mib() >= row.limit_mib:
        raise Failed(f"the peak exceeds {row.limit_mib} MiB; shed clients: {shed}")
    if row.check.actions and not any(map(shed.get, row.check.actions.split())):
        raise Failed(f"the flood is too small, or waxwing_memory_shed_total lacks it: {shed}")


def check_files(site: Site) -> None:
    files = 512
    site.start_on_platform(files)
    with site.healthy_page():
        pages = len(list(iter(site.visit, None)))
    if pages < files // 2:
        raise Failed(f"only {pages} pages connected")
    site.crowd.close()
    site.serve_page(site.page("healthy"))


def passes(program: Path, name: str, has_limit: bool) -> bool:
    started, verdict = time.monotonic(), "ok"
    with ExitStack() as stack:
        row = CASES.get(name)
        site = Site(stack, program, row.nodes if row else 1)
        try:
            if row:
                check_memory(site, row, has_limit)
            else:
                check_files(site)
        except (Failed, OSError) as error:
            verdict = f"FAILED: {error}\n  repeat: {sys.argv[0]} {program} --case {name}"
            verdict += f"\n  {row.item}: {row.check.rule}" if row else ""
        peak = site.peak_mib() if all(map(Node.is_running, site.nodes)) else "?"
        print(f"{name:21}{peak:>4} MiB {time.monotonic() - started:4.1f} s  {verdict}", flush=True)
    return verdict == "ok"


def main() -> int:
    names = [*CASES, "files"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, nargs="?", default=os.environ.get("WAXWING_BIN"))
    parser.add_argument("--case", action="append", choices=names)
    parser.add_argument("--without-limit", action="store_true")
    options = parser.parse_args()
    if not options.program:
        parser.error("name the program, or set WAXWING_BIN")
    # The node reserves a tenth of its files.
    needed, (_, allowed) = STORM * 5 // 4, resource.getrlimit(resource.RLIMIT_NOFILE)
    if allowed < needed:
        parser.error(f"the check needs {needed} open files; raise the hard limit (ulimit -Hn)")
    resource.setrlimit(resource.RLIMIT_NOFILE, (needed, allowed))
    program, has_limit = options.program.resolve(), not options.without_limit
    results = [passes(program, name, has_limit) for name in options.case or names]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
