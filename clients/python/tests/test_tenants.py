"""The current tenant: where a call of a node sets it, and which methods read it."""

from __future__ import annotations

import asyncio
import json
from base64 import urlsafe_b64decode
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import aclosing
from inspect import getmembers, iscoroutine, isfunction
from multiprocessing import get_context
from pathlib import Path
from threading import Barrier
from typing import Any

import django_project  # noqa: F401 (sets up Django)
import pytest
from conftest import VECTORS, Secured, app_node
from django.db import connection, transaction
from django.test import RequestFactory
from django_project.settings import HANDLER_SECRET
from scenario import new_topic, scenario, until
from test_handlers import JOIN, SECRET, sign
from test_jobs import call

import waxwing_client
from waxwing_client import Client, Message, WaxwingError, connect
from waxwing_client._tenant import in_tenant, tenant_of
from waxwing_client._transport import Transport
from waxwing_client.django import Live, client, handler, job, render_live, use
from waxwing_client.handlers import Call, Routes, respond
from waxwing_client.http import Http
from waxwing_client.state import StateTopic
from waxwing_client.testing import Cluster, Fake

JOBS = [{"queue": "q", "kind": "k"}]
#: The arguments of each method that sends a request.
CALLS: dict[str, tuple[Any, ...]] = {
    "absent": ("t", "ann"),
    "add_to_batch": (1, JOBS),
    "count": ("t",),
    "delete_state": ("t",),
    "enqueue": ("q", "k"),
    "enqueue_batch": (JOBS,),
    "history": ("t",),
    "present": ("t", "ann"),
    "publish": ("t", 1),
    "publish_many": ([("t", 1)],),
    "read_batch": (1,),
    "read_job": (1,),
    "cancel_job": (1,),
    "read_state": ("t",),
    "remove": ("ann",),
    "send_event": ("t", "e"),
    "watch": ("t",),
    "who": ("t",),
}


class Sent(BaseException):
    """Ends a call at its request, and has the namespace of that."""


def namespace_of(http: Http, name: str, **options: Any) -> Any:
    if name == "token":
        claims = http.token("ann", **options).split(".")[1]
        return json.loads(urlsafe_b64decode(claims + "==")).get("namespace")
    with pytest.raises(Sent) as sent:
        getattr(http, name)(*CALLS[name], **options)
    return sent.value.args[0]


@pytest.fixture
def app(monkeypatch: pytest.MonkeyPatch) -> Any:
    def request(*arguments: Any, **_options: Any) -> None:
        [headers] = (it for it in arguments if isinstance(it, dict))
        raise Sent(headers.get("Waxwing-Namespace"))

    monkeypatch.setattr(Transport, "request", request)
    monkeypatch.setattr("waxwing_client.http.watch", request)
    monkeypatch.setenv("WAXWING_APP", VECTORS["without_tls"])
    return VECTORS["without_tls"]


@pytest.mark.parametrize(
    "name", [name for name, _ in getmembers(Http, isfunction) if name[0] != "_" and name != "close"]
)
def test_each_method_follows_the_tenant(app: str, name: str) -> None:
    assert namespace_of(Http(), name) is None
    with in_tenant("acme"):
        assert namespace_of(Http(), name) == "acme"
        assert namespace_of(Http(), name, namespace="named") == "named"
        assert namespace_of(Http(namespace="own"), name) == "own"
    with in_tenant("default"):  # The app's first namespace can be another one.
        assert namespace_of(Http(), name) == "default"


def test_other_key_or_app_keeps_its_namespace(app: str) -> None:
    other_app = "app=other," + app.split(",", 1)[1]
    for http in (Http(key="wx_abcdefghij_1"), Http(key="wx_app-other_1"), Http(app=other_app)):
        with in_tenant("acme"):
            assert namespace_of(http, "publish") is None
        with in_tenant("acme", is_job=True):
            assert namespace_of(http, "enqueue") == "acme"
    with in_tenant("acme"):
        assert namespace_of(Http(app=app), "publish") == "acme"


def announce(*_: object) -> None:
    client().publish("news", "hello")


async def announce_later(_: Call) -> None:
    await asyncio.sleep(0)
    announce()


def announce_after_commit(_: Call) -> None:
    transaction.on_commit(announce)


job(queue="mail", kind="announce")(announce)


class Announcer(Live):
    def render(self) -> str:
        announce()
        return ""


class Announcements(StateTopic, pattern="announcements:*"):
    def on_leave(self) -> None:
        announce()


def routed(function: Any) -> Routes:
    routes = Routes()
    routes.join("*")(function)
    return routes


@pytest.mark.parametrize(
    ("function", "row"),
    [
        (announce, JOIN),
        (announce_later, JOIN),
        (announce_after_commit, JOIN),
        (routed(announce_later), JOIN),
        (None, call("announce", {})),
        (None, {**JOIN, "type": "live_render", "name": "Announcer", "args": {}, "state": {}}),
        (None, {**JOIN, "type": "leave", "topic": "announcements:1", "version": 0}),
    ],
)
def test_django_runs_each_call_for_its_tenant(function: Any, row: dict[str, Any]) -> None:
    body = json.dumps({**row, "namespace": "acme"}).encode()
    headers = sign(body, HANDLER_SECRET)
    request = RequestFactory().post("/", body, "application/json", headers=headers)
    with use(fake := Fake()):
        response = handler(function)(request)
        if iscoroutine(response):
            response = asyncio.run(response)
        announce()
    assert (len(fake.messages_of("acme")), len(fake.messages)) == (1, 1), response.content


def test_other_frameworks_run_each_call_for_its_tenant() -> None:
    body = json.dumps({**JOIN, "namespace": "acme"}).encode()
    with use(fake := Fake()):
        respond(announce, SECRET, sign(body), body)
        asyncio.run(routed(announce_later)(Call("join", "1", "room", "acme", "page", 1)))
    assert (len(fake.messages_of("acme")), fake.messages) == (2, [])


def test_commit_hooks_of_list_keep_their_tenants(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(connection.settings_dict, "ATOMIC_REQUESTS", True)
    body = json.dumps([{**JOIN, "namespace": it} for it in ("acme", "other")]).encode()
    headers = sign(body, HANDLER_SECRET)
    request = RequestFactory().post("/", body, "application/json", headers=headers)
    with use(fake := Fake()):
        handler(announce_after_commit)(request)
    assert [len(fake.messages_of(it)) for it in ("acme", "other", "default")] == [1, 1, 0]


def test_first_render_commit_hook_keeps_tenant() -> None:
    class LateAnnouncer(Live):
        def render(self) -> str:
            transaction.on_commit(announce)
            return ""

    with use(fake := Fake()), transaction.atomic():
        transaction.on_commit(announce)
        render_live(RequestFactory().get("/"), LateAnnouncer, namespace="acme")
    assert (len(fake.messages_of("acme")), len(fake.messages)) == (1, 1)


def test_with_tenant_leaves_no_tenant_in_pool() -> None:
    both = Barrier(2, timeout=20)

    def look(_: int) -> str | None:
        both.wait()
        return tenant_of(None)

    with ThreadPoolExecutor(2) as pool:
        with in_tenant("acme"):
            assert list(pool.map(waxwing_client.with_tenant(look), range(2))) == ["acme", "acme"]
        assert list(pool.map(look, range(2))) == [None, None]


def test_with_tenant_serves_coroutines_and_processes() -> None:
    async def look() -> str | None:
        await asyncio.sleep(0)
        return tenant_of(None)

    with in_tenant("acme"):
        later, elsewhere = waxwing_client.with_tenant(look), waxwing_client.with_tenant(tenant_of)
    assert asyncio.run(later()) == "acme"
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        assert pool.submit(elsewhere, None).result() == "acme"


@pytest.mark.parametrize("namespace", [None, "own"])
@pytest.mark.parametrize("is_fake", [True, False])
@scenario
async def test_service_runs_for_its_sessions_tenant(
    request: pytest.FixtureRequest, is_fake: bool, namespace: str | None
) -> None:
    if is_fake:
        shared = Fake().connect(namespace=namespace)
    else:
        cluster: Cluster = request.getfixturevalue("cluster")
        shared = connect(cluster.grpc[0], namespace=namespace)
    with in_tenant("acme"):  # The first user of a shared client opens it.
        await shared
    with in_tenant("default"):
        await shared.serve(topic := new_topic(), lambda _: [tenant_of(None)])
    async with shared:
        assert (await shared.request(topic)).json() == [namespace]


#: The arguments of each method of the gRPC client that sends or reads data.
SESSION_CALLS: dict[str, tuple[Any, ...]] = {
    "join": ("t",),
    "lease": ("l",),
    "publish": ("t", 1),
    "remove": ("ann",),
    "request": ("t",),
    "serve": ("t", str),
    "subscribe": ("t",),
    "track": ("t", "ann"),
    "who": ("t",),
}


@pytest.mark.parametrize("is_fake", [True, False])
@scenario
async def test_shared_client_refuses_another_tenant(cluster: Cluster, is_fake: bool) -> None:
    methods = {name for name, _ in getmembers(Client, isfunction) if name[0] != "_"}
    assert methods - SESSION_CALLS.keys() == {"aclose", "close", "flush"}
    shared = Fake().connect() if is_fake else connect(cluster.grpc[0])
    async with shared, shared.join(new_topic(), "ann") as room:
        calls = [(getattr(shared, name), it) for name, it in SESSION_CALLS.items()]
        with in_tenant("acme"):
            for method, arguments in [*calls, (room.publish, (1,)), (room.update, (1,))]:
                with pytest.raises(WaxwingError, match=r"acme.*default.*namespace=") as refusal:
                    await method(*arguments)
                assert refusal.value.code == "invalid"
            await shared.flush()
            await room.close()
        with in_tenant("default"):
            await shared.publish(new_topic(), 1)


@scenario
async def test_shared_client_learns_the_apps_default(tmp_path: Path) -> None:
    with app_node(tmp_path, '[[app]]\nname = "shop"\nnamespaces = ["main", "acme"]\n') as node:
        async with connect(app=node.variable) as shared:
            with in_tenant("main"):
                await shared.publish("t", 1)
            with in_tenant("acme"), pytest.raises(WaxwingError, match=r"acme.*main"):
                await shared.publish("t", 1)


@scenario
async def test_unopened_client_reads_nothing_for_tenant(cluster: Cluster) -> None:
    async with aclosing(connect(cluster.grpc[0])) as shared:
        with in_tenant("acme"), pytest.raises(WaxwingError, match="not connected"):
            await shared.who("t")


@scenario
async def test_own_namespace_or_key_wins_over_tenant(cluster: Cluster, secured: Secured) -> None:
    named = connect(cluster.grpc[0], namespace="default")
    with in_tenant("acme"):
        for shared in (named, connect(secured.grpc, ca=secured.ca, key=secured.key)):
            async with shared:
                await shared.publish(new_topic(), 1)


@scenario
async def test_client_opened_by_tenant_restores_its_session(own_cluster: Cluster) -> None:
    with in_tenant("acme"):
        shared = await connect(own_cluster.grpc[0])
    async with shared, shared.join(topic := new_topic(), "ann") as room:
        first = shared.node
        await asyncio.to_thread(own_cluster.kill, 1)
        await until(lambda: shared.node not in (first, ""), "the client has another node")
        await room.publish("again")
        async for event in room:
            if isinstance(event, Message):
                break
        assert [it.key for it in await shared.who(topic)] == ["ann"]
        with in_tenant("acme"), pytest.raises(WaxwingError, match="acme"):
            await room.publish("leak")


def test_loss_is_reported_for_the_sessions_tenant() -> None:
    seen = []
    with in_tenant("acme"):
        for namespace in (None, "own"):
            shared = connect(
                "127.0.0.1:1",
                namespace=namespace,
                on_unconfirmed=lambda _: seen.append(tenant_of(None)),
            )
            shared._session.losses.unconfirmed(1, is_closed=False)
    assert seen == [None, "own"]
