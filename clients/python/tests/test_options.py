"""Calls that are written as in TypeScript."""

from __future__ import annotations

import socket
from collections.abc import Callable, Iterator
from typing import Any

import django_project  # noqa: F401
import pytest
from django.http import HttpRequest

from waxwing_client import WaxwingError, connect, token
from waxwing_client.django import page_token
from waxwing_client.http import Http
from waxwing_client.testing import Fake


@pytest.fixture
def node() -> Iterator[str]:
    """Return an address of this test, which refuses connections."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{held.getsockname()[1]}"


@pytest.mark.parametrize(
    "call",
    [
        lambda _, it: token(it),
        lambda node, it: connect(node, it),
        lambda node, it: Http(node, it),
        lambda _, it: Fake().token(it),
        lambda _, it: Fake().remove("ann", it),
        lambda node, it: Http(node).remove("ann", it),
        lambda node, it: Http(node).publish_many([it]),
        lambda node, it: connect(node).lease("nightly", it),
        lambda node, it: connect(node).subscribe("room:1", it),
        lambda _, it: page_token(HttpRequest(), "room:1", it),
    ],
)
def test_dict_of_options_gets_an_example(node: str, call: Callable[[str, Any], object]) -> None:
    with pytest.raises(TypeError, match=r"(as in|write) \w+\(.*=.*\)"):
        call(node, {"namespace": "acme"})


def test_user_as_secret_gets_an_example() -> None:
    with pytest.raises(WaxwingError, match=r"token\(user="):
        token("ann", subscribe="room:1")


def test_text_is_one_pattern(node: str) -> None:
    assert connect(node).subscribe(patterns="room:*").patterns == ("room:*",)
