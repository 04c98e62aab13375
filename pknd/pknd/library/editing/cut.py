"""Cuttings: excerpts of another item that the user publishes, with a link to their origin."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.pages import CutRequest
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.model import Item
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.notes.titles import title_from
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.library.versions.editors import is_own_version
from pknd.social.circles.read_only import check_writer, only_reads
from pknd.social.trust.audiences import audience_label, audience_of, check_widening, readers_in_words, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import StoredRecord

_CUT_KINDS = (ItemKind.NOTE, ItemKind.PAGE)
"""Item kinds that an excerpt keeps from its original. An excerpt of any other kind becomes a note."""
_WITHOUT_YES = "with a pkn before 0.3, publish the text as a new note instead"
"""Hint for older clients, whose `pkn cut` has no `--yes`."""


def capture_cutting(held: StoredRecord, request: CutRequest) -> ParsedContent:
    """Parse the passage that the user chose from an item. Blocking. Raises DomainError if it has no text."""
    item = held.record.body
    if not isinstance(item, Item):
        raise DomainError(ErrorCode.CONFLICT, f"a {held.record.kind} cannot be cut", "name a page or file")
    if request.path is not None:
        parsed = capture_file(Path(request.path))
    else:
        parsed = capture_markdown(request.text or "", fallback_title=item.title)
    if parsed.text is None:
        raise DomainError(ErrorCode.NOT_CAPTURED, f"{parsed.name} is not a text", "a copy is a text")
    if not parsed.text.strip():
        raise DomainError(ErrorCode.NOT_CAPTURED, "the copy is empty", "leave in it what you want to keep")
    kind = ItemKind(held.record.kind)
    return replace(
        parsed,
        kind=kind if kind in _CUT_KINDS else ItemKind.NOTE,
        title=request.title or parsed.stated_title or parsed.heading or "",
        is_title_given=bool(request.title or parsed.stated_title),
        name=None,
        lang=parsed.lang or item.lang,
    )


def cutting_draft(
    held: StoredRecord,
    state: ItemState,
    parsed: ParsedContent,
    request: CutRequest,
    *,
    people: PeopleView,
    default: str,
) -> tuple[UnsignedVersion, tuple[str, ...]]:
    """Draft a new item from a passage of another item. Also return warnings about who can read it."""
    # This refuses to leak another person's non-public text. A wider audience needs the user's confirmation.
    audience, notes = _readers(held, state, parsed, request.audience, people=people, default=default)
    was, item = held.record.audience or PUBLIC, held.record.body
    check_widening(people, "this text", was, audience, confirmed=request.widen, or_else=_WITHOUT_YES)
    if isinstance(item, Item) and not widens(was, audience, people):
        parsed = replace(parsed, title=parsed.title or item.title, tags=parsed.tags or item.tags)
    else:
        # The user confirmed the wider audience for the excerpt only, not for the item's title and tags.
        parsed = replace(parsed, title=parsed.title or title_from(parsed.text or ""))
    origin = held.record.item_id
    path = None if request.path is None else Path(request.path)
    draft = UnsignedVersion(parsed, audience, written_at=path)
    return draft.with_fields(links=(origin,), derived_from=held.record.id), notes


def _readers(
    held: StoredRecord,
    state: ItemState,
    parsed: ParsedContent,
    asked: str | None,
    *,
    people: PeopleView,
    default: str,
) -> tuple[str, tuple[str, ...]]:
    record, was = held.record, held.record.audience or PUBLIC
    if was == PUBLIC:
        return audience_of(asked, parsed.audience, default), ()
    is_own = is_own_version(state, record, people.me)
    # The user's item may itself be a cutting of another person's text.
    may_widen = is_own and isinstance(record.body, Item) and record.body.derived_from is None
    usual = was if is_own else PRIVATE
    audience = audience_of(asked, parsed.audience, usual)
    # A team has the same readers whoever writes for it, which `trusted` has not.
    is_of_team = name_in(was) is not None and was in people.circles
    if is_of_team and audience == was:
        check_writer(people, was)
        return audience, ()
    if not may_widen and widens(usual, audience):
        possible = "a private copy is possible"
        if (is_own and was != PRIVATE) or (is_of_team and not only_reads(people, was)):
            possible += f", or one for {audience_label(people, was)}"
        raise DomainError(
            ErrorCode.CONFLICT,
            f"the original is not public, and a copy for {readers_in_words(people, audience)} "
            "would show its author's words to others",
            possible,
        )
    note = "the original is not public, so the copy is private: its author chose who reads these words"
    return audience, () if is_own else (note,)
