"""The job function of the worker for Python. `worker.mjs` has the same for Node.js."""

from __future__ import annotations

import os
import signal
from pathlib import Path

from waxwing_client.jobs import current_job, done, failed, job

from database_run.handler import answer


def work(**payload: object) -> object:
    attempt = current_job()
    attempt.progress("python")
    call = {"id": attempt.id, "attempt": attempt.attempt, "payload": payload}
    result = answer(Path(os.environ["CALLS"]), call)
    if payload["plan"] == "poison":
        os.kill(os.getpid(), signal.SIGKILL)
    if result["status"] == "error":
        raise RuntimeError(result["error"])
    effects = result["effects"]
    return done(*effects) if result["status"] == "done" else failed("planned", *effects)


for queue in ("worked", "python"):
    job(queue=queue)(work)
