"""Drafts of the private items that preserve the user's own text after an erasure."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from hashlib import blake2b

from pkn_protocol.control.kinds import Kind
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.limits import TITLE_BYTES
from pkn_protocol.records.model import ENDED_MOVED, Record, Retraction
from pkn_protocol.records.referrals import is_automatic
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import HANDLE_BYTES
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.code_quotes import (
    as_markdown_comment,
    as_markdown_section,
    in_code_fence,
    quote_as_code,
)
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.formats.capture.syntax.excerpts import truncate_utf8
from pknd.items.deleting.erased_words import ErasedWorkFinder, is_device_removal
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView

_TITLE_WORDS = 6
_RESCUED_COPY_TITLE_SUFFIX = " (kept)"
"""Title suffix of each private copy, so that links to the original title do not resolve to the copy."""


def draft_private_copies(finder: ErasedWorkFinder, people: PeopleView) -> list[UnsignedVersion]:
    """Draft private items that preserve the user's part of an erased item.

    The user's texts and comments go into one note. Each of the user's files becomes a separate item.
    """
    file_copies = [_draft_file_copy(finder, version) for version in finder.files()]
    files = [copy for copy in file_copies if copy is not None]
    retracted_texts = finder.retracted_texts()
    texts = [as_markdown_section(text, syntax) for text, syntax in retracted_texts]
    comments = finder.comments()
    sections = [*texts[:1], *(f"## Another version\n\n{text}" for text in texts[1:])]
    if lines := finder.own_lines():
        sections.append(f"## Your lines\n\n{in_code_fence(lines)}")
    sections += [f"## Your title\n\n{title}" for title in finder.own_titles() if title not in lines]
    sections += [f"## Your comment\n\n{as_markdown_section(text)}" for text in comments]
    if hidden := [
        as_markdown_comment(comment)
        for comment in finder.hidden_comments()
        if not any(comment in text for text, _ in retracted_texts)
    ]:
        sections.append("## Your hidden comments\n\nThe editor shows them.\n\n" + "\n\n".join(hidden))
    if len(files) < len(file_copies):
        sections.append("## Your file\n\npkn could not keep a file of yours: it was too large or unreadable.")
    if not sections:
        return files
    text = (
        "\n\n".join(
            section.rstrip("\n")
            for section in (_format_erased_by_line(finder.lost_records[-1], finder, people), *sections)
        )
        + "\n"
    )
    own_title = finder.choose_title("\n".join((*texts, lines)))
    title = private_copy_title(own_title or _title_from_words((*comments, lines, *texts)), finder.item)
    parsed = replace(capture_markdown(text, fallback_title=title), title=title, kind=Kind.NOTE)
    # A machine that lacked the user's texts must not make a copy that passes for a complete one.
    section_presence_flags = bytes([bool(texts), bool(lines), bool(hidden)])
    dedup_key = _copy_dedup_key([section_presence_flags, *(record.id for record in finder.lost_records)])
    note = UnsignedVersion(parsed, PRIVATE, is_by_others=True, is_rescued=True)
    return [note.with_fields(handle=dedup_key), *files]


def is_taken_back(deletion: Record, me: AuthorId) -> bool:
    """Tell whether another person has retracted their item outside a team, as removing a reader does."""
    is_outside_team = name_in(deletion.audience or "") is None
    return isinstance(deletion.body, Retraction) and deletion.author != me and is_outside_team


def draft_typing_copy(item: Cid, title: str | None, passages: Sequence[str]) -> UnsignedVersion:
    """Draft a private note that saves the user's unpublished typing when a page is moved or erased."""
    origin = "> You had not published these words when their page was moved or had text erased."
    quotes = (quote_as_code(passage, MARKDOWN) for passage in passages)
    text = "\n\n".join((f"{origin} This copy is private.", *quotes)) + "\n"
    title = private_copy_title(title or _title_from_words(passages), item)
    parsed = replace(capture_markdown(text, fallback_title=title), title=title, kind=Kind.NOTE)
    return UnsignedVersion(parsed, PRIVATE, is_by_others=True, is_rescued=True).with_fields(
        handle=_copy_dedup_key([item, text.encode()])
    )


def _format_erased_by_line(lost_record: Record, finder: ErasedWorkFinder, people: PeopleView) -> str:
    eraser = finder.deletion_of(lost_record).author
    if is_automatic(finder.deletion_of(lost_record)):
        return "> You wrote this on a question, answer or note that was taken back. This copy is private."
    if is_device_removal(finder.deletion_of(lost_record)):
        return "> You wrote this on something that went with a removed computer. This copy is private."
    if eraser == people.me:
        return (
            "> You deleted or moved this on another computer, which did not have your last edit or comment."
        )
    name, circle = (
        re.sub(r"[^\w .-]", "", label)
        for label in (people.label(eraser), audience_label(people, lost_record.audience or PUBLIC))
    )
    if is_move_notice(finder.deletion_of(lost_record)):
        return f"> {name} moved this page, and you do not have the new one. This copy is private."
    if name_in(lost_record.audience or "") is None:
        return f"> {name} took back the item on which you wrote this. This copy is private."
    if finder.deletion_of(lost_record).extra.get("ended") == ENDED_MOVED:
        return f"> {name} moved this page out of {circle}. This copy of your words is private."
    return f"> {name} erased this from {circle}. This copy is private."


def _draft_file_copy(finder: ErasedWorkFinder, version: Record) -> UnsignedVersion | None:
    """Draft a private copy of a deleted file, or return None if it cannot be copied."""
    body = body_of(version)
    title = private_copy_title(finder.own_field(version, body.title), finder.item)
    kind, size = (body.payload.type, body.payload.size) if body.payload else ("", 0)
    parsed = ParsedContent(Kind.FILE, title, kind, size=size, name=finder.own_field(version, body.name))
    draft = UnsignedVersion(parsed, PRIVATE, is_rescued=True).with_fields(
        handle=_copy_dedup_key([version.id])
    )
    if body.payload is None or body.payload.key is not None:
        return replace(draft, same_content_as=version)
    # A private item cannot share the blocks of a public file, which are not encrypted.
    data = finder.read_file(body.payload)
    return None if data is None else replace(draft, parsed=replace(parsed, data=data))


def _title_from_words(passages: Iterable[str]) -> str | None:
    """Name rescued words by their beginning, since the title of their page is erased with it."""
    words = re.sub(r"(?m)^[#>*+\s-]+", "", "\n".join(passages)).split()
    ending = "…" if words[_TITLE_WORDS:] else ""
    return f"Your words “{' '.join(words[:_TITLE_WORDS])}{ending}”" if words else None


def private_copy_title(title: str | None, item: Cid) -> str:
    return (
        truncate_utf8(
            title or f"Your words from erased item {cid_text(item)[-6:]}",
            TITLE_BYTES - len(_RESCUED_COPY_TITLE_SUFFIX),
        )
        + _RESCUED_COPY_TITLE_SUFFIX
    )


def _copy_dedup_key(parts: Iterable[bytes]) -> bytes:
    return blake2b(b"".join(parts), digest_size=HANDLE_BYTES, person=b"pkn kept words").digest()
