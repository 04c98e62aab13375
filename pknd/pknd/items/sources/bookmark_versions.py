"""The next version of a bookmark that an import brings again, perhaps from another program."""

import sqlite3
from collections.abc import Iterable
from dataclasses import replace

from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import cid_text
from pkn_protocol.records.model import Record
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.bookmarks import PRIVATE_TAG_PREFIX
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.items.publishing.bookmarks import read_bookmark_note
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.sources.canonical_paths import EXPORTS_ROOT
from pknd.storage.store.sources.source_files import Source

_EXPORTS_WITH_PRIVATE_TAGS = (EXPORTS_ROOT / "pinboard", EXPORTS_ROOT / "shaarli")


def merge_bookmark(
    db: sqlite3.Connection, files: BlockFiles, existing: Record, parsed: ParsedContent, *, title: str
) -> tuple[ParsedContent, str | None]:
    """Add the note and date of the user's bookmark to an imported one. Also return any warning."""
    item = body_of(existing)
    old_note = ""
    warning = None
    try:
        old_note = read_bookmark_note(db, files, item)
    except DomainError:
        warning = Notice(
            "its earlier note could not be read, and stays in the version before",
            NextStep(Step.SHOW_HISTORY, {"item": cid_text(existing.item_id)}),
        )
    if item.title in (item.url or ""):  # The old title is only the address.
        parsed = replace(parsed, title=title)
    # The date tells a later import whether it comes from the browser that had the bookmark first.
    parsed = replace(parsed, dated=existing.dated or parsed.dated)
    text = parsed.text or ""
    if not old_note or old_note in text:
        return parsed, warning
    text = old_note if text in old_note else f"{text}\n\n{old_note}"
    data = text.encode("utf-8", "replace")
    return replace(parsed, text=text, excerpt=f"{text}\n{parsed.url}", data=data, size=len(data)), warning


def find_private_tags(source: Source, tags: Iterable[str]) -> list[str]:
    """Select the tags that the program behind `source` hides. Releases up to 0.8 imported them."""
    has_private_tags = source.path.parent in _EXPORTS_WITH_PRIVATE_TAGS
    return [tag for tag in tags if has_private_tags and tag.startswith(PRIVATE_TAG_PREFIX)]


def without_private_tags(parsed: ParsedContent, source: Source) -> ParsedContent:
    if not (private_tags := find_private_tags(source, parsed.tags)):
        return parsed
    return replace(parsed, tags=tuple(tag for tag in parsed.tags if tag not in private_tags))


def private_tags_warning(source: Source, earlier_version: Record) -> str | None:
    private_tags = find_private_tags(source, body_of(earlier_version).tags)
    if not private_tags or earlier_version.audience == PRIVATE:
        return None
    return Notice(
        f"its earlier versions still show private tags ({', '.join(private_tags)})",
        NextStep(Step.DROP_VERSIONS, {"item": cid_text(earlier_version.item_id)}),
    )
