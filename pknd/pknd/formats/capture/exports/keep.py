"""Import of Google Keep's notes from a Takeout archive: one JSON file each, beside the attachments.

The name of the folder depends on the user's language, so a note is recognised by its fields.
"""

from __future__ import annotations

import gzip
import re
import tarfile
import zipfile
import zlib
from collections.abc import Generator, Iterator
from pathlib import Path
from posixpath import basename, dirname, splitext
from typing import IO

from pknd.formats.capture.exports.conversion import (
    STRAYS,
    TRASH,
    ConversionOutput,
    Note,
    href,
    key_of,
    title_in,
)
from pknd.formats.capture.exports.json_fields import Fields, fields_in, list_in, read_fields, text_in
from pknd.formats.capture.exports.unpacked import open_export
from pknd.formats.capture.exports.zips import HEAD_BYTES, copy_entry, head_of, visible_files
from pknd.formats.capture.parsed_content import CaptureError

KEEP_NOTE = re.compile(r'\s*\{(?=.*?"isTrashed"\s*:).*?"(?:isPinned|userEditedTimestampUsec)"\s*:', re.DOTALL)
_READ_BYTES = 1024 * 1024
_MAX_ENTRIES = 200_000
_SEARCHED_BYTES = 256 * 1024 * 1024
"""Maximum bytes of a Takeout archive searched for a Keep note. An archive of photos may be 50 GB."""
_MAX_COMPRESSION_RATIO = 300
_FILES_TRIED = 3
"""Maximum number of JSON files examined per folder, since Google Photos has one for every picture."""


class _Unpacked(gzip.GzipFile):
    def read(self, size: int | None = -1) -> bytes:
        # tarfile reads an extended header whole, whatever size it states.
        if size is None or not 0 <= size <= _READ_BYTES:
            raise tarfile.ReadError("a header is too large")
        return super().read(size)


_DAMAGE = (tarfile.TarError, gzip.BadGzipFile, zlib.error, EOFError, ValueError, RecursionError)


def keep_folder_in_tgz(path: Path) -> str | None:
    """Find the folder of Google Keep's notes in a .tgz archive, if it has one."""
    try:
        for name, file in _files(path, _SEARCHED_BYTES):
            if not name.startswith("Takeout/"):
                break
            if name.endswith(".json") and KEEP_NOTE.match(file.read(HEAD_BYTES).decode("utf-8", "ignore")):
                return dirname(name)
    except _DAMAGE:
        return None
    return None


def convert_keep_tgz(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Repack a Google Keep .tgz as a zip, and write its notes as files. Yield the count so far."""
    folder, repacked = keep_folder_in_tgz(path), out.folder / ".repacked"
    try:
        with zipfile.ZipFile(repacked, "x") as archive:
            for name, file in _files(
                path, max(_SEARCHED_BYTES, _MAX_COMPRESSION_RATIO * path.stat().st_size)
            ):
                # Files of other services stay empty: they are only counted.
                with archive.open(name, "w", force_zip64=True) as entry:
                    while dirname(name) == folder and (data := file.read(_READ_BYTES)):
                        out.spend(len(data))
                        entry.write(data)
                yield 0
    except _DAMAGE as error:
        raise CaptureError("damaged", f"{out.name} cannot be read: {error}", "export it as a zip") from None
    else:
        yield from convert_keep(repacked, out)
    finally:
        repacked.unlink(missing_ok=True)


def _files(path: Path, most_bytes: int) -> Iterator[tuple[str, IO[bytes]]]:
    with _Unpacked(path) as unpacked, tarfile.open(fileobj=unpacked, mode="r:", errors="replace") as archive:
        for number, member in enumerate(archive):
            if (
                number > _MAX_ENTRIES
                or member.offset_data + member.size > most_bytes
                or len(member.name) > 4096
            ):
                raise tarfile.ReadError("it is too large")
            if member.isfile() and not member.issparse() and (file := archive.extractfile(member)):
                yield member.name.removeprefix("./"), file


def _keep_folder(archive: zipfile.ZipFile) -> str | None:
    """Find the folder of Google Keep's notes in a zip archive, if it has one."""
    tried: dict[str, int] = {}
    for entry in visible_files(archive):
        if entry.filename.endswith(".json") and entry.filename.count("/") <= 3:
            folder = dirname(entry.filename)
            tried[folder] = tried.get(folder, 0) + 1
            if tried[folder] <= _FILES_TRIED and KEEP_NOTE.match(head_of(archive, entry)):
                return folder
    return None


def convert_keep(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write the notes and attachments of a Google Keep zip as files. Yield the count of notes so far."""
    with open_export(path, out) as archive:
        folder, files = _keep_folder(archive), visible_files(archive)
        entries = [one for one in files if dirname(one.filename) == folder]
        attachments = _Attachments(archive, entries, out)
        for entry in entries:
            if not entry.filename.endswith(".json") or not (fields := read_fields(archive, entry, out)):
                continue
            if "isTrashed" not in fields:
                out.omissions.add(STRAYS, basename(entry.filename))
                continue
            note = _note(fields)
            if fields.get("isTrashed"):
                out.omissions.add(TRASH, note.title)
                continue
            links = [attachments.link(one) for one in list_in(fields, "attachments")]
            note.body = "\n\n".join(filter(None, (note.body, *links)))
            key = key_of(str(note.created), basename(entry.filename))
            out.write_note(out.place((), note.title, ".md"), key, note)
            yield out.notes
        for name in attachments.unused():
            out.omissions.add(STRAYS, name)
        others = [one for one in files if dirname(one.filename) not in (folder, dirname(folder or ""))]
        out.left_out(len(others), "not from Google Keep")


def _note(fields: Fields) -> Note:
    # Keep shows each line as a line.
    text = re.sub(r"(?<=\S) *\n(?=.)", "  \n", text_in(fields, "textContent"))
    tasks = list_in(fields, "listContent")
    boxes = (f"- [{'x' if fields_in(one).get('isChecked') else ' '}] {text_in(one, 'text')}" for one in tasks)
    urls = (text_in(one, "url") for one in list_in(fields, "annotations"))
    microseconds = fields.get("createdTimestampUsec") or fields.get("userEditedTimestampUsec")
    return Note(
        text_in(fields, "title").strip() or title_in(text or text_in(next(iter(tasks), None), "text")),
        "\n\n".join(filter(None, (text, "\n".join(boxes), *(f"<{url}>" for url in urls if url not in text)))),
        microseconds // 1000 if isinstance(microseconds, int) and microseconds > 0 else None,
        [name for one in list_in(fields, "labels") if (name := text_in(one, "name"))],
    )


class _Attachments:
    """Attachments in a Google Keep archive. Each is extracted when a note first refers to it."""

    def __init__(
        self, archive: zipfile.ZipFile, entries: list[zipfile.ZipInfo], out: ConversionOutput
    ) -> None:
        self._archive, self._out = archive, out
        files = {
            basename(one.filename): one for one in entries if not one.filename.endswith((".json", ".html"))
        }
        # A note may say .jpeg where the file is called .jpg.
        self._entries = {splitext(name)[0]: one for name, one in files.items()} | files
        self._paths: dict[str, str] = {}

    def unused(self) -> list[str]:
        names = {basename(one.filename) for one in self._entries.values()}
        return sorted(names - {*self._paths, "Labels.txt"})

    def link(self, fields: object) -> str:
        """Return a Markdown link to an attachment, and extract its file from the zip on first use.

        `fields` is the JSON object that describes the attachment in a Google Keep note.
        """
        stated = text_in(fields, "filePath")
        entry = self._entries.get(stated) or self._entries.get(splitext(stated)[0])
        if entry is None:
            self._out.failed(stated, "this attachment is missing from the export")
            return "*(missing attachment)*"
        name = basename(entry.filename)
        if name not in self._paths:
            self._paths[name] = self._out.place(("attachments",), name)
            with self._out.create(self._paths[name], key_of(name, str(entry.CRC))) as file:
                copy_entry(self._archive, entry, file, self._out)
        target = href(self._paths[name], "")
        return f"![]({target})" if text_in(fields, "mimetype").startswith("image/") else f"[{name}]({target})"
