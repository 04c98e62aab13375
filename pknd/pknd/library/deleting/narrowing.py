"""Reduces an attachment's audience to the readers of the notes that still embed it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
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
from pknd.library.publishing.gate import UnsignedRecord
from pknd.library.publishing.preconditions import same_heads
from pknd.library.publishing.publisher import Publisher, SignedDraft, UnsignedVersion
from pknd.library.publishing.revisions import draft_next
from pknd.library.versions.successors import replaced_by
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import versions
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import sources_of
from pknd.storage.store.store import Store


class Narrowing:
    """Copies of attachments for fewer readers, and the versions of the notes that embed them instead."""

    def __init__(self, store: Store, publisher: Publisher) -> None:
        self._store, self._publisher = store, publisher
        self._copies: list[SignedDraft] = []
        self._notes: dict[Cid, Sequence[SignedDraft | UnsignedRecord]] = {}
        self.new: dict[Cid, Cid] = {}

    @property
    def records(self) -> list[SignedDraft | UnsignedRecord]:
        return [*self._copies, *(record for records in self._notes.values() for record in records)]

    def add(self, attachment: Attachment, audience: str) -> None:
        """Sign one more copy. Blocking. Raises DomainError if a content is missing, or the disk is full."""
        draft = new_item_draft(self._store, attachment.held, audience, self._publisher.people)
        copy = self._publisher.make_file(
            replace(draft, is_attached=True).with_fields(links=attachment.item.links)
        )
        new = self.new | {attachment.held.record.item_id: copy.record.id}
        self._notes |= {
            note.record.item_id: self._note(note.record.item_id, new) for note in attachment.notes
        }
        self._copies.append(copy)
        self.new = new

    def _note(self, item: Cid, new: Mapping[Cid, Cid]) -> Sequence[SignedDraft | UnsignedRecord]:
        state = self._store.read_now(partial(state_of, item=item))
        made = self._publisher.make_all(_relinked(self._store, state, new, self._publisher.people))
        if not (made and state.is_trashed):
            return made
        # A new version would take it out of the trash.
        gone = {cid for one in made for cid in one.record.replaces}
        heads = (*(one.record.id for one in made), *(cid for cid in state.heads if cid not in gone))
        return [*made, self._store.read_now(partial(trash_draft, state=state, heads=heads))]


def _relinked(
    store: Store, note: ItemState, new: Mapping[Cid, Cid], people: PeopleView
) -> list[UnsignedVersion]:
    """Draft the versions of a note that link to the `new` copies of its attachments."""
    cid = note.item
    found, sources = store.read_now(lambda db: (versions(db, cid), sources_of(db, cid)))
    drafts = []
    for held in found:
        record, item = held.record, held.record.body
        if not (record.id in note.heads and record.author == people.me and isinstance(item, Item)):
            continue
        parsed = with_ids(stored(store, held, people), new)
        targets = store.read_now(partial(next_targets, hrefs=hrefs_of(parsed), path=None, before=[record.id]))
        drafts.append(
            replace(
                draft_next(note, record, parsed, replaced_by(found, [record.id]), has_new_text=False),
                source=next((one.file for one in sources if one.record == record.id), None),
                targets={href: new.get(Cid(one), one) for href, one in targets.items()},
                preconditions=(same_heads(note),),
            ).with_fields(links=tuple(new.get(one, one) for one in item.links))
        )
    return drafts
