"""Forms, actions, elements and the template context of live parts in Django."""

from __future__ import annotations

import re
from typing import Any

import pytest
from django import forms
from django.contrib.auth import get_user_model
from django.core.exceptions import ImproperlyConfigured
from django.http import HttpRequest, HttpResponse
from django.template import engines
from django.test import RequestFactory, override_settings
from django.views.decorators.csrf import csrf_protect, ensure_csrf_cookie
from django_project.settings import WAXWING
from test_accounts import ann as ann
from test_live import EVENT, post

from waxwing_client.django import (
    FormData,
    FormErrors,
    Live,
    Refused,
    close_dialog,
    event,
    flash,
    render_live,
    reset_form,
    sent_form,
    skip_render,
)
from waxwing_client.django.testing import LivePage

pytestmark = pytest.mark.usefixtures("waxwing_fake")


@pytest.fixture(autouse=True)
def templates_as_text(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let `template` hold the source in place of a name."""
    monkeypatch.setattr(engines["django"], "get_template", engines["django"].from_string)


def part(template: str, name: str = "Sample", **members: Any) -> type[Live]:
    return type(name, (Live,), {"template": template, **members})


def effects(page: LivePage) -> list[tuple[str, Any]]:
    return [(it["event"], it["payload"]) for it in page.answer.get("effects", [])]


class NoteForm(forms.Form):
    text = forms.CharField(min_length=3)
    agree = forms.BooleanField()
    day = forms.DateField(required=False, widget=forms.SelectDateWidget)
    side = forms.ChoiceField(required=False, choices=[("left", "left")])

    def clean(self) -> None:
        if self.cleaned_data.get("text") == "spam":
            raise forms.ValidationError("100% <spam>")


class Note(Live):
    template = "{{ page.form }}"
    errors: FormErrors = FormErrors()
    prefix: str = ""

    def form(self) -> NoteForm:
        return self.errors.show(NoteForm(prefix=self.prefix))

    @event
    def save(self, form: FormData) -> dict[str, bool]:
        return {"valid": bool(self.errors.check(form, NoteForm, prefix=self.prefix))}


def test_change_stores_errors_of_touched_fields() -> None:
    page = LivePage(Note)
    page.change("save", {"text": "", "side": ""}, unused=["text"])
    assert (page.state["errors"], page.kept) == ({}, True)
    date = {"day_year": 2031, "day_month": 2, "day_day": 31}
    html = page.change("save", {"text": "a", **date}, used=["agree"])
    assert list(page.state["errors"]) == ["text", "agree", "day"]
    assert "Enter a valid date" in html
    assert page.render() == html


def test_only_valid_submit_resets_the_form() -> None:
    page, valid = LivePage(Note, prefix="a"), {"a-text": "seeds", "a-agree": "on"}
    assert "100% &lt;spam&gt;" in page.submit("save", {"a-text": "spam"})
    assert list(page.state["errors"]) == ["a-agree", "a-__all__"]
    assert (page.kept, page.answer["response"]) == (True, {"valid": False})
    page.change("save", valid)
    assert page.kept
    page.submit("save", valid)
    assert (page.kept, page.state["errors"], page.answer["response"]) == (
        False,
        {},
        {"valid": True},
    )


def test_long_text_stays_out_of_the_answer() -> None:
    page = LivePage(Note)
    page.submit("save", {"text": "ж" * 500_000, "side": "ю" * 50_000})
    assert "ж" not in str(page.answer)
    assert [len(it) for it in page.state["errors"]["side"]] == [200]


def test_preview_receives_only_a_kept_form() -> None:
    class Preview(Note):
        template = "{{ sent_form.text }}"

        @event
        def look(self) -> None: ...

    page = LivePage(Preview)
    assert page.change("look", {"text": "<"}) == "&lt;"
    assert effects(page) == [("waxwing:keep", {})]
    assert page.submit("save", {"text": "a"}) == "a"
    assert (page.render(), page.submit("look", {"text": "a"}), page.kept) == ("", "", False)
    assert not sent_form()


def test_actions_reach_the_page_with_a_redirect() -> None:
    async def finish(self: Live) -> None:
        reset_form("new")
        close_dialog("edit")
        flash("Saved.")
        self.redirect("/next")

    page = LivePage(part("-", finish=event(finish)))
    page.send("finish")
    assert effects(page) == [
        ("waxwing:reset", {"form": "new"}),
        ("waxwing:close", {"id": "edit"}),
        ("waxwing:flash", {"text": "Saved.", "kind": "info"}),
    ]
    assert (page.flashes, page.answer["redirect"]) == (["Saved."], "/next")
    with pytest.raises(RuntimeError, match="call it in an @event"):
        flash("Late.")


def test_skipped_render_needs_equal_state_and_new_node() -> None:
    class Quiet(Live):
        template = "{{ count }}"
        count: int = 2

        @event
        def add(self, by: int = 0, move: bool = False) -> None:
            self.count += by
            skip_render()
            if move:
                self.patch()

    page = LivePage(Quiet)
    assert (page.send("add"), page.answer) == ("2", {"render": False})
    assert page.send("add", by=1) == "3"
    page.send("add", move=True)
    assert "html" in page.answer
    assert post(EVENT | {"name": "Quiet"}).json()["html"] == "2"


def on_replace(self: Live, replace: bool = False) -> None: ...


@pytest.mark.parametrize(
    ("value", "on_url", "url", "replaced"),
    [
        (True, Live.on_url, "?q=a", True),
        (False, Live.on_url, "?q=a", False),
        ("b", Live.on_url, "?q=a&replace=b", False),
        (True, on_replace, "?q=a&replace=True", False),
    ],
)
def test_replace_is_option_or_query(value: Any, on_url: Any, url: str, replaced: bool) -> None:
    @event
    def search(self: Live) -> None:
        self.patch(q="a", replace=value)

    page = LivePage(part("-", search=search, on_url=on_url))
    page.send("search")
    assert (page.answer["url"], page.replaced) == (url, replaced)


def test_tick_sends_only_valid_timers() -> None:
    html = '<i id="t" data-waxwing-event="poll" data-waxwing-every="{{ ms }}" phx-value-by="2"></i>'
    timed = part(html, poll=event(lambda _, by: {"by": by}))
    (page := LivePage(timed, ms=250)).tick("t")
    assert page.answer["response"] == {"by": "2"}
    with pytest.raises(Refused, match="250 to"):
        LivePage(timed, ms=1).tick("t")


def test_element_is_inherited_and_checked() -> None:
    class Row(Live, element="tr"):
        template = "<td>{{ element }}{{ uploads }}{{ perms }}</td>"

    class WideRow(Row): ...

    html = render_live(HttpRequest(), WideRow, element=1, uploads=2, perms=3)
    assert re.fullmatch(r'<tr id="WideRow[^>]+><td>123</td></tr>', html)
    for element in ("input", "form", "", "a onclick=b"):
        with pytest.raises(ImproperlyConfigured, match="can't be the element"):
            type("Odd", (Live,), {}, element=element)


@pytest.mark.parametrize(
    "html",
    [
        '<form phx-submit="a"@><FORM\nphx-submit=a@>',
        """<form title="a > method=b" id=method data-method='c' phx-submit="a"@>""",
        '<form METHOD = post phx-submit="a"><form title="a phx-submit b"><form-a phx-submit="a">',
        """<script>"<form phx-submit=a>"</script><!-- <form phx-submit=a> -->""",
        """<p title="<form phx-submit=a>">it's<form phx-submit='a'@>""",
    ],
)
def test_first_html_stops_an_early_submit(html: str) -> None:
    first = render_live(HttpRequest(), part(html.replace("@", "")))
    assert html.replace("@", ' method="dialog"') in first
    assert "dialog" not in LivePage.of(HttpResponse(first)).html


@pytest.mark.parametrize("mode", ["name", "pk"])
def test_template_has_user_and_permissions(ann: HttpRequest, mode: str) -> None:
    sample = part("{{ user }} {{ perms.auth.add_user }}")
    with override_settings(WAXWING=WAXWING | {"USER": mode}):
        assert ">ann False<" in (first := render_live(ann, sample))
        get_user_model().objects.update(is_superuser=True)
        assert (page := LivePage.of(HttpResponse(first))).html == "ann True"
        assert LivePage(sample).html == LivePage(sample, user="bob").html == "AnonymousUser False"
        get_user_model().objects.update(is_active=False)
        assert page.render() == "AnonymousUser False"


def test_shared_render_warns_and_has_no_user(
    ann: HttpRequest, caplog: pytest.LogCaptureFixture
) -> None:
    html = "{{ user }}{{ perms }}{{ request.path }}{{ messages }}{{ csrf_token }}"
    common = part(html, "Common", shared=True, go=event(lambda _: None))
    assert ">waxwing-csrf<" in (first := render_live(ann, common, my_csrf="a"))
    assert LivePage.of(HttpResponse(first)).send("go") == "waxwing-csrf"
    assert [it.split()[0] for it in caplog.messages] == [
        "Common",
        "user",
        "perms",
        "request",
        "messages",
    ]


@pytest.mark.parametrize("shared", [False, True])
def test_csrf_token_of_the_root_is_accepted(shared: bool) -> None:
    sample = part("{% csrf_token %}", shared=shared)
    view: Any = csrf_protect(lambda request: HttpResponse(render_live(request, sample)))
    response = view((browser := RequestFactory()).get("/"))
    [token] = re.findall('data-waxwing-csrf="(.*?)"', html := response.content.decode())
    assert f'value="{"waxwing-csrf" if shared else token}"' in html
    assert 'value="waxwing-csrf"' in LivePage.of(response).html
    browser.cookies = response.cookies
    posts = (browser.post("/", {"csrfmiddlewaretoken": it}) for it in (token, "waxwing-csrf"))
    assert [view(it).status_code for it in posts] == [200, 403]


def test_guest_without_form_gets_no_cookie(ann: HttpRequest) -> None:
    def view(request: HttpRequest) -> HttpResponse:
        return HttpResponse(render_live(request, part("-")))

    ann.method = "GET"
    assert not csrf_protect(view)(RequestFactory().get("/")).cookies
    assert b"data-waxwing-csrf" in ensure_csrf_cookie(view)(RequestFactory().get("/")).content
    assert b"data-waxwing-csrf" in csrf_protect(view)(ann).content
