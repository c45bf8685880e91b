"""Handler calls: signature, parsing and answers."""

from __future__ import annotations

import base64
import hmac
import json
import time
from typing import Any

import pytest

from waxwing_client.errors import WaxwingError
from waxwing_client.handlers import (
    Answer,
    Call,
    Routes,
    accept,
    close,
    publish,
    push,
    read,
    refuse,
    respond,
    track,
)

SECRET = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
JOIN = {
    "id": "join_1",
    "type": "join",
    "time": 1797705924772,
    "namespace": "default",
    "topic": "chat:1",
    "client": "6f1c0e7ab2d94c55a0e1f2b3c4d5e6f7",
    "epoch": 1797705919020,
    "user": "ann",
    "info": {"name": "Ann"},
    "payload": {"seat": "w"},
    "returns": True,
}
LEAVE = {name: JOIN[name] for name in ("time", "namespace", "topic", "client")} | {
    "id": "leave_1",
    "type": "leave",
}


def sign(body: bytes, secret: str = SECRET, sent: float | None = None) -> dict[str, str]:
    """Return the headers of a request, as a node sends them."""
    at = str(int(time.time() if sent is None else sent))
    key = base64.b64decode(secret.removeprefix("whsec_"))
    digest = hmac.digest(key, b"msg_1." + at.encode() + b"." + body, "sha256")
    signature = f"v1,{base64.b64encode(digest).decode()}"
    return {"Webhook-Id": "msg_1", "Webhook-Timestamp": at, "Webhook-Signature": signature}


def test_signature_of_specification_is_accepted(monkeypatch: pytest.MonkeyPatch) -> None:
    # The example of the specification, which docs/handlers.md has, too.
    monkeypatch.setattr(time, "time", lambda: 1614265330.0)
    headers = {
        "webhook-id": "msg_p5jXN8AQM9LWM0D4loKWxJek",
        "webhook-timestamp": "1614265330",
        "webhook-signature": "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
    }
    with pytest.raises(TypeError):  # the signature is right, but this is no call
        read(SECRET, headers, b'{"test": 2432232314}')


def test_calls_have_the_members_of_their_type() -> None:
    body = json.dumps([JOIN, LEAVE, {**LEAVE, "type": "event", "event": "x", "data": "AP8="}])
    request = read(SECRET, sign(body.encode()), body.encode())
    join, leave, event = request.calls
    assert join == Call(**JOIN)  # type: ignore[arg-type]
    assert (leave.type, leave.user, leave.payload, leave.returns) == ("leave", None, None, False)
    assert (event.event, event.payload) == ("x", b"\x00\xff")


def change(headers: dict[str, str], **others: str) -> dict[str, str]:
    """Return headers with other values."""
    return headers | {f"Webhook-{name.title()}": value for name, value in others.items()}


def test_wrong_signatures_are_refused() -> None:
    body = json.dumps(JOIN).encode()
    right = sign(body)
    other = sign(body, "whsec_b3RoZXI=")["Webhook-Signature"]
    both = f"{other} {right['Webhook-Signature']}"
    assert read(SECRET, change(right, signature=both), body).calls[0].user == "ann"
    wrong: list[tuple[dict[str, str], bytes]] = [
        ({}, body),
        (right, body + b" "),
        (change(right, id="msg_2"), body),
        (change(right, signature=other), body),
        (change(right, signature="v1,é"), body),
        (change(right, timestamp="soon"), body),
        (sign(body, sent=time.time() - 400), body),
        (sign(body, sent=time.time() + 400), body),
    ]
    for headers, sent in wrong:
        with pytest.raises(WaxwingError) as error:
            read(SECRET, headers, sent)
        assert error.value.code == "bad_signature"
        assert respond(lambda _: None, SECRET, headers, sent)[0] == 401


@pytest.mark.parametrize("secret", ["", "whsec_", "whsec_%%%", "plain text"])
def test_invalid_secret_raises_value_error(secret: str) -> None:
    body = json.dumps(JOIN).encode()
    with pytest.raises(ValueError, match="whsec_"):
        read(secret, sign(body), body)


def test_list_of_calls_gets_list_of_answers() -> None:
    def answer(call: Call) -> Answer:
        if call.type == "leave":
            return None
        if call.returns:
            return accept(publish("hi", 1), push("you", {}), track({"a": 1}), close(), score=7)
        return refuse("full", "no seat is free", retry=True)

    def ask(value: Any) -> Any:
        body = json.dumps(value).encode()
        status, text = respond(answer, SECRET, sign(body), body)
        assert status == 200
        return json.loads(text)

    accepted = {
        "status": "ok",
        "response": {"score": 7},
        "effects": [
            {"type": "publish", "event": "hi", "payload": 1, "topic": None},
            {"type": "push", "event": "you", "payload": {}},
            {"type": "track", "payload": {"a": 1}},
            {"type": "close"},
        ],
    }
    response = {"reason": "full", "message": "no seat is free"}
    refused = {"status": "error", "response": response, "retry": True}
    assert ask(JOIN) == accepted
    assert ask(LEAVE) == {}
    assert ask([LEAVE]) == [{}]
    assert ask([{**JOIN, "returns": False}, JOIN, LEAVE]) == [refused, accepted, {}]


@pytest.mark.parametrize(
    ("type", "topic", "event", "reason"),
    [
        ("join", "chat:secret", "", "first"),
        ("join", "chat:1", "", None),
        ("join", "other", "", "no_route"),
        ("event", "chat:1", "move", "move"),
        ("event", "chat:1", "wave", "no_route"),
        ("event", "game:1", "wave", "any"),
        ("leave", "other", "", None),
    ],
)
def test_call_takes_the_first_matching_route(
    type: str, topic: str, event: str, reason: str | None
) -> None:
    routes = Routes()
    routes.join("chat:secret")(lambda _: refuse("first"))
    routes.join("chat:*")(lambda _: None)
    routes.event("chat:*", "move")(lambda _: refuse("move"))
    routes.event("game:?", "*")(lambda _: refuse("any"))
    body = json.dumps(JOIN | {"type": type, "topic": topic, "event": event}).encode()
    status, answer = respond(routes, SECRET, sign(body), body)
    assert (status, json.loads(answer).get("response", {}).get("reason")) == (200, reason)


def test_result_of_leave_route_is_ignored() -> None:
    routes: Any = Routes()
    visits = {"chat:1": object()}
    routes.leave("chat:*")(lambda call: visits.pop(call.topic))
    body = json.dumps(JOIN | {"type": "leave", "topic": "chat:1"}).encode()
    assert respond(routes, SECRET, sign(body), body) == (200, b"{}")
    assert not visits


@pytest.mark.parametrize(
    ("type", "user"),
    [("occupied", None), ("vacated", None), ("member_added", "ann"), ("member_removed", "ann")],
)
def test_occupancy_is_confirmed_unless_its_route_fails(type: str, user: str | None) -> None:
    def ask(topic: str) -> tuple[int, bytes]:
        row = {"id": "1", "type": type, "time": 5, "namespace": "shop", "topic": topic, "epoch": 7}
        body = json.dumps(row | ({"user": user} if user else {})).encode()
        return respond(routes, SECRET, sign(body), body)

    routes, calls = Routes(), dict[str, Call]()
    getattr(routes, type)("chat:*")(lambda call: calls.setdefault(call.topic, call))
    getattr(routes, type)("fails")(lambda call: calls[call.topic])
    assert ask("chat:1") == ask("other") == (200, b"{}")
    seen = [(it.type, it.topic, it.client, it.epoch, it.user) for it in calls.values()]
    assert seen == [(type, "chat:1", "", 7, user)]
    with pytest.raises(KeyError, match="fails"):
        ask("fails")


def test_mistakes_in_routes_accept_no_join() -> None:
    routes: Any = Routes()
    with pytest.raises(TypeError, match="room:"):
        routes.join(print)  # a decorator without its pattern
    routes.join("*")(lambda call: call.user == "bob")
    body = json.dumps(JOIN).encode()
    with pytest.raises(TypeError, match="returns a bool"):
        respond(routes, SECRET, sign(body), body)
    with pytest.raises(WaxwingError, match="WAXWING_APP: it is not set"):
        respond(routes, None, sign(body), body)
