"""The examples and recipes of this repository, with real nodes."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from http.cookiejar import CookieJar
from pathlib import Path
from typing import IO
from urllib.parse import urlencode
from urllib.request import HTTPCookieProcessor, OpenerDirector, Request, build_opener, urlopen

import pytest
from conftest import REPOSITORY, VECTORS, app_node, free_port, wait_for
from test_handlers import JOIN, sign

from waxwing_client import token
from waxwing_client.http import Http
from waxwing_client.testing import Cluster
from waxwing_client.testing.nodes import ISSUER, SECRET


def with_ports(text: str, cluster: Cluster) -> str:
    """Replace the ports of `waxwing dev` by those of these nodes."""
    base = int(cluster.grpc[0].rsplit(":", 1)[1])
    return re.sub(r"\b74[0-2][0-4]\b", lambda port: str(base + int(port[0]) - 7400), text)


def run(*arguments: str, cwd: Path) -> subprocess.Popen[bytes]:
    """Start Python in a folder, without the settings of test_django.py."""
    environment = {name: it for name, it in os.environ.items() if name != "DJANGO_SETTINGS_MODULE"}
    with (cwd / "log").open("a") as log:
        command = [sys.executable, *arguments]
        return subprocess.Popen(command, cwd=cwd, stdout=log, stderr=log, env=environment)


@contextmanager
def django(folder: Path, port: int = 0) -> Iterator[str]:
    """Run the project in a folder."""
    address = f"http://127.0.0.1:{port or free_port()}"
    server = run("manage.py", "runserver", "--noreload", address[7:], cwd=folder)
    try:
        wait_for(lambda: answers(address) or server.poll() is not None, "the server answers")
        assert server.poll() is None, (folder / "log").read_text()
        yield address
    finally:
        server.terminate()
        server.wait(30)


def answers(address: str) -> bool:
    """Whether a server answers, also with an error."""
    try:
        urlopen(address, timeout=5).close()
    except OSError as error:
        return hasattr(error, "code")
    return True


def browser() -> tuple[OpenerDirector, CookieJar]:
    """Return something that keeps cookies."""
    cookies = CookieJar()
    return build_opener(HTTPCookieProcessor(cookies)), cookies


def csrf(cookies: CookieJar) -> str:
    """Return the token that Django requires."""
    return next(cookie.value or "" for cookie in cookies if cookie.name == "csrftoken")


def blocks(page: str, language: str) -> list[str]:
    """Return the code blocks of a page of the manual."""
    text = (REPOSITORY / "docs" / page).read_text()
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)


@pytest.fixture
def project(tmp_path: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Return a folder whose `.env` leads to a node with the file of `waxwing init`."""
    command = [os.environ["WAXWING_BIN"], "init", "--name", "shop"]
    subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)
    file = (tmp_path / "waxwing.app.toml").read_text().replace("${APP_URL}", "http://localhost:1")
    with app_node(tmp_path_factory.mktemp("node"), file) as node:
        (tmp_path / ".env").write_text(node.variable)
        yield tmp_path


def test_programs_of_the_manual_publish(project: Path) -> None:
    over_http, over_grpc, *_ = blocks("clients.md", "python")
    log = (project / "log").read_text
    assert run("-c", over_http, cwd=project).wait(60) == 0, log()
    with run("-u", "-c", over_grpc, cwd=project) as program:
        try:
            wait_for(lambda: "\nhello\n" in log(), "the program receives its message")
        finally:
            program.kill()


# The recipe has the routes for a form with a file, and links to the form.
CONTACT = """
from django import forms
from waxwing_client.django import FormErrors, Live, Upload, event

class ContactForm(forms.Form):
    text = forms.CharField(min_length=10)
    picture = forms.FileField()

class Contact(Live, uploads={"picture": Upload()}):
    errors: FormErrors = FormErrors()

    def render(self):
        return str(self.errors.show(ContactForm()))

    @event
    def check(self, form):
        self.errors.check(form, ContactForm)
"""

LIVE_TESTS = """
from django.test import TransactionTestCase
from waxwing_client.django import use
from waxwing_client.django.testing import LivePage
from waxwing_client.testing import Fake

class LiveTest(TransactionTestCase):
    def test_form_shows_errors(self):
        with use(Fake()):
            page = LivePage("Contact")
            self.assertIn("at least 10", page.change("check", {"text": "Help"}))

    def test_reload_keeps_progress(self):
        with use(Fake()) as waxwing:
            self.assertContains(self.client.get("/export"), " 0%")
            self.client.post("/export")
            waxwing.jobs[0].update(status="running", progress=40)
            self.assertContains(self.client.get("/export"), "running 40%")
"""


def test_django_recipe_shows_form_and_progress(project: Path) -> None:
    settings, views, urls, *others = blocks("recipes/django.md", "python")
    live_urls, job, export, export_urls = others[-5:-1]
    names = ("room", "export", "export_page")
    templates = zip(names, blocks("recipes/django.md", "html"), strict=True)
    files = {
        "chat/views.py": views,
        "chat/jobs.py": job,
        "chat/live.py": CONTACT + export,
        "chat/tests.py": LIVE_TESTS,
        "site_/settings.py": settings,
        "site_/urls.py": urls + live_urls + export_urls,
    }
    check_django_project(
        project, files | {f"chat/templates/chat/{name}.html": text for name, text in templates}
    )


def check_django_project(project: Path, files: dict[str, str]) -> None:
    """Append these texts to the files of a new project with the app `chat`, and run its tests."""
    assert run("-m", "django", "startproject", "site_", ".", cwd=project).wait(60) == 0
    for name, text in {"chat/__init__.py": "", **files}.items():
        path = project / name
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a") as file:
            file.write(f"\n{text}")
    for command in ("migrate", "test"):
        log = (project / "log").read_text
        assert run("manage.py", command, cwd=project).wait(60) == 0, log()


def test_django_recipe_publishes_to_a_page(project: Path) -> None:
    settings, views, urls, handler, *_, unit_test = blocks("recipes/django.md", "python")
    template, *_ = blocks("recipes/django.md", "html")
    files = {
        "chat/views.py": views,
        "chat/tests.py": unit_test,
        "chat/templates/chat/room.html": template,
        "site_/settings.py": settings,
        "site_/urls.py": f"{urls}\n{handler}",
    }
    check_django_project(project, files)

    with django(project) as address:
        page, cookies = browser()
        html = page.open(f"{address}/room/1/").read().decode()
        [signed] = re.findall(r'token: "(.*)"', html)
        [pages] = re.findall(r'from "(.*)/v1/waxwing.js"', html)
        query = urlencode({"topic": "room:1", "access_token": signed})
        with urlopen(f"{pages}/v1/events?{query}", timeout=30) as events:
            form = {"text": "hello", "csrfmiddlewaretoken": csrf(cookies)}
            assert page.open(f"{address}/room/1/say", urlencode(form).encode()).status == 204
            lines = iter(events)
            assert next(line for line in lines if line.startswith(b"event")) == b"event: said\n"
            data = next(line for line in lines if line.startswith(b"data: "))
            assert json.loads(data[6:]) == {"user": "guest", "text": "hello"}

        calls: list[dict[str, object]] = [{}, {"user": None}, {"type": "event", "event": "wave"}]
        body = json.dumps([JOIN | {"topic": "room:1"} | call for call in calls]).encode()
        headers = sign(body, VECTORS["means"]["handler_secret"])
        with urlopen(Request(f"{address}/waxwing", body, headers), timeout=30) as answer:
            assert [it["status"] for it in json.load(answer)] == ["ok", "error", "ok"]


@pytest.mark.skipif(not shutil.which("go"), reason="install Go")
def test_go_chat_continues_on_another_node(own_cluster: Cluster, tmp_path: Path) -> None:
    source = (REPOSITORY / "examples" / "go" / "chat.go").read_text()
    (tmp_path / "chat.go").write_text(with_ports(source, own_cluster))
    subprocess.run(["go", "build", "-o", "chat", "chat.go"], check=True, cwd=tmp_path)
    signed = token(SECRET, issuer=ISSUER, subscribe="*", presence="*", publish="*")
    http = Http(*own_cluster.http)
    http.publish("history:chat", "before", confirm="cluster")
    output = tmp_path / "output"
    with output.open("w") as file, start_chat(tmp_path, file, signed) as chat:
        assert chat.stdin
        wait_for(lambda: "before" in output.read_text(), "the chat shows earlier messages")
        wait_for(lambda: http.count("history:chat") == 1, "ann is online")
        own_cluster.kill(1)
        http.present("history:chat", "bob")
        chat.stdin.write("one\ntwo\n")
        chat.stdin.flush()
        wait_for(lambda: "* bob" in output.read_text(), "the chat shows that bob is online")
        wait_for(lambda: "ann: two" in output.read_text(), "the chat shows the last message")
        chat.stdin.close()
        assert chat.wait(30) == 0
    messages = [it for it in output.read_text().splitlines() if not it.startswith("*")]
    assert messages == ["before", "ann: one", "ann: two"]


@contextmanager
def start_chat(folder: Path, output: IO[str], signed: str) -> Iterator[subprocess.Popen[str]]:
    """Run the chat as ann."""
    environment = os.environ | {"WAXWING_TOKEN": signed}
    chat = subprocess.Popen(
        ["./chat", "ann"],
        cwd=folder,
        stdin=subprocess.PIPE,
        stdout=output,
        text=True,
        env=environment,
    )
    with chat:
        try:
            yield chat
        finally:
            chat.kill()
