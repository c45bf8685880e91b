"""Converts JSON and the texts of pages to the types of annotations, and back."""

from __future__ import annotations

import math
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, is_typeddict
from uuid import UUID

from ._annotations import Undefined, unalias
from ._json import dumps, loads

_BOOLEANS = {"true": True, "on": True, "1": True, "false": False, "off": False, "0": False}
#: The types whose values are the same after JSON.
_SCALARS = (str, int, bool, NoneType)


def convert(value: Any, kind: Any) -> Any:
    """Return the value as this type. Raise ValueError if it is none, and TypeError for the type."""
    if type(value) is kind and kind in _SCALARS:
        return value
    kind = unalias(kind)
    origin, parameters = get_origin(kind) or kind, get_args(kind)
    if kind in (Any, object):
        return value
    if isinstance(kind, Undefined):
        hint = f"import {kind.__name__} outside of `if TYPE_CHECKING`"
        raise TypeError(f"values are converted to their types, but one is not defined; {hint}")
    if origin in (Union, UnionType):
        return _one_of(value, _members(kind))
    if origin is Literal or (isinstance(origin, type) and issubclass(origin, Enum)):
        for choice in parameters or kind:
            plain = choice.value if isinstance(choice, Enum) else choice
            with suppress(ValueError):
                if convert(value, type(plain)) == plain:
                    return choice
    elif origin in (list, Sequence):
        if isinstance(value, list):
            return [convert(it, parameters[0] if parameters else Any) for it in value]
    elif origin in (dict, Mapping) or is_typeddict(kind):
        if isinstance(value, dict):
            key, item = parameters or (str, Any)
            return {convert(name, key): convert(it, item) for name, it in value.items()}
    elif _is_form(kind):
        return kind._load(value)
    elif kind not in _READERS:
        raise TypeError(f"state and arguments can't have the type {kind}; use {_TYPES}")
    elif type(value) is kind and kind is not float:
        return value
    elif isinstance(value, str) or (type(value) in (int, float) and kind in (int, float, Decimal)):
        with suppress(ValueError, LookupError, ArithmeticError):
            return _READERS[kind](str(value))
    raise ValueError(f"{value!r:.40} is no {kind.__name__ if origin is kind else kind}")


def plain(value: Any) -> Any:
    """Return the value as it is after JSON."""
    if type(value) in _SCALARS:
        return value
    if type(value) is not dict and _is_form(type(value)):
        return value._dump()
    if isinstance(value, Enum):
        return plain(value.value)
    if isinstance(value, Mapping):
        return {str(plain(name)): plain(it) for name, it in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain(it) for it in value]
    return loads(dumps(value))


def _is_form(kind: Any) -> bool:
    """Whether the type is `FormData` or `FormErrors`, which only Django projects import."""
    form = sys.modules.get(f"{__package__}.django.form")
    kinds = () if form is None else (form.FormData, form.FormErrors)
    return isinstance(kind, type) and issubclass(kind, kinds)


def takes_list(kind: Any) -> bool:
    """Whether the type is a list, or an optional one."""
    return any((get_origin(it) or it) in (list, Sequence) for it in _members(kind))


def names_type(kind: Any, name: str) -> bool:
    """Whether the type, or an alternative of it, has this name. It may be undefined at run time."""
    return any(getattr(it, "__name__", None) == name for it in _members(kind))


def _members(kind: Any) -> list[Any]:
    """Return the alternatives of a union, also those behind aliases, or else the one type."""
    if get_origin(kind := unalias(kind)) not in (Union, UnionType):
        return [kind]
    return [member for it in get_args(kind) for member in _members(it)]


def _one_of(value: Any, kinds: list[Any]) -> Any:
    if type(value) in kinds and type(value) in (str, int, bool):
        return value
    if value in (None, "") and NoneType in kinds:
        return None
    for kind in kinds:
        with suppress(ValueError):
            return convert(value, kind)
    names = " or ".join(getattr(it, "__name__", str(it)) for it in kinds if it is not NoneType)
    raise ValueError(f"{value!r:.40} is no {names}")


def _integer(text: str) -> int:
    """Read a number that databases can hold."""
    if not re.fullmatch(r"[+-]?[0-9]+", text.strip()) or abs(int(text)) >= 1 << 63:
        raise ValueError
    return int(text)


def _finite(number: Any) -> Any:
    if not math.isfinite(number):
        raise ValueError
    return number


def _moment(text: str) -> str:
    return text.replace("Z", "+00:00")  # for Python 3.10


_READERS: dict[Any, Callable[[str], Any]] = {
    str: str,
    int: _integer,
    float: lambda text: _finite(float(text)),
    bool: lambda text: _BOOLEANS[text.lower()],
    Decimal: lambda text: _finite(Decimal(text)),
    UUID: UUID,
    date: date.fromisoformat,
    time: lambda text: time.fromisoformat(_moment(text)),
    datetime: lambda text: datetime.fromisoformat(_moment(text)),
    NoneType: {"": None}.__getitem__,
}
_TYPES = ", ".join(it.__name__ for it in _READERS) + ", an Enum, a Literal, a list or a dict"
