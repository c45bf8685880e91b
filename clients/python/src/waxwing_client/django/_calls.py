"""Answers the calls for live parts.

Every render has a new object, made from the JSON of args and state. So the first HTML, the HTML
after an event and later renders see the same values, and a shared part's render sees no user.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from inspect import iscoroutinefunction
from typing import Any

from asgiref.sync import async_to_sync
from django.core.exceptions import ImproperlyConfigured, PermissionDenied
from django.db import connections, transaction
from django.http import Http404, QueryDict

from .._annotations import arguments_of, member_of
from .._convert import convert, names_type, plain, takes_list
from .._json import dumps
from ._accounts import without_key
from ._context import warn_once
from ._locale import LANGUAGE, ZONE, in_locale
from ._tenant import in_tenant_with_hooks
from .actions import NAVIGATE, RunningEvent, drop_effect, running
from .base import (
    Json,
    LiveBase,
    annotations_of,
    check_args,
    dump_state,
    is_event,
    is_reserved,
    load_state,
    state_of,
)
from .client import setting
from .component import STATE_KEY, Child, Component, Tree, with_children
from .form import FormData
from .part import Live, Refused, find
from .uploads import delete_after_commit, read_form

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
            part = create(cls, call)
            result, before = part._answer, dict(vars(part))
            _visit(part, FormData._of(call["query"]))
            _set_state(result, call, _state_after(part, before), _stored(call))
        return result | _render(cls, call, result)


def part_id(call: Json) -> str:
    """Return the id of the part's element."""
    args = json.dumps(call["args"], sort_keys=True)
    return f"{call['name']}-{hashlib.sha256(args.encode()).hexdigest()[:16]}"


def _run_event(cls: type[Live], call: Json) -> Json:
    path = call["event"].rpartition("/")[0]
    children: list[Child] = []
    if path:
        tree, _ = _tree(cls, call)
        tree.wanted = path
        tree.render()
        if "redirect" in tree.part._answer:
            return {"redirect": tree.part._answer["redirect"]}
        if path not in tree.children:
            text = f"{cls._name} renders no component {path!r:.80}"
            raise Refused("unknown_event", f"{text}; name an event as in {{{{ me.save }}}}")
        children = list(tree.children.values())
    part = create(cls, call)
    with ExitStack() as files:
        form, keys = read_form(call, cls._upload_limits, files) if "form" in call else (None, [])
        event = RunningEvent(part._answer, form, query=dict(call.get("query") or {}), path=path)
        event.element_id = children[-1].element_id if children else None
        with running(event):
            result = _change(part, children, call, event)
            is_changed = result.keys() & {"state", "url", "redirect"}
            is_skipped = event.skips_render and call.get("may_skip_render") and not is_changed
            try:
                result |= {"render": False} if is_skipped else _render(cls, call, result, event)
            except (Refused, PermissionDenied, Http404):
                # The event has succeeded, and leaves a part that is gone, as after a deletion.
                if not any(it["event"] == NAVIGATE for it in result.get("effects", ())):
                    raise
                kept = result.keys() & {"effects", "response"}
                result = {name: result[name] for name in kept} | {"render": False}
    if "redirect" in result:
        drop_effect(result, NAVIGATE)
    if keys and not event.keeps_form:
        delete_after_commit(keys)
    return result


def _render(cls: type[Live], call: Json, change: Json, event: RunningEvent | None = None) -> Json:
    """Return the members that a render adds to the answer `change`."""
    if "redirect" in change:
        return {}
    call = call | {"state": change.get("state", call["state"])}
    tree, result = _tree(cls, call)
    tree.event, part = event, tree.part
    html = tree.render()
    if "redirect" in part._answer:
        return {"redirect": part._answer["redirect"]}
    result |= {"html": html, "topics": _topics_of(part)}
    if (title := part.get_title()) is not None:
        result["title"] = str(title)
    if call["type"] != "live_render" and tree.stored.keys() - tree.children.keys():
        shown = {path: it for path, it in tree.stored.items() if path in tree.children}
        result["state"] = with_children(call["state"], shown)
    return result


def _tree(cls: type[Live], call: Json) -> tuple[Tree, Json]:
    """Prepare a render. Also return the answer's member `track`, on which the people depend."""
    part = create(cls, call | {"user": None, "info": None} if cls.shared else call)
    result: Json = {}
    # Older programs have their own methods and values with this name.
    overrides = callable(member_of(cls, "get_track")) and not is_event(cls, "get_track")
    if cls.track is not None:
        topic = result["track"] = part.get_track() if overrides else part._format(cls.track)
        if topic is not None and not (topic and isinstance(topic, str)):
            hint = "get_track must return a topic or None; rename a method with another purpose"
            raise ValueError(f"{cls._name} has the track {topic!r:.80}; {hint}")
        if topic != call.get("track", topic):
            part.people, part.people_count = [], 0
    elif overrides:
        warn_once(f"{cls._name}.get_track lists no user as online; for that, also set track")
    return Tree(part, part_id(call), _stored(call)), result


def _stored(call: Json) -> dict[str, Json]:
    return dict(call["state"].get(STATE_KEY, {}))


def create(cls: type[Live], call: Json) -> Live:
    """Return a part that shares no value with the call, the class or another part."""
    part = cls(read_args(cls, plain(call["args"])) | load_state(cls, call["state"]))
    part.user, part.info = call.get("user"), without_key(call.get("info"))
    part.namespace = call.get("namespace") or setting().get("NAMESPACE") or None
    part.people = [_person(**it) for it in call.get("people", [])]
    part.people_count = call.get("people_count", 0)
    return part


def _person(info: Any = None, **members: Any) -> Json:
    return members if (info := without_key(info)) is None else members | {"info": info}


def read_args(cls: type[Live], args: Json) -> Json:
    """Return the args with their types. Raise ValueError if the class can't have them."""
    kinds, values = annotations_of(cls), {}
    check_args(cls, names := args.keys() - {LANGUAGE, ZONE})
    for name in names:
        try:
            values[name] = convert(args[name], kinds.get(name, Any))
        except ValueError as error:
            raise ValueError(f"the argument {name} of {cls._name} is wrong: {error}") from None
    return values


def _topics_of(part: Live) -> list[str]:
    topics = part.get_topics()
    is_list = not isinstance(topics, str) and len(topics := list(topics)) <= _TOPICS_MAX
    if not is_list or not all(it and isinstance(it, str) for it in topics):
        hint = f"use a list of at most {_TOPICS_MAX} texts that are not empty"
        raise ValueError(f"{part._name} has the topics {topics!r:.80}; {hint}")
    return list(topics)


def _change(part: Live, children: list[Child], call: Json, event: RunningEvent) -> Json:
    """Run the event of the last child, or else of the part. Return the answer without its HTML."""
    result, stored = part._answer, _stored(call)
    components = [it.create(part, stored) for it in children]
    for it in components:
        it._parent_calls = []
    owners: list[LiveBase] = [part, *components]
    before = [dict(vars(it)) for it in owners]
    name = call["event"].rpartition("/")[2] if children else call["event"]
    if not is_event(type(owner := owners[-1]), name):
        hint = "define a method with @event; a component names its events as in {{ me.save }}"
        raise Refused("unknown_event", f"{owner._name} has no {name!r:.80}; {hint}")
    method, payload = getattr(owner, name), call.get("payload")
    values = payload if isinstance(payload, dict) else {}
    special = {"form": event.form, "payload": payload} | _query_for(method, values, event)
    response = _invoke(method, values, **special)
    if isinstance(response, Mapping):
        result["response"] = dict(response)
    elif response is not None:
        hint = "return a dict or nothing; to load another page, call self.redirect"
        raise TypeError(f"{name} returns a {type(response).__name__}; {hint}")
    for at, component in reversed(list(enumerate(components))):
        _call_parent(component, owners[at], event)
        stored[children[at].path] = children[at].changes(_state_after(component, before[at + 1]))
    if "url" in result:
        _visit(part, QueryDict(result["url"][1:]))
    _set_state(result, call, _state_after(part, before[0]), stored)
    return result


def _query_for(method: Callable[..., Any], values: Json, event: RunningEvent) -> Json:
    """Return the parameter `query`, unless the method takes a page's value under this name."""
    for name, kind, is_required in arguments_of(method):
        is_open = kind is Any and is_required and name not in values
        if name == "query" and (is_open or names_type(kind, "QueryDict")):
            return {name: FormData._of(event.query)}
    return {}


def _call_parent(child: Component, parent: LiveBase, event: RunningEvent) -> None:
    """Make the calls of `call_parent`. Their values come from code, and need no conversion."""
    for name, values in child._parent_calls or ():
        cls = type(parent)
        is_own = isinstance(name, str) and name[:1] != "_" and not is_reserved(cls, name)
        if not (is_own and callable(member_of(cls, name))):
            text = f"{child._name} calls {name!r:.80}, which its parent lacks"
            raise ImproperlyConfigured(f"{text}; define this method in {parent._name}")
        method = getattr(parent, name)
        _finish(method, _query_for(method, values, event) | values)


def _state_after(owner: LiveBase, before: Json) -> Json:
    """Return the state as JSON. Raise TypeError for a new attribute that no render would see."""
    cls = type(owner)
    for name in vars(owner).keys() - state_of(cls).keys():
        is_cached_property = hasattr(getattr(cls, name, None), "__get__")
        is_unchanged = name in before and before[name] is getattr(owner, name)
        if not (name.startswith("_") or is_cached_property or is_unchanged):
            hint = "state needs a type and a default in the class, as in count: int = 0"
            raise TypeError(f"{cls._name}.{name} is no state, so its new value is lost; {hint}")
    return dump_state(cls, {name: getattr(owner, name) for name in state_of(cls)})


def _set_state(result: Json, call: Json, own: Json, stored: dict[str, Json]) -> None:
    if dumps(state := with_children(own, stored)) != dumps(call["state"]):
        result["state"] = state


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
    return _finish(method, arguments)


def _finish(method: Callable[..., Any], arguments: Json) -> Any:
    return (async_to_sync(method) if iscoroutinefunction(method) else method)(**arguments)
