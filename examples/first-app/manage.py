"""A Django project in one file. It shows who has the page open, using a Waxwing cluster."""

import sys
from pathlib import Path
from random import randrange

from django.conf import settings
from django.core.management import execute_from_command_line
from django.http import FileResponse, HttpRequest, HttpResponse
from django.urls import path
from django.views.static import serve

from waxwing_client.django import client

settings.configure(
    DEBUG=True,
    SECRET_KEY="for this example only",
    ROOT_URLCONF=__name__,
    SESSION_ENGINE="django.contrib.sessions.backends.signed_cookies",
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    WAXWING={"ISSUER": "development", "SECRET": "waxwing-development-secret-known-to-everybody"},
)
FOLDER = Path(__file__).parent


def user_of(request: HttpRequest) -> str:
    """Return `request.user.get_username()` if your application has accounts."""
    return request.session.setdefault("user", f"guest-{randrange(10_000)}")


def page(request: HttpRequest) -> FileResponse:
    """Show the page."""
    return FileResponse((FOLDER / "page.html").open("rb"))


def token(request: HttpRequest) -> HttpResponse:
    """Return a token that names the user, and the topic that the user may join."""
    signed = client().token(user_of(request), subscribe="room:1", presence="room:1")
    return HttpResponse(signed, "text/plain")


urlpatterns = [
    path("", page),
    path("waxwing-token", token),
    path("modules/<path:path>", serve, {"document_root": FOLDER / "node_modules"}),
]

if __name__ == "__main__":
    execute_from_command_line(sys.argv)
