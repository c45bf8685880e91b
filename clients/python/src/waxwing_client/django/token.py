"""Tokens for the pages that a view renders."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from inspect import signature
from typing import Any
from warnings import warn

from django.http import HttpRequest

from .._options import check_no_options
from ..tokens import Patterns, literal, token
from ._accounts import user_of, with_key
from .client import client

_OPTIONS = {"patterns", *signature(token).parameters}


def page_token(
    request: HttpRequest, *topics: str | Iterable[str], patterns: Patterns = (), **options: Any
) -> str:
    """Return a token with which the page can join these topics, and show who is online there.

    A topic may contain text from a user, because a `*` in it is no wildcard. `patterns` allows
    more topics, for example `patterns="room:*"`.

    The token names the user who is logged in: by the name, or with `WAXWING = {"USER": "pk"}` by
    the primary key. `handler` refuses its joins and events when the account has lost this name.
    `options` are those of `waxwing_client.token`, for example `namespace="tenant-7"`.
    """
    # Another dict has topics as its keys.
    dicts = [it for it in topics if isinstance(it, dict) and it.keys() & _OPTIONS]
    check_no_options('page_token(request, "room:1", namespace="acme")', *dicts)
    # Pages read `info`, so only an object can take the key. An own `sub` names no account.
    info = options.get("info")
    keyed = info if "sub" in (options.get("claims") or ()) else with_key(request, info)
    if isinstance(info, Mapping | None):
        options["info"] = keyed
    elif keyed is not info:
        text = 'info is no dict, so handler cannot check the account; write info={"name": ...}'
        warn(text, stacklevel=2)
    rights = [literal(it) for topic in topics for it in _each(topic)] + _each(patterns)
    return client().token(user_of(request), **{"subscribe": rights, "presence": rights, **options})


def _each(texts: str | Iterable[str]) -> list[str]:
    return [texts] if isinstance(texts, str) else list(texts)
