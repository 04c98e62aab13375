"""The plan of a deletion: what goes, what goes with it, and what the user must be told."""

import asyncio
import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.losses import WordHit
from pkn_protocol.control.references import split_version, without_address
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.control.work import (
    RETRACTED,
    AttachmentOutcome,
    DeletionMode,
    RetractRequest,
)
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.items.deleting.annexes import annexes_of
from pknd.items.deleting.erasing import Deletion
from pknd.items.deleting.losses import signed_versions
from pknd.items.deleting.plans import (
    Erasure,
    has_other_authors,
    plan_deletion,
    plan_item_erasure,
    plan_version_erasure,
)
from pknd.items.deleting.retract import (
    RetractionTarget,
    Retractor,
    check_whole_item,
    items_from_files,
    may_delete_alone,
)
from pknd.items.deleting.transcripts import find_transcripts, reason_to_stay
from pknd.items.deleting.warnings import build_warnings, warn_of_backups
from pknd.items.deleting.word_search import WordSearch
from pknd.items.links.companion_files import is_transcript
from pknd.items.publishing.attachments import is_only_attached, orphaned_attachments
from pknd.items.publishing.preconditions import no_new_links, same_heads
from pknd.items.publishing.publisher import Publisher
from pknd.items.references import check_exact_title, exact_ref, find_record, id_range, resolve_trashed_title
from pknd.items.remarks.note_warnings import (
    warn_of_note_copies,
)
from pknd.items.versions.editors import is_admin, is_own
from pknd.social.circles.members.read_only import has_reader_role
from pknd.social.trust.peer_releases import warn_unheard_deletion
from pknd.storage.environment import Environment
from pknd.storage.store.records.discussion.remarks import first_version_id
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.item_names import items_with_title
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, earlier_notices
from pknd.storage.store.sources.canonical_paths import canonical_path

_OLD_VERSIONS_WARNING = "the versions from before it moved stay in pkn:{}"


FilePlan = tuple[AttachmentOutcome, Deletion | None]
"""What happens to a file that a deletion leaves unused: (outcome to report, deletion).

The deletion is None if the file stays.
"""


@value_class
class ErasureTarget:
    """Plan to trash or erase one item, version or remark, with the id and title to show to the user."""

    ref: str
    title: str
    plan: Erasure
    replan: Callable[[sqlite3.Connection], Erasure | None]
    hits: tuple[WordHit, ...] = ()
    is_transcript: bool = False


@value_class
class DeletionPlan:
    """All that one request would delete."""

    request: RetractRequest
    search: WordSearch | None
    """The search that has found the targets, if the request names words."""
    erasures: Sequence[ErasureTarget]
    retractions: list[RetractionTarget]
    annexes: Sequence[FilePlan]
    """The annexes of the retracted pages."""
    files: Sequence[FilePlan]
    """These annexes, and the files that the erasures leave unused."""
    problems: Sequence[str]
    """Warnings on what stays."""
    warnings: Sequence[str]
    drops_records: bool


class DeletionPlanner:
    def __init__(self, env: Environment, publisher: Publisher, retractor: Retractor) -> None:
        self._store = env.store
        self._home = env.home
        self._publisher = publisher
        self._retractor = retractor

    async def plan(self, request: RetractRequest, search: WordSearch | None) -> DeletionPlan:
        """Plan a request. `search` is the finished search for its words, if it names any."""
        view = self._publisher.people
        if search is None:
            paths = await asyncio.to_thread(lambda: [canonical_path(Path(path)) for path in request.paths])
            erasures, retractions, problems = await self._store.read(
                partial(self._plan_targets, request=request, paths=paths)
            )
        else:
            erasures = _targets_of(search)
            retractions = []
            problems = []

        def add_consequences(db: sqlite3.Connection) -> DeletionPlan:
            erases_others = request.mode is DeletionMode.ERASE
            plans = [target.plan for target in erasures]
            lost_records = [record for plan in plans for record in plan.lost_records]
            files = self.plan_unused_attachments(db, lost_records, erases_others=erases_others)
            annexes = list[FilePlan]()
            if not request.moved:
                erased_items = [plan.state.item for plan in plans if plan.erases_whole_item]
                retracted_items = [retraction.item for retraction in retractions if not retraction.trash]
                annexes = self.plan_annexes(db, retracted_items, erases_others=erases_others)
                files += self.plan_annexes(db, erased_items, erases_others=erases_others) + annexes
            plans += [plan for _, plan in files if isinstance(plan, Erasure)]
            audiences = [plan.state.audience for plan in plans if plan.dropped]
            audiences += (retraction.audience for retraction in retractions)
            final_items = [plan.state.item for plan in plans if plan.dropped]
            final_items += (retraction.item for retraction in retractions if not retraction.trash)
            warnings = [*build_warnings(db, view, plans), *warn_unheard_deletion(db, view, audiences)]
            if request.erases and not request.moved:
                warnings += warn_of_backups(db, self._home, final_items)
            return DeletionPlan(
                request,
                search,
                erasures,
                retractions,
                annexes,
                files,
                problems,
                warnings,
                drops_records=any(plan.dropped for plan in plans),
            )

        return await self._store.read(add_consequences)

    def _plan_targets(
        self, db: sqlite3.Connection, request: RetractRequest, paths: Sequence[Path]
    ) -> tuple[list[ErasureTarget], list[RetractionTarget], list[str]]:
        """Plan a delete request. Return (targets to trash or erase, targets to retract, warnings).

        The warnings name what stays, such as the history of items that have moved. They also name
        transcripts, the notes of answers that are deleted too, and the sent copies that stay.
        """
        view = self._publisher.people
        deletions: dict[str, ErasureTarget] = {}
        to_retract: list[StoredRecord] = []

        def plan_whole(db: sqlite3.Connection, stored: StoredRecord, mode: DeletionMode) -> Erasure | None:
            return plan_deletion(db, stored, state_of(db, stored.record.item_id), view, mode)

        def plan_version(db: sqlite3.Connection, version: StoredRecord) -> Erasure:
            return plan_version_erasure(db, version.record, state_of(db, version.record.item_id), view)

        def add(stored: StoredRecord, mode: DeletionMode | None = None) -> None:
            record = stored.record
            # A remark has no trash that `archive` could ask for.
            mode = mode or (request if record.is_item else replace(request, archive=False)).mode
            state = state_of(db, stored.record.item_id)
            if (plan := plan_whole(db, stored, mode)) is None:
                to_retract.append(stored)
                return
            ref = cid_text(state.item if record.is_item else first_version_id(record))
            title = record.body.text if isinstance(record.body, Comment) else state.text_merge.title
            replan = partial(plan_whole, stored=stored, mode=mode)
            deletions[ref] = ErasureTarget(ref, title, plan, replan, is_transcript=is_transcript(stored))

        for ref in request.items:
            stored = _find_target(db, ref, erases=request.erases)
            state = state_of(db, stored.record.item_id)
            is_old = stored.record.item is not None and state.heads and not state.is_current(stored.record.id)
            is_single_version = (is_old and is_admin(state, view)) or (
                state.circle and split_version(ref)[1] is not None
            )
            if request.mode is DeletionMode.ERASE and stored.record.is_item and is_single_version:
                plan, name = partial(plan_version, version=stored), exact_ref(stored.record)
                deletions[name] = ErasureTarget(name, body_of(stored.record).title, plan(db), plan)
            else:
                check_whole_item(ref)
                add(stored)
        for item in items_from_files(
            db, paths, with_last_import=request.last_import, with_trashed=request.erases
        ):
            if (head := current_version(db, item)) is not None:
                add(head)
        plans = (target.plan for target in deletions.values())
        ending = {plan.state.item: plan for plan in plans if plan.moves_to_trash}
        deleted_items = {*ending, *(stored.record.item_id for stored in to_retract if stored.record.is_item)}
        transcripts = {
            file.record.item_id: (file, recording)
            for file, recording in find_transcripts(db, () if request.moved else deleted_items)
        }
        warnings = []
        for item, (file, recording) in transcripts.items():
            can_return = recording in ending and not ending[recording].erases_whole_item
            mode = DeletionMode.TRASH if can_return else request.mode
            title = body_of(file.record).title
            if reason := reason_to_stay(db, item, view, mode):
                warnings.append(f"the transcript {title!r} stays, since {reason} (pkn:{cid_text(item)})")
            else:
                warnings.append(f"the transcript {title!r} goes with its recording")
                add(file, mode)
        # If an erased item has moved before, its earlier items still have its old versions.
        erased = [target.plan.state.item for target in deletions.values() if target.plan.erases_whole_item]
        retracted_items = [
            stored.record.item_id for stored in to_retract if stored.record.is_item and not request.moved
        ]
        for stored in to_retract:
            remark = None if stored.record.is_item else [stored.record]
            warnings += warn_of_note_copies(db, view, stored.record.item_id, remark)
        for item in (*erased, *retracted_items):
            for move_notice in earlier_notices(db, item):
                state = state_of(db, move_notice.record.item_id)
                needs_no_admin = may_delete_alone(db, view, move_notice)
                warning = _OLD_VERSIONS_WARNING.format(cid_text(state.item))
                if has_reader_role(view, state.circle):
                    warnings.append(f"{warning}, because you may only read there")
                elif item in erased and (needs_no_admin or is_admin(state, view)):
                    add(move_notice)
                elif not needs_no_admin:
                    warnings.append(f"{warning}, because others wrote or signed there")
        return list(deletions.values()), self._retractor.plan_retractions(db, to_retract, request), warnings

    def plan_unused_attachments(
        self, db: sqlite3.Connection, dropped: Sequence[Record], *, erases_others: bool
    ) -> list[FilePlan]:
        """Find the attachments that become unused when the versions `dropped` are deleted."""
        view = self._publisher.people

        def decide(state: ItemState) -> FilePlan:
            make_outcome = partial(AttachmentOutcome, cid_text(state.item), state.text_merge.title)
            deleted_outcome = make_outcome("retracted", "is erased with the last version that showed it")
            if not is_only_attached(db, state):
                return make_outcome(
                    "kept", "stays, because it may have been published by itself; no version shows it"
                ), None
            erases_as_admin = erases_others and is_admin(state, view)
            if not erases_as_admin and signed_versions(db, state, view):
                return make_outcome("kept", "stays, because it is signed; an admin can erase it"), None
            preconditions = (same_heads(state), no_new_links(db, state.item))
            if is_own(state, view.me) and not has_other_authors(db, view, state):
                return deleted_outcome, replace(
                    self._retractor.draft_retraction(db, state.item, state.audience),
                    preconditions=preconditions,
                )
            if erases_as_admin:
                plan = plan_item_erasure(db, state)
                return deleted_outcome, replace(plan, preconditions=(*plan.preconditions, *preconditions))
            return make_outcome(
                "kept", "stays, although no version shows it; its author or an admin can erase it"
            ), None

        orphans = orphaned_attachments(db, [record for record in dropped if record.is_item])
        return [decide(state) for state in orphans if not state.ended]

    def plan_annexes(
        self, db: sqlite3.Connection, pages: Sequence[Cid], *, erases_others: bool
    ) -> list[FilePlan]:
        """Decide whether to delete the annexes of pages that are deleted completely.

        An annex is a file with a page's signatures or comments from before the page moved.
        """
        view = self._publisher.people
        file_plans = list[FilePlan]()
        for annex in (page_annex for page in pages for page_annex in annexes_of(db, page)):
            state = state_of(db, annex.record.item_id)
            make_outcome = partial(AttachmentOutcome, cid_text(state.item), state.text_merge.title)
            is_proof = annex.record.kind == "file"
            if erases_others and is_admin(state, view):
                file_plans.append(
                    (make_outcome(RETRACTED, "is erased with its page"), plan_item_erasure(db, state))
                )
            elif state.circle and is_own(state, view.me) and (is_admin(state, view) or not is_proof):
                retraction = self._retractor.draft_retraction(db, state.item, state.audience)
                file_plans.append((make_outcome(RETRACTED, "is deleted with its page"), retraction))
            else:
                reason = "an admin can erase it" if state.circle else "it is your private copy"
                file_plans.append((make_outcome("kept", f"stays; {reason}"), None))
        return file_plans


def _find_target(db: sqlite3.Connection, ref: str, *, erases: bool) -> StoredRecord:
    check_exact_title(db, ref)
    if erases and not items_with_title(db, ref):
        ref = resolve_trashed_title(db, ref) if items_with_title(db, ref, trashed=True) else ref
    # There may be no undo, so an old id means the old item, unless the trash has made it an old one.
    stored = find_record(db, ref, follow=False)
    state = state_of(db, stored.record.item_id)
    if stored.record.is_item and state.is_hidden_from_readers and not state.heads:
        low, high = id_range(split_version(without_address(ref))[0])
        if split_version(ref)[1] is not None or not low <= state.item <= high:
            raise DomainError(
                ErrorCode.BAD_REQUEST,
                f"{ref!r} is one version from before a deletion, and can only be erased with its whole item",
                NextStep(Step.SHOW_HISTORY, {"item": cid_text(current_item_id(db, state.item))}),
            )
        return current_version(db, current_item_id(db, state.item)) or stored
    return stored


def _targets_of(search: WordSearch) -> list[ErasureTarget]:
    return [
        ErasureTarget(
            cid_text(plan.state.item), title, plan, partial(search.replan, item=plan.state.item), hits
        )
        for title, plan, hits in search.plans
    ]
