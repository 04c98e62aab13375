"""Selection of the items to export, and of a path for each."""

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
from pknd.exporting.file_names import (
    PathAllocator,
    matches_ignoring_number,
    portable_name,
    portable_path,
)
from pknd.exporting.relative_links import LinkTarget
from pknd.formats.capture.fields.tags import clean_tags
from pknd.formats.capture.files.media_types import text_media_type
from pknd.items.links.file_names import FileNameIndex
from pknd.items.links.targets import outermost_folders
from pknd.items.versions.own_tags import with_earlier_tags
from pknd.social.trust.references import find_person
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.places import Place, place_of
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import (
    ItemFilter,
    ItemRow,
    StoredRecord,
    get_by_rowid,
    list_item_rows,
    stored_versions,
)
from pknd.storage.store.settings import OWNER
from pknd.storage.store.sources.canonical_paths import is_export_entry
from pknd.storage.store.sources.imports import import_roots
from pknd.storage.store.sources.source_files import Source, all_sources

MARKDOWN = "text/markdown"
_CO_WRITTEN_MESSAGE = "another person began it, so it is only in an export of everybody's pages"


@dataclass(slots=True)
class ExportedItem:
    """An item that is being exported."""

    row: int
    """The rowid of the version that is exported."""
    item: Cid
    author: AuthorId
    """The person who wrote the version in `row`."""
    owner: AuthorId
    """The person who began the item."""
    time: int
    title: str
    name: str | None
    media_type: str = MARKDOWN
    size: int | None = None
    """The size of the item's content, or None if the item has no content."""
    path: str = ""
    """The item's path in the export."""
    source: Path | None = None
    """The user's file from which the item was published, if any."""
    aliases: tuple[str, ...] = ()
    tags: tuple[str, ...] = ()
    is_single_version: bool = True
    """Whether readers see just the version in `row`, with no other version merged or pending."""
    rank: str | None = None

    @property
    def is_markdown(self) -> bool:
        return self.media_type == MARKDOWN


def select_versions(
    db: sqlite3.Connection,
    request: ExportRequest,
    view: PeopleView,
    *,
    now: int,
    audience: str | None = None,
    accepts: Callable[[StoredRecord], bool] = lambda _: True,
) -> Iterator[StoredRecord]:
    """Yield the versions of `select_rows`."""
    rows = select_rows(db, request, view, now=now, audience=audience, accepts=accepts)
    return (version for row in rows if (version := get_by_rowid(db, row.rowid)))


def select_rows(
    db: sqlite3.Connection,
    request: ExportRequest,
    view: PeopleView,
    *,
    now: int,
    audience: str | None = None,
    accepts: Callable[[StoredRecord], bool] = lambda _: True,
) -> Iterator[ItemRow]:
    """Yield the row of one current version of each item that a request selects.

    Hardly any record is decoded. A large export outgrows the cache of records, so each pass would pay anew.

    A request for one person's items selects the items that the person owns.

    The person may also have written a current version of a page that somebody else owns. Such a page is
    selected if `accepts` returns True for it, or if the request names the person as `author`.

    Raises:
        DomainError: there is no such person, or a tag is invalid.
    """
    person = None if request.everybody else view.me
    if request.author is not None:
        person = find_person(db, view, request.author)
    item_filter = ItemFilter(
        clean_tags(request.tags), None, request.kind, request.since, audience, now, in_transit=True
    )
    rows = list_item_rows(db, replace(item_filter, owner=person, one_per_item=True))
    yield from rows
    if person is None and not item_filter.tags:
        return
    # Any current version may have the tag or the author.
    seen_items = {row.item for row in rows}
    for row in list_item_rows(db, replace(item_filter, author=person)):
        if row.item in seen_items or (current := current_version(db, row.item)) is None:
            continue
        seen_items.add(row.item)
        if request.author is not None or person in (None, state_of(db, row.item).creator) or accepts(current):
            yield ItemRow(current.rowid, current.record.id, row.item, current.scope)


class CoWrittenFilter:
    """Filter for the pages that the user has co-written, but that another person owns.

    The filter accepts such a page only if the previous export had it. Each page that it rejects gets a
    message in `notes`.
    """

    def __init__(self, previous_items: Container[Cid]) -> None:
        self._previous_items = previous_items
        self.notes: list[FileNote] = []

    def accepts(self, version: StoredRecord) -> bool:
        if version.record.item_id not in self._previous_items:
            self.notes.append(FileNote(body_of(version.record).title, _CO_WRITTEN_MESSAGE))
        return version.record.item_id in self._previous_items


class ExportLayout:
    """The items of an export by their ids, each with its path."""

    def __init__(self, retained_paths: Sequence[str]) -> None:
        self.items: dict[Cid, ExportedItem] = {}
        self.retained_paths = retained_paths
        """The paths of existing items that the previous export selected, but this export does not."""
        self.paths: set[str] = set()
        self._name_index = FileNameIndex(("",))
        self._ids_by_number: list[Cid] = []

    def add(self, exported: ExportedItem) -> None:
        self.items[exported.item] = exported
        self.paths.add(exported.path)
        self._name_index.set_aliases(
            self._name_index.add(f"/{exported.path}"), [exported.title, *exported.aliases]
        )
        self._ids_by_number.append(exported.item)

    def resolve_link(self, href: str, path: str) -> Cid | None:
        """Find the item that a link in the file at `path` leads to."""
        number = self._name_index.find(href, f"/{path}")
        return None if number is None else self._ids_by_number[number]

    def link_targets(self, exported: ExportedItem, links: Sequence[Cid]) -> list[LinkTarget]:
        """List the targets that the links in `exported` may have within the export.

        These are the exported items among `links`, and `exported` itself. A text may link to itself, although
        `links` never names the text's own item.
        """
        linked_ids = dict.fromkeys((*links, exported.item))
        return [_build_link_target(exported, self.items[cid]) for cid in linked_ids if cid in self.items]


def build_layout(
    db: sqlite3.Connection,
    items: Iterator[StoredRecord],
    view: PeopleView,
    previous_paths: Mapping[Cid, str],
    find_last_copies: Callable[[Container[str]], set[str]],
) -> ExportLayout:
    """Give each item a path in the export.

    The path follows the item's place in the folder tree. An item without such a place follows the path of its
    source file. Items without a file are named after their title. Other people's items go below a folder with
    the person's name.

    An item keeps its path from `previous_paths`, unless the item has another name now.

    `find_last_copies` gives the paths of files that may be the last copy of their item, apart from those that
    it is given. No other item gets such a path.
    """
    sources = {source.item: source for source in all_sources(db)}
    roots = outermost_folders(import_roots(db))
    allocator = PathAllocator()
    exported_items = []
    preferred_paths = {}
    items_in_folder_tree: set[Cid] = set()
    for version in items:
        exported_items.append(exported := describe_item(db, version, sources.get(version.record.item_id)))
        preferred_paths[exported.item] = _preferred_path(
            exported, place := place_of(db, exported.item), roots, view
        )
        if place is not None and place.path is not None:
            items_in_folder_tree.add(exported.item)
    retained_paths = [
        path
        for cid, path in previous_paths.items()
        if cid not in preferred_paths and _has_current_version(db, cid)
    ]
    selected_paths = {path for cid, path in previous_paths.items() if cid in preferred_paths}
    for path in sorted({*retained_paths, *find_last_copies(selected_paths)}):
        allocator.allocate(path)
    # Oldest first, so that the newer of two items with one name gets the number.
    exported_items.sort(key=lambda exported: (exported.time, exported.item))
    items_needing_new_path = []
    for exported in exported_items:
        previous_path = previous_paths.get(exported.item)
        source = None if exported.item in items_in_folder_tree else exported.source
        if (
            previous_path is not None
            and allocator.is_free(previous_path)
            and _can_keep_path(previous_path, preferred_paths[exported.item], source)
        ):
            exported.path = allocator.allocate(previous_path)
        else:
            items_needing_new_path.append(exported)
    for exported in items_needing_new_path:
        exported.path = allocator.allocate(preferred_paths[exported.item])
    layout = ExportLayout(retained_paths)
    for exported in exported_items:
        layout.add(exported)
    return layout


def _has_current_version(db: sqlite3.Connection, item: Cid) -> bool:
    return any(version.head for version in stored_versions(db, item))


def describe_item(
    db: sqlite3.Connection, version: StoredRecord, source: Source | None = None
) -> ExportedItem:
    """Describe an item's version for the export. The path is not set yet."""
    record = version.record
    item = version.record.body
    if not isinstance(item, Item):
        raise TypeError(f"a {record.kind} is not a page or file")
    state = state_of(db, record.item_id)
    wording = state.text_merge if state.is_current(record.id) else wording_of(record)
    owner = state.creator or record.author
    exported_item = ExportedItem(
        version.rowid, record.item_id, record.author, owner, record.time, wording.title, item.name
    )
    exported_item.tags = (
        with_earlier_tags(db, record.item_id, owner, wording.tags) if owner == OWNER.get(db) else wording.tags
    )
    exported_item.is_single_version = state.text_merge == wording_of(record)
    exported_item.rank = state.position.rank
    if item.payload is not None:
        exported_item.media_type = item.payload.type
        exported_item.size = item.payload.size
    if source is None:
        return exported_item
    aliases = tuple(
        name for name in source.file.names if name != exported_item.title and not name.startswith("id:")
    )
    return replace(exported_item, source=source.path, aliases=aliases)


def _preferred_path(
    exported: ExportedItem, place: Place | None, roots: tuple[Path, ...], view: PeopleView
) -> str:
    name = file_name(exported)
    path = None if place is None else place.path
    if exported.source is not None and path is None and not is_export_entry(exported.source):
        root = next((root for root in roots if exported.source.is_relative_to(root)), exported.source.parent)
        folders = [_decode_name(part) for part in exported.source.relative_to(root).parts[:-1]]
        return portable_path([*folders, name])
    folders = names_in(path or TOP)
    if exported.rank == FRONT_PAGE_RANK and folders[-1:] == [PurePosixPath(name).stem]:
        folders.pop()  # Its file lay beside the folder.
    if exported.owner != view.me:
        folders.insert(0, view.name(exported.owner)[0])
    return f"{portable_path(folders)}/{name}" if folders else name


def file_name(exported: ExportedItem) -> str:
    """Return an item's portable file name, from its source file, its stored name or its title."""
    name = exported.name
    # An entry of another program's export has a hash in place of a file name.
    if exported.source is not None and not is_export_entry(exported.source):
        name = _decode_name(exported.source.name)
    if exported.is_markdown:
        if name is not None and text_media_type(name) == MARKDOWN:
            return portable_name(name)
        return portable_name(exported.title, ".md")
    return portable_name(name) if name else portable_name(exported.title, suffix_for(exported.media_type))


def _can_keep_path(path: str, preferred_path: str, source: Path | None) -> bool:
    """Tell whether an item's path in the previous export still suits it."""
    if matches_ignoring_number(path, preferred_path):
        return True
    # Which folder is the top one depends on the last imports.
    if source is None or is_export_entry(source):
        return False
    parts = PurePosixPath(path).parts
    return parts == tuple(portable_name(_decode_name(part)) for part in source.parts)[-len(parts) :]


def _build_link_target(exported: ExportedItem, other: ExportedItem) -> LinkTarget:
    is_same_relative_path = (
        exported.source is not None
        and other.source is not None
        and os.path.relpath(other.source, exported.source.parent)
        == os.path.relpath(other.path, os.path.dirname(exported.path) or ".")  # noqa: PTH120 - no real path
    )
    return LinkTarget(other.item, other.title, other.path, is_same_relative_path)


def _decode_name(name: str) -> str:
    return os.fsencode(name).decode("utf-8", "replace")
