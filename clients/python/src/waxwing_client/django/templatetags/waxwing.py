"""The template tag `waxwing_token`."""

from __future__ import annotations

from typing import Any

from django import template

from ..token import page_token

register = template.Library()


@register.simple_tag(takes_context=True)
def waxwing_token(context: template.RequestContext, *topics: str, **options: Any) -> str:
    """Return a token for this page: `{% waxwing_token "room:1" expires=600 %}`.

    The topics have no wildcards. Patterns have their own argument: `patterns="room:*"`.
    """
    return page_token(context.request, *topics, **options)
