"""The current tenant: the namespace of the job, handler call, live part or event that runs."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from ._options import check_tenant

_current: ContextVar[tuple[str | None, bool]] = ContextVar("tenant", default=(None, False))


@contextmanager
def in_tenant(namespace: str | None, *, is_job: bool = False) -> Iterator[None]:
    """Set the namespace of the calls that name none."""
    before = _current.set((namespace, is_job))
    try:
        yield
    finally:
        _current.reset(before)


def tenant_of(namespace: str | None) -> str | None:
    """Return the namespace that a call names, or else the current one."""
    return _current.get()[0] if namespace is None else check_tenant(namespace)


def job_tenant() -> str | None:
    """Return the namespace of the running job. `default` is None, which leaves it to the key."""
    namespace, is_job = _current.get()
    return namespace if is_job and namespace != "default" else None
