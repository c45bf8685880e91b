"""Finds out why no node accepts a client, and what to do. gRPC reports only that it failed."""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache

from .._app import KEY_STEP, NODE_NAME, OTHER_AUTHORITY
from .._options import OtherAuthorityError
from ..errors import NoNodeError, WaxwingError
from .settings import Settings, Tls, split_address
from .timeout import wait_for

#: Systems wait 5 s for a dead name server. A node answers within milliseconds.
_LOOKUP_MAX = 6.0
_CONNECT_MAX = 0.3
_PROBE_MAX = 0.5
_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"

_START = "start a node with `waxwing dev`, or check the address"
_AGAIN = "try again, or add the addresses of other nodes"
_NAME_SERVERS = "check the name servers of this host, or raise timeout"
_PORT = "use the gRPC port, which is 7400 by default"
#: For a port that accepts connections and does not answer.
_SILENT = f"the node may be starting or hang, or another program may use the port; {_PORT}"
#: A node that ends closes connections without a byte, and so does its container's published port.
_ENDED = (
    "the connection ended before the answer",
    f"the node may be restarting, so try again; if the error stays, {_PORT}",
)


async def explain(failures: Mapping[str, WaxwingError], settings: Settings) -> WaxwingError:
    """Return one error for all addresses."""
    # Loading the system's authorities can take longer than a probe may. A probe reports the error.
    with suppress(OSError, ValueError):
        if settings.tls:
            _context(settings.tls.ca)
    reasons = await asyncio.gather(
        *(_explain_one(address, error, settings) for address, error in failures.items())
    )
    lines = [f"\n  {address}: {why}" for address, (why, _) in zip(failures, reasons, strict=True)]
    steps = dict.fromkeys(step for _, step in reasons if step)
    codes = {error.code for error in failures.values()}
    problem = "answers" if codes <= {"no_node"} else "accepts the client"
    text = f"no Waxwing node {problem}:{''.join(lines)}"
    return NoNodeError(
        text + "".join(f"\n{step[0].upper()}{step[1:]}." for step in steps),
        code=codes.pop() if len(codes) == 1 else "no_node",
    )


async def _explain_one(address: str, error: WaxwingError, settings: Settings) -> tuple[str, str]:
    """Return what is wrong with an address, and the next step."""
    if error.code in ("unauthenticated", "key_expired"):
        has_key = any(name == "authorization" for name, _ in settings.metadata)
        return str(error) if has_key else "the node requires a key", KEY_STEP
    if error.code != "no_node":
        return str(error), ""
    host, port = split_address(address)
    late = "the name lookup has not finished in time", _NAME_SERVERS
    try:
        lookup = asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
        ips = [str(it[4][0]) for it in await wait_for(lookup, min(settings.timeout, _LOOKUP_MAX))]
        late = "no TCP connection in time", _START
        ip = await wait_for(_open_ip(ips, port), _CONNECT_MAX)
        late = "no answer in time, although the port accepts connections", _SILENT
        probe = _probe_tls(host, ip, port, settings.tls) if settings.tls else _probe(ip, port)
        return await wait_for(probe, _PROBE_MAX) or (str(error), _AGAIN)
    except asyncio.TimeoutError:
        return late
    except ConnectionRefusedError:
        return "connection refused", _START
    except socket.gaierror as reason:
        if reason.errno == socket.EAI_AGAIN:
            return "the name server does not answer", _NAME_SERVERS
        return f"the name {host} is unknown", "check the address"
    except OSError as reason:
        return reason.strerror or str(reason), _START


async def _open_ip(ips: list[str], port: int) -> str:
    """Return the first IP address that accepts a connection."""
    try:
        _, writer = await asyncio.open_connection(ips[0], port)
    except OSError:
        if len(ips) == 1:
            raise
        return await _open_ip(ips[1:], port)
    writer.close()
    return ips[0]


async def _first_bytes(ip: str, port: int, request: bytes) -> bytes:
    reader, writer = await asyncio.open_connection(ip, port)
    try:
        writer.write(request)
        return await reader.read(16)
    except ConnectionResetError:
        return b""
    finally:
        writer.close()


def _unless_http2(answer: bytes) -> tuple[str, str] | None:
    """HTTP/2 begins with a short frame of the type SETTINGS."""
    if not answer:
        return _ENDED
    is_http2 = answer[:1] == b"\0" and answer[3:4] == b"\4"
    return None if is_http2 else ("this port does not speak gRPC", _PORT)


async def _probe(ip: str, port: int) -> tuple[str, str] | None:
    """The first bytes of the answers show which protocol the port speaks. None: HTTP/2."""
    answer = await _first_bytes(ip, port, b"GET / HTTP/1.0\r\n\r\n")
    if answer.startswith(b"HTTP/"):
        return "this is an HTTP port", _PORT
    if answer[:1] in (b"-", b"+", b"$"):
        return "this is a Redis port", _PORT
    if answer[:1] == b"\x15":  # a TLS alert
        return "the node requires TLS", 'pass ca="ca.pem", the certificate of its authority'
    return _unless_http2(await _first_bytes(ip, port, _PREFACE))


@lru_cache(maxsize=1)
def _context(ca: bytes | None) -> ssl.SSLContext:
    context = ssl.create_default_context(cadata=ca.decode() if ca else None)
    context.set_alpn_protocols(["h2"])
    return context


async def _probe_tls(host: str, ip: str, port: int, tls: Tls) -> tuple[str, str] | None:
    """Make a TLS connection, because its errors contain the reason."""
    context = _context(tls.ca)
    name = NODE_NAME if tls.is_pinned else host
    try:
        reader, writer = await asyncio.open_connection(ip, port, ssl=context, server_hostname=name)
        try:
            # The refusal of a client without a certificate comes after the handshake.
            writer.write(_PREFACE)
            answer = await reader.read(16)
        finally:
            writer.close()
    except ssl.SSLCertVerificationError as error:
        if tls.is_pinned and OtherAuthorityError.explains(error):
            return OTHER_AUTHORITY
        return f"its certificate is refused: {error.verify_message}", "check ca= and the address"
    except (ConnectionResetError, BrokenPipeError, ssl.SSLEOFError):
        return _ENDED
    except ssl.SSLError as error:
        if "CERTIFICATE" in (error.reason or ""):
            return "the node requires a client certificate", "pass cert= and cert_key="
        return "the node does not speak TLS", "leave out tls= and ca=, or check the port"
    return _unless_http2(answer)
