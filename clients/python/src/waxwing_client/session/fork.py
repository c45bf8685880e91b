"""Keeps a forked process from using the gRPC of its parent.

gRPC has threads while one of its objects exists. A forked process lacks these threads, so its calls
would hang or abort it. It also shares the parent's connections, and must not write to them.
"""

from __future__ import annotations

import gc
import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from ..errors import WaxwingError

#: The function of the thread that serves `grpc.aio`. Python puts it into the name of the thread.
_THREAD = "_poll_wrapper"
#: How the names of gRPC's other threads begin, and how long a fork waits for their end.
_NATIVE_THREADS = ("event_engine", "lifeguard", "grpc_")
_STOP_SECONDS_MAX = 1.0
_FORK_SUPPORT = "GRPC_ENABLE_FORK_SUPPORT"


class _Process:
    """What this process knows about gRPC at the time of a fork."""

    def __init__(self) -> None:
        self.has_used_grpc = False
        self.forks_with_grpc = False
        self.has_inherited_grpc = False

    def before_fork(self) -> None:
        if _grpc_runs():
            gc.collect()  # Closed clients may still have objects of gRPC in cycles.
        self.forks_with_grpc = _grpc_runs()
        if self.has_used_grpc and not self.forks_with_grpc:
            self.has_used_grpc = False
            end = time.monotonic() + _STOP_SECONDS_MAX
            while _grpc_stops() and time.monotonic() < end:
                time.sleep(0.002)

    def in_child(self) -> None:
        self.has_inherited_grpc |= self.forks_with_grpc


def poller_thread() -> threading.Thread | None:
    return next((thread for thread in threading.enumerate() if _THREAD in thread.name), None)


def _grpc_runs() -> bool:
    return poller_thread() is not None


def _grpc_stops() -> bool:
    """Whether gRPC has threads left. They end some milliseconds later. Only Linux lists them."""
    with suppress(OSError):
        for thread in Path("/proc/self/task").iterdir():
            with suppress(OSError):  # The thread has just ended.
                if (thread / "comm").read_text(errors="replace").startswith(_NATIVE_THREADS):
                    return True
    return False


_process = _Process()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_process.before_fork, after_in_child=_process.in_child)


@contextmanager
def starting_grpc() -> Iterator[None]:
    """Start gRPC without its fork handlers, unless the application has chosen or has started it.

    With `grpc.aio`, they abort some forked processes, also those that use no gRPC.
    """
    _process.has_used_grpc = True
    if _FORK_SUPPORT in os.environ or _grpc_runs():
        yield
        return
    os.environ[_FORK_SUPPORT] = "0"
    try:
        yield
    finally:
        os.environ.pop(_FORK_SUPPORT, None)


def is_forked() -> bool:
    """Whether this process was forked while its parent used gRPC."""
    return _process.has_inherited_grpc


def refuse_if_forked() -> None:
    if is_forked():
        raise WaxwingError(
            "gRPC does not work in this process, because its parent used gRPC during the fork",
            code="forked",
            hint='close all clients before the fork, start workers with "spawn", '
            "or use waxwing_client.http",
        )
