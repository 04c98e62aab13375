"""Deletion of items, versions and remarks.

The user's own work is retracted. In a circle, work can also go to the trash or be erased for all members.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import Retracted, RetractOptions
from pkn_protocol.control.losses import Losses, WordHit
from pkn_protocol.control.references import split_version
from pkn_protocol.control.work import (
    RETRACTED,
    AttachmentOutcome,
    Progress,
    RetractedItem,
    RetractRequest,
    RetractSummary,
)
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.recognised import is_recognised_part
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.library.deleting.annexes import annexes_of
from pknd.library.deleting.erasing import Deletion, ErasureService
from pknd.library.deleting.losses import count_losses
from pknd.library.deleting.plans import (
    DeletionMode,
    DeletionOutcome,
    Erasure,
    deletion_mode_of,
    has_other_authors,
    plan_deletion,
    plan_item_erasure,
    plan_version_erasure,
)
from pknd.library.deleting.recent_words import RecentlyErasedWords
from pknd.library.deleting.retract import (
    RetractionTarget,
    Retractor,
    check_whole_item,
    items_from_files,
    may_delete_alone,
)
from pknd.library.deleting.word_search import WordSearch
from pknd.library.links.companion_files import companions_left_behind, is_transcript
from pknd.library.publishing.attachments import is_only_attached, orphaned_attachments
from pknd.library.publishing.gate import TransactionStep
from pknd.library.publishing.preconditions import WriteConflict, no_new_links, retry_on_conflict, same_heads
from pknd.library.publishing.publisher import Publisher
from pknd.library.references import check_exact_title, exact_ref, find_record
from pknd.library.remarks.note_warnings import (
    warn_of_note_copies,
    warn_of_original_answers,
    warn_of_trashed_item,
)
from pknd.library.sources.canonical_paths import canonical_path
from pknd.library.versions.editors import is_admin, is_own
from pknd.social.circles.legacy.older_members import erasure_undo_warnings, older_members, remaining_erasures
from pknd.social.circles.members.read_only import has_reader_role
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.discussion.remarks import first_version_id
from pknd.storage.store.records.items.audience_changes import replacement_of
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, earlier_notices

_TOO_MANY_ERASED_WARNING = (
    "after erasing so much, members with a pkn older than 0.4 cannot sync until they update"
)
_SAVED_COPIES_REMAIN_WARNING = (
    "copies that members saved, and their backups, stay; if this was a password or a key, change it"
)

_OLD_VERSIONS_WARNING = "the versions from before it moved stay in pkn:{}"


_FilePlan = tuple[AttachmentOutcome, Deletion | None]
"""What happens to a file that a deletion leaves unused: (outcome to report, deletion).

The deletion is None if the file stays.
"""


@value_class
class _ErasureTarget:
    """Plan to trash or erase one item, version or remark, with the id and title to show to the user."""

    ref: str
    title: str
    plan: Erasure
    replan: Callable[[sqlite3.Connection], Erasure | None]
    hits: tuple[WordHit, ...] = ()


class DeletionService:
    """Service that deletes items, versions and remarks, by retracting, trashing or erasing them."""

    def __init__(
        self, env: Environment, publisher: Publisher, eraser: ErasureService, retractor: Retractor
    ) -> None:
        self._store = env.store
        self._publisher = publisher
        self.eraser = eraser
        self.retractor = retractor
        self.erased_words = RecentlyErasedWords(env)

    async def delete_one(self, ref: str, options: RetractOptions) -> Retracted:
        """Delete one item, version or remark."""
        request = RetractRequest((ref,), archive=options.archive, trash=options.trash, others=options.others)
        [summary] = [
            event
            async for event in self.delete_many(request, is_single=True)
            if isinstance(event, RetractSummary)
        ]
        result = summary.items[0]
        successor = await self._store.read(lambda db: _find_successor(db, result))
        return Retracted(
            result.id,
            result.retraction,
            result.versions,
            summary.attachments,
            summary.former_readers,
            result.archived,
            successor,
            result.act,
            (*result.notes, *summary.warnings),
            summary.warnings,
            summary.losses,
        )

    async def delete_many(
        self, request: RetractRequest, *, is_single: bool = False
    ) -> AsyncGenerator[Progress | RetractSummary, None]:
        """Delete the items, versions or remarks that `request` selects. Yield progress, then a summary.

        If the call is interrupted, the deletions made so far are not rolled back.
        """
        store = self._store
        view = self._publisher.people
        deletions = list[_ErasureTarget]()
        retractions = list[RetractionTarget]()
        problems = list[str]()
        search = None if request.words is None else WordSearch(store, view, request)
        if search is not None:
            async for progress in search.run():
                yield progress
            deletions = [
                _ErasureTarget(
                    cid_text(plan.state.item),
                    title,
                    plan,
                    partial(search.replan, item=plan.state.item),
                    hits,
                )
                for title, plan, hits in search.plans
            ]
        else:
            paths = await asyncio.to_thread(lambda: [canonical_path(Path(path)) for path in request.paths])
            deletions, retractions, problems = await store.read(
                partial(self._plan_targets, request=request, paths=paths)
            )
        dropped = [record for target in deletions for record in target.plan.lost_records]
        erases_others = deletion_mode_of(request) is DeletionMode.ERASE
        orphans = await store.read(
            partial(self._plan_unused_attachments, dropped=dropped, erases_others=erases_others)
        )
        annexes = list[_FilePlan]()
        if not request.moved:
            erased_items = [target.plan.state.item for target in deletions if target.plan.erases_whole_item]
            annexes = await store.read(
                lambda db: self._plan_annexes(
                    db, [retraction.item for retraction in retractions], erases_others=erases_others
                )
            )
            orphans += (
                await store.read(partial(self._plan_annexes, pages=erased_items, erases_others=erases_others))
                + annexes
            )
        plans = [target.plan for target in deletions] + [
            plan for _, plan in orphans if isinstance(plan, Erasure)
        ]
        warnings, exceeds_erasure_limit = await store.read(
            lambda db: (_build_warnings(db, view, plans), _exceeds_old_release_limit(db, view, plans))
        )
        if exceeds_erasure_limit and not (request.dry_run or request.anyway):
            raise DomainError(
                ErrorCode.UNCONFIRMED, _TOO_MANY_ERASED_WARNING, "have them update, or answer on a terminal"
            )
        summary = RetractSummary((), len(view.trusted), request.dry_run)
        if retractions:
            async for event in self.retractor.retract_many(retractions, request, is_single=is_single):
                if isinstance(event, Progress):
                    yield event
                else:
                    summary = event
        attachments = {outcome.id: outcome for outcome, _ in (orphans if request.dry_run else annexes)}
        retracted_ids = {cid_text(retraction.item) for retraction in retractions}
        if not request.dry_run and (
            annex_deletions := _collect_deletions(
                annex for annex in annexes if annex[0].id not in retracted_ids
            )
        ):
            await self._publisher.commit(await self.eraser.build_records(annex_deletions))
        erased = [] if search is None else list(search.drafts.values())
        if search is not None and not request.dry_run:
            search.remember_words(self.erased_words)
        if search is not None and search.drafts and not request.dry_run:
            await store.write(search.clean_drafts)
        # The originals of moved items are last in the list. They are deleted first, since a second call would
        # not find them.
        for number, target in enumerate(reversed(deletions)):
            if not request.dry_run:
                yield Progress(number, len(deletions), target.title)
            erased += await self._erase_target(target, request, attachments)
        if (any(erasure.dropped for erasure in plans) or (search and erased)) and not request.dry_run:
            await store.erase_traces()
            if search is not None:
                search = WordSearch(store, view, request, is_verification=True)
                async for progress in search.run():
                    yield progress
        results = (*reversed(erased), *summary.items)
        files = (*summary.attachments, *attachments.values())
        lost_files = Losses(files=sum(file.outcome == RETRACTED for file in files))
        yield replace(
            summary,
            items=results,
            attachments=files,
            losses=sum((result.losses for result in results if result.losses), lost_files),
            left=search.leftovers if search else (),
            shown=" ".join(search.digests) if search and request.dry_run else None,
            warnings=(
                *(search.warnings if search else problems),
                *warnings,
                *[_TOO_MANY_ERASED_WARNING] * exceeds_erasure_limit,
            ),
            needs_anyway=exceeds_erasure_limit,
        )

    async def erase(
        self, plan: Erasure, *, erases_others: bool = False, moved: bool = False
    ) -> tuple[Record, list[AttachmentOutcome]]:
        """Carry out an erasure plan. In the same commit, delete the files that the erasure leaves unused."""

        def read(db: sqlite3.Connection) -> tuple[list[_FilePlan], TransactionStep | None]:
            files = self._plan_unused_attachments(db, plan.lost_records, erases_others=erases_others)
            if plan.erases_whole_item and not moved:
                files += self._plan_annexes(db, [plan.state.item], erases_others=erases_others)
            return files, self.retractor.prepare_fingerprints(
                db, plan.state.item
            ) if plan.erases_whole_item else None

        files, store_fingerprints = await self._store.read(read)
        return await self.eraser.write(plan, store_fingerprints, _collect_deletions(files)), [
            outcome for outcome, _ in files
        ]

    async def _erase_target(
        self, target: _ErasureTarget, request: RetractRequest, files: dict[str, AttachmentOutcome]
    ) -> list[RetractedItem]:
        """Trash or erase one target. After a write conflict, plan again and retry.

        For each attachment that the deletion leaves unused, an outcome is added to `files`.
        """
        plans = [target.plan]
        erases_others = deletion_mode_of(request) is DeletionMode.ERASE

        async def write() -> list[RetractedItem]:
            plan = plans.pop() if plans else await self._store.read(target.replan)
            if plan is None and request.words is not None:
                return []  # The second search reports the words that stay.
            if plan is None or plan.outcome is not target.plan.outcome:
                raise WriteConflict(f"{target.title!r} has just changed")
            losses = await self._store.read(partial(count_losses, records=plan.dropped))
            record = None
            if not request.dry_run:
                record, outcomes = await self.erase(plan, erases_others=erases_others, moved=request.moved)
                files.update((outcome.id, outcome) for outcome in outcomes)
            return [self._describe_target(target, plan, losses, record)]

        return await retry_on_conflict(write)

    def _describe_target(
        self, target: _ErasureTarget, plan: Erasure, losses: Losses, record: Record | None
    ) -> RetractedItem:
        return RetractedItem(
            target.ref,
            target.title,
            audience_label(self._publisher.people, plan.state.audience or PUBLIC),
            plan.version_count,
            "" if record is None else cid_text(record.id),
            archived=plan.outcome is DeletionOutcome.TRASHED,
            act=plan.outcome.value,
            notes=plan.notes,
            losses=losses,
            hits=target.hits,
        )

    def _plan_targets(
        self, db: sqlite3.Connection, request: RetractRequest, paths: Sequence[Path]
    ) -> tuple[list[_ErasureTarget], list[RetractionTarget], list[str]]:
        """Plan a delete request. Return (targets to trash or erase, targets to retract, warnings).

        The warnings name what stays, such as transcripts and the history of items that have moved. They also
        name the notes of answers that are deleted too, and the sent copies that stay.
        """
        view = self._publisher.people
        deletions: dict[str, _ErasureTarget] = {}
        to_retract: list[StoredRecord] = []

        def plan_whole(db: sqlite3.Connection, stored: StoredRecord) -> Erasure | None:
            mode = deletion_mode_of(request, is_remark=not stored.record.is_item)
            return plan_deletion(db, stored, state_of(db, stored.record.item_id), view, mode)

        def plan_version(db: sqlite3.Connection, version: StoredRecord) -> Erasure:
            return plan_version_erasure(db, version.record, state_of(db, version.record.item_id), view)

        def add(stored: StoredRecord) -> None:
            record = stored.record
            state = state_of(db, stored.record.item_id)
            if (plan := plan_whole(db, stored)) is None:
                to_retract.append(stored)
                return
            ref = cid_text(state.item if record.is_item else first_version_id(record))
            title = record.body.text if isinstance(record.body, Comment) else state.text_merge.title
            deletions[ref] = _ErasureTarget(ref, title, plan, partial(plan_whole, stored=stored))

        for ref in request.items:
            check_exact_title(db, ref)
            # There is no undo, so an old id means the old item.
            stored = find_record(db, ref, follow=False)
            state = state_of(db, stored.record.item_id)
            is_old = stored.record.item is not None and state.heads and not state.is_current(stored.record.id)
            is_single_version = (is_old and is_admin(state, view)) or (
                state.circle and split_version(ref)[1] is not None
            )
            if (
                deletion_mode_of(request) is DeletionMode.ERASE
                and stored.record.is_item
                and is_single_version
            ):
                plan, name = partial(plan_version, version=stored), exact_ref(stored.record)
                deletions[name] = _ErasureTarget(name, body_of(stored.record).title, plan(db), plan)
            else:
                check_whole_item(ref)
                add(stored)
        for item in items_from_files(db, paths, with_last_import=request.last_import):
            if (head := current_version(db, item)) is not None:
                add(head)
        # If an erased item has moved before, its earlier items still have its old versions.
        erased = [target.plan.state.item for target in deletions.values() if target.plan.erases_whole_item]
        retracted_items = [
            stored.record.item_id for stored in to_retract if stored.record.is_item and not request.moved
        ]
        trashed = [target.plan.state.item for target in deletions.values() if target.plan.moves_to_trash]
        deleted_heads = (
            ()
            if request.moved
            else (current_version(db, item) for item in (*erased, *trashed, *retracted_items))
        )
        warnings = [
            f"the transcript {body_of(file.record).title!r} stays (pkn:{cid_text(file.record.item_id)})"
            for file in companions_left_behind(db, filter(None, deleted_heads))
            if is_transcript(file)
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
        return list(deletions.values()), self.retractor.plan_retractions(db, to_retract, request), warnings

    def _plan_unused_attachments(
        self, db: sqlite3.Connection, dropped: Sequence[Record], *, erases_others: bool
    ) -> list[_FilePlan]:
        """Find the attachments that become unused when the versions `dropped` are deleted."""
        view = self._publisher.people

        def decide(state: ItemState) -> _FilePlan:
            make_outcome = partial(AttachmentOutcome, cid_text(state.item), state.text_merge.title)
            deleted_outcome = make_outcome("retracted", "is erased with the last version that showed it")
            if not is_only_attached(db, state):
                return make_outcome(
                    "kept", "stays, because it may have been published by itself; no version shows it"
                ), None
            preconditions = (same_heads(state), no_new_links(db, state.item))
            if is_own(state, view.me) and not has_other_authors(db, view, state):
                return deleted_outcome, replace(
                    self.retractor.draft_retraction(db, state.item, state.audience),
                    preconditions=preconditions,
                )
            if erases_others and is_admin(state, view):
                plan = plan_item_erasure(db, state)
                return deleted_outcome, replace(plan, preconditions=(*plan.preconditions, *preconditions))
            return make_outcome(
                "kept", "stays, although no version shows it; its author or an admin can erase it"
            ), None

        orphans = orphaned_attachments(db, [record for record in dropped if record.is_item])
        return [decide(state) for state in orphans if not state.ended]

    def _plan_annexes(
        self, db: sqlite3.Connection, pages: Sequence[Cid], *, erases_others: bool
    ) -> list[_FilePlan]:
        """Decide whether to delete the annexes of pages that are deleted completely.

        An annex is a file with a page's signatures or comments from before the page moved.
        """
        view = self._publisher.people
        file_plans = list[_FilePlan]()
        for annex in (page_annex for page in pages for page_annex in annexes_of(db, page)):
            state = state_of(db, annex.record.item_id)
            make_outcome = partial(AttachmentOutcome, cid_text(state.item), state.text_merge.title)
            is_proof = annex.record.kind == "file"
            if erases_others and is_admin(state, view):
                file_plans.append(
                    (make_outcome(RETRACTED, "is erased with its page"), plan_item_erasure(db, state))
                )
            elif state.circle and is_own(state, view.me) and (is_admin(state, view) or not is_proof):
                retraction = self.retractor.draft_retraction(db, state.item, state.audience)
                file_plans.append((make_outcome(RETRACTED, "is deleted with its page"), retraction))
            else:
                reason = "an admin can erase it" if state.circle else "it is your private copy"
                file_plans.append((make_outcome("kept", f"stays; {reason}"), None))
        return file_plans


def _collect_deletions(files: Iterable[_FilePlan]) -> list[Deletion]:
    # An annex may be an orphan too.
    return list({outcome.id: deletion for outcome, deletion in files if deletion}.values())


def _find_successor(db: sqlite3.Connection, result: RetractedItem) -> str | None:
    successor = replacement_of(db, parse_cid(result.id)) if result.act == RETRACTED else None
    return None if successor is None else cid_text(successor)


def _exceeds_old_release_limit(db: sqlite3.Connection, view: PeopleView, plans: Sequence[Erasure]) -> bool:
    """Tell whether the plans erase so much that members on a release before 0.4 could no longer sync."""
    erased_count_by_circle = Counter(
        plan.state.circle or "" for plan in plans for record in plan.dropped if record.author != view.me
    )
    return any(
        (erasures_left := remaining_erasures(db, view, circle)) is not None and number > erasures_left
        for circle, number in erased_count_by_circle.items()
    )


def _build_warnings(db: sqlite3.Connection, view: PeopleView, plans: Sequence[Erasure]) -> list[str]:
    """Build the warnings for a deletion, such as that former members may keep a copy of the text."""
    warnings = list(dict.fromkeys(warning for erasure in plans for warning in erasure.warnings))
    for erasure in plans:
        if erasure.dropped:
            warnings += warn_of_note_copies(
                db, view, erasure.state.item, None if erasure.erases_whole_item else erasure.dropped
            )
            warnings += warn_of_original_answers(view, erasure.dropped)
        elif erasure.moves_to_trash:
            warnings += warn_of_trashed_item(db, view, erasure.state.item)
    for circle in sorted({erasure.state.circle or "" for erasure in plans}):
        circle_plans = [erasure for erasure in plans if erasure.state.circle == circle]
        others_records = [
            record for plan in circle_plans for record in plan.dropped if record.author != view.me
        ]
        outdated_members = view.join_names(older_members(db, view, circle))
        if outdated_members and any(erasure.outcome is DeletionOutcome.TRASHED for erasure in circle_plans):
            warnings.append(f"members with a pkn older than 0.4 see no trash; that may be {outdated_members}")
        if any(erasure.raises_level or erasure.ended for erasure in circle_plans):
            warnings += erasure_undo_warnings(db, view, circle)
        if not others_records:
            continue
        if authors := {
            record.author for record in others_records if not is_recognised_part(record)
        } & view.members(circle):
            warnings.append(
                "a writer whose words go keeps them in a private note; that may be "
                f"{view.join_names(authors)}"
            )
        if outdated_members:
            warnings.append(
                "members with a pkn older than 0.4 keep their copy until they update; that may be "
                f"{outdated_members}"
            )
        if former_members := view.former_members(circle):
            warnings.append(f"former members may keep a copy: {view.join_names(former_members)}")
    is_erasure = any(
        erasure.outcome in (DeletionOutcome.ERASED, DeletionOutcome.CLEANED) for erasure in plans
    )
    return [*warnings, _SAVED_COPIES_REMAIN_WARNING] if is_erasure else warnings
