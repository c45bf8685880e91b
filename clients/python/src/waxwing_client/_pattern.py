"""Compares topics with patterns, as the nodes do.

`*` matches any text and `?` one byte. `[a-z]` matches a byte of a set, and `[^a]` one outside of a
set. `\\` escapes the next byte.
"""

from __future__ import annotations

import re

#: The most common form, such as `room:*`.
_PREFIX = re.compile(r"[^*?\[\\]*\*")


def matches(pattern: str, topic: str) -> bool:
    """Whether a subscription to the pattern receives the messages of the topic."""
    if _PREFIX.fullmatch(pattern):
        return topic.startswith(pattern[:-1])
    glob, text = pattern.encode(), topic.encode()
    at = to = 0
    star: tuple[int, int] | None = None
    while at < len(text) or to < len(glob):
        if glob[to : to + 1] == b"*":
            to += 1
            star = (to, at)
            continue
        width = _match(glob, to, text[at]) if at < len(text) and to < len(glob) else 0
        if width:
            at, to = at + 1, to + width
        elif star and star[1] < len(text):
            # The last star takes one byte more.
            star = (star[0], star[1] + 1)
            to, at = star
        else:
            return False
    return True


def _match(glob: bytes, at: int, byte: int) -> int:
    """Return the length of the pattern's next element if it matches the byte, otherwise 0."""
    first = glob[at : at + 1]
    if first == b"?":
        return 1
    if first == b"\\" and at + 1 < len(glob):
        return 2 if glob[at + 1] == byte else 0
    if first == b"[":
        return _match_set(glob, at, byte)
    return 1 if glob[at] == byte else 0


def _match_set(glob: bytes, begin: int, byte: int) -> int:
    at = begin + 1
    is_negated = glob[at : at + 1] == b"^"
    at += is_negated
    is_hit = False
    while at < len(glob):
        if glob[at : at + 1] == b"]":
            at += 1
            break
        if glob[at : at + 1] == b"\\" and at + 1 < len(glob):
            is_hit |= glob[at + 1] == byte
            at += 2
        elif glob[at + 1 : at + 2] == b"-" and at + 2 < len(glob):
            low, high = sorted((_signed(glob[at]), _signed(glob[at + 2])))
            is_hit |= low <= _signed(byte) <= high
            at += 3
        else:
            is_hit |= glob[at] == byte
            at += 1
    return at - begin if is_hit != is_negated else 0


def _signed(byte: int) -> int:
    """Return the byte as Redis compares it in ranges: from 128 on, bytes come before ASCII."""
    return byte - 256 if byte > 127 else byte
