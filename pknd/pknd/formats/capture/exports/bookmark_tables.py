"""Import of bookmarks from CSV files, plain or zipped: Pocket, Instapaper, Raindrop and Readwise."""

from __future__ import annotations

import csv
import io
import re
import zipfile
from collections.abc import Generator, Iterator, Mapping
from pathlib import Path

from pknd.formats.capture.exports.bookmarks import TO_READ, Bookmark, write_bookmarks
from pknd.formats.capture.exports.conversion import ConversionOutput
from pknd.formats.capture.exports.netscape import MAX_BOOKMARK_FILE_BYTES, read_text
from pknd.formats.capture.exports.zips import open_zip, read_entry, visible_files
from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.capture.parsed_content import CaptureError

_UNREAD = frozenset({"unread", "new", "later"})
_BUILT_IN_FOLDERS = frozenset({"", "archive", "unsorted", "feed"})


def convert_csv_bookmarks(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write the bookmarks of a CSV export as note files. Yield the count so far."""
    try:
        yield from write_bookmarks(_bookmarks(path, out), out)
    except csv.Error as error:
        raise CaptureError("damaged", f"{out.name} is damaged: {error}", "export it again") from None


def _bookmarks(path: Path, out: ConversionOutput) -> Iterator[Bookmark]:
    if not zipfile.is_zipfile(path):
        yield from _in_table(read_text(path, out.name))
        return
    with open_zip(path, out.name) as archive:
        for entry in visible_files(archive):
            if entry.filename.lower().endswith(".csv"):
                data = read_entry(archive, entry, out.name, most_bytes=MAX_BOOKMARK_FILE_BYTES)
                yield from _in_table(data.decode("utf-8-sig", "replace"))


def _in_table(text: str) -> Iterator[Bookmark]:
    separator = max(",;\t", key=re.split(r"[\r\n]", text, maxsplit=1)[0].count)
    rows = csv.reader(io.StringIO(text, newline=""), delimiter=separator, skipinitialspace=True)
    names = [name.strip().lower() for name in next(rows, ())]
    for cells in rows:
        row = dict(zip(names, map(str.strip, cells), strict=False))
        if not any(row.values()):
            continue
        added = _cell(row, "time_added", "timestamp", "created", "saved date")
        yield Bookmark(
            _cell(row, "url"),
            _cell(row, "title"),
            "\n\n".join(filter(None, map(row.get, ("note", "selection", "excerpt", "highlights")))),
            int(added) if re.fullmatch(r"[0-9]{1,20}", added) else moment_of(added),
            _tags(row, "|" if "time_added" in row else ","),  # Only Pocket has that column.
        )


def _tags(row: Mapping[str, str], separator: str) -> list[str]:
    # Some write a list as JSON or Python does.
    listed = _cell(row, "tags", "document tags").split(separator)
    tags = [tag for one in listed if (tag := one.strip(" []\"'"))]
    folder = _cell(row, "status", "folder", "location")
    if folder.lower() not in _BUILT_IN_FOLDERS:
        tags.append(TO_READ if folder.lower() in _UNREAD else folder.replace(" / ", "/"))
    return tags


def _cell(row: Mapping[str, str], *names: str) -> str:
    return next(filter(None, map(row.get, names)), "")
