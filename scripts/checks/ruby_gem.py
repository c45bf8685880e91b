#!/usr/bin/env python3
"""Checks the gem against three nodes with TLS.

    scripts/checks/ruby_gem.py WAXWING [CHECK ..]

calls      The gem's tests that need nodes, with each Ruby of the variable RUBIES.
failover   Four processes with eight threads each publish with keys through a drain and a kill.
           Each confirmed message arrives once.
idle       A publish without a key moves on after the node of its idle connection was killed.
worker     The worker keeps its promises through crashes, signals and outages: ruby_worker.py.
"""

from __future__ import annotations

import os
import secrets
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import ruby_worker
from cluster_checks import PATIENCE_S, expect, main, wait
from cluster_checks import write_private as write
from nodes import ENVIRONMENT, Node, background, group_flags, run, temporary_nodes
from postgres import temporary_postgres

GEM = Path(__file__).resolve().parents[2] / "clients/ruby"
APP = """[[app]]
name = "shop"
[[app.rule]]
pattern = "room:*"
history = "100 1h"
history_events = ["*"]
"""


@contextmanager
def app_nodes(program: Path, app_file: str, *flags: object) -> Iterator[tuple[list[Node], str]]:
    """Three nodes with derived certificates and the app's key, and the value of WAXWING_APP."""
    with temporary_nodes(3) as nodes:
        folder = nodes[0].folder
        secret, authority = folder / "cluster.secret", folder / "ca.pem"
        write(secret, secrets.token_hex(32))
        write(folder / "waxwing.app.toml", app_file)
        flags += (
            "--secret-file",
            secret,
            "--app-file",
            folder / "waxwing.app.toml",
            "--tls-derive",
        )
        for node in nodes:
            web = f"--listen-web=127.0.0.1:{node.ports + 4}"
            node.start(program, *group_flags(nodes), *flags, web)
        access = ["--cluster-secret-file", secret, "--node", nodes[0].grpc]
        options = [
            *(
                f"--{port}={','.join(getattr(it, port) for it in nodes)}"
                for port in ("grpc", "http")
            ),
            f"--pages=http://127.0.0.1:{nodes[2].ports + 4}",
        ]

        def app(*words: str) -> str:
            return run(program, *access[:2], "app", *words, *options, cwd=folder).strip()

        run(program, *access, "wait", "--members=3", "--converged", "--timeout=50s")
        authority.write_text(app("show", "--ca"))
        key = next(word for word in app("show").split() if word.startswith("wx_app-"))
        for node in nodes:
            node.ca, node.key = authority, key
        yield nodes, app("env").removeprefix("WAXWING_APP=")


def calls(program: Path) -> None:
    for ruby in os.environ.get("RUBIES", "ruby").split(os.pathsep):
        with app_nodes(program, APP) as (_, app):
            command = [ruby, "-w", "-I", "lib", "test/nodes/nodes_test.rb"]
            done = subprocess.run(command, cwd=GEM, env={**ENVIRONMENT, "WAXWING_APP": app})
            expect(f"the tests pass with {ruby}", done.returncode == 0)


def failover(program: Path) -> None:
    with app_nodes(program, APP) as ([a, b, c], app):
        sent, received = a.folder / "sent", a.folder / "received"
        with (
            sent.open("ab") as confirmations,
            received.open("ab") as messages,
            background([c], "subscribe", "load", output=messages),
        ):
            wait("the subscriber is ready", lambda: "load" in received.read_text())
            with subprocess.Popen(
                ["ruby", "-I", "lib", "test/nodes/publishers.rb"],
                cwd=GEM,
                env={**ENVIRONMENT, "WAXWING_APP": app},
                stdin=subprocess.PIPE,
                stdout=confirmations,
            ) as publishers:

                def publish_more() -> None:
                    goal = sent.read_text().count("\n") + 1500
                    wait("publishes continue", lambda: sent.read_text().count("\n") >= goal)

                # Clients use the first address that answers.
                publish_more()
                a.end()
                publish_more()
                b.kill()
                publish_more()
                publishers.communicate(timeout=PATIENCE_S)
            expect("the publishers end well", publishers.returncode == 0)
            confirmed = sent.read_text().splitlines()
            failed = [line for line in confirmed if line.startswith("failed")]
            expect(f"no publish fails: {failed[:3]}", not failed)
            c.run("publish", "load", "end")
            wait("the last message arrives", lambda: " end\n" in received.read_text())
        counts = Counter(received.read_text().split())
        wrong = {text: counts[text] for text in confirmed if counts[text] != 1}
        expect(f"each confirmed message arrives once: {wrong}", not wrong)
        expect("all threads have published", len({it.rsplit("-", 1)[0] for it in confirmed}) == 32)
        print(f"{len(confirmed)} confirmed messages have arrived once")


def idle(program: Path) -> None:
    with app_nodes(program, APP) as (nodes, app):
        script = '$stdout.sync = true; puts Waxwing.client.publish("a", "b").id while gets'
        command = ["ruby", "-I", "lib", "-r", "waxwing", "-e", script]
        variables, pipe = {**ENVIRONMENT, "WAXWING_APP": app}, subprocess.PIPE
        with subprocess.Popen(command, 0, cwd=GEM, env=variables, stdin=pipe, stdout=pipe) as ruby:
            assert ruby.stdin
            assert ruby.stdout
            for node in nodes:
                ruby.stdin.write(b"\n")
                expect(f"a publish reaches {node.name}", ruby.stdout.readline())
                node.kill()


def worker(program: Path) -> None:
    with tempfile.TemporaryDirectory() as name, temporary_postgres(fsync="off") as database:
        folder = Path(name)
        write(folder / "waxwing.app.toml", ruby_worker.APP)
        write(url := folder / "database-url", database.url)
        run(program, "database", "migrate", "--database", database.url, cwd=folder)
        with app_nodes(program, ruby_worker.APP, "--database-url-file", url) as (nodes, app):
            for ruby in os.environ.get("RUBIES", "ruby").split(os.pathsep):
                ruby_worker.check_worker(ruby, app, nodes, database)


if __name__ == "__main__":
    checks = {"calls": calls, "failover": failover, "idle": idle, "worker": worker}
    sys.exit(main(checks, __doc__))
