"""Waxwing for Django, also with asynchronous views.

With the variable `WAXWING_APP`, a project needs no setting. For the template tags and the worker,
add `"waxwing_client.django"` to `INSTALLED_APPS`.
"""

from ..jobs import (
    JobStopped,
    batch_topic,
    current_job,
    done,
    enqueue_batch,
    failed,
    job_topic,
    later,
)
from ..state import Refused, event
from .client import client, use
from .form import FormData
from .handler import handler
from .jobs import Job, job
from .page import render_live
from .part import Live
from .publish import apublish, publish, publish_in_transaction
from .token import page_token
from .topics import send_event

__all__ = [
    "FormData",
    "Job",
    "JobStopped",
    "Live",
    "Refused",
    "apublish",
    "batch_topic",
    "client",
    "current_job",
    "done",
    "enqueue_batch",
    "event",
    "failed",
    "handler",
    "job",
    "job_topic",
    "later",
    "page_token",
    "publish",
    "publish_in_transaction",
    "render_live",
    "send_event",
    "use",
]
