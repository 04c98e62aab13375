"""Matching of one file to the remembered held-back files, by its path, identity or content."""

import sqlite3
from collections.abc import Sequence

from pknd.importing.held_back.templates import TemplateFinder
from pknd.items.sources.file_hashes import FileHashes
from pknd.items.sources.files import is_distinctive
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.held_back import Extent, HeldBackFile, Reason, find_held_back
from pknd.storage.store.sources.source_files import sources_with_content

REASONS_FROM_EXISTING_ITEMS = (Reason.NARROWER, Reason.DUPLICATE)


def find_held_back_rows(
    db: sqlite3.Connection,
    hashes: FileHashes,
    body_digest: bytes = b"",
    *,
    is_new: bool,
    is_name_reused: bool = False,
) -> list[HeldBackFile]:
    """Find the rows in the table of held-back files that match a file.

    `body_digest` is the digest of the file's text without its front matter. `is_name_reused` means that the
    published file which had this path is gone.
    """
    rows = []
    for row in find_held_back(
        db, hashes.path_hash, hashes.identity, hashes.content, body_digest if hashes.content else b""
    ):
        has_content = (
            bool(row.content)
            and row.content in (hashes.content, body_digest)
            and not hashes.is_older_than(row)
        )
        has_identity = row.identity is not None and row.identity == hashes.identity
        if row.reason == Reason.NARROWER and row.place == hashes.path_hash and not is_new:
            # Its item says who reads it now.
            has_identity = False
        has_path = row.holds_place and row.place == hashes.path_hash
        if is_name_reused and row.reason == Reason.NARROWER:
            has_path = False
        if row.extent == Extent.FILE and (has_content or has_identity or has_path):
            rows.append(row)
    return rows


def is_copy_of(row: HeldBackFile, hashes: FileHashes) -> bool:
    """Tell whether a file matches a row by its content alone."""
    has_identity = row.identity is not None and row.identity == hashes.identity
    return row.extent == Extent.FILE and row.place != hashes.path_hash and not has_identity


def has_template_text(
    db: sqlite3.Connection, hashes: FileHashes, body_digest: bytes, templates: TemplateFinder
) -> bool:
    """Tell whether a file has the text of a template, be that ignored or published."""
    rows = find_held_back(db, b"", None, hashes.content, body_digest)
    sources = sources_with_content(db, body_digest) if body_digest else []
    return any(row.reason == Reason.TEMPLATE for row in rows) or any(
        templates.is_template(source.path) for source in sources
    )


def without_short_templates(rows: Sequence[HeldBackFile], hashes: FileHashes) -> list[HeldBackFile]:
    """Drop the rows that a copy of a template matches, if the text is so short that it tells nothing."""
    return [
        row for row in rows if not is_copy_of(row, hashes) or not row.content or is_distinctive(row.content)
    ]


def build_lasting_row(
    hashes: FileHashes, causes: Sequence[HeldBackFile], *, is_template: bool, is_from_template: bool
) -> HeldBackFile | None:
    """Build a row for a file that needs consent, so that it still does after an edit or a renaming.

    `causes` are the rows that the file matched. Return None if the file waits only for having a template's
    text. Such a copy is meant to be filled in, even if a held-back note has the same text.
    """
    lasting_causes = [
        row
        for row in causes
        if not (is_from_template and (row.reason == Reason.TEMPLATE or is_copy_of(row, hashes)))
    ]
    if not lasting_causes:
        return None
    cause = min(lasting_causes, key=lambda row: row.audience != PRIVATE)
    reason = cause.reason
    if reason in REASONS_FROM_EXISTING_ITEMS:
        reason = Reason.DUPLICATE
    elif reason == Reason.IGNORED and is_template:
        reason = Reason.TEMPLATE
    elif reason == Reason.TEMPLATE and not is_template:
        # The file may have been filled in, so its text is no template's.
        reason = Reason.IGNORED
    return hashes.to_held_back_row(reason, cause.audience)
