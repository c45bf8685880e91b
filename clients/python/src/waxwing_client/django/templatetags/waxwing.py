"""The template tags of `{% load waxwing %}`."""

from __future__ import annotations

from typing import Any

from django import template
from django.utils.html import format_html

from ..client import client
from ..page import render_live
from ..part import Live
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


@register.simple_tag(takes_context=True)
def live(context: template.Context, part: str | type[Live], /, **values: Any) -> str:
    """Return a live part for the user who is logged in: `{% live "Board" team=team.id %}`.

    Each user who receives the page can use the part, so the view must check the user. `namespace`
    names a tenant, and `info` is what others see of the user. A name of the state sets its first
    value. Other arguments are the args. The part keeps the active language and time zone.
    """
    request = getattr(context, "request", None) or context.get("request")
    if request is None:
        hint = "use render(request, ...), and put no part into another part"
        raise template.TemplateSyntaxError(f"the tag live needs the request; {hint}")
    html = render_live(request, part, **values)
    # The first dict lasts while the complete page renders, with the templates that it includes.
    page: dict[Any, Any] = context.render_context.dicts[0]
    ids = page.setdefault("waxwing_live", set())
    if (id := html.split('"')[1]) in ids and "data-phx-session" in html:
        hint = "give each an argument of its own, such as place=1"
        raise template.TemplateSyntaxError(f"the page has {part} twice with equal args; {hint}")
    ids.add(id)
    return html


@register.simple_tag
def live_script(nonce: str = "") -> str:
    """Return the `script` element for live parts. `nonce` is for a Content-Security-Policy."""
    attribute = format_html(' nonce="{}"', text) if (text := str(nonce)) else ""
    url = client().pages_url
    return format_html('<script defer src="{}/v1/live.js"{}></script>', url, attribute)
