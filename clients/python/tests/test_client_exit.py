"""How programs with the asynchronous client end."""

from __future__ import annotations

import select
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from scenario import new_topic

from waxwing_client.testing import Cluster

LOOP = """
import asyncio, atexit, contextlib, signal, sys

# The first exit handler runs last, and after Python has joined its threads.
atexit.register(print, "ended", flush=True)
from waxwing_client import connect

# A shell starts its background jobs with this signal ignored.
signal.signal(signal.SIGINT, signal.default_int_handler)

async def main():
    # A busy machine exceeds the default of 0.1 s, and asyncio then logs a warning.
    asyncio.get_running_loop().slow_callback_duration = 2
    async with connect(*sys.argv[2:]) as client:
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
            await asyncio.sleep(60)""",
)
UNCLOSED = """
import asyncio, sys
from waxwing_client import connect

async def main():
    asyncio.get_running_loop().slow_callback_duration = 2
    client = await connect(*sys.argv[2:])
    events = await client.subscribe(sys.argv[1])
    await client.publish(sys.argv[1], "hello")
    print((await anext(events)).text)

asyncio.run(main())
"""


def start(program: str, cluster: Cluster) -> subprocess.Popen[str]:
    command = [sys.executable, "-X", "dev", "-c", program, new_topic(), *cluster.grpc]
    pipe = subprocess.PIPE
    return subprocess.Popen(command, stdout=pipe, stderr=pipe, text=True)


def test_ctrl_c_ends_loop_without_error(cluster: Cluster) -> None:
    with start(LOOP, cluster) as process:
        assert process.stdout
        assert process.stdout.readline() == "joined\n"
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=5)
    assert (process.returncode, errors) == (0, "")


def test_ctrl_c_ends_program_at_once_without_nodes() -> None:
    with Cluster(nodes=1) as cluster, start(LONELY, cluster) as process:
        assert process.stdout
        assert process.stdout.readline() == "joined\n"
        cluster.kill(1)
        assert process.stdout.readline() == "alone\n"
        began = time.monotonic()
        process.send_signal(signal.SIGINT)
        # The time omits only the unloading of modules, which is slow on a busy machine.
        if not select.select([process.stdout], [], [], 5)[0]:
            process.kill()
        assert process.stdout.readline() == "ended\n"
        assert time.monotonic() - began < 1
        _, errors = process.communicate(timeout=5)
    assert (process.returncode, errors) == (0, "")


def test_unclosed_client_ends_with_the_program(cluster: Cluster) -> None:
    with start(UNCLOSED, cluster) as process:
        output, errors = process.communicate(timeout=10)
    assert (process.returncode, output, errors) == (0, "hello\n", "")


def test_http_client_needs_no_grpc() -> None:
    program = "import sys, waxwing_client.http; sys.exit('grpc' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0


@pytest.mark.parametrize("name", ["connect", "Client", "LeaseLost", "Room"])
def test_package_has_all_names(name: str) -> None:
    import waxwing_client

    assert hasattr(waxwing_client, name)
    assert Path(waxwing_client.__file__).with_name("py.typed").exists()
