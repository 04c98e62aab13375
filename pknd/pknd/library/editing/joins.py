"""Background task that publishes the merged text of concurrent edits as a new version, called a join.

Normally each reader merges the edits locally, which needs their common ancestor version.
A circle member without access to the old versions needs the join instead (SPEC, Pages, Merging).
"""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Mapping, Sequence
from functools import partial

from pkn_protocol.control.status import LogLevel
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.text.ancestry import versions_in_plan
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.library.editing.restating import restated
from pknd.library.publishing.preconditions import WriteConflict
from pknd.library.publishing.publisher import Publisher
from pknd.library.versions.editors import may_edit
from pknd.library.versions.item_text import held_versions
from pknd.network.sync.service import Sync
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.reading import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.states import state_of

TURN_SECONDS = 5.0
"""Delay between the authors' turns to publish a merged version, so that usually only one does."""
_GATHER_SECONDS = 0.5
_CATCH_UP_SECONDS = 30.0
_RETRY_SECONDS = 600.0
_CAUSES = (Topic.CIRCLE_RECORDS, Topic.REMOVALS, Topic.PEOPLE)

_Limits = Mapping[str, set[frozenset[bytes]]]
"""For each circle, the sets of epochs readable by members who lack access to its full history."""


class Joins:
    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher
        self._due: dict[tuple[Cid, ...], float] = {}
        """For each set of concurrent versions, when this machine publishes their merge if no peer has."""

    async def run(self, sync: Sync) -> None:
        store = self._env.store
        changes = store.changes
        people, records, commits = (
            changes.wakeup(*one) for one in ([Topic.PEOPLE], _CAUSES, [Topic.COMMITS])
        )
        seen, items = -1, list[Cid]()
        while True:
            if not self._limits():
                await people.wait()
                continue
            await store.pause.wait()
            # A join, or the trash, may be among the records that are on their way.
            await sync.wait_until_caught_up(seconds=_CATCH_UP_SECONDS)
            count, limits = changes.count(*_CAUSES), self._limits()
            if count != seen:
                seen, items = count, await store.read(partial(self._forked, circles=list(limits)))
            states = await store.read(partial(_states, items=items))
            await self._join(states, limits)
            wait = min(self._due.values(), default=math.inf) - self._env.monotonic()
            # No topic signals the arrival of a text.
            changed = commits if any(one.text_merge.awaited for one in states) else records
            await changed.wait(None if wait == math.inf else max(wait, 0), gather=_GATHER_SECONDS)

    def _limits(self) -> _Limits:
        found = {
            name: {frozenset(circle.readable_by(one)) for one in circle.people if not circle.has_past(one)}
            for name, circle in self._publisher.people.circles.items()
        }
        return {name: limits for name, limits in found.items() if limits}

    def _forked(self, db: sqlite3.Connection, circles: Sequence[str]) -> list[Cid]:
        """List the circles' items that have several concurrent versions, at least one of them by the user."""
        query = (
            "SELECT item FROM item_state WHERE circle = ? AND live AND NOT attached AND state IS NOT NULL AND"
            " (SELECT count(*) > 1 AND max(author = ?) FROM record WHERE item = item_state.item AND head)"
        )
        return [Cid(item) for one in circles for (item,) in db.execute(query, (one, self._env.keys.author))]

    async def _join(self, states: Sequence[ItemState], limits: _Limits) -> None:
        store, due = self._env.store, {}
        for state in states:
            turn = await store.read(partial(self._turn, state=state, limits=limits))
            if turn is None:
                continue
            heads, now = state.text_merge.merged, self._env.monotonic()
            at = self._due.get(heads, now + turn * TURN_SECONDS)
            if at > now:
                due[heads] = at
            elif not await self._write(state):
                due[heads] = now + _RETRY_SECONDS
        self._due = due

    def _turn(self, db: sqlite3.Connection, state: ItemState, limits: _Limits) -> int | None:
        """Return this machine's place in the queue of authors who may publish an item's merged text.

        0 means at once. Return None if no member needs the merged version, or the user may not publish it.
        """
        merged, keys = state.text_merge.merged, self._env.keys
        if len(merged) < 2 or state.is_trashed or not set(merged) <= set(state.heads):
            return None
        heads, read = held_versions(db, merged), held_versions(db, versions_in_plan(state.text_merge.plan))
        authors = list(dict.fromkeys(one.record.author for one in heads))
        if keys.author not in authors or not may_edit(state, self._publisher.people):
            return None
        # A member who can read no head must not get the past through a join.
        if not any(
            any(one.scope in epochs for one in heads) and not all(one.scope in epochs for one in read)
            for epochs in limits.get(state.circle or "", ())
        ):
            return None
        # Equal texts, such as two joins, merge without their bases. So joins do not trigger more joins.
        if len({read_text(db, self._env.store.files, one, most=SHOWN_TEXT_BYTES) for one in heads}) == 1:
            return None
        newest = next(one.record for one in heads if one.record.author == keys.author)
        return authors.index(keys.author) + (0 if newest.by == keys.device else len(authors))

    async def _write(self, state: ItemState) -> bool:
        """Publish an item's merged text as a new version. Return False if the caller should retry later."""
        store, me = self._env.store, self._env.keys.author
        if (draft := await store.read(lambda db: restated(db, store.files, state, me))) is None:
            return False
        try:
            await self._publisher.publish([draft.with_fields(joined=True)])
        except WriteConflict:
            pass  # The change of the item causes another turn.
        except DomainError as error:
            log.event("join.not_written", LogLevel.WARNING, item=cid_text(state.item), error=error.code)
            return False
        return True


def _states(db: sqlite3.Connection, items: Sequence[Cid]) -> list[ItemState]:
    return [state_of(db, item) for item in items]
