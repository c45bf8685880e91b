"""Signed tokens, which give the users of an application rights of their own."""

from __future__ import annotations

import base64
import hmac
import re
import time
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ._app import COPY, VARIABLE, find_app
from ._json import dumps
from ._options import check_no_options, check_tenant
from ._tenant import tenant_of
from .errors import WaxwingError
from .model import Identifier, identifier

Patterns = str | Iterable[str]

_SECRET_LENGTH_MIN = 32
_TOKEN_LENGTH_MAX = 8192
_PATTERNS_MAX = 256


class TokenTooLongError(WaxwingError):
    """A token has more bytes than nodes accept."""


def token(
    secret: str | None = None,
    *,
    issuer: str | None = None,
    user: Identifier | None = None,
    subscribe: Patterns | None = None,
    publish: Patterns | None = None,
    presence: Patterns | None = None,
    lease: Patterns | None = None,
    expires: float = 3600,
    info: Mapping[str, Any] | None = None,
    namespace: str | None = None,
    audience: str = "waxwing",
    kid: str | None = None,
    claims: Mapping[str, Any] | None = None,
) -> str:
    """Return a token for a web page, an app or another client.

    - Rights are patterns, such as `subscribe=["room:*", "news"]`. Pass a topic with text from a
      user through `literal`.
    - `expires` is in seconds. `info` is what others see of the user in lists of people.
    - `namespace` names a tenant. `claims` are further claims, such as `deny_subscribe`.
    - `secret` and `issuer` replace `WAXWING_APP` for an issuer of your own. `secret` is the content
      of its secret file, or a private Ed25519 key in PEM format.
    """
    example = 'token(user="ann", subscribe="room:1")'
    check_no_options(example, secret)
    if secret is None and issuer is None and (app := find_app()):
        secret, issuer = app.token_secret, app.name
        namespace = tenant_of(namespace)
    if secret is None or issuer is None:
        hint = f"set {VARIABLE}: {COPY}; or pass secret= and issuer="
        if secret is not None:
            hint += f"; the first argument is the secret, so name a user as in {example}"
        raise WaxwingError("a token needs a secret and the name of its issuer", hint=hint)
    namespace = None if namespace is None else check_tenant(namespace)
    now = int(time.time())
    times = {"iat": now, "exp": now + int(expires)}
    payload: dict[str, Any] = {"iss": issuer, "aud": audience, **times}
    rights = {"subscribe": subscribe, "publish": publish, "presence": presence, "lease": lease}
    subject = None if user is None else identifier("user", user)
    optional = {"sub": subject, "namespace": namespace, "info": info}
    payload |= {name: value for name, value in optional.items() if value is not None}
    payload |= {name: _list(it) for name, it in rights.items() if it is not None}
    if (count := sum(len(payload.get(name, ())) for name in rights)) > _PATTERNS_MAX:
        hint = f"nodes accept at most {_PATTERNS_MAX} in all rights together; use broader ones"
        raise WaxwingError(f"the token has {count} patterns", hint=hint)
    payload |= claims or {}
    algorithm, sign = _signer(secret)
    header = {"alg": algorithm, "typ": "JWT"} | ({"kid": identifier("kid", kid)} if kid else {})
    text = f"{_encode(header)}.{_encode(payload)}"
    signed = f"{text}.{_base64(sign(text.encode()))}"
    if len(signed) > _TOKEN_LENGTH_MAX:
        hint = f"nodes accept at most {_TOKEN_LENGTH_MAX}; use patterns, or less info"
        raise TokenTooLongError(f"the token has {len(signed)} bytes", hint=hint)
    return signed


def literal(topic: str) -> str:
    """Return the pattern that matches only this topic: `subscribe=literal(f"room:{name}")`.

    Without it, a user who names a room `*` gets a token for all rooms.
    """
    return re.sub(r"[*?\[\]\\]", r"\\\g<0>", topic)


def _list(patterns: Patterns) -> list[str]:
    return [patterns] if isinstance(patterns, str) else list(patterns)


def _signer(secret: str) -> tuple[str, Callable[[bytes], bytes]]:
    secret = secret.strip()
    if "-----BEGIN" in secret:
        return "EdDSA", _ed25519(secret)
    key = secret.encode()
    if len(key) < _SECRET_LENGTH_MIN:
        hint = "create one with: head -c 32 /dev/urandom | base64"
        raise WaxwingError(f"the secret has less than {_SECRET_LENGTH_MIN} characters", hint=hint)
    return "HS256", lambda text: hmac.digest(key, text, "sha256")


def _ed25519(pem: str) -> Callable[[bytes], bytes]:
    try:
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
        from cryptography.hazmat.primitives.serialization import load_pem_private_key
    except ImportError:
        hint = "pip install cryptography"
        raise WaxwingError("an Ed25519 key needs the package cryptography", hint=hint) from None
    try:
        key = load_pem_private_key(pem.encode(), password=None)
    except (ValueError, TypeError) as error:
        raise WaxwingError(f"the private key can't be read: {error}") from None
    if not isinstance(key, Ed25519PrivateKey):
        hint = "create one with: openssl genpkey -algorithm ed25519"
        raise WaxwingError("the private key is no Ed25519 key", hint=hint)
    return key.sign


def _encode(value: Mapping[str, Any]) -> str:
    return _base64(dumps(value, ensure_ascii=True).encode())


def _base64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()
