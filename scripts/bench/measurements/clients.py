"""The CPU time that a message costs the application, with our clients and those of Redis and NATS.

scripts/bench/clients has an application in each language, with the arguments SYSTEM PORT MODE. It
prints an empty line when it is ready, and another one after each 1,000 messages.
"""

from __future__ import annotations

import os
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from statistics import mean, median
from typing import NamedTuple

from nodes import ENVIRONMENT, Failed, cluster

from measurements import servers
from measurements.compare import PROGRAMS, installed
from measurements.report import Report, progress
from measurements.tools import ROOT, cpu_s
from measurements.workers import CACHE, call

FOLDER, BUILT = ROOT / "scripts/bench/clients", CACHE / "clients"
LANGUAGES = {"python": "Python", "node": "Node.js", "go": "Go", "rust": "Rust"}
MODES = ("publish", "publish-64", "pipeline", "receive", "receive-busy", "start", "publish-sync")
COLUMNS = {"waxwing": "Waxwing", "redis": "Redis", "nats": "NATS"}
PACKAGES = ("grpcio==1.86.1", "protobuf==7.37.1", "redis[hiredis]==8.2.1", "nats-py==2.17.0")
GO_PACKAGES = [f"golang-github-nats-io-{name}-dev" for name in ("go-nats", "nkeys", "nuid")]
GO_PACKAGES += ["golang-golang-x-crypto-dev"]
MESSAGES_PER_LINE = 1_000
#: Seconds between two messages in the mode `receive`.
INTERVAL = 0.0005
SILENCE_MAX_S = 30


class App(NamedTuple):
    command: Sequence[object]
    variables: dict[str, str]


def build(language: str) -> App:
    """Installs the other clients, and builds the application."""
    BUILT.mkdir(parents=True, exist_ok=True)
    if language == "python":
        packages = BUILT / "-".join(it.split("==")[1] for it in PACKAGES)
        if not packages.exists():
            call(sys.executable, "-m", "pip", "install", "-q", "--target", packages, *PACKAGES)
        path = f"{ROOT / 'clients/python/src'}:{packages}"
        compiled = {"PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": str(BUILT / "pycache")}
        return App([sys.executable, FOLDER / "app.py"], {"PYTHONPATH": path, **compiled})
    if language == "node":
        for name in ("app.mjs", "package.json", "package-lock.json"):
            shutil.copy(FOLDER / name, BUILT)
        client = ROOT / "clients/typescript"
        for folder in (BUILT, client):
            if not (folder / "node_modules").exists():
                call("npm", "--prefix", folder, "ci", "--no-audit", "--no-fund")
        call("npm", "--prefix", client, "run", "--silent", "build")
        return App(["node", BUILT / "app.mjs"], {"CLIENT": str(client / "dist/esm/index.js")})
    if language == "go":
        return App([build_go()], {})
    manifest = FOLDER / "Cargo.toml"
    folders = ["--manifest-path", manifest, "--target-dir", BUILT]
    call("cargo", "build", "--quiet", "--release", "--example=app", *folders)
    return App([BUILT / "release/examples/app"], {})


def build_go() -> Path:
    libraries, own = BUILT / "go-libraries", BUILT / "go"
    if not libraries.exists():
        # Installing nats.go would replace the version of protobuf that our client needs.
        with tempfile.TemporaryDirectory() as folder:
            download = ["apt-get", "-qq", "download", *GO_PACKAGES]
            subprocess.run(download, cwd=folder, stdout=sys.stderr, check=True)
            for package in Path(folder).iterdir():
                call("dpkg", "--extract", package, libraries)
    link = own / "src/waxwing.invalid/waxwing"
    link.parent.mkdir(parents=True, exist_ok=True)
    link.unlink(missing_ok=True)
    link.symlink_to(ROOT / "clients/go")
    variables = ["GO111MODULE=off", f"GOPATH={own}:/usr/share/gocode:{libraries}/usr/share/gocode"]
    call("env", *variables, "go", "build", "-o", own / "app", FOLDER / "app.go")
    return own / "app"


class Running:
    """The process of an application."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self.process = process

    def cpu_s(self) -> float:
        return cpu_s([self.process.pid])

    def lines(self) -> int:
        """Waits for output, and returns the number of its lines."""
        assert self.process.stdout
        if not select.select([self.process.stdout], [], [], SILENCE_MAX_S)[0]:
            raise Failed(f"the application has made no progress in {SILENCE_MAX_S} s")
        if not (output := os.read(self.process.stdout.fileno(), 1 << 16)):
            raise Failed(f"the application has ended with {self.process.wait()}")
        return output.count(b"\n")


@contextmanager
def started(app: App, *arguments: object) -> Iterator[Running]:
    command = list(map(str, [*app.command, *arguments]))
    with subprocess.Popen(command, env=ENVIRONMENT | app.variables, stdout=subprocess.PIPE) as it:
        try:
            running = Running(it)
            running.lines()
            yield running
        finally:
            it.kill()


def feed(system: str, port: int, mode: str) -> Generator[None, None, None]:
    """Publishes one message to each topic in each step, without a client library."""
    form = b"PUB user:%d 128\r\n%s\r\n" if system == "nats" else b"PUBLISH user:%d %s\r\n"
    messages = [form % (number, b"x" * 128) for number in range(MESSAGES_PER_LINE)]
    with socket.create_connection(("127.0.0.1", port)) as out:
        out.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        quiet = b'CONNECT {"verbose":false}\r\n' if system == "nats" else b"CLIENT REPLY OFF\r\n"
        out.sendall(quiet)
        while True:
            began = time.monotonic()
            for number, data in enumerate(messages if mode == "receive" else [b"".join(messages)]):
                time.sleep(max(0, began + number * INTERVAL - time.monotonic()))
                out.sendall(data)
            yield


def cost(app: App, system: str, port: int, feed_port: int, mode: str, seconds: float) -> float:
    """Returns the seconds of CPU time for a message. A warm-up comes first."""
    with (
        started(app, system, port, mode) as running,
        closing(feed(system, feed_port, mode)) as steps,
    ):
        for least in (seconds / 3, seconds):
            began, count = running.cpu_s(), 0
            while (spent := running.cpu_s() - began) < least:
                if mode.startswith("receive"):
                    next(steps)
                count += running.lines() * MESSAGES_PER_LINE
        return spent / count


def start_cost(app: App, system: str, port: int, seconds: float) -> float:
    """Returns the seconds of CPU time for a start. The first one fills the caches."""
    times: list[float] = []
    while sum(times[1:]) < seconds:
        with started(app, system, port, "start") as running:
            times.append(running.cpu_s())
    return mean(times[1:])


def columns_of(language: str, mode: str) -> list[str]:
    if mode == "publish-sync":
        return ["waxwing", "redis"] if language == "python" else []
    return [it for it in COLUMNS if it != "redis" or language in ("python", "node")]


def measure(
    program: Path, report: Report, only: list[str], modes: list[str], rounds: int, seconds: float
) -> None:
    """The application's CPU time for a message, beside the clients of Redis and NATS.

      publish       one task publishes, and awaits each answer
      publish-64    64 tasks do so
      pipeline      one task publishes 1,000 messages without confirmation, and then waits once
      receive       1,000 subscriptions receive 2,000 messages a second in all, one at a time
      receive-busy  they receive bursts of 1,000, one message for each topic
      start         the process starts, connects and publishes once
      publish-sync  Python's `Http.publish`, beside the synchronous redis-py

    Each system has its own server, and each turn takes at least --seconds of CPU time. Figures are
    medians in microseconds, and in milliseconds for `start`. The ratio compares Waxwing with the
    better of the others.

    This needs Node.js. Go needs Debian. The other clients are downloaded into target/bench.
    """
    if min(rounds, seconds) <= 0:
        raise Failed("give --rounds and --seconds more than 0")
    if len(installed(program, report, ["waxwing", "redis", "nats"])) < 3:
        return
    apps = {it: build(it) for it in only}
    report.headings = ("Language", "Mode", *COLUMNS.values(), "Ratio")
    with (
        servers.redis(PROGRAMS["redis"], 1) as redis,
        servers.nats(PROGRAMS["nats"], 1) as nats,
        cluster(program, 1, "--log-level=warn") as (node,),
    ):
        servers.wait_started([node])
        others = {"redis": redis.ports[0], "nats": nats.ports[0]}

        def turn(language: str, mode: str, column: str) -> float:
            own = servers.port_of(node.http if mode == "publish-sync" else node.grpc)
            ports = others.get(column, own), others.get(column, servers.port_of(node.redis))
            app = apps[language]
            system = column if column in others else "waxwing"
            if mode == "start":
                return 1e3 * start_cost(app, system, ports[0], seconds)
            return 1e6 * cost(app, system, *ports, mode, seconds)

        for language, mode in ((it, mode) for it in only for mode in modes if columns_of(it, mode)):
            with report.attempt(f"{language}, {mode}"):
                turns: dict[str, list[float]] = {it: [] for it in columns_of(language, mode)}
                for _ in range(rounds):
                    for column, values in turns.items():
                        values.append(turn(language, mode, column))
                    progress(", ".join(f"{it} {values[-1]:.3g}" for it, values in turns.items()))
                costs = {column: median(values) for column, values in turns.items()}
                ratio = costs["waxwing"] / min(costs[it] for it in others if it in costs)
                cells = [f"{costs[it]:.3g}" if it in costs else "" for it in COLUMNS]
                report.row(LANGUAGES[language], f"`{mode}`", *cells, f"{ratio:.2f}")
