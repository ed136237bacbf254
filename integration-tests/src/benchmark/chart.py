#!/usr/bin/env python3
"""Draws the results of the benchmark ingest-links as an SVG, and prints them as a table for docs/performance.md."""

import argparse
import json
import re
from pathlib import Path
from typing import NamedTuple

# The chart has its own background, because a page's theme need not match the browser's colour scheme.
BACKGROUND, TEXT, GRID = "#ffffff", "#1f2328", "#d1d9e0"
SIDES = {"file": ("this library", "#2f81f7"), "ratis": ("Ratis's own write stream", "#afb8c1")}
MARGIN, LABEL_WIDTH, LINK_WIDTH, PANEL_WIDTH = 20, 180, 250, 320
TOP, ROW_HEIGHT, BAR_HEIGHT = 122, 40, 14
SHARE = re.compile(r"ingest_(\d+)v_(\d+)([km])_(\d+w|all)_file_share")


class Row(NamedTuple):
    is_on_all_members: bool
    kib: int
    writers: int
    name: str

    def label(self):
        size = f"{self.kib} KiB" if self.kib % 1024 else f"{self.kib // 1024} MiB"
        if self.is_on_all_members:
            return f"{size}, all members write"
        return f"{size}, {self.writers} writer{'s' if self.writers > 1 else ''}"


class Results:
    """The results of several reports. A later report replaces the same result of an earlier one."""

    def __init__(self, paths):
        self.by_name = {result["name"]: result for path in paths for result in json.loads(path.read_text())["results"]}
        self.measured = set()
        for match in filter(None, map(SHARE.fullmatch, self.by_name)):
            voters, size, unit, writers = match.groups()
            kib = int(size) * (1024 if unit == "m" else 1)
            row = Row(writers == "all", kib, 1 if writers == "all" else int(writers[:-1]), f"{size}{unit}_{writers}")
            self.measured.add((int(voters), row))
        if not self.measured:
            raise ValueError("the reports have no rows of ingest-links with the side 'file'")
        self.voter_counts = sorted({voters for voters, _ in self.measured})
        self.rows = sorted({row for _, row in self.measured})

    def find(self, voters, row, figure):
        return self.by_name.get(f"ingest_{voters}v_{row.name}_{figure}")


def text(x, y, content, anchor="start", size=13, weight="normal"):
    return f'<text x="{x:.1f}" y="{y}" text-anchor="{anchor}" font-size="{size}" font-weight="{weight}">{content}</text>'


def rectangle(x, y, width, height, colour):
    return f'<rect x="{x:.1f}" y="{y}" width="{width:.1f}" height="{height}" fill="{colour}"/>'


def bar(left, top, share, colour):
    if share is None:
        yield text(left + 5, top + 11, "not measured", size=12)
        return
    value, low, high = (LINK_WIDTH * share[key] for key in ("value", "min", "max"))
    yield rectangle(left, top, value, BAR_HEIGHT, colour)
    yield rectangle(left + low, top + BAR_HEIGHT // 2, high - low, 1, TEXT)
    yield rectangle(left + high + 2, top, 38, BAR_HEIGHT, BACKGROUND)  # hides the grid behind the number
    yield text(left + high + 5, top + 11, f"{100 * share['value']:.0f} %", size=12)


def panel(results, voters, left):
    height = len(results.rows) * ROW_HEIGHT
    yield text(left, TOP - 10, f"{voters} voters", weight="bold")
    for percent in (0, 50, 100):
        x = left + LINK_WIDTH * percent / 100
        yield rectangle(x, TOP, 1, height, GRID)
        yield text(x, TOP + height + 16, f"{percent} %", "middle", 12)
    for row_index, row in enumerate(results.rows):
        for side_index, (side, (_, colour)) in enumerate(SIDES.items()):
            top = TOP + row_index * ROW_HEIGHT + 5 + side_index * (BAR_HEIGHT + 1)
            yield from bar(left, top, results.find(voters, row, f"{side}_share"), colour)


def chart(results):
    left = MARGIN + LABEL_WIDTH
    width = left + max(2, len(results.voter_counts)) * PANEL_WIDTH
    height = TOP + len(results.rows) * ROW_HEIGHT + 34
    title = f"Steady writing behind links of {results.by_name['link_mbit']['value']:.0f} Mbit/s"
    yield (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}"'
        f' role="img" font-family="Helvetica, Arial, sans-serif" fill="{TEXT}">'
    )
    yield f"<title>{title}</title>"
    yield f'<rect x="0.5" y="0.5" width="{width - 1}" height="{height - 1}" rx="6" fill="{BACKGROUND}" stroke="{GRID}"/>'
    yield text(MARGIN, 32, title, size=17, weight="bold")
    yield text(MARGIN, 54, "Speed until every voter has the files on disk, as a share of the link's limit. Higher is better.")
    for x, (label, colour) in zip((MARGIN, MARGIN + 120), SIDES.values()):
        yield rectangle(x, 68, BAR_HEIGHT, BAR_HEIGHT, colour)
        yield text(x + 20, 80, label)
    yield rectangle(MARGIN + 330, 75, BAR_HEIGHT, 1, TEXT)
    yield text(MARGIN + 350, 80, "range of the runs")
    for index, row in enumerate(results.rows):
        yield text(left - 10, TOP + index * ROW_HEIGHT + 24, row.label(), "end")
    for index, voters in enumerate(results.voter_counts):
        yield from panel(results, voters, left + index * PANEL_WIDTH)
    yield "</svg>"


def cell(result, with_range=False):
    if result is None:
        return ""
    spread = f" ({result['min']:.2f} to {result['max']:.2f})" if with_range and result["runs"] > 1 else ""
    return f"{result['value']:.2f}{spread}"


def table(results):
    yield "| voters | files | share of the link | with Ratis's stream | ratio | copies that the writer sends |"
    yield "| --- | --- | --- | --- | --- | --- |"
    for voters, row in sorted(results.measured):
        figures = ("file_share", "ratis_share", "vs_ratis", "file_copies")
        cells = [cell(results.find(voters, row, figure), figure == "vs_ratis") for figure in figures]
        yield f"| {voters} | {row.label()} | {' | '.join(cells)} |"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("reports", nargs="+", type=Path, help="ingest-links.json of one or more runs")
    parser.add_argument("--svg", required=True, type=Path, help="the file to write")
    arguments = parser.parse_args()
    try:
        results = Results(arguments.reports)
        arguments.svg.write_text("\n".join(chart(results)) + "\n")
    except (OSError, ValueError) as error:
        parser.error(str(error))
    print("\n".join(table(results)))


if __name__ == "__main__":
    main()
