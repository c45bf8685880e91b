"""Follows who is present in a topic, over an event stream."""

from __future__ import annotations

import logging
import time
from base64 import b64decode
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing
from datetime import datetime
from functools import partial
from http.client import HTTPException, HTTPResponse
from typing import Any

from ._connection import Connection
from ._json import loads
from ._transport import Transport
from .errors import NoNodeError
from .model import Person, Presence, decode

log = logging.getLogger("waxwing_client")

#: Nodes send a comment after 15 s without an event.
_QUIET_SECONDS_MAX = 45.0
#: The shortest time between two connections.
_PAUSE_SECONDS = 1.0
#: A longer interruption is logged.
_SILENT_SECONDS_MAX = 5.0

Presences = dict[tuple[str, str], Presence]
Stream = tuple[Connection, HTTPResponse]


def read_presence(row: dict[str, Any]) -> Presence:
    """Read a presence from the answer of a node."""
    meta = decode(b64decode(row["meta_base64"])) if "meta_base64" in row else row["meta"]
    since = datetime.fromisoformat(row["since"].replace("Z", "+00:00"))
    return Presence(row["id"], meta, row["node"], since, row["ref"])


def read_list(keys: Iterable[dict[str, Any]]) -> Presences:
    """Read a list of keys with their presences."""
    return {(row["key"], it["id"]): read_presence(it) for row in keys for it in row["metas"]}


def people_of(presences: Presences) -> list[Person]:
    """Group presences by key."""
    people: dict[str, list[Presence]] = {}
    for (key, _), presence in sorted(presences.items()):
        people.setdefault(key, []).append(presence)
    return [Person(key, tuple(theirs)) for key, theirs in people.items()]


def watch(
    transport: Transport, path: str, headers: Mapping[str, str], repeat: bool
) -> Iterator[list[Person]]:
    """Yield who is present, then the new list after each change. Connect again when needed."""
    stream = partial(transport.stream, path, headers, _QUIET_SECONDS_MAX)
    connection, response = stream()
    while True:
        opened = time.monotonic()
        with closing(connection):
            try:
                yield from _lists(response, repeat)
            except (OSError, HTTPException) as error:
                log.debug("the event stream has ended: %r", error)
        connection, response = _reconnect(stream, opened)


def _lists(response: HTTPResponse, repeat: bool) -> Iterator[list[Person]]:
    presences: Presences = {}
    is_partial = False
    for event, data in _events(response):
        if event == "snapshot":
            presences = (presences if is_partial else {}) | read_list(data["keys"])
            is_partial = data["more"]  # a long list arrives in several events
        elif event == "diff":
            for row in data["leaves"]:
                presences.pop((row["key"], row["id"]), None)
            for row in data["joins"] + data["updates"]:
                presences[row["key"], row["id"]] = read_presence(row)
        elif event or not repeat:
            continue
        if not is_partial:
            yield people_of(presences)


def _events(response: HTTPResponse) -> Iterator[tuple[str, Any]]:
    """Yield names and data of events. A comment has no name."""
    event = ""
    for line in response:
        field, _, value = line.decode().rstrip("\n").partition(": ")
        if field == "event":
            event = value
        elif field == "data":
            yield event, loads(value)
        elif field == ":":
            yield "", None


def _reconnect(stream: Callable[[], Stream], opened: float) -> Stream:
    ended = time.monotonic()
    is_logged = False
    while True:
        time.sleep(max(0.0, opened + _PAUSE_SECONDS - time.monotonic()))
        opened = time.monotonic()
        try:
            return stream()
        except NoNodeError as error:
            if not is_logged and time.monotonic() - ended > _SILENT_SECONDS_MAX:
                log.warning("the list of people is not up to date: %s", error)
                is_logged = True
