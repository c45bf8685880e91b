"""Tests of live parts without nodes and without a browser."""

from __future__ import annotations

import re
from base64 import urlsafe_b64decode
from collections.abc import Iterable, Mapping
from typing import Any

from django.http import HttpRequest, HttpResponse, QueryDict
from django.test import TestCase

from .._convert import plain
from .._json import dumps, loads
from ..testing.fake import Fake
from ._accounts import OUTDATED, find_outdated
from ._calls import answer
from .client import _current, use
from .page import render_live
from .part import Live, Refused


class _User(str):
    is_authenticated = True

    @property
    def pk(self) -> str:
        return str(self)

    def get_username(self) -> str:
        return str(self)


class LivePage:
    """One part in a page. It sends the calls that a node would send.

        page = LivePage("Counter", user="ann")
        page.send("add", by="2")
        assert page.state == {"count": 2}

    `values` are the arguments of `{% live %}`, and `query` is that of the first address. Each
    method returns the new HTML, or raises `Refused` with the reason in `code`.
    """

    def __init__(
        self, part: str | type[Live], /, *, user: str | None = None, query: str = "", **values: Any
    ) -> None:
        request = HttpRequest()
        vars(request).update(GET=QueryDict(query.removeprefix("?")), user=user and _User(user))
        with use(fake := _fake()):
            self._join(render_live(request, part, **values), "", fake)

    @classmethod
    def of(cls, response: HttpResponse | Any, name: str = "") -> LivePage:
        """Return the first part in a response of Django's test client, or that with this name."""
        page = cls.__new__(cls)
        page._join(response.content.decode(), name, _fake())
        return page

    def _join(self, html: str, name: str, fake: Fake) -> None:
        tokens = re.findall(r'data-phx-session="[^".]*\.([^".]*)', html)
        every = (loads(urlsafe_b64decode(it + "==")) for it in tokens)
        claims = next((it for it in every if name in ("", it["live"]["name"])), None)
        if claims is None:
            raise AssertionError(f"the page has no live part {name}: {html:.200}")
        self._claim = claims["live"]
        self._user = {"user": claims.get("sub"), "info": claims.get("info")}
        #: The client that receives what events publish: that of `use`, or a new one.
        self.fake = fake
        #: The tenant.
        self.namespace: str = claims.get("namespace", "default")
        #: The state, as JSON.
        self.state: dict[str, Any] = self._claim["state"]
        #: Who is online. Set it, and call `render`: `[{"key": "ann"}]`.
        self.people: list[dict[str, Any]] = []
        #: The last HTML.
        self.html: str = ""
        #: The last answer, with `topics`, `title`, `response`, `url`, `redirect` and `effects`.
        self.answer: dict[str, Any] = {}
        self.render()

    def render(self) -> str:
        """Render again, as after a message on one of the topics."""
        return self._call("live_render", {} if self._claim.get("shared") else self._user)

    def send(self, event: str, payload: Any = None, /, **values: Any) -> str:
        """Send a click or a key with its `phx-value-*`, or the `payload` of a hook."""
        payload = values if payload is None else payload
        return self._call("live_event", self._user, event=event, payload=payload)

    def change(self, event: str, form: Mapping[str, Any], unused: Iterable[str] = ()) -> str:
        """Send a form as `phx-change` does. The user has touched all fields but the `unused`."""
        unused = list(unused)
        target = next((it for it in reversed(list(form)) if it not in unused), "")
        return self._form(event, form, {}, unused=unused, target=target)

    def submit(self, event: str, form: Mapping[str, Any], /, **values: Any) -> str:
        """Send a form as `phx-submit` does. A field has a value, or a list of values."""
        return self._form(event, form, values, unused=[])

    def patch(self, query: str) -> str:
        """Follow a patch link, such as `"?sort=name"`."""
        fields = dict(QueryDict(query.removeprefix("?")).lists())
        return self._call("live_url", self._user, query=fields)

    def _form(self, event: str, form: Mapping[str, Any], payload: Any, **members: Any) -> str:
        lists = {name: it if isinstance(it, list) else [it] for name, it in form.items()}
        members["form"] = {name: [str(it) for it in values] for name, values in lists.items()}
        return self._call("live_event", self._user, event=event, payload=payload, **members)

    def _call(self, type: str, user: Mapping[str, Any], **members: Any) -> str:
        call = {"type": type, "namespace": self.namespace, "state": self.state, **user, **members}
        call |= {"name": self._claim["name"], "args": self._claim["args"]}
        if "track" in self._claim:
            call |= {"people": self.people[:100], "people_count": len(self.people)}
        is_outdated = find_outdated([(call.get("user"), call.get("info"))])
        # Django's `TestCase` never commits.
        with use(self.fake), TestCase.captureOnCommitCallbacks(execute=True):
            result = loads(dumps(OUTDATED if is_outdated else answer(plain(call))))
        if result.get("status") == "error":
            raise Refused(result["response"]["reason"], result["response"]["message"])
        self.answer = result
        self.state = result.get("state", self.state)
        self.html = str(result.get("html", self.html))
        return self.html


def _fake() -> Fake:
    return _current.replacement if isinstance(_current.replacement, Fake) else Fake()
