"""Components: the children of a part, with their own args, state and events.

A page names a child only by its path. The child's class and args come from a render of the part, so
a page can neither call a child that it does not have, nor choose its args.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any, ClassVar
from urllib.parse import quote
from uuid import UUID

from django.core.exceptions import ImproperlyConfigured
from django.utils.safestring import SafeString, mark_safe

from .._annotations import member_of
from .._json import dumps, utf8
from .actions import RunningEvent, running
from .base import (
    Json,
    LiveBase,
    annotations_of,
    check_args,
    dump_state,
    find_in,
    is_event,
    load_state,
    state_of,
)
from .part import Live, find

#: The member of a part's state that has the changed state of each child, by its path.
STATE_KEY = "waxwing:components"
#: The nodes refuse longer names.
_EVENT_BYTES_MAX = 255
_FROM_PART = ("user", "info", "namespace", "people", "people_count", "_answer")
_classes: dict[str, dict[str, type[Component]]] = {}


class Me(str):
    """The id of a component's element. `me["save"]` is the name of its event `save`."""

    _child: Child

    def __getitem__(self, key: Any) -> str:
        if not isinstance(key, str):
            return super().__getitem__(key)
        cls, path = self._child.cls, self._child.path
        # Templates would hide a KeyError or a ValueError.
        if not is_event(cls, key):
            raise ImproperlyConfigured(f"{cls._name} has no {key!r}; define a method with @event")
        if len(utf8(name := f"{path}/{key}")) > _EVENT_BYTES_MAX:
            text = f"the event {name:.80}… has more than {_EVENT_BYTES_MAX} bytes"
            raise ImproperlyConfigured(f"{text}; use shorter ids, or nest fewer components")
        return name


class Component(LiveBase):
    """A reusable child of a part, with its own args, state and events.

        class Editor(Component):
            template = "editor.html"
            card: Card
            is_open: bool = False

            @event
            def open(self) -> None:
                self.is_open = True

    Define components in `live.py`, and show one with `{% component %}`. Its name, state and events
    are as in `Live`. Its args can be any objects, because the parent renders again before each
    event. The part declares `uploads`, topics and `on_url`, and stores the state that differs from
    the default. A component adds no element, so give the outer one `id="{{ me }}"`.
    """

    #: An id that is unique in the page and valid in CSS. `{{ me.open }}`, or `self.me["open"]`, is
    #: the name of the event `open`. The template has it, too.
    me: Me = Me()

    _part: Live
    #: The calls of `call_parent`. It is None outside of events.
    _parent_calls: list[tuple[str, Json]] | None = None
    _is_checked: ClassVar[bool]

    def __init_subclass__(cls, name: str | None = None, **options: Any) -> None:
        if wrong := options.keys() & {"uploads", "element"}:
            hint = "declare uploads on the part, and write the element in the template"
            raise ImproperlyConfigured(f"the component {cls.__name__} has {min(wrong)}; {hint}")
        super().__init_subclass__(**options)
        cls._name = name or cls.__name__
        if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_-]{0,63}", cls._name):
            hint = "use up to 64 of A-Z, a-z, 0-9, _ and -, and begin with a letter"
            raise ImproperlyConfigured(f"a component can't have the name {cls._name!r}; {hint}")
        _classes.setdefault(cls._name, {})[f"{cls.__module__}.{cls.__qualname__}"] = cls

    def call_parent(self, method: str, /, **values: Any) -> None:
        """In an event: call a method of the parent after this event, in the same request.

        Pages can't call that method unless it has `@event`. If it refuses, no state changes.
        Let it check values that come from the page, such as an id.
        """
        if self._parent_calls is None:
            raise RuntimeError(f"call_parent needs a page; call it in an @event of {self._name}")
        self._parent_calls.append((method, values))

    def _context(self) -> Json:
        return super()._context() | {"me": self.me}

    def _user_context(self) -> Json:
        return self._part._user_context()

    def _is_in_on_url(self, parameter: str) -> bool:
        return self._part._is_in_on_url(parameter)


Component._family = Component


@dataclass
class Child:
    """A component as its parent has rendered it."""

    cls: type[Component]
    #: Such as `Editor:7/Picker`.
    path: str
    element_id: str
    args: Json
    defaults: Json

    def create(self, part: Live, stored: dict[str, Json]) -> Component:
        """Return a new object. It has the user of `part`, and adds to the answer of `part`."""
        state = load_state(self.cls, self.defaults | stored.get(self.path, {}))
        component = self.cls(self.args | state)
        vars(component).update({it: getattr(part, it) for it in _FROM_PART})
        component._part, component.me = part, Me(self.element_id)
        component.me._child = self
        return component

    def changes(self, state: Json) -> Json:
        """Return the members of a state that differ from the defaults."""
        return {name: it for name, it in state.items() if dumps(it) != dumps(self.defaults[name])}


@dataclass
class Tree:
    """One render of a part, and the children that it has shown."""

    part: Live
    part_id: str
    stored: dict[str, Json]
    #: The event before this render. Only its owner sees its form.
    event: RunningEvent | None = None
    #: With a path, the render only looks for that child, and leaves the others out.
    wanted: str | None = None
    children: dict[str, Child] = field(default_factory=dict)

    def render(self) -> str:
        """Return the HTML of the part."""
        with self._inside(""):
            return self.part._html_of_render()

    def _add(self, parent: str, cls: type[Component], values: Json) -> str:
        id = _id_of(cls, values["id"]) if "id" in values else ""
        step = f"{cls._name}:{quote(utf8(id), safe='')}" if id else cls._name
        path = f"{parent}/{step}" if parent else step
        if self.wanted is not None and not f"{self.wanted}/".startswith(f"{path}/"):
            return ""
        if path in self.children:
            text = f"{parent or self.part._name} renders {step} twice"
            raise ValueError(f"{text}; give each its own id, such as id=card.id")
        defaults = dump_state(cls, {it: values.pop(it, getattr(cls, it)) for it in state_of(cls)})
        check_args(cls, values.keys())
        digest = hashlib.sha256(f"{self.part_id}/{path}".encode()).hexdigest()[:8]
        words = cls._name, re.sub(r"[^A-Za-z0-9_-]", "", id), digest
        child = Child(cls, path, "-".join(filter(None, words)), values, defaults)
        self.children[path] = child
        with self._inside(path):
            return child.create(self.part, self.stored)._html_of_render()

    @contextmanager
    def _inside(self, path: str) -> Iterator[None]:
        before = _rendering.set((self, path))
        try:
            with running(self.event if self.event and self.event.path == path else None):
                yield
        finally:
            _rendering.reset(before)


#: The render that runs, and the path of the component in it. The part has the empty path.
_rendering: ContextVar[tuple[Tree, str] | None] = ContextVar("rendering", default=None)


def render_component(component: str | type[Component], /, **values: Any) -> SafeString:
    """Return the HTML of `{% component %}`, for a method `render` or another template engine."""
    cls = find_component(component) if isinstance(component, str) else component
    if not (isinstance(cls, type) and issubclass(cls, Component)):
        name = getattr(component, "_name", component)
        hint = "define a subclass of Component in live.py of an app in INSTALLED_APPS"
        if isinstance(name, str) and find(name):
            hint = "it is a part, so change its base class from Live to Component"
        raise ImproperlyConfigured(f"no component has the name {name!r}; {hint}")
    if (rendering := _rendering.get()) is None:
        hint = "put it into the template of a part; in place of put_row, call publish"
        raise ImproperlyConfigured(f"the component {cls._name} is outside of a render; {hint}")
    _check_class(cls)
    tree, parent = rendering
    return mark_safe(tree._add(parent, cls, values))


def find_component(name: str) -> type[Component] | None:
    """Return the class with this name."""
    return find_in(_classes, name, "Component")


def check_not_nested(part: str | type[Live]) -> None:
    """Raise if a part is rendering. The inner part would lose its state at each render."""
    if rendering := _rendering.get():
        name = getattr(part, "_name", part)
        text = f"the part {name} is inside the part {rendering[0].part._name}"
        hint = f'use components: write class {name}(Component), and {{% component "{name}" %}}'
        raise ImproperlyConfigured(f"{text}; {hint}")


def with_children(state: Json, stored: dict[str, Json]) -> Json:
    """Return the state of a part. Its order is fixed, because only equal JSON shares a render."""
    own = {name: it for name, it in state.items() if name != STATE_KEY}
    children = {path: stored[path] for path in sorted(stored) if stored[path]}
    return own | {STATE_KEY: children} if children else own


def _id_of(cls: type[Component], id: object) -> str:
    if isinstance(id, (str, int, UUID)) and not isinstance(id, bool) and id != "":
        return str(id)
    hint = "pass a text that is not empty, an integer or a UUID, such as id=card.id"
    raise ValueError(f"the component {cls._name} has the id {id!r:.80}; {hint}")


def _check_class(cls: type[Component]) -> None:
    """Raise for a member that works only in parts, and would do nothing."""
    if "_is_checked" in vars(cls):
        return
    settings = (it for it in Live._setting_names if not callable(member_of(cls, it)))
    for name in (*settings, "on_url", "get_topics"):
        if name != "template" and hasattr(cls, name) and name not in annotations_of(cls):
            raise ImproperlyConfigured(f"the component {cls._name} has {name}; move it to the part")
    if "id" in state_of(cls):
        raise ImproperlyConfigured(f"{cls._name}.id names the component; remove its default")
    cls._is_checked = True
