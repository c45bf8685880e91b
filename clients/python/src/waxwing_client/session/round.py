"""Tries addresses until a node accepts the client.

Each address has one first try, and the round is over when all of these have failed. Until then, the
client repeats the addresses, because a proxy may lead the next try to another node. Of the tries
that have reached a node, only one at a time sends a hello.
"""

from __future__ import annotations

import asyncio
import itertools
import time
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass

from ..errors import WaxwingError
from .attachment import Attachment
from .resource import finish, spawn

#: Seconds until the next address is tried too, and between two repeats.
_NEXT_ADDRESS, _NEXT_REPEAT = 0.25, 2.0
#: The shortest time limit of a try, and the longest of a repeat.
_TRY_MIN, _REPEAT_MAX = 4.0, 20.0
#: A node may have ended a try while the event loop stood still for this long.
_STALL = 5.0
#: A move can wait longer for the old node than the new one waits for the hello.
LATE_HELLO = "no_hello"


@dataclass(eq=False)
class _Try:
    stream: Attachment
    is_first: bool
    start: float
    end: float


class Round:
    """`failures` receives why each address has failed, or what it still waits for.

    `new_stream` takes an address, and whether the try is a repeat. `target` is tried alone at
    first, so that a busy node loses to no other one.
    """

    def __init__(
        self,
        addresses: Iterable[str],
        timeout: float,
        new_stream: Callable[[str, bool], Attachment],
        failures: dict[str, WaxwingError],
        target: str | None = None,
    ) -> None:
        self._target = target
        self._addresses = list(addresses)
        self._untried, self._repeats = deque(self._addresses), itertools.cycle(self._addresses)
        self._limit, self._new_stream = max(timeout, _TRY_MIN), new_stream
        self._failures, self._answered = failures, set[str]()
        self._tries: list[_Try] = []
        #: The seconds in which the event loop has waited for tries.
        self._now = self._next_at = 0.0

    async def run(self, greet: Callable[[Attachment], Awaitable[object]]) -> Attachment | None:
        """Return the first stream for which `greet` raises no WaxwingError."""
        try:
            accepted = await self._race(greet)
        except BaseException:
            await finish(self._close_tries())
            raise
        if not accepted:
            await finish(self._close_tries())
        elif self._tries:  # A cancellation must not come between the welcome and the caller.
            spawn(self._close_tries())
        return accepted

    async def _race(self, greet: Callable[[Attachment], Awaitable[object]]) -> Attachment | None:
        while True:
            if ended := next((it for it in self._tries if it.stream.reached.done()), None):
                if error := ended.stream.reached.result():
                    self._note(ended, error)
                else:
                    try:
                        await greet(ended.stream)
                    except WaxwingError as refusal:
                        self._failures[ended.stream.address] = error = refusal
                        self._answered.add(ended.stream.address)
                    else:
                        self._tries.remove(ended)
                        return ended.stream
                await self._drop(ended, error)
            elif not self._untried and not any(it.is_first for it in self._tries):
                return None
            elif self._now >= self._next_at:
                self._start()
            else:
                await self._wait()

    def _start(self) -> None:
        is_first = bool(self._untried)
        address = self._untried.popleft() if is_first else next(self._repeats)
        stream = self._new_stream(address, not is_first)
        limit = self._limit if is_first else min(self._limit, _REPEAT_MAX)
        self._tries.append(_Try(stream, is_first, self._now, self._now + limit))
        is_alone = address == self._target or not self._untried
        self._next_at = self._now + (_NEXT_REPEAT if is_alone else _NEXT_ADDRESS)
        stream.connect()

    async def _wait(self) -> None:
        until = min([self._next_at, *(it.end for it in self._tries)])
        planned, began = until - self._now, time.monotonic()
        tries = [it.stream.reached for it in self._tries]
        await asyncio.wait(tries, timeout=planned, return_when=asyncio.FIRST_COMPLETED)
        took = time.monotonic() - began
        self._now = min(self._now + took, until)
        if took > planned + _STALL and self._now < self._limit:
            self._untried = deque(self._addresses)
        for late in [it for it in self._tries if not it.stream.reached.done()]:
            if self._now >= late.end:
                late.stream.reached.set_result(late.stream.late_step())
            elif self._now >= late.start + 1:
                self._note(late, late.stream.late_step())

    def _note(self, tried: _Try, error: WaxwingError) -> None:
        if tried.is_first and tried.stream.address not in self._answered:
            self._failures[tried.stream.address] = error

    async def _drop(self, failed: _Try, error: WaxwingError) -> None:
        self._tries.remove(failed)
        if error.code == LATE_HELLO and self._now < self._limit:
            self._untried.appendleft(failed.stream.address)
        if self._untried:
            self._next_at = self._now
        await failed.stream.close()

    async def _close_tries(self) -> None:
        tries, self._tries = self._tries, []
        await asyncio.gather(*(it.stream.close() for it in tries))
