"""The rules on what a request brings in. They read each text or file as it came, so no entrance has its own.

A rule compares one input with one record that is made in its request. It returns an objection that the user
may overrule, or raises DomainError where no yes helps. `SharingCheck` applies all of `RULES`. They block.
"""

import re
import sqlite3
from collections.abc import Callable
from functools import partial

from pkn_protocol.amounts import join_with_and
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.mails import mail_type
from pkn_protocol.naming import name_author
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.files.folder import HiddenFiles
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.unreadable import unreadable_error
from pknd.formats.capture.notes.guesses import overrule_guess
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.code import without_code
from pknd.formats.capture.syntax.comments import comments_in, without_comments
from pknd.formats.capture.syntax.org import ORG
from pknd.formats.media.pages.mails import is_mail_file
from pknd.items.contents.inline_photos import has_inline_location
from pknd.items.contents.saved_files import SavedFilesCache
from pknd.items.publishing.consent import current_consent
from pknd.items.publishing.inputs import WHOLE_TEXT_FIELD, Input
from pknd.items.publishing.mails import WHOLE_MAIL_ADVICE, holds_mail_source
from pknd.items.publishing.stated_circles import with_stated_audience
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.social.trust.audiences import check_widening, choose_audience, describe_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.sources.source_files import source_at
from pknd.storage.store.store import Store

_ORG_TAG = ":noexport:"
_TAG_IN_SENTENCE = lazy_pattern(
    r"(?<=[^\s.!?]) #(?:[\w/-]++(?= *+[^\s#])|(?:status/)?(?:draft|unpublished)\b)", re.IGNORECASE
)
"""A tag between words. Tags behind a line's last word mark it, except as in "It is still a #draft"."""


@value_class
class Outgoing:
    """A record that is about to be written."""

    store: Store
    saved_files: SavedFilesCache
    people: PeopleView
    audience: str
    words: str
    """The text that its readers get."""
    item: Cid | None = None
    """The item that it changes or comments on."""
    version: UnsignedVersion | None = None
    """None for a remark."""
    keeps_metadata: bool = False

    def read_earlier_text(self, db: sqlite3.Connection) -> str:
        """Read the text that the item's readers have already."""
        version = current_version(db, self.item) if self.item else None
        if version is None:
            return ""
        return read_text(db, self.store.files, version.record, max_bytes=MAX_SHOWN_TEXT_BYTES) or ""

    def describe_readers(self, db: sqlite3.Connection) -> str:
        """Name all readers. A record on a friend's item goes to that friend, who passes it on."""
        readers = describe_audience(self.people, self.audience)
        version = current_version(db, self.item) if self.item else None
        if version is None or only_member(self.audience) in (None, self.people.me):
            return readers
        if version.record.audience == TRUSTED:
            return f"{readers} and all friends of {readers}"
        named = self.people.named_readers(version.record.audience)
        others = [str(name_author(reader)) for reader in named if not reader.own]
        return join_with_and([readers, *(name for name in others if name != readers)])

    def is_made_of(self, given: Input) -> bool:
        """Tell whether it has an input's content. An attachment has only that of its own file."""
        if given.path is None and given.text is None:
            return False
        draft = self.version
        return (
            draft is None
            or not draft.is_attached
            or (given.path is not None and given.path == draft.read_from)
        )


@value_class
class Objection:
    """The reason to ask before readers get an input, and another way than a yes."""

    problem: str
    advice: str


Rule = Callable[[Input, Outgoing], Objection | None]


def check_mail(given: Input, outgoing: Outgoing) -> None:
    """Refuse a mail's source, unless it is stored as a file. A mail's page replaces no shared text."""
    draft = outgoing.version
    is_source = given.is_mail and not given.is_quoted
    replaces_shared_text = False
    if draft is not None:
        parsed = draft.parsed
        if parsed.stays_whole or parsed.is_from_mail or draft.same_content_as:
            return
        is_whole_mail = given.is_mail and given.field == WHOLE_TEXT_FIELD
        replaces_shared_text = outgoing.audience != PRIVATE and (
            is_whole_mail or is_mail_file(parsed) or bool(mail_type(parsed.data or b"", parsed.name or ""))
        )
    if not (is_source or replaces_shared_text):
        return
    if draft and draft.item and holds_mail_source(outgoing.store, draft.item):
        return
    problem = "this is the source of a mail, with headers and parts that its readers are not meant to get"
    advice = "publish the mail by itself, which makes a page of it, or copy only its text"
    if replaces_shared_text:
        raise DomainError(ErrorCode.CONFLICT, problem, advice)
    problem = "this is the source of a mail, and pkn cannot take its text out"
    raise DomainError(ErrorCode.CONFIDENTIAL, problem, WHOLE_MAIL_ADVICE)


def check_mark(given: Input, outgoing: Outgoing) -> Objection | None:
    """Object to a text that asks for fewer readers, as by `private: true`. A line of prose does not count."""
    audience = outgoing.audience
    if given.is_mail or not outgoing.is_made_of(given):
        return None
    if outgoing.version is None and given.path is None:
        given = Input(given.field, _without_tags_in_sentences(given.text or ""))
    marked = with_stated_audience(overrule_guess(given.parse()), outgoing.people, audience)
    if marked.audience is None or choose_audience(audience, marked.audience, audience) == audience:
        return None
    readers = describe_audience(outgoing.people, marked.audience)
    return Objection(f"{given.name} is for {readers}, because {marked.audience_reason}", "take the mark out")


def _without_tags_in_sentences(remark: str) -> str:
    """Drop the tags of which a remark only speaks, as in "Let us move this to the #private channel"."""
    body = read_front_matter(remark).body
    lines = (
        line if all(word.startswith("#") for word in line.split()) else _TAG_IN_SENTENCE.sub("", line)
        for line in body.split("\n")
    )
    return remark.removesuffix(body) + "\n".join(lines)


def check_saved_file(given: Input, outgoing: Outgoing) -> Objection | None:
    """Object to a file that pkn has saved from another item with fewer readers, and to that file's text."""
    draft = outgoing.version
    if not outgoing.is_made_of(given):
        return None
    limit = outgoing.store.read_blocking(partial(_find_saved_limit, content=given.parse(), outgoing=outgoing))
    if limit is None:
        return None
    if draft is not None and draft.may_widen is not None:
        is_new_file = given.path is not None and draft.item is None
        if draft.may_widen or is_new_file:
            check_widening(
                outgoing.people,
                repr(draft.parsed.title),
                limit,
                outgoing.audience,
                confirmed=draft.may_widen,
                as_copy=current_consent().can_ask,
            )
            return None
    readers = describe_audience(outgoing.people, limit)
    return Objection(f"{given.name} was saved from an item for {readers}", "check that it is the right one")


def _find_saved_limit(db: sqlite3.Connection, content: ParsedContent, outgoing: Outgoing) -> str | None:
    """Find the audience of the item that a content was saved from, if the record would add readers to it."""
    draft = outgoing.version
    saved_files = outgoing.saved_files.get(db)
    source = source_at(db, draft.source.path) if draft and draft.source and not draft.item else None
    limit = saved_files.audience_limit(db, content, source)
    if limit is None or not widens_audience(limit, outgoing.audience, outgoing.people):
        return None
    origins = {current_item_id(db, item) for item in saved_files.find_items(content)}
    # The entrances that edit or copy an item decide on its readers themselves.
    copied = (get_record(db, cid) for cid in (draft.copied_from if draft else ()))
    if outgoing.item in origins or any(stored and stored.record.item_id in origins for stored in copied):
        return None
    earlier_text = outgoing.read_earlier_text(db)
    is_agreed = not saved_files.find_items(content).isdisjoint(saved_files.find_items_like(earlier_text))
    return None if is_agreed else limit


def check_hidden_parts(given: Input, outgoing: Outgoing) -> Objection | None:
    """Object to the parts that a file's own format hides, if the record's format would show them."""
    draft = outgoing.version
    if given.is_mail or not outgoing.is_made_of(given):
        return None
    if given.path is not None:
        text = given.parse().text or ""
        syntax = given.parse().syntax
        if draft is not None and draft.parsed.syntax == syntax:
            return None  # The publisher takes them out.
        parts = comments_in(text, syntax)
        known_text = without_comments(text, syntax)
    elif _ORG_TAG in (text := given.text or ""):
        # A piped note has lost the name that means Org. Its comment lines may be Markdown's headings.
        parts = tuple(part for part in comments_in(without_code(text), ORG) if _ORG_TAG in part)
        if draft is None:
            # In a remark, "* Tag a heading :noexport:" with nothing below it is a bullet.
            parts = tuple(part for part in parts if "\n" in part.strip())
        known_text = ""
    else:
        return None
    lines = {line.strip() for part in parts for line in part.splitlines() if any(map(str.isalnum, line))}
    shared_lines = [line for line in lines if line in outgoing.words and line not in known_text]
    earlier_text = outgoing.store.read_blocking(outgoing.read_earlier_text) if shared_lines else ""
    if all(line in earlier_text for line in shared_lines):
        return None
    return Objection(f"{given.name} has a part that is meant to be hidden", "take that part out")


def check_picture_folder(given: Input, outgoing: Outgoing) -> Objection | None:
    """Object to a picture that a note's file shows, and that an import of its folder would leave."""
    draft = outgoing.version
    picture = draft.read_from if draft and draft.is_attached else None
    if given.path is None or picture is None or picture == given.path or is_uploaded(picture):
        return None
    try:
        if HiddenFiles(given.path.parent.resolve()).may_be_attached(picture):
            return None
    except OSError as error:
        raise unreadable_error(picture, error) from error
    problem = f"{given.name} shows {format_path(picture)}, which is ignored or outside its folder"
    return Objection(problem, "take the link out, or copy the picture beside the note")


def check_photo_location(_: Input, outgoing: Outgoing) -> Objection | None:
    """Object to a photo within a text that may say where it was taken, where pkn has not cleaned it."""
    if outgoing.keeps_metadata or not has_inline_location(outgoing.words):
        return None
    if outgoing.version is not None and has_inline_location(
        outgoing.store.read_blocking(outgoing.read_earlier_text)
    ):
        return None
    return Objection("the text holds a photo that may say where it was taken", "attach the photo as a file")


RULES: tuple[Rule, ...] = (
    check_mail,
    check_mark,
    check_saved_file,
    check_hidden_parts,
    check_picture_folder,
    check_photo_location,
)
