"""What `connect` reports when no node accepts the client, and where it finds its settings."""

from __future__ import annotations

import asyncio
import gc
import socket
import ssl
import time
import weakref
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import pytest
from conftest import Secured, free_port
from scenario import new_topic, scenario, within

from waxwing_client import NoNodeError, WaxwingError, connect
from waxwing_client.http import Http
from waxwing_client.session.diagnosis import explain
from waxwing_client.session.settings import check_address, read_settings
from waxwing_client.testing import Cluster


async def refusal(*nodes: str, **options: Any) -> NoNodeError:
    """Return the error of `connect`, which must come within 5 s after its `timeout`, if any."""
    with pytest.raises(NoNodeError) as raised:
        await within(5 + options.get("timeout", 0), connect(*nodes, **options))
    return raised.value


@pytest.fixture
def silent() -> Iterator[str]:
    """Return the address of a program that accepts connections and never answers."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield f"127.0.0.1:{server.getsockname()[1]}"


@scenario
async def test_dead_and_silent_addresses_are_explained(silent: str) -> None:
    dead = [f"127.0.0.1:{free_port()}" for _ in range(2)]
    error = str(await refusal(dead[0], silent, dead[1], timeout=4))
    assert f"{dead[0]}: connection refused" in error
    assert f"{silent}: no answer in time" in error
    assert f"{dead[1]}: connection refused" in error
    assert error.startswith("no Waxwing node answers:")
    assert "waxwing dev" in error
    assert "another program may use the port" in error


@pytest.mark.parametrize("tls", [False, True])
@scenario
async def test_closed_connection_suggests_a_restart_first(tls: bool) -> None:
    """A container's published port closes connections while its node restarts."""
    async with await asyncio.start_server(lambda _, it: it.close(), "127.0.0.1", 0) as port:
        error = await refusal(f"127.0.0.1:{port.sockets[0].getsockname()[1]}", tls=tls)
    assert "before the answer\nThe node may be restarting" in str(error)


@scenario
async def test_connect_succeeds_after_a_blocked_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    """The node ends the try meanwhile, and the client's timeout passes."""
    monkeypatch.setenv("WAXWING_LIMITS_HANDSHAKE", "1s")
    with Cluster(1) as impatient:
        asyncio.get_running_loop().call_soon(time.sleep, 6)
        async with connect(impatient.grpc[0], timeout=3) as client:
            assert client.node


@scenario
async def test_healthy_port_is_not_blamed(cluster: Cluster) -> None:
    failures = {cluster.grpc[0]: NoNodeError("the first reason", code="no_node")}
    assert "the first reason" in str(await explain(failures, read_settings(cluster.grpc)))


@scenario
async def test_short_loops_leave_nothing_behind(
    cluster: Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    loops = weakref.WeakSet[asyncio.AbstractEventLoop]()

    async def view() -> None:
        loops.add(asyncio.get_running_loop())
        async with connect(cluster.grpc[0]) as client:
            await client.publish("loops", "x")
            await client.who("loops")

    async with connect(cluster.grpc[0]):
        for _ in range(50):
            await asyncio.to_thread(asyncio.run, view())
        gc.collect()
        assert len(loops) <= 1
    assert "Event loop is closed" not in caplog.text


@scenario
async def test_other_ports_of_a_node_are_recognised(cluster: Cluster) -> None:
    for url, expected in (
        (cluster.http[0], "this is an HTTP port"),
        (cluster.web[0], "this is an HTTP port"),
        (cluster.redis[0], "this is a Redis port"),
    ):
        error = str(await refusal(url.partition("://")[2]))
        assert expected in error
        assert "7400" in error


@scenario
async def test_tls_and_keys_are_explained(
    cluster: Cluster, secured: Secured, tmp_path: Path
) -> None:
    ca, key = secured.ca, secured.key
    for node, options, expected, step in (
        (secured.grpc, {}, "the node requires TLS", "ca="),
        (secured.grpc, {"tls": True}, "its certificate is refused", "ca="),
        (secured.grpc, {"ca": ca}, "the node requires a key", "WAXWING_KEY"),
        (secured.grpc, {"ca": ca, "key": "wrong"}, "does not know the key", "key_file="),
        (cluster.grpc[0], {"ca": ca, "key": key}, "does not speak TLS", "leave out"),
    ):
        error = str(await refusal(node, **options))
        assert expected in error
        assert step.lower() in error.lower()


@scenario
async def test_slow_load_of_authorities_hides_no_cause(
    secured: Secured, monkeypatch: pytest.MonkeyPatch
) -> None:
    await refusal(secured.grpc, ca=secured.ca)  # replaces the cached authorities
    monkeypatch.setattr(ssl.SSLContext, "load_default_certs", lambda *_: time.sleep(0.6))
    assert "its certificate is refused" in str(await refusal(secured.grpc, tls=True))


@scenario
async def test_key_decides_what_the_client_may_do(secured: Secured) -> None:
    async with connect(secured.grpc, ca=secured.ca, key=secured.room_key) as client:
        await client.publish(new_topic("room"), "x")
        for refused in (client.publish("x", "x"), client.subscribe("x"), client.join("x", "ann")):
            with pytest.raises(WaxwingError) as raised:
                await refused
            assert raised.value.code == "forbidden"
            assert "create the key or token with --" in str(raised.value)


@pytest.mark.parametrize(("status", "code"), [(b"403", "forbidden"), (b"401", "unauthenticated")])
@scenario
async def test_refusal_of_a_proxy_ends_a_read(
    status: bytes, code: str, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def refuse(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Answer each request of HTTP/2 with only the status."""
        with closing(writer), suppress(asyncio.IncompleteReadError, ConnectionError):
            await reader.readexactly(24)
            writer.write(b"\0\0\0\4\0\0\0\0\0" + b"\0\0\0\4\1\0\0\0\0")  # SETTINGS, and ACK
            while head := await reader.readexactly(9):
                await reader.readexactly(int.from_bytes(head[:3], "big"))
                if head[3] == 1:  # HEADERS
                    writer.write(b"\0\0\5\1\5" + head[5:] + b"\x08\3" + status)

    # `async with` would wait until gRPC has dropped its connection.
    with closing(await asyncio.start_server(refuse, "127.0.0.1", 0)) as proxy:
        address = f"127.0.0.1:{proxy.sockets[0].getsockname()[1]}"
        async with connect(cluster.grpc[0], timeout=600) as client:
            monkeypatch.setattr(client._calls, "_addresses", lambda: [address])
            for call in (client.who, client.remove):
                with pytest.raises(NoNodeError, match=f"a proxy at .*{status.decode()}") as raised:
                    await within(10, call("ann"))
                assert raised.value.code == code


@pytest.mark.parametrize(("nodes", "ca"), [("NODES", "CA"), ("NODE", "TLS_CA")])
@scenario
async def test_environment_replaces_arguments(
    nodes: str, ca: str, secured: Secured, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    key_file = tmp_path / "app.key"
    key_file.write_text(f"{secured.key}\n")
    monkeypatch.setenv(f"WAXWING_{nodes}", f"127.0.0.1:{free_port()}, {secured.grpc}")
    monkeypatch.setenv(f"WAXWING_{ca}", str(secured.ca))
    monkeypatch.setenv("WAXWING_KEY_FILE", str(key_file))
    async with connect() as client:
        await client.publish(new_topic(), "x")


def test_default_node_is_the_first_of_waxwing_dev(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("WAXWING_NODES", raising=False)
    monkeypatch.delenv("WAXWING_NODE", raising=False)
    assert read_settings([]).addresses == ("127.0.0.1:7400",)


@pytest.mark.parametrize(
    ("address", "advice"),
    [
        ("24000", "write 127.0.0.1:24000"),
        (":24000", "write 127.0.0.1:24000"),
        ("localhost", "write host:port"),
        ("1.2:7400", "means the IPv4 address 1.0.0.2"),
        ("010.0.0.5:7400", "means the IPv4 address 8.0.0.5"),
        ("http://127.0.0.1:7402", "write the gRPC address"),
        ("::1:7400", "write host:port"),
    ],
)
def test_misleading_address_is_refused(address: str, advice: str) -> None:
    with pytest.raises(ValueError, match=advice) as raised:
        check_address(address)
    assert isinstance(raised.value, WaxwingError)


@pytest.mark.parametrize("create", [connect, Http])
def test_wrong_files_are_named(create: Callable[..., object], tmp_path: Path) -> None:
    nodes = "https://127.0.0.1" if create is Http else "127.0.0.1:7400"
    for name in ("ca", "cert", "key_file"):
        with pytest.raises(WaxwingError, match=f"^{name}: the file nope does not exist") as raised:
            create(nodes, **{name: "nope"})
        assert isinstance(raised.value, FileNotFoundError)
    text = tmp_path / "text"
    text.write_text("no certificate")
    for name, reason in (("ca", "no certificate"), ("key_file", "a space")):
        with pytest.raises(ValueError, match=f"^{name}: .*{reason}"):
            create(nodes, **{name: text})


@pytest.mark.parametrize("address", ["127.0.0.1:7400", "[::1]:7400", "app_waxwing_1:7400"])
def test_clear_address_is_accepted(address: str) -> None:
    assert check_address(f" {address} ") == address
