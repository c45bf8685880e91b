"""Components and commands in Django. The package for Node.js has the same cases."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from html import unescape
from types import SimpleNamespace
from typing import Any
from uuid import UUID

import pytest
from django import forms
from django.core.exceptions import ImproperlyConfigured, PermissionDenied
from django.core.files.uploadedfile import SimpleUploadedFile
from django.db import connection
from django.http import HttpRequest
from django.template import TemplateSyntaxError
from django.test import override_settings
from django.test.utils import CaptureQueriesContext
from test_accounts import ann as ann
from test_live import reason, show
from test_live_uploads import storage as storage

from waxwing_client.django import (
    Component,
    FormData,
    FormErrors,
    Live,
    Refused,
    Upload,
    event,
    flash,
    js,
    render_component,
    render_live,
    reset_form,
    skip_render,
)
from waxwing_client.django.testing import LivePage

pytestmark = pytest.mark.usefixtures("waxwing_fake")

PAGES = {
    "list": """{% load waxwing %}[{{ sent_form.title }}]{% for card in page.cards %}
        {% component "RowEditor" id=card.id card=card is_open=card.is_open %}{% endfor %}""",
    "row": """{% load waxwing %}<li id="{{ me }}">{{ card.title }}|{{ page.user|default:"" }}|"""
    """{{ sent_form.title }}{% if is_open %}{% include "picking" only %}{% endif %}</li>""",
    "picking": """{% load waxwing %}{% component "Picker" on_choose="assign" %}""",
    "picker": """<p id="{{ me }}" phx-click="{{ me.choose }}">{{ text }}</p>""",
    "rights": "{{ user }} {{ perms.auth.add_user }};",
    "account": "{% if user is None %}nobody{% else %}somebody{% endif %}",
}
cards: list[Any] = []
renders: list[object] = []


@pytest.fixture(autouse=True)
def templates() -> Iterator[None]:
    memory = ("django.template.loaders.locmem.Loader", PAGES)
    options = {"loaders": [("django.template.loaders.cached.Loader", [memory])]}
    backend = "django.template.backends.django.DjangoTemplates"
    with override_settings(TEMPLATES=[{"BACKEND": backend, "OPTIONS": options}]):
        yield


class Picker(Component):
    template = "picker"
    on_choose: str
    text: str = ""

    @event
    def search(self, text: str) -> None:
        self.text = text

    @event
    async def choose(self, name: str) -> None:
        self.text = ""
        self.call_parent(self.on_choose, name=name)


class Title(forms.Form):
    title = forms.CharField(max_length=3)


class RowEditor(Component):
    template = "row"
    id: Any
    card: Any
    is_open: bool = False
    owner: str = ""
    errors: FormErrors = FormErrors()

    def render(self) -> str:
        renders.append(self.id)
        if self.card.title == "secret":
            raise PermissionDenied
        if self.card.title == "moved":
            self.redirect("/moved")
        return super().render()

    def assign(self, name: str) -> None:
        self.owner = name
        self.call_parent("take_note", text=f"{name} has {self.id}")

    @event
    def toggle(self) -> None:
        self.is_open = not self.is_open

    @event
    def report(self) -> dict[str, Any]:
        return {"title": self.card.title, "user": self.user}

    @event
    def check(self, form: FormData) -> None:
        self.errors.check(form, Title)

    @event
    def undo(self) -> None:
        reset_form()

    @event
    def quiet(self, payload: dict[str, str]) -> None:
        vars(self).update(payload)
        skip_render()

    @event
    def attach(self, form: FormData) -> None:
        flash(form.files.getlist("note")[0].read().decode())

    @event
    def sort(self) -> None:
        self.patch(sort="title", merge=True)

    @event
    def export(self) -> None:
        self.assign("Bob")
        self.redirect("/export.csv")

    @event
    def call(self, name: str) -> None:
        self.call_parent(name)


class RowList(Live, uploads={"note": Upload()}):
    template = "list"
    note: str = ""
    sort: str = ""

    def cards(self) -> list[Any]:
        return cards

    def on_url(self, sort: str = "") -> None:
        self.sort = sort

    def take_note(self, text: str) -> None:
        if text.startswith("Eve"):
            raise Refused("banned")
        self.note = f"{self.user}: {text}"

    @event
    def nothing(self) -> None: ...


class SharedRows(RowList):
    shared = True


class Account(Component):
    template = "account"


class Rights(Component):
    template = "rights"


class AnyTemplate(Live):
    template = "any"


class SharedTemplate(AnyTemplate):
    shared = True


class Listening(Component):
    topics = ("news",)


class Numbered(Component):
    id: int = 0


class Nesting(Component):
    def render(self) -> str:
        return render_live(HttpRequest(), "Counter")


def open_list(*ids: object, part: type[Live] = RowList, **args: Any) -> LivePage:
    cards[:] = [SimpleNamespace(id=it, title=f"Card {it}", is_open=False) for it in ids or (1, 2)]
    return LivePage(part, user="ann", query="q=a", **args)


def open_text(text: str, part: type[Live] = AnyTemplate) -> LivePage:
    PAGES["any"] = "{% load waxwing %}" + text
    return LivePage(part, user="ann")


def ids_of(html: str) -> list[str]:
    return re.findall('<li id="(.*?)"', html)


def test_only_changed_state_is_stored_in_order() -> None:
    page = open_list()
    page.send("nothing")
    assert "state" not in page.answer
    page.send("RowEditor:2/toggle")
    page.send("RowEditor:1/toggle")
    assert [*page.components.items()] == [(f"RowEditor:{it}", {"is_open": True}) for it in (1, 2)]
    assert page.state == {"note": "", "sort": ""}
    page.send("RowEditor:1/toggle")
    page.send("RowEditor:2/toggle")
    assert page.answer["state"] == {"note": "", "sort": ""}


def test_parent_can_replace_a_default() -> None:
    page = open_list()
    cards[0].is_open = True
    page.send("RowEditor:1/Picker/search", text="A")
    page.send("RowEditor:1/toggle")
    assert page.components == {"RowEditor:1": {"is_open": False}}


def test_calls_go_up_through_each_parent() -> None:
    page = open_list()
    page.send("RowEditor:2/toggle")
    html = page.send("RowEditor:2/Picker/search", text="<B")
    assert 'phx-click="RowEditor:2/Picker/choose">&lt;B<' in html
    assert reason(page, "RowEditor:2/Picker/choose", name="Eve") == "banned"
    assert page.components["RowEditor:2/Picker"] == {"text": "<B"}
    page.send("RowEditor:2/Picker/choose", name="Bob")
    assert page.state["note"] == "ann: Bob has 2"
    assert page.components == {"RowEditor:2": {"is_open": True, "owner": "Bob"}}


@pytest.mark.parametrize(
    "name",
    [
        *("RowEditor:3/toggle", "RowEditor/toggle", "RowEditor:1/Picker/search", "Picker/search"),
        *("RowEditor:1/assign", "take_note", "RowEditor:1/call_parent", "RowEditor:1/"),
        *("/nothing", "RowEditor:1//toggle"),
    ],
)
def test_page_calls_only_events_of_rendered_children(name: str) -> None:
    assert reason(open_list(), name) == "unknown_event"


def test_args_come_from_the_present_render() -> None:
    page = open_list()
    cards[0].title = "New"
    page.send("RowEditor:1/report", card={"title": "Forged"}, id=2)
    assert page.answer["response"] == {"title": "New", "user": "ann"}
    cards[0].title = "secret"
    assert reason(page, "RowEditor:1/toggle") == "forbidden"
    cards[0].title = "moved"
    page.send("RowEditor:1/report")
    assert page.answer == {"redirect": "/moved"}


def test_state_outlasts_a_redirect_to_a_download() -> None:
    page = open_list()
    page.send("RowEditor:1/export")
    assert (page.answer["redirect"], page.state["note"]) == ("/export.csv", "ann: Bob has 1")
    assert page.components == {"RowEditor:1": {"owner": "Bob"}}


def test_state_of_vanished_children_is_dropped() -> None:
    page = open_list()
    for id in 1, 2:
        page.send(f"RowEditor:{id}/toggle")
        page.send(f"RowEditor:{id}/Picker/search", text="A")
    del cards[0]
    page.render()
    assert "state" not in page.answer
    page.patch("q=b")
    assert list(page.components) == ["RowEditor:2", "RowEditor:2/Picker"]
    page.send("RowEditor:2/toggle")
    assert page.components == {}


def test_stored_state_of_an_older_class_is_harmless() -> None:
    page = open_list()
    page.components = {"RowEditor:1": {"gone": 1, "owner": []}, "Old": {"a": 1}}
    page.send("RowEditor:1/toggle")
    assert page.components == {"RowEditor:1": {"is_open": True}}


def test_child_of_shared_part_renders_without_user() -> None:
    page = open_list(part=SharedRows)
    assert "Card 1||" in page.html
    assert "Card 1||" in page.send("RowEditor:1/report")
    assert page.answer["response"]["user"] == "ann"
    assert "Card 1|ann|" in open_list().html
    assert open_text('{% component "Account" %}').html == "somebody"
    assert open_text('{% component "Account" %}', SharedTemplate).html == "nobody"


@pytest.mark.usefixtures("ann")
def test_children_share_the_queries_for_their_user() -> None:
    page = open_text('{% for it in "123456789" %}{% component "Rights" id=it %}{% endfor %}')
    with CaptureQueriesContext(connection) as queries:
        assert page.render() == "ann False;" * 9
    assert len(queries) == 3  # the account, its permissions, and those of its groups


def test_child_has_forms_files_and_addresses() -> None:
    page = open_list()
    html = page.change("RowEditor:2/check", {"title": "Typed"})
    assert re.match(r"(?s)\[\].*Card 1\|ann\|<.*Card 2\|ann\|Typed<", html)
    assert page.kept
    assert list(page.components["RowEditor:2"]["errors"]) == ["title"]
    page.submit("RowEditor:2/attach", {"note": SimpleUploadedFile("a.txt", b"hi")})
    page.send("RowEditor:2/sort")
    assert (page.flashes, page.state["sort"]) == (["hi"], "title")
    assert page.query.urlencode() == "q=a&sort=title"
    page.send("RowEditor:2/undo")
    assert page.answer["effects"][0]["payload"] == {"form": ids_of(page.html)[1]}
    page.submit("RowEditor:2/undo", {})
    assert page.answer["effects"][0]["payload"] == {"form": None}
    page.send("RowEditor:2/quiet")
    assert page.answer == {"render": False}
    page.send("RowEditor:2/quiet", owner="Bob")
    assert "html" in page.answer


def test_any_id_gives_a_selector_and_an_event() -> None:
    ids = [0, -7, 1234567, "a/b", "a:b", "ab", "\"'<é (*)", UUID(int=7)]
    with override_settings(USE_THOUSAND_SEPARATOR=True):
        page, other = open_list(*ids), open_list(*ids, place=2)
        page.send("RowEditor:1234567/report")
    found = ids_of(page.html + other.html)
    assert len(set(found)) == 2 * len(ids)
    assert all(re.fullmatch(r"RowEditor-[A-Za-z0-9_-]+", it) for it in found)
    page.send("RowEditor:a%2Fb/report")
    assert page.answer["response"]["title"] == "Card a/b"
    page.send("RowEditor:%22%27%3C%C3%A9%20%28%2A%29/report")


def test_event_renders_each_of_200_rows_once() -> None:
    page = open_list(*range(200))
    renders.clear()
    page.send("RowEditor:150/toggle")
    assert len(renders) == 201


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ('{% live "Counter" %}', "Counter is inside the part AnyTemplate; use components"),
        ('{% component "Nesting" %}', "inside the part AnyTemplate; use components"),
        ('{% component "Counter" %}', "change its base class from Live to Component"),
        ('{% component "Nope" %}', "define a subclass of Component"),
        ('{% component "Account" %}' * 2, "renders Account twice; give each its own id"),
        ('{% component "Account" id=1 %}{% component "Account" id="1" %}', "Account:1 twice"),
        ('{% component "Account" id=misspelled %}', "has the id ''.*card.id"),
        ('{% component "Account" id=None %}', "has the id None"),
        ('{% component "Account" id=page %}', "has the id <"),
        ('{% component "Account" me=1 %}', "give the argument another name"),
        ('{% component "Picker" %}', "lacks on_choose; pass it"),
        (f'{{% component "Picker" id="{"x" * 250}" on_choose="" %}}', "255 bytes; use shorter"),
        ('{% component "Listening" %}', "has topics; move it to the part"),
        ('{% component "Numbered" %}', "remove its default"),
        ("{% js %}", "has no command; write"),
        ('{% js toggle "#a" then togle %}', "no command 'togle'; use toggle, show"),
        ("{% js _add %}", "no command '_add'"),
        ("{% js add_class %}", "add_class: missing.*names"),
        ('{% js toggle "#{{ me }}" %}', "insert a variable as in"),
        ('{% js toggle "#{nope}" %}', "can't fill in {nope}"),
        ("{% js toggle misspelled %}", "argument ''; pass a name, or a selector"),
    ],
)
def test_wrong_template_names_the_next_step(text: str, hint: str) -> None:
    with pytest.raises((ImproperlyConfigured, TemplateSyntaxError, ValueError), match=hint):
        open_text(text)


def test_wrong_code_names_the_next_step(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(ImproperlyConfigured, match="outside of a render; put it into"):
        render_component(Account)
    with pytest.raises(ImproperlyConfigured, match="it is a component, so write"):
        show('{% live "Picker" %}')
    with pytest.raises(ImproperlyConfigured, match="declare uploads on the part"):
        type("Photo", (Component,), {}, uploads={})
    with pytest.raises(ImproperlyConfigured, match="begin with a letter"):
        type("Photo", (Component,), {}, name="7")
    page = open_list()
    for name in "nope", "redirect", "note", "_format":
        with pytest.raises(ImproperlyConfigured, match="define this method in RowList"):
            page.send("RowEditor:1/call", name=name)
    with pytest.raises(TypeError, match=r"RowEditor\.opne is no state"):
        page.send("RowEditor:1/quiet", opne="1")
    monkeypatch.setattr(Picker, "template", "misspelled")
    PAGES["misspelled"] = "{{ me.svae }}"
    with pytest.raises(ImproperlyConfigured, match="no 'svae'; define a method with @event"):
        page.send("RowEditor:1/toggle")


def test_commands_are_json_and_wrong_ones_fail() -> None:
    first = js.add_class(" a  b", {"closest": "tr"})
    assert str(first.push("save", id=7)) == (
        '[["add_class",{"names":["a","b"],"to":{"closest":"tr"}}],'
        '["push",{"event":"save","value":{"id":7}}]]'
    )
    assert len(json.loads(str(first))) == 1
    with pytest.raises(AttributeError, match="no command 'togle'; use toggle, show"):
        js.togle()  # type: ignore[attr-defined]
    for to in "", {"near": "tr"}, {"inner": ""}:
        with pytest.raises(ValueError, match="pass a name, or a selector"):
            js.hide(to)


def test_tag_escapes_and_fills_only_its_own_texts() -> None:
    tag = '{% js hide "#row-{card.id}" then push "say" text=typed %}'
    text = "\"'<{card.id}"
    html = show(f"{{% autoescape off %}}{tag}{{% endautoescape %}}", card={"id": 7}, typed=text)
    assert not re.search("[\"'<]", html)
    assert unescape(html) == str(js.hide("#row-7").push("say", text=text))
