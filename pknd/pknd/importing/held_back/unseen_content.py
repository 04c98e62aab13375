"""Decisions on content that the user may overlook: credentials, and data that pkn does not show.

An import has the same findings as `SharingCheck`, but turns them into limits for one plan.
"""

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.control.work import UnshownFile
from pkn_protocol.mails import name_in_mail
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES
from pknd.formats.hidden_content import SEARCHED_KINDS, Aside, HiddenContent
from pknd.importing.job import ImportJob
from pknd.importing.limits import AtMost, Cause, Limit, NoNewReaders, Wait, keep_as_shared
from pknd.importing.scan import ImportScan, ScannedFile
from pknd.items.contents.findings import (
    UNCLEANED,
    Concern,
    Finding,
    consent_token,
    describe_findings,
    findings_of_asides,
)
from pknd.items.contents.stored_findings import agreed_asides, agreed_keys
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.settings import SHARED_FINDINGS, UNSHOWN_KNOWN
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.held_back import hash_path

WAITS_WITH_FILE = Wait(Cause.NOTES, "only a file that waits for your yes shows it")


def is_unextracted(finding: Finding) -> bool:
    """Tell whether a finding is about content that pkn neither shows nor searches."""
    return isinstance(finding.kind, HiddenContent) and finding.kind not in SEARCHED_KINDS


class ContentCheck:
    """Check of the files that have findings. Its methods block."""

    def __init__(self, db: sqlite3.Connection, job: ImportJob, scan: ImportScan) -> None:
        self._job = job
        self._scan = scan
        self._agreed = frozenset(job.request.unshown or ())
        self._forced = frozenset(map(Path, job.request.also))
        self._allowed = frozenset(job.selection.allowed if job.selection else ())
        self._followed_folders = {folder.path for folder in followed_folders(db)}
        self._new_findings: dict[int, list[Finding]] = {}
        self._count_asides_as_findings(db)
        self._pass_findings_to_mails(db)

    def _count_asides_as_findings(self, db: sqlite3.Connection) -> None:
        """Let a followed folder ask about speaker's notes and comments, since nobody reads its reports."""
        scan = self._scan
        conversions = scan.converted.conversions
        files = {scan.path(number): scanned for number, scanned in scan.files.items() if scanned.asides}
        # An original is asked about with its page.
        attached = files.keys() & conversions.attachment_paths
        originals = {conversions.path_on_disk(path): files.pop(path) for path in attached}
        for path, scanned in files.items():
            if not (scan.keeps_audience or self._may_wait(scanned)):
                continue
            findings = self._find_new_asides(db, scanned)
            # Release 0.15 noted no asides of a page, but its readers have the original.
            if findings and path in originals and scanned.old_audience == originals[path].old_audience:
                findings = self._find_new_asides(db, originals[path])
            scan.put(replace(scanned, findings=(*scanned.findings, *findings)))

    def _find_new_asides(self, db: sqlite3.Connection, scanned: ScannedFile) -> list[Finding]:
        findings = findings_of_asides(scanned.asides)
        if not findings or scanned.source is None or scanned.old_audience in (None, PRIVATE):
            return findings
        agreed = agreed_asides(db, self._job.env.store.files, self._job.publisher.media, scanned.source.item)
        return [finding for finding in findings if scanned.is_changed and finding.key not in agreed]

    def _pass_findings_to_mails(self, db: sqlite3.Connection) -> None:
        """Let a followed folder's mail wait for its attachments, since they are no files of the folder."""
        scan = self._scan
        files_by_mail = scan.converted.conversions.files_by_mail
        if not files_by_mail or not self._followed_folders:
            return
        by_path = {scan.path(number): scanned for number, scanned in scan.files.items()}
        passed = []
        for path, attached_paths in files_by_mail.items():
            if (page := by_path.get(path)) is None or not self._may_wait(page):
                continue
            attached = [by_path[file] for file in attached_paths if file in by_path]
            findings = [
                replace(finding, words=f'{finding.words} in "{name_in_mail(scan.path(file.number).name)}"')
                for file in attached
                for finding in (*self._select_unshown(file.findings), *self._find_new_asides(db, file))
            ]
            scan.put(replace(page, findings=(*page.findings, *findings)))
            passed += attached
        for file in passed:
            scan.put(replace(file, findings=tuple(_select_credentials(file.findings))))

    @property
    def _files(self) -> list[ScannedFile]:
        return [scanned for scanned in self._scan.files.values() if scanned.findings]

    def list_allowed_credentials(self) -> list[int]:
        """List the files that the user wants to share with their keys and tokens."""
        allows_all = self._job.allows_secrets
        numbers = (scanned.number for scanned in self._files)
        return [number for number in numbers if allows_all or self._scan.path(number) in self._forced]

    def list_consents(self) -> list[int]:
        """List the files whose other findings the user has agreed to."""
        allows_all = self._job.allows_secrets
        return [scanned.number for scanned in self._files if allows_all or self._is_agreed(scanned)]

    def limit_readers(self, db: sqlite3.Connection) -> Iterator[tuple[int, Limit]]:
        """Give a file with findings no new readers, and its readers no version with new findings."""
        for scanned in self._files:
            # The question about a guess names the findings too.
            if self._scan.verdict(scanned.number).audience != PRIVATE and scanned.open_guess is None:
                limits = (
                    self._limit_credentials(db, scanned),
                    self._limit_unshown(scanned),
                    self._hold_change(db, scanned),
                )
                yield from ((scanned.number, limit) for limit in limits if limit is not None)

    def hold_changes(self, db: sqlite3.Connection, numbers: Iterable[int]) -> Iterator[tuple[int, Limit]]:
        """Check the files that have only now found their items."""
        for number in numbers:
            scanned = self._scan.files[number]
            for limit in (self._limit_credentials(db, scanned), self._hold_change(db, scanned)):
                if isinstance(limit, Wait):
                    yield number, limit

    def hold_new_files(self) -> Iterator[tuple[int, Limit]]:
        """Let the new files of a followed folder wait for a yes. Call this after links are resolved."""
        scan = self._scan
        waiting = {number for number, file in scan.files.items() if file.open_guess and file.overruled_lines}
        for scanned in self._files:
            verdict = scan.verdict(scanned.number)
            if (
                scanned.source is None
                and NoticeCode.UNSHOWN.matches(verdict.reason)
                and self._may_wait(scanned)
            ):
                yield scanned.number, Wait(Cause.UNSHOWN, verdict.reason)
                waiting.add(scanned.number)
            elif verdict.wait and verdict.wait.cause is Cause.UNSHOWN:
                waiting.add(scanned.number)
        if not waiting:
            return
        # As private items, their pictures would stay private after the yes.
        files = scan.files
        pictures = {target for number in waiting for target in (*files[number].links, *files[number].shown)}
        for number, scanned in files.items():
            if number not in waiting and not scan.verdict(number).wait:
                pictures.difference_update(scanned.links, scanned.shown)
        for number, scanned in files.items():
            if (
                number in pictures
                and scanned.source is None
                and scan.verdict(number).shown_by == frozenset({PRIVATE})
            ):
                yield number, WAITS_WITH_FILE
                if unshown := self._select_unshown(scanned.findings, is_attachment=True):
                    yield number, Wait(Cause.UNSHOWN, _explain(unshown))

    def list_group(self, db: sqlite3.Connection) -> Iterator[tuple[int, UnshownFile]]:
        """Yield the files to name to the user, by number. An item that stays shared is named only once."""
        for scanned in self._files:
            verdict = self._scan.verdict(scanned.number)
            is_attachment = verdict.shown_by is not None
            findings = self._select_unshown(scanned.findings, is_attachment=is_attachment)
            is_change_held = bool(scanned.source and verdict.wait and verdict.wait.cause is Cause.UNSHOWN)
            # pkn shows asides, so a file with nothing else is only named among those that wait.
            has_unshown = any(not isinstance(finding.kind, Aside) for finding in findings)
            if not has_unshown or verdict.skip or (verdict.wait and not is_change_held):
                continue
            is_held = is_change_held or NoticeCode.UNSHOWN.matches(verdict.reason)
            if not is_held and verdict.audience == PRIVATE:
                continue
            is_known = scanned.export_match or self._scan.is_upload or _was_named(db, scanned)
            new_findings = self._select_unshown(self._find_new(db, scanned), is_attachment=is_attachment)
            if is_held or self._gains_readers(scanned) or new_findings or not is_known:
                file = UnshownFile(
                    format_path(scanned.file.path),
                    describe_findings(findings),
                    shared=not is_held,
                    agreed=self._is_agreed(scanned),
                    has_password=any(finding.is_secret for finding in findings),
                    consent=_consent_token(scanned),
                )
                yield scanned.number, file

    def _limit_credentials(self, db: sqlite3.Connection, scanned: ScannedFile) -> Limit | None:
        credentials = _select_credentials(scanned.findings)
        old_audience = scanned.old_audience or PRIVATE
        if not credentials:
            return None
        if old_audience != PRIVATE and scanned.is_changed:
            if not self._gains_readers(scanned):
                credentials = _select_credentials(self._find_new(db, scanned))
            text = f"it holds {describe_findings(credentials)}, so its readers keep the last version"
            return (
                Wait(Cause.CREDENTIAL, Notice(text, code=NoticeCode.CREDENTIAL_IN_CHANGE))
                if credentials
                else None
            )
        reason = Notice(f"it holds {describe_findings(credentials)}", code=NoticeCode.CREDENTIAL)
        if scanned.predates_rules:
            return keep_as_shared(scanned.rules, old_audience, Cause.CREDENTIAL, reason)
        return AtMost(Cause.CREDENTIAL, reason, old_audience)

    def _limit_unshown(self, scanned: ScannedFile) -> NoNewReaders | None:
        findings = self._select_unshown(scanned.findings)
        if not findings:
            return None
        spares_attachments = not self._select_unshown(findings, is_attachment=True)
        return NoNewReaders(Cause.UNSHOWN, _explain(findings), spares_attachments)

    def _hold_change(self, db: sqlite3.Connection, scanned: ScannedFile) -> Wait | None:
        if not scanned.findings or not scanned.is_changed or scanned.old_audience in (None, PRIVATE):
            return None
        # A text that is meant for other readers must not go to the old ones instead.
        findings = scanned.findings if self._gains_readers(scanned) else self._find_new(db, scanned)
        findings = self._select_unshown(findings)
        text = f"it now holds {describe_findings(findings)}, so its readers keep the last version"
        return Wait(Cause.UNSHOWN, Notice(text, code=NoticeCode.UNSHOWN)) if findings else None

    def _select_unshown(self, findings: Sequence[Finding], *, is_attachment: bool = False) -> list[Finding]:
        """Select the findings that need the extra yes. Known forms of credentials have their own rule."""
        spared = (Concern.CREDENTIAL, Concern.OPAQUE) if is_attachment else (Concern.CREDENTIAL,)
        if self._job.request.keep_metadata or self._job.publisher.keep_metadata:
            findings = [finding for finding in findings if finding != UNCLEANED]
        return [finding for finding in findings if finding.concern not in spared]

    def _find_new(self, db: sqlite3.Connection, scanned: ScannedFile) -> Sequence[Finding]:
        """List the findings of a changed file that the last version of its item lacks."""
        if scanned.source is None or not scanned.is_changed:
            return ()
        if scanned.number not in self._new_findings:
            item = scanned.source.item
            agreed = agreed_keys(db, self._job.env.store.files, self._job.publisher.media, item)
            # Release 0.10 noted no kinds, and a large file's last content is gone. Its format stays the same.
            if scanned.size > LARGE_FILE_BYTES and not SHARED_FINDINGS.of(item).exists(db):
                agreed.update(
                    finding.key for finding in scanned.findings if finding.concern is Concern.OPAQUE
                )
            self._new_findings[scanned.number] = [
                finding for finding in scanned.findings if finding.key not in agreed
            ]
        return self._new_findings[scanned.number]

    def _gains_readers(self, scanned: ScannedFile) -> bool:
        audience = self._scan.verdict(scanned.number).audience
        return widens_audience(scanned.old_audience or PRIVATE, audience, self._job.people)

    def _is_agreed(self, scanned: ScannedFile) -> bool:
        path = scanned.file.path
        if not self._agreed.isdisjoint(
            (_consent_token(scanned), self._job.converted.display_path(format_path(path)))
        ):
            return True
        unshown_keys = {finding.key for finding in self._select_unshown(scanned.findings)}
        if unshown_keys and unshown_keys <= scanned.agreed_keys:
            return True
        if path in self._forced and all(finding.is_secret for finding in scanned.findings):
            return True
        is_released = path in self._allowed or (self._job.request.share_kept and scanned.source is None)
        return bool(is_released) and self._may_wait(scanned)

    def _may_wait(self, scanned: ScannedFile) -> bool:
        path = scanned.file.path
        is_due = scanned.source is None or (scanned.is_changed and scanned.old_audience != PRIVATE)
        return (
            is_due
            and path not in self._scan.named_paths
            and not self._followed_folders.isdisjoint(path.parents)
        )


def _select_credentials(findings: Sequence[Finding]) -> list[Finding]:
    return [finding for finding in findings if finding.concern is Concern.CREDENTIAL]


def _explain(findings: Sequence[Finding]) -> Notice:
    opening = "pkn cannot show all of it:" if all(map(is_unextracted, findings)) else "it holds"
    return Notice(f"{opening} {describe_findings(findings)}", code=NoticeCode.UNSHOWN)


def _consent_token(scanned: ScannedFile) -> str:
    return consent_token(scanned.findings, str(scanned.file.path))


def _was_named(db: sqlite3.Connection, scanned: ScannedFile) -> bool:
    return UNSHOWN_KNOWN.of(hash_path(scanned.file.path)).exists(db)
