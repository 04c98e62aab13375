"""Second pass of an import: files become records, batch after batch.

Three batches are in progress at a time. One is analysed, the one before it is signed, and the one before that
is stored.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections import deque
from collections.abc import AsyncGenerator, Iterator, Mapping, Sequence
from dataclasses import field, replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.work import FailedFile, FileNote, Progress
from pkn_protocol.records.batches import BATCH_BYTES as MARK_BYTES
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import HANDLE_BYTES, NOWHERE
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.library.editing.file_merges import merge_with_edits
from pknd.library.publishing.analysis import TextAnalysis
from pknd.library.publishing.drafts import analysis_input_of
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.version_drafts import SignedDraft, UnsignedVersion
from pknd.library.sources.file_versions import with_source_hash
from pknd.library.sources.planning import FilePlan, draft_file_version
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.imports import add_imported_items, begin_import
from pknd.transfer.importing.analysis_pool import AnalysisPool
from pknd.transfer.importing.folder_planning import FolderPlan
from pknd.transfer.importing.relinking import link_targets
from pknd.transfer.importing.scan import ImportScan, describe_failure

BATCH_FILES = 256
"""Files that are stored together: one transaction and one fsync."""
BATCH_BYTES = 6 * 1024 * 1024
_MAX_UNGROUPED_FILES = 3
"""A team's home page lists up to this many imported files one by one."""


@dataclass(slots=True)
class WriteProgress:
    """Progress of an import's writing. `stored` has the numbers of the files whose versions are on disk."""

    stored: set[int] = field(default_factory=set)
    failed: dict[int, FailedFile] = field(default_factory=dict)
    notes: list[FileNote] = field(default_factory=list)
    is_volume_full: bool = False


@dataclass(frozen=True, slots=True)
class _DraftedBatch:
    """Batch whose analysis has begun. Contents and drafts are keyed by file number.

    A draft may come with a notice for the user.
    """

    parsed: dict[int, ParsedContent]
    drafts: dict[int, tuple[UnsignedVersion, str | None]]
    analysed: Iterator[TextAnalysis]


class BatchWriter:
    """Writer of the planned files of one import. With `keep_metadata`, files keep their camera metadata."""

    def __init__(
        self,
        env: Environment,
        publisher: Publisher,
        pool: AnalysisPool,
        scan: ImportScan,
        plans: Mapping[int, FilePlan],
        folder_plan: FolderPlan,
        *,
        keep_metadata: bool,
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._pool = pool
        self._scan = scan
        self._plans = plans
        self._folder_plan = folder_plan
        self._keep_metadata = keep_metadata
        self._import_id: int | None = None
        self._handles: dict[int, bytes] = {}
        self.progress = WriteProgress()
        team_file_count = sum(name_in(plan.audience) is not None for plan in plans.values())
        self.batch_id = env.random_bytes(MARK_BYTES) if team_file_count > _MAX_UNGROUPED_FILES else None
        """The field `batch`, which is the same in all new items that teams get from this import."""

    async def write(self, roots: Sequence[Path]) -> AsyncGenerator[Progress, None]:
        """Write all files, and yield progress. A full volume stops the writing, and stored files stay."""
        plans = self._plans
        progress = self.progress
        if not plans:
            return
        batches = await asyncio.to_thread(self._split_into_batches)
        store_task: asyncio.Future[None] | None = None
        try:
            next_drafted = await asyncio.to_thread(self._draft_batch, batches[0])
            for next_index, batch in enumerate(batches, 1):
                drafted = next_drafted
                if next_index < len(batches):
                    next_drafted = await asyncio.to_thread(self._draft_batch, batches[next_index])
                signed_drafts = await asyncio.to_thread(self._sign_batch, drafted)
                if store_task is not None:
                    await store_task
                    yield Progress(len(progress.stored), len(plans), format_path(plans[batch[0]].file.path))
                if self._import_id is None and any(
                    signed.draft.item is None for signed in signed_drafts.values()
                ):
                    begin = partial(begin_import, began=self._env.now(), paths=roots)
                    self._import_id = await self._env.store.write(begin)
                store_task = asyncio.ensure_future(self._store_batch(signed_drafts))
            if store_task is not None:
                await store_task
            yield Progress(len(plans), len(plans), "")
        except DomainError as error:
            if error.code != ErrorCode.NO_ROOM:
                raise
            if store_task is not None:
                await asyncio.gather(store_task, return_exceptions=True)
            for number, plan in plans.items():
                if number not in progress.stored and number not in progress.failed:
                    progress.failed[number] = describe_failure(plan.file.path, _volume_full_error(error))
            progress.is_volume_full = True
        finally:
            if store_task is not None:
                # Finish the batch that is being stored, even if the caller has stopped listening.
                await asyncio.gather(store_task, return_exceptions=True)

    def _split_into_batches(self) -> list[list[int]]:
        files = self._scan.files
        batches: list[list[int]] = []
        size = BATCH_BYTES
        for number in signing_order({number: files[number].links for number in self._plans}):
            if size >= BATCH_BYTES or len(batches[-1]) >= BATCH_FILES:
                batches.append([])
                size = 0
            batches[-1].append(number)
            size += files[number].size
        return batches

    def _draft_batch(self, batch: Sequence[int]) -> _DraftedBatch:
        """Draft the next versions of some files, and begin their analysis; blocking."""
        scan = self._scan
        store = self._env.store
        lang = self._publisher.default_lang
        parsed = {}
        for number in batch:
            plan = self._plans[number]
            path = scan.path(number)
            try:
                content = self._publisher.with_media_details(scan.parsed_content(number))
                is_new_file = plan.source is None and plan.file.path == path
                is_tagged = is_new_file and number not in self._folder_plan.without_folder_names
                parsed[number] = scan.vault_folders.with_folder_tag(path, content) if is_tagged else content
            except DomainError as error:
                self.progress.failed[number] = describe_failure(path, error)
        drafts = store.read_blocking(
            lambda db: {
                number: draft_file_version(
                    db, store.files, self._plans[number], content, self._publisher.people, default_lang=lang
                )
                for number, content in parsed.items()
            }
        )
        wordings = []
        for number, (draft, _) in list(drafts.items()):
            try:
                wordings.append(analysis_input_of(draft.content, lang))
            except DomainError as error:
                self.progress.failed[number] = describe_failure(scan.path(number), error)
                del drafts[number]
        analysed = self._pool.analyse(wordings)
        return _DraftedBatch(parsed, drafts, analysed)

    def _sign_batch(self, batch: _DraftedBatch) -> dict[int, SignedDraft]:
        """Sign a batch; blocking."""
        scan = self._scan
        progress = self.progress
        signed_drafts: dict[int, SignedDraft] = {}
        for (number, (draft, notice)), analysed in zip(batch.drafts.items(), batch.analysed, strict=True):
            path = self._plans[number].file.path
            handle = self._handles.pop(number, None)
            targets = link_targets(scan, number, self._link_handle_for)
            draft = with_source_hash(draft.with_fields(path=self._folder_plan.paths.get(number)))
            if self.batch_id and draft.item is None and name_in(draft.audience):
                draft = replace(draft, batch=self.batch_id)
            if targets or handle or self._keep_metadata:
                draft = replace(draft, targets=targets, keep_metadata=self._keep_metadata).with_fields(
                    handle=handle
                )
            is_converted = scan.converted.conversions.is_page(scan.path(number))
            kind = draft.parsed.kind
            if (self._plans[number].as_page and kind is ItemKind.NOTE) or (
                is_converted and kind is ItemKind.FILE
            ):
                draft = replace(draft, parsed=replace(draft.parsed, kind=ItemKind.PAGE))
            if team_file := scan.team_files.by_path.get(scan.path(number)):
                draft = replace(draft, is_attached=team_file.attached and draft.item is None)
            elif (
                draft.item is None
                and not is_converted
                and (
                    scan.files[number].rules.embedding_audiences
                    or scan.sites.is_table_of_contents(scan.path(number))
                )
            ):
                draft = replace(draft, is_attached=True)
            try:
                signed = self._publisher.sign_analysed(draft, analysed)
            except DomainError as error:
                progress.failed[number] = describe_failure(path, error)
                continue
            if number in scan.linked:
                scan.items[number] = signed.record.item_id
            signed_drafts[number] = signed
            # The hidden parts of a document are found only now, and matter only if it is shared.
            new_warnings = [
                warning for warning in draft.parsed.warnings if warning not in scan.files[number].notices
            ]
            notices = (
                notice,
                draft.parsed.missing_text,
                *(() if draft.audience == PRIVATE else new_warnings),
            )
            progress.notes += [FileNote(format_path(path), message) for message in notices if message]
        self._publisher.check_room(list(signed_drafts.values()))
        return signed_drafts

    def _link_handle_for(self, number: int) -> bytes:
        """Return the random handle by which links name a file that is not an item yet."""
        if number not in self._plans:
            return NOWHERE
        return self._handles.setdefault(number, self._env.random_bytes(HANDLE_BYTES))

    async def _store_batch(self, signed_drafts: dict[int, SignedDraft]) -> None:
        """Store a batch, and record that its new items belong to this import."""
        if not signed_drafts:
            return

        def on_refused(version: SignedDraft, error: DomainError) -> None:
            number = next(number for number, signed in signed_drafts.items() if signed is version)
            self.progress.failed[number] = describe_failure(self._plans[number].file.path, error)
            if signed_drafts.pop(number).draft.item is None:
                self._scan.items.pop(number, None)

        def in_transaction(db: sqlite3.Connection) -> None:
            if self._import_id is not None:
                add_imported_items(
                    db,
                    self._import_id,
                    [signed.record.id for signed in signed_drafts.values() if signed.draft.item is None],
                )

        await self._publisher.commit(
            list(signed_drafts.values()), in_transaction=in_transaction, on_refused=on_refused
        )
        self.progress.stored.update(signed_drafts)
        if updates := {
            number: signed.record for number, signed in signed_drafts.items() if signed.draft.item is not None
        }:
            forked = await self._env.store.read(
                lambda db: [
                    number
                    for number, record in updates.items()
                    if len(state_of(db, record.item_id).heads) > 1
                ]
            )
            for number in forked:
                if message := await merge_with_edits(self._env, self._publisher, updates[number].id):
                    self.progress.notes.append(FileNote(format_path(self._plans[number].file.path), message))


def _volume_full_error(error: DomainError) -> DomainError:
    """Build the error to report for each file that was not imported because the volume is full."""
    return DomainError(error.code, "not imported, the volume is full", "free some space and import again")


def signing_order(links: Mapping[int, Sequence[object]]) -> list[int]:
    """Order files so that a link's target is signed before the link. `links` has the targets of each file.

    An item's id is the digest of its first version. Notes that link in a cycle must use handles instead,
    which earlier releases do not read. This order needs few of them.
    """
    pending_targets = {
        number: {target for target in targets if target in links and target != number}
        for number, targets in links.items()
        if targets
    }
    linked_by: dict[object, list[int]] = {}
    for number, targets in pending_targets.items():
        for target in targets:
            linked_by.setdefault(target, []).append(number)
    # Break a cycle at the file that most others link to.
    most_linked = sorted(
        (number for number in pending_targets if number in linked_by), key=lambda n: (-len(linked_by[n]), n)
    )
    ready = deque(number for number in links if not pending_targets.get(number))
    ordered: dict[int, None] = {}
    cycle_breakers = iter(most_linked)
    while len(ordered) < len(links):
        if not ready:
            ready.append(next(number for number in cycle_breakers if number not in ordered))
        number = ready.popleft()
        if number in ordered:
            continue
        ordered[number] = None
        for dependant in linked_by.get(number, ()):
            pending_targets[dependant].discard(number)
            if not pending_targets[dependant] and dependant not in ordered:
                ready.append(dependant)
    return list(ordered)
