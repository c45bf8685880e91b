"""When a client gives up a silent node, and how it joins the fragments of a frame."""

from __future__ import annotations

import itertools

import pytest

from waxwing_client.session.liveness import Liveness


def checks_until_silence(liveness: Liveness) -> int:
    for count in itertools.count(1):
        liveness.check(is_read=True)
        if liveness.is_silent:
            return count
    raise AssertionError


@pytest.mark.parametrize(
    ("size", "waited", "expected"), [(10, 4, 6), (8 << 10, 0, 6), (8 << 10, 4, 12)]
)
def test_slow_large_message_extends_the_wait(size: int, waited: int, expected: int) -> None:
    liveness = Liveness()
    for _ in range(waited):
        liveness.check(is_read=True)
    liveness.receive(b"\n" * size)
    assert checks_until_silence(liveness) == expected


def test_fragments_become_one_frame() -> None:
    messages = [b"\nfirst", b"\0\nse", b"\0co", b"\1nd", b"", b"\0a", b"\1b"]
    frames = [b"\nfirst", None, None, b"\nsecond", b"", None, b"ab"]
    assert list(map(Liveness().receive, messages)) == frames
