"""The current tenant in a transaction that commits after the tenant's call has ended."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from django.db import connections

from .._tenant import in_tenant, with_tenant


@contextmanager
def in_tenant_with_hooks(namespace: str | None) -> Iterator[None]:
    """Set the current tenant, also for the functions that the block passes to `on_commit`."""
    counts = [(it, len(it.run_on_commit)) for it in connections.all(initialized_only=True)]
    with in_tenant(namespace):
        try:
            yield
        finally:
            for connection, count in counts:
                hooks = connection.run_on_commit
                hooks[count:] = [
                    (ids, with_tenant(it), robust) for ids, it, robust in hooks[count:]
                ]
