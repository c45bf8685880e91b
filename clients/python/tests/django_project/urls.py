"""The views of the project."""

from __future__ import annotations

from django.contrib.auth.models import AnonymousUser, User
from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.template import engines
from django.urls import path

from waxwing_client.django import apublish, handler, publish, upload_handler
from waxwing_client.handlers import Answer, Call, Routes, accept


def save(request: HttpRequest) -> HttpResponse:
    """Publish in a transaction, which `?fail` rolls back."""
    try:
        with transaction.atomic():
            publish(request.GET["topic"], {"saved": True}, event="saved")
            if "fail" in request.GET:
                raise ValueError
    except ValueError:
        pass
    return HttpResponse("ok")


async def save_async(request: HttpRequest) -> HttpResponse:
    """Publish in an asynchronous view."""
    await apublish(request.GET["topic"], "asynchronous")
    return HttpResponse("ok")


async def wrong(request: HttpRequest) -> HttpResponse:
    """Block the event loop, which Django refuses."""
    publish(request.GET["topic"], "x")
    return HttpResponse("never")


def page(request: HttpRequest) -> HttpResponse:
    """Show a page with a token."""
    name = request.GET.get("user")
    request.user = User(username=name) if name else AnonymousUser()
    text = '{% load waxwing %}{% waxwing_token "room:1" "news" expires=60 %}'
    return HttpResponse(engines["django"].from_string(text).render({}, request))


def answer(call: Call) -> Answer:
    """Tell the user who has called."""
    return {"response": {"user": call.user}}


@handler
async def answer_async(call: Call) -> Answer:
    """Answer like `answer`."""
    return answer(call)


routes = Routes()
routes.join("chat:*")(answer)


@routes.event("chat:*", "wave")
async def wave(call: Call) -> Answer:
    """Answer in an asynchronous route."""
    return accept(user=call.user)


urlpatterns = [
    path("save", save),
    path("save-async", save_async),
    path("wrong", wrong),
    path("page", page),
    path("waxwing", handler(answer)),
    path("waxwing/upload", upload_handler()),
    path("parts", handler()),
    path("routes", handler(routes)),
    path("waxwing-async", answer_async),
]
