#!/usr/bin/env python3
"""Runs the channel classes of one application of Rails 7.2 on Action Cable and on three nodes.

    scripts/checks/rails_channels.py WAXWING [CHECK ..]

compare   Pages with Rails' own client log in, chat, appear, receive a timer's ticks and sign out.
          Both servers send the same frames, make the same calls, and refuse the same pages.
troubles  Rails restarts, a node drains, and another one is killed.

In both, observers of the nodes see no cookie. The folder rails_channels has the application. It
runs in Debian 13, which the first run installs in the build folder. Needs root.
"""

from __future__ import annotations

import difflib
import json
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

import debian13
from cluster_checks import PATIENCE_S, expect, main, wait
from nodes import ENVIRONMENT, Failed, Node, free_port, run, wait_until
from postgres import temporary_postgres
from rails_recipe import running, start_again, status_of, stop
from ruby_gem import GEM, app_nodes

FILES = Path(__file__).resolve().with_suffix("")
# The generator writes this rule. Without `origins`, only Rails can refuse a foreign page.
APP = """[[app]]
name = "chat"
handler = "{url}/waxwing"
[app.turbo]
[[app.rule]]
pattern = "*"
history = "100 5m"
"""
SCHEMA = """
    CREATE TABLE users (id serial PRIMARY KEY, name text);
    CREATE TABLE sessions (id serial PRIMARY KEY, user_id integer);
    INSERT INTO users (name) VALUES ('ann'), ('bob'), ('eve')"""
CHAT, APPEARANCE, CLOCK = "ChatChannel", "AppearanceChannel", "ClockChannel"
WELCOME = {"type": "welcome"}


class Page:
    """A process with Rails' client."""

    def __init__(self, name: str, process: subprocess.Popen[bytes], output: Path):
        self.name, self.process, self.output = name, process, output

    def send(self, *command: object) -> None:
        assert self.process.stdin
        self.process.stdin.write(json.dumps(command).encode() + b"\n")

    def lines(self) -> list[Any]:
        expect(f"the page of {self.name} runs", self.process.poll() is None)
        return [json.loads(line) for line in self.output.read_text().split("\n")[:-1]]

    def pings(self) -> int:
        return sum(map(is_ping, self.lines()))

    def events(self) -> list[Any]:
        """The frames other than pings, between "open" and "closed"."""
        return [line for line in self.lines() if not is_ping(line)]

    def messages(self) -> list[Any]:
        return [it["message"] for it in self.events() if isinstance(it, dict) and "message" in it]

    def wait(self, what: object, condition: Callable[[], object]) -> None:
        wait_until(
            lambda: f"{self.name} receives {what} after {self.events()[-8:]}", PATIENCE_S, condition
        )

    def wait_event(self, event: object, times: int = 1) -> None:
        self.wait(event, lambda: self.events().count(event) >= times)

    def wait_message(self, message: object) -> None:
        self.wait(message, lambda: message in self.messages())

    def wait_pings(self) -> None:
        """Waits for two further pings, which are 3 seconds apart."""
        goal = self.pings() + 2
        self.wait("pings", lambda: self.pings() >= goal)

    def reconnect(self) -> None:
        self.wait_event("closed")
        self.send("reconnect")

    def subscribe(self, channel: str, **params: object) -> None:
        self.send("subscribe", channel, params)
        self.wait_event(reply("confirm", channel, **params))

    def speak(self, text: str, number: int, *listeners: Page) -> None:
        """`number` counts the lines of this subscription."""
        self.send("perform", CHAT, "speak", {"text": text})
        for page in (self, *listeners):
            page.wait_message({"from": self.name, "text": text, "number": number})


def is_ping(line: object) -> bool:
    return isinstance(line, dict) and line.get("type") == "ping"


def reply(verb: str, channel: str, **params: object) -> dict[str, str]:
    identifier = json.dumps({"channel": channel, **params}, separators=(",", ":"))
    return {"identifier": identifier, "type": f"{verb}_subscription"}


class Site:
    """The application with its database and its pages, until the stack closes."""

    def __init__(self, stack: ExitStack, program: Path | None, *flags: str, redis: str = ""):
        """Without a program for nodes, Action Cable serves the sockets. `redis` is a URL for it."""
        debian13.install()
        self.stack, self.port = stack, free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.cookies: list[str] = []
        self.nodes: list[Node] = []
        shutil.copytree(FILES, self.folder, dirs_exist_ok=True)
        (self.folder / "calls").touch()
        self.database = stack.enter_context(temporary_postgres(fsync="off"))
        self.database.sql(SCHEMA)
        self.variables = {
            "RAILS_ENV": "production",
            "SECRET_KEY_BASE": secrets.token_hex(64),
            # Puma has three threads, and Action Cable has four.
            "DATABASE_URL": f"{self.database.url}?pool=7",
            "ADAPTER": "redis" if redis else "async",
            "REDIS_URL": redis,
        }
        if program:
            shutil.copytree(GEM / "lib", self.folder / "gem")
            app_file = APP.format(url=self.url)
            self.nodes, app = stack.enter_context(app_nodes(program, app_file, *flags))
            self.variables |= {"ADAPTER": "waxwing", "WAXWING_APP": app, "RUBYLIB": "/tmp/gem"}
        self.start_rails()
        with urlopen(f"{self.url}/session", timeout=PATIENCE_S) as answer:
            [address] = re.findall(
                r'name="action-cable-url" content="(.*?)"', answer.read().decode()
            )
        self.cable = re.sub("^/", f"ws://127.0.0.1:{self.port}/", address)

    def start_rails(self) -> None:
        script = f"exec puma --threads 3:3 --bind tcp://127.0.0.1:{self.port}"
        command = debian13.inside(self.folder, script, self.variables)
        self.puma = self.stack.enter_context(running(command, self.folder / "puma.log"))

        def answers() -> bool:
            expect("Puma runs", self.puma.poll() is None)
            return status_of(f"{self.url}/session") == 200

        wait("Rails answers", answers)

    def log_in(self, name: str) -> str:
        with urlopen(f"{self.url}/session", f"name={name}".encode(), PATIENCE_S) as answer:
            self.cookies.append(answer.headers["set-cookie"].split(";")[0])
        return self.cookies[-1]

    def sign_out(self, cookie: str) -> None:
        request = Request(f"{self.url}/session", headers={"cookie": cookie}, method="DELETE")
        urlopen(request, timeout=PATIENCE_S).close()

    def cable_url(self, node: int) -> str:
        """The address of the meta tag, with the port of a node if the site has nodes."""
        port = self.nodes[node].ports + 4 if self.nodes else self.port
        return re.sub(r":\d+/", f":{port}/", self.cable, count=1)

    def open(self, name: str, cookie: str, nodes: Sequence[int], origin: str = "") -> Page:
        """A page that connects to these nodes in turn, or to Action Cable."""
        urls = map(self.cable_url, nodes)
        command = ["node", str(FILES / "page.mjs"), origin or self.url, cookie, *urls]
        output, pipe = self.folder / f"{name}.frames", subprocess.PIPE
        with output.open("xb") as file:
            process = subprocess.Popen(command, 0, env=ENVIRONMENT, stdin=pipe, stdout=file)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return Page(name, process, output)

    def calls(self, name: str) -> list[str]:
        lines = (self.folder / "calls").read_text().split("\n")[:-1]
        return [line.split(" ", 1)[1] for line in lines if line.startswith(f"{name} ")]

    def wait_call(self, name: str, call: str, times: int = 1) -> None:
        wait_until(
            lambda: f"{name} has the call {call!r} after {self.calls(name)[-8:]}",
            PATIENCE_S,
            lambda: self.calls(name).count(call) >= times,
        )


def observe(node: Node) -> Iterator[tuple[str, str]]:
    """Each source of an observer, and its text."""
    wait(f"node {node.name} accepts the observer's key", lambda: node.status("sessions"))
    sessions = [it["id"] for it in node.json("--timeout=30s", "sessions", "list")["sessions"]]
    expect(f"node {node.name} lists a session", sessions)
    commands = ["status", "top --once", "handler", "sessions list", "topics list"]
    commands += [f"{words} {it}" for it in sessions for words in ("sessions info", "why")]
    for words in commands:
        yield f"waxwing {words}", node.run("--timeout=30s", "-o", "json", *words.split())
    for path in ("/status", "/status/cluster", "/metrics"):
        yield path, node.get(path)


def expect_no_cookies(site: Site, *observed: Node) -> None:
    """The observed nodes have pages."""
    texts = [(f"{name} of {it.name}", text) for it in observed for name, text in observe(it)]
    texts += [(node.log.name, node.log_text()) for node in site.nodes]
    for cookie in site.cookies:
        # No encoding of a cookie changes the digits of its signature.
        signature = cookie.rpartition("--")[2]
        expect(f"the cookie is signed: {cookie}", re.fullmatch("[0-9a-f]{40,}", signature))
        for source, text in texts:
            expect(f"{source} has no cookie", signature not in text)


def chat(site: Site, ann: Page, bob: Page) -> None:
    for page in (ann, bob):
        page.subscribe(CHAT, room="lobby")
    ann.speak("hello", 1, bob)
    bob.speak('<b>"Grüße"</b>', 1, ann)
    ann.speak("again", 2, bob)
    ann.send("perform", CHAT, "speak", {})
    ann.wait_message({"error": "text is missing"})
    # A private method is no action.
    ann.send("perform", CHAT, "greet")
    bob.send("perform", CHAT, "move", {"room": "garden"})
    bob.wait_message({"room": "garden"})
    ann.speak("alone", 3)
    bob.speak("outside", 2)
    ann.send("subscribeOnce", CHAT, {"room": "staff"})
    ann.wait_event(reply("reject", CHAT, room="staff"))
    ann.send("unsubscribe", CHAT)
    site.wait_call("ann", "chat after_unsubscribe", 2)
    bob.send("perform", CHAT, "move", {"room": "lobby"})
    site.wait_call("bob", "chat move garden lobby")
    bob.wait("a second greeting", lambda: bob.messages().count({"room": "lobby"}) == 2)
    bob.speak("empty", 3)


def visit(site: Site) -> list[str]:
    """The frames and the calls of each user. Each step waits for its effects."""
    cookies = {name: site.log_in(name) for name in ("ann", "bob", "eve")}
    visitor = site.open("visitor", "", [2])
    foreign = site.open("eve", cookies["eve"], [2], origin="http://foreign.test")
    # Rails sends its broadcasts to the first node.
    ann, bob = site.open("ann", cookies["ann"], [1]), site.open("bob", cookies["bob"], [2, 1])
    chat(site, ann, bob)

    ann.subscribe(CLOCK, ticks=3)
    ann.wait_message({"tick": 3})
    ann.subscribe(APPEARANCE)
    bob.subscribe(APPEARANCE)
    ann.wait_message("bob is online")
    bob.send("perform", APPEARANCE, "away")
    ann.wait_message("bob is away")
    if site.nodes:
        expect_no_cookies(site, *site.nodes[1:])
    for page in (ann, bob):
        page.wait("a ping", page.pings)

    site.sign_out(cookies["bob"])
    ann.wait_message("bob was away and has left")
    site.wait_call("bob", "disconnect")
    # The page still has its old cookie.
    bob.reconnect()
    bob.wait_event({"type": "disconnect", "reason": "unauthorized", "reconnect": False})
    bob.wait_event("closed", 2)
    ann.send("disconnect")
    ann.wait_event("closed")
    site.wait_call("ann", "disconnect")
    visitor.wait_event("closed")
    site.wait_call("visitor", "disconnect", 2)
    # Action Cable refuses the upgrade. A node has accepted it before it calls Rails.
    foreign.wait_event("closed")
    expect(f"a foreign page is refused: {foreign.events()}", WELCOME not in foreign.events())

    lines = []
    for page in (ann, bob, visitor):
        lines += [f"{page.name} <- {json.dumps(it, sort_keys=True)}" for it in page.events()]
    for name in ("ann", "bob", "eve"):
        lines += [f"{name}: {call}" for call in site.calls(name)]
    # Two pages have no user.
    return lines + sorted(f"visitor: {call}" for call in site.calls("visitor"))


@contextmanager
def started(program: Path | None) -> Iterator[Site]:
    with ExitStack() as stack:
        site = Site(stack, program, "--log-level=info,waxwing=trace")
        if program:
            first = site.nodes[0]
            access = [
                "--cluster-secret-file",
                first.folder / "cluster.secret",
                "--node",
                first.grpc,
            ]
            key = run(program, *access, "--timeout=30s", "key", "create", "--observe").strip()
            for node in site.nodes:
                node.key = key
        yield site


def compare(program: Path) -> None:
    with started(None) as site:
        expected = visit(site)
    with started(program) as site:
        seen = visit(site)
        expect_no_cookies(site)
    if difference := list(difflib.unified_diff(expected, seen, "Rails", "nodes", lineterm="")):
        raise Failed("the nodes differ from Action Cable:\n" + "\n".join(difference))
    print(f"{len(seen)} frames and calls are equal", flush=True)


def restart_rails(site: Site, ann: Page, bob: Page) -> None:
    def ticks() -> list[int]:
        return [it["tick"] for it in ann.messages() if isinstance(it, dict) and "tick" in it]

    ann.subscribe(CLOCK)
    ann.wait("a tick", ticks)
    ann.speak("before", 1, bob)
    cookie = site.log_in("eve")
    stop(site.puma)
    ann.send("perform", CHAT, "speak", {"text": "meanwhile"})
    eve = site.open("eve", cookie, [2])
    eve.wait_event("open")
    ann.wait_pings()
    expect(f"a new page waits for Rails: {eve.events()}", WELCOME not in eve.events())
    expect_no_cookies(site, *site.nodes[:2])
    counted = len(ticks())

    site.start_rails()
    eve.wait_event(WELCOME)
    ann.speak("after", 3, bob)
    spoken = [call for call in site.calls("ann") if "speak" in call]
    expected = [f"chat speak {text}" for text in ("before", "meanwhile", "after")]
    expect(f"each action runs once, in order: {spoken}", spoken == expected)
    ann.wait("further ticks", lambda: len(ticks()) > counted + 1)
    numbers = ticks()
    expect(f"the timer keeps its count: {numbers}", numbers == list(range(1, len(numbers) + 1)))
    ann.send("unsubscribe", CLOCK)
    for page in (ann, bob):
        expect(f"the socket of {page.name} stays open", "closed" not in page.events())
        expect(f"{page.name} connects once", site.calls(page.name).count("connect") == 1)


def lose_node(site: Site, page: Page, other: Page, end: Callable[[], None], lines: str) -> None:
    """Ends the node of `page`, which has spoken these lines."""
    page.send("perform", APPEARANCE, "away")
    other.wait_message(f"{page.name} is away")
    # Rails broadcasts before it answers, and the node then copies the variables to the others.
    page.wait_pings()
    before, closes = len(site.calls(page.name)), other.events().count("closed")
    end()
    other.wait_message(f"{page.name} was away and has left")
    site.wait_call(page.name, "disconnect")
    page.reconnect()
    page.wait_event(reply("confirm", CHAT, room="lobby"), 2)
    page.wait_event(reply("confirm", APPEARANCE), 2)
    page.speak("back", 1, other)
    expect(f"the socket of {other.name} stays open", other.events().count("closed") == closes)
    left = [it for it in site.calls(page.name)[before:] if re.search("unsubscribe|disconnect", it)]
    expected = [f"chat unsubscribed lobby {lines}", "chat after_unsubscribe"]
    expected += ["appearance unsubscribed :away", "disconnect"]
    expect(f"the old socket ends once, with its variables: {left}", left == expected)


def troubles(program: Path) -> None:
    with started(program) as site:
        first, second, _ = site.nodes
        ann = site.open("ann", site.log_in("ann"), [0, 2])
        bob = site.open("bob", site.log_in("bob"), [1, 2])
        for page in (ann, bob):
            page.subscribe(CHAT, room="lobby")
            page.subscribe(APPEARANCE)
        restart_rails(site, ann, bob)

        lose_node(site, ann, bob, first.end, "before meanwhile after")
        reasons = [it.get("reason") for it in ann.events() if isinstance(it, dict)]
        expect("the drain sends a disconnect frame", "server_restart" in reasons)
        start_again(first)
        bob.speak("last", 1, ann)
        lose_node(site, bob, ann, second.kill, "last")
        expect_no_cookies(site, site.nodes[2])


if __name__ == "__main__":
    sys.exit(main({"compare": compare, "troubles": troubles}, __doc__))
