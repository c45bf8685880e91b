"""The programs in `examples/python`, as a newcomer runs them."""

from __future__ import annotations

import contextlib
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from conftest import free_port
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
