"""Preservation of the metadata that the user set in pkn, when a changed file is published again.

This covers title, kind, language, date and tags. A value written in the file itself wins.
"""

import re
import sqlite3
from collections.abc import Iterator
from dataclasses import replace
from itertools import product
from pathlib import Path

from pkn_protocol.control.kinds import Kind
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.hidden import inserted
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.believed import is_text
from pkn_protocol.text.languages import guess_language
from pkn_protocol.text.sketch import item_text
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_text
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES, ParsedContent, first_line
from pknd.formats.capture.syntax.comments import without_comments
from pknd.items.contents.hidden_comments import insertions_of
from pknd.items.publishing.drafts import analysed_part
from pknd.items.sources.files import digest_of_file
from pknd.items.sources.renamed_tags import apply_renamings
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import read_payload
from pknd.storage.store.records.lookup import get_record, stored_versions
from pknd.storage.store.sources.source_files import Source

_TITLED_MEDIA_TYPES = ("text/markdown", "text/html")
"""Media types that can state a title. Other texts are titled by their first line or their file name."""
_LEGACY_HEADING_PATTERN = re.compile(
    r"^#{1,6}[ \t]++(.+?)(?<![ \t])[ \t]*+(?:(?<!#)#++)?[ \t]*+$", re.MULTILINE
)
"""The pattern by which earlier releases found a title. It also matches a heading inside a code block."""
_MAX_HASHED_BYTES = 4 * 1024 * 1024
"""Most bytes that `_reconstruct_old_file` hashes, summed over its guesses at a file's old metadata."""


def carry_over_metadata(
    db: sqlite3.Connection,
    files: BlockFiles,
    parsed: ParsedContent,
    path: Path,
    *,
    file_version: Record,
    newest: Record,
    digest: bytes,
    default_lang: str,
) -> ParsedContent:
    """Add the metadata that the user set in pkn, such as an edited title, to a parsed file.

    `file_version` is the version last published from the file, and `digest` is the file's hash at that time.
    """
    item = file_version.body
    newest_item = newest.body
    if not isinstance(item, Item) or not isinstance(newest_item, Item):
        return parsed
    old_text = parse_stored_text(db, files, file_version)
    old_titles = set[str]()
    if old_text is None:
        # Such a file has no metadata of its own, so its name is its title.
        name = parsed.title if parsed.url is not None else item.name
        old_text = old_file = replace(parsed, title=name or parsed.title, tags=(), dated=None, lang=None)
    else:
        old_file = _reconstruct_old_file(old_text, file_version, item, path, digest, parsed) or old_text
        if old_file is old_text and newest_item.own_title:
            # An upload leaves no digest, so any version may have the title that its file stated.
            old_titles = {body_of(stored.record).title for stored in stored_versions(db, newest.item_id)}
        if newest is file_version and _has_same_metadata(old_file, file_version, item):
            return parsed
    is_retitled = _collapse_whitespace(old_file.title) != newest_item.title
    old_titles.update(_collapse_whitespace(file.title) for file in (old_text, old_file))
    has_new_own_title = (
        parsed.media_type in _TITLED_MEDIA_TYPES and _collapse_whitespace(parsed.title) not in old_titles
    )
    kind = Kind(newest.kind)
    old_tags, new_tags = (apply_renamings(db, file.tags, newest_item.tags) for file in (old_file, parsed))
    removed_tags = {*item.tags, *old_tags} - set(newest_item.tags)
    added_tags = tuple(tag for tag in newest_item.tags if tag not in old_tags)
    return replace(
        parsed,
        title=newest_item.title if is_retitled and not has_new_own_title else parsed.title,
        is_title_given=False if has_new_own_title else None,
        kind=kind if kind is not old_file.kind and parsed.kind is old_text.kind else parsed.kind,
        tags=tuple(dict.fromkeys((*(tag for tag in new_tags if tag not in removed_tags), *added_tags))),
        lang=parsed.lang
        or (_chosen_language(old_text, newest_item, default_lang) if old_file.lang is None else None),
        dated=newest.dated if parsed.dated is None and newest.dated != old_file.dated else parsed.dated,
    )


def parse_stored_text(db: sqlite3.Connection, files: BlockFiles, record: Record) -> ParsedContent | None:
    """Load the stored text of a version, and parse it like a file without front matter."""
    item = record.body
    payload = item.payload if isinstance(item, Item) else None
    if (
        not isinstance(item, Item)
        or payload is None
        or payload.size > LARGE_FILE_BYTES
        or not is_text(payload)
    ):
        return None
    try:
        data = inserted(read_payload(db, files, payload), insertions_of(db, record))
        return replace(capture_text(Path(item.name or ""), data, len(data)), data=data)
    except DomainError, LookupError, ValueError, OriginalChanged:
        return None


def published_text(db: sqlite3.Connection, files: BlockFiles, source: Source) -> str:
    """Return the text that was last published from a file. It is empty if the store has no such text."""
    version = get_record(db, source.record)
    parsed = None if version is None else parse_stored_text(db, files, version.record)
    return "" if parsed is None else (parsed.text or "").strip()


def _reconstruct_old_file(
    old_text: ParsedContent,
    file_version: Record,
    item: Item,
    path: Path,
    digest: bytes,
    new_file: ParsedContent,
) -> ParsedContent | None:
    """Rebuild a file as it was when the user last published it. `new_file` is what it has now."""
    # Guess the file's metadata until the hash matches.
    max_guesses = max(16, _MAX_HASHED_BYTES // (len(old_text.data or b"") + 1024))
    for number, guess in enumerate(_guess_old_metadata(old_text, file_version, item, new_file)):
        if number >= max_guesses:
            return None
        if digest_of_file(path, guess) == digest:
            return guess
    return None


def _guess_old_metadata(
    old_text: ParsedContent, file_version: Record, item: Item, new_file: ParsedContent
) -> Iterator[ParsedContent]:
    """Yield guesses at the metadata that a file had when it was last published. The best guess is first."""
    media_type = old_text.media_type if item.payload is None else item.payload.type
    text = old_text.text or ""
    heading = _LEGACY_HEADING_PATTERN.search(text)
    titles = (
        item.title,
        new_file.title,
        old_text.title,
        Path(item.name or "").stem,
        heading[1].strip() if heading else first_line(text),
    )
    # The file may still have a tag that the user has removed from its item.
    tag_guesses = dict.fromkeys(
        (item.tags, new_file.tags, *(item.tags[:count] for count in reversed(range(len(item.tags)))))
    )
    for kind, dated, title, lang, tags in product(
        dict.fromkeys((Kind(file_version.kind), old_text.kind)),
        dict.fromkeys((file_version.dated, old_text.dated, None)),
        dict.fromkeys(titles),
        dict.fromkeys((None, item.lang)),
        tag_guesses,
    ):
        yield replace(
            old_text,
            kind=kind,
            title=title,
            media_type=media_type,
            tags=tags,
            lang=lang,
            dated=dated,
            url=item.url,
        )


def _has_same_metadata(old_file: ParsedContent, file_version: Record, item: Item) -> bool:
    """Tell whether a published version and a parsed file have the same title, kind, tags and date."""
    return (_collapse_whitespace(old_file.title), old_file.kind, old_file.tags, old_file.dated) == (
        item.title,
        file_version.kind,
        item.tags,
        file_version.dated,
    )


def _collapse_whitespace(title: str) -> str:
    return " ".join(title.split())


def _chosen_language(old_text: ParsedContent, item: Item, default_lang: str) -> str | None:
    """Return the language that the user chose for a version. A detected language does not count."""
    if old_text.text is None or item.lang is None:
        return item.lang
    detected_language = guess_language(
        item_text(item.title, analysed_part(without_comments(old_text.text, old_text.syntax)), item.url),
        default_lang,
    )
    return None if detected_language == item.lang else item.lang
