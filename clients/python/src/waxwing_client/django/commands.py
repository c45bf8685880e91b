"""LiveView's commands, which change the page without a request."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from .._json import dumps

Target = str | Mapping[str, str] | None


@dataclass(frozen=True)
class Commands:
    """A chain of commands for an attribute such as `phx-click`. `js` is the empty chain.

        format_html('<button phx-click="{}">Menu</button>', js.toggle("#menu").focus("#search"))

    Each method returns a longer chain, as in `js.toggle("#menu").focus("#search")`. Its text is
    JSON, which templates escape. `to` is a selector, `{"closest": "tr"}` or `{"inner": "input"}`.
    Without it, a command acts on its own element. Renders keep what a command has changed.
    """

    _chain: tuple[str, ...] = ()

    def toggle(self, to: Target = None, display: str | None = None) -> Commands:
        """Show or hide elements. `display` is their CSS value when shown, such as `flex`."""
        return self._add("toggle", to, display=display)

    def show(self, to: Target = None, display: str | None = None) -> Commands:
        """Show elements."""
        return self._add("show", to, display=display)

    def hide(self, to: Target = None) -> Commands:
        """Hide elements."""
        return self._add("hide", to)

    def focus(self, to: Target = None) -> Commands:
        """Give an element the focus."""
        return self._add("focus", to)

    def focus_first(self, to: Target = None) -> Commands:
        """Give the focus to the first field, button or link inside an element."""
        return self._add("focus_first", to)

    def push_focus(self, to: Target = None) -> Commands:
        """Remember an element for `pop_focus`."""
        return self._add("push_focus", to)

    def pop_focus(self) -> Commands:
        """Give the focus to the element of the last `push_focus`."""
        return self._add("pop_focus", None)

    def add_class(self, names: str, to: Target = None) -> Commands:
        """Add classes, such as `"open wide"`."""
        return self._add("add_class", to, names=_text(names).split())

    def remove_class(self, names: str, to: Target = None) -> Commands:
        """Remove classes."""
        return self._add("remove_class", to, names=_text(names).split())

    def toggle_class(self, names: str, to: Target = None) -> Commands:
        """Add or remove classes."""
        return self._add("toggle_class", to, names=_text(names).split())

    def set_attr(self, name: str, value: str, to: Target = None) -> Commands:
        """Set an attribute."""
        return self._add("set_attr", to, attr=[_text(name), str(value)])

    def remove_attr(self, name: str, to: Target = None) -> Commands:
        """Remove an attribute."""
        return self._add("remove_attr", to, attr=_text(name))

    def toggle_attr(
        self, name: str, value: str, other: str | None = None, to: Target = None
    ) -> Commands:
        """Set or remove an attribute, or switch it between `value` and `other`."""
        values = [value] if other is None else [value, other]
        return self._add("toggle_attr", to, attr=[_text(name), *map(str, values)])

    def dispatch(
        self, event: str, to: Target = None, detail: Mapping[str, Any] | None = None
    ) -> Commands:
        """Dispatch a DOM event."""
        return self._add("dispatch", to, event=_text(event), detail=detail and dict(detail))

    def push(self, event: str, /, **values: Any) -> Commands:
        """Send an event with values for its parameters. A component passes `me["save"]`."""
        return self._add("push", None, event=_text(event), value=values or None)

    def __str__(self) -> str:
        return f"[{','.join(self._chain)}]"

    def _add(self, name: str, to: Target, **options: Any) -> Commands:
        if isinstance(to, Mapping) and list(to) in (["closest"], ["inner"]):
            to = {kind: _text(it) for kind, it in to.items()}
        elif to is not None:
            to = _text(to)
        given = {key: it for key, it in (options | {"to": to}).items() if it is not None}
        return Commands((*self._chain, dumps([name, given])))

    if not TYPE_CHECKING:

        def __getattr__(self, name):
            raise AttributeError(_unknown(name))


js = Commands()


def command(name: str) -> Callable[..., Commands]:
    """Return the function of a command, which takes the chain first. Raise ValueError if none."""
    if name.startswith("_") or name not in vars(Commands):
        raise ValueError(_unknown(name))
    function: Callable[..., Commands] = vars(Commands)[name]
    return function


def _unknown(name: str) -> str:
    names = ", ".join(it for it in vars(Commands) if not it.startswith("_"))
    return f"js has no command {name!r:.40}; use {names}"


def _text(value: object) -> str:
    if isinstance(value, str) and value.strip():
        return value
    hint = 'pass a name, or a selector such as "#menu" or {"closest": "tr"}'
    raise ValueError(f"a command has the argument {value!r:.40}; {hint}")
