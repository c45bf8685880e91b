"""Live parts in Django, without nodes. The parts are in django_project/live.py."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from base64 import urlsafe_b64decode
from functools import cached_property
from pathlib import Path
from typing import Any
from uuid import UUID

import pytest
from conftest import REPOSITORY
from django.contrib.auth import get_user_model
from django.core.exceptions import BadRequest, ImproperlyConfigured, PermissionDenied
from django.db import connection
from django.http import HttpResponse
from django.template import Context, RequestContext, Template, TemplateSyntaxError
from django.test import Client, RequestFactory, override_settings
from django.utils import timezone, translation
from django_project.settings import HANDLER_SECRET
from test_handlers import JOIN, sign

from waxwing_client.django import Live, Refused, event, publish, use
from waxwing_client.django._first_state import decrypt_state, encrypt_state
from waxwing_client.django.testing import LivePage
from waxwing_client.http import Http
from waxwing_client.testing import Fake

pytestmark = pytest.mark.usefixtures("waxwing_fake")

SHOP = UUID(int=7)
RENDER = {"type": "live_render", "id": "1", "time": 1, "namespace": "default", "name": "Counter"}
RENDER |= {"args": {}, "state": {"count": 2}}
EVENT = RENDER | {"type": "live_event", "event": "add", "payload": {"value": ""}}


def show(text: str, address: str = "/", **values: Any) -> str:
    """Render a template for ann."""
    request = RequestFactory().get(address)
    request.user = get_user_model()(username="ann")
    context = RequestContext(request, {"shop": SHOP, "user": request.user, **values})
    return Template("{% load waxwing %}" + text).render(context)


def claims_of(html: str) -> Any:
    return json.loads(urlsafe_b64decode(html.split('"')[3].split(".")[1] + "=="))


def post(calls: object, path: str = "/parts") -> Any:
    body = json.dumps(calls).encode()
    browser = Client(raise_request_exception=False)
    return browser.post(path, body, "application/json", headers=sign(body, HANDLER_SECRET))


def reason(page: LivePage, event: str, /, **values: Any) -> str:
    """Send an event that the part must refuse."""
    with pytest.raises(Refused) as refused:
        page.send(event, **values)
    return refused.value.code


def test_tag_writes_first_html_and_token() -> None:
    tag = '{% live "shop-orders" shop=shop namespace="t-1" info=info b=1 a=2 %}'
    html = show(tag, "/?kind=new", info={"name": "Ann"})
    id, claims = html.split('"')[1], claims_of(html)
    assert re.fullmatch(r"shop-orders-[0-9a-f]{16}", id)
    assert show('{% live "shop-orders" a=2 b=1 shop=shop %}').split('"')[1] == id
    assert show('{% live "shop-orders" a=2 b=2 shop=shop %}').split('"')[1] != id
    assert (claims["sub"], claims["namespace"], claims["info"]) == ("ann", "t-1", {"name": "Ann"})
    assert (claims["subscribe"], claims["exp"] - claims["iat"]) == ([f"lv:{id}"], 3600)
    assert claims["live"].pop("state").startswith("2.")
    assert LivePage.of(HttpResponse(html)).state == {"kind": "new", "tags": [], "day": "2030-01-31"}
    assert claims["live"] == {
        "name": "shop-orders",
        "args": {"a": 2, "b": 1, "shop": str(SHOP)},
        "topics": [f"shop:{SHOP}", "kind:new"],
        "track": f"shop:{SHOP}",
        "shared": True,
    }
    assert html.endswith(f" data-phx-main>{LivePage.of(HttpResponse(html)).html}</div>")
    assert "data-phx-main" not in show('{% live "Counter" %}')


class Stateless(Live):
    def render(self) -> str:
        return ""


def test_first_state_is_encrypted_as_in_vector() -> None:
    vector = json.loads((REPOSITORY / "testdata/live-state.json").read_bytes())
    state, salt = json.loads(vector["state"]), bytes.fromhex(vector["salt"])
    with override_settings(WAXWING={"HANDLER_SECRET": vector["secret"]}):
        assert encrypt_state(state, salt) == vector["encrypted"]
        assert decrypt_state(vector["encrypted"]) == state


def test_each_first_state_has_a_new_salt() -> None:
    first, second = (claims_of(show('{% live "Counter" %}'))["live"]["state"] for _ in range(2))
    assert first != second
    assert claims_of(show('{% live "Stateless" %}'))["live"]["state"] == {}


def test_first_state_names_what_it_lacks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("WAXWING_APP", raising=False)
    with override_settings(WAXWING={}):
        assert LivePage("Counter", count=3).state == {"count": 3}
        assert LivePage.of(HttpResponse(show('{% live "Counter" %}'))).state == {"count": 0}
        with use(Http(secret="s" * 32, issuer="app")):
            with pytest.raises(ImproperlyConfigured, match=r"WAXWING_APP.*HANDLER_SECRET"):
                show('{% live "Counter" %}')
    monkeypatch.setitem(sys.modules, "cryptography.hazmat.primitives.ciphers.aead", None)
    with pytest.raises(ImproperlyConfigured, match="pip install cryptography"):
        show('{% live "Counter" %}')


@pytest.mark.parametrize(
    ("tag", "error", "text"),
    [
        ('"Nothing"', ImproperlyConfigured, "live.py of an app"),
        ('"shop-orders"', ValueError, "lacks shop"),
        ('"shop-orders" shop=misspelled', ValueError, "shop of shop-orders is wrong"),
        ('"Counter" namespace=misspelled', ValueError, "namespace: it is empty"),
        ('"Counter" owner=user', TypeError, "type User.*pass its id"),
        ('"Counter" user="bob"', ValueError, "uses the name user"),
        ('"Counter" add=1', ValueError, "uses the name add"),
        ('"Counter" count="many"', TypeError, "Counter.count"),
        (f'"Counter" text="{"a" * 9000}"', ValueError, "Counter is too long; keep ids"),
        ('"Counter" %}{% live "Counter" count=1', TemplateSyntaxError, "twice with equal args"),
    ],
)
def test_wrong_tag_names_its_mistake(tag: str, error: type[Exception], text: str) -> None:
    with pytest.raises(error, match=text):
        show(f"{{% live {tag} %}}")


def test_tag_without_request_is_refused() -> None:
    with pytest.raises(TemplateSyntaxError, match="needs the request"):
        Template('{% load waxwing %}{% live "Counter" %}').render(Context())


def test_wrong_class_names_its_mistake() -> None:
    class Paged(Live):
        page: int = 1

    class Pushing(Live):
        @event
        def push(self, *_: Any) -> None: ...

    class First(Live, name="Twin"): ...

    class Second(Live, name="Twin"): ...

    for part, text in (("Paged", "name page"), ("Pushing", "name push"), ("Twin", "same name")):
        with pytest.raises(ImproperlyConfigured, match=text):
            LivePage(part)


@pytest.mark.parametrize(
    ("members", "text"),
    [
        ({"topics": ["user:{user}"]}, r"use args and state \(team\), or override get_topics"),
        ({"topics": ["team:{team.id}"]}, "can't fill in"),
        ({"topics": ["a"] * 33}, "at most 32 texts"),
        ({"get_topics": lambda _: "team"}, "use a list"),
        ({"track": ["team"]}, "use one text"),
        ({"render": lambda _: HttpResponse()}, "returns a HttpResponse"),
    ],
)
def test_wrong_member_names_its_mistake(members: dict[str, Any], text: str) -> None:
    part = type("Wrong", (Live,), {"template": "counter.html", **members})
    with pytest.raises(Exception, match=text):
        LivePage(part, team=7)


def test_event_sets_only_the_state() -> None:
    class Untyped(Live):
        template = "counter.html"
        count = 0

        @cached_property
        def step(self) -> int:
            return 1

        @event
        def assign(self, name: str) -> None:
            setattr(self, name, self.step)

    page = LivePage(Untyped, team=7)
    page.send("assign", name="_temporary")
    for name in ("count", "cuont", "team", "topics"):
        with pytest.raises(TypeError, match=f"Untyped.{name} is no state"):
            page.send("assign", name=name)
    with pytest.raises(Refused, match="name is missing; read fields from the parameter form"):
        page.submit("assign", {"name": "count"})


def test_first_html_guesses_no_namespace() -> None:
    assert "] None 0:" in show('{% live "shop-orders" shop=shop %}')
    assert "] t-1 0:" in show('{% live "shop-orders" shop=shop namespace="t-1" %}')


def test_event_changes_state_html_and_title() -> None:
    page = LivePage("Counter", count=5)
    page.send("add", value="")
    page.send("add_later")
    assert page.send("add", by="-3") == '<button phx-click="add">4</button>\n'
    assert (page.state, page.answer["title"]) == ({"count": 4}, "Count 4")


@pytest.mark.parametrize("name", ["reset", "render", "on_url", "count", "__init__", "", "a.b"])
def test_only_events_can_be_called(name: str) -> None:
    assert reason(LivePage("Counter"), name) == "unknown_event"


def test_arguments_set_neither_state_nor_args() -> None:
    page = LivePage("shop-orders", user="ann", shop=SHOP)
    before = page.html
    assert page.send("order", {"shop": "1", "kind": "x", "user": "bob", "self": 1}) == before
    assert page.answer["response"]["user"] == "ann"
    assert "state" not in page.answer


@pytest.mark.parametrize(
    ("name", "good", "shown", "bad"),
    [
        (
            "number",
            " -7",
            "-7",
            ["", "1.5", "1_0", "x", "9" * 5000, 1.5, True, None, [1], str(1 << 63)],
        ),
        ("ratio", 2, "2.0", ["nan", "inf", "1e999", True]),
        ("flag", "False", "False", ["maybe", 2]),
        ("text", "<b>", "'<b>'", [1, {}, None]),
        ("price", "1.50", "Decimal('1.50')", ["NaN", "sNaN", "1,5"]),
        ("price", "", "None", [[]]),
        ("id", SHOP.hex, repr(SHOP), ["7", 7]),
        ("day", "2030-01-31", "datetime.date(2030, 1, 31)", ["2030-02-31"]),
        ("size", "1", "<Size.SMALL: 1>", ["2", "SMALL"]),
        ("side", "right", "'right'", ["up"]),
        ("numbers", ["1", 2], "[1, 2]", ["1", ["x"]]),
    ],
)
def test_arguments_have_their_types(name: str, good: Any, shown: str, bad: list[Any]) -> None:
    page = LivePage("Types")
    page.send("take", {name: good})
    assert page.answer["response"][name] == shown
    assert {reason(page, "take", **{name: it}) for it in bad} == {"bad_argument"}


def test_errors_of_events_become_reasons() -> None:
    page = LivePage("Counter")
    assert reason(page, "fail") == "bad_argument"
    reasons = [reason(page, "fail", how=it) for it in ("denied", "missing", "own")]
    assert (reasons, page.state) == (["forbidden", "not_found", "sold"], {"count": 0})
    with pytest.raises(TypeError, match=r"Counter\.count can't be stored: 'many' is no int"):
        page.send("spoil")


def test_denied_render_fails_view_and_call() -> None:
    assert LivePage("Private", user="ann", info={"a": 1}).html == "ann {'a': 1}"
    with pytest.raises(PermissionDenied):
        LivePage("Private", user="bob")
    assert post(RENDER | {"name": "Private"}).json()["response"]["reason"] == "forbidden"


def test_hook_receives_response_and_push() -> None:
    page = LivePage("Counter")
    page.send("double", 21)
    assert page.answer["response"] == {"double": 42}
    assert page.answer["effects"] == [{"type": "push", "event": "seen", "payload": {"payload": 21}}]


def test_redirect_leads_only_to_web_pages() -> None:
    page = LivePage("Counter")
    page.send("go", to="/next")
    assert page.answer == {"redirect": "/next"}
    with pytest.raises(ValueError, match="can't redirect"):
        page.send("go", to="javascript:a.b")
    html = show('{% live "shop-orders" shop=shop %}', "/?kind=old")
    assert html == '<meta http-equiv="refresh" content="0; url=/archive">'


def test_state_and_topics_follow_the_address() -> None:
    page = LivePage("shop-orders", shop=SHOP, query="?tag=a&tag=b")
    assert page.state["tags"] == ["a", "b"]
    page.patch("?kind={shop}")
    assert page.answer["topics"] == [f"shop:{SHOP}", "kind:{shop}"]
    page.send("show", kind="a&b")
    assert (page.answer["url"], page.state["kind"]) == ("?kind=a%26b", "a&b")
    with pytest.raises(Refused, match="limit: 'x' is no int"):
        page.patch("?limit=x")
    with pytest.raises(BadRequest, match="limit: 'x' is no int"):
        LivePage("shop-orders", shop=SHOP, query="limit=x")


def test_shared_render_never_sees_the_user() -> None:
    expected = f"{SHOP.hex} all  January 06 [] default 0:\n"
    tag = '{% live "shop-orders" shop=shop info=it namespace="default" %}'
    assert expected in show(tag, it={"name": "Ann"})
    page = LivePage("shop-orders", user="ann", info={"name": "Ann"}, shop=SHOP)
    assert page.render() == page.patch("") == page.send("order") == expected
    assert page.answer["response"] == {"user": "ann", "info": {"name": "Ann"}}
    page.people = [{"key": "bob"}]
    assert page.render().endswith(" 1:bob\n")


def test_part_keeps_language_and_time_zone() -> None:
    with translation.override("de"), timezone.override("Asia/Tokyo"):
        german = LivePage("shop-orders", shop=SHOP)
    english = LivePage("shop-orders", shop=SHOP)
    with translation.override("fr"):
        assert "Januar 21" in german.send("order")
        assert "January 06" in english.render()
    with timezone.override(timezone.get_fixed_timezone(120)):
        fixed = LivePage("shop-orders", shop=SHOP)
    assert "January 14" in fixed.render()


def test_event_publishes_to_its_namespace(waxwing_fake: Fake) -> None:
    LivePage("shop-orders", namespace="t-1", shop=SHOP).send("order")
    publish("later")
    assert [it.topic for it in waxwing_fake.messages_of("t-1")] == [f"shop:{SHOP}"]
    assert [it.topic for it in waxwing_fake.messages] == ["later"]


def test_refused_event_rolls_back_atomic_request(
    waxwing_fake: Fake, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    answer = post(EVENT | {"event": "fail", "payload": {"how": "denied"}}).json()
    assert answer["response"] == {"reason": "forbidden", "message": "you may not do this"}
    assert waxwing_fake.messages == []


def test_failed_render_rolls_back_only_itself(
    waxwing_fake: Fake, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Failing(Live):
        def render(self) -> str:
            publish("written")
            raise ZeroDivisionError

    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    order = {"name": "shop-orders", "args": {"shop": str(SHOP)}, "event": "order"}
    post([EVENT | order, RENDER | {"name": "Failing"}])
    assert [it.topic for it in waxwing_fake.messages] == [f"shop:{SHOP}"]


def test_form_shows_errors_of_touched_fields() -> None:
    page = LivePage("Signup")
    assert "errors= " in page.html
    html = page.change("save", {"name": "<", "email": ""}, unused=["email"])
    assert 'value="&lt;"' in html
    assert "errors=name valid=False" in html
    assert page.render() == html
    assert "errors= valid=False" in page.change("save", {"name": "Ann", "email": ""}, ["email"])
    # The event sees the errors that the page does not show.
    response = {"errors": ["email", "agree"], "target": "name", "names": ["Ann"]}
    assert page.answer["response"] == response
    assert "errors=name,email,agree " in page.submit("save", {})
    page.submit("save", {"name": "Ann", "email": "ann@example.com", "agree": "on"})
    assert page.state == {"draft": None}
    assert reason(page, "save", form={"fields": {}}) == "bad_argument"


def test_old_state_receives_unshared_defaults() -> None:
    old = {"name": "shop-orders", "args": {"shop": str(SHOP)}, "state": {"gone": 1, "day": 5}}
    call = RENDER | old | {"type": "live_url", "query": {"tag": ["a"]}}
    expected = {"kind": "all", "tags": ["a"], "day": "2030-01-31"}
    assert [it["state"] for it in post([call, call]).json()] == [expected, expected]


@pytest.mark.parametrize("change", [{"name": "Gone"}, {"name": "shop-orders"}])
def test_part_of_old_page_is_unknown(change: dict[str, str]) -> None:
    assert post(RENDER | change).json()["response"]["reason"] == "unknown_part"


@pytest.mark.parametrize("path", ["/routes", "/waxwing", "/waxwing-async"])
def test_one_view_serves_parts_and_routes(path: str) -> None:
    render, join, event = post([RENDER, JOIN, EVENT], path).json()
    html = '<button phx-click="add">2</button>\n'
    assert render == {"html": html, "topics": [], "title": "Count 2"}
    assert (join, event["state"]) == ({"response": {"user": "ann"}}, {"count": 3})


def test_debug_shows_only_exceptions_of_events(caplog: pytest.LogCaptureFixture) -> None:
    response = post(EVENT | {"event": "spoil"}).json()["response"]
    assert response["reason"] == "exception"
    assert response["message"].startswith("TypeError: the state Counter.count")
    assert "Traceback" in caplog.text
    type("Blank", (Live,), {})
    assert post([RENDER | {"name": "Blank"}, EVENT]).json()[0]["retry"]


@override_settings(DEBUG=False)
def test_exception_fails_only_its_call(caplog: pytest.LogCaptureFixture) -> None:
    failing = EVENT | {"event": "fail", "payload": {"how": "crash"}}
    first, second = post([failing, EVENT]).json()
    assert (first["response"]["reason"], first["retry"]) == ("handler_failed", True)
    assert second["state"] == {"count": 3}
    assert "ZeroDivisionError" in caplog.text
    assert post(failing).status_code == 500


def test_new_worker_finds_the_class() -> None:
    code = f"import sys; sys.path.append({str(Path(__file__).parent)!r}); from test_live import *"
    code += "; print(post(EVENT).json()['state'])"
    assert subprocess.check_output([sys.executable, "-c", code], text=True) == "{'count': 3}\n"
