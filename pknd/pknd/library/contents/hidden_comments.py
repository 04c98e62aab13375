"""Keeps an author's hidden comments, such as `<!-- -->`, out of the text that readers get."""

from __future__ import annotations

import sqlite3
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import accumulate
from pathlib import Path

from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import Insertion, inserted, read_insertions
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.text.matching import LineMatcher, TooDifferent
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.files.media_types import text_type
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.parsed_content import WHOLE_NOTE_BYTES, CaptureError, ParsedContent
from pknd.formats.capture.syntax.comments import (
    HTML,
    MARKDOWN,
    MARKS,
    comment_spans,
    comments_in,
    former_comment_spans,
    joined_spans,
    without_comments,
    without_spans,
)
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.hidden import hidden_records
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.version_list import last_by

_READ_BYTES = 1024 * 1024


def split(data: bytes, media_type: str | None, *, as_before: bool = False) -> tuple[bytes, list[Insertion]]:
    """Separate a text's hidden comments, such as `<!-- -->`, from the part that readers get.

    `as_before` also takes out all that pkn 0.4.0 took for a comment.
    """
    text = data.decode("utf-8", "surrogateescape")
    shared, found, done = bytearray(), [], 0
    former = former_comment_spans(text) if as_before else []
    for begin, end in joined_spans([*comment_spans(text, media_type), *former]):
        shared += text[done:begin].encode("utf-8", "surrogateescape")
        found.append((len(shared), text[begin:end].encode("utf-8", "surrogateescape")))
        done = end
    return (bytes(shared) + text[done:].encode("utf-8", "surrogateescape") if found else data), found


def for_others(parsed: ParsedContent, *, as_before: bool = False) -> tuple[ParsedContent, list[Insertion]]:
    """Take the hidden comments, such as `<!-- -->`, out of content that is about to be shared. Blocking.

    Raises:
        CaptureError: the file cannot be read.
    """
    path = parsed.path
    # A large text in another encoding is captured as bytes.
    kind = text_type(path.name) if path is not None and parsed.text is None else parsed.media_type
    if kind not in (MARKDOWN, HTML):
        return parsed, []
    data, found = split(
        parsed.data or b"" if path is None else _read_if_marked(path), kind, as_before=as_before
    )
    if not found:
        return parsed, []
    title, excerpt = parsed.title, parsed.excerpt
    for _, comment in found:
        title = title.replace(comment.decode("utf-8", "replace").strip(), "")
    if excerpt and kind == MARKDOWN:
        excerpt = None if as_before else _shared_excerpt(parsed.text or "", excerpt)
    shared = replace(
        parsed,
        title=title,
        text=None if parsed.text is None else data.decode("utf-8-sig", "replace"),
        excerpt=excerpt,
        data=data,
        path=None,
        is_copied=False,
        size=len(data),
    )
    return shared, found


def _shared_excerpt(text: str, excerpt: str) -> str:
    if not text.endswith(excerpt):
        return without_comments(excerpt)
    # It may begin within a comment.
    skipped = len(text) - len(excerpt)
    spans = comment_spans(text, MARKDOWN)
    return without_spans(
        excerpt, [(max(begin - skipped, 0), end - skipped) for begin, end in spans if end > skipped]
    )


def insertions_of(db: sqlite3.Connection, record: Record) -> list[Insertion]:
    """List the hidden comments, such as `<!-- -->`, that pkn removed from a text before sharing it."""
    return read_insertions(one.record for one in hidden_records(db, record.item_id, record.id))


def former_comments(parsed: ParsedContent) -> set[bytes]:
    """Collect the passages that pkn 0.4.0 hid, and that are no comments today."""
    text = (parsed.text or "") if parsed.media_type == MARKDOWN else ""
    spans = former_comment_spans(text)
    if not spans:
        return set()
    passages = {text[begin:end].strip() for begin, end in spans} - set(comments_in(text))
    return {passage.encode("utf-8", "replace") for passage in passages}


def was_hidden(db: sqlite3.Connection, passages: set[bytes], items: Iterable[Cid], me: AuthorId) -> bool:
    """Tell whether the user's last version of one of the items hid one of the passages.

    Only their beginnings count, or a changed word in a passage would reveal the others.
    """
    beginnings = tuple({passage[: len("%%i in (")] for passage in passages})
    own = (held for item in items for held in last_by(db, item, me, state_of(db, item).heads))
    return any(
        hidden.strip().startswith(beginnings) for held in own for _, hidden in insertions_of(db, held.record)
    )


def as_written(db: sqlite3.Connection, record: Record, text: str) -> str:
    """Put the author-only comments (`<!-- -->`) back into a text that the user published without them."""
    found = insertions_of(db, record)
    return inserted(text.encode(), found).decode("utf-8", "replace") if found else text


def own_text(db: sqlite3.Connection, files: BlockFiles, held: StoredRecord, text: str, me: AuthorId) -> str:
    """Put the user's hidden comments, such as `<!-- -->`, back into a shared text."""
    if held.record.author == me:
        return as_written(db, held.record, text)
    return with_earlier_comments(db, files, [held], text, me)


def with_earlier_comments(
    db: sqlite3.Connection, files: BlockFiles, bases: Sequence[StoredRecord], text: str, me: AuthorId
) -> str:
    """Copy the user's hidden comments (`<!-- -->`) from an item's earlier versions into its edited `text`."""
    query = "SELECT 1 FROM record WHERE item = ? AND kind = ? LIMIT 1"
    if db.execute(query, (bases[0].record.item_id, HIDDEN)).fetchone() is None:
        return text
    last = last_by(db, bases[0].record.item_id, me, [one.record.id for one in bases])
    item = bases[0].record.body
    kind = item.payload.type if isinstance(item, Item) and item.payload is not None else None
    shared, typed = split(text.encode("utf-8", "replace"), kind)
    shifted = list(typed)
    for own in last:
        known = {comment.strip() for _, comment in shifted}
        if missing := [one for one in insertions_of(db, own.record) if one[1].strip() not in known]:
            before = read_text(db, files, own, most=SHOWN_TEXT_BYTES) or ""
            shifted += _shifted(missing, before.encode(), shared)
    return text if shifted == typed else _with_comments(shared, shifted, kind) or text


def with_comments_of(own: str, changed: str, media_type: str | None) -> str:
    """Copy the hidden comments (`<!-- -->`) of the text `own` into `changed`, an edit that has none.

    A comment is kept even if its line was deleted.
    """
    before, comments = split(own.encode("utf-8", "replace"), media_type)
    after = changed.encode("utf-8", "replace")
    return _with_comments(after, list(_shifted(comments, before, after)), media_type) or changed


def _with_comments(shared: bytes, shifted: Sequence[Insertion], kind: str | None) -> str | None:
    # A comment that has come to lie in code would be published with the next edit.
    for places in (sorted(shifted, key=lambda one: one[0]), [(0, _as_line(one)) for _, one in shifted]):
        whole = (data := inserted(shared, places)).decode("utf-8", "replace")
        if split(data, kind)[0] == shared and stays_hidden(whole, [whole], kind):
            return whole
    return None


def stays_hidden(text: str, sources: Sequence[str], media_type: str | None) -> bool:
    """Tell whether a merged `text` still hides every `<!-- -->` or `%%` comment of the texts it came from.

    Another person's edit can put a comment inside a code block, where it would be published.
    """
    comments = {comment for source in sources for comment in comments_in(source, media_type)}
    if not comments:
        return True
    body = read_front_matter(text).body if media_type == MARKDOWN else text
    after, *before = (without_comments(one, media_type) for one in (body, *sources))
    lines = {line.strip() for comment in comments for line in comment.split("\n")} - {""}
    return all(after.count(line) <= sum(one.count(line) for one in before) for line in lines)


def _shifted(insertions: Sequence[Insertion], before: bytes, after: bytes) -> Iterator[Insertion]:
    """Work out where the hidden comments of the text `before` belong in its edited form `after`.

    A comment whose line has changed goes below the nearest unchanged line above it.
    """
    old, new = before.split(b"\n"), after.split(b"\n")
    old_starts, new_starts = ([0, *accumulate(len(line) + 1 for line in lines[:-1])] for lines in (old, new))
    same: dict[int, int] = {}
    with suppress(TooDifferent):
        texts = [[line.rstrip(b"\r").decode("latin-1") for line in lines] for lines in (old, new)]
        blocks = LineMatcher(None, texts[0], texts[1]).get_matching_blocks()
        same = {one.a + step: one.b + step for one in blocks for step in range(one.size)}
    kept = sorted(same)
    for at, comment in insertions:
        line = bisect_right(old_starts, at) - 1
        if line in same:
            yield new_starts[same[line]] + at - old_starts[line], comment
        else:
            above = bisect_right(kept, line)
            yield new_starts[min(same[kept[above - 1]] + 1, len(new) - 1) if above else 0], _as_line(comment)


def _as_line(comment: bytes) -> bytes:
    comment = comment.strip()
    closing = b"%%" if comment.startswith(b"%%") else b"-->"
    return comment + (b"" if comment.endswith(closing) else b"\n" + closing) + b"\n"


def _read_if_marked(path: Path) -> bytes:
    """Read a whole file if it may have hidden comments (`<!--` or `%%`). Otherwise return empty bytes."""
    try:
        with open_regular(path) as file:
            window = b""
            while not any(mark.encode() in window for mark in MARKS):
                if not (part := file.read(_READ_BYTES)):
                    return b""
                window = window[-3:] + part
            file.seek(0)
            data = file.read(WHOLE_NOTE_BYTES + 1)
    except OSError as error:
        raise CaptureError("unreadable", f"{shown(path)} cannot be read: {error.strerror}") from error
    if len(data) > WHOLE_NOTE_BYTES:
        raise CaptureError(
            "too-large",
            f"{shown(path)} is too large to take its hidden comments out",
            "split it, or give it the suffix .txt to share all of it",
        )
    return data
