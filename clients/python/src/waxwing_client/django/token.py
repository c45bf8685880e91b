"""Tokens for the pages that a view renders."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from django.http import HttpRequest

from ..tokens import Patterns, literal
from .client import client


def page_token(
    request: HttpRequest, *topics: str | Iterable[str], patterns: Patterns = (), **options: Any
) -> str:
    """Return a token with which the page can join these topics, and show who is online there.

    A topic may contain text from a user, because a `*` in it is no wildcard. `patterns` allows
    more topics, for example `patterns="room:*"`.

    The token names the user who is logged in. `options` are those of `waxwing_client.token`, for
    example `namespace="tenant-7"`.
    """
    rights = [literal(it) for topic in topics for it in _each(topic)] + _each(patterns)
    return client().token(user_of(request), **{"subscribe": rights, "presence": rights, **options})


def user_of(request: HttpRequest) -> str | None:
    """Return the name of the user who is logged in."""
    user = getattr(request, "user", None)
    return user.get_username() if user is not None and user.is_authenticated else None


def _each(texts: str | Iterable[str]) -> list[str]:
    return [texts] if isinstance(texts, str) else list(texts)
