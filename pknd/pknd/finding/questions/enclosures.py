"""Enclosures: notes for one person, which are stored with a comment and deleted with it (SPEC, Records)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Mapping

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.media_types import suffix_for
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.rules import ATTACHED
from pkn_protocol.records.circles import circle_of_one
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.records.referrals import MOST_PICTURES, PICTURE_BYTES, is_enclosure
from pknd.base.errors import DomainError
from pknd.base.memo import Memo, Slot
from pknd.finding.questions.records import has_ended, is_retracted, own_name
from pknd.finding.questions.snapshots import local_links, relinked
from pknd.formats.capture.captured import Captured, ItemKind
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.formats.capture.syntax.headings import leading_heading
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.capture.traces.removal import without_traces
from pknd.library.contents.reader import ContentReader
from pknd.library.links.targets import named_item
from pknd.library.publishing.attachments import attachments_of
from pknd.library.publishing.gate import UnsignedRecord, retraction_draft
from pknd.library.publishing.publisher import Made, Publisher, UnsignedVersion
from pknd.library.references import exact_ref
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.lookup import Held, get
from pknd.storage.store.records.remarks import own_remarks
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.settings import ENCLOSED

TEXT_BYTES = 512 * 1024
"""A person is to read an enclosure before it goes."""
FETCH_SECONDS = 3.0
GATHER_SECONDS = 0.5
"""An import or a first sync changes many items, and none of this is urgent."""
_MOST_WAITING = 256
"""Enclosures whose lists of pictures are kept while those arrive."""


def picture_size(record: Record) -> int | None:
    """Return the size of a picture, and None for any other record."""
    payload = record.body.payload if isinstance(record.body, Item) else None
    return payload.size if payload and payload.type.startswith("image/") else None


def _named_pictures(text: str) -> dict[str, Cid]:
    links = {link.target: None for link, _, is_embedded in local_links(text) if is_embedded}
    return {link: cid for link in links if (cid := named_item(link))}


class Enclosures:
    def __init__(self, env: Environment, publisher: Publisher, contents: ContentReader) -> None:
        self._store, self._publisher, self._contents = env.store, publisher, contents
        self._named = Memo(_MOST_WAITING)

    async def sign(
        self, text: str, pictures: Mapping[str, Held], reader: AuthorId, source: Cid | None = None
    ) -> list[Made]:
        """Sign a note for one person, and then copies of the pictures that its links name."""
        audience, files = circle_of_one(reader), dict[str, Made]()
        for number, (link, held) in enumerate(pictures.items(), 1):
            media_type, data = await self.content(held)
            # The file's own name may tell more than the picture does.
            name = f"picture-{number}{suffix_for(media_type)}"
            picture = Captured(ItemKind.FILE, name, media_type, data=data, size=len(data), name=name)
            [files[link]] = await self._publisher.sign([UnsignedVersion(picture, audience, is_attached=True)])

        def draft() -> UnsignedVersion:
            words = relinked(text, {link: cid_text(file.record.id) for link, file in files.items()})
            title, data = leading_heading(words)[1] or "A note", words.encode()
            note = Captured(
                ItemKind.NOTE, title, MARKDOWN, words, data=data, size=len(data), links=links_of(words)
            )
            unsigned = UnsignedVersion(note, audience, is_by_others=True)
            return unsigned.stating(onward=True, derived_from=source, links=(source,) if source else ())

        return [*await self._publisher.sign([await asyncio.to_thread(draft)]), *files.values()]

    async def content(self, held: Held) -> tuple[str, bytes]:
        """Read the type and the bytes of a version, without camera data."""
        await self._contents.need(held, FETCH_SECONDS)
        content = await self._contents.payload(exact_ref(held.record), timeout_s=FETCH_SECONDS)
        data = b"".join([chunk async for chunk in content.chunks])
        return content.media_type, await asyncio.to_thread(without_traces, data)

    async def received_text(self, note: Cid, writer: AuthorId) -> str | None:
        """Read an enclosure; None if it has ended or is none. Raises DomainError while it is missing."""
        held = await self._received(note, writer)
        payload = body_of(held.record).payload if held and is_enclosure(held.record) else None
        if held is None or payload is None or payload.size > TEXT_BYTES:
            return None
        return (await self.content(held))[1].decode(errors="replace")

    async def copy(self, note: Cid, writer: AuthorId, reader: AuthorId) -> list[Made]:
        """Sign a copy of an enclosure for the other side, unless it has ended or breaks the limits."""
        if (text := await self.received_text(note, writer)) is None:
            return []
        # A missing picture brings this call back at each change of the store.
        slot: Slot[dict[str, Cid]] = self._named.slot(note)
        if (named := slot.value) is None:
            if len(named := await asyncio.to_thread(_named_pictures, text)) > MOST_PICTURES:
                return []
            slot.keep(named)
        pictures = {
            link: held
            for link, cid in named.items()
            if (held := await self._received(cid, writer))
            and ATTACHED in held.record.extra
            and picture_size(held.record)
        }
        if sum(picture_size(held.record) or 0 for held in pictures.values()) > PICTURE_BYTES:
            return []
        # The writer may go offline soon, so all downloads begin at once.
        for held in pictures.values():
            await self._contents.bring(held, 0)
        credit = f"\n\n*Written by {own_name(self._publisher.people, writer)}.*"
        return await self.sign(text + credit, pictures, reader, note)

    async def _received(self, cid: Cid, writer: AuthorId) -> Held | None:
        sent = (writer, circle_of_one(self._publisher.people.me))

        def find(db: sqlite3.Connection) -> Held | None:
            state = state_of(db, cid)
            is_sent = (state.begun_by, state.audience) == sent
            if has_ended(db, cid, cid) if is_sent else is_retracted(db, cid, writer):
                return None
            # A foreign record counts as missing, so that the writer does not learn what is held here.
            if (held := get(db, cid)) is None or (held.record.author, held.record.audience) != sent:
                raise DomainError(
                    ErrorCode.UNREACHABLE, "the enclosed note has not arrived yet", "try again later"
                )
            return held

        return await self._store.read(find)

    async def run(self) -> None:
        """Keep deleting the enclosures whose comments or originals are gone."""
        store = self._store
        changed = store.changes.wakeup(Topic.REMOVALS, Topic.STATES)
        while True:
            await store.pause.wait()
            for note in await store.read(self._orphans):
                await self._delete(note)
            await changed.wait(gather=GATHER_SECONDS)

    def _orphans(self, db: sqlite3.Connection) -> list[Cid]:
        def is_needed(note: Cid, item: Cid) -> bool:
            if (held := current_version(db, note)) is None:
                return False
            if (source := body_of(held.record).derived_from) and has_ended(db, source, source):
                return False
            comments = (said.record.body for said in own_remarks(db, item, "comment", held.record.author))
            return any(isinstance(body, Comment) and body.encloses == note for body in comments)

        enclosed = {Cid(bytes.fromhex(note)): Cid(item) for note, item in ENCLOSED.members(db).items()}
        return [note for note, item in enclosed.items() if not is_needed(note, item)]

    async def _delete(self, note: Cid) -> None:
        def plan(db: sqlite3.Connection) -> list[UnsignedRecord]:
            if (held := current_version(db, note)) is None:
                return []
            files = [file for file in attachments_of(db, [note], self._publisher.people) if file.now is None]
            drafts = (
                retraction_draft(file.audience, file.held.record.item_id, *file.premises) for file in files
            )
            return [retraction_draft(held.record.audience, note), *drafts]

        await self._publisher.commit_plan(plan)
        await self._store.write(ENCLOSED.of(note).remove)
        await self._store.erase_traces()
