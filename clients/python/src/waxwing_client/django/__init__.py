"""Waxwing for Django, also with asynchronous views.

With the variable `WAXWING_APP`, a project needs no setting. For the template tags, add
`"waxwing_client.django"` to `INSTALLED_APPS`.
"""

from .client import client, use
from .form import FormData
from .handler import handler
from .page import render_live
from .part import Live, Refused, event
from .publish import apublish, publish
from .token import page_token

__all__ = [
    "FormData",
    "Live",
    "Refused",
    "apublish",
    "client",
    "event",
    "handler",
    "page_token",
    "publish",
    "render_live",
    "use",
]
