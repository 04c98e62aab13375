"""Duplicate items, made when two of the user's machines imported the same file before they synced."""

from __future__ import annotations

import asyncio
import sqlite3
from collections import defaultdict
from collections.abc import AsyncGenerator, Iterator
from dataclasses import replace
from functools import partial

from pkn_protocol.control.devices import Duplicate, Duplicates, DuplicatesRequest
from pkn_protocol.control.work import Progress
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file, shown
from pknd.library.publishing.gate import retraction_draft
from pknd.library.publishing.preconditions import Precondition, same_heads, same_remarks
from pknd.library.publishing.publisher import Publisher
from pknd.library.sources.returned_items import has_content
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.links import LINKING
from pknd.storage.store.records.lookup import decoded, get
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import Source, all_sources, put_sources


@value_class
class _Pair:
    """Two items that may be duplicates. The item `here` was published from a file on this machine."""

    source: Source
    here: Record
    twin: Record
    preconditions: tuple[Precondition, ...]


class DuplicateItems:
    """Service that finds and retracts duplicate items.

    It acts only on request, since a comment on the retracted copy may still be in transit.
    """

    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher

    async def duplicates(self, request: DuplicatesRequest) -> AsyncGenerator[Progress | Duplicates, None]:
        """List duplicate items. Delete this machine's spare copies if the request asks for that."""
        store = self._env.store
        alike, found = await store.read(lambda db: list(self._alike(db))), []
        paired: set[Cid] = set()
        for done, pair in enumerate(alike):
            yield Progress(done, len(alike), shown(pair.source.path))
            items = {pair.source.item, pair.twin.item_id}
            if paired.isdisjoint(items) and await asyncio.to_thread(_is_one_file, pair):
                paired |= items
                found.append(pair)
        reasons = await store.read(lambda db: _reasons_to_keep(db, found))
        spare = [pair for pair, reason in zip(found, reasons, strict=True) if request.retract and not reason]
        for done, pair in enumerate(spare):
            yield Progress(done, len(spare), shown(pair.source.path))
            await self._retract(pair)
        yield Duplicates(
            tuple(
                Duplicate(
                    shown(one.source.path), cid_text(one.source.item), cid_text(one.twin.item_id), reason
                )
                for one, reason in zip(found, reasons, strict=True)
            ),
            len(spare),
        )

    async def _retract(self, pair: _Pair) -> None:
        twin = partial(
            put_sources, sources=[replace(pair.source, item=pair.twin.item_id, record=pair.twin.id)]
        )
        await self._publisher.commit(
            [retraction_draft(pair.here.audience, pair.source.item, *pair.preconditions, in_transaction=twin)]
        )

    def _alike(self, db: sqlite3.Connection) -> Iterator[_Pair]:
        others: dict[object, list[Record]] = defaultdict(list)
        for (block,) in db.execute(
            "SELECT block FROM record JOIN payload ON payload.record = record.rowid"
            " WHERE author = ? AND shown AND item NOT IN (SELECT item FROM source) ORDER BY head DESC, time",
            (self._env.keys.author,),
        ):
            others[_summary(record := decoded(block))].append(record)
        for source in reversed(all_sources(db)):
            if (held := get(db, source.record)) is not None:
                for twin in others[_summary(held.record)]:
                    heads = (same_heads(state_of(db, item)) for item in (source.item, twin.item_id))
                    yield _Pair(source, held.record, twin, (*heads, same_remarks(db, source.item)))


def _summary(record: Record) -> object:
    item = record.body
    if not isinstance(item, Item) or item.payload is None:
        return record.id
    return record.kind, record.audience, record.expires, item.name, item.title, item.tags, item.payload.size


def _is_one_file(pair: _Pair) -> bool:
    try:
        parsed = capture_file(pair.source.path)
    except (DomainError, OSError):
        return False
    return has_content(pair.here, parsed) and has_content(pair.twin, parsed)


def _reasons_to_keep(db: sqlite3.Connection, pairs: list[_Pair]) -> list[str | None]:
    reasons = {pair.source.item: _reason_to_keep(db, pair) for pair in pairs}
    linking = f"SELECT item FROM record WHERE {LINKING} AND head"  # noqa: S608
    links = {item: [other for (other,) in db.execute(linking, (item,))] for item in reasons}
    # A copy that stays keeps the copies that it links to.
    while linked := [
        item
        for item, why in reasons.items()
        if not why and any(reasons.get(one, True) for one in links[item])
    ]:
        reasons |= dict.fromkeys(linked, "another text links to it")
    return [reasons[pair.source.item] for pair in pairs]


def _reason_to_keep(db: sqlite3.Connection, pair: _Pair) -> str | None:
    mine, other, twin = (get(db, cid) for cid in (pair.source.item, pair.twin.item_id, pair.twin.id))
    if mine is None or other is None or twin is None or not is_complete(db, twin.rowid):
        return "the other copy has not arrived whole"
    # Both machines choose the same copy, also while they are apart.
    if (mine.record.time, mine.record.id) < (other.record.time, other.record.id):
        return "the spare one is on the other machine"
    rows = db.execute(
        "SELECT block FROM record WHERE item = ? AND id <> ? AND kind <> 'hidden'",
        (mine.record.id, pair.here.id),
    )
    # An import may write a second version that only adds links.
    for one in [decoded(block) for (block,) in rows]:
        if _summary(one) != _summary(pair.here) or not _is_one_file(replace(pair, twin=one)):
            return "it has edits or remarks"
    return None
