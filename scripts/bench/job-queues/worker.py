"""Waxwing's worker for Python, which measurements/workers.py starts."""

import os
import sys

from waxwing_client.jobs import job
from waxwing_client.worker import Worker

COUNTER = os.open(os.environ["COUNTER"], os.O_WRONLY | os.O_APPEND)


@job(queue="bench")
def count() -> None:
    os.write(COUNTER, b".")


if __name__ == "__main__":
    slots = int(os.environ["SLOTS"])
    if os.environ["MODE"] == "supervised":
        arguments = ["-m", "waxwing_client.worker", "worker", f"--concurrency={slots}"]
        arguments.append(f"--processes={min(len(os.sched_getaffinity(0)), 4, slots)}")
        os.execv(sys.executable, [sys.executable, *arguments])
    Worker(concurrency=slots).run()
