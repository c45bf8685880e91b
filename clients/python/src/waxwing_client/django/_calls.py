"""Answers the calls for live parts.

Every render has a new object, made from the JSON of args and state. So the first HTML, the HTML
after an event and later renders see the same values, and a shared part's render sees no user.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from inspect import iscoroutinefunction
from typing import Any

from asgiref.sync import async_to_sync
from django.core.exceptions import PermissionDenied
from django.db import connections, transaction
from django.http import Http404, QueryDict

from .._annotations import arguments_of
from .._convert import convert, plain, takes_list
from .._json import dumps
from ._accounts import without_key
from ._locale import LANGUAGE, ZONE, in_locale
from ._tenant import in_tenant_with_hooks
from .actions import RunningEvent, running
from .client import setting
from .form import FormData
from .part import Live, Refused, annotations_of, find, is_event, is_reserved
from .uploads import delete_after_commit, read_form

Json = dict[str, Any]

#: The script sends this event in place of showing a row of another language or time zone.
_RENDER_EVENT = "waxwing:render"
_TOPICS_MAX = 32


def answer(call: Json) -> Json:
    """Return the answer to a call, which may be a refusal."""
    return answer_or_refuse(lambda: run(_class_of(call), call))


def _class_of(call: Json) -> type[Live]:
    cls = find(call["name"])
    if cls is None:
        raise Refused("unknown_part", "no class has this name; define it in live.py of an app")
    try:
        read_args(cls, call["args"])
    except ValueError as error:  # The page is from before a deployment, and reloads.
        raise Refused("unknown_part", str(error)) from None
    return cls


def answer_or_refuse(function: Callable[[], Json]) -> Json:
    """Return the answer of a function, or the refusal that it raises."""
    try:
        with ExitStack() as stack:
            # A call that fails must neither commit nor abort the view's transaction.
            for it in connections.all():
                if it.settings_dict["ATOMIC_REQUESTS"]:
                    stack.enter_context(transaction.atomic(it.alias))
            return function()
    except Refused as error:
        response = {"reason": error.code, "message": str(error)}
    # As in Django's error pages, users don't see the texts of these exceptions.
    except PermissionDenied:
        response = {"reason": "forbidden", "message": "you may not do this"}
    except Http404:
        response = {"reason": "not_found", "message": "it does not exist"}
    return {"status": "error", "response": response}


def run(cls: type[Live], call: Json) -> Json:
    """Run the event or `on_url` if the call has one, and render."""
    with in_locale(call["args"]), in_tenant_with_hooks(call.get("namespace")), running(None):
        if call["type"] == "live_event" and call["event"] != _RENDER_EVENT:
            return _run_event(cls, call)
        result: Json = {}
        if call["type"] == "live_url":
            result = _change(create(cls, call), call, None)
        return result | _render(cls, call, result)


def _run_event(cls: type[Live], call: Json) -> Json:
    part = create(cls, call)
    with ExitStack() as files:
        form, keys = read_form(call, cls._upload_limits, files) if "form" in call else (None, [])
        with running(event := RunningEvent(part._answer, form)):
            result = _change(part, call, form)
            is_changed = result.keys() & {"state", "url", "redirect"}
            is_skipped = event.skips_render and call.get("may_skip_render") and not is_changed
            result |= {"render": False} if is_skipped else _render(cls, call, result)
    if keys and not event.keeps_form:
        delete_after_commit(keys)
    return result


def _render(cls: type[Live], call: Json, change: Json) -> Json:
    """Return the members that a render adds to the answer `change`."""
    if "redirect" in change:
        return {}
    call = call | {"state": change.get("state", call["state"])}
    part = create(cls, call | {"user": None, "info": None} if cls.shared else call)
    for value in vars(part).values():
        if isinstance(value, FormData):
            value._hides_errors = True
    html = part.render()
    if "redirect" in part._answer:
        return {"redirect": part._answer["redirect"]}
    if not isinstance(html, str):
        kind = type(html).__name__
        raise TypeError(f"{cls._name}.render returns a {kind}; return the HTML as a str")
    result = {"html": html, "topics": _topics_of(part)}
    if (title := part.get_title()) is not None:
        result["title"] = str(title)
    return result


def create(cls: type[Live], call: Json) -> Live:
    """Return a part that shares no value with the call, the class or another part."""
    values = read_args(cls, plain(call["args"]))
    state = plain(call["state"])
    for name, kind in state_of(cls).items():
        try:
            values[name] = convert(state[name], kind)
        except (KeyError, ValueError):  # A deployment has added the name, or changed its type.
            values[name] = convert(dump_state(cls, {name: getattr(cls, name)})[name], kind)
    part = cls(values)
    part.user, part.info = call.get("user"), without_key(call.get("info"))
    part.namespace = call.get("namespace") or setting().get("NAMESPACE") or None
    part.people = [_person(**it) for it in call.get("people", [])]
    part.people_count = call.get("people_count", 0)
    return part


def _person(info: Any = None, **members: Any) -> Json:
    return members if (info := without_key(info)) is None else members | {"info": info}


def state_of(cls: type[Live]) -> dict[str, Any]:
    """Return the names of the state, with their types."""
    return {name: kind for name, kind in annotations_of(cls).items() if hasattr(cls, name)}


def read_args(cls: type[Live], args: Json) -> Json:
    """Return the args with their types. Raise ValueError if the class can't have them."""
    kinds, values = annotations_of(cls), {}
    for name in args.keys() - {LANGUAGE, ZONE}:
        if name[0] == "_" or is_reserved(name) or hasattr(cls, name):
            raise ValueError(f"{cls._name} uses the name {name}; give the argument another name")
        try:
            values[name] = convert(args[name], kinds.get(name, Any))
        except ValueError as error:
            raise ValueError(f"the argument {name} of {cls._name} is wrong: {error}") from None
    if missing := kinds.keys() - state_of(cls).keys() - values.keys():
        raise ValueError(f"{cls._name} lacks {', '.join(sorted(missing))}; pass it to the tag")
    return values


def dump_state(cls: type[Live], values: Mapping[str, Any]) -> Json:
    """Return values of the state as JSON. Raise TypeError if one would not be read again."""
    kinds, state = annotations_of(cls), {}
    for name, value in values.items():
        try:
            state[name] = plain(convert(plain(value), kinds[name]))
        except (ValueError, TypeError) as error:
            raise TypeError(f"the state {cls._name}.{name} can't be stored: {error}") from None
    return state


def _topics_of(part: Live) -> list[str]:
    topics = part.get_topics()
    is_list = not isinstance(topics, str) and len(topics := list(topics)) <= _TOPICS_MAX
    if not is_list or not all(it and isinstance(it, str) for it in topics):
        hint = f"use a list of at most {_TOPICS_MAX} texts that are not empty"
        raise ValueError(f"{part._name} has the topics {topics!r:.80}; {hint}")
    return list(topics)


def _change(part: Live, call: Json, form: FormData | None) -> Json:
    """Run the event or `on_url`. Return the answer without its HTML."""
    cls, result, before = type(part), part._answer, dict(vars(part))
    if call["type"] == "live_url":
        _visit(part, FormData._of(call["query"]))
    else:
        if not is_event(cls, call["event"]):
            hint = "define a method with @event"
            raise Refused("unknown_event", f"{cls._name} has no {call['event']!r:.80}; {hint}")
        payload = call.get("payload")
        values = payload if isinstance(payload, dict) else {}
        response = _invoke(getattr(part, call["event"]), values, form=form, payload=payload)
        if isinstance(response, Mapping):
            result["response"] = dict(response)
        elif response is not None:
            hint = "return a dict or nothing; to load another page, call self.redirect"
            raise TypeError(f"{call['event']} returns a {type(response).__name__}; {hint}")
        if "url" in result:
            _visit(part, QueryDict(result["url"][1:]))
    _check_assignments(part, before)
    state = dump_state(cls, {name: getattr(part, name) for name in state_of(cls)})
    if dumps(state) != dumps(call["state"]):
        result["state"] = state
    return result


def _check_assignments(part: Live, before: Json) -> None:
    """Raise TypeError if the event has set an attribute that no render would see."""
    cls = type(part)
    for name in vars(part).keys() - state_of(cls).keys():
        is_cached_property = hasattr(getattr(cls, name, None), "__get__")
        is_unchanged = name in before and before[name] is getattr(part, name)
        if not (name.startswith("_") or is_cached_property or is_unchanged):
            hint = "state needs a type and a default in the class, as in count: int = 0"
            raise TypeError(f"{cls._name}.{name} is no state, so its new value is lost; {hint}")


def _visit(part: Live, query: QueryDict) -> None:
    _invoke(part.on_url, query, query=query)


def _invoke(method: Callable[..., Any], values: Mapping[str, Any], **special: Any) -> Any:
    """Call a method with the values that it names. No value can replace one of `special`."""
    arguments = {}
    for name, kind, is_required in arguments_of(method):
        if name in special and (name != "form" or special[name] is not None):
            arguments[name] = special[name]
        elif name in values and name not in special:
            value = values[name]
            if isinstance(values, QueryDict) and takes_list(kind):
                value = values.getlist(name)
            try:
                arguments[name] = convert(value, kind)
            except ValueError as error:
                raise Refused("bad_argument", f"{name}: {error}") from None
        elif is_required:
            hint = "" if special.get("form") is None else "; read fields from the parameter form"
            raise Refused("bad_argument", f"{name} is missing{hint}")
    return (async_to_sync(method) if iscoroutinefunction(method) else method)(**arguments)
