#!/usr/bin/env python3
"""Lists what users rely on: commands, options, settings, routes, metrics and problem codes.

    scripts/checks/interface.py WAXWING                     prints the items of a program
    scripts/checks/interface.py WAXWING --released FILE...  exits with 1 if a file's item is missing

A program can't list its problem codes, so the script reads them from
crates/runtime/src/problem_codes.rs.
"""
from __future__ import annotations

import argparse
import json
import re
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from nodes import make_nodes, run

ROOT = Path(__file__).resolve().parents[2]
OPTION = re.compile(r"^ {2,6}(?=-)(-\w)?(?:, )?(--[\w-]+)?(\W.*)?$")
CODE = re.compile(r'^    [A-Z_]+ = \w+ "([a-z_]+)",$', re.M)


def commands(program: Path, path: tuple[str, ...] = ()) -> Iterator[str]:
    """Commands with aliases, options with their values, arguments, and environment variables."""
    text = run(program, "help", *path)
    if path:
        text = text.split("\nOptions of every command:", 1)[0]
    name = " ".join(("waxwing", *path))
    yield f"command {name}"
    heading, option, positions, children = "", "", 0, []
    for line in text.splitlines():
        if line and not line.startswith(" "):
            heading, option = line, ""
        elif found := OPTION.match(line):
            option = found[2] or found[1]
            takes = " VALUE" if "<" in (found[3] or "") else ""
            if not path or option not in ("--help", "--version"):
                yield from (f"option {name} {form}{takes}" for form in found.groups()[:2] if form)
        elif heading == "Arguments:" and re.match(r"^ {2}[<\[]", line):
            positions += 1
            yield f"argument {name} {positions}"
        elif heading.startswith("Commands") and (child := re.match(r"^ {2}([a-z][\w-]*)", line)):
            children.append(child[1])
        elif option and (value := re.match(r"^ {10,}- ([\w-]+)(?::|$)", line)):
            yield f"value {name} {option} {value[1]}"
    flat = " ".join(text.split())
    for aliases in re.findall(r"\[alias(?:es)?: (?!-)([^\]]+)\]", flat):
        yield from (f"command {name} {alias}" for alias in aliases.split(", "))
    yield from (f"variable {name}" for name in re.findall(r"\bWAXWING_[A-Z_]+", text))
    for values in re.findall(r"(--[\w-]+) <[^>]*>(?:(?! --).)*?\[possible values: ([^\]]+)\]", flat):
        yield from (f"value {name} {values[0]} {value}" for value in values[1].split(", "))
    children = [child for child in children if child != "help"]
    with ThreadPoolExecutor(4) as threads:
        for lines in threads.map(lambda child: list(commands(program, (*path, child))), children):
            yield from lines


def of_node(program: Path) -> Iterator[str]:
    """The HTTP routes and metrics that a node lists."""
    with tempfile.TemporaryDirectory() as folder:
        [node] = make_nodes("a", Path(folder))
        try:
            node.start(program)
            node.wait_ready()
            for method, path in re.findall(r"^(GET|POST|PUT|DELETE) +(/\S*)", node.get("/"), re.M):
                yield f"route {method} {path}"
            for metric, kind in re.findall(r"^# TYPE (\w+) (\w+)", node.get("/metrics"), re.M):
                yield f"metric {metric} {kind}"
        finally:
            node.end()


def problem_codes() -> Iterator[str]:
    table = ROOT / "crates/runtime/src/problem_codes.rs"
    yield from (f"problem {code}" for code in CODE.findall(table.read_text()))


def interface(program: Path) -> set[str]:
    settings = json.loads(run(program, "config", "show", "-o", "json"))
    return {*commands(program), *of_node(program), *(f"setting {row['key']}" for row in settings)}


def missing(program: Path, released: list[Path]) -> list[str]:
    """The items of released interfaces that the program lacks."""
    files = [path for folder in ("src", "crates") for path in (ROOT / folder).rglob("*.rs")]
    sources = "".join(path.read_text() for path in files)
    there = interface(program)

    def is_there(item: str) -> bool:
        kind, _, name = item.partition(" ")
        return f'"{name}"' in sources if kind == "problem" else item in there

    items = {item for file in released for item in file.read_text().splitlines()}
    return sorted(item for item in items if not is_there(item))


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=lambda path: Path(path).resolve(), metavar="WAXWING")
    parser.add_argument("--released", type=Path, nargs="+", metavar="FILE")
    options = parser.parse_args()
    if options.released:
        lacks = missing(options.program, options.released)
        for item in lacks:
            print(f"missing: {item}", file=sys.stderr)
        return 1 if lacks else 0
    print(*sorted({*interface(options.program), *problem_codes()}), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
