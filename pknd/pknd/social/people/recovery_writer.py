"""Writer of recovery records: the user's own state, sealed for their own keys, for friends to keep.

A record follows a few seconds after a change or a publication. So a reader of these records cannot tell a
change of trust from a publication.
"""

from __future__ import annotations

import asyncio
import contextlib
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from hashlib import blake2b

from pkn_protocol.records.bodies import KEY_BYTES
from pkn_protocol.records.cbor import encode
from pkn_protocol.records.codec import sign_record
from pkn_protocol.records.ids import AuthorId, record_cid
from pkn_protocol.records.model import Record, Retraction
from pkn_protocol.records.recovery import KIND, MAX_PARTS, SelfState, recovery_records
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.ingest import ingest, scope_of
from pknd.storage.store.settings import OWN_STATE
from pknd.storage.store.social.circles import epoch_of
from pknd.storage.store.social.people import devices_of
from pknd.storage.store.social.recovery import (
    current_recovery_records,
    own_state,
    plan_recovery_series,
    recovery_progress,
)

GATHER_S = 1.0
"""Changes within this time become one record."""
LONGEST_WAIT_S = 3600.0
GROWTH = 1.3
"""The wait grows by this with each record of the last day: ten friends are trusted within minutes, and a loop
that trusts thousands writes some fifty records a day."""
_MAX_BACKOFF_EXPONENT = 64
WITHOUT_CHANGE = 1 / 8
"""The chance that a publication brings a record though nothing has changed."""
WAIT_FOR_FRIENDS_MS = 7 * 24 * 3_600_000
"""A home that began anew writes no state of its own for so long, unless friends have given the last one back:
an empty one would take its place."""
_DAY_MS = 24 * 3_600_000


class RecoveryWriter:
    """Writer of recovery records. `announce` gets them once they are on disk."""

    def __init__(self, env: Environment, announce: Callable[[Sequence[Record]], None]) -> None:
        self._env = env
        self._announce = announce
        self._woken = env.store.changes.wakeup(Topic.PEOPLE)
        self._woken.set()
        self._published: set[bytes] = set()
        """Scopes of the records that were published since the last look."""

    def published(self, records: Sequence[Record]) -> None:
        """Note that records were published."""
        self._published.update(map(scope_of, records))
        self._woken.set()

    async def run(self) -> None:
        """Write what is due, as long as the daemon runs."""
        while True:
            await self._woken.wait(gather=GATHER_S)
            published, self._published = self._published, set()
            without_change = self._env.random() < WITHOUT_CHANGE and await self._is_for_others(published)
            await self._keep(without_change=without_change)

    async def _keep(self, *, without_change: bool) -> None:
        wait = await self._env.store.read(lambda db: self._wait(db, without_change))
        if wait is None:
            return
        if wait > 0:
            await self._wait_unless_urgent(wait)
        self._announce(await self._env.store.write(self._write))

    async def _wait_unless_urgent(self, seconds: float) -> None:
        """Wait, but stop when a key is new."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while await self._env.store.read(lambda db: self._wait(db, False)) != 0:
                    await self._woken.wait(gather=GATHER_S)

    def _wait(self, db: sqlite3.Connection, without_change: bool) -> float | None:
        """Return the seconds until the state is due; None if it need not be written."""
        me, now = self._env.keys.author, self._env.now()
        back = recovery_progress(db)
        if back is not None and not back.applied_state_time and now < back.began + WAIT_FOR_FRIENDS_MS:
            return None
        if is_written(db, me) and not without_change:
            return None
        digest, written = _digest(own_state(db, me)), OWN_STATE.get(db)
        if written is None or written[:KEY_BYTES] != digest[:KEY_BYTES]:
            # Without its key a sealed publication can never be read again.
            return 0.0
        lately = db.execute(
            "SELECT count(*) FROM record WHERE kind = ? AND author = ? AND time > ?",
            (KIND, me, now - _DAY_MS),
        ).fetchone()[0]
        return float(min(GROWTH ** min(lately, _MAX_BACKOFF_EXPONENT), LONGEST_WAIT_S))

    def _write(self, db: sqlite3.Connection) -> list[Record]:
        """Write the state, and retract earlier series that are no longer needed."""
        env, me = self._env, self._env.keys.author
        state = own_state(db, me)
        series, old = plan_recovery_series(db, me)
        records = recovery_records(
            state,
            author=me,
            key=env.keys.device_key,
            devices=[env.keys.device, *(one for one in devices_of(db, me) if one != env.keys.device)],
            time=env.now(),
            replaces=tuple(current_recovery_records(db, me)[:MAX_PARTS]),
            seeds=self._seeds(),
            series=series or record_cid(env.random_bytes(KEY_BYTES)),
        )
        records += [
            sign_record(
                author=me,
                key=env.keys.device_key,
                time=env.now(),
                kind="retraction",
                body=Retraction(),
                item=item,
            )
            for item in old
        ]
        for record in records:
            ingest(db, record, now=env.now())
        OWN_STATE.put(db, _digest(state))
        return records

    def _seeds(self) -> Iterator[bytes]:
        while True:
            yield self._env.random_bytes(KEY_BYTES)

    async def _is_for_others(self, scopes: set[bytes]) -> bool:
        """Tell whether anything was published for others. Times of private notes stay private."""

        def work(db: sqlite3.Connection) -> bool:
            circles = [epoch.circle for tag in scopes if (epoch := epoch_of(db, tag)) is not None]
            return len(circles) < len(scopes) or any(circle != PRIVATE for circle in circles)

        return await self._env.store.read(work)


def is_written(db: sqlite3.Connection, me: AuthorId) -> bool:
    """Tell whether the last recovery records have the present state."""
    return OWN_STATE.get(db) == _digest(own_state(db, me))


def _digest(state: SelfState) -> bytes:
    """Hash the keys, then the opinions."""
    keys = encode([one.secret for one in state.epochs])
    people = encode([[one.author, one.trust, one.petname or ""] for one in state.people])
    return b"".join(blake2b(part, digest_size=KEY_BYTES).digest() for part in (keys, people))
