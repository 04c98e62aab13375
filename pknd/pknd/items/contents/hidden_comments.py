"""Removal and restoration of an author's hidden comments, such as `<!-- -->`, which readers must not get."""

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
from pknd.formats.capture.files.media_types import text_media_type
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.parsed_content import MAX_NOTE_BYTES, CaptureError, ParsedContent
from pknd.formats.capture.syntax.comments import (
    COMMENT_OPENERS,
    MARKDOWN,
    SYNTAXES_WITH_COMMENTS,
    comment_spans,
    comments_in,
    legacy_comment_spans,
    merge_spans,
    without_comments,
    without_spans,
)
from pknd.formats.capture.syntax.org import ORG, text_syntax
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.items.hidden_comments import hidden_records
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import latest_versions_by
from pknd.storage.store.records.lookup import StoredRecord

_READ_CHUNK_BYTES = 1024 * 1024


def syntax_of(version: Record) -> str | None:
    """Return the syntax by which the hidden comments of a version's text are found."""
    item = version.body
    return text_syntax(item.payload.type, item.name) if isinstance(item, Item) and item.payload else None


def split_hidden_comments(
    data: bytes, media_type: str | None, *, legacy_rules: bool = False
) -> tuple[bytes, list[Insertion]]:
    """Separate a text's hidden comments, such as `<!-- -->`, from the part that readers get.

    `legacy_rules` also removes everything that pkn 0.4.0 treated as a comment.
    """
    text = data.decode("utf-8", "surrogateescape")
    visible_bytes = bytearray()
    comments = []
    position = 0
    legacy_spans = legacy_comment_spans(text) if legacy_rules else []
    for begin, end in merge_spans([*comment_spans(text, media_type), *legacy_spans]):
        visible_bytes += text[position:begin].encode("utf-8", "surrogateescape")
        comments.append((len(visible_bytes), text[begin:end].encode("utf-8", "surrogateescape")))
        position = end
    return (
        bytes(visible_bytes) + text[position:].encode("utf-8", "surrogateescape") if comments else data
    ), comments


def strip_hidden_comments(
    parsed: ParsedContent, *, legacy_rules: bool = False
) -> tuple[ParsedContent, list[Insertion]]:
    """Take the hidden comments, such as `<!-- -->`, out of content that is about to be shared. Blocking.

    Raises:
        CaptureError: the file cannot be read.
    """
    path = parsed.path
    # A large text in another encoding was read as bytes, so its type comes from its file name.
    content_type = (
        text_media_type(path.name) if path is not None and parsed.text is None else parsed.media_type
    )
    media_type = text_syntax(content_type, parsed.name)
    if media_type not in SYNTAXES_WITH_COMMENTS:
        return parsed, []
    data, comments = split_hidden_comments(
        parsed.data or b"" if path is None else _read_if_has_comments(path, media_type),
        media_type,
        legacy_rules=legacy_rules,
    )
    if not comments:
        return parsed, []
    title = parsed.title
    excerpt = parsed.excerpt
    # An Org note's title was taken from its visible part.
    for _, comment in comments if media_type != ORG else ():
        title = title.replace(comment.decode("utf-8", "replace").strip(), "")
    if excerpt and media_type == MARKDOWN:
        excerpt = None if legacy_rules else _excerpt_without_comments(parsed.text or "", excerpt)
    elif excerpt and media_type == ORG:
        excerpt = without_comments(excerpt, ORG)
    stripped_content = replace(
        parsed,
        title=title,
        text=None if parsed.text is None else data.decode("utf-8-sig", "replace"),
        excerpt=excerpt,
        data=data,
        path=None,
        is_temporary=False,
        size=len(data),
    )
    return stripped_content, comments


def _excerpt_without_comments(text: str, excerpt: str) -> str:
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
    hidden = hidden_records(db, record.item_id, record.id, with_bytes=False)
    return read_insertions(stored.record for stored in hidden)


def find_legacy_comments(parsed: ParsedContent) -> set[bytes]:
    """Collect the passages that pkn 0.4.0 hid as comments, and that no longer count as comments."""
    text = (parsed.text or "") if parsed.media_type == MARKDOWN else ""
    spans = legacy_comment_spans(text)
    if not spans:
        return set()
    passages = {text[begin:end].strip() for begin, end in spans} - set(comments_in(text))
    return {passage.encode("utf-8", "replace") for passage in passages}


def was_hidden_by_user(
    db: sqlite3.Connection, passages: set[bytes], items: Iterable[Cid], me: AuthorId
) -> bool:
    """Tell whether one of `passages` was a hidden comment in the user's last version of one of `items`.

    Only the first few characters of a passage are compared. Otherwise changing one word of a passage would
    reveal its other words.
    """
    passage_prefixes = tuple({passage[: len("%%i in (")] for passage in passages})
    own_versions = (
        version for item in items for version in latest_versions_by(db, item, me, state_of(db, item).heads)
    )
    return any(
        hidden_comment.strip().startswith(passage_prefixes)
        for version in own_versions
        for _, hidden_comment in insertions_of(db, version.record)
    )


def restore_hidden_comments(db: sqlite3.Connection, record: Record, text: str) -> str:
    """Put the author-only comments (`<!-- -->`) back into a text that the user published without them."""
    comments = insertions_of(db, record)
    return inserted(text.encode(), comments).decode("utf-8", "replace") if comments else text


def restore_own_comments(
    db: sqlite3.Connection, files: BlockFiles, version: StoredRecord, text: str, me: AuthorId
) -> str:
    """Put the user's hidden comments, such as `<!-- -->`, back into the text of a version by any author."""
    if version.record.author == me:
        return restore_hidden_comments(db, version.record, text)
    return with_earlier_comments(db, files, [version], text, me)


def with_earlier_comments(
    db: sqlite3.Connection, files: BlockFiles, bases: Sequence[StoredRecord], text: str, me: AuthorId
) -> str:
    """Copy the user's hidden comments (`<!-- -->`) from an item's earlier versions into its edited `text`."""
    query = "SELECT 1 FROM record WHERE item = ? AND kind = ? LIMIT 1"
    if db.execute(query, (bases[0].record.item_id, HIDDEN)).fetchone() is None:
        return text
    last_own_versions = latest_versions_by(
        db, bases[0].record.item_id, me, [base.record.id for base in bases]
    )
    syntax = syntax_of(bases[0].record)
    shared, typed_comments = split_hidden_comments(text.encode("utf-8", "replace"), syntax)
    comments = list(typed_comments)
    for own_version in last_own_versions:
        known_comments = {comment.strip() for _, comment in comments}
        if missing_comments := [
            insertion
            for insertion in insertions_of(db, own_version.record)
            if insertion[1].strip() not in known_comments
        ]:
            old_text = read_text(db, files, own_version.record, max_bytes=MAX_SHOWN_TEXT_BYTES) or ""
            comments += _relocate_comments(missing_comments, old_text.encode(), shared)
    return text if comments == typed_comments else _insert_comments(shared, comments, syntax) or text


def copy_hidden_comments(original: str, changed: str, media_type: str | None) -> str:
    """Copy the hidden comments (`<!-- -->`) of the text `original` into `changed`, an edit that has none.

    A comment is kept even if its line was deleted.
    """
    before, comments = split_hidden_comments(original.encode("utf-8", "replace"), media_type)
    after = changed.encode("utf-8", "replace")
    return _insert_comments(after, list(_relocate_comments(comments, before, after)), media_type) or changed


def append_hidden_comments(text: str, comments: Iterable[bytes], media_type: str | None) -> str:
    """Add hidden comments to a text that has none: at its end, or at its top if code would expose them."""
    shared = text.encode("utf-8", "replace")
    insertions = [(len(shared), _comment_as_line(comment)) for comment in comments]
    return _insert_comments(shared, insertions, media_type) or text


def _insert_comments(shared: bytes, comments: Sequence[Insertion], media_type: str | None) -> str | None:
    """Insert hidden comments into the text `shared`, so that they still count as comments.

    They are put at their offsets. If that would expose them, they are put at the top instead. Return None if
    they would be exposed there too.
    """
    # A comment that ends up inside code would be published with the next edit.
    placements = [
        sorted(comments, key=lambda insertion: insertion[0]),
        [(0, _comment_as_line(comment)) for _, comment in comments],
    ]
    if media_type == ORG:
        # A hidden subtree would swallow the text below it.
        placements += [
            [(len(shared), _comment_as_line(comment)) for _, comment in comments],
            [(0, b"# " + line + b"\n") for _, comment in comments for line in comment.splitlines()],
        ]
    for insertions in placements:
        text = (data := inserted(shared, insertions)).decode("utf-8", "replace")
        if split_hidden_comments(data, media_type)[0] == shared and stays_hidden(text, [text], media_type):
            return text
    return None


def stays_hidden(text: str, sources: Sequence[str], media_type: str | None) -> bool:
    """Tell whether every `<!-- -->` or `%%` comment of `sources` is still hidden in their merged `text`.

    Another person's edit can put a comment inside a code block, where it would be published.
    """
    comments = {comment for source in sources for comment in comments_in(source, media_type)}
    if not comments:
        return True
    body = read_front_matter(text).body if media_type == MARKDOWN else text
    after, *before = (without_comments(variant, media_type) for variant in (body, *sources))
    lines = {line.strip() for comment in comments for line in comment.split("\n")} - {""}
    return all(after.count(line) <= sum(source_text.count(line) for source_text in before) for line in lines)


def _relocate_comments(insertions: Sequence[Insertion], before: bytes, after: bytes) -> Iterator[Insertion]:
    """Work out where the hidden comments of the text `before` belong in its edited form `after`.

    If a comment's line has changed, the comment is placed after the closest earlier line that is unchanged.
    """
    old = before.split(b"\n")
    new = after.split(b"\n")
    old_starts, new_starts = ([0, *accumulate(len(line) + 1 for line in lines[:-1])] for lines in (old, new))
    line_map: dict[int, int] = {}
    with suppress(TooDifferent):
        texts = [[line.rstrip(b"\r").decode("latin-1") for line in lines] for lines in (old, new)]
        blocks = LineMatcher(None, texts[0], texts[1]).get_matching_blocks()
        line_map = {block.a + step: block.b + step for block in blocks for step in range(block.size)}
    unchanged_lines = sorted(line_map)
    for offset, comment in insertions:
        line = bisect_right(old_starts, offset) - 1
        if line in line_map:
            yield new_starts[line_map[line]] + offset - old_starts[line], comment
        else:
            above = bisect_right(unchanged_lines, line)
            yield (
                new_starts[min(line_map[unchanged_lines[above - 1]] + 1, len(new) - 1) if above else 0],
                _comment_as_line(comment),
            )


def _comment_as_line(comment: bytes) -> bytes:
    comment = comment.strip()
    if not comment.startswith((b"%%", b"<!--")):
        return comment + b"\n"
    closing_delimiter = b"%%" if comment.startswith(b"%%") else b"-->"
    return comment + (b"" if comment.endswith(closing_delimiter) else b"\n" + closing_delimiter) + b"\n"


def _read_if_has_comments(path: Path, media_type: str | None) -> bytes:
    """Read a whole file if it may have hidden comments (`<!--` or `%%`). Otherwise return empty bytes."""
    try:
        with open_regular(path) as file:
            window = b""
            while media_type != ORG and not any(opener.encode() in window for opener in COMMENT_OPENERS):
                if not (part := file.read(_READ_CHUNK_BYTES)):
                    return b""
                window = window[-3:] + part
            file.seek(0)
            data = file.read(MAX_NOTE_BYTES + 1)
    except OSError as error:
        raise CaptureError("unreadable", f"{format_path(path)} cannot be read: {error.strerror}") from error
    if len(data) > MAX_NOTE_BYTES:
        raise CaptureError(
            "too-large",
            f"{format_path(path)} is too large to take its hidden comments out",
            "split it, or give it the suffix .txt to share all of it",
        )
    return data
