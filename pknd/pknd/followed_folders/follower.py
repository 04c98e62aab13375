"""Automatic publishing of one folder: notice changes, wait until the files stop changing, and import them."""

import asyncio
import os
import sqlite3
from collections.abc import AsyncGenerator, Callable, Collection, Container, Iterable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import cache, partial
from itertools import takewhile
from math import inf
from pathlib import Path

from cachetools import FIFOCache

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.folders import AWAY, PAUSED, SCANNED, STARTING, WATCHED
from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.control.work import (
    FailedFile,
    FileNote,
    ImportRequest,
    ImportSummary,
    PlannedFile,
    Progress,
)
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pkn_system import system
from pknd.base import log
from pknd.base.descriptors import is_shortage
from pknd.base.errors import DomainError
from pknd.base.failures import known_cause
from pknd.base.tasks import run_with_restarts
from pknd.base.threads import threadsafe_callback
from pknd.followed_folders.attachments import find_waiting_attachments, is_note, may_be_attachment
from pknd.followed_folders.debouncing import MIN_MISSING_S, ChangeDebouncer, FileState
from pknd.followed_folders.disappearances import Disappearances
from pknd.followed_folders.events import FolderWatcher
from pknd.followed_folders.left_out import LeftOutRecorder
from pknd.followed_folders.new_rules import NewRules
from pknd.followed_folders.own_thread import run_in_own_thread
from pknd.followed_folders.scan import (
    UNREADABLE_STATE,
    FolderScan,
    has_same_stamp,
    read_file_states,
    read_stamp,
    scan_folder,
    scan_notes,
)
from pknd.followed_folders.unseen_warnings import UnseenWarnings
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.reading import format_path
from pknd.importing.file_selection import SelectedFiles, waiting_folders
from pknd.importing.held_back.merge_conflicts import CONFLICT_IN_CODE_NOTICE
from pknd.importing.import_files import Importer
from pknd.importing.matching.missing_files import find_freed_names, find_missing_paths
from pknd.importing.scan import describe_failure
from pknd.items.publishing.consent import Consent, with_consent
from pknd.items.sources.erased_words import CHECK_FILE_HINT, ERASED_NOTICE
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.settings import FOLDER_NARROWINGS
from pknd.storage.store.sources.folders import FollowedFolder, add_stamps, forget_stamps, known_stamps
from pknd.storage.store.sources.gone_files import (
    gone_from,
    predates_upgrade,
    select_live,
    vacated_paths,
    with_fate,
)
from pknd.storage.store.sources.held_back import hash_path
from pknd.storage.store.sources.link_states import LinkState, set_link_states, with_link_state
from pknd.storage.store.sources.source_files import Fate, Source, has_sources_below, lift_bans, source_at

WATCHED_SCAN_INTERVAL_S = 600.0
"""Time between two scans of a watched folder. Scans are still needed, since an event may get lost."""
UNWATCHED_SCAN_INTERVAL_S = 30.0
"""Time between two scans of a folder without reliable events."""
UNAVAILABLE_SCAN_INTERVAL_S = 2.0
"""Time between two scans of a folder that is unavailable, for example on an unplugged drive."""
MIN_RETRY_DELAY_S, MAX_RETRY_DELAY_S = 10.0, 600.0
"""Bounds of the delay before the import of a failed file is tried again.

Retries need a timer, because no file system event reports that a locked file was released.
"""
_ACCESS_DENIED_NOTICE = Notice(
    "pkn is not allowed to read the folder; its pages stay", code=NoticeCode.FOLDER_DENIED
)
IDLE_SCAN_TIME_FRACTION, BUSY_SCAN_TIME_FRACTION = 1 / 200, 1 / 50
"""Limits on the fraction of time that is spent on scans.

The first applies while nothing changes, and the second while files change constantly.
"""
_MIN_FILES_FOR_PARTIAL_SCANS = 500
"""Size of a folder from which a changed note is looked at alone. A smaller one is scanned in milliseconds."""
_MAX_ROW_GAP_S = 2.0
"""Files that are marked or emptied within this time of each other count as changed at once."""
_MAX_FILE_NOTES = 200
_ERASED_WORDS_NOTICE = Notice(
    f"its change was not published: {ERASED_NOTICE}; {CHECK_FILE_HINT}", code=ERASED_NOTICE.code
)
_WATCH_LIMIT_MESSAGE = "the system watches no more folders (on Linux: sysctl fs.inotify.max_user_watches)"


@value_class
class _HeldBackFile:
    """A file that is not shared until the user approves."""

    stamp: bytes
    reason: str
    source: Source | None
    """The item and version that had been published from this path when the file was held back, if any."""


_SECRET_CODES = (NoticeCode.UNSHOWN, NoticeCode.CREDENTIAL, NoticeCode.CREDENTIAL_IN_CHANGE)


class FolderFollower:
    """Publisher of the changes in one followed folder.

    `run` works until it is cancelled. The public attributes give the folder's status, for reports to the
    user.
    """

    def __init__(self, env: Environment, importer: Importer, folder: FollowedFolder) -> None:
        self.folder = folder
        self.state = STARTING
        self.state_note = ""
        self.away_since = 0
        """The time at which the folder last became unavailable, in ms since 1970."""
        self.is_moved = False
        """Whether the unavailable folder seems to have been renamed, rather than unplugged."""
        self.skipped_files: list[FoundFile] = []
        self.file_notes: FIFOCache[str, str] = FIFOCache(_MAX_FILE_NOTES)
        self._noted_items: dict[str, Cid | None] = {}
        """The item that each file of `file_notes` had. A note holds only while its file has that item."""
        self.unreported_notes: dict[str, Notice] = {}
        """Notices of credentials and of items that a new rule covers, which the user has not seen yet."""
        self.narrowing_warnings = UnseenWarnings(
            env.store, FOLDER_NARROWINGS.of(hash_path(folder.path)), NoticeCode.NARROWED
        )
        """Warnings of notes that one of their lines keeps from the folder's readers."""
        self.changed_sent_paths: set[str] = set()
        """The changed files whose notes went with answers. A report names the copies that still exist."""
        self._env = env
        self._new_rules = NewRules(env.store, folder.path)
        self._importer = importer
        self._debouncer = ChangeDebouncer(folder.quiet_seconds)
        self._failed: dict[str, tuple[bytes, float, str]] = {}
        """Files whose import failed, by path: (hash of the file's state, time of the failure, error)."""
        self._held_back_files: dict[str, _HeldBackFile] = {}
        self._left_out_recorder = LeftOutRecorder(env, str(folder.path))
        self._missing_paths: set[Path] = set()
        self._vacated_bans: set[bytes] = set()
        """The hashed paths of the missing files whose items the user has retracted."""
        self._vacated_paths: set[tuple[str, int]] = set()
        """The gone files that the last whole scan knew of."""
        self._prune_at: float | None = None
        """The time from which the missing files count as gone, unless an import has dealt with them."""
        self._disappearances = Disappearances(env, folder)
        self._problem_paths: set[str] = set()
        self._last_new_problem_at = 0.0
        self._stale_count = 0
        """The number of notes whose links are being resolved again."""
        self._known_stamps: set[bytes] = set()
        self._watcher: FolderWatcher | None = None
        self._watched_folders: frozenset[str] = frozenset()
        self._wakeup = env.store.changes.wakeup(Topic.STALE_LINKS)
        self._notify_change: Callable[[], None] = self._wakeup.set
        self._last_scan = FolderScan()
        self._scanned_at = 0.0
        self._whole_scan_due_at = -inf
        """Until then, a change of notes alone needs no scan of the other files."""
        self._first_event_at: float | None = None
        """Time of the first event since the last scan."""
        self._needs_rescan = True
        self._pass_lock = asyncio.Lock()

    @property
    def waiting_count(self) -> int:
        """The number of changed and deleted files that are not dealt with yet."""
        return (
            len(self._debouncer)
            + (0 if self._prune_at is None else len(self._missing_paths) + len(self._new_rules.sources))
            + self._stale_count
        )

    @property
    def failed_files(self) -> list[FailedFile]:
        """Files that could not be imported."""
        return [describe_failure(file.path, file.problem) for file in self.skipped_files if file.cause] + [
            FailedFile(format_path(Path(path)), error)
            for path, (_, _, error) in self._failed.items()
            if not NoticeCode.ERASED_WORDS.matches(error) and error != CONFLICT_IN_CODE_NOTICE
        ]

    async def list_held_back(self) -> list[FileNote]:
        """List the files and folders that wait for the user's approval."""
        held_back = dict(self._held_back_files)

        def find_republished(db: sqlite3.Connection) -> list[str]:
            return [path for path, file in held_back.items() if _find_source(db, Path(path)) != file.source]

        # A command that names the file changes nothing in the folder.
        for path in await self._env.store.read(find_republished) if held_back else ():
            self._held_back_files.pop(path, None)
            self._request_whole_scan()
        files = [
            FileNote(format_path(Path(path)), file.reason)
            for path, file in sorted(self._held_back_files.items())
        ]
        files += [
            FileNote(format_path(Path(path)), error)
            for path, (_, _, error) in sorted(self._failed.items())
            if error == CONFLICT_IN_CODE_NOTICE
        ]
        return files + waiting_folders(self.skipped_files)

    async def share_held_back(
        self, names: Collection[str], consent: Consent
    ) -> AsyncGenerator[Progress | ImportSummary]:
        """Publish files and folders that waited for the user's approval.

        `names` are their paths, as `list_held_back` gives them. Files with a merge conflict count too.
        """
        held_back_paths = [
            *map(Path, self._held_back_files),
            *(file.path for file in self.skipped_files if file.is_held_back),
            *self._list_conflicted_paths(),
        ]
        approved_paths = [path for path in held_back_paths if format_path(path) in names]
        self._check_consent_to_secrets(approved_paths, consent)
        scan_result = await run_in_own_thread(
            partial(scan_folder, self._env.store, self.folder, frozenset(), allowed=approved_paths)
        )
        if scan_result is None:
            raise DomainError(ErrorCode.CONFLICT, "the folder is missing or empty", "bring it back first")
        for name in map(str, approved_paths):
            waiting = self._held_back_files.get(name)
            if (
                waiting
                and (NoticeCode.UNSHOWN.matches(waiting.reason) or NoticeCode.GUESS.matches(waiting.reason))
                and scan_result.stamps.get(name, waiting.stamp) != waiting.stamp
            ):
                problem = f"{format_path(Path(name))} has changed since it was checked, so nothing was shared"
                raise DomainError(ErrorCode.CONFLICT, problem, "try again when it has rested")
        allowed_set = set(approved_paths)
        files = [
            file
            for file in scan_result.changed.values()
            if not allowed_set.isdisjoint((file.path, *file.path.parents))
        ]
        still_held_back = [
            file for file in self._list_held_back_found_files() if file.path not in allowed_set
        ]
        selection = SelectedFiles(
            files,
            self.folder.default_audience,
            keeps_audience=True,
            missing=self._missing_paths,
            later_files=[file.path for file in self._last_scan.changed.values() if file not in files],
            left_out=[*scan_result.skipped_files, *still_held_back],
            allowed=approved_paths,
            prose_paths=self._select_prose(approved_paths, consent),
        )
        request = ImportRequest((str(self.folder.path),), self.folder.audience, pages=self.folder.as_pages)
        async with aclosing(self._importer.run(request, selection)) as steps:
            async for step in steps:
                if isinstance(step, ImportSummary):
                    still_waiting = {file.path for file in step.kept_back}
                    self._held_back_files = {
                        path: file
                        for path, file in self._held_back_files.items()
                        if Path(path) not in allowed_set or format_path(Path(path)) in still_waiting
                    }
                    self.skipped_files = [file for file in self.skipped_files if file.path not in allowed_set]
                    for path in approved_paths:
                        self._failed.pop(str(path), None)
                    self._request_whole_scan()
                yield step

    def _check_consent_to_secrets(self, paths: Sequence[Path], consent: Consent) -> None:
        """Refuse a script's yes to files that wait for a secret, unless it allows secrets."""
        if consent.can_ask or consent.covers_all:
            return
        for path in paths:
            waiting = self._held_back_files.get(str(path))
            if waiting and any(code.matches(waiting.reason) for code in _SECRET_CODES):
                problem = f"nothing was shared, because of {format_path(path)}: {waiting.reason!s}"
                raise DomainError(ErrorCode.CONFIDENTIAL, problem, NextStep(Step.SEND_ANYWAY))

    def _select_prose(self, approved_paths: Sequence[Path], consent: Consent) -> Container[Path]:
        """Select the files whose guess is overruled: by the option, or by a question that has quoted it."""
        if consent.reads_as_prose:
            return approved_paths
        quoted = (
            path for path, file in self._held_back_files.items() if NoticeCode.GUESS.matches(file.reason)
        )
        return set(map(Path, quoted)).intersection(approved_paths) if consent.can_ask else ()

    async def record_held_back(self, summary: ImportSummary, stamps: Mapping[str, bytes]) -> None:
        """Remember the files that an import did not share because they need the user's approval.

        `stamps` has a state hash for each file that the import read.
        """
        # A converted page comes before its original, which has the same path and only waits with it.
        reasons = {file.path: file.note for file in reversed(summary.kept_back)}
        paths = [path for path in stamps if format_path(Path(path)) in reasons] if reasons else []

        def read(db: sqlite3.Connection) -> dict[str, _HeldBackFile]:
            return {
                path: _HeldBackFile(
                    stamps[path], reasons[format_path(Path(path))], _find_source(db, Path(path))
                )
                for path in paths
            }

        held_back = await self._env.store.read(read) if paths else {}
        self._held_back_files = {
            path: file for path, file in self._held_back_files.items() if path not in stamps
        } | held_back

    def _list_conflicted_paths(self) -> list[Path]:
        return [
            Path(path)
            for path, (_, _, error) in self._failed.items()
            if NoticeCode.MERGE_CONFLICT.matches(error)
        ]

    def _list_held_back_found_files(self) -> list[FoundFile]:
        """Convert the files that wait for approval to `FoundFile` objects, marked as skipped."""
        root = self.folder.path
        return [
            FoundFile(Path(path), root, skip_reason=file.reason, is_held_back=True)
            for path, file in self._held_back_files.items()
        ]

    async def run(self) -> None:
        """Follow the folder."""
        name = f"ignored files of {format_path(self.folder.path)}"
        recorder_task = asyncio.ensure_future(run_with_restarts(name, self._left_out_recorder.run))
        try:
            await self._follow()
        finally:
            recorder_task.cancel()
            await asyncio.wait([recorder_task])

    async def _follow(self) -> None:
        self._notify_change = threadsafe_callback(self._wakeup.set)
        self._known_stamps = await self._env.store.read(partial(known_stamps, path=self.folder.path))
        self._needs_rescan = True
        if await self._env.store.read(partial(predates_upgrade, folders=[self.folder.path])):
            self._postpone_pruning(self._env.monotonic())
        try:
            while True:
                await self._wait_while_paused()
                async with self._pass_lock:
                    await self._scan_and_publish()
                self._update_problems()
                if await self._wakeup.wait(self._next_scan_time() - self._env.monotonic()):
                    self._needs_rescan = True
                    self._first_event_at = self._first_event_at or self._env.monotonic()
        finally:
            self._watch(frozenset())

    async def import_now(self, path: Path) -> str | None:
        """Import a file without waiting for its rest period. Return the reason if it is not published."""
        name = str(path)
        async with self._pass_lock:
            self._request_whole_scan()
            await self._scan_folder(now := self._env.monotonic())
            if (state := self._debouncer.waiting_files.get(name)) is not None:
                # As for any followed file, a yes is given afterwards, to the folder's question.
                with with_consent(Consent()):
                    await self._publish({name: state}, now)
        if held_back := self._held_back_files.get(name):
            return held_back.reason
        return self._failed[name][2] if name in self._failed else None

    def retry_failed(self) -> None:
        """Retry the failed imports now, without waiting for their retry delay."""
        if self._failed:
            self._failed = {path: (stamp, -inf, error) for path, (stamp, _, error) in self._failed.items()}
            self._request_whole_scan()

    async def plan_import(self) -> tuple[PlannedFile, ...] | None:
        """List the files that would be published now, with their audiences.

        Return None if the folder is unavailable, for example on an unplugged drive.
        """
        known = await self._env.store.read(partial(known_stamps, path=self.folder.path))
        scan_result = await run_in_own_thread(partial(scan_folder, self._env.store, self.folder, known))
        if scan_result is None:
            return None
        selection = SelectedFiles(
            list(scan_result.changed.values()),
            self.folder.default_audience,
            keeps_audience=True,
            left_out=scan_result.skipped_files,
            missing=await run_in_own_thread(partial(self._find_missing_paths, scan_result)),
        )
        request = ImportRequest((str(self.folder.path),), self.folder.audience, dry_run=True)
        return (await self._import(request, selection)).files

    async def _wait_while_paused(self) -> None:
        pause = self._env.store.pause
        pause_key = f"folder {self.folder.path}"
        if pause.is_blocked(pause_key):
            self._watch(frozenset())
            self.state = PAUSED
            self.state_note = "it waits for your review"
            await pause.wait(pause_key)
            self.state = STARTING
            self.state_note = ""
            self._needs_rescan = True

    async def _scan_and_publish(self) -> None:
        """If a scan is due, scan the folder, and publish the files that have stopped changing.

        If no scan is due, only refresh the states of the files that wait to be published.
        """
        now = self._env.monotonic()
        if now >= self._next_scan_time():
            # Even a settled file is checked again, since the user may have added a secret key to it.
            await self._scan_folder(now)
            if self.state != AWAY:
                await self._publish(self._debouncer.settled_files(now), now)
                await self._relink_notes()
                await self._reread_restored()
        elif self._needs_rescan:
            self._debouncer.update(
                await run_in_own_thread(partial(read_file_states, self._debouncer.waiting_files)), now
            )

    def _update_problems(self) -> None:
        """Update the sets of files that failed or are unreadable.

        When a file recovers, retry all failed files, since they may have waited for it.
        """
        problems = {*self._failed, *(str(file.path) for file in self.skipped_files if file.cause)}
        # A problem lasts until its file is published.
        waiting_files = self._debouncer.waiting_files.items()
        problems.update(
            path for path, state in waiting_files if state is UNREADABLE_STATE or path in self._problem_paths
        )
        if self._problem_paths - problems:
            self.retry_failed()
        if problems - self._problem_paths:
            self._last_new_problem_at = self._env.monotonic()
        self._problem_paths = problems

    async def _relink_notes(self) -> None:
        """Import again the unchanged notes that mention a name which has come, gone or moved."""
        store = self._env.store
        root = self.folder.path
        if not (notes := await store.read(partial(with_link_state, folder=root, state=LinkState.STALE))):
            return
        self._stale_count = len(notes)
        # The others have changed, and get their links with their next version; or they are left out now.
        paths = await run_in_own_thread(
            lambda: [str(note.path) for note in notes if read_stamp(note.path) in self._known_stamps]
        )

        def find_changed() -> set[str]:
            return {path for path in paths if read_stamp(Path(path)) not in self._known_stamps}

        selection = self._select([FoundFile(Path(path), root) for path in paths], find_changed)
        try:
            await self._record_file_notes(await self._import(self._build_request(), selection))
            # The import has marked those with dead links.
            still_stale = await store.read(partial(with_link_state, folder=root, state=LinkState.STALE))
            done_paths = {note.path for note in notes}.intersection(note.path for note in still_stale)
            await store.write(partial(set_link_states, states=dict.fromkeys(done_paths)))
        except DomainError as error:
            log.event("folder.not_imported", LogLevel.WARNING, path=root, error=error)
        finally:
            self._stale_count = 0

    async def _reread_restored(self) -> None:
        """Count the files of restored items as changed, since imports have skipped them meanwhile."""
        store = self._env.store
        root = self.folder.path
        if not (sources := await store.read(partial(with_link_state, folder=root, state=LinkState.RESTORED))):
            return
        paths = [source.path for source in sources]
        stamps = await run_in_own_thread(lambda: set(filter(None, map(read_stamp, paths))))
        self._known_stamps -= stamps
        await store.write(partial(forget_stamps, path=root, stamps=stamps))
        await store.write(partial(set_link_states, states=dict.fromkeys(paths)))
        self._request_whole_scan()

    def _build_request(self, *, prune: bool = False) -> ImportRequest:
        folder = self.folder
        return ImportRequest((str(folder.path),), folder.audience, pages=folder.as_pages, prune=prune)

    def _select(
        self, files: Sequence[FoundFile], find_postponed: Callable[[], Container[str]]
    ) -> SelectedFiles:
        paths = {file.path for file in files}
        held_back = (file for file in self._list_held_back_found_files() if file.path not in paths)
        return SelectedFiles(
            files,
            self.folder.default_audience,
            keeps_audience=True,
            postponed_paths=find_postponed,
            left_out=[*self.skipped_files, *held_back],
            later_files=[file.path for file in self._last_scan.changed.values() if file.path not in paths],
            missing=self._missing_paths,
            newly_ignored=self._new_rules.sources,
        )

    def _request_whole_scan(self) -> None:
        self._whole_scan_due_at = -inf
        self._wakeup.set()

    def _retry_delay(self, tried_at: float) -> float:
        """Return the seconds to wait before a retry.

        The delay equals the time since the latest problem appeared, between a minimum and a maximum.
        """
        return min(max(tried_at - self._last_new_problem_at, MIN_RETRY_DELAY_S), MAX_RETRY_DELAY_S)

    def _next_scan_time(self) -> float:
        """Return the monotonic time of the next scan."""
        times = [self._scanned_at + self._scan_interval()]
        if self._needs_rescan:
            times.append(self._scanned_at + self._last_scan.duration_s / BUSY_SCAN_TIME_FRACTION)
        if self._first_event_at is not None:
            times.append(self._first_event_at + max(self.folder.quiet_seconds, self._last_scan.duration_s))
        if self._debouncer.next_due_time is not None:
            times.append(self._debouncer.next_due_time)
        if self.state != AWAY:
            times += (time for time in (self._disappearances.due_time, self._prune_at) if time is not None)
        return min(times)

    def _scan_interval(self) -> float:
        if self.state == AWAY:
            return UNAVAILABLE_SCAN_INTERVAL_S
        min_interval = WATCHED_SCAN_INTERVAL_S if self.state == WATCHED else UNWATCHED_SCAN_INTERVAL_S
        if self._problem_paths:
            min_interval = min(min_interval, self._retry_delay(self._scanned_at))
        return max(min_interval, self._last_scan.duration_s / IDLE_SCAN_TIME_FRACTION)

    async def _scan_folder(self, now: float) -> None:
        self._needs_rescan = False
        first_event_at = self._first_event_at if self.state == WATCHED else None
        self._first_event_at = None
        if partial_scan := await self._scan_touched_notes(now):
            self._scanned_at = self._env.monotonic()
            self._missing_paths = self._missing_paths.difference(map(Path, partial_scan.stamps))
            await self._take_changes(partial_scan, now, first_event_at)
            return
        is_denied = await run_in_own_thread(partial(_is_folder_access_denied, self.folder.path))
        run_scan = partial(
            scan_folder,
            self._env.store,
            self.folder,
            self._known_stamps,
            earlier_folders=self._last_scan.folders,
        )
        scan_result = None if is_denied else await run_in_own_thread(run_scan)
        self._scanned_at = self._env.monotonic()
        if scan_result is None:
            self.is_moved = not is_denied and await run_in_own_thread(
                partial(_was_folder_renamed, self.folder)
            )
            self._mark_unavailable(
                _ACCESS_DENIED_NOTICE if is_denied else "the folder is missing or empty; its pages stay"
            )
            return
        await self._left_out_recorder.record_skipped(
            scan_result.skipped_files, has_events=self.state != SCANNED
        )
        is_large = len(scan_result.stamps) >= _MIN_FILES_FOR_PARTIAL_SCANS
        self._whole_scan_due_at = self._scanned_at + WATCHED_SCAN_INTERVAL_S if is_large else -inf
        await self._take_missing(scan_result, first_event_at or now)
        await self._take_changes(scan_result, now, first_event_at)
        skipped_paths = {file.path for file in scan_result.skipped_files}
        for path in self.file_notes.keys() - scan_result.stamps.keys():
            if skipped_paths.isdisjoint(Path(path).parents):
                del self.file_notes[path]
        await self._forget_stale_stamps(scan_result)
        # The other stamps would only take memory until the next scan.
        scan_result.stamps = {path: scan_result.stamps[path] for path in scan_result.changed}
        if (
            frozenset(scan_result.folders) != self._watched_folders
            or self._watcher is None
            or self._watcher.is_broken
        ):
            await run_in_own_thread(partial(self._watch, frozenset(scan_result.folders)))

    async def _scan_touched_notes(self, now: float) -> FolderScan | None:
        """Look at the notes that events have named, unless the whole folder needs a scan."""
        paths = self._watcher.take_changed_paths() if self._watcher else None
        has_open_matters = self._prune_at or self._problem_paths or self._disappearances.due_time
        if paths is None or has_open_matters or self.state != WATCHED or now >= self._whole_scan_due_at:
            return None
        earlier = replace(self._last_scan, known_stamps=self._known_stamps)
        return await run_in_own_thread(partial(scan_notes, self._env.store, self.folder, earlier, paths))

    def _find_missing_paths(self, scan_result: FolderScan) -> set[Path]:
        """Find the missing files whose items have no fate yet. An empty folder has none. Blocking."""
        skipped_paths = {str(file.path) for file in scan_result.skipped_files}
        if scan_result.stamps.keys() <= skipped_paths:
            return set()
        root = self.folder.path
        # Another import may have noticed them first.
        gone = self._env.store.read_blocking(lambda db: with_fate(db, root, Fate.OPEN, Fate.OLD))
        missing = self._env.store.read_blocking(lambda db: find_missing_paths(db, root, scan_result.stamps))
        return missing.union(source.path for source in gone)

    async def _take_missing(self, scan_result: FolderScan, since: float) -> None:
        """Let the files that a whole scan lacks begin their rest. Those that go in a row rest together."""
        store = self._env.store
        missing_paths = await run_in_own_thread(partial(self._find_missing_paths, scan_result))
        # A file that vanishes before its import may have laid claim to an item.
        has_lost_claim = not self._last_scan.changed.keys() <= scan_result.stamps.keys()
        if missing_paths - self._missing_paths or (has_lost_claim and self._prune_at is None):
            self._postpone_pruning(since)
        self._missing_paths = missing_paths
        vacated = await store.read(
            lambda db: find_freed_names(db, self.folder.path, scan_result.stamps, scan_result.skipped_files)
        )
        has_new_rule = await self._new_rules.update(scan_result.skipped_files)
        if has_new_rule or vacated - self._vacated_bans:
            self._postpone_pruning(since)
        self._vacated_bans = vacated

    def _postpone_pruning(self, since: float) -> None:
        self._prune_at = since + max(self.folder.quiet_seconds, MIN_MISSING_S)

    async def _take_changes(self, scan_result: FolderScan, now: float, first_event_at: float | None) -> None:
        """Let a scan's changed files begin or continue their rest."""
        self._last_scan = scan_result
        self.skipped_files = scan_result.skipped_files
        self._held_back_files = {
            path: file for path, file in self._held_back_files.items() if path in scan_result.changed
        }
        waiting = self._debouncer.waiting_files
        changed = {path: waiting.get(path) for path in scan_result.changed if self._should_import(path, now)}
        states = await run_in_own_thread(partial(read_file_states, changed))
        self._debouncer.update(states, self._env.monotonic(), first_event_at)
        # An export's first files look like the user's own, until the file arrives that identifies it.
        for paths in await self._env.store.read(partial(_group_by_new_folder, self.folder.path, states)):
            self._debouncer.rest_together(paths)
        stamps = {path: scan_result.stamps[path] for path in scan_result.changed}
        await self._left_out_recorder.record_held_back_copies(stamps)
        await self._disappearances.update(scan_result)
        for path in self._failed.keys() - scan_result.changed.keys():
            del self._failed[path]

    def _should_import(self, path: str, now: float) -> bool:
        """Tell whether to import a changed file now.

        A file that waits for approval is skipped until it changes. A file whose import failed is skipped
        until it changes, or until its retry delay has passed.
        """
        if (
            held_back_file := self._held_back_files.get(path)
        ) is not None and held_back_file.stamp == self._last_scan.stamps.get(path):
            return False
        last_failure = self._failed.get(path)
        if last_failure is None or last_failure[0] != self._last_scan.stamps.get(path):
            return True
        return last_failure[1] + self._retry_delay(last_failure[1]) <= now

    async def _publish(self, settled: Mapping[str, FileState], now: float) -> None:
        """Import the files that have stopped changing, and prune those that have stayed missing."""
        paths = await self._select_publishable_paths(settled, now)
        is_pruning = self._prune_at is not None and now >= self._prune_at
        if not (paths or is_pruning):
            return
        empty_items = await self._find_items(path for path in paths if not settled[path].size)
        empty_paths = {path for path, item in empty_items.items() if item is None}
        # Failed notes come along, since they decide who sees their pictures.
        if bool(self._failed) and await run_in_own_thread(lambda: any(map(may_be_attachment, paths))):
            paths += [path for path in self._failed if is_note(path) and path not in self._debouncer]
        stamps = {path: self._last_scan.stamps[path] for path in paths}
        postponed_paths: set[str] = set()

        def find_postponed() -> set[str]:
            changed = [path for path in paths if not has_same_stamp(Path(path), stamps[path])]
            postponed_paths.update(changed, find_waiting_attachments(paths, changed))
            return postponed_paths

        files = [self._last_scan.changed[path] for path in paths if path not in empty_paths]
        selection = replace(self._select(files, find_postponed), have_missing_rested=is_pruning)
        error_by_path: dict[str, str] = {}
        if selection.files or is_pruning:
            for file in selection.files:
                self.file_notes.pop(format_path(file.path), None)
                self.unreported_notes.pop(format_path(file.path), None)
            try:
                summary = await self._import(self._build_request(prune=True), selection)
            except DomainError as error:
                log.event("folder.not_imported", LogLevel.WARNING, path=self.folder.path, error=error)
                self._prune_at = now + MIN_RETRY_DELAY_S if is_pruning else self._prune_at
                error_by_path = dict.fromkeys((format_path(Path(path)) for path in paths), error.line())
            else:
                await self._finish_pruning(has_pruned=is_pruning)
                error_by_path = {file.path: file.error for file in summary.failed}
                # Such a file is tried again, so its note is back after a restart.
                error_by_path |= dict.fromkeys(files_with_erased_words(summary), _ERASED_WORDS_NOTICE)
                error_by_path |= {file.path: file.note for file in list_held_changes(summary)}
                await self._record_file_notes(summary)
                await self.narrowing_warnings.add(summary.notes)
                await self.record_held_back(
                    summary, {path: stamps[path] for path in paths if path not in postponed_paths}
                )
        if is_pruning and self._vacated_bans:
            await self._env.store.write(partial(lift_bans, path_hashes=self._vacated_bans))
            self._vacated_bans = set()
        handled_paths = await run_in_own_thread(
            lambda: [
                path
                for path in paths
                if path not in postponed_paths and has_same_stamp(Path(path), stamps[path])
            ]
        )
        for path in handled_paths:
            self._debouncer.discard(path)
            if (error_text := error_by_path.get(format_path(Path(path)))) is not None:
                self._failed[path] = stamps[path], now, error_text
                continue
            self._failed.pop(path, None)
            if path not in self._held_back_files:
                self._known_stamps.add(stamps[path])
        # A note that is still to be named is looked at again after a restart.
        done_stamps = [
            stamps[path]
            for path in handled_paths
            if stamps[path] in self._known_stamps
            and not NoticeCode.NEW_RULE.matches(self.unreported_notes.get(format_path(Path(path))))
        ]
        await self._env.store.write(partial(add_stamps, path=self.folder.path, stamps=done_stamps))
        self._needs_rescan = True

    async def _select_publishable_paths(self, settled: Mapping[str, FileState], now: float) -> list[str]:
        """Select the files that can be published now. An attachment waits for a note that may show it."""
        if not settled:
            return []
        waiting = [path for path in self._debouncer.waiting_files if path not in settled]
        deferred = await run_in_own_thread(partial(find_waiting_attachments, settled, waiting))
        for path in deferred:
            self._debouncer.defer(path, now + self.folder.quiet_seconds)
        return [path for path in settled if path not in deferred and path in self._last_scan.changed]

    async def _import(self, request: ImportRequest, selection: SelectedFiles) -> ImportSummary:
        async with aclosing(self._importer.run(request, selection)) as steps:
            async for step in steps:
                if isinstance(step, ImportSummary):
                    return step
        raise RuntimeError("the import had no summary")

    async def _finish_pruning(self, *, has_pruned: bool) -> None:
        """Note what an import has dealt with, and plan another for the marked and emptied files."""
        await self._new_rules.confirm(has_pruned=has_pruned)
        if has_pruned:
            self._prune_at = None
            return
        undecided = await self._env.store.read(lambda db: with_fate(db, self.folder.path, Fate.OPEN))
        if paths := {source.path for source in undecided if source.cause}:
            self._missing_paths |= paths
            gap_s = min(max(self.folder.quiet_seconds, MIN_MISSING_S), _MAX_ROW_GAP_S)
            self._prune_at = max(self._prune_at or 0.0, self._env.monotonic() + gap_s)

    async def forget_outdated_notes(self) -> None:
        """Forget the notes on files that have since got an item, lost it, or got one for other readers."""
        for path, item in (await self._find_items(self.file_notes)).items():
            if item != self._noted_items.get(path, item):
                self.file_notes.pop(path, None)
        self._noted_items = {
            path: item for path, item in self._noted_items.items() if path in self.file_notes
        }

    async def _find_items(self, paths: Iterable[str]) -> dict[str, Cid | None]:
        names = list(paths)
        sources = await self._env.store.read(lambda db: [source_at(db, Path(name)) for name in names])
        return {name: source.item if source else None for name, source in zip(names, sources, strict=True)}

    async def _record_file_notes(self, summary: ImportSummary) -> None:
        """Keep an import's messages about single files, for reports."""
        erased_notes = [FileNote(path, _ERASED_WORDS_NOTICE) for path in files_with_erased_words(summary)]
        other_notes = [
            FileNote(file.path, f"the team already has it from {file.note}, so it is there twice now")
            for file in summary.unconfirmed
        ]
        other_notes += (
            FileNote(file.path, f"it {file.describe_trashing()}") for file in summary.trashed if file.how
        )
        for file_note in summary.notes:
            note = file_note.note
            if NoticeCode.CREDENTIAL_IN_CHANGE.matches(note):
                continue  # It counts as a failure.
            if file_note.names_dead_links:
                continue  # The store says which links are dead now.
            if isinstance(note, Notice) and note.code in (NoticeCode.CREDENTIAL, NoticeCode.NEW_RULE):
                self.unreported_notes[file_note.path] = note
            if NoticeCode.SENT_COPY.matches(note):
                self.changed_sent_paths.add(file_note.path)
            else:
                other_notes.append(file_note)
        notes = {
            note.path: note.note
            for note in (*other_notes, *summary.cautions, *summary.skipped, *erased_notes)
        }
        self._noted_items |= await self._find_items(notes)
        for path, text in notes.items():
            self.file_notes.pop(path, None)
            self.file_notes[path] = text

    async def _forget_stale_stamps(self, scan_result: FolderScan) -> None:
        """Forget the state hashes that no file has any more.

        A file then counts as changed when it is restored from a backup, or gets a former name back.
        """
        stale_stamps = self._known_stamps - set(scan_result.stamps.values())
        # A file that is no longer ignored has to be checked, even if it is unchanged.
        stale_stamps |= self._known_stamps.intersection(
            scan_result.stamps.get(str(file.path)) for file in scan_result.skipped_files
        )
        # Another computer has trashed the item of a file that is still here. Importing the file restores it.
        vacated = await self._env.store.read(partial(vacated_paths, folder=self.folder.path))
        if still_here := self._known_stamps.intersection(
            scan_result.stamps.get(path) for path, _ in vacated - self._vacated_paths
        ):
            stale_stamps |= still_here
            self._request_whole_scan()
        self._vacated_paths = vacated
        if stale_stamps:
            self._known_stamps -= stale_stamps
            await self._env.store.write(partial(forget_stamps, path=self.folder.path, stamps=stale_stamps))

    def _mark_unavailable(self, reason: str) -> None:
        if self.state != AWAY:
            self.away_since = self._env.now()
            log.event("folder.away", path=self.folder.path)
        self.state = AWAY
        self.state_note = reason
        self._debouncer.update({}, 0.0)
        self._left_out_recorder.stop_watching()
        self._watch(frozenset())

    def _watch(self, folders: frozenset[str]) -> None:
        """Watch these folders instead of the previous ones. Blocking."""
        if self._watcher is not None:
            self._watcher.close()
        self._watcher = None
        self._watched_folders = folders
        if not folders:
            return
        volume_kind = system.remote_volume_type(self.folder.path)
        try:
            self._watcher = FolderWatcher(folders, str(self.folder.path), self._notify_change)
        except FileNotFoundError:
            # It was removed after the scan.
            self._notify_change()
        except Exception as error:
            if self.state != SCANNED:
                log.event("folder.not_watched", LogLevel.WARNING, path=self.folder.path, error=str(error))
            self.state = SCANNED
            self.state_note = _explain_watch_failure(error)
        else:
            self.state = WATCHED if volume_kind is None else SCANNED
            self.state_note = (
                "" if volume_kind is None else f"a {volume_kind} volume does not tell of all changes"
            )
            # Something may have changed before the watch began.
            self._notify_change()


def _group_by_new_folder(root: Path, paths: Iterable[str], db: sqlite3.Connection) -> list[list[str]]:
    """Group files by their outermost folder that has no items yet. Leave out the files that have none."""
    is_new = cache(lambda folder: folder.is_relative_to(root) and not has_sources_below(db, folder))
    groups: dict[Path, list[str]] = {}
    for path in paths:
        if new_folders := list(takewhile(is_new, Path(path).parents)):
            groups.setdefault(new_folders[-1], []).append(path)
    return list(groups.values())


def _find_source(db: sqlite3.Connection, path: Path) -> Source | None:
    """Find a path's item, which may also be one that has left the trash without its file."""
    return source_at(db, path) or next(iter(select_live(db, gone_from(db, path))), None)


def files_with_erased_words(summary: ImportSummary) -> list[str]:
    """List the files that an import skipped because they may contain text that was erased in pkn.

    They wait until the user has checked them.
    """
    return [skipped.path for skipped in summary.skipped if NoticeCode.ERASED_WORDS.matches(skipped.note)]


def list_held_changes(summary: ImportSummary) -> list[FileNote]:
    """List the shared files whose changes an import did not publish, because they hold a key or token."""
    return [file for file in summary.credentials if NoticeCode.CREDENTIAL_IN_CHANGE.matches(file.note)]


def _explain_watch_failure(error: Exception) -> str:
    if cause := known_cause(error):
        return cause.message
    return _WATCH_LIMIT_MESSAGE if isinstance(error, OSError) else f"the system watches no folders: {error}"


def _was_folder_renamed(folder: FollowedFolder) -> bool:
    """Tell whether a missing folder was renamed, rather than unplugged with its drive.

    After a renaming the parent folder still has other entries. On an unplugged drive those are gone too.
    """
    try:
        return not folder.is_mount and not folder.path.exists() and any(folder.path.parent.iterdir())
    except OSError:
        return False


def _is_folder_access_denied(folder: Path) -> bool:
    try:
        os.scandir(folder).close()
    except OSError as error:
        if is_shortage(error):
            raise  # The scan would take the folder for empty.
        return isinstance(error, PermissionError)
    return False
