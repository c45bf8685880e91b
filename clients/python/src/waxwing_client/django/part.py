"""The class of a live part, and the registry in which calls find it."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any, ClassVar

from django.core.exceptions import ImproperlyConfigured
from django.shortcuts import resolve_url
from django.template.loader import render_to_string
from django.utils.functional import Promise
from django.utils.http import urlencode
from django.utils.module_loading import autodiscover_modules

from .._annotations import attributes_of, member_of, signature
from ..state import Refused as Refused
from ..state import event as event
from ._context import PartContext
from .uploads import Upload

_SETTINGS = {"template", "topics", "track", "shared", "page_title"}
#: Elements that have no children, or whose children LiveView can't patch or send.
_NO_ROOT = "area|base|br|col|embed|hr|img|input|link|meta|source|track|wbr"
_NO_ROOT += "|script|style|template|textarea|form"
#: The classes with each name, by their paths.
_classes: dict[str, dict[str, type[Live]]] = {}


class Live:
    """A part of a page that answers events, and renders again when its topics have a message.

        class Counter(Live):
            template = "counter.html"
            count: int = 0

            @event
            def add(self, by: int = 1) -> None:
                self.count += by

    Define parts in `live.py` of an installed app, where each worker finds them. A part has the
    name of its class, or that of `class Counter(Live, name="shop-counter")`. The keyword
    `element="tr"` replaces the `div` around the template, and `uploads` has an `Upload` for the
    name of each file input. Subclasses inherit both.

    Annotated names with a default are the state. The other arguments of `{% live %}` are the args,
    which never change; annotate one without a default to keep its type, as in `order: UUID`. Users
    can read the args, but not the state. Each event and each render has a new object, so an event
    can set only the state, and temporary attributes that begin with `_`.
    """

    #: The template. Its context has the args, the state, the part as `page`, `csrf_token` and
    #: `sent_form`, but no request. A part that is not shared also has `user` and `perms`.
    template: ClassVar[str] = ""
    #: A message on one of them renders the part again. `"team:{team}"` uses args and state.
    topics: ClassVar[Sequence[str]] = ()
    #: The topic that lists the user as online, such as `"team:{team}"`.
    track: ClassVar[str | None] = None
    #: Whether viewers with equal args and state share one render, which has no `user` or `info`.
    shared: ClassVar[bool] = False
    #: The title of the browser's tab, such as `"{count} new"`.
    page_title: ClassVar[str | None] = None

    #: The user who is logged in: the name, or with `WAXWING = {"USER": "pk"}` the primary key.
    user: str | None = None
    #: What others see of the user: the `info` of the tag.
    info: Any = None
    #: The tenant. In the first HTML, it is None if neither the tag nor the setting names one.
    namespace: str | None = None
    #: With `track`: the first 100 who are online, with `key` and `info`. The first HTML has none.
    people: Sequence[Mapping[str, Any]] = ()
    #: With `track`: how many people are online.
    people_count: int = 0

    _name: ClassVar[str]
    _kinds: ClassVar[dict[str, Any]]
    _root_element: ClassVar[str] = "div"
    _upload_limits: ClassVar[Mapping[str, Upload]] = {}

    def __init_subclass__(
        cls,
        name: str | None = None,
        element: str | None = None,
        uploads: Mapping[str, Upload] | None = None,
        **options: Any,
    ) -> None:
        super().__init_subclass__(**options)
        if element is not None:
            if not re.fullmatch(r"[a-z][a-z0-9-]*", element) or re.fullmatch(_NO_ROOT, element):
                hint = 'use one such as "tr" or "section", and put this one into the template'
                raise ImproperlyConfigured(f"a part can't be the element {element!r}; {hint}")
            cls._root_element = element
        if uploads is not None:
            limits = uploads.values() if isinstance(uploads, Mapping) else [None]
            if not all(isinstance(it, Upload) for it in limits):
                hint = 'write uploads={"photo": Upload()}'
                raise ImproperlyConfigured(f"{cls.__name__} has wrong uploads; {hint}")
            cls._upload_limits = dict(uploads)
        cls._name = name or cls.__name__
        if not re.fullmatch(r"[A-Za-z0-9_-]{1,64}", cls._name):
            hint = f'use up to 64 of A-Z, a-z, 0-9, _ and -: class {cls.__name__}(Live, name="...")'
            raise ImproperlyConfigured(f"a live part can't have the name {cls._name!r}; {hint}")
        _classes.setdefault(cls._name, {})[f"{cls.__module__}.{cls.__qualname__}"] = cls

    def __init__(self, values: Mapping[str, Any]) -> None:
        vars(self).update(values)
        self._values = list(values)
        self._answer: dict[str, Any] = {}

    def on_url(self, *values: Any, **named: Any) -> None:
        """Define it to set the state from the query: `def on_url(self, sort: str = "date")`.

        It runs before the first HTML, and after a patch link, the back button or `patch` of any
        part. Parameters are as in events, and `query` receives the complete `QueryDict`.
        """

    def get_topics(self) -> Sequence[str]:
        """Return the topics, at most 32. Override it if `topics` can't express them."""
        topics = [self.topics] if isinstance(self.topics, str) else self.topics
        return [self._format(it) for it in topics]

    def get_title(self) -> str | None:
        """Return the title. Override it if `page_title` can't express it."""
        return None if self.page_title is None else self._format(self.page_title)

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

        `replace=True` adds no entry to the browser's history, as for a search while the user types.
        `replace` is a value of the query if it is no bool, or if `on_url` has such a parameter.
        """
        self._answer.pop("replace", None)
        if not isinstance(replace, bool) or "replace" in signature(self.on_url).parameters:
            query["replace"] = replace
        elif replace:
            self._answer["replace"] = True
        text = urlencode({name: it for name, it in query.items() if it is not None}, doseq=True)
        self._answer["url"] = text and f"?{text}"

    def redirect(self, to: Any, *args: Any, **kwargs: Any) -> None:
        """Load another page. The arguments are those of Django's `redirect`."""
        url = to if str(to).startswith("?") else resolve_url(to, *args, **kwargs)
        if not url.startswith(("/", "?", "http://", "https://")):
            raise ValueError(f"can't redirect to {url!r:.80}; begin with /, ?, http:// or https://")
        self._answer["redirect"] = url

    def _context(self) -> dict[str, Any]:
        return {name: getattr(self, name) for name in self._values}

    def _format(self, text: str) -> str:
        if not isinstance(text, (str, Promise)):
            raise ImproperlyConfigured(f'{self._name} has {text!r}; use one text, such as "team:7"')
        try:
            return str(text).format_map(self._context())
        except (LookupError, AttributeError):
            names = ", ".join(self._values) or "none"
            hint = f"use args and state ({names}), or override get_topics or get_title"
            raise ImproperlyConfigured(f"{self._name} can't fill in {text!r}; {hint}") from None


def is_reserved(name: str) -> bool:
    """Whether neither args, state nor events can have this name."""
    return name == "page" or hasattr(Live, name)


def annotations_of(cls: type[Live]) -> dict[str, Any]:
    """Return the types of the state and of the annotated args."""
    if "_kinds" in vars(cls):
        return cls._kinds
    kinds = {name: it for name, it in attributes_of(cls, Live).items() if name not in _SETTINGS}
    for name in [*kinds, *(it for it in dir(Live) if is_event(cls, it))]:
        if is_reserved(name):
            raise ImproperlyConfigured(f"Live uses the name {name}; rename it in {cls.__name__}")
    cls._kinds = kinds
    return kinds


def is_event(cls: type[Live], name: str) -> bool:
    """Whether pages may call this method."""
    return getattr(member_of(cls, name), "is_live_event", False) is True


def find(name: str) -> type[Live] | None:
    """Return the class with this name."""
    _discover()
    found = _classes.get(name, {})
    if len(found) > 1:
        hint = 'give one its own name: class ...(Live, name="...")'
        raise ImproperlyConfigured(f"{' and '.join(found)} have the same name; {hint}")
    return next(iter(found.values()), None)


@cache
def _discover() -> None:
    autodiscover_modules("live")
