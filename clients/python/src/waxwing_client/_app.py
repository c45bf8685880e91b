"""The variable `WAXWING_APP`, which is all that a backend needs to know about its cluster.

No error and no `repr` contains a part of its value.
"""

from __future__ import annotations

import codecs
import hmac
import ipaddress
import os
import re
import ssl
from base64 import b64encode, urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path

from .errors import SettingError

VARIABLE = "WAXWING_APP"
#: Every certificate of the derived authority has this name.
NODE_NAME = "node.waxwing.internal"
COPY = "copy the complete value that `waxwing app env` or `waxwing dev` prints"
KEY_STEP = (
    f"pass a valid key: key=, key_file=, WAXWING_KEY or WAXWING_KEY_FILE; or set {VARIABLE} to the"
    " value that `waxwing app env` or `waxwing dev` prints"
)
OTHER_AUTHORITY = (
    f"the node has another authority than {VARIABLE}",
    "check the address, or get the present value with `waxwing app env`",
)

_BASE64 = r"[A-Za-z0-9_-]"
_HOST = r"(?:[A-Za-z0-9_.-]+|\[[0-9A-Fa-f:.]+\])"
_PORT = r"(?:[1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])"
_NODES = f"{_HOST}:{_PORT}(?:\\+{_HOST}:{_PORT})*", "addresses of the form host:port"
_URL = f"https?://{_HOST}(?::{_PORT})?(?:/[A-Za-z0-9_.~%/-]*)?"
#: The parts in their order, each with its form and a description.
_PARTS = {
    "app": ("[a-z0-9-]{1,28}", "a name with 1 to 28 of a-z, 0-9 and -"),
    "grpc": _NODES,
    "http": _NODES,
    "pages": (f"{_URL}(?:\\+{_URL})*", "addresses that begin with http:// or https://"),
    "ca": (f"{_BASE64}+(?:\\+{_BASE64}+)*", "certificates in base64url, or none"),
    "secret": (f"{_BASE64}{{43}}", "43 characters of base64url"),
}
_PUBLIC_PARTS = _PARTS | {"grpc": ("none", "none"), "ca": ("public", "public, with grpc=none")}
_DOTENV_LINE = re.compile(
    rf"""^[ \t]*(?:export[ \t]+)?{VARIABLE}[ \t]*=[ \t]*("[^"]*"|'[^']*'|[^#\n]*)""", re.MULTILINE
)


@dataclass(frozen=True)
class App:
    """The parts of the variable, and the secrets that follow from it."""

    name: str
    grpc: tuple[str, ...]
    http: tuple[str, ...]
    pages: tuple[str, ...]
    #: The authorities in PEM format. Empty: the address is public, or the nodes use no TLS.
    ca: str = field(repr=False)
    key: str = field(repr=False)
    token_secret: str = field(repr=False)
    handler_secret: str = field(repr=False)

    @property
    def is_public(self) -> bool:
        """Whether `http` has a certificate that the system trusts, and there is no gRPC."""
        return not self.grpc

    def check_public(self, urls: Iterable[str]) -> None:
        """Refuse to send the key to another address, because any host has a public certificate."""
        own = [f"https://{address.lower()}" for address in self.http]
        for url in urls:
            if url not in own:
                reason = f"{VARIABLE} has ca=public, so its key is not sent to {url}"
                raise SettingError("nodes", f"{reason}; leave out the address, or pass a key")

    def check_plain(self, addresses: Iterable[tuple[str, int]], own: Iterable[str]) -> None:
        """Refuse to send the key to a host and port whose authority is not checked."""
        for host, port in addresses:
            address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
            if self.ca:
                reason = f"the key of {VARIABLE} needs TLS; write https://{address}"
                raise SettingError("nodes", reason)
            if address not in own and not _is_loopback(host):
                reason = f"{VARIABLE} has ca=none, so its key is not sent to {address}"
                raise SettingError("nodes", f"{reason}; leave out the address, or pass a key")


def find_app(value: str | None = None, *, is_configured: bool = False) -> App | None:
    """Return the app of the argument or the variable, or of `.env` if nothing `is_configured`."""
    if value is None:
        value = os.environ.get(VARIABLE, "").strip() or ("" if is_configured else _read_dotenv())
    found = _parse(value) if value else None
    del value  # Reports of errors show local variables.
    if isinstance(found, str):
        raise SettingError(VARIABLE, f"{found}; {COPY}")
    return found


def opens_all_tenants(key: str) -> bool:
    """Whether the key is that of this application. Any other one has its own namespace."""
    if not key.startswith("wx_app-"):
        return not key
    with suppress(SettingError):
        if own := find_app():
            return key.startswith(f"wx_app-{own.name}_")
    return True


def _read_dotenv() -> str:
    try:
        data = Path(".env").read_bytes()
    except OSError:
        return ""  # `.env` is also a common name for a virtual environment.
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    text = data.decode("utf-16" if is_wide else "utf-8-sig", "replace").replace("\r", "\n")
    value: str = ["", *_DOTENV_LINE.findall(text)][-1]
    return value if value.strip(" \t\"'") else ""


@lru_cache(maxsize=4)
def _parse(value: str) -> App | str:
    """Return the app, or what is wrong with the value."""
    value = re.sub(r"[\s\ufeff]", "", value).strip("\"'").removeprefix(f"{VARIABLE}=")
    parts: dict[str, str] = {}
    for part in value.strip("\"'").split(","):
        name, _, text = part.partition("=")
        if name in _PARTS and name in parts:
            return f"the part {name} occurs twice"
        parts[name] = text
    is_public = parts.get("grpc") == "none"
    ca = "" if is_public else _authorities(parts.get("ca", "none"))
    for name, (form, description) in (_PUBLIC_PARTS if is_public else _PARTS).items():
        if name not in parts:
            return f"the part {name} is missing"
        is_valid = re.fullmatch(form, parts[name])
        if not is_valid or (name == "ca" and ca is None):
            return f"the part {name} is cut or wrong: it must be {description}"
    secret = _decode(parts["secret"])
    key, token, handler = (
        hmac.digest(secret, label + b"\x01", "sha256") for label in (b"key", b"token", b"handler")
    )
    return App(
        name=parts["app"],
        grpc=() if is_public else tuple(parts["grpc"].split("+")),
        http=tuple(parts["http"].split("+")),
        pages=tuple(url.rstrip("/") for url in parts["pages"].split("+")),
        ca=ca or "",
        key=f"wx_app-{parts['app']}_{_encode(key)}",
        token_secret=_encode(token),
        handler_secret=f"whsec_{b64encode(handler).decode()}",
    )


def _authorities(part: str) -> str | None:
    """Return the certificates in PEM format, or None if they can't be read."""
    if part == "none":
        return ""
    try:
        pem = "".join(ssl.DER_cert_to_PEM_cert(_decode(it)) for it in part.split("+"))
        ssl.create_default_context(cadata=pem)
    except (ValueError, ssl.SSLError):
        return None
    return pem


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _decode(text: str) -> bytes:
    return urlsafe_b64decode(text + "=" * (-len(text) % 4))


def _encode(data: bytes) -> str:
    return urlsafe_b64encode(data).rstrip(b"=").decode()
