"""Decisions on content that the user may overlook: credentials, and data that pkn does not show."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from pathlib import Path

from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.control.work import UnshownFile
from pknd.formats.capture.files.reading import format_path
from pknd.library.contents.secret_check import describe_credentials
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.settings import UNSHOWN_KNOWN
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.kept_back import hash_path
from pknd.transfer.importing.job import ImportJob
from pknd.transfer.importing.limits import AtMost, Cause, Limit, NoNewReaders, Wait, keep_as_shared
from pknd.transfer.importing.scan import ImportScan, ScannedFile

_WAITS_WITH_FILE = "only a file that waits for your yes shows it"


def check_credentials(scan: ImportScan) -> Iterator[tuple[int, Limit]]:
    """Give a file with a key or token no new readers, and its shared item no new version."""
    for number, scanned in scan.files.items():
        if not scanned.credentials or scan.verdict(number).audience == PRIVATE:
            continue
        reason = Notice(f"it holds {describe_credentials(scanned.credentials)}", code=NoticeCode.CREDENTIAL)
        old_audience = scanned.old_audience or PRIVATE
        if old_audience != PRIVATE and scanned.is_changed:
            text = f"{reason}, so its readers keep the last version"
            yield number, Wait(Cause.CREDENTIAL, Notice(text, code=NoticeCode.CREDENTIAL_IN_CHANGE))
        elif scanned.predates_rules:
            yield number, keep_as_shared(scanned.rules, old_audience, Cause.CREDENTIAL, reason)
        else:
            yield number, AtMost(Cause.CREDENTIAL, reason, old_audience)


def list_allowed_credentials(job: ImportJob, scan: ImportScan) -> Iterator[int]:
    """Yield the files that the user wants to share with their keys and tokens."""
    allowed = set(map(Path, job.request.also))
    for number, scanned in scan.files.items():
        if scanned.credentials and (job.request.everything or scan.path(number) in allowed):
            yield number


class UnshownCheck:
    """Check of the files whose readers would get more than pkn shows. Call its methods in their order."""

    def __init__(self, db: sqlite3.Connection, job: ImportJob, scan: ImportScan) -> None:
        self._job = job
        self._scan = scan
        self._agreed = frozenset(job.request.unshown or ())
        self._allowed = frozenset(job.selection.allowed if job.selection else ())
        self._asking_folders = {folder.path for folder in followed_folders(db) if folder.asks_about_unshown}

    @property
    def _files(self) -> list[ScannedFile]:
        return [scanned for scanned in self._scan.files.values() if scanned.unshown]

    def list_consents(self) -> list[int]:
        """List the files that the user has agreed to, or that a script shares without a question."""
        return [scanned.number for scanned in self._files if not self._lacks_consent(scanned)]

    def limit_readers(self) -> Iterator[tuple[int, Limit]]:
        """Keep the files from getting new readers."""
        for scanned in self._files:
            reason = f"pkn cannot show all of it: {', '.join(scanned.unshown)}"
            yield scanned.number, NoNewReaders(Cause.UNSHOWN, Notice(reason, code=NoticeCode.UNSHOWN))

    def hold_new_files(self) -> Iterator[tuple[int, Limit]]:
        """Let the new files of a followed folder wait for a yes. Call this after links are resolved."""
        waiting = set()
        for scanned in self._files:
            verdict = self._scan.verdict(scanned.number)
            if NoticeCode.UNSHOWN.matches(verdict.reason) and self._may_wait(scanned) and not verdict.wait:
                yield scanned.number, Wait(Cause.UNSHOWN, verdict.reason)
                waiting.add(scanned.number)
        if not waiting:
            return
        # As private items, their pictures would stay private after the yes.
        files = self._scan.files
        pictures = {target for number in waiting for target in (*files[number].links, *files[number].shown)}
        for scanned in files.values():
            if scanned.number not in waiting and not self._scan.verdict(scanned.number).wait:
                pictures.difference_update(scanned.links, scanned.shown)
        for scanned in files.values():
            is_new_picture = scanned.number in pictures and scanned.source is None
            if is_new_picture and self._scan.verdict(scanned.number).shown_by == {PRIVATE}:
                yield scanned.number, Wait(Cause.NOTES, _WAITS_WITH_FILE)

    def list_group(self, db: sqlite3.Connection) -> Iterator[tuple[int, UnshownFile]]:
        """Yield the files to name to the user, by number. An item that stays shared is named only once."""
        for scanned in self._files:
            verdict = self._scan.verdict(scanned.number)
            if verdict.shown_by is not None:
                continue
            audience = verdict.audience
            is_held = NoticeCode.UNSHOWN.matches(verdict.reason)
            has_new_readers = widens_audience(scanned.old_audience or PRIVATE, audience, self._job.people)
            is_known = audience == PRIVATE or UNSHOWN_KNOWN.of(hash_path(scanned.file.path)).exists(db)
            is_known = is_known or (self._scan.is_upload and not scanned.is_changed)
            if is_held or has_new_readers or not is_known:
                path = format_path(scanned.file.path)
                holds = ", ".join(scanned.unshown)
                yield scanned.number, UnshownFile(path, holds, not is_held, self._is_agreed(scanned))

    def _lacks_consent(self, scanned: ScannedFile) -> bool:
        request = self._job.request
        if self._is_agreed(scanned):
            return False
        return request.unshown is not None or (self._may_wait(scanned) and not request.everything)

    def _is_agreed(self, scanned: ScannedFile) -> bool:
        path = scanned.file.path
        if self._job.converted.display_path(format_path(path)) in self._agreed:
            return True
        is_released = self._job.request.share_kept or not self._allowed.isdisjoint((path, *path.parents))
        return bool(is_released) and self._may_wait(scanned)

    def _may_wait(self, scanned: ScannedFile) -> bool:
        path = scanned.file.path
        is_new = scanned.source is None and path not in self._scan.named_paths
        return is_new and not self._asking_folders.isdisjoint(path.parents)
