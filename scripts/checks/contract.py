"""Runs the scenarios of docs/clients.md against clients, with real nodes.

    contract.py WAXWING [--load] [--driver NAME=COMMAND ...] [--only TEXT ...]

Without `--driver`, it runs the clients for Python, Node.js, Go and Rust. The Rust driver is the
example `driver` beside WAXWING, or the program that RUST_DRIVER names. A few scenarios also run on
Deno and Bun, if they are installed. Some need nginx and haproxy. `--only` selects the runs
whose name contains the text. client_contract/driver.py describes the commands of a driver.

`--load` runs the troubles of client_contract/troubles.py instead. Without `--driver`, it also runs
them with generated gRPC stubs, and on the ports for Redis, HTTP and WebSockets.
"""

from __future__ import annotations

import argparse
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from client_contract.run import SLOW_LINE, Lacks, Run
from client_contract.scenarios import SCENARIOS
from client_contract.troubles import TROUBLES

HERE = Path(__file__).resolve().parent
#: Scenarios mostly wait, but load needs a processor.
AT_ONCE, LOADS_AT_ONCE = 10, 2
PORTS = "Stubs", "Redis", "HTTP", "WebSocket"
RUNTIMES = {"Deno": ["deno", "run", "--quiet", "--no-remote", "-A"], "Bun": ["bun"]}
ON_ALL_RUNTIMES = (
    "drains_lose_and_repeat_nothing",
    "killed_node_is_replaced",
    "killed_node_is_replaced through [::1]",
    "frozen_node_is_left_within_20_seconds through haproxy",
    "reload_of_a_proxy_loses_nothing through nginx",
    "large_messages_keep_the_connection",
    "tls_client_follows_its_files",
    "lease_has_one_holder",
)
Play = Callable[[Run], str | None]


def own_drivers(program: Path, folder: Path, is_load: bool) -> dict[str, list[str]]:
    go, script = folder / "driver", HERE / "../../clients/go/scripts/go.sh"
    race = f"-race={not is_load}"
    subprocess.run([script, "build", race, "-o", go, "./internal/driver"], check=True)
    ports = ["node", str(HERE / "client_contract/ports.mjs")]
    javascript, runtimes = str(HERE / "client_contract/driver.mjs"), {}
    for name, command in RUNTIMES.items():
        if not is_load and shutil.which(command[0]):
            runtimes[name] = [*command, javascript]
        elif not is_load:
            print(f"{name}: not run, because it is not on PATH; install it")
    return {
        "Python": [sys.executable, str(HERE / "client_contract/driver.py")],
        "Node.js": ["node", javascript],
        **runtimes,
        "Go": [str(go)],
        "Rust": [os.environ.get("RUST_DRIVER", str(program.parent / "examples/driver"))],
        **{name: [*ports, name.lower()] for name in PORTS if is_load},
    }


def play(name: str, scenario: Play, run: Run) -> str:
    """Returns `passed` with the scenario's figures, `FAILED`, or why the scenario was skipped."""
    started, details = time.monotonic(), ""
    try:
        result = f"passed {scenario(run) or ''}".strip()
    except Lacks as feature:
        result = f"skipped, the client has no {feature}"
    except Exception:
        result, details = "FAILED", f"\n{traceback.format_exc()}{run.report()}"
    finally:
        run.end()
    print(f"{name}: {result}, {time.monotonic() - started:.0f} s{details}\n", end="", flush=True)
    return result


def print_table(clients: list[str], results: dict[str, str]) -> None:
    print("\nMessages that were refused or reported as lost, of all that were sent:\n")
    rows = [["", *TROUBLES], ["---"] * (1 + len(TROUBLES))]
    for client in clients:
        cells = (results.get(f"{client} {trouble}", "") for trouble in TROUBLES)
        rows.append([client, *(it.removeprefix("passed ").split(",")[0] for it in cells)])
    for row in rows:
        print("|", " | ".join(cell.ljust(14) for cell in row), "|")


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("program", type=lambda text: Path(text).resolve())
    parser.add_argument("--load", action="store_true")
    parser.add_argument("--driver", action="append", default=[])
    parser.add_argument("--only", action="append", default=[])
    arguments, started = parser.parse_args(), time.monotonic()
    with tempfile.TemporaryDirectory(prefix="waxwing-") as folder:
        given = (text.partition("=") for text in arguments.driver)
        drivers = {name: shlex.split(command) for name, _, command in given}
        drivers = drivers or own_drivers(arguments.program, Path(folder), arguments.load)
        plays: list[tuple[str, Play, str]]
        if arguments.load:
            plays = [(title, trouble, "") for title, trouble in TROUBLES.items()]
        else:
            plays = [(scenario.__name__, scenario, way) for scenario, way in SCENARIOS]
        running = {}
        with ThreadPoolExecutor(LOADS_AT_ONCE if arguments.load else AT_ONCE) as pool:
            for title, scenario, way in sorted(plays, key=lambda it: it[2] != SLOW_LINE):
                for client, command in drivers.items():
                    name = f"{client} {title}{way and f' through {way}'}"
                    if client in RUNTIMES and name.partition(" ")[2] not in ON_ALL_RUNTIMES:
                        continue
                    if any(text in name for text in arguments.only or [""]):
                        run = Run(arguments.program, command, Path(folder), way)
                        running[name] = pool.submit(play, name, scenario, run)
    results = {name: it.result() for name, it in running.items()}
    if arguments.load:
        print_table(list(drivers), results)
    others = {name: it for name, it in results.items() if not it.startswith("passed")}
    print(f"\n{len(results) - len(others)} passed in {time.monotonic() - started:.0f} s")
    for name, result in others.items():
        print(f"{name}: {result}")
    sys.exit(not results or "FAILED" in others.values())


if __name__ == "__main__":
    main()
