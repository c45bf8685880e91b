#!/usr/bin/env python3
"""Replaces an instance of `waxwing start --platform` under load, as a platform does.

The instances have no disk and no link. Every third one is killed, and the others drain. Each page
must receive each committed message or a gap in its place, each job must run, and removed users
must stay removed. `--deployments 10` is the long run.
"""

from __future__ import annotations

import argparse
import base64
import hmac
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path

import psycopg
from database_run.load import request
from database_run.system import PATIENCE, HandlerProcess, read_lines
from nodes import ENVIRONMENT, Failed, Node, free_port, make_nodes, run, wait_until
from postgres import temporary_postgres

PAGES_OF_INSTANCE = 5
#: The messages that each page must receive during an overlap, and again after it.
MESSAGES_OF_STEP = 50
EVENTS = "/v1/events?topic=orders&access_token="
COMMIT = "SELECT waxwing.publish('orders', 'paid', %(n)s), waxwing.enqueue('mail', 'k', %(n)s)"
APP = """
[[app]]
name = "shop"
handler = "http://127.0.0.1:{port}/"
[[app.rule]]
pattern = "orders"
history = "1000 5m"
"""


def page_token(secret: str, user: str, issued: int) -> str:
    def encode(data: bytes) -> bytes:
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    times = {"iat": issued, "exp": issued + 36_000}
    claims = {"iss": "shop", "aud": "waxwing", "sub": user, "subscribe": ["*"], **times}
    text = encode(b'{"alg":"HS256"}') + b"." + encode(json.dumps(claims).encode())
    signature = hmac.digest(secret.encode(), text, "sha256")
    return (text + b"." + encode(signature)).decode()


class Page:
    """An EventSource. It stays on its instance until that one closes the connection."""

    def __init__(self, platform: Platform):
        self.platform = platform
        self.highest = self.gaps = 0
        self.position = ""
        self.may_skip = True

    def live(self) -> None:
        while not self.platform.ended.wait(0.1):
            connection = HTTPConnection(self.platform.current.http, timeout=PATIENCE)
            with closing(connection), suppress(OSError, HTTPException):
                self.read(connection)

    def read(self, connection: HTTPConnection) -> None:
        headers = {"last-event-id": self.position} if self.position else {}
        connection.request("GET", EVENTS + self.platform.token("ann"), headers=headers)
        fields: dict[str, str] = {}
        for line in connection.getresponse():
            if line != b"\n":
                name, _, value = line.decode().strip().partition(": ")
                fields[name] = value
                continue
            self.position = fields.get("id", self.position)
            if fields.get("event") == "gap":
                self.gaps, self.may_skip = self.gaps + 1, True
            elif fields.get("event") == "paid":
                self.receive(json.loads(fields["data"])["n"])
            fields = {}

    def receive(self, number: int) -> None:
        if number > self.highest + 1 and not self.may_skip:
            raise Failed(f"a page received message {number} after {self.highest}, without a gap")
        if number > self.highest:
            self.highest, self.may_skip = number, False


class Platform:
    """The instance that receives new connections, the backend, and the pages."""

    def __init__(self, stack: ExitStack, program: Path, deployments: int):
        self.program, self.started = program, int(time.time())
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="waxwing-")))
        self.postgres = stack.enter_context(temporary_postgres(fsync="off"))
        self.handler = HandlerProcess(free_port(), self.folder / "calls")
        stack.callback(self.handler.kill)
        (self.folder / "waxwing.app.toml").write_text(APP.format(port=self.handler.port))
        (self.folder / "secret").touch(0o600)
        (self.folder / "secret").write_text(os.urandom(32).hex())
        show = ["app", "show", "--cluster-secret-file=secret", "--http=https://localhost"]
        self.app = json.loads(run(program, "-o", "json", *show, cwd=self.folder))
        self.pages: list[Page] = []
        self.removed: list[str] = []
        self.tasks: list[Future[None]] = []
        self.committed, self.is_writing, self.ended = 0, True, threading.Event()
        self.unused = make_nodes([f"i{at}" for at in range(deployments + 1)], self.folder)
        threads = PAGES_OF_INSTANCE * len(self.unused) + 1
        self.pool = stack.enter_context(ThreadPoolExecutor(threads))
        for node in self.unused:
            stack.callback(node.kill)
        stack.callback(self.ended.set)

    def token(self, user: str) -> str:
        return page_token(self.app["token_secret"], user, self.started)

    def wait(self, what: str, condition: Callable[[], bool]) -> None:
        def is_met() -> bool:
            for task in filter(Future.done, self.tasks):
                task.result()
            return condition()

        wait_until(lambda: f"{what}\n{self.current.log_end()}", PATIENCE, is_met)

    def write(self) -> None:
        with psycopg.connect(self.postgres.url, autocommit=True) as db:
            while self.is_writing and not self.ended.wait(0.01):
                db.execute(COMMIT, {"n": json.dumps({"n": self.committed + 1})})
                self.committed += 1

    def accepts(self, node: Node, user: str) -> bool:
        with closing(HTTPConnection(node.http, timeout=PATIENCE)) as one, suppress(ConnectionError):
            one.request("GET", EVENTS + self.token(user))
            response = one.getresponse()
            # An instance that is not ready answers with the event `close`.
            return response.status == 200 and b"event: close" not in response.read1()
        return False

    def check_removed(self, node: Node) -> None:
        # A node delays each refusal for some seconds.
        with ThreadPoolExecutor(len(self.removed) + 1) as pool:
            if any(pool.map(lambda user: self.accepts(node, user), self.removed)):
                raise Failed(f"instance {node.name} accepts a removed user")

    def start_instance(self) -> list[Page]:
        """Returns the instance's new pages. Removed users try it from its first moment."""
        node = self.unused.pop(0)
        node.key = self.app["key"]
        flags = ["--platform", "--secret-file=secret", f"--listen-web={node.http}"]
        env = {**ENVIRONMENT, "DATABASE_URL": self.postgres.url}
        with node.log.open("wb") as log:
            command = [str(self.program), "start", *flags]
            node.process = subprocess.Popen(command, stderr=log, cwd=self.folder, env=env)

        def has_started() -> bool:
            self.check_removed(node)
            return node.is_ready() or not node.is_running()

        wait_until("the instance starts", PATIENCE, has_started, pause=0.002)
        node.wait_ready()
        self.current = node
        pages = [Page(self) for _ in range(PAGES_OF_INSTANCE)]
        self.pages += pages
        self.tasks += [self.pool.submit(page.live) for page in pages]
        return pages

    def wait_for_messages(self, more: int = MESSAGES_OF_STEP) -> None:
        last = self.committed + more
        self.wait(f"pages receive {last}", lambda: all(it.highest >= last for it in self.pages))

    def deploy(self, end: signal.Signals) -> None:
        old, pages = self.current, self.start_instance()
        self.wait_for_messages()
        for node, other in (old, self.current), (self.current, old):
            user = f"user-{len(self.removed)}"
            assert self.accepts(other, user), "a user is refused before the removal"
            answer = request(node, "POST", "/v1/remove", {"user": user})
            assert answer == {"unconfirmed": []}, answer
            self.removed.append(user)
            self.check_removed(other)
        gaps = {page: page.gaps for page in pages}
        old.end(end)
        if end == signal.SIGKILL:
            self.wait("a kill causes a gap", lambda: all(it.gaps > gaps[it] for it in pages))
        self.wait_for_messages()

    def have_jobs_run(self) -> bool:
        numbers = {call["payload"]["n"] for call in read_lines(self.handler.calls)}
        return numbers == set(range(1, self.committed + 1))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--deployments", type=int, default=2)
    given = parser.parse_args()
    program, deployments = given.program.resolve(), given.deployments
    # The module `postgres` finds the server with this program.
    os.environ.setdefault("WAXWING_BIN", str(program))
    with ExitStack() as stack:
        platform = Platform(stack, program, deployments)
        platform.start_instance()
        platform.tasks.append(writer := platform.pool.submit(platform.write))
        platform.wait_for_messages()
        for number in range(deployments):
            platform.deploy(signal.SIGTERM if number % 3 else signal.SIGKILL)
        platform.is_writing = False
        writer.result()
        platform.wait_for_messages(0)
        platform.wait("all jobs run", platform.have_jobs_run)
        platform.check_removed(platform.current)
        print(
            f"ok: {deployments} deployments, {platform.committed} messages and jobs,"
            f" {len(platform.pages)} pages with {sum(page.gaps for page in platform.pages)} gaps,"
            f" {len(platform.removed)} removed users"
        )


if __name__ == "__main__":
    try:
        main()
    except Failed as error:
        sys.exit(f"failed: {error}")
