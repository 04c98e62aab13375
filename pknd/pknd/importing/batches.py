"""The writing of an import: files become records, batch after batch.

Three batches are in progress at a time. One is analysed, the one before it is signed, and the one before that
is stored. `BatchWriter.write` drives these steps, and `signing_order` decides the order of the files.
"""

import asyncio
import sqlite3
from collections import deque
from collections.abc import AsyncGenerator, Callable, Iterator, Mapping, Sequence
from dataclasses import field, replace
from pathlib import Path

from pkn_protocol.amounts import size as format_size
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.steps import NoticeCode
from pkn_protocol.control.work import FailedFile, FileNote, Progress
from pkn_protocol.records.batches import BATCH_BYTES as MARK_BYTES
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.reader_sets import is_for_named_people
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import HANDLE_BYTES, NOWHERE
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.notes.titles import is_generic_title
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.importing.analysis_pool import AnalysisPool
from pknd.importing.document_facts import DocumentFacts
from pknd.importing.other_programs.vault_folders import VaultFolders
from pknd.importing.reporting.sent_copies import sent_copy_notes
from pknd.importing.scan import ImportScan, describe_failure
from pknd.importing.structure.folder_planning import FolderPlan
from pknd.importing.structure.relinking import link_targets
from pknd.items.editing.file_merges import merge_with_edits
from pknd.items.publishing.analysis import TextAnalysis
from pknd.items.publishing.drafts import analysis_input_of
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.version_drafts import SignedDraft, UnsignedVersion
from pknd.items.sources.converted_files import is_word_file
from pknd.items.sources.file_versions import with_source_hash
from pknd.items.sources.planning import FilePlan, draft_file_version
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.sources.imports import add_imported_items, begin_import

BATCH_FILES = 256
"""Files that are stored together: one transaction and one fsync."""
BATCH_BYTES = 6 * 1024 * 1024
"""A batch takes no further file once its files have this size."""
_PROGRESS_SECONDS = 0.25
"""Time between two reports on the copy of a large file."""
_MAX_FILES_LISTED_SINGLY = 3
"""A team's home page lists up to this many imported files one by one."""


OnStored = Callable[[sqlite3.Connection, int, Cid], None]
"""Step for the transaction that stores a file. It gets the file's number and its item."""

_Drafts = dict[int, tuple[UnsignedVersion, str | None]]
"""Drafts by file number, each with an optional notice for the user."""


@dataclass(slots=True)
class WriteProgress:
    """Progress of an import's writing. `stored` has the numbers of the files whose versions are on disk."""

    stored: set[int] = field(default_factory=set)
    failed: dict[int, FailedFile] = field(default_factory=dict)
    notes: list[FileNote] = field(default_factory=list)
    is_volume_full: bool = False


@dataclass(frozen=True, slots=True)
class _DraftedBatch:
    """Batch whose analysis has begun. `analyses` yields one result for each draft, in their order."""

    drafts: _Drafts
    analyses: Iterator[TextAnalysis]


class BatchWriter:
    """Writer of the planned files of one import.

    With `keep_metadata`, files keep their camera metadata. With `keeps_notes`, a team gets notes as notes.
    """

    def __init__(
        self,
        env: Environment,
        publisher: Publisher,
        pool: AnalysisPool,
        documents: DocumentFacts,
        scan: ImportScan,
        plans: Mapping[int, FilePlan],
        folder_plan: FolderPlan,
        *,
        keep_metadata: bool,
        keeps_notes: bool,
        on_stored: OnStored,
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._pool = pool
        self._documents = documents
        self._scan = scan
        self._plans = plans
        self._folder_plan = folder_plan
        self._keep_metadata = keep_metadata
        self._keeps_notes = keeps_notes
        self._on_stored = on_stored
        self._vault_folders = VaultFolders()
        self._import_id: int | None = None
        self._link_handle_by_file: dict[int, bytes] = {}
        self.progress = WriteProgress()
        team_file_count = sum(name_in(plan.audience) is not None for plan in plans.values())
        self.batch_id = env.random_bytes(MARK_BYTES) if team_file_count > _MAX_FILES_LISTED_SINGLY else None
        """The field `batch`, which is the same in all new items that teams get from this import."""
        addressed_count = sum(is_for_named_people(plan.audience) for plan in plans.values())
        self._addressed_batch_id = env.random_bytes(MARK_BYTES) if addressed_count > 1 else None
        """The same for named people, whose inboxes show such items as one line."""

    async def write(self, roots: Sequence[Path]) -> AsyncGenerator[Progress]:
        """Write all files, and yield progress. A full volume stops the writing, and stored files stay."""
        plans = self._plans
        if not plans:
            return
        batches = await asyncio.to_thread(self._split_into_batches)
        store_task: asyncio.Future[None] | None = None
        try:
            next_drafted_batch = await asyncio.to_thread(self._draft_batch, batches[0])
            for next_index, batch in enumerate(batches, 1):
                drafted_batch = next_drafted_batch
                if next_index < len(batches):
                    next_drafted_batch = await asyncio.to_thread(self._draft_batch, batches[next_index])
                signing = asyncio.ensure_future(asyncio.to_thread(self._sign_batch, drafted_batch))
                try:
                    while not (await asyncio.wait([signing], timeout=_PROGRESS_SECONDS))[0]:
                        for copy in list(self._env.store.files.copying.values())[:1]:
                            what = f"{copy.name}: {format_size(copy.done)} of {format_size(copy.total)}"
                            yield Progress(len(self.progress.stored), len(plans), what)
                finally:
                    signing.cancel()
                signed_drafts = signing.result()
                if store_task is not None:
                    await store_task
                    yield Progress(len(self.progress.stored), len(plans), self._shown_path(batch[0]))
                await self._begin_import_if_needed(signed_drafts, roots)
                store_task = asyncio.ensure_future(self._store_batch(signed_drafts))
            if store_task is not None:
                await store_task
            yield Progress(len(plans), len(plans), "")
        except DomainError as error:
            if error.code != ErrorCode.NO_ROOM:
                raise
            if store_task is not None:
                await asyncio.gather(store_task, return_exceptions=True)
            self._fail_remaining_files(error)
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

    async def _begin_import_if_needed(
        self, signed_drafts: Mapping[int, SignedDraft], roots: Sequence[Path]
    ) -> None:
        """Record this import in the store, before its first new item."""
        if self._import_id is None and _new_item_ids(signed_drafts):
            now = self._env.now()
            self._import_id = await self._env.store.write(lambda db: begin_import(db, began=now, paths=roots))

    def _fail_remaining_files(self, error: DomainError) -> None:
        progress = self.progress
        for number in self._plans:
            if number not in progress.stored and number not in progress.failed:
                self._fail_file(number, _volume_full_error(error))
        progress.is_volume_full = True

    def _fail_file(self, number: int, error: DomainError) -> None:
        self.progress.failed[number] = describe_failure(self._plans[number].file.path, error)

    def _shown_path(self, number: int) -> str:
        return format_path(self._plans[number].file.path)

    # Drafting

    def _draft_batch(self, batch: Sequence[int]) -> _DraftedBatch:
        """Draft the next versions of some files, and begin their analysis. Blocking."""
        lang = self._publisher.default_lang
        contents = self._read_contents(batch)
        drafts = self._env.store.read_blocking(lambda db: self._draft_versions(db, contents, lang))
        analysis_inputs = []
        for number, (draft, _) in list(drafts.items()):
            try:
                analysis_inputs.append(analysis_input_of(draft.content, lang))
            except DomainError as error:
                self.progress.failed[number] = describe_failure(self._scan.path(number), error)
                del drafts[number]
        return _DraftedBatch(drafts, self._pool.analyse(analysis_inputs))

    def _read_contents(self, batch: Sequence[int]) -> dict[int, ParsedContent]:
        """Return the contents of a batch's files, and report those that cannot be read. Blocking."""
        scan = self._scan
        contents = {}
        for number in batch:
            plan = self._plans[number]
            path = scan.path(number)
            try:
                file = scan.files[number].file
                content = self._documents.complete(
                    file.path, file.digest, scan.parsed_content(number), keep=False
                )
                is_new_file = plan.source is None and plan.file.path == path
                if number in self._folder_plan.without_folder_names:
                    content = scan.converted.without_folder_tag(path, content)
                elif is_new_file:
                    content = self._vault_folders.with_folder_tag(path, content)
                contents[number] = self._with_folder_title(number, content)
            except DomainError as error:
                self.progress.failed[number] = describe_failure(path, error)
        return contents

    def _with_folder_title(self, number: int, content: ParsedContent) -> ParsedContent:
        """Title a new "Readme" by its folder in the tree, whose name its readers see in any case."""
        is_new = self._plans[number].current_id is None and number in self._folder_plan.retitled
        if not is_new or content.stated_title or not is_generic_title(content.title):
            return content
        name = self._folder_plan.paths.get(number, "").rpartition("/")[2]
        is_attachment = content.text is None or self._scan.verdict(number).shown_by is not None
        return replace(content, title=name) if name and not is_attachment else content

    def _draft_versions(
        self, db: sqlite3.Connection, contents: Mapping[int, ParsedContent], lang: str
    ) -> _Drafts:
        files = self._env.store.files
        drafts: _Drafts = {}
        for number, content in contents.items():
            plan = self._plans[number]
            try:
                self._publisher.check_folder(db, plan.audience, self._folder_plan.paths.get(number, TOP))
            except DomainError as error:
                self._fail_file(number, error)
                continue
            drafts[number] = draft_file_version(
                db, files, plan, content, self._publisher.people, default_lang=lang
            )
        return drafts

    # Signing

    def _sign_batch(self, batch: _DraftedBatch) -> dict[int, SignedDraft]:
        """Sign a batch, and report the files that cannot be signed. Blocking."""
        signed_drafts: dict[int, SignedDraft] = {}
        for (number, (draft, notice)), analysis in zip(batch.drafts.items(), batch.analyses, strict=True):
            draft = self._with_import_fields(number, draft)
            draft = self._with_kind_and_attachment(number, draft).with_origin(ContentOrigin.PLANNED)
            try:
                signed_draft = self._publisher.sign_analysed(draft, analysis)
            except DomainError as error:
                self._fail_file(number, error)
                continue
            if number in self._scan.linked:
                self._scan.items[number] = signed_draft.record.item_id
            signed_drafts[number] = signed_draft
            self._report_notices(number, draft, notice)
        self._publisher.check_room(list(signed_drafts.values()))
        changed_items = {
            self._shown_path(number): draft.item for number, (draft, _) in batch.drafts.items() if draft.item
        }
        if changed_items:
            self.progress.notes += self._env.store.read_blocking(
                lambda db: sent_copy_notes(db, self._publisher.people, changed_items)
            )
        return signed_drafts

    def _with_import_fields(self, number: int, draft: UnsignedVersion) -> UnsignedVersion:
        """Add what only the whole import knows: the file's folder, batch, link targets and handle."""
        handle = self._link_handle_by_file.pop(number, None)
        targets = link_targets(self._scan, number, self._link_handle_for)
        draft = draft.with_fields(path=self._folder_plan.paths.get(number))
        draft = with_source_hash(draft)
        if self.batch_id and draft.item is None and name_in(draft.audience):
            draft = replace(draft, batch=self.batch_id)
        elif draft.item is None and is_for_named_people(draft.audience):
            draft = replace(draft, batch=self._addressed_batch_id)
        if targets or handle or self._keep_metadata:
            draft = replace(draft, targets=targets, keep_metadata=self._keep_metadata)
            draft = draft.with_fields(handle=handle)
        return draft

    def _with_kind_and_attachment(self, number: int, draft: UnsignedVersion) -> UnsignedVersion:
        """Decide whether a file becomes a page, and whether it is only an attachment."""
        scan = self._scan
        path = scan.path(number)
        is_converted = scan.converted.conversions.is_page(path)
        is_note_as_page = self._plans[number].as_page and draft.parsed.kind is Kind.NOTE
        is_file_as_page = is_converted and draft.parsed.kind is Kind.FILE
        if is_note_as_page or is_file_as_page:
            draft = replace(draft, parsed=replace(draft.parsed, kind=Kind.PAGE))

        is_new = draft.item is None
        team_file = scan.team_files.by_path.get(path)
        if team_file:
            return replace(draft, is_attached=team_file.attached and is_new)
        if not is_new or is_converted:
            return draft.with_usual_kind() if is_word_file(path) else draft
        is_shown = scan.verdict(number).shown_by and not scan.is_merely_linked(number, draft.parsed)
        if is_shown or scan.sites.is_table_of_contents(path):
            return replace(draft, is_attached=True)
        draft = replace(draft, is_linked=bool(scan.verdict(number).shown_by))
        return draft if self._keeps_notes else draft.with_usual_kind()

    def _report_notices(self, number: int, draft: UnsignedVersion, notice: str | None) -> None:
        messages = [notice, draft.parsed.missing_text]
        # The hidden parts of a document are found only now, and matter only if it is shared.
        if draft.audience != PRIVATE:
            reported_notices = self._scan.files[number].notices
            messages += [warning for warning in draft.parsed.warnings if warning not in reported_notices]
        self.progress.notes += [
            FileNote(self._shown_path(number), text, lacks_text=NoticeCode.MISSING_TEXT.matches(text))
            for text in messages
            if text
        ]

    def _link_handle_for(self, number: int) -> bytes:
        """Return the random handle by which links name a file that is not an item yet."""
        if number not in self._plans:
            return NOWHERE
        return self._link_handle_by_file.setdefault(number, self._env.random_bytes(HANDLE_BYTES))

    # Storing

    async def _store_batch(self, signed_drafts: dict[int, SignedDraft]) -> None:
        """Store a batch, and record that its new items belong to this import."""
        if not signed_drafts:
            return

        def on_refused(version: SignedDraft, error: DomainError) -> None:
            number = next(number for number, signed in signed_drafts.items() if signed is version)
            self._fail_file(number, error)
            del signed_drafts[number]
            if version.draft.item is None:
                self._scan.items.pop(number, None)

        def in_transaction(db: sqlite3.Connection) -> None:
            if self._import_id is not None:
                add_imported_items(db, self._import_id, _new_item_ids(signed_drafts))
            for number, signed in signed_drafts.items():
                self._on_stored(db, number, signed.record.item_id)

        await self._publisher.commit(
            list(signed_drafts.values()), in_transaction=in_transaction, on_refused=on_refused
        )
        self.progress.stored.update(signed_drafts)
        await self._merge_forks(signed_drafts)

    async def _merge_forks(self, signed_drafts: Mapping[int, SignedDraft]) -> None:
        """Merge each stored update with the edits that were made beside it."""
        updates = {
            number: signed.record for number, signed in signed_drafts.items() if signed.draft.item is not None
        }
        if not updates:
            return

        def find_forked(db: sqlite3.Connection) -> list[int]:
            return [
                number for number, record in updates.items() if len(state_of(db, record.item_id).heads) > 1
            ]

        for number in await self._env.store.read(find_forked):
            message = await merge_with_edits(self._env, self._publisher, updates[number].id)
            if message:
                self.progress.notes.append(FileNote(self._shown_path(number), message))


def signing_order(links: Mapping[int, Sequence[object]]) -> list[int]:
    """Order files so that a link's target is signed before the link. `links` has the targets of each file.

    An item's id is the digest of its first version. Notes that link in a cycle must use handles instead.
    This order needs few of them.
    """
    pending_targets: dict[int, set[object]] = {}
    linking_files_by_target: dict[object, list[int]] = {}
    for number, targets in links.items():
        if not targets:
            continue
        pending_targets[number] = {target for target in targets if target in links and target != number}
        for target in pending_targets[number]:
            linking_files_by_target.setdefault(target, []).append(number)

    # Break a cycle at the file that most others link to.
    candidates = [number for number in pending_targets if number in linking_files_by_target]
    candidates.sort(key=lambda number: (-len(linking_files_by_target[number]), number))
    cycle_breakers = iter(candidates)

    ready = deque(number for number in links if not pending_targets.get(number))
    ordered: dict[int, None] = {}  # a set that keeps its order
    while len(ordered) < len(links):
        if not ready:
            ready.append(next(number for number in cycle_breakers if number not in ordered))
        number = ready.popleft()
        if number in ordered:
            continue
        ordered[number] = None
        for dependant in linking_files_by_target.get(number, ()):
            pending_targets[dependant].discard(number)
            if not pending_targets[dependant] and dependant not in ordered:
                ready.append(dependant)
    return list(ordered)


def _new_item_ids(signed_drafts: Mapping[int, SignedDraft]) -> list[Cid]:
    return [signed.record.id for signed in signed_drafts.values() if signed.draft.item is None]


def _volume_full_error(error: DomainError) -> DomainError:
    """Build the error to report for each file that was not imported because the volume is full."""
    return DomainError(error.code, "not imported, the volume is full", "free some space and import again")
