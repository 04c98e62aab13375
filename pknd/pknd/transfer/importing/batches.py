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
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.library.editing.file_merges import merge_with_edits
from pknd.library.publishing.analysis import TextAnalysis
from pknd.library.publishing.drafts import analysis_input_of
from pknd.library.publishing.publisher import Publisher, SignedDraft, UnsignedVersion
from pknd.library.sources.file_versions import with_source_hash
from pknd.library.sources.planning import FilePlan, draft_file_version
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.imports import add_imported_items, begin_import
from pknd.transfer.importing.analysis_pool import AnalysisPool
from pknd.transfer.importing.placing import Placing
from pknd.transfer.importing.relinking import targets_of
from pknd.transfer.importing.scan import ImportScan, failure

BATCH = 256
"""Files that are stored together: one transaction and one fsync."""
BATCH_BYTES = 6 * 1024 * 1024
_MAX_UNGROUPED_FILES = 3
"""A team's home lists so few imported files one by one."""


@dataclass(slots=True)
class Written:
    """Progress of an import. `stored` are numbers of files whose version is on disk."""

    stored: set[int] = field(default_factory=set)
    failed: dict[int, FailedFile] = field(default_factory=dict)
    notes: list[FileNote] = field(default_factory=list)
    is_volume_full: bool = False


@dataclass(frozen=True, slots=True)
class _Drafted:
    """Batch whose analysis has begun: by number the files, and their drafts with a notice for the user."""

    parsed: dict[int, ParsedContent]
    drafts: dict[int, tuple[UnsignedVersion, str | None]]
    analysed: Iterator[TextAnalysis]


class BatchWriter:
    """Writer of the planned files of one import. `traces`: as in `UnsignedVersion`."""

    def __init__(
        self,
        env: Environment,
        publisher: Publisher,
        pool: AnalysisPool,
        scan: ImportScan,
        plans: Mapping[int, FilePlan],
        placing: Placing,
        *,
        traces: bool,
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._pool = pool
        self._scan = scan
        self._plans = plans
        self._placing = placing
        self._traces = traces
        self._run: int | None = None
        self._handles: dict[int, bytes] = {}
        self.done = Written()
        for_teams = sum(name_in(one.audience) is not None for one in plans.values())
        self.mark = env.random_bytes(MARK_BYTES) if for_teams > _MAX_UNGROUPED_FILES else None
        """The field `batch`, which is the same in all new items that teams get from this import."""

    async def write(self, roots: Sequence[Path]) -> AsyncGenerator[Progress, None]:
        """Write all files. A full volume ends it; what is stored by then stays."""
        plans, done = self._plans, self.done
        if not plans:
            return
        batches = await asyncio.to_thread(self._batches)
        writing: asyncio.Future[None] | None = None
        try:
            following = await asyncio.to_thread(self._draft, batches[0])
            for at, batch in enumerate(batches, 1):
                drafted = following
                if at < len(batches):
                    following = await asyncio.to_thread(self._draft, batches[at])
                made = await asyncio.to_thread(self._sign, drafted)
                if writing is not None:
                    await writing
                    yield Progress(len(done.stored), len(plans), shown(plans[batch[0]].file.path))
                if self._run is None and any(one.draft.item is None for one in made.values()):
                    begin = partial(begin_import, began=self._env.now(), paths=roots)
                    self._run = await self._env.store.write(begin)
                writing = asyncio.ensure_future(self._store(made))
            if writing is not None:
                await writing
            yield Progress(len(plans), len(plans), "")
        except DomainError as error:
            if error.code != ErrorCode.NO_ROOM:
                raise
            if writing is not None:
                await asyncio.gather(writing, return_exceptions=True)
            for number, plan in plans.items():
                if number not in done.stored and number not in done.failed:
                    done.failed[number] = failure(plan.file.path, _no_room(error))
            done.is_volume_full = True
        finally:
            if writing is not None:
                # What was handed over is finished, also when nobody listens any more.
                await asyncio.gather(writing, return_exceptions=True)

    def _batches(self) -> list[list[int]]:
        files = self._scan.files
        batches: list[list[int]] = []
        size = BATCH_BYTES
        for number in signing_order({number: files[number].links for number in self._plans}):
            if size >= BATCH_BYTES or len(batches[-1]) >= BATCH:
                batches.append([])
                size = 0
            batches[-1].append(number)
            size += files[number].size
        return batches

    def _draft(self, batch: Sequence[int]) -> _Drafted:
        """Draft the next versions of some files, and begin their analysis; blocking."""
        scan, store, lang = self._scan, self._env.store, self._publisher.default_lang
        parsed = {}
        for number in batch:
            plan, path = self._plans[number], scan.path(number)
            try:
                one = self._publisher.with_media_details(scan.parsed_content(number))
                is_new_file = plan.source is None and plan.file.path == path
                is_tagged = is_new_file and number not in self._placing.nameless
                parsed[number] = scan.folders.filed(path, one) if is_tagged else one
            except DomainError as error:
                self.done.failed[number] = failure(path, error)
        drafts = store.read_blocking(
            lambda db: {
                number: draft_file_version(
                    db, store.files, self._plans[number], one, self._publisher.people, default_lang=lang
                )
                for number, one in parsed.items()
            }
        )
        wordings = []
        for number, (draft, _) in list(drafts.items()):
            try:
                wordings.append(analysis_input_of(draft.content, lang))
            except DomainError as error:
                self.done.failed[number] = failure(scan.path(number), error)
                del drafts[number]
        analysed = self._pool.analyse(wordings)
        return _Drafted(parsed, drafts, analysed)

    def _sign(self, batch: _Drafted) -> dict[int, SignedDraft]:
        """Sign a batch; blocking."""
        scan, done = self._scan, self.done
        made: dict[int, SignedDraft] = {}
        for (number, (draft, note)), analysed in zip(batch.drafts.items(), batch.analysed, strict=True):
            path = self._plans[number].file.path
            handle = self._handles.pop(number, None)
            targets = targets_of(scan, number, self._handle)
            draft = with_source_hash(draft.with_fields(path=self._placing.paths.get(number)))
            if self.mark and draft.item is None and name_in(draft.audience):
                draft = replace(draft, batch=self.mark)
            if targets or handle or self._traces:
                draft = replace(draft, targets=targets, keep_metadata=self._traces).with_fields(handle=handle)
            is_converted = scan.converted.conversions.is_page(scan.path(number))
            kind = draft.parsed.kind
            if (self._plans[number].as_page and kind is ItemKind.NOTE) or (
                is_converted and kind is ItemKind.FILE
            ):
                draft = replace(draft, parsed=replace(draft.parsed, kind=ItemKind.PAGE))
            if listed := scan.teams.listed.get(scan.path(number)):
                draft = replace(draft, is_attached=listed.attached and draft.item is None)
            elif (
                draft.item is None
                and not is_converted
                and (
                    scan.files[number].readers.embedding_audiences
                    or scan.sites.is_contents(scan.path(number))
                )
            ):
                draft = replace(draft, is_attached=True)
            try:
                one = self._publisher.sign_analysed(draft, analysed)
            except DomainError as error:
                done.failed[number] = failure(path, error)
                continue
            if number in scan.linked:
                scan.items[number] = one.record.item_id
            made[number] = one
            # The hidden parts of a document are found only now, and matter only if it is shared.
            late = [one for one in draft.parsed.warnings if one not in scan.files[number].notes]
            notes = (note, draft.parsed.missing_text, *(() if draft.audience == PRIVATE else late))
            done.notes += [FileNote(shown(path), said) for said in notes if said]
        self._publisher.check_room(list(made.values()))
        return made

    def _handle(self, number: int) -> bytes:
        """Name a file that is no item yet."""
        if number not in self._plans:
            return NOWHERE
        return self._handles.setdefault(number, self._env.random_bytes(HANDLE_BYTES))

    async def _store(self, made: dict[int, SignedDraft]) -> None:
        """Store a batch, and note its new items as those of this import."""
        if not made:
            return

        def refused(version: SignedDraft, error: DomainError) -> None:
            number = next(number for number, one in made.items() if one is version)
            self.done.failed[number] = failure(self._plans[number].file.path, error)
            if made.pop(number).draft.item is None:
                self._scan.items.pop(number, None)

        def in_transaction(db: sqlite3.Connection) -> None:
            if self._run is not None:
                add_imported_items(
                    db, self._run, [one.record.id for one in made.values() if one.draft.item is None]
                )

        await self._publisher.commit(list(made.values()), in_transaction=in_transaction, on_refused=refused)
        self.done.stored.update(made)
        if later := {number: one.record for number, one in made.items() if one.draft.item is not None}:
            forked = await self._env.store.read(
                lambda db: [
                    number for number, one in later.items() if len(state_of(db, one.item_id).heads) > 1
                ]
            )
            for number in forked:
                if said := await merge_with_edits(self._env, self._publisher, later[number].id):
                    self.done.notes.append(FileNote(shown(self._plans[number].file.path), said))


def _no_room(error: DomainError) -> DomainError:
    """Word the error for each file that was not imported."""
    return DomainError(error.code, "not imported, the volume is full", "free some space and import again")


def signing_order(links: Mapping[int, Sequence[object]]) -> list[int]:
    """Order files so that a link's target is signed before the link. `links` has the targets of each file.

    An item's id is the digest of its first version. Notes that link in a cycle must use handles instead,
    which earlier releases do not read. This order needs few of them.
    """
    waiting = {
        number: {to for to in targets if to in links and to != number}
        for number, targets in links.items()
        if targets
    }
    linked_by: dict[object, list[int]] = {}
    for number, targets in waiting.items():
        for target in targets:
            linked_by.setdefault(target, []).append(number)
    # The first of a cycle is the one that most wait for.
    wanted = sorted(
        (number for number in waiting if number in linked_by), key=lambda n: (-len(linked_by[n]), n)
    )
    ready = deque(number for number in links if not waiting.get(number))
    ordered: dict[int, None] = {}
    first = iter(wanted)
    while len(ordered) < len(links):
        if not ready:
            ready.append(next(number for number in first if number not in ordered))
        number = ready.popleft()
        if number in ordered:
            continue
        ordered[number] = None
        for other in linked_by.get(number, ()):
            waiting[other].discard(number)
            if not waiting[other] and other not in ordered:
                ready.append(other)
    return list(ordered)
