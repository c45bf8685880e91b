"""Topics with state: without nodes, and the example with a node and PostgreSQL."""

from __future__ import annotations

import json
import subprocess
import sys
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from importlib import import_module
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import pytest
from conftest import REPOSITORY, app_node, free_port, wait_for, waxwing
from django.db import connection, transaction
from django_project.settings import HANDLER_SECRET
from test_handlers import sign
from test_http_failures import server
from test_jobs import MANAGE, send
from test_jobs import postgres as postgres
from test_recipes import blocks, django

from waxwing_client.django import send_event, use
from waxwing_client.errors import WaxwingError
from waxwing_client.handlers import Call, Routes, push, respond
from waxwing_client.http import Http
from waxwing_client.model import StoredState
from waxwing_client.state import Refused, StateTopic, backend_event, event, timer
from waxwing_client.testing import Fake

EXAMPLE = REPOSITORY / "examples" / "state"


class Lot(StateTopic, pattern="lot:*"):
    price: Decimal = Decimal(0)
    bidders: list[str] = []  # noqa: RUF012

    def on_join(self, bid: bool = False) -> dict[str, Decimal]:
        self.price += bid
        return {"price": self.price}

    def on_leave(self) -> None:
        self.bidders.remove(str(self.user))

    @event
    def bid(self, amount: Decimal) -> None:
        self.bidders.append(str(self.user))
        self.set_timer("end", after=10)
        self.publish("bid", {"amount": amount})
        if amount <= self.price:
            raise Refused("too_low")
        self.price = amount

    @backend_event
    def pause(self) -> None:
        self.cancel_timer("end")

    @timer
    def end(self) -> None:
        self.publish("sold", {"at": self.now})
        self.send("lot:next", "bid", {"amount": 1}, once="start")

    @event
    def mistake(self, which: str) -> object:
        if which == "name":
            self.prise = 1
        elif which == "type":
            self.bidders = [None]  # type: ignore[list-item]
        elif which == "timer":
            self.set_timer("bid", after=1)
        elif which == "time":
            self.set_timer("end")
        elif which == "effect":
            self.effects.append(push("a", object()))
        elif which == "loop":
            self.send(self.topic, "mistake", {"which": which})
        return False if which == "result" else None


def call(event: str, payload: object = None, **others: object) -> dict[str, object]:
    """Return the call of a backend's event."""
    row = {"id": "event_1", "type": "event", "time": 1, "namespace": "default", "topic": "lot:1"}
    return {**row, "state": None, "version": 0, "event": event, "payload": payload, **others}


def routed(*calls: object) -> Any:
    """Return the answers of `Routes`."""
    routes, body = Routes(), json.dumps(calls).encode()
    routes.state(Lot)
    return json.loads(respond(routes, HANDLER_SECRET, sign(body, HANDLER_SECRET), body)[1])


def test_refusal_drops_state_and_effects() -> None:
    fake = Fake()
    assert fake.page_event("lot:1", "bid", {"amount": "2.5"}, user="ann").status == "ok"
    assert fake.page_event("lot:1", "bid", {"amount": 2}).response["reason"] == "too_low"
    assert fake.read_state("lot:1") == StoredState({"price": "2.5", "bidders": ["ann"]}, 1)
    assert fake.read_state("lot:1", namespace="other") == StoredState(None, 0)
    assert ([it.json() for it in fake.messages], Lot.bidders) == ([{"amount": "2.5"}], [])


@pytest.mark.parametrize(
    ("name", "payload", "reason"),
    [
        ("pause", {}, "forbidden"),
        *((it, {}, "unknown_event") for it in ("end", "on_leave", "delete_state", "__class__", "")),
        ("bid", [1], "bad_argument"),
        ("bid", {"amount": "NaN"}, "bad_argument"),
    ],
)
def test_page_can_only_send_valid_events(name: str, payload: object, reason: str) -> None:
    assert Fake().page_event("lot:1", name, payload).response["reason"] == reason


def test_timer_is_replaced_cancelled_and_never_early() -> None:
    fake = Fake()
    fake.now = datetime(2030, 1, 1, tzinfo=timezone.utc)
    for amount in (1, 2):
        for topic in ("lot:1", "lot:2", "lot:paused", "lot:deleted"):
            fake.send_event(topic, "bid", {"amount": amount})
        fake.advance(9)
    fake.send_event("lot:paused", "pause")
    fake.delete_state("lot:deleted")
    fake.advance(timedelta(hours=1))
    sold = [(it.topic, it.json()["at"][-3:]) for it in fake.messages if it.event == "sold"]
    assert sold == [("lot:1", "19Z"), ("lot:2", "19Z"), ("lot:next", "29Z")]


class Turn(StateTopic, pattern="turn:*"):
    late_ms: int | None = None

    @event
    def start(self) -> None:
        self.set_timer("end", after=3)

    @timer
    def end(self) -> None:
        assert self.call.due
        self.late_ms = self.call.time - self.call.due


def test_late_timer_knows_when_it_was_due() -> None:
    fake = Fake()
    fake.send_event("turn:1", "start")
    fake.now += timedelta(seconds=60)
    fake.advance(0)
    assert fake.read_state("turn:1").state == {"late_ms": 57_000}


def test_leave_changes_state_and_join_cannot() -> None:
    fake = Fake()
    fake.page_event("lot:1", "bid", {"amount": 2}, user="ann")
    assert fake.page_join("lot:1", user="ann").response == {"price": "2"}
    with pytest.raises(TypeError, match="on_join can only read"):
        fake.page_join("lot:1", {"bid": True})
    fake.page_leave("lot:1", user="ann")
    assert fake.read_state("lot:1").state["bidders"] == []


@pytest.mark.parametrize(
    ("which", "advice"),
    [
        ("name", "a type and a default"),
        ("type", "Lot.bidders is wrong"),
        ("timer", "write @timer"),
        ("time", "after or run_at"),
        ("effect", "convert it"),
        ("result", "return a dict"),
        ("loop", "end the loop"),
    ],
)
def test_mistake_names_the_next_step(which: str, advice: str) -> None:
    with pytest.raises((TypeError, WaxwingError), match=advice):
        Fake().send_event("lot:1", "mistake", {"which": which})


def test_reserved_name_is_refused() -> None:
    with pytest.raises(TypeError, match="rename it"):
        type("Chat", (StateTopic,), {"send": event(lambda self: None)})


def test_failed_call_spares_the_others() -> None:
    stored = {"price": "1", "bidders": ["ann"], "newer": 7}
    *failed, unchanged, left = routed(
        call("bid", {"amount": 1}, state={"price": "no number"}),
        call("end"),
        call("bid", type="timer"),
        call("bid", topic="no route"),
        call("bid", {"renamed": 1}),
        call("bid", {"amount": "much"}),
        call("end", {"client": json.loads("[" * 200 + "]" * 200)}, type="timer"),
        call("pause", state=stored),
        call("", type="leave", client="c", user="ann", state=stored),
    )
    advice = ["Lot.price is wrong", "write @event", "write @timer", "Routes.state"]
    advice += ["amount: the payload lacks it", "accept this payload", "levels"]
    for answer, text in zip(failed, advice, strict=True):
        assert (answer["status"], text in answer["error"]) == ("failed", True)
    assert "state" not in unchanged
    assert left["state"] == stored | {"bidders": []}


def test_probe_reaches_no_function() -> None:
    body = b'{"type": "probe"}'
    headers = sign(body, HANDLER_SECRET)
    assert respond(lambda it: pytest.fail(it.id), HANDLER_SECRET, headers, body) == (200, b"{}")


def test_method_cannot_wait_for_own_topic() -> None:
    fake = Fake()

    class Relay(StateTopic, pattern="relay:*"):
        count: int = 0

        @event
        def outer(self, to: str, tenant: str | None = None) -> None:
            fake.send_event(to, "inner", namespace=tenant)

        @event
        def inner(self) -> None:
            self.count += 1

    with pytest.raises(WaxwingError, match=r"use self\.send"):
        fake.send_event("relay:1", "outer", {"to": "relay:1"})
    assert fake.read_state("relay:1").state is None
    for payload in ({"to": "relay:2"}, {"to": "relay:1", "tenant": "other"}):
        assert fake.send_event("relay:1", "outer", payload).status == "ok"


def test_module_needs_no_django() -> None:
    code = "import sys, waxwing_client.state; sys.exit('django' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


@pytest.mark.parametrize("path", ["/routes", "/waxwing", "/waxwing-async"])
def test_django_finds_the_class(path: str) -> None:
    answers = send([call("add", {"number": it}, topic="tally:1") for it in (0, -1, 2)], path)
    assert [it["status"] for it in answers] == ["failed", "error", "ok"]
    assert [it.get("state") for it in answers] == [None, None, {"total": 30}]


def test_atomic_request_keeps_only_accepted_events(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    with connection.cursor() as cursor:
        cursor.execute("CREATE TABLE tallies (number int)")
        send([call("add", {"number": it, "table": True}, topic="tally:1") for it in (0, 2, -1)])
        cursor.execute("SELECT number FROM tallies")
        assert cursor.fetchall() == [(2,)]


def test_other_database_sends_after_the_commit() -> None:
    with use(fake := Fake()):
        for number in (1, 2):
            with transaction.atomic():
                send_event("tally:1", "add", {"number": number}, once=number)
                transaction.set_rollback(number == 1)
    assert fake.read_state("tally:1").state == {"total": 30}


def test_event_that_may_count_is_not_repeated() -> None:
    body = b'{"error": {"code": "database_down", "message": "down", "hint": "wait"}}'
    down = b"HTTP/1.1 503 No\r\nConnection: close\r\nContent-Length: %d\r\n\r\n" % len(body) + body
    for answer, advice in ((b"", "pass once="), (down, "down")):
        with server(answer) as (address, requests), pytest.raises(WaxwingError, match=advice):
            Http(address).send_event("lot:1", "pause")
        assert len(requests) == 1


def test_example_bills_each_month_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(EXAMPLE)
    import_module("meter")
    fake = Fake()
    fake.now = datetime(2030, 12, 31, 23, tzinfo=timezone.utc)
    for _ in range(2):
        assert fake.send_event("meter:acme", "used", {"units": 9}, once=1).response == {"left": 991}
    assert fake.send_event("meter:acme", "used", {"units": 992}).response["reason"] == "over_quota"
    assert fake.page_event("meter:acme", "used", {"units": 1}).response["reason"] == "forbidden"
    fake.advance(3599)
    assert fake.jobs == []
    fake.advance(1)
    assert fake.send_event("meter:acme", "used", {"units": 1000}).response == {"left": 0}
    fake.advance(timedelta(days=365))
    assert [it["payload"] for it in fake.jobs] == [
        {"tenant": "acme", "month": "2030-12", "units": 9},
        {"tenant": "acme", "month": "2031-01", "units": 1000},
    ]


SETTINGS = """
from meter import *
from django.db import transaction
from django.http import HttpResponse
from waxwing_client.django import send_event

ROOT_URLCONF = "settings"
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1"}}
DATABASES["default"] |= {"NAME": "postgres", "USER": "postgres", "PORT": %d}

def use(request):
    for units in (100, 20, 20):
        with transaction.atomic():
            send_event("meter:acme", "used", {"units": units}, once=units)
            transaction.set_rollback(units == 100)
    return HttpResponse()

urlpatterns += [path("use", use)]
"""


def test_documented_upgrade_converts_the_old_shape(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("waxwing_client.state._classes", {})
    names: dict[str, Any] = {"__name__": __name__}
    exec(blocks("state.md", "python")[0], names)

    def add(state: object) -> Any:
        values: Any = {"event": "add", "payload": {"item": "tea"}, "state": state, "version": 1}
        return names["Cart"]._answer(Call("event", "1", "cart:7", "default", "", 1, **values))

    for items in (["tea", "tea"], {"tea": 2}):
        assert add({"items": items, "other": 1})["state"] == {"items": {"tea": 3}, "other": 1}
    names["Cart"].upgrade_state = lambda *_: None
    assert "return the new state" in add({"items": []})["error"]
    del names["Cart"].upgrade_state
    assert "in upgrade_state" in add({"items": ["tea"]})["error"]


def test_example_runs_with_a_node(postgres: Any, tmp_path: Path) -> None:
    port, files = free_port(), {"settings.py": SETTINGS % postgres.port, "manage.py": MANAGE}
    for name, text in (files | {"meter.py": (EXAMPLE / "meter.py").read_text()}).items():
        (tmp_path / name).write_text(text)
    app = (EXAMPLE / "waxwing.app.toml").read_text().replace(":8000", f":{port}")
    waxwing("database", "migrate", "--database", postgres.url)
    with app_node(tmp_path, app, f"--database-url={postgres.url}") as node:
        (tmp_path / ".env").write_text(node.variable)
        with django(tmp_path, port) as address, Http(app=node.variable, timeout=60) as http:

            def reply(units: int) -> Any:
                def ask() -> Any:
                    return http.send_event("meter:acme", "used", {"units": units}, once=units)

                wait_for(lambda: ask().status != "waiting", "the event has a reply", 90)
                return ask()

            assert (reply(3).response, reply(3).version) == ({"left": 997}, 1)
            assert (reply(998).status, reply(998).response["reason"]) == ("error", "over_quota")
            urlopen(f"{address}/use", timeout=60).close()
            waiting = http.send_event("meter:acme", "used", {"units": 1}, wait=False)
            assert (waiting.status, reply(2).response) == ("waiting", {"left": 974})
            assert http.read_state("meter:acme") == StoredState({"units": 26}, 4)

            month_ends = "date_trunc('month', due, 'UTC') = due AND kind = 'month_ended'"
            postgres.sql(f"UPDATE waxwing.jobs SET due = now() WHERE {month_ends}")
            log = tmp_path / "log"
            wait_for(lambda: "acme owes 52 cents" in log.read_text(), "the invoice is written", 90)
            assert http.read_state("meter:acme") == StoredState(None, 0)

            assert reply(5).response == {"left": 995}
            http.delete_state("meter:acme")
            assert http.read_state("meter:acme") == StoredState(None, 0)
            with pytest.raises(WaxwingError) as refusal:
                http.send_event("room:1", "used")
            assert refusal.value.code == "no_state"
