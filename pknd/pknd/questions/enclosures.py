"""Enclosures: notes for one person, which are stored with a comment and deleted with it (SPEC, Questions)."""

import asyncio
import sqlite3
from collections.abc import Mapping
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.kinds import Kind
from pkn_protocol.media_types import suffix_for
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.rules import ATTACHED_FIELD
from pkn_protocol.questions.speakers import hash_speaker, speaker_hash_of
from pkn_protocol.questions.thread import ThreadEntry
from pkn_protocol.records.circles import circle_of_one
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.records.referrals import (
    MAX_PICTURES,
    MAX_TOTAL_PICTURE_BYTES,
    automatic_fields,
    is_enclosure,
    stated_speaker,
)
from pknd.base.errors import DomainError
from pknd.base.memo import Memo, Slot
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.formats.capture.syntax.headings import leading_heading
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.capture.traces.removal import strip_camera_metadata
from pknd.items.contents.findings import find_unrendered, findings_of_text
from pknd.items.contents.inline_photos import SVG, strip_inline_metadata
from pknd.items.contents.reader import ContentReader
from pknd.items.links.targets import item_id_in_link
from pknd.items.publishing.attachments import plan_attachments
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import Precondition
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.version_drafts import SignedDraft, UnsignedVersion
from pknd.items.publishing.write_checks import UnsignedRecord, retraction_draft
from pknd.items.references import exact_ref
from pknd.questions.public_names import public_name
from pknd.questions.rescue import needs_rescue
from pknd.questions.snapshots import find_local_links, rewrite_local_links
from pknd.storage.environment import Environment
from pknd.storage.store.records.deleting.seen_versions import seen_fields
from pknd.storage.store.records.discussion.conversations import has_ended, is_deleted, is_retracted
from pknd.storage.store.records.discussion.remarks import remarks_by_author
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.settings import ENCLOSING_COMMENT, ENCLOSURE_ITEM

MAX_TEXT_BYTES = 512 * 1024
"""Size limit of an enclosure's text. A person should be able to read it before it is sent."""
FETCH_TIMEOUT_SECONDS = 3.0
DEBOUNCE_SECONDS = 0.5
"""Delay for batching changes. An import or a first sync changes many items, and none of it is urgent."""
_MAX_CACHED_PICTURE_LISTS = 256
"""Number of enclosures whose lists of pictures are cached while the pictures arrive."""


def picture_size(record: Record) -> int | None:
    """Return the size of a picture, and None for any other record."""
    payload = record.body.payload if isinstance(record.body, Item) else None
    if payload and payload.type.startswith("image/"):
        return payload.size
    return None


class Enclosures:
    """Service that signs, reads, copies and deletes the notes that comments enclose for one person."""

    def __init__(self, env: Environment, publisher: Publisher, contents: ContentReader) -> None:
        self._store = env.store
        self._publisher = publisher
        self._contents = contents
        self._picture_ids_cache = Memo(_MAX_CACHED_PICTURE_LISTS)

    async def sign(
        self,
        text: str,
        pictures: Mapping[str, StoredRecord],
        reader: AuthorId,
        question: Cid | None = None,
        file_name: str = "",
    ) -> list[SignedDraft]:
        """Sign a note for `reader` alone, and copies of its pictures. The note is first in the result.

        `question` is the item that will get the enclosing comment. `file_name` is that of the original note,
        which the copy lacks, and which may say that it is a list of passwords.
        """
        fields = Item("", answers=question)
        audience = circle_of_one(reader)
        findings = await asyncio.to_thread(
            lambda: findings_of_text(text, file_name) + find_unrendered(text, MARKDOWN)
        )
        self._publisher.sharing.require_consent("the note", findings, audience)
        return await self._sign_with_pictures(text, pictures, audience, fields, ContentOrigin.PLANNED)

    async def read_content(self, version: StoredRecord) -> tuple[str, bytes]:
        """Return the media type and the bytes of a version, without camera metadata."""
        await self._contents.require(version, FETCH_TIMEOUT_SECONDS)
        content = await self._contents.payload(exact_ref(version.record), timeout_s=FETCH_TIMEOUT_SECONDS)
        data = b"".join([chunk async for chunk in content.chunks])
        if content.media_type == SVG:
            text = await asyncio.to_thread(strip_inline_metadata, data.decode("latin-1"), SVG)
            return SVG, text.encode("latin-1")
        return content.media_type, await asyncio.to_thread(strip_camera_metadata, data)

    async def read_received_text(self, note: Cid, writer: AuthorId) -> str | None:
        """Return the text of an enclosure that `writer` sent to the user.

        Return None if it was deleted, is too large or is no enclosure. Raises DomainError while it has not
        arrived.
        """
        enclosure = await self._load_received_record(note, writer)
        if enclosure is None or not is_enclosure(enclosure.record):
            return None
        payload = body_of(enclosure.record).payload
        if payload is None or payload.size > MAX_TEXT_BYTES:
            return None
        _, data = await self.read_content(enclosure)
        return data.decode(errors="replace")

    async def sign_relayed_copy(
        self, note: Cid, writer: AuthorId, reader: AuthorId, question: Cid
    ) -> list[SignedDraft]:
        """Sign a copy of an enclosure for relaying to `reader`. Return [] if it is deleted or too large."""
        return await self._sign_copy(note, writer, circle_of_one(reader), question, copied_answer=None)

    async def sign_kept_copy(
        self, note: Cid, answer: ThreadEntry, audience: str, preconditions: tuple[Precondition, ...]
    ) -> list[SignedDraft]:
        """Sign a copy of a received enclosure for the readers of its question. Raises DomainError."""
        post = answer.post
        copied_answer = post.record if stated_speaker(post.record) else None
        signed_drafts = await self._sign_copy(note, post.author, audience, post.record.item_id, copied_answer)
        if not signed_drafts:
            raise DomainError(
                ErrorCode.CONFLICT, "the note was deleted or is too large, so nothing was written"
            )
        copy, *pictures = signed_drafts
        draft = replace(copy.draft, preconditions=preconditions)
        return [replace(copy, draft=draft), *pictures]

    def check_obsolete(self, db: sqlite3.Connection, stored: StoredRecord) -> tuple[bool, set[Cid]]:
        """Tell whether one of the user's enclosures should now be deleted.

        Also return the ids of the items on which the answer depends.
        """
        me = self._publisher.people.me
        note = stored.record.item_id
        body = body_of(stored.record)
        source = get_record(db, body.derived_from) if body.derived_from else None
        questions = [body.answers]
        if source and source.record.is_item:
            questions.append(body_of(source.record).answers)
        commented_item = ENCLOSURE_ITEM.of(note).get(db)
        dependencies = {Cid(cid) for cid in (note, body.derived_from, commented_item, *questions) if cid}
        if state_of(db, note).ended:
            return False, dependencies
        if body.derived_from and has_ended(db, body.derived_from, body.derived_from):
            return True, dependencies
        if any(is_deleted(db, question) for question in questions if question):
            return True, dependencies
        if commented_item is None:
            return False, dependencies
        return not _is_enclosed(db, note, Cid(commented_item), me), dependencies

    async def delete(self, note: Cid, *reports: UnsignedRecord) -> None:
        """Retract a note together with its attached pictures. `reports` are stored in the same commit.

        The user's devices keep the note's text privately, unless the retraction lists it as seen.
        """

        def plan(db: sqlite3.Connection) -> list[UnsignedRecord]:
            version = current_version(db, note)
            if version is None:
                return []
            fields = automatic_fields()
            if is_enclosure(version.record) and not needs_rescue(db, self._store.files, version.record):
                fields |= seen_fields(db, note, self._publisher.people.me)
            drafts = [*reports, retraction_draft(version.record.audience, note, extra=fields)]
            for file in plan_attachments(db, [note], self._publisher.people):
                if file.new_audience is None:
                    item = file.stored.record.item_id
                    drafts.append(
                        retraction_draft(file.audience, item, *file.preconditions, extra=automatic_fields())
                    )
            return drafts

        await self._publisher.commit_plan(plan)
        await self._store.write(ENCLOSURE_ITEM.of(note).remove)
        await self._store.write(ENCLOSING_COMMENT.of(note).remove)

    async def _sign_copy(
        self, note: Cid, writer: AuthorId, audience: str, question: Cid, copied_answer: Record | None
    ) -> list[SignedDraft]:
        """Sign a copy of a note that `writer` sealed for the user. Return [] if it is deleted or too large.

        A line that credits the writer is added, unless the note came with a go-between's `copied_answer`. It
        then has that line already.
        """
        text = await self.read_received_text(note, writer)
        if text is None:
            return []
        pictures = await self._load_received_pictures(note, text, writer)
        if pictures is None:
            return []
        # The writer may go offline soon, so all downloads begin at once.
        for picture in pictures.values():
            await self._contents.download(picture, 0)
        fields = Item("", derived_from=note, links=(note,), answers=question)
        if copied_answer is None:
            speaker = public_name(self._publisher.people, writer)
            fields = replace(fields, speaker=speaker, speaker_hash=hash_speaker(writer, note))
            text += f"\n\n*Written by {speaker}.*"
        else:
            speaker_hash = speaker_hash_of(copied_answer)
            fields = replace(fields, speaker=stated_speaker(copied_answer), speaker_hash=speaker_hash)
        return await self._sign_with_pictures(text, pictures, audience, fields, ContentOrigin.RELAYED)

    async def _sign_with_pictures(
        self,
        text: str,
        pictures: Mapping[str, StoredRecord],
        audience: str,
        fields: Item,
        origin: ContentOrigin,
    ) -> list[SignedDraft]:
        """Sign a copy of each picture, and a note that links to the copies. Return the note first."""
        files: dict[str, SignedDraft] = {}
        for number, (link, original) in enumerate(pictures.items(), 1):
            media_type, data = await self.read_content(original)
            # The file's own name may tell more than the picture does.
            name = f"picture-{number}{suffix_for(media_type)}"
            picture = ParsedContent(Kind.FILE, name, media_type, data=data, size=len(data), name=name)
            attachment = UnsignedVersion(picture, audience, origin=origin, is_attached=True)
            [files[link]] = await self._publisher.sign([attachment])
        draft = await asyncio.to_thread(_draft_note, text, files, audience, fields)
        signed_note = await self._publisher.sign([draft.with_origin(origin)])
        return [*signed_note, *files.values()]

    async def _load_received_pictures(
        self, note: Cid, text: str, writer: AuthorId
    ) -> dict[str, StoredRecord] | None:
        """Load the pictures of a received note, by link. Return None if they are too many or too large."""
        # While a picture is missing, this call is repeated at each change of the store.
        cache_slot: Slot[dict[str, Cid]] = self._picture_ids_cache.slot(note)
        picture_ids = cache_slot.value
        if picture_ids is None:
            picture_ids = await asyncio.to_thread(_find_embedded_pictures, text)
            if len(picture_ids) > MAX_PICTURES:
                return None
            cache_slot.store(picture_ids)
        pictures: dict[str, StoredRecord] = {}
        for link, cid in picture_ids.items():
            picture = await self._load_received_record(cid, writer)
            if picture and ATTACHED_FIELD in picture.record.extra and picture_size(picture.record):
                pictures[link] = picture
        total_bytes = sum(picture_size(picture.record) or 0 for picture in pictures.values())
        if total_bytes > MAX_TOTAL_PICTURE_BYTES:
            return None
        return pictures

    async def _load_received_record(self, cid: Cid, writer: AuthorId) -> StoredRecord | None:
        """Load a record that `writer` sealed for the user alone. Return None if it was deleted.

        Raises DomainError while it has not arrived.
        """
        expected_origin = (writer, circle_of_one(self._publisher.people.me))

        def was_deleted(db: sqlite3.Connection) -> bool:
            state = state_of(db, cid)
            if (state.creator, state.audience) == expected_origin:
                return has_ended(db, cid, cid)
            return is_retracted(db, cid, writer)

        def find(db: sqlite3.Connection) -> StoredRecord | None:
            if was_deleted(db):
                return None
            stored = get_record(db, cid)
            # A foreign record counts as missing, so that the writer does not learn what is stored here.
            if stored is None or (stored.record.author, stored.record.audience) != expected_origin:
                raise DomainError(
                    ErrorCode.UNREACHABLE, "the enclosed note has not arrived yet", "try again later"
                )
            return stored

        return await self._store.read(find)


def _draft_note(text: str, files: Mapping[str, SignedDraft], audience: str, fields: Item) -> UnsignedVersion:
    """Draft a note whose pictures point at `files`, and which has no other local links."""
    file_ids = {link: cid_text(file.record.id) for link, file in files.items()}
    markdown = rewrite_local_links(text, file_ids)
    title = leading_heading(markdown)[1] or "A note"
    data = markdown.encode()
    note = ParsedContent(
        Kind.NOTE, title, MARKDOWN, markdown, data=data, size=len(data), links=links_of(markdown)
    )
    return UnsignedVersion(note, audience, fields=fields, is_by_others=True).with_fields(onward=True)


def _is_enclosed(db: sqlite3.Connection, note: Cid, item: Cid, author: AuthorId) -> bool:
    """Tell whether one of the author's comments on `item` encloses `note`."""
    bodies = (comment.record.body for comment in remarks_by_author(db, item, "comment", author))
    return any(isinstance(body, Comment) and body.encloses == note for body in bodies)


def _find_embedded_pictures(text: str) -> dict[str, Cid]:
    """Map the target of each embedded link that names an item to that item's id."""
    links = dict.fromkeys(link.target for link, _, is_embedded in find_local_links(text) if is_embedded)
    return {link: cid for link in links if (cid := item_id_in_link(link))}
