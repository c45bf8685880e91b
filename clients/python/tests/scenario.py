"""Helpers for tests of the asynchronous client."""

from __future__ import annotations

import asyncio
import functools
import itertools
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from typing import Any, TypeVar

Event = TypeVar("Event")
_names = itertools.count(1)


def scenario(test: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    """Run an asynchronous test, for a minute at most."""

    @functools.wraps(test)
    def run(**fixtures: Any) -> None:
        asyncio.run(asyncio.wait_for(test(**fixtures), 60))

    return run


def new_topic(prefix: str = "test") -> str:
    """Return a topic that no other test uses."""
    return f"{prefix}:{time.time_ns():x}-{next(_names)}"


async def take(events: AsyncIterator[Event], count: int, seconds: float = 20) -> list[Event]:
    """Return the next events."""

    async def collect() -> list[Event]:
        return [await anext(events) for _ in range(count)]

    return await asyncio.wait_for(collect(), seconds)


async def until(condition: Callable[[], object], what: str, seconds: float = 20) -> None:
    """Wait until the condition is true."""
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f"not within {seconds:g} s: {what}"
        await asyncio.sleep(0.02)


async def within(seconds: float, call: Awaitable[Event]) -> Event:
    """Return the result of a call, and fail if it takes longer than `seconds`.

    Counts steps of 50 ms, so a stalled process or a blocked event loop uses only one step.
    """
    task = asyncio.ensure_future(call)
    for _ in range(round(seconds / 0.05)):
        await asyncio.wait([task], timeout=0.05)
        if task.done():
            return task.result()
    task.cancel()
    raise AssertionError(f"no result within {seconds:g} s")
