"""Pocket's last exports: tables (CSV), mostly in a zip. The older ones in HTML are read like a browser's."""

from __future__ import annotations

import csv
import io
import re
import zipfile
from collections.abc import Generator, Iterator
from pathlib import Path

from pknd.formats.capture.exports.bookmarks import TO_READ, Bookmark, write_bookmarks
from pknd.formats.capture.exports.netscape import MOST_BYTES, read_text
from pknd.formats.capture.exports.unfolding import Unfolding
from pknd.formats.capture.exports.zips import open_zip, read_entry

_COLUMNS = frozenset({"title", "url", "time_added", "status"})


def separator_of(text: str) -> str | None:
    """Find the separator of Pocket's table, which a spreadsheet may have changed; None for other texts."""
    head = re.split(r"[\r\n]", text, maxsplit=1)[0].lower()
    return next((one for one in ",;\t" if {name.strip(' "') for name in head.split(one)} >= _COLUMNS), None)


def unfold_pocket(path: Path, out: Unfolding) -> Generator[int, None, None]:
    """Write out the bookmarks of an export; yields how many there are so far."""
    yield from write_bookmarks(_bookmarks(path, out), out)


def _bookmarks(path: Path, out: Unfolding) -> Iterator[Bookmark]:
    if not zipfile.is_zipfile(path):
        yield from _in_table(read_text(path, out.name))
        return
    with open_zip(path, out.name) as archive:
        for entry in archive.infolist():
            if entry.filename.lower().endswith(".csv"):
                data = read_entry(archive, entry, out.name, most_bytes=MOST_BYTES)
                yield from _in_table(data.decode("utf-8-sig", "replace"))


def _in_table(text: str) -> Iterator[Bookmark]:
    rows = csv.reader(
        io.StringIO(text, newline=""), delimiter=separator_of(text) or ",", skipinitialspace=True
    )
    names = [name.strip().lower() for name in next(rows, ())]
    for cells in rows:
        row = dict(zip(names, map(str.strip, cells), strict=False))
        if not any(row.values()):
            continue
        added = row.get("time_added") or ""
        tags = [tag for tag in (row.get("tags") or "").split("|") if tag.strip()]
        if row.get("status") == "unread":
            tags.append(TO_READ)
        yield Bookmark(
            row.get("url") or "",
            row.get("title") or "",
            created=int(added) if added.isascii() and added.isdigit() else None,
            tags=tags,
        )
