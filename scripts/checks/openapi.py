#!/usr/bin/env python3
"""Compares the OpenAPI file of a node with its routes, its answers and its calls to a handler."""

from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from operator import itemgetter
from pathlib import Path
from threading import Thread
from typing import Any

import jsonschema_rs
import yaml
from nodes import ENVIRONMENT, Failed, Node, run, temporary_nodes, wait_until
from postgres import temporary_postgres

SOURCES = Path(__file__).resolve().parents[2] / "crates/http/src"
TENANTS = Path(__file__).resolve().parents[2] / "docs/tenants.md"
FILE = "/v1/openapi.yaml"
METHODS = ("GET", "POST", "PUT", "PATCH", "DELETE")
PATIENCE = 120
APP = """
[[app]]
name = "shop"
handler = "{handler}"
occupancy = ["room:*"]
rule = [{{ pattern = "*", history = "100" }}, {{ pattern = "game:*", state = true }}]
queue = [{{ name = "mail", pull = true, timeout = "15m" }}, {{ name = "lists", calls = 2 }}]
"""
CALLS: list[Any] = []


def answer_to(call: Any) -> Any:
    if isinstance(call, list):
        return list(map(answer_to, call))
    if call["type"] == "event" and "state" in call:
        timer = {"type": "timer", "event": "expire", "after": 0}
        return {"state": {"moves": 1}, "response": {"moves": 1}, "effects": [timer]}
    if call["type"].startswith("live_"):
        return {"html": "<p>1</p>"}
    return {"status": "done" if call["type"] == "job" else "ok"}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        call = json.loads(self.rfile.read(int(self.headers["content-length"])))
        CALLS.append(call)
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(json.dumps(answer_to(call)).encode())


def send(
    node: Node, method: str, path: str, body: Any = None, key: str = "", **more: str
) -> tuple[int, str]:
    """`more` are further headers, with `_` for `-`."""
    headers = {"authorization": f"Bearer {key or node.key}", "content-type": "application/json"}
    headers |= {name.replace("_", "-"): value for name, value in more.items()}
    with closing(HTTPConnection(node.http, timeout=PATIENCE)) as connection:
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        return response.status, response.read().decode()


def fill(path: str, value: object = 0) -> str:
    return re.sub(r"\{.*?\}", str(value), path)


class Api:
    """A node, the file that it serves, and the key of its app."""

    def __init__(self, node: Node, app_key: str):
        self.node, self.file, self.app_key = node, yaml.safe_load(node.get(FILE)), app_key
        self.operations = {
            item[method.lower()]["operationId"]: (method, path)
            for path, item in self.file["paths"].items()
            for method in METHODS
            if method.lower() in item
        }
        self.unused = set(self.operations) - {"readOpenApi"}
        # Clients must accept new members, but the node must send only described ones.
        schemas = self.file["components"]["schemas"]
        parts = [part.get("$ref") for it in schemas.values() for part in it.get("allOf", [])]
        for name, schema in schemas.items():
            if "properties" in schema and f"#/components/schemas/{name}" not in parts:
                schema["additionalProperties"] = False

    def validate(self, described: Any, value: Any) -> None:
        if content := described.get("content", {}).get("application/json"):
            schema = {**content["schema"], "components": self.file["components"]}
            jsonschema_rs.validate(schema, value, validate_formats=True)

    def call(self, name: str, subject: object = "", body: Any = None, query: str = "") -> Any:
        """Requires a success. `subject` is the value of each parameter in the path."""
        method, path = self.operations[name]
        operation = self.file["paths"][path][method.lower()]
        self.validate(operation.get("requestBody", {}), body)
        if send(self.node, method, fill(path, subject), key="wrong")[0] != 401:
            raise Failed(f"{name} does not refuse a wrong key")
        request = self.node, method, fill(path, subject) + query, body
        if "other_namespace" not in send(*request, self.app_key, waxwing_namespace="other")[1]:
            raise Failed(f"{name} does not refuse a namespace outside of the app")
        status, text = send(*request)
        if str(status) not in operation["responses"]:
            raise Failed(f"{name}: {status} {text}")
        self.validate(operation["responses"][str(status)], json.loads(text))
        self.unused.discard(name)
        return json.loads(text)


def check_routes(api: Api) -> None:
    """Tries each method on each path that the file or the source code suggests."""
    described = {(method, fill(path)) for method, path in api.operations.values()}
    code = "".join(it.read_text().split("#[cfg(test)]")[0] for it in SOURCES.rglob("*.rs"))
    paths = {path for _, path in described} | set(map(fill, re.findall(r'"(/v1/[^" ]+)"', code)))
    # The paths of topics share one route, whose code compares their last parts with strings.
    ends = re.findall(r'"/?([a-z_]+(?:/[a-z_]+)?)"', code)
    paths |= {f"/v1/topics/0/{end}{id}" for end in ends for id in ("", "/0")}
    # This is the path of a presence whose key is `count`.
    paths.remove("/v1/topics/0/presence/count/0")

    def exists(method: str, path: str) -> bool:
        status, text = send(api.node, method, path)
        return status != 405 and "this path does not exist" not in text

    served = {(method, path) for path in paths for method in METHODS if exists(method, path)}
    if served != described:
        raise Failed(f"not in the file: {served - described}; no route: {described - served}")


def check_successes(api: Api) -> None:
    """Generated requests rarely have a valid ticket or id, so this uses each operation once."""
    call, room, game = api.call, "room:1", "game:1"
    message = call("publish", room, "hello", "?confirm=cluster")["id"]
    binary = {"topic": room, "payload_base64": "/w==", "event": "e", "headers": {"a": "b"}}
    call("publishMany", body=[binary, {"topic": ""}])
    call("track", room, {"name": "Ann"})
    for name in ("readHistory", "deleteHistory", "listPresences", "countPresences", "untrack"):
        call(name, room)
    call("deleteMessage", message)
    call("deleteHistoryOfUser", query="?user=ann")
    call("removeUser", body={"user": "ann"})
    call("sendEvent", game, {"event": "move", "user": "ann"})
    call("sendEvent", "game:2", {"event": "move"}, "?wait=false")
    call("readState", game)
    call("deleteState", game)

    job = {"kind": "welcome", "payload": {"user": 7}}
    later = call("enqueue", "mail", {**job, "after": "1h"})["id"]
    for name in ("readJob", "retryJob", "cancelJob"):
        call(name, later)
    jobs = [{**job, "queue": "mail"}]
    batch = call("createBatch", body={"jobs": jobs, "then": jobs[0]})["id"]
    call("addToBatch", batch, {"jobs": jobs})
    call("readBatch", batch)
    [taken] = wait_until("a job starts", PATIENCE, lambda: call("takeJobs", "mail", {})["jobs"])
    call("extendJob", taken["id"], {"ticket": taken["ticket"]})
    call("reportProgress", taken["id"], {"progress": 40})
    call("finishJob", taken["id"], {"ticket": taken["ticket"], "status": "failed", "error": "no"})
    call("readJob", taken["id"])
    wait_until("a worker has a job", PATIENCE, lambda: call("work", body={"count": 1})["jobs"])
    for queue in ("pushed", "lists"):
        call("enqueue", queue, [job, job])
    if api.unused:
        raise Failed(f"add a request to check_successes for: {api.unused}")


def check_table(api: Api) -> None:
    """The manual must say for each route how it treats repeats, quotas, usage and memory."""
    section = TENANTS.read_text().split("## What applies to each feature")[1].split("\n## ")[0]
    rows = [line.split("|")[1:-1] for line in section.splitlines() if line.startswith("| ")]
    listed = []
    for feature, routes, repeats, *others in rows[2:]:
        if len(others) != 3 or not all(cell.strip() for cell in (repeats, *others)):
            raise Failed(f"{TENANTS.name} has an empty cell for{feature}")
        for name in re.findall(r"`(\w+)`", routes):
            listed.append(name)
            method, path = api.operations[name]
            has_header = "IdempotencyKey" in str(api.file["paths"][path][method.lower()])
            if has_header != ("`Idempotency-Key`" in repeats):
                raise Failed(f"{TENANTS.name} and the OpenAPI file differ on a repeat of {name}")
    if sorted(listed) != sorted(api.operations.keys() - {"readOpenApi"}):
        odd = {name for name in api.operations if listed.count(name) != 1} - {"readOpenApi"}
        raise Failed(f"give each of these one row in the table of {TENANTS.name}: {odd}")


def check_repeats(api: Api) -> None:
    """Each route with an `Idempotency-Key` acts once for a key, and again for another key."""
    job = {"kind": "later", "after": "1h"}
    jobs = {"jobs": [{**job, "queue": "mail"}] * 2}
    batch = api.call("createBatch", body=jobs)["id"]
    requests: list[tuple[str, object, Any, Callable[[Any], object]]] = [
        ("publish", "room:3", "hi", itemgetter("id")),
        ("publishMany", "", [{"topic": "room:4"}], lambda it: it["results"][0]["id"]),
        ("sendEvent", "game:3", {"event": "move"}, itemgetter("id")),
        ("enqueue", "mail", job, itemgetter("id")),
        ("enqueue", "mail", [job, job], lambda it: tuple(it["ids"])),
        ("createBatch", "", jobs, itemgetter("id")),
        ("addToBatch", batch, jobs, lambda _: api.call("readBatch", batch)["total"]),
    ]
    for name, subject, body, outcome in requests:
        request = api.node, "POST", fill(api.operations[name][1], subject), body
        answers = (json.loads(send(*request, idempotency_key=key)[1]) for key in "aab")
        first, repeat, other = map(outcome, answers)
        if first != repeat or first == other:
            raise Failed(f"{name} with the keys a, a and b: {first}, {repeat} and {other}")
    for name, (method, path) in api.operations.items():
        has_header = "IdempotencyKey" in str(api.file["paths"][path][method.lower()])
        if has_header and name not in (it[0] for it in requests):
            raise Failed(f"add a request to check_repeats for {name}")


def check_calls(api: Api, handler: str) -> None:
    """The calls about pages come from `waxwing handler test`, and the others from the node."""
    secret = api.node.folder / "handler.secret"
    secret.touch(0o600)
    secret.write_text(f"whsec_{os.urandom(16).hex()}")
    test = ["handler", "test", handler, "--secret-file", secret, "--user=ann"]
    for flags in ("", "--event=add", "--live=counter", "--live=counter --event=add --form=a=1"):
        run(api.node.program, *test, *flags.split())
    api.call("track", "room:2", {}, "?ttl=1h")
    webhooks = {"job": "job", "list": "list", "member_added": "occupancy"}
    webhooks |= dict.fromkeys(["join", "event", "timer", "leave"], "topic")
    webhooks |= dict.fromkeys(["live_render", "live_event"], "live")

    def kind(call: Any) -> str:
        return "list" if isinstance(call, list) else str(call["type"])

    def missing() -> set[str]:
        return set(webhooks) - set(map(kind, CALLS))

    wait_until(lambda: f"the handler receives {missing()}", PATIENCE, lambda: not missing())
    for call in CALLS:
        if name := webhooks.get(kind(call)):
            operation = api.file["webhooks"][name]["post"]
            api.validate(operation["requestBody"], call)
            api.validate(operation["responses"]["200"], answer_to(call))


def check_generated(node: Node, seed: int, examples: int) -> None:
    # A schema can't express all rules of a request, and the node accepts more than the file
    # promises, such as null for a missing member. A deleted history or state reads as empty.
    excluded = "positive_data_acceptance,negative_data_rejection,use_after_free"
    # This check triples the requests. `Api.call` tries each operation with a wrong key.
    excluded += ",ignored_auth"
    # A valid request for work can wait 25 seconds.
    config = '[[operations]]\ninclude-path = "/v1/work"\nparameters = { "body.wait" = 0 }\n'
    config += '[phases.coverage]\nunexpected-methods = ["PUT", "PATCH", "OPTIONS"]\n'
    (node.folder / "schemathesis.toml").write_text(config)
    command = [sys.executable, "-m", "schemathesis.cli", "run", f"http://{node.http}{FILE}"]
    command += [f"--url=http://{node.http}", f"--header=Authorization: Bearer {node.key}"]
    command += ["--header=waxwing-namespace: default", "--header=accept: application/json"]
    command += [f"--seed={seed}", f"--max-examples={examples}", f"--exclude-checks={excluded}"]
    command += ["--phases=examples,coverage,fuzzing", "--suppress-health-check=all", "--no-shrink"]
    command += [f"--request-timeout={PATIENCE}", "--generation-database=none", "--warnings=off"]
    if subprocess.run(command, cwd=node.folder).returncode != 0:
        raise Failed(f"repeat: {sys.argv[0]} {node.program} --seed {seed} --examples {examples}")


def check_platform(node: Node, database: str, expected: str) -> None:
    node.end()
    command = [str(node.program), "start", "--platform", "--secret-file=secret"]
    env = {**ENVIRONMENT, "DATABASE_URL": database, "WAXWING_LISTEN_WEB": node.http}
    with node.log.open("ab") as log:
        node.process = subprocess.Popen(command, stderr=log, cwd=node.folder, env=env)
    node.wait_ready(PATIENCE)
    show = ["app", "show", "--cluster-secret-file=secret", "--http=https://localhost"]
    for key in (json.loads(run(node.program, "-o", "json", *show, cwd=node.folder))["key"], ""):
        node.key = key
        if node.get(FILE) != expected:
            raise Failed("the public port serves another file")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--examples", type=int, default=10, help="for each operation")
    args = parser.parse_args()
    program = args.program.resolve()
    with ExitStack() as stack:
        server = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        Thread(target=server.serve_forever).start()
        stack.callback(server.shutdown)
        handler = f"http://127.0.0.1:{server.server_port}/"
        database = stack.enter_context(temporary_postgres(fsync="off")).url
        [node] = stack.enter_context(temporary_nodes(1))
        app, secret = node.folder / "waxwing.app.toml", node.folder / "secret"
        app.write_text(APP.format(handler=handler))
        secret.touch(0o600)
        secret.write_text(os.urandom(32).hex())
        access = node.folder / "access.toml"
        rights = [f"--{right}=*" for right in ("publish", "subscribe", "presence", "serve")]
        node.key = run(program, "-q", "key", "create", "--file", access, "--admin", *rights).strip()
        run(program, "database", "migrate", "--database", database, cwd=node.folder)
        files = ["--app-file", app, "--secret-file", secret, "--access-file", access]
        node.start(program, *files, "--database-url", database)
        node.wait_ready(PATIENCE)
        state = "/v1/topics/game:1/state"
        wait_until("the database works", PATIENCE, lambda: send(node, "GET", state)[0] == 200)
        show = ["-o", "json", "app", "show", "--cluster-secret-file", secret]
        where = [f"--grpc={node.grpc}", f"--http={node.http}", f"--pages=http://{node.http}"]
        api = Api(node, json.loads(run(program, *show, *where, cwd=node.folder))["key"])
        check_routes(api)
        check_successes(api)
        check_table(api)
        check_repeats(api)
        check_calls(api, handler)
        check_generated(node, args.seed, args.examples)
        check_platform(node, database, node.get(FILE))
    print(f"{len(api.operations)} operations match the OpenAPI file")


if __name__ == "__main__":
    main()
