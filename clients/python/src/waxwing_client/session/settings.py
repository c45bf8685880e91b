"""Reads the settings of a client from its arguments and from the environment."""

from __future__ import annotations

import os
import random
import socket
import sys
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field
from pathlib import Path

from .._app import VARIABLE, find_app, opens_all_tenants
from .._files import FromFiles
from .._options import (
    File,
    check_namespace,
    check_seconds,
    find_key,
    pinned_ca,
    read_file,
    tls_context,
)
from ..errors import SettingError
from ..events import ConnectionEvent

DEFAULT_NODE = "127.0.0.1:7400"


@dataclass(frozen=True)
class Tls:
    """Certificates in PEM format. Without `ca`, the authorities that gRPC knows are trusted."""

    ca: bytes | None = None
    cert: bytes | None = None
    cert_key: bytes | None = field(default=None, repr=False)
    #: Whether `ca` is that of the app. Then all nodes have the same name.
    is_pinned: bool = False


@dataclass(frozen=True)
class Settings:
    """How the client connects."""

    addresses: tuple[str, ...]
    key: Callable[[], str] = field(default=str, repr=False)
    namespace: str = ""
    #: Names the client for operators.
    name: str = ""
    certificates: FromFiles[Tls] | None = None
    #: How many seconds the session outlives its connection. None: the node decides.
    linger: float | None = None
    #: Seconds until a call fails.
    timeout: float = 20.0
    on_unconfirmed: Callable[[int], object] | None = None
    on_connection: Callable[[ConnectionEvent], object] | None = None
    #: Neither an argument nor an own key has chosen the namespace, so tenants must not share it.
    checks_tenant: bool = False

    @property
    def metadata(self) -> tuple[tuple[str, str], ...]:
        """The headers of a call, with the current key."""
        key = self.key()
        headers = {"waxwing-namespace": self.namespace, "authorization": key and f"Bearer {key}"}
        return tuple((name, value) for name, value in headers.items() if value)

    @property
    def tls(self) -> Tls | None:
        """The current certificates."""
        return self.certificates.get() if self.certificates else None


def read_settings(
    addresses: Iterable[str],
    *,
    app: str | None = None,
    tls: bool = False,
    ca: File | None = None,
    key: str | None = None,
    key_file: File | None = None,
    namespace: str | None = None,
    name: str | None = None,
    cert: File | None = None,
    cert_key: File | None = None,
    linger: float | None = None,
    timeout: float = 20.0,
    on_unconfirmed: Callable[[int], object] | None = None,
    on_connection: Callable[[ConnectionEvent], object] | None = None,
) -> Settings:
    """Fill in what is missing from the environment. Raise SettingError for a wrong value."""
    check_seconds("timeout", timeout)
    if linger is not None:
        check_seconds("linger", linger)
    if on_unconfirmed is not None and not callable(on_unconfirmed):
        raise SettingError("on_unconfirmed", "it is not a function; pass one that takes a number")
    if on_connection is not None and not callable(on_connection):
        raise SettingError("on_connection", "it is not a function; pass one that takes an event")
    if name is not None and not isinstance(name, str):
        raise SettingError("name", f'it is {name!r}; pass a text, such as "billing@web-3"')
    # The command line uses the second names.
    nodes = os.environ.get("WAXWING_NODES") or os.environ.get("WAXWING_NODE")
    given = tuple(map(check_address, addresses or (nodes.split(",") if nodes else ())))
    ca = ca or os.environ.get("WAXWING_CA") or os.environ.get("WAXWING_TLS_CA")
    cert = cert or os.environ.get("WAXWING_CLIENT_CERT")
    cert_key = cert_key or os.environ.get("WAXWING_CLIENT_KEY")
    own_key = find_key(key, key_file)
    key = own_key.get()
    found = find_app(app, is_configured=bool(given or key or ca))
    if found and found.is_public and not (given and key):
        reason = "it has a public address, and connect() needs gRPC"
        raise SettingError(VARIABLE, f"{reason}; use Http(), or pass a gRPC address and a key")
    has_ca = bool(ca or (tls and given))
    pinned = pinned_ca(found, has_nodes=bool(given), has_key=bool(key), has_ca=has_ca)
    if found and not key and not pinned:
        found.check_plain(map(split_address, given), found.grpc)
    key = key or (found.key if found else "")

    def read_tls(*files: File | None) -> Tls:
        own_ca, chain, private = map(read_file, ("ca", "cert", "cert_key"), files)
        if any(files):
            tls_context(files[0], files[1], files[2])  # gRPC does not report a wrong file.
        return Tls(pinned.encode() or own_ca, chain, private, bool(pinned))

    is_secure = tls or pinned or ca or cert or cert_key
    return Settings(
        addresses=given or (shuffled(found.grpc) if found else (DEFAULT_NODE,)),
        key=lambda: own_key.get() or key,
        namespace=check_namespace(namespace),
        # A file name may have bytes that are not UTF-8.
        name=(name or f"{_program()}@{socket.gethostname()}").encode(errors="replace").decode(),
        certificates=FromFiles(read_tls, ca, cert, cert_key) if is_secure else None,
        linger=linger,
        timeout=timeout,
        on_unconfirmed=on_unconfirmed,
        on_connection=on_connection,
        checks_tenant=not check_namespace(namespace) and opens_all_tenants(key),
    )


def shuffled(addresses: Collection[str]) -> tuple[str, ...]:
    """Return a random order, also if all processes of the application call `random.seed`."""
    return tuple(random.SystemRandom().sample(list(addresses), len(addresses)))


def _program() -> str:
    """Return the name of the main script or module."""
    path = Path(getattr(sys.modules.get("__main__"), "__file__", None) or "<stdin>")
    name = path.parent.stem if path.stem == "__main__" else path.stem
    return "python" if name in ("", "<stdin>") else name


def split_address(address: str) -> tuple[str, int]:
    """Return the host and the port of a valid address."""
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)


def check_address(address: str) -> str:
    """Return `host:port`. Raise SettingError if the system would connect to another host.

    For the system, `24000` is the IPv4 address 0.0.93.192 and not a port.
    """
    address = address.strip()
    if "/" in address:
        raise SettingError("nodes", f"{address} is a URL; write the gRPC address: {DEFAULT_NODE}")
    host, _, port = address.rpartition(":")
    if not host and port.isdecimal():
        raise SettingError("nodes", f"{port} is a port without a host; write 127.0.0.1:{port}")
    if not host or not port.isdecimal() or (":" in host and not host.startswith("[")):
        reason = f"{address!r} is no address; write host:port, for example {DEFAULT_NODE}"
        raise SettingError("nodes", reason)
    try:
        means = socket.inet_ntoa(socket.inet_aton(host))
    except OSError:
        return address  # a name, or an IPv6 address
    if means != host:
        reason = f"{host} means the IPv4 address {means}; write all four numbers"
        raise SettingError("nodes", reason)
    return address
