"""Reduces an attachment's audience to the readers of the notes that still embed it."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial

from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pknd.library.editing.copies import new_item_draft, stored, with_ids
from pknd.library.editing.placing import trash_draft
from pknd.library.links.tables import next_targets
from pknd.library.links.targets import hrefs_of
from pknd.library.publishing.attachments import Attachment
from pknd.library.publishing.publisher import Draft, Publisher
from pknd.library.publishing.revisions import draft_next
from pknd.library.versions.successors import replaced_by
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import versions
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import sources_of
from pknd.storage.store.store import Store


async def narrow(store: Store, publisher: Publisher, attachment: Attachment, audience: str) -> None:
    """Publish a copy of an attachment for `audience`, and make the notes that embed it use the copy.

    Raises DomainError if some content is not on this machine, or the disk is full.
    """
    old, people = attachment.held.record.item_id, publisher.people
    draft = await asyncio.to_thread(new_item_draft, store, attachment.held, audience, people)
    [made] = await publisher.publish([replace(draft, links=attachment.item.links, is_attached=True)])
    for note in attachment.notes:
        state = await store.read(partial(state_of, item=note.record.item_id))
        drafts = await asyncio.to_thread(_relinked, store, state, old, made.record.id, people)
        if await publisher.publish(drafts) and state.is_trashed:
            # The new version has taken it out of the trash.
            heads = (await store.read(partial(state_of, item=state.item))).heads
            trashing = await store.read(partial(trash_draft, state=state, heads=tuple(heads)))
            await publisher.write([], records=await publisher.sign([trashing]))


def _relinked(store: Store, note: ItemState, old: Cid, new: Cid, people: PeopleView) -> list[Draft]:
    """Draft the versions of a note that link to the attachment `new` instead of `old`."""
    cid = note.item
    found, sources = store.read_now(lambda db: (versions(db, cid), sources_of(db, cid)))
    drafts = []
    for held in found:
        record, item = held.record, held.record.body
        if not (record.id in note.heads and record.author == people.me and isinstance(item, Item)):
            continue
        captured = with_ids(stored(store, held, people), {old: new})
        targets = store.read_now(
            partial(next_targets, hrefs=hrefs_of(captured), path=None, before=[record.id])
        )
        drafts.append(
            replace(
                draft_next(record, captured, replaced_by(found, [record.id]), has_new_text=False),
                links=tuple(new if one == old else one for one in item.links),
                source=next((one.file for one in sources if one.record == record.id), None),
                targets={href: new if one == old else one for href, one in targets.items()},
            )
        )
    return drafts
