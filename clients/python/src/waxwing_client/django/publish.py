"""Publishes after the commit or with it, so that pages receive no data that is rolled back."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import Any

from asgiref.sync import sync_to_async
from django.db import transaction
from django.utils.asyncio import async_unsafe

from .._once import once_key
from .._options import check_publish
from .._sql import encode_json
from .._tenant import in_tenant, tenant_of
from ..errors import WaxwingError
from ..http import Confirm
from ..model import Identifier, encode
from ._sql import select, uses_sql
from .client import client

log = logging.getLogger("waxwing_client")


@async_unsafe("publish() waits for a node. Use: await apublish(...)")
def publish(
    topic: str,
    data: object = b"",
    *,
    event: str = "",
    using: str | None = None,
    confirm: Confirm = "node",
    once: Identifier | None = None,
    namespace: str | None = None,
) -> None:
    """Publish text, bytes or JSON when the current transaction is committed.

    After a rollback, nothing is published. Without a transaction, this publishes at once.

    Live parts with this topic render again, and need no `data`. In an event of a part, the default
    `namespace` is that of the part.

    It tries again as `Http.publish` does. After that, the log `waxwing_client` has the reason, and
    your view continues, because its data is saved. Use `client().publish` to receive errors.

    With `confirm="cluster"`, messages keep their order through different nodes, and a topic's
    history keeps them if a node dies. `once` is a key, as in `Http.publish`.
    """
    send = _prepare(topic, data, event, confirm, once, namespace)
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
    once: Identifier | None = None,
    namespace: str | None = None,
) -> None:
    """Publish at once, in asynchronous code, which has no transactions in Django."""
    await sync_to_async(
        _prepare(topic, data, event, confirm, once, namespace), thread_sensitive=False
    )()


def publishing_to(namespace: str | None) -> AbstractContextManager[None]:
    """Set the namespace for calls that name none."""
    return in_tenant(namespace)


def _prepare(
    topic: str,
    data: object,
    event: str,
    confirm: Confirm,
    once: Identifier | None,
    namespace: str | None,
) -> Callable[[], None]:
    """Return the function that sends. A mistake in an argument raises its error before a commit."""
    check_publish(confirm)
    options = {"once": once_key(once), "namespace": tenant_of(namespace)}
    # The `publish` of a subclass may lack these parameters.
    given = {name: it for name, it in options.items() if it is not None}
    return partial(_send, topic, encode(data), event=event, confirm=confirm, **given)


def _send(topic: str, data: bytes, **options: Any) -> None:
    try:
        client().publish(topic, data, **options)
    except WaxwingError as error:
        outcome = "may be lost" if error.code == "outcome_unknown" else "was not published"
        log.error("a message to %.200r %s: %s", topic, outcome, error)
