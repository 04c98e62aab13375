"""The ranks and folder titles that an import takes from a wiki's navigation, such as `SUMMARY.md`.

This machine notes the contents that it last applied. It reads the old and the new ones against the present
tree, and writes only their difference. A colleague's import of a `SUMMARY.md` counts as applied too.
So the order and titles that people have set since then stay.
"""

from __future__ import annotations

import asyncio
import json
import os
import sqlite3
from collections.abc import AsyncGenerator, Callable, Container, Sequence
from contextlib import aclosing
from dataclasses import replace
from difflib import SequenceMatcher
from functools import cache, partial
from hashlib import blake2b
from pathlib import Path
from urllib.parse import unquote

from pkn_protocol.control.work import FileNote, Progress
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.targets import name_key
from pknd.formats.capture.sites.navigation import MenuEntry
from pknd.library.editing.filing import (
    FolderChanges,
    move_to_folders,
    place_items,
    reason_not_movable,
    save_folder_settings,
)
from pknd.library.editing.ranks import EntryKey, compute_ranks
from pknd.library.links.tables import targets_in
from pknd.library.publishing.publisher import Publisher
from pknd.library.versions.item_text import load_versions, merge_version_texts
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records import trees
from pknd.storage.store.records.folder_settings import OWN_TREE, folder_setting_of
from pknd.storage.store.records.item_names import NAMED_RECORDS
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.trees import TreeReader, whole_tree_reader
from pknd.storage.store.settings import APPLIED_CONTENTS, APPLIED_NAVIGATION, Setting
from pknd.storage.store.sources.source_files import path_of, source_at
from pknd.storage.store.store import Store
from pknd.transfer.importing.book_outline import (
    OutlineEntry,
    Spot,
    orders,
    plain_label,
    read_chapters,
    section_folders,
    titles,
)
from pknd.transfer.importing.front_pages import plan_front_pages
from pknd.transfer.importing.scan import ImportScan

_CONTENTS = "SUMMARY.md"
_NAVIGATION = "the navigation"
_MAX_UNFILED_PAGES = 15
"""So few pages are taken in at a glance, and folders would only hide them."""

_Plan = tuple[FolderChanges, bytes, tuple[Setting[bytes], ...]]
"""Settings to write, and the note of the applied contents with its keys."""


async def order_tree(
    env: Environment,
    publisher: Publisher,
    scan: ImportScan,
    roots: Sequence[Path],
    since: int,
    *,
    makes_folders: bool,
    batch: bytes | None,
) -> AsyncGenerator[Progress | FileNote, None]:
    """Apply the navigations that an import has met below `roots`, after an import that began at `since`.

    With `makes_folders`, the sections of a wiki without folders become folders.
    """
    store, people = env.store, publisher.people

    def is_new(db: sqlite3.Connection, item: Cid | None) -> bool:
        return (
            item is not None
            and (state := state_of(db, item)).owner == people.me
            and state.created_at >= since
        )

    def plan(db: sqlite3.Connection, file: Path, held: StoredRecord) -> _Plan | None:
        key = APPLIED_CONTENTS.of(held.record.item_id)
        new, noted = _chapters(db, store.files, file, held), key.get(db)
        if not new or (packed := _packed(new)) == noted:
            return None
        if (theirs := _colleagues_version(db, held, people.me, since)) is not None:
            # Their import has applied it, except to the items that this one has made.
            listed = _chapters(db, store.files, file, theirs)
            noted = _packed([one._replace(item=None) if is_new(db, one.item) else one for one in listed])
        old = None if noted is None else _unpacked(noted)
        return _Planner(db, people, env.now()).plan(held.record.audience, old, new), packed, (key,)

    def plan_site(db: sqlite3.Connection, entries: Sequence[MenuEntry], place: Path) -> _Plan | None:
        new = [_chapter(db, scan, one, place) for one in entries]
        if (first := next((one.item for one in new if one.item), None)) is None:
            return None
        # A newer copy may lie in another folder, or begin with another page.
        keys = APPLIED_NAVIGATION.of(first), APPLIED_NAVIGATION.of(_hash(str(place)))
        noted = keys[0].get(db) or keys[1].get(db)
        if (packed := _packed(new)) == noted:
            return None
        old = None if noted is None else _unpacked(noted)
        return _Planner(db, people, env.now(), hides_labels=True).plan(None, old, new), packed, keys

    def sections(db: sqlite3.Connection, entries: Sequence[MenuEntry]) -> dict[Cid, str]:
        chapters = [_chapter(db, scan, one, Path()) for one in entries]
        new = {one.item for one in chapters if one.item and is_new(db, one.item)}
        return _Planner(db, people, env.now()).sections(chapters, new) if new else {}

    plans: list[Callable[[sqlite3.Connection], _Plan | None]] = []
    if roots:
        plans.append(lambda db: (plan_front_pages(db, scan, people, env.now()), b"", ()))
    for place, entries in await asyncio.to_thread(_navigations, scan) if roots else ():
        plans.append(partial(plan_site, entries=entries, place=place))
        pages = [one.page for one in entries if one.page]
        if makes_folders and len(pages) > _MAX_UNFILED_PAGES and len({page.parent for page in pages}) == 1:
            async with aclosing(
                move_to_folders(store, publisher, await store.read(partial(sections, entries=entries)), batch)
            ) as moves:
                async for move in moves:
                    if isinstance(move, Progress):
                        yield move
    for file, held in await store.read(partial(_contents_in, roots=roots)):
        plans.append(partial(plan, file=file, held=held))
    for work in plans:
        if (planned := await store.read(work)) is None:
            continue
        filing, applied, keys = planned
        async with aclosing(apply_filing(store, publisher, filing, batch)) as steps:
            async for step in steps:
                yield step
        for key in keys:
            await store.write(partial(key.put, value=applied))


async def apply_filing(
    store: Store, publisher: Publisher, filing: FolderChanges, batch: bytes | None
) -> AsyncGenerator[Progress | FileNote, None]:
    for said in await save_folder_settings(store, publisher, filing.folders):
        yield FileNote(_NAVIGATION, said)
    places = {item: replace(one, batch=batch) for item, one in filing.items.items()}
    async with aclosing(place_items(store, publisher, places)) as steps:
        async for step in steps:
            if isinstance(step, Progress):
                yield step
            else:
                yield FileNote(_NAVIGATION, f'"{step.title}" keeps its position: {step.reason}')


class _Planner:
    def __init__(
        self, db: sqlite3.Connection, view: PeopleView, now: int, *, hides_labels: bool = False
    ) -> None:
        """With `hides_labels`, the label of a page titles no folder in a tree that lacks the page."""
        self._hides_labels = hides_labels
        self._db, self._view, self._now = db, view, now
        self._filing = FolderChanges()
        self._front = cache(self._front_of)

    def plan(
        self, audience: str | None, old: Sequence[OutlineEntry] | None, new: Sequence[OutlineEntry]
    ) -> FolderChanges:
        """Plan the settings from contents for `audience`. Without `old` ones, only fill in gaps."""
        # A page whose file has moved has lost its rank, and counts as new.
        links = {(_hash(one.href), one.item) for one in new}
        kept = [one if (one.href, one.item) in links else one._replace(item=None) for one in old or ()]
        for tree, spots in self._spots(new).items():
            before = orders(kept, spots)
            for parent, order in orders(new, spots).items():
                self._rank(tree, parent, None if old is None else before.get(parent, []), order)
            # The labels are words of the contents, and get no more readers than those have.
            if tree != OWN_TREE and audience not in (None, tree):
                continue
            hashes = titles(kept, spots)
            told = _told(new, spots) if self._hides_labels else new
            for path, title in titles(told, spots).items():
                is_changed = path in hashes and hashes[path] != _hash(title)
                setting = folder_setting_of(self._db, tree, path)
                if is_changed or (
                    path not in hashes
                    and not setting.title
                    and not (self._hides_labels and setting.title_time >= 0)
                ):
                    self._filing.set_folder(tree, path, title=title)
        return self._filing

    def sections(self, chapters: Sequence[OutlineEntry], new: Container[Cid]) -> dict[Cid, str]:
        found: dict[Cid, str] = {}
        for spots in self._spots(chapters).values():
            found |= section_folders(_told(chapters, spots), spots, new)
        return found

    def _spots(self, chapters: Sequence[OutlineEntry]) -> dict[str, dict[Cid, Spot]]:
        """Find the listed items in the trees of their circles, or else in the user's own."""
        found: dict[str, dict[Cid, Spot]] = {}
        for state in (state_of(self._db, one.item) for one in chapters if one.item is not None):
            if state.circle in self._view.circles or (
                state.circle is None and state.creator == self._view.me
            ):
                tree, folder = state.circle or OWN_TREE, state.path or TOP
                found.setdefault(tree, {})[state.item] = Spot(folder, self._front(tree, folder) == state.item)
        return found

    def _rank(self, tree: str, parent: str, old: Sequence[EntryKey] | None, new: Sequence[EntryKey]) -> None:
        """Put each child whose position has changed after its predecessor in the contents."""
        if old == new:
            return
        children = self._reader(tree).children(parent)
        ranks = {
            one.key: one.rank for one in children if not (isinstance(one, trees.FolderEntry) and one.is_front)
        }
        if old is None:
            same = {key for key in new if ranks.get(key)}
        else:
            blocks = SequenceMatcher(None, old, new, autojunk=False).get_matching_blocks()
            same = {key for _, at, size in blocks for key in new[at : at + size]}
        listed = [key for key in new if key in ranks]
        moved = {key for key in listed if key not in same and self._may_rank(key)}
        staying = [key for key in ranks if key not in moved]
        # A new book goes after the pages that were ordered before it, and its own pages may be among them.
        is_new = old is None or not any(ranks[key] for key in listed if key not in moved)
        predecessor = next((key for key in reversed(staying) if is_new and ranks[key]), None)
        following: dict[EntryKey | None, list[EntryKey]] = {}
        for key in listed:
            if key in moved:
                following.setdefault(predecessor, []).append(key)
            elif ranks[key] and not is_new:
                predecessor = key
        order = following.get(None, []) + [one for key in staying for one in (key, *following.get(key, ()))]
        self._filing.set_ranks(tree, parent, compute_ranks(order, ranks, moved, self._may_rank) or {})

    def _may_rank(self, key: EntryKey) -> bool:
        return isinstance(key, str) or reason_not_movable(state_of(self._db, key), self._view) is None

    def _front_of(self, tree: str, folder: str) -> Cid | None:
        return front.item if (front := self._reader(tree).front_page(folder)) else None

    def _reader(self, tree: str) -> TreeReader:
        return whole_tree_reader(self._db, tree, self._view.me, self._now)


def _told(chapters: Sequence[OutlineEntry], spots: Container[Cid | None]) -> list[OutlineEntry]:
    """Blank the labels of the pages that a tree lacks, which may be private."""
    return [one._replace(label="") if one.href and one.item not in spots else one for one in chapters]


def _navigations(scan: ImportScan) -> list[tuple[Path, list[MenuEntry]]]:
    """List the navigations of sites and exports, each after the path by which it is known; blocking."""
    found = list(scan.sites.navigations())
    for export in scan.converted.exports:
        folder = export.out.folder
        entries = [
            MenuEntry(depth, title, folder / path if path else None)
            for depth, title, path in export.out.outline
        ]
        if first := next((one.page for one in entries if one.page), None):
            found.append((scan.converted.place(first), entries))
    return found


def _chapter(db: sqlite3.Connection, scan: ImportScan, entry: MenuEntry, top: Path) -> OutlineEntry:
    label = plain_label(entry.label)
    if entry.page is None:
        return OutlineEntry(entry.depth, label)
    place = scan.converted.place(entry.page)
    source = source_at(db, place)
    # An export knows an entry by its key, so its folder tells that it has moved.
    folder = "" if source is None or place == entry.page else entry.page.parent.name
    is_top = entry.page.parent in scan.converted.folders
    return OutlineEntry(
        entry.depth,
        label,
        f"{str(place).removeprefix(str(top))}/{'' if is_top else folder}",
        source.item if source else None,
    )


def _contents_in(db: sqlite3.Connection, roots: Sequence[Path]) -> list[tuple[Path, StoredRecord]]:
    """Find the tables of contents below some paths, each in the version that its file has."""
    rows = db.execute(
        f"SELECT DISTINCT source.path, source.record FROM {NAMED_RECORDS}"  # noqa: S608
        " CROSS JOIN source ON source.item = record.item WHERE item_name.name = ? AND head ORDER BY 1",
        (name_key(_CONTENTS),),
    ).fetchall()
    found = []
    for path, version in rows:
        file, held = Path(os.fsdecode(path)), get_record(db, version)
        is_contents = held and isinstance(held.record.body, Item) and held.record.body.name == _CONTENTS
        if held and is_contents and not {file, *file.parents}.isdisjoint(roots):
            found.append((file, held))
    return found


def _colleagues_version(
    db: sqlite3.Connection, held: StoredRecord, me: AuthorId, since: int
) -> StoredRecord | None:
    """Find the version that the file had before this import, if a colleague imported it."""
    line = (held, *load_versions(db, held.record.replaces))
    earlier = (one for one in line if one.record.author != me or one.record.time < since)
    imported = (one for one in earlier if body_of(one.record).source)
    last = max(imported, key=lambda one: one.record.time, default=None)
    return None if last is None or last.record.author == me else last


def _chapters(
    db: sqlite3.Connection, files: BlockFiles, file: Path, held: StoredRecord
) -> list[OutlineEntry]:
    """Read the contents. Only the items of this machine's files count, whatever else they link to."""
    if (found := merge_version_texts(db, files, [held])) is None:
        return []
    targets = {unquote(href): item for href, item in targets_in(db, held.record, found.text).items()}

    def item_at(href: str) -> Cid | None:
        # The links of the version lack files that came later, and the entries of a zip have no paths.
        source = source_at(db, Path(os.path.normpath(file.parent / href.lstrip("/")))) if href else None
        item = targets.get(href) if source is None else source.item
        return item if item is not None and path_of(db, item) is not None else None

    return [one._replace(item=item_at(unquote(one.href))) for one in read_chapters(found.text)]


def _hash(words: str) -> str:
    """Hash a label or a link for the note of what was applied, since a retraction leaves no words behind."""
    return words and blake2b(words.encode(errors="replace"), digest_size=8).hexdigest()


def _packed(chapters: Sequence[OutlineEntry]) -> bytes:
    rows = [(one.depth, _hash(one.label), _hash(one.href), (one.item or b"").hex()) for one in chapters]
    return json.dumps(rows).encode()


def _unpacked(data: bytes) -> list[OutlineEntry]:
    return [
        OutlineEntry(depth, label, href, Cid(bytes.fromhex(item)) or None)
        for depth, label, href, item in json.loads(data)
    ]
