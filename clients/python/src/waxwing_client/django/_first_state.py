"""Encrypts the first state of a part for its token.

A key encrypts one state, because each has a random salt. So the nonce can be fixed.
"""

from __future__ import annotations

import hmac
import secrets
from base64 import urlsafe_b64decode, urlsafe_b64encode
from typing import TYPE_CHECKING, Any

from django.core.exceptions import ImproperlyConfigured

from .._app import COPY, VARIABLE, find_app
from .._json import dumps, loads, utf8
from ..handlers import _key_of
from .client import _current, setting

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

_FORMAT = "2."
_SALT_BYTES = 16
_NONCE = bytes(12)
#: For tests without nodes, which have no secret.
_TEST_KEY = secrets.token_bytes(32)


def encrypt_state(state: dict[str, Any], salt: bytes | None = None) -> str | dict[str, Any]:
    """Return the member `state` of the claim `live`."""
    if not state:
        return {}
    salt = salt or secrets.token_bytes(_SALT_BYTES)
    encrypted = _cipher(salt).encrypt(_NONCE, utf8(dumps(state)), None)
    return _FORMAT + urlsafe_b64encode(salt + encrypted).rstrip(b"=").decode()


def decrypt_state(member: str | dict[str, Any]) -> Any:
    """Return the state that a node would read, for tests."""
    if isinstance(member, dict):
        return member
    data = urlsafe_b64decode(member.removeprefix(_FORMAT) + "==")
    return loads(_cipher(data[:_SALT_BYTES]).decrypt(_NONCE, data[_SALT_BYTES:], None))


def _cipher(salt: bytes) -> AESGCM:
    try:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM
    except ImportError:
        text = "live parts need the package cryptography for their state"
        raise ImproperlyConfigured(f"{text}; run: pip install cryptography") from None
    return AESGCM(hmac.digest(hmac.digest(_handler_key(), b"live state", "sha256"), salt, "sha256"))


def _handler_key() -> bytes:
    if secret := setting().get("HANDLER_SECRET") or ((app := find_app()) and app.handler_secret):
        return _key_of(secret)
    if _current.replacement is not None:
        from ..testing.fake import Fake

        if isinstance(_current.replacement, Fake):
            return _TEST_KEY
    hint = f'set {VARIABLE}: {COPY}; or set WAXWING["HANDLER_SECRET"]'
    raise ImproperlyConfigured(f"live parts need the secret of the handler for their state; {hint}")
