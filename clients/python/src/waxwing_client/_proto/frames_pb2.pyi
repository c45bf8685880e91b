"""Messages of waxwing/v1/frames.proto. Written by scripts/generate.py."""

import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Confirm(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CONFIRM_NONE: _ClassVar[Confirm]
    CONFIRM_NODE: _ClassVar[Confirm]
    CONFIRM_CLUSTER: _ClassVar[Confirm]
CONFIRM_NONE: Confirm
CONFIRM_NODE: Confirm
CONFIRM_CLUSTER: Confirm

class ClientFrame(_message.Message):
    __slots__ = ("requests",)
    requests: _containers.RepeatedCompositeFieldContainer[Request]
    def __init__(self, requests: _Optional[_Iterable[_Union[Request, _Mapping]]] = ...) -> None: ...

class ServerFrame(_message.Message):
    __slots__ = ("events",)
    events: _containers.RepeatedCompositeFieldContainer[Event]
    def __init__(self, events: _Optional[_Iterable[_Union[Event, _Mapping]]] = ...) -> None: ...

class Request(_message.Message):
    __slots__ = ("id", "hello", "subscribe", "unsubscribe", "publish", "track", "update", "untrack", "watch", "unwatch", "credit", "bye", "join_group", "call", "respond", "stop_taking", "prefetch")
    id: int
    hello: Hello
    subscribe: SubscribeRequest
    unsubscribe: SubscribeRequest
    publish: PublishRequest
    track: TrackRequest
    update: TrackRequest
    untrack: UntrackRequest
    watch: WatchRequest
    unwatch: WatchRequest
    credit: int
    bye: Bye
    join_group: str
    call: CallRequest
    respond: CallResponse
    stop_taking: StopTaking
    prefetch: int
    def __init__(self, id: _Optional[int] = ..., hello: _Optional[_Union[Hello, _Mapping]] = ..., subscribe: _Optional[_Union[SubscribeRequest, _Mapping]] = ..., unsubscribe: _Optional[_Union[SubscribeRequest, _Mapping]] = ..., publish: _Optional[_Union[PublishRequest, _Mapping]] = ..., track: _Optional[_Union[TrackRequest, _Mapping]] = ..., update: _Optional[_Union[TrackRequest, _Mapping]] = ..., untrack: _Optional[_Union[UntrackRequest, _Mapping]] = ..., watch: _Optional[_Union[WatchRequest, _Mapping]] = ..., unwatch: _Optional[_Union[WatchRequest, _Mapping]] = ..., credit: _Optional[int] = ..., bye: _Optional[_Union[Bye, _Mapping]] = ..., join_group: _Optional[str] = ..., call: _Optional[_Union[CallRequest, _Mapping]] = ..., respond: _Optional[_Union[CallResponse, _Mapping]] = ..., stop_taking: _Optional[_Union[StopTaking, _Mapping]] = ..., prefetch: _Optional[int] = ...) -> None: ...

class StopTaking(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Event(_message.Message):
    __slots__ = ("welcome", "reply", "batch", "gap", "presence", "go_away", "mark", "endpoints")
    welcome: Welcome
    reply: Reply
    batch: Batch
    gap: Gap
    presence: PresenceEvent
    go_away: GoAway
    mark: Mark
    endpoints: Endpoints
    def __init__(self, welcome: _Optional[_Union[Welcome, _Mapping]] = ..., reply: _Optional[_Union[Reply, _Mapping]] = ..., batch: _Optional[_Union[Batch, _Mapping]] = ..., gap: _Optional[_Union[Gap, _Mapping]] = ..., presence: _Optional[_Union[PresenceEvent, _Mapping]] = ..., go_away: _Optional[_Union[GoAway, _Mapping]] = ..., mark: _Optional[_Union[Mark, _Mapping]] = ..., endpoints: _Optional[_Union[Endpoints, _Mapping]] = ...) -> None: ...

class Hello(_message.Message):
    __slots__ = ("resume_token", "client", "linger", "epoch", "overlap", "name", "can_move")
    resume_token: bytes
    client: str
    linger: _duration_pb2.Duration
    epoch: int
    overlap: bool
    name: str
    can_move: bool
    def __init__(self, resume_token: _Optional[bytes] = ..., client: _Optional[str] = ..., linger: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., epoch: _Optional[int] = ..., overlap: _Optional[bool] = ..., name: _Optional[str] = ..., can_move: _Optional[bool] = ...) -> None: ...

class Bye(_message.Message):
    __slots__ = ("keep_session",)
    keep_session: bool
    def __init__(self, keep_session: _Optional[bool] = ...) -> None: ...

class Welcome(_message.Message):
    __slots__ = ("session_id", "resume_token", "resumed", "epoch", "node", "endpoints")
    session_id: str
    resume_token: bytes
    resumed: bool
    epoch: int
    node: str
    endpoints: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, session_id: _Optional[str] = ..., resume_token: _Optional[bytes] = ..., resumed: _Optional[bool] = ..., epoch: _Optional[int] = ..., node: _Optional[str] = ..., endpoints: _Optional[_Iterable[str]] = ...) -> None: ...

class Endpoints(_message.Message):
    __slots__ = ("addresses",)
    addresses: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, addresses: _Optional[_Iterable[str]] = ...) -> None: ...

class Reply(_message.Message):
    __slots__ = ("id", "error", "topics", "publish", "ref", "payload")
    id: int
    error: Error
    topics: _containers.RepeatedCompositeFieldContainer[TopicResult]
    publish: PublishResponse
    ref: str
    payload: bytes
    def __init__(self, id: _Optional[int] = ..., error: _Optional[_Union[Error, _Mapping]] = ..., topics: _Optional[_Iterable[_Union[TopicResult, _Mapping]]] = ..., publish: _Optional[_Union[PublishResponse, _Mapping]] = ..., ref: _Optional[str] = ..., payload: _Optional[bytes] = ...) -> None: ...

class CallRequest(_message.Message):
    __slots__ = ("topic", "payload", "event", "headers", "timeout_ms")
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    topic: str
    payload: bytes
    event: str
    headers: _containers.ScalarMap[str, str]
    timeout_ms: int
    def __init__(self, topic: _Optional[str] = ..., payload: _Optional[bytes] = ..., event: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ..., timeout_ms: _Optional[int] = ...) -> None: ...

class CallResponse(_message.Message):
    __slots__ = ("reply_to", "payload", "error")
    reply_to: str
    payload: bytes
    error: str
    def __init__(self, reply_to: _Optional[str] = ..., payload: _Optional[bytes] = ..., error: _Optional[str] = ...) -> None: ...

class Error(_message.Message):
    __slots__ = ("code", "message", "hint")
    code: str
    message: str
    hint: str
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., hint: _Optional[str] = ...) -> None: ...

class TopicResult(_message.Message):
    __slots__ = ("topic", "confirmed", "members", "error", "position", "recovered", "reason", "latest")
    topic: str
    confirmed: int
    members: int
    error: Error
    position: str
    recovered: bool
    reason: str
    latest: bool
    def __init__(self, topic: _Optional[str] = ..., confirmed: _Optional[int] = ..., members: _Optional[int] = ..., error: _Optional[_Union[Error, _Mapping]] = ..., position: _Optional[str] = ..., recovered: _Optional[bool] = ..., reason: _Optional[str] = ..., latest: _Optional[bool] = ...) -> None: ...

class SubscribeRequest(_message.Message):
    __slots__ = ("topics", "patterns", "since")
    class SinceEntry(_message.Message):
        __slots__ = ("key", "value")
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    topics: _containers.RepeatedScalarFieldContainer[str]
    patterns: _containers.RepeatedScalarFieldContainer[str]
    since: _containers.ScalarMap[str, str]
    def __init__(self, topics: _Optional[_Iterable[str]] = ..., patterns: _Optional[_Iterable[str]] = ..., since: _Optional[_Mapping[str, str]] = ...) -> None: ...

class PublishRequest(_message.Message):
    __slots__ = ("topic", "payload", "text", "event", "headers", "confirm", "exclude_self", "only_node", "trace", "once")
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    topic: str
    payload: bytes
    text: str
    event: str
    headers: _containers.ScalarMap[str, str]
    confirm: Confirm
    exclude_self: bool
    only_node: str
    trace: bool
    once: str
    def __init__(self, topic: _Optional[str] = ..., payload: _Optional[bytes] = ..., text: _Optional[str] = ..., event: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ..., confirm: _Optional[_Union[Confirm, str]] = ..., exclude_self: _Optional[bool] = ..., only_node: _Optional[str] = ..., trace: _Optional[bool] = ..., once: _Optional[str] = ...) -> None: ...

class PublishResponse(_message.Message):
    __slots__ = ("id", "members", "subscriptions", "unknown", "trace", "copies", "stored", "repeated")
    id: str
    members: int
    subscriptions: int
    unknown: int
    trace: _containers.RepeatedCompositeFieldContainer[MemberTrace]
    copies: int
    stored: bool
    repeated: bool
    def __init__(self, id: _Optional[str] = ..., members: _Optional[int] = ..., subscriptions: _Optional[int] = ..., unknown: _Optional[int] = ..., trace: _Optional[_Iterable[_Union[MemberTrace, _Mapping]]] = ..., copies: _Optional[int] = ..., stored: _Optional[bool] = ..., repeated: _Optional[bool] = ...) -> None: ...

class MemberTrace(_message.Message):
    __slots__ = ("node", "subscriptions", "took", "interested")
    node: str
    subscriptions: int
    took: _duration_pb2.Duration
    interested: bool
    def __init__(self, node: _Optional[str] = ..., subscriptions: _Optional[int] = ..., took: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., interested: _Optional[bool] = ...) -> None: ...

class Batch(_message.Message):
    __slots__ = ("topic", "origin", "messages")
    topic: str
    origin: str
    messages: _containers.RepeatedCompositeFieldContainer[Message]
    def __init__(self, topic: _Optional[str] = ..., origin: _Optional[str] = ..., messages: _Optional[_Iterable[_Union[Message, _Mapping]]] = ...) -> None: ...

class Message(_message.Message):
    __slots__ = ("id", "seq", "time", "event", "headers", "payload")
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    id: str
    seq: int
    time: _timestamp_pb2.Timestamp
    event: str
    headers: _containers.ScalarMap[str, str]
    payload: bytes
    def __init__(self, id: _Optional[str] = ..., seq: _Optional[int] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., event: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ..., payload: _Optional[bytes] = ...) -> None: ...

class Mark(_message.Message):
    __slots__ = ("topic", "position")
    topic: str
    position: str
    def __init__(self, topic: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class Gap(_message.Message):
    __slots__ = ("topics", "origin", "missing", "reason", "certain")
    class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        REASON_UNSPECIFIED: _ClassVar[Gap.Reason]
        SLOW_SUBSCRIBER: _ClassVar[Gap.Reason]
        LINK: _ClassVar[Gap.Reason]
        MEMBER_LOST: _ClassVar[Gap.Reason]
        RECONNECTED: _ClassVar[Gap.Reason]
    REASON_UNSPECIFIED: Gap.Reason
    SLOW_SUBSCRIBER: Gap.Reason
    LINK: Gap.Reason
    MEMBER_LOST: Gap.Reason
    RECONNECTED: Gap.Reason
    topics: _containers.RepeatedScalarFieldContainer[str]
    origin: str
    missing: int
    reason: Gap.Reason
    certain: bool
    def __init__(self, topics: _Optional[_Iterable[str]] = ..., origin: _Optional[str] = ..., missing: _Optional[int] = ..., reason: _Optional[_Union[Gap.Reason, str]] = ..., certain: _Optional[bool] = ...) -> None: ...

class TrackRequest(_message.Message):
    __slots__ = ("topic", "key", "id", "meta", "revision", "restores")
    topic: str
    key: str
    id: str
    meta: bytes
    revision: int
    restores: bool
    def __init__(self, topic: _Optional[str] = ..., key: _Optional[str] = ..., id: _Optional[str] = ..., meta: _Optional[bytes] = ..., revision: _Optional[int] = ..., restores: _Optional[bool] = ...) -> None: ...

class UntrackRequest(_message.Message):
    __slots__ = ("topic", "key", "id", "linger")
    topic: str
    key: str
    id: str
    linger: _duration_pb2.Duration
    def __init__(self, topic: _Optional[str] = ..., key: _Optional[str] = ..., id: _Optional[str] = ..., linger: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class WatchRequest(_message.Message):
    __slots__ = ("topic", "counts_only")
    topic: str
    counts_only: bool
    def __init__(self, topic: _Optional[str] = ..., counts_only: _Optional[bool] = ...) -> None: ...

class PresenceEntry(_message.Message):
    __slots__ = ("key", "id", "ref", "prev_ref", "meta", "node", "since", "first_of_key", "last_of_key", "orphaned", "leaves_in")
    key: str
    id: str
    ref: str
    prev_ref: str
    meta: bytes
    node: str
    since: _timestamp_pb2.Timestamp
    first_of_key: bool
    last_of_key: bool
    orphaned: bool
    leaves_in: _duration_pb2.Duration
    def __init__(self, key: _Optional[str] = ..., id: _Optional[str] = ..., ref: _Optional[str] = ..., prev_ref: _Optional[str] = ..., meta: _Optional[bytes] = ..., node: _Optional[str] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., first_of_key: _Optional[bool] = ..., last_of_key: _Optional[bool] = ..., orphaned: _Optional[bool] = ..., leaves_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class PresenceEvent(_message.Message):
    __slots__ = ("topic", "snapshot", "more", "joins", "updates", "leaves", "count", "version", "reset")
    topic: str
    snapshot: bool
    more: bool
    joins: _containers.RepeatedCompositeFieldContainer[PresenceEntry]
    updates: _containers.RepeatedCompositeFieldContainer[PresenceEntry]
    leaves: _containers.RepeatedCompositeFieldContainer[PresenceEntry]
    count: CountResponse
    version: str
    reset: bool
    def __init__(self, topic: _Optional[str] = ..., snapshot: _Optional[bool] = ..., more: _Optional[bool] = ..., joins: _Optional[_Iterable[_Union[PresenceEntry, _Mapping]]] = ..., updates: _Optional[_Iterable[_Union[PresenceEntry, _Mapping]]] = ..., leaves: _Optional[_Iterable[_Union[PresenceEntry, _Mapping]]] = ..., count: _Optional[_Union[CountResponse, _Mapping]] = ..., version: _Optional[str] = ..., reset: _Optional[bool] = ...) -> None: ...

class CountResponse(_message.Message):
    __slots__ = ("presences", "keys")
    presences: int
    keys: int
    def __init__(self, presences: _Optional[int] = ..., keys: _Optional[int] = ...) -> None: ...

class GoAway(_message.Message):
    __slots__ = ("reason", "grace", "endpoints")
    reason: str
    grace: _duration_pb2.Duration
    endpoints: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, reason: _Optional[str] = ..., grace: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., endpoints: _Optional[_Iterable[str]] = ...) -> None: ...
