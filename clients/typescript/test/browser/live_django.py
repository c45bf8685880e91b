"""The backend of live.test.mjs with Django. live-express.mjs has the same page."""

from collections import Counter as Tally
from pathlib import Path
from types import SimpleNamespace

from django import forms
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render
from django.urls import path
from waxwing_client.django import FormData, Live, Refused, client, event, handler, publish

PAGES = {
    "page": """{% load waxwing %}<!doctype html><title>Start</title>{% live_script %}
        <script type="module" src="/hooks.js"></script>
        {% live "list" %}{% live "counter" %}{% live "signup" %}
        {% if room %}{% live "room" room=room %}{% endif %}""",
    "list": """<b id="page">{{ number }}</b>
        <a id="next" href="?page={{ number|add:1 }}" data-phx-link="patch"
          data-phx-link-state="push">next</a>
        <a id="other" href="/other" data-phx-link="redirect" data-phx-link-state="push">other</a>
        <button id="last" phx-click="last">last</button>
        <button id="first" phx-click="first">first</button>
        <button id="away" phx-click="away">away</button>""",
    "counter": """<b id="count">{{ count }}</b>
        <button id="add" phx-click="add" phx-disable-with="wait">add</button>
        <button id="add-5" phx-click="add" phx-value-by="5">add 5</button>
        <button id="refuse" phx-click="refuse" phx-disable-with="wait">refuse</button>
        <button id="crash" phx-click="crash" phx-disable-with="wait">crash</button>
        <button id="unknown" phx-click="unknown" phx-disable-with="wait">unknown</button>
        <button id="ask" phx-hook="Ask">ask</button>""",
    "signup": """<form id="form" phx-change="check" phx-submit="save" novalidate>
        {% for field in page.form %}
          <i id="{{ field.name }}-error">{% if field.errors %}short{% endif %}</i> {{ field }}
        {% endfor %} <button id="save">save</button></form>
        <p id="saved">{{ saved }}</p>""",
    "room": """<p id="online">{% for person in page.people %}{{ person.key }} {% endfor %}</p>
        <button id="wave" phx-click="wave">{{ page.waves }}</button>""",
}

ALLOWED_HOSTS, ROOT_URLCONF, SECRET_KEY = ["127.0.0.1"], __name__, "for this test only"
INSTALLED_APPS = ["waxwing_client.django"]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "OPTIONS": {"loaders": [("django.template.loaders.locmem.Loader", PAGES)]},
    }
]

logged_out: set[str] = set()
waves: Tally[str] = Tally()


class List(Live, name="list"):
    template = "list"
    page_title = "Page {number}"
    number: int = 1

    def on_url(self, page: int = 1) -> None:
        self.number = page

    @event
    def last(self) -> None:
        self.patch(page=9)

    @event
    def first(self) -> None:
        self.patch()

    @event
    def away(self) -> None:
        self.redirect("/?page=7")


class Counter(Live, name="counter"):
    template = "counter"
    count: int = 0

    @event
    def add(self, by: int = 1) -> None:
        self.count += by

    @event
    def ask(self, number: int) -> dict[str, int]:
        self.push("asked", {"number": number})
        return {"double": number * 2}

    @event
    def refuse(self) -> None:
        raise Refused("sold_out", "no ticket is left")

    @event
    def crash(self) -> None:
        raise RuntimeError("a mistake of the application")


class Address(forms.Form):
    name = forms.CharField(min_length=5)
    city = forms.CharField(min_length=5)


class Signup(Live, name="signup"):
    template = "signup"
    draft: FormData = FormData()
    saved: str = ""

    def form(self) -> Address:
        return self.draft.bind(Address, auto_id="%s")

    @event
    def check(self, form: FormData) -> None:
        self.draft = form

    @event
    def save(self, form: FormData) -> None:
        self.draft = form
        if self.form().is_valid():
            self.draft, self.saved = FormData(), f"{form['name']}, {form['city']}"


class Room(Live, name="room"):
    template = "room"
    topics = ("room:{room}",)
    track = "room:{room}"
    shared = True
    room: str

    def waves(self) -> int:
        return waves[self.room]

    @event
    def wave(self) -> None:
        waves[self.room] += 1
        publish(f"room:{self.room}")


def page(request: HttpRequest) -> HttpResponse:
    name = request.COOKIES.get("user")
    if not name or name in logged_out:
        return redirect("/other")
    request.user = SimpleNamespace(is_authenticated=True, get_username=lambda: name)
    return render(request, "page", {"room": request.COOKIES.get("room")})


def logout(request: HttpRequest) -> HttpResponse:
    logged_out.add(request.COOKIES["user"])
    client().remove(request.COOKIES["user"])
    return HttpResponse()


def hooks(_: HttpRequest) -> HttpResponse:
    return HttpResponse(Path("live-hooks.mjs").read_bytes(), content_type="text/javascript")


urlpatterns = [
    path("", page),
    path("other", lambda _: HttpResponse("<h1>Other page</h1>")),
    path("hooks.js", hooks),
    path("logout", logout),
    path("waxwing", handler()),
]
