"""Database cache of texts rendered as HTML, so that a page opens at once even after a restart.

A rendering is looked up by a hash of everything it was rendered from, so a hit is never out of date.

The cache must not keep deleted words. When any source of a rendering is deleted, SQL triggers delete the
rendering in the same transaction. The eraser then cleans the database file and the backups.
"""

import sqlite3
import zlib
from collections.abc import Callable, Collection, Sequence

import cbor2

from pkn_protocol.control.items import ItemDetail, Linked
from pkn_protocol.records.ids import parse_cid
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.items.links.tables import current_items
from pknd.storage.environment import Environment
from pknd.storage.store.errors import DiskFull, StoreDamaged

_DATABASE_TO_CACHE_SIZE_RATIO = 40
"""Ratio of the database's size to the cache's maximum size.

In a wiki of 1,000 pages, the cache then holds about 150 pages.
"""
_MIN_CACHE_BYTES = 256 * 1024
_MAX_CACHE_BYTES = 16 * 1024 * 1024
_BYTES_PER_SOURCE_ITEM_ROW = 250
_LAST_USED_UPDATE_INTERVAL_MS = 3 * 24 * 3_600_000
"""Minimum time between updates of a cache entry's "last used" time, so that most page views write nothing."""


@value_class
class Rendering:
    """A text rendered as sanitised HTML, with its table of contents."""

    html: str
    contents: str
    """The table of contents."""
    embedded: dict[str, bytes]
    """For each item that the text embeds, a hash of what that item was rendered from."""


class RenderingCache:
    """Cache of the latest rendering of each item. The least recently used ones are evicted first."""

    def __init__(self, env: Environment) -> None:
        self._env = env

    async def find(self, item: str, inputs_digest: bytes) -> Rendering | None:
        cid = parse_cid(item)
        now = self._env.now()

        def read(db: sqlite3.Connection) -> tuple[Rendering | None, int]:
            query = "SELECT body, used FROM rendering WHERE item = ? AND inputs = ?"
            for body, last_used in db.execute(query, (cid, inputs_digest)).fetchall():
                try:
                    return Rendering(*cbor2.loads(zlib.decompress(body))), last_used
                except zlib.error as error:
                    log.failure("rendering.damaged", error)
            return None, now

        rendering, last_used = await self._env.store.read(read)
        if abs(now - last_used) > _LAST_USED_UPDATE_INTERVAL_MS:
            await self._write(
                lambda db: db.execute("UPDATE rendering SET used = ? WHERE item = ?", (now, cid)).close()
            )
        return rendering

    async def put(
        self,
        inputs_digest: bytes,
        rendering: Rendering,
        item: ItemDetail,
        embedded: Sequence[ItemDetail],
        quoted: Collection[Linked],
    ) -> None:
        """Store a rendering. `quoted` are the linked items whose titles appear in the rendering."""
        cid = parse_cid(item.item)
        now = self._env.now()

        def write(db: sqlite3.Connection) -> None:
            db.execute("DELETE FROM rendering WHERE item = ?", (cid,))
            body = zlib.compress(cbor2.dumps([rendering.html, rendering.contents, rendering.embedded]))
            sources = _source_items(db, [item, *embedded], quoted)
            capacity = _cache_capacity(db)
            size = len(body) + _BYTES_PER_SOURCE_ITEM_ROW * len(sources)
            if not sources or size > capacity:
                return
            _shrink_cache_to(db, capacity - size)
            db.execute("INSERT INTO rendering VALUES (?, ?, ?, ?, ?)", (cid, inputs_digest, now, size, body))
            db.executemany(
                "INSERT INTO rendering_source VALUES (?, ?)", [(source, cid) for source in sources]
            )

        await self._write(write)

    async def _write(self, work: Callable[[sqlite3.Connection], None]) -> None:
        try:
            await self._env.store.write(work, quiet=True)
        except (DiskFull, StoreDamaged) as error:
            # Neither must keep the user from reading.
            log.failure("rendering.not_cached", error)


def _source_items(
    db: sqlite3.Connection, texts: Sequence[ItemDetail], quoted: Collection[Linked]
) -> set[bytes]:
    """Collect the ids of the items whose words may appear in a rendering of `texts`.

    Return an empty set if a version was erased or a quoted title has changed meanwhile.
    """
    query = (
        "SELECT 1 FROM record LEFT JOIN payload ON payload.record = record.rowid"
        " WHERE id = ? AND complete IS NOT 0"
    )
    versions = {version for text in texts for version in (text.id, *text.shown)}
    if not all(db.execute(query, (parse_cid(version),)).fetchone() for version in versions):
        return set()
    titles = {(parse_cid(quoted_item.id), quoted_item.title) for quoted_item in quoted}
    current_bodies = current_items(db, {cid for cid, _ in titles})
    if any(cid not in current_bodies or current_bodies[cid].title != title for cid, title in titles):
        return set()
    return {*current_bodies, *(parse_cid(text.item) for text in texts)}


def _cache_capacity(db: sqlite3.Connection) -> int:
    [(size,)] = db.execute("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")
    return min(max(int(size) // _DATABASE_TO_CACHE_SIZE_RATIO, _MIN_CACHE_BYTES), _MAX_CACHE_BYTES)


def _shrink_cache_to(db: sqlite3.Connection, max_bytes: int) -> None:
    [(total,)] = db.execute("SELECT total(size) FROM rendering")
    while total > max_bytes:
        [(row, size)] = db.execute("SELECT rowid, size FROM rendering ORDER BY used LIMIT 1")
        db.execute("DELETE FROM rendering WHERE rowid = ?", (row,))
        total -= size
