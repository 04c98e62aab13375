"""Drafts of the private items that preserve the user's own text after an erasure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from hashlib import blake2b

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.limits import TITLE_BYTES
from pkn_protocol.records.model import ENDED_MOVED, Record
from pkn_protocol.records.targets import HANDLE_BYTES
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.library.deleting.erased_words import ErasedWords
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView

_MARK = " (kept)"
"""Title suffix of each private copy, so that links to the original title do not resolve to the copy."""


def kept_drafts(words: ErasedWords, people: PeopleView) -> list[UnsignedVersion]:
    """Draft private items that preserve the user's part of an erased item.

    The user's texts and comments go into one note. Each of the user's files becomes a separate item.
    """
    files = [_file(words, version) for version in words.files()]
    texts = [text if kind == MARKDOWN else _quoted(text) for text, kind in words.whole_texts()]
    comments = words.comments()
    sections = [*texts[:1], *(f"## Another version\n\n{text}" for text in texts[1:])]
    if lines := words.own_lines():
        sections.append(f"## Your lines\n\n{_quoted(lines)}")
    sections += [f"## Your comment\n\n{text}" for text in comments]
    if hidden := [one for one in words.hidden_comments() if not any(one in text for text in texts)]:
        sections.append("## Your hidden comments\n\nThe editor shows them.\n\n" + "\n\n".join(hidden))
    if not sections:
        return files
    text = "\n\n".join(one.rstrip("\n") for one in (_origin(words.lost[-1], words, people), *sections)) + "\n"
    title = kept_title(words.title("\n".join((*texts, lines))), words.item)
    parsed = replace(capture_markdown(text, fallback_title=title), title=title, kind=ItemKind.NOTE)
    # A machine that lacked the user's texts must not make a copy that passes for a complete one.
    parts = bytes([bool(texts), bool(lines), bool(hidden)])
    handle = _handle([parts, *(one.id for one in words.lost)])
    return [UnsignedVersion(parsed, PRIVATE, is_by_others=True).with_fields(handle=handle), *files]


def kept_typing(item: Cid, title: str | None, passages: Sequence[str]) -> UnsignedVersion:
    """Draft a private note that saves the user's unpublished typing when a page is moved or erased."""
    origin = "> You had not published these words when their page was moved or had text erased."
    text = "\n\n".join((f"{origin} This copy is private.", *map(_quoted, passages))) + "\n"
    title = kept_title(title, item)
    parsed = replace(capture_markdown(text, fallback_title=title), title=title, kind=ItemKind.NOTE)
    return UnsignedVersion(parsed, PRIVATE, is_by_others=True).with_fields(
        handle=_handle([item, text.encode()])
    )


def _origin(lost: Record, words: ErasedWords, people: PeopleView) -> str:
    eraser = words.cause_of(lost).author
    if eraser == people.me:
        return "> You deleted this on another machine, which did not have your last edit."
    name, circle = (
        re.sub(r"[^\w .-]", "", one)
        for one in (people.name(eraser)[0], audience_label(people, lost.audience or PUBLIC))
    )
    if words.cause_of(lost).extra.get("ended") == ENDED_MOVED:
        return f"> {name} moved this page out of {circle}. This copy of your words is private."
    return f"> {name} erased this from {circle}. This copy is private."


def _file(words: ErasedWords, version: Record) -> UnsignedVersion:
    body = body_of(version)
    title = kept_title(words.own_field(version, body.title), words.item)
    kind, size = (body.payload.type, body.payload.size) if body.payload else ("", 0)
    parsed = ParsedContent(ItemKind.FILE, title, kind, size=size, name=words.own_field(version, body.name))
    return UnsignedVersion(parsed, PRIVATE, same_as=version).with_fields(handle=_handle([version.id]))


def kept_title(title: str | None, item: Cid) -> str:
    return (
        clipped(title or f"Your words from erased item {cid_text(item)[-6:]}", TITLE_BYTES - len(_MARK))
        + _MARK
    )


def _handle(parts: Iterable[bytes]) -> bytes:
    return blake2b(b"".join(parts), digest_size=HANDLE_BYTES, person=b"pkn kept words").digest()


def _quoted(text: str) -> str:
    """Wrap text in a Markdown code fence, so that an unclosed `<!--` in it cannot hide what follows."""
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", text))])
    return f"{fence}\n{text.rstrip()}\n{fence}"
