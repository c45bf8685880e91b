"""Web pages as a load. The example `load-generator` of cluster-tests has their code."""

from __future__ import annotations

import select
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from nodes import Failed, Node, environment, group_flags, wait_linked

from measurements.tools import GENERATOR, PATIENCE_S

# Many pages share an address.
LIMITS = ("--limits-web-connections=1000000", "--limits-web-requests=1000000")


def web(node: Node) -> str:
    """The address of the port for browsers."""
    return f"127.0.0.1:{node.ports + 4}"


def start_for_pages(program: Path, nodes: list[Node], *flags: object) -> None:
    """Starts the nodes of a new cluster, each with a port for browsers."""
    for node in nodes:
        node.start(program, *group_flags(nodes), "--listen-web", web(node), *LIMITS, *flags)
    wait_linked(nodes)


class Pages:
    """A process with pages. It reports with lines."""

    def __init__(self, process: subprocess.Popen[bytes]):
        assert process.stdin
        assert process.stdout
        self.input, self.output = process.stdin, process.stdout

    def line(self) -> str:
        if not select.select([self.output], [], [], PATIENCE_S)[0]:
            raise Failed(f"the pages have reported nothing for {PATIENCE_S} s")
        line = self.output.readline()
        if not line:
            raise Failed("the process of the pages has ended")
        return line.decode().strip()

    def expect(self, expected: str) -> None:
        if (line := self.line()) != expected:
            raise Failed(f"the pages have reported `{line}` instead of `{expected}`")

    def finish(self) -> str:
        """Stops the pages, and returns their last line."""
        self.input.close()
        return self.line()


@contextmanager
def pages(arguments: str, key: str = "") -> Iterator[Pages]:
    """Runs pages until the block ends."""
    command, pipe = [str(GENERATOR), *arguments.split()], subprocess.PIPE
    with subprocess.Popen(
        command, stdin=pipe, stdout=pipe, bufsize=0, env=environment(key)
    ) as process:
        try:
            yield Pages(process)
        finally:
            process.kill()
