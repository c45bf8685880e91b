"""The event loop of all jobs of a process. Pools of asynchronous connections work in only one."""

from __future__ import annotations

import asyncio
import os
import sys
import time
from contextlib import suppress
from threading import Event, Lock, Thread
from traceback import format_stack

from .attempt import log

#: The log names a task that blocks the loop for this time, at most once in `_QUIET_SECONDS`.
_BLOCKED_SECONDS, _QUIET_SECONDS = 0.5, 60.0

_lock = Lock()
_loops: dict[int, asyncio.AbstractEventLoop] = {}


def shared_loop() -> asyncio.AbstractEventLoop:
    """Return the loop, which runs in a thread of its own. A forked process gets a new one."""
    with _lock:
        if not (loop := _loops.get(os.getpid())):
            loop = _loops[os.getpid()] = asyncio.new_event_loop()
            (thread := Thread(target=_run, args=[loop], daemon=True)).start()
            Thread(target=_watch, args=[loop, thread.ident], daemon=True).start()
    return loop


def _run(loop: asyncio.AbstractEventLoop) -> None:
    while True:
        with suppress(SystemExit):
            loop.run_forever()


def _watch(loop: asyncio.AbstractEventLoop, thread: int) -> None:
    while True:
        time.sleep(_BLOCKED_SECONDS)
        task, has_run = asyncio.current_task(loop), Event()
        loop.call_soon_threadsafe(has_run.set)
        if not has_run.wait(_BLOCKED_SECONDS) and task and task is asyncio.current_task(loop):
            place = "".join(format_stack(sys._current_frames()[thread], 5)).rstrip()
            text = "%s blocks the event loop of all async jobs; use asyncio.to_thread for:\n%s"
            log.warning(text, task.get_name(), place)
            time.sleep(_QUIET_SECONDS)
