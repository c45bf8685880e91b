"""Streamed output, rows and long work in Django, without nodes."""

from __future__ import annotations

import asyncio
import hmac
import json
import threading
from base64 import b64decode
from collections.abc import Callable, Iterator
from queue import Queue
from typing import Any

import pytest
from django.db import transaction
from django.utils import timezone, translation
from django.utils.html import format_html
from django_project.settings import HANDLER_SECRET

from waxwing_client.django import Output, job, put_row, remove_row, start_work, use
from waxwing_client.django.jobs import answer_attempt
from waxwing_client.django.publish import publishing_to
from waxwing_client.django.testing import capture_pieces
from waxwing_client.errors import WaxwingError
from waxwing_client.jobs.attempt import Attempt, JobStopped
from waxwing_client.model import encode
from waxwing_client.testing import Fake

TOPIC = "lv:answer:7"
ROW = format_html('<li id="card-7">{}</li>', "<Tea>")


class Node(Fake):
    """Records each publish with its checked piece, and fails with the codes in `failures`."""

    def __init__(self) -> None:
        super().__init__()
        self.failures: list[str] = []
        self.sent: Queue[dict[str, Any]] = Queue()

    def publish(self, topic: str, data: object, **options: Any) -> Any:
        piece = "{}"
        if data:
            piece, mac = json.loads(encode(data)).values()
            key = b64decode(HANDLER_SECRET.removeprefix("whsec_"))
            signed = f"waxwing.piece\n{topic}\n{piece}".encode()
            assert mac == hmac.digest(key, signed, "sha256").hex()
            assert len(piece.encode()) <= 128 << 10
        assert options["confirm"] == "cluster"
        self.sent.put(json.loads(piece) | options)
        self.fail()

    def enqueue(self, *arguments: Any, **options: Any) -> int:
        self.fail()
        return super().enqueue(*arguments, **options)

    def fail(self) -> None:
        if self.failures:
            raise WaxwingError("planned", code=self.failures.pop(0))

    def pieces(self) -> list[dict[str, Any]]:
        """Wait for the plain message that ends an output, and return the pieces before it."""
        pieces = []
        while (piece := self.sent.get(timeout=10))["event"]:
            pieces.append(piece)
        return pieces


@pytest.fixture
def node() -> Iterator[Node]:
    earlier = set(threading.enumerate())
    with use(node := Node()):
        yield node
        # Work that ended during the next test would free a place in its limit of threads.
        for thread in set(threading.enumerate()) - earlier:
            if thread.daemon:
                thread.join(timeout=10)


def text_of(pieces: list[dict[str, Any]]) -> str:
    return "".join(it["text"] for piece in pieces for it in piece["add"])


@job(queue="pieces")
async def greet(name: str) -> None:
    async with Output(TOPIC) as out:
        await asyncio.sleep(0)
        out.text(f"Hello {name}")


def test_output_is_sent_while_work_waits(node: Node) -> None:
    with Output(TOPIC) as out:
        assert node.sent.get(timeout=10)["add"] == []
        out.html("<b>")
        assert node.sent.get(timeout=10)["add"] == [{"html": "&lt;b&gt;"}]
        out.progress(0.5)
        assert node.sent.get(timeout=10)["progress"] == 0.5
    assert node.pieces() == []
    with pytest.raises(WaxwingError, match="not open"):
        out.text("late")


def test_long_text_is_split_in_order(node: Node) -> None:
    text = "".join(f"{number}😀\x01" for number in range(30_000))
    with Output(TOPIC) as out:
        out.text(text + "\ud83d")
    pieces = node.pieces()
    assert [it["n"] for it in pieces] == list(range(len(pieces)))
    assert text_of(pieces) == text + "\ufffd"


@pytest.mark.parametrize(("text", "accepted"), [("x", 50_000), ("я" * 512, 512)], ids=["1", "1024"])
def test_endless_output_is_refused_and_ends(node: Node, text: str, accepted: int) -> None:
    with pytest.raises(WaxwingError) as caught, Output(TOPIC) as out:
        list(map(out.text, [text] * 100_000))
    assert caught.value.code == "output_too_large"
    assert text_of(pieces := node.pieces()) == text * accepted
    assert len(pieces) < 500


def test_doubtful_piece_is_repeated_unchanged(node: Node) -> None:
    node.failures = ["outcome_unknown"]
    with Output(TOPIC) as out:
        out.text("once")
    first, *others = node.pieces()
    assert (first, text_of(others)) == (others[0], "once")


def test_refused_piece_fails_the_work(node: Node) -> None:
    node.failures = ["forbidden"]
    with pytest.raises(WaxwingError, match="planned"), Output(TOPIC):
        pass
    assert len(node.pieces()) == 1


def test_rows_and_last_render_follow_the_commit(node: Node) -> None:
    with publishing_to("acme"), transaction.atomic():
        with Output(TOPIC):
            put_row(TOPIC, "cards", ROW, at="start")
            remove_row(TOPIC, "cards", "card-8")
        assert node.sent.qsize() == 1
    _, put, removed = pieces = node.pieces()
    assert (put["html"], put["at"], removed["remove"]) == (ROW, "start", "card-8")
    assert {it["namespace"] for it in pieces} == {"acme"}


@pytest.mark.parametrize(
    ("call", "text"),
    [
        (lambda: Output("answer:7"), "does not begin with lv:"),
        (lambda: Output(TOPIC).progress(float("nan")), "from 0 to 1"),
        (lambda: put_row(TOPIC, "cards", "<li>"), "not marked as safe"),
        (lambda: put_row(TOPIC, "#cards", ROW), "no id of an element"),
        (lambda: put_row(TOPIC, "cards", format_html("{}", "x" * 200_000)), "100 KiB"),
    ],
)
@pytest.mark.usefixtures("node")
def test_mistake_names_its_cause(call: Callable[[], object], text: str) -> None:
    with pytest.raises(WaxwingError, match=text):
        call()


def test_work_runs_here_only_without_a_database(node: Node) -> None:
    start_work(greet, name="Ana")
    node.failures = ["database_down", "no_database"]
    with pytest.raises(WaxwingError, match="planned"):
        start_work(greet, name="Ben")
    with transaction.atomic(), publishing_to("acme"):
        start_work(greet, name="Cem")
        assert node.failures == ["no_database"]
    pieces = node.pieces()
    assert (len(node.jobs), text_of(pieces), pieces[0]["namespace"]) == (1, "Hello Cem", "acme")


@pytest.mark.parametrize(("error", "failed"), [(OSError, True), (JobStopped, None)])
def test_exception_marks_the_last_piece(
    node: Node, error: type[BaseException], failed: bool | None
) -> None:
    with pytest.raises(error), Output(TOPIC):
        raise error
    assert node.pieces()[-1].get("failed") is failed


@job(queue="pieces")
def name_locale() -> None:
    with Output(TOPIC) as out:
        out.text(f"{translation.get_language()} {timezone.get_current_timezone_name()}")


@pytest.mark.parametrize("failures", [[], ["no_database"]])
def test_work_has_the_locale_of_its_user(node: Node, failures: list[str]) -> None:
    node.failures = [*failures]
    with translation.override("de"), timezone.override("Asia/Tokyo"):
        start_work(name_locale)
    for row in node.jobs:
        values = {it: row[it] for it in ("queue", "kind", "payload")}
        answer_attempt(Attempt("job", "job_1", "", "default", "", 0, **values), None)
    assert text_of(node.pieces()) == "de Asia/Tokyo"


@pytest.mark.parametrize(
    ("language", "localized", "name"), [("de", True, "de"), ("en", True, ""), ("de", False, None)]
)
def test_row_names_its_locale(node: Node, language: str, localized: bool, name: str | None) -> None:
    with translation.override(language):
        put_row(TOPIC, "cards", ROW, localized=localized)
    assert node.sent.get(timeout=10).get("locale") == name


def test_threads_have_a_limit(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "waxwing_client.django.pieces._free_threads", free := threading.Semaphore(1)
    )
    node.failures = ["no_database"]
    start_work(greet, name="Ana")
    assert text_of(node.pieces()) == "Hello Ana"
    assert free.acquire(timeout=10)
    node.failures = ["no_database"]
    with pytest.raises(WaxwingError, match="already runs"):
        start_work(greet, name="Ben")


def test_capture_has_last_output_and_rows(node: Node) -> None:
    with capture_pieces() as got:
        start_work(greet, name="Ana")
        start_work(greet, name="Ben")
        remove_row(TOPIC, "cards", "card-7")
    assert got.text(TOPIC) == "Hello Ben"
    assert got.rows == [{"topic": TOPIC, "list": "cards", "remove": "card-7"}]
    assert node.sent.empty()
