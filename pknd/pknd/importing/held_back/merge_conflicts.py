"""Check of a followed folder's files for the marks of a merge conflict, which keep a file waiting."""

import sqlite3
from pathlib import Path

from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.file_formats import NOTE_SUFFIXES
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.conflicts import count_conflict_marks, has_conflict_marks
from pknd.items.sources.carry_over import published_text
from pknd.items.sources.file_hashes import read_file_head
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.sources.source_files import (
    Source,
    SourceFile,
    audience_of_source,
    sources_with_content,
)

_CONFLICT_TEXT = "it has the marks of a merge conflict; resolve that, and it goes out by itself"
CONFLICT_IN_CODE_NOTICE = Notice(
    "its code has new marks of a merge conflict; resolve that, or say yes if it only quotes them",
    code=NoticeCode.MERGE_CONFLICT,
)
"""The reason for a file whose marks may be meant. Such a file is listed among the held-back ones."""


def find_merge_conflict(
    db: sqlite3.Connection,
    files: BlockFiles,
    path: Path,
    file: SourceFile,
    parsed: ParsedContent,
    source: Source | None,
    people: PeopleView | None,
) -> Notice | None:
    """Return why a file waits for a merge conflict, or None if it does not. Blocking.

    `source` is the file's last publication. Only marks that its text lacks count. In a new note, marks within
    code are a quotation.
    """
    if parsed.text is None or (source is not None and source.digest == file.digest):
        return None
    # The parsed text of a Markdown file lacks the front matter.
    has_complete_text = parsed.data is not None and parsed.media_type != "text/markdown"
    text = parsed.text if has_complete_text else read_file_head(path).decode("utf-8", "replace")
    if "\0" in text:
        text = parsed.text  # The file is in UTF-16.
    if not has_conflict_marks(text, is_note=False):
        return None
    is_in_code = not has_conflict_marks(text, is_note=path.name.lower().endswith(NOTE_SUFFIXES))
    if source is None:
        return None if is_in_code else Notice(_CONFLICT_TEXT, code=NoticeCode.MERGE_CONFLICT)
    if count_conflict_marks(text) <= count_conflict_marks(published_text(db, files, source)):
        return None
    if is_in_code:
        has_moved_here = file.content != source.file.content and sources_with_content(db, file.content or b"")
        return None if has_moved_here else CONFLICT_IN_CODE_NOTICE
    audience = audience_of_source(db, source)
    step = None
    if audience is not None and people is not None:
        facts = {"file": format_path(path), "audience": audience_label(people, audience)}
        step = NextStep(Step.IMPORT_FOR, facts)
    return Notice(_CONFLICT_TEXT, step, NoticeCode.MERGE_CONFLICT)
