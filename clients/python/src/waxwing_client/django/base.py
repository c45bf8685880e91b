"""What parts and components share: a template, typed state, and what events do to the page."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence, Set
from functools import cache
from types import MethodType
from typing import TYPE_CHECKING, Any, ClassVar, TypeVar
from urllib.parse import parse_qs

from django.core.exceptions import ImproperlyConfigured
from django.shortcuts import resolve_url
from django.template.loader import render_to_string
from django.utils.http import urlencode
from django.utils.module_loading import autodiscover_modules

from .._annotations import attributes_of, member_of
from .._convert import convert, plain
from ._context import PartContext
from .actions import MERGE, NAVIGATE, drop_effect, push_effect, running_event
from .form import FormData

Json = dict[str, Any]
_Class = TypeVar("_Class")

if TYPE_CHECKING:

    def unreserved(method: _Class) -> _Class: ...

else:

    class unreserved:
        """A method that only objects have, so args, state and events can still use its name."""

        def __init__(self, method):
            self.method = method

        def __get__(self, owner, cls=None):
            if owner is None:
                raise AttributeError(self.method.__name__)
            return MethodType(self.method, owner)


class LiveBase:
    """The members that both `Live` and `Component` have."""

    #: The template. Its context has the args, the state, the object as `page`, `csrf_token` and
    #: `sent_form`, but no request. Unless the part is shared, it also has `user` and `perms`.
    template: ClassVar[str] = ""

    #: The user who is logged in: the name, or with `WAXWING = {"USER": "pk"}` the primary key.
    user: str | None = None
    #: What others see of the user: the `info` of the tag `live`.
    info: Any = None
    #: The tenant. In the first HTML, it is None if neither the tag nor the setting names one.
    namespace: str | None = None
    #: With `track`: the first 100 who are online, with `key` and `info`. The first HTML has none.
    people: Sequence[Mapping[str, Any]] = ()
    #: With `track`: how many people are online.
    people_count: int = 0

    _name: ClassVar[str]
    _kinds: ClassVar[dict[str, Any]]
    #: `Live` or `Component`, and its attributes that an application may annotate.
    _family: ClassVar[type[LiveBase]]
    _setting_names: ClassVar[Sequence[str]] = ("template",)

    def __init__(self, values: Mapping[str, Any]) -> None:
        vars(self).update(values)
        self._values = list(values)
        self._answer: Json = {}

    def render(self) -> str:
        """Return the HTML. Override it to use no template, or to raise `PermissionDenied`.

        The result is not escaped, so insert text from users with `format_html`.
        """
        if not self.template:
            raise ImproperlyConfigured(f'{self._name} has no template; set template = "NAME.html"')
        return render_to_string(self.template, PartContext(self))

    def push(self, event: str, payload: Mapping[str, Any] | None = None) -> None:
        """In an event: send an event to `handleEvent` of this page's hooks."""
        effect = {"type": "push", "event": event, "payload": payload or {}}
        self._answer.setdefault("effects", []).append(effect)

    def patch(self, *, replace: Any = None, **query: Any) -> None:
        """In an event: replace the query of the page's address. `on_url` runs after the event.

        `merge=True` changes only the given names, and None then removes one. `replace=True` adds no
        entry to the browser's history, as for a search while the user types. Each of the two is a
        value of the query if it is no bool, or if `on_url` has such a parameter.
        """
        answer = self._answer
        answer.pop("replace", None)
        if isinstance(replace, bool) and not self._is_in_on_url("replace"):
            answer.update({"replace": True} if replace else {})
        elif replace is not None:
            query["replace"] = replace
        is_option = isinstance(query.get("merge"), bool) and not self._is_in_on_url("merge")
        merges = is_option and query.pop("merge")
        text = urlencode({name: it for name, it in query.items() if it is not None}, doseq=True)
        earlier = drop_effect(answer, MERGE)
        if merges:
            event = running_event("patch with merge")
            given = parse_qs(text, keep_blank_values=True)
            changes = {name: given.get(name, []) for name in query}
            # After a patch that has replaced the query, the page's own query no longer matters.
            if earlier or "url" not in answer:
                push_effect(answer, MERGE, query=(earlier["query"] if earlier else {}) | changes)
            before = event.query
            if "url" in answer:
                before = parse_qs(answer["url"][1:], keep_blank_values=True)
            text = urlencode(before | changes, doseq=True)
        answer["url"] = text and f"?{text}"

    @unreserved
    def navigate(self, to: Any, replace: bool = False) -> None:
        """In an event: go to a path of this site, as a link does. Turbo or htmx can keep parts.

        `to` is a path, a query, a model or the name of a view. `replace` is as in `patch`.
        """
        running_event("navigate")
        url = str(to) if str(to).startswith(("/", "?")) else resolve_url(to)
        if not re.fullmatch(r"(\?|/(?![/\\]))[^\x00-\x1f]*", url):
            hint = "begin with one / or with ?; for another site, call redirect"
            raise ValueError(f"can't navigate to {url!r:.80}; {hint}")
        drop_effect(self._answer, NAVIGATE)
        push_effect(self._answer, NAVIGATE, to=url, replace=bool(replace))

    def redirect(self, to: Any, *args: Any, **kwargs: Any) -> None:
        """Load another page. The arguments are those of Django's `redirect`."""
        url = to if str(to).startswith("?") else resolve_url(to, *args, **kwargs)
        if not url.startswith(("/", "?", "http://", "https://")):
            raise ValueError(f"can't redirect to {url!r:.80}; begin with /, ?, http:// or https://")
        self._answer["redirect"] = url

    def _context(self) -> Json:
        return {name: getattr(self, name) for name in self._values}

    def _html_of_render(self) -> str:
        for value in vars(self).values():
            if isinstance(value, FormData):
                value._hides_errors = True
        html = self.render()
        if isinstance(html, str) or "redirect" in self._answer:
            return html or ""
        kind = type(html).__name__
        raise TypeError(f"{self._name}.render returns a {kind}; return the HTML as a str")

    def _user_context(self) -> Json:
        raise NotImplementedError

    def _is_in_on_url(self, parameter: str) -> bool:
        raise NotImplementedError


def is_reserved(cls: type[LiveBase], name: str) -> bool:
    """Whether neither args, state nor events can have this name."""
    return name == "page" or hasattr(cls._family, name)


def is_event(cls: type[LiveBase], name: str) -> bool:
    """Whether pages may call this method."""
    return getattr(member_of(cls, name), "is_live_event", False) is True


def annotations_of(cls: type[LiveBase]) -> dict[str, Any]:
    """Return the types of the state and of the annotated args."""
    if "_kinds" in vars(cls):
        return cls._kinds
    kinds = attributes_of(cls, cls._family)
    kinds = {name: it for name, it in kinds.items() if name not in cls._setting_names}
    for name in [*kinds, *(it for it in dir(cls._family) if is_event(cls, it))]:
        if is_reserved(cls, name):
            text = f"{cls._family.__name__} uses the name {name}"
            raise ImproperlyConfigured(f"{text}; rename it in {cls.__name__}")
    cls._kinds = kinds
    return kinds


def state_of(cls: type[LiveBase]) -> dict[str, Any]:
    """Return the names of the state, with their types."""
    return {name: kind for name, kind in annotations_of(cls).items() if hasattr(cls, name)}


def check_args(cls: type[LiveBase], names: Set[str]) -> None:
    """Raise ValueError if the class can't have args with these names, or needs more."""
    for name in names:
        if name[0] == "_" or is_reserved(cls, name) or hasattr(cls, name):
            raise ValueError(f"{cls._name} uses the name {name}; give the argument another name")
    if missing := annotations_of(cls).keys() - state_of(cls).keys() - names:
        raise ValueError(f"{cls._name} lacks {', '.join(sorted(missing))}; pass it to the tag")


def load_state(cls: type[LiveBase], state: Json) -> Json:
    """Return the state with its types. It shares no value with the JSON or the class."""
    values = {}
    for name, kind in state_of(cls).items():
        try:
            values[name] = convert(plain(state[name]), kind)
        except (KeyError, ValueError):  # A deployment has added the name, or changed its type.
            values[name] = convert(dump_state(cls, {name: getattr(cls, name)})[name], kind)
    return values


def dump_state(cls: type[LiveBase], values: Mapping[str, Any]) -> Json:
    """Return values of the state as JSON. Raise TypeError if one would not be read again."""
    kinds, state = annotations_of(cls), {}
    for name, value in values.items():
        try:
            state[name] = plain(convert(plain(value), kinds[name]))
        except (ValueError, TypeError) as error:
            raise TypeError(f"the state {cls._name}.{name} can't be stored: {error}") from None
    return state


def find_in(classes: Mapping[str, Mapping[str, _Class]], name: str, base: str) -> _Class | None:
    """Return the class with this name. `classes` has those of each name, by their paths."""
    _discover()
    found = classes.get(name, {})
    if len(found) > 1:
        hint = f'give one its own name: class ...({base}, name="...")'
        raise ImproperlyConfigured(f"{' and '.join(found)} have the same name; {hint}")
    return next(iter(found.values()), None)


@cache
def _discover() -> None:
    autodiscover_modules("live")
