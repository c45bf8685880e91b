"""The programs in `examples/python` and in the README, as a newcomer runs them."""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from conftest import REPOSITORY, free_port, wait_for
from scenario import new_topic

from waxwing_client.testing import Cluster

EXAMPLES = Path(__file__).resolve().parents[3] / "examples" / "python"


@contextlib.contextmanager
def example(name: str, *arguments: str) -> Iterator[subprocess.Popen[str]]:
    """Run an example, and end it with Ctrl-C. It must print nothing about that."""
    command = [sys.executable, str(EXAMPLES / f"{name}.py"), *arguments]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as process:
        try:
            yield process
            process.send_signal(signal.SIGINT)
            assert process.wait(30) == 0
            assert process.stderr
            assert process.stderr.read() == ""
        finally:
            process.kill()


def line(process: subprocess.Popen[str]) -> str:
    """Return the next line that the example prints."""
    assert process.stdout
    return process.stdout.readline().rstrip()


def test_chat(cluster: Cluster) -> None:
    topic = new_topic()
    with example("chat", "alice", topic, cluster.grpc[0]) as alice:
        assert line(alice) == f"* you are in {topic}"
        with example("chat", "bob", topic, cluster.grpc[1]) as bob:
            assert line(bob) == f"* you are in {topic}"
            assert bob.stdin
            bob.stdin.write("hello\n")
            bob.stdin.flush()
            assert line(alice) == line(bob) == "bob: hello"


def test_room(cluster: Cluster) -> None:
    topic = new_topic()
    with example("room", "alice", topic, cluster.grpc[0]) as alice:
        assert line(alice) == "+ alice"
        with example("room", "bob", topic, cluster.grpc[1]) as bob:
            assert [line(bob), line(bob)] == ["+ alice", "+ bob"]
            assert line(alice) == "+ bob"
        assert line(alice) == "- bob"


def test_leader(cluster: Cluster) -> None:
    name = new_topic()
    with example("leader", name, "0.1", cluster.grpc[0]) as first:
        running = "running the job with the fencing token "
        token = line(first).removeprefix(running)
        with example("leader", name, "0.1", cluster.grpc[1]) as second:
            assert line(first) == f"{running}{token}"
            first.send_signal(signal.SIGINT)
            assert int(line(second).removeprefix(running)) > int(token)


def test_presence_over_http(cluster: Cluster) -> None:
    topic = new_topic()
    with example("presence_http", topic, *cluster.http) as watcher:
        assert line(watcher) == "(empty)"
        with example("room", "alice", topic, cluster.grpc[1]):
            assert line(watcher) == "alice"
        assert line(watcher) == "(empty)"


def test_examples_explain_a_missing_node() -> None:
    address = f"127.0.0.1:{free_port()}"
    for name in ("chat", "room", "leader"):
        command = [sys.executable, str(EXAMPLES / f"{name}.py"), "x", "1", address]
        done = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
        assert done.returncode == 1
        assert "connection refused" in done.stderr
        assert "waxwing dev" in done.stderr
        assert "Traceback" not in done.stderr


def test_readme_joins_two_nodes_and_shows_alice(tmp_path: Path) -> None:
    section = (REPOSITORY / "README.md").read_text().partition("## Examples")[2]
    commands, code, status = re.findall(r"```\w+\n(.*?)```", section, re.S)[:3]
    addresses = {f"127.0.0.1:{port}": f"127.0.0.1:{free_port()}" for port in (7410, 7411)}
    environment = {name: it for name, it in os.environ.items() if not name.startswith("WAXWING")}
    for port in "GRPC", "PEER", "HTTP":
        environment[f"WAXWING_LISTEN_{port}"] = f"127.0.0.1:{free_port()}"
    environment["WAXWING_NODE"] = environment["WAXWING_LISTEN_GRPC"]

    with contextlib.ExitStack() as stack:

        def start(*command: str) -> subprocess.Popen[str]:
            process = subprocess.Popen(
                command, cwd=tmp_path, env=environment, stdout=subprocess.PIPE, text=True
            )
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        def waxwing(text: str) -> subprocess.Popen[str]:
            words = [addresses.get(it, it) for it in shlex.split(text, comments=True) if it != "&"]
            return start(os.environ["WAXWING_BIN"], *words[1:])

        def shows(pattern: str) -> object:
            return re.search(pattern, waxwing("waxwing status").communicate()[0], re.M)

        for text in commands.replace(" && ", "\n").splitlines():
            process = waxwing(text)
            assert text.endswith("&") or process.wait() == 0, text
        wait_for(lambda: shows(re.escape(status.splitlines()[1])), "the cluster has converged")
        body = "".join(f"    {it}\n" for it in code.splitlines())
        imports = "import asyncio\nfrom waxwing_client import connect\n"
        program = f"{imports}async def main():\n{body}asyncio.run(main())"
        alice = start(sys.executable, "-u", "-c", program)
        assert "hello" in line(alice) or "hello" in line(alice)
        wait_for(lambda: shows(r"^a \* +ready +\S+ +\S+ +\S+ +1 +1 "), "a has alice's presence")
