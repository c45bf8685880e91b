#!/usr/bin/env python3
"""Writes test data with a released program.

    scripts/checks/released_state.py WAXWING testdata/released/VERSION-COMMIT

Each folder has files that the program wrote, and `facts.json` with what the program reported about
them. Tests read these files with the current program and compare the results.

`cargo xtask release` runs the script at the commit of the release, because it reads the problem codes
and the Rust client from the sources. Needs `zstd`, `openssl`, grpcio, grpcio-tools and websockets.
"""
from __future__ import annotations

import base64
import json
import queue
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import grpc
import grpc_tools

from interface import ROOT, interface, problem_codes
from nodes import Node, make_nodes, run, start_linked, start_together, wait_until, wait_voting
from released_app import application, sign

# grpc compiles the .proto files that it finds in these folders.
sys.path += [str(ROOT / "proto"), str(Path(grpc_tools.__file__).parent / "_proto")]
frames = grpc.protos("waxwing/v1/frames.proto")
sessions = grpc.services("waxwing/v1/session.proto")
control = grpc.protos("waxwing/v1/control.proto")
controls = grpc.services("waxwing/v1/control.proto")

# More log entries than a node keeps without a snapshot.
ENTRIES_UNTIL_SNAPSHOT = 2_100
YEARS = "36000d"
REPORTS = {
    "control": ["control", "status"],
    "namespaces": ["namespace", "list"],
    "keys": ["key", "list"],
    "leases": ["lease", "list"],
    "leases_of_acme": ["-n", "acme", "lease", "list"],
    "audit": ["control", "audit", "--limit", 1000],
}
QUOTAS: list[dict[str, int | str | bool]] = [
    {"name": "acme", "sessions": 1000, "subscriptions": 10_000, "topics": 900, "presences": 5000, "publish_rate": 500, "publish_burst": 2000,
     "publish_bytes": 1 << 20, "publish_bytes_burst": 8 << 20, "payload": 65_536, "patterns": False},
    {"name": "trial-*", "presences": 7, "publish_rate": "unlimited", "publish_bytes": "unlimited", "patterns": True},
    {"name": "default", "publish_rate": 3, "publish_burst": 4, "publish_bytes": 5, "publish_bytes_burst": 6, "patterns": True},
]
ISSUERS = """
[[issuer]]
name = "https://app.example.com"
kid = "2026"
algorithm = "HS256"
secret_file = "issuer.secret"
audience = "waxwing"
namespaces = ["acme", "trial-*"]

[[issuer]]
name = "https://login.example.com"
algorithm = "EdDSA"
public_key_file = "login.pem"
audience = "chat"
namespaces = ["*"]
"""
SETTINGS = """
[node]
name = "a"
data_dir = "data"
[cluster]
name = "released"
seeds = ["127.0.0.1:17411", "b.example.com:7401"]
expect = 3
secret_file = "cluster.secret"
gossip_interval = "150ms"
forget_after = "5m"
[listen]
grpc = "127.0.0.1:17400"
peer = "127.0.0.1:17401"
http = "127.0.0.1:17402"
redis = "127.0.0.1:17403"
[advertise]
grpc = "a.example.com:7400"
[tls]
cert = "a.pem"
key = "a.key"
client_ca = "ca.pem"
peer_ca = "ca.pem"
[security]
access_file = "access.toml"
control_keys = true
stale_keys = "refuse"
[redis]
on_gap = "disconnect"
output_hard = "16MiB"
output_soft = "4MiB 30s"
[presence]
linger = "7s"
diff_interval = "20ms"
[limits]
sessions = 5000
payload = "512KiB"
link_window = "32MiB 20s"
mailbox_stall = "1m"
[log]
format = "json"
level = "info,waxwing::link=debug"
"""


def change_control_state(node: Node) -> None:
    """Creates namespaces, rules, keys and leases with all options, revokes a key and disconnects a user."""
    node.run("namespace", "create", "default")
    node.run("namespace", "create", "acme", "--sessions", 5, "--subscriptions", 50, "--topics", 7, "--presences", 9,
             "--publish-rate", "5/s burst 20", "--publish-bytes", "1MiB/s burst 8MiB", "--payload", "64KiB", "--patterns", "false")
    node.run("namespace", "create", "trial-*", "--presences", 100, "--publish-rate", "unlimited")
    node.run("namespace", "create", "gone")
    node.run("namespace", "update", "acme", "--sessions", "none")
    node.run("namespace", "delete", "gone", "--yes")
    node.run("-n", "acme", "key", "create", "--publish", "room:*", "--subscribe", "room:*", "log", "--presence", "room:*", "--lease", "job:*",
             "--deny-publish", "room:mute", "--deny-subscribe", "room:x*", "--deny-presence", "room:y", "--deny-lease", "job:z",
             "--note", "chat servers", "--expires", YEARS)
    node.run("key", "create", "--admin", "--note", "operators")
    node.run("key", "create", "--observe")
    revoked = node.json("key", "create", "--publish", "*", "--note", "revoked")
    node.run("key", "revoke", revoked["id"])
    node.run("lease", "acquire", "nightly", "--ttl", "24h", "--note", "by a command")
    node.run("-n", "acme", "lease", "acquire", "job:1", "--ttl", "12h")
    node.run("lease", "acquire", "again", "--ttl", "24h")
    secret(node.folder / "handler.secret", "whsec_" + base64.b64encode(b"test-only-" * 3).decode())
    node.run("namespace", "rule", "acme", "room:*", "--client-events", "typing,cursor", "--history", "50 10m 2MB",
             "--history-events", "chat")
    node.run("namespace", "rule", "acme", "room:old*", "--join", "off")
    node.run("namespace", "rule", "trial-*", "price:*", "--latest")
    node.run("namespace", "rule", "acme", "chat:*", "--join", "handler", "--handler", "http://127.0.0.1:17409/waxwing",
             "--handler-secret-file", node.folder / "handler.secret", "--handler-events", "message,vote", "--handler-calls", 10,
             "--handler-timeout", "3s")
    node.run("namespace", "rule", "acme", "game:*", "--state", "--handler", "http://127.0.0.1:17409/waxwing",
             "--handler-secret-file", node.folder / "handler.secret")
    node.run("-n", "acme", "disconnect", "mallory", "--refuse-for", "90d")


class Session:
    """A client that stays attached until its node ends."""

    def __init__(self, node: Node):
        self.channel = grpc.insecure_channel(node.grpc)
        self.requests: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self.requests.put(frames.ClientFrame(requests=[frames.Request(id=1, hello=frames.Hello(client="released"))]))
        self.events: Iterator[Any] = sessions.SessionStub(self.channel).Open(iter(self.requests.get, None))
        self.token: bytes = next(self.events).events[0].welcome.resume_token
        self.stub = controls.ControlStub(self.channel)

    def acquire(self, name: str) -> None:
        """Acquires a lease that ends with the session."""
        request = control.AcquireLeaseRequest(name=name, ttl={"seconds": 86_400}, session=self.token, note="by a session")
        assert self.stub.AcquireLease(request).granted

    def write_entries(self, count: int) -> None:
        """Renews a lease, one log entry each time."""
        request = control.AcquireLeaseRequest(name="renewed", ttl={"seconds": 86_400})
        lease = self.stub.AcquireLease(request)
        for _ in range(count):
            self.stub.RenewLease(control.RenewLeaseRequest(name="renewed", owner=lease.owner, token=lease.token))


def record(node: Node, out: Path) -> None:
    """Writes what the node reports about its data, and a backup."""
    out.mkdir(parents=True)
    reports = {name: node.json(*arguments) for name, arguments in REPORTS.items()}
    reports["node"] = node.name
    write_json(out / "facts.json", reports)
    node.run("control", "backup", out / "control.backup")


def keep(node: Node, out: Path) -> None:
    """Writes the data directory of a node that has ended."""
    for file in sorted(node.data.iterdir()):
        subprocess.run(["zstd", "-q", "-19", str(file), "-o", str(out / f"{file.name}.zst")], check=True)


def data_directories(program: Path, out: Path, folder: Path) -> None:
    """Writes four data directories.

    `alone` was stopped and has a complete log. `a`, `b` and `c` were one group with snapshots and
    purged logs, and were killed.
    """
    alone, *group = make_nodes("xabc", folder)
    start_together(program, [alone])
    change_control_state(alone)
    record(alone, out / "alone")
    alone.end()
    keep(alone, out / "alone")

    start_together(program, group)
    change_control_state(group[0])
    session = Session(group[1])
    session.write_entries(ENTRIES_UNTIL_SNAPSHOT)
    session.acquire("of-a-session")
    group[0].run("namespace", "create", "after-the-snapshot")
    wait_until("all have applied the same", 10, lambda: len({node.json("control", "status")["applied"] for node in group}) == 1)
    for node in group:
        record(node, out / node.name)
    for node in group:
        assert node.process
        node.process.kill()
    for node in group:
        node.end(signal.SIGKILL)
        keep(node, out / node.name)


def lasting_token(user: str, key: bytes) -> str:
    """A token for a hundred years. Those of `waxwing token mint` last 7 days at most."""
    now = int(time.time())
    claims = {"iss": "https://app.example.com", "aud": "waxwing", "sub": user, "iat": now - 1, "exp": now + 36_000 * 86_400,
              "subscribe": ["room:*"], "publish": ["room:*"]}
    return sign(claims, key, kid="2026")


def rules(program: Path, out: Path, folder: Path) -> None:
    """Writes the data directory of a node that applies rules, and what its clients have stored."""
    out.mkdir(parents=True)
    secret(out / "issuer.secret", "test-only-test-only-test-only-test-only")
    secret(out / "access.toml", "# Test keys only." + ISSUERS.split("\n\n")[0].replace('"acme", "trial-*"', '"default"') + "\n")
    [node] = make_nodes("r", folder)
    node.key = run(program, "key", "create", "--admin", "--file", "access.toml", cwd=out).strip()
    for user in ("alice", "mallory"):
        secret(out / f"{user}.jwt", lasting_token(user, (out / "issuer.secret").read_bytes()))
    start_linked(program, [node], "--access-file", out / "access.toml", "--control-keys")
    wait_voting([node])
    node.run("namespace", "create", "default")
    node.run("namespace", "rule", "default", "room:*", "--history", "100 1h")
    node.run("namespace", "rule", "default", "room:old*", "--join", "off")
    node.run("namespace", "rule", "default", "room:stored", "--latest", "--store")
    node.run("disconnect", "mallory", "--refuse-for", YEARS)
    node.key = (out / "alice.jwt").read_text().strip()
    node.run("publish", "room:stored", "kept", "--confirm", "cluster")
    node.run("publish", "room:1", "hello", "--confirm", "cluster")
    write_json(out / "facts.json", {"node": node.name, "position": node.json("history", "room:1")["position"]})
    node.end()
    keep(node, out)


def access(program: Path, out: Path) -> None:
    """Writes an access file, its keys, and a token of each issuer."""
    out.mkdir(parents=True)
    secret(out / "issuer.secret", "test-only-test-only-test-only-test-only")
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", str(out / "login.key")], check=True)
    subprocess.run(["openssl", "pkey", "-in", str(out / "login.key"), "-pubout", "-out", str(out / "login.pem")], check=True)
    quotas = "".join("\n[[namespace]]\n" + "".join(f"{name} = {json.dumps(value)}\n" for name, value in quota.items()) for quota in QUOTAS)
    secret(out / "access.toml", "# Test keys only.\n" + quotas + ISSUERS)
    file = ["--file", "access.toml"]
    made = [json.loads(run(program, "-o", "json", *arguments, *file, cwd=out)) for arguments in (
        ["-n", "acme", "key", "create", "--publish", "room:*", "--subscribe", "room:*", "--deny-publish", "room:mute", "--lease", "job:*",
         "--note", "chat", "--expires", YEARS],
        ["-n", "trial-7", "key", "create", "--presence", "*", "--deny-presence", "x", "--deny-subscribe", "x", "--deny-lease", "x"],
        ["key", "create", "--admin", "--note", "operators"],
        ["key", "create", "--observe"],
    )]
    tokens = []
    for name, arguments in (
        ("app", ["--issuer", "https://app.example.com", "--kid", "2026", "--sign-with", "issuer.secret", "-n", "trial-7"]),
        ("login", ["--issuer", "https://login.example.com", "--sign-with", "login.key", "--audience", "chat"]),
    ):
        token = run(program, "token", "mint", *arguments, "--subject", "alice", "--subscribe", "room:*", "--expires", "7d", cwd=out)
        (out / f"{name}.jwt").write_text(token)
        inspected = json.loads(run(program, "-o", "json", "token", "inspect", f"{name}.jwt", *file, cwd=out))
        tokens.append({"file": f"{name}.jwt", **inspected})
    listed = json.loads(run(program, "-o", "json", "key", "list", *file, cwd=out))
    write_json(out / "facts.json", {"made": made, "keys": listed, "tokens": tokens, "quotas": QUOTAS})


def settings(program: Path, out: Path) -> None:
    """Writes a settings file, and the certificates and secrets that it names."""
    out.mkdir(parents=True)
    run(program, "certs", "ca", "--days", 36_500, cwd=out)
    run(program, "certs", "node", "a", "--cluster", "released", "--host", "a.example.com", "10.0.0.5", "--days", 36_500, cwd=out)
    run(program, "certs", "client", "backend", "--days", 36_500, cwd=out)
    secret(out / "cluster.secret", "test-only-test-only-test-only\ntest-only-test-only-second\n")
    run(program, "key", "create", "--admin", "--file", "access.toml", cwd=out)
    (out / "waxwing.toml").write_text(SETTINGS.lstrip())
    shown = json.loads(run(program, "-o", "json", "config", "show", "--config", "waxwing.toml", cwd=out))
    certificates = json.loads(run(program, "-o", "json", "certs", "show", "ca.pem", "a.pem", "backend.pem", cwd=out))
    write_json(out / "facts.json", {"settings": shown, "certificates": certificates})


def rust_client(out: Path) -> None:
    """Writes the items and the examples of the Rust client."""
    release, releases = out.parent.name, out.parents[1]
    out.mkdir()
    text = "//! The items and the examples of the released Rust client.\n\n"
    for example in sorted(ROOT.glob("examples/*.rs")):
        if "waxwing::client" in example.read_text():
            shutil.copy(example, out)
            text += f"mod {example.stem};\n"
    exports = re.findall(r"^pub use [\w:]+::([^;]+);", (ROOT / "crates/client/src/lib.rs").read_text(), re.M)
    items = ", ".join(re.findall(r"\w+", " ".join(exports)))
    (out / "items.rs").write_text(f"{text}\nuse waxwing::client::{{{items}}};\n")
    subprocess.run(["rustfmt", "--edition", "2024", str(out / "items.rs")], check=True)
    head = "//! The Rust client of the latest release. `cargo xtask release` writes this file.\n"
    (releases / "clients.rs").write_text(f'{head}\n#[path = "{release}/rust/items.rs"]\nmod latest;\n')


def secret(path: Path, text: str) -> None:
    path.touch(0o600)
    path.write_text(text)


def write_json(path: Path, value: Any) -> None:
    path.write_text(json.dumps(value, indent=1) + "\n")


def main() -> None:
    if len(sys.argv) != 3 or not shutil.which("zstd"):
        sys.exit(__doc__)
    program, out = (Path(path).resolve() for path in sys.argv[1:])
    out.mkdir(parents=True)
    (out / "interface.txt").write_text("\n".join(sorted({*interface(program), *problem_codes()})) + "\n")
    access(program, out / "access")
    settings(program, out / "settings")
    write_json(out / "app/facts.json", application(program, out / "app"))
    with tempfile.TemporaryDirectory() as folder:
        rules(program, out / "rules", Path(folder))
        data_directories(program, out / "data", Path(folder))
    rust_client(out / "rust")


if __name__ == "__main__":
    main()
