"""The context of a part's template.

No render has a CSRF token, and a shared render has neither a user nor permissions.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Any

from django.contrib.auth.context_processors import PermWrapper
from django.utils.functional import SimpleLazyObject

from ._accounts import account_of, has_accounts
from .form import sent_form
from .publish import log

if TYPE_CHECKING:
    from .base import LiveBase

#: The script replaces it by the page's token when it posts a form.
CSRF_PLACEHOLDER = "waxwing-csrf"
_NEEDS_ACCOUNT = 'it needs shared = False, django.contrib.auth, and WAXWING["USER"] "pk" or "name"'
_HINTS: dict[object, str] = {
    "request": "use user, or pass the value to the tag",
    "messages": "call flash in an event",
    "user": _NEEDS_ACCOUNT,
    "perms": _NEEDS_ACCOUNT,
}


def user_context(user: str | None) -> dict[str, Any]:
    """Return `user` and `perms` for templates. They query the database at their first use."""
    if not has_accounts():
        return {}
    account: Any = SimpleLazyObject(lambda: account_of(user))
    return {"user": account, "perms": PermWrapper(account)}


class PartContext(dict[str, Any]):
    """Warns when a template looks for a name that only views have. The name stays undefined."""

    def __init__(self, part: LiveBase) -> None:
        super().__init__(part._user_context(), csrf_token=CSRF_PLACEHOLDER, sent_form=sent_form)
        self.update(part._context(), page=part)
        self._name = part._name

    def __contains__(self, name: object) -> bool:
        is_found = super().__contains__(name)
        if not is_found and name in _HINTS:
            warn_once(f"{name} is empty in the template of {self._name}; {_HINTS[name]}")
        return is_found


@cache
def warn_once(text: str) -> None:
    """Log a mistake in a part once for each process."""
    log.warning("%s", text)
