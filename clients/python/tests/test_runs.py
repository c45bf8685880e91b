"""Several stored events of a topic in one call."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import replace
from datetime import date
from typing import Any

import pytest
from asgiref.sync import async_to_sync
from django.core.signals import got_request_exception
from django.db import DatabaseError, connection, connections
from django.test import RequestFactory
from django_project.settings import HANDLER_SECRET
from test_handlers import JOIN, sign
from test_jobs import send

from waxwing_client._tenant import tenant_of
from waxwing_client.django import handler
from waxwing_client.handlers import Call, read, respond

Ask = Callable[[Callable[[Call], Any], object], Any]

LIMIT = 256 << 10
PLACE = {"time": 5, "namespace": "shop"}


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Stop the time of runs."""
    now = [0.0]
    monkeypatch.setattr("waxwing_client._runs.monotonic", lambda: now[0])
    return now


@pytest.fixture(params=["respond", "view", "async view"])
def ask(request: pytest.FixtureRequest) -> Ask:
    """Return what answers a request with a function, on each path that knows runs."""

    def ask(function: Callable[[Call], Any], calls: object) -> Any:
        async def asynchronous(call: Call) -> Any:
            return function(call)

        body = json.dumps(calls).encode()
        headers = sign(body, HANDLER_SECRET)
        if request.param == "respond":
            return json.loads(respond(function, HANDLER_SECRET, headers, body)[1])
        view = handler(function) if request.param == "view" else handler(asynchronous)
        view = view if request.param == "view" else async_to_sync(view)
        post = RequestFactory().post("/", body, "application/json", headers=headers)
        return json.loads(view(post).content)

    return ask


def event(payload: object = None, **others: object) -> dict[str, object]:
    row = {"id": "event_1", "attempt": 1, "type": "event", "event": "add"}
    return {**row, "payload": payload, **others}


def alone(row: dict[str, object], state: object = None, version: int = 0) -> dict[str, object]:
    return {**row, **PLACE, "topic": "own:7", "state": state, "version": version}


def run(*events: object, state: object = None, version: int = 0, topic: str = "own:7") -> Any:
    probe = {"id": "probe_1", "type": "probe", **PLACE, "topic": "", "client": "", "payload": {}}
    return probe | {"run": {"topic": topic, "state": state, "version": version, "events": events}}


def echo(call: Call) -> Any:
    return call.payload


def without_mark(answer: Any) -> list[Any]:
    assert all(it.pop("runs") is True for it in answer["answers"])
    return list(answer["answers"])


def test_only_stored_events_announce_runs(ask: Ask) -> None:
    own = event({"runs": False, "changed": True})
    calls = [alone(own), alone(event(type="leave")), alone(event(type="join")), JOIN]
    assert ask(echo, calls) == [{"runs": True}, {"runs": True}, {}, JOIN["payload"]]


def test_request_of_read_knows_no_runs() -> None:
    body = json.dumps([run(event()), alone(event())]).encode()
    request = read(HANDLER_SECRET, sign(body, HANDLER_SECRET), body)
    assert [it.type for it in request.calls] == ["event"]
    assert json.loads(request.answer([{"state": 1, "runs": True}])) == [{}, {"state": 1}]


def test_events_receive_their_single_calls(ask: Ask) -> None:
    def note(call: Call) -> None:
        seen.append((call, tenant_of(None)))

    trace = f"00-{'a' * 32}-{'b' * 16}-01"
    events = [
        event({"a": 1}, client="c", user="ann", info={"b": 2}, epoch=3, traceparent=trace),
        event(id="event_2", attempt=2, data="AP8=", **{"from": "own:1"}),
        event(type="timer", due=4),
        event(type="leave", client="c"),
    ]
    seen: list[tuple[Call, str | None]] = []
    ask(note, [alone(it, {"n": 1}, 9) for it in events])
    expected, seen = seen, []
    assert ask(note, run(*events, state={"n": 1}, version=9)) == {"answers": [{"runs": True}] * 4}
    assert seen == expected


def test_event_starts_from_the_previous_answer(ask: Ask) -> None:
    def step(call: Call) -> Any:
        seen.append(replace(call, state=json.loads(json.dumps(call.state))))
        if call.state:
            call.state.clear()
        shared.append(call.version)
        return answers[call.payload]

    shared: list[object] = []
    answers = [
        {"response": {"shared": shared}},
        {"state": {1: (date(2030, 1, 2), "\ud800")}, "status": "error"},
        None,
        {"state": None},
        {"state": False},
        {"state": float("nan")},
        None,
    ]
    seen: list[Call] = []
    answer = ask(step, run(*map(event, range(7)), state={"n": 1}, version=4))
    stored = {"1": ["2030-01-02", "\ufffd"]}
    assert [(it.state, it.version) for it in seen] == [
        *[({"n": 1}, 4)] * 2,
        *[(stored, 5)] * 2,
        (None, 0),
        (False, 1),
        (None, 0),
    ]
    assert answer["answers"][0]["response"] == {"shared": [4]}


ONE, TWO, CHANGED = {"state": 1}, {"state": 2}, {"changed": True}
FULL, OVERSIZE = {"state": "x" * (LIMIT - 2)}, {"state": "é" * (LIMIT // 2)}
HALF, LONG = {"state": "x" * (LIMIT // 2)}, {"response": {"a": "x" * (LIMIT // 2)}}
FAILED, WRONG = {"status": "failed", "error": "no", "state": 2}, {"status": "done", "state": 2}
CASES: dict[str, tuple[list[Any], list[Any]]] = {
    "last state": ([ONE, {}, TWO, {}], [CHANGED, {}, TWO, {}]),
    "deleted": ([ONE, {"state": None}, TWO], [CHANGED, {"state": None}, TWO]),
    "refused": ([ONE, TWO | {"status": "error"}, {}], [CHANGED, TWO | {"status": "error"}, {}]),
    "null status": ([{"status": None}, ONE], [{"status": None}, ONE]),
    "failed": ([ONE, FAILED, TWO], [ONE, FAILED]),
    "wrong status": ([ONE, WRONG, TWO], [ONE, WRONG]),
    "list as status": ([{"status": []}, ONE], [{"status": []}]),
    "largest state": ([ONE, FULL, TWO], [CHANGED, FULL]),
    "oversize state": ([ONE, OVERSIZE, TWO], [ONE, OVERSIZE]),
    "replaced states have no size": ([HALF] * 3, [CHANGED, CHANGED, HALF]),
    "long answers": ([LONG] * 3, [LONG] * 2),
    "own members": ([{"changed": True, "runs": 0}, ONE | CHANGED], [{}, ONE]),
    "state that the database refuses": ([ONE, {"state": "\0"}, TWO], [ONE, {"state": "\0"}]),
}


@pytest.mark.parametrize("name", CASES)
def test_run_stops_and_sends_the_state_once(ask: Ask, name: str) -> None:
    given, expected = CASES[name]
    started: list[Call] = []

    def step(call: Call) -> Any:
        started.append(call)
        return given[call.payload]

    assert without_mark(ask(step, run(*map(event, range(len(given)))))) == expected
    assert len(started) == len(expected)


def test_each_run_has_20_ms(ask: Ask, clock: list[float]) -> None:
    def wait(call: Call) -> None:
        clock[0] += call.payload

    answers = ask(wait, [run(*[event(0.008)] * 5), alone(event(1)), run(event(1), event(0))])
    assert [len(it.get("answers", ())) for it in answers] == [3, 0, 1]


def test_runs_of_a_list_fit_one_response(ask: Ask) -> None:
    answers = ask(lambda _: {"response": {"a": "x" * 50_000}}, [run(*[event()] * 9)] * 6)
    assert [len(it["answers"]) for it in answers] == [6, 5, 1, 1, 1, 1]


@pytest.mark.parametrize("mistake", [KeyError("lost"), {"state": object()}, ["no object"]])
def test_exception_keeps_the_earlier_answers(
    ask: Ask, mistake: object, caplog: pytest.LogCaptureFixture
) -> None:
    def step(call: Call) -> Any:
        if call.version and isinstance(mistake, Exception):
            raise mistake
        return mistake if call.version else ONE

    first, failed = without_mark(ask(step, run(event(), event(id="event_2"), event())))
    assert (first, failed["status"], "Error: " in failed["error"]) == (ONE, "failed", True)
    assert [(it.getMessage(), bool(it.exc_info)) for it in caplog.records] == [
        ("event_2 ('own:7') failed", True)
    ]


DEEP = json.loads("[" * 128 + "]" * 128)


@pytest.mark.parametrize(
    "call",
    [
        run(event(), event(DEEP)),
        run(event(), state=DEEP),
        run(),
        run({}),
        run(event(data="A")),
        run() | {"run": {}},
        run() | {"run": 7},
    ],
)
def test_unreadable_run_is_a_probe(ask: Ask, call: object) -> None:
    assert ask(lambda it: pytest.fail(it.id), call) == {}
    assert ask(echo, [call, alone(event(ONE))]) == [{}, ONE | {"runs": True}]


def test_state_that_is_too_deep_ends_the_run(ask: Ask) -> None:
    assert len(ask(lambda _: {"state": DEEP}, run(event(), event()))["answers"]) == 1


@pytest.mark.parametrize("path", ["/routes", "/waxwing-async"])
def test_django_runs_the_class(path: str) -> None:
    events = [event({"number": it}) for it in (2, -1, 3, 0, 1)]
    answers = send(run(*events, topic="tally:1"), path)["answers"]
    assert [it["status"] for it in answers] == ["ok", "error", "ok", "failed"]
    assert [it.get("state") for it in answers] == [None, None, {"total": 50}, None]


@pytest.mark.parametrize("ask", ["view"], indirect=True)
def test_atomic_request_undoes_only_the_failed_event(
    ask: Ask, monkeypatch: pytest.MonkeyPatch
) -> None:
    def insert(call: Call) -> Any:
        cursor.execute("INSERT INTO steps VALUES (%s)", [call.payload])
        return {"state": 1 / call.payload}

    def report(**named: object) -> None:
        reported.append(named)

    reported: list[object] = []
    got_request_exception.connect(report)
    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    with connection.cursor() as cursor:
        cursor.execute("CREATE TABLE steps (number int)")
        ask(insert, run(event(1), event(0)))
        cursor.execute("SELECT number FROM steps")
        assert (cursor.fetchall(), len(reported)) == ([(1,)], 1)


@pytest.mark.parametrize("ask", ["view"], indirect=True)
def test_failed_savepoint_gives_its_event_one_answer(
    ask: Ask, monkeypatch: pytest.MonkeyPatch
) -> None:
    def break_transaction(call: Call) -> Any:
        def fail(savepoint: str) -> None:
            del vars(connections["default"])["savepoint_commit"]
            raise DatabaseError("the transaction is aborted")

        vars(connections["default"])["savepoint_commit"] = fail
        return ONE

    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    answers = without_mark(ask(break_transaction, run(event(0), event(1))))
    assert [it.get("status") for it in answers] == ["failed"]
