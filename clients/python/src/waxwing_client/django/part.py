"""The class of a live part, and the registry in which calls find it."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from django.core.exceptions import ImproperlyConfigured
from django.utils.functional import Promise

from .._annotations import signature
from ..state import Refused as Refused
from ..state import event as event
from ._context import user_context
from .base import Json, LiveBase, find_in, unreserved
from .uploads import Upload

#: Elements that have no children, or whose children LiveView can't patch or send.
_NO_ROOT = "area|base|br|col|embed|hr|img|input|link|meta|source|track|wbr"
_NO_ROOT += "|script|style|template|textarea|form"
#: The classes with each name, by their paths.
_classes: dict[str, dict[str, type[Live]]] = {}


class Live(LiveBase):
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

    #: A message on one of them renders the part again. `"team:{team}"` uses args and state.
    topics: ClassVar[Sequence[str]] = ()
    #: The topic that lists the user as online, such as `"team:{team}"`. It follows the state.
    track: ClassVar[str | None] = None
    #: Whether viewers with equal args and state share one render, which has no `user` or `info`.
    shared: ClassVar[bool] = False
    #: The title of the browser's tab, such as `"{count} new"`.
    page_title: ClassVar[str | None] = None

    _setting_names = ("template", "topics", "track", "shared", "page_title")
    _root_element: ClassVar[str] = "div"
    _upload_limits: ClassVar[Mapping[str, Upload]] = {}
    #: The part's components share it, or each would query the account again.
    _user_and_perms: Json | None = None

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

    @unreserved
    def get_track(self) -> str | None:
        """Return the topic of `track`. A class that sets `track` can override it, also for None."""
        return None if self.track is None else self._format(self.track)

    def _user_context(self) -> Json:
        if self._user_and_perms is None:
            self._user_and_perms = {} if self.shared else user_context(self.user)
        return self._user_and_perms

    def _is_in_on_url(self, parameter: str) -> bool:
        return parameter in signature(self.on_url).parameters

    def _format(self, text: str) -> str:
        if not isinstance(text, (str, Promise)):
            raise ImproperlyConfigured(f'{self._name} has {text!r}; use one text, such as "team:7"')
        try:
            return str(text).format_map(self._context())
        except (LookupError, AttributeError):
            names = ", ".join(self._values) or "none"
            hint = f"use args and state ({names}), or override get_topics, get_track or get_title"
            raise ImproperlyConfigured(f"{self._name} can't fill in {text!r}; {hint}") from None


Live._family = Live


def find(name: str) -> type[Live] | None:
    """Return the class with this name."""
    return find_in(_classes, name, "Live")
