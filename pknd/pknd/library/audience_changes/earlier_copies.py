"""The copies that another circle has of a folder's items, and whether they are outdated (SPEC, Pages)."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence

from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.sources import source_hash_of_copy
from pkn_protocol.values import value_class
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.library.editing.copies import body_of
from pknd.library.links.tables import targets_in
from pknd.library.sources.returned_items import has_content
from pknd.library.versions.editors import may_edit
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import StoredRecord, get, versions
from pknd.storage.store.records.places import folder_key
from pknd.storage.store.records.states import state_of


@value_class
class EarlierCopy:
    state: ItemState
    base: StoredRecord | None
    """The last version that came from the original. An update replaces it, and so merges with edits."""
    has_drop: bool = False
    """A later version was erased. It may have been an update, whose words must not return."""

    def obstacle(self, view: PeopleView) -> str | None:
        """Say why the copy gets no update."""
        if self.state.is_trashed:
            return "the copy was deleted there"
        if self.state.max_level or self.has_drop:
            return "words were erased in the copy"
        if self.base is None:
            return "a page of yours with that title is in the way"
        return None if may_edit(self.state, view) else "you may not edit the copy"


def find_copies(
    db: sqlite3.Connection, places: Mapping[Cid, str], circle: str, within: str, view: PeopleView
) -> dict[Cid, EarlierCopy]:
    """Find the copies that are or were `within` a folder. `places` has the folders for new ones."""

    def counts(state: ItemState) -> bool:
        # A user who has deleted a copy, and copies again, wants a new one.
        return bool(state.heads) and not (
            state.is_trashed and state.trash.author == view.me and not state.ended
        )

    originals, found = {source_hash_of_copy(item): item for item in places}, dict[Cid, EarlierCopy]()
    rows = db.execute(
        "SELECT record.id, source_hash FROM item_state CROSS JOIN record ON record.item = item_state.item"
        " WHERE circle = ? AND +shown AND source_hash NOT NULL"
        " ORDER BY live DESC, record.time DESC, record.id DESC",
        (circle,),
    )
    named = [
        (originals[source], held)
        for cid, source in rows
        if source in originals
        if (held := get(db, cid)) and body_of(held).copied
    ]
    wanted = {one.record.item_id for _, one in named if _is_within(body_of(one).path, within)}
    for item, held in named:
        state = state_of(db, held.record.item_id)
        if not counts(state) or not (state.item in wanted or _is_within(state.path, within)):
            continue
        # Of several sets of copies, the one at the expected place is meant.
        if item not in found or (state.path or TOP) == places[item] != (found[item].state.path or TOP):
            drops = "SELECT 1 FROM record WHERE item = ? AND +kind = 'drop' AND +rowid > ?"
            found[item] = EarlierCopy(
                state, held, bool(db.execute(drops, (state.item, held.rowid)).fetchone())
            )
    taken = {held.record.item_id for _, held in named}
    query = "SELECT item FROM item_state WHERE circle = ? AND NOT attached"
    by_name = defaultdict[bytes, list[ItemState]](list)
    for (cid,) in db.execute(query, (circle,)).fetchall() if len(found) < len(places) else ():
        if cid not in taken and (state := state_of(db, cid)).owner == view.me and counts(state):
            for name in state.name_hashes if _is_within(state.path, within) else ():
                by_name[name].append(state)
    for original in [state_of(db, item) for item in places if item not in found]:
        namesakes = [one for name in original.name_hashes for one in by_name[name] if one.item not in taken]
        if copy := _unnamed_copy(db, original, places[original.item], namesakes):
            found[original.item] = copy
            taken.add(copy.state.item)
    return found


def is_deleted_in(db: sqlite3.Connection, original: Cid, circle: str) -> bool:
    """Tell whether a circle has an attachment's copy in its trash."""
    query = "SELECT item FROM moved CROSS JOIN record ON record.rowid = record WHERE old = ? AND audience = ?"
    return any(state_of(db, item).is_trashed for (item,) in db.execute(query, (original, circle)).fetchall())


def _is_within(path: str | None, folder: str) -> bool:
    return folder_key(path or TOP).startswith(folder_key(folder))


def _unnamed_copy(
    db: sqlite3.Connection, original: ItemState, place: str, namesakes: Sequence[ItemState]
) -> EarlierCopy | None:
    """Find a copy without `source`: release 0.5 wrote none, and an erasure of words drops it.

    A title alone prevents a second copy, but does not allow an update.
    """
    for state in namesakes:
        first = get(db, state.item)
        if first and not (body := body_of(first)).source and (body.path or TOP) == place:
            past = map(body_of, versions(db, original.item))
            if any((one.title, one.excerpt) == (body.title, body.excerpt) for one in past):
                return EarlierCopy(state, first)
    for state in namesakes:
        is_in_place = (state.path or TOP, state.text_merge.title) == (place, original.text_merge.title)
        if is_in_place or ((state.max_level or state.ended) and original.name_hashes[0] in state.name_hashes):
            return EarlierCopy(state, None)
    return None


def is_current(
    db: sqlite3.Connection, base: StoredRecord, content: ParsedContent, files: Collection[Cid]
) -> bool:
    """Tell whether a copied version has this title, tags and content, and shows these attachments."""
    body = body_of(base)
    return (
        (body.title, set(body.tags), body.url) == (content.title, set(content.tags), content.url)
        and (has_content(base.record, content) if body.payload else not (content.data or content.path))
        and set(files) <= set(targets_in(db, base.record, content.text or "").values())
    )
