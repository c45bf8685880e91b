"""The backend of components*.test.mjs with Django. components-express.mjs has the same pages."""

from collections import Counter, defaultdict
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from django import forms
from django.http import HttpRequest, HttpResponse, JsonResponse, QueryDict
from django.shortcuts import render
from django.urls import path
from django.views.static import serve
from waxwing_client.django import (
    Component,
    FormData,
    FormErrors,
    Live,
    Upload,
    event,
    flash,
    handler,
    keep_form,
    reset_form,
    upload_handler,
)

PAGES = {
    "page": """{% load waxwing %}<!doctype html><html><head><title>{{ name }}</title>
        {% live_script %}
        {% if library %}<script {% if "turbo" in library %}type="module"{% endif %} nonce="abc"
          src="/modules/{{ library }}"></script>{% endif %}</head>
        <body hx-boost="true" hx-boost:inherited="true"><a id="away" href="/menu">away</a>
        {% live name key=key %}{% if name == "desk" %}{% live name key="other" %}{% endif %}""",
    "desk": """{% load waxwing %}<b class="owner">{{ owner }}</b>
        {% component "Picker" on_choose="set_owner" %}""",
    "table": """{% load waxwing %}<b id="owner">{{ owner }}</b><table><tbody>
        {% for card in page.cards %}{% component "Editor" id=card.id card=card %}{% endfor %}
        </tbody></table>""",
    "editor": """{% load waxwing %}<tr id="{{ me }}"><td class="title">{{ card.title }}</td><td>
        {% if is_open %}<form id="{{ me }}-form" phx-change="{{ me.check }}"
          phx-submit="{{ me.save }}"><input name="title" value="{{ card.title }}">
          <i>{% if errors.title %}short{% endif %}</i><input type="file" name="note">
          <button class="save">save</button></form>
          <button class="undo" phx-click="{{ me.undo }}">undo</button>
          <button class="more" phx-click="{% js toggle '#{me}-more' then push me.count by=2 %}">
            {{ clicks }}</button><p id="{{ me }}-more" style="display: none">more</p>
          {% component "Picker" on_choose="assign" %}
        {% else %}<button class="open" phx-click="{{ me.open }}">edit</button>{% endif %}
        </td></tr>""",
    "menu": """{% load waxwing %}<b id="count">{{ count }}</b>
        <button id="add" phx-click="add">add</button>
        <button id="toggle" phx-click="{% js toggle '#menu' then focus '#q' %}">toggle</button>
        <button id="hide" phx-click="{% js hide '#menu' then pop_focus %}">hide</button>
        <button id="show"
          phx-click="{% js push_focus then show '#menu' 'flex' then focus_first '#menu' %}">
          show</button>
        <button id="mark" phx-click="{% js add_class 'a b' '#count' then set_attr 'lang' 'de' %}">
          mark</button>
        <button id="flip" phx-click="{% js toggle_class 'a c' '#count' %}">flip</button>
        <button id="clear" phx-click="{% js remove_class 'b' '#count' %}">clear</button>
        <button id="strip" title="t"
          phx-click="{% js remove_attr 'title' then toggle_attr 'dir' 'rtl' 'ltr' %}">strip</button>
        <button id="say" phx-click="{% js dispatch 'said' then push 'say' text=page.odd %}">
          say</button><i id="said">{{ said }}</i>
        <p id="menu" style="display: none">{{ count }}<input id="q"></p>
        <form id="form" phx-submit="add"><input id="text" name="text"></form>
        <a id="link" href="?a=1" data-phx-link="patch" data-phx-link-state="push">link</a>""",
    "tickets": """{% load waxwing %}<b id="shown">{{ q }} {{ ticket }} {{ page.people_count }}</b>
        {% component "Search" %}
        <a id="next" href="?ticket=2" data-phx-link="patch" data-phx-link-state="push">next</a>""",
    "search": """<button id="search" phx-click="{{ me.search }}">{{ seen }}</button>
        <button id="close" phx-click="{{ me.close }}">close</button>
        <button id="leave" phx-click="{{ me.leave }}">leave</button>""",
}

ALLOWED_HOSTS, ROOT_URLCONF, SECRET_KEY = ["127.0.0.1"], __name__, "for this test only"
INSTALLED_APPS, MIDDLEWARE = ["waxwing_client.django"], [f"{__name__}.count_requests"]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "OPTIONS": {"loaders": [("django.template.loaders.locmem.Loader", PAGES)]},
    }
]
STORAGES = {"default": {"BACKEND": "django.core.files.storage.InMemoryStorage"}}
NAMES = ["Ann", "Anton", "Bob"]

requests: Counter[str] = Counter()
tables: dict[str, list[Any]] = defaultdict(
    lambda: [SimpleNamespace(id=it, title=f"Card {it}") for it in range(1, 201)]
)

# The autocomplete begins.
PAGES["picker"] = """<form id="{{ me }}" phx-change="{{ me.search }}" phx-submit="{{ me.search }}">
  <input name="text" value="{{ text }}" autocomplete="off">
  {% for name in page.matches %}<button type="button" phx-click="{{ me.choose }}"
    phx-value-name="{{ name }}">{{ name }}</button>{% endfor %}</form>"""


class Picker(Component):
    template = "picker"
    on_choose: str
    text: str = ""

    def matches(self) -> list[str]:
        return [it for it in NAMES if self.text and it.startswith(self.text)]

    @event
    def search(self, form: FormData) -> None:
        self.text = form.get("text", "")
        keep_form()

    @event
    def choose(self, name: str) -> None:
        self.text = ""
        reset_form()
        self.call_parent(self.on_choose, name=name)


# The autocomplete ends.
class Desk(Live, name="desk"):
    template = "desk"
    owner: str = ""

    def set_owner(self, name: str) -> None:
        self.owner = name


class Title(forms.Form):
    title = forms.CharField(min_length=3)


class Editor(Component):
    template = "editor"
    card: Any
    is_open: bool = False
    clicks: int = 0
    errors: FormErrors = FormErrors()

    @event
    def open(self) -> None:
        self.is_open = True

    @event
    def count(self, by: int) -> None:
        self.clicks += by

    @event
    def undo(self) -> None:
        reset_form()

    @event
    def check(self, form: FormData) -> None:
        self.errors.check(form, Title)

    @event
    def save(self, form: FormData) -> None:
        if self.errors.check(form, Title):
            note = form.files["note"].read().decode() if form.files else ""
            self.card.title, self.is_open = f"{form['title']}{note}", False
            flash("Saved.")

    def assign(self, name: str) -> None:
        self.call_parent("set_owner", name=f"{name} has {self.card.id}")


class Table(Desk, name="table", uploads={"note": Upload()}):
    template = "table"
    key: str

    def cards(self) -> list[Any]:
        return tables[self.key]


class Menu(Live, name="menu"):
    template = "menu"
    odd = "\"'><b>&amp;{count}"
    count: int = 0
    said: str = ""

    @event
    def add(self) -> None:
        self.count += 1

    @event
    def say(self, text: str) -> None:
        self.said = text


class Search(Component):
    template = "search"
    seen: str = "-"

    @event
    def search(self, query: QueryDict) -> None:
        self.seen = query.urlencode()
        self.patch(q="x", page=None, merge=True)

    @event
    def close(self) -> None:
        self.patch(ticket=None, merge=True)

    @event
    def leave(self) -> None:
        flash("Left.")
        self.navigate("/menu?from=list")


class Tickets(Live, name="tickets"):
    template = "tickets"
    track = "ticket:{key}:{ticket}"
    q: str = "-"
    ticket: int = 0

    def on_url(self, q: str = "-", ticket: int = 0) -> None:
        self.q, self.ticket = q, ticket

    def get_track(self) -> str | None:
        return super().get_track() if self.ticket else None


def count_requests(view: Callable[[HttpRequest], HttpResponse]) -> Any:
    def count(request: HttpRequest) -> HttpResponse:
        if request.path == "/waxwing":
            requests["all"] += 1
        return view(request)

    return count


def page(request: HttpRequest, name: str) -> HttpResponse:
    cookies = request.COOKIES
    request.user = SimpleNamespace(is_authenticated=True, get_username=lambda: cookies["user"])
    context = {"name": name, "key": cookies["room"], "library": cookies.get("library")}
    response = render(request, "page", context | {"csp_nonce": cookies.get("nonce")})
    if sources := cookies.get("policy"):
        response["content-security-policy"] = f"script-src {sources}"
    return response


MODULES = Path(__file__).parents[4] / "scripts/checks/node_modules"
urlpatterns = [
    path("other", lambda _: HttpResponse("<h1>Other page</h1>")),
    path("requests", lambda _: JsonResponse(requests["all"], safe=False)),
    path("modules/<path:path>", serve, {"document_root": MODULES}),
    path("waxwing", handler()),
    path("waxwing/upload", upload_handler()),
    *(path(it, page, {"name": it}) for it in ("desk", "table", "menu", "tickets")),
]
