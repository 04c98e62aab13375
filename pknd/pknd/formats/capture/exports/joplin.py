"""Import of Joplin's exports (JEX): a tar archive with a file for each note, notebook and tag.

The archive is read twice: first for names and structure, then for the texts.
"""

from __future__ import annotations

import re
import tarfile
from collections import defaultdict
from collections.abc import Generator, Iterator
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from pknd.formats.capture.exports.conversion import MAX_ENTRIES, TRASH, ConversionOutput, Note, href
from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.syntax.html_markdown import markdown_of_html, parsed_html
from pknd.formats.capture.syntax.lost_words import lost_words, shown_text

_NOTE, _NOTEBOOK, _RESOURCE, _TAG, _TAG_OF_NOTE = "1", "2", "4", "5", "6"
_ID = re.compile(r"[0-9a-f]{32}")
_LINK = re.compile(r":/([0-9a-f]{32})(#[^\s)\"']*)?")
_TEXT_BYTES = 64 * 1024 * 1024
_COPY_BYTES = 1024 * 1024
_MAX_LEVELS = 32
_HTML = "2"


@dataclass(slots=True)
class _Contents:
    """Index of the notebooks, tags, notes and attachments in a Joplin archive."""

    notebooks: dict[str, tuple[str, str]] = field(default_factory=dict)
    tags: dict[str, str] = field(default_factory=dict)
    tagged: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    notes: dict[str, tuple[str, str]] = field(default_factory=dict)
    resources: dict[str, str] = field(default_factory=dict)
    paths: dict[str, str] = field(default_factory=dict)  # the output path of each note and attachment

    def notebook(self, number: str) -> list[str]:
        """Return the names from the top notebook down to the one with the id `number`: ["Work", "Trips"]."""
        names: list[str] = []
        while number in self.notebooks and len(names) < _MAX_LEVELS:
            name, number = self.notebooks[number]
            names.insert(0, name)
        return names


def is_joplin(path: Path) -> bool:
    """Tell whether a tar archive begins with a note or attachment of Joplin."""
    try:
        with tarfile.open(path, "r:") as archive:
            member = archive.next()
            if member is None or not member.isfile():
                return False
            file = archive.extractfile(member)
            return file is not None and ("/" in member.name or b"\ntype_: " in file.read(_TEXT_BYTES))
    except (tarfile.TarError, EOFError):
        return False


def convert_joplin(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write the notes and attachments of a Joplin export as files. Yield the count of notes so far."""
    contents = _Contents()
    try:
        for member, archive in _members(path, out):
            if _is_text(member):
                _index_entry(_read(archive, member), contents)
        for number, (title, notebook) in contents.notes.items():
            contents.paths[number] = out.place(contents.notebook(notebook), title, ".md")
        for member, archive in _members(path, out):
            if _is_text(member):
                _write_note(_read(archive, member), contents, out)
                if out.notes % 100 == 0:
                    yield out.notes
            elif member.isfile() and (number := PurePosixPath(member.name).stem) in contents.resources:
                _write_resource(archive, member, number, contents, out)
    except (tarfile.TarError, EOFError) as error:
        raise CaptureError("damaged", f"{out.name} is damaged: {error}", "export it again") from None


def _members(path: Path, out: ConversionOutput) -> Iterator[tuple[tarfile.TarInfo, tarfile.TarFile]]:
    with tarfile.open(path, "r:") as archive:
        seen = 0
        while (member := archive.next()) is not None:
            # Else the archive remembers each of them.
            archive.members.clear()  # type: ignore[attr-defined]
            seen += 1
            if seen > 2 * MAX_ENTRIES:
                raise CaptureError(
                    "too-large", f"{out.name} has more than {MAX_ENTRIES:,} entries", "export it in parts"
                )
            yield member, archive


def _is_text(member: tarfile.TarInfo) -> bool:
    name = PurePosixPath(member.name)
    return member.isfile() and name.suffix == ".md" and _ID.fullmatch(name.stem) is not None


def _read(archive: tarfile.TarFile, member: tarfile.TarInfo) -> str:
    file = archive.extractfile(member)
    return "" if file is None else file.read(_TEXT_BYTES).decode("utf-8", "replace")


def _parted(text: str) -> tuple[str, str, dict[str, str]]:
    """Split a Joplin entry into its title, its body and the metadata lines at its end."""
    said, _, below = text.rstrip().rpartition("\n\n")
    fields = dict(_field(line) for line in below.split("\n") if ":" in line)
    title, _, body = said.partition("\n\n")
    return " ".join(title.split()), body, fields


def _field(line: str) -> tuple[str, str]:
    name, _, value = line.partition(":")
    return name.strip(), value.strip()


def _index_entry(text: str, contents: _Contents) -> None:
    title, _, fields = _parted(text)
    number, parent = fields.get("id", ""), fields.get("parent_id", "")
    match fields.get("type_"):
        case "1" if not _is_trash(fields):
            contents.notes[number] = title or "Untitled", parent
        case "2":
            contents.notebooks[number] = title, parent
        case "4":
            contents.resources[number] = title or fields.get("filename", "")
        case "5":
            contents.tags[number] = title
        case "6":
            contents.tagged[fields.get("note_id", "")].append(fields.get("tag_id", ""))


def _is_trash(fields: dict[str, str]) -> bool:
    return fields.get("deleted_time", "0") not in ("", "0") or fields.get("is_conflict") == "1"


def _write_note(text: str, contents: _Contents, out: ConversionOutput) -> None:
    title, body, fields = _parted(text)
    number = fields.get("id", "")
    path = contents.paths.get(number)
    if fields.get("type_") == _NOTE and _is_trash(fields):
        out.omissions.add(TRASH, title)
    if fields.get("type_") != _NOTE or path is None or path in out.keys or _is_trash(fields):
        return
    if fields.get("encryption_applied") == "1":
        out.failed(path, "it is encrypted; let Joplin decrypt it and export again")
        return
    if fields.get("markup_language") == _HTML:
        expected, body = shown_text(parsed_html(body)), markdown_of_html(body)
        out.omissions.add_lost_words(title, lost_words(expected, body))
    if fields.get("is_todo") == "1":
        is_done = fields.get("todo_completed", "0") not in ("", "0")
        body = f"- [{'x' if is_done else ' '}] {title}\n\n{body}"
    url = fields.get("source_url", "")
    is_web = url.startswith(("http://", "https://"))
    note = Note(
        title,
        _LINK.sub(lambda link: _href(link, path, contents, out), body),
        moment_of(fields.get("user_created_time") or fields.get("created_time", "")),
        [contents.tags[tag] for tag in contents.tagged.get(number, ()) if tag in contents.tags],
        url if is_web else None,
        "note" if is_web else None,
    )
    out.write_note(path, number, note)


def _href(link: re.Match[str], beside: str, contents: _Contents, out: ConversionOutput) -> str:
    target = link[1]
    if target in contents.resources and target not in contents.paths:
        contents.paths[target] = _place_resource(target, "", contents, out)
    found = contents.paths.get(target)
    return link[0] if found is None else href(found, beside) + (link[2] or "")


def _place_resource(number: str, suffix: str, contents: _Contents, out: ConversionOutput) -> str:
    return out.place(("attachments",), contents.resources[number] or f"{number}{suffix}")


def _write_resource(
    archive: tarfile.TarFile, member: tarfile.TarInfo, number: str, contents: _Contents, out: ConversionOutput
) -> None:
    if number not in contents.paths:
        suffix = PurePosixPath(member.name).suffix
        contents.paths[number] = _place_resource(number, suffix, contents, out)
    source = archive.extractfile(member)
    if source is None or contents.paths[number] in out.keys:
        return
    with out.create(contents.paths[number], number) as file:
        while data := source.read(_COPY_BYTES):
            out.spend(len(data))
            file.write(data)
