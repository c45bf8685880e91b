"""Answers the calls of nodes, so that your application decides who joins, and what events do.

    routes = Routes()

    @routes.join("room:*")
    def may_join(call: Call):
        if call.user not in MEMBERS:
            return refuse("stranger", "only members may join")

    status, body = respond(routes, None, request.headers, request.body)

In Django, `waxwing_client.django.handler` makes a view of the routes.
"""

from __future__ import annotations

import base64
import binascii
import hmac
import logging
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from inspect import isawaitable
from typing import TYPE_CHECKING, Any, Literal, TypeVar

from ._app import COPY, VARIABLE, find_app
from ._jobs import error_text
from ._json import DEPTH_MAX, dumps, loads_flat, names_of, objects_of, utf8
from ._pattern import matches
from ._runs import Run, marked
from ._tenant import in_tenant
from ._trace import in_trace
from .errors import SettingError, WaxwingError

if TYPE_CHECKING:
    from .state import StateTopic

Answer = Mapping[str, Any] | None
Effect = dict[str, Any]

#: Older requests are refused, because they may be recorded copies.
_AGE_SECONDS_MAX = 300.0
#: Nodes refuse a longer response.
_RESPONSE_BYTES_MAX = 1 << 20
#: After this many bytes of answers, each further run of a request answers only its first event.
_RUNS_BYTES_MAX = _RESPONSE_BYTES_MAX // 2
_OCCUPANCY = ("occupied", "vacated", "member_added", "member_removed")
_UNREADABLE = f"the payload has more than {DEPTH_MAX} levels, or a number with too many digits"


@dataclass(frozen=True)
class Call:
    """What a page does: it joins a topic, sends an event, or has left. Jobs and timers, too.

    Topics in the app's `occupancy` also cause the calls from `occupied` to `member_removed`.
    """

    type: Literal[
        "join",
        "event",
        "leave",
        "job",
        "timer",
        "occupied",
        "vacated",
        "member_added",
        "member_removed",
    ]
    #: Stays the same when a node repeats the call.
    id: str
    topic: str
    #: The tenant. Two tenants can have topics and users with the same name.
    namespace: str
    #: Identifies the page, also after a reload. Empty if the call is not from a page.
    client: str
    #: When the node created the call, in milliseconds since 1970.
    time: int
    #: Rises with each join of this client. In occupancy, an end has the epoch of its beginning.
    epoch: int | None = None
    #: The user that the token names, or the presence key of an added or removed member.
    user: str | None = None
    info: Any = None
    event: str = ""
    #: What the page has sent: a JSON value, or bytes.
    payload: Any = None
    #: In a join: whether the client has not left since its last join, for example after a reload.
    returns: bool = False
    #: In a call for a live part: all its members. Its `type` begins with `live_`.
    live: dict[str, Any] | None = None
    queue: str = ""
    #: In a job: its name in the queue. A job has no `topic` and no `client`.
    kind: str = ""
    group: str = ""
    #: In a job or a topic with state: the number of this attempt, from 1.
    attempt: int = 0
    #: In a topic with state: the stored JSON, or None.
    state: Any = None
    #: Rises with each stored state, from 0. None if the topic's rule has no `state`.
    version: int | None = None
    #: In an event from another topic: that topic.
    from_topic: str | None = None
    #: In a timer: when it was due, in milliseconds since 1970. An outage makes `time` later.
    due: int | None = None
    #: In a job that a node pushes: the seconds that the node waits for the answer.
    timeout: float | None = None
    #: In a job that a node pushes: how many jobs of its queue may run at a time.
    concurrency: int | None = None
    #: In a job or a stored event: the W3C trace of its sender.
    traceparent: str | None = field(default=None, kw_only=True)
    #: In a job: its idempotency key. Unlike `id`, no job repeats it after a database failover.
    uid: str = field(default="", kw_only=True)


_Decide = TypeVar("_Decide", bound=Callable[[Call], Answer | Awaitable[Answer]])
_Topic = TypeVar("_Topic", bound="type[StateTopic]")


class Routes:
    """Passes each call to the first function whose type, pattern and event match.

    A function returns `accept(...)`, `refuse(...)`, or None to accept. In Django, it may be
    asynchronous. A join or an event without a route is refused with the reason `no_route`.
    """

    def __init__(self) -> None:
        self._routes: list[tuple[str, str, str, Callable[[Call], Any]]] = []

    def join(self, pattern: str) -> Callable[[_Decide], _Decide]:
        """Decorate the function that decides who joins these topics: `@routes.join("room:*")`."""
        return self._route("join", pattern, "*")

    def event(self, pattern: str, event: str) -> Callable[[_Decide], _Decide]:
        """Decorate the function for an event in these topics. The name `*` stands for all."""
        return self._route("event", pattern, event)

    def leave(self, pattern: str) -> Callable[[_Decide], _Decide]:
        """Decorate the function for pages that have left these topics."""
        return self._route("leave", pattern, "*")

    def occupied(self, pattern: str) -> Callable[[_Decide], _Decide]:
        """Decorate the function for topics that get their first subscriber or presence."""
        return self._route("occupied", pattern, "*")

    def vacated(self, pattern: str) -> Callable[[_Decide], _Decide]:
        """Decorate the function for topics that have lost their last subscriber or presence."""
        return self._route("vacated", pattern, "*")

    def member_added(self, pattern: str) -> Callable[[_Decide], _Decide]:
        """Decorate the function for users who get their first presence in a topic."""
        return self._route("member_added", pattern, "*")

    def member_removed(self, pattern: str) -> Callable[[_Decide], _Decide]:
        """Decorate the function for users who have lost their last presence in a topic."""
        return self._route("member_removed", pattern, "*")

    def state(self, topic: _Topic) -> _Topic:
        """Pass all calls for the pattern of a `StateTopic` to this class: `routes.state(Meter)`."""
        if not topic._pattern:
            raise TypeError(f'write class {topic.__name__}(StateTopic, pattern="NAME:*")')
        for type in ("join", "event", "leave", "timer"):
            self._route(type, topic._pattern, "*")(topic._answer)
        return topic

    def __call__(self, call: Call) -> Any:
        """Return the answer to a call. It is awaitable if its function is asynchronous."""
        for type, pattern, event, function in self._routes:
            if type == call.type and event in ("*", call.event) and matches(pattern, call.topic):
                with in_tenant(call.namespace):
                    return _checked(call, function(call))
        if call.type == "leave" or call.type in _OCCUPANCY:
            return None
        if call.type == "job":
            hint = 'use @job and a worker, or answer calls of the type job with {"status": "done"}'
            return {"status": "error", "error": f"Routes runs no jobs; {hint}"}
        if call.version is not None and not call.client:
            # A refusal would drop the event, and its sender may read no reply.
            hint = "define a StateTopic in topics.py of a Django app, or pass it to Routes.state"
            return {"status": "failed", "error": f"the topic has no route; {hint}"}
        return refuse("no_route", f"the handler has no route for this {call.type}")

    def _route(self, type: str, pattern: str, event: str) -> Callable[[_Decide], _Decide]:
        if not all(it and isinstance(it, str) for it in (pattern, event)):
            raise TypeError(f'a route needs texts, as in @routes.{type}("room:*", ...)')

        def add(function: _Decide) -> _Decide:
            self._routes.append((type, pattern, event, function))
            return function

        return add


def _checked(call: Call, answer: object) -> object:
    """Raise an error for an answer such as False, which would accept the call."""

    async def later(pending: Awaitable[object]) -> object:
        with in_tenant(call.namespace):
            return _checked(call, await pending)

    if isawaitable(answer):
        return later(answer)
    if call.type in _OCCUPANCY:
        return None
    # Only a topic with state reads the answer to a leave. JSON may not hold other results.
    if call.type == "leave" and (call.version is None or not isinstance(answer, Mapping)):
        return None
    if answer is None or isinstance(answer, Mapping):
        return answer
    raise TypeError(f"a route returns a {type(answer).__name__}; return accept() or refuse(...)")


@dataclass(frozen=True)
class Request:
    """The calls of one request, which must all be answered."""

    calls: list[Call]
    is_list: bool
    #: The places of the calls that Python can't read. They are not in `calls`.
    unreadable: tuple[int, ...] = ()
    #: The places and the answers of unreadable calls and of probes.
    _answered: tuple[tuple[int, Answer], ...] = ()
    #: The probes that carry a run, by their places.
    _runs: Mapping[int, Run] = field(default_factory=dict, compare=False)

    def answer(self, answers: Sequence[Answer]) -> bytes:
        """Return the body of the response, which has the status 200."""
        return self._body(answers, takes_runs=False)

    def _events(self) -> Iterator[tuple[Run, Call]]:
        """Yield the calls of all runs. Pass each answer to `Run.add` before the next call."""
        room = _RUNS_BYTES_MAX
        for run in self._runs.values():
            with suppress(KeyError, TypeError, ValueError):  # A run ends before an unreadable call.
                for row in run.rows(room):
                    yield run, _call(row)
            room -= run.size

    def _body(self, answers: Sequence[Answer], *, takes_runs: bool) -> bytes:
        bodies = [answer or {} for answer in answers]
        for index, (call, answer) in enumerate(zip(self.calls, bodies, strict=False)):
            if _is_stored(call) and isinstance(answer, Mapping):
                bodies[index] = marked(answer, takes_runs)
        for index, known in self._answered:
            bodies.insert(index, self._runs[index].answer() if index in self._runs else known or {})
        body = utf8(dumps(bodies if self.is_list else bodies[0]))
        if self.is_list and len(body) > _RESPONSE_BYTES_MAX:
            return utf8(dumps(_drop_records(bodies, len(body) - _RESPONSE_BYTES_MAX)))
        return body


def _is_stored(call: Call) -> bool:
    return call.version is not None and call.type != "join"


def _failure(call: Call, error: Exception, logger: str = "waxwing_client") -> dict[str, Any]:
    """Log an exception, and return an answer that fails no other call of the request."""
    logging.getLogger(logger).error("%s (%.200r) failed", call.id, call.topic, exc_info=error)
    if not _is_stored(call):
        return {"status": "error", "response": {"reason": "handler_failed"}, "retry": True}
    return {"status": "failed", "error": error_text(f"{type(error).__name__}: {error}")}


def _drop_records(answers: Sequence[Mapping[str, Any]], excess: int) -> list[dict[str, Any]]:
    """Remove the largest results and tracebacks. A refused response would repeat all its jobs."""
    copies = [dict(it) for it in answers]
    records = [
        (len(utf8(dumps(it[name]))), index, name)
        for index, it in enumerate(copies)
        for name in it.keys() & {"result", "traceback"}
    ]
    for size, index, name in sorted(records, reverse=True):
        if excess <= 0:
            break
        del copies[index][name]
        excess -= size
        text = "a job's %s is dropped, because the response exceeds 1 MiB; lower the queue's calls"
        logging.getLogger("waxwing_client").warning(text, name)
    return copies


def read(secret: str | None, headers: Mapping[str, str], body: bytes) -> Request:
    """Check the signature of a request, and return its calls.

    Without `secret`, that of `WAXWING_APP` counts. `body` must be as it arrived, before a framework
    parses it. After an error with the code `bad_signature`, answer with the status 401.
    """
    _verify(
        _secret_of_app() if secret is None else secret,
        {name.lower(): value for name, value in headers.items()},
        body,
    )
    is_list = body.lstrip().startswith(b"[")
    calls, unreadable, answered = [], [], list[tuple[int, Answer]]()
    runs = {}
    # The calls of a list come from different pages, so one payload must not fail the others.
    for index, text in enumerate(objects_of(body) if is_list else [body]):
        try:
            row = loads_flat(text, DEPTH_MAX + 1)
        except ValueError:
            unreadable.append(index)
            answered.append((index, _answer_unreadable(names_of(text))))
            continue
        if row.get("type") == "probe":
            answered.append((index, None))
            with suppress(KeyError, TypeError, ValueError):
                runs[index] = Run(row)
        else:
            calls.append(_call(row))
    return Request(calls, is_list, tuple(unreadable), tuple(answered), runs)


def _answer_unreadable(names: set[bytes]) -> Answer:
    """Refuse a call, unless the refusal would end a stored event for which no page waits."""
    if b"run" in names:
        return None
    if b"version" in names and b"client" not in names:
        return {"status": "failed", "error": f"the state or {_UNREADABLE}; use simpler values"}
    return refuse("bad_payload", _UNREADABLE)


def respond(
    function: Callable[[Call], Answer], secret: str | None, headers: Mapping[str, str], body: bytes
) -> tuple[int, bytes]:
    """Answer a request with `Routes` or a function. Return the status and the JSON body.

    If `function` raises an error, let your framework answer with the status 500. The node then
    repeats a leave or an occupancy call, and a page tries again.

    One request can carry several events of a topic with state. `function` receives one after the
    other, and an error then fails only its own event.
    """
    try:
        request = read(secret, headers, body)
    except WaxwingError as error:
        if error.code != "bad_signature":
            raise
        return 401, dumps({"error": str(error)}).encode()
    answers = []
    for call in request.calls:
        with in_trace(call.traceparent), in_tenant(call.namespace):
            answers.append(function(call))
    for run, call in request._events():
        with in_trace(call.traceparent), in_tenant(call.namespace):
            try:
                run.add(function(call))
            except Exception as error:
                run.add(_failure(call, error))
    return 200, request._body(answers, takes_runs=True)


def accept(*effects: Effect, **response: Any) -> Answer:
    """Accept a join or an event. The page receives `response`, and nodes carry out `effects`."""
    return {"status": "ok", "response": response, "effects": list(effects)}


def refuse(reason: str, message: str = "", *, retry: bool = False) -> Answer:
    """Refuse a join or an event. With `retry`, the page tries to join again."""
    response = {"reason": reason, "message": message}
    return {"status": "error", "response": response, "retry": retry}


def publish(event: str, payload: Any, *, topic: str | None = None) -> Effect:
    """Send an event to all clients of the topic, or of another one."""
    return {"type": "publish", "event": event, "payload": payload, "topic": topic}


def push(event: str, payload: Any) -> Effect:
    """Send an event to this page only."""
    return {"type": "push", "event": event, "payload": payload}


def track(meta: Mapping[str, Any]) -> Effect:
    """List the page as online in the topic, with this metadata."""
    return {"type": "track", "payload": dict(meta)}


def close() -> Effect:
    """Let the page leave the topic. It does not join again by itself."""
    return {"type": "close"}


def _secret_of_app() -> str:
    if app := find_app():
        return app.handler_secret
    raise SettingError(VARIABLE, f"it is not set, and has the secret of the handler; {COPY}")


def _key_of(secret: str) -> bytes:
    try:
        key = base64.b64decode(secret.strip().removeprefix("whsec_"), validate=True)
    except binascii.Error:
        key = b""
    if not key:
        hint = 'it begins with "whsec_", and base64 follows'
        raise ValueError(f"the secret of the handler is not valid: {hint}")
    return key


def _verify(secret: str, headers: Mapping[str, str], body: bytes) -> None:
    key = _key_of(secret)
    sent = headers.get("webhook-timestamp", "")
    signed = utf8(f"{headers.get('webhook-id', '')}.{sent}.") + body
    expected = b"v1," + base64.b64encode(hmac.digest(key, signed, "sha256"))
    given = utf8(headers.get("webhook-signature", "")).split()
    if not any(hmac.compare_digest(expected, signature) for signature in given):
        hint = "the nodes and this application must have the same secret"
        raise WaxwingError("the signature is wrong", code="bad_signature", hint=hint)
    if not sent.isdecimal() or abs(time.time() - int(sent)) > _AGE_SECONDS_MAX:
        hint = "check the clocks of the node and of this machine"
        raise WaxwingError("the request is too old", code="bad_signature", hint=hint)


def _call(row: dict[str, Any]) -> Call:
    payload = base64.b64decode(row["data"]) if "data" in row else row.get("payload")
    names = ("type", "id", "topic", "namespace", "client", "time", "epoch", "user", "info", "event")
    values = {name: row[name] for name in (*names, "traceparent") if name in row}
    if row.get("type") in ("live_render", "live_event", "live_url"):
        values = {"topic": "", "client": "", **values, "live": row}
    elif row.get("type") == "job":
        values |= {name: row[name] for name in ("queue", "kind", "group", "attempt")}
        values |= {name: row.get(name) for name in ("timeout", "concurrency")}
        values |= {"topic": "", "client": "", "uid": row.get("uid") or row["id"]}
    elif row.get("type") in _OCCUPANCY:
        values["client"] = ""
    elif "version" in row:
        of_state = ("state", "version", "attempt", "due")
        values |= {name: row[name] for name in of_state if name in row}
        values |= {"client": row.get("client") or "", "from_topic": row.get("from")}
    return Call(**values, payload=payload, returns=row.get("returns", False))
