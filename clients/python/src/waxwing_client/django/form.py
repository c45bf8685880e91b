"""The content and the errors of a form in a live part.

Only a render hides errors. An event sees all errors, also those of untouched fields.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from copy import deepcopy
from functools import partial
from typing import Any, TypeVar, cast

from django.core.exceptions import NON_FIELD_ERRORS
from django.forms import BaseForm, BaseFormSet, BoundField, FileField, SelectDateWidget
from django.forms.utils import ErrorDict
from django.http import QueryDict
from django.utils.datastructures import MultiValueDict

from .._convert import convert, plain
from .actions import current, keep_form

_Form = TypeVar("_Form", bound="BaseForm | BaseFormSet[Any]")
_KeyOf = Callable[[str], str]
#: An error can repeat the typed text, and has to fit into the state.
_ERROR_LENGTH_MAX = 200


class FormData(QueryDict):
    """The `QueryDict` of a form. An event receives it as `form`.

    `FormData()` is a form that the user has not sent yet. The state can hold a short form without
    passwords: `draft: FormData = FormData()`. For other forms, use `FormErrors`.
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
        #: In a submit: the uploads, as in `request.FILES`. Copy those that you want to keep.
        self.files: MultiValueDict[str, Any] = MultiValueDict()

    def bind(self, form_class: type[_Form], **options: Any) -> _Form:
        """Return a Django form with this data. `options` are for the form, such as `instance`.

        A template shows only the errors of fields that the user has touched, and all errors after
        a submit. `is_valid` always checks all fields.
        """
        if self.files:
            options.setdefault("files", self.files)
        form: Any = form_class(data=self if self._is_sent else None, **options)
        if self._hides_errors and self._touched is not None:
            is_valid = form.is_valid()
            form.is_valid = lambda: is_valid
            for row in _rows_of(form):
                for field in row:
                    if not self._has_touched(field):
                        row.errors.pop(field.name, None)
        return cast(_Form, form)

    def _has_touched(self, field: BoundField) -> bool:
        widget = field.field.widget
        names = [field.html_name + it for it in ("", *getattr(widget, "widgets_names", ()))]
        if isinstance(widget, SelectDateWidget):
            parts = widget.year_field, widget.month_field, widget.day_field
            names += [it % field.html_name for it in parts]
        return self._touched is None or any(it in self._touched for it in names)

    @classmethod
    def _of(
        cls,
        fields: Mapping[str, list[str]],
        unused: Iterable[str] = (),
        target: str | None = None,
        used: Iterable[str] = (),
    ) -> FormData:
        data = cls(mutable=True)
        for name, values in fields.items():
            data.setlist(name, values)
        data._mutable, data._is_sent, data.target = False, True, target
        if target is not None:
            data._touched = sorted({*fields, target}.difference(unused).union(used))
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


class FormErrors(dict[str, list[str]]):
    """The errors of a form by field, for the state: `errors: FormErrors = FormErrors()`.

    The typed text stays in the browser, so it may be long or a password.
    """

    def check(self, form: FormData, form_class: type[_Form], **options: Any) -> _Form | None:
        """In an event: store the errors. Return the Django form if it is valid, or else None.

        A change stores the errors of touched fields, and a submit all errors. The page keeps the
        typed text until a submit is valid. `options` are for the form, such as `instance`.
        """
        bound, is_change = form.bind(form_class, **options), form.target is not None
        is_valid = bound.is_valid()
        errors: dict[str, Iterable[object]] = {}
        is_formset = isinstance(bound, BaseFormSet)
        for key, row in _keyed_rows(bound):
            found = dict(row.errors)
            if is_formset and getattr(row, "cleaned_data", {}).get("DELETE"):
                continue
            for it in row:
                # Only a submit has files.
                if is_change and (isinstance(it.field, FileField) or not form._has_touched(it)):
                    found.pop(it.name, None)
            errors.update({key(name): texts for name, texts in found.items()})
        if isinstance(bound, BaseFormSet) and bound.non_form_errors():
            errors[f"{bound.prefix}-{NON_FIELD_ERRORS}"] = bound.non_form_errors()
        self.clear()
        for name, texts in errors.items():
            self[name] = [str(it)[:_ERROR_LENGTH_MAX] for it in texts]
        if is_change or not is_valid:
            keep_form()
        return bound if is_valid else None

    def show(self, form: _Form) -> _Form:
        """Add the errors to a form without data, for a template: `self.errors.show(CardForm())`."""
        if isinstance(form, BaseFormSet):
            _use_sent_rows(form)
            form.non_form_errors().extend(self.get(f"{form.prefix}-{NON_FIELD_ERRORS}", ()))
        for key, row in _keyed_rows(form):
            vars(row).setdefault("cleaned_data", {})  # for `add_error`
            for name in (*row.fields, NON_FIELD_ERRORS):
                for text in self.get(key(name), ()):
                    row.add_error(name, text)
        return form

    def _dump(self) -> object:
        return plain(dict(self))

    @classmethod
    def _load(cls, value: Any) -> FormErrors:
        return cls(convert(value, dict[str, list[str]]))


def _rows_of(form: BaseForm | BaseFormSet[Any]) -> list[BaseForm]:
    return list(form.forms) if isinstance(form, BaseFormSet) else [form]


def _keyed_rows(form: BaseForm | BaseFormSet[Any]) -> Iterator[tuple[_KeyOf, BaseForm]]:
    """Yield each row with a function that returns the key of a field's errors.

    Errors follow a row's hidden id, as its text does in the browser. New rows keep their order.
    Their id is empty, or differs in each render, as with `initial=uuid4`.
    """
    counts: Counter[str] = Counter()
    stored = form.initial_form_count() if isinstance(form, BaseFormSet) else 0
    for at, row in enumerate(_rows_of(form)):
        ids = [
            None if at >= stored and callable(it.field.initial) else it.value()
            for it in row.hidden_fields()
            if it.name in ("id", "pk", "uuid")
        ]
        if row is form or not ids:
            yield row.add_prefix, row
        else:
            record = "" if ids[-1] is None else str(ids[-1])
            counts[record] += 1
            yield partial("{}-{}#{}-{}".format, form.prefix, record, counts[record]), row


def _use_sent_rows(formset: BaseFormSet[Any]) -> None:
    """Give a formset the rows of the event's kept form, because the errors belong to these rows."""
    event = current.get()
    if event is None or event.form is None or not event.keeps_form or formset.is_bound:
        return
    if f"{formset.prefix}-TOTAL_FORMS" not in event.form or "forms" in vars(formset):
        return
    formset.full_clean()  # Without data, it finds no errors.
    vars(formset).update(data=event.form, is_bound=True)
    for row in formset.forms:
        vars(row)["_errors"] = ErrorDict()


def sent_form() -> FormData:
    """Return the form of a change or of a kept submit, as for a preview: `{{ sent_form.text }}`.

    Each other render receives an empty form, also the render after a message on a topic.
    """
    event = current.get()
    if event is None or event.form is None or (event.form.target is None and not event.keeps_form):
        return FormData()
    keep_form()  # The next render lacks these values, so the page must hold them.
    form = deepcopy(event.form)
    form._hides_errors = True
    return form
