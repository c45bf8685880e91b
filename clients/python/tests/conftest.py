"""Real nodes for the tests. They need `WAXWING_BIN`, or `cargo build` in the repository."""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path

import pytest

from waxwing_client._connection import Connection
from waxwing_client.http import Http
from waxwing_client.testing import Cluster

REPOSITORY = Path(__file__).resolve().parents[3]
#: Values of `WAXWING_APP`, and the cluster secret that they come from.
VECTORS = json.loads((REPOSITORY / "testdata" / "app-variable.json").read_text())
PROGRAM = REPOSITORY / "target" / "debug" / "waxwing"
os.environ.setdefault("WAXWING_BIN", str(PROGRAM))
APP_SECRET = "a secret of the tests, with more than 32 characters"

with pytest.MonkeyPatch.context() as patch:
    patch.syspath_prepend(REPOSITORY / "scripts/checks")
    free_port: Callable[[], int] = import_module("nodes").free_port


@dataclass(frozen=True)
class Secured:
    """A node with TLS and keys."""

    grpc: str
    http: str
    ca: Path
    #: Allows all topics.
    key: str
    #: Allows only topics that begin with `room:`.
    room_key: str
    access_file: Path


@dataclass(frozen=True)
class AppNode:
    """A node with an application's file and the derived authority."""

    #: What `waxwing app env` prints.
    variable: str
    pages: str
    http_port: int


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """List the skipped tests in the form that `cargo xtask ci` copies into its summary."""
    for report in terminalreporter.stats.get("skipped", []):
        _file, _line, reason = report.longrepr
        terminalreporter.line(f"{report.nodeid}: not run ({reason.removeprefix('Skipped: ')})")


def waxwing(*arguments: str | Path, stdin: str = "") -> str:
    """Run a command of the product, and return its output."""
    command = [os.environ["WAXWING_BIN"], *map(str, arguments)]
    done = subprocess.run(
        command, input=stdin, capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 0, f"{command[1:]}: {done.stderr}"
    return done.stdout


def wait_for(condition: Callable[[], object], what: str, seconds: float = 30) -> None:
    """Wait until the condition is true."""
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f"not within {seconds:g} s: {what}"
        time.sleep(0.05)


@pytest.fixture(scope="session")
def cluster(waxwing_cluster: Cluster) -> Cluster:
    """Return three nodes for all tests."""
    return waxwing_cluster


@pytest.fixture
def own_cluster(waxwing_own_cluster: Cluster) -> Cluster:
    """Return three nodes that the test may kill."""
    return waxwing_own_cluster


@pytest.fixture
def http(cluster: Cluster) -> Iterator[Http]:
    """Return a client of the three nodes."""
    with Http(*cluster.http, timeout=60) as client:
        yield client


class PausedTime:
    """A clock that advances only in pauses."""

    now = 0.0
    #: The seconds that the client has allowed its last step.
    limit = 0.0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds


@pytest.fixture
def paused_time(monkeypatch: pytest.MonkeyPatch) -> PausedTime:
    """Pause the time of `Http`. Each step of a request may take a real minute."""
    clock, set_timeout = PausedTime(), Connection.set_timeout

    def record(connection: Connection, seconds: float) -> None:
        clock.limit = seconds
        set_timeout(connection, 60)

    monkeypatch.setattr("waxwing_client._transport.time", clock)
    monkeypatch.setattr(Connection, "set_timeout", record)
    return clock


@pytest.fixture(scope="session")
def secured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Secured]:
    """Return a node with TLS and keys."""
    folder = tmp_path_factory.mktemp("secured")
    access = folder / "access.toml"
    waxwing("certs", "ca", "--dir", folder)
    waxwing("certs", "node", "a", "--dir", folder)
    key, room_key = create_key(access, "*"), create_key(access, "room:*")
    add_issuers(access)

    grpc, peer, http = (f"127.0.0.1:{free_port()}" for _ in range(3))
    command = [os.environ["WAXWING_BIN"], "start", "--name", "a", "--access-file", str(access)]
    command += ["--listen-grpc", grpc, "--listen-peer", peer, "--listen-http", http]
    command += ["--tls-cert", str(folder / "a.pem"), "--tls-key", str(folder / "a.key")]
    with (folder / "log").open("w") as log, subprocess.Popen(command, stderr=log) as node:
        try:
            client = Http(f"https://{http}", ca=folder / "ca.pem", key=key)
            wait_for(lambda: accepts(client), "the node with TLS is ready")
            yield Secured(grpc, f"https://{http}", folder / "ca.pem", key, room_key, access)
        finally:
            node.terminate()


@contextmanager
def app_node(folder: Path, content: str, *flags: str) -> Iterator[AppNode]:
    """Run a node as in production, with this application's file."""
    file, secret = folder / "waxwing.app.toml", folder / "cluster.secret"
    file.write_text(content)
    secret.touch(0o600)
    secret.write_text(VECTORS["cluster"]["secret"])
    ports = {front: free_port() for front in ("grpc", "peer", "http", "web")}
    grpc, _, http, web = (f"127.0.0.1:{port}" for port in ports.values())
    addresses = [f"--grpc={grpc}", f"--http={http}", f"--pages=http://{web}"]
    variable = waxwing(
        "app", "env", "--cluster-secret-file", secret, "--app-file", file, *addresses
    )
    command = [os.environ["WAXWING_BIN"], "start", "--name", "a", "--tls-derive"]
    command += [f"--app-file={file}", f"--secret-file={secret}", *flags]
    command += [f"--listen-{front}=127.0.0.1:{port}" for front, port in ports.items()]
    with (folder / "node.log").open("w") as log, subprocess.Popen(command, stderr=log) as node:
        try:
            client = Http(app=variable)
            wait_for(lambda: accepts(client) or node.poll() is not None, "the node is ready")
            assert node.poll() is None, (folder / "node.log").read_text()
            yield AppNode(variable, f"http://{web}", ports["http"])
        finally:
            node.kill()


def create_key(access: Path, pattern: str) -> str:
    """Return a new key for these topics."""
    rights = ["--publish", pattern, "--subscribe", pattern, "--presence", pattern]
    return waxwing("key", "create", "--file", access, *rights).strip()


def add_issuers(access: Path) -> None:
    """Let the nodes accept tokens of an application, with a shared secret and with Ed25519."""
    private, public = access.with_name("app.pem"), access.with_name("app.pub")
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", private], check=True)
    subprocess.run(["openssl", "pkey", "-in", private, "-pubout", "-out", public], check=True)
    secret = access.with_name("app.secret")
    secret.write_text(f"{APP_SECRET}\n")
    secret.chmod(0o600)
    shared = 'name = "app"\naudience = "waxwing"\nnamespaces = ["*"]\n'
    with access.open("a") as file:
        file.write(f'\n[[issuer]]\n{shared}algorithm = "HS256"\nsecret_file = "app.secret"\n')
        file.write(f'\n[[issuer]]\n{shared}kid = "ed"\nalgorithm = "EdDSA"\n')
        file.write('public_key_file = "app.pub"\n')


def accepts(client: Http) -> bool:
    """Whether a node accepts requests."""
    try:
        return client.count("ready") == 0
    except ConnectionError:
        return False
