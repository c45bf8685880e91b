"""`WAXWING_APP`: its forms, and a node in production that has the application's file."""

from __future__ import annotations

import asyncio
import json
import re
import traceback
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from unittest.mock import patch
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import django_project  # noqa: F401 (sets up Django)
import pytest
from conftest import VECTORS, AppNode, app_node, wait_for
from django.db import transaction
from django.http import HttpRequest
from django.template import RequestContext, Template
from django.test import Client, override_settings
from scenario import new_topic, scenario, take
from test_handlers import JOIN, sign
from test_http_failures import response, server

from waxwing_client import Message, WaxwingError, connect, token
from waxwing_client._app import find_app
from waxwing_client.django import client, publish
from waxwing_client.django.client import _current
from waxwing_client.http import Http
from waxwing_client.session.settings import read_settings

FILE = """
[[app]]
name = "shop"
namespaces = ["default", "tenant-*"]
handler = "http://127.0.0.1:1/waxwing"

[[app.rule]]
pattern = "room:*"
history = "100 5m"

[[app.rule]]
pattern = "board:*"
join = "handler"

[[app.rule]]
pattern = "pump:*"
latest = true
"""
VALUE, MEANS, PLAIN = VECTORS["value"], VECTORS["means"], VECTORS["without_tls"]
SECRET = VALUE.rpartition("=")[2]


@pytest.fixture(scope="module")
def started(tmp_path_factory: pytest.TempPathFactory) -> Iterator[AppNode]:
    with app_node(tmp_path_factory.mktemp("app"), FILE) as node:
        yield node


@pytest.fixture
def node(started: AppNode, monkeypatch: pytest.MonkeyPatch) -> AppNode:
    """Return the node, with its variable in the environment."""
    monkeypatch.setenv("WAXWING_APP", started.variable)
    return started


def status_of_page(signed: str, topic: str) -> int:
    """Return the status with which a page that has this token may see a topic."""
    url = f"{Http().pages_url}/v1/topics/{topic}/presence"
    try:
        with urlopen(Request(url, headers={"authorization": f"Bearer {signed}"}), timeout=30):
            return 200
    except HTTPError as error:
        return error.code


def test_variable_gives_the_values_of_the_vectors() -> None:
    app = find_app(VALUE)
    assert app
    found = vars(app) | {"app": app.name, "authorities": app.ca.count("BEGIN")}
    assert json.loads(json.dumps({name: found[name] for name in MEANS})) == MEANS
    assert all(find_app(same) == app for same in VECTORS["same"])
    assert MEANS["key"][-20:] not in f"{app!r} {read_settings([], app=VALUE)!r}"


def test_wrong_variable_names_its_part_and_no_secret(monkeypatch: pytest.MonkeyPatch) -> None:
    cut = [{"value": VALUE[:length], "part": r"\w+"} for length in range(1, len(VALUE), 7)]
    for case in [it for it in VECTORS["bad"] if it["value"]] + cut:
        monkeypatch.setenv("WAXWING_APP", case["value"])
        for use in (Http, connect, token):
            with pytest.raises(WaxwingError, match=f"part {case['part']} .*app env") as error:
                use()
            frames = error.tb.tb_next
            report = traceback.TracebackException(
                error.type, error.value, frames, capture_locals=True
            )
            assert SECRET[:12] not in "".join(report.format())


@pytest.mark.parametrize(
    "content",
    [
        f"A=1\nWAXWING_APP={PLAIN}".encode(),
        f"\ufeffexport WAXWING_APP = '{PLAIN}' # development\r\nB=\r\n".encode(),
        f"WAXWING_APP=old\nWAXWING_APP={PLAIN}  # new\n#WAXWING_APP=x\n".encode(),
        f'WAXWING_APP="{PLAIN[:50]}\n{PLAIN[50:]}"\n'.encode(),
        f"WAXWING_APP={PLAIN}\r\n".encode("utf-16"),
        f"A=caf\xe9\rWAXWING_APP={PLAIN}\r".encode("latin-1"),
    ],
    ids=["plain", "export", "last", "wrapped", "utf-16", "latin-1"],
)
def test_dotenv_counts_if_nothing_else_is_set(
    content: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / ".env").write_bytes(content)
    assert Http().pages_urls == MEANS["pages"]
    assert set(read_settings([]).addresses) == set(MEANS["grpc"])
    assert read_settings(["127.0.0.1:1"]).metadata == read_settings([], app="").metadata == ()


def test_only_addresses_of_the_app_are_shuffled() -> None:
    assert len({read_settings([], app=PLAIN).addresses for _ in range(40)}) == 2
    given = "127.0.0.1:2", "127.0.0.1:1"
    assert {read_settings(given, app=PLAIN).addresses for _ in range(40)} == {given}


def test_each_process_keeps_a_random_http_node() -> None:
    with ExitStack() as stack:
        urls = [stack.enter_context(server(response(200, f'{{"keys":{it}}}')))[0] for it in "012"]
        app = re.sub(",http=[^,]+", f",http={'+'.join(urls).replace('http://', '')}", PLAIN)
        inherited, chosen = Http(app=app), set()
        for process in range(1, 21):
            with patch("os.getpid", return_value=process):
                [node] = {it.count("t") for it in (inherited, inherited, Http(app=app))}
                chosen.add(node)
                assert Http(*urls, app=app).count("t") == 0
        assert len(chosen) > 1


@pytest.mark.usefixtures("node")
@scenario
async def test_each_subscription_receives_the_latest_value() -> None:
    topic, covered, empty = (new_topic("pump") for _ in range(3))
    async with connect() as waxwing:
        for name in topic, covered:
            for text in "old", "value":
                await waxwing.publish(name, text, confirm="cluster")
        await waxwing.subscribe(patterns=[covered])
        loops: list[Any] = [*await asyncio.gather(*(waxwing.subscribe(topic) for _ in "12"))]
        loops += [await waxwing.subscribe(topic), await waxwing.join(topic)]
        loops += [await waxwing.subscribe(covered)]
        without_value = [await waxwing.subscribe(empty) for _ in "12"]
        for name in topic, covered, empty:
            await waxwing.publish(name, "next")
        for loop in loops:
            assert [it.text for it in await take(loop, 2)] == ["value", "next"]
        for loop in without_value:
            [first] = await take(loop, 1)
            assert isinstance(first, Message)


def test_key_goes_to_no_unchecked_address() -> None:
    # None of these calls connects.
    with pytest.raises(WaxwingError, match="needs TLS"):
        Http("http://127.0.0.1:1", app=VALUE)
    with pytest.raises(WaxwingError, match="ca=none"):
        Http("https://other.invalid", app=PLAIN)
    with pytest.raises(WaxwingError, match="ca=none"):
        connect("other.invalid:7400", app=PLAIN)
    Http("http://localhost:1", app=PLAIN)
    Http("http://other.invalid", app=VALUE, key="own")
    pinned = read_settings(["other.invalid:7400"], app=VALUE, tls=True).tls
    assert pinned
    assert pinned.is_pinned


def test_key_of_public_address_goes_nowhere_else() -> None:
    # None of these calls connects.
    app = VECTORS["public"]
    Http("https://LIVE.example.com/", app=app)
    for other in ("http://live.example.com:443", "https://other.invalid", "http://127.0.0.1:1"):
        with pytest.raises(WaxwingError, match="ca=public"):
            Http(other, app=app)
        Http(other, app=app, key="own")
    for nodes, key in (([], None), ([], "own"), (["127.0.0.1:1"], None)):
        with pytest.raises(WaxwingError, match=r"needs gRPC; use Http\(\)"):
            connect(*nodes, app=app, key=key)
    assert read_settings(["127.0.0.1:1"], app=app, key="own").addresses == ("127.0.0.1:1",)


def test_public_address_needs_an_authority_of_the_system(
    node: AppNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    app = VECTORS["public"].replace("live.example.com:443", f"127.0.0.1:{node.http_port}")
    with pytest.raises(WaxwingError, match="not trusted"):
        Http(app=app).publish("room:public", "refused")
    pinned = find_app()
    assert pinned
    (tmp_path / "ca.pem").write_text(pinned.ca)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    with Http(app=app) as waxwing:
        waxwing.publish("room:public", "trusted")
        assert [it.text for it in waxwing.history("room:public").messages] == ["trusted"]


def test_other_authority_is_refused(node: AppNode) -> None:
    [foreign] = re.findall("ca=[^,]+", VALUE)
    app = re.sub("ca=[^,]+", foreign, node.variable)

    async def open_session() -> None:
        await connect(app=app)

    for call in (lambda: Http(app=app).publish("room:no", ""), lambda: asyncio.run(open_session())):
        with pytest.raises(WaxwingError, match=r"(?s)another authority.*waxwing app env"):
            call()
    assert Http(f"localhost:{node.http_port}").history("room:no").messages == []


def test_tenants_of_one_client_are_separate(node: AppNode) -> None:
    with Http() as waxwing:
        for tenant in (None, "tenant-1", "tenant-2"):
            waxwing.publish("room:1", f"{tenant}", namespace=tenant)
            waxwing.publish("room:1", "more", headers={"a": "b"}, namespace=tenant)
            waxwing.present("room:1", f"{tenant}", namespace=tenant)
        waxwing.absent("room:1", "tenant-2", namespace="tenant-2")
        for tenant, keys in ((None, ["None"]), ("tenant-1", ["tenant-1"]), ("tenant-2", [])):
            history = waxwing.history("room:1", namespace=tenant)
            assert [it.text for it in history.messages] == [f"{tenant}", "more"]
            assert [it.key for it in waxwing.who("room:1", namespace=tenant)] == keys
            assert [it.key for it in next(waxwing.watch("room:1", namespace=tenant))] == keys
            assert waxwing.count("room:1", namespace=tenant) == len(keys)
        for tenant, code in (("other", "other_namespace"), ("", "invalid"), ("a\nb", "invalid")):
            with pytest.raises(WaxwingError) as error:
                waxwing.publish("room:1", "", namespace=tenant)
            assert error.value.code == code

    async def who() -> list[str]:
        async with connect(namespace="tenant-1") as session:
            return [it.key for it in await session.who("room:1")]

    assert asyncio.run(who()) == ["tenant-1"]


def test_removed_user_loses_the_topic_of_one_tenant(node: AppNode) -> None:
    waxwing = Http()
    rights: dict[str, Any] = {"subscribe": "room:*", "presence": "room:*"}
    here = Http(namespace="tenant-3").token("ann", **rights)
    there = token(user="ann", namespace="tenant-4", **rights)
    wait_for(lambda: status_of_page(here, "room:1") == 200, "the node accepts tokens")
    assert waxwing.remove("ann", "room:1", refuse_for=60, namespace="tenant-3") == []
    assert [status_of_page(here, it) for it in ("room:1", "room:2")] == [403, 200]
    assert status_of_page(there, "room:1") == 200

    async def remove() -> None:
        async with connect(namespace="tenant-4") as session:
            assert await session.remove("ann", "room:1", refuse_for=60) == []
            assert [status_of_page(there, it) for it in ("room:1", "room:2")] == [403, 200]
            with pytest.raises(WaxwingError):
                await session.remove("ann", "")
            assert await session.remove("ann") == []

    asyncio.run(remove())
    assert status_of_page(there, "room:2") == 401


@override_settings(WAXWING={})
def test_django_needs_no_setting(node: AppNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_current, "client", None)
    with transaction.atomic():
        publish("room:django", "hello", namespace="tenant-5")
        with pytest.raises(WaxwingError, match="empty"):
            publish("room:django", "lost", namespace="")
    assert client().history("room:django").messages == []
    assert client().history("room:django", namespace="tenant-5").messages[0].text == "hello"
    assert client().who("board:1") == []  # The key has the right `serve`.

    page = Template("{% load waxwing %}{% waxwing_url %} {% waxwing_token 'a' namespace=tenant %}")
    url, signed = page.render(RequestContext(HttpRequest(), {"tenant": "tenant-5"})).split()
    assert (url, status_of_page(signed, "a")) == (node.pages, 200)
    with pytest.raises(WaxwingError, match="empty"):
        page.render(RequestContext(HttpRequest()))

    body = json.dumps(JOIN).encode()
    headers = sign(body, MEANS["handler_secret"])
    assert Client().post("/waxwing", body, "application/json", headers=headers).status_code == 200
