"""One followed folder: notice changes, wait until they rest, and import them."""

from __future__ import annotations

import asyncio
import os
import sqlite3
from collections.abc import AsyncGenerator, Callable, Collection, Mapping, Sequence
from contextlib import aclosing
from functools import partial
from math import inf
from pathlib import Path

from cachetools import FIFOCache

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.folders import AWAY, PAUSED, SCANNED, STARTING, WATCHED
from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.control.work import (
    FailedFile,
    FileNote,
    ImportRequest,
    ImportSummary,
    PlannedFile,
    Progress,
)
from pkn_protocol.values import value_class
from pkn_system import system
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.tasks import kept_up
from pknd.base.threads import from_any_thread
from pknd.base.wakeup import Wakeup
from pknd.formats.capture.files.folder import FoundFile, waiting_file
from pknd.formats.capture.files.reading import shown
from pknd.library.publishing.attachments import MARKUP_SUFFIXES
from pknd.library.sources.erased_words import CHECK_FILE_HINT, ERASED_NOTICE
from pknd.storage.environment import Environment
from pknd.storage.store.sources.folders import FollowedFolder, add_stamps, forget_stamps, known_stamps
from pknd.storage.store.sources.source_files import Source, source_at
from pknd.transfer.folders.attachments import is_note, shown_by_waiting
from pknd.transfer.folders.events import FolderEvents
from pknd.transfer.folders.left_out import LeftOut
from pknd.transfer.folders.missing import Missing, find_missing
from pknd.transfer.folders.moves import Moves
from pknd.transfer.folders.own_thread import in_own_thread
from pknd.transfer.folders.resting import Resting, Sighting
from pknd.transfer.folders.scan import UNREAD, Scan, is_still, scan, sightings
from pknd.transfer.importing.file_selection import SelectedFiles, waiting_folders
from pknd.transfer.importing.import_files import Importer
from pknd.transfer.importing.scan import failure

WATCHED_SECONDS = 600.0
"""Between two scans of a watched folder: an event may get lost."""
SCANNED_SECONDS = 30.0
"""Between two scans of a folder without events."""
AWAY_SECONDS = 2.0
FIRST_RETRY_SECONDS, RETRY_SECONDS = 10.0, 600.0
"""Least and most time until a failed file is tried again. No event tells of the end of a lock."""
_DENIED = Notice("pkn is not allowed to read the folder; its pages stay", code=NoticeCode.FOLDER_DENIED)
IDLE_SHARE, BUSY_SHARE = 1 / 200, 1 / 50
"""Most of the time that scans take while nothing changes, and while files change all the time."""
_MAX_NOTES = 200
_HELD = Notice(f"its change was not published: {ERASED_NOTICE}; {CHECK_FILE_HINT}", code=ERASED_NOTICE.code)
_TOO_MANY = "the system watches no more folders (on Linux: sysctl fs.inotify.max_user_watches)"


@value_class
class _KeptBack:
    """File that waits for a yes. `source` is what was published from its path by then."""

    stamp: bytes
    why: str
    source: Source | None


class Follower:
    """Follower of one folder. `run` works until it is cancelled; the other attributes are for reports."""

    def __init__(self, env: Environment, importer: Importer, folder: FollowedFolder) -> None:
        self.folder = folder
        self.state, self.note = STARTING, ""
        self.away_since, self.is_moved = 0, False
        self.missing = Missing()
        self.others: list[FoundFile] = []
        self.notes: FIFOCache[str, str] = FIFOCache(_MAX_NOTES)
        self.corrected: set[Path] = set()
        """Files and folders that are left out, though releases up to 0.6 took them."""
        self.told: tuple[Path, ...] = ()
        """The shared ones that the user has heard of. They stay listed until the daemon stops."""
        self._env = env
        self._importer = importer
        self._resting = Resting(folder.quiet_seconds)
        self._failed: dict[str, tuple[bytes, float, str]] = {}
        """The stamp, the time of the failure and the error, by path."""
        self._kept: dict[str, _KeptBack] = {}
        self._left_out = LeftOut(env, str(folder.path))
        self._moves = Moves(env.store.files)
        self._troubles: set[str] = set()
        self._troubled_since = 0.0
        self._early: set[bytes] = set()
        """Stamps of the notes that went out while files waited. They may lack their links to these."""
        self._known: set[bytes] = set()
        self._events: FolderEvents | None = None
        self._folders: frozenset[str] = frozenset()
        self._wake = Wakeup()
        self._tell: Callable[[], None] = self._wake.set
        self._scan = Scan()
        self._scanned = 0.0
        self._noticed: float | None = None
        """Time of the first event since the last scan."""
        self._is_dirty = True

    @property
    def waiting(self) -> int:
        """The number of changed files that are not out yet."""
        return len(self._resting)

    @property
    def failed(self) -> list[FailedFile]:
        """Files that could not be imported."""
        return [failure(file.path, file.problem) for file in self.others if file.cause] + [
            FailedFile(shown(Path(path)), error)
            for path, (_, _, error) in self._failed.items()
            if not NoticeCode.ERASED_WORDS.matches(error)
        ]

    async def kept_back(self) -> list[FileNote]:
        """List the files and folders that wait for a yes."""
        kept = dict(self._kept)

        def read(db: sqlite3.Connection) -> list[str]:
            return [path for path, file in kept.items() if source_at(db, Path(path)) != file.source]

        # A command that names the file changes nothing in the folder.
        for path in await self._env.store.read(read) if kept else ():
            self._kept.pop(path, None)
            self._wake.set()
        files = [FileNote(shown(Path(path)), file.why) for path, file in sorted(self._kept.items())]
        return files + waiting_folders(self.others)

    async def share(self, names: Collection[str]) -> AsyncGenerator[Progress | ImportSummary, None]:
        """Publish the waiting files and folders with these names, as `kept_back` has them."""
        waiting = [*map(Path, self._kept), *(file.path for file in self.others if file.waits)]
        allowed = [path for path in waiting if shown(path) in names]
        found = await in_own_thread(partial(scan, self._env.store, self.folder, frozenset(), allowed=allowed))
        if found is None:
            raise DomainError(ErrorCode.CONFLICT, "the folder is missing or empty", "bring it back first")
        wanted = set(allowed)
        files = [
            file for file in found.changed.values() if not wanted.isdisjoint((file.path, *file.path.parents))
        ]
        others = [file for file in self._waiting_files() if file.path not in wanted]
        chosen = SelectedFiles(
            files,
            self.folder.default_audience,
            keeps=True,
            left_out=[*found.others, *others],
            allowed=allowed,
        )
        request = ImportRequest((str(self.folder.path),), self.folder.audience, pages=self.folder.as_pages)
        async with aclosing(self._importer.run(request, chosen)) as steps:
            async for step in steps:
                if isinstance(step, ImportSummary):
                    self._kept = {path: file for path, file in self._kept.items() if Path(path) not in wanted}
                    self.others = [file for file in self.others if file.path not in wanted]
                    self._wake.set()
                yield step

    async def note_kept(self, summary: ImportSummary, stamps: Mapping[str, bytes]) -> None:
        """Take over the files of an import that wait for a yes. `stamps` has the states that it read."""
        reasons = {file.path: file.note for file in summary.kept_back}
        paths = [path for path in stamps if shown(Path(path)) in reasons] if reasons else []

        def read(db: sqlite3.Connection) -> dict[str, _KeptBack]:
            return {
                path: _KeptBack(stamps[path], reasons[shown(Path(path))], source_at(db, Path(path)))
                for path in paths
            }

        kept = await self._env.store.read(read) if paths else {}
        self._kept = {path: file for path, file in self._kept.items() if path not in stamps} | kept

    def _waiting_files(self) -> list[FoundFile]:
        root = self.folder.path
        return [
            FoundFile(Path(path), root, ignored=file.why, waits=True) for path, file in self._kept.items()
        ]

    async def run(self) -> None:
        """Follow the folder."""
        name = f"ignored files of {shown(self.folder.path)}"
        watching = asyncio.ensure_future(kept_up(name, self._left_out.run))
        try:
            await self._follow()
        finally:
            watching.cancel()
            await asyncio.wait([watching])

    async def _follow(self) -> None:
        self._tell = from_any_thread(self._wake.set)
        self._known = await self._env.store.read(partial(known_stamps, path=self.folder.path))
        self._is_dirty = True
        try:
            while True:
                await self._sit_out_pause()
                await self._turn()
                self._note_troubles()
                if await self._wake.wait(self._next() - self._env.monotonic()):
                    self._is_dirty = True
                    self._noticed = self._noticed or self._env.monotonic()
        finally:
            self._watch(frozenset())

    def retry_failed(self) -> None:
        """Try the files that could not be imported again now."""
        if self._failed:
            self._failed = {path: (stamp, -inf, error) for path, (stamp, _, error) in self._failed.items()}
            self._wake.set()

    async def planned(self) -> tuple[PlannedFile, ...] | None:
        """List the files that would be published now, with their audiences; None while the folder is away."""
        known = await self._env.store.read(partial(known_stamps, path=self.folder.path))
        found = await in_own_thread(partial(scan, self._env.store, self.folder, known))
        if found is None:
            return None
        chosen = SelectedFiles(
            list(found.changed.values()), self.folder.default_audience, keeps=True, left_out=found.others
        )
        request = ImportRequest((str(self.folder.path),), self.folder.audience, dry_run=True)
        return (await self._import(request, chosen)).files

    async def _sit_out_pause(self) -> None:
        pause, what = self._env.store.pause, f"folder {self.folder.path}"
        if pause.is_blocked(what):
            self._watch(frozenset())
            self.state, self.note = PAUSED, "it waits for your review"
            await pause.wait(what)
            self.state, self.note, self._is_dirty = STARTING, "", True

    async def _turn(self) -> None:
        """Scan the folder if it is time, and publish what has rested. If not, look at the waiting files."""
        now = self._env.monotonic()
        if now >= self._next():
            # Even a file that has rested is judged again: somebody may have added a key to it.
            await self._look(now)
            if rested := self._resting.rested(now):
                await self._publish(rested, now)
        elif self._is_dirty:
            self._resting.see(await in_own_thread(partial(sightings, self._resting.files)), now)

    def _note_troubles(self) -> None:
        troubles = {*self._failed, *(str(file.path) for file in self.others if file.cause)}
        # A trouble lasts until its file is out.
        resting = self._resting.files.items()
        troubles.update(path for path, seen in resting if seen is UNREAD or path in self._troubles)
        if self._troubles - troubles:
            # Other files may have waited for these.
            self.retry_failed()
            self._known -= self._early
            self._early, self._is_dirty = set(), True
        if troubles - self._troubles:
            self._troubled_since = self._env.monotonic()
        self._troubles = troubles

    def _backoff(self, tried: float) -> float:
        """Decide how long to wait after a failure: as long as the trouble has lasted."""
        return min(max(tried - self._troubled_since, FIRST_RETRY_SECONDS), RETRY_SECONDS)

    def _next(self) -> float:
        """Decide when to scan the folder."""
        times = [self._scanned + self._pause()]
        if self._is_dirty:
            times.append(self._scanned + self._scan.seconds / BUSY_SHARE)
        if self._noticed is not None:
            times.append(self._noticed + max(self.folder.quiet_seconds, self._scan.seconds))
        if self._resting.next is not None:
            times.append(self._resting.next)
        return min(times)

    def _pause(self) -> float:
        if self.state == AWAY:
            return AWAY_SECONDS
        least = WATCHED_SECONDS if self.state == WATCHED else SCANNED_SECONDS
        if self._troubles:
            least = min(least, self._backoff(self._scanned))
        return max(least, self._scan.seconds / IDLE_SHARE)

    async def _look(self, now: float) -> None:
        self._is_dirty = False
        noticed, self._noticed = self._noticed if self.state == WATCHED else None, None
        is_denied = await in_own_thread(partial(_is_denied, self.folder.path))
        scanning = partial(scan, self._env.store, self.folder, self._known, rechecks=not self._scan.folders)
        found = None if is_denied else await in_own_thread(scanning)
        self._scanned = self._env.monotonic()
        if found is None:
            self.is_moved = not is_denied and await in_own_thread(partial(_is_moved, self.folder))
            self._go_away(_DENIED if is_denied else "the folder is missing or empty; its pages stay")
            return
        await self._left_out.note(found.others, has_events=self.state != SCANNED)
        self._scan, self.others = found, found.others
        self._kept = {path: file for path, file in self._kept.items() if path in found.changed}
        self.corrected.update(file.path for file in found.others if file.corrected)
        waiting = self._resting.files
        changed = {path: waiting.get(path) for path in found.changed if self._is_wanted(path, now)}
        fresh = any(path not in self._resting for path in changed)
        seen = await in_own_thread(partial(sightings, changed))
        self._resting.see(seen, self._env.monotonic(), noticed)
        self.missing = await in_own_thread(
            partial(find_missing, self._env, self.folder, found, list(changed), self.missing, fresh=fresh)
        )
        for file, cause in self.missing.unread.items():
            self._resting.take(str(file))
            self.others.append(waiting_file(file, found.changed.pop(str(file)).root, cause))
        stamps = {path: found.stamps[path] for path in found.changed}
        await self._left_out.recognise(stamps)
        moves = partial(self._moves.update, stamps=stamps, renamed=self.missing.renamed)
        await in_own_thread(partial(self._env.store.read_blocking, moves))
        for path in self.notes.keys() - found.stamps.keys():
            del self.notes[path]
        for path in self._failed.keys() - found.changed.keys():
            del self._failed[path]
        await self._forget_stale(found)
        # The rest would only take memory until the next scan.
        found.stamps = stamps
        if frozenset(found.folders) != self._folders or self._events is None or self._events.is_broken:
            await in_own_thread(partial(self._watch, frozenset(found.folders)))

    def _is_wanted(self, path: str, now: float) -> bool:
        """Tell whether to import a file; one that failed waits for a change or some time."""
        if (kept := self._kept.get(path)) is not None and kept.stamp == self._scan.stamps.get(path):
            return False
        failed = self._failed.get(path)
        if failed is None or failed[0] != self._scan.stamps.get(path):
            return True
        return failed[1] + self._backoff(failed[1]) <= now

    async def _publish(self, rested: Mapping[str, Sighting], now: float) -> None:
        """Import files that have rested, each as one version."""
        paths = await self._ready(rested, now)
        if not paths:
            return
        empty = {path for path in paths if not rested[path].size}
        # Failed notes come along, since they decide who sees their pictures.
        if not all(path.lower().endswith(MARKUP_SUFFIXES) for path in paths):
            paths += [path for path in self._failed if is_note(path) and path not in self._resting]
        stamps = {path: self._scan.stamps[path] for path in paths}
        left: set[str] = set()

        def postponed() -> set[str]:
            changed = [path for path in paths if not is_still(Path(path), stamps[path])]
            left.update(changed, shown_by_waiting(paths, changed))
            left.update(self._moves.tied_to(left))
            return left

        chosen = SelectedFiles(
            [self._scan.changed[path] for path in paths if path not in empty],
            self.folder.default_audience,
            keeps=True,
            renamed=self.missing.renamed,
            doubted=self.missing.doubted,
            postponed=postponed,
            left_out=[
                *self.others,
                *(file for file in self._waiting_files() if str(file.path) not in stamps),
            ],
            moves=self._moves.found,
        )
        await self._note_empty(sorted(empty))
        failed: dict[str, str] = {}
        if chosen.found:
            for one in chosen.found:
                self.notes.pop(shown(one.path), None)
            request = ImportRequest(
                (str(self.folder.path),), self.folder.audience, pages=self.folder.as_pages
            )
            try:
                summary = await self._import(request, chosen)
            except DomainError as error:
                log.event("folder.not_imported", LogLevel.WARNING, path=self.folder.path, error=error)
                failed = dict.fromkeys((shown(Path(path)) for path in paths), error.line())
            else:
                failed = {one.path: one.error for one in summary.failed}
                # Such a file is tried again, so its note is back after a restart.
                failed |= dict.fromkeys(held_files(summary), _HELD)
                self._note(summary)
                await self.note_kept(summary, {path: stamps[path] for path in paths if path not in left})
        handled = await in_own_thread(
            lambda: [path for path in paths if path not in left and is_still(Path(path), stamps[path])]
        )
        for path in handled:
            self._resting.take(path)
            if (error_text := failed.get(shown(Path(path)))) is not None:
                self._failed[path] = stamps[path], now, error_text
                continue
            self._failed.pop(path, None)
            if path not in self._kept:
                self._known.add(stamps[path])
        if self._troubles or self._failed or any(file.cause for file in self.others):
            self._early = self._known & self._early.union(stamps[path] for path in handled if is_note(path))
        done = [stamps[path] for path in handled if stamps[path] in self._known]
        await self._env.store.write(partial(add_stamps, path=self.folder.path, stamps=done))
        self._is_dirty = True

    async def _ready(self, rested: Mapping[str, Sighting], now: float) -> list[str]:
        """Select the files that can go out now. An attachment waits for a note that may show it."""
        waiting = [path for path in self._resting.files if path not in rested]
        held = await in_own_thread(partial(shown_by_waiting, rested, waiting))
        held |= self._moves.tied_to([*waiting, *held]).intersection(rested)
        for path in held:
            self._resting.hold(path, now + self.folder.quiet_seconds)
        return [path for path in rested if path not in held and path in self._scan.changed]

    async def _import(self, request: ImportRequest, chosen: SelectedFiles) -> ImportSummary:
        async with aclosing(self._importer.run(request, chosen)) as steps:
            async for step in steps:
                if isinstance(step, ImportSummary):
                    return step
        raise RuntimeError("the import had no summary")

    async def _note_empty(self, paths: Sequence[str]) -> None:
        """Tell of published files that are empty now: a volume or a program may have failed."""
        for path in paths:
            if await self._env.store.read(partial(source_at, path=Path(path))) is not None:
                self.notes[shown(Path(path))] = "it is empty now, and its published version stays as it was"

    def _note(self, summary: ImportSummary) -> None:
        """Keep what there is to say about single files."""
        for one in summary.unconfirmed:
            self.notes[one.path] = f"the team already has it from {one.note}, so it is there twice now"
        held = [FileNote(path, _HELD) for path in held_files(summary)]
        for one in (*summary.notes, *summary.cautions, *summary.skipped, *held):
            self.notes.pop(one.path, None)
            self.notes[one.path] = one.note

    async def _forget_stale(self, found: Scan) -> None:
        """Forget earlier states of files. A backup or a second renaming brings one back as a change."""
        stale = self._known - set(found.stamps.values())
        # A file that is no longer ignored has to be looked at, even if it is unchanged.
        stale |= self._known.intersection(found.stamps.get(str(file.path)) for file in found.others)
        if stale:
            self._known -= stale
            await self._env.store.write(partial(forget_stamps, path=self.folder.path, stamps=stale))

    def _go_away(self, why: str) -> None:
        if self.state != AWAY:
            self.away_since = self._env.now()
            log.event("folder.away", path=self.folder.path)
        self.state, self.note = AWAY, why
        self._resting.see({}, 0.0)
        self._left_out.stop_watching()
        self._watch(frozenset())

    def _watch(self, folders: frozenset[str]) -> None:
        """Watch these folders in place of the ones before; blocking."""
        if self._events is not None:
            self._events.close()
        self._events, self._folders = None, folders
        if not folders:
            return
        kind = system.silent_volume(self.folder.path)
        try:
            self._events = FolderEvents(folders, str(self.folder.path), self._tell)
        except FileNotFoundError:
            # It was removed after the scan.
            self._tell()
        except Exception as error:
            reason = _TOO_MANY if isinstance(error, OSError) else f"the system watches no folders: {error}"
            if self.state != SCANNED:
                log.event("folder.not_watched", LogLevel.WARNING, path=self.folder.path, error=str(error))
            self.state, self.note = SCANNED, reason
        else:
            self.state = WATCHED if kind is None else SCANNED
            self.note = "" if kind is None else f"a {kind} volume does not tell of all changes"
            # Something may have changed before the watch began.
            self._tell()


def held_files(summary: ImportSummary) -> list[str]:
    """List the files that wait until the user has checked them for erased words."""
    return [one.path for one in summary.skipped if NoticeCode.ERASED_WORDS.matches(one.note)]


def _is_moved(folder: FollowedFolder) -> bool:
    """Tell a renamed folder from one on an unplugged drive, whose neighbours are gone too."""
    try:
        return not folder.is_mount and not folder.path.exists() and any(folder.path.parent.iterdir())
    except OSError:
        return False


def _is_denied(folder: Path) -> bool:
    try:
        os.scandir(folder).close()
    except OSError as error:
        return isinstance(error, PermissionError)
    return False
