"""The limit on files that their own program would not publish, because they lack its mark."""

import re
import sqlite3
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path

from pkn_system import presence
from pknd.formats.capture.files.program_rules import SETTINGS_ENTRIES, NoteProgram, read_program_rules
from pknd.formats.capture.sites.sources import read_site_file
from pknd.importing.job import ImportJob
from pknd.importing.limits import AtMost, Cause, Limit, NoNewReaders
from pknd.importing.scan import ImportScan, ScannedFile
from pknd.items.publishing.attachments import MARKUP_SUFFIXES
from pknd.items.sources.carry_over import published_text
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.records.items.properties import properties_of

_NOTE_HEAD_BYTES = 16_384
_FIRST_BLOCK_END = re.compile(r"\n(?:[ \t]*\n|[ \t]*[-*] )")


def limit_unmarked_files(
    db: sqlite3.Connection, job: ImportJob, scan: ImportScan
) -> Iterator[tuple[int, Limit]]:
    """Give no new readers to such files, unless the user names them or a shared note shows them. Blocking.

    Deleting the mark is how these programs unpublish a note, so it counts as `draft: true` does.
    """

    @cache
    def find_program(folder: Path) -> NoteProgram | None:
        with suppress(OSError):  # The files below unreadable settings wait.
            names = [name for name in SETTINGS_ENTRIES if presence.entry_exists(folder / name)]
            for program, rules in read_program_rules(str(folder), names):
                if rules.needs_mark:
                    return program
        return None if folder == folder.parent else find_program(folder.parent)

    # When a folder gets more readers, pkn names the files, and not the user.
    named_paths = scan.named_paths if job.unmoved_paths is None else ()
    # A private upload may be shared later, when its file is gone.
    is_upload = scan.is_upload
    for number, scanned in scan.files.items():
        stays_private = not is_upload and scan.verdict(number).audience == PRIVATE
        if scanned.stated_audience or scanned.export_match or stays_private:
            continue
        path = scan.converted.conversions.path_on_disk(scan.path(number))
        program = find_program(path.parent)
        if program is None:
            continue
        is_note = path.name.lower().endswith(MARKUP_SUFFIXES)
        if is_note and _has_mark(read_site_file(path, _NOTE_HEAD_BYTES), program):
            continue
        reason = f'{program.name} publishes only notes with "{program.mark}"'
        if is_note and _was_shared_with_mark(db, job, scanned, program):
            yield number, AtMost(Cause.UNMARKED, reason, PRIVATE)
        elif path not in named_paths:
            yield number, NoNewReaders(Cause.UNMARKED, reason)


def _was_shared_with_mark(
    db: sqlite3.Connection, job: ImportJob, scanned: ScannedFile, program: NoteProgram
) -> bool:
    source = scanned.source
    if source is None or scanned.old_audience == PRIVATE:
        return False
    # A mark that was typed in pkn has never been in the file.
    has_new_fields = source.file.front_matter != scanned.file.front_matter
    if has_new_fields and _has_mark(f"---\n{properties_of(db, source.item)}", program):
        return True
    return scanned.is_changed and _has_mark(published_text(db, job.env.store.files, source), program)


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
