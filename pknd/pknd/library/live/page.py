"""The facts about a page that live editing needs: its versions, what was erased, and who may edit it."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable, Mapping

from pkn_protocol.live.batches import (
    MAX_TEXT_BYTES,
    Clock,
    DraftStart,
    clock_covers,
    is_same_draft,
    merge_clocks,
    read_draft_clock,
)
from pkn_protocol.live.tree import StepTree
from pkn_protocol.pages.history import body_of, wording_of
from pkn_protocol.pages.state import PAGE, ItemState
from pkn_protocol.records.drops import Drop
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.teams.team import readers_of
from pkn_protocol.values import value_class
from pknd.formats.capture.syntax.comments import MARKDOWN, without_comments
from pknd.library.versions.item_text import held_versions, read_wording
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.drafts import draft_rows
from pknd.storage.store.records.admins import has_admin_right
from pknd.storage.store.records.drops import drops_of
from pknd.storage.store.records.lookup import decoded, time_of
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.versions import shown_level

_MAX_DRAFT_VERSIONS = 64
ARRIVAL_SECONDS = 10.0
"""Longest wait for the successor of a page that has gone."""


def is_writer(view: PeopleView, circle: str, person: AuthorId) -> bool:
    return is_member(view, circle, person) and person not in readers_of(view.circles.get(circle))


def is_member(view: PeopleView, circle: str, person: AuthorId) -> bool:
    return person in view.members(circle) and person not in view.blocked


@value_class
class Page:
    state: ItemState
    level: int
    """The level of the shown text. That of `state` rises before an erasure's text has arrived."""
    made: Mapping[Cid, bytes]
    """The newest versions published from shared drafts, each mapped to its record's `draft` field."""
    erased: frozenset[Cid]
    """The erased versions and their direct predecessors. A draft based on one may contain erased text."""
    older: frozenset[int]
    """The numbers of the trees of release 0.4 that have outlasted all of the page's drops."""
    is_arriving: bool
    """Whether the text that remains after an erasure is still to arrive."""

    @property
    def is_gone(self) -> bool:
        return not self.state.heads or self.state.ended is not None

    @property
    def published(self) -> Clock:
        return merge_clocks(map(read_draft_clock, self.made.values()))

    def obstacle(self, view: PeopleView) -> str | None:
        """Return the reason why the user cannot edit the page live with others, or None if they can."""
        state = self.state
        if self.is_gone:
            return "erased"
        if state.is_trashed:
            return "trashed"
        if not is_member(view, state.circle or "", view.me):
            return "left"
        return None if state.kind == PAGE and is_writer(view, state.circle or "", view.me) else "reader"

    def has_erased(self, versions: Collection[Cid], number: int = 0) -> bool:
        """Tell whether the whole page, or text in one of `versions`, was erased.

        `number` is the id of a stored draft based on `versions`.
        """
        return self.is_gone or (number not in self.older and not self.erased.isdisjoint(versions))

    def bases(self, tree: StepTree, clock: Clock) -> list[Cid]:
        """List the page versions that a shared draft started from, or that were published from it.

        `tree` is the draft's edit history. Versions with edits beyond the vector clock `clock` are left out.
        """
        made = (
            cid
            for cid, one in self.made.items()
            if is_same_draft(one, tree.key) and clock_covers(clock, read_draft_clock(one))
        )
        return [*made, *tree.start.versions]

    def is_ahead_of(self, tree: StepTree) -> bool:
        """Tell whether the page has changes that the shared draft `tree` lacks, such as an offline edit."""
        return not set(self.state.text_merge.merged) <= set(self.bases(tree, tree.clock))


def read_page(db: sqlite3.Connection, files: BlockFiles, item: Cid, me: AuthorId) -> Page:
    versions = db.execute(
        "SELECT block FROM record WHERE item = ? AND +kind = ? AND +shown"
        " AND has_draft ORDER BY time DESC LIMIT ?",
        (item, PAGE, _MAX_DRAFT_VERSIONS),
    )
    made = {one.id: field for (block,) in versions if (field := body_of(one := decoded(block)).draft)}
    every, state = drops_of(db, item), state_of(db, item)
    drops = [one for one in every if one.record.author == me or has_admin_right(db, one.record)]
    erased = frozenset(cid for one in drops for cid in (*one.record.replaces, *one.over))
    trees, level = draft_rows(db, item) if drops else [], shown_level(db, state)
    older = frozenset(row.number for row in trees if row.drops == len(every))
    dropped = erased.union(*(one.record.replaces for one in every))
    lacks_version = any(_lacks_survivor(db, state, one) for one in drops if one.about not in dropped)
    lacks_text = bool(state.heads) and (
        state.max_level > level
        or shows_text_before(db, state, (one.about for one in every if one.about))
        or (bool(drops) and read_wording(db, files, state.text_merge) is None)
    )
    is_arriving = (lacks_version or lacks_text) and not state.ended
    return Page(state, level, made, erased - set(state.text_merge.merged), older, is_arriving)


def _lacks_survivor(db: sqlite3.Connection, state: ItemState, drop: Drop) -> bool:
    """Tell whether a drop came before the version that stays. A later text ends the wait for that."""
    is_missing = drop.about is not None and not time_of(db, drop.about)
    return is_missing and drop.record.time > _newest(db, state.text_merge.merged)


def shows_text_before(db: sqlite3.Connection, state: ItemState, versions: Iterable[Cid]) -> bool:
    """Tell whether readers see a stand-in that is older than one of `versions`."""
    return bool(state.text_merge.awaited) and _newest(db, state.text_merge.merged) < _newest(db, versions)


def _newest(db: sqlite3.Connection, versions: Iterable[Cid]) -> int:
    return max((time_of(db, cid) or 0 for cid in versions), default=0)


def remaining_text(db: sqlite3.Connection, files: BlockFiles, item: Cid) -> str:
    """Return a page's current text plus its text right after the last erasure, with titles and tags.

    Words found in the result are known not to be erased.
    """
    left = held_versions(db, [one.about for one in drops_of(db, item) if one.about][-1:])
    wordings = (
        state_of(db, item).text_merge,
        *(wording_of(one.record) for one in left if one.record.is_item),
    )
    texts = filter(None, (read_wording(db, files, one) for one in wordings))
    return "\n".join(part for one in texts for part in (one.title, *one.tags, one.text))


def read_start(
    db: sqlite3.Connection, files: BlockFiles, page: Page, after: DraftStart | None
) -> DraftStart | None:
    """Build the initial content of a new shared draft from the page's current text.

    `after` is the initial content of the draft to replace. The result is dated later, so peers prefer it.
    Return None if the text is not Markdown, too long or not stored, or if this machine lags behind `after`.
    """
    now = read_wording(db, files, page.state.text_merge)
    if now is None or now.media_type != MARKDOWN or len(now.ids) > REPLACES:
        return None
    # A version has no hidden comments, but a merge can make code look like one.
    if len(now.text.encode()) > MAX_TEXT_BYTES or without_comments(now.text, MARKDOWN) != now.text:
        return None
    time = max(one.record.time for one in now.versions)
    if after is not None and time <= after.time:
        if any(time_of(db, cid) is None for cid in after.versions if cid not in page.erased):
            return None
        time = after.time + 1
    return DraftStart(now.ids, time, now.title, now.tags, now.text)
