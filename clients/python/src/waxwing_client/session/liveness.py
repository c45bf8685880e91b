"""Decides when a stream needs a ping, and when its node is silent.

The ping is a request, because a proxy would answer those of HTTP/2. gRPC shows only complete
messages, so the node splits large frames into fragments. A message above 8 KiB is then at most
twice as large as the one before it. A check that is late counts less, because an event loop that is
often blocked needs several turns for a ping.
"""

from __future__ import annotations

import time

#: With this header, a client requests fragments, and a node confirms them.
FRAGMENTS_HEADER = "x-waxwing-fragments"
#: The first byte of a fragment. No frame begins with these.
_MORE_FOLLOWS, _IS_LAST = b"\0", b"\1"
#: The next message can be larger than 8 KiB after one of this size.
_LARGE = 4 << 10
#: Seconds between two checks.
CHECK = 2.0
_SILENT_CHECKS_MAX = 5
#: A check that is over 0.5 seconds late has the weight 0.25 instead of 1.
_LATE, _LATE_WEIGHT = 0.5, 0.25


class Liveness:
    def __init__(self) -> None:
        self._fragments: list[memoryview] = []
        self._checks = 0
        self._checks_since_message: float = 0
        self._patience: float = _SILENT_CHECKS_MAX
        #: By the wall clock, which also runs while the machine sleeps.
        self._checked = time.time()
        self._has_thawed = False

    def receive(self, message: bytes) -> bytes | None:
        """Take a gRPC message, and return the frame that it completes."""
        self._patience = _SILENT_CHECKS_MAX
        if len(message) > _LARGE:
            self._patience = max(self._patience, 2 * self._checks_since_message + 3)
        self._checks_since_message = 0
        if (kind := message[:1]) not in (_MORE_FOLLOWS, _IS_LAST):
            return message
        self._fragments.append(memoryview(message)[1:])
        if kind == _MORE_FOLLOWS:
            return None
        fragments, self._fragments = self._fragments, []
        return b"".join(fragments)

    def check(self, *, is_read: bool) -> None:
        """Call this after each `CHECK`. A stream that the client does not read may be silent."""
        weight = 1 if time.time() - self._checked < CHECK + _LATE else _LATE_WEIGHT
        self._has_thawed, self._checked = self.take_thaw(), time.time()
        self._checks += 1
        self._checks_since_message = self._checks_since_message + weight if is_read else 0

    @property
    def is_silent(self) -> bool:
        return self._checks_since_message > self._patience

    @property
    def needs_ping(self) -> bool:
        """Whether a ping is due. It precedes HTTP/2's pings, which could wait behind messages."""
        return self._checks_since_message > 1 or self._checks % 3 == 0

    def take_thaw(self) -> bool:
        """Whether the loop has not run for so long that the node may have ended the stream."""
        if not self._has_thawed and time.time() - self._checked <= CHECK * _SILENT_CHECKS_MAX:
            return False
        self._has_thawed, self._checked = False, time.time()
        return True
