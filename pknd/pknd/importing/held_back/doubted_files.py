"""Files that look new, but that the user may have retracted or kept private (SPEC, Recovery).

Only the database of the computer that imported a file knows of such a decision. A retraction does not name
the file, and friends store no private items.
"""

import sqlite3
from collections.abc import Sequence
from pathlib import Path

from pkn_protocol.records.ids import AuthorId
from pknd.importing.limits import Cause, Skip, Verdict
from pknd.importing.scan import ImportScan
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.pause import RECOVERY, Rollback, last_rollback
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.social.own_settings import has_met_other_device
from pknd.storage.store.sources.source_files import Source, SourceFile, is_maybe_retracted, source_paths_below

_DOUBTED = Skip(Cause.DOUBTED, "it may have been deleted or private before (this computer cannot tell)")
_END_OF_TIME = 2**63 - 1


def check_doubted_files(
    db: sqlite3.Connection, scan: ImportScan, matched_sources: Sequence[Source], me: AuthorId
) -> tuple[dict[int, Skip], list[SourceFile]]:
    """Find the new files that the user may have retracted or kept private before. Blocking.

    Only files that would be shared are considered. Return their limits, and the files that stay in doubt in
    later imports too.
    """
    rollback = last_rollback(db)
    if rollback is None and not has_met_other_device(db):
        return {}, []
    new_files = [
        scanned
        for number, scanned in scan.files.items()
        if scanned.source is None and _may_be_shared(scan.verdict(number), scan.default_audience)
    ]
    if not new_files:
        return {}, []
    limits = {}
    lossy_rollback = (
        rollback if rollback is not None and _may_have_lost_privacy_choices(db, rollback, me) else None
    )
    old_roots = _find_known_roots(db, scan, matched_sources, lossy_rollback, me)
    for scanned in new_files:
        path = scan.path(scanned.number)
        is_in_old_root = any(
            known_path.is_relative_to(root) for root in old_roots for known_path in (path, scanned.file.path)
        )
        is_old = is_in_old_root or (
            lossy_rollback is not None and _was_modified_before(path, lossy_rollback.time)
        )
        if is_old or is_maybe_retracted(db, scanned.file):
            limits[scanned.number] = _DOUBTED
    files_to_remember = [scan.files[number].file for number in limits]
    # Until the review, lost retractions may be on their way from peers. A follower waits for it anyway.
    if rollback is not None and not scan.keeps_audience and not rollback.reviewed:
        for scanned in new_files:
            if _was_modified_before(scan.path(scanned.number), rollback.time):
                limits[scanned.number] = _DOUBTED
    return limits, files_to_remember


def _may_be_shared(verdict: Verdict, default_audience: str) -> bool:
    stated = verdict.rules.stated_in_file
    return not verdict.skip and PRIVATE not in (verdict.rules.requested or stated or default_audience, stated)


def _may_have_lost_privacy_choices(db: sqlite3.Connection, rollback: Rollback, me: AuthorId) -> bool:
    """Tell whether a rollback of the database may have lost the user's decision not to share a file."""
    return rollback.cause == RECOVERY or _has_user_retracted_between(db, me, rollback.as_of, rollback.time)


def _find_known_roots(
    db: sqlite3.Connection,
    scan: ImportScan,
    matched_sources: Sequence[Source],
    lossy_rollback: Rollback | None,
    me: AuthorId,
) -> list[Path]:
    """List the import's root folders that may have been imported before a rollback, or on another machine.

    The files' modification times cannot tell that, since the files may be copies.
    """
    if lossy_rollback is not None:
        versions = (get_record(db, source.record) for source in matched_sources)
        if any(version is not None and version.record.time <= lossy_rollback.time for version in versions):
            return list(scan.roots)
    is_recovery_unreviewed = (
        lossy_rollback is not None and lossy_rollback.cause == RECOVERY and not lossy_rollback.reviewed
    )
    has_shared_retractions = has_met_other_device(db) and _has_user_retracted_between(db, me, 0, _END_OF_TIME)

    def is_first_import(root: Path) -> bool:
        # After a first import, a file without an item is one that this machine is the first to see.
        known_count = len(source_paths_below(db, root))
        matched_count = sum(source.path.is_relative_to(root) for source in matched_sources)
        return (is_recovery_unreviewed and not known_count) or (
            has_shared_retractions and matched_count > 0 and matched_count >= known_count
        )

    return list(filter(is_first_import, scan.roots))


def _has_user_retracted_between(db: sqlite3.Connection, me: AuthorId, after: int, until: int) -> bool:
    rows = db.execute(
        "SELECT 1 FROM record WHERE kind IN ('retraction', 'place') AND author = ? AND time BETWEEN ? AND ?"
        " AND item IS NOT NULL AND (is_deletion OR (sets_trash AND audience = 'private'))",
        (me, after, until),
    )
    return rows.fetchone() is not None


def _was_modified_before(path: Path, time: int) -> bool:
    try:
        return path.stat().st_mtime * 1000 <= time
    except OSError:
        return True  # It was read a moment ago, and its text may still be in memory.
