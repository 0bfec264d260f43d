#!/usr/bin/env python3
"""Runs a benchmark several times, and prints its output with the median and the range of each figure.

    tools/spread.py RUNS COMMAND...

The runs must print the same text apart from their numbers. A line that differs otherwise is printed once for each run.
"""

import re
import subprocess
import sys
from itertools import zip_longest

NUMBER = re.compile(r"(\d+(?:,\d{3})*(?:\.\d+)?)")


def summary(numbers):
    """Returns the median as it was printed, which is the upper one of an even count, and the range unless all are equal."""
    numbers = sorted(numbers, key=lambda text: float(text.replace(",", "")))
    low, median, high = numbers[0], numbers[len(numbers) // 2], numbers[-1]
    return median if low == high else f"{median} [{low} to {high}]"


def merged(lines):
    """Returns one line for the same line of all runs."""
    parts = [NUMBER.split(line) for line in lines]  # Texts and numbers alternate.
    if len({tuple(text.strip() for text in one[::2]) for one in parts}) > 1:  # The padding of a number depends on its digits.
        return "\n".join(lines)
    return "".join(summary(same) if place % 2 else same[0] for place, same in enumerate(zip(*parts)))


def main():
    if len(sys.argv) < 3 or not sys.argv[1].isdecimal() or int(sys.argv[1]) == 0:
        raise SystemExit(__doc__)
    outputs = []
    for _ in range(int(sys.argv[1])):
        run = subprocess.run(sys.argv[2:], stdout=subprocess.PIPE, encoding="utf-8", check=False)
        if run.returncode != 0:
            raise SystemExit(f"{run.stdout}{sys.argv[2]} has failed with status {run.returncode}")
        outputs.append(run.stdout.replace("**", "").splitlines())  # A loss may be bold in some runs only.
    for lines in zip_longest(*outputs, fillvalue=""):
        print(merged(lines))


if __name__ == "__main__":
    main()
