"""Redis clients that subscribe to many topics and publish to them."""

from __future__ import annotations

import socket
from collections.abc import Sequence

from nodes import Failed, Node

PATIENCE_S = 60
NAMES_AT_ONCE = 1_000


def encode(*words: str | bytes) -> bytes:
    encoded = [word if isinstance(word, bytes) else word.encode() for word in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(it), it) for it in encoded)


def connect(node: Node, key: str = "", namespace: str = "default") -> socket.socket:
    """A new client. `key` is for nodes that require keys."""
    host, port = node.redis.split(":")
    client = socket.create_connection((host, int(port)), timeout=PATIENCE_S)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if key:
        client.sendall(encode("AUTH", namespace, key))
        if receive(client) != b"+OK\r\n":
            raise Failed(f"node {node.name} refuses the key of a Redis client")
    return client


def receive(client: socket.socket) -> bytes:
    received = client.recv(1 << 20)
    if not received:
        raise Failed("a node has closed the connection of a Redis client")
    return received


def subscribe(client: socket.socket, names: Sequence[bytes]) -> None:
    """Subscribes to all names, and waits for the replies. The client must be new."""
    for start in range(0, len(names), NAMES_AT_ONCE):
        some = names[start : start + NAMES_AT_ONCE]
        client.sendall(encode("SUBSCRIBE", *some))
        # The last reply ends with the number of this client's subscriptions.
        last, seen = b"\r\n:%d\r\n" % (start + len(some)), b""
        while not seen.endswith(last):
            seen = (seen + receive(client))[-64:]


def read_replies(client: socket.socket, count: int) -> None:
    """Reads replies of one line each, and ignores whether they are errors."""
    while count > 0:
        count -= receive(client).count(b"\n")
