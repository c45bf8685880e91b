"""Waxwing for Django, also with asynchronous views.

With the variable `WAXWING_APP`, a project needs no setting. For the template tags and the worker,
add `"waxwing_client.django"` to `INSTALLED_APPS`.
"""

from ..jobs import (
    JobStopped,
    add_to_batch,
    batch_topic,
    current_job,
    done,
    enqueue_batch,
    failed,
    job_topic,
    later,
)
from ..state import Refused, event
from .actions import close_dialog, flash, keep_form, reset_form, skip_render, upload_error
from .client import client, use
from .commands import Commands, js
from .component import Component, render_component
from .form import FormData, FormErrors, sent_form
from .handler import handler
from .job_class import Job
from .jobs import job
from .page import render_live
from .part import Live
from .pieces import Output, put_row, remove_row, start_work
from .publish import apublish, publish, publish_in_transaction
from .token import page_token
from .topics import send_event
from .upload_view import upload_handler
from .uploads import Upload

__all__ = [
    "Commands",
    "Component",
    "FormData",
    "FormErrors",
    "Job",
    "JobStopped",
    "Live",
    "Output",
    "Refused",
    "Upload",
    "add_to_batch",
    "apublish",
    "batch_topic",
    "client",
    "close_dialog",
    "current_job",
    "done",
    "enqueue_batch",
    "event",
    "failed",
    "flash",
    "handler",
    "job",
    "job_topic",
    "js",
    "keep_form",
    "later",
    "page_token",
    "publish",
    "publish_in_transaction",
    "put_row",
    "remove_row",
    "render_component",
    "render_live",
    "reset_form",
    "send_event",
    "sent_form",
    "skip_render",
    "start_work",
    "upload_error",
    "upload_handler",
    "use",
]
