"""What the synchronous client reports when no node answers."""

from __future__ import annotations

import json
import os
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from conftest import PausedTime, Secured, free_port

from waxwing_client import _transport
from waxwing_client._faults import is_unprocessed
from waxwing_client.errors import NoNodeError, WaxwingError
from waxwing_client.http import Http
from waxwing_client.testing import Cluster


@contextmanager
def server(*answers: bytes | None) -> Iterator[tuple[str, list[bytes]]]:
    """Accept connections, and send the answers. The last one repeats. None: stay silent."""
    requests: list[bytes] = []
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def serve() -> None:
            while True:
                try:
                    connection, _ = listener.accept()
                except OSError:
                    return
                kept.append(connection)
                requests.append(connection.recv(65536))
                answer = answers[min(len(requests), len(answers)) - 1]
                if answer is not None:
                    connection.sendall(answer)
                    connection.close()

        kept: list[socket.socket] = []
        threading.Thread(target=serve, daemon=True).start()
        yield f"http://127.0.0.1:{listener.getsockname()[1]}", requests
        listener.shutdown(socket.SHUT_RDWR)
        for connection in kept:
            connection.close()


def response(status: int, body: str) -> bytes:
    """Return an answer that closes its connection."""
    head = f"HTTP/1.1 {status} x\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n"
    return (head + body).encode()


def node_error(status: int, code: str) -> bytes:
    """Return an error as a node sends it."""
    return response(status, json.dumps({"error": {"code": code, "message": code, "hint": ""}}))


@pytest.mark.parametrize(
    "rest",
    [
        b'content-length: 10\r\n\r\n{"id":"a"}',
        b'Content-Length: 10\r\n\r\n{"id":"a"}',
        b'content-length: 10\r\nconnection: close\r\n\r\n{"id":"a"}',
        b'content-length: 3\r\ntransfer-encoding: chunked\r\n\r\na\r\n{"id":"a"}\r\n0\r\n\r\n',
        b'server: proxy\r\n\r\n{"id":"a"}',
    ],
)
def test_each_form_of_answer_is_read(rest: bytes) -> None:
    with server(b"HTTP/1.1 200 OK\r\n" + rest) as (address, _), Http(address) as http:
        assert http.publish("t", "").id == "a"


HAPROXY = response(503, "<h1>503 Service Unavailable</h1>\nNo server is available to handle this")


@pytest.mark.parametrize(
    ("answer", "code"),
    [
        (HAPROXY, None),
        (node_error(503, "draining"), None),
        (node_error(503, "unknown"), "outcome_unknown"),
        (response(503, "upstream connect error or disconnect/reset"), "outcome_unknown"),
        (response(502, ""), "outcome_unknown"),
        (response(504, "[" * 100_000), "outcome_unknown"),
        (b"", "outcome_unknown"),
        (node_error(429, "rate"), "rate"),
    ],
    ids=["haproxy", "draining", "unknown", "proxy", "502", "504", "closed", "rate"],
)
@pytest.mark.usefixtures("paused_time")
def test_publish_is_repeated_only_if_not_accepted(answer: bytes, code: str | None) -> None:
    with server(answer, answer, response(200, '{"id":"1"}')) as (node, requests):
        if code is None:
            assert Http(node).publish("room:1", "").id == "1"
            assert len(requests) == 3
        else:
            with pytest.raises(WaxwingError) as error:
                Http(node, node).publish("room:1", "")
            assert (error.value.code, len(requests)) == (code, 1)
            # Applications repeat a publish after this error.
            assert not isinstance(error.value, NoNodeError)


@pytest.mark.parametrize(
    "answer",
    [
        b"HTT",
        b"HTTP/1.1 2",
        b"\r\n",
        b"HTTP/1.1 200 OK\r\ncont",
        b"HTTP/1.1 200 OK\r\n\r\n{",
        b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n{",
        b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\n{\r\n",
    ],
)
def test_publish_with_broken_answer_is_not_repeated(answer: bytes) -> None:
    with server(answer) as (bad, _), server(response(200, '{"id":"1"}')) as (good, requests):
        with pytest.raises(WaxwingError, match="cut or malformed") as error:
            Http(bad, good).publish("room:1", "")
        assert (error.value.code, requests) == ("outcome_unknown", [])
        assert Http(bad, good).publish("room:1", "", once="key").id == "1"


@pytest.mark.parametrize(
    ("alert", "is_safe"),
    [
        ("CERTIFICATE_REQUIRED", True),
        ("UNKNOWN_CA", True),
        ("INTERNAL_ERROR", False),
        ("BAD_RECORD_MAC", False),
    ],
)
def test_only_handshake_alerts_allow_a_repeat(alert: str, is_safe: bool) -> None:
    error = ssl.SSLError()
    error.reason = f"TLSV1_ALERT_{alert}"
    assert is_unprocessed(error) == is_safe


def test_outage_delays_only_the_first_publish(paused_time: PausedTime) -> None:
    with server(HAPROXY) as (node, requests):
        client = Http(node, timeout=60)
        for is_first in (True, False):
            requests.clear()
            with pytest.raises(NoNodeError, match="status 503"):
                client.publish("room:1", "")
            assert (len(requests) > 1) == is_first
        assert paused_time.now < 5


def test_repeats_return_after_10_seconds_or_an_answer(paused_time: PausedTime) -> None:
    def seconds_of_failure() -> float:
        start = paused_time.now
        with pytest.raises(NoNodeError):
            client.publish("room:1", "")
        return paused_time.now - start

    with server(*(answers := [HAPROXY] * 60), response(200, '{"id":"1"}'), HAPROXY) as (node, seen):
        client = Http(node)
        for pause, seconds in (0, 2), (9.9, 0), (0.2, 2), (0, 0):
            paused_time.sleep(pause)
            assert seconds_of_failure() == pytest.approx(seconds)
        while len(seen) < len(answers):
            assert seconds_of_failure() == 0
        client.publish("room:1", "")
        assert seconds_of_failure() == pytest.approx(2)


def test_missing_nodes_are_reported_with_reasons() -> None:
    nodes = [f"http://127.0.0.1:{free_port()}" for _ in range(2)]
    with pytest.raises(NoNodeError) as error:
        Http(*nodes, timeout=1).publish("room:1", "hello")
    text = str(error.value)
    assert all(f"{node}: connection refused" in text for node in nodes)
    assert "waxwing dev" in text
    assert error.value.code == "no_node"


@pytest.mark.parametrize("count", [1, 3])
def test_silent_nodes_are_reported_within_5_seconds(
    count: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    waits: list[float] = []
    receive = _transport._response

    def record(connection: Any) -> object:
        waits.append(connection.sock.gettimeout())
        return receive(connection)

    monkeypatch.setattr(_transport, "_response", record)
    with server(None) as (node, _), server(None) as (second, _), server(None) as (third, _):
        client = Http(*(node, second, third)[:count])
        with pytest.raises(NoNodeError, match="another program may use the port"):
            client.who("room:1")
        assert 0 < sum(waits) < 5


def test_silent_name_server_is_reported_in_time(monkeypatch: pytest.MonkeyPatch) -> None:
    answered = threading.Event()
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: answered.wait(60))
    with pytest.raises(NoNodeError, match="name server"):
        Http("http://a.example.com", timeout=0.3).who("room:1")
    answered.set()


def test_message_with_unknown_outcome_is_not_repeated() -> None:
    with server(b"") as (broken, _), server(b"") as (other, others):
        with pytest.raises(WaxwingError, match="may or may not") as error:
            Http(broken, other).publish("room:1", "hello")
        assert error.value.code == "outcome_unknown"
        assert others == []


def test_silent_node_delays_only_one_message(cluster: Cluster) -> None:
    with server(None) as (silent, _):
        client = Http(silent, cluster.http[0], timeout=1)
        with pytest.raises(WaxwingError, match="may or may not"):
            client.publish("room:1", "first")
        # This publish fails if it also goes to the silent node.
        client._transport._timeout = 60
        assert client.publish("room:1", "second").id


@pytest.mark.usefixtures("paused_time")
def test_draining_node_is_skipped(cluster: Cluster) -> None:
    with server(node_error(503, "draining")) as (draining, requests):
        client = Http(draining, cluster.http[0])
        assert client.publish("room:1", "hello").id
        assert client.publish("room:1", "hello").id
        assert len(requests) == 1
        with pytest.raises(NoNodeError, match="accepts the request") as error:
            Http(draining, timeout=1).publish("room:1", "hello")
        assert error.value.code == "draining"


def test_rate_limit_error_has_retry_after() -> None:
    body = b'{"error":{"code":"rate","message":"too many messages","hint":""}}'
    head = b"HTTP/1.1 429 x\r\nRetry-After: 2\r\nContent-Length: %d\r\n\r\n" % len(body)
    with server(head + body) as (node, _), pytest.raises(WaxwingError) as error:
        Http(node).publish("room:1", "hello")
    assert (error.value.code, error.value.retry_after) == ("rate", 2)


def test_closed_connection_suggests_a_restart_first() -> None:
    """The system closes the connections of a node that ends."""
    with server(b"") as (node, _):
        for address in (node, node.replace("http:", "https:")):
            with pytest.raises(NoNodeError, match="before the answer\nthe node may be restarting"):
                Http(address).who("room:1")


def test_wrong_ports_are_explained(cluster: Cluster) -> None:
    for address in (cluster.grpc[0], cluster.redis[0].removeprefix("redis://")):
        with pytest.raises(WaxwingError, match="7402 is for HTTP"):
            Http(f"http://{address}").publish("room:1", "hello")
        with pytest.raises(NoNodeError, match="7402 is for HTTP"):
            Http(f"http://{address}").who("room:1")


def test_wrong_use_of_tls_is_explained(
    cluster: Cluster, secured: Secured, monkeypatch: pytest.MonkeyPatch
) -> None:
    plain = cluster.http[0].replace("http:", "https:")
    with pytest.raises(NoNodeError, match="write http://"):
        Http(plain).publish("room:1", "hello")
    with pytest.raises(NoNodeError, match="write https://, and pass ca="):
        Http(secured.http.replace("https:", "http:")).publish("room:1", "hello")
    with pytest.raises(NoNodeError, match="signed the certificate: ca="):
        Http(secured.http).publish("room:1", "hello")
    host, port = secured.http.removeprefix("https://").split(":")
    here = (socket.AF_INET, socket.SOCK_STREAM, 0, "", (host, int(port)))
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: [here])
    with pytest.raises(NoNodeError, match="certificate is for another name"):
        Http(f"https://a.example.com:{port}", ca=secured.ca).who("room:1")


def test_missing_and_wrong_keys_are_explained(secured: Secured) -> None:
    for key in (None, "wrong"):
        with pytest.raises(WaxwingError, match="key_file=") as error:
            Http(secured.http, ca=secured.ca, key=key).publish("room:1", "hello")
        assert error.value.code == "unauthenticated"


@pytest.mark.parametrize(
    "address", ["ftp://127.0.0.1", "http://", "127.0.0.1:port", "http://[", ""]
)
def test_wrong_address_is_refused(address: str) -> None:
    with pytest.raises(ValueError, match="no address of a node") as raised:
        Http(address)
    assert isinstance(raised.value, WaxwingError)


def test_forked_process_opens_its_own_connections(cluster: Cluster) -> None:
    client = Http(cluster.http[0])
    client.publish("room:1", "parent")
    if (child := os.fork()) == 0:
        os._exit(0 if client.publish("room:1", "child").id else 1)
    assert client.publish("room:1", "parent").id
    assert os.waitpid(child, 0)[1] == 0
