"""What the application opens and closes."""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import Callable, Coroutine, Generator
from types import TracebackType
from typing import TYPE_CHECKING, Any, TypeVar

from .._tenant import in_tenant

if TYPE_CHECKING:
    from typing_extensions import Self

T = TypeVar("T")
log = logging.getLogger("waxwing_client")

#: The event loop has only weak references to its tasks.
_tasks: set[asyncio.Task[None]] = set()


def spawn(work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
    task = asyncio.create_task(work)
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)
    return task


def call_back(name: str, callback: Callable[[T], object] | None, value: T, namespace: str) -> None:
    """Run a callback of the application, and log its error. A coroutine becomes a task."""
    try:
        with in_tenant(namespace or None):
            if callback and inspect.iscoroutine(call := callback(value)):
                spawn(call)
    except Exception:
        log.exception("%s has failed", name)


async def finish(cleanup: Coroutine[Any, Any, None]) -> None:
    """Run a cleanup to its end, even if the caller is cancelled.

    AnyIO, and so Starlette and FastAPI, cancel a task again at each `await`.
    """
    await asyncio.shield(spawn(cleanup))


class AsyncResource:
    """Open with `async with` until the block ends, or with `await` until `close`."""

    async def _open(self) -> None:
        raise NotImplementedError

    async def close(self) -> None:
        raise NotImplementedError

    async def aclose(self) -> None:
        """The name of `close` that `contextlib.aclosing` and web frameworks call."""
        await self.close()

    async def __aenter__(self) -> Self:
        await self._open()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()
