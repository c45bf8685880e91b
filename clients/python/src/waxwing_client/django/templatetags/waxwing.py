"""The template tags of `{% load waxwing %}`."""

from __future__ import annotations

from typing import Any

from django import template

from ..client import client
from ..token import page_token

register = template.Library()


@register.simple_tag(takes_context=True)
def waxwing_token(context: template.RequestContext, *topics: str, **options: Any) -> str:
    """Return a token for this page: `{% waxwing_token "room:1" namespace=tenant %}`.

    The topics have no wildcards. Patterns have their own argument: `patterns="room:*"`.
    """
    return page_token(context.request, *topics, **options)


@register.simple_tag
def waxwing_url() -> str:
    """Return the address for pages: `import { connect } from "{% waxwing_url %}/v1/waxwing.js"`."""
    return client().pages_url
