"""The content of a form in a live part.

Only a render hides errors. An event sees all errors, also those of untouched fields.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, TypeVar

from django.forms import BaseForm
from django.http import QueryDict

_Form = TypeVar("_Form", bound=BaseForm)


class FormData(QueryDict):
    """The `QueryDict` of a form, which the state can hold: `draft: FormData = FormData()`.

    An event receives it as `form`. `FormData()` is a form that the user has not sent yet.
    """

    #: In an event of `phx-change`: the name of the field that has changed.
    target: str | None = None
    _is_sent = False
    #: The inputs that the user has touched. None stands for all, as after a submit.
    _touched: list[str] | None = None
    _hides_errors = False

    def __init__(self, *args: Any, **options: Any) -> None:
        # The stubs of `QueryDict.__init__` would give `FormData()` another type.
        super().__init__(*args, **options)

    def bind(self, form_class: type[_Form], **options: Any) -> _Form:
        """Return a Django form with this data. `options` are for the form, such as `instance`.

        A template shows only the errors of fields that the user has touched, and all errors after
        a submit. `is_valid` always checks all fields.
        """
        form = form_class(data=self if self._is_sent else None, **options)
        if self._hides_errors and self._touched is not None:
            is_valid = form.is_valid()
            form.is_valid = lambda: is_valid  # type: ignore[method-assign]
            for field in form:
                suffixes = ["", *getattr(field.field.widget, "widgets_names", ())]
                if not any(field.html_name + it in self._touched for it in suffixes):
                    form.errors.pop(field.name, None)
        return form

    @classmethod
    def _of(
        cls, fields: Mapping[str, list[str]], unused: Iterable[str] = (), target: str | None = None
    ) -> FormData:
        data = cls(mutable=True)
        for name, values in fields.items():
            data.setlist(name, values)
        data._mutable, data._is_sent, data.target = False, True, target
        if target is not None:
            data._touched = sorted({*fields, target}.difference(unused))
        return data

    def _dump(self) -> object:
        return {"fields": dict(self.lists()), "touched": self._touched} if self._is_sent else None

    @classmethod
    def _load(cls, value: Any) -> FormData:
        if value is None:
            return cls()
        fields = value.get("fields") if isinstance(value, dict) else None
        if not isinstance(fields, dict) or not all(isinstance(it, list) for it in fields.values()):
            raise ValueError(f"{value!r:.40} is no FormData")
        data = cls._of(fields)
        data._touched = value.get("touched")
        return data

    def __deepcopy__(self, memo: Any) -> FormData:
        """Return a mutable copy, as `QueryDict.copy` does."""
        copy = super().__deepcopy__(memo)
        vars(copy).update(vars(self), _mutable=True)
        return copy
