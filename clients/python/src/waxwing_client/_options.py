"""Reads the arguments and variables that all clients have: keys and certificates."""

from __future__ import annotations

import os
import re
import ssl
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, SupportsFloat

from ._app import NODE_NAME, App
from ._files import FromFiles
from .errors import MissingFileError, SettingError
from .model import identifier

File = str | os.PathLike[str]

#: Nodes read 16 KiB of headers. With more, they can't report which header is wrong.
_KEY_LENGTH_MAX = 12 << 10
_NAMESPACE_LENGTH_MAX = 1 << 10


def check_no_options(example: str, *arguments: object) -> None:
    """Refuse a dict of options, as TypeScript has it, in the place of another argument."""
    if any(isinstance(it, dict) for it in arguments):
        raise TypeError(f"an argument is a dict; pass options by name, as in {example}")


def check_subscription(topics: tuple[str, ...], patterns: Iterable[str]) -> tuple[str, ...]:
    """Check the arguments of `subscribe`, and return the patterns. A text is one pattern."""
    if not all(isinstance(it, str) for it in topics):
        raise TypeError('a topic is no str; write subscribe("room:1", "room:2", since="5m")')
    return (patterns,) if isinstance(patterns, str) else tuple(patterns)


def check_publish(confirm: object, exclude_self: object = False) -> None:
    if not isinstance(confirm, str) or confirm.lower() not in ("none", "node", "cluster"):
        raise SettingError("confirm", f'it is {confirm!r}; pass "none", "node" or "cluster"')
    if not isinstance(exclude_self, bool):
        raise SettingError("exclude_self", f"it is {exclude_self!r}; pass True or False")


def check_seconds(name: str, value: object) -> None:
    if not isinstance(value, SupportsFloat) or not float(value) >= 0:
        raise SettingError(name, f"it is {value!r}; pass a number of seconds, such as 5")


def check_group(group: str | None, since: object, prefetch: int | None) -> int:
    """Check the options of `subscribe`, and return the credit of a member."""
    if group is None:
        if prefetch is not None:
            raise SettingError("prefetch", "it is only for groups; pass group, or leave it out")
        return 0
    if since is not None:
        raise SettingError("since", "a group has no history; leave out since or group")
    return _check_member(group, "prefetch", 256 if prefetch is None else prefetch)


def check_service(topic: str, handler: object, group: str, concurrency: int) -> None:
    if not callable(handler):
        raise TypeError('the handler is not a function; write serve("prices", handler)')
    if re.search(r"[*?\[]", topic):
        hint = "call serve() for each topic, or serve one topic and send the rest as the event"
        raise SettingError("topic", f"{topic!r} is a pattern, but a service has one topic", hint)
    _check_member(group, "concurrency", concurrency)


def _check_member(group: object, name: str, credit: object) -> int:
    if not isinstance(group, str) or not re.fullmatch(r"[a-zA-Z0-9._-]{1,64}", group):
        raise SettingError("group", f"it is {group!r}; use 1 to 64 characters of a-z A-Z 0-9 . _ -")
    if type(credit) is not int or not 1 <= credit <= 1_000_000:
        raise SettingError(name, f"it is {credit!r}; pass an int from 1 to 1,000,000")
    return credit


def find_key(key: str | None, key_file: File | None) -> FromFiles[str]:
    """Return the key or token. An argument overrides the environment."""
    if key is None and key_file is None:
        key = os.environ.get("WAXWING_KEY")
        key_file = os.environ.get("WAXWING_KEY_FILE")
    return FromFiles(lambda file: _read_key(key, file), None if key else key_file)


def _read_key(key: str | None, key_file: File | None) -> str:
    found = key or (read_file("key_file", key_file) or b"").decode(errors="replace")
    found = found.strip()
    return _header("key" if key else "key_file", found, "key", _KEY_LENGTH_MAX)


def check_namespace(namespace: str | None) -> str:
    """Return the namespace, if a header can hold it. Nodes check the rest."""
    return _header("namespace", (namespace or "").strip(), "namespace", _NAMESPACE_LENGTH_MAX)


def check_tenant(namespace: str) -> str:
    """Return the namespace of one call. An empty one must not stand for the default namespace."""
    if not (name := identifier("namespace", namespace)):
        raise SettingError("namespace", "it is empty; pass the name of a tenant, or None")
    return _header("namespace", name, "namespace", _NAMESPACE_LENGTH_MAX)


def pinned_ca(app: App | None, *, has_nodes: bool, has_key: bool, has_ca: bool) -> str:
    """Return the app's authorities, if they count. Its key needs them at any other address."""
    return app.ca if app and (not has_ca or (has_nodes and not has_key)) else ""


def _header(argument: str, value: str, kind: str, length_max: int) -> str:
    if not value.isascii() or not value.isprintable() or " " in value:
        raise SettingError(argument, f"it has a space, a line break or a letter that no {kind} has")
    if len(value) > length_max:
        raise SettingError(argument, f"it has {len(value)} bytes, which is more than nodes accept")
    return value


def read_file(name: str, file: File | None) -> bytes | None:
    """Return the content of the file that an argument names."""
    if not file:
        return None
    try:
        return Path(file).read_bytes()
    except FileNotFoundError:
        raise MissingFileError(name, f"the file {os.fspath(file)} does not exist") from None
    except OSError as error:
        raise SettingError(name, f"can't read {os.fspath(file)}: {error.strerror}") from error


class OtherAuthorityError(ssl.SSLError):
    """The certificate of a node is not from an authority of the app."""

    @classmethod
    def explains(cls, error: ssl.SSLCertVerificationError) -> bool:
        """Whether the fault is another one than OpenSSL's "not yet valid" and "expired"."""
        return error.verify_code not in (9, 10)


class _PinnedContext(ssl.SSLContext):
    """Checks the name that all nodes have, whatever their address is."""

    def wrap_socket(self, *arguments: Any, **options: Any) -> ssl.SSLSocket:
        options["server_hostname"] = NODE_NAME
        try:
            return super().wrap_socket(*arguments, **options)
        except ssl.SSLCertVerificationError as error:
            if OtherAuthorityError.explains(error):
                raise OtherAuthorityError from error
            raise


def tls_context(
    ca: File | None,
    cert: File | None,
    cert_key: File | None,
    pinned: str = "",
    more_ca: File | None = None,
) -> ssl.SSLContext:
    """Return the context for TLS. It trusts only `pinned`, or else `ca`, or else the system.

    It also trusts `more_ca`, if that file is usable.
    """
    for name, file in (("ca", ca), ("cert", cert), ("cert_key", cert_key)):
        read_file(name, file)
    try:
        if pinned:
            context: ssl.SSLContext = _PinnedContext(ssl.PROTOCOL_TLS_CLIENT)
            context.load_verify_locations(cadata=pinned)
        else:
            context = ssl.create_default_context(cafile=ca)
    except ssl.SSLError:
        reason = f"{os.fspath(ca or '')} contains no certificate in PEM format"
        raise SettingError("ca", reason) from None
    if more_ca:
        with suppress(OSError):
            context.load_verify_locations(more_ca)
    if cert:
        try:
            context.load_cert_chain(cert, cert_key)
        except ssl.SSLError as error:
            reason = f"they are no certificate with its key ({error.reason or error})"
            raise SettingError("cert, cert_key", reason) from None
    return context
