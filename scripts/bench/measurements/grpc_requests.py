"""Single requests over gRPC, without the work of Waxwing's client. Needs its Python package."""

from __future__ import annotations

import itertools
import queue
from collections import deque
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

import grpc
from nodes import Failed
from waxwing_client._proto import frames_pb2

from measurements.site import BODY
from measurements.tools import PATIENCE_S

PAYLOAD = BODY.encode()
#: A node holds back the changes of a topic that has just changed, so presences take turns.
ROOMS = [f"room:{number}" for number in range(200)]


class Session:
    """A session on a connection of its own."""

    def __init__(self, stack: ExitStack, address: str, key: str):
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.http2.bdp_probe", 0)]
        options += [("grpc.enable_http_proxy", 0)]
        self.channel = stack.enter_context(grpc.insecure_channel(address, options))
        self.metadata = (("authorization", f"Bearer {key}"),)
        self.ids = itertools.count(1)
        self.events: deque[Any] = deque()
        self.requests: queue.SimpleQueue[bytes] = queue.SimpleQueue()
        stack.callback(self.requests.put, b"")
        call: Any = self.channel.stream_stream("/waxwing.v1.Session/Open")
        self.frames = call(iter(self.requests.get, b""), PATIENCE_S, self.metadata)
        self.send(hello={})
        self.next("welcome")

    def send(self, **request: object) -> None:
        frame = frames_pb2.ClientFrame(requests=[request])
        self.requests.put(frame.SerializeToString())

    def next(self, kind: str) -> Any:
        """The next event of this kind."""
        while True:
            while not self.events:
                self.events.extend(frames_pb2.ServerFrame.FromString(next(self.frames)).events)
            event = self.events.popleft()
            if event.reply.HasField("error"):
                raise Failed(event.reply.error.message)
            if event.HasField(kind):
                return getattr(event, kind)

    def request(self, **request: object) -> None:
        self.send(id=next(self.ids), **request)
        self.next("reply")


def request_and_reply(worker: Session, caller: Session) -> Callable[[], None]:
    worker.request(join_group="workers")
    worker.request(subscribe={"topics": ["work"]})

    def once() -> None:
        caller.send(id=next(caller.ids), call={"topic": "work", "payload": PAYLOAD})
        [message] = worker.next("batch").messages
        worker.send(respond={"reply_to": message.headers["waxwing-reply-to"], "payload": PAYLOAD})
        caller.next("reply")

    return once


def unary_publish(subscriber: Session, publisher: Session) -> Callable[[], None]:
    subscriber.request(subscribe={"topics": ["prices"]})
    call: Any = publisher.channel.unary_unary("/waxwing.v1.PubSub/Publish")
    message = frames_pb2.PublishRequest(topic="prices", payload=PAYLOAD).SerializeToString()

    def once() -> None:
        call(message, PATIENCE_S, publisher.metadata)
        subscriber.next("batch")

    return once


def track(watcher: Session, member: Session) -> Callable[[], None]:
    for room in ROOMS:
        watcher.request(watch={"topic": room})
    rooms = enumerate(itertools.cycle(ROOMS))

    def once() -> None:
        number, room = next(rooms)
        member.request(track={"topic": room, "key": f"u{number}", "meta": PAYLOAD})
        while all(joined.key != f"u{number}" for joined in watcher.next("presence").joins):
            pass

    return once


REQUESTS = {"request": request_and_reply, "unary": unary_publish, "track": track}
