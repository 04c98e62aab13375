"""Writer of recovery records, which friends keep for the user.

A recovery record holds the user's state (keys, trust and petnames), encrypted so that only the user can read
it. One is written a few seconds after the state changes. One is sometimes also written after a publication,
as a decoy. So a person who sees a new recovery record cannot tell whether the user's trust has changed.
"""

import asyncio
import contextlib
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from hashlib import blake2b

from pkn_protocol.records.bodies import KEY_BYTES
from pkn_protocol.records.cbor import encode
from pkn_protocol.records.ids import AuthorId, record_cid
from pkn_protocol.records.model import Record, Retraction
from pkn_protocol.records.recovery import (
    KIND,
    MAX_PARTS,
    TRUSTED,
    SelfState,
    recovery_records,  # noqa: TID251 - stored by OwnRecords
)
from pknd.base.errors import ComputerRemoved
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.own_records import OwnRecords, sign_own
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.admission.ingest import scope_of
from pknd.storage.store.settings import OWN_STATE
from pknd.storage.store.social.circles import epoch_of
from pknd.storage.store.social.people import devices_of
from pknd.storage.store.social.recovery import (
    current_recovery_records,
    own_state,
    plan_recovery_series,
    recovery_progress,
)

DEBOUNCE_S = 1.0
"""Time within which several changes are combined into one recovery record."""
MAX_WRITE_BACKOFF_S = 3600.0
BACKOFF_FACTOR = 1.3
"""Factor by which the delay before a recovery record grows, for each one written in the last day.

If the user trusts ten friends in a row, that is saved within minutes. A script that trusts thousands of
people causes only some fifty records a day.
"""
_MAX_BACKOFF_EXPONENT = 64
DECOY_RECORD_PROBABILITY = 1 / 8
"""Probability that a publication triggers a recovery record although the state has not changed."""
WAIT_FOR_FRIENDS_MS = 7 * 24 * 3_600_000
"""Time for which a home under recovery waits for friends to return the user's last state.

The home writes no recovery records while it waits. Such records would hold an empty state, and would replace
the real state that the friends keep.
"""
_DAY_MS = 24 * 3_600_000


class RecoveryWriter:
    """Background task that writes recovery records, and passes them to `announce` once they are on disk."""

    def __init__(self, env: Environment, announce: Callable[[Sequence[Record]], None]) -> None:
        self._env = env
        self._announce = announce
        self._wakeup = env.store.changes.wakeup(Topic.PEOPLE)
        self._wakeup.set()
        self._refused_people: tuple[frozenset[AuthorId], ...] = (frozenset(), frozenset())
        self._published_scopes: set[bytes] = set()
        """Scopes of the records that were published since the last check.

        A scope says who may get a record: it is the tag of the record's encryption key, or the public scope.
        """

    def on_published(self, records: Sequence[Record]) -> None:
        """Remember the scopes of newly published records, and wake the writer."""
        self._published_scopes.update(map(scope_of, records))
        self._wakeup.set()

    async def on_people_changed(self, view: PeopleView) -> None:
        """Write a block or an untrust now. Only this record takes it to other own computers by a helper."""
        refused_people = (view.blocked, view.untrusted)
        if refused_people == self._refused_people:
            return
        self._refused_people = refused_people
        if await self._env.store.read(lambda db: self._seconds_until_due(db, False)) == 0:
            # The loop tries again, and reports these.
            with contextlib.suppress(ComputerRemoved, DiskFull):
                self._announce(await self._env.store.write(self._write_state))

    async def run(self) -> None:
        """Write recovery records whenever they are due, as long as the daemon runs."""
        while True:
            await self._wakeup.wait(debounce=DEBOUNCE_S)
            scopes = self._published_scopes
            self._published_scopes = set()
            force = self._env.random() < DECOY_RECORD_PROBABILITY and await self._has_shared_scope(scopes)
            await self._write_if_due(force=force)

    async def _write_if_due(self, *, force: bool) -> None:
        """If the user's state has changed, wait until it is due, then write and announce recovery records.

        With `force`, do so even if the state has not changed.
        """
        delay_s = await self._env.store.read(lambda db: self._seconds_until_due(db, force))
        if delay_s is None:
            return
        if delay_s > 0:
            await self._wait_unless_urgent(delay_s)
        self._announce(await self._env.store.write(self._write_state))

    async def _wait_unless_urgent(self, seconds: float) -> None:
        """Wait for `seconds`, but return early if a new key or a revocation must be saved at once."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while await self._env.store.read(lambda db: self._seconds_until_due(db, False)) != 0:
                    await self._wakeup.wait(debounce=DEBOUNCE_S)

    def _seconds_until_due(self, db: sqlite3.Connection, force: bool) -> float | None:
        """Return the seconds until the state must be written, or None if it need not be written."""
        me = self._env.keys.author
        now = self._env.now()
        progress = recovery_progress(db)
        if (
            progress is not None
            and not progress.applied_state_time
            and now < progress.began + WAIT_FOR_FRIENDS_MS
        ):
            return None
        if is_state_backed_up(db, me) and not force:
            return None
        digest = _state_digest(own_state(db, me))
        written_digest = OWN_STATE.get(db)
        if written_digest is None or written_digest[:KEY_BYTES] != digest[:KEY_BYTES]:
            # Without its key a sealed publication can never be read again. Without a revocation, the
            # user's other computers go on sharing.
            return 0.0
        recent_records = db.execute(
            "SELECT count(*) FROM record WHERE kind = ? AND author = ? AND time > ?",
            (KIND, me, now - _DAY_MS),
        ).fetchone()[0]
        return float(min(BACKOFF_FACTOR ** min(recent_records, _MAX_BACKOFF_EXPONENT), MAX_WRITE_BACKOFF_S))

    def _write_state(self, db: sqlite3.Connection) -> list[Record]:
        """Write the user's state as recovery records, and return all records that were written.

        Recovery records are grouped in series. Earlier series that are no longer needed are retracted.
        """
        env = self._env
        me = self._env.keys.author
        state = own_state(db, me)
        series, old_series = plan_recovery_series(db, me)
        records = recovery_records(
            state,
            author=me,
            key=env.keys.device_key,
            devices=[
                env.keys.device,
                *(device for device in devices_of(db, me) if device != env.keys.device),
            ],
            time=env.now(),
            replaces=tuple(current_recovery_records(db, me)[:MAX_PARTS]),
            seeds=self._random_seeds(),
            series=series or record_cid(env.random_bytes(KEY_BYTES)),
        )
        records += [
            sign_own(env, "retraction", Retraction(), time=env.now(), item=item) for item in old_series
        ]
        own_records = OwnRecords(db, env)
        for record in records:
            own_records.store(record)
        OWN_STATE.put(db, _state_digest(state))
        return own_records.to_announce

    def _random_seeds(self) -> Iterator[bytes]:
        while True:
            yield self._env.random_bytes(KEY_BYTES)

    async def _has_shared_scope(self, scopes: set[bytes]) -> bool:
        """Tell whether any of the scopes is readable by other people.

        Only such publications may trigger a decoy record, so that nobody learns when private notes were
        written.
        """

        def check_scopes(db: sqlite3.Connection) -> bool:
            circles = [epoch.circle for tag in scopes if (epoch := epoch_of(db, tag)) is not None]
            return len(circles) < len(scopes) or any(circle != PRIVATE for circle in circles)

        return await self._env.store.read(check_scopes)


def is_state_backed_up(db: sqlite3.Connection, me: AuthorId) -> bool:
    """Tell whether the latest recovery records contain the user's current keys and trust."""
    return OWN_STATE.get(db) == _state_digest(own_state(db, me))


def _state_digest(state: SelfState) -> bytes:
    """Return a hash of the user's keys and revocations, and then a hash of all their trust and petnames."""
    revocations = [
        person.author + person.trust.encode() for person in state.people if person.trust != TRUSTED
    ]
    keys = encode([*(epoch.secret + epoch.readers for epoch in state.epochs), *revocations])
    people = encode([[person.author, person.trust, person.petname or ""] for person in state.people])
    return b"".join(blake2b(part, digest_size=KEY_BYTES).digest() for part in (keys, people))
