"""Topics with state, as classes. They need no framework.

Each call has a new object, made from the stored JSON. A refusal or an exception leaves out the
state and all effects.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import datetime, timedelta, timezone
from inspect import iscoroutinefunction
from typing import Any, ClassVar, TypeVar

from . import handlers
from ._annotations import arguments_of, attributes_of, member_of
from ._convert import convert, plain
from ._jobs import event_row, job_row
from ._own_topic import running
from ._pattern import matches
from ._tenant import in_tenant
from .errors import WaxwingError
from .handlers import Call, Effect, _failure
from .model import Identifier

_Method = TypeVar("_Method", bound=Callable[..., Any])

#: The classes with a pattern, by their paths.
_classes: dict[str, type[StateTopic]] = {}


class Refused(WaxwingError):
    """Raise it to refuse an event: `Refused("sold_out", "No ticket is left")`.

    The state stays. A topic with state also drops its effects, and replies with the reason.

    For a live part, the page receives the event `waxwing:error` with the reason. In a render, it
    ends the part. In Django, `PermissionDenied` has the reason `forbidden`, and `Http404` has
    `not_found`.
    """

    def __init__(self, reason: str, message: str = "") -> None:
        super().__init__(message or reason, code=reason)


def event(method: _Method) -> _Method:
    """Let pages call a method of a `Live`, as in `phx-click="add"`, or of a `StateTopic`.

    Parameters receive the `phx-value-*` or the payload's members of their names, converted to their
    annotations. A missing or wrong value is refused with the reason `bad_argument`. The parameter
    `payload` receives all that the page has sent, and `form` in a `Live` a `FormData`. A returned
    dict is the reply. Backends can also send the events of a `StateTopic`.
    """
    vars(method).update(is_live_event=True, alters_data=True)  # Templates can't call it.
    return method


def backend_event(method: _Method) -> _Method:
    """Let only backends and other topics call a method of a `StateTopic`, and no page."""
    vars(method)["is_backend_event"] = True
    return method


def timer(method: _Method) -> _Method:
    """Let only `set_timer` call a method of a `StateTopic`. Parameters are as in events."""
    vars(method)["is_timer"] = True
    return method


class StateTopic:
    """The topics that match a pattern: `class Meter(StateTopic, pattern="meter:*")`.

        class Meter(StateTopic, pattern="meter:*"):
            units: int = 0

            @backend_event
            def used(self, units: int) -> None:
                self.units += units

    Annotated names are the state, and need a default. They can hold JSON values, `Decimal`, `UUID`,
    dates, times and enums. The new state and the effects commit together. A method can run twice
    for one event, so enqueue a job for other work. An exception is a failed attempt. So is a timer,
    or an event from a backend, that has no method or does not fit its parameters.

    The topics need a rule with `state = true`. In Django, define the class in `topics.py` of an
    installed app, where `handler` finds it. Elsewhere, pass it to `Routes.state`.
    """

    topic: str
    #: The tenant.
    namespace: str
    #: The user that the page's token or the backend names.
    user: str | None
    #: The time of the call in UTC. Use it instead of the machine's clock, so that tests can set it.
    now: datetime
    #: The complete call, with `id`, `client`, `info`, `version` and a timer's `due`.
    call: Call
    #: The effects so far. Append others, such as `handlers.push(...)` or `Job.effect(...)`.
    effects: list[Effect]

    _pattern: ClassVar[str] = ""
    _state_kinds: ClassVar[dict[str, Any]]

    def __init_subclass__(cls, pattern: str = "", **options: Any) -> None:
        super().__init_subclass__(**options)
        cls._pattern = pattern
        for name in dir(cls):
            method = member_of(cls, name)
            marks = ("is_live_event", "is_backend_event", "is_timer")
            is_called = any(hasattr(method, it) for it in marks)
            if is_called and _is_reserved(name):
                raise TypeError(f"StateTopic uses the name {name}; rename it in {cls.__name__}")
            if iscoroutinefunction(method) and (is_called or name in ("on_join", "on_leave")):
                raise TypeError(f"{cls.__name__}.{name} is asynchronous; remove the word async")
        if pattern:
            _classes[f"{cls.__module__}.{cls.__qualname__}"] = cls

    def __init__(self, call: Call) -> None:
        self.topic, self.namespace, self.user = call.topic, call.namespace, call.user
        self.now = datetime.fromtimestamp(call.time / 1000, timezone.utc)
        self.call, self.effects, self._is_deleted = call, [], False

    def upgrade_state(self, stored: dict[str, Any]) -> dict[str, Any]:
        """Define it to return stored JSON of an older shape in the shape of this class.

        It runs before each call of a topic that has a state, so it also receives the new shape.
        """
        return stored

    def on_join(self, *values: Any, **named: Any) -> Any:
        """Define it to admit pages, with `join = "handler"`. It can't change the state.

        Parameters and the result are as in events. Without it, the topic refuses all such joins.
        """
        raise Refused("no_route", f"{type(self).__name__} admits no page; define on_join")

    def on_leave(self) -> None:
        """Define it for pages that have left, with `join = "handler"`. It can change the state."""

    def publish(self, event: str, payload: object = None, *, topic: str | None = None) -> None:
        """Send a message to all clients of this topic, or of another one."""
        payload = {} if payload is None else plain(payload)
        self.effects.append(handlers.publish(event, payload, topic=topic))

    def send(
        self, topic: str, event: str, payload: object = None, *, once: Identifier | None = None
    ) -> None:
        """Send an event to a topic with state. `once` is as in `Http.send_event`."""
        row = event_row(event, plain(payload), once=once)
        self.effects.append({"type": "send", "topic": topic, **row})

    def enqueue(self, queue: str, kind: str, payload: object = None, **options: Any) -> None:
        """Enqueue a job in this namespace, with the options of `Http.enqueue`."""
        row = job_row(kind, plain(payload), **options)
        self.effects.append({"type": "job", "queue": queue, **row})

    def set_timer(
        self,
        name: str,
        payload: object = None,
        *,
        after: float | timedelta | None = None,
        run_at: datetime | None = None,
    ) -> None:
        """Call the `@timer` method with this name `after` seconds, or at `run_at`.

        It replaces the topic's timer with the same name.
        """
        if not hasattr(getattr(type(self), name, None), "is_timer"):
            raise TypeError(f"{type(self).__name__} has no timer {name!r}; write @timer above it")
        if (after is None) == (run_at is None):
            raise TypeError(f"the timer {name} needs one time; pass either after or run_at")
        row = job_row(name, plain(payload), after=after, run_at=run_at)
        self.effects.append({"type": "timer", "event": row.pop("kind"), **row})

    def cancel_timer(self, name: str) -> None:
        """Cancel the timer with this name, if there is one."""
        self.effects.append({"type": "timer", "event": name, "after": None})

    def delete_state(self) -> None:
        """Delete the state at the end of this call, so the next has the defaults. Timers stay."""
        self._is_deleted = True

    @classmethod
    def _answer(cls, call: Call) -> dict[str, Any]:
        """Return the answer to a call, also after a refusal or an exception."""
        try:
            return _run(cls, call)
        except Refused as error:
            return _refusal(error)
        except Exception as error:
            return _failure(call, error)


def _find(topic: str) -> type[StateTopic] | None:
    found = {path: it for path, it in _classes.items() if matches(it._pattern, topic)}
    if len(found) > 1:
        raise TypeError(f"{' and '.join(found)} match the same topic; change one of the patterns")
    return next(iter(found.values()), None)


def _refusal(error: Refused) -> dict[str, Any]:
    return {"status": "error", "response": {"reason": error.code, "message": str(error)}}


def _run(cls: type[StateTopic], call: Call) -> dict[str, Any]:
    """Return the answer to a call, or raise `Refused`."""
    if call.version is None:
        raise Refused("no_state", "the topic has no state; write state = true in its rule")
    kinds, stored = _kinds(cls), {} if call.state is None else call.state
    if not isinstance(stored, dict):
        raise TypeError("the stored state is no JSON object; remove it with `waxwing state delete`")
    topic = cls(call)
    if stored and cls.upgrade_state is not StateTopic.upgrade_state:
        stored = plain(topic.upgrade_state(plain(stored)))
        if not isinstance(stored, dict):
            raise TypeError(f"{cls.__name__}.upgrade_state returns no dict; return the new state")
    values = {name: stored.get(name, getattr(cls, name)) for name in kinds}
    values = _read(cls, kinds, values, "convert the stored value in upgrade_state")
    vars(topic).update(values)
    before, names = plain(values), set(vars(topic))

    method = getattr(topic, _method_name(cls, call))
    with running(call), in_tenant(call.namespace):
        response = method(**_arguments(method, call))
    if not isinstance(response, Mapping | None):
        hint = "return a dict or nothing, or raise Refused"
        raise TypeError(f"{method.__name__} returns a {type(response).__name__}; {hint}")
    for name in vars(topic).keys() - names:
        if name[0] != "_" and not hasattr(getattr(cls, name, None), "__get__"):
            hint = "state needs a type and a default in the class, as in count: int = 0"
            raise TypeError(f"{cls.__name__}.{name} is no state, so its value is lost; {hint}")

    answer = {"status": "ok", "response": plain(response or {}), "effects": plain(topic.effects)}
    after = plain(_read(cls, kinds, {name: getattr(topic, name) for name in kinds}))
    # The order of a dict counts, too.
    if topic._is_deleted or repr(after) != repr(before):
        # Names that the class lacks stay, because another version of the application may use them.
        answer["state"] = None if topic._is_deleted else stored | after
    types = {it["type"] for it in topic.effects}
    if call.type == "join" and ("state" in answer or types & {"job", "send", "timer"}):
        raise TypeError("on_join can only read the state and publish; let the page send an event")
    return answer


def _method_name(cls: type[StateTopic], call: Call) -> str:
    if call.type in ("join", "leave"):
        return f"on_{call.type}"
    method = member_of(cls, call.event)
    if call.type == "timer":
        if hasattr(method, "is_timer"):
            return call.event
    elif hasattr(method, "is_backend_event"):
        if call.client:
            raise Refused("forbidden", f"only backends may send {call.event}")
        return call.event
    elif hasattr(method, "is_live_event"):
        return call.event
    text = f"{cls.__name__} has no {call.type} {call.event!r:.80}; write @{call.type} above it"
    # During a deployment, the next attempt may reach a process that has the method.
    raise Refused("unknown_event", text) if call.client else LookupError(text)


def _arguments(method: Callable[..., Any], call: Call) -> dict[str, Any]:
    given = call.payload if isinstance(call.payload, dict) else {}
    given, arguments = given | {"payload": call.payload}, {}
    for name, kind, is_required in arguments_of(method):
        try:
            if name in given:
                arguments[name] = convert(given[name], kind)
            elif is_required:
                raise ValueError("the payload lacks it")
        except ValueError as error:
            # A refusal would end the event, and only a page is sure to read the reply.
            if not call.client or call.type == "leave":
                text = f"{method.__qualname__} can't read the parameter {name}: {error}"
                raise TypeError(f"{text}; let the method accept this payload") from None
            raise Refused("bad_argument", f"{name}: {error}") from None
    return arguments


def _is_reserved(name: str) -> bool:
    return hasattr(StateTopic, name) or name in StateTopic.__annotations__


def _kinds(cls: type[StateTopic]) -> dict[str, Any]:
    """Return the names of the state, with their types."""
    if "_state_kinds" in vars(cls):
        return cls._state_kinds
    kinds = attributes_of(cls, StateTopic)
    for name in kinds:
        if _is_reserved(name):
            raise TypeError(f"StateTopic uses the name {name}; rename it in {cls.__name__}")
        if not hasattr(cls, name):
            raise TypeError(f"{cls.__name__}.{name} has no default; write {name}: TYPE = VALUE")
    cls._state_kinds = kinds
    return kinds


def _read(
    cls: type[StateTopic],
    kinds: dict[str, Any],
    values: dict[str, Any],
    step: str = "change the value",
) -> dict[str, Any]:
    """Return copies of the values, with their types. A stored value is never replaced."""
    copies = {}
    for name, kind in kinds.items():
        try:
            copies[name] = convert(plain(values[name]), kind)
        except (ValueError, TypeError) as error:
            hint = f"{step}, or let the annotation allow it"
            raise TypeError(f"the state {cls.__name__}.{name} is wrong: {error}; {hint}") from None
    return copies
