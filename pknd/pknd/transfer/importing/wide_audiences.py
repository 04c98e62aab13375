"""Items with a wider audience than their files say now. Each import reports them until they are retracted."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.work import IgnoredFile, ImportSummary, LeftItem
from pkn_protocol.records.ids import Cid, cid_text
from pknd.formats.capture.files.reading import shown
from pknd.library.audience_changes.drafts import loses_readers
from pknd.library.sources.places import canonical
from pknd.social.trust.audiences import audience_label, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.audience_changes import has_head
from pknd.storage.store.records.lookup import versions
from pknd.storage.store.sources.left_items import left_below
from pknd.storage.store.sources.source_files import source_at, sources_below

_NOBODY = "nobody"
"""The audience of a secret that an import leaves out."""


def left_for(left: LeftItem, people: PeopleView, *, moves: bool = False) -> LeftItem:
    """Name the audiences as the user can type them, and compare them."""
    now = PRIVATE if left.now == _NOBODY else left.now
    return replace(
        left,
        audience=audience_label(people, left.audience),
        now=audience_label(people, left.now),
        widened=widens(left.audience, now, people),
        too_wide=not moves and widens(now, left.audience, people),
        moves=moves,
    )


def with_too_wide(
    db: sqlite3.Connection, summary: ImportSummary, roots: Iterable[str], people: PeopleView
) -> ImportSummary:
    """Add the items of earlier imports that too many people still have to a summary."""
    left = {one.id: one for one in summary.left}
    for root in roots:
        for one in _left_before(db, canonical(Path(root)), people):
            left.setdefault(one.id, left_for(one, people))
    for one in _secrets(db, summary.ignored):
        left.setdefault(one.id, left_for(one, people))
    return replace(summary, left=tuple(left.values()))


def _left_before(db: sqlite3.Connection, root: Path, people: PeopleView) -> Iterator[LeftItem]:
    for item, path in left_below(db, root):
        source = source_at(db, path)
        was, now = _audience(db, item), None if source is None else _audience(db, source.item)
        if was is not None and now is not None and _is_too_wide(db, item, was, now, people):
            yield LeftItem(shown(path), cid_text(item), was, now)


def _is_too_wide(db: sqlite3.Connection, item: Cid, was: str, now: str, people: PeopleView) -> bool:
    return widens(now, was, people) if has_head(db, item) else loses_readers(was, now, people)


def _secrets(db: sqlite3.Connection, ignored: Iterable[IgnoredFile]) -> Iterator[LeftItem]:
    """Yield keys and passwords that were shared before imports left them out."""
    for one in ignored:
        if not one.secret:
            continue
        path = Path(one.path)
        at = source_at(db, path)
        for source in [at] if at is not None else sources_below(db, path):
            was = _audience(db, source.item)
            if was not in (None, PRIVATE):
                yield LeftItem(shown(source.path), cid_text(source.item), was or PUBLIC, _NOBODY)


def _audience(db: sqlite3.Connection, item: Cid) -> str | None:
    """Return the audience of an item; None if it is not held."""
    held = next(iter(versions(db, item)), None)
    return None if held is None else held.record.audience or PUBLIC
