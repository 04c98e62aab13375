"""The browser's trial of a backup, which runs in the background and is forgotten after a while."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from aiohttp import web

from pkn_protocol.control.backups import RestoredNote, RestoreNoteRequest
from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.importing.round_trip.backup_notes import BackupNotes
from pknd.storage.backup.program import run_backup

_MEMORY_SECONDS = 15 * 60.0
"""Time for which the typed words stay in memory, so that getting a note needs no second typing."""
_QUICK_SECONDS = 0.5
"""Time for which a form waits for the result, before the progress is shown."""


class TrialSession:
    """The backup that the user has checked last, and the notes that came back from it."""

    def __init__(self, home: Path, notes: BackupNotes) -> None:
        self._home = home
        self._notes = notes
        self._tasks = Tasks()
        self._expiry: asyncio.TimerHandle | None = None
        self._secret = ""
        self.form: dict[str, str] = {}
        """The fields that began the check, without the secret."""
        self.progress: tuple[int, int] | None = None
        """The bytes read and their total, or None if no work is running."""
        self.report: dict[str, Any] | None = None
        self.restored: dict[str, RestoredNote] = {}
        self.failure: DomainError | None = None

    async def check(self, file: str, secret: str, form: dict[str, str]) -> None:
        """Begin to check a backup. An earlier trial ends, since its drive may hang."""
        await self.close()
        self.form = form

        async def work() -> None:
            self.report = await run_backup(
                "check", self._home, file, secret=secret, progress=self._set_progress
            )
            self._secret = secret

        await self._run(work)

    async def restore_note(self, item: str) -> None:
        """Begin to copy a note out of the checked backup."""
        if self.report is None or self.progress is not None:
            raise DomainError(ErrorCode.CONFLICT, "the backup is not open any more", "check it again")
        request = RestoreNoteRequest(self.report["file"], item, self._secret)

        async def work() -> None:
            self.restored[item] = await self._notes.restore_note(request, self._set_progress)

        await self._run(work)

    async def close(self) -> None:
        await self._tasks.stop()
        self._forget()

    async def _run(self, work: Callable[[], Awaitable[None]]) -> None:
        async def run_and_expire() -> None:
            try:
                await work()
            except DomainError as error:
                self.failure = error
            finally:
                self.progress = None
                self._expiry = asyncio.get_running_loop().call_later(_MEMORY_SECONDS, self._forget)

        self._cancel_expiry()
        self.failure = None
        self.progress = (0, 0)
        await asyncio.wait([self._tasks.begin(run_and_expire())], timeout=_QUICK_SECONDS)

    def _set_progress(self, done: int, total: int, _: str) -> None:
        if self.progress is not None and total:
            self.progress = (min(done, total), total)

    def _cancel_expiry(self) -> None:
        if self._expiry is not None:
            self._expiry.cancel()

    def _forget(self) -> None:
        self._cancel_expiry()
        self._secret = ""
        self.progress = None
        self.report = None
        self.restored = {}
        self.failure = None


TRIAL = web.AppKey("trial", TrialSession)
