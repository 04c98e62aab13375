"""Decisions on notes whose opening lines look like a mark for private notes, such as "Status: pending"."""

import sqlite3
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.control.work import FileNote, UnshownFile
from pkn_protocol.records.ids import cid_text
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.importing.job import ImportJob
from pknd.importing.limits import Cause, Wait
from pknd.importing.scan import ImportScan, OpenGuess
from pknd.items.contents.findings import (
    Concern,
    consent_token,
    describe_findings,
    findings_of_file,
    findings_of_lines,
)
from pknd.items.contents.stored_findings import agreed_lines
from pknd.items.publishing.guessed_lines import list_unagreed, read_as_prose
from pknd.items.sources.planning import AudienceRules, FilePlan
from pknd.social.trust.audiences import audience_label, describe_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.settings import ASKED_GUESS
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.held_back import hash_path
from pknd.storage.store.sources.source_files import Source


class SettledGuess(NamedTuple):
    """The content of a file as the import is to read it, and what remains to be asked."""

    parsed: ParsedContent
    open_guess: OpenGuess | None = None
    wait: Wait | None = None
    agreed_keys: frozenset[str] = frozenset()
    """The findings that the question named, and that the user's yes therefore covers."""


class GuessCheck:
    """Check of the guesses of one import. Only the answer to a question or `--as-prose` overrules one."""

    def __init__(self, db: sqlite3.Connection, job: ImportJob, scan: ImportScan) -> None:
        self._job = job
        self._scan = scan
        self._answers = frozenset(job.request.unshown or ())
        self._followed_folders = {folder.path for folder in followed_folders(db)}

    def read_as_prose(self, parsed: ParsedContent) -> ParsedContent:
        return read_as_prose(parsed, self._job.people, self._scan.requested_audience)

    def settle(
        self,
        db: sqlite3.Connection,
        path: Path,
        parsed: ParsedContent,
        source: Source | None,
        old_audience: str | None,
        prose_rules: AudienceRules,
    ) -> SettledGuess:
        """Decide on a file that has a guess. `prose_rules` would hold for it without that. Blocking."""
        prose = self.read_as_prose(parsed)
        lines = prose.overruled_lines
        audience, _ = prose_rules.desired_audience(old_audience)
        if audience == PRIVATE:
            return SettledGuess(parsed)
        others = [finding for finding in findings_of_file(prose) if finding.concern is not Concern.CREDENTIAL]
        token = consent_token([*findings_of_lines(lines), *others], str(path))
        if token in self._answers:
            return SettledGuess(prose, agreed_keys=frozenset(finding.key for finding in others))
        if self._is_named_as_prose(path):
            return SettledGuess(prose)

        is_shared = old_audience not in (None, PRIVATE)
        agreed = agreed_lines(db, self._job.env.store.files, source.item if source else None)
        gains_readers = widens_audience(old_audience or PRIVATE, audience, self._job.people)
        if not list_unagreed(lines, agreed, gains_readers=gains_readers):
            return SettledGuess(prose)

        reason = parsed.audience_reason
        if others:
            reason = f"it holds {describe_findings(others)}, and {reason}"
        open_guess = OpenGuess(reason, token, audience, any(line.is_password for line in lines))
        is_followed = self._job.is_followed or not self._followed_folders.isdisjoint(path.parents)
        if agreed.issuperset(lines) or (is_shared and is_followed):
            text = f"{reason}, so its readers keep the last version"
            notice = Notice(text, _step_to_share(path, audience, self._job.people), NoticeCode.GUESS)
            return SettledGuess(prose, open_guess, Wait(Cause.GUESS, notice))
        return SettledGuess(parsed, open_guess)

    def _is_named_as_prose(self, path: Path) -> bool:
        selection = self._job.selection
        if selection is not None and selection.keeps_audience:
            # The option of the command that began to follow the folder is no yes for later files.
            return path in selection.prose_paths
        return self._job.reads_as_prose


def list_questions(
    db: sqlite3.Connection, job: ImportJob, scan: ImportScan
) -> Iterator[tuple[int, UnshownFile]]:
    """Yield the files to ask about, by number. A no lasts until a line changes or the file is named."""
    for number, scanned in scan.files.items() if job.request.unshown is not None else ():
        guess = scanned.open_guess
        if guess is None or scan.verdict(number).skip:
            continue
        path = scanned.file.path
        was_declined = (
            scanned.old_audience == PRIVATE and ASKED_GUESS.of(hash_path(path)).get(db) == guess.token
        )
        if not was_declined or path in scan.named_paths:
            question = UnshownFile(
                format_path(path),
                guess.reason,
                has_password=guess.has_password,
                consent=guess.token,
                is_guess=True,
            )
            yield number, question


def narrowing_notes(job: ImportJob, scan: ImportScan, plans: Mapping[int, FilePlan]) -> Iterator[FileNote]:
    """Yield notices on the notes that a guess keeps private, or whose changes an unreadable field does."""
    people = job.people
    is_script = job.request.unshown is None  # Any other user has been asked.
    for number, plan in plans.items():
        scanned = scan.files[number]
        path = plan.file.path
        guess = scanned.open_guess
        has_lost_readers = plan.left is not None and widens_audience(plan.audience, plan.left, people)
        if guess is not None and plan.audience == PRIVATE and is_script:
            text = f"it is for you alone, because {scanned.rules.reason}"
            step = _step_to_share(path, guess.audience, people)
            if scanned.links and (item := scan.items.get(number)):
                # An import of the note alone would leave its pictures private.
                facts = {"item": cid_text(item), "audience": audience_label(people, guess.audience)}
                step = NextStep(Step.SHARE_AS_PROSE, facts)
            yield FileNote(format_path(path), Notice(text, step, NoticeCode.NARROWED))
        elif has_lost_readers and scan.keeps_audience and scanned.is_private_in_doubt:
            readers = describe_audience(people, plan.audience)
            text = (
                f"it is now for {readers}, because {scanned.rules.reason}; its readers keep the last version"
            )
            yield FileNote(format_path(path), Notice(text, code=NoticeCode.NARROWED))


def _step_to_share(path: Path, audience: str, people: PeopleView) -> NextStep:
    return NextStep(
        Step.IMPORT_AS_PROSE, {"file": format_path(path), "audience": audience_label(people, audience)}
    )
