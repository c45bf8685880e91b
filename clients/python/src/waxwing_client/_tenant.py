"""The current tenant: the namespace of the job, handler call, live part or event that runs."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial, update_wrapper
from inspect import iscoroutinefunction
from typing import Any, ParamSpec, TypeVar, cast

from ._options import check_tenant
from .errors import WaxwingError

_Parameters = ParamSpec("_Parameters")
_Result = TypeVar("_Result")
#: The namespace, and whether it is that of a job.
_Tenant = tuple[str | None, bool]

_current: ContextVar[_Tenant] = ContextVar("tenant", default=(None, False))


@contextmanager
def in_tenant(namespace: str | None, *, is_job: bool = False) -> Iterator[None]:
    """Set the namespace of the calls that name none."""
    before = _current.set((namespace, is_job))
    try:
        yield
    finally:
        _current.reset(before)


def with_tenant(function: Callable[_Parameters, _Result]) -> Callable[_Parameters, _Result]:
    """Return a function that runs for the current tenant: `pool.submit(with_tenant(send), user)`.

    Call it inside the job or handler, for each function that you pass to a thread or a pool.
    Several threads can call the result at once, and none keeps the tenant afterwards.
    """
    # Unlike a closure, a partial can be sent to another process.
    run: Callable[..., Any] = _await if iscoroutinefunction(function) else _call
    bound = partial(run, _current.get(), function)
    update_wrapper(bound, function, ("__name__", "__qualname__", "__doc__"), ())
    return cast("Callable[_Parameters, _Result]", bound)


def _call(tenant: _Tenant, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    with in_tenant(tenant[0], is_job=tenant[1]):
        return function(*args, **kwargs)


async def _await(
    tenant: _Tenant, function: Callable[..., Awaitable[Any]], /, *args: Any, **kwargs: Any
) -> Any:
    with in_tenant(tenant[0], is_job=tenant[1]):
        return await function(*args, **kwargs)


def tenant_of(namespace: str | None) -> str | None:
    """Return the namespace that a call names, or else the current one."""
    return _current.get()[0] if namespace is None else check_tenant(namespace)


def refuse_other_tenant(namespace: str) -> None:
    """Refuse a call on a session in this namespace, if the call runs for another tenant."""
    if (tenant := _current.get()[0]) is not None and tenant != namespace:
        text = f'this code runs for the tenant "{tenant}", but the client is in "{namespace}"'
        hint = f'use a client from connect(namespace="{tenant}"), or waxwing_client.http.Http'
        raise WaxwingError(text, code="invalid", hint=hint)


def job_tenant() -> str | None:
    """Return the namespace of the running job. `default` is None, which leaves it to the key."""
    namespace, is_job = _current.get()
    return namespace if is_job and namespace != "default" else None
