"""Changes live parts without a render: streamed output of long work, and single rows of a list.

The pieces of an output leave in order, and a repeated piece keeps its number.
"""

from __future__ import annotations

import hmac
import re
import time
from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from inspect import isawaitable
from threading import Event, Semaphore, Thread
from typing import Any, Literal

from asgiref.sync import async_to_sync, sync_to_async
from django.db import connections, transaction
from django.utils.asyncio import async_unsafe
from django.utils.html import conditional_escape

from .._json import dumps, is_lazy_text, loads, utf8
from .._sql import encode_json
from .._tenant import in_tenant, tenant_of
from ..errors import SettingError, WaxwingError
from ..handlers import _key_of, _secret_of_app
from ..jobs import define
from ._context import warn_once
from ._locale import PAYLOAD_KEY, current_locale, in_locale, locale_name
from ._sql import uses_sql
from .client import client, setting
from .jobs import Job
from .publish import log, publish

_GATHER_SECONDS, _PAUSE_SECONDS, _RETRY_SECONDS = 0.1, 0.25, 30.0
#: An output starts another piece at this size. With the largest HTML, a node still accepts it.
_SPLIT_BYTES, _HTML_BYTES_MAX = 16 << 10, 100 << 10
_CALLS_MAX, _OUTPUT_BYTES_MAX = 50_000, 512 << 10
#: Codes of errors that a repeat does not mend.
_FINAL = re.compile("invalid.*|bad_.*|forbidden|unauthenticated|other_namespace|.*_too_large")
_THREADS_MAX = 100

_free_threads = Semaphore(_THREADS_MAX)
_captured: ContextVar[CapturedPieces | None] = ContextVar("pieces", default=None)


class Output:
    """Streams output to the parts that have this topic, which begins with `lv:`.

        with Output(f"lv:answer:{answer.pk}") as out:  # or: async with
            for word in words:
                out.text(word)

    No call waits for a node. The parts render when the block ends, so store the result inside it.
    Another output on the topic replaces the text. After an exception, the pages show a notice.
    """

    def __init__(self, topic: str, *, namespace: str | None = None) -> None:
        self._topic, self._namespace = _check_topic(topic), tenant_of(namespace)
        self._captured = _captured.get()
        self._key = b"" if self._captured else _key()
        self._waiting: deque[dict[str, str]] = deque()
        self._progress: dict[str, float] = {}
        self._has_raised = False
        self._calls = self._bytes = 0
        self._failure: Exception | None = None
        self._ended = Event()
        self._sender = Thread(target=self._send_all, daemon=True)

    def __enter__(self) -> Output:
        if not self._captured and transaction.get_connection().in_atomic_block:
            hint = "with ATOMIC_REQUESTS, put @transaction.non_atomic_requests below @job()"
            warn_once(f"an Output runs in a transaction, which hides and locks its saves; {hint}")
        self._sender.start()
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        self._has_raised = isinstance(error, Exception)
        self._ended.set()
        self._sender.join()
        if not self._captured:
            _after_commit(self._render, None)
        if self._failure and not error:
            raise self._failure

    async def __aenter__(self) -> Output:
        return self.__enter__()

    async def __aexit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        await sync_to_async(self.__exit__)(kind, error, trace)

    def text(self, text: str) -> None:
        """Append text to the elements with `data-waxwing-output`."""
        if not (is_lazy_text(text) or isinstance(text, str)):
            raise TypeError('the output is no text; write out.text(value or "")')
        self._count(text := str(text))
        step = _SPLIT_BYTES // 4
        self._waiting.extend([{"text": text[at : at + step]} for at in range(0, len(text), step)])

    def html(self, html: str) -> None:
        """Append complete elements, as from `format_html`. Text that is not safe is escaped."""
        self._count(html := _check_size(conditional_escape(html)))
        self._waiting.append({"html": html})

    def progress(self, value: float) -> None:
        """Set the elements with `data-waxwing-progress` to a number from 0 to 1."""
        if not 0 <= value <= 1:
            raise SettingError("progress", "it is no number from 0 to 1; pass done / total")
        self._check_open()
        self._progress = {"progress": float(value)}

    def _check_open(self) -> None:
        if not self._sender.is_alive():
            hint = "write inside `with Output(topic) as out:`"
            raise self._failure or WaxwingError("the output is not open", code="closed", hint=hint)

    def _count(self, content: str) -> None:
        self._check_open()
        self._calls += 1
        self._bytes += len(utf8(content))
        if self._calls > _CALLS_MAX or self._bytes > _OUTPUT_BYTES_MAX:
            text = "the output has more than 50,000 calls or 512 KiB"
            hint = "store the result, and show a link to it"
            raise WaxwingError(text, code="output_too_large", hint=hint)

    def _send_all(self) -> None:
        try:
            run = int(time.time() * 1000)
            for number, piece in enumerate(self._gather()):
                if self._captured:
                    self._captured._add(self._topic, number, piece["add"])
                else:
                    signed = _sign(self._key, self._topic, {"run": run, "n": number, **piece})
                    self._publish(signed, "waxwing:output")
        except Exception as error:
            self._failure = error

    def _gather(self) -> Iterator[dict[str, Any]]:
        """Yield the first piece at once, and then each change, until the block has ended."""
        progress = None
        while True:
            is_last, add, size = self._ended.is_set(), list[dict[str, str]](), 0
            while self._waiting and size < _SPLIT_BYTES:
                size += len(utf8(dumps(addition := self._waiting.popleft())))
                if add and "text" in add[-1] and "text" in addition:
                    add[-1]["text"] += addition["text"]
                else:
                    add.append(addition)
            if add or progress != self._progress:
                progress = self._progress
                yield {"add": add, **progress}
            if size < _SPLIT_BYTES:
                if is_last:
                    break
                self._ended.wait(_GATHER_SECONDS)
        if self._has_raised:
            yield {"add": [], "failed": True}

    def _render(self) -> None:
        """An error would repeat a job whose result is stored."""
        try:
            self._publish(b"", "")
        except WaxwingError as error:
            log.error("the end of the output to %.200r may be lost: %s", self._topic, error)

    def _publish(self, data: object, event: str) -> None:
        end = time.monotonic() + _RETRY_SECONDS
        while True:
            try:
                client().publish(
                    self._topic, data, event=event, confirm="cluster", namespace=self._namespace
                )
                return
            except WaxwingError as error:
                if self._failure or _FINAL.fullmatch(error.code) or time.monotonic() > end:
                    raise
            time.sleep(_PAUSE_SECONDS)


def put_row(
    topic: str,
    list: str,
    html: str,
    at: Literal["start", "end"] = "end",
    *,
    localized: bool = True,
    using: str | None = None,
    namespace: str | None = None,
) -> None:
    """Add a row to the element with the id `list`, or replace the row that has the same id.

    The row is sent after the commit, as with `publish`. All parts with the topic get this HTML, so
    it must not depend on a user. A part with another language or time zone than the active ones
    renders instead, unless `localized` is false.
    """
    if not hasattr(html, "__html__"):
        raise SettingError("html", "it is not marked as safe; use render_to_string or format_html")
    if at not in ("start", "end"):
        raise SettingError("at", 'it is invalid; write "start" or "end"')
    row = {"list": _check_id("list", list), "html": _check_size(html.__html__()), "at": at}
    if localized and not _captured.get():
        row["locale"] = locale_name()
    _send_row(_check_topic(topic), row, using, namespace)


def remove_row(
    topic: str, list: str, id: str, *, using: str | None = None, namespace: str | None = None
) -> None:
    """Remove the row with this `id` attribute from the element `list`, after the commit."""
    row = {"list": _check_id("list", list), "remove": _check_id("id", id)}
    _send_row(_check_topic(topic), row, using, namespace)


@async_unsafe("start_work() waits for the database. Use sync_to_async.")
def start_work(job: Job, /, **arguments: Any) -> None:
    """Enqueue a job, as `job.enqueue` does. It runs in the active language and time zone.

    If the nodes have no database, the job runs once in a thread of this process, after the commit.
    """
    options, group = dict(job._options), arguments.pop("group", None)
    using, namespace = options.pop("using", None), tenant_of(options.pop("namespace", None))
    job, row = job.options(namespace=namespace), job._row(arguments, group, options)
    arguments, locale = loads(encode_json(row["payload"])), current_locale()
    row["payload"] = arguments | ({PAYLOAD_KEY: locale} if locale else {})

    async def wait(pending: Awaitable[Any]) -> None:
        await pending

    def run() -> None:
        with in_tenant(namespace), in_locale(locale):
            if isawaitable(result := job(**arguments)):
                async_to_sync(wait)(result)

    def enqueue_by_http() -> None:
        try:
            define.Job._add(job.queue, row, namespace, client())
        except WaxwingError as error:
            if error.code != "no_database":
                raise
            _start_thread(run, job.kind)

    if _captured.get():
        run()
    elif uses_sql(using) and _has_schema(using):
        job._add(job.queue, row, namespace, using)
    else:
        _after_commit(enqueue_by_http, using)


class CapturedPieces:
    """The result of `capture_pieces`."""

    def __init__(self) -> None:
        #: Each has `topic` and `list`, and either `html` and `at`, or `remove`.
        self.rows: list[dict[str, str]] = []
        self._texts: dict[str, str] = {}

    def text(self, topic: str) -> str:
        """Return the text and the HTML of the topic's last output."""
        return self._texts.get(topic, "")

    def _add(self, topic: str, number: int, add: list[dict[str, str]]) -> None:
        before = self.text(topic) if number else ""
        self._texts[topic] = before + "".join(text for it in add for text in it.values())


@contextmanager
def capture_pieces() -> Iterator[CapturedPieces]:
    """Collect output and rows in a test, without nodes. `start_work` runs its job at once."""
    before = _captured.set(captured := CapturedPieces())
    try:
        yield captured
    finally:
        _captured.reset(before)


def _send_row(topic: str, row: dict[str, str], using: str | None, namespace: str | None) -> None:
    if captured := _captured.get():
        captured.rows.append({"topic": topic, **row})
        return
    data = _sign(_key(), topic, row)
    publish(topic, data, event="waxwing:rows", using=using, confirm="cluster", namespace=namespace)


def _after_commit(function: Callable[[], None], using: str | None) -> None:
    """Django's `on_commit` would connect, also in a project without a database."""
    if transaction.get_connection(using).in_atomic_block:
        transaction.on_commit(function, using)
    else:
        function()


def _has_schema(using: str | None) -> bool:
    """A project can have a PostgreSQL that the nodes do not use."""
    with transaction.get_connection(using).cursor() as cursor:
        cursor.execute("SELECT to_regnamespace('waxwing') IS NOT NULL")
        return bool(cursor.fetchone()[0])


def _start_thread(work: Callable[[], None], kind: str) -> None:
    def run() -> None:
        try:
            work()
        except Exception:
            log.exception("the work %s failed", kind)
        finally:
            _free_threads.release()
            connections.close_all()

    text = "the nodes have no database, so work runs at once in a thread"
    warn_once(f"{text}, without retries or options; set database.url to get jobs")
    if not _free_threads.acquire(blocking=False):
        hint = "try again later, or set database.url to get a queue"
        raise WaxwingError(f"this process already runs {_THREADS_MAX} jobs", code="busy", hint=hint)
    Thread(target=run, daemon=True).start()


def _key() -> bytes:
    return _key_of(setting().get("HANDLER_SECRET") or _secret_of_app())


def _sign(key: bytes, topic: str, piece: dict[str, Any]) -> dict[str, str]:
    text = utf8(dumps(piece))
    mac = hmac.digest(key, utf8(f"waxwing.piece\n{topic}\n") + text, "sha256")
    return {"piece": text.decode(), "mac": mac.hex()}


def _check_topic(topic: str) -> str:
    if topic.startswith("lv:"):
        return topic
    hint = 'use one such as "lv:answer:7", also in the part'
    raise SettingError("topic", f"{topic!r:.100} does not begin with lv:; {hint}")


def _check_size(html: str) -> str:
    if len(utf8(dumps(html))) <= _HTML_BYTES_MAX:
        return html
    text = "the HTML has more than 100 KiB"
    raise WaxwingError(text, code="piece_too_large", hint="send smaller elements")


def _check_id(name: str, value: object) -> str:
    if isinstance(value, str) and re.fullmatch(r"[^#\s]\S{0,254}", value):
        return value
    hint = 'pass its id attribute, such as "card-7"'
    raise SettingError(name, f"{value!r:.100} is no id of an element; {hint}")
