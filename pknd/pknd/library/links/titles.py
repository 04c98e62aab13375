"""Resolution of links by title or path among the stored items (SPEC, Records, Links by name)."""

from __future__ import annotations

import posixpath
import re
import sqlite3
from collections.abc import Iterator
from functools import cache
from itertools import takewhile
from typing import NamedTuple
from urllib.parse import unquote

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import MAX_FOLDER_DEPTH, TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import hash_former_name, name_key, wanted_target
from pkn_protocol.values import value_class
from pknd.library.links.file_names import FOLDER_NOTES
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.storage.store.records.audience_changes import earlier_items, new_item_of
from pknd.storage.store.records.distinct import distinct_rows
from pknd.storage.store.records.item_names import MAX_NAMESAKES, NAMED, PRESENT_FOLDER, folder_key
from pknd.storage.store.records.lookup import (
    BY_KNOWN,
    COLUMNS,
    NO_FEED_ENTRY,
    VISIBLE,
    StoredRecord,
    held_of_row,
)
from pknd.storage.store.records.states import state_of

_MAX_LOOKUPS = 2000
"""Limit on lookups for one text, which may be a stranger's."""
_NO_NAME = re.compile(r"[a-zA-Z][\w+.-]+:|\[\[(?:\w+://|id:|file:|\^|\d{1,3}\]\])")
"""Links that name no item: URLs for other programs, and citations such as [[1]]."""
_FILE = re.compile(
    r"\.(?:png|jpe?g|gif|webp|svg|avif|heic|bmp|tiff?|pdf|mp[34]|m4a|ogg|wav|flac|mov|webm|zip|csv"
    r"|docx?|xlsx?|pptx?|od[tsp]|epub|canvas|base)$",
    re.IGNORECASE,
)
_NAMESAKES = (
    "SELECT record.item, author, coalesce(audience, 'public'), is_file, item_name.folder,"  # noqa: S608
    " iif(filed, item_state.folder, NULL),"
    " item_name.name = :name AND (head OR record.rowid = item_state.record),"
    f" live, coalesce(trashed, ended) NOT NULL FROM {NAMED}"
    " LEFT JOIN item_state ON item_state.item = record.item"
    f" WHERE item_name.name IN (:name, :hash) AND shown AND {NO_FEED_ENTRY}"
    # Only an item with later records can have moved. `_fits` checks its folder.
    " AND (instr(coalesce(item_name.folder, '/'), :above) OR state NOT NULL AND filed"
    " AND item_name.folder IS NOT lower(replace(replace(item_state.folder, '-', ' '), '_', ' ')))"
    " AND author NOT IN (SELECT author FROM person WHERE trust = 'blocked')"
    " AND (live OR coalesce(trashed, ended) NOT NULL"
    " OR EXISTS (SELECT 1 FROM moved WHERE old = record.item))"
    " AND (author IN (:author, :owner) OR audience = :circle"
    " OR audience IN (SELECT circle FROM circle_member WHERE person = :author AND present)"
    " OR :friends AND (author IN (SELECT author FROM person WHERE trust = 'trusted')"
    " OR author IN (SELECT person FROM circle_member WHERE present)))"
    f" ORDER BY head DESC, time, id LIMIT {MAX_NAMESAKES}"
)


@value_class
class Origin:
    """Author, audience and folder of a text, which decide where its links lead."""

    author: AuthorId
    audience: str
    folder: str = TOP
    owner: AuthorId | None = None  # The person who created the item.

    def may_name(self, audience: str) -> bool:
        """Tell whether the text may store a link by id to an item that is shared with `audience`."""
        # A shared text must not reveal the id of a private item, or of another circle's item.
        return self.audience in (PRIVATE, audience) or (audience != PRIVATE and name_in(audience) is None)


def origin_in(db: sqlite3.Connection, record: Record) -> Origin:
    state = state_of(db, record.item_id)
    return Origin(record.author, record.audience or PUBLIC, state.path or TOP, state.owner)


class Namesake(NamedTuple):
    """Version of an item whose title or file name matches a link."""

    item: Cid
    author: AuthorId
    audience: str
    is_file: bool
    folder: str | None
    name: str
    is_latest: bool
    """Whether the item still has this name and folder."""
    is_trashed: bool

    @property
    def is_current(self) -> bool:
        return self.is_latest and not self.is_trashed


def name_in_link(href: str, folder: str = TOP) -> str:
    """Extract the title or path that a link names. Return "" if the link names neither."""
    if _NO_NAME.match(href):
        return ""
    is_wiki = href.startswith("[[")
    written = _without_label(href) if is_wiki else href.partition("?")[0]
    # In "C# basics" the sign begins no heading.
    name = re.split(r"#(?=[^\s#])" if is_wiki else "#", written)[0].strip()
    if not name or (is_wiki and not name.startswith(("./", "../"))):
        return name
    return posixpath.normpath(posixpath.join(folder, name if is_wiki else unquote(name)))


def names_file(href: str) -> bool:
    """Tell whether a link names a picture or another attachment, judging by its suffix."""
    return _FILE.search(name_in_link(href)) is not None


class Titles:
    """Finder of the items that a text links to by title, as in `[[Budget]]`."""

    def __init__(self, db: sqlite3.Connection, origin: Origin, *, friends: bool = False) -> None:
        self._db = db
        self.origin = origin
        self._circle = origin.audience if name_in(origin.audience) else None
        # Search the items of the text's author and owner, and of the author's circles (teams).
        self._scope = {
            "author": origin.author,
            "owner": origin.owner,
            "circle": self._circle,
            "friends": friends,  # also the user's contacts' items, so results differ between machines
        }
        self._folders = folder_key(origin.folder).split("/")
        self._namesakes: dict[tuple[str, str], list[Namesake]] = {}
        self._lookups = 0

    def find(self, href: str) -> Namesake | None:
        """Find the item that a link's title or path leads to, if any."""
        if not (name := name_in_link(href, self.origin.folder)):
            return None
        readings = [_without_label(href), name] if href.startswith("[[") else [name, name_in_link(href)]
        readings += [f"{name.rstrip('/')}/{index}" for index in FOLDER_NOTES]
        return next(filter(None, map(self.called, dict.fromkeys(map(name_key, readings)))), None)

    def called(self, key: str) -> Namesake | None:
        """Find the best match for a normalized title or partial path, such as `budget` or `work/budget`."""
        self._lookups += 1
        if self._lookups > _MAX_LOOKUPS:
            return None
        # A title may have a slash of its own.
        found = (one for name in _endings(key) for one in self._named(name, key.removesuffix(name)))
        return min((one for one in found if self._fits(one, key)), key=self._rank, default=None)

    def formerly_called(self, hashed: bytes) -> Namesake | None:
        """Find an item by the hash of its present or former title. Versions list old titles as hashes."""
        rivals = self._db.execute(
            "SELECT title FROM item_state WHERE live AND NOT attached"
            " AND (circle = :circle OR owner IN (:author, :owner))",
            self._scope,
        ).fetchall()
        if name := next(
            (key for (title,) in rivals if hash_former_name(key := name_key(title)) == hashed), None
        ):
            return self.called(name)
        return min(self._matches("", hashed, TOP), key=self._rank, default=None)

    def has_passed_on(self, href: str, item: Cid) -> bool:
        """Tell whether the name in a link no longer belongs to `item`, and now belongs to another item."""
        name = name_key(name_in_link(href, self.origin.folder)).rpartition("/")[2]
        has_it = (
            "SELECT 1 FROM record CROSS JOIN item_name ON item_name.record = record.rowid"
            " WHERE item = ? AND head AND +name = ?"
        )
        if self._db.execute(has_it, (item, name)).fetchone():
            return False
        meant = self.find(href)
        return meant is not None and meant.is_current and meant.item != item

    def is_in_several_folders(self, name: str) -> bool:
        return len({one.folder for one in self._named(name_key(name)) if one.is_current}) > 1

    def _named(self, name: str, above: str = "") -> list[Namesake]:
        """List the item versions that have this title or file name."""
        if (name, above) not in self._namesakes:
            # The path of the item's folder must contain `above`.
            self._namesakes[name, above] = list(self._matches(name, hash_former_name(name), above or TOP))
        return self._namesakes[name, above]

    def _matches(self, name: str, hashed: bytes, above: str) -> Iterator[Namesake]:
        rows = self._db.execute(_NAMESAKES, {**self._scope, "name": name, "hash": hashed, "above": above})
        for (
            item,
            author,
            audience,
            is_file,
            folder,
            filed_in,
            is_latest,
            is_live,
            is_trashed,
        ) in rows.fetchall():
            one = Namesake(item, author, audience, is_file, folder, name, bool(is_latest), is_trashed)
            if (present := one if is_live else self._present(one)) is None:
                continue
            if filed_in is not None and folder_key(filed_in) != folder:
                yield present._replace(folder=folder_key(filed_in))
                present = present._replace(is_latest=False)
            yield present

    def _present(self, one: Namesake) -> Namesake | None:
        """Follow a matched item to the new id that it got when its audience changed.

        An item without a new id is returned unchanged if it is in the trash. Otherwise return None.
        """
        # An item gets a new id when its audience changes.
        head = "SELECT item, coalesce(audience, 'public') FROM record WHERE item = ? AND head"
        new = self._db.execute(head, (new_item_of(self._db, one.item),)).fetchone()
        if new is None:
            return one if one.is_trashed else None
        return one._replace(item=new[0], audience=new[1], is_latest=False, is_trashed=False)

    def _fits(self, one: Namesake, key: str) -> bool:
        if not key.startswith("/") or key == one.name:
            return f"{one.folder or TOP}{one.name}".endswith(f"/{key}")
        # Every collection has a /README.
        is_beside = one.audience == self._circle or self._is_writers(one)
        return is_beside and one.folder is not None and one.folder + one.name == key

    def _is_writers(self, one: Namesake) -> bool:
        return one.author in (self.origin.author, self.origin.owner)

    def _rank(self, one: Namesake) -> tuple[int, ...]:
        is_outside = one.audience != self._circle
        folders = (one.folder or TOP).split("/")
        return (
            is_outside,
            not self.origin.may_name(one.audience),
            is_outside and not self._is_writers(one),
            not one.is_latest,
            one.is_trashed,
            one.audience != self.origin.audience,
            -sum(takewhile(bool, map(str.__eq__, folders, self._folders))),
            not one.is_file,
            len(folders),
        )


def name_targets(db: sqlite3.Connection, item: Cid, most: int) -> dict[bytes, str | bytes]:
    """Map the targets of links that may mean an item to its titles and paths, or to their hashes."""
    names = (
        f"SELECT DISTINCT name, folder, {PRESENT_FOLDER} FROM {NAMED}"  # noqa: S608
        f" WHERE item_name.record IN ({distinct_rows('?1')}) AND +shown LIMIT ?2"
    )
    rows = [row for one in (item, *earlier_items(db, item)) for row in db.execute(names, (one, most))]
    plain = [row for row in rows if isinstance(row[0], str)]
    paths = {f"{folder or ''}{name}" for name, folder, _ in plain}
    paths |= {folder_key(filed_in) + name for name, _, filed_in in plain if filed_in}
    keys = sorted({key for path in paths for key in _endings(path)})
    hashes = {row[0] for row in rows if isinstance(row[0], bytes)}.difference(map(hash_former_name, keys))
    return {**{wanted_target(key): key for key in keys}, **{hashed: hashed for hashed in sorted(hashes)}}


def linking_by_name(db: sqlite3.Connection, item: Cid, *, most: int) -> list[StoredRecord]:
    """List the texts that link to an item by its title or path rather than by its id."""
    found: dict[Cid, StoredRecord] = {}

    @cache
    def meant_by(origin: Origin, key: str | bytes) -> Cid | None:
        titles = Titles(db, origin)
        meant = titles.called(key) if isinstance(key, str) else titles.formerly_called(key)
        return None if meant is None else meant.item

    for target, key in name_targets(db, item, most).items():
        linking = db.execute(
            f"SELECT {COLUMNS} FROM link CROSS JOIN record ON record.rowid = link.record"  # noqa: S608
            f" WHERE target = ? AND item <> ? AND {VISIBLE} ORDER BY {BY_KNOWN} DESC, time DESC LIMIT ?",
            (target, item, most - len(found)),
        ).fetchall()
        for held in map(held_of_row, linking):
            origin = origin_in(db, held.record)
            if meant_by(origin, key) == item:
                found[held.record.item_id] = held
    return list(found.values())


def _without_label(href: str) -> str:
    return href[2:-2].partition("|")[0].rstrip("\\").strip()


def _endings(path: str) -> list[str]:
    parts = path.rsplit("/", MAX_FOLDER_DEPTH + 1)
    return ["/".join(parts[at:]) for at in range(len(parts))]
