"""The live parts of the project. Only the search for `live.py` imports this module."""

from __future__ import annotations

from datetime import date, datetime, timezone
from decimal import Decimal
from enum import Enum
from typing import Any, Literal
from uuid import UUID

from django import forms
from django.core.exceptions import PermissionDenied
from django.db import connection, transaction
from django.http import Http404, QueryDict

from waxwing_client.django import FormData, Live, Refused, event, publish


class Counter(Live):
    template = "counter.html"
    page_title = "Count {count}"
    count: int = 0

    @event
    def add(self, by: int = 1) -> None:
        self.count += by

    @event
    async def add_later(self) -> None:
        self.count += 1

    @event
    def double(self, payload: Any) -> dict[str, Any]:
        self.push("seen", {"payload": payload})
        return {"double": payload * 2}

    @event
    def fail(self, how: str) -> None:
        self.count = -1
        publish("written")
        errors = {"denied": PermissionDenied("secret"), "missing": Http404, "own": Refused("sold")}
        raise errors.get(how, ZeroDivisionError)  # type: ignore[misc]

    @event
    def spoil(self) -> None:
        self.count = "many"  # type: ignore[assignment]

    @event
    def go(self, to: str) -> None:
        self.redirect(to)

    def reset(self) -> None:
        self.count = 0


class Size(Enum):
    SMALL = 1


class Types(Live):
    template = "counter.html"

    @event
    def take(
        self,
        number: int = 0,
        ratio: float = 0,
        flag: bool = False,
        text: str = "",
        price: Decimal | None = None,
        id: UUID | None = None,
        day: date | None = None,
        size: Size = Size.SMALL,
        side: Literal["left", "right"] = "left",
        numbers: list[int] | None = None,
    ) -> dict[str, str]:
        return {name: repr(value) for name, value in locals().items()}


class Orders(Live, name="shop-orders"):
    template = "orders.html"
    topics = ("shop:{shop}", "kind:{kind}")
    track = "shop:{shop}"
    shared = True
    shop: UUID
    kind: str = "all"
    tags: list[str] = []  # noqa: RUF012
    day: date = date(2030, 1, 31)
    noon = datetime(2030, 1, 31, 12, tzinfo=timezone.utc)

    def on_url(self, query: QueryDict, kind: str = "all", limit: int = 0) -> None:
        self.kind = kind
        self.tags += query.getlist("tag")
        if kind == "old":
            self.redirect("/archive")

    def buyer(self) -> str:
        return vars(self).get("_buyer") or ""

    @event
    def show(self, kind: str) -> None:
        self.patch(kind=kind)

    @event
    def order(self) -> dict[str, Any]:
        self._buyer = self.user
        with transaction.atomic():
            publish(f"shop:{self.shop}")
            assert len(connection.run_on_commit) == 1
        return {"user": self.user, "info": self.info}


class Private(Live):
    def render(self) -> str:
        if self.user != "ann":
            raise PermissionDenied
        return f"{self.user} {self.info}"


class SignupForm(forms.Form):
    name = forms.CharField(min_length=3)
    email = forms.EmailField()
    agree = forms.BooleanField()


class Signup(Live):
    template = "signup.html"
    draft: FormData = FormData()

    def form(self) -> SignupForm:
        return self.draft.bind(SignupForm)

    @event
    def save(self, form: FormData) -> dict[str, Any]:
        self.draft = form
        errors = list(self.form().errors)
        if not errors:
            self.draft = FormData()
        return {"errors": errors, "target": form.target, "names": form.getlist("name")}
