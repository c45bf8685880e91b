"""Reads the annotations of an application's classes and methods.

A type that is imported only under `TYPE_CHECKING` causes an error only when a value is converted to
it. No value passes unchecked because its type is unknown.
"""

from __future__ import annotations

import datetime
import inspect
import sys
from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from inspect import Parameter, Signature
from types import NoneType
from typing import (
    Annotated,
    Any,
    ClassVar,
    Literal,
    NamedTuple,
    TypeVar,
    get_args,
    get_origin,
    get_type_hints,
)
from uuid import UUID
from weakref import WeakKeyDictionary

if sys.version_info >= (3, 14):
    from annotationlib import Format

    def signature(function: Callable[..., Any]) -> Signature:
        return inspect.signature(function, annotation_format=Format.FORWARDREF)

    def _own_annotations(cls: type) -> dict[str, Any]:
        return inspect.get_annotations(cls, format=Format.FORWARDREF)

else:

    def signature(function: Callable[..., Any]) -> Signature:
        return inspect.signature(function)

    def _own_annotations(cls: type) -> dict[str, Any]:
        return inspect.get_annotations(cls)


#: The meaning of names that a module does not define at run time.
_STANDARD: dict[str, Any] = {
    **{it.__name__: it for it in (Decimal, UUID, Mapping, Sequence)},
    **{it.__name__: it for it in (datetime.date, datetime.time, datetime.datetime)},
    "Annotated": Annotated,
    "Any": Any,
    "ClassVar": ClassVar,
    "Literal": Literal,
}


class Undefined(type):
    """The place of a name that is not defined at run time, also in `name.Type[int]`."""

    def __getattr__(cls, name: str) -> Undefined:
        if name.startswith("_"):
            raise AttributeError(name)
        return cls

    def __getitem__(cls, _: object) -> Undefined:
        return cls

    def __call__(cls, *_: object, **__: object) -> Undefined:
        return cls


class Argument(NamedTuple):
    """A parameter that takes one value by its name."""

    name: str
    kind: Any
    is_required: bool


_arguments: WeakKeyDictionary[object, list[Argument]] = WeakKeyDictionary()


def arguments_of(method: Callable[..., Any]) -> list[Argument]:
    """Return the parameters of a method. One without an annotation has the type of its default."""
    function = getattr(method, "__func__", method)
    if (found := _arguments.get(function)) is None:
        names, found = _STANDARD | getattr(inspect.unwrap(function), "__globals__", {}), []
        for name, it in signature(method).parameters.items():
            if it.kind in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD):
                continue
            is_required = it.default is Parameter.empty
            if it.annotation is not Parameter.empty:
                kind = _resolve(it.annotation, names)
            else:
                kind = Any if is_required or it.default is None else type(it.default)
            found.append(Argument(name, kind, is_required))
        _arguments[function] = found
    return found


def attributes_of(cls: type, base: type) -> dict[str, Any]:
    """Return the types of the public attributes that `base` and `ClassVar` don't account for."""
    kinds: dict[str, Any] = {}
    for owner in (it for it in reversed(cls.__mro__) if it not in base.__mro__):
        module = getattr(sys.modules.get(owner.__module__), "__dict__", {})
        names = {**vars(owner), **_STANDARD, **module}
        own = _own_annotations(owner)
        kinds |= {name: _resolve(it, names) for name, it in own.items() if name[0] != "_"}
    return {name: it for name, it in kinds.items() if ClassVar not in (it, get_origin(it))}


def member_of(cls: type, name: str) -> Any:
    """Return an attribute or None, without making Python 3.14 evaluate the annotations."""
    return None if name == "__annotations__" else getattr(cls, name, None)


def _resolve(annotation: Any, names: dict[str, Any]) -> Any:
    text = getattr(annotation, "__forward_arg__", annotation)
    if isinstance(text, str) and "datetime." in text:
        names = names | {"datetime": datetime}
    holder = type("Holder", (), {"__annotations__": {"it": annotation}})
    while True:
        try:
            return get_type_hints(holder, {}, names)["it"]
        except NameError as error:
            if not error.name or error.name in names:
                raise
            names = names | {error.name: Undefined(error.name, (), {})}


def unalias(kind: Any) -> Any:
    """Return the value of an alias that the statement `type` has defined, or else the type."""
    while type(alias := get_origin(kind) or kind).__name__ == "TypeAliasType":
        given = dict(zip(alias.__type_params__, get_args(kind), strict=False))
        try:
            kind = alias.__value__
        except NameError as error:
            return Undefined(str(error.name), (), {})
        if isinstance(kind, TypeVar):
            kind = given.get(kind, Any)
        elif get_origin(kind) and kind.__parameters__:
            kind = kind[tuple(given.get(it, Any) for it in kind.__parameters__)]
    if alias is Annotated:
        return unalias(get_args(kind)[0])
    return NoneType if kind is None else kind
