"""What an event can do to its page.

These are functions, because each new member of `Live` would take a name from args and state.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

if TYPE_CHECKING:
    from .form import FormData


@dataclass
class RunningEvent:
    """An event and the render after it."""

    answer: dict[str, Any]
    form: FormData | None
    keeps_form: bool = False
    skips_render: bool = False


current: ContextVar[RunningEvent | None] = ContextVar("event", default=None)


@contextmanager
def running(event: RunningEvent | None) -> Iterator[None]:
    """Set the event that the functions of this module act on."""
    before = current.set(event)
    try:
        yield
    finally:
        current.reset(before)


def keep_form() -> None:
    """In an event: keep what the user has typed. Without it, a submit resets its form."""
    if not (event := _event("keep_form")).keeps_form:
        event.keeps_form = True
        _push(event, "keep")


def reset_form(id: str | None = None) -> None:
    """In an event: replace what the user has typed by the rendered values.

    Without an id, it resets the form of the event, or after a click all forms of the part.
    """
    _push(_event("reset_form"), "reset", form=id)


def close_dialog(id: str) -> None:
    """In an event: close the `dialog` or `details` element with this id."""
    _push(_event("close_dialog"), "close", id=id)


def flash(text: object, kind: Literal["info", "success", "error"] = "info") -> None:
    """In an event: show a message once. After `redirect`, the next page shows it."""
    if kind not in ("info", "success", "error"):
        raise ValueError(f'flash has no kind {kind!r:.40}; use "info", "success" or "error"')
    _push(_event("flash"), "flash", text=str(text), kind=kind)


def upload_error(field: str, text: object) -> None:
    """In an event: show an error beside a file input, and keep the form."""
    _push(_event("upload_error"), "upload_error", field=field, reason="refused", message=str(text))
    keep_form()


def skip_render() -> None:
    """In an event: keep the HTML, as after `put_row`. A new state or address still renders."""
    _event("skip_render").skips_render = True


def _event(function: str) -> RunningEvent:
    if (event := current.get()) is None:
        raise RuntimeError(f"{function} needs a page; call it in an @event of a live part")
    return event


def _push(event: RunningEvent, name: str, **payload: Any) -> None:
    effect = {"type": "push", "event": f"waxwing:{name}", "payload": payload}
    event.answer.setdefault("effects", []).append(effect)
