"""Compares a client's latency beside a load with its latency beside any busy program.

In the control run, unrelated processes use as much CPU time as the load and the nodes did. So a
ratio of 1 means that the load does no more harm than its CPU time explains.
"""

from __future__ import annotations

import multiprocessing
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import partial
from statistics import median
from typing import Protocol

from nodes import Failed, Node

from measurements.report import progress
from measurements.tools import Meter, pids_of

WARMUP_S = 0.5


class Process(Protocol):
    @property
    def pid(self) -> int | None: ...


#: Runs a process until the block ends.
Load = Callable[[], AbstractContextManager[Process]]


@contextmanager
def in_process(function: Callable[[], None]) -> Iterator[Process]:
    """Runs a function that never returns, until the block ends."""
    process = multiprocessing.get_context("fork").Process(target=function)
    process.start()
    try:
        yield process
        if not process.is_alive():
            raise Failed(f"the load has ended with {process.exitcode}")
    finally:
        process.kill()
        process.join()


def burn(share: float) -> None:
    """Uses a share of one processor, in slices of 10 ms."""
    while True:
        end = time.monotonic() + 0.01 * share
        while time.monotonic() < end:
            pass
        time.sleep(0.01 * (1 - share))


def p99_beside(
    loads: Sequence[Load], nodes: Sequence[Node], p99_us: Callable[[], float]
) -> tuple[float, float]:
    """Returns the latency, and the processors that the loads and the nodes have used."""
    with ExitStack() as running:
        pids = [running.enter_context(load()).pid for load in loads]
        time.sleep(WARMUP_S)
        meter = Meter([*filter(None, pids), *pids_of(nodes)])
        return p99_us(), meter.processors()


def ratio(
    name: str, load: Load, nodes: Sequence[Node], p99_us: Callable[[], float], rounds: int
) -> float:
    """The median of the latency beside the load, divided by that of the control run."""
    quiet, at_rest = p99_beside([], nodes, p99_us)
    progress(f"{name}: p99 {quiet:.0f} µs without load")
    ratios = []
    for _ in range(rounds):
        loaded, used = p99_beside([load], nodes, p99_us)
        extra = max(0.0, used - at_rest)
        shares = [share for share in [1.0] * int(extra) + [extra % 1] if share > 0.01]
        burners = [partial(in_process, partial(burn, share)) for share in shares]
        control, _used = p99_beside(burners, nodes, p99_us)
        progress(f"{name}: p99 {loaded:.0f} µs, control {control:.0f} µs at {extra:.2f} processors")
        ratios.append(loaded / control)
    return median(ratios)
