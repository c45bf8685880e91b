from collections.abc import Callable

from django.http import HttpRequest, HttpResponse

View = Callable[[HttpRequest], HttpResponse]


def middleware(view: View) -> View:
    """Answer /healthz before Django checks the host, because platforms call an internal address."""
    return lambda request: HttpResponse("ok") if request.path == "/healthz" else view(request)
