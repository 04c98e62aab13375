"""Answering a question with a copy of one of the user's notes. Exactly the previewed text is sent.

`preview` cleans the note and shows it. `send` cleans the previewed text again, and refuses it if that changes
anything.
"""

import asyncio
import sqlite3
from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from pkn_protocol.amounts import size
from pkn_protocol.control.enclosures import EnclosedPicture, EncloseRequest, EnclosurePreview, PreviewRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail, TextState
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.remarks import CommentRequest, Remark
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, parse_cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.referrals import (
    MAX_PICTURES,
    MAX_TOTAL_PICTURE_BYTES,
    audience_kind_of,
    referral_in,
)
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.comments import MARKDOWN, without_comments
from pknd.formats.capture.syntax.org import text_syntax
from pknd.formats.capture.traces.removal import is_cleanable
from pknd.formats.media.pages.mails import mail_as_section
from pknd.formats.media.reader import MediaReader
from pknd.items.contents.payloads import retains_location
from pknd.items.editing.copies import load_mail
from pknd.items.links.mentions import without_petnames
from pknd.items.links.targets import item_id_in_link
from pknd.items.publishing.inputs import is_mail
from pknd.items.publishing.mails import is_stored_mail, quote_mails
from pknd.items.remarks.answer_notes import KEPT_NOTE_AUDIENCES
from pknd.items.remarks.onward import OtherSide, read_other_side
from pknd.items.remarks.service import RemarkService, SignedEnclosure
from pknd.items.service import Items
from pknd.items.versions.authorship import came_from_file, is_own_team_page, is_own_work
from pknd.questions.enclosures import FETCH_TIMEOUT_SECONDS, MAX_TEXT_BYTES, Enclosures, picture_size
from pknd.questions.public_names import public_name
from pknd.questions.snapshots import (
    find_local_links,
    rewrite_local_links,
    snapshot_markdown,
    without_file_names,
)
from pknd.social.trust.audiences import audience_label, describe_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record

_KEEP_FOR_READERS_NOTICE = (
    "{0} can then keep the note, under your name, for all who read the question, also for later readers."
    " Deleting your answer may not reach every copy."
)
_IMPORT_NOTICE = "It came from a file, so check that it has nobody else's words."


@value_class
class Addressee:
    """The recipient of an enclosure, and the route to them.

    The enclosure is sealed for `person`. If there is an `other_side`, that person is the go-between who
    relays it.
    """

    reply_to: str
    question: str
    person: AuthorId
    name: str
    """The name for the user's own screens."""
    public_name: str
    """The name for a text that other people get."""
    other_side: OtherSide | None
    comment_readers: str
    delay_warning: str
    """A warning if `person` is not connected, and shares no mailbox with the user."""
    question_readers: str
    """The people for whom the asker may keep the note."""
    can_be_kept: bool = False
    """True if the note goes to the asker, and the question is for a team or for trusted people."""


class _CleanedNote(NamedTuple):
    """A note that is ready to send, with its pictures by link and a sentence for each thing left out."""

    text: str
    pictures: dict[str, StoredRecord]
    picture_previews: tuple[EnclosedPicture, ...]
    omissions: tuple[str, ...]


class _ReviewedNoteLinks:
    """The pictures that go along with a note, and the links that are left out, as collected link by link."""

    def __init__(self) -> None:
        self.picture_ids: dict[str, str] = {}
        """The id of each chosen picture, by its link in the original text."""
        self.pictures: dict[str, StoredRecord] = {}
        """Each chosen picture, by its link in the cleaned text."""
        self.previews: list[EnclosedPicture] = []
        self.file_names: set[str] = set()
        """The titles and file names of all embedded items, whether they go along or not."""
        self.omissions: list[str] = []

    def add_picture(self, link: str, picture: StoredRecord, preview: EnclosedPicture) -> None:
        self.picture_ids[link] = preview.id
        self.pictures[f"pkn:{preview.id}"] = picture
        self.previews.append(preview)

    def apply_to(self, text: str) -> str:
        """Point the text's pictures at their ids, and remove the other local links and the file names."""
        # The description of an omitted picture becomes plain text, and titles are found by their new ids.
        text = without_file_names(text, self.file_names)
        text = rewrite_local_links(text, self.picture_ids)
        return without_file_names(text, self.file_names)


class NoteAnswers:
    """Service that previews and sends a copy of one of the user's notes as an answer."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        items: Items,
        remarks: RemarkService,
        enclosures: Enclosures,
        media: MediaReader,
        reachable_people: Callable[[], Collection[AuthorId]],
    ) -> None:
        self._store = env.store
        self._people = people
        self._items = items
        self._remarks = remarks
        self._enclosures = enclosures
        self._media = media
        self._reachable_people = reachable_people

    async def preview(self, ref: str, request: PreviewRequest) -> EnclosurePreview:
        """Return the text and pictures that would be sent, and their readers. Nothing is written."""
        addressee = await self._store.read(partial(self.find_addressee, ref=ref))
        if (request.note is None) == (request.text is None):
            raise DomainError(
                ErrorCode.BAD_REQUEST, "a preview is of a note or of a text", "give one of them"
            )
        request = await quote_mails(self._media, request)
        text = request.text or ""
        targets: Mapping[str, str] = {}
        source = item_id_in_link(f"pkn:{request.source}") if request.source else None
        if request.note:
            source, text, targets = await self._read_own_note(request.note, request.section)
        if request.text and request.section:
            text = await asyncio.to_thread(snapshot_markdown, text, MARKDOWN, "", request.section)
        note = await self._clean_note(text, targets)
        readers = [self._people.view.label(addressee.person)]
        if addressee.other_side:
            readers.insert(0, addressee.name)
        preview = EnclosurePreview(
            addressee.reply_to,
            addressee.question,
            note.text,
            tuple(readers),
            addressee.comment_readers,
            note.picture_previews,
            note.omissions,
            addressee.delay_warning,
            note=cid_text(source) if source else None,
        )
        original = await self._load_original(source)
        team = original.audience if original and original.audience in self._people.view.circles else None
        if original and team:
            team_notice = await self._store.read(lambda db: self._describe_leaving(db, original, addressee))
            preview = replace(preview, team_notice=team_notice)
        if not addressee.can_be_kept:
            return preview
        choices = (f"For {addressee.name} and the readers of the question", f"For {addressee.name} only")
        notice = _KEEP_FOR_READERS_NOTICE.format(addressee.name)
        if team:
            notice += f" So this page of the team {self._label(team)} can reach {addressee.question_readers}."
        return replace(preview, choices=choices, for_readers_notice=notice)

    async def send(self, ref: str, request: EncloseRequest) -> Remark:
        """Write a comment with the text of a preview as its enclosure."""
        addressee = await self._store.read(partial(self.find_addressee, ref=ref))
        if request.for_readers and not addressee.can_be_kept:
            problem = "a note can be for the readers only of a question to a team or to trusted people"
            raise DomainError(ErrorCode.CONFLICT, problem, f"send it for {addressee.name} only")
        note = await self._clean_note(request.enclosure, {})
        if note.text != request.enclosure or is_mail(request.enclosure):
            problem = "the text or its pictures differ from the preview, so nothing was sent"
            raise DomainError(ErrorCode.UNCONFIRMED, problem, "look at a new preview")
        source = item_id_in_link(f"pkn:{request.note}") if request.note else None
        original = await self._load_original(source)
        signed_drafts = await self._enclosures.sign(
            note.text,
            note.pictures,
            addressee.person,
            parse_cid(addressee.question),
            file_name=(body_of(original).name if original else None) or "",
        )
        signed_enclosure = SignedEnclosure(signed_drafts, source, for_readers=request.for_readers)
        return await self.write_comment(ref, addressee, request.text, signed_enclosure)

    async def write_comment(
        self, ref: str, addressee: Addressee, text: str, enclosed: SignedEnclosure
    ) -> Remark:
        """Write a comment on `ref` that has `text` and a link to the enclosed note or invitation."""
        name = "".join(char for char in addressee.public_name if char not in "[]\\`<%@")
        label = "An invitation" if enclosed.introduces else "A note"
        link = f"[{label} for {name}](pkn:{cid_text(enclosed.note)})"
        request = await quote_mails(
            self._media, CommentRequest(text, onward=addressee.other_side is not None)
        )
        request = replace(request, text=f"{request.text.strip()}\n\n{link}")
        return await self._remarks.comment(ref, request, enclosed)

    def find_addressee(self, db: sqlite3.Connection, ref: str) -> Addressee:
        """Find who gets an enclosure that answers a question or one of its comments. Raises DomainError."""
        view = self._people.view
        state, question, reply_to = self._remarks.find_target(db, ref, CommentRequest("", answer=True))
        other_side = read_other_side(db, view, question.record, reply_to)
        if other_side:
            person = other_side.go_between
            name = other_side.name
            name_for_others = other_side.public_name
        else:
            person = state.owner or question.record.author
            name = view.label(person)
            name_for_others = public_name(view, person)
        problem = _reason_cannot_enclose(view, person, other_side)
        if problem:
            raise DomainError(ErrorCode.CONFLICT, problem, "answer in words")
        referral = referral_in(question.record)
        audience_kind = referral.readers if referral else audience_kind_of(state.audience)
        return Addressee(
            cid_text(reply_to),
            cid_text(state.item),
            person,
            name,
            name_for_others,
            other_side,
            _describe_comment_readers(view, state, other_side),
            self._delay_warning(view, person),
            other_side.readers if other_side else _describe_question_readers(view, state, name),
            can_be_kept=state.owner != view.me and audience_kind in KEPT_NOTE_AUDIENCES,
        )

    def _delay_warning(self, view: PeopleView, person: AuthorId) -> str:
        if person in self._reachable_people():
            return ""
        return (
            f"{view.label(person)} is not connected now, and no mailbox reaches them."
            " This waits until your computers connect."
        )

    async def _load_original(self, source: Cid | None) -> Record | None:
        version = await self._store.read(lambda db: current_version(db, source) if source else None)
        return version.record if version else None

    def _label(self, team: str) -> str:
        return audience_label(self._people.view, team)

    def _describe_leaving(self, db: sqlite3.Connection, page: Record, addressee: Addressee) -> str:
        """Name a page's team, and the readers of its copy who are not known to be members."""
        view = self._people.view
        team = page.audience or ""
        outsiders = [addressee.name] if addressee.other_side else []
        if addressee.person not in view.members(team):
            outsiders.append(view.label(addressee.person))
        sentences = [f"This page belongs to the team {self._label(team)}."]
        if outsiders:
            sentences.append(f"The copy goes outside the team, to {' and '.join(outsiders)}.")
        if came_from_file(db, page, view.me):
            sentences.append(_IMPORT_NOTICE)
        return " ".join(sentences)

    def _check_own(self, db: sqlite3.Connection, note: ItemDetail) -> None:
        """Raise DomainError unless the user may hand out the shown version of a note."""
        view = self._people.view
        version = get_record(db, parse_cid(note.id))
        if is_own_work(db, parse_cid(note.item), view.me):
            return
        if version is None or not is_own_team_page(db, version.record, view):
            problem = f"others may have written parts of {note.title!r}, so you cannot send a copy"
            raise DomainError(ErrorCode.NOT_YOURS, problem, "answer in your own words")

    async def _read_own_note(self, ref: str, section: str | None) -> tuple[Cid, str, Mapping[str, str]]:
        """Return the id and text of one of the user's notes, and the items that its links lead to."""
        note = await self._items.show(ref, fetch=False, timeout_s=0)
        await self._store.read(partial(self._check_own, note=note))
        if not note.have_payload:
            note = await self._items.show(ref, fetch=True, timeout_s=FETCH_TIMEOUT_SECONDS)
            # A colleague's edit may have arrived meanwhile.
            await self._store.read(partial(self._check_own, note=note))
        if mail := await asyncio.to_thread(self._convert_mail, parse_cid(note.item)):
            markdown = await asyncio.to_thread(snapshot_markdown, mail, MARKDOWN, note.title, section)
            return parse_cid(note.item), markdown, {}
        text = note.document_text or "\n\n".join(part for part in (note.text, note.url) if part)
        if not text.strip() or note.text_state is TextState.UNREACHABLE:
            raise DomainError(
                ErrorCode.NO_PAYLOAD, f"this computer has no text of {note.title!r}", "choose another note"
            )
        media_type = (
            "text/plain" if note.document_text else text_syntax(note.media_type, note.name) or MARKDOWN
        )
        markdown = await asyncio.to_thread(snapshot_markdown, text, media_type, note.title, section)
        return parse_cid(note.item), markdown, note.targets

    def _convert_mail(self, item: Cid) -> str | None:
        """Return the text of an item's page if the item is a mail in its original form. Blocking."""
        store = self._store
        version = store.read_blocking(lambda db: current_version(db, item))
        if version is None or not store.read_blocking(lambda db: is_stored_mail(db, store.files, version)):
            return None
        mail = load_mail(store, version, self._people.view)
        return None if mail is None else mail_as_section(self._media, mail, level=1).text

    async def _clean_note(self, text: str, targets: Mapping[str, str]) -> _CleanedNote:
        """Remove hidden comments, petnames and local links from a text, and choose the pictures to send."""
        view = self._people.view
        if not text.strip():
            raise DomainError(ErrorCode.BAD_REQUEST, "the note is empty", "leave in it what you want to send")
        if len(text.encode(errors="replace")) > MAX_TEXT_BYTES:
            raise DomainError(
                ErrorCode.TOO_LARGE, f"the note is longer than {size(MAX_TEXT_BYTES)}", "send one section"
            )
        text = await asyncio.to_thread(
            lambda: without_petnames(view, without_comments(text.replace("\r\n", "\n")))
        )
        links = await asyncio.to_thread(_distinct_local_links, text)
        review = _ReviewedNoteLinks()
        for link, is_embedded in links:
            target = await self._load_link_target(link, targets)
            await self._review_link(review, link, target, is_embedded=is_embedded)
        text = await asyncio.to_thread(review.apply_to, text)
        return _CleanedNote(
            text.lstrip("\n").rstrip(),
            review.pictures,
            tuple(dict.fromkeys(review.previews)),
            tuple(dict.fromkeys(review.omissions)),
        )

    async def _load_link_target(self, link: str, targets: Mapping[str, str]) -> StoredRecord | None:
        """Load the current version of the item that a link names, by id or through `targets`."""
        cid = item_id_in_link(link) or item_id_in_link(f"pkn:{targets.get(link)}")
        if not cid:
            return None
        return await self._store.read(partial(_find_current_version, cid=cid))

    async def _review_link(
        self, review: _ReviewedNoteLinks, link: str, target: StoredRecord | None, *, is_embedded: bool
    ) -> None:
        """Add a link to `review`, as a picture that goes along or as an omission."""
        name = body_of(target.record).title if target else link.strip("[]")
        if is_embedded:
            review.file_names.add(name)
            if target:
                review.file_names.add(body_of(target.record).name or name)
        if target is None or not is_embedded or not picture_size(target.record):
            review.omissions.append(f'"{name}" stays here, and the link to it is left out')
            return
        outcome = await self._check_picture(target, review.pictures)
        if isinstance(outcome, str):
            review.omissions.append(f'the picture "{name}" stays here: {outcome}')
        else:
            review.add_picture(link, target, outcome)

    async def _check_picture(
        self, picture: StoredRecord, others: Mapping[str, StoredRecord]
    ) -> EnclosedPicture | str:
        """Describe a picture to enclose, or return the reason why it cannot be sent along with `others`."""
        file = picture.record
        if not await self._store.read(lambda db: is_own_work(db, file.item_id, self._people.view.me)):
            return "it belongs to a team or another person"
        sizes = {stored.rowid: picture_size(stored.record) or 0 for stored in (picture, *others.values())}
        if len(sizes) > MAX_PICTURES or sum(sizes.values()) > MAX_TOTAL_PICTURE_BYTES:
            return f"at most {MAX_PICTURES} pictures go along, with {size(MAX_TOTAL_PICTURE_BYTES)} together"
        try:
            media_type, data = await self._enclosures.read_content(picture)
        except DomainError as error:
            return error.message
        if await asyncio.to_thread(retains_location, ParsedContent(Kind.FILE, "", media_type, data=data)):
            return "it may tell where it was taken, and pkn cannot remove that"
        return EnclosedPicture(
            cid_text(file.id),
            cid_text(file.item_id),
            body_of(file).title,
            sizes[picture.rowid],
            is_cleanable(data),
        )


def _reason_cannot_enclose(view: PeopleView, person: AuthorId, other_side: OtherSide | None) -> str | None:
    """Return the reason why no enclosure can be sealed for `person`, or None if one can."""
    friend_name = view.label(person)
    if person == view.me:
        return "a note goes to the person who asks, or to the writer of a passed-on answer"
    if other_side and not other_side.crossing.relays:
        return f"{friend_name}'s pkn passes no note or invitation of yours on to {other_side.name}"
    if other_side and other_side.problem:
        return f"{other_side.name} would not get it: {other_side.problem}"
    if person not in view.friends_and_colleagues:
        return f"{friend_name} is no friend or colleague of yours, so a note might never arrive"
    return None


def _describe_comment_readers(view: PeopleView, question: ItemState, other_side: OtherSide | None) -> str:
    """Describe the people who can read the comment that carries an enclosure."""
    readers = []
    if other_side:
        readers.append(other_side.readers)
    if question.circle or not question.audience or question.owner == view.me:
        audience = describe_audience(view, question.audience or PUBLIC)
        readers.append(f"the team {audience}" if question.circle else audience)
    return ", and ".join(readers) or "the question's readers"


def _describe_question_readers(view: PeopleView, question: ItemState, asker: str) -> str:
    if question.circle:
        return f"all of the team {audience_label(view, question.circle)}"
    return f"all whom {asker} trusts"


def _distinct_local_links(text: str) -> list[tuple[str, bool]]:
    """List the targets of a text's local links, each with whether it is embedded, without repeats."""
    links = ((link.target, is_embedded) for link, _, is_embedded in find_local_links(text))
    return list(dict.fromkeys(links))


def _find_current_version(db: sqlite3.Connection, cid: Cid) -> StoredRecord | None:
    """Find the current version of the item that `cid` names. Return None if it is in the trash."""
    stored = get_record(db, cid)
    item = current_item_id(db, stored.record.item_id if stored else cid)
    if state_of(db, item).is_trashed:
        return None
    return current_version(db, item)
