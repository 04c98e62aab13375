"""Import of Evernote's exports (ENEX): one XML file for each notebook, including attachments.

The file is read as a stream. Evernote gives notes no ids, so a note's creation time identifies it.
"""

from __future__ import annotations

import os
import re
from base64 import b64decode
from binascii import Error as BadBase64
from collections import defaultdict
from collections.abc import Generator
from contextlib import closing
from dataclasses import dataclass, field
from hashlib import md5
from itertools import count
from pathlib import Path
from typing import IO
from xml.parsers import expat

from pkn_protocol.media_types import suffix_for
from pknd.formats.capture.exports.conversion import ConversionOutput, Note, href, key_of
from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.syntax.html_markdown import Element, markdown_of_xhtml, parsed_html
from pknd.formats.capture.syntax.lost_words import lost_words, shown_text

_READ_BYTES = 256 * 1024
_CONTENT_CHARS = 64 * 1024 * 1024
_FIELD_CHARS = 64 * 1024
_ATTACHMENTS = "attachments"
_TO_NOTE = re.compile(r"evernote:///view/|https?://(?:www|app)\.evernote\.com/shard/[^/]+/nl/")
_NEXT_FIELD = re.compile(rb"<(?:/?note|content|created|tag|resource|task)>")
_MAX_XML_ERRORS = 1000
"""Limit on the XML errors skipped. Evernote itself writes some notes that are not well-formed."""
_FIELDS = frozenset(
    {
        *("title", "created", "tag", "source-url", "mime", "file-name"),
        *("taskStatus", "dueDate", "taskGroupNoteLevelID"),
    }
)


@dataclass(slots=True)
class _Task:
    title: str = ""
    group: str = ""
    due: str = ""
    is_done: bool = False

    def line(self) -> str:
        due = f" (due {self.due[:4]}-{self.due[4:6]}-{self.due[6:8]})" if self.due else ""
        return f"- [{'x' if self.is_done else ' '}] {self.title}{due}"


@dataclass(slots=True)
class _Attachment:
    """Attached file that is being decoded from base64 into a temporary file."""

    file: IO[bytes]
    path: Path
    digest: object = field(default_factory=lambda: md5(usedforsecurity=False))
    rest: bytes = b""  # base64 characters that the next read will complete
    mime: str = ""
    name: str = ""
    is_damaged: bool = False


def convert_evernote(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write the notes of an Evernote notebook as Markdown files. Yield the count so far."""
    reader = _NotebookReader(notebook_of(path), out)
    start, line, around = 0, 1, b""
    with path.open("rb") as file, closing(reader):
        for damages in count():
            parser = _parser(reader, around)
            try:
                yield from _parse(file, parser, out)
                break
            except expat.ExpatError as error:
                parser.buffer_text = False  # hands over the text before the damage
                line += error.lineno - 1
                file.seek(start + max(parser.ErrorByteIndex - len(around), 1))
            found = _skip_to_field(file) if damages < _MAX_XML_ERRORS else None
            if found is None:
                if not out.notes:
                    raise CaptureError("damaged", f"{out.name} is damaged at line {line}", "export it again")
                out.failed(f"line {line}", "the file is damaged here; what stands before was read")
                break
            tag, skipped_lines = found
            around = reader.resume(line, within_note=tag != b"<note>")
            start, line = file.tell(), line + skipped_lines
    reader.settle_keys()


def _parser(reader: _NotebookReader, around: bytes) -> expat.XMLParserType:
    """Make an XML parser that passes tags and text to `reader`.

    To continue after an XML error, pass the tags that are still open as `around`, such as `<en-export>`.
    """
    parser = expat.ParserCreate()
    parser.Parse(around, False)
    parser.buffer_text, parser.buffer_size = True, _READ_BYTES
    parser.StartElementHandler, parser.EndElementHandler = reader.start, reader.end
    parser.CharacterDataHandler, parser.EntityDeclHandler = reader.text, reader.entity
    return parser


def _parse(file: IO[bytes], parser: expat.XMLParserType, out: ConversionOutput) -> Generator[int, None, None]:
    while data := file.read(_READ_BYTES):
        before = out.notes
        parser.Parse(data, False)
        if out.notes > before:
            yield out.notes
    parser.Parse(b"", True)


def _skip_to_field(file: IO[bytes]) -> tuple[bytes, int] | None:
    """Move `file` past damaged XML to the next known Evernote tag, such as `<note>` or `<content>`.

    Return that tag and the number of skipped lines, or None if the file ends first.
    """
    data, lines = b"", 0
    while more := file.read(_READ_BYTES):
        data = data[-len(b"<resource>") :] + more
        lines += more.count(b"\n")
        if found := _NEXT_FIELD.search(data):
            file.seek(found.start() - len(data), os.SEEK_CUR)
            return found[0], lines - data.count(b"\n", found.start())
    return None


def notebook_of(path: Path) -> str:
    """Return a notebook's name: its file name, without the " (1)" that browsers add to downloads."""
    return re.sub(r"\s*\(\d{1,3}\)$", "", path.stem) or path.stem


class _NotebookReader:
    def __init__(self, notebook: str, out: ConversionOutput) -> None:
        self._notebook = notebook
        self._out = out
        self._open: list[str] = []
        self._said: list[str] = []
        self._chars = 0
        self._note = Note("")
        self._content = ""
        self._tags: list[str] = []
        self._tasks: list[_Task] = []
        self._media: dict[str, tuple[str, str]] = {}
        self._attachment: _Attachment | None = None
        self._attached: dict[str, str] = {}
        """Paths of the attachments written so far, by MD5 digest."""
        self._made = defaultdict[str, list[tuple[str, str]]](list)
        """Paths and titles of notes, by creation time."""

    def entity(self, name: str, *_: object) -> None:
        raise CaptureError(
            "hostile", f"{self._out.name} declares entities of its own ({name[:40]}), as no export does"
        )

    def resume(self, line: int, *, within_note: bool) -> bytes:
        """Report an XML error at `line`, and prepare to read on behind it with a new parser.

        `within_note` is True if reading goes on in the same note. Return the start tags to feed the new
        parser first, such as `<en-export><note>`.
        """
        self.close()
        if "note" not in self._open:
            self.start("note", {})
        elif self._open[-1] in ("title", "content"):
            self.end(self._open[-1])
        note = f'"{self._note.title}"' if self._note.title else "a note"
        self._out.failed(f"line {line}", f"the file is damaged here; {note} may lack a part")
        if self._content and not within_note:
            self._end_of_note()
        self._open = ["en-export", "note"] if within_note else ["en-export"]
        return "".join(f"<{name}>" for name in self._open).encode()

    def start(self, name: str, _: dict[str, str]) -> None:
        if self._open[-1:] == ["content"]:
            # CDATA within the note has ended the one around it.
            self._content += "".join(self._said).lstrip()
        self._open.append(name)
        self._said, self._chars = [], 0
        if name == "note":
            self._note, self._content = Note(""), ""
            self._tags, self._tasks, self._media = [], [], {}
        elif name == "task":
            self._tasks.append(_Task())
        elif name == "resource":
            self.close()
            path = self._out.folder / ".attachment"
            self._attachment = _Attachment(path.open("wb"), path)

    def text(self, data: str) -> None:
        name = self._open[-1] if self._open else ""
        if name == "data" and self._attachment is not None:
            self._decode(self._attachment, data)
        elif name == "content" or name in _FIELDS:
            self._chars += len(data)
            if self._chars <= (_CONTENT_CHARS if name == "content" else _FIELD_CHARS):
                self._said.append(data)

    def end(self, name: str) -> None:
        self._open.pop()
        said, self._said = "".join(self._said).strip(), []
        within = self._open[-1] if self._open else ""
        if within == "task":
            self._end_of_task(name, said)
        elif name == "resource":
            self._end_of_attachment()
        elif name == "note":
            self._end_of_note()
        elif self._attachment is not None:
            if name == "mime":
                self._attachment.mime = said
            elif name == "file-name":
                self._attachment.name = said
        elif name == "content":
            self._content += said
        elif name == "title" and within == "note":
            self._note.title = said
        elif name == "created" and within == "note":
            self._note.created = moment_of(said)
        elif name == "tag":
            self._tags.append(said)
        elif name == "source-url" and said.startswith(("http://", "https://")):
            self._note.url, self._note.kind = said, "note"

    def _end_of_task(self, name: str, said: str) -> None:
        task = self._tasks[-1]
        if name == "title":
            task.title = " ".join(said.split())
        elif name == "taskStatus":
            task.is_done = said == "completed"
        elif name == "dueDate" and re.match(r"\d{8}", said):
            task.due = said
        elif name == "taskGroupNoteLevelID":
            task.group = said

    def _decode(self, one: _Attachment, data: str) -> None:
        signs = one.rest + "".join(data.split()).encode("ascii", "replace")
        end = len(signs) - len(signs) % 4
        one.rest = signs[end:]
        try:
            decoded = b64decode(signs[:end], validate=True)
        except BadBase64:
            one.is_damaged = True
            return
        self._out.spend(len(decoded))
        one.digest.update(decoded)  # type: ignore[attr-defined]
        one.file.write(decoded)

    def _end_of_attachment(self) -> None:
        one = self._attachment
        if one is None:
            return
        one.file.close()
        name = one.name or f"{self._note.title or 'attachment'}{suffix_for(one.mime)}"
        if one.is_damaged or one.rest:
            self._out.failed(name, f'the attachment of "{self._note.title}" is damaged')
            self.close()
            return
        digest: str = one.digest.hexdigest()  # type: ignore[attr-defined]
        if digest not in self._attached:
            path = self._out.place((self._notebook, _ATTACHMENTS), name)
            self._out.create(path, key_of(_ATTACHMENTS, digest)).close()
            one.path.replace(self._out.folder / path)
            self._attached[digest] = path
        self._media[digest] = name, one.mime
        self.close()

    def _end_of_note(self) -> None:
        note = self._note
        note.title = " ".join(note.title.split()) or "Untitled"
        path = self._out.place((self._notebook,), note.title, ".md")
        shown: set[str] = set()

        def replace(element: Element) -> str | None:
            return self._replaced(element, path, shown)

        body = markdown_of_xhtml(self._content, replace) if self._content else ""
        expected = shown_text(
            parsed_html(self._content[max(self._content.find("<en-note"), 0) :]), _is_no_prose
        )
        self._out.omissions.add_lost_words(note.title, lost_words(expected, body))
        rest = [self._link(digest, path) for digest in self._media if digest not in shown]
        tasks = [task.line() for task in self._tasks if task.title and task.group not in shown]
        note.body = "\n\n".join(part for part in (body, "\n".join(tasks), "\n\n".join(rest)) if part)
        note.tags = self._tags
        self._out.write_note(path, "", note)
        self._made[str(note.created)].append((path, note.title))

    def _replaced(self, element: Element, path: str, shown: set[str]) -> str | None:
        """Convert an Evernote-specific element, such as a checkbox, to Markdown. Return None for plain HTML.

        `path` is the note's file. `shown` collects the ids of the attachments and task lists in its text.
        """
        name = str(element.tag).rpartition("}")[2]
        if name == "en-media":
            digest = (element.get("hash") or "").lower()
            shown.add(digest)
            return self._link(digest, path) if digest in self._media else "*(missing attachment)*"
        if name == "en-todo":
            return "[x] " if element.get("checked") == "true" else "[ ] "
        if name == "en-crypt":
            return "*(encrypted in Evernote)*"
        if name == "a" and _TO_NOTE.match(element.get("href") or ""):
            title = re.sub(r"[\[\]|]", " ", "".join(element.itertext()))
            return f"[[{' '.join(title.split())}]]" if title.strip() else ""
        if name == "div" and "--en-task-group:true" in (
            style := "".join((element.get("style") or "").split())
        ):
            found = re.search(r"--en-id:([^;]+)", style)
            group = found[1] if found else ""
            shown.add(group)
            return "\n".join(task.line().removeprefix("- ") for task in self._tasks if task.group == group)
        return None  # plain HTML

    def _link(self, digest: str, beside: str) -> str:
        name, mime = self._media[digest]
        words = re.sub(r"[\[\]]", "", name)
        return f"{'!' if mime.startswith('image/') else ''}[{words}]({href(self._attached[digest], beside)})"

    def settle_keys(self) -> None:
        """Give each note an id by which a later import recognises the same note."""
        for created, notes in self._made.items():
            seen: dict[str, int] = {}
            for path, title in notes:
                number = seen[title] = seen.get(title, 0) + 1
                alone = len(notes) == 1 and created != "None"
                self._out.keys[path] = key_of(created) if alone else key_of(created, title, str(number))

    def close(self) -> None:
        """Close and delete the temporary file of an unfinished attachment."""
        if self._attachment is not None:
            self._attachment.file.close()
            self._attachment.path.unlink(missing_ok=True)
            self._attachment = None


def _is_no_prose(element: Element) -> bool:
    """Recognise encrypted text, and the notice that stands for a list of tasks."""
    return element.tag == "en-crypt" or "--en-task-group" in element.get("style", "")
