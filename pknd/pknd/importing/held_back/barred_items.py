"""Items whose files are still there, but no longer allow their readers: marked, ignored or emptied ones.

Such an item goes the way of a deleted file's. All functions block.
"""

import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.control.steps import NoticeCode
from pkn_protocol.records.ids import Cid
from pknd.formats.capture.files.folder import ExclusionScope, FoundFile
from pknd.formats.capture.files.regular_files import open_regular
from pknd.importing.job import ImportJob
from pknd.importing.limits import Cause, Wait
from pknd.importing.scan import ImportScan, ScannedFile
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.sources.files import digest_of_content
from pknd.items.sources.planning import FilePlan
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.sources.former_items import former_items_below, is_shown_to_others
from pknd.storage.store.sources.gone_files import gone_from
from pknd.storage.store.sources.source_files import (
    Fate,
    GoneCause,
    Source,
    SourceFile,
    audience_of_source,
    source_at,
    sources_below,
    sources_of,
)

_MAX_BLANK_BYTES = 16
"""An editor may leave a line's end or two in a file whose text was deleted."""
_BARRED = Wait(Cause.HELD_BACK, "its item is in the trash, since the file was marked, ignored or emptied")


class UnmarkedFile(NamedTuple):
    """A file whose mark is gone, with its present item and the one from before the mark."""

    source: Source
    file: SourceFile
    earlier_item: Cid


def is_emptied(db: sqlite3.Connection, path: Path) -> bool:
    """Tell whether a file is blank, although an item was published from another content at its path."""
    try:
        if path.stat().st_size > _MAX_BLANK_BYTES:
            return False
        with open_regular(path) as file:
            data = file.read(_MAX_BLANK_BYTES)
    except OSError:
        return False  # Its import reports that.
    if data.strip():
        return False
    if (source := source_at(db, path)) is None:
        return bool(gone_from(db, path))
    return source.file.content not in (b"", digest_of_content(data))


def find_ignored(db: sqlite3.Connection, left_out: Iterable[FoundFile]) -> Iterator[tuple[Source, str]]:
    """Find the items whose files a rule excludes, each with that rule."""
    for found in left_out:
        if found.rule is not None:
            is_file = found.remember_as is ExclusionScope.FILE
            for source in filter(
                None, [source_at(db, found.path)] if is_file else sources_below(db, found.path)
            ):
                yield replace(source, cause=GoneCause.IGNORED), found.rule


def find_marked(db: sqlite3.Connection, scan: ImportScan, plans: Mapping[int, FilePlan]) -> list[Source]:
    """Find the earlier items of these files that have readers whom the files themselves now rule out."""
    limits = {number: limit for number in plans if (limit := _find_own_limit(scan, number))}
    former_items = defaultdict[Path, list[Cid]](list)
    for root in {Path(plans[number].file.path.anchor) for number in limits}:
        for item, path in former_items_below(db, root):
            former_items[path].append(item)
    marked = {}
    for number, limit in limits.items():
        plan = plans[number]
        items = [
            *former_items[plan.file.path],
            *([plan.source.item] if plan.left and plan.source else ()),
        ]
        for item in items:
            state = state_of(db, item)
            is_too_wide = widens_audience(limit, state.audience or PUBLIC, scan.people)
            if not (state.heads and is_too_wide) or state.is_trashed or _has_other_file(db, item, plan):
                continue
            # A picture stays or goes with the notes that show it.
            if not (scan.files[number].is_attachment and is_shown_to_others(db, item)):
                fate = Fate.OPEN if _is_users_act(plan) else Fate.OLD
                file = SourceFile(plan.file.path, b"", b"")
                marked[item] = Source(file, item, state.heads[0], fate=fate, cause=GoneCause.MARKED)
    return list(marked.values())


def _find_own_limit(scan: ImportScan, number: int) -> str | None:
    """Return the widest audience that a file allows for certain, whatever the request asks for."""
    scanned = scan.files[number]
    if scanned.is_private_in_doubt or scanned.export_match or is_uploaded(scanned.file.path):
        return None
    if scanned.source is None or scanned.old_audience is None:
        return None
    verdict = scan.verdict(number)
    if verdict.shown_by == frozenset({PRIVATE}) and scan.usual_audience(scanned.file.path) != PRIVATE:
        return PRIVATE
    return verdict.mark


def _has_other_file(db: sqlite3.Connection, item: Cid, plan: FilePlan) -> bool:
    own_paths = (plan.file.path, plan.source and plan.source.path)
    return any(not source.gone and source.path not in own_paths for source in sources_of(db, item))


def _is_users_act(plan: FilePlan) -> bool:
    """Tell whether the user has just marked the file. Otherwise settings or pkn itself have."""
    if plan.source is None or plan.left is None or NoticeCode.UNREAD_ARCHIVE.matches(plan.reason):
        return False
    old, new = plan.source.file, plan.file
    has_new_text = old.content not in (None, new.content) or old.front_matter not in (None, new.front_matter)
    return has_new_text or plan.has_moved


def find_unmarked(db: sqlite3.Connection, scan: ImportScan, plans: Iterable[FilePlan]) -> list[UnmarkedFile]:
    """Find the files that are to get back the readers that a mark took."""
    return [
        UnmarkedFile(plan.source, plan.file, marked.item)
        for plan in plans
        if plan.left and plan.source and not plan.is_erased
        if (marked := scan.marked_items.get(plan.source.item))
        and audience_of_source(db, marked) == plan.audience
        and not state_of(db, marked.item).is_withdrawn
    ]


def check_barred_item(
    db: sqlite3.Connection, job: ImportJob, scan: ImportScan, scanned: ScannedFile
) -> Wait | None:
    """Let a file wait for a yes before its item returns, unless it was emptied on this computer."""
    source = scanned.source
    if source is None or not (source.gone or scanned.is_changed) or source.cause is GoneCause.EMPTIED:
        return None
    state = state_of(db, source.item)
    if not (state.waits_for_file and state.trash.is_barred):
        return None
    is_private = scan.verdict(scanned.number).audience == PRIVATE
    if is_private and (source.cause or scanned.old_audience != PRIVATE):
        return None
    request = job.request
    path = scanned.file.path
    allowed = {*map(Path, request.also), *(job.selection.allowed if job.selection else ())}
    is_named = path in scan.named_paths or not allowed.isdisjoint((path, *path.parents))
    return None if is_named or request.share_kept or request.everything or request.again else _BARRED
