"""HTTP requests to the first node that answers, over connections that stay open."""

from __future__ import annotations

import os
import random
import socket
import ssl
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from http.client import HTTPException, HTTPResponse, IncompleteRead
from typing import Any, TypeVar

from ._connection import Address, Connection, SilentError
from ._faults import (
    Unreached,
    error_of_node,
    is_temporary,
    is_unprocessed,
    no_node,
    refusal,
    unknown_behind_proxy,
    unknown_outcome,
)
from ._files import FromFiles
from ._json import loads
from ._once import ONCE_SECONDS, TEMPORARY_CODES
from ._trace import trace_header
from .errors import WaxwingError

T = TypeVar("T")

#: A proxy may close an idle connection long before the node does.
_IDLE_SECONDS_MAX = 5.0
#: The shortest time that a step gets.
_SECONDS_MIN = 0.1
#: How long a publish tries again while no node accepts it, and the longest pause between tries.
_RETRY_SECONDS = 2.0
_PAUSE_SECONDS_MAX = 0.25
#: After these tries have failed, publishes make none for this long. Otherwise an outage would keep
#: all threads of a web server waiting.
_OUTAGE_SECONDS = 10.0
#: Nodes refuse a longer path. For a much longer one, their answer has no reason.
_PATH_LENGTH_MAX = 8 << 10
#: Decides the order of shuffled addresses, with the process id. Containers share their ids.
_SEED = os.urandom(8).hex()


class _Connections(dict[Address, Connection]):
    """The open connections of one thread. They close when the thread ends."""

    def __init__(self) -> None:
        super().__init__()
        self.process = os.getpid()

    def close(self) -> None:
        for connection in self.values():
            connection.close()
        self.clear()

    def __del__(self) -> None:
        self.close()


class Transport:
    """Sends requests. Several threads can use it at the same time."""

    def __init__(
        self,
        addresses: Sequence[Address],
        headers: Mapping[str, str],
        key: Callable[[], str],
        tls: FromFiles[ssl.SSLContext] | None,
        timeout: float,
        *,
        shuffle: bool,
    ) -> None:
        self._addresses = tuple(addresses)
        self._shuffle, self._shuffled_for = shuffle, 0
        self._headers = dict(headers)
        self.key = key
        self._tls = tls
        self._timeout = timeout
        self._thread = threading.local()
        self._outage_until = 0.0

    def close(self) -> None:
        """Close the connections of this thread."""
        self._connections().close()

    def interrupter(self) -> Callable[[], None]:
        """Return a function with which another thread ends the waiting request of this one."""
        connections = self._connections()

        def interrupt() -> None:
            for connection in list(connections.values()):
                if sock := connection.sock:
                    with suppress(OSError):
                        # The method of a TLS socket would also turn the encryption off.
                        socket.socket.shutdown(sock, socket.SHUT_RDWR)

        return interrupt

    def prefer_next(self) -> None:
        """Begin later requests with another node."""
        self._try_last(self._order()[0])

    def request(
        self,
        method: str,
        path: str,
        body: bytes | None = None,
        headers: Mapping[str, str | bytes] | None = None,
        *,
        repeatable: bool = True,
        patience: float = 0.0,
        final: str | None = None,
        keyed: bool = False,
    ) -> Any:
        """Return the JSON value of the answer.

        If a request is not `repeatable`, it is sent again only if no node can have carried it out.
        `patience` is for requests whose answer may take longer than the timeout. After an error
        with the code `final`, the request is not sent again. A `keyed` publish is sent again until
        the timeout, even if a node may have carried it out.
        """
        _check_path(path)
        all_headers = {**self._own_headers(), **trace_header(), **(headers or {})}
        end = time.monotonic() + (min(self._timeout, ONCE_SECONDS) if keyed else self._timeout)

        def attempt(address: Address, until: float) -> Any:
            connection = self._connection(address)
            try:
                connection.set_timeout(_left(until))
                is_sent = _send(connection, method, address.path + path, body, all_headers)
                connection.set_timeout(max(_left(until if repeatable or keyed else end), patience))
                try:
                    response = _response(connection)
                    return _value(address, response, response.read(), repeatable, final)
                except (OSError, HTTPException) as error:
                    if repeatable or not is_sent or is_unprocessed(error):
                        raise Unreached(error) from error
                    raise unknown_outcome(address, error) from error
                finally:
                    connection.touch()
            except BaseException as error:
                if not isinstance(error, WaxwingError) or error.code == "outcome_unknown":
                    self._close(address)
                    self._try_last(address)
                raise

        if keyed:
            return self._repeat(attempt, end)
        return self._first(attempt, end, 0.0 if repeatable else _RETRY_SECONDS)

    def _repeat(self, attempt: Callable[[Address, float], Any], end: float) -> Any:
        """Try a publish with keys on the nodes in turn, until it has a result or `end` is near."""
        failures: dict[Address, Exception] = {}
        answer = unknown = None
        while True:
            address, count = self._order()[0], len(set(self._addresses))
            try:
                # A node that hangs leaves half of the time to the others.
                answer = attempt(address, time.monotonic() + _left(end) / min(count, 2))
                errors = [row["error"] for row in answer.get("results", ()) if "error" in row]
                if not (errors := [it for it in errors if it["code"] in TEMPORARY_CODES]):
                    self._outage_until = 0.0
                    return answer
                failures[address] = error_of_node(errors[0])
            except Unreached as failure:
                failures[address] = failure.reason
            except WaxwingError as error:
                if error.code == "outcome_unknown":
                    failures[address] = unknown = error
                elif answer or unknown:
                    break  # The refusal would hide that an earlier try may have succeeded.
                else:
                    raise
            self._try_last(address)
            pause = 0.0
            if len(failures) == count:
                if not any(map(is_temporary, failures.values())):
                    break
                pause = random.uniform(0.5, 1) * _PAUSE_SECONDS_MAX / count
            if time.monotonic() + pause + _SECONDS_MIN >= end:
                break
            time.sleep(pause)
        if answer and not unknown:
            return answer
        raise unknown or no_node(list(failures.items()))

    def stream(
        self, path: str, headers: Mapping[str, str], quiet_max: float
    ) -> tuple[Connection, HTTPResponse]:
        """Return an event stream, and its connection, which the caller must close.

        Reading fails after `quiet_max` seconds without data.
        """
        _check_path(path)
        headers = {**self._own_headers(), **headers, "Accept": "text/event-stream"}

        def attempt(address: Address, until: float) -> tuple[Connection, HTTPResponse]:
            connection = Connection(address, self._tls)
            try:
                connection.set_timeout(_left(until))
                _send(connection, "GET", address.path + path, None, headers)
                connection.set_timeout(_left(until))
                try:
                    response = _response(connection)
                    if response.status != 200:
                        _value(address, response, response.read())
                except (OSError, HTTPException) as error:
                    raise Unreached(error) from error
                connection.set_timeout(quiet_max)
            except BaseException:
                connection.close()
                raise
            return connection, response

        return self._first(attempt, time.monotonic() + self._timeout)

    def _first(self, attempt: Callable[[Address, float], T], end: float, retry: float = 0.0) -> T:
        """Return the result of the first address that is reached.

        Each attempt gets its share of the time until `end`. After a temporary failure, further
        rounds begin within `retry` seconds. The last round keeps half of the time.
        """
        start = time.monotonic()
        retry = min(retry, (end - start) / 2) if start >= self._outage_until else 0.0
        while True:
            failures: list[tuple[Address, Exception]] = []
            addresses = self._order()
            for index, address in enumerate(addresses):
                try:
                    share = _left(end) / (len(addresses) - index)
                    result = attempt(address, time.monotonic() + share)
                except Unreached as failure:
                    failures.append((address, failure.reason))
                    self._try_last(address)
                else:
                    self._outage_until = 0.0
                    return result
            if not retry or not any(is_temporary(reason) for _, reason in failures):
                raise no_node(failures)
            left = start + retry - time.monotonic()
            if left <= 0:
                self._outage_until = time.monotonic() + _OUTAGE_SECONDS
                raise no_node(failures)
            time.sleep(min(left, random.uniform(0.5, 1) * _PAUSE_SECONDS_MAX))

    def _own_headers(self) -> dict[str, str]:
        key = self.key()
        return {**self._headers, "Authorization": f"Bearer {key}"} if key else self._headers

    def _order(self) -> tuple[Address, ...]:
        """Return the addresses. All clients of a process shuffle alike, and again after a fork."""
        if self._shuffle and self._shuffled_for != (process := os.getpid()):
            addresses = sorted(self._addresses, key=str)
            random.Random(f"{_SEED} {process}").shuffle(addresses)
            self._addresses, self._shuffled_for = tuple(addresses), process
        return self._addresses

    def _try_last(self, address: Address) -> None:
        """Let later requests of all threads prefer the other addresses."""
        self._addresses = (*(it for it in self._addresses if it != address), address)

    def _connections(self) -> _Connections:
        """Return the connections of this thread. A forked process must not use its parent's."""
        connections: _Connections | None = getattr(self._thread, "connections", None)
        if connections is None or connections.process != os.getpid():
            connections = self._thread.connections = _Connections()
        return connections

    def _connection(self, address: Address) -> Connection:
        connections = self._connections()
        if (known := connections.get(address)) and known.is_usable(_IDLE_SECONDS_MAX):
            return known
        self._close(address)
        connection = connections[address] = Connection(address, self._tls)
        return connection

    def _close(self, address: Address) -> None:
        connection = self._connections().pop(address, None)
        if connection is not None:
            connection.close()


def _check_path(path: str) -> None:
    if len(path) > _PATH_LENGTH_MAX:
        text = f"path and query have {len(path)} bytes, and nodes accept {_PATH_LENGTH_MAX}"
        raise WaxwingError(text, code="uri_too_long", hint="use a shorter topic, key, id or since")


def _left(end: float) -> float:
    return max(_SECONDS_MIN, end - time.monotonic())


def _send(
    connection: Connection,
    method: str,
    path: str,
    body: bytes | None,
    headers: Mapping[str, str | bytes],
) -> bool:
    """Send a request. Return whether the node can have received all of it."""
    try:
        connection.request(method, path, body, headers)
        return True
    except (OSError, HTTPException) as error:
        # If a body is too long, the node answers before it has read all of it.
        is_cut_off = isinstance(error, (BrokenPipeError, ConnectionResetError, ssl.SSLEOFError))
        if is_cut_off and connection.sock is not None:
            return False
        raise Unreached(error) from error


def _response(connection: Connection) -> HTTPResponse:
    try:
        return connection.getresponse()
    except TimeoutError as error:
        raise SilentError from error


def _value(
    address: Address,
    response: HTTPResponse,
    answer: bytes,
    repeatable: bool = True,
    final: str | None = None,
) -> Any:
    """Return the JSON value of an answer, or raise its error."""
    if response.status >= 300:
        error = refusal(address, response.status, response.getheader("Retry-After"), answer)
        if not repeatable and not error.code and response.status in (502, 503, 504):
            raise unknown_behind_proxy(error)
        if response.status == 503 and error.code not in ("outcome_unknown", final):
            raise Unreached(error)
        raise error
    try:
        return loads(answer)
    except ValueError:
        # Without a length, a cut answer looks complete.
        if not repeatable and answer[:1] in (b"", b"{"):
            raise unknown_outcome(address, IncompleteRead(answer)) from None
        hint = "check the address; the HTTP port of a node is 7402 by default"
        raise WaxwingError(f"{address} has not answered like a node", hint=hint) from None
