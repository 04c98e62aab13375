"""Marks that ask for a note to be published: pkn's `audience: public`, and those of Logseq and Quartz.

Deleting the mark unpublishes the note, so that counts as `draft: true` does.
"""

import os
import re
import sqlite3
from contextlib import suppress
from functools import cache
from pathlib import Path

from pknd.formats.capture.files.program_rules import SETTINGS_ENTRIES, NoteProgram, read_program_rules
from pknd.formats.capture.sites.sources import read_site_file
from pknd.items.publishing.attachments import MARKUP_SUFFIXES
from pknd.items.sources.carry_over import published_text
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.properties import properties_of
from pknd.storage.store.sources.source_files import Source, SourceFile, audience_of_source

_NOTE_HEAD_BYTES = 16_384
_FIRST_BLOCK_END = re.compile(r"\n(?:[ \t]*\n|[ \t]*[-*] )")


class PublicMarks:
    """Checker of files that state no audience. Each method returns a reason for the user, and blocks."""

    def __init__(self, db: sqlite3.Connection, blocks: BlockFiles) -> None:
        self._db = db
        self._blocks = blocks
        self._program_of = cache(self._find_program)

    def find_lack(self, path: Path) -> str | None:
        """Tell why a file's own program would not publish it."""
        program = self._program_of(path.parent)
        if program is None or (_is_note(path) and _has_mark(read_site_file(path, _NOTE_HEAD_BYTES), program)):
            return None
        return f'{program.name} publishes only notes with "{program.mark}"'

    def find_loss(self, source: Source, file: SourceFile, path: Path, usual_audience: str) -> str | None:
        """Tell which mark a shared note has lost. A new file at its `path` would get `usual_audience`."""
        if source.file.says_public and audience_of_source(self._db, source) == PUBLIC != usual_audience:
            return 'it no longer says "audience: public"'
        program = self._program_of(path.parent) if _is_note(path) else None
        if program is None or audience_of_source(self._db, source) == PRIVATE:
            return None
        return self.find_lack(path) if self._had_mark(source, file, program) else None

    def _had_mark(self, source: Source, file: SourceFile, program: NoteProgram) -> bool:
        # A mark that was typed in pkn has never been in the file.
        has_new_fields = source.file.front_matter != file.front_matter
        if has_new_fields and _has_mark(f"---\n{properties_of(self._db, source.item)}", program):
            return True
        is_changed = source.digest != file.digest
        return is_changed and _has_mark(published_text(self._db, self._blocks, source), program)

    def _find_program(self, folder: Path) -> NoteProgram | None:
        names = [name for name in SETTINGS_ENTRIES if os.path.lexists(folder / name)]
        with suppress(OSError):  # The files below unreadable settings wait.
            for program, rules in read_program_rules(str(folder), names):
                if rules.needs_mark:
                    return program
        return None if folder == folder.parent else self._program_of(folder.parent)


def _is_note(path: Path) -> bool:
    return path.name.lower().endswith(MARKUP_SUFFIXES)


def _has_mark(text: str, program: NoteProgram) -> bool:
    """Tell whether a note's own fields have the mark. That of a later block does not publish the page."""
    text = text.lstrip()
    if text.startswith("---"):
        # In YAML, `#` begins a comment, and an indented key belongs to another.
        fields, line_start = text.partition("\n---")[0], ""
    else:
        fields, line_start = _FIRST_BLOCK_END.split(text, maxsplit=1)[0], r"[-*: \t]*(?:#\+)?"
    name = program.mark.partition(":")[0]
    return re.search(rf"(?im)^{line_start}{name}::? *[\"']?true\b", fields) is not None
