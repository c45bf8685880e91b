"""The template tags of `{% load waxwing %}`."""

from __future__ import annotations

from typing import Any

from django import template
from django.template.base import Parser, Token
from django.utils.html import format_html
from django.utils.safestring import mark_safe

from .._commands_tag import CommandsNode
from .._loader import LOADER
from ..client import client
from ..component import Component, check_not_nested, render_component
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
    check_not_nested(part)
    if (request := _request_of(context)) is None:
        hint = "use render(request, ...)"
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
def component(name: str | type[Component], /, **values: Any) -> str:
    """Return a component inside a part: `{% component "Editor" id=card.id card=card %}`.

    `id` is a text, an integer or a UUID. Pass it if one parent shows the component more than once.
    A name of the state sets its default. Other arguments are the args, and so is `id`.
    """
    return render_component(name, **values)


@register.tag
def js(parser: Parser, commands: Token) -> Any:
    """Return `Commands` for an attribute: `{% js toggle "#menu" then push "opened" id=card.id %}`.

    A variable in braces is inserted into a quoted text, as in `"#{me}-menu"` or `"#row-{card.id}"`.
    """
    return CommandsNode(parser, commands)


def live_script(nonce: str = "", retry: bool = True) -> str:
    """Return the `script` elements for live parts.

    `nonce` is for a Content-Security-Policy, and the tag finds that of Django or django-csp. An
    inline script shows a notice and tries again while the nodes are down, unless `retry` is false.
    """
    attribute = format_html(' nonce="{}"', text) if (text := str(nonce)) else ""
    loader = format_html("<script{}>{}</script>", attribute, mark_safe(LOADER)) if retry else ""
    url = client().pages_url
    return format_html('{}<script defer src="{}/v1/live.js"{}></script>', loader, url, attribute)


@register.simple_tag(takes_context=True, name="live_script")
def _live_script_tag(context: template.Context, nonce: object = None, retry: bool = True) -> str:
    # Django 6 has a variable only with its context processor. A lazy nonce is false until its use.
    found = [getattr(_request_of(context), it, None) for it in ("csp_nonce", "_csp_nonce")]
    texts = (str(it) for it in (nonce, context.get("csp_nonce"), *found) if it is not None)
    return live_script(next(filter(None, texts), ""), retry)


def _request_of(context: template.Context) -> Any:
    return getattr(context, "request", None) or context.get("request")
