"""Third stage of an import: one decision for each file, with its readers and the reason."""

import sqlite3
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from enum import Enum, auto
from pathlib import Path

from pkn_protocol.control.work import (
    FileNote,
    UnshownFile,
)
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.formats.capture.files.reading import format_path
from pknd.importing.held_back.barred_items import list_marked_files
from pknd.importing.held_back.doubted_files import check_doubted_files
from pknd.importing.held_back.guessed_notes import list_questions
from pknd.importing.held_back.newly_private import find_unnamed_items
from pknd.importing.held_back.unmarked_notes import limit_unmarked_files
from pknd.importing.held_back.unseen_content import (
    WAITS_WITH_FILE,
    ContentCheck,
)
from pknd.importing.job import ImportJob
from pknd.importing.limits import Cause, ShownBy
from pknd.importing.matching.item_matching import keep_current_folders, match_existing_items
from pknd.importing.matching.marked_uploads import find_marked_uploads
from pknd.importing.pruning import returns_from_trash
from pknd.importing.reporting.left_behind import (
    find_replaced_versions,
)
from pknd.importing.reporting.restricted import (
    restricted_file_notes,
    warn_of_uncovered_pictures,
)
from pknd.importing.scan import ImportScan, ScannedFile
from pknd.importing.stages.match import MatchedFiles
from pknd.importing.stages.read import ReadFiles
from pknd.importing.structure.folder_planning import FolderPlan, FolderPlanner
from pknd.importing.structure.link_resolution import LinkResolver
from pknd.importing.structure.relinking import may_lack_links
from pknd.items.publishing.uploads import is_empty_file
from pknd.items.sources.erased_words import ERASED_NOTICE
from pknd.items.sources.marks import UnmarkedFile, find_unmarked
from pknd.items.sources.planning import AudienceRules, FilePlan, plan_as_page, plan_file
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.sources.source_files import Source, SourceFile

_RETURNS_NOTICE = "its item returns from the trash"


class Action(Enum):
    """What an import does with a file."""

    PUBLISH = auto()
    KEEP = auto()  # Its item is up to date.
    WAIT = auto()  # It needs the user's consent.
    SKIP = auto()  # It would bring back something that was deleted.


@value_class
class FileDecision:
    """The decision on one file.

    `plan` has the readers of a file that is published or kept, and `reason` explains them. For any other
    file, `reason` says why it is not published.
    """

    path: Path
    action: Action
    reason: str
    plan: FilePlan | None = None

    @property
    def note(self) -> FileNote:
        return FileNote(format_path(self.path), self.reason)


@value_class
class ImportPlan:
    """Result of deciding on all files. Files are identified by their numbers in the scan."""

    decisions: Mapping[int, FileDecision]
    folder_plan: FolderPlan
    to_relink: Sequence[int]
    """Unchanged files whose published versions may lack a link."""
    returning: Sequence[FilePlan]
    """The files whose items have to leave the trash before anything is written."""
    unmarked: Sequence[UnmarkedFile]
    """The files that are first to get back the items that a mark has parted them from."""
    marked_uploads: Sequence[Source]
    """The items of earlier uploads that have more readers than their files now allow."""
    doubted: Sequence[SourceFile]
    """Files that look new, but that the user may have retracted or kept private before."""
    continued: Mapping[int, FileNote]
    """Unknown files that were matched to existing items, each with the name of the item's owner."""
    unconfirmed: Sequence[FileNote]
    """Files that match an existing item, but become new items since the user has not confirmed the match."""
    replaced: Mapping[int, StoredRecord]
    """The old items that end with a redirect to their file's new item."""
    restricted: Sequence[FileNote]
    """Notices on the files that get more readers only if the user agrees."""
    named_items: Sequence[str]
    """The shared items that `restricted` names only this once."""
    picture_warnings: Sequence[FileNote]
    unshown: Mapping[int, UnshownFile]
    """The files to name because they hold data that pkn does not show."""

    def select_plans(self, action: Action) -> dict[int, FilePlan]:
        return _select_plans(self.decisions, action)

    def list_notes(self, action: Action) -> list[FileNote]:
        return [decision.note for decision in self.decisions.values() if decision.action is action]


def decide(job: ImportJob, read: ReadFiles, matched: MatchedFiles) -> ImportPlan:
    """Decide on all files. Blocking.

    The notes come first, because they limit the readers of their attachments.
    So a check may read the verdicts that the checks before it have led to, but changes none of their limits.
    """
    store = job.env.store
    scan = read.scan
    links = LinkResolver(scan)
    links.add_left_out(read.left_out)
    store.read_blocking(
        lambda db: links.add_published(db, store.files, matched.matched_paths, matched.missing)
    )
    doubted: Sequence[SourceFile] = ()
    if not job.request.again:
        doubts, doubted = store.read_blocking(
            lambda db: check_doubted_files(db, scan, matched.discovered_sources, job.people.me)
        )
        scan.add_limits(doubts.items())
    scan.add_limits(store.read_blocking(lambda db: list(limit_unmarked_files(db, job, scan))))
    content_check = store.read_blocking(lambda db: ContentCheck(db, job, scan))
    scan.add_consents(Cause.CREDENTIAL, content_check.list_allowed_credentials())
    scan.add_consents(Cause.UNSHOWN, content_check.list_consents())
    scan.add_limits(store.read_blocking(lambda db: list(content_check.limit_readers(db))))
    scan.add_limits(store.read_blocking(matched.held_back_check.check_notes).items())
    scan.add_limits(links.resolve_links().items())
    scan.add_limits(content_check.hold_new_files())
    scan.add_limits(store.read_blocking(matched.held_back_check.check_attachments).items())
    scan.add_limits(
        (original.number, WAITS_WITH_FILE)
        for page, original in scan.pair_pages_with_originals()
        if original.is_changed and scan.verdict(page.number).wait
    )
    return store.read_blocking(lambda db: _Planner(db, job, scan, matched).plan(doubted, content_check))


def _select_plans(decisions: Mapping[int, FileDecision], action: Action) -> dict[int, FilePlan]:
    return {
        number: decision.plan
        for number, decision in decisions.items()
        if decision.action is action and decision.plan is not None
    }


class _Planner:
    """Maker of an import's plan, from one snapshot of the database."""

    def __init__(
        self, db: sqlite3.Connection, job: ImportJob, scan: ImportScan, matched: MatchedFiles
    ) -> None:
        self._db = db
        self._job = job
        self._scan = scan
        self._matched = matched
        self._decisions: dict[int, FileDecision] = {}
        self._seeking = self._find_seeking_files()

    def plan(self, doubted: Sequence[SourceFile], content_check: ContentCheck) -> ImportPlan:
        db = self._db
        job = self._job
        scan = self._scan
        for number in scan.files:
            self._decisions[number] = self._decide_file(number, self._seeking.get(number, ()))
        # A file finds its item by the folder that it would get as a new one.
        folder_plan = self._plan_folders()
        continued, unconfirmed = self._continue_existing_items(folder_plan)
        self._recheck_matched_files(content_check)
        for number in self._seeking:
            if self._decisions[number].action is Action.PUBLISH:
                self._decisions[number] = self._decide_file(number)
        to_relink = [
            number
            for number, plan in _select_plans(self._decisions, Action.KEEP).items()
            if may_lack_links(db, scan, number, plan, job.people)
        ]
        named_items = find_unnamed_items(db, scan)
        restricted = restricted_file_notes(scan, job.people, named_items, strict=job.selection is None)
        to_write = _select_plans(self._decisions, Action.PUBLISH)
        return ImportPlan(
            self._decisions,
            folder_plan,
            to_relink,
            [plan for plan in to_write.values() if returns_from_trash(self._db, plan.source)],
            find_unmarked(db, scan.marked_items, to_write.values()),
            self._find_marked_uploads(folder_plan) if scan.is_upload else (),
            doubted,
            continued,
            unconfirmed,
            find_replaced_versions(db, job.env.store.files, to_write, job.people),
            restricted,
            # Nobody reads the summary of a followed folder's own import.
            [] if scan.keeps_audience else list(named_items.values()),
            warn_of_uncovered_pictures(scan),
            {
                number: file
                for number, file in (*content_check.list_group(db), *list_questions(db, job, scan))
                if number in self._decisions and self._decisions[number].action is not Action.SKIP
            },
        )

    def _find_marked_uploads(self, folder_plan: FolderPlan) -> list[Source]:
        plans = {number: decision.plan for number, decision in self._decisions.items() if decision.plan}
        limits = {number: file.limit for number, file in list_marked_files(self._scan, plans).items()}
        return list(find_marked_uploads(self._db, self._job, self._scan, limits, folder_plan))

    def _find_seeking_files(self) -> dict[int, Collection[Cause]]:
        """Find the new files that lack a yes, and their attachments, each with the checks that hold it.

        They look for their items among the readers that a yes would give, who may have them already.
        """
        scan = self._scan
        content_causes = (Cause.CREDENTIAL, Cause.UNSHOWN)

        def may_have_item(number: int, causes: Collection[Cause]) -> bool:
            verdict = scan.verdict(number)
            audience = scan.verdict(number, assuming=causes).audience
            is_held = scan.files[number].source is None and not verdict.wait and audience != verdict.audience
            return is_held and (scan.is_upload or name_in(audience) is not None)

        held_files = [
            file
            for file in scan.files.values()
            if file.findings and may_have_item(file.number, content_causes)
        ]
        seeking: dict[int, Collection[Cause]] = {file.number: content_causes for file in held_files}
        for target in {target for file in held_files for target in self._attachments_of(file)}:
            if may_have_item(target, (*content_causes, Cause.NOTES)):
                seeking[target] = (*content_causes, Cause.NOTES)
        return seeking

    def _attachments_of(self, file: ScannedFile) -> list[int]:
        targets = (target for target in (*file.links, *file.shown) if isinstance(target, int))
        return [
            target for target in targets if target in self._scan.files and self._scan.verdict(target).shown_by
        ]

    def _recheck_matched_files(self, content_check: ContentCheck) -> None:
        """Let a file that has found its item need a yes only for what is new in it."""
        scan = self._scan
        files = [scan.files[number] for number in self._seeking if scan.files[number].source is not None]
        scan.add_limits(content_check.hold_changes(self._db, (file.number for file in files)))
        for file in files:
            if scan.verdict(file.number).wait is None:
                scan.add_consents(Cause.CREDENTIAL, [file.number])
                shown_by = ShownBy(frozenset({file.old_audience or PRIVATE}))
                scan.add_limits(
                    (target, shown_by) for target in self._attachments_of(file) if target in self._seeking
                )
        for file in files:
            if scan.verdict(file.number).shown_by != frozenset({PRIVATE}):
                continue
            if file.is_changed:
                scan.add_limits([(file.number, WAITS_WITH_FILE)])
            else:
                scan.add_consents(Cause.NOTES, [file.number])

    def _decide_file(self, number: int, assuming: Collection[Cause] = ()) -> FileDecision:
        """Decide what happens to a file. The first rule that applies wins."""
        scanned = self._scan.files[number]
        verdict = self._scan.verdict(number, assuming=assuming)
        path = scanned.file.path
        if scanned.export_match and scanned.export_match.skip_reason:
            return FileDecision(path, Action.SKIP, scanned.export_match.skip_reason)
        if verdict.skip:
            return FileDecision(path, Action.SKIP, verdict.skip.reason)
        is_blank_change = scanned.source is not None and scanned.is_changed and not scanned.size
        if is_blank_change and self._scan.is_upload and is_empty_file(self._scan.path(number)):
            return FileDecision(path, Action.SKIP, "the upload is empty, and would replace its content")
        if verdict.wait:
            return FileDecision(path, Action.WAIT, verdict.wait.reason)
        plan = self._plan_file(scanned, verdict.rules)
        if plan.is_same:
            return FileDecision(path, Action.KEEP, plan.reason, plan)
        if plan.is_erased and not self._job.request.again:
            return FileDecision(path, Action.SKIP, ERASED_NOTICE)
        if plan.current_id is None:
            # Links to the file mean the item that it becomes now.
            self._scan.items.pop(scanned.number, None)
        return FileDecision(path, Action.PUBLISH, plan.reason, plan)

    def _plan_file(self, scanned: ScannedFile, rules: AudienceRules) -> FilePlan:
        db = self._db
        request = self._job.request
        scan = self._scan
        keep_metadata = request.keep_metadata and scan.path(scanned.number) == scanned.file.path
        plan = plan_file(
            db,
            self._job.env.store.files,
            scanned.file,
            rules,
            scanned.source,
            scanned.stored_source,
            self._job.people,
            keep_metadata=keep_metadata,
        )
        if scanned.export_match and scanned.source and scanned.source.digest == scanned.file.digest:
            plan = replace(plan, is_same=True, is_fixed=True)
        elif scanned.export_match:
            preconditions = plan.preconditions + scanned.export_match.preconditions
            is_erased = plan.is_erased and not scanned.export_match.preconditions
            plan = replace(
                plan,
                preconditions=preconditions,
                is_erased=is_erased,
                is_exported=True,
                merged_versions=scanned.export_match.merged_versions,
                lacks_hidden_comments=not scanned.is_own_export,
            )
        # A followed folder does not turn an existing note into a page, since the user may have closed it
        # to edits.
        elif request.pages and not (scan.keeps_audience and plan.current_id is not None):
            plan = plan_as_page(db, plan)
        if scanned.file.path in self._matched.reassigned:
            plan = replace(plan, is_relocated=True)
        if returns_from_trash(db, plan.source):
            plan = replace(plan, is_same=False, caution=_RETURNS_NOTICE)
        return plan

    def _plan_folders(self) -> FolderPlan:
        job = self._job
        plans = _select_plans(self._decisions, Action.PUBLISH) | _select_plans(self._decisions, Action.KEEP)
        planner = FolderPlanner(self._db, self._scan, job.request, job.people, job.env.now())
        return planner.plan(
            {number: plan for number, plan in plans.items() if not self._scan.files[number].export_match}
        )

    def _continue_existing_items(self, folder_plan: FolderPlan) -> tuple[dict[int, FileNote], list[FileNote]]:
        """Decide again on the new files that a team already has. Return the continued and the unconfirmed."""
        decisions = self._decisions
        request = self._job.request
        matches = match_existing_items(
            self._db,
            self._job.env.store.files,
            self._scan,
            _select_plans(decisions, Action.PUBLISH),
            folder_plan,
            self._job.people,
            confirmed=request.continues,
            again=request.again,
        )
        blocked = {}
        for number, reason in matches.blocked.items():
            decisions[number] = FileDecision(decisions[number].path, Action.SKIP, reason)
            blocked[number] = decisions[number].note
        continued = {}
        for number, note in matches.matched.items():
            decisions[number] = self._decide_file(number, self._seeking.get(number, ()))
            if (plan := decisions[number].plan) is None:
                blocked[number] = note
            elif plan.current_id is not None:
                continued[number] = note
        staying = {number: note for number, note in continued.items() if number not in matches.moved}
        keep_current_folders(folder_plan, staying | blocked)
        return continued, matches.unconfirmed
