"""Events besides messages: in the loops over subscriptions and rooms, and of the connection."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from .errors import WaxwingError
from .model import Person


@dataclass(frozen=True)
class Gap:
    """Messages are missing, or may be missing. Load the current state from your database."""

    #: Empty: all topics of the subscription.
    topics: tuple[str, ...]
    #: `slow_subscriber`, `link`, `member_lost` or `reconnected`. For topics with history, also
    #: `evicted`, `unknown_start`, `no_answer`, `rule_is_newer`, `invalid_position` or `no_history`.
    reason: str
    #: The number of missing messages. None: unknown, perhaps none.
    missing: int | None = None


@dataclass(frozen=True)
class Joined:
    """A person has entered the room."""

    topic: str
    person: Person


@dataclass(frozen=True)
class Left:
    """The last presence of a person has ended. `person` is how it was before."""

    topic: str
    person: Person


@dataclass(frozen=True)
class Changed:
    """The metadata of a person has changed, or one of several devices has come or gone."""

    topic: str
    person: Person


@dataclass(frozen=True)
class ConnectionEvent:
    """The argument of `on_connection`. A move, as at a drain, has no break."""

    change: Literal["disconnected", "reconnected", "moved"]
    #: The lost node for "disconnected", and otherwise the new one.
    node: str
    #: The cause of "disconnected".
    error: WaxwingError | None = None
