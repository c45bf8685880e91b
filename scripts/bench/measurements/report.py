"""Prints figures as a table in Markdown, and compares them with their targets."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from nodes import Failed


def progress(text: str) -> None:
    """Prints a line that is no part of the table."""
    print(text, file=sys.stderr, flush=True)


def shown(value: float, unit: str) -> str:
    return f"{value:,.0f} {unit}" if abs(value) >= 1000 else f"{value:.3g} {unit}"


class Report:
    """A table. Each row is printed at once."""

    def __init__(self) -> None:
        self.headings: tuple[str, ...] = ("Measurement", "Result", "At most", "Verdict")
        self.has_rows = self.has_failed = self.is_incomplete = False

    def row(self, *cells: str) -> None:
        rows = [] if self.has_rows else [self.headings, ("---",) * len(self.headings)]
        for row in [*rows, cells]:
            print("|", " | ".join(row), "|", flush=True)
        self.has_rows = True

    def figure(self, what: str, value: float | None, unit: str, most: float | None = None) -> None:
        """Adds a row. `value` is `None` if the machine can't measure it. `most` is the target."""
        if value is None:
            self.is_incomplete |= most is not None
            result, verdict = "-", "not measured"
        else:
            result = shown(value, unit)
            verdict = "" if most is None else "reached" if value <= most else "MISSED"
        self.has_failed |= verdict == "MISSED"
        target = "" if most is None else f"{most:g} {unit}"
        self.row(what, result.strip(), target.strip(), verdict)

    def goal(self, what: str, value: float, unit: str, most: float) -> None:
        """Adds a row whose target depends on the machine. It does not change the exit code."""
        verdict = "reached" if value <= most else "over the goal"
        self.row(what, shown(value, unit), f"{most:g} {unit}", verdict)

    def passed(self, what: str) -> None:
        """Adds a row for a test that has passed, and that gives no figure."""
        self.row(what, "-", "", "passed")

    @contextmanager
    def attempt(self, what: str) -> Iterator[None]:
        """Reports a failure of the block, so that the next measurements can run."""
        try:
            yield
        except (Failed, OSError, subprocess.SubprocessError) as error:
            self.has_failed = True
            progress(f"FAILED: {what}: {error}")

    def exit_code(self) -> int:
        return 1 if self.has_failed else 2 if self.is_incomplete else 0
