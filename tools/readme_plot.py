#!/usr/bin/env python3
"""The README's plot of BonsaiDb beside SQLite, drawn from the tables of docs/reference/benchmarks.md.

Run it after those tables change. It writes docs/reference/benchmarks/sqlite.svg.
"""

import math
from pathlib import Path

REFERENCE = Path(__file__).resolve().parent.parent / "docs/reference"
RATE, TIME = 1, -1  # The exponent that turns a table's ratio into a speedup.
WIN, LOSS = "#0072b2", "#d55e00"
WIDTH, AXIS, PIXELS_PER_DOUBLING, ROW_HEIGHT = 760, 570, 38, 22

# A group has a title and a kind of ratio. A bar has a label, and the start of its row in a table.
GROUPS = [
    ("500,000 structs with indexes", RATE, [
        ("load", "tickets loaded in transactions"),
        ("get by id", "get one ticket by id"),
        ("read all", "tickets read, all"),
        ("change one, then count", "change the status of one"),
        ("find one by a unique index", "one document by a unique index"),
    ]),
    ("15 times more data than cache", RATE, [
        ("read a page by an index", "pages of an author"),
        ("insert one, then read a page", "one insert, then a page"),
    ]),
    ("Reports on 400,000 bookings", TIME, [
        ("sum the income of each facility", "the income of each facility"),
        ("count the bookings of each member", "each member with the number"),
    ]),
    ("A short-lived process", TIME, [
        ("start, insert and exit", "the same alone"),
    ]),
]


def ratio(page, row):
    """Returns the fourth cell, BonsaiDb / SQLite, of the first row that starts with `row`."""
    for line in page.splitlines():
        if line.startswith(f"| {row}"):
            return float(line.split("|")[4].split()[0].strip("*"))
    raise SystemExit(f"benchmarks.md has no row that starts with `{row}`")


def text(x, y, content, anchor="start", weight="normal"):
    return f'<text x="{x:.0f}" y="{y}" text-anchor="{anchor}" font-weight="{weight}">{content}</text>'


def bar(y, speedup):
    factor = max(speedup, 1 / speedup)
    length = math.log2(factor) * PIXELS_PER_DOUBLING
    if speedup >= 1:
        left, color, label = AXIS, WIN, text(AXIS + length + 6, y, f"{factor:.1f}×")
    else:
        left, color, label = AXIS - length, LOSS, text(AXIS - length - 6, y, f"{factor:.1f}×", "end")
    return f'<rect x="{left:.1f}" y="{y - 12}" width="{length:.1f}" height="15" fill="{color}"/>{label}'


def main():
    page = (REFERENCE / "benchmarks.md").read_text(encoding="utf-8")
    y = 26
    parts = [
        text(AXIS - 10, y, "SQLite is faster", "end", "bold"),
        text(AXIS + 10, y, "BonsaiDb is faster", "start", "bold"),
    ]
    for title, exponent, bars in GROUPS:
        parts.append(text(16, y, title, weight="bold"))
        for label, row in bars:
            y += ROW_HEIGHT
            parts += [text(28, y, label), bar(y, ratio(page, row) ** exponent)]
        y += ROW_HEIGHT + 8
    svg = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{y + 14}" '
        f'viewBox="0 0 {WIDTH} {y + 14}" font-family="sans-serif" font-size="14" fill="#222">',
        '<rect width="100%" height="100%" fill="#fff"/>',
        *parts,
        f'<path d="M{AXIS} 12V{y - 18}" stroke="#222"/>',
        text(AXIS, y, "times as fast, on a logarithmic scale", "middle"),
        "</svg>\n",
    ]
    (REFERENCE / "benchmarks/sqlite.svg").write_text("\n".join(svg), encoding="utf-8")


if __name__ == "__main__":
    main()
