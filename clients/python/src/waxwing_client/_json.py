"""JSON that applications write, and JSON that strangers have sent.

Everything that this module writes is valid JSON. No input lets it raise RecursionError.
"""

from __future__ import annotations

import json
import re
import sys
from codecs import BOM_UTF8
from collections.abc import Iterator, Mapping
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import cache
from typing import Any
from uuid import UUID

#: Python fails to print, compare or write values that are much deeper. Nodes have the same limit.
DEPTH_MAX = 127

# The last quote is optional, so that the time stays linear if it is missing.
_TEXT_OR_BRACKET = re.compile(rb'"[^"\\]*(?:\\.[^"\\]*)*"?|([\[{])|([\]}])', re.DOTALL)


def dumps(value: object, *, ensure_ascii: bool = False) -> str:
    """Return JSON as Django's `JsonResponse` writes it. NaN and infinity become null."""
    try:
        try:
            return _encoder(ensure_ascii, allow_nan=False).encode(value)
        except ValueError:
            write = _encoder(ensure_ascii, allow_nan=True).encode
            return write(json.loads(write(value), parse_constant=lambda _: None))
    except RecursionError:
        raise ValueError("the value has too many levels for JSON; send a flatter one") from None


@cache
def _encoder(ensure_ascii: bool, allow_nan: bool) -> json.JSONEncoder:
    return json.JSONEncoder(
        separators=(",", ":"), ensure_ascii=ensure_ascii, allow_nan=allow_nan, default=_plain
    )


def utf8(text: str) -> bytes:
    """Encode a text. Half of a surrogate pair, which a page can send in JSON, becomes U+FFFD."""
    try:
        return text.encode()
    except UnicodeEncodeError:
        return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace").encode()


def is_lazy_text(value: object) -> bool:
    """Whether the value is a text that Django translates later."""
    functional = sys.modules.get("django.utils.functional")
    return functional is not None and isinstance(value, functional.Promise)


def loads(data: bytes | str) -> Any:
    """Return the value of JSON. Raise ValueError if Python can't read it."""
    try:
        return json.loads(data)
    except RecursionError:
        raise ValueError("the JSON has too many levels") from None


def loads_flat(data: bytes, depth_max: int = DEPTH_MAX) -> Any:
    """Return the value of JSON in UTF-8. Raise ValueError if it has too many levels."""
    may_be_deep = data.count(b"[") + data.count(b"{") > depth_max
    if may_be_deep and any(depth > depth_max for _, depth in _brackets(data)):
        raise ValueError(f"the JSON has more than {DEPTH_MAX} levels")
    return loads(data.removeprefix(BOM_UTF8).decode())


def objects_of(data: bytes) -> Iterator[bytes]:
    """Split a valid JSON list of objects, without reading the objects."""
    start = 0
    for at, depth in _brackets(data):
        if depth == 2 and not start:
            start = at
        elif depth == 1 and start:
            yield data[start : at + 1]
            start = 0


def names_of(data: bytes) -> set[bytes]:
    """Return the names in a JSON object that a node has written, without reading the values."""
    names, depth = set(), 0
    for found in _TEXT_OR_BRACKET.finditer(data):
        if found.lastindex:
            depth += 1 if found[1] else -1
        elif depth == 1 and data.startswith(b":", found.end()):
            names.add(found[0][1:-1])
    return names


def _brackets(data: bytes) -> Iterator[tuple[int, int]]:
    """Yield the index of each bracket outside of texts, and the depth after it."""
    depth = 0
    for found in _TEXT_OR_BRACKET.finditer(data):
        if found.lastindex:
            depth += 1 if found[1] else -1
            yield found.start(), depth


def _plain(value: object) -> object:
    """Convert a value that the module `json` does not know."""
    if isinstance(value, (datetime, time)):
        text = value.isoformat(timespec="milliseconds" if value.microsecond else "seconds")
        return text.replace("+00:00", "Z")
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, timedelta):
        return _duration(value)
    if isinstance(value, (Decimal, UUID)) or is_lazy_text(value):
        return str(value)
    if isinstance(value, Mapping):
        return dict(value)
    kind = type(value).__name__
    raise TypeError(
        f"JSON can't hold a value of the type {kind}; convert it to a str, list or dict"
    )


def _duration(value: timedelta) -> str:
    """Return a duration in the form of ISO 8601."""
    sign, value = "-" if value < timedelta() else "", abs(value)
    minutes, seconds = divmod(value.seconds, 60)
    fraction = f".{value.microseconds:06}" if value.microseconds else ""
    return f"{sign}P{value.days}DT{minutes // 60:02}H{minutes % 60:02}M{seconds:02}{fraction}S"
