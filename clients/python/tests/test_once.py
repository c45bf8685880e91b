"""Publishes with a key."""

from __future__ import annotations

import asyncio
import json
from typing import Any

import pytest
from conftest import PausedTime
from scenario import scenario
from test_http_failures import HAPROXY, node_error, response, server

from waxwing_client import NoNodeError, WaxwingError, _transport, connect
from waxwing_client import _proto as pb
from waxwing_client._connection import SilentError
from waxwing_client.http import Http
from waxwing_client.model import Published
from waxwing_client.session.session import Session
from waxwing_client.testing import Cluster, Fake

OK = response(200, '{"id":"1","stored":true,"repeated":true}')


@pytest.mark.parametrize(
    "failure", [b"", HAPROXY, node_error(503, "unknown"), response(502, ""), response(504, "")]
)
@pytest.mark.usefixtures("paused_time")
def test_failed_publish_is_repeated_with_its_key(failure: bytes) -> None:
    with server(failure, failure, OK) as (node, requests):
        assert Http(node).publish("t", "", once="ü") == Published("1", stored=True, repeated=True)
    assert ['Idempotency-Key: "ü"'.encode() in it for it in requests] == [True] * 3


def test_silent_node_leaves_time_for_another(
    paused_time: PausedTime, monkeypatch: pytest.MonkeyPatch
) -> None:
    receive = _transport._response

    def time_out(_connection: object) -> None:
        monkeypatch.setattr(_transport, "_response", receive)
        paused_time.sleep(paused_time.limit)
        raise SilentError

    monkeypatch.setattr(_transport, "_response", time_out)
    with server(None) as (silent, _), server(OK) as (node, _):
        assert Http(silent, node, timeout=2).publish("t", "", once=7).stored


@pytest.mark.parametrize(
    ("answers", "code"),
    [
        ([HAPROXY], "no_node"),
        ([b"", HAPROXY], "outcome_unknown"),
        ([b"", node_error(429, "rate"), OK], "outcome_unknown"),
        ([node_error(403, "forbidden"), OK], "forbidden"),
    ],
)
@pytest.mark.usefixtures("paused_time")
def test_last_error_reports_a_possible_publish(answers: list[bytes], code: str) -> None:
    with server(*answers) as (node, _), pytest.raises(WaxwingError) as error:
        Http(node, timeout=1).publish("t", "", once="k")
    assert error.value.code == code


@pytest.mark.usefixtures("paused_time")
def test_batch_with_unknown_result_is_repeated() -> None:
    rows = [{"error": {"code": "unknown", "message": "", "hint": ""}}, {"id": "1"}]
    with server(*(response(200, json.dumps({"results": [it]})) for it in rows)) as (node, _):
        assert Http(node).publish_many([("t", "")], once=["k"]) == [Published("1")]


@pytest.mark.parametrize("key", ["", "ü" * 128, "\ud800"], ids=["empty", "long", "half"])
def test_invalid_key_is_refused(key: str) -> None:
    with server(OK) as (node, _), pytest.raises(WaxwingError, match="once: "):
        Http(node).publish("t", "", once=key)


def test_fake_drops_a_repeat() -> None:
    fake = Fake()
    assert [fake.publish(it, "", once=1).repeated for it in "aab"] == [False, True, False]
    fake.publish_many([("a", ""), ("a", "")], once=[1, 2])
    assert len(fake.messages) == 3


def test_session_repeats_and_requests_a_reply(monkeypatch: pytest.MonkeyPatch) -> None:
    codes = ["draining", "outcome_unknown"]

    async def publish(_session: Any, request: pb.PublishRequest, _end: float) -> Any:
        assert (request.once, request.confirm) == ("k", pb.CONFIRM_NODE)
        if codes:
            raise NoNodeError("", code=codes.pop())
        return pb.PublishResponse(repeated=True)

    monkeypatch.setattr(Session, "_publish", publish)
    monkeypatch.setattr(Session, "check_open", lambda _: None)
    assert asyncio.run(connect(app="").publish("t", "", once="k", confirm="none")).repeated


@scenario
async def test_killed_node_fails_and_doubles_no_publish(own_cluster: Cluster) -> None:
    topic, http = "history:once", Http(*own_cluster.http, timeout=20)
    async with connect(own_cluster.grpc[0]) as client:
        for number in range(20):
            publish = client.publish(topic, number, once=number, confirm="cluster")
            kill = [asyncio.to_thread(own_cluster.kill, 1)] if number == 5 else []
            await asyncio.gather(*kill, publish)
            await asyncio.to_thread(http.publish, topic, number, once=number, confirm="cluster")
            if number == 10:
                await asyncio.to_thread(own_cluster.restart, 1)
        assert (await client.publish(topic, 19, once=19)).repeated
    assert [it.json() for it in http.history(topic).messages] == list(range(20))
