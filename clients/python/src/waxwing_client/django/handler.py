"""A view for handler calls."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import wraps
from inspect import isawaitable, iscoroutinefunction
from typing import Any, cast

from asgiref.sync import async_to_sync
from django.core.exceptions import ImproperlyConfigured
from django.http import HttpRequest, HttpResponse

from ..errors import SettingError, WaxwingError
from ..handlers import Answer, Call, Request, read
from .client import setting

View = Callable[[HttpRequest], Any]


def handler(function: Callable[[Call], Answer] | Callable[[Call], Awaitable[Answer]]) -> View:
    """Make a view of `Routes`, or of one function that answers all calls.

        urlpatterns = [path("waxwing", handler(routes))]

    The view checks the signature of the nodes, so it needs no login and no CSRF token.
    """
    if iscoroutinefunction(function):

        @wraps(function)
        async def asynchronous(http_request: HttpRequest) -> HttpResponse:
            request = _read(http_request)
            if isinstance(request, HttpResponse):
                return request
            return _respond(request, [await function(call) for call in request.calls])

        return _exempt(asynchronous)

    @wraps(function)
    def synchronous(http_request: HttpRequest) -> HttpResponse:
        request = _read(http_request)
        if isinstance(request, HttpResponse):
            return request
        return _respond(request, [_finish(function(call)) for call in request.calls])

    return _exempt(synchronous)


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
    return HttpResponse(request.answer(answers), "application/json")
