"""Ties a token to an account, because a name can pass to another account.

The primary key travels in the claim `info`, which nodes copy into their calls. The
application's `info` never has it. A call without a key is not checked: it is a leave, or comes from
a backend, or from a token that the application has signed without a request.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from django.apps import apps
from django.conf import settings
from django.contrib.auth import get_user_model
from django.core.exceptions import ImproperlyConfigured, ValidationError
from django.db.models import Model
from django.http import HttpRequest

from ..handlers import refuse
from .client import setting

#: The members of `info` for the primary key, and for an `info` that is no object or an empty one.
_KEY, _VALUE = "_pk", "_value"
#: Pages request a new token after this reason.
OUTDATED = refuse("token_expired", "the user's account is renamed or deleted; reload the page")


def user_of(request: HttpRequest) -> str | None:
    """Return the claim `sub` for the user who is logged in."""
    user = getattr(request, "user", None)
    return _subject(user) if user is not None and user.is_authenticated else None


def with_key(request: HttpRequest, info: Any) -> Any:
    """Return the claim `info`. It has the primary key if the user is a stored account."""
    user = getattr(request, "user", None)
    if _mode() == "fixed_name" or not isinstance(user, Model) or user._state.adding:
        return info
    labels = {it._meta.label_lower for it in user.__class__.__mro__ if hasattr(it, "_meta")}
    if settings.AUTH_USER_MODEL.lower() not in labels or user_of(request) is None:
        return info
    if info is not None and not (info and isinstance(info, Mapping)):
        info = {_VALUE: info}
    return {**(info or {}), _KEY: str(user.pk)}


def without_key(info: Any) -> Any:
    """Return the `info` that the application has passed."""
    if key_of(info) is None:
        return info
    rest = {name: it for name, it in info.items() if name != _KEY}
    return rest[_VALUE] if rest.keys() == {_VALUE} else rest or None


def find_outdated(users: Sequence[tuple[str | None, Any]]) -> set[int]:
    """Take `user` and `info` of calls. Return the places where the account is not this user."""
    keys = {at: key for at, (_, info) in enumerate(users) if (key := key_of(info)) is not None}
    if not keys or _mode() == "fixed_name":
        return set()
    accounts = get_user_model()._default_manager.filter(pk__in=set(keys.values()))
    valid = {(str(it.pk), str(_subject(it))) for it in accounts}
    return {at for at, key in keys.items() if (key, users[at][0]) not in valid}


def has_accounts() -> bool:
    """Whether calls can query the accounts."""
    return apps.is_installed("django.contrib.auth") and _mode() != "fixed_name"


def account_of(user: str | None) -> Any:
    """Return the active account for the claim `sub`, or else `AnonymousUser`."""
    from django.contrib.auth.models import AnonymousUser

    model = get_user_model()
    field = "pk" if _mode() == "pk" else str(model.USERNAME_FIELD)
    try:
        found = [] if user is None else list(model._default_manager.filter(**{field: user})[:2])
    except (ValueError, ValidationError):  # The text is no primary key.
        found = []
    return found[0] if len(found) == 1 and found[0].is_active else AnonymousUser()


def key_of(info: Any) -> str | None:
    """Return the primary key in the claim `info`."""
    key = info.get(_KEY) if isinstance(info, dict) else None
    return key if isinstance(key, str) else None


def _subject(user: Any) -> str:
    subject: str = str(user.pk) if _mode() == "pk" else user.get_username()
    return subject


def _mode() -> str:
    mode: str = setting().get("USER", "name")
    if mode not in ("name", "pk", "fixed_name"):
        raise ImproperlyConfigured(f'WAXWING["USER"] is {mode!r}; use "pk", "name" or "fixed_name"')
    return mode
