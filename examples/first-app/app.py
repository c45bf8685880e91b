"""A Django project in one file. It shows who has the page open."""

from pathlib import Path
from random import randrange

from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect
from django.urls import path
from waxwing_client.http import Http

DEBUG, ROOT_URLCONF, SECRET_KEY = True, __name__, "for this example only"
waxwing = Http()  # reads WAXWING_APP from the environment, or from .env


def token(request: HttpRequest) -> HttpResponse:
    user = f"guest-{randrange(10_000)}"  # with accounts: str(request.user.pk)
    waxwing.publish("room:1", {"user": user}, event="login")
    return HttpResponse(waxwing.token(user, subscribe="room:1", presence="room:1"))


urlpatterns = [
    path("", lambda _: HttpResponse(Path("page.html").read_bytes())),
    path("waxwing.js", lambda _: redirect(f"{waxwing.pages_url}/v1/waxwing.js")),
    path("waxwing-token", token),
]
