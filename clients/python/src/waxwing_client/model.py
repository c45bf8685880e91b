"""What nodes send and receive: messages and presences."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal, TypeVar
from uuid import UUID

from ._json import dumps, is_lazy_text, loads, loads_flat, utf8

#: The name of a user or a device. Nodes receive it as text.
Identifier = str | int | UUID
_Frozen = TypeVar("_Frozen")


def identifier(argument: str, value: Identifier) -> str:
    """Return the text of a name. Other objects are refused, because their text is no identity."""
    if isinstance(value, str):
        return value
    if isinstance(value, (int, UUID)) and not isinstance(value, bool):
        return str(value)
    raise TypeError(f"{argument} is a {type(value).__name__}; pass a str, an int or a UUID")


def encode(data: object) -> bytes:
    """Return the bytes of a message. Other values than text and bytes become JSON."""
    if type(data) is bytes:
        return data
    if isinstance(data, str):
        return utf8(data)
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    return utf8(str(data) if is_lazy_text(data) else dumps(data))


def decode(data: bytes) -> Any:
    """Return the metadata of a presence: a JSON value, else text, else bytes. None if empty."""
    if not data:
        return None
    try:
        return loads_flat(data)
    except ValueError:
        pass
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data


def from_fields(kind: type[_Frozen], fields: dict[str, object]) -> _Frozen:
    """Return a frozen dataclass with all its fields, in half of its constructor's time."""
    made = object.__new__(kind)
    object.__setattr__(made, "__dict__", fields)
    return made


@dataclass(frozen=True)
class Message:
    """A message of a topic."""

    topic: str
    data: bytes
    event: str = ""
    id: str = ""
    time: datetime | None = None
    headers: Mapping[str, str] = field(default_factory=dict)

    @property
    def text(self) -> str:
        """The data as text. Bytes that are not UTF-8 become U+FFFD."""
        return self.data.decode(errors="replace")

    def json(self) -> Any:
        """Return the value of the data, or raise ValueError if it is no JSON."""
        return loads(self.data)


@dataclass(frozen=True)
class Published:
    """The answer to a published message."""

    id: str
    #: Subscriptions that receive the message.
    subscriptions: int = 0
    #: Nodes that have put the message into the queues of subscribers.
    members: int = 0
    #: Nodes that have not confirmed the message.
    unknown: int = 0
    #: Nodes that keep the message. 0: the topic has no history.
    copies: int = 0
    #: The message is on the disk or in the database. Needs `confirm="cluster"` and `store = true`.
    stored: bool = False
    #: The node knew the key `once`, so its subscribers have received nothing new.
    repeated: bool = False


@dataclass(frozen=True)
class History:
    """A page of the messages that the nodes keep, the oldest first."""

    messages: list[Message]
    #: Where the next page begins: pass it as `since`.
    position: str
    more: bool
    #: Whether no message is missing. Otherwise, `reason` has the cause.
    recovered: bool
    reason: str = ""


@dataclass(frozen=True)
class EventReply:
    """The reply to an event for a topic with state."""

    id: int
    #: `ok`, `error` after a refusal, or `waiting` if the event is stored and has no answer yet.
    status: Literal["ok", "error", "waiting"]
    #: What the handler has returned. A refusal has `reason` and `message`.
    response: Mapping[str, Any] = field(default_factory=dict)
    #: The version of the state after the event. None while the event waits.
    version: int | None = None


@dataclass(frozen=True)
class StoredState:
    """The state of a topic."""

    #: A JSON value, or None.
    state: Any
    #: Rises with each stored state. 0: the topic has none.
    version: int


@dataclass(frozen=True)
class Presence:
    """One presence of a person, for example a browser tab."""

    id: str
    #: A JSON value, text or bytes.
    meta: Any = None
    #: The node that the presence belongs to.
    node: str = ""
    since: datetime | None = None
    #: Changes only with the metadata.
    ref: str = ""


@dataclass(frozen=True)
class Person:
    """A key that is present in a topic, with all its presences."""

    key: str
    presences: tuple[Presence, ...] = ()
