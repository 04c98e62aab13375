"""Import of a team's export from pkn, as a folder or a zip."""

from __future__ import annotations

from collections.abc import Generator
from pathlib import Path

from pknd.formats.capture.exports.conversion import ConversionOutput, key_of
from pknd.formats.capture.exports.team_index import INDEX_NAME, MAX_INDEX_BYTES, read_index
from pknd.formats.capture.exports.unpacked import open_export
from pknd.formats.capture.exports.zips import copy_entry, read_entry, visible_files
from pknd.formats.capture.notes.export_notes import NOTE_NAME, parse_note, read_note
from pknd.formats.capture.omissions import OmissionKind

_SECTION = OmissionKind(
    "section", "sections", "left out", "make a section in the new team, and import its folder for that"
)
_ADDED = OmissionKind(
    "file that the export does not list",
    "files that the export does not list",
    "left out",
    "move them out of its folder, and import them by themselves",
)
_ABSENT = OmissionKind("file that the export lists", "files that the export lists", "missing or ignored")


def convert_team(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Copy the files that the outermost index lists. Yield the count of pages so far."""
    with open_export(path, out, needed=(INDEX_NAME,)) as archive:
        entries = {entry.filename: entry for entry in visible_files(archive)}
        tops = [name.removesuffix(INDEX_NAME) for name in entries if name.split("/")[-1] == INDEX_NAME]
        top = min(tops, key=len, default="")
        entry = entries.pop(top + INDEX_NAME, None)
        data = read_entry(archive, entry, out.name, most_bytes=MAX_INDEX_BYTES) if entry else b""
        out.team = index = read_index(data, out.name)
        hidden = {one.filename: one for one in archive.infolist() if one.filename.endswith(NOTE_NAME)}
        for folder in {name[: name.rfind("/") + 1] for name in index.files}:
            if entry := hidden.get(top + folder + NOTE_NAME):
                note = parse_note(read_entry(archive, entry, out.name, most_bytes=MAX_INDEX_BYTES))
            else:
                note = read_note(path / top / folder)
            out.origins |= {
                folder + name: one for name, one in note.files.items() if folder + name in index.files
            }
        for name, file in index.files.items():
            if (entry := entries.pop(top + name, None)) is None:
                out.omissions.add(_ABSENT, name)
                continue
            with out.create(name, key_of(file.item)) as copy:
                copy_entry(archive, entry, copy, out)
            out.notes += file.fields.kind != "file"
            yield out.notes
    if any(not name.startswith(top) and name != "MISSING.txt" for name in entries):
        out.private.update(dict.fromkeys(index.files, "the zip has more than the export"))
    sections = tuple(one for one in tops if one.startswith(top) and one + INDEX_NAME in entries)
    for section in sections:
        out.omissions.add(_SECTION, section.removeprefix(top))
    for name in entries:
        if name != top + index.contents and not name.startswith(sections):
            out.omissions.add(_ADDED, name.removeprefix(top))
