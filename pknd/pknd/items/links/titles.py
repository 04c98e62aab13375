"""Resolution of links by title or path among the stored items (SPEC, Records, Links by name)."""

import posixpath
import re
import sqlite3
from collections.abc import Iterable, Iterator
from functools import cache
from itertools import takewhile
from typing import NamedTuple
from urllib.parse import unquote

from pkn_protocol.control.references import is_short_reference, short_reference
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import MAX_FOLDER_DEPTH, TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import hash_former_name, name_key, wanted_target
from pkn_protocol.values import value_class
from pknd.items.links.file_names import FOLDER_NOTE_NAMES
from pknd.items.references import id_range
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.storage.store.records.items.audience_changes import (
    earlier_items,
    replacement_in_range,
    replacement_of,
)
from pknd.storage.store.records.items.distinct_versions import distinct_rows_sql
from pknd.storage.store.records.items.item_names import (
    CURRENT_FOLDER,
    MAX_NAMESAKES,
    NAMED_RECORDS,
    folder_key,
)
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import COLUMNS, StoredRecord, stored_from_row
from pknd.storage.store.records.visibility import (
    by_known_sql,
    no_feed_entry_sql,
    not_hidden_by_block_sql,
    shown_head_sql,
    visible_sql,
)
from pknd.storage.store.rows import select_in

_MAX_LOOKUPS_PER_TEXT = 2000
"""Maximum number of title lookups for one text. The text may come from a stranger, so the work is limited."""
_NON_ITEM_LINK_PATTERN = lazy_pattern(r"[a-zA-Z][\w+.-]+:|\[\[(?:\w+://|id:|file:|\^|\d{1,3}\]\])")
"""Links that name no item: URLs for other programs, and citations such as [[1]]."""
_FILE_SUFFIX = lazy_pattern(
    r"\.(?:png|jpe?g|gif|webp|svg|avif|heic|bmp|tiff?|pdf|mp[34]|m4a|ogg|wav|flac|mov|webm|zip|csv"
    r"|docx?|xlsx?|pptx?|od[tsp]|epub|canvas|base)$",
    re.IGNORECASE,
)
_NAME_MATCH_QUERY = (
    "SELECT record.item, author, coalesce(audience, 'public'), is_file, item_name.folder,"  # noqa: S608
    " iif(filed, item_state.folder, NULL),"
    " item_name.name = :name AND (head OR record.rowid = item_state.record),"
    f" live, coalesce(trashed, ended) NOT NULL FROM {NAMED_RECORDS}"
    " LEFT JOIN item_state ON item_state.item = record.item"
    f" WHERE item_name.name IN (:name, :hash) AND shown AND {no_feed_entry_sql()}"
    # Only an item with later records can have moved. `_matches_path` checks its folder.
    " AND (instr(coalesce(item_name.folder, '/'), :above) OR state NOT NULL AND filed"
    " AND item_name.folder IS NOT lower(replace(replace(item_state.folder, '-', ' '), '_', ' ')))"
    f" AND {not_hidden_by_block_sql()}"
    " AND (live OR coalesce(trashed, ended) NOT NULL"
    " OR EXISTS (SELECT 1 FROM moved WHERE old = record.item))"
    " AND (author IN (:author, :owner) OR audience = :circle"
    " OR audience IN (SELECT circle FROM circle_member WHERE person = :author AND present)"
    " OR :friends AND (author IN (SELECT author FROM person WHERE trust = 'trusted')"
    " OR author IN (SELECT person FROM circle_member WHERE present)))"
    f" ORDER BY head DESC, time, id LIMIT {MAX_NAMESAKES}"
)


@value_class
class LinkOrigin:
    """Context of a text that decides where its links lead: the text's author, audience and folder."""

    author: AuthorId
    audience: str
    folder: str = TOP
    owner: AuthorId | None = None  # The person who created the item.

    def may_link_by_id(self, audience: str) -> bool:
        """Tell whether the text's record may contain the id of a linked item that has this `audience`."""
        # A shared text must not reveal the id of a private item, or of another circle's item.
        return self.audience in (PRIVATE, audience) or (audience != PRIVATE and name_in(audience) is None)


def link_origin_of(db: sqlite3.Connection, record: Record) -> LinkOrigin:
    state = state_of(db, record.item_id)
    return LinkOrigin(record.author, record.audience or PUBLIC, state.path or TOP, state.owner)


class NameMatch(NamedTuple):
    """Item version whose title or file name matches the name in a link."""

    item: Cid
    author: AuthorId
    audience: str
    is_file: bool
    folder: str | None
    name: str
    is_latest: bool
    """Whether the item still has this name and folder."""
    is_trashed: bool
    is_by_reference: bool = False

    @property
    def is_current(self) -> bool:
        return self.is_latest and not self.is_trashed


def name_in_link(href: str, folder: str = TOP) -> str:
    """Extract the title or path that a link names. Return "" for any other link, such as a URL."""
    if _NON_ITEM_LINK_PATTERN.match(href):
        return ""
    is_wiki = href.startswith("[[")
    link_target_text = without_label(href) if is_wiki else href.partition("?")[0]
    # In "C# basics" the "#" does not begin a heading.
    name = re.split(r"#(?=[^\s#])" if is_wiki else "#", link_target_text)[0].strip()
    if not name or (is_wiki and not name.startswith(("./", "../"))):
        return name
    return posixpath.normpath(posixpath.join(folder, name if is_wiki else unquote(name)))


def is_file_link(href: str) -> bool:
    """Tell whether a link names a picture or another attachment, judging by its suffix."""
    return _FILE_SUFFIX.search(name_in_link(href)) is not None


class TitleResolver:
    """Resolver of the links that name an item by title or path, as in `[[Budget]]`."""

    def __init__(self, db: sqlite3.Connection, origin: LinkOrigin, *, include_friends: bool = False) -> None:
        self._db = db
        self.origin = origin
        self._circle = origin.audience if name_in(origin.audience) else None
        # Search the items of the text's author and owner, and of the author's circles (teams).
        self._search_scope_sql_params = {
            "author": origin.author,
            "owner": origin.owner,
            "circle": self._circle,
            "friends": include_friends,  # also the user's contacts' items, so results differ between machines
        }
        self._folder_parts = folder_key(origin.folder).split("/")
        self._match_cache: dict[tuple[str, str], list[NameMatch]] = {}
        self._lookup_count = 0
        self._is_name_in_use: dict[str, bool] = {}

    def find(self, href: str) -> NameMatch | None:
        """Find the item that a link's title or path leads to, if any."""
        if not (name := name_in_link(href, self.origin.folder)):
            return None
        spellings = [without_label(href), name] if href.startswith("[[") else [name, name_in_link(href)]
        spellings += [f"{name.rstrip('/')}/{index}" for index in FOLDER_NOTE_NAMES]
        first_key, *other_keys = dict.fromkeys(map(name_key, spellings))
        if match := self.find_by_key(first_key):
            return match
        self._check_names(other_keys)
        return next(filter(None, map(self.find_by_key, other_keys)), None)

    def _find_by_reference(self, reference: str) -> NameMatch | None:
        """Find the item of a link such as `[[bp4wiyefco]]`. As with a whole id, it may be anybody's."""
        query = f"SELECT item FROM record WHERE item BETWEEN ? AND ? AND {shown_head_sql()} LIMIT 1"  # noqa: S608
        low, high = id_range(reference)
        row = self._db.execute(query, (low, high)).fetchone()
        item = replacement_in_range(self._db, low, high) or (row and row[0])
        if not item or (state := state_of(self._db, item)).creator is None:
            return None
        audience = state.audience or PUBLIC
        return NameMatch(
            item, state.creator, audience, False, None, reference, True, False, is_by_reference=True
        )

    def _check_names(self, keys: Iterable[str]) -> None:
        """Learn by one statement which names in these keys any item has. A dead link has about twenty."""
        if self._lookup_count >= _MAX_LOOKUPS_PER_TEXT:
            return
        names = {name for key in keys for name in _path_suffixes(key) if name not in self._is_name_in_use}
        hashes = {name: hash_former_name(name) for name in names}
        statement = "SELECT DISTINCT name FROM item_name WHERE name IN"
        used = {name for (name,) in select_in(self._db, statement, [*hashes, *hashes.values()])}
        self._is_name_in_use |= {name: name in used or hashes[name] in used for name in names}

    def find_by_key(self, key: str) -> NameMatch | None:
        """Find the best match for a normalized title or partial path, such as `budget` or `work/budget`."""
        self._lookup_count += 1
        if self._lookup_count > _MAX_LOOKUPS_PER_TEXT:
            return None
        if is_short_reference(key) and (named := self._find_by_reference(key)):
            return named
        # A title may have a slash of its own.
        matches = (
            match
            for name in _path_suffixes(key)
            if self._is_name_in_use.get(name, True)
            for match in self._cached_matches(name, key.removesuffix(name))
        )
        return min(
            (match for match in matches if self._matches_path(match, key)),
            key=self._match_sort_key,
            default=None,
        )

    def find_by_title_hash(self, name_hash: bytes) -> NameMatch | None:
        """Find an item by the hash of its present or former title. Versions list old titles as hashes."""
        title_rows = self._db.execute(
            "SELECT title FROM item_state WHERE live AND NOT attached"
            " AND (circle = :circle OR owner IN (:author, :owner))",
            self._search_scope_sql_params,
        ).fetchall()
        if name := next(
            (key for (title,) in title_rows if hash_former_name(key := name_key(title)) == name_hash), None
        ):
            return self.find_by_key(name)
        return min(self._query_matches("", name_hash, TOP), key=self._match_sort_key, default=None)

    def is_title_reused(self, href: str, item: Cid) -> bool:
        """Tell whether the name in a link no longer belongs to `item`, and now belongs to another item."""
        name = name_key(name_in_link(href, self.origin.folder)).rpartition("/")[2]
        has_name_query = (
            "SELECT 1 FROM record CROSS JOIN item_name ON item_name.record = record.rowid"
            " WHERE item = ? AND head AND +name = ?"
        )
        if self._db.execute(has_name_query, (item, name)).fetchone():
            return False
        match = self.find(href)
        return match is not None and match.is_current and match.item != item

    def is_in_several_folders(self, name: str) -> bool:
        return len({match.folder for match in self._cached_matches(name_key(name)) if match.is_current}) > 1

    def _cached_matches(self, name: str, parent_path: str = "") -> list[NameMatch]:
        """List the item versions that have this title or file name."""
        if (name, parent_path) not in self._match_cache:
            # The path of the item's folder must contain `parent_path`.
            self._match_cache[name, parent_path] = list(
                self._query_matches(name, hash_former_name(name), parent_path or TOP)
            )
        return self._match_cache[name, parent_path]

    def _query_matches(self, name: str, name_hash: bytes, parent_path: str) -> Iterator[NameMatch]:
        rows = self._db.execute(
            _NAME_MATCH_QUERY,
            {**self._search_scope_sql_params, "name": name, "hash": name_hash, "above": parent_path},
        )
        for (
            item,
            author,
            audience,
            is_file,
            folder,
            current_folder,
            is_latest,
            is_live,
            is_trashed,
        ) in rows.fetchall():
            match = NameMatch(item, author, audience, is_file, folder, name, bool(is_latest), is_trashed)
            if (current_match := match if is_live else self._follow_audience_change(match)) is None:
                continue
            if current_folder is not None and folder_key(current_folder) != folder:
                yield current_match._replace(folder=folder_key(current_folder))
                current_match = current_match._replace(is_latest=False)
            yield current_match

    def _follow_audience_change(self, match: NameMatch) -> NameMatch | None:
        """Update a match with the new id that its item got when the item's audience changed.

        If the item has no new id but is in the trash, return the match unchanged. If the item has no new id
        and is not in the trash, return None.
        """
        # An item gets a new id when its audience changes.
        head_query = "SELECT item, coalesce(audience, 'public') FROM record WHERE item = ? AND head"
        new_head = self._db.execute(head_query, (replacement_of(self._db, match.item),)).fetchone()
        if new_head is None:
            return match if match.is_trashed else None
        return match._replace(item=new_head[0], audience=new_head[1], is_latest=False, is_trashed=False)

    def _matches_path(self, match: NameMatch, key: str) -> bool:
        if not key.startswith("/") or key == match.name:
            return f"{match.folder or TOP}{match.name}".endswith(f"/{key}")
        # Every collection has a /README.
        is_same_collection = match.audience == self._circle or self._is_by_author_or_owner(match)
        return is_same_collection and match.folder is not None and match.folder + match.name == key

    def _is_by_author_or_owner(self, match: NameMatch) -> bool:
        return match.author in (self.origin.author, self.origin.owner)

    def _match_sort_key(self, match: NameMatch) -> tuple[int, ...]:
        """Return the sort key of a match. The best match sorts first."""
        is_outside_circle = match.audience != self._circle
        folders = (match.folder or TOP).split("/")
        return (
            is_outside_circle,
            not self.origin.may_link_by_id(match.audience),
            is_outside_circle and not self._is_by_author_or_owner(match),
            not match.is_latest,
            match.is_trashed,
            match.audience != self.origin.audience,
            -sum(takewhile(bool, map(str.__eq__, folders, self._folder_parts, strict=False))),
            not match.is_file,
            len(folders),
        )


def name_targets(db: sqlite3.Connection, item: Cid, limit: int) -> dict[bytes, str | bytes]:
    """Collect the hashes of all names by which a link may refer to an item.

    Return a map from each hash to the title or path that was hashed. Some former names are known only as a
    hash. Such a hash maps to itself.
    """
    query = (
        f"SELECT DISTINCT name, folder, {CURRENT_FOLDER} FROM {NAMED_RECORDS}"  # noqa: S608
        f" WHERE item_name.record IN ({distinct_rows_sql('?1')}) AND +shown LIMIT ?2"
    )
    ids = (item, *earlier_items(db, item))
    rows = [row for item_id in ids for row in db.execute(query, (item_id, limit))]
    plain_rows = [row for row in rows if isinstance(row[0], str)]
    paths = {f"{folder or ''}{name}" for name, folder, _ in plain_rows}
    paths |= {folder_key(current_folder) + name for name, _, current_folder in plain_rows if current_folder}
    keys = sorted({key for path in paths for key in _path_suffixes(path)})
    keys += (short_reference(cid_text(item_id)) for item_id in ids)
    hashes = {row[0] for row in rows if isinstance(row[0], bytes)}.difference(map(hash_former_name, keys))
    return {
        **{wanted_target(key): key for key in keys},
        **{name_hash: name_hash for name_hash in sorted(hashes)},
    }


def backlinks_by_name(db: sqlite3.Connection, item: Cid, *, limit: int) -> list[StoredRecord]:
    """List the texts that link to an item by its title or path rather than by its id."""
    texts: dict[Cid, StoredRecord] = {}

    @cache
    def resolve(origin: LinkOrigin, key: str | bytes) -> Cid | None:
        titles = TitleResolver(db, origin)
        match = titles.find_by_key(key) if isinstance(key, str) else titles.find_by_title_hash(key)
        return None if match is None else match.item

    for target, key in name_targets(db, item, limit).items():
        rows = db.execute(
            f"SELECT {COLUMNS} FROM link CROSS JOIN record ON record.rowid = link.record"  # noqa: S608
            f" WHERE target = ? AND item <> ? AND {visible_sql()}"
            f" ORDER BY {by_known_sql()} DESC, time DESC LIMIT ?",
            (target, item, limit - len(texts)),
        ).fetchall()
        for stored in map(stored_from_row, rows):
            origin = link_origin_of(db, stored.record)
            if resolve(origin, key) == item:
                texts[stored.record.item_id] = stored
    return list(texts.values())


def without_label(href: str) -> str:
    return href[2:-2].partition("|")[0].rstrip("\\").strip()


def _path_suffixes(path: str) -> list[str]:
    parts = path.rsplit("/", MAX_FOLDER_DEPTH + 1)
    return ["/".join(parts[start_index:]) for start_index in range(len(parts))]
