"""Copy of an attachment for fewer readers, since the audience of an item cannot change."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import MOST_COPIED_BYTES, EditRequest
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item
from pkn_protocol.records.payload import BadChunk, BadManifest
from pknd.base.errors import DomainError
from pknd.formats.capture.files import capture_file
from pknd.library.authoring.attachments import Attachment
from pknd.library.authoring.edit import edited
from pknd.library.authoring.link_tables import next_targets
from pknd.library.authoring.link_targets import hrefs_of
from pknd.library.authoring.publisher import Draft, Publisher
from pknd.library.authoring.sources import digest_of
from pknd.library.authoring.successors import replaced_by
from pknd.network.contents.content import read_whole
from pknd.social.trust.circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.records.lookup import Held, versions
from pknd.storage.store.sources.source_files import sources_of
from pknd.storage.store.store import Store


async def narrow(store: Store, publisher: Publisher, attachment: Attachment, audience: str) -> None:
    """Publish an attachment for `audience`, and let its notes show that item.

    Raises:
        DomainError: a content is not on this machine, or there is no room.
    """
    old, people = attachment.held.record.item_id, publisher.people
    try:
        [made] = await publisher.publish(
            [await asyncio.to_thread(_copy, store, attachment, audience, people)]
        )
        new = made.record.item_id
        for note in attachment.notes:
            await publisher.publish(await asyncio.to_thread(_relinked, store, note, old, new, people))
    except (LookupError, OriginalChanged, BadManifest, BadChunk, OSError) as error:
        raise DomainError(ErrorCode.UNREACHABLE, "a content is not on this machine") from error


def _copy(store: Store, attachment: Attachment, audience: str, people: PeopleView) -> Draft:
    held, item = attachment.held, attachment.item
    captured = edited(store, held, item, EditRequest(), people)
    file = next((one.file for one in store.read_now(partial(sources_of, item=held.record.item_id))), None)
    if captured.data is None and (payload := item.payload) is not None:
        found = capture_file(file.path) if file is not None and file.path.is_file() else None
        if file is not None and found is not None and digest_of(file.path, found) == file.digest:
            captured = replace(captured, data=found.data, path=found.path, size=found.size)
        elif payload.size <= MOST_COPIED_BYTES:
            captured = replace(captured, data=store.read_now(lambda db: read_whole(db, store.files, payload)))
        else:
            raise DomainError(ErrorCode.TOO_LARGE, "it is too large to copy")
    return Draft(captured, audience, links=item.links, source=file, is_attached=True)


def _relinked(store: Store, note: Held, old: Cid, new: Cid, people: PeopleView) -> list[Draft]:
    """Draft the next version of a note, which another attachment may have given one just now."""
    cid = note.record.item_id
    found, sources = store.read_now(lambda db: (versions(db, cid), sources_of(db, cid)))
    drafts = []
    for held in found:
        record, item = held.record, held.record.body
        if not (held.head and record.author == people.me and isinstance(item, Item)):
            continue
        captured = edited(store, held, item, EditRequest(), people)
        if captured.text is not None and cid_text(old) in captured.text:
            text = captured.text.replace(cid_text(old), cid_text(new))
            links = tuple(href.replace(cid_text(old), cid_text(new)) for href in captured.links)
            captured = replace(captured, text=text, data=text.encode(), links=links)
        targets = store.read_now(
            partial(next_targets, hrefs=hrefs_of(captured), path=None, before=[record.id])
        )
        drafts.append(
            Draft(
                captured,
                record.audience or PUBLIC,
                cid,
                replaced_by(found, [record.id]),
                tuple(new if one == old else one for one in item.links),
                next((one.file for one in sources if one.record == record.id), None),
                same_as=record if captured.data is None and item.payload is not None else None,
                derived_from=item.derived_from,
                targets={href: new if one == old else one for href, one in targets.items()},
            )
        )
    return drafts
