"""How programs with the asynchronous client end."""

from __future__ import annotations

import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from scenario import new_topic

from waxwing_client.testing import Cluster

LOOP = """
import asyncio, contextlib, signal, sys
from unittest.mock import patch
from waxwing_client import connect

# A client that waits for a missing answer does so for an hour.
limits = dict.fromkeys(["BYE_MAX", "WARN_AFTER"], 3600)
patch.multiple("waxwing_client.session.session", **limits).start()
patch("waxwing_client.room._END_MAX", 3600).start()

# A shell starts its background jobs with this signal ignored.
signal.signal(signal.SIGINT, signal.default_int_handler)

async def main():
    # A busy machine exceeds the default of 0.1 s, and asyncio then logs a warning.
    asyncio.get_running_loop().slow_callback_duration = 3600
    async with connect(*sys.argv[2:], timeout=3600) as client:
        async with client.join(sys.argv[1], "alice") as room:
            print("joined", flush=True)
            async for event in room:
                pass

with contextlib.suppress(KeyboardInterrupt):
    asyncio.run(main())
"""
#: Reports when the client has no connection.
LONELY = LOOP.replace(
    "            async for event in room:\n                pass",
    """            while client.node:
                await asyncio.sleep(0.01)
            print("alone", flush=True)
            await asyncio.sleep(3600)""",
)
UNCLOSED = """
import asyncio, sys
from waxwing_client import connect

async def main():
    asyncio.get_running_loop().slow_callback_duration = 3600
    client = await connect(*sys.argv[2:])
    events = await client.subscribe(sys.argv[1])
    await client.publish(sys.argv[1], "hello")
    print((await anext(events)).text)

asyncio.run(main())
"""


@contextmanager
def start(program: str, cluster: Cluster) -> Iterator[subprocess.Popen[str]]:
    command = [sys.executable, "-X", "dev", "-c", program, new_topic(), *cluster.grpc]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdout=pipe, stderr=pipe, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def test_ctrl_c_ends_loop_without_error(cluster: Cluster) -> None:
    with start(LOOP, cluster) as process:
        assert process.stdout
        assert process.stdout.readline() == "joined\n"
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=30)
    assert (process.returncode, errors) == (0, "")


def test_ctrl_c_ends_program_at_once_without_nodes() -> None:
    with Cluster(nodes=1) as cluster, start(LONELY, cluster) as process:
        assert process.stdout
        assert process.stdout.readline() == "joined\n"
        cluster.kill(1)
        assert process.stdout.readline() == "alone\n"
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=30)
    assert (process.returncode, errors) == (0, "")


def test_unclosed_client_ends_with_the_program(cluster: Cluster) -> None:
    with start(UNCLOSED, cluster) as process:
        output, errors = process.communicate(timeout=30)
    assert (process.returncode, output, errors) == (0, "hello\n", "")


def test_http_client_needs_no_grpc() -> None:
    program = "import sys, waxwing_client.http; sys.exit('grpc' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0


@pytest.mark.parametrize("name", ["connect", "Client", "LeaseLost", "Room"])
def test_package_has_all_names(name: str) -> None:
    import waxwing_client

    assert hasattr(waxwing_client, name)
    assert Path(waxwing_client.__file__).with_name("py.typed").exists()
