"""Redis clients that subscribe to many topics and publish to them."""

from __future__ import annotations

import selectors
import socket
from collections.abc import Sequence

from nodes import Failed, Node

PATIENCE_S = 60
NAMES_AT_ONCE = 1_000
# The end of each message. No topic contains it, so that it counts the messages in what arrives.
MARK = b"!"
PAYLOAD = b"." * 127 + MARK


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


def subscribe(client: socket.socket, names: Sequence[bytes], command: str = "SUBSCRIBE") -> None:
    """Subscribes to all names, and waits for the replies. The client must be new."""
    for start in range(0, len(names), NAMES_AT_ONCE):
        some = names[start : start + NAMES_AT_ONCE]
        client.sendall(encode(command, *some))
        # The last reply ends with the number of this client's subscriptions.
        last, seen = b"\r\n:%d\r\n" % (start + len(some)), b""
        while not seen.endswith(last):
            seen = (seen + receive(client))[-64:]


def read_replies(client: socket.socket, count: int) -> None:
    """Reads replies of one line each, and ignores whether they are errors."""
    while count > 0:
        count -= receive(client).count(b"\n")


class Traffic:
    """A client that publishes, and the clients that receive its messages."""

    def __init__(self, publisher: socket.socket):
        self.publisher = publisher
        self.receivers = selectors.DefaultSelector()
        self.missing = 0  # messages that have not arrived

    def add(self, receiver: socket.socket) -> None:
        self.receivers.register(receiver, selectors.EVENT_READ)

    def read(self, wait_s: float = 0) -> None:
        """Reads what has arrived. Waits at most this time for it."""
        ready = self.receivers.select(wait_s)
        if wait_s and not ready:
            raise Failed(f"{self.missing} messages have not arrived within {wait_s} s")
        for receiver, _ in ready:
            assert isinstance(receiver.fileobj, socket.socket)
            self.missing -= receive(receiver.fileobj).count(MARK)

    def publish(self, topics: Sequence[bytes]) -> None:
        """Publishes to each topic, which must have one subscriber. Waits for all messages."""
        publishes = (
            b"*3\r\n$7\r\nPUBLISH\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n"
            % (len(topic), topic, len(PAYLOAD), PAYLOAD)
            for topic in topics
        )
        self.publisher.sendall(b"".join(publishes))
        self.missing += len(topics)
        unanswered = len(topics)
        while unanswered:
            replies = receive(self.publisher)
            if b"-" in replies:
                raise Failed(f"a publish has failed: {replies[:200]!r}")
            unanswered -= replies.count(b":")
            self.read()
        while self.missing:
            self.read(PATIENCE_S)

    def close(self) -> None:
        for receiver in list(self.receivers.get_map().values()):
            assert isinstance(receiver.fileobj, socket.socket)
            receiver.fileobj.close()
        self.receivers.close()
        self.publisher.close()
