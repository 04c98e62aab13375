"""Choice of the items to export, and of a path for each."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path, PurePosixPath

from pkn_protocol.control.exporting import ExportRequest
from pkn_protocol.control.work import FileNote
from pkn_protocol.media_types import suffix_for
from pkn_protocol.pages.history import body_of, wording_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import FRONT_PAGE_RANK, TOP, names_in
from pkn_protocol.values import dataclass
from pknd.formats.capture.fields.tags import clean_tags
from pknd.formats.capture.files.media_types import text_type
from pknd.library.links.file_names import FileNameIndex
from pknd.library.links.targets import outermost_folders
from pknd.social.trust.references import find_person
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord, list_items, stored_versions
from pknd.storage.store.records.places import Place, place_of
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.sources.imports import import_roots
from pknd.storage.store.sources.source_files import Source, all_sources
from pknd.transfer.exporting.file_names import FreePaths, is_numbered, portable_name, portable_path
from pknd.transfer.exporting.relative_links import Target

MARKDOWN = "text/markdown"
_BATCH = 1000
_CO_WRITTEN = "another person began it, so it is only in an export of everybody's pages"


@dataclass(slots=True)
class Exported:
    """An item and its `path` in the export. `size` is that of its content, None where it has none. `source`
    is the own file that it came from. `author` wrote the version in `row`, and `owner` began the item."""

    row: int
    item: Cid
    author: AuthorId
    owner: AuthorId
    time: int
    title: str
    name: str | None
    media_type: str = MARKDOWN
    size: int | None = None
    path: str = ""
    source: Path | None = None
    aliases: tuple[str, ...] = ()
    tags: tuple[str, ...] = ()
    is_plain: bool = True
    """Whether readers get the version in `row` alone."""
    rank: str | None = None

    @property
    def is_markdown(self) -> bool:
        return self.media_type == MARKDOWN


def chosen(
    db: sqlite3.Connection,
    request: ExportRequest,
    view: PeopleView,
    *,
    now: int,
    audience: str | None = None,
    takes: Callable[[StoredRecord], bool] = lambda _: True,
) -> Iterator[StoredRecord]:
    """Yield the version that stands for each item that a request means. A person's items are those they own.

    `takes` decides on other people's pages of which the person wrote a current version.

    Raises:
        DomainError: there is no such person, or a tag is none.
    """
    person = None if request.everybody else view.me
    if request.author is not None:
        person = find_person(db, view, request.author)
    wanted = ItemFilter(
        clean_tags(request.tags), None, request.kind, request.since, audience, now, in_transit=True
    )
    seen = set[Cid]()
    for held in _all(db, replace(wanted, owner=person, one_per_item=True)):
        seen.add(held.record.item_id)
        yield held
    # Any current version may have the tag or the author.
    for held in _all(db, replace(wanted, author=person)) if person is not None or wanted.tags else ():
        if (item := held.record.item_id) not in seen and (lead := current_version(db, item)) is not None:
            seen.add(item)
            state = state_of(db, item)
            if request.author is not None or person in (None, state.creator) or takes(lead):
                yield lead


def _all(db: sqlite3.Connection, wanted: ItemFilter) -> Iterator[StoredRecord]:
    before: tuple[int, int] | None = None
    while batch := list_items(db, wanted, limit=_BATCH, before=before):
        yield from batch
        before = (batch[-1].record.time, batch[-1].rowid)


class CoWritten:
    """Choice among pages that the user only co-wrote. Those of the last export stay, and others are named."""

    def __init__(self, earlier: Container[Cid]) -> None:
        self._earlier = earlier
        self.notes: list[FileNote] = []

    def takes(self, held: StoredRecord) -> bool:
        if held.record.item_id not in self._earlier:
            self.notes.append(FileNote(body_of(held.record).title, _CO_WRITTEN))
        return held.record.item_id in self._earlier


class Layout:
    """The items of an export by their ids, each with its path. `others` are paths of items that only the last
    export chose."""

    def __init__(self, others: Sequence[str]) -> None:
        self.items: dict[Cid, Exported] = {}
        self.others = others
        self._names = FileNameIndex(("",))
        self._numbers: list[Cid] = []

    def add(self, one: Exported) -> None:
        self.items[one.item] = one
        self._names.set_aliases(self._names.add(f"/{one.path}"), [one.title, *one.aliases])
        self._numbers.append(one.item)

    def meant(self, href: str, path: str) -> Cid | None:
        """Find the item that a link in the file at `path` means."""
        number = self._names.find(href, f"/{path}")
        return None if number is None else self._numbers[number]

    def targets(self, one: Exported, links: Sequence[Cid]) -> list[Target]:
        """The exported items that another one links to, and itself, which its record does not name."""
        linked = dict.fromkeys((*links, one.item))
        return [_target(one, self.items[cid]) for cid in linked if cid in self.items]


def lay_out(
    db: sqlite3.Connection,
    items: Iterator[StoredRecord],
    view: PeopleView,
    earlier: Mapping[Cid, str],
    last_copies: set[str],
) -> Layout:
    """Give each item a path. It lies as in its tree, else as its own file does. Items without a file
    are called by their title, and those of other people lie below a folder with the person's name.

    `earlier` has the paths of the last export: they stay, unless the item is called otherwise now. No other
    item gets a path of `last_copies`.
    """
    sources = {source.item: source for source in all_sources(db)}
    roots = outermost_folders(import_roots(db))
    free, found, wanted = FreePaths(), [], {}
    filed: set[Cid] = set()
    for held in items:
        found.append(one := described(db, held, sources.get(held.record.item_id)))
        wanted[one.item] = _wanted(one, place := place_of(db, one.item), roots, view)
        if place is not None and place.path is not None:
            filed.add(one.item)
    others = [path for cid, path in earlier.items() if cid not in wanted and _is_here(db, cid)]
    for path in sorted({*others, *(last_copies - {earlier.get(cid) for cid in wanted})}):
        free.take(path)
    # The oldest first, so that a newcomer gets the number.
    found.sort(key=lambda one: (one.time, one.item))
    moved = []
    for one in found:
        before = earlier.get(one.item)
        source = None if one.item in filed else one.source
        if before is not None and free.is_free(before) and _may_stay(before, wanted[one.item], source):
            one.path = free.take(before)
        else:
            moved.append(one)
    for one in moved:
        one.path = free.take(wanted[one.item])
    layout = Layout(others)
    for one in found:
        layout.add(one)
    return layout


def _is_here(db: sqlite3.Connection, item: Cid) -> bool:
    return any(version.head for version in stored_versions(db, item))


def described(db: sqlite3.Connection, held: StoredRecord, source: Source | None = None) -> Exported:
    """Describe an item, without a path yet."""
    record, item = held.record, held.record.body
    if not isinstance(item, Item):
        raise TypeError(f"a {record.kind} is not a page or file")
    state = state_of(db, record.item_id)
    wording = state.text_merge if state.is_current(record.id) else wording_of(record)
    owner = state.creator or record.author
    found = Exported(held.rowid, record.item_id, record.author, owner, record.time, wording.title, item.name)
    found.tags, found.is_plain = wording.tags, state.text_merge == wording_of(record)
    found.rank = state.position.rank
    if item.payload is not None:
        found.media_type, found.size = item.payload.type, item.payload.size
    if source is None:
        return found
    aliases = tuple(name for name in source.file.names if name != found.title and not name.startswith("id:"))
    return replace(found, source=source.path, aliases=aliases)


def _wanted(one: Exported, place: Place | None, roots: tuple[Path, ...], view: PeopleView) -> str:
    name = file_name(one)
    path = None if place is None else place.path
    if one.source is not None and path is None:
        root = next((root for root in roots if one.source.is_relative_to(root)), one.source.parent)
        folders = [_decoded(part) for part in one.source.relative_to(root).parts[:-1]]
        return portable_path([*folders, name])
    folders = names_in(path or TOP)
    if one.rank == FRONT_PAGE_RANK and folders[-1:] == [PurePosixPath(name).stem]:
        folders.pop()  # Its file lay beside the folder.
    if one.owner != view.me:
        folders.insert(0, view.name(one.owner)[0])
    return f"{portable_path(folders)}/{name}" if folders else name


def file_name(one: Exported) -> str:
    name = one.name if one.source is None else _decoded(one.source.name)
    if one.is_markdown:
        if name is not None and text_type(name) == MARKDOWN:
            return portable_name(name)
        return portable_name(one.title, ".md")
    return portable_name(name) if name else portable_name(one.title, suffix_for(one.media_type))


def _may_stay(path: str, wanted: str, source: Path | None) -> bool:
    """Whether the path of the last export is still one for the item."""
    if is_numbered(path, wanted):
        return True
    # Which folder is the top one depends on the last imports.
    if source is None:
        return False
    parts = PurePosixPath(path).parts
    return parts == tuple(portable_name(_decoded(part)) for part in source.parts)[-len(parts) :]


def _target(one: Exported, other: Exported) -> Target:
    is_as_before = (
        one.source is not None
        and other.source is not None
        and os.path.relpath(other.source, one.source.parent)
        == os.path.relpath(other.path, os.path.dirname(one.path) or ".")  # noqa: PTH120 - no real path
    )
    return Target(other.item, other.title, other.path, is_as_before)


def _decoded(name: str) -> str:
    return os.fsencode(name).decode("utf-8", "replace")
