"""Keeps the method of a topic with state from waiting for an event of the same topic."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from .errors import WaxwingError
from .handlers import Call

#: A list, because a task that the method starts keeps a copy of the context after the call.
_running: ContextVar[list[Call]] = ContextVar("waxwing_running")


@contextmanager
def running(call: Call) -> Iterator[None]:
    """Note that a call blocks its topic. A join blocks none."""
    calls = [] if call.type == "join" else [call]
    token = _running.set(calls)
    try:
        yield
    finally:
        calls.clear()
        _running.reset(token)


def check_may_wait(namespace: str | None, topic: str) -> None:
    """Raise an error if an event of this topic could start only after its sender has ended."""
    if any((it.namespace, it.topic) == (namespace or "default", topic) for it in _running.get([])):
        text = f"a method of {topic!r} waits for its own topic, which runs one event at a time"
        hint = "call the other method directly, or use self.send(self.topic, ...)"
        raise WaxwingError(text, code="invalid", hint=hint)
