"""The pause of automatic sharing after a rollback of the database.

An earlier state may have folders, invitations and trust that the user has since given up. The rollback is
recorded in the database itself, so a crash cannot separate the record from that state.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable
from dataclasses import asdict, replace

from pkn_protocol.values import value_class
from pknd.storage.store.settings import ROLLBACK

RESTORE = "restore"
REPAIR = "repair"
RECOVERY = "recovery"
COPY = "copy"


@value_class
class Rollback:
    """The last return to an earlier state. Changes between `as_of` and `time` (ms since 1970) may be lost.

    `time` is 0 until the daemon has started. `reviewed` ends the pause. `allowed` names the actions that the
    user has asked for during the pause.
    """

    cause: str
    as_of: int = 0
    time: int = 0
    reviewed: bool = False
    allowed: frozenset[str] = frozenset()


def last_rollback(db: sqlite3.Connection) -> Rollback | None:
    if (fields := ROLLBACK.get(db)) is None:
        return None
    return Rollback(**{**fields, "allowed": frozenset(fields["allowed"])})


def save_rollback(db: sqlite3.Connection, rollback: Rollback) -> None:
    ROLLBACK.put(db, asdict(rollback) | {"allowed": sorted(rollback.allowed)})


class SharingPause:
    """The pause of automatic sharing after a rollback, in a running daemon.

    Code that shares anything without an action by the user checks `is_blocked` first.
    """

    def __init__(
        self, write: Callable[[Callable[[sqlite3.Connection], Rollback | None]], Awaitable[Rollback | None]]
    ) -> None:
        self.rollback: Rollback | None = None
        self._write = write
        self._changed = asyncio.Event()

    @property
    def is_active(self) -> bool:
        return self.rollback is not None and not self.rollback.reviewed

    def is_blocked(self, action: str = "") -> bool:
        """Tell whether an action must wait for the pause to end. `action` is a name as given to `allow`."""
        return self.rollback is not None and self.is_active and action not in self.rollback.allowed

    async def wait(self, action: str = "") -> None:
        """Wait until an action is allowed."""
        while self.is_blocked(action):
            await self._changed.wait()

    async def load(self, now: int) -> None:
        """Load the last rollback at the daemon's start, and give it the time `now` if it has none."""
        await self._update_rollback(lambda old: old and replace(old, time=old.time or now))

    async def on_unknown_own_record(self, time: int, *, now: int) -> None:
        """Pause because the database lacks a record that this device signed at `time`.

        Nothing changes if a known rollback explains the loss.
        """
        await self._update_rollback(
            lambda old: old if old and time <= old.time else Rollback(COPY, 0, max(time, now))
        )

    async def allow(self, *actions: str) -> bool:
        """Exempt actions that the user has just asked for. Return whether any of them was blocked."""
        if not any(map(self.is_blocked, actions)):
            return False
        await self._update_rollback(lambda old: old and replace(old, allowed=old.allowed.union(actions)))
        return True

    async def end(self) -> None:
        """End the pause by marking the rollback as reviewed."""
        await self._update_rollback(lambda old: old and replace(old, reviewed=True, allowed=frozenset()))

    async def _update_rollback(self, update: Callable[[Rollback | None], Rollback | None]) -> None:
        def work(db: sqlite3.Connection) -> Rollback | None:
            old = last_rollback(db)
            if (new := update(old)) is not None and new != old:
                save_rollback(db, new)
            return new

        self.rollback = await self._write(work)
        self._changed.set()
        self._changed.clear()
