"""Messages of waxwing/v1/control.proto. Written by scripts/generate.py."""

import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AcquireLeaseRequest(_message.Message):
    __slots__ = ("name", "ttl", "session", "owner", "note", "wait")
    name: str
    ttl: _duration_pb2.Duration
    session: bytes
    owner: bytes
    note: str
    wait: _duration_pb2.Duration
    def __init__(self, name: _Optional[str] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., session: _Optional[bytes] = ..., owner: _Optional[bytes] = ..., note: _Optional[str] = ..., wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class AcquireLeaseResponse(_message.Message):
    __slots__ = ("granted", "token", "owner", "held")
    granted: bool
    token: int
    owner: bytes
    held: LeaseInfo
    def __init__(self, granted: _Optional[bool] = ..., token: _Optional[int] = ..., owner: _Optional[bytes] = ..., held: _Optional[_Union[LeaseInfo, _Mapping]] = ...) -> None: ...

class RenewLeaseRequest(_message.Message):
    __slots__ = ("name", "session", "owner", "token", "ttl")
    name: str
    session: bytes
    owner: bytes
    token: int
    ttl: _duration_pb2.Duration
    def __init__(self, name: _Optional[str] = ..., session: _Optional[bytes] = ..., owner: _Optional[bytes] = ..., token: _Optional[int] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class RenewLeaseResponse(_message.Message):
    __slots__ = ("token",)
    token: int
    def __init__(self, token: _Optional[int] = ...) -> None: ...

class ReleaseLeaseRequest(_message.Message):
    __slots__ = ("name", "session", "owner", "token")
    name: str
    session: bytes
    owner: bytes
    token: int
    def __init__(self, name: _Optional[str] = ..., session: _Optional[bytes] = ..., owner: _Optional[bytes] = ..., token: _Optional[int] = ...) -> None: ...

class ReleaseLeaseResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListLeasesRequest(_message.Message):
    __slots__ = ("prefix", "limit", "page_token")
    prefix: str
    limit: int
    page_token: str
    def __init__(self, prefix: _Optional[str] = ..., limit: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListLeasesResponse(_message.Message):
    __slots__ = ("leases", "total", "applied", "next_page_token", "fresh")
    leases: _containers.RepeatedCompositeFieldContainer[LeaseInfo]
    total: int
    applied: int
    next_page_token: str
    fresh: bool
    def __init__(self, leases: _Optional[_Iterable[_Union[LeaseInfo, _Mapping]]] = ..., total: _Optional[int] = ..., applied: _Optional[int] = ..., next_page_token: _Optional[str] = ..., fresh: _Optional[bool] = ...) -> None: ...

class WatchLeasesRequest(_message.Message):
    __slots__ = ("prefix", "name")
    prefix: str
    name: str
    def __init__(self, prefix: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class LeaseEvent(_message.Message):
    __slots__ = ("held", "free", "current", "fresh")
    held: LeaseInfo
    free: str
    current: bool
    fresh: bool
    def __init__(self, held: _Optional[_Union[LeaseInfo, _Mapping]] = ..., free: _Optional[str] = ..., current: _Optional[bool] = ..., fresh: _Optional[bool] = ...) -> None: ...

class LeaseInfo(_message.Message):
    __slots__ = ("namespace", "name", "token", "ttl", "note", "since", "session_id", "node", "state")
    namespace: str
    name: str
    token: int
    ttl: _duration_pb2.Duration
    note: str
    since: _timestamp_pb2.Timestamp
    session_id: str
    node: str
    state: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., token: _Optional[int] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., note: _Optional[str] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., session_id: _Optional[str] = ..., node: _Optional[str] = ..., state: _Optional[str] = ...) -> None: ...

class RemoveUserRequest(_message.Message):
    __slots__ = ("user", "topic", "refuse_for")
    user: str
    topic: str
    refuse_for: _duration_pb2.Duration
    def __init__(self, user: _Optional[str] = ..., topic: _Optional[str] = ..., refuse_for: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class RemoveUserResponse(_message.Message):
    __slots__ = ("unconfirmed",)
    unconfirmed: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, unconfirmed: _Optional[_Iterable[str]] = ...) -> None: ...
