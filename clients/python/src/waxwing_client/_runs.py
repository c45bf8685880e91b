"""A run: several stored events of one topic, which a node sends in one call.

Each event receives the call that it would receive alone. An event that has started has an answer,
and the node sends the others again.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from time import monotonic
from typing import Any

from ._json import dumps, loads, loads_flat, utf8

Json = dict[str, Any]

#: The replies to all events wait for the last one.
_SECONDS_MAX = 0.02
_ANSWERS_BYTES_MAX = 256 << 10
#: The database refuses a larger state.
_STATE_BYTES_MAX = 256 << 10
_VALID_STATUSES = (None, "ok", "error")


def marked(answer: Mapping[str, Any], takes_runs: bool) -> Json:
    """Return the answer to a stored event. Only this package sets `runs` and `changed`."""
    own = {name: it for name, it in answer.items() if name not in ("runs", "changed")}
    return own | {"runs": True} if takes_runs else own


def encode_answer(answer: object) -> tuple[bytes, bytes]:
    """Return the JSON of an answer without its state, and of its state, which may be empty."""
    answer = answer or {}
    if not isinstance(answer, Mapping):
        kind = type(answer).__name__
        raise TypeError(f"the function returns a {kind}; return accept() or refuse(...)")
    members = marked(answer, takes_runs=True)
    state = utf8(dumps(members.pop("state"))) if "state" in members else b""
    return utf8(dumps(members)), state


class Run:
    """The events of a probe with the member `run`, and their answers so far."""

    def __init__(self, probe: Json) -> None:
        """Raise KeyError, TypeError or ValueError if the run has another form."""
        run = probe["run"]
        self.events: list[Json] = [{**it} for it in run["events"]]
        #: The bytes of the answers, without the replaced states.
        self.size = 0
        self._place = {name: probe[name] for name in ("namespace", "time")}
        self._place["topic"] = run["topic"]
        self._state, self._version = utf8(dumps(run["state"])), int(run["version"])
        self._answers: list[Json] = []
        #: The answer that has set `_state`, unless that is null.
        self._writer: Json | None = None
        self._has_ended = False

    def rows(self, room: int) -> Iterator[Json]:
        """Yield calls until the answers exceed `room` bytes. Each call needs one answer.

        Raise ValueError at a state that Python can't read.
        """
        end = monotonic() + _SECONDS_MAX
        for event in self.events:
            yield event | self._place | {"state": loads_flat(self._state), "version": self._version}
            if self._has_ended or self.size > min(room, _ANSWERS_BYTES_MAX) or monotonic() >= end:
                return

    def add(self, answer: object) -> None:
        self.keep(encode_answer(answer))

    def keep(self, encoded: tuple[bytes, bytes]) -> None:
        """Keep the result of `encode_answer`."""
        text, state = encoded
        copy = loads(text.decode())
        is_refused = len(state) > _STATE_BYTES_MAX or rb"\u0000" in state
        if is_refused or copy.get("status") not in _VALID_STATUSES:
            # The node stores the previous state, so that stays in its answer.
            copy |= {"state": loads(state)} if state else {}
            self._has_ended = True
        elif state:
            self._replace_state(copy, state)
        self._answers.append(copy)
        self.size += len(text) + len(state)

    def _replace_state(self, answer: Json, state: bytes) -> None:
        answer["state"] = loads(state.decode())
        if self._writer is not None:
            del self._writer["state"]
            self._writer["changed"] = True
            self.size -= len(self._state)
        self._state = state
        self._writer, self._version = (None, 0) if state == b"null" else (answer, self._version + 1)

    def answer(self) -> Json:
        """Return the answer to the probe. After `{}`, the node sends the events singly."""
        return {"answers": self._answers} if self._answers else {}
