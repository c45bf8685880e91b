"""Client for Waxwing, a clustered pub/sub and presence server.

`connect` is for programs with asyncio. `waxwing_client.http` is for all others.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from ._tenant import with_tenant
from .errors import NoNodeError, WaxwingError
from .events import Changed, ConnectionEvent, Gap, Joined, Left
from .model import Message, Person, Presence, Published
from .tokens import literal, token

if TYPE_CHECKING:
    from .client import Client, connect
    from .group import GroupSubscription, Service
    from .lease import Lease, LeaseLost
    from .room import Room, Tracked
    from .subscription import Subscription

__all__ = [
    "Changed",
    "Client",
    "ConnectionEvent",
    "Gap",
    "GroupSubscription",
    "Joined",
    "Lease",
    "LeaseLost",
    "Left",
    "Message",
    "NoNodeError",
    "Person",
    "Presence",
    "Published",
    "Room",
    "Service",
    "Subscription",
    "Tracked",
    "WaxwingError",
    "connect",
    "literal",
    "token",
    "with_tenant",
]

# These modules import gRPC, which programs with `waxwing_client.http` do not need.
_LAZY = {
    "Client": "client",
    "GroupSubscription": "group",
    "Lease": "lease",
    "LeaseLost": "lease",
    "Room": "room",
    "Service": "group",
    "Subscription": "subscription",
    "Tracked": "room",
    "connect": "client",
}


def __getattr__(name: str) -> Any:
    if name not in _LAZY:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from importlib import import_module

    return getattr(import_module(f".{_LAZY[name]}", __name__), name)
