"""A view for handler calls, also for those of live parts, jobs and topics with state."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import wraps
from inspect import isawaitable, iscoroutinefunction
from typing import Any, cast

from asgiref.sync import async_to_sync, sync_to_async
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import got_request_exception
from django.db import connections, transaction
from django.http import HttpRequest, HttpResponse

from .._runs import encode_answer
from .._tenant import in_tenant
from .._trace import in_trace
from ..errors import SettingError, WaxwingError
from ..handlers import Answer, Call, Request, Routes, read, refuse
from ._accounts import OUTDATED, find_outdated, key_of, without_key
from ._calls import answer as answer_live
from ._tenant import in_tenant_with_hooks
from .client import setting
from .jobs import answer as answer_job
from .topics import answer as answer_topic
from .topics import has_class, report

View = Callable[[HttpRequest], Any]


def handler(
    function: Callable[[Call], Answer] | Callable[[Call], Awaitable[Answer]] | None = None,
) -> View:
    """Make the view that answers the nodes. It serves all live parts, jobs and `StateTopic`s.

        urlpatterns = [path("waxwing", handler(routes))]

    `Routes`, or one function, answers the other calls. Without such calls, use `handler()`.

    The view checks the signature of the nodes, so it needs no login and no CSRF token. It refuses
    the calls of a page whose account is deleted or has lost its name, with `token_expired`. With
    `DEBUG`, a page shows the exception of its failed event.
    """
    function = Routes() if function is None else function
    if iscoroutinefunction(function):

        @wraps(function)
        async def asynchronous(http_request: HttpRequest) -> HttpResponse:
            request = _read(http_request)
            if isinstance(request, HttpResponse):
                return request
            own = sync_to_async(_own)

            admit = await sync_to_async(_check_accounts)(request)

            async def answer(call: Call) -> Any:
                if not (it := admit(call)):
                    return OUTDATED
                with in_trace(it.traceparent), in_tenant(it.namespace):
                    return await (own(it, request, http_request) if _is_own(it) else function(it))

            answers = [await answer(it) for it in request.calls]
            for run, it in request._events():
                try:
                    run.add(await answer(it))
                except Exception as error:
                    run.add(await sync_to_async(report)(it, error, http_request))
            return _respond(request, answers)

        return _exempt(asynchronous)

    @wraps(function)
    def synchronous(http_request: HttpRequest) -> HttpResponse:
        request = _read(http_request)
        if isinstance(request, HttpResponse):
            return request

        def answer(call: Call) -> Answer:
            if not (it := admit(call)):
                return OUTDATED
            with in_trace(it.traceparent), in_tenant_with_hooks(it.namespace):
                return _own(it, request, http_request) if _is_own(it) else _finish(function(it))

        aliases = []
        if request._runs or any(it.type != "job" for it in request.calls):
            atomic = (alias for alias, it in connections.settings.items() if it["ATOMIC_REQUESTS"])
            aliases = [alias for alias in atomic if alias not in set(non_atomic)]
        with _atomic(aliases):
            admit = _check_accounts(request)
            answers = [answer(it) for it in request.calls]
            for run, it in request._events():
                try:
                    # A failed event undoes only its own writes. A class has its own savepoint.
                    with _atomic([] if aliases and has_class(it) else aliases):
                        encoded = encode_answer(answer(it))
                except Exception as error:
                    encoded = encode_answer(report(it, error, http_request))
                run.keep(encoded)
            return _respond(request, answers)

    non_atomic = _AllAliases(getattr(function, "_non_atomic_requests", ()))
    vars(synchronous)["_non_atomic_requests"] = non_atomic
    return _exempt(synchronous)


class _AllAliases(set[str]):
    """Turns Django's `ATOMIC_REQUESTS` off for a view, because each job commits by itself.

    The view opens the transactions for other calls, except for the members of this set.
    """

    def __contains__(self, alias: object) -> bool:
        return True


@contextmanager
def _atomic(aliases: list[str]) -> Iterator[None]:
    with ExitStack() as stack:
        for alias in aliases:
            stack.enter_context(transaction.atomic(alias))
        yield


def _check_accounts(request: Request) -> Callable[[Call], Call | None]:
    """Query all accounts. The result returns a call for the application, or None if outdated."""
    users = [(it.user, it.info) for it in request.calls]
    users += [
        (it.get("user"), it.get("info")) for run in request._runs.values() for it in run.events
    ]
    outdated = {(users[at][0], key_of(users[at][1])) for at in find_outdated(users)}

    def admit(call: Call) -> Call | None:
        if (key := key_of(call.info)) is None:
            return call
        if (call.user, key) not in outdated:
            return replace(call, info=without_key(call.info))
        # The page of a stored event may be closed, and read no reply.
        text = "%s is refused: the account of %.200r is renamed or deleted"
        logging.getLogger("waxwing_client").warning(text, call.id, call.user)
        return None

    return admit


def _is_own(call: Call) -> bool:
    """Whether this package answers the call, and not the application's routes."""
    return bool(call.live) or call.type == "job" or has_class(call)


def _own(call: Call, request: Request, http_request: HttpRequest) -> Answer:
    if call.live:
        return _live(call.live, request, http_request)
    return (answer_job if call.type == "job" else answer_topic)(call, http_request)


def _live(call: dict[str, Any], request: Request, http_request: HttpRequest) -> Answer:
    try:
        return answer_live(call)
    except Exception as error:
        is_shown = settings.DEBUG and call["type"] == "live_event"
        if len(request.calls) == 1 and not is_shown:
            raise
        # The other calls come from other pages, so only this one fails.
        got_request_exception.send(sender=None, request=http_request)
        logging.getLogger("django.request").exception("the live part %s failed", call["name"])
        if is_shown:
            return refuse("exception", f"{type(error).__name__}: {error}"[:500])
        return {"status": "error", "response": {"reason": "handler_failed"}, "retry": True}


def _exempt(view: Any) -> View:
    # The decorator of Django 4.2 makes asynchronous views synchronous.
    view.csrf_exempt = True
    view.login_required = False  # for LoginRequiredMiddleware
    return cast(View, view)


def _finish(answer: Answer | Awaitable[Answer]) -> Answer:
    """Wait for the answer of an asynchronous route."""

    async def wait(pending: Awaitable[Answer]) -> Answer:
        return await pending

    return async_to_sync(wait)(answer) if isawaitable(answer) else answer


def _read(request: HttpRequest) -> Request | HttpResponse:
    try:
        return read(setting().get("HANDLER_SECRET") or None, request.headers, request.body)
    except SettingError as error:
        raise ImproperlyConfigured(f'{error}, or set WAXWING["HANDLER_SECRET"]') from None
    except WaxwingError as error:
        return HttpResponse(str(error), "text/plain", 401)


def _respond(request: Request, answers: list[Answer]) -> HttpResponse:
    return HttpResponse(request._body(answers, takes_runs=True), "application/json")
