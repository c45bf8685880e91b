"""The floods of the step `memory`. Each leaves its connections open in the crowd of the site."""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import os
import re
import selectors
import signal
import socket
import struct
from collections.abc import Callable, Iterable
from contextlib import suppress
from itertools import count, islice

from memory_site import Site, memory_mib
from memory_wire import (
    CALL,
    CREDIT,
    END_STREAM,
    HELLO,
    JOIN_GROUP,
    PATIENCE,
    PUBLISH,
    RESPOND,
    SUBSCRIBE,
    TRACK,
    UPDATE,
    UPGRADE,
    Grpc,
    call,
    command,
    exchange,
    field,
    grpc_message,
    grpc_request,
    head,
    is_accepted,
    join,
    text_frame,
)
from nodes import Failed, wait_until

#: The most connections of a case.
STORM = 12_000
#: The connections that arrive together. They fit the backlog of a port.
WAVE = 100
#: The size of an unfinished message. It fits `limits.payload` and the window of a gRPC stream.
LARGE = 1_000_000
COOKIE = "cookie: " + "x" * 15_000
TRANSACTION = command("MULTI") + command("PUBLISH", "uploads", "x" * 60_000)


def pusher_reader(site: Site, topic: str) -> None:
    client = site.connect(site.web)
    exchange(client, head("GET /app/shop?protocol=7", *UPGRADE), b"connection_established")
    subscribe = {"event": "pusher:subscribe", "data": {"channel": topic}}
    exchange(client, text_frame(subscribe), b"subscription_succeeded")


def event_reader(site: Site, topic: str) -> None:
    request = head(f"GET /v1/events?topic={topic}&access_token={site.token}")
    exchange(site.connect(site.web), request, b"200 OK")


def poll_reader(site: Site, topic: str) -> None:
    path = "/socket/longpoll?vsn=2.0.0&token="
    path += json.loads(call(site.web, f"GET {path}{site.token}"))["token"]
    call(site.web, f"POST {path}", json.dumps(["1", "1", topic, "phx_join", {}]))
    client = site.connect(site.web)
    exchange(client, head(f"GET {path}"), b"phx_reply")
    client.sendall(head(f"GET {path}"))


def cable_reader(site: Site, topic: str) -> None:
    name = base64.b64encode(json.dumps(topic).encode()).decode()
    signature = hmac.new(site.turbo_key.encode(), name.encode(), "sha256").hexdigest()
    stream = {"channel": "Turbo::StreamsChannel", "signed_stream_name": f"{name}--{signature}"}
    client = site.connect(site.web)
    exchange(client, head("GET /cable/shop", *UPGRADE), b"welcome")
    subscribe = {"command": "subscribe", "identifier": json.dumps(stream)}
    exchange(client, text_frame(subscribe), b"confirm_subscription")


def grpc_reader(site: Site, topic: str) -> None:
    client = site.grpc().open("PubSub/Subscribe").client
    exchange(client, grpc_message(field(1, topic), END_STREAM), topic.encode())


def group_member(site: Site, topic: str) -> None:
    """The member takes one message, so the others wait in the queue of its group."""
    joins = grpc_request(JOIN_GROUP, "billing") + grpc_request(CREDIT, 1)
    site.session(reads=False).confirm(joins + grpc_request(SUBSCRIBE, field(1, topic)))


def redis_reader(site: Site, topic: str) -> None:
    exchange(site.redis(), command("SUBSCRIBE", topic), b":1\r\n")


def stall(reader: Callable[[Site, str], object], count: int, messages: int, site: Site) -> None:
    """Publishes messages of 200 kB to readers that have stopped, each on a topic of its own."""
    topics = [f"user-{number}" for number in range(count)]
    for topic in topics:
        reader(site, topic)
    html = "x" * 200_000
    backend, payload = site.redis(), json.dumps(html if reader is cable_reader else {"html": html})
    for topic in topics * messages:
        reply = exchange(backend, command("PUBLISH", topic, payload), b"\r\n")
        if not reply.startswith(b":"):
            raise Failed(f"the backend can't publish: {reply!r}")


def stall_watchers(site: Site) -> None:
    """The event streams of the HTTP port follow presence. Each starts with a list of 1 MB."""
    path = "/v1/topics/room/presence"
    request = head(f"GET {path}", site.bearer, "accept: text/event-stream")
    # A debug build encodes few long characters faster than many short ones.
    metadata = json.dumps({"text": "\N{BIRD}" * 15_000}, ensure_ascii=False)
    for number in range(16):
        call(site.node.http, f"PUT {path}/ann/{number}?ttl=5m", metadata, site.key)
    counter = site.connect(site.node.http)
    exchange(counter, request.replace(b"/presence", b"/presence/count"), b'"presences":16')
    for number in range(17, 200):
        # Watchers share a list until the node has reported a change.
        call(site.node.http, f"PUT {path}/bob/{number}?ttl=5m", "{}", site.key)
        exchange(counter, b"", b'"presences":%d' % number)
        exchange(site.connect(site.node.http), request, b"200 OK")


def send_unfinished(connect: Callable[[], socket.socket], beginning: bytes) -> None:
    """400 clients send at the same time, until the node closes them or reads no more."""
    with selectors.DefaultSelector() as selector:
        unsent = {connect(): memoryview(beginning) for _ in range(400)}
        for client in unsent:
            client.setblocking(False)
            selector.register(client, selectors.EVENT_WRITE, client)
        while selector.get_map() and (ready := selector.select(2)):
            for client in (key.data for key, _ in ready):
                rest = unsent.pop(client)
                with suppress(ConnectionError):
                    unsent[client] = rest[client.send(rest) :]
                if not unsent.get(client):
                    selector.unregister(client)


def unfinished_frames(site: Site) -> None:
    frame = struct.pack("!BBQ4x", 0x81, 0x80 | 127, LARGE) + b" " * LARGE
    send_unfinished(lambda: site.page("uploads"), frame[:-1])


def unfinished_bodies(site: Site, address: str) -> None:
    request = head("POST /v1/topics/uploads/publish", site.bearer, f"content-length: {LARGE}")
    send_unfinished(lambda: site.connect(address), request + b"x" * (LARGE - 1))


def unfinished_commands(site: Site) -> None:
    send_unfinished(site.redis, command("PUBLISH", "uploads", "x" * LARGE)[:-3])


def held_by_redis(request: bytes, reply: bytes, site: Site) -> None:
    """Each client reads its reply, so only what the node keeps of the request stays."""
    for _ in range(5_000):
        with suppress(Failed):
            exchange(site.redis(), request, reply)


def unfinished_calls(site: Site, method: str) -> None:
    send_unfinished(lambda: site.grpc().open(method).client, grpc_message(b"x" * LARGE)[:-1])


def storm_of_connections(site: Site) -> None:
    """Each connection stops within the head of its request. 500 more arrive at the full node."""
    request, late = head("GET /v1/events", COOKIE)[:-4], 0
    for _ in range(STORM // WAVE):
        for _ in range(WAVE):
            with suppress(ConnectionError):
                site.connect(site.web).sendall(request)
        if not site.visit() and (late := late + WAVE) > 500:
            return


def storm_of_pages(site: Site) -> None:
    """Pages that keep up connect until the node refuses one. Event streams need the most memory."""
    request = head(f"GET /v1/events?topic=news&access_token={site.token}", COOKIE)
    for _ in range(STORM // WAVE):
        pages = [site.connect(site.web) for _ in range(WAVE)]
        for page in pages:
            page.sendall(request)
        if sum(map(is_accepted, pages)) < WAVE and not site.visit():
            return


def long_name(number: int, size: int = 1_000) -> str:
    return f"{number}:".ljust(size, "x")


def hoard(session: Grpc, requests: Iterable[bytes]) -> None:
    """The node ends a session that subscribes or watches without room."""
    with suppress(ConnectionError):
        session.confirm_all(requests)


def long_topics(kind: int, site: Site) -> None:
    names = (long_name(number, 8_000) for number in range(15_000))
    hoard(site.session(), (grpc_request(kind, field(1, name)) for name in names))


def presences(kind: int, count: int, size: int) -> Iterable[bytes]:
    metadata = field(4, "m" * size)
    return (
        grpc_request(kind, field(1, f"room:{n // 10}"), field(2, f"user{n}"), metadata)
        for n in range(count)
    )


def new_presences(site: Site) -> None:
    site.session().confirm_all(presences(TRACK, 7_000, 16_000))


def growing_presences(site: Site) -> None:
    session = site.session()
    session.confirm_all(presences(TRACK, 7_000, 2))
    session.confirm_all(presences(UPDATE, 7_000, 16_000))


def occupy(site: Site) -> None:
    """Subscribes until the node uses 30 MiB more than its peer, which so has room for more."""
    session = site.session()
    subscribes = (grpc_request(SUBSCRIBE, field(1, long_name(n, 8_000))) for n in count())
    while memory_mib(site.node, "VmRSS") < memory_mib(site.peer, "VmRSS") + 30:
        session.confirm_all(islice(subscribes, 50))


def presences_of_peer(site: Site) -> None:
    occupy(site)
    if not site.session(site.peer).confirm_all(presences(TRACK, 7_000, 16_000)):
        raise Failed("the peer has refused no presence")


def pipeline(client: socket.socket, requests: Iterable[bytes], last: bytes, reply: bytes) -> None:
    """Sends a hundred requests at a time, and then `last`, whose `reply` it waits for."""
    requests = iter(requests)
    while batch := b"".join(islice(requests, 100)):
        exchange(client, batch + last, reply)


def pipeline_redis(site: Site, requests: Iterable[bytes]) -> None:
    pipeline(site.redis(reads=True), requests, command("PING"), b"+PONG")


def http_presences(site: Site) -> None:
    """Ends the presences afterwards, because they outlast their connection."""
    client = site.connect(site.node.http, reads=True)
    last = head("GET /v1/topics/last/presence/count", site.bearer), b'"presences":0'
    paths = [f"/v1/topics/room:{number}/presence/ann/1" for number in range(2_000)]
    puts = (head(f"PUT {path}?ttl=5m", site.bearer, "content-length: 60000") for path in paths)
    pipeline(client, (put + b"m" * 60_000 for put in puts), *last)
    pipeline(client, (head(f"DELETE {path}", site.bearer) for path in paths), *last)


def sessions(site: Site) -> None:
    """Opens sessions until the node refuses one. They linger when the crowd has gone."""
    hello = grpc_request(HELLO, field(2, "x" * 128), field(3, field(1, 600)))
    with suppress(ConnectionError):
        for _ in range(100):
            connection = site.grpc(reads=True)
            for _ in range(WAVE * 2):
                connection.open("Session/Open").send(hello)
            connection.confirm(b"")


def channels(site: Site) -> None:
    """Each page joins 100 topics, until the node refuses a join or a page."""
    for page in range(150):
        if not (client := site.visit(reads=True)):
            return
        for number in range(page * 100, page * 100 + 100):
            if b"memory_short" in exchange(client, join(long_name(number, 8_000)), b"}]"):
                return


def publishes(topics: Iterable[str], size: int) -> Iterable[bytes]:
    payload = field(2, "x" * size)
    return (grpc_request(PUBLISH, field(1, topic), payload) for topic in topics)


def long_history(prefix: str, site: Site) -> None:
    """Publishes 120 MB through the last node."""
    topics = (f"{prefix}:{n % 50}" for n in range(1_200))
    site.session(site.peer).confirm_all(publishes(topics, 100_000))


def tiny_topics(site: Site) -> None:
    site.session().confirm_all(publishes((f"brief:{long_name(n)}" for n in range(50_000)), 1))


def idempotency_keys(site: Site) -> None:
    """1 MiB of history has room for 2,048 keys."""
    session, topic, numbers = site.session(), field(1, "orders"), count()

    def publish(keys: Iterable[object]) -> None:
        session.confirm_all(grpc_request(PUBLISH, topic, field(10, str(key))) for key in keys)

    def is_full() -> bool:
        publish(islice(numbers, 1_000))
        return any(it["code"] == "once_keys_full" for it in site.node.status("problems"))

    wait_until("the node evicts keys", PATIENCE, is_full)
    publish(["last"])
    for key, is_known in ("last", True), ("0", False):
        headers = site.bearer, f"idempotency-key: {key}", "content-length: 0"
        request = head("POST /v1/topics/orders/publish", *headers)
        exchange(site.connect(site.node.http), request, f'"repeated":{is_known}'.lower().encode())


def read_nothing(connect: Callable[[], socket.socket], read: bytes) -> None:
    """150 connected clients request a large response at the same time, and leave it unread."""
    with selectors.DefaultSelector() as selector:
        for client in [connect() for _ in range(150)]:
            with suppress(ConnectionError):
                client.sendall(read)
                selector.register(client, selectors.EVENT_READ)
        while selector.get_map():
            if not (ready := selector.select(PATIENCE)):
                raise Failed("the node neither answers nor closes a client")
            for key, _ in ready:
                selector.unregister(key.fileobj)


def unread_history(site: Site, connect: Callable[[], socket.socket], read: bytes) -> None:
    site.session().confirm_all(publishes(["log:1"] * 30, 30_000))
    read_nothing(connect, read)


def unread_http(site: Site) -> None:
    read = head("GET /v1/topics/log:1/history", site.bearer)
    unread_history(site, lambda: site.connect(site.node.http), read)


def unread_grpc(site: Site) -> None:
    read = grpc_message(field(1, "log:1"), END_STREAM)
    unread_history(site, lambda: site.grpc().open("PubSub/History").client, read)


def unread_lists(site: Site) -> None:
    room, metadata = field(1, "room"), field(4, "m" * 30_000)
    tracks = (grpc_request(TRACK, room, field(2, str(n)), metadata) for n in range(30))
    site.session().confirm_all(tracks)
    read_nothing(lambda: site.grpc().open("Presence/List").client, grpc_message(room, END_STREAM))


def patterns(site: Site) -> None:
    globs = (field(2, f"{number}:*") for number in range(90_000))
    hoard(site.session(), (grpc_request(SUBSCRIBE, glob) for glob in globs))


def live_parts(site: Site) -> None:
    """A page shows 20 MB of HTML, which is twice what the node may keep."""
    page = site.connect(site.web, reads=True)
    exchange(page, head("GET /v1/live/websocket?vsn=2.0.0", *UPGRADE), b"\r\n\r\n")
    for number in range(40):
        topic = f"lv:Part-{number}"
        token = site.sign(subscribe=[topic], live={"name": "Part", "args": {"n": number}})
        exchange(page, join(topic, session=token), b"xEND")
    [kept] = re.findall(r"(?m)^waxwing_live_html_bytes\S* (\d+)", site.node.get("/metrics"))
    if not 0 < int(kept) <= 10 << 20:
        raise Failed(f"the node keeps {kept} bytes of HTML")


def unread_replays(site: Site) -> None:
    since = field(3, field(1, "log:1"), field(2, "1h"))
    read = grpc_message(field(1, "log:1") + since, END_STREAM)
    site.session().confirm_all(publishes(["log:1"] * 100, 30_000))
    read_nothing(lambda: site.grpc().open("PubSub/Subscribe").client, read)


def frozen_peer(site: Site) -> None:
    """Publishes 120 MB for a subscriber whose node acknowledges nothing."""
    site.session(site.peer).confirm(grpc_request(SUBSCRIBE, field(1, "far")))
    session = site.session()
    os.kill(site.peer.pid, signal.SIGSTOP)
    try:
        session.confirm_all(publishes(["far"] * 1_200, 100_000))
    finally:
        os.kill(site.peer.pid, signal.SIGCONT)


def unanswered_requests(site: Site) -> None:
    topics = [f"service-{number}" for number in range(40)]
    for topic in topics:
        group_member(site, topic)
    payload = field(2, "x" * 100_000)
    site.session().confirm_all(grpc_request(CALL, field(1, it), payload) for it in topics * 30)


def unread_replies(site: Site) -> None:
    service, addresses = site.session(), list[bytes]()
    service.confirm(
        grpc_request(JOIN_GROUP, "billing") + grpc_request(SUBSCRIBE, field(1, "service"))
    )
    for _ in range(40):
        site.session(reads=False).confirm(grpc_request(CALL, field(1, "service")) * 30)

    def has_all() -> bool:
        headers = re.finditer(rb"(?s)waxwing-reply-to\x12(.)", service.confirm(b""))
        addresses.extend(it.string[it.end() :][: ord(it[1])] for it in headers)
        return len(addresses) == 40 * 30

    wait_until("the service receives all requests", PATIENCE, has_all)
    payload = field(2, "x" * 100_000)
    service.confirm_all(grpc_request(RESPOND, field(1, it), payload) for it in addresses)


def handler_calls(tenants: int, site: Site) -> None:
    """60 pages send 2.4 MB of events each to a handler that does not answer."""
    tokens = (site.sign(namespace=f"tenant-{n % tenants}") for n in range(60))
    pages = [site.page("ask:1", token) for token in tokens]
    event = text_frame(["1", None, "ask:1", "move", {"text": "x" * 60_000}])
    for page in pages * 40:
        with suppress(ConnectionError):
            page.sendall(event)


def tenants(site: Site) -> None:
    reset, publish = command("RESET"), command("PUBLISH", "news", "1")
    logins = (command("AUTH", f"tenant-{number}", site.key) for number in range(25_500))
    pipeline_redis(site, (reset + login + publish for login in logins))
    [usage] = json.loads(site.node.get("/status/usage"))["nodes"]
    if not usage["overflowed"]:
        raise Failed(f"the node has a meter for each of {len(usage['namespaces'])} tenants")


def incidents(site: Site) -> None:
    """The node refuses each publish, because its topic is too long."""
    site.session().confirm_all(publishes((long_name(n, 8_000) for n in range(15_000)), 1))


def scripts(site: Site) -> None:
    sources = [f"redis.call('publish', KEYS[1], ARGV[{number}])" for number in range(1, 11_000)]
    pipeline_redis(site, (command("SCRIPT", "LOAD", source) for source in sources))
    first, last = (hashlib.sha1(sources[at].encode()).hexdigest() for at in (0, -1))
    exchange(site.redis(), command("SCRIPT", "EXISTS", first, last), b":0\r\n:1\r\n")
