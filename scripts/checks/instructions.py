#!/usr/bin/env python3
"""Counts the instructions of the hot paths and compares them with the committed counts.

    scripts/checks/instructions.py            exits with 1 if a path needs over 3% more instructions
    scripts/checks/instructions.py --update   stores the current counts

The processor counts if it can, otherwise Valgrind does. Counts depend on the compiler, the target
and the C library. With others than the stored ones, nothing is built or compared, and the exit
code is 77.
"""
from __future__ import annotations

import argparse
import json
import os
import platform
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from nodes import NOTHING_CHECKED

ROOT = Path(__file__).resolve().parents[2]
COUNTS = ROOT / "crates/hot-paths/instructions.json"
UPDATE = "scripts/checks/instructions.py --update"
TOLERANCE_PERCENT = 3
# The first repetitions allocate buffers, so only the others count.
WARM_UP, REPETITIONS = 100, 400
# Makes the C library copy memory in the same way on all processors.
TUNABLES = "glibc.cpu.hwcaps=-AVX2,-AVX512F,-AVX512VL,-AVX_Fast_Unaligned_Load,-ERMS"

# Each tool reports the instructions of a program on stderr.
COUNTERS = {
    "processor": (("perf", "stat", "-x,", "-e", "instructions:u", "--"), r"^(\d+),.*instructions"),
    "valgrind": (
        ("valgrind", "--tool=callgrind", "--callgrind-out-file=/dev/null"),
        r"Collected : (\d+)",
    ),
}

Counts = dict[str, int]


def output(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def environment() -> dict[str, str]:
    """Everything besides the source code that the counts depend on."""
    compiler = output("rustc", "-vV")
    [target] = re.findall("^host: (.+)$", compiler, re.M)
    return {
        "compiler": compiler.splitlines()[0],
        "target": target,
        "libc": " ".join(platform.libc_ver()),
    }


def count(counter: str, program: Path, *arguments: str) -> int:
    """Runs a program and returns the number of its instructions."""
    tool, pattern = COUNTERS[counter]
    # Paths and variables are on the stack. With others, hash tables would have other seeds.
    command = (*tool, f"./{program.name}", *arguments)
    variables = {"PATH": os.environ["PATH"], "GLIBC_TUNABLES": TUNABLES}
    run = subprocess.run(command, cwd=program.parent, env=variables, capture_output=True, text=True)
    found = re.search(pattern, run.stderr, re.M)
    if run.returncode != 0 or not found:
        raise RuntimeError(f"{tool[0]} counted no instructions:\n{run.stderr}")
    return int(found[1])


def usable_counters(program: Path) -> list[str]:
    """The counters of this machine, the preferred one first."""
    try:
        count("processor", program)
    except (OSError, RuntimeError):
        return ["valgrind"]
    return ["processor", "valgrind"]


def build() -> Path:
    # Cargo locks its folder, so in a shared one the build of the packages would wait for this one.
    target = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "hot-paths"
    command = ["cargo", "build", "--profile", "dist", "--locked", "--target-dir", str(target)]
    command += ["--package", "hot-paths", "--example", "hot-paths"]
    subprocess.run(command, cwd=ROOT, check=True)
    return target / "dist/examples/hot-paths"


def measure(program: Path, counter: str) -> Counts:
    """Instructions of one repetition of each path."""

    def of(path: str) -> int:
        runs = (WARM_UP, WARM_UP + REPETITIONS)
        before, after = (count(counter, program, path, str(run)) for run in runs)
        return round((after - before) / REPETITIONS)

    paths = output(program).splitlines()
    with ThreadPoolExecutor(os.cpu_count()) as threads:
        return dict(zip(paths, threads.map(of, paths)))


def compare(committed: Counts, counts: Counts) -> bool:
    """Prints all paths. Returns false if one has become too slow or its count is not stored."""
    passed, faster = True, False
    for path, now in counts.items():
        before = committed.get(path)
        if before is None:
            print(f"{path}: {now} instructions, not stored yet; run {UPDATE}")
            passed = False
            continue
        change = 100 * (now - before) / before
        print(f"{path}: {now} instructions, stored {before} ({change:+.1f} %)")
        if change > TOLERANCE_PERCENT:
            print(f"  This path has become slower. If that is intended, run {UPDATE}")
            passed = False
        faster |= change < -TOLERANCE_PERCENT
    if faster:
        print(f"Some paths have become faster. Store their counts: {UPDATE}")
    return passed


def main() -> int:
    parser = argparse.ArgumentParser(description="Compares the instructions of the hot paths.")
    parser.add_argument("--update", action="store_true", help="store the current counts")
    update: bool = parser.parse_args().update
    current = environment()
    stored = json.loads(COUNTS.read_text()) if COUNTS.exists() else {}
    known = {name: stored.get(name) for name in current}
    if not update and known != current:
        print("instructions: not run (the stored counts are of another compiler, target or C library)")
        print(f"  stored: {known}\n  here:   {current}")
        print(f"  To store the counts of this environment, run {UPDATE}")
        return NOTHING_CHECKED
    program = build()
    usable = usable_counters(program)
    if update:
        counts = {counter: measure(program, counter) for counter in usable}
        COUNTS.write_text(json.dumps({**current, "instructions": counts}, indent=2) + "\n")
        print(f"stored in {COUNTS.relative_to(ROOT)}")
        return 0
    counter = next(counter for counter in usable if counter in stored["instructions"])
    print(f"counted by: {counter}")
    return 0 if compare(stored["instructions"][counter], measure(program, counter)) else 1


if __name__ == "__main__":
    sys.exit(main())
