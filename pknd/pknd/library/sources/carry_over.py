"""Preservation of the metadata that the user set in pkn, when a changed file is published again.

This covers title, kind, language, date and tags. A value written in the file itself wins.
"""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Iterator
from dataclasses import replace
from itertools import product
from pathlib import Path

from pkn_protocol.records.hidden import inserted
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.believed import is_text
from pkn_protocol.text.languages import guess_language
from pkn_protocol.text.sketch import item_text
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_text
from pknd.formats.capture.parsed_content import REFERENCE_ABOVE_BYTES, ItemKind, ParsedContent, first_line
from pknd.formats.capture.syntax.comments import without_comments
from pknd.library.contents.hidden_comments import insertions_of
from pknd.library.publishing.drafts import analysed_part
from pknd.library.sources.files import digest_of
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import read_whole

_TITLED = ("text/markdown", "text/html")
"""Media types that can state a title. Other texts are titled by their first line or their file name."""
_ANY_HEADING = re.compile(r"^#{1,6}[ \t]+(.+?)[ \t]*#*[ \t]*$", re.MULTILINE)
"""The pattern by which earlier releases found a title. It also matches a heading inside a code block."""
_HASHED_BYTES = 4 * 1024 * 1024
"""Limit on the bytes hashed while guessing which metadata the old file stated."""


def carried(
    db: sqlite3.Connection,
    files: BlockFiles,
    parsed: ParsedContent,
    path: Path,
    *,
    came: Record,
    newest: Record,
    digest: bytes,
    default_lang: str,
) -> ParsedContent:
    """Add the metadata that the user set in pkn, such as an edited title, to a parsed file.

    `came` is the version last published from the file, and `digest` is the file's hash at that time.
    """
    item, latest = came.body, newest.body
    if not isinstance(item, Item) or not isinstance(latest, Item):
        return parsed
    old = stored_text(db, files, came)
    if old is None:
        # Such a file says nothing of itself; its title is its name.
        name = parsed.title if parsed.url is not None else item.name
        old = alone = replace(parsed, title=name or parsed.title, tags=(), dated=None, lang=None)
    else:
        alone = _as_it_was(old, came, item, path, digest) or old
        if newest is came and _says_all(alone, came, item):
            return parsed
    called = _plain(alone.title) != latest.title
    titles_itself = parsed.media_type in _TITLED and parsed.title != old.title
    # A wiki's page may have its title from its name.
    titles_itself = titles_itself and bool(parsed.stated_title or parsed.title != alone.title)
    kind = ItemKind(newest.kind)
    dropped = set(item.tags) - set(latest.tags)
    said = tuple(tag for tag in latest.tags if tag not in alone.tags)
    return replace(
        parsed,
        title=latest.title if called and not titles_itself else parsed.title,
        is_title_given=False if titles_itself else None,
        kind=kind if kind is not alone.kind and parsed.kind is old.kind else parsed.kind,
        tags=tuple(dict.fromkeys((*(tag for tag in parsed.tags if tag not in dropped), *said))),
        lang=parsed.lang or (_given_language(old, latest, default_lang) if alone.lang is None else None),
        dated=newest.dated if parsed.dated is None and newest.dated != alone.dated else parsed.dated,
    )


def stored_text(db: sqlite3.Connection, files: BlockFiles, record: Record) -> ParsedContent | None:
    """Load the stored text of a version, and parse it like a file without front matter."""
    item = record.body
    payload = item.payload if isinstance(item, Item) else None
    if (
        not isinstance(item, Item)
        or payload is None
        or payload.size > REFERENCE_ABOVE_BYTES
        or not is_text(payload)
    ):
        return None
    try:
        data = inserted(read_whole(db, files, payload), insertions_of(db, record))
        return replace(capture_text(Path(item.name or ""), data, len(data)), data=data)
    except (DomainError, LookupError, ValueError, OriginalChanged):
        return None


def _as_it_was(
    old: ParsedContent, came: Record, item: Item, path: Path, digest: bytes
) -> ParsedContent | None:
    """Rebuild a file as it was when the user last published it."""
    # Guess the file's metadata until the hash matches.
    tries = max(16, _HASHED_BYTES // (len(old.data or b"") + 1024))
    for number, one in enumerate(_readings(old, came, item)):
        if number >= tries:
            return None
        if digest_of(path, one) == digest:
            return one
    return None


def _readings(old: ParsedContent, came: Record, item: Item) -> Iterator[ParsedContent]:
    """Yield guesses at the metadata that a file had when it was last published. The best guess is first."""
    media_type = old.media_type if item.payload is None else item.payload.type
    text = old.text or ""
    heading = _ANY_HEADING.search(text)
    titles = (
        item.title,
        old.title,
        Path(item.name or "").stem,
        heading[1].strip() if heading else first_line(text),
    )
    tags = [item.tags[:length] for length in range(len(item.tags), -1, -1)]
    for kind, dated, title, lang, tagged in product(
        dict.fromkeys((ItemKind(came.kind), old.kind)),
        dict.fromkeys((came.dated, old.dated, None)),
        dict.fromkeys(titles),
        dict.fromkeys((None, item.lang)),
        tags,
    ):
        yield replace(
            old,
            kind=kind,
            title=title,
            media_type=media_type,
            tags=tagged,
            lang=lang,
            dated=dated,
            url=item.url,
        )


def _says_all(alone: ParsedContent, came: Record, item: Item) -> bool:
    """Tell whether a published version and a parsed file have the same title, kind, tags and date."""
    return (_plain(alone.title), alone.kind, alone.tags, alone.dated) == (
        item.title,
        came.kind,
        item.tags,
        came.dated,
    )


def _plain(title: str) -> str:
    return " ".join(title.split())


def _given_language(old: ParsedContent, item: Item, default_lang: str) -> str | None:
    """Return the language that the user chose for a version. A detected language does not count."""
    if old.text is None or item.lang is None:
        return item.lang
    found = guess_language(
        item_text(item.title, analysed_part(without_comments(old.text, old.media_type)), item.url),
        default_lang,
    )
    return None if found == item.lang else item.lang
