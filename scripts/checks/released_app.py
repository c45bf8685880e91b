"""Writes the folder `app` of a release, for released_state.py."""

from __future__ import annotations

import base64
import hmac
import json
import re
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from nodes import run, temporary_nodes
from websockets.sync.client import connect

APP_FILE = """\
[[app]]
name = "shop"
namespaces = ["default", "tenant-*"]
handler = "${APP_URL}/waxwing"
origins = ["${APP_URL}", "${ADMIN_URL:-https://admin.example.com}"]
token_lifetime = "12h"
secrets = [1, 2]
sessions = 100
rule = [
  { pattern = "lv:*", join = "live" },
  { pattern = "room:*", history = "100 5m", history_events = ["*"], client_events = ["chat"] },
  { pattern = "doc:*", join = "handler", handler = { events = ["a"], calls = 9, timeout = "3s" } },
  { pattern = "game:*", state = true },
]
queue = [
  { name = "mail", concurrency = 8, group_limit = 4, rate = "100/s", calls = 10 },
  { name = "reports", timeout = "1m", attempts = 3, pull = true },
]

[[app.cron]]
name = "nightly"
pattern = "0 4 * * *"
zone = "Europe/Berlin"
queue = "reports"
kind = "build"
payload = { days = 1 }
namespace = "tenant-1"
"""
PLATFORMS = {"compose": [], "systemd": ["--hosts=a,b,c"], "kubernetes": ["--image=waxwing:1"]}
VARIABLE = re.compile(r'(WAXWING_\w+)(?::|,\s+value:) "?([^"\s]+)')
POD = {"POD_NAME": "waxwing-0", "POD_NAMESPACE": "default", "POD_IP": "10.0.0.5"}
PART = {"name": "Counter", "args": {"id": 7, "city": "Köln"}, "state": {"count": 0}}
CLAIMS = {"iss": "shop", "aud": "waxwing", "sub": "ann", "subscribe": ["lv:1"], "live": PART}
SEALED_STATE = {"count": 1}


def sign(claims: dict[str, Any], key: bytes, **header: str) -> str:
    def encode(part: bytes) -> bytes:
        return base64.urlsafe_b64encode(part).rstrip(b"=")

    parts = ({"alg": "HS256", **header}, claims)
    signed = b".".join(encode(json.dumps(part, ensure_ascii=False).encode()) for part in parts)
    return (signed + b"." + encode(hmac.digest(key, signed, "sha256"))).decode()


def deployment(program: Path, out: Path, platform: str) -> dict[str, Any]:
    """Generates the files. Returns the values of the backend, and the variables of one node."""
    folder, site = f"--dir={platform}", ["--domain=example.com", "--set=APP_URL=https://localhost"]
    run(program, "init", "--for", platform, *PLATFORMS[platform], folder, *site, cwd=out)
    run(program, "app", "prepare", folder, cwd=out)
    facts = {
        name: json.loads(run(program, "-o", "json", "app", name, folder, cwd=out))
        for name in ("env", "show")
    }
    if platform == "systemd":
        return facts | {"variables": {"WAXWING_CONFIG": "systemd/a.toml"}}
    text = (out / platform / f"{'compose' if platform == 'compose' else 'nodes'}.yaml").read_text()
    text = re.sub(r"\$\((POD_\w+)\)", lambda found: POD[found[1]], text)
    variables = dict(VARIABLE.findall(text))
    assert "WAXWING_TLS_DERIVE" in variables, f"found only {variables} for {platform}"
    return facts | {"variables": variables}


class Backend(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(json.dumps({"html": "a counter", "state": SEALED_STATE}).encode())


def seal(program: Path, out: Path, token_secret: str) -> str:
    """Returns the seal that a live page keeps after a click."""
    now = int(time.time())
    token = sign(CLAIMS | {"iat": now, "exp": now + 3600}, token_secret.encode())
    backend = HTTPServer(("127.0.0.1", 0), Backend)
    threading.Thread(target=backend.serve_forever, daemon=True).start()
    with temporary_nodes(1) as [node]:
        url, web = f"http://127.0.0.1:{backend.server_port}", f"127.0.0.1:{node.ports + 4}"
        file, secret = node.folder / "waxwing.app.toml", out / "compose/cluster.secret"
        file.write_text(APP_FILE.replace("${APP_URL}", url))
        node.start(program, "--app-file", file, "--secret-file", secret, "--listen-web", web)
        node.wait_ready()
        with connect(f"ws://{web}/v1/live/websocket?vsn=2.0.0", proxy=None) as page:
            for event, payload in (
                ("phx_join", {"session": token, "url": url, "delta": 1}),
                ("event", {"type": "click", "event": "add", "value": {}}),
            ):
                page.send(json.dumps(["1", "1", "lv:1", event, payload]))
                *_, reply = json.loads(page.recv(30))
                assert reply.get("status") == "ok", reply
    return str(reply["response"]["diff"]["seal"])


def application(program: Path, out: Path) -> dict[str, Any]:
    """Writes the application's file and its deployments. Returns the facts about them."""
    out.mkdir()
    (out / "waxwing.app.toml").write_text(APP_FILE)
    deployments = {platform: deployment(program, out, platform) for platform in PLATFORMS}
    sealed = seal(program, out, deployments["compose"]["show"]["token_secret"])
    # git would ignore the secrets in these folders, and lose the permissions.
    pack = ["tar", "--zstd", "--remove-files", "-cf", "deployments.tar.zst", *PLATFORMS]
    subprocess.run(pack, cwd=out, check=True)
    return {"deployments": deployments, "claims": CLAIMS, "seal": sealed, "state": SEALED_STATE}
