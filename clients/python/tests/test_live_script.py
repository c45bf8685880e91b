"""The tag `live_script`: its loader, and the nonce of each library for a CSP."""

from __future__ import annotations

import re
from typing import Any

import pytest
from conftest import REPOSITORY
from django.http import HttpRequest, HttpResponse
from django.template import Context, RequestContext, Template
from django.test import RequestFactory, override_settings
from django.utils.module_loading import import_string
from test_live import show

pytestmark = pytest.mark.usefixtures("waxwing_fake")

START = '<script defer src="http://fake.invalid/v1/live.js"'


def test_both_packages_emit_the_same_loader() -> None:
    source = (REPOSITORY / "clients/typescript/src/live/loader.ts").read_text()
    loader = re.sub(r"\n *", "", source.partition("String.raw`")[2].partition("`")[0])
    assert show("{% live_script %}") == f"<script>{loader}</script>{START}></script>"


def test_tag_takes_options_and_needs_no_request() -> None:
    html = show("{% live_script nonce=it retry=False %}", it='a"', csp_nonce="other")
    assert html == f'{START} nonce="a&quot;"></script>'
    assert Template("{% load waxwing %}{% live_script %}").render(Context()).endswith("></script>")


@pytest.mark.parametrize("tag", ["{% live_script %}", "{% live_script nonce=request.csp_nonce %}"])
@pytest.mark.parametrize("library", ["django-csp", "django", "django with its context processor"])
def test_tag_has_the_nonce_of_the_policy(library: str, tag: str) -> None:
    processors: list[Any] = []
    settings: dict[str, Any]
    if library == "django-csp":
        middleware = pytest.importorskip("csp.middleware").CSPMiddleware
        sources = [import_string("csp.constants.NONCE")]
        settings = {"CONTENT_SECURITY_POLICY": {"DIRECTIVES": {"script-src": sources}}}
    else:
        own = pytest.importorskip("django.middleware.csp", reason="it needs Django 6")
        middleware = own.ContentSecurityPolicyMiddleware
        settings = {"SECURE_CSP": {"script-src": [import_string("django.utils.csp.CSP").NONCE]}}
        if "processor" in library:
            processors = [import_string("django.template.context_processors.csp")]

    def view(request: HttpRequest) -> HttpResponse:
        context = RequestContext(request, {"request": request}, processors)
        return HttpResponse(Template("{% load waxwing %}" + tag).render(context))

    with override_settings(**settings):
        response = middleware(view)(RequestFactory().get("/"))
    nonces = re.findall("'nonce-(.+?)'", response["content-security-policy"])
    assert re.findall(' nonce="(.+?)"', response.content.decode()) == [nonces[0]] * 2
