"""Summaries of items for lists and search results."""

import sqlite3
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Any

from pkn_protocol.control.summaries import Contributor, ItemSummary
from pkn_protocol.pages.history import body_of, wording_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.authorship import is_by_assistant
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, cid_text, did_key
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.referrals import is_enclosure
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.values import value_class
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.syntax.excerpts import plain_excerpt
from pknd.items.contents.document_excerpts import local_excerpt
from pknd.items.links.companion_files import episode_of
from pknd.items.remarks.answer_notes import keeper_and_carrier, label_speaker, speaker_of
from pknd.items.remarks.verdicts import items_with_verdicts, verdicts_on
from pknd.items.versions.own_tags import with_earlier_tags
from pknd.network.channel.network import Network
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.blocks import complete_records
from pknd.storage.store.records.discussion.conversations import sent_enclosures
from pknd.storage.store.records.discussion.remarks import items_tagged_by
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import AnyRecord, StoredRecord, get_record
from pknd.storage.store.records.quotas.supplied import copy_of
from pknd.storage.store.sources.feeds import feed_title
from pknd.storage.store.sources.source_files import paths_of


@value_class
class SourceDevices:
    """Ids of the devices from which an item's content may be fetched."""

    own: str  # This device.
    online: dict[AuthorId, tuple[str, ...]]  # The connected devices of each person.

    def for_author(self, author: AuthorId, *, is_stored: bool) -> tuple[str, ...]:
        """List the devices that may have the content of an author's item.

        These are the author's connected devices, and this device if the content is stored here (`is_stored`).
        """
        return ((self.own,) if is_stored else ()) + self.online.get(author, ())


def online_source_devices(network: Network, me: DeviceId) -> SourceDevices:
    """Collect the ids of the connected devices by owner, to tell whose items can be fetched now."""
    online: dict[AuthorId, tuple[str, ...]] = {}
    for device, connection in network.connections.items():
        online[connection.peer.author] = (*online.get(connection.peer.author, ()), device.hex())
    return SourceDevices(me.hex(), online)


def summary_of(
    db: sqlite3.Connection, stored: StoredRecord, view: PeopleView, holders: SourceDevices
) -> ItemSummary:
    """Summarise one version of an item."""
    return summaries_of(db, [stored], view, holders)[0]


def summaries_of(
    db: sqlite3.Connection, versions: Collection[AnyRecord], view: PeopleView, holders: SourceDevices
) -> list[ItemSummary]:
    """Summarise the versions of a list or of a search's results, which is quicker than one by one."""
    complete = complete_records(db, [version.rowid for version in versions if version.rowid])
    judged = items_with_verdicts(db, (version.record.item_id for version in versions))
    tagged = items_tagged_by(db, view.me, [version.record.item_id for version in versions])
    files = paths_of(db, [version.record.item_id for version in versions])
    return [_summarise(db, version, view, holders, complete, judged, tagged, files) for version in versions]


def _summarise(
    db: sqlite3.Connection,
    version: AnyRecord,
    view: PeopleView,
    holders: SourceDevices,
    complete_rows: Collection[int],
    judged_items: Collection[Cid],
    tagged_items: Collection[Cid],
    files: Mapping[Cid, Sequence[Path]],
) -> ItemSummary:
    record = version.record
    item = record.body
    if not isinstance(item, Item):
        raise TypeError(f"a {record.kind} is not a page or file")
    name, is_name_self_chosen = view.name(record.author)
    is_stored = item.payload is None or version.rowid in complete_rows
    state = ItemState(record.id) if record.item is None else state_of(db, record.item)
    text_merge = state.text_merge if state.is_current(record.id) else wording_of(record)
    copy = None if record.audience or record.author in view.neighbours else copy_of(db, record.item_id)
    mutual_contacts = () if record.audience else view.leads.get(record.author, ())
    supplier = copy.supplier if copy else next(iter(mutual_contacts), None)
    speaker = speaker_of(db, record)
    kept_by, carrier = keeper_and_carrier(db, view, record)
    has_moved = bool(item.was or state.earlier_items)
    is_source = record.author == view.me and bool(sent_enclosures(db, record.item_id, has_moved=has_moved))
    return ItemSummary(
        id=cid_text(record.id),
        item=cid_text(record.item_id),
        kind=record.kind,
        title=text_merge.title,
        author=did_key(record.author),
        author_name=name,
        author_claimed=is_name_self_chosen,
        trust=view.trust(record.author),
        distance=view.distance(record.author, record.audience),
        time=record.time,
        tags=with_earlier_tags(db, record.item_id, view.me, text_merge.tags)
        if record.item_id in tagged_items
        else text_merge.tags,
        excerpt=plain_excerpt(
            local_excerpt(db, version), None if item.payload is None else item.payload.type
        ),
        audience=audience_label(view, record.audience or PUBLIC),
        in_circle=record.audience in view.circles,
        changed_original=None if speaker else _find_changed_original(db, record, item, view),
        named_readers=view.named_readers(record.audience),
        lang=item.lang,
        media_type=None if item.payload is None else item.payload.type,
        size=0 if item.payload is None else item.payload.size,
        have_payload=is_stored,
        sources=holders.for_author(record.author, is_stored=is_stored),
        dated=record.dated,
        feed=feed_title(db, episode_of(db, version) or record) if record.author == view.me else None,
        has_page=has_page(record),
        by_assistant=is_by_assistant(record) and record.author == view.me,
        speaker=speaker,
        speaker_label=label_speaker(view, record, speaker),
        kept_by=kept_by,
        carrier=carrier,
        sent=is_source or is_enclosure(record),
        source_file=next(map(format_path, files[record.item_id]), None),
        verified=True,
        doubted=record.author in view.doubted_authors,
        verdicts=verdicts_on(db, version, view) if record.item_id in judged_items else (),
        begun_by=_first_writer(state.owner, record, view),
        author_left=record.author in view.former_members(record.audience or PUBLIC),
        colleague=view.search_distances.get(record.author) == 1 and record.author not in view.trusted,
        through=supplier_name(view, supplier) if supplier else None,
        known_by=view.contributor(mutual_contacts[0]) if mutual_contacts else None,
        unconfirmed_since=copy.confirmed if copy and copy.lapsed else None,
    )


def _find_changed_original(db: sqlite3.Connection, copy: Record, item: Item, view: PeopleView) -> str | None:
    """Return the id of another person's item that the user has copied, if its content has changed since."""
    # A team's page that began as a copy has a life of its own.
    if item.derived_from is None or copy.author != view.me or copy.audience in view.circles:
        return None
    copied = get_record(db, item.derived_from)
    origin = copied.record.item_id if copied else (*item.links, item.derived_from)[0]
    head = current_version(db, current_item_id(db, origin))
    if head is None or head.record.author == view.me:
        return None
    if copied and _has_same_content(copied.record, head.record):
        return None
    return cid_text(head.record.item_id)


def _has_same_content(copied: Record, head: Record) -> bool:
    old, new = body_of(copied), body_of(head)
    has_other_cause = head.item is None or (old.title, old.tags, old.lang) != (new.title, new.tags, new.lang)
    if old.payload is None or new.payload is None or not has_other_cause:
        return old.payload == new.payload
    # Other readers, a title or a tag put the same text under another key.
    return (old.payload.size, old.excerpt, old.sketch) == (new.payload.size, new.excerpt, new.sketch)


def supplier_name(view: PeopleView, supplier: AuthorId) -> str | None:
    """Return the name of the person from whom this machine got another author's item.

    Return None if that person is a stranger. A stranger's name would make the item look more trustworthy than
    it is.
    """
    return view.peer_label(supplier) if supplier in view.neighbours else None


def _first_writer(owner: AuthorId | None, record: Record, view: PeopleView) -> Contributor | None:
    if owner is None or owner == record.author:
        return None
    return view.contributor(owner)


def summary_fields(summary: ItemSummary) -> dict[str, Any]:
    """Return a summary's fields as a dict, to copy them into a larger reply."""
    return {name: getattr(summary, name) for name in ItemSummary.__slots__}
