"""Old items of files whose audience has changed.

One that no reader loses ends in a redirect notice. One with too wide an audience is reported by each import,
until it is retracted.
"""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncGenerator, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.work import ImportSummary, LeftItem, Progress
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.rosters import name_in
from pknd.formats.capture.files.reading import shown
from pknd.library.editing.copies import draft_moved_notice, loses_readers, require_item_body
from pknd.library.publishing.preconditions import retry_on_conflict
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.sources.canonical_paths import canonical_path
from pknd.library.sources.planning import FilePlan
from pknd.library.versions.editors import is_own
from pknd.library.versions.item_text import load_versions
from pknd.social.trust.audiences import audience_label, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.audience_changes import has_head
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.settings import IGNORED_ITEM
from pknd.storage.store.sources.former_items import former_items_below
from pknd.storage.store.sources.source_files import source_at, sources_below
from pknd.storage.store.store import Store
from pknd.transfer.importing.batches import BATCH

_NOBODY = "nobody"
"""The audience of a file that an import leaves out."""


def replaced_versions(
    db: sqlite3.Connection, plans: Mapping[int, FilePlan], people: PeopleView
) -> dict[int, StoredRecord]:
    """Find the earlier items that can end: nobody loses them, and they have no edit that their file lacks."""
    found = {}
    for number, plan in plans.items():
        if plan.left is None or plan.source is None or loses_readers(plan.left, plan.audience, people):
            continue
        if name_in(plan.left) is not None and plan.left not in people.circles:
            continue
        state, came = state_of(db, plan.source.item), get_record(db, plan.source.record)
        # Only the owner's notice ends an item.
        heads = load_versions(db, state.heads) if is_own(state, people.me) else []
        if came is not None and [require_item_body(one).payload for one in heads] == [
            require_item_body(came).payload
        ]:
            found[number] = heads[0]
    return found


async def leave_notices(
    store: Store, publisher: Publisher, replaced: list[tuple[FilePlan, StoredRecord]]
) -> AsyncGenerator[Progress, None]:
    """End the earlier items of files whose new items are stored."""

    async def write(at: int) -> None:
        await publisher.publish(await store.read(partial(_notices, replaced=replaced[at : at + BATCH])))

    for at in range(0, len(replaced), BATCH):
        await retry_on_conflict(partial(write, at))
        yield Progress(at, len(replaced), "earlier pages")


def _notices(db: sqlite3.Connection, replaced: list[tuple[FilePlan, StoredRecord]]) -> list[UnsignedVersion]:
    return [
        draft_moved_notice(db, [old], new.item)
        for plan, old in replaced
        if (new := source_at(db, plan.file.path))
        and state_of(db, old.record.item_id).heads == (old.record.id,)
    ]


def left_for(left: LeftItem, people: PeopleView, *, moves: bool = False) -> LeftItem:
    """Name the audiences as the user can type them, and compare them."""
    now = PRIVATE if left.now == _NOBODY else left.now
    return replace(
        left,
        audience=audience_label(people, left.audience),
        now=audience_label(people, left.now),
        widened=widens_audience(left.audience, now, people),
        too_wide=not moves and widens_audience(now, left.audience, people),
        moves=moves,
    )


def with_too_wide(
    db: sqlite3.Connection, summary: ImportSummary, roots: Iterable[str], people: PeopleView
) -> ImportSummary:
    """Add the items of earlier imports that too many people still have to a summary."""
    left = {one.id: one for one in summary.left}
    for root in roots:
        for one in _left_before(db, canonical_path(Path(root)), people):
            left.setdefault(one.id, left_for(one, people))
    secrets = (Path(file.path) for file in summary.ignored if file.secret)
    for shared in still_shared(db, secrets, people):
        left.setdefault(shared.id, shared)
    return replace(summary, left=tuple(left.values()))


async def tell_too_wide(
    store: Store, summary: ImportSummary, roots: Iterable[str], people: PeopleView
) -> ImportSummary:
    """Complete an import's summary as `with_too_wide` does, and once by files that are left out now."""
    paths = [Path(file.path) for file in summary.ignored if file.corrected]
    untold = await store.read(partial(still_shared, paths=paths, people=people, only_untold=True))
    if untold and not summary.dry_run:
        await store.write(partial(note_told, items=untold))
    summary = replace(summary, left=(*summary.left, *untold))
    return await store.read(partial(with_too_wide, summary=summary, roots=roots, people=people))


def note_told(db: sqlite3.Connection, items: Iterable[LeftItem]) -> None:
    for left in items:
        IGNORED_ITEM.of(left.id).put(db, b"")


def _left_before(db: sqlite3.Connection, root: Path, people: PeopleView) -> Iterator[LeftItem]:
    for item, path in former_items_below(db, root):
        source = source_at(db, path)
        was, now = _audience(db, item), None if source is None else _audience(db, source.item)
        if was is not None and now is not None and _is_too_wide(db, item, was, now, people):
            yield LeftItem(shown(path), cid_text(item), was, now)


def _is_too_wide(db: sqlite3.Connection, item: Cid, was: str, now: str, people: PeopleView) -> bool:
    return widens_audience(now, was, people) if has_head(db, item) else loses_readers(was, now, people)


def still_shared(
    db: sqlite3.Connection, paths: Iterable[Path], people: PeopleView, *, only_untold: bool = False
) -> list[LeftItem]:
    """List the items that were shared from some files and folders before imports left these out."""
    found = []
    for path in paths:
        at = source_at(db, path)
        for source in [at] if at is not None else sources_below(db, path):
            was, item = _audience(db, source.item), cid_text(source.item)
            if was and was != PRIVATE and not (only_untold and IGNORED_ITEM.of(item).exists(db)):
                found.append(left_for(LeftItem(shown(source.path), item, was, _NOBODY), people))
    return found


def _audience(db: sqlite3.Connection, item: Cid) -> str | None:
    """Return the audience of an item; None if it is not held."""
    held = current_version(db, item)
    return None if held is None else held.record.audience or PUBLIC
