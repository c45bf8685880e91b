"""Publishes after the commit or with it, so that pages receive no data that is rolled back."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial

from asgiref.sync import sync_to_async
from django.db import transaction
from django.utils.asyncio import async_unsafe

from .._options import check_tenant
from .._sql import encode_json
from ..errors import WaxwingError
from ..http import Confirm
from ..model import encode
from ._sql import select, uses_sql
from .client import client

log = logging.getLogger("waxwing_client")
_namespace: ContextVar[str | None] = ContextVar("namespace", default=None)


@async_unsafe("publish() waits for a node. Use: await apublish(...)")
def publish(
    topic: str,
    data: object = b"",
    *,
    event: str = "",
    using: str | None = None,
    confirm: Confirm = "node",
    namespace: str | None = None,
) -> None:
    """Publish text, bytes or JSON when the current transaction is committed.

    After a rollback, nothing is published. Without a transaction, this publishes at once.

    Live parts with this topic render again, and need no `data`. In an event of a part, the default
    `namespace` is that of the part.

    It tries again as `Http.publish` does. After that, the log `waxwing_client` has the reason, and
    your view continues, because its data is saved. Use `client().publish` to receive errors.

    With `confirm="cluster"`, messages keep their order through different nodes, and a topic's
    history keeps them if a node dies.
    """
    send = _prepare(topic, data, event, confirm, namespace)
    if transaction.get_connection(using).in_atomic_block:
        transaction.on_commit(send, using)
    else:
        send()


@async_unsafe("publish_in_transaction() waits for the database. Use sync_to_async.")
def publish_in_transaction(
    topic: str,
    data: object = None,
    *,
    event: str = "message",
    using: str | None = None,
    namespace: str | None = None,
) -> None:
    """Store a JSON message in the current transaction. A node publishes it after the commit.

    The message survives the end of this process and an outage of the nodes, and may arrive twice.
    If the database is not PostgreSQL, this is `publish` with `confirm="cluster"`.
    """
    payload = encode_json({} if data is None else data)
    if uses_sql(using):
        sql = "SELECT waxwing.publish(%s::text, %s::text, %s::text::json, %s::text)"
        select(sql, [topic, event, payload], tenant_of(namespace), using)
    else:
        publish(topic, payload, event=event, using=using, confirm="cluster", namespace=namespace)


async def apublish(
    topic: str,
    data: object = b"",
    *,
    event: str = "",
    confirm: Confirm = "node",
    namespace: str | None = None,
) -> None:
    """Publish at once, in asynchronous code, which has no transactions in Django."""
    await sync_to_async(_prepare(topic, data, event, confirm, namespace), thread_sensitive=False)()


@contextmanager
def publishing_to(namespace: str | None) -> Iterator[None]:
    """Set the namespace for publishes that name none."""
    before = _namespace.set(namespace)
    try:
        yield
    finally:
        _namespace.reset(before)


def tenant_of(namespace: str | None) -> str | None:
    """Return the namespace of a call, or else that of the running part or job."""
    return _namespace.get() if namespace is None else check_tenant(namespace)


def _prepare(
    topic: str, data: object, event: str, confirm: Confirm, namespace: str | None
) -> Callable[[], None]:
    """Return the function that sends. A mistake in an argument raises its error before a commit."""
    return partial(_send, topic, encode(data), event, confirm, tenant_of(namespace))


def _send(topic: str, data: bytes, event: str, confirm: Confirm, namespace: str | None) -> None:
    try:
        if namespace is None:
            # The `publish` of a subclass may lack the parameter.
            client().publish(topic, data, event=event, confirm=confirm)
        else:
            client().publish(topic, data, event=event, confirm=confirm, namespace=namespace)
    except WaxwingError as error:
        outcome = "may be lost" if error.code == "outcome_unknown" else "was not published"
        log.error("a message to %.200r %s: %s", topic, outcome, error)
