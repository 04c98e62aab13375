"""The values that a chart shows, as a table. Its part keeps a copy of them."""

import re
from collections.abc import Callable, Container, Iterator, Sequence
from datetime import datetime
from itertools import islice
from typing import NamedTuple

from pknd.formats.media.documents.blocks import Element, add_cell, append_text, make_element
from pknd.formats.media.documents.number_formats import (
    BUILT_IN_FORMATS,
    DAY_ZERO,
    DAY_ZERO_1904,
    format_number,
)
from pknd.formats.media.documents.package import get_attribute, has_ancestor, parse_int

_MAX_SERIES, _MAX_POINTS = 50, 200
"""Limits on the size of the table. A chart with more points shows a shape, and no values to read."""
_MAX_READ_POINTS = 10 * _MAX_POINTS
"""How many points of one series are looked at. Categories have a point at each of their levels."""
_LOCAL_CELL = re.compile(r"\.\$?([A-Z])\$?(\d{1,3})\b")
_SYSTEM_DATE_CODES = ("m/d/yyyy", "mm-dd-yy")
"""How a chart spells the system's date format, whatever the country. A cell names it by a number."""


class ChartSource(NamedTuple):
    """What a chart's table needs to know of the workbook with its values."""

    find_hidden: Callable[[str, int], Container[int]] = lambda reference, count: ()
    """Function from a reference such as `Costs!$B$2:$B$9`, and its number of points, to the hidden ones."""
    day_zero: datetime = DAY_ZERO


def chart_table(chart: Element, source: ChartSource) -> Element:
    """Make a table with a row for each category and a column for each series."""
    if any(flag.get("val") not in ("0", "false") for flag in chart.iterfind("{*}date1904")):
        source = source._replace(day_zero=DAY_ZERO_1904)
    names = []
    columns = []
    categories: dict[int, str] = {}
    # Series that the user has filtered out move into an extension.
    all_series = [series for series in chart.iter("{*}ser") if not has_ancestor(series, "{*}extLst")]
    for series in all_series[:_MAX_SERIES]:
        labels, hidden_labels = _read_points(series, ("{*}cat", "{*}xVal"), source)
        values, _ = _read_points(series, ("{*}val", "{*}yVal"), source)
        if values := {index: value for index, value in values.items() if index not in hidden_labels}:
            name, _ = _read_points(series, ("{*}tx",), source)
            names.append(" ".join(name.values()) or series.findtext("{*}tx/{*}v", ""))
            columns.append(values)
            categories = labels | categories
    indexes = sorted({index for column in columns for index in column})
    rows = [[categories.get(index, ""), *(column.get(index, "") for column in columns)] for index in indexes]
    return _build_table(["", *names], rows)


class _CellRange(NamedTuple):
    """Cells of an OpenDocument chart's own table, with their format if they hold dates or times."""

    columns: range
    lines: range
    date_code: str | None


def open_chart_table(chart: Element) -> Element:
    """Make the table of an OpenDocument chart, without the rows and columns that no series draws."""
    codes = _read_date_codes(chart)
    axis_codes: dict[str, str | None] = {}
    for axis in chart.iter("{*}axis"):
        usual_code = BUILT_IN_FORMATS[14] if get_attribute(axis, "axis-type") == "date" else None
        code = codes.get(get_attribute(axis, "style-name"), usual_code)
        axis_codes.setdefault(get_attribute(axis, "dimension"), code)
    drawn: list[_CellRange] = []
    for series in islice(chart.iter("{*}series"), _MAX_SERIES):
        code = codes.get(get_attribute(series, "style-name"), axis_codes.get("y"))
        drawn += _parse_range(get_attribute(series, "values-cell-range-address"), code)
    # A scatter chart has x values in place of categories.
    labels = [
        cells
        for element in islice(chart.iter("{*}categories", "{*}domain"), 1)
        for cells in _parse_range(get_attribute(element, "cell-range-address"), axis_codes.get("x"))
    ]
    label_column = next((cells.columns[0] for cells in labels if len(cells.columns) == 1), 0)
    dated = [cells for cells in (*drawn, *labels) if cells.date_code]
    columns = {column for cells in drawn for column in cells.columns}
    lines = {line for cells in drawn for line in cells.lines}
    day_zero = _read_day_zero(chart)

    def read_cell(row: Element, column: int, line: int) -> str:
        ranges = (cells for cells in dated if column in cells.columns and line in cells.lines)
        code = next((cells.date_code for cells in ranges), None)
        value = get_attribute(row[column], "value")
        return _format_point(value, code, day_zero) if code and value else row[column].findtext("{*}p", "")

    def read_row(row: Element, line: int) -> list[str]:
        shown_columns = (label_column if line else 0, *sorted(columns - {0}))
        return [read_cell(row, column, line) for column in shown_columns if column < len(row)]

    rows = [
        read_row(row, line)
        for line, row in enumerate(chart.iter("{*}table-row"))
        if not line or line in lines
    ]
    return _build_table(rows[0] if rows else (), rows[1:])


def _parse_range(address: str, date_code: str | None) -> Iterator[_CellRange]:
    if corners := _LOCAL_CELL.findall(address):
        (left, top), (right, bottom) = corners[0], corners[-1]
        columns = range(ord(left) - ord("A"), ord(right) - ord("A") + 1)
        yield _CellRange(columns, range(int(top) - 1, int(bottom)), date_code)


def _read_date_codes(chart: Element) -> dict[str, str]:
    """Map the styles of an OpenDocument chart that show numbers as dates or times to a format for that."""
    codes = {get_attribute(style, "name"): BUILT_IN_FORMATS[20] for style in chart.iter("{*}time-style")}
    for style in chart.iter("{*}date-style"):
        has_time = style.find("{*}hours") is not None
        codes[get_attribute(style, "name")] = BUILT_IN_FORMATS[22 if has_time else 14]
    return {
        get_attribute(style, "name"): code
        for style in chart.iter("{*}style")
        if (code := codes.get(get_attribute(style, "data-style-name")))
    }


def _read_day_zero(chart: Element) -> datetime:
    setting = chart.find(".//{*}null-date")
    try:
        return DAY_ZERO if setting is None else datetime.fromisoformat(get_attribute(setting, "date-value"))
    except ValueError:
        return DAY_ZERO  # The attribute is optional.


def _build_table(heads: Sequence[str], rows: Sequence[Sequence[str]]) -> Element:
    """Make a chart's table, or an empty block if it has no values, or too many."""
    block = make_element("div")
    if 0 < len(rows) <= _MAX_POINTS:
        table = make_element("table", block)
        for cells in (heads, *rows):
            row = make_element("tr", table)
            for text in cells:
                append_text(add_cell(row, tag="th" if cells is heads else "td"), text)
    return block


def _read_points(
    series: Element, tags: Sequence[str], source: ChartSource
) -> tuple[dict[int, str], Container[int]]:
    """Return the visible points of a series' name, categories or values, and the indexes of the others."""
    data = next(series.iterchildren(*tags), None)
    if data is None:
        return {}, ()
    nodes = islice(data.iter("{*}pt"), _MAX_READ_POINTS)
    points = [(parse_int(point.get("idx"), 0), point) for point in nodes]
    count = min(max((index for index, _ in points), default=0) + 1, _MAX_POINTS + 1)
    hidden = source.find_hidden(data.findtext("*/{*}f", ""), count)
    code = data.findtext(".//{*}formatCode")
    texts: dict[int, str] = {}
    for index, point in points:
        if index < count and index not in hidden:
            text = _format_point(point.findtext("{*}v", ""), point.get("formatCode", code), source.day_zero)
            # Categories may have several levels, the innermost first.
            texts[index] = f"{text} {texts.get(index, '')}".strip()
    return texts, hidden


def _format_point(value: str, code: str | None, day_zero: datetime) -> str:
    if code in _SYSTEM_DATE_CODES:
        code = BUILT_IN_FORMATS[14]
    try:
        return value if code is None else format_number(float(value), code, day_zero)
    except ValueError:
        return value
