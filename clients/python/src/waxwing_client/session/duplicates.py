"""Finds messages that a client has already received.

Two attachments of a session may receive the same message, for example while the client moves. An
attachment receives the messages of one node and topic in order, and their ids rise until the node
restarts. So all ids up to the last received one are duplicates.
"""

from __future__ import annotations

from ..model import Message

#: Length of the id prefix that holds a node's incarnation, which changes when the node restarts.
_INCARNATION = 13
#: The client remembers at least this many topics, and at most twice as many.
_TOPICS_MAX = 32_768


class Duplicates:
    """The last id of each topic and incarnation of a node."""

    def __init__(self) -> None:
        # A full young dict replaces the old one.
        self._young: dict[str, dict[str, str]] = {}
        self._old: dict[str, dict[str, str]] = {}

    def remove(self, origin: str, messages: list[Message]) -> list[Message]:
        """Return the messages of a batch that are new, and remember them."""
        if not messages:
            return messages
        topic = messages[0].topic
        incarnations = self._young.get(topic)
        if incarnations is None:
            if len(self._young) >= _TOPICS_MAX:
                self._old, self._young = self._young, {}
            incarnations = self._young[topic] = self._old.pop(topic, {})
        incarnation = messages[0].id[:_INCARNATION] + origin
        last = incarnations.get(incarnation, "")
        if messages[0].id <= last:
            messages = [message for message in messages if message.id > last]
        if messages:
            incarnations[incarnation] = messages[-1].id
        return messages

    def forget(self, topic: str) -> None:
        """Let earlier messages pass again, for a new subscription."""
        self._young.pop(topic, None)
        self._old.pop(topic, None)
