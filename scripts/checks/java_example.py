"""Builds examples/java with the commands of docs/other-languages.md, and runs it on three nodes.

    java_example.py WAXWING

Needs the Debian packages that the page lists. It does not check TLS, because Debian's Netty lacks
ALPN.
"""

from __future__ import annotations

import itertools
import json
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import nodes
from nodes import Failed, Node, wait_until

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/other-languages.md"
SOURCE = ROOT / "examples/java/Room.java"
PROGRAMS = ["java", "javac", "protoc", "grpc_java_plugin"]
JARS = ["grpc-netty", "netty-codec-http2", "protobuf", "guava", "perfmark-api"]
JARS += ["geronimo-annotation-1.3-spec"]
#: The topic and the presence's key in the page's command.
TOPIC, NAME = "room:1", "alice"


def expect(condition: object, problem: str) -> None:
    if not condition:
        raise Failed(problem)


def missing_tools() -> list[str]:
    files = [f"/usr/share/java/{jar}.jar" for jar in JARS]
    files.append("/usr/include/google/protobuf/duration.proto")
    missing = [program for program in PROGRAMS if not shutil.which(program)]
    return missing + [file for file in files if not Path(file).exists()]


def blocks(language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", PAGE.read_text(), re.S | re.M)


def command(word: str) -> str:
    """The page's only block of commands that has this word."""
    (block,) = (block for block in blocks("sh") if word in block)
    return block


def complete_lines(file: Path) -> list[str]:
    return file.read_text().split("\n")[:-1]


class Example:
    """The compiled example, and the output of its last run."""

    def __init__(self, folder: Path):
        (folder / "waxwing").symlink_to(ROOT)
        self.folder, self.output = folder / "app", folder / "output"
        self.folder.mkdir()
        script = command("protoc -I") + 'echo "$CLASSPATH"'
        done = subprocess.run(
            ["bash", "-ec", script], cwd=self.folder, capture_output=True, text=True, timeout=300
        )
        expect(done.returncode == 0 and "WARNING" not in done.stderr, f"the build: {done.stderr}")
        self.classpath = done.stdout.strip()

    @contextmanager
    def run(self, node: Node, key: str) -> Iterator[subprocess.Popen[bytes]]:
        """Runs the example with one address, so it must learn the others."""
        variables = {"CLASSPATH": self.classpath, "WAXWING_NODES": node.grpc}
        with (
            self.output.open("wb") as output,
            subprocess.Popen(
                ["bash", "-c", f"exec {command('java Room')}"],
                cwd=self.folder,
                env=nodes.environment(key) | variables,
                stdout=output,
                stderr=output,
            ) as process,
        ):
            try:
                yield process
            except Failed as error:
                end = self.output.read_text()[-2000:]
                raise Failed(f"{error}\nThe example's output ends with:\n{end}") from None
            finally:
                process.kill()

    def printed(self, prefix: str) -> list[str]:
        """The rest of each line that starts with the prefix."""
        lines = complete_lines(self.output)
        return [line.removeprefix(prefix) for line in lines if line.startswith(prefix)]

    def wait_joined(self, times: int, cluster: Sequence[Node]) -> Node:
        """Waits until the example has joined this many times, and returns its node."""
        wait_until(f"join {times}", 60, lambda: len(self.printed("joined on ")) >= times)
        return next(node for node in cluster if node.name == self.printed("joined on ")[-1])

    def wait_message(self, text: str) -> None:
        wait_until(f"message {text} arrives", 30, lambda: text in self.printed("message: "))


def check_excerpts() -> None:
    source = " ".join(SOURCE.read_text().split())
    for block in blocks("java"):
        expect(" ".join(block.split()) in source, f"{SOURCE.name} lacks this excerpt:\n{block}")


def check_missing_key(example: Example, node: Node) -> None:
    with example.run(node, key="") as process:
        wait_until("the example ends without a key", 60, lambda: process.poll() is not None)
        expect(process.returncode == 1, f"the exit code is {process.returncode}")
        expect("UNAUTHENTICATED" in example.output.read_text(), "the error is not reported")
    print("ok: the example ends without a key")


def check_drain(example: Example, drained: Node, publisher: Node) -> None:
    """Publishes from before the drain until the node has ended."""
    sent: list[str] = []
    numbers = itertools.count()
    with nodes.background([publisher], "publish", TOPIC, "--lines", "--interval=1ms") as process:

        def publish_until_ended() -> bool:
            # Keeps 200 messages queued, so that the move happens under load.
            assert process.stdin
            while len(sent) < len(example.printed("message: ")) + 200:
                lines = [str(number) for number in itertools.islice(numbers, 100)]
                process.stdin.write("".join(f"{line}\n" for line in lines).encode())
                sent.extend(lines)
            return not drained.is_running()

        publish_until_ended()
        example.wait_message("0")
        assert drained.process
        drained.process.send_signal(signal.SIGTERM)
        wait_until("the drained node ends while messages arrive", 60, publish_until_ended)
        example.wait_message(sent[-1])
    received = example.printed("message: ")
    expect(received == sent, f"the {len(received)} messages differ from the {len(sent)} sent")
    expect(not example.printed("gap: "), "the drain caused a gap")
    print(f"ok: {len(sent)} messages arrive once and in order through a drain")


def check_break(example: Example, cluster: Sequence[Node], number: signal.Signals) -> None:
    """Sends a signal to the example's node. Restarts that node when the example has continued."""
    joins, gaps = len(example.printed("joined on ")), len(example.printed("gap: "))
    broken = example.wait_joined(joins, cluster)
    other = next(node for node in cluster if node is not broken)
    with watch(other) as file:
        assert broken.process
        broken.process.send_signal(number)
        example.wait_joined(joins + 1, cluster).run("publish", TOPIC, number.name)
        example.wait_message(number.name)
        expect(len(example.printed("gap: ")) > gaps, "the example reported no gap")
        broken.kill()
        broken.start_again()
        nodes.wait_linked(cluster)
        expect_present(file)
    print(f"ok: the example continues after {number.name}, and its presence stays")


@contextmanager
def watch(node: Node) -> Iterator[Path]:
    """Records the topic's presence events in a file. Waits until it lists the example."""
    file = node.folder / "watch"
    arguments = ["-o", "json", "presence", "watch", TOPIC]
    with file.open("wb") as output, nodes.background([node], *arguments, output=output) as process:
        wait_until("the watch lists the presence", 30, lambda: presence_events(file))
        yield file
        expect(process.poll() is None, f"the watch has ended: {file.read_text()}")


def presence_events(file: Path) -> list[str]:
    events = [json.loads(line) for line in complete_lines(file) if line.startswith("{")]
    return [event["event"] for event in events if event.get("key") == NAME]


def expect_present(file: Path) -> None:
    events = presence_events(file)
    expect(len(events) == 1, f"the presence has changed: {events}")


def check_session(example: Example, cluster: Sequence[Node], key: str) -> None:
    first, _, last = cluster
    with example.run(first, key) as process:
        example.wait_joined(1, cluster)
        with watch(last) as file:
            check_drain(example, first, last)
            first.start_again()
            nodes.wait_linked(cluster)
            expect_present(file)
        print("ok: the presence stays through a drain")
        check_break(example, cluster, signal.SIGKILL)
        check_break(example, cluster, signal.SIGSTOP)
        with watch(last) as file:
            process.terminate()
            # Without a bye, the presence would stay for its linger of 30 seconds.
            wait_until("the presence leaves", 20, lambda: "leave" in presence_events(file))
    print("ok: the presence leaves when the example ends")


def main() -> int:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    program = Path(sys.argv[1]).resolve()
    check_excerpts()
    if missing := missing_tools():
        print(f"not checked: {', '.join(missing)} missing; install the packages in {PAGE.name}")
        return nodes.NOTHING_CHECKED
    with tempfile.TemporaryDirectory() as folder, nodes.temporary_nodes(3) as cluster:
        example = Example(Path(folder))
        access = Path(folder, "access.toml")
        create = ["key", "create", "--file", str(access)]
        rights = ["--subscribe", TOPIC, "--presence", TOPIC]
        key = nodes.run(program, *create, *rights).strip()
        operator = nodes.run(program, *create, *rights, "--publish", TOPIC, "--admin").strip()
        for node in cluster:
            node.key = operator
        nodes.start_linked(program, cluster, "--access-file", access)
        check_missing_key(example, cluster[0])
        check_session(example, cluster, key)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failed as error:
        sys.exit(f"failed: {error}")
