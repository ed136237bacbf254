#!/usr/bin/env python3
"""Writes the manual's chart and the table in docs/internals/benchmarks.md from the committed report of ingest-links."""

import argparse
import json
import re
from pathlib import Path
from typing import NamedTuple

REPORT = Path(__file__).resolve().with_name("ingest-links.json")
DOCS = REPORT.parents[3] / "docs"
GENERATED = re.compile(r"(?<=<!-- begin steady-writing -->\n).*?(?=<!-- end steady-writing -->)", re.DOTALL)

# More than three voters on one machine are limited by its processors.
ROW = re.compile(r"(ingest_3v_(far_)?(\d+)([km])_(\d+w|all|follower))_file_(?:share|failed)")
# Without a delay, the network is the limit only if one of the sides keeps the link busy for most of the time.
MIN_SHARE = 0.5
# With a delay, the round trips decide the time of files up to this size.
MAX_SMALL_KIB = 128

# The chart has its own background, because a page's theme need not match the browser's colour scheme.
BACKGROUND, TEXT, GRID = "#ffffff", "#1f2328", "#d1d9e0"
SIDES = {"file": ("this library", "#2f81f7"), "ratis": ("Ratis's own write stream", "#afb8c1")}
MARGIN, COLUMN_WIDTH, LABEL_WIDTH, AXIS_WIDTH = 20, 430, 160, 210
TOP, HEADING_HEIGHT, ROW_HEIGHT, BAR_HEIGHT = 76, 52, 38, 14


class Row(NamedTuple):
    name: str
    label: str
    is_far: bool
    figure: str

    @staticmethod
    def parse(match):
        name, far, size, unit, writers = match.groups()
        special = {"all": "all members write", "follower": "on a follower", "1w": "1 writer"}
        label = f"{size} {unit.upper()}iB, {special.get(writers, writers[:-1] + ' writers')}"
        is_small = unit == "k" and int(size) <= MAX_SMALL_KIB
        return Row(name, label, bool(far), "round_trips" if far and is_small else "share")

    def format(self, value):
        return f"{100 * value:.0f} %" if self.figure == "share" else f"{value:.1f}"


class Report:
    def __init__(self, content):
        report = json.loads(content)
        self.foreign_cpu = report["foreign_cpu"]
        self.by_name = {result["name"]: result for result in report["results"]}
        rows = dict.fromkeys(map(Row.parse, filter(None, map(ROW.fullmatch, self.by_name))))
        self.left_out = [row for row in rows if not row.is_far and 0 < self.largest([row], "value") < MIN_SHARE]
        self.near = [row for row in rows if not row.is_far and row not in self.left_out]
        self.far_large = [row for row in rows if row.is_far and row.figure == "share"]
        self.far_small = [row for row in rows if row.figure == "round_trips"]
        if not (self.near and self.far_large and self.far_small):
            raise ValueError("the report needs rows of three voters without a delay, and far rows of small and large files")
        self.link = f"{self.by_name['link_mbit']['value']:.0f} Mbit/s"
        self.round_trip = f"{self.by_name['far_round_trip_ms']['value']:.0f} ms"

    def result(self, row, side):
        """Returns None if the side has failed in any turn."""
        return None if f"{row.name}_{side}_failed" in self.by_name else self.by_name[f"{row.name}_{side}_{row.figure}"]

    def largest(self, rows, key):
        results = filter(None, (self.result(row, side) for row in rows for side in SIDES))
        return max((result[key] for result in results), default=0)


def text(x, y, content, attributes=""):
    return f'<text x="{x:.1f}" y="{y}" {attributes}>{content}</text>'


def rectangle(x, y, width, height, colour):
    return f'<rect x="{x:.1f}" y="{y}" width="{width:.1f}" height="{height}" fill="{colour}"/>'


def bar(left, top, row, result, axis_end, colour):
    value, low, high = (AXIS_WIDTH * result[key] / axis_end if result else 0 for key in ("value", "min", "max"))
    yield rectangle(left, top, value, BAR_HEIGHT, colour)
    yield rectangle(left + low, top + BAR_HEIGHT // 2, high - low, 1, TEXT)
    yield rectangle(left + high + 2, top, 38, BAR_HEIGHT, BACKGROUND)  # hides the grid behind the number
    yield text(left + high + 5, top + 11, row.format(result["value"]) if result else "failed", 'class="figure"')


def panel_height(rows):
    return HEADING_HEIGHT + len(rows) * ROW_HEIGHT + 10


def panel(report, rows, heading, left, top):
    is_share = rows[0].figure == "share"
    meaning = "Speed as a share of the link; higher is better" if is_share else "Time of a put in round trips; lower is better"
    yield text(left, top + 22, heading, 'font-weight="bold"')
    yield text(left, top + 40, meaning)
    left += LABEL_WIDTH
    top += HEADING_HEIGHT
    for x in (left, left + AXIS_WIDTH) if is_share else (left,):
        yield rectangle(x, top, 1, len(rows) * ROW_HEIGHT, GRID)
    axis_end = 1 if is_share else report.largest(rows, "max")
    for row in rows:
        yield text(left - 10, top + 23, row.label, 'text-anchor="end"')
        for index, (side, (_, colour)) in enumerate(SIDES.items()):
            yield from bar(left, top + 4 + index * (BAR_HEIGHT + 1), row, report.result(row, side), axis_end, colour)
        top += ROW_HEIGHT


def chart(report):
    width = MARGIN + 2 * COLUMN_WIDTH
    height = TOP + max(panel_height(report.near), panel_height(report.far_large) + panel_height(report.far_small)) + 8
    title = f"Steady writing to three voters behind links of {report.link}"
    yield (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}"'
        f' role="img" font-family="Helvetica, Arial, sans-serif" font-size="13" fill="{TEXT}">'
    )
    yield f"<title>{title}</title>"
    yield f'<rect x="0.5" y="0.5" width="{width - 1}" height="{height - 1}" rx="6" fill="{BACKGROUND}" stroke="{GRID}"/>'
    yield text(MARGIN, 32, title, 'font-size="17" font-weight="bold"')
    for x, (label, colour) in zip((MARGIN, MARGIN + 120), SIDES.values()):
        yield rectangle(x, 48, BAR_HEIGHT, BAR_HEIGHT, colour)
        yield text(x + 20, 60, label)
    yield rectangle(MARGIN + 330, 55, BAR_HEIGHT, 1, TEXT)
    yield text(MARGIN + 350, 60, "range of the runs")
    right, far = MARGIN + COLUMN_WIDTH, f"with a round trip of {report.round_trip}"
    yield from panel(report, report.near, "Without a delay", MARGIN, TOP)
    yield from panel(report, report.far_large, f"Large files {far}", right, TOP)
    yield from panel(report, report.far_small, f"Small files {far}", right, TOP + panel_height(report.far_large))
    yield "</svg>"


def figure_cell(row, result):
    if result is None:
        return "failed"
    return row.format(result["value"]) + (" of the link" if row.figure == "share" else " round trips")


def ratio_cell(result):
    if result is None:
        return ""
    spread = f" ({result['min']:.2f} to {result['max']:.2f})" if result["runs"] > 1 else ""
    return f"{result['value']:.2f}{spread}"


def table(report):
    yield "| delay | files | this library | Ratis's stream | relative speed |"
    yield "| --- | --- | --- | --- | --- |"
    for row in report.near + report.far_large + report.far_small:
        figures = " | ".join(figure_cell(row, report.result(row, side)) for side in SIDES)
        ratio = ratio_cell(report.by_name.get(f"{row.name}_vs_ratis"))
        yield f"| {report.round_trip if row.is_far else 'none'} | {row.label} | {figures} | {ratio} |"
    yield ""
    yield f"Other programs used up to {100 * report.foreign_cpu:.0f} % of the processors during this run."


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("report", nargs="?", type=Path, default=REPORT, help="a new report, which replaces the committed one")
    document = DOCS / "internals" / "benchmarks.md"
    try:
        content = parser.parse_args().report.read_text("utf-8")
        report = Report(content)
        page, tables = GENERATED.subn("\n".join(table(report)) + "\n", document.read_text("utf-8"))
        if tables != 1:
            raise ValueError(f"{document} needs one pair of the comments around the generated table")
        (DOCS / "steady-writing.svg").write_text("\n".join(chart(report)) + "\n", "utf-8")
        document.write_text(page, "utf-8")
        REPORT.write_text(content, "utf-8")
    except KeyError as error:
        parser.error(f"the report has no {error}. Run ingest-links with the sides file and ratis")
    except (OSError, ValueError) as error:
        parser.error(str(error))
    for row in report.left_out:
        print(f"Left out, because the network is not the limit: {row.label}")


if __name__ == "__main__":
    main()
