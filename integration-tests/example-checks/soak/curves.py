"""Draws the samples of a soak, and fails unless each curve levels off.

Usage: python3 curves.py SAMPLES.csv CHART.svg

The first cycle is the warm-up. A curve levels off if its median in the third cycle exceeds its median in the second
cycle by no more than its tolerance.
"""

import csv
import itertools
import math
import sys
from pathlib import Path
from statistics import median

CYCLES = 3
FREEZE_SECONDS = 30
NODES = ["n1", "n2", "n3", "n4"]
# The title, the columns and the tolerance of each panel.
PANELS = [
    ("Resident memory (MiB)", ["resident_mib"], 0.05),
    ("Live heap (MiB)", ["heap_mib"], 0.05),
    ("Threads", ["threads"], 0.10),
    ("File descriptors", ["descriptors"], 0.10),
    ("Disk space (MiB)", [f"disk_mib_{node}" for node in NODES], 0.15),
    ("Inodes", [f"inodes_{node}" for node in NODES], 0.15),
    ("Query time relative to a reference query", ["latency"], 0.25),
    ("Query time (ms), which depends on other programs", ["query_ms"], None),
]
# These colours are legible on light and on dark backgrounds.
GREY, BLUE, ORANGE = "#778089", "#2f81f7", "#d2690f"
WIDTH, HEIGHT = 370, 84


def read(path):
    with open(path) as file:
        rows = [{key: text if key == "fault" else float(text) for key, text in row.items()} for row in csv.DictReader(file)]
    return [{**row, "latency": row["query_ms"] / row["reference_ms"]} for row in rows]


def growing_columns(rows):
    cycle_seconds = (rows[-1]["seconds"] + 1) / CYCLES
    for _, columns, tolerance in PANELS:
        for column in columns if tolerance else []:
            second, third = (median(row[column] for row in rows if row["seconds"] // cycle_seconds == cycle) for cycle in (1, 2))
            growth = third / second - 1
            print(f"{column:13} {second:8.2f} {third:8.2f} {growth:+7.1%} (at most {tolerance:+.0%})")
            if not growth <= tolerance:  # also true if the node has stopped answering, which gives NaN
                yield column


def text(x, y, content, attributes=""):
    return f'<text x="{x:.0f}" y="{y:.0f}" {attributes}>{content}</text>'


def round_up(value):
    unit = 10 ** math.floor(math.log10(value))
    return next(step * unit for step in (1, 1.2, 1.6, 2, 3, 4, 5, 6, 8, 10) if step * unit >= value)


def fault_between(earlier, later):
    """A freeze of the measured node also blocks the sampling, so it may show only as a gap."""
    return later["fault"] or ("freeze" if later["seconds"] - earlier["seconds"] >= FREEZE_SECONDS else "")


def panel(rows, title, columns):
    lines = {columns[0]: BLUE, **{column: ORANGE for column in columns if column.endswith("n3")}}
    top = round_up(max(row[column] for row in rows for column in lines if math.isfinite(row[column])))
    scale = WIDTH / rows[-1]["seconds"]
    yield text(0, -9, title, 'font-weight="bold"')
    for fault, group in itertools.groupby(zip(rows, rows[1:]), lambda pair: fault_between(*pair)):
        if fault:
            xs = [row["seconds"] * scale for pair in group for row in pair]
            yield (f'<rect x="{xs[0]:.1f}" width="{xs[-1] - xs[0]:.1f}" height="{HEIGHT}" '
                   f'fill="{ORANGE if fault == "fill" else GREY}" opacity=".17"/>')
    for share in (0, 0.5, 1):
        yield f'<path d="M0 {HEIGHT * (1 - share):.0f}h{WIDTH}" stroke="{GREY}" opacity=".35"/>'
        yield text(-6, HEIGHT * (1 - share) + 4, f"{top * share:g}", 'text-anchor="end"')
    for cycle in range(CYCLES + 1):
        minutes = rows[-1]["seconds"] / 60 * cycle / CYCLES
        yield text(WIDTH * cycle / CYCLES, HEIGHT + 16, f"{minutes:.0f} min", 'text-anchor="middle"')
    for column, colour in reversed(lines.items()):
        points = " ".join(f"{row['seconds'] * scale:.1f},{HEIGHT * (1 - min(row[column] / top, 1)):.1f}" for row in rows)
        yield f'<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="1.2" stroke-linejoin="round"/>'


def chart(rows):
    yield f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 880 600" font-family="sans-serif" font-size="12" fill="{GREY}">'
    for x, colour, label in (44, BLUE, "never restarted"), (214, ORANGE, "with a small disk"):
        yield f'<path d="M{x} 14h20" stroke="{colour}" stroke-width="2"/>' + text(x + 26, 18, label)
    for x, colour, label in (484, ORANGE, "the small disk fills up"), (684, GREY, "a kill or a freeze"):
        yield f'<rect x="{x}" y="7" width="20" height="14" fill="{colour}" opacity=".25"/>' + text(x + 26, 18, label)
    for index, (title, columns, _) in enumerate(PANELS):
        yield f'<g transform="translate({44 + index % 2 * 440} {62 + index // 2 * 142})">'
        yield from panel(rows, title, columns)
        yield "</g>"
    yield "</svg>\n"


def main(samples, svg):
    """Returns the failure, or None."""
    rows = read(samples)
    Path(svg).write_text("\n".join(chart(rows)))
    growing = list(growing_columns(rows))
    return f"These curves do not level off: {', '.join(growing)}" if growing else None


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 3 else __doc__)
