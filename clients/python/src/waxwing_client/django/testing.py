"""Tests of live parts without nodes and without a browser."""

from __future__ import annotations

import re
from base64 import urlsafe_b64decode
from collections.abc import Iterable, Mapping
from html.parser import HTMLParser
from typing import Any
from urllib.parse import urlencode

from django.core.files.uploadedfile import UploadedFile
from django.http import HttpRequest, HttpResponse, QueryDict
from django.test import RequestFactory, TestCase

from .._convert import plain
from .._json import dumps, loads
from ..testing.fake import Fake
from ._accounts import OUTDATED, find_outdated
from ._calls import answer
from ._first_state import decrypt_state
from .actions import NAVIGATE
from .client import _current, use
from .component import STATE_KEY, with_children
from .page import render_live
from .part import Live, Refused
from .pieces import CapturedPieces as CapturedPieces
from .pieces import capture_pieces as capture_pieces
from .upload_view import receive
from .uploads import FIELD_PREFIX


class _Elements(HTMLParser):
    """Collects the attributes of the elements that have a certain attribute."""

    def __init__(self, html: str, attribute: str) -> None:
        super().__init__()
        self.attribute = attribute
        self.found: list[dict[str, str]] = []
        self.feed(html)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if self.attribute in dict(attrs):
            self.found.append({name: it or "" for name, it in attrs})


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
    method returns the new HTML, or raises `Refused` with the reason in `code`. A component's
    event has its path, as in `Editor:7/save`, or without an id `Picker/choose`.
    """

    def __init__(
        self, part: str | type[Live], /, *, user: str | None = None, query: str = "", **values: Any
    ) -> None:
        request = HttpRequest()
        vars(request).update(GET=QueryDict(query.removeprefix("?")), user=user and _User(user))
        with use(fake := _fake()):
            self._join(render_live(request, part, **values), "", fake, request.GET)

    @classmethod
    def of(cls, response: HttpResponse | Any, name: str = "") -> LivePage:
        """Return the first part in a response of Django's test client, or that with this name."""
        page = cls.__new__(cls)
        request = getattr(response, "wsgi_request", getattr(response, "asgi_request", None))
        page._join(response.content.decode(), name, _fake(), (request or HttpRequest()).GET)
        return page

    def _join(self, html: str, name: str, fake: Fake, query: QueryDict) -> None:
        tokens = re.findall(r'data-phx-session="[^".]*\.([^".]*)', html)
        every = (loads(urlsafe_b64decode(it + "==")) for it in tokens)
        claims = next((it for it in every if name in ("", it["live"]["name"])), None)
        if claims is None:
            raise AssertionError(f"the page has no live part {name}: {html:.200}")
        self._claim = claims["live"]
        with use(fake):
            state = decrypt_state(self._claim["state"])
        roots = _Elements(html, "data-waxwing-uploads").found
        root = next((it for it in roots if f"lv:{it['id']}" in claims["subscribe"]), None)
        self._ticket = root and loads(root["data-waxwing-uploads"])["ticket"]
        self._user = {"user": claims.get("sub"), "info": claims.get("info")}
        #: The client that receives what events publish: that of `use`, or a new one.
        self.fake = fake
        #: The tenant.
        self.namespace: str = claims.get("namespace", "default")
        #: The state, as JSON.
        self.state: dict[str, Any] = state
        #: The state that differs from the default, for each component: `{"Editor:7": {…}}`.
        self.components: dict[str, dict[str, Any]] = {}
        #: The query of the address. It follows `patch`, and events receive it.
        self.query: QueryDict = query.copy()
        #: The addresses of all calls of `navigate`.
        self.navigations: list[str] = []
        #: The topic that lists the user as online.
        self.track: str | None = self._claim.get("track")
        #: Who is online. Set it, and call `render`: `[{"key": "ann"}]`. A new `track` clears it.
        self.people: list[dict[str, Any]] = []
        #: The last HTML.
        self.html: str = ""
        #: The last answer, with `topics`, `title`, `response`, `url`, `redirect` and `effects`.
        self.answer: dict[str, Any] = {}
        #: The texts of all calls of `flash`.
        self.flashes: list[str] = []
        #: Whether the last answer has kept the typed text, as after an invalid submit.
        self.kept = False
        #: Whether the last answer has replaced the entry of the browser's history.
        self.replaced = False
        self.render()

    def render(self) -> str:
        """Render again, as after a message on one of the topics."""
        return self._call("live_render", {} if self._claim.get("shared") else self._user)

    def send(self, event: str, payload: Any = None, /, **values: Any) -> str:
        """Send a click or a key with its `phx-value-*`, or the `payload` of a hook."""
        payload = values if payload is None else payload
        return self._call("live_event", self._user, event=event, payload=payload)

    def tick(self, id: str) -> str:
        """Send the event of the timer element with this id, without waiting for its time."""
        timers = _Elements(self.html, "data-waxwing-event").found
        if (timer := next((it for it in timers if it.get("id") == id), None)) is None:
            raise AssertionError(f"the part has no timer with the id {id!r}: {self.html:.200}")
        delay = timer.get("data-waxwing-every", timer.get("data-waxwing-after", ""))
        if not (delay.isdecimal() and 250 <= int(delay) <= 86_400_000 and timer in timers[:8]):
            raise Refused("invalid_timer", "use 250 to 86,400,000 ms, and at most 8 timers")
        names = [it for it in timer if it.startswith("phx-value-")]
        values = {it.removeprefix("phx-value-"): timer[it] for it in names}
        return self.send(timer["data-waxwing-event"], values)

    def change(
        self,
        event: str,
        form: Mapping[str, Any],
        unused: Iterable[str] = (),
        used: Iterable[str] = (),
    ) -> str:
        """Send a form as `phx-change` does. The user has touched all fields but the `unused`.

        `used` names touched fields that have no value, such as a box that is not checked.
        """
        unused = list(unused)
        target = next((it for it in reversed(list(form)) if it not in unused), "")
        return self._form(event, form, {}, unused=unused, used=list(used), target=target)

    def submit(self, event: str, form: Mapping[str, Any], /, **values: Any) -> str:
        """Send a form as `phx-submit` does. A field has a value, or a list of values.

        A `SimpleUploadedFile` as a value passes the checks of `upload_handler`, and is stored.
        """
        return self._form(event, form, values, unused=[])

    def patch(self, query: str) -> str:
        """Follow a patch link, such as `"?sort=name"`."""
        return self._call("live_url", self._user, QueryDict(query.removeprefix("?"), mutable=True))

    def _form(self, event: str, form: Mapping[str, Any], payload: Any, **members: Any) -> str:
        fields: dict[str, list[str]] = {name: [] for name, it in form.items() if it == []}
        members["form"] = fields
        for name, values in form.items():
            for it in values if isinstance(values, list) else [values]:
                if not isinstance(it, UploadedFile):
                    fields.setdefault(name, []).append(str(it))
                elif "target" not in members:  # A change sends no files.
                    fields.setdefault(FIELD_PREFIX + name, []).append(self._upload(name, it))
        return self._call("live_event", self._user, event=event, payload=payload, **members)

    def _upload(self, field: str, file: UploadedFile[bytes]) -> str:
        if not self._ticket:
            hint = f'add uploads={{"{field}": Upload()}} to its class'
            raise Refused("upload_forbidden", f"{self._claim['name']} takes no files; {hint}")
        path, body = "/?" + urlencode({"field": field, "name": file.name}), b"".join(file.chunks())
        headers = {"x-upload-ticket": self._ticket, "x-upload-type": file.content_type or ""}
        headers["content-length"] = str(len(body))
        return receive(RequestFactory().generic("POST", path, body, headers=headers))

    def _call(
        self, type: str, user: Mapping[str, Any], query: QueryDict | None = None, **members: Any
    ) -> str:
        query = self.query if query is None else query
        call = {"type": type, "namespace": self.namespace, **user, **members}
        call["state"] = with_children(self.state, self.components)
        if type != "live_render":
            call["query"] = dict(query.lists())
        call |= {"name": self._claim["name"], "args": self._claim["args"], "may_skip_render": True}
        if self.track is not None:
            call["track"] = self.track
            call |= {"people": self.people[:100], "people_count": len(self.people)}
        is_outdated = find_outdated([(call.get("user"), call.get("info"))])
        # Django's `TestCase` never commits.
        with use(self.fake), TestCase.captureOnCommitCallbacks(execute=True):
            result = loads(dumps(OUTDATED if is_outdated else answer(plain(call))))
        if result.get("status") == "error":
            raise Refused(result["response"]["reason"], result["response"]["message"])
        self.answer = result
        effects = result.get("effects", [])
        self.flashes += [it["payload"]["text"] for it in effects if it["event"] == "waxwing:flash"]
        self.kept = any(it["event"] == "waxwing:keep" for it in effects)
        navigations = [it["payload"] for it in effects if it["event"] == NAVIGATE]
        self.navigations += [it["to"] for it in navigations]
        self.replaced = "replace" in result or any(it["replace"] for it in navigations)
        self.query = QueryDict(result["url"][1:], mutable=True) if "url" in result else query
        if "state" in result:
            self.state = with_children(result["state"], {})
            self.components = result["state"].get(STATE_KEY, {})
        self.html = str(result.get("html", self.html))
        before, self.track = self.track, result.get("track", self.track)
        if self.track != before:
            self.people = []
        return self.html


def _fake() -> Fake:
    return _current.replacement if isinstance(_current.replacement, Fake) else Fake()
