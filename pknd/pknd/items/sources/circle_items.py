"""Matching of files that this machine has never published to items that already exist in a circle."""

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
from pknd.items.contents.payloads import possible_sizes
from pknd.items.sources.existing_items import has_content
from pknd.items.sources.file_versions import last_imported_version, source_hash_of
from pknd.social.trust.audiences import AUDIENCES
from pknd.storage.store.records.items.item_names import NAMED_RECORDS
from pknd.storage.store.records.items.places import path_of_folder_key
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import decode_stored, stored_versions
from pknd.storage.store.rows import select_from_values
from pknd.storage.store.settings import OWNER_SQL
from pknd.storage.store.sources.source_files import Source, SourceFile

NAMESAKES_SQL = (
    "SELECT DISTINCT item_state.item, item_state.folder, item_state.name, live"  # noqa: S608
    f" FROM found CROSS JOIN {NAMED_RECORDS} CROSS JOIN item_state ON item_state.item = record.item"
    " WHERE item_name.name = column1 AND item_state.folder NOT NULL"
)
"""Selects the items in a tree that have, or once had, one of the `name_key`s in the table `found`."""
_CIRCLE_ITEMS_SQL = f"{NAMESAKES_SQL} AND +circle = ? AND ended IS NULL"
_OWN_ITEMS_SQL = f"{NAMESAKES_SQL} AND coalesce(audience, 'public') = ? AND +owner = {OWNER_SQL}"


def match_files(db: sqlite3.Connection, circle: str, files: Mapping[int, tuple[str, str]]) -> dict[int, Cid]:
    """Match files to the items that already exist in a circle.

    `files` maps a key to a (folder, file name) pair. The result maps the key of each matched file to an item
    id.

    An item that was imported from the same path matches first. Failing that, an item with the same folder and
    name matches. Outside teams, where versions have no hash of their path, one that was in that folder before
    matches last. Items outside the trash are preferred. A file that fits several items equally well gets no
    match. No item is matched to two files.
    """
    names = [(key,) for key in {name_key(name) for _, name in files.values()}]
    query = _OWN_ITEMS_SQL if circle in AUDIENCES else _CIRCLE_ITEMS_SQL
    # A renamed item may be found in two batches.
    rows = dict.fromkeys(select_from_values(db, query, names, circle))
    is_live = {item: is_item_live for item, _, _, is_item_live in rows}
    path_hashes = {key: source_hash(*path) for key, path in files.items()}
    by_source = defaultdict[bytes, list[Cid]](list)
    by_name = defaultdict[bytes, list[Cid]](list)
    for item, source, is_item_live in _find_by_source_hash(db, circle, set(path_hashes.values())):
        is_live[item] = is_item_live
        by_source[source].append(item)
    for item, folder, name, _ in rows:
        if name:
            by_name[source_hash(path_of_folder_key(folder), name)].append(Cid(item))
    matches: dict[int, Cid] = {}
    matched_items = set[Cid]()

    def list_indexes() -> Iterator[Mapping[bytes, list[Cid]]]:
        yield by_source
        yield by_name
        if circle in AUDIENCES and len(matches) < len(files):
            yield _index_by_former_folders(db, {item for item, *_ in rows} - matched_items)

    for index in list_indexes():
        for key, path_hash in path_hashes.items():
            unmatched_items = [item for item in index.get(path_hash, ()) if item not in matched_items]
            preferred_items = [item for item in unmatched_items if is_live[item]] or unmatched_items
            if key not in matches and len(preferred_items) == 1:
                matches[key] = preferred_items[0]
                matched_items.add(preferred_items[0])
    return matches


def _index_by_former_folders(db: sqlite3.Connection, items: Collection[Cid]) -> dict[bytes, list[Cid]]:
    index = defaultdict[bytes, list[Cid]](list)
    for item in items:
        bodies = (body_of(stored.record) for stored in stored_versions(db, item) if stored.shown)
        for path_hash in {source_hash(body.path or TOP, body.name) for body in bodies if body.name}:
            index[path_hash].append(item)
    return index


def find_ended_files(db: sqlite3.Connection, circle: str, files: Mapping[int, tuple[str, str]]) -> set[int]:
    """Return the keys of the files whose items were erased by an admin or moved out of the circle.

    `files` maps a key to a (folder, file name) pair.
    """
    query = "SELECT item FROM item_state WHERE circle = ? AND ended NOT NULL"
    states = [state_of(db, item) for (item,) in db.execute(query, (circle,)).fetchall()]
    query = "SELECT block FROM retracted CROSS JOIN record ON id = retraction WHERE +audience = ?"
    retractions = (decode_stored(block).extra for (block,) in db.execute(query, (circle,)))
    retracted_sources = (fields.get("source") for fields in retractions if fields.get("ended") in ENDINGS)
    hashes = {source_hash_of(db, state) for state in states} | {
        source for source in retracted_sources if isinstance(source, bytes)
    }
    # A placeholder of release 0.4 has no `source`, and neither has that of a page written in pkn.
    names = {(state.path or TOP, name_hash) for state in states for name_hash in state.name_hashes[1:]}
    return {
        key
        for key, (folder, name) in (files.items() if hashes else ())
        if source_hash(folder, name) in hashes or (folder, hash_former_name(name_key(name))) in names
    }


def erased_names(db: sqlite3.Connection, circle: str) -> dict[str, set[bytes]]:
    """Map each folder of a circle to the hashed titles and file names of its erased items.

    An item counts if it was erased whole, if it was moved out of the circle, or if some of its words were
    erased.
    """
    query = (
        "SELECT DISTINCT item_state.item FROM record CROSS JOIN item_state ON item_state.item = record.item"
        " WHERE kind = 'drop' AND +circle = ? AND state NOT NULL"
    )
    names = defaultdict[str, set[bytes]](set)
    for (item,) in db.execute(query, (circle,)).fetchall():
        if (state := state_of(db, item)).ended or state.max_level:
            # The first name of an ended item is its placeholder's.
            names[state.path or TOP].update(state.name_hashes[1:] if state.ended else state.name_hashes)
    return names


def link_to_existing_item(
    db: sqlite3.Connection, state: ItemState, file: SourceFile, parsed: ParsedContent
) -> Source:
    """Link a newly imported file to an existing item, and choose the version that the file is based on.

    The file counts as unchanged if any stored version has the same content.
    """
    records = [stored.record for stored in stored_versions(db, state.item) if stored.shown]
    sizes = possible_sizes(parsed)
    # Prefer a version that was imported from a file. Later versions with the same text differ only in
    # metadata.
    for version in (
        *(record for record in records if body_of(record).source),
        *(record for record in records[::-1] if not body_of(record).source),
    ):
        if (payload := body_of(version).payload) and payload.size in sizes and has_content(version, parsed):
            return Source(file, state.item, version.id)
    base = last_imported_version(db, state.item) or _newest_owner_only_version(state, records)
    # A new member may have stored only colleagues' edits. They must stay current.
    return Source(replace(file, digest=b"", content=b""), state.item, state.item if base is None else base.id)


def _newest_owner_only_version(state: ItemState, records: list[Record]) -> Record | None:
    """Find the newest version that the item's owner wrote alone, with all earlier versions stored here.

    An imported file replaces this version, so it must contain no colleague's edit. A missing earlier version,
    as on a new member's machine, could be such an edit.
    """
    history = VersionHistory(records)
    owner_versions = {version.id: version for version in records if version.author == state.owner}
    owner_only_ids = {
        cid for cid, version in owner_versions.items() if owner_versions.keys() >= set(version.replaces)
    }
    return next(
        (
            version
            for version in owner_versions.values()
            if owner_only_ids.issuperset(history.upto([version.id]))
        ),
        None,
    )


def _find_by_source_hash(
    db: sqlite3.Connection, circle: str, path_hashes: Collection[bytes]
) -> Iterator[tuple[Cid, bytes, bool]]:
    """Yield each item that was last imported from one of the paths, with its hash and whether it is live."""
    query = (
        "SELECT record.item, live FROM found CROSS JOIN record ON source_hash = column1"
        " CROSS JOIN item_state ON item_state.item = record.item"
        " WHERE +circle = ? AND folder NOT NULL AND ended IS NULL AND +shown"
    )
    rows = select_from_values(db, query, [(path_hash,) for path_hash in path_hashes], circle)
    for item, is_live in dict(rows).items():
        if (
            (file_version := last_imported_version(db, item))
            and (source := body_of(file_version).source)
            and source in path_hashes
        ):
            yield item, source, is_live
