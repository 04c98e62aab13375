"""Operations of the control API on followed folders."""

import asyncio
import os
import sqlite3
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.alerts import AlertKind
from pkn_protocol.amounts import summarise_names
from pkn_protocol.control import folders as shapes
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.folders import (
    DEFAULT_REST_S,
    MAX_FOLDERS,
    MAX_REST_S,
    FollowedFolders,
    FollowRequest,
    PruneRequest,
    ShareKeptRequest,
)
from pkn_protocol.control.review import ReviewEntry
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, NoticeCode, Step
from pkn_protocol.control.work import FileNote, ImportRequest, ImportSummary, Progress
from pkn_protocol.records.ids import cid_text
from pknd.base.errors import DomainError
from pknd.base.tasks import run_with_restarts
from pknd.followed_folders.follower import FolderFollower, files_with_erased_words, list_held_changes
from pknd.followed_folders.new_rules import NewRules
from pknd.followed_folders.own_thread import run_in_own_thread
from pknd.followed_folders.scan import scan_folder
from pknd.formats.capture.files.folder import mailbox_import_error
from pknd.formats.capture.files.reading import format_path
from pknd.importing.file_selection import SelectedFiles, ignored_files
from pknd.importing.held_back.newly_private import mark_newly_private
from pknd.importing.import_files import Importer
from pknd.importing.pruning import describe_gone
from pknd.importing.reporting.left_behind import (
    report_overshared_items,
    with_overshared_items,
)
from pknd.importing.reporting.sent_copies import sent_copy_notes
from pknd.importing.structure.folder_planning import needs_folder_name_consent
from pknd.importing.structure.relinking import stored_dead_links
from pknd.items.publishing.consent import Consent, check_readers_are_agreed, current_consent, with_consent
from pknd.items.sources.folder_choices import FolderChoice, FolderChoices, remember_choice
from pknd.items.versions.editors import lets_readers_edit
from pknd.social.trust.audiences import audience_label, find_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.own_sets import ensure_set_stored
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.sources.canonical_paths import canonical_path
from pknd.storage.store.sources.folders import (
    FollowedFolder,
    follow_folder,
    followed_folders,
    set_folder_audience,
    unfollow_folder,
)
from pknd.storage.store.sources.gone_files import gone_below, select_live, with_fate
from pknd.storage.store.sources.source_files import Fate, Source, source_at, source_paths_below

_MAX_CHECKED_GONE_FILES = 200
"""The number of the latest deleted files for which a report names the copies that went with answers."""


class FollowedFolderService:
    """Service for all followed folders. `run` follows them, and restarts a follower that fails."""

    def __init__(self, env: Environment, importer: Importer, config: ConfigFile) -> None:
        self._env = env
        self._importer = importer
        self._config = config
        self._followers: dict[Path, FolderFollower] = {}
        self._tasks: dict[Path, asyncio.Task[None]] = {}

    async def run(self) -> None:
        """Follow all folders until cancelled."""
        for folder in await self._env.store.read(followed_folders):
            self._start_follower(FolderFollower(self._env, self._importer, folder))
        people_changed = self._env.store.changes.wakeup(Topic.PEOPLE)
        blocked_sections = set(self._importer.people.stale_members)
        try:
            while True:
                await people_changed.wait()
                # A section takes no files while it waits for a removal.
                sections_blocked_before = blocked_sections
                blocked_sections = set(self._importer.people.stale_members)
                for follower in (
                    self._followers.values() if sections_blocked_before - blocked_sections else ()
                ):
                    follower.retry_failed()
        finally:
            for path in list(self._tasks):
                await self._stop_follower(path)

    async def list_folders(self) -> FollowedFolders:
        """Describe the followed folders."""
        return FollowedFolders(
            tuple([await self._describe_folder(follower) for follower in list(self._followers.values())])
        )

    async def follow(self, request: FollowRequest) -> AsyncGenerator[Progress | ImportSummary]:
        """Import a folder and follow it from then on."""
        folder = await self._folder_from_request(request)
        if refusal := await run_in_own_thread(partial(mailbox_import_error, folder.path)):
            raise refusal
        scan_result = await run_in_own_thread(partial(scan_folder, self._env.store, folder, frozenset()))
        if scan_result is None:
            raise DomainError(
                ErrorCode.BAD_REQUEST,
                f"{format_path(folder.path)} is not a folder that can be read",
                "check the path",
            )
        summary = None
        is_new = folder.path not in self._followers
        # Only readers that this request names may replace those of an item or a subfolder.
        names_readers = request.audience or request.choice
        selection = SelectedFiles(
            [*scan_result.changed.values(), *scan_result.skipped_files],
            folder.default_audience if names_readers else folder.audience or folder.default_audience,
        )
        import_request = ImportRequest(
            (str(folder.path),),
            request.audience,
            widen=request.widen,
            pages=folder.as_pages,
            folder=request.folder,
            folder_names=request.folder_names,
            continues=request.continues,
            choice=request.choice,
            unshown=request.unshown,
            own_place=request.own_place,
        )
        async with aclosing(self._importer.run(import_request, selection)) as steps:
            async for step in steps:
                if isinstance(step, ImportSummary):
                    summary = step
                else:
                    yield step
        if summary is None:
            raise RuntimeError("the import had no summary")
        failed = {file.path for file in summary.failed}.union(files_with_erased_words(summary))
        failed.update(file.path for file in (*summary.kept_back, *list_held_changes(summary)))
        stamps = [
            scan_result.stamps[path]
            for path, file in scan_result.changed.items()
            if format_path(file.path) not in failed
        ]
        if is_new and folder.audience is None:
            folder = await self._with_remembered_readers(folder)
        if is_new:
            # These files went while the folder was not followed.
            gone = await self._list_gone(folder.path, Fate.OPEN, Fate.OLD)
            await self._importer.pruner.set_fate(gone, Fate.ASKED)
        if folder.audience != PRIVATE:
            check_readers_are_agreed()
        await self._env.store.write(
            partial(ensure_set_stored, view=self._importer.people, audience=folder.audience)
        )
        await self._env.store.write(partial(follow_folder, folder=folder, stamps=stamps))
        await self._stop_follower(folder.path)
        await self._env.store.pause.allow(f"folder {folder.path}")
        follower = FolderFollower(self._env, self._importer, folder)
        await follower.record_held_back(summary, scan_result.stamps)
        if is_new:
            # A rule that comes before the follower's first scan is a new one.
            await NewRules(self._env.store, folder.path).update(scan_result.skipped_files)
        self._start_follower(follower)
        yield await report_overshared_items(
            self._env.store, summary, import_request.paths, self._importer.people
        )

    def share_kept(self, request: ShareKeptRequest) -> AsyncGenerator[Progress | ImportSummary]:
        """Publish the files that waited for the user's approval, and that the user has now approved."""
        follower = self._find_follower(request.path)
        return follower.share_held_back(frozenset(request.files), current_consent())

    async def prune(self, request: PruneRequest) -> AsyncGenerator[Progress | ImportSummary]:
        """Put into the trash, or keep, the items of deleted files that wait for the user's answer."""
        folder = self._find_follower(request.path).folder.path
        pruner = self._importer.pruner
        items = set(request.items)
        yield Progress(0, len(items))
        async with self._importer.write_lock:
            waiting = await self._list_gone(folder, Fate.ASKED)
            answered = [source for source in waiting if cid_text(source.item) in items]
            await pruner.set_fate(answered if request.keep else (), Fate.SETTLED)
            pruned = await pruner.trash(() if request.keep else answered)
        trashed = await self._env.store.read(partial(describe_gone, sources=pruned.trashed))
        yield ImportSummary(0, 0, tuple(pruned.failed), {}, trashed=trashed)

    async def _list_gone(self, folder: Path, *fates: Fate) -> list[Source]:
        return await self._env.store.read(lambda db: select_live(db, with_fate(db, folder, *fates)))

    async def set_audience(self, folder: Path, audience: str) -> None:
        """Give the later files of a followed folder another audience. Those below it get no more readers."""
        for path, follower in list(self._followers.items()):
            is_widened = widens_audience(follower.folder.audience or audience, audience)
            if path == folder or (path.is_relative_to(folder) and not is_widened):
                await self._env.store.write(partial(set_folder_audience, path=path, audience=audience))
                follower.folder = replace(follower.folder, audience=audience)

    async def list_alerts(self) -> list[Alert]:
        alerts = [
            AlertKind.FOLDER_DENIED.fault(
                f"pkn is not allowed to read the followed folder {format_path(path)}"
            )
            for path, follower in self._followers.items()
            if NoticeCode.FOLDER_DENIED.matches(follower.state_note)
        ]
        for path, follower in list(self._followers.items()):
            if follower.state == shapes.AWAY and not NoticeCode.FOLDER_DENIED.matches(follower.state_note):
                text = (
                    f"the followed folder {format_path(path)} is missing or empty, so no changes come from it"
                )
                kind = AlertKind.FOLDER_AWAY
                make_alert = kind.fault if follower.is_moved else kind.note
                alerts.append(make_alert(text, since=follower.away_since))
            if cause := next((file.cause for file in follower.skipped_files if file.cause), None):
                text = (
                    f"a followed folder waits for {format_path(cause.filename or path)}, which cannot be read"
                )
                alerts.append(AlertKind.FOLDER_UNREAD.fault(text))
            if held_back := await follower.list_held_back():
                and_more_text = f" and {len(held_back) - 1} more" if len(held_back) > 1 else ""
                text = f"a followed folder holds back {held_back[0].path}{and_more_text} until you say yes"
                if NoticeCode.GUESS.matches(held_back[0].note):
                    text += f": {held_back[0].note!s}"  # The alert has a step of its own.
                alerts.append(AlertKind.FOLDER_KEPT_BACK.fault(text))
            if gone := await self._list_gone(path, Fate.ASKED):
                names = summarise_names([source.path.name for source in gone], 3)
                how = f"{gone[0].cause.label} in" if gone[0].cause else "deleted from"
                text = f"pkn asks what becomes of the items of files {how} {format_path(path)}: {names}"
                alerts.append(AlertKind.FOLDER_DELETED_FILE.note(text, since=min(file.gone for file in gone)))
            if conflicted_paths := [
                file.path for file in follower.failed_files if NoticeCode.MERGE_CONFLICT.matches(file.error)
            ]:
                text = f"a followed folder waits for the merge conflict in {conflicted_paths[0]}"
                alerts.append(AlertKind.FOLDER_CONFLICT.fault(text))
            if warnings := await follower.narrowing_warnings.list_lines():
                alerts.append(AlertKind.FOLDER_NARROWED.note(summarise_names(warnings, 3)))
            notes = [
                (file.path, file.error)
                for file in follower.failed_files
                if NoticeCode.CREDENTIAL_IN_CHANGE.matches(file.error)
            ]
            if path_and_note := min((*notes, *follower.unreported_notes.items()), default=None):
                is_still_shared = NoticeCode.NEW_RULE.matches(path_and_note[1])
                kind = AlertKind.FOLDER_NEW_RULE if is_still_shared else AlertKind.FOLDER_CREDENTIAL
                alerts.append(kind.fault(": ".join(path_and_note)))
        return alerts

    async def list_for_review(self) -> list[ReviewEntry]:
        """Describe each folder with the files that it would publish now."""
        entries = []
        for follower in list(self._followers.values()):
            path = format_path(follower.folder.path)
            audience = audience_label(
                self._importer.people, follower.folder.audience or follower.folder.default_audience
            )
            try:
                files = await follower.plan_import()
                note = "; it is away, so its files cannot be listed" if files is None else ""
                if files:
                    note = "; look for files that you deleted in pkn since, which may be listed as new"
            except DomainError as error:
                files = None
                note = f"; its files cannot be listed: {error.message}"
            entries.append(ReviewEntry("folder", path, f"{path}, to {audience}{note}", files or ()))
        return entries

    async def unfollow(self, path: str) -> shapes.FollowedFolder:
        """Stop following a folder; its items stay."""
        follower = self._find_follower(path)
        folder_path = follower.folder.path
        description = await self._describe_folder(follower)
        await self._env.store.write(partial(unfollow_folder, path=folder_path))
        await self._stop_follower(folder_path)
        deleted = [source for source in await self._list_gone(folder_path, Fate.ASKED) if not source.cause]
        await self._importer.pruner.set_fate(deleted, Fate.OLD)
        return description

    async def _folder_from_request(self, request: FollowRequest) -> FollowedFolder:
        """Validate a request, and complete it with the folder's current settings or the defaults."""
        path = await run_in_own_thread(lambda: canonical_path(Path(request.path)))
        for other in self._followers:
            if other != path and (path.is_relative_to(other) or other.is_relative_to(path)):
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"{format_path(other)} is followed, and one folder is inside the other",
                    NextStep(Step.UNFOLLOW, {"folder": str(other)}),
                )
        if path not in self._followers and len(self._followers) >= MAX_FOLDERS:
            raise DomainError(
                ErrorCode.TOO_MANY,
                f"you already follow {MAX_FOLDERS} folders, the maximum",
                NextStep(Step.LIST_FOLDERS),
            )
        if request.rest_s is not None and not 0 <= request.rest_s <= MAX_REST_S:
            raise DomainError(ErrorCode.BAD_REQUEST, f"a file can rest for 0 to {MAX_REST_S:.0f} seconds")
        default = self._config.config.default_audience
        follower = self._followers.get(path)
        current = FollowedFolder(path, None, default, DEFAULT_REST_S) if follower is None else follower.folder
        audience = request.audience or request.choice
        return replace(
            current,
            audience=current.audience if audience is None else find_audience(self._importer.people, audience),
            quiet_seconds=current.quiet_seconds if request.rest_s is None else request.rest_s,
            as_pages=current.as_pages if request.pages is None else request.pages,
            is_mount=await run_in_own_thread(lambda: os.path.ismount(path)),
        )

    async def _with_remembered_readers(self, folder: FollowedFolder) -> FollowedFolder:
        """Give a folder the readers that its first import has found for it, even under an earlier name."""
        choice = await self._env.store.read(lambda db: FolderChoices(db).find(folder.path))
        if choice is None:
            return folder
        if choice.audience == PUBLIC != folder.default_audience:
            # Later files must not become public by a command that does not say so.
            choice = FolderChoice(folder.path, PRIVATE, self._env.now(), is_default=True)
            await self._env.store.write(partial(remember_choice, choice=choice))
        if choice.is_default:
            return replace(folder, default_audience=choice.audience)
        return replace(folder, audience=choice.audience)

    def follower_of(self, file: Path) -> FolderFollower | None:
        """Return the follower of the folder that a file lies in, unless it waits for the user's review."""
        follower = next(filter(None, map(self._followers.get, file.parents)), None)
        return follower if follower and follower.state != shapes.PAUSED else None

    def _find_follower(self, path: str) -> FolderFollower:
        # A folder that is away cannot be resolved, so the path is also tried as it was given.
        followed_path = next(
            (folder for folder in (canonical_path(Path(path)), Path(path)) if folder in self._followers), None
        )
        if followed_path is None:
            raise DomainError(
                ErrorCode.NO_SUCH_FOLDER,
                f"{format_path(Path(path))} is not followed",
                NextStep(Step.LIST_FOLDERS),
            )
        return self._followers[followed_path]

    def _start_follower(self, follower: FolderFollower) -> None:
        folder = follower.folder
        self._followers[folder.path] = follower
        follow_coroutine = run_with_restarts(f"folder {format_path(folder.path)}", follower.run)
        # A task inherits its context, but the yes of the request that starts it does not cover later files.
        with with_consent(Consent()):
            self._tasks[folder.path] = asyncio.ensure_future(follow_coroutine)

    async def _stop_follower(self, path: Path) -> None:
        self._followers.pop(path, None)
        if (task := self._tasks.pop(path, None)) is not None:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task

    async def _mark_notes_reported(self, follower: FolderFollower) -> None:
        steps = [note.next_step for note in follower.unreported_notes.values()]
        follower.unreported_notes.clear()
        if items := [str(step.facts["item"]) for step in steps if step is not None]:
            await self._env.store.write(lambda db: mark_newly_private(db, items))

    async def _describe_folder(self, follower: FolderFollower) -> shapes.FollowedFolder:
        folder = follower.folder
        ignored = ignored_files(follower.skipped_files)
        people = self._importer.people
        empty_summary = ImportSummary(0, 0, (), {}, ignored=ignored)
        gone = await self._list_gone(folder.path, Fate.ASKED)

        def read(db: sqlite3.Connection) -> tuple[int, ImportSummary]:
            summary = with_overshared_items(
                db,
                replace(empty_summary, gone=describe_gone(db, gone)),
                [str(folder.path)],
                people,
            )
            return len(source_paths_below(db, folder.path)), summary

        changed_sent_paths = sorted(follower.changed_sent_paths)

        def name_sent_copies(db: sqlite3.Connection) -> list[FileNote]:
            sources = ((path, source_at(db, Path(path))) for path in changed_sent_paths)
            changed_items = {path: source.item for path, source in sources if source}
            gone_items = {
                format_path(source.path): source.item
                for source in gone_below(db, folder.path)[:_MAX_CHECKED_GONE_FILES]
            }
            return sent_copy_notes(db, people, changed_items | gone_items)

        await follower.forget_outdated_notes()
        narrowed = await follower.narrowing_warnings.take()
        note_by_path = narrowed | dict(follower.file_notes) | follower.unreported_notes
        notes = [
            FileNote(path, note, lacks_text=NoticeCode.MISSING_TEXT.matches(note))
            for path, note in note_by_path.items()
        ]
        await self._mark_notes_reported(follower)
        store = self._env.store
        dead_links = await store.read(lambda db: list(stored_dead_links(db, store.files, folder.path)))
        notes = [*await store.read(name_sent_copies), *notes, *dead_links]
        file_count, summary = await self._env.store.read(read)
        is_for_team = (folder.audience or folder.default_audience) in people.circles
        return shapes.FollowedFolder(
            format_path(folder.path),
            audience_label(people, folder.audience or folder.default_audience),
            folder.quiet_seconds,
            follower.state,
            follower.state_note,
            file_count,
            follower.waiting_count,
            summary.gone,
            summary.left,
            tuple(follower.failed_files),
            tuple(notes),
            ignored,
            unasked=await self._env.store.read(partial(needs_folder_name_consent, folder=folder.path)),
            pages=is_for_team if folder.as_pages is None else folder.as_pages,
            chosen_pages=folder.as_pages,
            readers_edit=lets_readers_edit(folder.audience or folder.default_audience, people),
            kept_back=tuple(await follower.list_held_back()),
        )
