"""Functions that run as jobs, without a framework. `waxwing_client.worker` runs them."""

from .attempt import Attempt, JobStopped, current_job
from .define import Job, add_to_batch, batch_topic, enqueue_batch, job, job_topic
from .outcome import done, failed, later

__all__ = [
    "Attempt",
    "Job",
    "JobStopped",
    "add_to_batch",
    "batch_topic",
    "current_job",
    "done",
    "enqueue_batch",
    "failed",
    "job",
    "job_topic",
    "later",
]
