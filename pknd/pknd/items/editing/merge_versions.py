"""Background task that publishes the merged text of concurrent edits as a merge version.

Normally each reader's machine merges the edits itself. That needs the version on which both edits are based.
A team member who cannot decrypt old versions lacks that version, and so needs the merge version (SPEC, Pages,
Merging). So does any later reader outside teams. There a merge version also makes the replaced versions past,
and the owner writes one when a friend has taken a line out of her page. A conflict in a table gets one
everywhere, since an earlier release would merge it into two rows.
"""

import math
import sqlite3
from collections.abc import Collection, Mapping, Sequence
from functools import partial

from pkn_protocol.control.status import LogLevel
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.text.ancestry import versions_in_plan
from pkn_protocol.text.conflict_tables import has_table_conflict
from pkn_protocol.text.replaced_lines import find_replaced_lines
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.editing.restating import draft_current_text
from pknd.items.publishing.ancestry_records import read_title_and_text
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import WriteConflict
from pknd.items.publishing.publisher import Publisher
from pknd.items.repairs import Retry
from pknd.items.versions.editors import may_edit
from pknd.items.versions.item_text import load_versions, read_merged_text
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.versions import gather_knowledge
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.sync.ancestry_records import items_to_merge
from pknd.storage.store.records.sync.past import present_versions

TURN_SECONDS = 5.0
"""Time that each author waits for the previous author to publish a merged version.

The authors of concurrent versions take turns, so that usually only one of them publishes the merge.
"""
_QUIET_SECONDS = 4.0
"""Further delay outside teams. A run of edits then gets one version, and a merge by hand comes first."""
_RETRY_SECONDS = 600.0

_ReadableEpochs = Mapping[str, set[frozenset[bytes]]]
"""For each circle, what its members without access to the full history can decrypt.

Each inner set has the epochs (periods of one circle key) that one such member can decrypt.
"""


class MergeVersionPublisher:
    """Background loop that publishes merged texts for members who cannot read the old versions."""

    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher
        self._settled_heads: dict[Cid, tuple[Cid, ...]] = {}
        """For each item, the heads whose texts were found to need no merge version."""
        self._publish_time_by_heads: dict[tuple[Cid, ...], float] = {}
        """For each set of concurrent versions, the time at which this device publishes their merge.

        The deadline is dropped if a peer publishes the merge first.
        """

    async def is_due(self) -> bool:
        return bool(await self._env.store.read(partial(_list_candidates, teams=self._find_readable_epochs())))

    async def repair(self) -> Retry | None:
        store = self._env.store
        readable_epochs = self._find_readable_epochs()
        states = await store.read(
            lambda db: [state_of(db, item) for item in _list_candidates(db, readable_epochs)]
        )
        await self._publish_due_merges(states, readable_epochs)
        awaits_text = await store.read(partial(_awaits_text, states=states))
        if awaits_text or self._publish_time_by_heads:
            next_turn = min(self._publish_time_by_heads.values(), default=math.inf)
            return Retry(max(next_turn - self._env.monotonic(), 0))
        return None

    def _find_readable_epochs(self) -> _ReadableEpochs:
        return {
            name: {
                frozenset(circle.readable_by(member))
                for member in circle.people
                if not circle.has_past(member)
            }
            for name, circle in self._publisher.people.circles.items()
        }

    async def _publish_due_merges(
        self, states: Sequence[ItemState], readable_epochs: _ReadableEpochs
    ) -> None:
        store = self._env.store
        deadlines = {}
        for state in states:
            queue_position = await store.read(
                partial(self._queue_position, state=state, readable_epochs=readable_epochs)
            )
            if queue_position is None:
                continue
            heads = state.text_merge.merged
            now = self._env.monotonic()
            delay = queue_position * TURN_SECONDS + (0 if state.circle else _QUIET_SECONDS)
            deadline = self._publish_time_by_heads.get(heads, now + delay)
            if deadline > now:
                deadlines[heads] = deadline
            elif not await self._publish_merged_text(state):
                deadlines[heads] = now + _RETRY_SECONDS
        self._publish_time_by_heads = deadlines

    def _queue_position(
        self, db: sqlite3.Connection, state: ItemState, readable_epochs: _ReadableEpochs
    ) -> int | None:
        """Return this machine's position in the queue of authors who may publish an item's merged text.

        At position 0 the machine publishes at once. Return None if no member needs the merged version, or if
        the user may not publish that version.
        """
        if state.circle is None:
            return self._queue_position_outside_teams(db, state)
        merged_version_ids = state.text_merge.merged
        own_keys = self._env.keys
        if len(merged_version_ids) < 2 or state.is_trashed or not set(merged_version_ids) <= set(state.heads):
            return None
        heads = load_versions(db, merged_version_ids)
        authors = list(dict.fromkeys(head.record.author for head in heads))
        if own_keys.author not in authors or not may_edit(state, self._publisher.people):
            return None
        files = self._env.store.files
        # Equal versions, such as two merge versions, merge without their bases. So these cause no third.
        is_needed = _lacks_base(db, state, heads, readable_epochs[state.circle]) and (
            _differ_in_fields([head.record for head in heads])
            or len({read_title_and_text(db, files, head.record) for head in heads}) > 1
        )
        # A member who can read no head must not get the past through a merge version.
        do_all_read = all(
            any(head.scope in epochs for head in heads) for epochs in readable_epochs[state.circle]
        )
        if not (is_needed or (do_all_read and self._has_new_table_conflict(db, state, heads))):
            return None
        own_head_record = next(head.record for head in heads if head.record.author == own_keys.author)
        return authors.index(own_keys.author) + (0 if own_head_record.by == own_keys.device else len(authors))

    def _has_new_table_conflict(
        self, db: sqlite3.Connection, state: ItemState, heads: Sequence[StoredRecord]
    ) -> bool:
        if self._settled_heads.get(state.item) == state.heads:
            return False
        files = self._env.store.files
        if (merged := read_merged_text(db, files, state.text_merge)) is None:
            return False
        texts = (read_text(db, files, head.record, max_bytes=MAX_SHOWN_TEXT_BYTES) for head in heads)
        if has_table_conflict(merged.text) and merged.text not in texts:
            return True
        self._settled_heads[state.item] = state.heads
        return False

    def _queue_position_outside_teams(self, db: sqlite3.Connection, state: ItemState) -> int | None:
        """Like `_queue_position`. The user signs only her own words, and those of people whom she trusts."""
        if self._settled_heads.get(state.item) == state.heads:
            return None
        keys = self._env.keys
        people = self._publisher.people
        files = self._env.store.files
        present = present_versions(db, state.item)
        own_version = next((version for version in present if version.author == keys.author), None)
        if (
            own_version is None
            or state.is_trashed
            or state.text_merge.unmerged
            or not may_edit(state, people)
        ):
            return None
        heads = [version for version in present if version.id in state.heads]
        authors = list(dict.fromkeys(head.author for head in heads))
        is_owner = state.owner == keys.author
        if not (is_owner or keys.author in authors) or not set(authors) <= {keys.author, *people.trusted}:
            return None
        if any(_copied_fields(head) != _copied_fields(own_version) for head in heads):
            return None
        merged = read_merged_text(db, files, state.text_merge)
        if merged is None:
            return None
        # Only the owner's version makes other people's versions past.
        replaceable = (version for version in present if is_owner or version.author == keys.author)
        texts = {version.id: read_title_and_text(db, files, version) for version in replaceable}
        has_replaced_lines = bool(find_replaced_lines(texts.values(), f"{merged.title}\n{merged.text}"))
        # Equal texts merge without their base, and a conflict is left to a person.
        needs_base = _differ_in_fields(heads) or (
            len({read_title_and_text(db, files, head) for head in heads}) > 1
            and (not merged.conflicts or has_table_conflict(merged.text))
        )
        if not (has_replaced_lines or needs_base):
            self._settled_heads[state.item] = state.heads
            return None
        turn = 0 if is_owner else 1 + authors.index(keys.author)
        return turn + (0 if own_version.by == keys.device else 1 + len(authors))

    async def _publish_merged_text(self, state: ItemState) -> bool:
        """Publish an item's merged text as a new version. Return False if the caller should retry later."""
        store = self._env.store
        me = self._env.keys.author
        if (draft := await store.read(lambda db: draft_current_text(db, store.files, state, me))) is None:
            return False
        try:
            await self._publisher.publish([draft.with_origin(ContentOrigin.MERGED).with_fields(joined=True)])
        except WriteConflict:
            pass  # The change of the item causes another turn.
        except DomainError as error:
            log.event(
                "merge_version.not_written", LogLevel.WARNING, item=cid_text(state.item), error=error.code
            )
            return False
        return True


def _lacks_base(
    db: sqlite3.Connection,
    state: ItemState,
    heads: Sequence[StoredRecord],
    member_epochs: Collection[frozenset[bytes]],
) -> bool:
    """Tell whether a member can read a head, but not all versions that the merge needs."""
    needed = load_versions(db, versions_in_plan(state.text_merge.plan)) if member_epochs else ()
    # A member who can read no head must not get the past through a merge version.
    return any(
        any(head.scope in epochs for head in heads) and not all(version.scope in epochs for version in needed)
        for epochs in member_epochs
    )


def _differ_in_fields(heads: Sequence[Record]) -> bool:
    return len({(head.kind, body_of(head).title, frozenset(body_of(head).tags)) for head in heads}) > 1


def _copied_fields(version: Record) -> tuple[object, ...]:
    """Return what a merge version takes over beside the text. A friend's edit must not change these."""
    body = body_of(version)
    return version.audience, version.expires, body.feed, body.annex, body.derived_from, body.speaker


def _list_candidates(db: sqlite3.Connection, teams: Collection[str]) -> list[Cid]:
    """List these teams' items with several heads, and the user's with several present versions elsewhere."""
    query = (
        "SELECT item FROM item_state INDEXED BY state_forked"
        " WHERE is_forked AND circle = ? AND live AND NOT attached"
    )
    return [Cid(item) for team in teams for (item,) in db.execute(query, (team,))] + items_to_merge(db)


def _awaits_text(db: sqlite3.Connection, states: Sequence[ItemState]) -> bool:
    def lacks_text(state: ItemState) -> bool:
        has_text = gather_knowledge(db, state.item).has_text
        return not all(has_text(head.record) for head in load_versions(db, state.heads))

    return any(state.text_merge.awaited or lacks_text(state) for state in states)
