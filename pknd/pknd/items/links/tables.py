"""Link tables. Each version of an item stores a table that maps each link in its text to an item."""

import sqlite3
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from pkn_protocol.records import limits
from pkn_protocol.records.bodies import write_body
from pkn_protocol.records.cbor import encode_checked
from pkn_protocol.records.ids import AuthorId, Cid, ShortId, short_id, short_id_range
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import (
    ENTRY_BYTES,
    HANDLE_BYTES,
    ITSELF,
    NOWHERE,
    TRUNCATED,
    is_open,
    link_key,
    name_key,
    pack_targets,
    unpack_targets,
    wanted_target,
)
from pknd.formats.capture.syntax.links import links_of
from pknd.items.links.file_names import FOLDER_NOTE_NAMES, FileNameIndex
from pknd.items.links.guesses import guess_link_targets, split_link_path
from pknd.items.links.targets import PublishedFileIndex, item_id_in_link, local_hrefs
from pknd.items.links.titles import LinkOrigin, TitleResolver, is_file_link, link_origin_of, name_in_link
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.records.items.audience_changes import (
    current_item_id,
    current_item_ids,
    successor_items,
)
from pknd.storage.store.records.items.distinct_versions import distinct_rows_sql
from pknd.storage.store.records.items.item_names import NAMED_RECORDS
from pknd.storage.store.records.items.links import linked_ids, resolve_targets
from pknd.storage.store.records.items.states import STATE_OF_FOUND_ITEMS, state_of
from pknd.storage.store.records.items.version_list import version_number
from pknd.storage.store.records.lookup import decode_stored, get_record
from pknd.storage.store.records.visibility import visible_sql
from pknd.storage.store.rows import select_from_values
from pknd.storage.store.sources.source_files import path_of, source_at

Targets = Mapping[str, bytes]
"""Map from each link as written to its target: an item id, or an entry of a link table."""
LinkScanner = Callable[[str], Sequence[str]]
"""Function that lists a text's links: `links_of`, or a cached version of it."""

_ENVELOPE_BYTES = 1280
"""Bytes reserved in a record for everything but the body.

That is the keys, the signature, the audience, the timestamps, and the ids of up to 16 replaced versions.
"""
_MAX_SEARCHED_VERSIONS = 50
"""Maximum number of earlier versions to search for a link table."""
_MAX_NAME_CANDIDATES = 5000
"""Limit on the items tried by name when a text has more links than fit in its record."""


def targets_in(
    db: sqlite3.Connection, record: Record, text: str, scan: LinkScanner = links_of
) -> dict[str, Cid]:
    """Map each link in a record's text to the item that it leads to."""
    if not isinstance(item := record.body, Item) or not (
        item.links or item.targets or record.replaces or "[[" in text
    ):
        return {}
    hrefs = local_hrefs(scan(text))
    table = _read_link_table(db, record) if hrefs else {}
    entries = _look_up_entries(table, hrefs)
    targets = _resolve_from_record(db, record, table, entries)
    if unlisted := [href for href in hrefs if entries[href] is None and item_id_in_link(href) is None]:
        is_truncated = TRUNCATED in table or (not table and len(item.links) == limits.LINKS)
        if is_truncated:
            targets = _resolve_by_name(db, record, unlisted) | targets
        if not table:
            targets |= _resolve_by_source_files(db, record, unlisted)
    if by_name := [href for href in hrefs if _needs_title_lookup(db, href, targets.get(href), entries[href])]:
        titles = TitleResolver(db, link_origin_of(db, record))
        targets |= {href: match.item for href in by_name if (match := titles.find(href))}
    # A text in the trash still means itself, and not a namesake.
    to_others = {href: target for href, target in targets.items() if target != record.item_id}
    targets |= _retarget_links_to_trashed(
        db, to_others, lambda: TitleResolver(db, link_origin_of(db, record))
    )
    return {href: targets[href] for href in hrefs if href in targets}


def missing_page_links(
    db: sqlite3.Connection, record: Record, text: str, resolved: Collection[str], scan: LinkScanner = links_of
) -> tuple[str, ...]:
    """List a text's wiki links to pages that do not exist, as opposed to pages not received yet."""
    hrefs = [href for href in _wiki_page_links(scan(text)) if href not in resolved] if "[[" in text else []
    table = _read_link_table(db, record) if hrefs else {}
    return tuple(href for href in hrefs if _needs_title_lookup(db, href, None, table.get(link_key(href))))


def draft_targets(
    db: sqlite3.Connection, hrefs: Sequence[str], origin: LinkOrigin, known_targets: Targets
) -> tuple[dict[str, Cid], tuple[str, ...]]:
    """Resolve an unsaved text's links. Return a map from link to item id, and the links to missing pages.

    `known_targets` has the targets that are already known. All other links are looked up by title.
    """
    titles = TitleResolver(db, origin, include_friends=True)
    targets = {}
    missing = []
    for href in hrefs:
        if _is_item_id(target := known_targets.get(href, NOWHERE)):
            targets[href] = Cid(target)
        elif is_open(target) and (href.startswith("[[") or not is_file_link(href)):
            if match := titles.find(href):
                targets[href] = match.item
            else:
                missing.append(href)
    return targets | _retarget_links_to_trashed(db, targets, lambda: titles), _wiki_page_links(missing)


def comment_targets(
    db: sqlite3.Connection, commented: Record, author: AuthorId, text: str
) -> tuple[dict[str, Cid], tuple[str, ...]]:
    """Resolve the links in a comment. Return the targets, and the links to missing pages."""
    hrefs = [href for href in local_hrefs(links_of(text)) if href.startswith(("[[", "pkn:"))]
    if not hrefs:
        return {}, ()
    hrefs = hrefs[: limits.LINKS]
    origin = replace(link_origin_of(db, commented), author=author)
    return draft_targets(db, hrefs, origin, choose_link_targets(db, hrefs, None, ()))


def add_title_targets(
    db: sqlite3.Connection,
    hrefs: Sequence[str],
    targets: Targets,
    origin: LinkOrigin,
    *,
    is_import: bool,
    is_by_others: bool,
) -> Targets:
    """Look up links such as `[[Budget]]` by title, and return `targets` extended by the results.

    With `is_import`, only wiki links (`[[…]]`) are looked up.

    With `is_by_others`, other people wrote the text. Then nothing is looked up, and each link gets only the
    hash of its title as its target. An item id would tell those people which items this machine holds.
    """
    resolved_targets = dict(targets)
    title_resolver = TitleResolver(db, origin, include_friends=True)
    has_uploads = any((item := item_id_in_link(href)) and get_record(db, item) is None for href in hrefs)
    other_circle_targets = set() if is_import else _targets_in_other_circles(db, targets.values(), origin)
    for href in hrefs:
        target = targets.get(href)
        if not (target is None or is_open(target) or target in other_circle_targets):
            continue
        if not (name := name_in_link(href, origin.folder)):
            continue
        # Many pictures are called image.png. A colleague's is not the one beside the text's file.
        if is_file_link(href) and (has_uploads or target == NOWHERE or not href.startswith("[[")):
            continue
        if is_import and not href.startswith("[["):
            continue
        name_hash = wanted_target(name_key(name))
        # A link that another person wrote must not tell them what else this machine holds.
        match = None if target == name_hash or is_by_others else title_resolver.find(href)
        # Without a match, store the name, so that the link works once such a page exists.
        resolved_targets[href] = match.item if match and origin.may_link_by_id(match.audience) else name_hash
    return {href: resolved_targets[href] for href in (*hrefs, *targets) if href in resolved_targets}


def needs_link_update(db: sqlite3.Connection, record: Record, expected: Targets) -> bool:
    """Tell whether any link in a published version leads elsewhere than it should.

    `expected` maps each link to the item that the link should lead to.
    """
    table = _read_link_table(db, record)
    mismatched = [
        href
        for href, target in expected.items()
        if (_is_item_id(target) or target == ITSELF)
        and table.get(key := link_key(href)) != _shorten_target(target)
        and (key in table or TRUNCATED not in table)
    ]
    actual = _resolve_from_record(db, record, table, _look_up_entries(table, expected)) if mismatched else {}
    items = {href: record.item_id if expected[href] == ITSELF else Cid(expected[href]) for href in mismatched}
    # After an audience change a note links to the copy of an attachment that its readers have.
    return any(actual.get(href) not in (item, *successor_items(db, item)) for href, item in items.items())


def choose_link_targets(
    db: sqlite3.Connection,
    hrefs: Sequence[str],
    path: Path | None,
    base_ids: Iterable[Cid],
    *,
    is_from_file: bool = True,
) -> Targets:
    """Decide which item each link in a new version leads to.

    There are two sources. A link can keep the target that it had in the replaced versions, `base_ids`. Or a
    link can be resolved among the files on disk, starting from `path`, the text's own file.

    The files on disk take priority only if the text was just read from its file (`is_from_file`).
    """
    targets: dict[str, bytes] = {href: item for href in hrefs if (item := item_id_in_link(href))}

    def resolve_file_links() -> dict[str, Cid]:
        if path is None or not (hrefs_without_target := [href for href in hrefs if href not in targets]):
            return {}
        files = PublishedFileIndex(db, path)
        return {href: item for href in hrefs_without_target if (item := files.find(href, path))}

    if is_from_file:
        targets |= resolve_file_links()
    # The other links keep their targets from the earlier versions.
    for index, cid in enumerate(base_ids):
        if (unresolved_hrefs := [href for href in hrefs if href not in targets]) and (
            version := get_record(db, cid)
        ) is not None:
            targets |= _inherited_targets(db, version.record, hrefs, unresolved_hrefs, may_guess=not index)
    if not is_from_file:
        targets |= resolve_file_links()
    # A text from the browser may call its uploads by name. They are no items yet, so readers match them.
    return {href: targets.get(href, NOWHERE) for href in hrefs if href in targets or path is not None}


def keep_earlier_targets(db: sqlite3.Connection, targets: Targets, base_ids: Iterable[Cid]) -> Targets:
    """Give the links for which an import has found no file the targets that they had in `base_ids`."""
    hrefs = list(targets)
    kept_targets = dict(targets)
    for cid in base_ids:
        dead = [href for href in hrefs if kept_targets[href] == NOWHERE]
        if dead and (version := get_record(db, cid)) is not None:
            inherited = _inherited_targets(db, version.record, hrefs, dead, may_guess=False)
            kept_targets |= {href: target for href, target in inherited.items() if not is_open(target)}
    return kept_targets


def _inherited_targets(
    db: sqlite3.Connection,
    record: Record,
    hrefs: Sequence[str],
    unresolved: Sequence[str],
    *,
    may_guess: bool,
) -> dict[str, bytes]:
    """Look up the targets that some links had in the earlier version `record`, so that an edit keeps them.

    `unresolved` are the links to look up. `hrefs` are all links of the new text. With `may_guess`, a link
    that is missing from the earlier version's link table is matched to an item by name.
    """
    # Entries stay also where this machine does not hold their items.
    table = _read_link_table(db, record)
    entries = _look_up_entries(table, hrefs)
    inherited = {href: entry for href in unresolved if (entry := entries[href])}
    # A guess reads all linked items, and needs all links.
    resolved = _resolve_from_record(
        db,
        record,
        table,
        entries if len(inherited) < len(unresolved) and (may_guess or not table) else inherited,
    )
    if may_guess and TRUNCATED in table:
        resolved = (
            _resolve_by_name(db, record, [href for href in unresolved if href not in inherited]) | resolved
        )
    inherited |= {href: resolved[href] for href in unresolved if href in resolved}
    deleted = _deleted_targets(db, inherited.values())
    inherited = {href: target for href, target in inherited.items() if target not in deleted}
    if by_name := [href for href, target in inherited.items() if is_open(target) and target != NOWHERE]:
        # Resolve them from the folder that the text is about to leave.
        title_resolver = TitleResolver(db, link_origin_of(db, record))
        matches = ((href, title_resolver.find(href)) for href in by_name)
        inherited |= {
            href: match.item
            for href, match in matches
            # The id of a stranger's item would tell the link's writer that this computer holds it.
            if match
            and match.audience in (title_resolver.origin.audience, PUBLIC)
            and not match.is_by_reference
        }
    return inherited


def with_link_table(body: Item, targets: Targets, item: Cid | None) -> Item:
    """Return `body` with the table that says where each of its links leads."""
    ids = (Cid(target) for target in targets.values() if _is_item_id(target) and target != item)
    links = tuple(dict.fromkeys((*body.links, *ids)))[: limits.LINKS]
    if item is None and not links and set(targets.values()) <= {NOWHERE}:
        return body
    hrefs = [href for href in targets if item_id_in_link(href) not in links]
    body = replace(body, links=links)
    # The table gets only the space that is left in the record, so callers must add it last.
    free_bytes = limits.INNER_BYTES - _ENVELOPE_BYTES - len(encode_checked(write_body(body)))
    if len(hrefs) * ENTRY_BYTES > free_bytes:
        # Readers look up by name the links that do not fit. So links that share a name go first.
        names = {href: split_link_path(href)[-1] for href in hrefs}
        name_counts = Counter(names.values())
        hrefs.sort(key=lambda href: (is_open(targets[href]), name_counts[names[href]] == 1))
    table: dict[bytes, bytes] = {}
    for href in hrefs:
        table.setdefault(link_key(href), ITSELF if targets[href] == item else _shorten_target(targets[href]))
    return replace(body, targets=pack_targets(table, free_bytes) if table else None)


def handle_of(db: sqlite3.Connection, item: Cid) -> bytes | None:
    """Return an item's handle, a random provisional id, or None if the item has no handle.

    An item gets its real id only when it is published. The handle lets notes link to the item before then.
    """
    in_first_version = (
        "SELECT handle FROM record LEFT JOIN handle ON handle.record = record.rowid WHERE id = ? AND shown"
    )
    in_any_version = (
        "SELECT handle FROM handle CROSS JOIN record ON handle.record = record.rowid"  # noqa: S608
        f" WHERE handle.record IN ({distinct_rows_sql('?1')}) AND shown ORDER BY time LIMIT 1"
    )
    row = db.execute(in_first_version, (item,)).fetchone() or db.execute(in_any_version, (item,)).fetchone()
    return None if row is None or row[0] is None else bytes(row[0])


def current_items(db: sqlite3.Connection, ids: Iterable[Cid]) -> dict[Cid, Item]:
    """Read the body of each item's current version. Leave out the items that are not stored."""
    id_rows = [(cid,) for cid in ids]
    blocks = dict(
        select_from_values(db, f"SELECT column1, block FROM {STATE_OF_FOUND_ITEMS} AND live", id_rows)  # noqa: S608
    )
    bodies = ((cid, decode_stored(blocks[cid]).body) for (cid,) in id_rows if cid in blocks)
    return {cid: body for cid, body in bodies if isinstance(body, Item)}


def is_trashed(db: sqlite3.Connection, item: Cid) -> bool:
    query = "SELECT 1 FROM item_state WHERE item = ? AND coalesce(trashed, ended) NOT NULL"
    return db.execute(query, (item,)).fetchone() is not None


def _retarget_links_to_trashed(
    db: sqlite3.Connection, targets: Mapping[str, Cid], make_titles: Callable[[], TitleResolver]
) -> dict[str, Cid]:
    """Find new targets for the wiki links whose items are in the trash.

    The new target is an item of the same name outside the trash. Links without such an item are left out.
    """
    if not (hrefs := [href for href in _wiki_page_links(list(targets)) if is_trashed(db, targets[href])]):
        return {}
    title_resolver = make_titles()
    return {href: match.item for href in hrefs if (match := title_resolver.find(href)) and match.is_current}


def _look_up_entries(table: Mapping[bytes, bytes], hrefs: Iterable[str]) -> dict[str, bytes | None]:
    return {href: table.get(link_key(href)) for href in hrefs}


def _resolve_from_record(
    db: sqlite3.Connection, record: Record, table: Collection[bytes], entries: Mapping[str, bytes | None]
) -> dict[str, Cid]:
    """Resolve links by the item id written in the link, or by the link's entry in the link table.

    For each remaining link, guess which of the items that `record` links to is meant.
    """
    targets: dict[str, Cid | None] = {}
    hrefs = list(entries)
    items = resolve_targets(db, record, filter(None, entries.values()))
    for href, entry in entries.items():
        if (item := item_id_in_link(href)) is not None:
            targets[href] = current_item_id(db, item)
        elif entry:
            targets[href] = items.get(entry)
    if unlisted := [href for href in hrefs if href not in targets]:
        paths = {href: split_link_path(href) for href in hrefs}
        items_by_path = {paths[href]: item for href, item in targets.items()}
        if TRUNCATED in table and isinstance(record.body, Item):
            # A full table has hundreds of items, and the links that did not fit into it mean none of them.
            names = {paths[href][-1] for href in unlisted}
            same_named = [href for href in hrefs if paths[href][-1] in names]
            linked = current_item_ids(db, record.body.links).values()
            guesses = guess_link_targets(same_named, current_items(db, linked), in_order=False)
        else:
            guesses = guess_link_targets(hrefs, current_items(db, linked_ids(db, record)), in_order=not table)
        if isinstance(record.body, Item) and record.body.name:
            items_by_path.setdefault(split_link_path(record.body.name), record.item_id)
        targets |= {href: items_by_path.get(paths[href], guesses.get(href)) for href in unlisted}
    return {href: item for href, item in targets.items() if item is not None}


def _read_link_table(db: sqlite3.Connection, record: Record) -> dict[bytes, bytes]:
    """Read the table that says where each link in a record's text leads."""
    packed_table = record.body.targets if isinstance(record.body, Item) else None
    # Older releases store no table, so try the earlier versions.
    if packed_table is None and record.replaces:
        rows = db.execute(
            "SELECT block FROM version CROSS JOIN record ON record.rowid = version.record"
            " WHERE version.item = ?1 AND number BETWEEN ?2 - ?3 AND ?2 AND shown"
            " AND has_targets ORDER BY number DESC",
            (record.item_id, version_number(db, record), _MAX_SEARCHED_VERSIONS),
        )
        earlier_bodies = (decode_stored(block).body for (block,) in rows.fetchall())
        packed_table = next(
            (body.targets for body in earlier_bodies if isinstance(body, Item) and body.targets), None
        )
    return unpack_targets(packed_table)


def _resolve_by_source_files(db: sqlite3.Connection, record: Record, hrefs: Sequence[str]) -> dict[str, Cid]:
    """Resolve the links in the user's own text by the paths of the original files on disk."""
    text_path = path_of(db, record.item_id)
    if text_path is None:
        return {}
    names = FileNameIndex()
    ids = []
    for cid in linked_ids(db, record):
        if (path := path_of(db, cid)) and (source := source_at(db, path)):
            names.set_aliases(names.add(str(path)), source.file.names)
            ids.append(cid)
    return {href: ids[number] for href in hrefs if (number := names.find(href, str(text_path))) is not None}


def _resolve_by_name(db: sqlite3.Connection, record: Record, hrefs: Sequence[str]) -> dict[str, Cid]:
    """Resolve links by name, among the items that have the same owner and audience as `record`."""
    state = state_of(db, record.item_id)
    names = {name_key(split_link_path(href)[-1]) for href in hrefs}
    if any("." not in href.partition("#")[0].rpartition("/")[2] for href in hrefs):
        names.update(FOLDER_NOTE_NAMES)
    rows = select_from_values(
        db,
        f"SELECT record.item, time FROM found CROSS JOIN {NAMED_RECORDS} CROSS JOIN item_state USING (item)"  # noqa: S608
        f" WHERE item_name.name = column1 AND +owner = ? AND +audience IS ? AND {visible_sql()}",
        [(name,) for name in names],
        state.creator,
        record.audience,
    )
    # Items of the same import come first.
    nearest = sorted(rows, key=lambda row: (abs(row[1] - state.created_at), row[0]))[:_MAX_NAME_CANDIDATES]
    return guess_link_targets(hrefs, current_items(db, [Cid(cid) for cid, _ in nearest]), in_order=False)


def _wiki_page_links(hrefs: Sequence[str]) -> tuple[str, ...]:
    return tuple(
        href for href in hrefs if href.startswith("[[") and name_in_link(href) and not is_file_link(href)
    )


def _needs_title_lookup(db: sqlite3.Connection, href: str, item: Cid | None, entry: bytes | None) -> bool:
    """Tell whether a link must be looked up by title, because it has no target or its target was deleted.

    `item` is the item already found for the link. `entry` is the link's entry in the version's link table.
    """
    target = item or entry or NOWHERE
    if target != NOWHERE and is_open(target):
        return True
    # A link that already names its item waits for that item to arrive.
    return bool(_wiki_page_links([href])) and (target == NOWHERE or bool(_deleted_targets(db, [target])))


def _deleted_targets(db: sqlite3.Connection, targets: Iterable[bytes]) -> set[bytes]:
    """Return the link targets that refer to an item which its owner has deleted."""
    query = "SELECT column1 FROM found CROSS JOIN retracted ON item BETWEEN column2 AND column3 WHERE owner"
    rows = [(target, *short_id_range(ShortId(_shorten_target(target)))) for target in targets]
    return {target for (target,) in select_from_values(db, query, rows)}


def _targets_in_other_circles(
    db: sqlite3.Connection, targets: Iterable[bytes], origin: LinkOrigin
) -> set[bytes]:
    """For a text in a circle, pick the link targets that belong to a different circle."""
    ids = [(target,) for target in targets if _is_item_id(target)] if name_in(origin.audience) else []
    query = "SELECT id, audience FROM found CROSS JOIN record ON id = column1 WHERE +audience <> ?"
    return {
        target
        for target, audience in select_from_values(db, query, ids, origin.audience)
        if name_in(audience)
    }


def _is_item_id(target: bytes) -> bool:
    return len(target) > HANDLE_BYTES


def _shorten_target(target: bytes) -> bytes:
    return short_id(Cid(target)) if _is_item_id(target) else target
