"""The old items that remain when a file's audience changes, and the file becomes a new item.

If no reader loses access, the old item is closed with a redirect to the new item. If the old item has readers
that the new one lacks, each import reports the item until the user retracts it. If a mark in the file has
taken those readers, `barred_items` trashes the item instead.
"""

import sqlite3
from collections.abc import AsyncGenerator, Container, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.work import ImportSummary, LeftItem, Progress
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.rosters import name_in
from pknd.formats.capture.files.reading import format_path
from pknd.importing.batches import BATCH_FILES
from pknd.importing.held_back.newly_private import mark_newly_private
from pknd.items.editing.copies import draft_moved_notice, require_item_body
from pknd.items.publishing.attachments import is_note_name
from pknd.items.publishing.mails import is_stored_mail
from pknd.items.publishing.preconditions import retry_on_conflict
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.sources.files import MERGED_BOOKMARK_DIGEST
from pknd.items.sources.planning import FilePlan
from pknd.items.versions.editors import is_own
from pknd.items.versions.item_text import load_versions
from pknd.social.trust.audiences import audience_label, loses_readers, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.audience_changes import has_head
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.settings import IGNORED_ITEM
from pknd.storage.store.sources.canonical_paths import canonical_path
from pknd.storage.store.sources.former_items import former_items_below
from pknd.storage.store.sources.source_files import imported_items_linking_to, source_at, sources_below
from pknd.storage.store.store import Store

LEFT_OUT_AUDIENCE = "nobody"
"""The audience of a file that an import leaves out."""


def find_replaced_versions(
    db: sqlite3.Connection, files: BlockFiles, plans: Mapping[int, FilePlan], people: PeopleView
) -> dict[int, StoredRecord]:
    """Find the old items that can be closed with a redirect. Return their current versions by file number.

    An old item qualifies if none of its readers loses access, and if it has no edit that the file lacks.
    """
    versions = {}
    for number, plan in plans.items():
        if plan.left is None or plan.source is None or loses_readers(plan.left, plan.audience, people):
            continue
        if plan.source.digest == MERGED_BOOKMARK_DIGEST:
            continue  # The old bookmark has tags or a note that the new readers do not get.
        if name_in(plan.left) is not None and plan.left not in people.circles:
            continue
        state = state_of(db, plan.source.item)
        file_version = get_record(db, plan.source.record)
        if is_stored_mail(db, files, file_version):
            continue  # The new readers get only a page, so the original stays.
        # Only the owner's notice ends an item.
        heads = load_versions(db, state.heads) if is_own(state, people.me) else []
        if file_version is not None and [require_item_body(head).payload for head in heads] == [
            require_item_body(file_version).payload
        ]:
            versions[number] = heads[0]
    return versions


async def publish_redirects(
    store: Store, publisher: Publisher, replaced: list[tuple[FilePlan, StoredRecord]]
) -> AsyncGenerator[Progress]:
    """Close each old item with a redirect to its file's new item. The new items must be stored already."""

    async def write_batch(offset: int) -> None:
        await publisher.publish(
            await store.read(partial(_draft_redirects, replaced=replaced[offset : offset + BATCH_FILES]))
        )

    for offset in range(0, len(replaced), BATCH_FILES):
        await retry_on_conflict(partial(write_batch, offset))
        yield Progress(offset, len(replaced), "earlier pages")


def _draft_redirects(
    db: sqlite3.Connection, replaced: list[tuple[FilePlan, StoredRecord]]
) -> list[UnsignedVersion]:
    return [
        draft_moved_notice(db, [old_version], new_source.item)
        for plan, old_version in replaced
        if (new_source := source_at(db, plan.file.path))
        and state_of(db, old_version.record.item_id).heads == (old_version.record.id,)
    ]


def describe_old_items(plans: Mapping[int, FilePlan]) -> dict[int, LeftItem]:
    """Describe the items that stay behind because their files get another audience, by file number."""
    return {number: item for number, plan in plans.items() if (item := plan.describe_old_item()) is not None}


def describe_left_item(left_item: LeftItem, people: PeopleView, *, moves: bool = False) -> LeftItem:
    """Prepare a file's old item for the import's summary.

    Replace the old and the new audience by the names that the user types, and note which audience is wider.
    """
    new_audience = PRIVATE if left_item.now == LEFT_OUT_AUDIENCE else left_item.now
    return replace(
        left_item,
        audience=audience_label(people, left_item.audience),
        now=audience_label(people, left_item.now),
        widened=widens_audience(left_item.audience, new_audience, people),
        too_wide=not moves and widens_audience(new_audience, left_item.audience, people),
        moves=moves,
    )


def with_overshared_items(
    db: sqlite3.Connection, summary: ImportSummary, roots: Iterable[str], people: PeopleView
) -> ImportSummary:
    """Add to a summary the items of earlier imports that still have too wide an audience."""
    left_items = {left_item.id: left_item for left_item in summary.left}
    for root in roots:
        for left_item in _find_overshared_former_items(db, canonical_path(Path(root)), people):
            left_items.setdefault(left_item.id, describe_left_item(left_item, people))
    secret_file_paths = (Path(file.path) for file in summary.ignored if file.secret)
    for shared_item in _find_still_shared(db, secret_file_paths, people):
        left_items.setdefault(shared_item.id, shared_item)
    # Retracting such a copy would take a picture from its note. More readers are still asked about.
    in_use = {item.id for item in left_items.values() if _serves_other_readers(db, item)}
    pruned = {file.id for file in (*summary.trashed, *summary.gone)}
    settled = in_use | {item.id for item in left_items.values() if _is_pruned(db, item, pruned)}
    left = (
        replace(item, too_wide=False) if item.id in settled else item
        for item in left_items.values()
        if item.id not in settled or (summary.dry_run and item.widened)
    )
    return replace(summary, left=tuple(left))


def _is_pruned(db: sqlite3.Connection, left_item: LeftItem, pruned: Container[str]) -> bool:
    """Tell whether an earlier item is among the `pruned` ones, or is a picture that goes with such a note."""
    item = parse_cid(left_item.id)
    if left_item.id in pruned or state_of(db, item).is_in_own_trash:
        return True
    notes = () if is_note_name(left_item.path) else imported_items_linking_to(db, item)
    return any(cid_text(note) in pruned for note, _ in notes)


def _serves_other_readers(db: sqlite3.Connection, left_item: LeftItem) -> bool:
    """Tell whether a shared file's earlier item is the copy that a note for its readers shows."""
    if left_item.now in (PRIVATE, LEFT_OUT_AUDIENCE) or left_item.moves or is_note_name(left_item.path):
        return False
    item = parse_cid(left_item.id)
    audience = _item_audience(db, item)
    return any(
        note_audience == audience != PRIVATE for _, note_audience in imported_items_linking_to(db, item)
    )


async def report_overshared_items(
    store: Store, summary: ImportSummary, roots: Iterable[str], people: PeopleView
) -> ImportSummary:
    """Add to a summary the items that have more readers than their files now allow.

    Besides those of `with_overshared_items`, these are the exports that an earlier release has shared whole,
    as ordinary files. Such an item is reported only once.
    """
    export_paths = [Path(export.path) for export in summary.exports]
    paths = await store.read(lambda db: [path for path in export_paths if source_at(db, path)])
    unreported_items = await store.read(
        partial(_find_still_shared, paths=paths, people=people, only_unreported=True)
    )
    if unreported_items and not summary.dry_run:
        await store.write(partial(mark_newly_private, named_items=[item.id for item in unreported_items]))
    summary = replace(summary, left=(*summary.left, *unreported_items))
    return await store.read(partial(with_overshared_items, summary=summary, roots=roots, people=people))


def _find_overshared_former_items(
    db: sqlite3.Connection, root: Path, people: PeopleView
) -> Iterator[LeftItem]:
    for item, path in former_items_below(db, root):
        source = source_at(db, path)
        old_audience = _item_audience(db, item)
        new_audience = None if source is None else _item_audience(db, source.item)
        if (
            old_audience is not None
            and new_audience is not None
            and _is_overshared(db, item, old_audience, new_audience, people)
        ):
            yield LeftItem(format_path(path), cid_text(item), old_audience, new_audience)


def _is_overshared(
    db: sqlite3.Connection, item: Cid, old_audience: str, new_audience: str, people: PeopleView
) -> bool:
    return (
        widens_audience(new_audience, old_audience, people)
        if has_head(db, item)
        else loses_readers(old_audience, new_audience, people)
    )


def _find_still_shared(
    db: sqlite3.Connection, paths: Iterable[Path], people: PeopleView, *, only_unreported: bool = False
) -> list[LeftItem]:
    """List the items that are still shared, although imports now leave out their files in `paths`."""
    left_items = []
    for path in paths:
        file_source = source_at(db, path)
        for source in [file_source] if file_source is not None else sources_below(db, path):
            old_audience = _item_audience(db, source.item)
            item = cid_text(source.item)
            if (
                old_audience
                and old_audience != PRIVATE
                and not (only_unreported and IGNORED_ITEM.of(item).exists(db))
            ):
                left_items.append(
                    describe_left_item(
                        LeftItem(format_path(source.path), item, old_audience, LEFT_OUT_AUDIENCE), people
                    )
                )
    return left_items


def _item_audience(db: sqlite3.Connection, item: Cid) -> str | None:
    """Return the audience of an item, or None if the item is not stored."""
    version = current_version(db, item)
    return None if version is None else version.record.audience or PUBLIC
