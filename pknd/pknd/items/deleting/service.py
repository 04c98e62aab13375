"""Deletion of items, versions and remarks.

Outside circles, the user's own items go into her trash, and her other work is retracted. In a circle, work
can also go to its trash or be erased for all members.
"""

import sqlite3
from collections.abc import AsyncGenerator, Iterable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import partial

from pkn_protocol.control.items import Retracted, RetractOptions
from pkn_protocol.control.losses import Losses
from pkn_protocol.control.work import (
    RETRACTED,
    AttachmentOutcome,
    DeletionMode,
    Progress,
    RetractedItem,
    RetractRequest,
    RetractSummary,
)
from pkn_protocol.records.ids import cid_text, parse_cid
from pkn_protocol.records.model import Record
from pknd.items.deleting.erasing import Deletion, ErasureService
from pknd.items.deleting.losses import count_losses
from pknd.items.deleting.planner import DeletionPlan, DeletionPlanner, ErasureTarget, FilePlan
from pknd.items.deleting.plans import (
    DeletionOutcome,
    Erasure,
)
from pknd.items.deleting.recent_words import RecentlyErasedWords
from pknd.items.deleting.retract import (
    Retractor,
)
from pknd.items.deleting.word_search import WordSearch
from pknd.items.editing.filing import place_items, save_folder_settings
from pknd.items.publishing.preconditions import WriteConflict, retry_on_conflict
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.write_checks import TransactionStep
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.audience_changes import replacement_of


class DeletionService:
    """Service that deletes items, versions and remarks, by retracting, trashing or erasing them."""

    def __init__(
        self, env: Environment, publisher: Publisher, eraser: ErasureService, retractor: Retractor
    ) -> None:
        self._store = env.store
        self._publisher = publisher
        self.eraser = eraser
        self.retractor = retractor
        self.planner = DeletionPlanner(env, publisher, retractor)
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
    ) -> AsyncGenerator[Progress | RetractSummary]:
        """Delete the items, versions or remarks that `request` selects. Yield progress, then a summary.

        If the call is interrupted, the deletions made so far are not rolled back.
        """
        search = None
        if request.words is not None:
            search = WordSearch(self._store, self._publisher.people, request)
            async for progress in search.run():
                yield progress
        plan = await self.planner.plan(request, search)
        if request.dry_run:
            yield await self._preview(plan, is_single=is_single)
            return
        async with aclosing(self._execute(plan, is_single=is_single)) as events:
            async for event in events:
                yield event

    async def _preview(self, plan: DeletionPlan, *, is_single: bool) -> RetractSummary:
        """Describe what `_execute` would do."""
        [summary] = [
            event
            async for event in self._retract(plan, is_single=is_single)
            if isinstance(event, RetractSummary)
        ]
        search = plan.search
        erased = [*search.private_texts, *search.folders] if search else []
        for target in reversed(plan.erasures):
            losses = await self._store.read(partial(count_losses, records=target.plan.dropped))
            erased.append(self._describe_target(target, target.plan, losses, None))
        summary = _summarise(plan, summary, erased, _outcomes_by_id(plan.files), search)
        return replace(summary, shown=" ".join(search.digests) if search else None)

    async def _execute(
        self, plan: DeletionPlan, *, is_single: bool
    ) -> AsyncGenerator[Progress | RetractSummary]:
        async for event in self._retract(plan, is_single=is_single):
            if isinstance(event, Progress):
                yield event
            else:
                summary = event
        await self._delete_annexes(plan)
        files = _outcomes_by_id(plan.annexes)
        search = plan.search
        erased = list[RetractedItem]()
        if search:
            erased += await self._clean_private_texts(search)
            erased += await self._clean_folders(search)
        # The originals of moved items are last in the list. They are deleted first, since a second call would
        # not find them. A transcript returns with its recording only if it was not trashed before it.
        targets = list(reversed(plan.erasures))
        targets.sort(key=lambda target: target.is_transcript)
        for number, target in enumerate(targets):
            yield Progress(number, len(plan.erasures), target.title)
            erased += await self._erase_target(target, plan.request, files)
        if plan.drops_records or (search and erased):
            await self._store.erase_traces()
            if search is not None:
                search = WordSearch(self._store, self._publisher.people, plan.request, is_verification=True)
                async for progress in search.run():
                    yield progress
        yield _summarise(plan, summary, erased, files, search)

    async def _retract(
        self, plan: DeletionPlan, *, is_single: bool
    ) -> AsyncGenerator[Progress | RetractSummary]:
        """Pass the user's own work to the retractor. A summary comes last, also if there is none."""
        if not plan.retractions:
            yield RetractSummary((), len(self._publisher.people.trusted), plan.request.dry_run)
            return
        async for event in self.retractor.retract_many(plan.retractions, plan.request, is_single=is_single):
            yield event

    async def _delete_annexes(self, plan: DeletionPlan) -> None:
        retracted_ids = {cid_text(retraction.item) for retraction in plan.retractions}
        remaining = (annex for annex in plan.annexes if annex[0].id not in retracted_ids)
        if deletions := _collect_deletions(remaining):
            await self._publisher.commit(await self.eraser.build_records(deletions))

    async def _clean_private_texts(self, search: WordSearch) -> list[RetractedItem]:
        """Erase the words from what only the user has, and remember them for what an open editor saves.

        This comes first, since an item's new version repeats its properties.
        """
        cleaned = search.private_texts
        search.remember_words(self.erased_words)
        if cleaned:
            await self._store.write(search.clean_drafts)
            await self._publisher.commit_plan(search.plan_private_parts)
        return cleaned

    async def _clean_folders(self, search: WordSearch) -> list[RetractedItem]:
        """Rename and retitle folders, before an item's new version repeats its folder's name.

        The second search reports any folder that keeps the words.
        """
        changes = search.folder_changes
        await save_folder_settings(self._store, self._publisher, changes.folders)
        async for _ in place_items(self._store, self._publisher, changes.items):
            pass
        return search.folders

    async def erase(
        self, plan: Erasure, *, erases_others: bool = False, moved: bool = False
    ) -> tuple[Record, list[AttachmentOutcome]]:
        """Carry out an erasure plan. In the same commit, delete the files that the erasure leaves unused."""

        def read(db: sqlite3.Connection) -> tuple[list[FilePlan], TransactionStep | None]:
            files = self.planner.plan_unused_attachments(db, plan.lost_records, erases_others=erases_others)
            if plan.erases_whole_item and not moved:
                files += self.planner.plan_annexes(db, [plan.state.item], erases_others=erases_others)
            if not plan.erases_whole_item:
                return files, None
            return files, self.retractor.prepare_fingerprints(db, plan.state.item)

        files, store_fingerprints = await self._store.read(read)
        record = await self.eraser.write(plan, store_fingerprints, _collect_deletions(files))
        return record, [outcome for outcome, _ in files]

    async def _erase_target(
        self, target: ErasureTarget, request: RetractRequest, files: dict[str, AttachmentOutcome]
    ) -> list[RetractedItem]:
        """Trash or erase one target. After a write conflict, plan again and retry.

        For each attachment that the deletion leaves unused, an outcome is added to `files`.
        """
        plans = [target.plan]
        erases_others = request.mode is DeletionMode.ERASE

        async def write() -> list[RetractedItem]:
            plan = plans.pop() if plans else await self._store.read(target.replan)
            if plan is None and request.words is not None:
                return []  # The second search reports the words that stay.
            if plan is None or plan.outcome is not target.plan.outcome:
                raise WriteConflict(f"{target.title!r} has just changed")
            losses = await self._store.read(partial(count_losses, records=plan.dropped))
            record, outcomes = await self.erase(plan, erases_others=erases_others, moved=request.moved)
            files.update((outcome.id, outcome) for outcome in outcomes)
            return [self._describe_target(target, plan, losses, record)]

        return await retry_on_conflict(write)

    def _describe_target(
        self, target: ErasureTarget, plan: Erasure, losses: Losses, record: Record | None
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


def _outcomes_by_id(files: Iterable[FilePlan]) -> dict[str, AttachmentOutcome]:
    return {outcome.id: outcome for outcome, _ in files}


def _summarise(
    plan: DeletionPlan,
    retracted: RetractSummary,
    erased: Sequence[RetractedItem],
    erased_files: Mapping[str, AttachmentOutcome],
    search: WordSearch | None,
) -> RetractSummary:
    """Join the retractions and the erasures in one summary. `search` is the last search for the words."""
    transcripts = {target.ref for target in plan.erasures if target.is_transcript}
    results = sorted((*reversed(erased), *retracted.items), key=lambda result: result.id in transcripts)
    files = (*retracted.attachments, *erased_files.values())
    lost_files = Losses(files=sum(file.outcome == RETRACTED for file in files))
    warnings = [*(search.warnings if search else plan.problems), *plan.warnings]
    return replace(
        retracted,
        items=tuple(results),
        attachments=files,
        losses=sum((result.losses for result in results if result.losses), lost_files),
        left=search.leftovers if search else (),
        warnings=tuple(warnings),
    )


def _collect_deletions(files: Iterable[FilePlan]) -> list[Deletion]:
    # An annex may be an orphan too.
    return list({outcome.id: deletion for outcome, deletion in files if deletion}.values())


def _find_successor(db: sqlite3.Connection, result: RetractedItem) -> str | None:
    successor = replacement_of(db, parse_cid(result.id)) if result.act == RETRACTED else None
    return None if successor is None else cid_text(successor)
