"""The first HTML of a live part, with its token."""

from __future__ import annotations

import hashlib
import json
from datetime import datetime, timedelta
from typing import Any

from django.conf import settings
from django.core.exceptions import BadRequest, ImproperlyConfigured
from django.http import HttpRequest
from django.utils import timezone, translation
from django.utils.html import format_html
from django.utils.safestring import SafeString, mark_safe

from .._convert import plain
from .._options import check_tenant
from ..tokens import TokenTooLongError
from ._accounts import user_of, with_key
from ._calls import LANGUAGE, ZONE, create, dump_state, read_args, run, state_of
from .client import client
from .part import Live, Refused, find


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
    name = part if isinstance(part, str) else part._name
    if (cls := find(name)) is None:
        hint = "define the class in live.py of an app in INSTALLED_APPS"
        raise ImproperlyConfigured(f"no live part has the name {name!r}; {hint}")
    state = {it: values.pop(it, getattr(cls, it)) for it in state_of(cls)}
    call = {
        "type": "live_url",
        "name": name,
        "namespace": None if namespace is None else check_tenant(namespace),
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
    claim = {it: call[it] for it in ("name", "args", "state")} | {"topics": first["topics"]}
    if cls.track is not None:
        claim["track"] = create(cls, call)._format(cls.track)
    if cls.shared:
        claim["shared"] = True
    id = f"{name}-{hashlib.sha256(json.dumps(call['args']).encode()).hexdigest()[:16]}"
    rights = {"subscribe": f"lv:{id}", "claims": {"live": claim}}
    info = with_key(request, call["info"])
    try:
        token = client().token(call["user"], namespace=namespace, info=info, **rights)
    except TokenTooLongError as error:
        hint = "keep ids in args and state, and load data in the render"
        raise ValueError(f"the token of {name} is too long; {hint}") from error
    # Only the main part follows the address.
    main = "" if cls.on_url is Live.on_url else " data-phx-main"
    html = mark_safe(first["html"])
    return format_html('<div id="{}" data-phx-session="{}"{}>{}</div>', id, token, main, html)


def _args(cls: type[Live], values: dict[str, Any]) -> Any:
    """Return the args as JSON with sorted keys."""
    try:
        args = plain(read_args(cls, plain(values)))
    except TypeError as error:
        raise TypeError(f"an argument of {cls._name} is wrong: {error}, or pass its id") from None
    if (language := translation.get_language()) not in (None, settings.LANGUAGE_CODE):
        args[LANGUAGE] = language
    if (zone := timezone.get_current_timezone()) != timezone.get_default_timezone():
        offset = datetime.now(zone).utcoffset() or timedelta()
        args[ZONE] = getattr(zone, "key", None) or offset // timedelta(minutes=1)
    return json.loads(json.dumps(args, sort_keys=True))
