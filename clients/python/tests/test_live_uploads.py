"""Uploads of live parts in Django: the view, the references and the command."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterator
from html import unescape
from io import BytesIO
from pathlib import Path
from typing import Any
from unittest.mock import patch
from urllib.parse import urlencode
from uuid import uuid4

import pytest
from django import forms
from django.contrib.auth import get_user_model
from django.core import mail
from django.core.exceptions import ImproperlyConfigured
from django.core.files.uploadedfile import SimpleUploadedFile
from django.core.management import call_command
from django.http import HttpRequest, HttpResponse
from django.test import Client, override_settings
from test_accounts import ann as ann
from test_live import show

from waxwing_client.django import (
    FormData,
    FormErrors,
    Live,
    Refused,
    Upload,
    event,
    render_live,
    upload_error,
)
from waxwing_client.django.testing import LivePage

pytestmark = pytest.mark.usefixtures("waxwing_fake")

PNG = b"\x89PNG\r\n\x1a\n"
LIMITS = {"receipt": Upload(20, 2, ["image/*", "text/*"]), "other": Upload()}


class ExpenseForm(forms.Form):
    receipt = forms.FileField()


class Expense(Live, uploads=LIMITS):
    template = "counter.html"
    errors: FormErrors = FormErrors()

    @event
    def save(self, form: FormData) -> dict[str, Any]:
        self.errors.check(form, ExpenseForm)
        if "blurred" in form:
            upload_error("receipt", "It is blurred.")
        if "late" in form:
            raise Refused("late")
        files = form.files.getlist("receipt")
        return {
            "fields": list(form),
            "files": [[it.name, it.content_type, it.read().hex()] for it in files],
        }


class Refund(Expense): ...


@pytest.fixture(autouse=True)
def storage(tmp_path: Path) -> Iterator[None]:
    with override_settings(MEDIA_ROOT=tmp_path):
        yield


def stored(folder: Path) -> int:
    return len(list(folder.glob("waxwing-uploads/*/*")))


def ago(seconds: int) -> Any:
    return patch("time.time", return_value=time.time() - seconds)


def ticket_of(html: str) -> str:
    found = json.loads(unescape(re.findall('data-waxwing-uploads="(.*?)"', html)[0]))
    assert (found["url"], found["fields"]["receipt"]["max_size"]) == ("/waxwing/upload", 20)
    return str(found["ticket"])


def upload(
    ticket: str = "",
    field: str = "receipt",
    name: str = "a.png",
    type: str = "image/png",
    body: bytes = PNG,
    **environ: Any,
) -> Any:
    """Post a file as the script does, by default for ann."""
    headers = {
        "x-upload-ticket": ticket or ticket_of(show('{% live "Expense" %}')),
        "x-upload-type": type,
    }
    path = "/waxwing/upload?" + urlencode({"field": field, "name": name})
    browser = Client(enforce_csrf_checks=True)
    return browser.post(path, body, "application/octet-stream", headers=headers, **environ)


def refusal(page: LivePage, *references: str, field: str = "receipt") -> str:
    with pytest.raises(Refused) as refused:
        page.submit("save", {f"_upload:{field}": list(references)})
    return refused.value.code


def test_windows_labels_become_standard_types() -> None:
    class Table(Expense, uploads={"receipt": Upload(types=["text/csv", "application/zip"])}): ...

    def type_of(name: str, label: str) -> Any:
        page = LivePage(Table)
        page.submit("save", {"receipt": SimpleUploadedFile(name, b"a", f"application/{label}")})
        return page.answer["response"]["files"][0][1]

    assert type_of("a.CSV", "vnd.ms-excel") == "text/csv"
    assert type_of("a.zip", "x-zip-compressed") == "application/zip"
    with pytest.raises(Refused, match="type is not allowed"):
        type_of("a.xls", "vnd.ms-excel")


def test_event_receives_files_and_deletes_them(tmp_path: Path) -> None:
    page = LivePage(Expense, namespace="t-1", team=7)
    files = [SimpleUploadedFile("empty.txt", b""), SimpleUploadedFile("ж&.png", PNG, "image/png")]
    page.change("save", {"receipt": files})
    assert page.state == {"errors": {}}
    page.submit("save", {"receipt": files, "note": "a"})
    expected = [["empty.txt", "text/plain", ""], ["ж&.png", "image/png", PNG.hex()]]
    assert page.answer["response"] == {"fields": ["note"], "files": expected}
    assert (page.kept, stored(tmp_path)) == (False, 0)


def test_reference_lasts_until_a_submit_succeeds() -> None:
    page, reference = LivePage(Expense, user="ann"), upload().json()["reference"]
    form = {"_upload:receipt": reference}
    page.submit("save", form | {"blurred": 1})
    assert page.answer["effects"][0]["payload"]["message"] == "It is blurred."
    with pytest.raises(Refused, match="late"):
        page.submit("save", form | {"late": 1})
    page.submit("save", form)
    assert refusal(page, reference) == "bad_upload"


@pytest.mark.parametrize(
    ("change", "status", "reason"),
    [
        ({"ticket": "a:b:é"}, 403, "upload_forbidden"),
        ({"field": "unknown"}, 403, "upload_forbidden"),
        *[
            ({"name": it}, 400, "bad_file_name")
            for it in ("", "..", "../a", "a\\b", "a\n", "ж" * 128)
        ],
        ({"body": PNG + bytes(13)}, 413, "file_too_large"),
        ({"CONTENT_LENGTH": ""}, 413, "file_too_large"),
        ({"CONTENT_LENGTH": "9", "wsgi.input": BytesIO(PNG)}, 400, "upload_failed"),
        *[
            ({"type": it}, 415, "bad_file_type")
            for it in ("", "image/*", "image/svg+xml", "image/jpeg", "video/mp4")
        ],
        ({"field": "other", "type": "Image/PNG; a=b", "body": b"<html>"}, 415, "bad_file_type"),
    ],
)
def test_bad_file_is_not_stored(tmp_path: Path, change: Any, status: int, reason: str) -> None:
    response = upload(**change)
    assert (response.status_code, response.json()["reason"], stored(tmp_path)) == (
        status,
        reason,
        0,
    )


def test_forged_foreign_or_expired_reference_is_refused() -> None:
    page, reference = LivePage(Expense, user="ann"), upload().json()["reference"]
    ticket = ticket_of(show('{% live "Expense" %}'))
    with ago(3601):
        old_ticket, old = ticket_of(show('{% live "Expense" %}')), upload().json()["reference"]
    assert [upload(it).status_code for it in (old_ticket, reference)] == [403, 403]
    others = [
        LivePage(Expense),
        LivePage(Expense, user="bob"),
        LivePage(Expense, user="ann", team=7),
        LivePage(Refund, user="ann"),
    ]
    reasons = {refusal(it, reference) for it in others}
    reasons |= {refusal(page, it) for it in ("", "x" + reference, old, ticket)}
    reasons |= {refusal(page, reference, field=it) for it in ("other", "unknown")}
    assert reasons | {refusal(page, reference, reference)} == {"bad_upload"}
    assert refusal(page, *[upload().json()["reference"] for _ in range(3)]) == "too_many_files"
    page.submit("save", {"_upload:receipt": reference})


def test_reference_is_bound_to_a_named_namespace() -> None:
    page = LivePage(Expense, user="ann", namespace="shop")
    for other in ("default", "t-1"):
        ticket = ticket_of(show(f'{{% live "Expense" namespace="{other}" %}}'))
        assert refusal(page, upload(ticket).json()["reference"]) == "bad_upload"
    page.submit("save", {"_upload:receipt": upload().json()["reference"]})
    assert page.answer["response"]["files"]


def test_reference_does_not_pass_with_a_name(ann: HttpRequest) -> None:
    reference = upload(ticket_of(render_live(ann, Expense))).json()["reference"]
    get_user_model().objects.update(username="anna")
    ann.user = get_user_model().objects.create(username="ann")
    assert refusal(LivePage.of(HttpResponse(render_live(ann, Expense))), reference) == "bad_upload"


def test_full_folder_stops_only_its_guest() -> None:
    first, second = (ticket_of(render_live(HttpRequest(), Expense)) for _ in range(2))
    with ago(3601):
        assert upload(first).status_code == 200
    assert [upload(first).status_code for _ in range(101)] == [200] * 100 + [429]
    assert upload(second).status_code == 200


def test_command_deletes_only_old_uploads(tmp_path: Path) -> None:
    assert call_command("waxwing_clean_uploads") == "Deleted uploads: 0"
    for seconds in (7000, 7300):
        with ago(seconds):
            upload()
    [folder] = tmp_path.glob("*/*")
    (folder / "1-notes").touch()
    assert (call_command("waxwing_clean_uploads"), stored(tmp_path)) == ("Deleted uploads: 1", 2)


def test_command_reads_flat_listing_of_azure(tmp_path: Path) -> None:
    def listdir(_: object, prefix: str) -> tuple[list[str], list[str]]:
        keys = (it.relative_to(tmp_path).as_posix() for it in tmp_path.glob("*/*/*"))
        return [], [it for it in keys if it.startswith(prefix)]

    for seconds in (7000, 7300):
        with ago(seconds):
            upload()
    with patch("django.core.files.storage.FileSystemStorage.listdir", listdir):
        assert call_command("waxwing_clean_uploads") == "Deleted uploads: 1"
    assert stored(tmp_path) == 1


def test_wrong_setup_names_its_mistake() -> None:
    with pytest.raises(ImproperlyConfigured, match="wrong type"):
        Upload(types="image/png")
    with pytest.raises(ImproperlyConfigured, match="wrong limit"):
        Upload(max_files=0)
    with pytest.raises(ImproperlyConfigured, match="wrong uploads"):
        type("Odd", (Live,), {}, uploads=["photo"])
    with pytest.raises(Refused, match="add uploads="):
        LivePage("Counter").submit("add", {"photo": SimpleUploadedFile("a", b"")})
    with override_settings(ROOT_URLCONF=()), pytest.raises(ImproperlyConfigured, match="no route"):
        LivePage(Expense)


class ContactForm(forms.Form):
    text = forms.CharField(min_length=10)
    picture = forms.FileField()


class Contact(Live, uploads={"picture": Upload(max_size=2_000_000, types=["image/*"])}):
    template = "signup.html"
    errors: FormErrors = FormErrors()

    def form(self) -> Any:
        return self.errors.show(ContactForm())

    @event
    def check(self, form: FormData) -> None:
        self.errors.check(form, ContactForm)

    @event
    def send(self, form: FormData) -> None:
        if valid := self.errors.check(form, ContactForm):
            picture = valid.cleaned_data["picture"]
            message = mail.EmailMessage(to=["help@example.com"])
            message.attach(picture.name, picture.read(), picture.content_type)
            message.send()


@override_settings(EMAIL_BACKEND="django.core.mail.backends.locmem.EmailBackend")
def test_valid_form_has_its_picture() -> None:
    page = LivePage("Contact")
    assert "errors=text " in page.change("check", {"text": "Help"})
    picture = SimpleUploadedFile("a.png", PNG, "image/png")
    page.submit("send", {"text": "Please help me.", "picture": picture})
    assert mail.outbox.pop().attachments == [("a.png", PNG, "image/png")]


class CostForm(ExpenseForm):
    amount = forms.IntegerField()


class Costs(Live, uploads=LIMITS):
    errors: FormErrors = FormErrors()
    saved: str = ""

    def render(self) -> str:
        return self.saved or str(self.errors.show(forms.formset_factory(CostForm)()))

    @event
    def save(self, form: FormData) -> None:
        if valid := self.errors.check(form, forms.formset_factory(CostForm)):
            self.saved = valid.cleaned_data[1]["receipt"].name


class Brackets(Costs, uploads={"receipt": Upload()}):
    @event
    def attach(self, form: Any) -> None:
        self.saved = form.files["rows[0][receipt]"].name


def test_row_with_brackets_accepts_a_file() -> None:
    form = {"rows[0][receipt]": SimpleUploadedFile("taxi.txt", b"12", "text/plain")}
    assert LivePage("Brackets", user="ann").submit("attach", form) == "taxi.txt"


def test_added_formset_row_has_errors_and_files() -> None:
    page = LivePage("Costs", user="ann")

    def submit(amount: str) -> str:
        file = SimpleUploadedFile("taxi.txt", b"12", "text/plain")
        counts = {"form-TOTAL_FORMS": "2", "form-INITIAL_FORMS": "0"}
        return page.submit("save", {**counts, "form-1-amount": amount, "form-1-receipt": file})

    before, _, after = submit("much").partition('name="form-1-receipt"')
    assert "errorlist" not in before
    assert after.count("Enter a whole number.") == 1
    assert submit("12") == "taxi.txt"


class RowForm(forms.Form):
    id = forms.IntegerField(widget=forms.HiddenInput, required=False)
    amount = forms.IntegerField(min_value=1)


class MovingRows(Live):
    errors: FormErrors = FormErrors()
    first: int = 7

    def render(self) -> str:
        rows = forms.formset_factory(RowForm)(initial=[{"id": it} for it in range(self.first, 10)])
        return "|".join(row["amount"].errors.as_text()[2:6] for row in self.errors.show(rows))

    @event
    def save(self, form: FormData) -> None:
        self.errors.check(form, forms.formset_factory(RowForm))

    @event
    def delete_first(self) -> None:
        self.first += 1


def test_errors_follow_their_rows_after_a_deletion() -> None:
    page, form = LivePage("MovingRows"), {"form-TOTAL_FORMS": "4", "form-INITIAL_FORMS": "3"}
    for at, (record, amount) in enumerate([("7", "1"), ("8", ""), ("9", "1"), ("", "0")]):
        form |= {f"form-{at}-id": record, f"form-{at}-amount": amount}
    assert page.submit("save", form) == "|This||Ensu"
    assert page.send("delete_first") == "This||Ensu"


class NewRowForm(forms.Form):
    uuid = forms.UUIDField(widget=forms.HiddenInput, initial=uuid4)
    amount = forms.IntegerField(min_value=1)


class NewRows(Live):
    errors: FormErrors = FormErrors()
    extra: int = 2

    def render(self) -> str:
        rows = self.errors.show(forms.formset_factory(NewRowForm, extra=self.extra)())
        return "|".join(row["amount"].errors.as_text()[2:6] for row in rows)

    @event
    def save(self, form: FormData) -> None:
        self.errors.check(form, forms.formset_factory(NewRowForm))

    @event
    def add(self) -> None:
        self.extra += 1


def test_rows_with_generated_ids_keep_errors() -> None:
    page, form = LivePage("NewRows"), {"form-TOTAL_FORMS": "2", "form-INITIAL_FORMS": "0"}
    for at, amount in enumerate("10"):
        form |= {f"form-{at}-uuid": str(uuid4()), f"form-{at}-amount": amount}
    assert page.submit("save", form) == "|Ensu"
    assert page.send("add") == "|Ensu|"
