"""Import of TextBundles from Bear and Ulysses: a folder for each note, with its assets."""

from __future__ import annotations

import re
import zipfile
from collections import defaultdict
from collections.abc import Generator, Mapping
from pathlib import Path, PurePosixPath

from pknd.formats.capture.exports.conversion import TRASH, ConversionOutput, Note, key_of
from pknd.formats.capture.exports.json_fields import Fields, fields_in, read_fields, text_in
from pknd.formats.capture.exports.unpacked import open_export
from pknd.formats.capture.exports.zips import copy_entry, read_entry, visible_files
from pknd.formats.capture.fields.dates import moment_of

_BUNDLE = ".textbundle/"
_ASSETS = "assets/"
_TO_ASSET = re.compile(r"(\]\(<?|\]: +|src=\")(?:\./)?assets/")


def convert_textbundles(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write the notes and assets of TextBundles as files. Yield the count of notes so far."""
    with open_export(path, out, needed=("info.json",)) as archive:
        bundles = defaultdict[str, dict[str, zipfile.ZipInfo]](dict)
        others = 0
        for entry in visible_files(archive):
            name, _, within = entry.filename.partition(_BUNDLE)
            if within:
                bundles[name][within] = entry
            elif not name.endswith(".json"):
                others += 1
        for name, files in bundles.items():
            fields = read_fields(archive, files["info.json"], out) if "info.json" in files else {}
            bear = fields_in(fields_in(fields).get("net.shinyfrog.bear"))
            if bear.get("trashed"):
                out.omissions.add(TRASH, name.rpartition("/")[2])
            elif bear.get("encrypted"):
                out.failed(name, "it is encrypted; remove its password in Bear and export again")
            elif fields is not None:
                _write_bundle(archive, name, files, bear, out)
                yield out.notes
        out.left_out(others, "not in a TextBundle")


def _write_bundle(
    archive: zipfile.ZipFile,
    name: str,
    files: Mapping[str, zipfile.ZipInfo],
    bear: Fields,
    out: ConversionOutput,
) -> None:
    source = next((entry for within, entry in files.items() if within.startswith("text.")), None)
    if source is None:
        out.failed(name, "it has no text")
        return
    *folders, title = [part for part in name.split("/") if not part.endswith(".bear2bk")] or [""]
    key = key_of(text_in(bear, "uniqueIdentifier") or name)
    if not text_in(bear, "uniqueIdentifier"):
        out.family = "textbundles"
    path = out.place(folders, title, ".md")
    text = read_entry(archive, source, out.name).decode("utf-8-sig", "replace")
    for within, entry in files.items():
        if within.startswith(_ASSETS):
            *inner, last = PurePosixPath(within).parts[1:]
            with out.create(out.place((*folders, key, *inner), last), key_of(key, within)) as file:
                copy_entry(archive, entry, file, out)
    note = Note(
        "",
        _TO_ASSET.sub(lambda link: f"{link[1]}{key}/", text),
        moment_of(text_in(bear, "creationDate")),
        held_back=("private", "true") if bear.get("locked") else None,
    )
    out.write_note(path, key, note)
