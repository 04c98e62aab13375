"""Collections: the items of one person or one circle (team), arranged in nested folders."""

import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Callable, Collection, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import cache, partial

from pkn_protocol.caches import WordDict
from pkn_protocol.control.collections import (
    MoveRequest,
    MoveSummary,
    Tree,
    TreeEntry,
    TreeFolder,
    TreeRequest,
)
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.control.work import Progress
from pkn_protocol.records.folder_names import readable_name
from pkn_protocol.records.ids import AuthorId, cid_text, did_key
from pkn_protocol.records.paths import TOP, names_in, trail
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.items.editing.filing import place_items, save_folder_settings, save_renamings
from pknd.items.editing.moves import find_renamed_folder, no_such_folder_error, plan_move
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.typed_folders import checked_folder, find_folder
from pknd.items.reading.filters import resolve_filters
from pknd.items.reading.folders import Folders
from pknd.items.reading.item_location import find_embedding_note
from pknd.items.reading.recent_changes import Changes, list_recent_changes
from pknd.items.references import find_item
from pknd.social.circles.members.read_only import has_reader_role
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.references import find_person
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.folders.folder_settings import folder_setting_of, split_path
from pknd.storage.store.records.folders.renamings import path_after, renamings_in
from pknd.storage.store.records.folders.trees import (
    Child,
    FolderEntry,
    ListsInUse,
    TreeReader,
    lists_in_use,
    sort_children,
)
from pknd.storage.store.records.folders.typed_titles import with_folder_titles
from pknd.storage.store.records.items.places import name_sort_key, place_of

_TREE_CHANGE_TOPICS = (Topic.STATES, Topic.REMOVALS, Topic.REMARKS, Topic.PEOPLE, Topic.RECEIPTS)
_CACHE_LIFETIME_MS = 60_000
"""Lifetime of cached folder listings. Items can expire without any change of the store."""
_MAX_CACHED_LISTINGS = 256


@value_class
class FolderListing:
    """The items and subfolders that lie directly in one folder, in display order."""

    path: str
    label: str
    """The folder's title, or its name if it has no title."""
    children: list[Child]
    has_more: bool
    """Whether the folder has more entries than are listed in `children`."""
    has_questions: bool = False
    """Whether this is a team's top folder, and `Collections.unfiled_questions` has more of its items."""

    @property
    def entries(self) -> list[FolderEntry]:
        return [child for child in self.children if isinstance(child, FolderEntry)]


@value_class
class Branch:
    """Contents of a folder and of every folder above it."""

    circle: str | None
    author: str | None
    levels: list[FolderListing]
    """One listing per folder, from the top folder down to the requested folder."""
    is_read_only: bool = False
    """Whether the user has the reader role in the circle."""


@value_class
class TeamTree:
    """Names of a circle (team) and of its sections, the parts that only some members can read."""

    name: str
    sections: tuple[str, ...]
    read_only: frozenset[str]
    """The names of all the user's circles and sections in which the user has only the reader role."""


_ListingCache = dict[TreeRequest, FolderListing]


class Collections:
    """Service that lists the folder trees of people and circles, and moves items and folders in them."""

    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher
        self.folders = Folders(env, publisher)
        self._listing_cache: tuple[object, _ListingCache] = None, {}
        self._used_lists_cache: tuple[object, ListsInUse] = None, ListsInUse()

    def change_count(self) -> int:
        """Return a counter that grows whenever a folder tree may have changed, to invalidate caches."""
        return self._env.store.changes.count(*_TREE_CHANGE_TOPICS)

    def circle_names(self) -> list[str]:
        """List the names of the user's circles (teams), without reading the database."""
        view = self._publisher.people
        return sorted((audience_label(view, circle) for circle in view.circles), key=name_sort_key)

    def teams(self) -> list[TeamTree]:
        """List the user's circles with their sections, without reading the database.

        A circle that only serves as a private channel to one other person (a "team of two") is left out.
        """
        view = self._publisher.people
        names = {
            circle: audience_label(view, circle) for circle in view.circles if circle not in view.teams_of_two
        }
        read_only = frozenset(name for circle, name in names.items() if has_reader_role(view, circle))
        teams = [
            TeamTree(
                name,
                tuple(sorted((names[section.id] for section in view.sections_of(circle)), key=name_sort_key)),
                read_only,
            )
            for circle, name in names.items()
            if followed_team(view.circles[circle]) not in names
        ]
        return sorted(teams, key=lambda team: name_sort_key(team.name))

    async def used_lists(self) -> ListsInUse:
        """Find out which of the sidebar's lists (bookmarks, feeds, public notes) are not empty.

        The result is cached for as long as the folder listings are.
        """
        listings = self._cached_listings()
        me = self._publisher.people.me
        if self._used_lists_cache[0] is not listings:
            self._used_lists_cache = listings, await self._env.store.read(lambda db: lists_in_use(db, me))
        return self._used_lists_cache[1]

    async def list_folders(self, requests: Sequence[TreeRequest]) -> list[FolderListing | None]:
        """List the direct contents of each requested folder.

        The result has None for a folder whose collection (a person's or circle's folder tree) is gone.
        """

        listings = self._cached_listings()

        def try_read(db: sqlite3.Connection, request: TreeRequest) -> FolderListing | None:
            try:
                return self._read_listing(db, listings, request)
            except DomainError:
                return None

        if None not in (cached := [listings.get(request) for request in requests]):
            return cached
        return await self._env.store.read(lambda db: [try_read(db, request) for request in requests])

    async def tree(self, request: TreeRequest, *, include_circles: bool = True) -> Tree:
        """List the items and subfolders of a folder, down to the requested depth.

        With `include_circles`, the user's own tree includes the items that the user created in circles. The
        web interface turns that off, and shows such items only in the circle's tree.
        """

        def read_tree(db: sqlite3.Connection) -> Tree:
            reader = self._tree_reader(db, request, include_circles=include_circles)
            root_folder = find_folder(reader, request.folder)
            top_depth = len(names_in(root_folder))
            counts = reader.item_counts(root_folder)
            totals = Counter[str]()
            if not counts and root_folder != TOP:
                raise no_such_folder_error(root_folder, find_renamed_folder(db, reader, root_folder))
            for path, count in counts.items():
                totals.update(
                    dict.fromkeys(trail(path)[top_depth + 1 : top_depth + 1 + request.depth], count)
                )
            expanded = {path for path in counts if len(names_in(path)) < top_depth + request.depth}
            entries: list[TreeEntry] = []
            folders: list[TreeFolder] = []

            def add_folder(path: str) -> None:
                own_entries = (
                    reader.entries(path, limit=request.limit - len(entries)) if path in expanded else []
                )
                subfolders = reader.folders(path) if path in parents else []
                order = {
                    child.key: index for index, child in enumerate(sort_children([*own_entries, *subfolders]))
                }
                entries.extend(self._as_tree_entry(entry, path, order[entry.key]) for entry in own_entries)
                for folder in subfolders:
                    folders.append(
                        TreeFolder(
                            folder.path, totals[folder.path], folder.title, order[folder.key], folder.rank
                        )
                    )
                    add_folder(folder.path)

            parents = {split_path(path)[0] for path in totals}
            add_folder(root_folder)
            is_truncated = sum(counts[path] for path in expanded) > len(entries)
            return Tree(root_folder, tuple(folders), tuple(entries), is_truncated)

        return await self._env.store.read(read_tree)

    async def branch(self, request: TreeRequest, *, skip: int = 0) -> Branch:
        """List the contents of a folder and of every folder above it."""
        # `skip` is an offset into the contents of the deepest folder.
        listings = self._cached_listings()
        return await self._env.store.read(lambda db: self._read_branch(db, listings, request, skip))

    async def branch_of(self, ref: str, *, limit: int) -> Branch | None:
        """List the contents of an item's folder and of every folder above it."""
        view = self._publisher.people
        listings = self._cached_listings()

        def read_branch(db: sqlite3.Connection) -> Branch | None:
            stored = find_item(db, ref)
            # An attachment is shown in the folder of the note that embeds it.
            record = (find_embedding_note(db, stored.record.item_id) or stored).record
            item_location = place_of(db, record.item_id)
            folder = TOP if item_location is None else item_location.path or TOP
            if record.audience in view.circles:
                return self._read_branch(
                    db, listings, TreeRequest(record.audience, folder=folder, limit=limit)
                )
            if item_location is None:
                return None
            return self._read_branch(
                db, listings, TreeRequest(author=did_key(item_location.owner), folder=folder, limit=limit)
            )

        return await self._env.store.read(read_branch)

    async def unfiled_questions(self, request: TreeRequest, *, skip: int) -> list[FolderEntry]:
        """List a team's questions and kept notes that nobody has moved into a folder, the newest first."""
        return await self._env.store.read(
            lambda db: self._tree_reader(db, request).unfiled_questions(limit=request.limit, skip=skip)
        )

    async def recent_changes(
        self, request: TreeRequest, *, since: int | None, skip: int, limit: int
    ) -> Changes:
        """List the recent changes in a circle and its sections, or in a person's collection."""
        view = self._publisher.people
        now = self._env.now()

        def read_changes(db: sqlite3.Connection) -> Changes:
            collection: list[str] | AuthorId
            if request.circle is None:
                collection = view.me if request.author is None else find_person(db, view, request.author)
            else:
                circle = find_audience(view, request.circle)
                collection = [circle, *(section.id for section in view.sections_of(circle))]
            return list_recent_changes(
                db, self._env.store.files, view, collection, now=now, since=since, skip=skip, limit=limit
            )

        return await self._env.store.read(read_changes)

    async def folder_labels(self, places: Collection[tuple[str, str]]) -> dict[tuple[str, str], str]:
        """Build a short label for each folder in `places`, which are (audience, folder path) pairs.

        A label has the titles of the last two folders in the path, as in "Parent / Folder".
        """
        circles = self.circle_names()
        in_circles = [place for place in places if place[0] in circles]

        def join_labels(path: str, label: Callable[[str], str]) -> str:
            return " / ".join(map(label, trail(path)[1:][-2:]))

        def read_titles(db: sqlite3.Connection) -> dict[tuple[str, str], str]:
            readers = {name: self._tree_reader(db, TreeRequest(name)) for name in dict(in_circles)}

            @cache
            def title(audience: str, path: str) -> str:
                return readers[audience].folder(path).label

            return {place: join_labels(place[1], partial(title, place[0])) for place in in_circles}

        titles = await self._env.store.read(read_titles) if in_circles else {}
        names = {place: join_labels(place[1], _folder_name) for place in places}
        return names | titles

    async def find_destination(self, audience: str | None, typed: str) -> str:
        """Return the path of a typed folder for these readers, or raise DomainError. Empty stays empty."""
        audience = audience and find_audience(self._publisher.people, audience)
        find = partial(self._publisher.find_destination, audience=audience, typed=typed)
        return typed and await self._env.store.read(find)

    async def is_new_folder(self, audience: str, path: str) -> bool:
        audience = find_audience(self._publisher.people, audience)
        return await self._env.store.read(lambda db: self._publisher.is_new_folder(db, audience, path))

    async def renamed_path(self, request: TreeRequest) -> str | None:
        """Return the present path of a folder that was renamed, or None."""
        path = checked_folder(request.folder)
        return await self._env.store.read(
            lambda db: find_renamed_folder(db, self._tree_reader(db, request), path)
        )

    async def path_now(self, request: TreeRequest, chosen_at: int) -> str:
        """Return what has become of a folder that the user chose at the time `chosen_at`."""
        path = checked_folder(request.folder)

        def read_path(db: sqlite3.Connection) -> str:
            reader = self._tree_reader(db, request)
            renamings = renamings_in(db, reader.tree, reader.has_items_in)
            return path_after(
                [renaming for renaming in renamings if renaming.stored.received > chosen_at], path
            )

        return await self._env.store.read(read_path)

    async def folder_title(self, request: TreeRequest) -> str:
        """Read the title that was set for a folder, if any."""
        path = checked_folder(request.folder)
        return await self._env.store.read(
            lambda db: folder_setting_of(db, self._tree_reader(db, request).tree, path).title
        )

    async def move(self, request: MoveRequest) -> AsyncGenerator[Progress | MoveSummary]:
        """Move, reorder or retitle an item or a folder. Items that the user may not edit are left behind."""
        store = self._env.store
        view = self._publisher.people
        now = self._env.now()
        plan = await store.read(lambda db: plan_move(db, view, request, now))
        if request.dry_run:
            yield MoveSummary(plan.destination, len(plan.moved_items), (), tuple(plan.notes))
            return
        notes = [*plan.notes, *await save_folder_settings(store, self._publisher, plan.folders)]
        unmoved_items = []
        async with aclosing(place_items(store, self._publisher, plan.items)) as progress_events:
            async for progress_event in progress_events:
                if isinstance(progress_event, Progress):
                    yield progress_event
                else:
                    unmoved_items.append(progress_event)
        await save_renamings(self._publisher, plan.renamings)
        moved = set(map(cid_text, plan.moved_items)).difference(unmoved.id for unmoved in unmoved_items)
        yield MoveSummary(plan.destination, len(moved), tuple(unmoved_items), tuple(notes))

    def _as_tree_entry(self, entry: FolderEntry, path: str, order: int) -> TreeEntry:
        audience = audience_label(self._publisher.people, entry.audience or PUBLIC)
        return TreeEntry(
            cid_text(entry.item),
            entry.title,
            entry.kind,
            path,
            entry.name,
            entry.time,
            entry.is_front,
            audience,
            order,
            entry.rank,
        )

    def _cached_listings(self) -> _ListingCache:
        """Return the cache of folder listings, after emptying the cache if it is stale.

        The cache matters because every page of the web interface shows folder listings.
        """
        cache_validity_key = self.change_count(), self._env.now() // _CACHE_LIFETIME_MS
        if cache_validity_key != self._listing_cache[0] or len(self._listing_cache[1]) > _MAX_CACHED_LISTINGS:
            self._listing_cache = cache_validity_key, WordDict()
        return self._listing_cache[1]

    def _read_listing(
        self, db: sqlite3.Connection, listings: _ListingCache, request: TreeRequest, skip: int = 0
    ) -> FolderListing:
        if not skip and (listing := listings.get(request)) is not None:
            return listing
        view = self._publisher.people
        path = checked_folder(request.folder)
        audience = None if request.circle is None else find_audience(view, request.circle)
        is_top_of_team = path == TOP and audience in view.circles and audience not in view.teams_of_two
        reader = self._tree_reader(db, request, questions_apart=is_top_of_team)
        has_questions = is_top_of_team and bool(reader.unfiled_questions(limit=1))
        limit = request.limit
        children = reader.children(path, limit=limit + 1, skip=skip)
        listing = FolderListing(
            path, reader.folder(path).label, children[:limit], len(children) > limit, has_questions
        )
        return listing if skip else listings.setdefault(request, listing)

    def _read_branch(
        self, db: sqlite3.Connection, listings: _ListingCache, request: TreeRequest, skip: int = 0
    ) -> Branch:
        folder = checked_folder(request.folder)
        listings_along_path = [
            self._read_listing(db, listings, replace(request, folder=path), skip if path == folder else 0)
            for path in trail(folder)
        ]
        view = self._publisher.people
        audience = None if request.circle is None else find_audience(view, request.circle)
        circle = None if audience is None else audience_label(view, audience)
        return Branch(circle, request.author, listings_along_path, has_reader_role(view, audience))

    def _tree_reader(
        self,
        db: sqlite3.Connection,
        request: TreeRequest,
        *,
        include_circles: bool = False,
        questions_apart: bool = False,
    ) -> TreeReader:
        view = self._publisher.people
        # The author and the folder choose the tree and the place in it.
        filters = replace(Filters.of(request), author=None, folder=None)
        record_filter = resolve_filters(db, view, filters, self._env.now(), {})
        audience = record_filter.audience
        owner = None if audience in view.circles else view.me
        if request.author is not None:
            owner = find_person(db, view, request.author)
        excluded_circles = (
            view.circles if owner == view.me and audience is None and not include_circles else ()
        )
        private_items = request.private_items if request.private else PrivateItems.NONE
        return TreeReader(
            db,
            with_folder_titles(db, replace(record_filter, private_items=private_items)),
            owner,
            excluded_circles,
            questions_apart=questions_apart,
            sections=[section.name for section in view.sections_of(audience)] if audience else (),
        )


def _folder_name(path: str) -> str:
    return readable_name(split_path(path)[1])
