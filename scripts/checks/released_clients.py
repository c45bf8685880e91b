#!/usr/bin/env python3
"""Checks the clients for Python and TypeScript against those of releases.

    released_clients.py items FOLDER...        the current clients have all released public items
    released_clients.py tests WAXWING FOLDER   the released clients pass their tests with WAXWING

Each FOLDER has the sources of a release, from `git archive`.

Needs `pip install griffe -e 'clients/python[dev]'`, npm and PostgreSQL.
"""

from __future__ import annotations

import functools
import os
import subprocess
import sys
from pathlib import Path

import griffe

ROOT = Path(__file__).resolve().parents[2]
# The manual shows none of these modules and items.
INTERNAL = (
    "waxwing_client.django.part.annotations_of",
    "waxwing_client.django.part.is_",
    "waxwing_client.jobs.child.",
    "waxwing_client.jobs.outcome.without_record",
    "waxwing_client.jobs.supervisor.",
    "waxwing_client.session.",
    "waxwing_client.testing.memory.",
)
# The tests that use a node through each protocol. The others test only the client.
PYTHON_TESTS = ["client", "client_history", "client_presence", "http", "handlers", "tokens"]
PYTHON_TESTS += ["app", "jobs", "live", "state", "worker"]
TYPESCRIPT_TESTS = ["node/client", "browser/rooms", "browser/returns", "browser/handlers"]
TYPESCRIPT_TESTS += ["http/http", "http/app", "http/jobs", "http/state", "http/worker"]
# A released test changes a presence before the first room has seen its join. The node may report
# both as one join, and the test then waits forever for the change.
RACE = (
    "() => second.people.length === 2",
    "() => first.people.length + second.people.length === 4",
)
# The released client has this fault on Node.js 26, whatever the node.
FAILS_ALONE = "error names each address"
SECONDS_MAX = 450


def python_breakages(released: Path) -> list[str]:
    old, new = (
        griffe.load("waxwing_client", search_paths=[root / "clients/python/src"])
        for root in (released, ROOT)
    )
    return [
        breakage.explain()
        for breakage in griffe.find_breaking_changes(old, new)
        if breakage.kind != griffe.BreakageKind.ATTRIBUTE_CHANGED_VALUE
        and not breakage.obj.path.startswith(INTERNAL)
        and not is_kind_of_self(breakage)
    ]


def is_kind_of_self(breakage: griffe.Breakage) -> bool:
    """Python passes `self` by position, so `def call(self, /)` breaks no caller."""
    is_kind = breakage.kind == griffe.BreakageKind.PARAMETER_CHANGED_KIND
    return is_kind and breakage.old_value.name == "self"


@functools.cache
def typescript_items(root: Path) -> set[str]:
    lister = ROOT / "clients/typescript/scripts/items.mjs"
    items = subprocess.check_output(["node", lister, root / "clients/typescript"], text=True)
    if not items:
        sys.exit(f"{lister} finds no items in {root}")
    return set(items.splitlines())


def item_breakages(released: Path) -> list[str]:
    removed = sorted(typescript_items(released) - typescript_items(ROOT))
    return python_breakages(released) + [f"{item} was removed" for item in removed]


def tests_pass(program: Path, released: Path) -> bool:
    python, typescript = released / "clients/python", released / "clients/typescript"
    subprocess.run(["npm", "ci", "--silent", "--no-audit", "--no-fund"], cwd=typescript, check=True)
    racing = typescript / "test/node/client.test.mjs"
    racing.write_text(racing.read_text().replace(*RACE))
    # This path comes before the client that is installed.
    environment = {**os.environ, "WAXWING_BIN": str(program), "PYTHONPATH": str(python / "src")}
    pytest = [sys.executable, "-m", "pytest", "-q"]
    pytest += [f"tests/test_{name}.py" for name in PYTHON_TESTS]
    node = ["node", "--test", f"--test-skip-pattern={FAILS_ALONE}"]
    node += [f"test/{name}.test.mjs" for name in TYPESCRIPT_TESTS]
    codes = [
        subprocess.call(command, cwd=folder, env=environment, timeout=SECONDS_MAX)
        for command, folder in ((pytest, python), (node, typescript))
    ]
    return not any(codes)


def main() -> int:
    match sys.argv[1:2], [Path(path).resolve() for path in sys.argv[2:]]:
        case ["tests"], [program, released]:
            return 0 if tests_pass(program, released) else 1
        case ["items"], folders:
            breakages = [breakage for folder in folders for breakage in item_breakages(folder)]
        case _:
            print(__doc__, file=sys.stderr)
            return 64
    for breakage in dict.fromkeys(breakages):
        print(f"incompatible: {breakage}", file=sys.stderr)
    return 1 if breakages else 0


if __name__ == "__main__":
    sys.exit(main())
