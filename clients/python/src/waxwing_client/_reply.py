"""Runs the handler of a service."""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import Awaitable, Callable

from ._json import utf8
from ._tenant import in_tenant
from ._trace import in_trace
from .model import Message, encode

log = logging.getLogger("waxwing_client")

RequestHandler = Callable[[Message], object]
_ERROR_MAX = 1_000


async def run_handler(
    handler: RequestHandler, message: Message, namespace: str | None
) -> tuple[bytes, str]:
    """Return the payload of the reply, and the text of an error if the handler has failed.

    The handler runs for the session's namespace, and not for the tenant that opened the service.
    """
    parent = message.headers.get("traceparent", "")
    try:
        with in_trace(parent if "-" in parent else None), in_tenant(namespace):
            result = handler(message)
            return encode(await _result(result) if inspect.isawaitable(result) else result), ""
    except Exception as error:
        log.exception("the handler of %s has failed", message.topic)
        return b"", utf8(str(error)[:_ERROR_MAX]).decode() or type(error).__name__


async def _result(work: Awaitable[object]) -> object:
    """Run a handler in its own task, so that its `CancelledError` is not the service's."""
    task = asyncio.ensure_future(work)
    try:
        await asyncio.wait([task])
    finally:
        task.cancel()
    if task.cancelled():
        raise RuntimeError("the handler was cancelled, or has awaited a cancelled task")
    return task.result()
