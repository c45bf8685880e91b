"""The asynchronous client."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Iterable, Mapping
from typing import Literal, overload

from . import _proto as pb
from ._once import once_key
from ._options import (
    File,
    check_group,
    check_no_options,
    check_publish,
    check_seconds,
    check_service,
    check_subscription,
)
from ._reply import RequestHandler
from ._trace import trace_header
from .events import ConnectionEvent
from .group import GroupSubscription, Service
from .lease import Lease
from .model import Identifier, Message, Person, Published, encode, from_fields, identifier
from .room import Room, Tracked
from .session.calls import Calls
from .session.member import Member
from .session.requests import Requests
from .session.resource import AsyncResource, spawn
from .session.roster import to_person
from .session.session import Session
from .session.settings import Settings, read_settings
from .subscription import Subscription

Confirm = Literal["none", "node", "cluster"]
_CONFIRMS = {"none": pb.CONFIRM_NONE, "node": pb.CONFIRM_NODE, "cluster": pb.CONFIRM_CLUSTER}
_UNCONFIRMED = Published("")


def connect(
    *nodes: str,
    app: str | None = None,
    tls: bool = False,
    ca: File | None = None,
    key: str | None = None,
    key_file: File | None = None,
    namespace: str | None = None,
    name: str | None = None,
    cert: File | None = None,
    cert_key: File | None = None,
    linger: float | None = None,
    timeout: float = 20.0,
    on_unconfirmed: Callable[[int], object] | None = None,
    on_connection: Callable[[ConnectionEvent], object] | None = None,
) -> Client:
    """Connect to a node, learn the addresses of the others, and stay connected.

        async with connect() as client:
            await client.publish("room:1", "hello")

    `client = await connect()` stays connected until `await client.close()`. With the variable
    `WAXWING_APP`, it needs no argument.

    - `namespace` names a tenant. A session has one namespace, so each tenant needs a client.
      Without it, a client with the app's key refuses the calls of other tenants' jobs and handlers.
    - `nodes` (`WAXWING_NODES`, with commas) are gRPC addresses, such as `127.0.0.1:7400`. The
      client tries them in their order, and those of `WAXWING_APP` in a random one.
    - `name` is how operators see the client. By default, `billing.py` on the host `web-3` is
      `billing@web-3`.
    - `app`, `key`, `key_file`, `ca`, `cert` and `cert_key` are as in `Http`. `tls=True` is enough
      if the authority is a public one.
    - `linger` is how many seconds the client's presences outlive a broken connection.
    - `timeout` is how many seconds a call may take, including new connections. It also limits
      each try to reach a node.
    - `on_unconfirmed` receives the number of messages that may be lost when a connection ends:
      publishes with `confirm="none"`, and replies of services. The client also logs a warning.
    - `on_connection` receives a `ConnectionEvent` for each break, return and move of the session.
      It receives none for the first connection, or for `close`.
    """
    check_no_options('connect(namespace="acme")', *nodes)
    return Client(
        read_settings(
            nodes,
            app=app,
            tls=tls,
            ca=ca,
            key=key,
            key_file=key_file,
            namespace=namespace,
            name=name,
            cert=cert,
            cert_key=cert_key,
            linger=linger,
            timeout=timeout,
            on_unconfirmed=on_unconfirmed,
            on_connection=on_connection,
        )
    )


class Client(AsyncResource):
    """A connection to the cluster. Create it with `connect`, and use it in one event loop."""

    def __init__(self, settings: Settings) -> None:
        self._session = Session(settings)
        self._calls = Calls(self._session)
        self._requests = Requests(self._session)
        self._closing: asyncio.Task[None] | None = None
        self._is_open = False

    async def _open(self) -> None:
        self._session.check_caller()
        if not self._is_open:
            await self._session.start()
            self._is_open = True

    async def close(self) -> None:
        """End the client's services, subscriptions and presences, and disconnect.

        The client first sends its queued messages, and logs a warning if it can't. This continues
        in the background if the calling task is cancelled.
        """
        if self._session.can_close():
            for member in self._session.members:
                member.is_client_closing = True
                member.before_close()
            self._closing = self._closing or spawn(self._close())
            await asyncio.shield(self._closing)

    async def _close(self) -> None:
        services, members = self._session.services, self._session.members
        while ends := [it.close() for it in services] or [it.close_with_client() for it in members]:
            await asyncio.gather(*ends)
        await asyncio.gather(self._session.close(), self._requests.close())
        await self._calls.close()

    @property
    def connected(self) -> bool:
        """Whether the client has a connection to a node. It stays true during a move."""
        return self._session.is_connected

    @property
    def node(self) -> str:
        """The name of the node that the client uses. Empty while it has no connection."""
        return self._session.node

    async def publish(
        self,
        topic: str,
        data: object,
        *,
        event: str = "",
        headers: Mapping[str, str] | None = None,
        confirm: Confirm = "node",
        once: Identifier | None = None,
        exclude_self: bool = False,
    ) -> Published:
        """Publish text, bytes, or anything that JSON can hold.

        With `once`, subscribers receive one message for a topic and key within 5 minutes, and the
        client repeats the publish until its `timeout`.

        Without it, no message is sent twice. If the connection breaks before the answer, the
        error has the code `outcome_unknown`. With `confirm="cluster"`, the answer comes when the
        message is in the queues of all subscribers. `exclude_self` skips the subscriptions of this
        client, except those with a group.
        """
        self._session.check_tenant()
        check_publish(confirm, exclude_self)
        request = pb.PublishRequest(
            topic=topic,
            payload=encode(data),
            event=event,
            headers={**trace, **(headers or {})} if (trace := trace_header()) else headers,
            confirm=_CONFIRMS[confirm.lower()],
            once=once_key(once),
            exclude_self=exclude_self,
        )
        if (reply := await self._session.publish(request)) is None:
            return _UNCONFIRMED
        fields = {
            "id": reply.id,
            "subscriptions": reply.subscriptions,
            "members": reply.members,
            "unknown": reply.unknown,
            "copies": reply.copies,
            "stored": reply.stored,
            "repeated": reply.repeated,
        }
        return from_fields(Published, fields)

    async def flush(self) -> None:
        """Wait until a node has all earlier publishes, also those with `confirm="none"`.

        It fails with `outcome_unknown` if a connection has ended with unconfirmed publishes since
        the previous flush, and with the node's error if a node has refused one.
        """
        await self._session.flush()

    @overload
    def subscribe(
        self, *topics: str, patterns: Iterable[str] = (), since: str | int | None = None
    ) -> Subscription: ...

    @overload
    def subscribe(
        self, *topics: str, patterns: Iterable[str] = (), group: str, prefetch: int | None = None
    ) -> GroupSubscription: ...

    def subscribe(
        self,
        *topics: str,
        patterns: Iterable[str] = (),
        since: str | int | None = None,
        group: str | None = None,
        prefetch: int | None = None,
    ) -> Subscription | GroupSubscription:
        """Receive the messages of topics, and of all topics that match a pattern.

            async with client.subscribe("room:1", since="5m") as events:
                async for event in events:
                    ...

        The loop returns a `Message`, or a `Gap` where messages are missing. On topics with history,
        it first returns the messages after `since`: a position, a time, an age or a number.

        Subscribers with the same `group` share the messages: each goes to one of them, at most once
        and without history. A member holds about `prefetch` unread messages, 256 by default.
        """
        self._session.check_tenant()
        patterns = check_subscription(topics, patterns)
        window = check_group(group, since, prefetch)
        if group is not None:
            names = pb.SubscribeRequest(topics=topics, patterns=patterns)
            return GroupSubscription(self._session, Member(self._session, group, names, window))
        return Subscription(self._session, self._calls, topics, patterns, since)

    async def request(
        self,
        topic: str,
        data: object = b"",
        *,
        timeout: float = 5.0,
        event: str = "",
        headers: Mapping[str, str] | None = None,
    ) -> Message:
        """Send a request to the service of a topic, and return its reply. It is never sent twice.

        Errors have the code `no_responders` if no group has the topic, `request_failed` if the
        handler has raised an exception, `reply_lost`, `timeout`, or `outcome_unknown` if the
        connection breaks.
        """
        self._session.check_tenant()
        check_seconds("timeout", timeout)
        headers = {**trace_header(), **(headers or {})}
        request = pb.CallRequest(topic=topic, payload=encode(data), event=event, headers=headers)
        return Message(topic, await self._requests.call(request, timeout))

    def serve(
        self, topic: str, handler: RequestHandler, *, group: str = "default", concurrency: int = 64
    ) -> Service:
        """Answer the requests of a topic as a member of `group`, until the block ends.

            async with client.serve("prices", price) as service:
                await service.wait()

        `handler` receives a `Message`, and returns text, bytes or a JSON value. The caller receives
        the text of an exception. Up to `concurrency` handlers run at once. A handler without
        `async` runs in the event loop too, so it must not block. `topic` is not a pattern, so it
        must not contain `*`, `?` or `[`.
        """
        self._session.check_tenant()
        check_service(topic, handler, group, concurrency)
        member = Member(self._session, group, pb.SubscribeRequest(topics=[topic]), concurrency)
        return Service(self._session, self._requests, member, handler)

    async def who(self, topic: str) -> list[Person]:
        """Return who is present in a topic, ordered by key."""
        self._session.check_tenant()
        entries: dict[str, dict[str, pb.PresenceEntry]] = {}
        request = pb.ListRequest(topic=topic)
        while True:
            page = await self._calls.who(request)
            for entry in page.entries:
                entries.setdefault(entry.key, {})[entry.id] = entry
            if not page.next_page:
                return [to_person(key, entries[key].values()) for key in sorted(entries)]
            request.page = page.next_page

    async def remove(
        self, user: Identifier, topic: str | None = None, *, refuse_for: float | None = None
    ) -> list[str]:
        """Remove a user, as `Http.remove` does."""
        self._session.check_tenant()
        check_no_options('remove("ann", refuse_for=60)', topic)
        request = pb.RemoveUserRequest(user=identifier("user", user), topic=topic)
        if refuse_for is not None:
            request.refuse_for.FromSeconds(math.ceil(refuse_for))
        return list((await self._calls.remove(request)).unconfirmed)

    def track(
        self, topic: str, key: Identifier, meta: object = None, *, id: Identifier = ""
    ) -> Tracked:
        """List `key` as present until the block ends.

            async with client.track("room:1", "alice", {"seat": "w"}):
                ...

        `await client.track(...)` lists it until `end` of the result is called. Each call makes a
        presence of its own, unless `id` names one. The newest call with an `id` owns the presence.
        """
        self._session.check_tenant()
        key, id = identifier("key", key), identifier("id", "" if id is None else id)
        return Tracked(self._session, topic, key, meta, id)

    def join(
        self,
        topic: str,
        key: Identifier = "",
        meta: object = None,
        *,
        id: Identifier = "",
        since: str | int | None = None,
    ) -> Room:
        """Be present in a topic, and follow its messages and people. Without a key, only follow.

            async with client.join("room:1", "alice") as room:
                print(room.people)
                async for event in room:
                    ...

        The loop returns `Message`, `Gap`, `Joined`, `Left` and `Changed`.
        """
        self._session.check_tenant()
        tracked = self.track(topic, key, meta, id=id) if key or key == 0 else None
        return Room(self._session, self._calls, self.publish, topic, tracked, since)

    def lease(
        self, name: str, ttl: float = 15.0, *, wait: float | None = None, note: str = ""
    ) -> Lease:
        """Do something that only one client in the cluster may do at a time.

            async with client.lease("nightly") as lease:
                await work(lease.fence)

        The block begins when the client holds the lease, after `wait` seconds at most. If the lease
        is lost, the block is cancelled and raises `LeaseLost`. `note` is a line for operators.
        """
        self._session.check_tenant()
        check_no_options('lease("nightly", ttl=30)', ttl)
        return Lease(self._calls, name, ttl, wait, note)
