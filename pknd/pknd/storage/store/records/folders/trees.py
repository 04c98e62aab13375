"""Reading of a folder tree, one folder at a time.

The cost of reading a folder does not grow with the number of items in other folders.
"""

# ruff: noqa: S608
import sqlite3
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.records.folder_names import comparable_name, readable_name
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.paths import FRONT_PAGE_RANK, TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.sync.facts import PUBLIC_SCOPE
from pknd.storage.store.records.folders.folder_settings import (
    OWN_TREE,
    folder_setting_of,
    split_path,
    subfolder_settings,
)
from pknd.storage.store.records.items.places import (
    FRONT_PAGE_NAMES,
    FRONT_PAGE_PREFIX,
    RANKED_PREFIX,
    folder_key,
    name_sort_key,
    path_of_folder_key,
    position_of,
)
from pknd.storage.store.records.lookup import ItemFilter, filter_clauses
from pknd.storage.store.records.visibility import MAYBE_UNLISTED, not_blocked_sql, visible_sql
from pknd.storage.store.settings import OWNER

AFTER_FRONT_PAGES = f"{RANKED_PREFIX}{FRONT_PAGE_RANK}!"
"""A `position` that sorts after all possible front pages."""
_IN_RANGE = "folder >= ? AND folder < ?"
_QUESTION_SQL = "kind = 'question'"
_KEPT_NOTE_SQL = "kind = 'note' AND is_derived AND speaker NOT NULL"
"""In a team, only a note that was kept from an answer names another person as its writer."""


class FolderEntry(NamedTuple):
    """An item as a folder lists it. `is_front` marks the folder's front page."""

    item: Cid
    title: str
    kind: str
    name: str | None
    time: int
    owner: AuthorId
    audience: str | None
    is_front: bool
    rank: str | None = None
    dated: int | None = None

    @property
    def key(self) -> Cid:
        return self.item


class Folder(NamedTuple):
    """A folder in a tree of items."""

    path: str
    title: str = ""
    """The title that was set for the folder, or else the title of its front page, or else ""."""
    rank: str | None = None

    @property
    def key(self) -> str:
        return self.path

    @property
    def name(self) -> str:
        return split_path(self.path)[1]

    @property
    def label(self) -> str:
        return self.title or readable_name(self.name)


type Child = FolderEntry | Folder


class ListsInUse(NamedTuple):
    """Flags that say which of the lists shown beside the user's own tree are not empty."""

    bookmarks: bool = False
    feeds: bool = False
    public_notes: bool = False


def lists_in_use(db: sqlite3.Connection, me: AuthorId) -> ListsInUse:
    query = (
        f"SELECT EXISTS (SELECT 1 FROM record WHERE kind = 'bookmark' AND {visible_sql()}),"
        " EXISTS (SELECT 1 FROM feed), EXISTS (SELECT 1 FROM record INDEXED BY record_period"
        " WHERE wire AND scope = ? AND author = ? AND head AND shown)"
    )
    return ListsInUse(*map(bool, db.execute(query, (PUBLIC_SCOPE, me)).fetchone()))


def sort_children(children: Iterable[Child]) -> list[Child]:
    """Sort a folder's contents: the front page, then items and subfolders together."""
    return sorted(children, key=_sort_key)


class TreeReader:
    """Reader of a folder tree, with only the items that match a filter.

    If `owner` is given, only the items that this person began are read. The items of `excluded_circles` are
    left out. With `questions_apart`, the top folder lacks the items that `unfiled_questions` lists.
    A top-level folder that would look like one of the team's restricted `sections` says that it is none.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        item_filter: ItemFilter,
        owner: AuthorId | None,
        excluded_circles: Collection[str] = (),
        *,
        questions_apart: bool = False,
        sections: Iterable[str] = (),
    ) -> None:
        self._db = db
        self._sections = set(map(comparable_name, sections))
        self._questions_apart = questions_apart
        circle = item_filter.audience if name_in(item_filter.audience or "") is not None else None
        is_own = (
            item_filter.private_items is PrivateItems.ALL and owner is not None and owner == OWNER.get(db)
        )
        self.tree = circle or (OWN_TREE if is_own else None)
        """The tree whose settings give the folders' titles and ranks: a circle, `OWN_TREE` or None.

        It is None for another person's folders, whose settings are not known.
        """
        scope = {
            column: column_value
            for column, column_value in (("circle", circle), ("owner", owner))
            if column_value is not None
        }
        self._scope_values = (*scope.values(), *excluded_circles)
        self._scope_clause = "".join(
            f" AND item_state.{column} = ?" for column in scope
        ) + exclude_circles_clause(excluded_circles)
        self._now = item_filter.now
        self._has_totals = item_filter == ItemFilter(now=item_filter.now, audience=circle)
        clause, values = filter_clauses(item_filter)
        self._filter = (clause, values)
        self._parameters = (*values, *self._scope_values)
        # The filter is one term. Each further term lowers SQLite's estimate of rows, until it sorts a folder.
        self._join_clause = (
            "CROSS JOIN record ON record.rowid = item_state.record"
            f" WHERE live AND NOT attached AND ({clause}) IS TRUE{self._scope_clause}"
        )
        self._from_clause = f"item_state {self._join_clause}"
        if owner is not None and excluded_circles and not self._has_items_in_circles():
            # This index skips the owner's pages in teams.
            self._from_clause = f"item_state INDEXED BY state_outside {self._join_clause} AND circle IS NULL"

    def _has_items_in_circles(self) -> bool:
        query = (
            "SELECT 1 FROM (SELECT owner, circle FROM item_total WHERE circle > '' AND live) AS item_state"
            f" WHERE 1{self._scope_clause} LIMIT 1"
        )
        return self._db.execute(query, self._scope_values).fetchone() is not None

    def children(self, folder: str, *, limit: int = -1, skip: int = 0) -> list[Child]:
        """List a folder's own items and subfolders in their order."""
        end = None if limit < 0 else skip + limit
        children = sort_children(
            [*self._read_folders(folder), *self.entries(folder, limit=-1 if end is None else end)]
        )
        return [
            self._with_shown_title(child) if isinstance(child, Folder) else child
            for child in children[skip:end]
        ]

    def entries(self, folder: str, *, limit: int = -1) -> list[FolderEntry]:
        """List a folder's own items in their order."""
        entries = self._read_entries(folder, "<", -1)
        front_page = _pick_front_page(entries)
        entries = [entry._replace(is_front=entry is front_page) for entry in entries]
        entries += self._read_entries(folder, ">=", limit)
        return sorted(entries, key=_sort_key)[: None if limit < 0 else limit]

    def unfiled_questions(self, *, limit: int, skip: int = 0) -> list[FolderEntry]:
        """List the questions and the notes kept from answers that are in no subfolder, the newest first."""
        # These indexes spare a walk through all pages of a flat wiki.
        candidates = (
            f"SELECT rowid FROM record INDEXED BY record_kind WHERE {_QUESTION_SQL} UNION ALL SELECT rowid"
            f" FROM record INDEXED BY record_derived WHERE (is_enclosure OR is_derived) AND {_KEPT_NOTE_SQL}"
        )
        rows = self._db.execute(
            "SELECT record.item, title, kind, name, time, owner, audience FROM item_state NOT INDEXED"
            f" {self._join_clause} AND (folder IS NULL OR folder = ?) AND item_state.record IN ({candidates})"
            " ORDER BY time DESC, record.item LIMIT ? OFFSET ?",
            (*self._parameters, folder_key(TOP), limit, skip),
        )
        return [FolderEntry._make((*row, False, None, None)) for row in rows]

    def front_page(self, folder: str) -> FolderEntry | None:
        """Find a folder's front page."""
        return _pick_front_page(self._read_entries(folder, "<", -1))

    def folders(self, folder: str) -> list[Folder]:
        """List a folder's own subfolders in their order."""
        return sorted(map(self._with_shown_title, self._read_folders(folder)), key=_sort_key)

    def folder(self, path: str) -> Folder:
        setting = folder_setting_of(self._db, self.tree, path)
        return (
            Folder(TOP) if path == TOP else self._with_shown_title(Folder(path, setting.title, setting.rank))
        )

    def has_items_in(self, folder: str) -> bool:
        """Tell whether any item is in or below a folder."""
        key = folder_key(folder)
        query = f"SELECT 1 FROM {self._from_clause} AND folder >= ? AND folder < ? LIMIT 1"
        return self._db.execute(query, (*self._parameters, key, _key_range_end(key))).fetchone() is not None

    def items_below(self, folder: str) -> list[Cid]:
        """List the items in and below a folder, including the items in the trash."""
        key = folder_key(folder)
        rows = self._db.execute(
            f"SELECT record.item FROM {self._from_clause} AND folder >= ? AND folder < ? UNION ALL "
            "SELECT item"
            f" FROM item_state WHERE trashed IS NOT NULL{self._scope_clause} AND folder >= ? AND folder < ?",
            (*self._parameters, key, _key_range_end(key), *self._scope_values, key, _key_range_end(key)),
        )
        return [item for (item,) in rows]

    def subfolder_names(self, folder: str) -> list[str]:
        """List the names of a folder's direct subfolders. The query skips everything below each of them."""
        key = folder_key(folder)
        rows = self._db.execute(
            "WITH RECURSIVE child (base, called) AS (SELECT ?, '' UNION ALL SELECT base,"
            " (SELECT substr(folder, length(base) + 1, instr(substr(folder, length(base) + 1), '/') - 1)"
            f" FROM {self._from_clause} AND folder >= base || called || iif(called = '', ' ', '0') "
            "AND folder < ?"
            " ORDER BY folder LIMIT 1) FROM child WHERE called IS NOT NULL)"
            " SELECT called FROM child WHERE called <> ''",
            (key, *self._parameters, _key_range_end(key)),
        )
        return sorted((name for (name,) in rows), key=name_sort_key)

    def item_counts(self, folder: str) -> dict[str, int]:
        """Map a folder, and each folder below it, to the number of items directly in it."""
        key = folder_key(folder)
        keys = (key, _key_range_end(key))
        counts = self._read_totals(keys) if self._has_totals else None
        if counts is None:
            query = f"SELECT folder, count(*) FROM {self._from_clause} AND {_IN_RANGE} GROUP BY folder"
            counts = dict(self._db.execute(query, (*self._parameters, *keys)))
        return {path_of_folder_key(subfolder): count for subfolder, count in counts.items() if count}

    def _read_totals(self, keys: tuple[str, str]) -> dict[str, int] | None:
        """Count a range of folders by the running totals. Return None if an author's items may be hidden."""
        totals = self._db.execute(
            f"SELECT folder, sum(items),"
            f" min(circle > '' OR ({not_blocked_sql('item_state')} AND author NOT IN lead))"
            f" FROM folder_total AS item_state WHERE {_IN_RANGE}{self._scope_clause} GROUP BY folder",
            (*keys, *self._scope_values),
        ).fetchall()
        if not all(are_authors_shown for _, _, are_authors_shown in totals):
            return None
        counts = {folder: count for folder, count, _ in totals}
        clause, values = self._filter
        unlisted = self._db.execute(
            f"SELECT folder FROM ({MAYBE_UNLISTED}) AS found CROSS JOIN item_state ON record = found.row"
            " CROSS JOIN record ON record.rowid = found.row"
            f" WHERE live AND NOT attached AND ({clause}) IS NOT TRUE AND {_IN_RANGE}{self._scope_clause}",
            (self._now, self._now, *values, *keys, *self._scope_values),
        )
        for (folder,) in unlisted:
            counts[folder] -= 1
        return counts

    def _read_entries(self, folder: str, operator: str, limit: int) -> list[FolderEntry]:
        """Read one of the two parts of a folder's items.

        The `operator` "<" selects the items that may be the front page. The `operator` ">=" selects all other
        items.
        """
        exclusion = ""
        if self._questions_apart and folder == TOP:
            exclusion = f" AND NOT ({_QUESTION_SQL} OR {_KEPT_NOTE_SQL})"
        rows = self._db.execute(
            "SELECT record.item, title, kind, name, time, owner, audience, position, dated FROM "
            f"{self._from_clause}{exclusion}"
            f" AND folder = ? AND position {operator} ? ORDER BY position, item_state.item LIMIT ?",
            (*self._parameters, folder_key(folder), AFTER_FRONT_PAGES, limit),
        )
        return [
            FolderEntry._make(
                (*row, rank == FRONT_PAGE_RANK or position.startswith(FRONT_PAGE_PREFIX), rank or None, dated)
            )
            for *row, position, dated in rows
            for rank in [position.partition(RANKED_PREFIX)[2].partition(" ")[0]]
        ]

    def _read_folders(self, folder: str) -> Iterator[Folder]:
        settings = subfolder_settings(self._db, self.tree, folder)
        for name in self.subfolder_names(folder):
            path = folder_key(folder) + name
            setting = settings.get(name)
            yield Folder(path) if setting is None else Folder(path, setting.title, setting.rank)

    def _with_shown_title(self, folder: Folder) -> Folder:
        """Give an untitled folder the title of its front page, and mark one that looks like a section.

        A generic title such as "Home" or "README" is not used.
        """
        front_page = None if folder.title else self.front_page(folder.path)
        if front_page and front_page.title.casefold() not in (
            *FRONT_PAGE_NAMES,
            (front_page.name or "").casefold(),
        ):
            folder = folder._replace(title=front_page.title)
        is_like_section = self._sections and comparable_name(folder.label) in self._sections
        if is_like_section and split_path(folder.path)[0] == TOP:
            return folder._replace(title=f"{folder.label} (not restricted)")
        return folder


def exclude_circles_clause(circles: Collection[str]) -> str:
    """Return an SQL condition on `item_state` that excludes `circles`.

    The caller must pass the circles as the query's parameters.
    """
    return f" AND coalesce(item_state.circle, '') NOT IN ({', '.join('?' * len(circles))})" if circles else ""


def whole_tree_reader(db: sqlite3.Connection, tree: str, me: AuthorId, now: int) -> TreeReader:
    """Make an unfiltered reader of a circle's tree, or of the user's own tree if `tree` is `OWN_TREE`."""
    if tree == OWN_TREE:
        return TreeReader(db, ItemFilter(now=now), me)
    return TreeReader(db, ItemFilter(audience=tree, now=now), None)


def _pick_front_page(entries: Iterable[FolderEntry]) -> FolderEntry | None:
    """Choose a folder's front page among `entries`.

    An item whose rank marks it as the front page wins. Failing that, the first item with a name such as
    "README" is chosen.
    """
    return min(
        (entry for entry in entries if entry.is_front),
        key=lambda entry: entry.rank != FRONT_PAGE_RANK,
        default=None,
    )


def _sort_key(child: Child) -> tuple[str, bytes]:
    if isinstance(child, Folder):
        return position_of(child.rank, child.name), child.path.encode()
    return FRONT_PAGE_PREFIX if child.is_front else position_of(child.rank, child.title), child.item


def _key_range_end(key: str) -> str:
    return key[:-1] + "0"  # "0" follows "/" in ASCII
