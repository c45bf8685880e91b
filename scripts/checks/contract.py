"""Runs the scenarios of docs/clients.md against clients, with real nodes.

    contract.py WAXWING [--driver NAME=COMMAND ...] [--only TEXT ...]

Without `--driver`, it runs the clients for Python, Node.js, Go and Rust. The Rust driver is the
example `driver` beside WAXWING. `--only` selects the runs whose name contains the text.
client_contract/driver.py describes the commands of a driver.
"""

from __future__ import annotations

import argparse
import shlex
import subprocess
import sys
import tempfile
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from client_contract.run import Lacks, Run
from client_contract.scenarios import SCENARIOS, Scenario

HERE = Path(__file__).resolve().parent
#: Scenarios mostly wait.
AT_ONCE = 10


def own_drivers(program: Path, folder: Path) -> dict[str, list[str]]:
    go, script = folder / "driver", HERE / "../../clients/go/scripts/go.sh"
    subprocess.run([script, "build", "-race", "-o", go, "./internal/driver"], check=True)
    return {
        "Python": [sys.executable, str(HERE / "client_contract/driver.py")],
        "Node.js": ["node", str(HERE / "client_contract/driver.mjs")],
        "Go": [str(go)],
        "Rust": [str(program.parent / "examples/driver")],
    }


def play(name: str, scenario: Scenario, run: Run) -> str:
    """Returns `passed`, `FAILED`, or why the scenario was skipped."""
    started, details = time.monotonic(), ""
    try:
        scenario(run)
        result = "passed"
    except Lacks as feature:
        result = f"skipped, the client has no {feature}"
    except Exception:
        result, details = "FAILED", f"\n{traceback.format_exc()}{run.report()}"
    finally:
        run.end()
    print(f"{name}: {result}, {time.monotonic() - started:.0f} s{details}\n", end="", flush=True)
    return result


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("program", type=lambda text: Path(text).resolve())
    parser.add_argument("--driver", action="append", default=[])
    parser.add_argument("--only", action="append", default=[])
    arguments, started = parser.parse_args(), time.monotonic()
    with tempfile.TemporaryDirectory(prefix="waxwing-") as folder:
        given = (text.partition("=") for text in arguments.driver)
        drivers = {name: shlex.split(command) for name, _, command in given}
        drivers = drivers or own_drivers(arguments.program, Path(folder))
        results = {}
        with ThreadPoolExecutor(AT_ONCE) as pool:
            for scenario, is_slow in sorted(SCENARIOS, key=lambda it: not it[1]):
                for client, command in drivers.items():
                    name = f"{client} {scenario.__name__}{' on a slow line' * is_slow}"
                    if any(text in name for text in arguments.only or [""]):
                        run = Run(arguments.program, command, Path(folder), is_slow)
                        results[name] = pool.submit(play, name, scenario, run)
    others = {name: it.result() for name, it in results.items() if it.result() != "passed"}
    print(f"\n{len(results) - len(others)} passed in {time.monotonic() - started:.0f} s")
    for name, result in others.items():
        print(f"{name}: {result}")
    sys.exit(not results or "FAILED" in others.values())


if __name__ == "__main__":
    main()
