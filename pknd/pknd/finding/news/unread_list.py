"""Cache of the unread news, whose count every web page shows. Only news of changed items are reloaded."""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property, lru_cache

from pkn_protocol.records.ids import Cid
from pkn_protocol.search.news import BUNDLE_ABOVE, PERSONAL, Group, NewsDigest, Reason, grouped, lines_of
from pknd.storage.store.news.changed_items import changed_since, last_change
from pknd.storage.store.news.unread import Unseen, next_change_by_time, unseen

_MAX_CHANGED_ITEMS = 200
"""With more changed items, one read of all news is faster."""
_ARRANGEMENTS = 16


class UnreadNews:
    """Snapshot of the unread news. It is valid from `since` until just before `until` (ms).

    `change` is the database's change counter when the snapshot was taken. `sizes` counts the inbox entries in
    each group of similar entries.
    """

    def __init__(
        self,
        by_item: Mapping[Cid | None, Sequence[Unseen]],
        sizes: Counter[Group],
        change: int,
        since: int,
        until: float,
    ) -> None:
        self.by_item = by_item
        self.sizes = sizes
        self.change = change
        self.since = since
        self.until = until
        self.told = lru_cache(_ARRANGEMENTS)(self._told)

    @cached_property
    def by_seq(self) -> dict[int, Unseen]:
        return {one.piece.seq: one for some in self.by_item.values() for one in some}

    @cached_property
    def watches(self) -> list[str]:
        """The name of the saved question for each unread match. A name repeats once per match."""
        return [name for one in self.by_seq.values() for name in one.piece.watches]

    def _told(
        self,
        *,
        limit: int | None,
        bundled: bool,
        audience: str | None = None,
        after: int = 0,
        personal: bool = False,
        counted: int = 0,
    ) -> tuple[NewsDigest, int]:
        """Arrange the unread news in display lines. Also return the number of entries that pass the filters.

        `after` skips the entries up to that number. `personal` keeps only inbox entries, such as mentions.
        Bundled news leave out the entries of feeds through `counted`.
        """
        pieces = [
            one.piece
            for seq, one in self.by_seq.items()
            if seq > after
            and not (bundled and seq <= counted and one.piece.reason is Reason.FEED)
            and audience in (None, one.audience)
            and (not personal or one.piece.reason in PERSONAL)
        ]
        most, above = len(pieces) if limit is None else limit, BUNDLE_ABOVE if bundled else None
        return lines_of(pieces, limit=most, bundle_above=above), len(pieces)


class UnreadList:
    """Cache of the latest `UnreadNews` snapshot. Safe to use from any database reader thread."""

    def __init__(self) -> None:
        self._last = UnreadNews({}, Counter(), -1, 0, 0)

    def read(self, db: sqlite3.Connection, now: int) -> UnreadNews:
        last, change = self._last, last_change(db)
        is_valid = last.since <= now < last.until and last.change <= change
        if is_valid and last.change == change:
            return last
        items = changed_since(db, last.change) if is_valid else None
        if items is None or len(items) > _MAX_CHANGED_ITEMS:
            by_item: dict[Cid | None, list[Unseen]] = {}
            for one in unseen(db, now=now):
                by_item.setdefault(one.piece.item, []).append(one)
            self._last = found = UnreadNews(
                by_item, _sizes(by_item.values()), change, now, next_change_by_time(db, now=now)
            )
            return found
        changed: dict[Cid | None, Sequence[Unseen]] = {item: unseen(db, now=now, item=item) for item in items}
        until = min([last.until, *(next_change_by_time(db, now=now, item=item) for item in items)])
        sizes = last.sizes - _sizes(last.by_item.get(item, ()) for item in items) + _sizes(changed.values())
        self._last = found = UnreadNews({**last.by_item, **changed}, sizes, change, now, until)
        return found


def _sizes(news: Iterable[Sequence[Unseen]]) -> Counter[Group]:
    groups = grouped(one.piece for some in news for one in some if one.piece.reason in PERSONAL)
    return Counter({group: len(pieces) for group, pieces in groups.items()})
