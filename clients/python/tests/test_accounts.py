"""A page in Django belongs to an account, and not to its name."""

from __future__ import annotations

import json
from base64 import urlsafe_b64decode
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

import pytest
from django.contrib.auth import get_user_model
from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command
from django.db import connection
from django.http import HttpRequest, HttpResponse
from django.test import RequestFactory, override_settings
from django.test.utils import CaptureQueriesContext
from django.utils.functional import SimpleLazyObject
from django_project.settings import HANDLER_SECRET, WAXWING
from test_handlers import JOIN, sign
from test_live import EVENT, RENDER, claims_of, post, reason
from test_runs import event, run

from waxwing_client.django import Live, handler, page_token, render_live
from waxwing_client.django.testing import LivePage

pytestmark = pytest.mark.usefixtures("waxwing_fake")

USERS = get_user_model().objects
STORED = {"type": "event", "topic": "tally:1", "event": "add", "payload": {"number": 1}}
CALLS = [
    RENDER,
    EVENT,
    RENDER | {"type": "live_url", "query": {}},
    JOIN,
    JOIN | {"type": "event", "event": "wave"},
    JOIN | STORED | {"version": 0, "state": None, "attempt": 1},
]


class Profile(Live):
    track = "profiles"

    def render(self) -> str:
        return json.dumps([self.user, self.info, self.people])


@pytest.fixture
def ann() -> Iterator[HttpRequest]:
    """Return a request of a stored user, as Django's middleware makes it."""
    call_command("migrate", verbosity=0)
    user = USERS.create(username="ann", pk=7)
    request = HttpRequest()
    vars(request).update(user=SimpleLazyObject(lambda: user))
    yield request
    USERS.all().delete()


def caller(request: HttpRequest, **options: Any) -> dict[str, Any]:
    """Return the members that a node copies from a page's token into its calls."""
    claims = json.loads(urlsafe_b64decode(page_token(request, **options).split(".")[1] + "=="))
    return {"user": claims["sub"], "info": claims.get("info")}


def reasons(*callers: dict[str, Any], path: str = "/routes") -> list[str | None]:
    """Send all types of calls in one request. Each caller must get one result for all."""
    answers = post([call | it for call in CALLS for it in callers], path).json()
    found = [it["response"]["reason"] if it.get("status") == "error" else None for it in answers]
    assert found == found[: len(callers)] * len(CALLS)
    events = [event({"number": 1}, client="c", **it) for it in callers]
    with patch("waxwing_client._runs.monotonic", lambda: 0):
        answers = post(run(*events, topic="tally:1"), path).json()["answers"]
    assert [it["response"].get("reason") for it in answers] == found[: len(callers)]
    return found[: len(callers)]


@pytest.mark.parametrize("path", ["/routes", "/waxwing-async"])
@pytest.mark.parametrize("is_deleted", [False, True])
def test_page_never_acts_as_next_owner(ann: HttpRequest, path: str, is_deleted: bool) -> None:
    first, part = caller(ann), LivePage.of(HttpResponse(render_live(ann, "Counter")))
    assert reasons(first, path=path) == [None]
    if is_deleted:
        USERS.all().delete()
    else:
        USERS.update(username="anna")
    ann.user = USERS.create(username="ann")
    with CaptureQueriesContext(connection) as queries:
        assert reasons(first, caller(ann), path=path) == ["token_expired", None]
    assert len(queries) == 2  # one for the list, and one for the run
    assert reason(part, "add") == "token_expired"


def test_primary_key_as_user_survives_rename(ann: HttpRequest) -> None:
    other = HttpRequest()
    other.user = USERS.create(username="7")
    by_name = caller(other)
    with override_settings(WAXWING=WAXWING | {"USER": "pk"}):
        by_key = caller(ann)
        assert by_key["user"] == by_name["user"] == "7"
        USERS.filter(pk=7).update(username="anna")
        assert reasons(by_key, by_name) == [None, "token_expired"]
        assert json.loads(LivePage("Profile", user="7").html)[0] == "7"


def test_page_without_key_continues_with_its_seal(ann: HttpRequest) -> None:
    with override_settings(WAXWING=WAXWING | {"USER": "fixed_name"}):
        old = claims_of(render_live(ann, "Counter"))
    assert "info" not in old
    assert reasons({"user": old["sub"], "info": None}) == [None]
    # A seal and the next token fit a part if these claims are equal.
    new = claims_of(render_live(ann, "Counter"))
    assert all(old[it] == new[it] for it in ("sub", "subscribe"))
    assert all(old["live"][it] == new["live"][it] for it in ("name", "args"))


def test_own_subject_is_not_checked(ann: HttpRequest) -> None:
    assert reasons(caller(ann, claims={"sub": "customer-1"})) == [None]


@pytest.mark.parametrize("info", [None, {}, {"name": "Ann"}, "Ann", [1]])
@pytest.mark.filterwarnings("ignore:info is no dict")
def test_application_receives_its_own_info(ann: HttpRequest, info: Any) -> None:
    html = render_live(ann, "Profile", info=info)
    part = LivePage.of(HttpResponse(html))
    part.people = [{"key": "ann", "info": claims_of(html)["info"]}]
    person = {"key": "ann"} | ({} if info is None else {"info": info})
    assert json.loads(part.render()) == ["ann", info, [person]]

    body = json.dumps(JOIN | caller(ann, info=info)).encode()
    headers = sign(body, HANDLER_SECRET)
    request = RequestFactory().post("/", body, "application/json", headers=headers)
    assert json.loads(handler(lambda call: {"info": call.info})(request).content) == {"info": info}


def test_unknown_kind_of_user_is_refused(ann: HttpRequest) -> None:
    with override_settings(WAXWING={"USER": "id"}), pytest.raises(ImproperlyConfigured, match="pk"):
        page_token(ann)


def test_info_without_room_for_key_warns(ann: HttpRequest) -> None:
    with pytest.warns(UserWarning, match="cannot check the account"):
        assert caller(ann, info="Ann")["info"] == "Ann"
