"""The backend of forms.test.mjs with Django. forms-express.mjs has the same page."""

import os
from hashlib import sha256
from types import SimpleNamespace

from django import forms
from django.http import HttpRequest, HttpResponse
from django.shortcuts import render
from django.urls import path
from waxwing_client.django import (
    FormData,
    FormErrors,
    Live,
    Refused,
    Upload,
    close_dialog,
    event,
    flash,
    handler,
    publish,
    upload_handler,
)

PAGES = {
    "page": """{% load waxwing %}<!doctype html>{% live_script nonce="abc" %}
        {% for name in parts %}
          {% if name == "row" %}<table><tbody>{% live name %}</tbody></table>
          {% else %}{% live name %}{% endif %}
        {% endfor %}""",
    "note": """<b id="waves">{{ page.waves }}</b><p id="saved">{{ saved }}</p>
        <details id="help"><summary>Help</summary>{{ page.waves }}</details>
        <button id="open" data-waxwing-open="dialog">open</button>
        <dialog id="dialog"><form id="note" phx-change="check" phx-submit="save" novalidate>
          {% for field in page.form %}
            {{ field }}<i id="{{ field.name }}-error">{% if field.errors %}wrong{% endif %}</i>
          {% endfor %}
          <progress data-waxwing-upload="photo"></progress>
          <i id="preview">{{ sent_form.text|slice:":5" }}</i><button id="save">save</button>
        </form></dialog>""",
    "login": """<form id="login" phx-submit="enter">
        <input id="password" name="password" type="password"></form>""",
    "actions": """<button id="crash" phx-click="crash">crash</button>
        <button id="refuse" phx-click="refuse">refuse</button>
        <button id="leave" phx-click="leave">leave</button>
        <form method="post" action="/pay">{% csrf_token %}<button id="pay">pay</button></form>""",
    "row": """<td id="count">{{ count }}</td><td><button id="add" phx-click="add"></button></td>""",
    "results": """<b id="results">{{ q }}</b>
        <a id="link" href="?q=owl" data-phx-link="patch" data-phx-link-state="push">owl</a>""",
    "search": """<form id="search" phx-change="search"><input id="q" name="q" value="{{ q }}">
        </form>""",
    "clock": """<b id="ticks">{{ ticks }}</b><button id="hurry" phx-click="hurry"></button>
        <i id="once" data-waxwing-event="tick" data-waxwing-after="250" phx-value-by="100"></i>
        {% if ticks < 103 %}<i id="often" data-waxwing-event="tick" data-waxwing-every="250"></i>
        {% endif %}
        {% if is_fast %}<i id="fast" data-waxwing-event="tick" data-waxwing-every="1"></i>
        {% endif %}""",
    "birthday": """<form id="birthday" phx-change="check">{{ page.form }}</form>""",
}

DEBUG, ROOT_URLCONF, SECRET_KEY = True, __name__, "for this test only"
INSTALLED_APPS = ["waxwing_client.django"]
MIDDLEWARE = ["django.middleware.csrf.CsrfViewMiddleware"]
MEDIA_ROOT = os.environ["UPLOADS"]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "OPTIONS": {"loaders": [("django.template.loaders.locmem.Loader", PAGES)]},
    }
]

room = SimpleNamespace(waves=0)


class NoteForm(forms.Form):
    text = forms.CharField(min_length=5, widget=forms.Textarea)
    password = forms.CharField(min_length=5, widget=forms.PasswordInput)
    agree = forms.BooleanField()
    photo = forms.FileField(required=False)


class Note(Live, name="note", uploads={"photo": Upload(types=["image/png"])}):
    template = "note"
    topics = ("waves",)
    errors: FormErrors = FormErrors()
    saved: str = ""

    def waves(self) -> int:
        return int(room.waves)

    def form(self) -> NoteForm:
        return self.errors.show(NoteForm(auto_id="%s"))

    @event
    def check(self, form: FormData) -> None:
        self.errors.check(form, NoteForm)

    @event
    def save(self, form: FormData) -> None:
        if note := self.errors.check(form, NoteForm):
            text, photo = note.cleaned_data["text"], note.cleaned_data["photo"]
            name, content = (photo.name, photo.read()) if photo else ("text", text.encode())
            self.saved = f"{name} {sha256(content).hexdigest()}"
            close_dialog("dialog")


class Login(Live, name="login"):
    template = "login"

    @event
    def enter(self, form: FormData) -> None:
        flash(f"{len(form['password'])} letters")


class Actions(Live, name="actions"):
    template = "actions"

    @event
    def crash(self) -> None:
        raise RuntimeError("a <b>mistake</b>")

    @event
    def refuse(self) -> None:
        raise Refused("sold_out", "no ticket is left")

    @event
    def leave(self) -> None:
        flash("<b>Saved</b>", "success")
        self.redirect("/")


class Row(Live, name="row", element="tr"):
    template = "row"
    count: int = 0

    @event
    def add(self) -> None:
        self.count += 1


class Results(Live, name="results"):
    template = "results"
    q: str = ""

    def on_url(self, q: str = "") -> None:
        self.q = q


class Search(Results, name="search"):
    template = "search"

    @event
    def search(self, form: FormData) -> None:
        self.patch(q=form["q"], replace=True)


class Clock(Live, name="clock"):
    template = "clock"
    ticks: int = 0
    is_fast: bool = False

    @event
    def tick(self, by: int = 1) -> None:
        self.ticks += by

    @event
    def hurry(self) -> None:
        self.is_fast = True


class BirthdayForm(forms.Form):
    born = forms.DateField(widget=forms.SelectDateWidget(years=[2000]))


class Birthday(Live, name="birthday"):
    template = "birthday"
    errors: FormErrors = FormErrors()

    def form(self) -> BirthdayForm:
        return self.errors.show(BirthdayForm())

    @event
    def check(self, form: FormData) -> None:
        self.errors.check(form, BirthdayForm)


def page(request: HttpRequest, parts: str = "") -> HttpResponse:
    name = request.COOKIES["user"]
    request.user = SimpleNamespace(is_authenticated=True, get_username=lambda: name)
    response = render(request, "page", {"parts": parts.split(",") if parts else []})
    response["content-security-policy"] = os.environ["POLICY"]
    return response


def wave(_: HttpRequest) -> HttpResponse:
    room.waves += 1
    publish("waves")
    return HttpResponse(str(room.waves))


urlpatterns = [
    path("", page),
    path("parts/<parts>", page),
    path("wave", wave),
    path("pay", lambda _: HttpResponse("<h1>Paid</h1>")),
    path("other", lambda _: HttpResponse()),
    path("waxwing", handler()),
    path("waxwing/upload", upload_handler()),
]
