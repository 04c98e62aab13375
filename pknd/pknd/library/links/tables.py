"""Link tables. Each version of an item stores one, which maps each link in its text to an item."""

from __future__ import annotations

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
from pknd.library.links.file_names import FOLDER_NOTES, FileNameIndex
from pknd.library.links.guesses import guessed, path_in
from pknd.library.links.targets import PublishedNames, local_hrefs, named_item
from pknd.library.links.titles import Origin, Titles, name_in_link, names_file, origin_in
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.records.audience_changes import later_items, present_id, present_ids
from pknd.storage.store.records.distinct import distinct_rows
from pknd.storage.store.records.item_names import NAMED
from pknd.storage.store.records.links import linked_ids, target_items
from pknd.storage.store.records.lookup import VISIBLE, decoded, get
from pknd.storage.store.records.states import OF_FOUND_ITEMS, state_of
from pknd.storage.store.records.version_list import number_of
from pknd.storage.store.rows import select_found
from pknd.storage.store.sources.source_files import path_of, source_at

Targets = Mapping[str, bytes]
"""Map from each link as written to its target: an item id, or an entry of a link table."""
Scan = Callable[[str], Sequence[str]]
"""Function that lists a text's links: `links_of`, or a cached version of it."""

_ENVELOPE_BYTES = 1280
"""Size of a record without its body: keys, signature, audience, times, and 16 replaced versions."""
_MAX_SEARCHED_VERSIONS = 50
"""Maximum number of earlier versions to search for a link table."""
_MAX_NAME_CANDIDATES = 5000
"""Limit on the items tried by name when a text has more links than fit in its record."""


def targets_in(db: sqlite3.Connection, record: Record, text: str, scan: Scan = links_of) -> dict[str, Cid]:
    """Map each link in a record's text to the item that it leads to."""
    if not isinstance(item := record.body, Item) or not (
        item.links or item.targets or record.replaces or "[[" in text
    ):
        return {}
    hrefs = local_hrefs(scan(text))
    table = _table(db, record) if hrefs else {}
    entries = _entries(table, hrefs)
    found = _for_any_reader(db, record, table, entries)
    if unstated := [href for href in hrefs if entries[href] is None and named_item(href) is None]:
        is_full = TRUNCATED in table or (not table and len(item.links) == limits.LINKS)
        if is_full:
            found = _by_namesakes(db, record, unstated) | found
        if not table:
            found |= _by_own_files(db, record, unstated)
    if by_name := [href for href in hrefs if _goes_by_name(db, href, found.get(href), entries[href])]:
        titles = Titles(db, origin_in(db, record))
        found |= {href: meant.item for href in by_name if (meant := titles.find(href))}
    found |= _live_namesakes(db, found, lambda: Titles(db, origin_in(db, record)))
    return {href: found[href] for href in hrefs if href in found}


def missing_in(
    db: sqlite3.Connection, record: Record, text: str, found: Collection[str], scan: Scan = links_of
) -> tuple[str, ...]:
    """List a text's wiki links to pages that do not exist, as opposed to pages not received yet."""
    hrefs = [href for href in _page_links(scan(text)) if href not in found] if "[[" in text else []
    table = _table(db, record) if hrefs else {}
    return tuple(href for href in hrefs if _goes_by_name(db, href, None, table.get(link_key(href))))


def draft_targets(
    db: sqlite3.Connection, hrefs: Sequence[str], origin: Origin, stated: Targets
) -> tuple[dict[str, Cid], tuple[str, ...]]:
    """Resolve an unsaved text's links. Return a map from link to item id, and the links to missing pages.

    `stated` has the targets that are already known. Links without one are looked up by title.
    """
    titles, found, missing = Titles(db, origin, friends=True), {}, []
    for href in hrefs:
        if _is_id(target := stated.get(href, NOWHERE)):
            found[href] = Cid(target)
        elif is_open(target) and (href.startswith("[[") or not names_file(href)):
            if meant := titles.find(href):
                found[href] = meant.item
            else:
                missing.append(href)
    return found | _live_namesakes(db, found, lambda: titles), _page_links(missing)


def comment_targets(
    db: sqlite3.Connection, about: Record, author: AuthorId, text: str
) -> tuple[dict[str, Cid], tuple[str, ...]]:
    """Resolve the links in a comment. Return the targets, and the links to missing pages."""
    hrefs = [href for href in local_hrefs(links_of(text)) if href.startswith(("[[", "pkn:"))]
    if not hrefs:
        return {}, ()
    hrefs, origin = hrefs[: limits.LINKS], replace(origin_in(db, about), author=author)
    return draft_targets(db, hrefs, origin, next_targets(db, hrefs, None, ()))


def with_titles(
    db: sqlite3.Connection,
    hrefs: Sequence[str],
    targets: Targets,
    origin: Origin,
    *,
    is_import: bool,
    is_by_others: bool,
) -> Targets:
    """Look up links such as `[[Budget]]` by title, and return `targets` with the items found added.

    With `is_import`, only wiki links are looked up. If others wrote the text (`is_by_others`), only hashes of
    the titles are stored, since a match would tell those people which items this machine holds.
    """
    found = dict(targets)
    titles = Titles(db, origin, friends=True)
    has_uploads = any((item := named_item(href)) and get(db, item) is None for href in hrefs)
    foreign = set() if is_import else _of_other_circles(db, targets.values(), origin)
    for href in hrefs:
        target = targets.get(href)
        if not (target is None or is_open(target) or target in foreign):
            continue
        if not (name := name_in_link(href, origin.folder)):
            continue
        # Half the pictures in the world are called image.png: a colleague's is not the one beside the file.
        if names_file(href) and (has_uploads or target == NOWHERE or not href.startswith("[[")):
            continue
        if is_import and not href.startswith("[["):
            continue
        wanted = wanted_target(name_key(name))
        # A link that another person wrote must not tell them what else this machine holds.
        meant = None if target == wanted or is_by_others else titles.find(href)
        # Without a match, store the name, so that the link works once such a page exists.
        found[href] = meant.item if meant and origin.may_name(meant.audience) else wanted
    return {href: found[href] for href in (*hrefs, *targets) if href in found}


def lacks_targets(db: sqlite3.Connection, record: Record, wanted: Targets) -> bool:
    """Tell whether a published version needs a link update. `wanted` maps each link to its correct item."""
    table = _table(db, record)
    doubted = [
        href
        for href, target in wanted.items()
        if _is_id(target)
        and table.get(key := link_key(href)) != _short(target)
        and (key in table or TRUNCATED not in table)
    ]
    found = _for_any_reader(db, record, table, _entries(table, wanted)) if doubted else {}
    # After an audience change a note links to the copy of an attachment that its readers have.
    return any(found.get(href) not in (wanted[href], *later_items(db, Cid(wanted[href]))) for href in doubted)


def next_targets(
    db: sqlite3.Connection,
    hrefs: Sequence[str],
    path: Path | None,
    before: Iterable[Cid],
    *,
    is_read: bool = True,
) -> Targets:
    """Decide which item each link in a new version leads to. `before` are the ids of the replaced versions.

    A link keeps its earlier target, or is resolved as a file link from `path`, the text's file on disk.
    The file link takes priority if the text was just read from that file (`is_read`).
    """
    found: dict[str, bytes] = {href: item for href in hrefs if (item := named_item(href))}

    def by_files() -> dict[str, Cid]:
        if path is None or not (rest := [href for href in hrefs if href not in found]):
            return {}
        files = PublishedNames(db, path)
        return {href: item for href in rest if (item := files.find(href, path))}

    if is_read:
        found |= by_files()
    # The other links keep their targets from the earlier versions.
    for at, cid in enumerate(before):
        if (rest := [href for href in hrefs if href not in found]) and (held := get(db, cid)) is not None:
            found |= _kept_targets(db, held.record, hrefs, rest, guesses=not at)
    if not is_read:
        found |= by_files()
    # A text from the browser may call its uploads by name. They are no items yet, so readers match them.
    return {href: found.get(href, NOWHERE) for href in hrefs if href in found or path is not None}


def _kept_targets(
    db: sqlite3.Connection, record: Record, hrefs: Sequence[str], rest: Sequence[str], *, guesses: bool
) -> dict[str, bytes]:
    """Return the targets that the links `rest` had in the earlier version `record`, so an edit keeps them.

    `hrefs` are all links of the new text. `guesses` also matches by name those that `record`'s table lacks.
    """
    # Entries stay also where this machine does not hold their items.
    table = _table(db, record)
    entries = _entries(table, hrefs)
    kept = {href: entry for href in rest if (entry := entries[href])}
    # A guess reads all linked items, and needs all links.
    resolved = _for_any_reader(
        db, record, table, entries if len(kept) < len(rest) and (guesses or not table) else kept
    )
    if guesses and TRUNCATED in table:
        resolved = _by_namesakes(db, record, [href for href in rest if href not in kept]) | resolved
    kept |= {href: resolved[href] for href in rest if href in resolved}
    deleted = _deleted(db, kept.values())
    kept = {href: one for href, one in kept.items() if one not in deleted}
    if waiting := [href for href, one in kept.items() if is_open(one) and one != NOWHERE]:
        # From the folder that the text is about to leave.
        titles = Titles(db, origin_in(db, record))
        meant = ((href, titles.find(href)) for href in waiting)
        kept |= {
            href: one.item for href, one in meant if one and one.audience in (titles.origin.audience, PUBLIC)
        }
    return kept


def with_targets(body: Item, targets: Targets, item: Cid | None) -> Item:
    """Store in an item the table that says where each of its links leads."""
    ids = (Cid(target) for target in targets.values() if _is_id(target) and target != item)
    links = tuple(dict.fromkeys((*body.links, *ids)))[: limits.LINKS]
    if item is None and not links and set(targets.values()) <= {NOWHERE}:
        return body
    hrefs = [href for href in targets if named_item(href) not in links]
    body = replace(body, links=links)
    # The table gets only the space that is left in the record, so callers must add it last.
    room = limits.INNER_BYTES - _ENVELOPE_BYTES - len(encode_checked(write_body(body)))
    if len(hrefs) * ENTRY_BYTES > room:
        # Readers find by name what has no room, so equal names come first.
        name = {href: path_in(href)[-1] for href in hrefs}
        count = Counter(name.values())
        hrefs.sort(key=lambda href: (is_open(targets[href]), count[name[href]] == 1))
    table: dict[bytes, bytes] = {}
    for href in hrefs:
        table.setdefault(link_key(href), ITSELF if targets[href] == item else _short(targets[href]))
    return replace(body, targets=pack_targets(table, room) if table else None)


def handle_of(db: sqlite3.Connection, item: Cid) -> bytes | None:
    """Return an item's handle, or None if it has none.

    A handle is a random id that lets notes link to an item before the item is published and gets its real id.
    """
    first = (
        "SELECT handle FROM record LEFT JOIN handle ON handle.record = record.rowid WHERE id = ? AND shown"
    )
    later = (
        "SELECT handle FROM handle CROSS JOIN record ON handle.record = record.rowid"  # noqa: S608
        f" WHERE handle.record IN ({distinct_rows('?1')}) AND shown ORDER BY time LIMIT 1"
    )
    row = db.execute(first, (item,)).fetchone() or db.execute(later, (item,)).fetchone()
    return None if row is None or row[0] is None else bytes(row[0])


def current_items(db: sqlite3.Connection, ids: Iterable[Cid]) -> dict[Cid, Item]:
    """Read the current version of each of these items that is stored."""
    wanted = [(cid,) for cid in ids]
    blocks = dict(select_found(db, f"SELECT column1, block FROM {OF_FOUND_ITEMS} AND live", wanted))  # noqa: S608
    bodies = ((cid, decoded(blocks[cid]).body) for (cid,) in wanted if cid in blocks)
    return {cid: body for cid, body in bodies if isinstance(body, Item)}


def is_trashed(db: sqlite3.Connection, item: Cid) -> bool:
    query = "SELECT 1 FROM item_state WHERE item = ? AND coalesce(trashed, ended) NOT NULL"
    return db.execute(query, (item,)).fetchone() is not None


def _live_namesakes(
    db: sqlite3.Connection, found: Mapping[str, Cid], make_titles: Callable[[], Titles]
) -> dict[str, Cid]:
    """Redirect wiki links that lead to a trashed item to a current item of the same name, if any."""
    if not (hrefs := [href for href in _page_links(list(found)) if is_trashed(db, found[href])]):
        return {}
    titles = make_titles()
    return {href: one.item for href in hrefs if (one := titles.find(href)) and one.is_current}


def _entries(table: Mapping[bytes, bytes], hrefs: Iterable[str]) -> dict[str, bytes | None]:
    return {href: table.get(link_key(href)) for href in hrefs}


def _for_any_reader(
    db: sqlite3.Connection, record: Record, table: Collection[bytes], entries: Mapping[str, bytes | None]
) -> dict[str, Cid]:
    found: dict[str, Cid | None] = {}
    hrefs, items = list(entries), target_items(db, record, filter(None, entries.values()))
    for href, entry in entries.items():
        if (item := named_item(href)) is not None:
            found[href] = present_id(db, item)
        elif entry:
            found[href] = items.get(entry)
    if unstated := [href for href in hrefs if href not in found]:
        paths = {href: path_in(href) for href in hrefs}
        stated = {paths[href]: item for href, item in found.items()}
        if TRUNCATED in table and isinstance(record.body, Item):
            # A full table has hundreds of items, which the links without room in it do not mean.
            names = {paths[href][-1] for href in unstated}
            asked = [href for href in hrefs if paths[href][-1] in names]
            linked = present_ids(db, record.body.links).values()
            guesses = guessed(asked, current_items(db, linked), in_order=False)
        else:
            guesses = guessed(hrefs, current_items(db, linked_ids(db, record)), in_order=not table)
        if isinstance(record.body, Item) and record.body.name:
            stated.setdefault(path_in(record.body.name), record.item_id)
        found |= {href: stated.get(paths[href], guesses.get(href)) for href in unstated}
    return {href: item for href, item in found.items() if item is not None}


def _table(db: sqlite3.Connection, record: Record) -> dict[bytes, bytes]:
    """Read the table that says where each link in a record's text leads."""
    packed = record.body.targets if isinstance(record.body, Item) else None
    # Older releases store no table, so try the earlier versions.
    if packed is None and record.replaces:
        rows = db.execute(
            "SELECT block FROM version CROSS JOIN record ON record.rowid = version.record"
            " WHERE version.item = ?1 AND number BETWEEN ?2 - ?3 AND ?2 AND shown"
            " AND has_targets ORDER BY number DESC",
            (record.item_id, number_of(db, record), _MAX_SEARCHED_VERSIONS),
        )
        earlier = (decoded(block).body for (block,) in rows.fetchall())
        packed = next((one.targets for one in earlier if isinstance(one, Item) and one.targets), None)
    return unpack_targets(packed)


def _by_own_files(db: sqlite3.Connection, record: Record, hrefs: Sequence[str]) -> dict[str, Cid]:
    """Resolve the links in the user's own text by the paths of the original files on disk."""
    place = path_of(db, record.item_id)
    if place is None:
        return {}
    names, ids = FileNameIndex(), []
    for cid in linked_ids(db, record):
        if (path := path_of(db, cid)) and (source := source_at(db, path)):
            names.call(names.add(str(path)), source.file.names)
            ids.append(cid)
    return {href: ids[number] for href in hrefs if (number := names.find(href, str(place))) is not None}


def _by_namesakes(db: sqlite3.Connection, record: Record, hrefs: Sequence[str]) -> dict[str, Cid]:
    """Resolve links by name, among the items that have the same owner and audience as `record`."""
    state = state_of(db, record.item_id)
    names = {name_key(path_in(href)[-1]) for href in hrefs}
    if any("." not in href.partition("#")[0].rpartition("/")[2] for href in hrefs):
        names.update(FOLDER_NOTES)
    rows = select_found(
        db,
        f"SELECT record.item, time FROM found CROSS JOIN {NAMED} CROSS JOIN item_state USING (item)"  # noqa: S608
        f" WHERE item_name.name = column1 AND +owner = ? AND +audience IS ? AND {VISIBLE}",
        [(name,) for name in names],
        state.creator,
        record.audience,
    )
    # Those of the same import come first.
    nearest = sorted(rows, key=lambda row: (abs(row[1] - state.created_at), row[0]))[:_MAX_NAME_CANDIDATES]
    return guessed(hrefs, current_items(db, [Cid(cid) for cid, _ in nearest]), in_order=False)


def _page_links(hrefs: Sequence[str]) -> tuple[str, ...]:
    return tuple(
        href for href in hrefs if href.startswith("[[") and name_in_link(href) and not names_file(href)
    )


def _goes_by_name(db: sqlite3.Connection, href: str, item: Cid | None, stated: bytes | None) -> bool:
    """Tell whether to look a link up by its title, because it has no target yet or its target was deleted.

    `item` is the item already found for the link, and `stated` is the target stored in the version.
    """
    target = item or stated or NOWHERE
    if target != NOWHERE and is_open(target):
        return True
    # A link that already names its item waits for that item to arrive.
    return bool(_page_links([href])) and (target == NOWHERE or bool(_deleted(db, [target])))


def _deleted(db: sqlite3.Connection, targets: Iterable[bytes]) -> set[bytes]:
    """Pick the targets whose items their owners have deleted."""
    query = "SELECT column1 FROM found CROSS JOIN retracted ON item BETWEEN column2 AND column3 WHERE owner"
    rows = [(one, *short_id_range(ShortId(_short(one)))) for one in targets]
    return {one for (one,) in select_found(db, query, rows)}


def _of_other_circles(db: sqlite3.Connection, targets: Iterable[bytes], origin: Origin) -> set[bytes]:
    """For a text in a circle, pick the link targets that belong to a different circle."""
    ids = [(one,) for one in targets if _is_id(one)] if name_in(origin.audience) else []
    others = "SELECT id, audience FROM found CROSS JOIN record ON id = column1 WHERE +audience <> ?"
    return {one for one, audience in select_found(db, others, ids, origin.audience) if name_in(audience)}


def _is_id(target: bytes) -> bool:
    return len(target) > HANDLE_BYTES


def _short(target: bytes) -> bytes:
    return short_id(Cid(target)) if _is_id(target) else target
