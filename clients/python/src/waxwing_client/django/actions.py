"""What an event can do to its page.

These are functions, because each new member of `Live` would take a name from args and state.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal

if TYPE_CHECKING:
    from .form import FormData

MERGE, NAVIGATE = "waxwing:merge", "waxwing:navigate"


@dataclass
class RunningEvent:
    """An event and the render after it."""

    answer: dict[str, Any]
    form: FormData | None
    keeps_form: bool = False
    skips_render: bool = False
    #: The query of the page's address.
    query: dict[str, list[str]] = field(default_factory=dict)
    #: The component that owns the event, and the id of its element. The part has neither.
    path: str = ""
    element_id: str | None = None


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
    if not (event := running_event("keep_form")).keeps_form:
        event.keeps_form = True
        _push(event, "keep")


def reset_form(id: str | None = None) -> None:
    """In an event: replace what the user has typed by the rendered values.

    Without an id, it resets the form of the event. After a click, it resets all forms of the part,
    or those in a component's element with the id `me`.
    """
    event = running_event("reset_form")
    _push(event, "reset", form=event.element_id if id is None and event.form is None else id)


def close_dialog(id: str) -> None:
    """In an event: close the `dialog` or `details` element with this id."""
    _push(running_event("close_dialog"), "close", id=id)


def flash(text: object, kind: Literal["info", "success", "error"] = "info") -> None:
    """In an event: show a message once. After `redirect`, the next page shows it."""
    if kind not in ("info", "success", "error"):
        raise ValueError(f'flash has no kind {kind!r:.40}; use "info", "success" or "error"')
    _push(running_event("flash"), "flash", text=str(text), kind=kind)


def upload_error(field: str, text: object) -> None:
    """In an event: show an error beside a file input, and keep the form."""
    _push(
        running_event("upload_error"),
        "upload_error",
        field=field,
        reason="refused",
        message=str(text),
    )
    keep_form()


def skip_render() -> None:
    """In an event: keep the HTML, as after `put_row`. A new state or address still renders."""
    running_event("skip_render").skips_render = True


def running_event(function: str) -> RunningEvent:
    """Return the event, or raise if `function` is called without one."""
    if (event := current.get()) is None:
        raise RuntimeError(f"{function} needs a page; call it in an @event of a live part")
    return event


def push_effect(answer: dict[str, Any], event: str, /, **payload: Any) -> None:
    """Add an effect for the script."""
    answer.setdefault("effects", []).append({"type": "push", "event": event, "payload": payload})


def drop_effect(answer: dict[str, Any], event: str) -> Any:
    """Remove an effect that a later call replaces. Return its payload, or None."""
    for it in answer.get("effects", ()):
        if it["event"] == event:
            answer["effects"].remove(it)
            return it["payload"]
    return None


def _push(event: RunningEvent, name: str, **payload: Any) -> None:
    push_effect(event.answer, f"waxwing:{name}", **payload)
