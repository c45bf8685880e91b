"""The client that the variable `WAXWING_APP` and the setting `WAXWING` describe."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from threading import Lock
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

from ..http import Http

#: Names in the setting, with the arguments of `Http` that they become.
_ARGUMENTS = {
    "KEY": "key",
    "KEY_FILE": "key_file",
    "CA": "ca",
    "CERT": "cert",
    "CERT_KEY": "cert_key",
    "NAMESPACE": "namespace",
    "TIMEOUT": "timeout",
    "SECRET": "secret",
    "ISSUER": "issuer",
    "KID": "kid",
}
_OTHERS = {"NODES", "HANDLER_SECRET", "USER"}


class _Current:
    """The client in use, and the setting that describes it."""

    def __init__(self) -> None:
        self.lock = Lock()
        self.setting: dict[str, Any] | None = None
        self.client: Http | None = None
        self.replacement: Http | None = None


_current = _Current()


def setting() -> dict[str, Any]:
    """Return the setting `WAXWING`, which is optional."""
    value: dict[str, Any] = getattr(settings, "WAXWING", {})
    if unknown := sorted(value.keys() - _ARGUMENTS.keys() - _OTHERS):
        known = ", ".join(sorted(_ARGUMENTS.keys() | _OTHERS))
        text = f"the setting WAXWING has unknown names: {', '.join(unknown)}; use {known}"
        raise ImproperlyConfigured(text)
    return value


def client_arguments() -> tuple[list[str], dict[str, Any]]:
    nodes = (value := setting()).get("NODES", [])
    arguments = {_ARGUMENTS[name]: it for name, it in value.items() if name in _ARGUMENTS}
    return [nodes] if isinstance(nodes, str) else list(nodes), arguments


def client() -> Http:
    """Return the `Http` client, which all threads share.

    The optional setting `WAXWING` holds its arguments in capitals: `NODES`, `KEY`, `KEY_FILE`,
    `CA`, `CERT`, `CERT_KEY`, `NAMESPACE`, `TIMEOUT`, `SECRET`, `ISSUER` and `KID`. `HANDLER_SECRET`
    is for `handler` and live parts, and `USER` for `page_token` and live parts. A key of your own
    needs the right `serve` to read topics with a handler.
    """
    if _current.replacement is not None:
        return _current.replacement
    with _current.lock:
        value = setting()
        if _current.client is None or _current.setting != value:
            nodes, arguments = client_arguments()
            _current.client = Http(*nodes, **arguments)
            _current.setting = dict(value)
        return _current.client


@contextmanager
def use(replacement: Http) -> Iterator[Http]:
    """Replace the client in a test, for example by `waxwing_client.testing.Fake()`."""
    before, _current.replacement = _current.replacement, replacement
    try:
        yield replacement
    finally:
        _current.replacement = before
