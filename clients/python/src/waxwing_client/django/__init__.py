"""Waxwing for Django, also with asynchronous views.

With the variable `WAXWING_APP`, a project needs no setting. For the template tags, add
`"waxwing_client.django"` to `INSTALLED_APPS`.
"""

from .client import client, use
from .handler import handler
from .publish import apublish, publish
from .token import page_token

__all__ = ["apublish", "client", "handler", "page_token", "publish", "use"]
