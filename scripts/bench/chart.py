#!/usr/bin/env python3
"""Draws figures from the output of `cargo xtask bench` as a bar chart for the manual.

    cargo xtask bench notify | scripts/bench/chart.py notify > docs/images/notify.svg

docs/performance.md has the options of each chart's measurement.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Iterable, Iterator
from html import escape

#: Each title, with a pattern for the names of its figures. The groups make a bar's label.
CHARTS = {
    "notify": ("CPU time of a message (less is better)", r"(\w+,) (\w+): CPU time of a message"),
    "compare": (
        "Deliveries a second with pipelines (more is better)",
        r"((?:cross-)?1x100) deliveries\S* (waxwing|redis|nats)",
    ),
}
LABELS = {
    "http,": "HTTP",
    "redis,": "PUBLISH",
    "redis": "Redis",
    "nats": "NATS",
    "waxwing": "Waxwing",
    "1x100": "one node",
    "cross-1x100": "three nodes",
}
PEERS = ("Nchan", "Redis", "NATS")
WIDTH, LEFT, LONGEST, ROW = 600, 190, 310, 28


def figures(lines: Iterable[str]) -> Iterator[tuple[str, str]]:
    """The name and the text of each figure in a table.

    >>> list(figures(["| Mode | Figure | nats |", "| --- |", "| 1x1 | rate | 1,200 |"]))
    [('1x1 rate nats', '1,200')]
    """
    rows = [line.strip()[2:-2].split(" | ") for line in lines if line.startswith("| ")]
    for row in rows[2:]:
        if rows[0][0] == "Mode":
            for system, text in zip(rows[0][2:], row[2:], strict=True):
                yield f"{row[0]} {row[1]} {system}", text
        else:
            yield row[0], row[1]


def draw(title: str, bars: dict[str, str]) -> Iterator[str]:
    values = {label: float(text.split()[0].replace(",", "")) for label, text in bars.items()}
    size = f'width="{WIDTH}" height="{ROW * (len(bars) + 2)}"'
    yield f'<svg xmlns="http://www.w3.org/2000/svg" {size} fill="#1f2328"'
    yield '     font-family="Helvetica, Arial, sans-serif" font-size="14">'
    yield f'<title>{title}</title><rect {size} rx="8" fill="#f6f8fa"/>'
    yield f'<text x="12" y="26" font-weight="bold">{title}</text>'
    for at, (label, text) in enumerate(bars.items()):
        y, length = ROW * (at + 2), round(LONGEST * values[label] / max(values.values()))
        colour = "#8c959f" if label.endswith(PEERS) else "#a8690a"
        shown = f"{values[label] / 1e6:.1f} million" if values[label] >= 1e6 else text
        yield f'<text x="{LEFT - 8}" y="{y}" text-anchor="end">{escape(label)}</text>'
        yield f'<rect x="{LEFT}" y="{y - 15}" width="{length}" height="20" fill="{colour}"/>'
        yield f'<text x="{LEFT + length + 8}" y="{y}">{escape(shown)}</text>'
    yield "</svg>"


def main() -> None:
    raw = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=raw)
    parser.add_argument("chart", choices=CHARTS)
    chart = parser.parse_args().chart
    title, pattern = CHARTS[chart]
    bars = {
        ": ".join(LABELS.get(part, part) for part in found.groups()): text
        for name, text in figures(sys.stdin)
        if (found := re.fullmatch(pattern, name))
    }
    if not bars or "-" in bars.values():
        sys.exit(f"the input lacks figures; pass the output of `cargo xtask bench {chart}`")
    print("\n".join(draw(title, bars)))


if __name__ == "__main__":
    main()
