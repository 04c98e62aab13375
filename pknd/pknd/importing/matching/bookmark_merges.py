"""Decision on a bookmark that an export brings and that the user already has.

A browser's export does not name its browser, so a bookmark may have tags and notes from several programs. An
import then only adds to the bookmark. Neither side's tags or note may gain readers by that.
"""

import sqlite3
from contextlib import suppress
from dataclasses import replace

from pkn_protocol.control.kinds import Kind
from pkn_protocol.pages.history import body_of
from pknd.base.errors import DomainError
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.items.publishing.bookmarks import read_bookmark_note
from pknd.items.sources.bookmark_versions import find_private_tags
from pknd.items.sources.files import MERGED_BOOKMARK_DIGEST
from pknd.items.sources.planning import AudienceRules
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.sources.canonical_paths import EXPORTS_ROOT, is_export_entry
from pknd.storage.store.sources.source_files import Source, SourceFile, sources_of

_BROWSER_EXPORTS = EXPORTS_ROOT / "browser"
UNMERGED_BOOKMARK = OmissionKind(
    "bookmark that you already share more widely",
    "bookmarks that you already share more widely",
    "the new tags and notes are left out",
    "to add them, import the file for the same readers",
)


def prepare_merge(
    db: sqlite3.Connection,
    files: BlockFiles,
    source: Source,
    file: SourceFile,
    parsed: ParsedContent,
    rules: AudienceRules,
) -> Source | None:
    """Return `source` with a digest that says whether its item stays, is replaced or is merged with the file.

    Return None if the file must be left out, because its tags or note would get more readers than it allows.
    """
    is_bookmark = parsed.kind is Kind.BOOKMARK and is_export_entry(file.path)
    if not is_bookmark or (current := current_version(db, source.item)) is None:
        return source
    old_audience = current.record.audience or PUBLIC
    keeps_audience = rules.decide(old_audience)[0] == old_audience
    if keeps_audience and source.digest == file.digest:
        return source
    has_one_origin = [known.path for known in sources_of(db, source.item)] == [file.path]
    if has_one_origin and file.path.parent != _BROWSER_EXPORTS:
        return source

    item = body_of(current.record)
    note = parsed.text or ""
    old_note = None
    with suppress(DomainError):  # The merge warns of an unreadable note.
        old_note = read_bookmark_note(db, files, item)
    merged_source = replace(source, file=replace(source.file, digest=MERGED_BOOKMARK_DIGEST))
    if not keeps_audience:
        has_all = old_note is not None and old_note in note and set(item.tags) <= set(parsed.tags)
        return replace(source, file=replace(source.file, digest=file.digest)) if has_all else merged_source

    # Each browser notes when it got the bookmark.
    is_first_browser = source.digest != MERGED_BOOKMARK_DIGEST and parsed.dated == current.record.dated
    adds_content = note not in (old_note or "") or not set(parsed.tags) <= set(item.tags)
    if adds_content and widens_audience(rules.decide(None)[0], old_audience, rules.people):
        return None
    is_corrected = parsed.url != item.url or find_private_tags(source, item.tags)
    if adds_content or is_corrected or (is_first_browser and parsed.title != item.title):
        return merged_source
    return replace(source, file=replace(source.file, digest=file.digest))
