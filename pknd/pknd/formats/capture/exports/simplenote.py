"""Import of Simplenote's exports: a zip with all notes in one JSON file."""

from __future__ import annotations

import re
from collections.abc import Generator
from pathlib import Path

from pknd.formats.capture.exports.conversion import (
    STRAYS,
    TRASH,
    ConversionOutput,
    Note,
    href,
    key_of,
    title_in,
)
from pknd.formats.capture.exports.json_fields import list_in, read_fields, text_in
from pknd.formats.capture.exports.unpacked import open_export
from pknd.formats.capture.exports.zips import visible_files
from pknd.formats.capture.fields.dates import moment_of

_LINK = re.compile(r"simplenote://note/([\w-]+)")


def convert_simplenote(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write the notes of a Simplenote export as Markdown files. Yield the count so far."""
    with open_export(path, out, needed=(".json",)) as archive:
        fields = None
        for entry in visible_files(archive):
            if fields is None and entry.filename.endswith("source/notes.json"):
                fields = read_fields(archive, entry, out)
            elif not entry.filename.endswith(".txt"):  # Each note is there as plain text too.
                out.omissions.add(STRAYS, entry.filename)
    notes = {text_in(one, "id") or text_in(one, "content"): one for one in list_in(fields, "activeNotes")}
    paths = {name: out.place((), title_in(text_in(one, "content")), ".md") for name, one in notes.items()}
    for name, one in notes.items():
        text = text_in(one, "content").replace("\r\n", "\n")
        note = Note(
            title_in(text),
            _LINK.sub(lambda link: href(paths[link[1]], "") if link[1] in paths else link[0], text),
            moment_of(text_in(one, "creationDate")),
            [tag for tag in list_in(one, "tags") if isinstance(tag, str)],
        )
        out.write_note(paths[name], key_of(name), note)
        yield out.notes
    for one in list_in(fields, "trashedNotes"):
        out.omissions.add(TRASH, title_in(text_in(one, "content")))
