"""Leases, which at most one client in the cluster holds."""

from __future__ import annotations

import asyncio
import contextlib
import random
import secrets
import time
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any

from . import _proto as pb
from .errors import NoNodeError, WaxwingError
from .session.clock import boot_time

if TYPE_CHECKING:
    from typing_extensions import Self

    from .session.calls import Calls

#: Timers stop while the machine sleeps, so the holder looks at the clock this often.
_CHECK_EVERY = 1.0
#: The holder gives up this part of the TTL, because the clocks of two hosts differ in speed.
_DRIFT = 1 / 128
#: How long a node may wait for a lease in one call.
_CALL_WAIT_MAX = 20.0
_RELEASE_MAX = 5.0
#: Limits of one renewal. It starts again if the lease has time left.
_RENEWAL_MAX, _RENEWAL_TRIES = 30.0, 6


class LeaseLost(WaxwingError):
    """The lease has expired or has another holder."""


class Lease:
    """A lease, for `async with`.

    The block begins when the client holds the lease. The client renews it. If it is lost, the
    client cancels the block, which then raises `LeaseLost`.
    """

    def __init__(self, calls: Calls, name: str, ttl: float, wait: float | None, note: str) -> None:
        self.name, self.ttl = name, ttl
        #: The fencing token, which is higher than those of all earlier holders. Send it with each
        #: write, and let the database refuse lower ones.
        self.fence = 0
        #: Whether another client may hold the lease.
        self.lost = True
        self._calls, self._wait, self._note = calls, wait, note
        # Only the owner can renew and release the lease. A repeated request has the same owner, so
        # the client keeps a lease that was granted in a lost reply.
        self._owner = secrets.token_bytes(16)
        self._until = 0.0
        self._keeper: asyncio.Task[None] | None = None

    def held_for(self) -> float:
        """Return for how many more seconds the client certainly holds the lease."""
        return 0.0 if self.lost else max(0.0, self._until - boot_time())

    async def __aenter__(self) -> Self:
        task = asyncio.current_task()
        assert task, "async with runs in a task"
        await self._acquire()
        self.lost = False
        self._keeper = asyncio.create_task(self._keep(task))
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if self._keeper:
            self._keeper.cancel()
        if not self.lost:
            self.lost = True
            await self._calls.finish(self._release())
        elif kind in (None, asyncio.CancelledError) and self._uncancel():
            text = f"the lease {self.name} has expired or has another holder; acquire it again"
            raise LeaseLost(text, code="lease_lost") from None

    async def _release(self) -> None:
        request = self._of_owner(pb.ReleaseLeaseRequest())
        # If this fails, other clients wait until the lease expires.
        with contextlib.suppress(WaxwingError):
            answer = pb.ReleaseLeaseResponse
            await self._calls.call("Control/ReleaseLease", request, answer, _RELEASE_MAX)

    @staticmethod
    def _uncancel() -> bool:
        """Take back the cancellation. Return whether no other one remains."""
        task: Any = asyncio.current_task()
        return not hasattr(task, "uncancel") or task.uncancel() == 0  # from Python 3.11 on

    async def _acquire(self) -> None:
        end = float("inf") if self._wait is None else time.monotonic() + self._wait
        pause = 0.1
        while True:
            wait = max(0.0, min(_CALL_WAIT_MAX, end - time.monotonic()))
            request = pb.AcquireLeaseRequest(name=self.name, owner=self._owner, note=self._note)
            request.ttl.FromMilliseconds(round(self.ttl * 1000))
            request.wait.FromMilliseconds(round(wait * 1000))
            try:
                reply, sent = await self._calls.call(
                    "Control/AcquireLease", request, pb.AcquireLeaseResponse, wait + 5
                )
            except NoNodeError:
                if time.monotonic() >= end:
                    raise
                await asyncio.sleep(random.uniform(0.5, 1) * pause)
                pause = min(2 * pause, 2)
                continue
            if reply.granted:
                self.fence = reply.token
                self._until = sent + self.ttl * (1 - _DRIFT)
                if boot_time() - sent > self.ttl / 3:
                    # After a wait, the reply does not show when the TTL began.
                    try:
                        await self._renew()
                    except asyncio.CancelledError:
                        await self._calls.finish(self._release())
                        raise
                return
            if time.monotonic() >= end:
                text = f"another client holds the lease {self.name}; try again later"
                raise WaxwingError(text, code="lease_busy")

    async def _renew(self) -> float:
        """Return when the successful request was sent.

        Another try begins at the next node whenever an answer is late. It uses the first answer.
        """
        request, answer = self._of_owner(pb.RenewLeaseRequest()), pb.RenewLeaseResponse
        call = partial(self._calls.call, "Control/RenewLease", request, answer)
        patience = max(0.25, min(5.0, self.ttl / 6))
        tries: set[asyncio.Task[tuple[Any, float]]] = set()
        try:
            for skipped in range(_RENEWAL_TRIES):
                tries.add(asyncio.create_task(call(min(self.ttl, _RENEWAL_MAX), skipped)))
                done, tries = await asyncio.wait(
                    tries, timeout=patience, return_when=asyncio.FIRST_COMPLETED
                )
                answered = [it for it in done if not isinstance(it.exception(), NoNodeError)]
                if answered or not tries:
                    _, sent = (answered or list(done))[0].result()
                    self._until = max(self._until, sent + self.ttl * (1 - _DRIFT))
                    return sent
        finally:
            for late in tries:
                late.cancel()
        raise NoNodeError("no node has answered in time", code="no_node")

    def _of_owner(self, request: Any) -> Any:
        request.name, request.owner, request.token = self.name, self._owner, self.fence
        return request

    async def _keep(self, holder: asyncio.Task[Any]) -> None:
        """Renew the lease until it is lost. Then cancel the task that holds it."""
        renewals = asyncio.create_task(self._renewals())
        try:
            # A renewal can hang past the end of the lease.
            while not renewals.done() and (left := self._until - boot_time()) > 0:
                await asyncio.wait([renewals], timeout=min(_CHECK_EVERY, left))
        finally:
            renewals.cancel()
        self.lost = True
        holder.cancel()

    async def _renewals(self) -> None:
        """Renew the lease after each third of its TTL. Return if the node reports its end."""
        due = self._until - self.ttl * 2 / 3
        while True:
            while (left := due - boot_time()) > 0:
                await asyncio.sleep(min(_CHECK_EVERY, left))
            try:
                due = await self._renew() + self.ttl / 3
            except NoNodeError:
                due = boot_time() + min(1.0, self.ttl / 12)
            except WaxwingError:
                return
