"""Annotations that name types under `TYPE_CHECKING`, and aliases. Newer Pythons run more cases."""

from __future__ import annotations

import sys
from collections.abc import Callable
from decimal import Decimal
from types import ModuleType
from typing import Any

import pytest
from django.utils.module_loading import autodiscover_modules

from waxwing_client._convert import convert, takes_list
from waxwing_client.django.testing import LivePage
from waxwing_client.testing import Fake

Load = Callable[[str], Any]

HEAD = """
from typing import TYPE_CHECKING, Annotated, ClassVar, Literal
from waxwing_client.django import Live
from waxwing_client.jobs import job
from waxwing_client.state import StateTopic, event

if TYPE_CHECKING:
    import datetime
    from collections.abc import Sequence
    from decimal import Decimal
    import shop
    from shop import Color, Reply
"""


@pytest.fixture(params=["from __future__ import annotations", "# deferred"])
def load(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Load:
    """Return what runs a module."""
    if request.param == "# deferred" and sys.version_info < (3, 14):
        pytest.skip("needs Python 3.14")
    autodiscover_modules("live")  # The project's parts must not end up in the temporary registry.
    for name in ("state._classes", "django.part._classes", "jobs.define.registry"):
        monkeypatch.setattr(f"waxwing_client.{name}", {})

    def load(text: str) -> ModuleType:
        monkeypatch.setitem(sys.modules, "annotated", module := ModuleType("annotated"))
        exec(compile(request.param + HEAD + text, "-", "exec", dont_inherit=True), vars(module))
        return module

    return load


def test_job_needs_no_types(load: Load) -> None:
    module = load("@job()\ndef paint(colors: Sequence[Color]) -> Reply: ...")
    module.paint.options(using=(fake := Fake())).enqueue(colors=[1])
    assert fake.jobs[0]["payload"] == {"colors": [1]}


TOPIC = """
class Till(StateTopic, pattern="till:*"):
    total: Decimal = 0
    day: datetime.date | None = None
    _cache: shop.Cache[int]
    palette: ClassVar[list[Color]]

    @event
    def add(self, prices: Sequence[Decimal], day: datetime.date, color: Color = 0) -> Reply:
        self.total, self.day = self.total + sum(prices), day
"""


def test_topic_converts_standard_types_and_names_others(load: Load) -> None:
    load(TOPIC)
    fake, payload = Fake(), {"prices": ["1.5", 2], "day": "2030-01-02"}
    fake.page_event("till:1", "add", payload)
    assert fake.read_state("till:1").state == {"total": "3.5", "day": "2030-01-02"}
    reply = fake.page_event("till:1", "add", payload | {"prices": ["much"]})
    assert reply.response["reason"] == "bad_argument"
    assert fake.page_event("till:1", "__annotations__").response["reason"] == "unknown_event"
    with pytest.raises(TypeError, match="import Color outside of `if TYPE_CHECKING`"):
        fake.page_event("till:1", "add", payload | {"color": 1})


PART = """
class Till(Live):
    total: Decimal = 0
    _cache: shop.Cache[int]

    def on_url(self, query: shop.QueryDict) -> Reply: ...

    @event
    def add(self, price: Decimal, payload: shop.Payload) -> Reply:
        self.total += price
        self.patch(replace=True, a=1)

    def render(self):
        return repr(self.total)
"""


@pytest.mark.usefixtures("waxwing_fake")
def test_part_converts_standard_types(load: Load) -> None:
    assert "Decimal('1.5')" in LivePage(load(PART).Till).send("add", price="1.5")


ALIASES = """
type Sort = Literal["date", "name"]
type Id = int | str
type Ids = list[Id]
type Maybe[T] = T | None
type Table[V, K] = dict[K, V]
type Tree = int | list[Tree]
type Size = Annotated[int, "bytes"]
type Hidden = Color
"""


@pytest.mark.skipif(sys.version_info < (3, 12), reason="needs Python 3.12")
def test_alias_converts_like_its_value(load: Load) -> None:
    it = load(ALIASES)
    for value, kind, expected in [
        ("name", it.Sort, "name"),
        (["date"], list[it.Sort], ["date"]),  # type: ignore[name-defined]
        ("7", it.Id | None, "7"),
        ("", it.Maybe[int] | list[int], None),
        ({"1": "2"}, it.Table[Decimal, int], {1: Decimal(2)}),
        (["1", ["2"]], it.Tree, [1, [2]]),
        ("3", it.Size, 3),
    ]:
        assert convert(value, kind) == expected
    assert [takes_list(kind) for kind in (it.Ids, it.Maybe[it.Ids], it.Id)] == [True, True, False]
    with pytest.raises(ValueError, match="'size' is no"):
        convert("size", it.Sort)
    with pytest.raises(TypeError, match="import Color outside"):
        convert(1, it.Hidden)


def test_annotations_are_read_once(load: Load) -> None:
    module = load(
        """
reads = []
def counted(): return reads.append(1) or int
class Till(StateTopic, pattern="till:*"):
    total: "counted()" = 0
    @event
    def add(self, number: "counted()"): self.total += number
"""
    )
    fake = Fake()
    for _ in range(3):
        fake.send_event("till:1", "add", {"number": "1"})
    assert (fake.read_state("till:1").state, len(module.reads)) == ({"total": 3}, 2)
