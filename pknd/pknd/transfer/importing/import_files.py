"""Import of files and folders: repeatable, bounded in memory; bad files are reported and skipped."""

from __future__ import annotations

import asyncio
import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Container, Iterable, Mapping, Sequence
from contextlib import aclosing, nullcontext
from dataclasses import field, replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import joined
from pkn_protocol.control.work import (
    FailedFile,
    FileNote,
    ImportRequest,
    ImportSummary,
    LeftItem,
    PlannedFile,
    Progress,
)
from pkn_protocol.file_formats import STRUCTURED_SUFFIXES, suffix_of
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.base.threads import over, release_free_memory
from pknd.formats.capture.files.folder import FoundFile, waiting_file
from pknd.formats.capture.files.reading import shown
from pknd.library.editing.filing import move_to_folders
from pknd.library.publishing.publisher import Publisher
from pknd.library.sources.canonical_paths import ZIPPED_FOLDERS, canonical_path
from pknd.library.sources.erased_words import ERASED_NOTICE
from pknd.library.sources.planning import FilePlan, plan_as_page, plan_file
from pknd.social.circles.read_only import check_writer
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.sources.kept_back import remember_kept_back
from pknd.storage.store.sources.source_files import (
    Source,
    SourceFile,
    mark_maybe_retracted,
    move_source,
    put_sources,
    relocate_sources,
    source_at,
    update_source_details,
)
from pknd.storage.store.sources.standalone import mark_standalone
from pknd.transfer.importing.account import account_of
from pknd.transfer.importing.analysis_pool import AnalysisPool
from pknd.transfer.importing.batches import BatchWriter
from pknd.transfer.importing.continuing import continue_items, leave_in_place
from pknd.transfer.importing.converted_exports import ConvertedExports
from pknd.transfer.importing.doubted_files import DOUBTED, find_doubted
from pknd.transfer.importing.exports import ExportConverter, join_exports
from pknd.transfer.importing.file_selection import SelectedFiles, ignored_files, waiting_folders, walk_of
from pknd.transfer.importing.kept_files import KeptFiles
from pknd.transfer.importing.left_behind import leave_notices, left_for, replaced_versions
from pknd.transfer.importing.missing_files import gone_from
from pknd.transfer.importing.older_sources import renew_sources
from pknd.transfer.importing.ordering import order_tree
from pknd.transfer.importing.placing import Placer, Placing
from pknd.transfer.importing.relinking import dead_links, may_lack_links, relink
from pknd.transfer.importing.remembering import folder_entries, loose_entries, new_rows
from pknd.transfer.importing.scan import ImportScan, ScannedFile, begin_scan, failure
from pknd.transfer.importing.team_wikis import restore_wikis
from pknd.transfer.importing.withheld import kept_narrow, uncovered_pictures, withheld_files

_READ_AT_ONCE = 128
_MANY_FILES = 5000
MAX_FILES = 1_000_000
_WITHDRAWN = "a page with its name and title was moved to other readers; share that one to undo the move"


@dataclass(slots=True)
class _Planned:
    """Plan of an import: `new` files by number, `late` ones whose version may lack a link, and notices on
    others."""

    new: dict[int, FilePlan] = field(default_factory=dict)
    same: dict[int, FilePlan] = field(default_factory=dict)
    late: list[int] = field(default_factory=list)
    skipped: list[FileNote] = field(default_factory=list)
    left: dict[int, LeftItem] = field(default_factory=dict)
    elsewhere: set[Path] = field(default_factory=set)
    placing: Placing = field(default_factory=Placing)
    doubted: list[SourceFile] = field(default_factory=list)
    continued: dict[int, FileNote] = field(default_factory=dict)
    unconfirmed: list[FileNote] = field(default_factory=list)

    def add(self, number: int, plan: FilePlan, *, again: bool) -> None:
        """Sort a file by its plan, which replaces any earlier one."""
        self.new.pop(number, None)
        if plan.moved_from is not None:
            self.elsewhere.add(plan.moved_from)
        if plan.is_same:
            self.same[number] = plan
        elif plan.is_erased and not again:
            self.skipped.append(FileNote(shown(plan.file.path), ERASED_NOTICE))
        else:
            self.new[number] = plan
            if (left := plan.describe_old_item()) is not None:
                self.left[number] = left

    @property
    def cautions(self) -> tuple[FileNote, ...]:
        plans = (*self.new.values(), *self.same.values())
        return (
            *(FileNote(shown(one.file.path), ERASED_NOTICE) for one in self.new.values() if one.is_erased),
            *(FileNote(shown(one.file.path), one.caution) for one in plans if one.caution),
        )


class Importer:
    def __init__(self, env: Environment, publisher: Publisher, config: ConfigFile) -> None:
        self._env = env
        self._publisher = publisher
        self._config = config
        self._turn = asyncio.Lock()
        self._exports = ExportConverter(env, publisher.check_free_bytes)

    @property
    def people(self) -> PeopleView:
        """The people and circles for whom files can be."""
        return self._publisher.people

    async def run(
        self,
        request: ImportRequest,
        chosen: SelectedFiles | None = None,
        unread: Mapping[Path, OSError] | None = None,
    ) -> AsyncGenerator[Progress | ImportSummary, None]:
        """Import, with progress events and the summary last. All files are read first, then written. Exports
        of other programs are written out before. The named files `unread` wait.

        One import writes at a time, since two could make two items of one file.
        """
        async with (
            nullcontext() if request.dry_run else self._turn,
            aclosing(self._run(request, chosen, ConvertedExports(unread=dict(unread or {})))) as steps,
        ):
            async for step in steps:
                yield step

    async def _run(
        self, request: ImportRequest, chosen: SelectedFiles | None, converted: ConvertedExports
    ) -> AsyncGenerator[Progress | ImportSummary, None]:
        for path in request.paths:
            if not Path(path).is_absolute():
                raise DomainError(ErrorCode.BAD_REQUEST, f"the path {str(path)!r} is not absolute")
        if request.audience is not None:
            request = replace(request, audience=find_audience(self._publisher.people, request.audience))
            if request.widen is None and chosen is None:
                # Earlier clients ask the user themselves, and do not send the answer.
                request = replace(request, widen=True)
        request = await asyncio.to_thread(_respelled, request)
        pool, summary = AnalysisPool(), None
        try:
            # A followed folder is never an export: its files change one by one.
            named = [Path(path) for path in request.paths if chosen is None and not request.as_followed]
            writing = self._exports.write_out(named, converted, request)
            async with aclosing(writing), aclosing(self._import(request, converted, pool, chosen)) as steps:
                async for progress in writing:
                    yield progress
                async for step in steps:
                    if isinstance(told := converted.told(step), ImportSummary):
                        summary = told
                    else:
                        yield told
        finally:
            try:
                await over(asyncio.ensure_future(asyncio.to_thread(pool.close)))
            finally:
                await over(asyncio.ensure_future(asyncio.to_thread(converted.conversions.remove)))
                await self._exports.close(converted, is_kept=request.dry_run and summary is not None)
        if summary is not None:
            if summary.imported + summary.unchanged >= _MANY_FILES:
                await asyncio.to_thread(release_free_memory)
            yield summary

    async def _import(
        self,
        request: ImportRequest,
        converted: ConvertedExports,
        pool: AnalysisPool,
        chosen: SelectedFiles | None,
    ) -> AsyncGenerator[Progress | ImportSummary, None]:
        await renew_sources(self._env, keep_metadata=self._publisher.keep_metadata)
        named = [Path(path) for path in request.paths]
        request = converted.request(request)
        walked = walk_of(request) if chosen is None else chosen.found
        found = await asyncio.to_thread(list, walked)
        if len(found) > MAX_FILES:
            raise DomainError(ErrorCode.TOO_LARGE, f"{len(found)} files; at most {MAX_FILES} at once")
        files = [one.path for one in found if one.problem is None and one.ignored is None]
        left_out = [one for one in found if one.problem is not None or one.ignored is not None]
        left_out += [waiting_file(path, path.parent, error) for path, error in converted.unread.items()]
        del found
        roots = [Path(path) for path in request.paths]
        people = self._publisher.people
        if chosen is None:
            check_writer(people, request.audience)
        default = self._config.config.default_audience if chosen is None else chosen.usual
        scan = await self._env.store.read(
            lambda db: begin_scan(
                db, roots, people=people, request=request, default=default, converted=converted
            )
        )
        if chosen is not None:
            scan.keeps, scan.renamed, scan.doubted = chosen.keeps, chosen.renamed, chosen.doubted
        scan.is_followed = chosen is not None or request.as_followed
        if not request.dry_run:
            await self._remember(left_out)
        conversions, omissions = converted.conversions, converted.omissions
        files = await asyncio.to_thread(conversions.without_machinery, files, set(named), omissions)
        wanted = await asyncio.to_thread(
            lambda: [
                one
                for one in converted.convertible(files)
                if not (scan.sites.holds_back(one) or one in scan.teams.listed)
            ]
        )
        converting = conversions.convert(
            self._env, self._publisher.media, wanted, omissions, asked=request.pages
        )
        async with aclosing(converting):
            async for progress in converting:
                yield progress
        files += conversions.attached
        traces = request.keep_metadata or self._publisher.keep_metadata
        for at in range(0, len(files), _READ_AT_ONCE):
            part = files[at : at + _READ_AT_ONCE]
            await asyncio.to_thread(
                self._env.store.read_blocking, partial(scan.read, files=self._env.store.files, paths=part)
            )
            if not request.dry_run:
                # Processes start while the other files are read.
                await asyncio.to_thread(pool.expect, scan.new_chars * len(files) // (at + len(part)))
            yield Progress(at + len(part), None, shown(part[-1]))
        kept, store = KeptFiles(scan, request, chosen), self._env.store
        following = partial(scan.follow_texts, files=store.files, earlier=chosen.moves if chosen else {})
        await asyncio.to_thread(store.read_blocking, following)
        await asyncio.to_thread(store.read_blocking, kept.look_up)
        if chosen is not None:
            await asyncio.to_thread(_leave_changed, scan, chosen)
        await asyncio.to_thread(scan.add_left_out, [*left_out, *(chosen.left_out if chosen else ())])
        planned = await asyncio.to_thread(self._plan, scan, request, kept)
        withheld = await asyncio.to_thread(withheld_files, scan, people, refuses=chosen is None)
        uncovered = uncovered_pictures(scan, planned.new)
        writer = BatchWriter(
            self._env,
            self._publisher,
            pool,
            scan,
            planned.new,
            planned.placing,
            traces=request.keep_metadata,
        )
        done, linked, since = writer.done, 0, self._env.now()
        replaced = await self._env.store.read(lambda db: replaced_versions(db, planned.new, people))
        if request.dry_run and chosen is None:
            for seen, (number, one) in enumerate(planned.new.items(), 1):
                if one.audience != PRIVATE and suffix_of(one.file.path.name) in STRUCTURED_SUFFIXES:
                    done.notes += await asyncio.to_thread(_hidden_parts, scan, number, self._publisher)
                    yield Progress(seen, len(planned.new), shown(one.file.path))
        if not request.dry_run:
            if kept.has_changes:
                await store.write(partial(kept.keep, now=self._env.now()))
            # First, since the doubt may come from the items that are noted next.
            if planned.doubted:
                await self._env.store.write(partial(mark_maybe_retracted, files=planned.doubted))
            if scan.returned is not None and (found_again := scan.returned.matched_sources):
                await self._env.store.write(lambda db: put_sources(db, found_again))
            async for progress in self._move(planned.placing):
                yield progress
            if scan.sites.addresses.has_changed:
                await self._env.store.write(scan.sites.addresses.keep)
            if moved := _relocated(scan):
                await store.write(partial(relocate_sources, moved=moved))
            await self._note_same(planned)
            async with aclosing(writer.write(named)) as steps:
                async for progress in steps:
                    yield progress
            await self._note_standalone(scan, set(named), done.stored)
            late = [] if done.is_volume_full else planned.late
            async for step in relink(self._env, self._publisher, scan, late):
                linked += step.linked
                done.notes += [_not_linked(path, error) for path, error in step.failed]
                yield Progress(step.seen, len(late), "links")
            replaced = {} if done.is_volume_full else replaced
            pairs = [(planned.new[number], old) for number, old in replaced.items() if number in done.stored]
            async for progress in leave_notices(self._env.store, self._publisher, pairs):
                yield progress
            books = [] if done.is_volume_full else [*named, *(ZIPPED_FOLDERS if converted.exports else ())]
            is_named = request.pages and not planned.placing.nameless
            ordering = order_tree(
                self._env, self._publisher, scan, books, since, makes_folders=is_named, batch=writer.mark
            )
            wikis = restore_wikis(self._env, self._publisher, converted, writer.mark)
            for work in (ordering, wikis) if books else ():
                async with aclosing(work):
                    async for said in work:
                        if isinstance(said, Progress):
                            yield said
                        else:
                            done.notes.append(said)
        gone, more = await asyncio.to_thread(
            gone_from,
            self._env,
            converted.others(roots) if chosen is None else (),
            [*files, *(one.path for one in left_out)],
            planned.elsewhere.union(scan.moves.values()),
        )
        new = {number: one for number, one in planned.new.items() if number in done.stored or request.dry_run}
        yield ImportSummary(
            len(new),
            len(planned.same),
            (*_problems(left_out), *scan.failed, *done.failed.values()),
            dict(Counter(audience_label(people, one.audience) for one in new.values())),
            request.dry_run,
            tuple(planned.skipped),
            (
                *_notes(scan, new),
                *withheld,
                *kept.shared,
                *kept_narrow(scan, {**planned.same, **new}, people),
                *(note for note in done.notes if not _repeats(note, uncovered)),
                *more,
                *planned.placing.notes,
                *await self._env.store.read(lambda db: list(dead_links(db, people, scan, new))),
            ),
            tuple(
                left_for(left, people, moves=number in replaced)
                for number, left in planned.left.items()
                if number in new
            ),
            linked,
            tuple(gone),
            _files(new, people) if request.dry_run else (),
            folders=tuple(sorted(planned.placing.shared)),
            moved=len(planned.placing.moves),
            unasked=tuple(planned.placing.unasked),
            doubled=tuple(planned.placing.doubled),
            ignored=ignored_files(left_out),
            withheld=tuple(one.path for one in withheld),
            with_place=0 if traces else _with_place(scan, new),
            continued=tuple(planned.continued.values()),
            unconfirmed=tuple(planned.unconfirmed),
            cautions=(*uncovered, *planned.cautions),
            account=await self._env.store.read(lambda db: account_of(db, scan, planned.same | new, people)),
            kept_back=(*kept.waiting, *waiting_folders(left_out)),
        )

    async def _remember(self, left_out: Sequence[FoundFile]) -> None:
        """Remember what is left out, before anything is published."""
        store = self._env.store
        rows = await asyncio.to_thread(
            lambda: new_rows(store, [*loose_entries(left_out), *folder_entries(left_out)])
        )
        if rows:
            await store.write(partial(remember_kept_back, rows=rows, now=self._env.now()))

    def _plan(self, scan: ImportScan, request: ImportRequest, kept_files: KeptFiles) -> _Planned:
        """Plan all files that were read; blocking."""
        planned, people = _Planned(), self.people
        self._env.store.read_blocking(partial(scan.add_published, files=self._env.store.files))
        if not request.again:
            planned.doubted = self._env.store.read_blocking(
                partial(find_doubted, scan=scan, me=self.people.me)
            )
        self._env.store.read_blocking(kept_files.hold_notes)
        scan.resolve()
        self._env.store.read_blocking(kept_files.hold_attachments)

        def add(db: sqlite3.Connection, one: ScannedFile) -> FilePlan:
            traces = request.keep_metadata and scan.path(one.number) == one.file.path
            plan = plan_file(
                db,
                self._env.store.files,
                one.file,
                one.readers,
                one.source,
                one.noted,
                people,
                keep_metadata=traces,
            )
            if one.returns and one.source and one.source.digest == one.file.digest:
                plan = replace(plan, is_same=True, is_fixed=True)
            elif one.returns:
                preconditions, is_erased = (
                    plan.preconditions + one.returns.checked,
                    plan.is_erased and not one.returns.checked,
                )
                plan = replace(plan, preconditions=preconditions, is_erased=is_erased, is_exported=True)
            # A follower does not open again what the user has closed.
            elif request.pages and not (scan.keeps and plan.current_id is not None):
                plan = plan_as_page(db, plan)
            if one.file.path in scan.moves:
                plan = replace(plan, is_relocated=True)
            planned.add(one.number, plan, again=request.again)
            if plan.current_id is None and one.number in planned.new:
                # Links to the file mean the item that it becomes now.
                scan.items.pop(one.number, None)
            return plan

        def work(db: sqlite3.Connection) -> None:
            for one in scan.files.values():
                if one.returns and one.returns.obstacle:
                    planned.skipped.append(FileNote(shown(one.file.path), one.returns.obstacle))
                elif one.is_retracted or one.is_doubted:
                    reason = "it was deleted in pkn" if one.is_retracted else DOUBTED
                    reason = _WITHDRAWN if one.is_withdrawn else reason
                    planned.skipped.append(FileNote(shown(one.file.path), reason))
                elif not one.is_kept_back:
                    add(db, one)
            # A file finds its item by the folder that it would get as a new one.
            placer = Placer(db, scan, request, people, self._env.now())
            planned.placing = placer.plan(
                {at: one for at, one in (planned.new | planned.same).items() if not scan.files[at].returns}
            )
            found = continue_items(
                db,
                scan,
                planned.new,
                planned.placing,
                people,
                confirmed=request.continues,
                again=request.again,
            )
            held = {
                at: FileNote(shown(planned.new.pop(at).file.path), why)
                for at, why in sorted(found.held.items())
            }
            planned.skipped += held.values()
            kept = {at: said for at, said in found.matched.items() if add(db, scan.files[at]).current_id}
            leave_in_place(planned.placing, kept | held)
            planned.continued = {
                at: said for at, said in kept.items() if at in planned.new or at in planned.same
            }
            planned.unconfirmed = found.unconfirmed
            planned.late = [
                at for at, plan in planned.same.items() if may_lack_links(db, scan, at, plan, people.me)
            ]

        self._env.store.read_blocking(work)
        return planned

    async def _move(self, placing: Placing) -> AsyncGenerator[Progress, None]:
        """Move the items of unchanged files, while their earlier places are still noted."""
        async for step in move_to_folders(self._env.store, self._publisher, placing.moves):
            if isinstance(step, Progress):
                yield step
            else:
                placing.notes.append(FileNote(step.title, f"it stays in its folder: {step.reason}"))
        if placing.tops:
            await self._env.store.write(placing.keep_tops)

    async def _note_standalone(self, scan: ImportScan, named: Container[Path], stored: Iterable[int]) -> None:
        """Note the pictures and documents that the user named one by one, and that no note shows."""
        files = (scan.files[number] for number in stored)
        paths = [
            one.file.path
            for one in files
            if one.is_shown and not one.readers.embedding_audiences and one.file.path in named
        ]

        def work(db: sqlite3.Connection) -> None:
            for path in paths:
                if (source := source_at(db, path)) is not None:
                    mark_standalone(db, source.item)

        if paths:
            await self._env.store.write(work)

    async def _note_same(self, planned: _Planned) -> None:
        """Note the present place and digest of unchanged files."""
        moved = [
            (one.moved_from, one.file.path) for one in planned.same.values() if one.moved_from is not None
        ]
        described = [
            one.file
            for one in planned.same.values()
            if one.source is not None
            and (one.source.file.content, one.source.file.names) != (one.file.content, one.file.names)
        ]

        matched = [one.source for at, one in planned.same.items() if at in planned.continued and one.source]

        def work(db: sqlite3.Connection) -> None:
            put_sources(db, matched)
            for old, new in moved:
                move_source(db, old, new)
            update_source_details(db, described)

        if moved or described or matched:
            await self._env.store.write(work)


def _leave_changed(scan: ImportScan, chosen: SelectedFiles) -> None:
    postponed = chosen.postponed()
    for number, one in list(scan.files.items()):
        if str(one.file.path) in postponed:
            scan.leave(number)


def _relocated(scan: ImportScan) -> list[tuple[Source, Path]]:
    """List the items that have followed their texts, each with its new path."""
    moved = (file for file in scan.files.values() if file.file.path in scan.moves) if scan.moves else ()
    return [(file.source, file.file.path) for file in moved if file.source is not None]


def _respelled(request: ImportRequest) -> ImportRequest:
    """Write each path of a request in its one spelling."""
    paths = dict.fromkeys(map(str, join_exports([canonical_path(Path(path)) for path in request.paths])))
    also = tuple(str(canonical_path(Path(path))) for path in request.also)
    return replace(request, paths=tuple(paths), also=also)


def _repeats(note: FileNote, cautions: Sequence[FileNote]) -> bool:
    """Tell whether an attached original repeats the warning of its page."""
    return any(note.note == said.note and Path(note.path).name == Path(said.path).name for said in cautions)


def _problems(found: Sequence[FoundFile]) -> list[FailedFile]:
    return [failure(one.path, one.problem) for one in found if one.problem is not None]


def _notes(scan: ImportScan, new: dict[int, FilePlan]) -> list[FileNote]:
    return [
        FileNote(shown(plan.file.path), note)
        for number, plan in new.items()
        for note in scan.files[number].notes
    ]


def _hidden_parts(scan: ImportScan, number: int, publisher: Publisher) -> list[FileNote]:
    """Warn of what a document hides, before it is shared."""
    try:
        warnings = publisher.with_media_details(scan.parsed_content(number)).warnings
    except DomainError as error:
        warnings = (error.line(),)
    path = shown(scan.converted.conversions.on_disk(scan.path(number)))
    return [FileNote(path, one) for one in warnings if one not in scan.files[number].notes]


def _with_place(scan: ImportScan, new: dict[int, FilePlan]) -> int:
    """Count the pictures and films for others that may say where they were taken."""
    return sum(scan.files[number].has_place and one.audience != PRIVATE for number, one in new.items())


def _files(new: dict[int, FilePlan], people: PeopleView) -> tuple[PlannedFile, ...]:
    return tuple(
        PlannedFile(shown(one.file.path), audience_label(people, one.audience), one.reason)
        for one in new.values()
    )


def _not_linked(path: Path, error: DomainError) -> FileNote:
    return FileNote(shown(path), joined("imported, but some links are missing", error.line()))
