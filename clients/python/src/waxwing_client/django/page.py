"""The first HTML of a live part, with its token."""

from __future__ import annotations

import json
import re
from typing import Any

from django.core.exceptions import BadRequest, ImproperlyConfigured
from django.http import HttpRequest
from django.middleware.csrf import get_token
from django.utils.html import format_html, format_html_join
from django.utils.safestring import SafeString, mark_safe

from .._convert import plain
from .._tenant import tenant_of
from ..tokens import TokenTooLongError
from ._accounts import user_of, with_key
from ._calls import part_id, read_args, run
from ._context import CSRF_PLACEHOLDER, warn_once
from ._first_state import encrypt_state
from ._locale import current_locale, locale_name
from .base import dump_state, state_of
from .client import client
from .component import check_not_nested, find_component
from .part import Live, Refused, find
from .upload_view import describe

_QUOTED = r""""[^"]*"|'[^']*'"""
#: A comment, an element that holds only text, or a start tag.
_MARKUP = re.compile(
    rf"""(?is)<!--.*?(?:-->|$)|<(script|style|textarea)[\s>].*?(?:</\1|$)"""
    rf"""|<[a-z](?:{_QUOTED}|[^"'<>])*>"""
)
_CSRF_INPUT = '<input type="hidden" name="csrfmiddlewaretoken" value="{}">'


def render_live(
    request: HttpRequest,
    part: str | type[Live],
    /,
    *,
    namespace: str | None = None,
    info: Any = None,
    **values: Any,
) -> SafeString:
    """Return the HTML of `{% live %}`, for a view or another template engine."""
    check_not_nested(part)
    name = part if isinstance(part, str) else part._name
    if (cls := find(name)) is None:
        hint = "define the class in live.py of an app in INSTALLED_APPS"
        if find_component(name):
            hint = f'it is a component, so write {{% component "{name}" %}} inside a part'
        raise ImproperlyConfigured(f"no live part has the name {name!r}; {hint}")
    state = {it: values.pop(it, getattr(cls, it)) for it in state_of(cls)}
    namespace = tenant_of(namespace)
    call = {
        "type": "live_url",
        "name": name,
        "namespace": namespace,
        "user": user_of(request),
        "info": plain(info),
        "args": _args(cls, values),
        "state": dump_state(cls, state),
        "query": dict(request.GET.lists()),
    }
    try:
        first = run(cls, call)
    except Refused as error:
        raise BadRequest(str(error)) from error
    if "redirect" in first:
        return format_html('<meta http-equiv="refresh" content="0; url={}">', first["redirect"])
    call["state"] = first.get("state", call["state"])
    claim = {"name": name, "args": call["args"], "state": encrypt_state(call["state"])}
    claim["topics"] = first["topics"]
    if first.get("track"):
        claim["track"] = first["track"]
    if cls.shared:
        claim["shared"] = True
    id = part_id(call)
    rights = {"subscribe": f"lv:{id}", "claims": {"live": claim}}
    info = with_key(request, call["info"])
    try:
        token = client().token(call["user"], namespace=namespace, info=info, **rights)
    except TokenTooLongError as error:
        hint = "keep ids in args and state, and load data in the render"
        raise ValueError(f"the token of {name} is too long; {hint}") from error
    html = first["html"]
    attributes = {"id": id, "data-phx-session": token}
    if locale := locale_name():
        attributes["data-waxwing-locale"] = locale
    if cls._upload_limits:
        owner = {"namespace": call["namespace"] or client()._namespace, "info": info}
        attributes["data-waxwing-uploads"] = describe(call | owner, cls._upload_limits)
    if _needs_csrf_token(request, html):
        attributes["data-waxwing-csrf"] = csrf = get_token(request)
        if not cls.shared:
            html = html.replace(_CSRF_INPUT.format(CSRF_PLACEHOLDER), _CSRF_INPUT.format(csrf))
    if "phx-submit" in html:
        html = _MARKUP.sub(_stop_early_submit, html)
    start = format_html_join("", ' {}="{}"', attributes.items())
    # Parts with this attribute follow the address.
    main = "" if cls.on_url is Live.on_url else " data-phx-main"
    return format_html("<{0}{1}{2}>{3}</{0}>", cls._root_element, start, main, mark_safe(html))


def _needs_csrf_token(request: HttpRequest, html: str) -> bool:
    """A guest's page gets a token only if it uses one, because a cache may share that page."""
    is_used = f'value="{CSRF_PLACEHOLDER}"' in html or request.META.get("CSRF_COOKIE_NEEDS_UPDATE")
    return bool(is_used or (user_of(request) and hasattr(request, "csrf_processing_done")))


def _stop_early_submit(found: re.Match[str]) -> str:
    """Before the script has loaded, a browser would put the fields of a form into the address."""
    if not re.match(r"(?i)<form\s", tag := found[0]):
        return tag
    names = re.sub(rf"=\s*({_QUOTED}|\S*)", " ", tag[:-1]).lower().split()
    is_get = "phx-submit" in names and "method" not in names
    return f'{tag[:-1]} method="dialog">' if is_get else tag


def _args(cls: type[Live], values: dict[str, Any]) -> Any:
    """Return the args as JSON with sorted keys."""
    try:
        args = plain(read_args(cls, plain(values)))
    except TypeError as error:
        raise TypeError(f"an argument of {cls._name} is wrong: {error}, or pass its id") from None
    if any("csrf" in it.lower() for it in args):
        hint = "remove the argument, and write {% csrf_token %} in the part's template"
        warn_once(f"{cls._name} has a CSRF token as an argument, so its pages reload; {hint}")
    return json.loads(json.dumps(args | current_locale(), sort_keys=True))
