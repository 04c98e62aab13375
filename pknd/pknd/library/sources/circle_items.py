"""Matching of files that this machine has never published to items that already exist in a circle."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

from pkn_protocol.pages.history import VersionHistory, body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import ENDINGS, Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.sources import source_hash
from pkn_protocol.records.targets import hash_former_name, name_key
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.library.contents.payloads import content_sizes
from pknd.library.sources.file_versions import last_from_file, source_hash_of
from pknd.library.sources.returned_items import has_content
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.records.lookup import decoded, versions
from pknd.storage.store.records.places import key_path
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import Source, SourceFile

_CIRCLE_ITEMS = (
    "SELECT item, folder, name, live FROM item_state WHERE circle = ? AND folder NOT NULL AND ended IS NULL"
)
_PRIVATE_ITEMS = (
    "SELECT item_state.item, folder, item_state.name, live FROM item_state"
    " CROSS JOIN record ON record.rowid = item_state.record WHERE audience = ? AND folder NOT NULL"
)


def match_files(db: sqlite3.Connection, circle: str, files: Mapping[int, tuple[str, str]]) -> dict[int, Cid]:
    """Match files to a circle's existing items. Take {key: (folder, file name)}, and return {key: item id}.

    First look for an item that was imported from the same path, then for one with that folder and name. A
    match must be unambiguous. Items outside the trash are preferred, and no item matches twice.
    """
    rows = db.execute(_PRIVATE_ITEMS if circle == PRIVATE else _CIRCLE_ITEMS, (circle,)).fetchall()
    if not rows:
        return {}
    is_live = {item: live for item, _, _, live in rows}
    hashes = {number: source_hash(*path) for number, path in files.items()}
    by_source, by_name = defaultdict[bytes, list[Cid]](list), defaultdict[bytes, list[Cid]](list)
    for item, source in _sources_in(db, circle, set(hashes.values())):
        by_source[source].append(item)
    for item, folder, name, _ in rows:
        if name:
            by_name[source_hash(key_path(folder), name)].append(Cid(item))
    found: dict[int, Cid] = {}
    taken = set[Cid]()
    for index in (by_source, by_name):
        for number, wanted in hashes.items():
            free = [item for item in index.get(wanted, ()) if item in is_live and item not in taken]
            best = [item for item in free if is_live[item]] or free
            if number not in found and len(best) == 1:
                found[number] = best[0]
                taken.add(best[0])
    return found


def find_ended(db: sqlite3.Connection, circle: str, files: Mapping[int, tuple[str, str]]) -> set[int]:
    """Select the files whose items an admin has erased, or that have moved out of the circle."""
    query = "SELECT item FROM item_state WHERE circle = ? AND ended NOT NULL"
    states = [state_of(db, item) for (item,) in db.execute(query, (circle,)).fetchall()]
    query = "SELECT block FROM retracted CROSS JOIN record ON id = retraction WHERE +audience = ?"
    retractions = (decoded(block).extra for (block,) in db.execute(query, (circle,)))
    stated = (fields.get("source") for fields in retractions if fields.get("ended") in ENDINGS)
    hashes = {source_hash_of(db, state) for state in states} | {
        one for one in stated if isinstance(one, bytes)
    }
    # A placeholder of release 0.4 has no `source`, and neither has that of a page written in pkn.
    names = {(state.path or TOP, former) for state in states for former in state.name_hashes[1:]}
    return {
        number
        for number, (folder, name) in (files.items() if hashes else ())
        if source_hash(folder, name) in hashes or (folder, hash_former_name(name_key(name))) in names
    }


def erased_names(db: sqlite3.Connection, circle: str) -> dict[str, set[bytes]]:
    """Map folders to the hashed titles and names of their items that have ended, or had words erased."""
    query = (
        "SELECT item FROM item_state WHERE circle = ? AND state NOT NULL"
        " AND EXISTS (SELECT 1 FROM record WHERE record.item = item_state.item AND kind = 'drop')"
    )
    names = defaultdict[str, set[bytes]](set)
    for (item,) in db.execute(query, (circle,)).fetchall():
        if (state := state_of(db, item)).ended or state.max_level:
            # The first name of an ended item is its placeholder's.
            names[state.path or TOP].update(state.name_hashes[1:] if state.ended else state.name_hashes)
    return names


def continued_source(
    db: sqlite3.Connection, state: ItemState, file: SourceFile, parsed: ParsedContent
) -> Source:
    """Link a newly imported file to an existing item, and choose the version that the file is based on.

    The file counts as unchanged if any stored version has the same content.
    """
    held, sizes = [one.record for one in versions(db, state.item) if one.shown], content_sizes(parsed)
    # The version that came of the file is best: later ones with its text only have other fields.
    for one in (
        *(one for one in held if body_of(one).source),
        *(one for one in held[::-1] if not body_of(one).source),
    ):
        if (payload := body_of(one).payload) and payload.size in sizes and has_content(one, parsed):
            return Source(file, state.item, one.id)
    base = last_from_file(db, state.item) or _last_by_owner(state, held)
    # A newcomer may hold only colleagues' edits. They must stay current.
    return Source(replace(file, digest=b"", content=b""), state.item, state.item if base is None else base.id)


def _last_by_owner(state: ItemState, held: list[Record]) -> Record | None:
    """Find the newest version that the item's owner wrote alone, with all earlier versions stored here.

    An imported file replaces this version, so it must contain no colleague's edit. A missing earlier version,
    as on a new member's machine, could be such an edit.
    """
    history = VersionHistory(held)
    own = {one.id: one for one in held if one.author == state.owner}
    plain = {cid for cid, one in own.items() if own.keys() >= set(one.replaces)}
    return next((one for one in own.values() if plain.issuperset(history.upto([one.id]))), None)


def _sources_in(
    db: sqlite3.Connection, circle: str, wanted: Collection[bytes]
) -> Iterator[tuple[Cid, bytes]]:
    """Yield (item, path hash) for each item last imported from a file whose path hash is in `wanted`."""
    rows = db.execute(
        "SELECT record.item, source_hash FROM item_state CROSS JOIN record ON record.item = item_state.item"
        " WHERE circle = ? AND folder NOT NULL AND +shown AND source_hash NOT NULL",
        (circle,),
    )
    items = {Cid(item) for item, source in rows if source in wanted}
    for item in items:
        if (last := last_from_file(db, item)) and (source := body_of(last).source) and source in wanted:
            yield item, source
