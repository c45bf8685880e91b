"""Explains why a request has failed, and what to do."""

from __future__ import annotations

import errno
import re
import socket
import ssl
from collections.abc import Iterable, Mapping, Sequence
from http.client import BadStatusLine, IncompleteRead, RemoteDisconnected

from ._app import KEY_STEP, OTHER_AUTHORITY
from ._connection import SilentError
from ._json import loads
from ._options import OtherAuthorityError
from .errors import NoNodeError, WaxwingError

_START = "start a cluster with `waxwing dev`, or check the addresses"
_PORT = "check the port: 7402 is for HTTP by default, 7400 for gRPC and 7403 for Redis clients"
_USE_TLS = 'this port uses TLS: write https://, and pass ca="ca.pem"'
_NO_TLS = "this port uses no TLS: write http://, or check the port"
_SILENT = f"the node may be starting or hang, or another program may use the port; {_PORT}"
_ENDED = f"the node may be restarting, so try again; if the error stays, {_PORT}"
_OTHER_NODE = "try again, or add the addresses of other nodes"

#: What haproxy, Envoy and Traefik answer with the status 503 if they have no node for a request.
_NO_SERVER = (b"No server is available", b"no healthy upstream", b"no available server")
#: The first bytes of a TLS alert.
_TLS_ALERT = "\x15\x03"
#: The alerts that end a handshake. Any other one can follow a request that a node has read.
_TLS_REFUSAL = re.compile("ALERT.*(CERTIFICATE|UNKNOWN_CA|HANDSHAKE|ACCESS_DENIED|DECRYPT_ERROR)")
# OpenSSL's numbers (X509_V_ERR_…).
_EXPIRED, _OTHER_HOST, _OTHER_IP = 10, 62, 64


class Unreached(Exception):
    """A node has not carried out the request, so another node can."""

    def __init__(self, reason: Exception) -> None:
        super().__init__(reason)
        self.reason = reason


def is_unprocessed(error: Exception) -> bool:
    """Whether the other side has refused TLS, or does not speak HTTP. So nothing was published."""
    if isinstance(error, ssl.SSLError):
        return bool(_TLS_REFUSAL.search(error.reason or ""))
    if not isinstance(error, BadStatusLine) or isinstance(error, RemoteDisconnected):
        return False
    return not "HTTP/".startswith(str(error).strip()[:5])


def refusal(address: object, status: int, retry_after: str | None, answer: bytes) -> WaxwingError:
    """Return the error of an answer. That of a proxy has no code, unless the proxy has no node."""
    try:
        row = loads(answer)["error"]
        error = error_of_node(row | {"hint": KEY_STEP} if status == 401 else row)
    except (ValueError, KeyError, TypeError):
        code = "no_node" if status == 503 and any(it in answer for it in _NO_SERVER) else ""
        error = WaxwingError(f"{address} answers with the status {status}", code=code)
    if retry_after and retry_after.isdecimal():
        error.retry_after = float(retry_after)
    return error


def error_of_node(row: Mapping[str, str]) -> WaxwingError:
    """Return an error that a node describes."""
    code = "outcome_unknown" if row["code"] == "unknown" else row["code"]
    return WaxwingError(row["message"], code=code, hint=row["hint"])


def unknown_outcome(address: object, error: Exception) -> WaxwingError:
    """Return the error for a connection that ended after the message was sent."""
    reason, step = _diagnose(error)
    text = f"{address}: {reason}; the message may or may not have been published"
    return WaxwingError(text, code="outcome_unknown", hint=step)


def unknown_behind_proxy(error: WaxwingError) -> WaxwingError:
    """Return the error for a proxy that may have failed after it has passed the message on."""
    text = f"{error}; the message may or may not have been published"
    hint = "see the log of the proxy"
    return WaxwingError(text, code="outcome_unknown", hint=hint, retry_after=error.retry_after)


def is_temporary(error: Exception) -> bool:
    """Whether a node or a proxy is missing or not ready, as during a restart."""
    # A container that restarts loses its name and its route. Its published port closes connections.
    kinds = (WaxwingError, ConnectionError, socket.gaierror, ssl.SSLEOFError)
    has_no_route = getattr(error, "errno", None) in (errno.EHOSTUNREACH, errno.ENETUNREACH)
    return isinstance(error, kinds) or has_no_route


def no_node(failures: Sequence[tuple[object, Exception]]) -> NoNodeError:
    """Return the error if all addresses have failed."""
    lines = [f"\n  {address}: {_diagnose(error)[0]}" for address, error in failures]
    answers = [error for _, error in failures if isinstance(error, WaxwingError)]
    problem = "no Waxwing node accepts the request" if answers else "no Waxwing node answers"
    step = _next_step(error for _, error in failures)
    code = answers[0].code if answers else "no_node"
    return NoNodeError(f"{problem}:{''.join(lines)}\n{step}", code=code)


def _next_step(errors: Iterable[Exception]) -> str:
    """Return what to do. An error that is not only about a missing node counts first."""
    steps = [_diagnose(error)[1] for error in errors]
    return next((step for step in steps if step != _START), _START)


def _diagnose(error: Exception) -> tuple[str, str]:
    """Return the reason, and what to do."""
    if isinstance(error, WaxwingError):
        return str(error), _OTHER_NODE
    if isinstance(error, OtherAuthorityError):
        return OTHER_AUTHORITY
    if isinstance(error, ssl.SSLCertVerificationError):
        return _certificate(error)
    if isinstance(error, (ConnectionResetError, BrokenPipeError, ssl.SSLEOFError)):
        return "the connection ended before the answer", _ENDED
    if isinstance(error, ssl.SSLError):
        if "ALERT" in (error.reason or ""):
            step = "if the nodes require client certificates, pass cert= and cert_key="
            return f"the node refuses the TLS connection ({error.reason})", step
        return "the port uses no TLS", _NO_TLS
    if isinstance(error, (BadStatusLine, IncompleteRead)):
        if not is_unprocessed(error):
            return "the answer is cut or malformed", _ENDED
        if str(error).startswith(_TLS_ALERT):
            return "the port uses TLS", _USE_TLS
        return "the port does not speak HTTP", _PORT
    if isinstance(error, ConnectionRefusedError):
        return "connection refused", _START
    if isinstance(error, socket.gaierror):
        return f"the host name is unknown: {error.strerror}", _START
    if isinstance(error, SilentError):
        return "no answer in time, although the port accepts connections", _SILENT
    if isinstance(error, TimeoutError):
        return "no answer in time", _START
    return str(error) or type(error).__name__, _START


def _certificate(error: ssl.SSLCertVerificationError) -> tuple[str, str]:
    if error.verify_code in (_OTHER_HOST, _OTHER_IP):
        step = "use a name that the certificate has; `waxwing certs show FILE` lists them"
        return "the certificate is for another name", step
    if error.verify_code == _EXPIRED:
        return "the certificate has expired", "renew it: waxwing certs node NAME --replace"
    step = 'pass the authority that has signed the certificate: ca="ca.pem"'
    return f"the certificate is not trusted ({error.verify_message})", step
