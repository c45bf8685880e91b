"""Throughput, latency and memory over gRPC."""

from __future__ import annotations

from pathlib import Path

from nodes import cluster

from measurements.report import Report
from measurements.tools import bench


def measure(program: Path, _: Report, seconds: float) -> None:
    """Throughput, latency and memory over gRPC, on one node and between two."""
    pubsub = f"pubsub --duration {seconds:g}s --subscribers"
    one_node = [
        *(f"{pubsub} {count}" for count in (1, 100, 1000)),
        f"latency --rate 5000 --subscribers 10 --duration {seconds:g}s",
        "fanout --subscribers 10000 --rounds 10",
    ]
    two_nodes = [f"{pubsub} {count} --across" for count in (1, 100)]
    # Only a new node shows the memory of sessions. Another one reuses free memory.
    for count, runs in ((1, one_node), (1, ["idle --sessions 10000"]), (2, two_nodes)):
        with cluster(program, count) as nodes:
            for arguments in runs:
                print(f"$ waxwing bench {arguments}\n{bench(nodes, arguments)}", flush=True)
