#!/usr/bin/env python3
"""Prints the manual page of the program, made from its help texts.

    scripts/packages/man.py WAXWING > waxwing.1
"""
from __future__ import annotations

import re
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

HEADING = re.compile(r"^([A-Z\[][\w \]]*):$")
# An entry of a list: two to six spaces, then a name. Its text has more spaces.
ENTRY = re.compile(r"^ {2,6}(?=\S)(.*)$")
COMMON = "Options of every command"
FILES = """\
.SH FILES
.TP
.I /etc/waxwing/waxwing.toml
Settings of the node that systemd runs.
.TP
.I /var/lib/waxwing
What this node keeps over a restart.
"""


def help_of(program: str, path: tuple[str, ...]) -> str:
    done = subprocess.run([program, "help", *path], capture_output=True, text=True, check=True)
    return done.stdout


def roff(text: str) -> str:
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return "\\&" + text if text[:1] in (".", "'") else text


def sections(text: str) -> Iterator[tuple[str, list[str]]]:
    """Splits a help text at its headings. Text outside of a list has an empty heading."""
    heading = ""
    lines: list[str] = []
    for line in text.splitlines():
        found = HEADING.match(line)
        # The lines of a list begin with spaces.
        ends_list = heading and line.strip() and not line.startswith(" ")
        if found or ends_list:
            yield heading, lines
            heading, lines = (found[1], []) if found else ("", [line])
        else:
            lines.append(line)
    yield heading, lines


def entries(lines: list[str]) -> Iterator[str]:
    """Options, arguments or commands, each with its text."""
    for line in lines:
        found = ENTRY.match(line)
        if found and not line.startswith(" " * 10):
            name, _, text = found[1].partition("  ")
            yield f".TP\n.B {roff(name)}"
            if text.strip():
                yield roff(text.strip())
        elif re.match(r"\s*- [\w-]+(:|$)", line):
            yield f".br\n{roff(line.strip())}"
        elif line.strip():
            yield roff(line.strip())


def free_text(lines: list[str]) -> Iterator[str]:
    """Paragraphs, and examples, which are indented and keep their lines."""
    is_example = False
    for line in lines:
        if line.startswith("  ") != is_example:
            is_example = not is_example
            yield ".PP\n.nf" if is_example else ".fi"
        if line.strip():
            yield roff(line.rstrip() if is_example else line.strip())
        elif not is_example:
            yield ".PP"
    if is_example:
        yield ".fi"


def render(path: tuple[str, ...], text: str) -> Iterator[str]:
    """A section of the page for one command."""
    if path:
        yield f".SS waxwing {roff(' '.join(path))}"
    has_settings = False
    for heading, lines in sections(text):
        if heading == COMMON and path:
            continue
        if heading.startswith("["):
            # Several commands accept the settings of a node.
            if path != ("start",):
                has_settings = True
                continue
            yield f".PP\nSettings in {roff(heading)}:"
            yield from entries(lines)
        elif heading in ("Arguments", "Options", COMMON) or heading.startswith("Commands"):
            if heading == "Options" and path:
                lines = without_help(lines)
            if any(line.strip() for line in lines):
                yield f".PP\n{heading}:"
                yield from entries(lines)
        else:
            yield f".PP\n{roff(heading)}:" if heading else ".PP"
            yield from free_text(lines)
    if has_settings:
        yield ".PP\nThis command also accepts the settings of\n.BR \"waxwing start\" ."


def without_help(lines: list[str]) -> list[str]:
    """Leaves out --help and --version, which every command has."""
    kept, skips = [], False
    for line in lines:
        if ENTRY.match(line) and not line.startswith(" " * 10):
            skips = bool(re.search(r"--(help|version)\b", line))
        if not skips:
            kept.append(line)
    return kept


def without_needless_breaks(lines: list[str]) -> Iterator[str]:
    """Leaves out paragraph breaks after a heading or another break, and before a heading."""
    previous = ""
    for line, following in zip(lines, [*lines[1:], ".SH"]):
        needless = previous[:3] in (".SS", ".SH") or following[:3] in (".PP", ".SS", ".SH", ".TP")
        if line != ".PP" or not needless:
            yield line
            previous = line


def commands(program: str, path: tuple[str, ...] = ()) -> list[tuple[tuple[str, ...], str]]:
    """All commands in their order, each with its help text."""
    text = help_of(program, path)
    names = [
        name[1]
        for heading, lines in sections(text)
        if heading.startswith("Commands")
        for line in lines
        if (name := re.match(r"^ {2}([a-z][\w-]*)", line)) and name[1] != "help"
    ]
    found = [(path, text)]
    with ThreadPoolExecutor(4) as threads:
        for children in threads.map(lambda name: commands(program, (*path, name)), names):
            found.extend(children)
    return found


def main() -> None:
    program = sys.argv[1]
    version = subprocess.run([program, "--version"], capture_output=True, text=True, check=True)
    (_, top), *others = commands(program)
    about, _, rest = top.partition("\n\nUsage:")
    parts = [
        f'.TH WAXWING 1 "" "{version.stdout.strip()}" "User Commands"',
        ".SH NAME\nwaxwing \\- clustered pub/sub and presence server",
        ".SH SYNOPSIS\n.B waxwing\n.RI [ OPTIONS ]\n.I COMMAND",
        f".SH DESCRIPTION\n{roff(about)}",
        *render((), rest.partition("\n")[2]),
        ".SH COMMANDS",
        *(part for path, text in others for part in render(path, text)),
        FILES.rstrip(),
    ]
    print("\n".join(without_needless_breaks("\n".join(parts).splitlines())))


if __name__ == "__main__":
    main()
