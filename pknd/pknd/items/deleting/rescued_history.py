"""Private notes that save an item's old versions and comments before the item is deleted."""

import re
import sqlite3
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import replace
from datetime import UTC, datetime

from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.questions.speakers import hash_speaker, speaker_hash_of
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.limits import TITLE_BYTES
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.suggestions import patch_of
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.parsed_content import MAX_ANALYSED_BYTES
from pknd.formats.capture.syntax.code_quotes import as_markdown_comment, quote_as_code
from pknd.formats.capture.syntax.comments import MARKDOWN, comments_in
from pknd.formats.capture.syntax.excerpts import truncate_utf8
from pknd.items.contents.hidden_comments import syntax_of
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.remarks.own_text import own_comment_text
from pknd.items.sources.carry_over import parse_stored_text
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.discussion.remarks import remarks_on
from pknd.storage.store.records.items.audience_changes import successor_items
from pknd.storage.store.records.items.item_names import HISTORY_TITLE_PREFIX, history_notes, items_with_title
from pknd.storage.store.records.items.places import refilings
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import version_numbers
from pknd.storage.store.records.lookup import StoredRecord, stored_versions

_MAX_NAME_BYTES = 64
"""The room for a writer's name in a note's title."""
_FOLDER = "/saved-histories"
"""One folder takes all these notes, so that they do not crowd the user's own."""
_INTRO = "The history of [this item](pkn:{}) before its readers changed."
_FORMER_INTRO = "From the time before [it](pkn:{}) got other readers."


def old_versions_and_comments(
    db: sqlite3.Connection, item: Cid, now: int
) -> tuple[list[StoredRecord], list[StoredRecord]]:
    """List the old versions of an item, and the comments on it. One that only had other tags is left out."""
    heads = state_of(db, item).heads
    current = {version.record.id for head in heads for version in refilings(db, head)}
    old_versions = [
        version
        for version in stored_versions(db, item)
        if version.shown and version.record.id not in current and not is_move_notice(version.record)
    ]
    return old_versions, list(remarks_on(db, item, now=now).comments)


def history_drafts(
    db: sqlite3.Connection, files: BlockFiles, item: Cid, new_record: Record, people: PeopleView, now: int
) -> list[UnsignedVersion]:
    """Draft private notes that save the versions and comments of an item that `new_record` replaces.

    Each other person's comments get a note of their own, which a block of that person hides.
    """
    old_versions, comments = old_versions_and_comments(db, item, now)
    if not (old_versions or comments):
        return []
    sections_by_writer = defaultdict(list)
    for record in (comment.record for comment in comments):
        if isinstance(record.body, Comment):
            section = comment_section(record, record.body.text, people.name(record.author)[0])
            sections_by_writer[record.author].append(section + _hidden_passages(db, record, people))
    sections = sections_by_writer.pop(people.me, [])
    all_versions = stored_versions(db, item)
    numbers_by_version = version_numbers(all_versions, item, state_of(db, item).late_versions)
    for version in all_versions:
        if version.shown and not is_move_notice(version.record):
            parsed = parse_stored_text(db, files, version.record)
            text = "(no text on this computer)" if parsed is None else parsed.text or ""
            sections.append(
                _format_section(
                    f"Version {numbers_by_version[version.record.id]}",
                    version.record,
                    quote_as_code(text, syntax_of(version.record)),
                    people.name(version.record.author)[0],
                )
            )
    intro = _INTRO.format(cid_text(new_record.item_id)) + "\n"
    title = f"{HISTORY_TITLE_PREFIX}{body_of(new_record).title}"
    drafts = _draft_notes(db, files, title, intro, sections)
    for writer, writer_sections in sections_by_writer.items():
        suffix = f" (comments by {truncate_utf8(_plain_name(people.name(writer)[0]), _MAX_NAME_BYTES)})"
        writer_title = truncate_utf8(title, TITLE_BYTES - len(suffix.encode())) + suffix
        drafts += [
            draft.with_fields(speaker_hash=hash_speaker(writer, item))
            for draft in _draft_notes(db, files, writer_title, intro, writer_sections)
        ]
    return drafts


def circles_of_histories(db: sqlite3.Connection, files: BlockFiles) -> dict[Cid, str]:
    """Map each saved history to the circle in which the page that its introduction names is now."""
    return {
        note.record.item_id: circle
        for note in history_notes(db)
        if (text := read_text(db, files, note.record, max_bytes=MAX_ANALYSED_BYTES))
        for page in body_of(note.record).links
        if any(text.startswith(intro.format(cid_text(page))) for intro in (_INTRO, _FORMER_INTRO))
        for item in (page, *successor_items(db, page))
        if (circle := state_of(db, item).circle)
    }


def histories_quoting(
    db: sqlite3.Connection, files: BlockFiles, people: PeopleView, person: AuthorId
) -> list[str]:
    """List the titles of the histories that quote a person among other text, so that no block hides them."""
    names = {people.name(person)[0], people.names.get(person) or people.name(person)[0]}
    headings = [f"\n## Comment by {_plain_name(name)}, " for name in names]
    titles = []
    for note in history_notes(db):
        if note.head and note.shown and speaker_hash_of(note.record) is None:
            parsed = parse_stored_text(db, files, note.record)
            if parsed and any(heading in (parsed.text or "") for heading in headings):
                titles.append(body_of(note.record).title)
    return sorted(titles)


def _draft_notes(
    db: sqlite3.Connection, files: BlockFiles, title: str, intro: str, sections: Iterable[str]
) -> list[UnsignedVersion]:
    texts = [intro]
    for section in sections:
        if texts[-1] != intro and len(texts[-1]) + len(section) > MAX_ANALYSED_BYTES:
            texts.append(intro)
        texts[-1] += section
    # An interrupted change may have written some.
    saved_texts = {
        note_content.text
        for note in items_with_title(db, title)
        if note.record.audience == PRIVATE and (note_content := parse_stored_text(db, files, note.record))
    }
    parsed_texts = (replace(capture_markdown(text, fallback_title=title), title=title) for text in texts)
    return [
        UnsignedVersion(parsed_text, PRIVATE, is_rescued=True).with_fields(path=_FOLDER)
        for parsed_text in parsed_texts
        if parsed_text.text not in saved_texts
    ]


def comment_section(comment: Record, text: str, name: str) -> str:
    """Format a comment as a section of a Markdown note, with the whole diff if it is a suggestion."""
    # The text of a suggestion describes only its first changes.
    diff = f"\n\n{patch.diff}" if (patch := patch_of(comment)) else ""
    # Only a private comment is stored with its hidden comments.
    syntax = MARKDOWN if comment.audience == PRIVATE else None
    return _format_section("Comment", comment, quote_as_code(text + diff, syntax), name)


def _hidden_passages(db: sqlite3.Connection, comment: Record, people: PeopleView) -> str:
    """Format the hidden comments that are stored apart from the user's comment, so that they stay hidden."""
    if comment.author != people.me or not isinstance(comment.body, Comment):
        return ""
    quoted = comments_in(comment.body.text, MARKDOWN)
    passages = comments_in(own_comment_text(db, comment), MARKDOWN)
    return "".join(f"\n{as_markdown_comment(passage)}\n" for passage in passages if passage not in quoted)


def _format_section(heading: str, record: Record, code: str, name: str) -> str:
    """Format one old version or comment as a section of a Markdown note.

    It is quoted as code, so that its links and tags do not count as the user's.
    """
    day = datetime.fromtimestamp(record.time / 1000, UTC).date()
    return f"\n## {heading} by {_plain_name(name)}, {day}\n\n{code}\n"


def _plain_name(name: str) -> str:
    return re.sub(r"[^\w .-]", "", name)
