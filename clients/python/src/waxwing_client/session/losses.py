"""Reports the failures of messages that request no reply: to the log, a callback and `flush`.

Each failure reaches the flushes that are running, and the next one unless they cover all
earlier publishes.
"""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from ..errors import NoNodeError, WaxwingError
from .resource import call_back
from .timeout import wait_for

log = logging.getLogger("waxwing_client")

#: Seconds between two warnings about refusals with the same code.
_REFUSAL_INTERVAL = 10.0


class Losses:
    """The warnings of all streams of a client."""

    def __init__(self, on_unconfirmed: Callable[[int], object] | None, namespace: str) -> None:
        self._on_unconfirmed, self._namespace = on_unconfirmed, namespace
        #: By code: the time of the last warning, and the number of later refusals.
        self._refusals: dict[str, tuple[float, int]] = {}

    def unconfirmed(self, count: int, is_closed: bool) -> WaxwingError:
        """Report the end of a connection, and return it as an error."""
        text = f"a connection ended with up to {count} messages that may not have reached a node"
        if is_closed:
            text = f"closed with up to {count} messages that have not reached a node"
        log.warning("%s", text)
        call_back("on_unconfirmed", self._on_unconfirmed, count, self._namespace)
        return NoNodeError(text, code="outcome_unknown")

    def refused(self, error: WaxwingError) -> None:
        warned, skipped = self._refusals.get(error.code, (-math.inf, 0))
        if time.monotonic() < warned + _REFUSAL_INTERVAL:
            self._refusals[error.code] = warned, skipped + 1
            return
        self._refusals[error.code] = time.monotonic(), 0
        more = f" ({skipped} more refusals since the last warning)" if skipped else ""
        log.warning("a node has refused a message: %s%s", error, more)


@dataclass(eq=False)
class _Flush:
    #: The number of the last earlier publish, and how many earlier ones have not returned.
    last: int
    running: int
    failure: WaxwingError | None
    have_returned: asyncio.Event = field(default_factory=asyncio.Event)


class Flushes:
    """Counts the running publishes, which may still wait for a connection or for space."""

    def __init__(self) -> None:
        self._last = self._running = self._last_at_failure = 0
        self._flushes: set[_Flush] = set()
        self._failure: WaxwingError | None = None

    def begin_publish(self) -> int:
        self._last += 1
        self._running += 1
        return self._last

    def end_publish(self, number: int, error: WaxwingError | None) -> None:
        self._running -= 1
        for flush in self._flushes:
            if number <= flush.last:
                if error and error.code in ("timeout", "outcome_unknown", "closed"):
                    flush.failure = _worse(flush.failure, error)
                flush.running -= 1
                if not flush.running:
                    flush.have_returned.set()

    def fail(self, error: WaxwingError) -> None:
        self._failure, self._last_at_failure = _worse(self._failure, error), self._last
        for flush in self._flushes:
            flush.failure = _worse(flush.failure, error)

    async def flush(self, confirm: Callable[[], Awaitable[None]], seconds: float) -> None:
        """Wait for the running publishes, and then for `confirm`."""
        flush = _Flush(self._last, self._running, self._failure)

        async def wait() -> None:
            if flush.running:
                await flush.have_returned.wait()
            await confirm()

        self._flushes.add(flush)
        try:
            await wait_for(wait(), seconds)
        except asyncio.TimeoutError:
            if not flush.failure:
                raise
        finally:
            self._flushes.remove(flush)
        if flush.last >= self._last_at_failure:
            self._failure = None
        if flush.failure:
            raise flush.failure


def _worse(first: WaxwingError | None, later: WaxwingError) -> WaxwingError:
    """A refusal must not hide a loss."""
    return first if first and later.code != "outcome_unknown" else later
