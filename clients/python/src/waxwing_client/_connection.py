"""One HTTP connection to a node, with a time limit for each step."""

from __future__ import annotations

import queue
import re
import select
import socket
import ssl
import threading
import time
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPMessage, HTTPResponse
from typing import Any
from urllib.parse import urlsplit

from ._files import FromFiles
from .errors import SettingError

#: The head of a node's usual answer.
_USUAL_HEAD = re.compile(rb"HTTP/1\.1 200 OK\r\n((?:[a-z-]+: [ -~]*\r\n)+)\r\n")


class SilentError(TimeoutError):
    """The port accepts connections, but does not answer."""


@dataclass(frozen=True)
class Address:
    """Where a node, or a load balancer in front of nodes, serves the HTTP API."""

    secure: bool
    host: str
    port: int
    path: str = ""

    @classmethod
    def parse(cls, text: str, secure: bool = False) -> Address:
        """Read an address such as `http://127.0.0.1:7402` or `a.example.com:7402`."""
        try:
            url = urlsplit(text if "://" in text else f"{'https' if secure else 'http'}://{text}")
            port = url.port
        except ValueError:
            url, port = urlsplit(""), 0
        if url.scheme not in ("http", "https") or not url.hostname or port == 0:
            reason = f"{text!r} is no address of a node; write http://127.0.0.1:7402"
            raise SettingError("nodes", reason)
        is_secure = url.scheme == "https"
        default = 443 if is_secure else 80
        return cls(is_secure, url.hostname, port or default, url.path.rstrip("/"))

    def __str__(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"http{'s' if self.secure else ''}://{host}:{self.port}{self.path}"


class _Response(HTTPResponse):
    """Reads a usual head without the module `email`, which would take a third of a publish."""

    def begin(self) -> None:
        head = _USUAL_HEAD.match(self.fp.peek())
        lines = head[1].decode().splitlines() if head else []
        fields = dict(line.split(": ", 1) for line in lines)
        length = fields.get("content-length", "")
        if not head or not length.isdigit() or fields.keys() & {"connection", "transfer-encoding"}:
            return super().begin()
        self.fp.read(head.end())
        self.version, self.reason = 11, "OK"
        self.status = self.code = 200
        self.length, self.chunked, self.will_close = int(length), False, False
        self.headers = self.msg = HTTPMessage()
        for name, value in fields.items():
            self.headers.set_raw(name, value)


class Connection(HTTPConnection):
    """An HTTP connection that connects within its timeout, also if a name has many addresses."""

    response_class = _Response

    def __init__(self, address: Address, tls: FromFiles[ssl.SSLContext] | None) -> None:
        super().__init__(address.host, address.port)
        self._tls = tls if address.secure else None
        self._used = time.monotonic()

    def connect(self) -> None:
        """Open the socket. `request` calls this for a new connection."""
        end = time.monotonic() + (self.timeout or 0)
        found = _resolve(self.host, self.port, end - time.monotonic())
        for index, (family, kind, protocol, _, address) in enumerate(found):
            sock = socket.socket(family, kind, protocol)
            try:
                sock.settimeout(max(0.1, (end - time.monotonic()) / (len(found) - index)))
                sock.connect(address)
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if self._tls:
                    sock = _start_tls(sock, self._tls.get(), self.host)
            except BaseException as error:
                sock.close()
                if isinstance(error, OSError) and index + 1 < len(found):
                    continue
                raise
            self.sock = sock
            return

    def set_timeout(self, seconds: float) -> None:
        """Limit the time of the next request."""
        self.timeout = seconds
        if self.sock:
            self.sock.settimeout(seconds)

    def touch(self) -> None:
        """Note that a request has ended."""
        self._used = time.monotonic()

    def is_usable(self, idle_max: float) -> bool:
        """Whether the node has kept the connection open, so that a request can use it again."""
        if not self.sock or time.monotonic() - self._used > idle_max:
            return False
        return not _is_readable(self.sock)  # without a request: the node has closed it


def _is_readable(sock: socket.socket) -> bool:
    if not hasattr(select, "poll"):  # Windows. Elsewhere, `select` refuses high descriptors.
        return bool(select.select([sock], [], [], 0)[0])
    poll = select.poll()
    poll.register(sock, select.POLLIN)
    return bool(poll.poll(0))


def _start_tls(sock: socket.socket, tls: ssl.SSLContext, host: str) -> ssl.SSLSocket:
    try:
        return tls.wrap_socket(sock, server_hostname=host)
    except TimeoutError as error:
        raise SilentError from error


def _resolve(host: str, port: int, seconds: float) -> list[Any]:
    """Return the addresses of a host. The system's own time limit can be much longer."""
    answer: queue.SimpleQueue[list[Any] | OSError] = queue.SimpleQueue()

    def look_up() -> None:
        try:
            answer.put(socket.getaddrinfo(host, port, type=socket.SOCK_STREAM))
        except OSError as error:
            answer.put(error)

    threading.Thread(target=look_up, name="waxwing-resolve", daemon=True).start()
    try:
        found = answer.get(timeout=max(0.1, seconds))
    except queue.Empty:
        text = "the name server does not answer"
        raise socket.gaierror(socket.EAI_AGAIN, text) from None
    if isinstance(found, OSError):
        raise found
    return found
