"""The writer thread, which commits jobs in groups and returns results once they are on disk."""

from __future__ import annotations

import asyncio
import contextlib
import queue
import sqlite3
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeVar

from pknd.storage.store.engine.soundness import Soundness
from pknd.storage.store.errors import StoreDamaged

T = TypeVar("T")
Work = Callable[[sqlite3.Connection], T]

MOST_WAITING_WRITES = 512
"""Most queued writes. Further callers wait."""
MOST_SHARING = 256
"""Writes in one transaction: enough to make the fsync cheap, few enough to answer soon."""


@dataclass(slots=True, eq=False)
class Job:
    """A queued write. An `alone` job runs between transactions. See `Store.write` for the others."""

    work: Work[Any]
    future: asyncio.Future[Any]
    alone: bool = False
    large: bool = False
    quiet: bool = False
    result: Any = None
    error: BaseException | None = None

    @property
    def shares(self) -> bool:
        return not (self.alone or self.large)

    def settle(self) -> None:
        if self.future.done():
            return
        if self.error is not None:
            self.future.set_exception(self.error)
        else:
            self.future.set_result(self.result)


class GroupWriter:
    """The owner of the writer's connection. It refuses all work once damage is known.

    `announce` runs in the event loop before results are delivered. The others run in the writer's thread:
    - `before_commit` ends each group's transaction, and `undone` follows if that fails.
    - `after_commit` gets False after `quiet` or `alone` jobs. It returns the seconds until `when_idle`.
    - `when_idle` returns the same or None, and first runs at the start.
    """

    def __init__(
        self,
        connection: sqlite3.Connection,
        soundness: Soundness,
        *,
        before_commit: Callable[[], None],
        undone: Callable[[], None],
        after_commit: Callable[[bool], float | None],
        announce: Callable[[], None],
        when_idle: Callable[[], float | None],
    ) -> None:
        self._connection = connection
        self._soundness = soundness
        self._before_commit = before_commit
        self._undone = undone
        self._after_commit = after_commit
        self._announce = announce
        self._when_idle = when_idle
        self._jobs: queue.SimpleQueue[Job | None] = queue.SimpleQueue()
        self._room = asyncio.Semaphore(MOST_WAITING_WRITES)
        self._closed = False
        self._idle_after: float | None = 0
        self._thread = threading.Thread(target=self._loop, name="pkn-write", daemon=True)
        self._thread.start()

    async def write(
        self, work: Work[T], *, alone: bool = False, large: bool = False, quiet: bool = False
    ) -> T:
        """Run `work` in the writer's thread; see `Store.write`."""
        await self._room.acquire()
        if self._closed:
            self._room.release()
            raise RuntimeError("the store is closed")
        job = Job(work, asyncio.get_running_loop().create_future(), alone, large, quiet)
        # Free the slot when the work ends, even if its caller was cancelled earlier.
        job.future.add_done_callback(self._finished)
        self._jobs.put(job)
        result: T = await asyncio.shield(job.future)
        return result

    def close(self) -> None:
        """Block until accepted work is done."""
        if not self._closed:
            self._closed = True
            self._jobs.put(None)
        self._thread.join()

    def _finished(self, future: asyncio.Future[Any]) -> None:
        self._room.release()
        if not future.cancelled():
            future.exception()  # mark it as retrieved, since the caller may be gone

    def _loop(self) -> None:
        following: Job | None = None
        ended = False
        while not ended or following is not None:
            jobs: list[Job] = []
            if following is not None:
                jobs, following = [following], None
            else:
                try:
                    first = self._jobs.get(timeout=self._idle_after)
                except queue.Empty:
                    self._idle_after = None
                    # The next write reports the error.
                    with (
                        contextlib.suppress(StoreDamaged, OSError),
                        self._soundness.writing(self._connection),
                    ):
                        self._idle_after = self._when_idle()
                    continue
                if first is None:
                    return
                jobs = [first]
            while jobs[0].shares and len(jobs) < MOST_SHARING:
                try:
                    job = self._jobs.get_nowait()
                except queue.Empty:
                    break
                if job is None:
                    ended = True
                    break
                if not job.shares:
                    following = job
                    break
                jobs.append(job)
            self._do(jobs)
            # A job may hold a whole batch, and the next one may come in hours.
            first = job = None

    def _do(self, jobs: list[Job]) -> None:
        try:
            with self._soundness.writing(self._connection):
                if jobs[0].alone:
                    self._run_alone(jobs[0])
                else:
                    self._commit_together(jobs)
        except BaseException as error:
            # Any error must reach the waiting callers and leave the thread running.
            for job in jobs:
                job.error = job.error or error
        self._settle(jobs)

    def _settle(self, jobs: list[Job]) -> None:
        def settle() -> None:
            self._announce()
            for job in jobs:
                job.settle()

        loops = {job.future.get_loop() for job in jobs}
        for loop in loops:
            with contextlib.suppress(RuntimeError):  # a closed loop has no waiters
                loop.call_soon_threadsafe(settle)

    def _run_alone(self, job: Job) -> None:
        try:
            job.result = job.work(self._connection)
        except Exception as error:
            job.error = self._soundness.translated(error)
        self._idle_after = self._after_commit(False)

    def _commit_together(self, jobs: list[Job]) -> None:
        connection = self._connection
        try:
            connection.execute("BEGIN IMMEDIATE")
            if len(jobs) == 1:
                # A savepoint would needlessly copy each changed page.
                jobs[0].result = jobs[0].work(connection)
            else:
                for job in jobs:
                    self._run(job)
            self._before_commit()
            self._soundness.check()
            connection.execute("COMMIT")
        except Exception as error:
            self._undone()
            failure = self._soundness.translated(error)
            for job in jobs:
                job.error = failure
            return
        finally:
            if connection.in_transaction:
                with contextlib.suppress(sqlite3.Error):
                    connection.execute("ROLLBACK")
        self._idle_after = self._after_commit(not all(job.quiet for job in jobs))

    def _run(self, job: Job) -> None:
        """Run one job of a group in a savepoint.

        Raises StoreDamaged, or sqlite3.Error if SQLite aborted the transaction, as on a full disk. Both fail
        the whole group.
        """
        connection = self._connection
        connection.execute("SAVEPOINT job")
        try:
            job.result = job.work(connection)
        except Exception as error:
            if not connection.in_transaction:
                raise
            job.error = self._soundness.translated(error)
            self._soundness.check()
            connection.execute("ROLLBACK TO job")
        connection.execute("RELEASE job")
