"""How far a client has the topics with history.

A position is the last message id of each start of a node, with dots between the ids. The first 18
characters of an id name the start, and ids of one start rise in string order.
"""

from __future__ import annotations

from collections.abc import Iterable

_START = 18
_LENGTH = 26
_DIGITS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"


class Positions:
    """The positions, by topic. Topics without history have none."""

    def __init__(self) -> None:
        self._topics: dict[str, dict[str, str]] = {}

    def get(self, topic: str) -> str:
        """Return the position as text. Empty: the topic has none."""
        return ".".join(self._topics.get(topic, {}).values())

    def set(self, topic: str, position: str) -> None:
        """Take over the position that a node has sent.

        It replaces the known one, because nodes leave out starts that ended long ago. But ids
        never fall.
        """
        ids = position.split(".")
        if any(len(id) != _LENGTH for id in ids):
            self._topics.pop(topic, None)
            return
        known = self._topics.get(topic, {})
        self._topics[topic] = {id[:_START]: max(id, known.get(id[:_START], "")) for id in ids}

    def receive(self, topic: str, id: str) -> None:
        """Note a message that the client now has."""
        if known := self._topics.get(topic):
            known[id[:_START]] = max(id, known.get(id[:_START], ""))

    def has(self, topic: str, id: str) -> bool:
        """Whether the position covers this message."""
        known = self._topics.get(topic)
        return known is not None and id <= known.get(id[:_START], "")

    def remove(self, topic: str) -> None:
        self._topics.pop(topic, None)


def before(ids: Iterable[str], position: str) -> str:
    """Return the position before messages with these ids. `position` is the one after them."""
    starts = {id[:_START]: id for id in position.split(".")}
    first: dict[str, str] = {}
    for id in ids:
        first.setdefault(id[:_START], id)
    return ".".join((starts | {start: _previous(id) for start, id in first.items()}).values())


def _previous(id: str) -> str:
    """Return the id whose number is lower by one."""
    head = id.rstrip("0")
    lower = _DIGITS[_DIGITS.index(head[-1]) - 1]
    return head[:-1] + lower + _DIGITS[-1] * (len(id) - len(head))
