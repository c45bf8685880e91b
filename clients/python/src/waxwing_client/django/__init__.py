"""Waxwing for Django, also with asynchronous views.

With the variable `WAXWING_APP`, a project needs no setting. For the template tags, add
`"waxwing_client.django"` to `INSTALLED_APPS`.
"""

from ..state import Refused, event
from .client import client, use
from .form import FormData
from .handler import handler
from .jobs import Job, current_job, done, failed, job, later
from .page import render_live
from .part import Live
from .publish import apublish, publish, publish_in_transaction
from .token import page_token
from .topics import send_event

__all__ = [
    "FormData",
    "Job",
    "Live",
    "Refused",
    "apublish",
    "client",
    "current_job",
    "done",
    "event",
    "failed",
    "handler",
    "job",
    "later",
    "page_token",
    "publish",
    "publish_in_transaction",
    "render_live",
    "send_event",
    "use",
]
