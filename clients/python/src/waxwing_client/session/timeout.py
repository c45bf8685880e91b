"""Time limits that never hide a cancellation."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from typing import TypeVar

Result = TypeVar("Result")


async def wait_for(awaitable: Awaitable[Result], seconds: float | None) -> Result:
    """Return the result, or cancel `awaitable` after `seconds` and raise `asyncio.TimeoutError`.

    Before Python 3.12, `asyncio.wait_for` ignores a cancellation that comes together with the
    result. A program would then continue after Ctrl-C, or after it has lost its lease.
    """
    future = asyncio.ensure_future(awaitable)
    # asyncio logs errors that no caller has read.
    future.add_done_callback(lambda done: done.cancelled() or done.exception())
    try:
        await asyncio.wait([future], timeout=seconds)
    except asyncio.CancelledError:
        await _cancel(future)
        raise
    if not future.done():
        await _cancel(future)
        if future.cancelled():
            raise asyncio.TimeoutError
    return future.result()


async def _cancel(future: asyncio.Future[Result]) -> None:
    """Cancel the future, and wait for its cleanup."""
    future.cancel()
    if not future.done():
        await asyncio.wait([future])
