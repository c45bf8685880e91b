"""The query of events, `patch` with `merge`, `navigate` and `track`, also in older programs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest
from django.http import Http404, HttpResponse
from django.test import RequestFactory
from test_live import EVENT, RENDER, post, reason

from waxwing_client.django import Live, event, render_live
from waxwing_client.django.testing import LivePage

if TYPE_CHECKING:
    from django.http import QueryDict

pytestmark = pytest.mark.usefixtures("waxwing_fake")


class Crowd(Live):
    def render(self) -> str:
        return f"{len(self.people)} {self.people_count}"


class Tickets(Crowd):
    track = "ticket:{ticket}"
    ticket: str = ""

    def on_url(self, ticket: str = "") -> None:
        self.ticket = ticket

    def get_track(self) -> str | None:
        return super().get_track() if self.ticket else None

    @event
    def run(self, payload: list[Any]) -> None:
        for method, arguments in payload:
            getattr(self, method)(**arguments)

    @event
    def typed(self, query: QueryDict) -> dict[str, str]:
        return {"query": query.urlencode()}

    @event
    def untyped(self, query):  # type: ignore[no-untyped-def]
        return {"query": query if isinstance(query, str) else query.urlencode()}

    @event
    def text(self, query: str) -> dict[str, str]:
        return {"query": query}

    @event
    def optional(self, query=None):  # type: ignore[no-untyped-def]
        return {"query": query}


@pytest.mark.parametrize(
    ("name", "values", "expected"),
    [
        ("typed", {}, "a=1&a=2"),
        ("typed", {"query": "own"}, "a=1&a=2"),
        ("untyped", {}, "a=1&a=2"),
        ("untyped", {"query": "own"}, "own"),
        ("text", {"query": "own"}, "own"),
        ("optional", {}, None),
    ],
)
def test_query_does_not_replace_an_own_value(name: str, values: Any, expected: Any) -> None:
    page = LivePage(Tickets, query="a=1&a=2")
    page.send(name, values)
    assert page.answer["response"] == {"query": expected}


def test_event_receives_the_present_query() -> None:
    request = RequestFactory().get("/?a=1")
    response: Any = HttpResponse(render_live(request, Tickets))
    response.wsgi_request = request
    page = LivePage.of(response)
    assert page.query.urlencode() == "a=1"
    page.patch("?b=1")
    page.send("typed")
    assert page.answer["response"] == {"query": "b=1"}
    assert reason(page, "text") == "bad_argument"
    of_older_node = post(EVENT | {"name": "Tickets", "event": "typed"})
    assert of_older_node.json()["response"] == {"query": ""}


MERGE = {"merge": True}


@pytest.mark.parametrize(
    ("patches", "url", "changes"),
    [
        ([MERGE | {"q": "x", "page": None}], "?q=x&ticket=7", {"q": ["x"], "page": []}),
        (
            [MERGE | {"q": "", "tag": [1, 2], "page": []}],
            "?q=&ticket=7&tag=1&tag=2",
            {"q": [""], "tag": ["1", "2"], "page": []},
        ),
        ([MERGE | {"q": None}, MERGE | {"page": 3}], "?page=3&ticket=7", {"q": [], "page": ["3"]}),
        ([{"a": 1}, MERGE | {"b": 2}], "?a=1&b=2", None),
        ([MERGE | {"b": 2}, {"a": 1, "merge": False}], "?a=1", None),
        ([{"merge": "yes", "a": 1}], "?merge=yes&a=1", None),
    ],
)
def test_merge_changes_only_the_given_names(patches: list[Any], url: str, changes: Any) -> None:
    page = LivePage(Tickets, query="q=a&page=2&ticket=7")
    page.send("run", [["patch", it] for it in patches])
    effect = {"type": "push", "event": "waxwing:merge", "payload": {"query": changes}}
    assert page.answer.get("effects", []) == ([effect] if changes else [])
    assert page.answer["url"] == f"?{page.query.urlencode()}" == url
    assert page.state == {"ticket": "7" if changes else ""}


def test_navigate_renders_and_yields_to_redirect() -> None:
    page, payload = LivePage(Tickets), {"to": "/tickets/7", "replace": True}
    page.send("run", [["navigate", {"to": "?a"}], ["navigate", payload]])
    effect = {"type": "push", "event": "waxwing:navigate", "payload": payload}
    assert (page.answer["effects"], page.answer["html"], page.replaced) == ([effect], "0 0", True)
    page.send("run", [["navigate", {"to": "/a"}], ["redirect", {"to": "/b"}]])
    assert page.navigations == ["/tickets/7"]


class Deleted(Live):
    is_gone: bool = False

    def render(self) -> str:
        if self.is_gone:
            raise Http404
        return "here"

    @event
    def delete(self, to: str = "") -> None:
        self.is_gone = True
        if to:
            self.navigate(to)


def test_navigate_leaves_a_part_that_is_gone() -> None:
    page = LivePage(Deleted)
    assert reason(page, "delete") == "not_found"
    page.send("delete", to="/tickets")
    assert (page.navigations, page.html, page.answer["render"]) == (["/tickets"], "here", False)


@pytest.mark.parametrize("to", ["//a.invalid", "/\\a.invalid", "/\t/a.invalid", "http://a.invalid"])
def test_navigate_stays_on_the_site(to: str) -> None:
    with pytest.raises(ValueError, match=r"can't navigate.*call redirect"):
        LivePage(Tickets).send("run", [["navigate", {"to": to}]])


def test_track_follows_state_without_the_old_people() -> None:
    page = LivePage(Tickets, query="ticket=1")
    page.people = [{"key": "bob"}]
    assert (page.render(), page.track) == ("1 1", "ticket:1")
    assert (page.patch("ticket=2"), page.track) == ("0 0", "ticket:2")
    page.patch("")
    assert page.answer["track"] is None
    call = RENDER | {"name": "Tickets", "state": {"ticket": "1"}, "people": [{"key": "bob"}]}
    assert post(call).json()["html"] == "1 0", "an older node names no topic"
    assert "track" not in LivePage(Crowd).answer


class OldEvents(Crowd):
    merge: bool = False

    def on_url(self, merge: bool = False) -> None:
        self.merge = merge

    def get_track(self) -> str:
        return "a song"

    @event
    def navigate(self, to: str) -> None:  # type: ignore[override]
        self.patch(merge=True, to=to)


class OldState(Crowd):
    navigate: str = "up"  # type: ignore[assignment]
    query: str = "a"


class OldArgs(Crowd):
    navigate: int  # type: ignore[assignment]

    def render(self) -> str:
        return repr((self.navigate, self.get_track))


def test_older_programs_keep_their_names() -> None:
    page = LivePage(OldEvents, query="q=a")
    page.send("navigate", to="b")
    assert (page.answer["url"], page.state, page.track) == (
        "?merge=True&to=b",
        {"merge": True},
        None,
    )
    assert LivePage(OldState).state == {"navigate": "up", "query": "a"}
    page = LivePage(OldArgs, navigate="1", get_track=2)
    assert (page.html, page.state) == ("(1, 2)", {})
    assert reason(LivePage(Tickets), "navigate", to="/") == "unknown_event"
