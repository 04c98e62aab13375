"""Reduction of an attachment's audience to the readers of the notes that still embed it."""

import sqlite3
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Record
from pknd.items.deleting.rescued_history import history_drafts, old_versions_and_comments
from pknd.items.editing.copies import draft_copy, load_content, replace_item_ids
from pknd.items.editing.placing import draft_trashing
from pknd.items.links.tables import choose_link_targets
from pknd.items.links.targets import hrefs_of
from pknd.items.publishing.attachments import AttachmentPlan, is_listed_document
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import same_heads
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.revisions import draft_next_version
from pknd.items.publishing.version_drafts import SignedDraft, UnsignedVersion
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.items.versions.successors import order_replaced_ids
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import stored_versions
from pknd.storage.store.sources.source_files import sources_of
from pknd.storage.store.store import Store


class AttachmentNarrower:
    """Builder of the records that give attachments a smaller audience.

    Each attachment gets a copy for that audience. Each note that embeds the attachment gets a new version
    that links to the copy.
    """

    def __init__(self, store: Store, publisher: Publisher, now: int) -> None:
        self._store = store
        self._publisher = publisher
        self._now = now
        self._attachment_copies: list[SignedDraft] = []
        self._history_notes: list[SignedDraft] = []
        self._records_by_note: dict[Cid, Sequence[SignedDraft | UnsignedRecord]] = {}
        self.new_ids: dict[Cid, Cid] = {}

    @property
    def records(self) -> list[SignedDraft | UnsignedRecord]:
        return [
            *self._attachment_copies,
            *(record for records in self._records_by_note.values() for record in records),
            *self._history_notes,
        ]

    def add(self, attachment: AttachmentPlan, audience: str) -> None:
        """Sign a copy of an attachment for `audience`, and point the notes that embed it at the copy.

        Blocking. Raise DomainError if some content is not on this machine, or if the disk is full.
        """
        draft = draft_copy(self._store, attachment.stored, audience, self._publisher.people)
        old_id = attachment.stored.record.item_id
        state = self._store.read_blocking(partial(state_of, item=old_id))
        is_listed = self._store.read_blocking(lambda db: is_listed_document(db, old_id, attachment.item))
        if is_listed or (audience == PRIVATE and state.circle is None):
            # An imported picture stays in its folder. Other readers may not know that folder's name.
            draft = draft.with_fields(path=state.path)
        draft = replace(draft, origin=ContentOrigin.REPEATED, is_attached=not is_listed, is_linked=is_listed)
        copy = self._publisher.sign_file(draft.with_fields(links=attachment.item.links))
        history_notes = self._publisher.sign_all(
            self._store.read_blocking(partial(self._draft_history, item=old_id, copy=copy.record))
        )
        new_ids = self.new_ids | {old_id: copy.record.id}
        self._records_by_note |= {
            note.record.item_id: self._relink_note(note.record.item_id, new_ids) for note in attachment.notes
        }
        self._attachment_copies.append(copy)
        self._history_notes += history_notes
        self.new_ids = new_ids

    def _draft_history(self, db: sqlite3.Connection, item: Cid, copy: Record) -> list[UnsignedVersion]:
        """Draft the notes that a move would write, if the user's own comments go with the original."""
        people = self._publisher.people
        _, comments = old_versions_and_comments(db, item, self._now)
        if not any(comment.record.author == people.me for comment in comments):
            return []
        return history_drafts(db, self._store.files, item, copy, people, self._now)

    def _relink_note(self, item: Cid, new_ids: Mapping[Cid, Cid]) -> Sequence[SignedDraft | UnsignedRecord]:
        state = self._store.read_blocking(partial(state_of, item=item))
        signed_drafts = self._publisher.sign_all(
            _draft_relinked_versions(self._store, state, new_ids, self._publisher.people)
        )
        if not (signed_drafts and state.is_trashed):
            return signed_drafts
        # A new version would take it out of the trash.
        replaced_ids = {cid for signed_draft in signed_drafts for cid in signed_draft.record.replaces}
        heads = (
            *(signed_draft.record.id for signed_draft in signed_drafts),
            *(cid for cid in state.heads if cid not in replaced_ids),
        )
        return [*signed_drafts, self._store.read_blocking(partial(draft_trashing, state=state, heads=heads))]


def _draft_relinked_versions(
    store: Store, note: ItemState, new_ids: Mapping[Cid, Cid], people: PeopleView
) -> list[UnsignedVersion]:
    """Draft new versions of a note that link to the copies of its attachments.

    `new_ids` maps each attachment's id to the id of its copy.
    """
    cid = note.item
    all_versions, sources = store.read_blocking(lambda db: (stored_versions(db, cid), sources_of(db, cid)))
    drafts = []
    for version in all_versions:
        record = version.record
        item = version.record.body
        if not (record.id in note.heads and record.author == people.me and isinstance(item, Item)):
            continue
        parsed = replace_item_ids(load_content(store, version, people), new_ids)
        targets = store.read_blocking(
            partial(choose_link_targets, hrefs=hrefs_of(parsed), path=None, base_ids=[record.id])
        )
        drafts.append(
            replace(
                draft_next_version(
                    note, record, parsed, order_replaced_ids(all_versions, [record.id]), has_new_text=False
                ),
                origin=ContentOrigin.REPEATED,
                source=next((source.file for source in sources if source.record == record.id), None),
                targets={href: new_ids.get(Cid(target), target) for href, target in targets.items()},
                preconditions=(same_heads(note),),
            ).with_fields(links=tuple(new_ids.get(link, link) for link in item.links))
        )
    return drafts
