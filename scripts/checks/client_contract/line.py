"""The network in front of the nodes' ports. Like a proxy, it buffers all that it can't pass."""

from __future__ import annotations

import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable

PACKET = 4096


class Line:
    """All connections share the bandwidth of each direction."""

    def __init__(self, round_trip: float = 0, bits: float = float("inf")) -> None:
        self.round_trip, self.bits = round_trip, bits
        #: The last bytes that clients have received.
        self.last_answers = b""
        #: The bytes that frozen connections have not passed.
        self.swallowed = {"up": bytearray(), "down": bytearray()}
        #: How many new connections the line has ended at once.
        self.refused = 0
        #: How many connections the nodes have ended.
        self.ended_by_nodes = 0
        #: New connections pass nothing for this many seconds.
        self.first_delay = 0.0
        self._is_cut = False
        self._listeners: list[socket.socket] = []
        self._sockets: list[socket.socket] = []
        self._frozen: set[socket.socket] = set()
        self._busy_until = {"up": 0.0, "down": 0.0}
        self._lock = threading.Lock()

    def to(self, address: str, own_port: int) -> str:
        """Returns an address on the same host that leads through the line to `address`."""
        host, port = address.split(":")
        listener = socket.create_server((host, own_port))
        self._listeners.append(listener)
        target = (host, int(port))
        threading.Thread(target=self._accept, args=(listener, target), daemon=True).start()
        return f"{host}:{own_port}"

    def pass_datagrams(self, address: str, own_port: int) -> None:
        """Forwards gossip and its replies, without delay."""
        host, port = address.split(":")
        routes: dict[tuple[str, int], socket.socket] = {}

        def listen(port: int, forward: Callable[[bytes, tuple[str, int]], object]) -> socket.socket:
            def read() -> None:
                with contextlib.suppress(OSError):
                    while (datagram := one.recvfrom(1 << 16))[0]:
                        forward(*datagram)

            one = socket.socket(type=socket.SOCK_DGRAM)
            one.bind((host, port))
            self._listeners.append(one)
            threading.Thread(target=read, daemon=True).start()
            return one

        def to_node(data: bytes, sender: tuple[str, int]) -> None:
            if sender not in routes:
                routes[sender] = listen(0, lambda reply, _: front.sendto(reply, sender))
            routes[sender].sendto(data, (host, int(port)))

        front = listen(own_port, to_node)

    def cut(self) -> None:
        """Ends all connections, and all new ones until `mend`."""
        with self._lock:
            self._is_cut, ended, self._sockets = True, self._sockets, []
        for one in ended:
            close(one)

    def mend(self) -> None:
        self._is_cut = False

    def freeze(self, only_answers: bool = False) -> None:
        """The present connections stay open and pass nothing. New ones work."""
        with self._lock:
            self._frozen.update(self._sockets[::2] if only_answers else self._sockets)

    def end(self) -> None:
        self.cut()
        for listener in self._listeners:
            close(listener)

    def _accept(self, listener: socket.socket, target: tuple[str, int]) -> None:
        with contextlib.suppress(OSError):
            while True:
                client = listener.accept()[0]
                node = socket.socket()
                with self._lock:
                    if self._is_cut or node.connect_ex(target):
                        self.refused += 1
                        client.close()
                        node.close()
                        continue
                    self._sockets += [client, node]
                for ends in ((client, node, "up"), (node, client, "down")):
                    threading.Thread(target=self._read, args=ends, daemon=True).start()

    def _read(self, source: socket.socket, target: socket.socket, direction: str) -> None:
        packets: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
        threading.Thread(target=self._write, args=(packets, target, direction), daemon=True).start()
        time.sleep(self.first_delay)
        with contextlib.suppress(OSError):
            source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(PACKET):
                packets.put((time.monotonic() + self.round_trip / 2, data))
        self.ended_by_nodes += direction == "down"
        packets.put((time.monotonic() + self.round_trip / 2, b""))

    def _write(
        self,
        packets: queue.SimpleQueue[tuple[float, bytes]],
        target: socket.socket,
        direction: str,
    ) -> None:
        with contextlib.suppress(OSError):
            while True:
                arrival, data = packets.get()
                time.sleep(max(0, arrival - time.monotonic()))
                with self._lock:
                    # A late thread of this script must not make the line slower.
                    start = max(arrival, self._busy_until[direction], time.monotonic() - 0.1)
                    end = self._busy_until[direction] = start + 8 * len(data) / self.bits
                time.sleep(max(0, end - time.monotonic()))
                if target in self._frozen:
                    self.swallowed[direction] += data
                    if data:
                        continue
                    return
                if not data:
                    return target.shutdown(socket.SHUT_WR)
                target.sendall(data)
                if direction == "down":
                    self.last_answers = self.last_answers[-PACKET:] + data


def close(one: socket.socket) -> None:
    """Also wakes a thread that waits for the socket."""
    with contextlib.suppress(OSError):
        one.shutdown(socket.SHUT_RDWR)
    one.close()
