"""In-memory merge of an item's concurrent versions, so that they read as one text."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import is_text
from pkn_protocol.text.ancestry import Ancestry, merge_versions
from pkn_protocol.text.matching import TooDifferent
from pkn_protocol.text.merge import merge_tags, merge_values
from pkn_protocol.values import value_class
from pknd.library.contents.hidden_comments import own_text, with_earlier_comments
from pknd.network.contents.content import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import Held, get, versions
from pknd.storage.store.records.versions import head_times

_KEPT_MERGES, _KEPT_CHARS = 256, 2 * SHOWN_TEXT_BYTES
_merges: dict[tuple[object, ...], str | None] = {}
"""Cache of recent merges. One can take seconds, and every view, list and line of news needs it."""


@value_class
class Joined:
    """Merged text, title and tags of one or more versions. `versions` are newest first."""

    versions: tuple[Held, ...]
    text: str
    title: str
    tags: tuple[str, ...]
    media_type: str

    @property
    def ids(self) -> tuple[Cid, ...]:
        return tuple(one.record.id for one in self.versions)

    def own_text(self, db: sqlite3.Connection, files: BlockFiles, me: AuthorId) -> str:
        """Return the merged text with the user's hidden comments put back."""
        if len(self.versions) == 1:
            return own_text(db, files, self.versions[0], self.text, me)
        return with_earlier_comments(db, files, self.versions, self.text, me)


def heads_beside(db: sqlite3.Connection, held: Held) -> list[Held]:
    """List the current versions of an item that has several because of concurrent edits."""
    record = held.record
    if not held.head or len(head_times(db, record.item_id)) < 2:
        return []
    found = versions(db, record.item_id)
    heads = [one for one in found if one.head and one.record.audience == record.audience]
    return heads if len(heads) > 1 else []


def joined_heads(db: sqlite3.Connection, files: BlockFiles, held: Held) -> Joined | None:
    """Merge one current version of an item with the item's other current versions."""
    # The result is None if there are no others, or if the merge fails.
    return join(db, files, heads_beside(db, held))


def join(
    db: sqlite3.Connection,
    files: BlockFiles,
    wanted: Sequence[Held],
    on_missing: Callable[[Held], object] = lambda _: None,
) -> Joined | None:
    """Merge versions of an item in memory. Return None if they conflict or a text is missing."""
    types = {_text_type(one) for one in wanted}
    if len(types) != 1 or (media_type := types.pop()) is None or len(wanted) > REPLACES:
        return None
    found = versions(db, wanted[0].record.item_id) if len(wanted) > 1 else wanted
    known, missing = {one.record.id: one for one in found}, set[Cid]()

    @cache
    def text_of(cid: Cid) -> str | None:
        if (held := known.get(cid)) is None or _text_type(held) is None:
            return None
        if (text := read_text(db, files, held, most=SHOWN_TEXT_BYTES)) is None:
            missing.add(cid)
            on_missing(held)  # The caller may fetch this text.
        return text

    def age(cid: Cid) -> tuple[int, bytes]:
        return known[cid].record.time if cid in known else 0, bytes(cid)

    ids = sorted({one.record.id for one in wanted}, key=age)
    if None in [text_of(cid) for cid in ids]:
        return None
    ancestry = Ancestry({cid: one.record.replaces for cid, one in known.items()})
    key = (id(files), len(known), *ids)
    try:
        text = _merges[key]
    except KeyError:
        text = None
        with suppress(TooDifferent):
            merged = merge_versions(ancestry, ids, text_of, age=age, name=lambda _: "").merged
            text = None if merged.conflicts else merged.text
        if len(ids) > 1 and not missing:
            _keep(key, text)
    base = common_base(db, ancestry, wanted)
    bodies = [body for cid in ids if isinstance(body := known[cid].record.body, Item)]
    title, is_disputed = merge_values(None if base is None else base.title, [one.title for one in bodies])
    if text is None or is_disputed:
        return None
    tags = merge_tags(() if base is None else base.tags, [one.tags for one in bodies])
    return Joined(tuple(known[cid] for cid in reversed(ids)), text, title, tags, media_type)


def _keep(key: tuple[object, ...], text: str | None) -> None:
    if len(_merges) >= _KEPT_MERGES or sum(len(one or "") for one in _merges.copy().values()) > _KEPT_CHARS:
        _merges.clear()
    _merges[key] = text


def common_base(db: sqlite3.Connection, ancestry: Ancestry[Cid], later: Sequence[Held]) -> Item | None:
    """Find the nearest common ancestor of some versions. None if it is ambiguous or missing."""
    shared = set.intersection(*(ancestry.upto([one.record.id]) for one in later))
    nearest = ancestry.newest(shared)
    held = get(db, nearest[0]) if len(nearest) == 1 else None
    return held.record.body if held is not None and isinstance(held.record.body, Item) else None


def _text_type(held: Held) -> str | None:
    payload = held.record.body.payload if isinstance(held.record.body, Item) else None
    return payload.type if payload and is_text(payload) and payload.size <= SHOWN_TEXT_BYTES else None
