"""Topics with state in Django: how events are sent, and how a call finds its class."""

from __future__ import annotations

from functools import cache, partial

from django.core.signals import got_request_exception
from django.db import transaction
from django.http import HttpRequest
from django.utils.asyncio import async_unsafe
from django.utils.module_loading import autodiscover_modules

from .._jobs import event_row
from .._pattern import matches
from .._sql import encode_json
from .._tenant import tenant_of
from ..handlers import Answer, Call, _failure
from ..model import Identifier
from ..state import _classes, _find, _run
from ._calls import answer_or_refuse
from ._sql import select, uses_sql
from .client import client

_SEND = "SELECT waxwing.send(%s::text, %s::text, %s::text::json, %s::text, %s::text)"


@async_unsafe("send_event() waits for the database. Use sync_to_async.")
def send_event(
    topic: str,
    event: str,
    payload: object = None,
    *,
    once: Identifier | None = None,
    using: str | None = None,
    namespace: str | None = None,
) -> None:
    """Send an event to a topic with state, in the current transaction.

    If the database is not PostgreSQL, a node receives the event by HTTP after the commit. Use
    `client().send_event` to receive the reply.
    """
    row, namespace = event_row(event, payload, once=once), tenant_of(namespace)
    if uses_sql(using):
        values = [topic, event, encode_json(row["payload"]), row.get("once")]
        select(_SEND, values, namespace, using)
        return
    _discover()  # A `Fake` runs the class.
    send = partial(client().send_event, topic, **row, wait=False, namespace=namespace)
    if transaction.get_connection(using).in_atomic_block:
        transaction.on_commit(send, using)
    else:
        send()


def has_class(call: Call) -> bool:
    """Whether the call is for a topic with state, and a `StateTopic` matches the topic."""
    if call.version is None:
        return False
    _discover()
    return any(matches(it._pattern, call.topic) for it in _classes.values())


def answer(call: Call, request: HttpRequest) -> Answer:
    """Run the method of a call that has a class."""
    try:
        cls = _find(call.topic)
        assert cls is not None
        return answer_or_refuse(partial(_run, cls, call))
    except Exception as error:
        return report(call, error, request)


def report(call: Call, error: Exception, request: HttpRequest) -> Answer:
    """Report the exception that is being handled as Django does, and return the call's answer."""
    got_request_exception.send(sender=None, request=request)
    return _failure(call, error, "django.request")


@cache
def _discover() -> None:
    autodiscover_modules("topics")
