"""The results of a job's function, and the answers that they become."""

from __future__ import annotations

import logging
from dataclasses import dataclass
from datetime import timedelta
from traceback import format_exception
from typing import Any

from .._jobs import error_text, seconds
from .._json import dumps, loads
from ..handlers import Effect

log = logging.getLogger("waxwing_client")

#: The database keeps no more of a result, and of each end of a traceback.
_RESULT_LENGTH_MAX, _TRACEBACK_END = 64 << 10, 4000


@dataclass(frozen=True)
class Outcome:
    """The result of `done`, `failed` or `later`."""

    answer: dict[str, Any]


def done(*effects: Effect) -> Outcome:
    """End a job with effects, which commit with its end.

    An effect is `handlers.publish(event, payload, topic=...)` or `Job.effect(...)`.
    """
    return Outcome({"status": "done", "effects": list(effects)})


def failed(error: str, *effects: Effect) -> Outcome:
    """End a job as failed, without a further attempt."""
    return Outcome({"status": "failed", "error": error_text(str(error)), "effects": list(effects)})


def later(after: float | timedelta) -> Outcome:
    """Run a job again after these seconds. This attempt does not count."""
    return Outcome({"status": "later", "after": seconds(after)})


def error_answer(error: BaseException) -> dict[str, Any]:
    """Return the answer for a failed attempt."""
    trace = "".join(format_exception(error)).replace("\0", "\ufffd")
    if len(trace) > 2 * _TRACEBACK_END:
        trace = f"{trace[:_TRACEBACK_END]}\n...\n{trace[-_TRACEBACK_END:]}"
    text = error_text(f"{type(error).__name__}: {error}")
    return {"status": "error", "error": text, "traceback": trace}


def answer_of(result: object, kind: str) -> dict[str, Any]:
    """Return the answer for the result of a function."""
    if isinstance(result, Outcome):
        # An effect that JSON can't hold must fail here, and not with the complete response.
        checked: dict[str, Any] = loads(dumps(result.answer))
        return checked
    if result is not None:
        try:
            text = dumps(result)
            # The node needs only enough of a long result to record that it is too long.
            is_long = len(text) > _RESULT_LENGTH_MAX
            value = text[:_RESULT_LENGTH_MAX] if is_long else loads(text)
            return {"status": "done", "result": value}
        except Exception as error:  # The job has done its work, and must not run again.
            log.warning("the result of the job %s is ignored; return JSON: %s", kind, error)
    return {"status": "done"}
