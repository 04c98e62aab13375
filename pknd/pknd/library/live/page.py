"""The facts about a page that its shared drafts depend on."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Mapping

from pkn_protocol.live.batches import MOST_TEXT_BYTES, Clock, Start, clock_in, covers, is_from, joined
from pkn_protocol.live.tree import Tree
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import PAGE, ItemState
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.teams.team import readers_of
from pkn_protocol.values import value_class
from pknd.formats.capture.syntax.comments import MARKDOWN, without_comments
from pknd.library.versions.item_text import read_wording
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.admins import has_admin_right
from pknd.storage.store.records.lookup import decoded, time_of
from pknd.storage.store.records.states import state_of

_MOST_MADE = 64


def is_writer(view: PeopleView, circle: str, person: AuthorId) -> bool:
    return is_member(view, circle, person) and person not in readers_of(view.circles.get(circle))


def is_member(view: PeopleView, circle: str, person: AuthorId) -> bool:
    return person in view.members(circle) and person not in view.blocked


@value_class
class Page:
    state: ItemState
    made: Mapping[Cid, bytes]
    """The newest versions that were made of shared drafts, with their field `draft`."""
    erased: frozenset[Cid]
    """The versions that were erased, and those that these replaced. Their drafts may have erased words."""

    @property
    def published(self) -> Clock:
        return joined(map(clock_in, self.made.values()))

    def obstacle(self, view: PeopleView) -> str | None:
        """Name the reason why the user cannot write the page together with others."""
        state = self.state
        if not state.heads:
            return "erased"
        if state.is_trashed:
            return "trashed"
        if not is_member(view, state.circle or "", view.me):
            return "left"
        return None if state.kind == PAGE and is_writer(view, state.circle or "", view.me) else "reader"

    def has_erased(self, versions: Collection[Cid]) -> bool:
        """Tell whether a draft that starts with these versions has to go."""
        return not self.state.heads or not self.erased.isdisjoint(versions)

    def bases(self, tree: Tree, clock: Clock) -> list[Cid]:
        """List the versions whose changes a draft has at a clock: those made of it, and its start."""
        made = (
            cid for cid, one in self.made.items() if is_from(one, tree.key) and covers(clock, clock_in(one))
        )
        return [*made, *tree.start.versions]

    def is_ahead_of(self, tree: Tree) -> bool:
        """Tell whether the page has a version that was written outside a draft."""
        return not set(self.state.wording.merged) <= set(self.bases(tree, tree.clock))


def read_page(db: sqlite3.Connection, item: Cid, me: AuthorId) -> Page:
    versions = db.execute(
        "SELECT block FROM record WHERE item = ? AND +kind = ? AND +shown"
        " AND instr(block, CAST('edraft' AS BLOB)) ORDER BY time DESC LIMIT ?",
        (item, PAGE, _MOST_MADE),
    )
    made = {one.id: field for (block,) in versions if (field := body_of(one := decoded(block)).draft)}
    rows = db.execute("SELECT block FROM record WHERE item = ? AND kind = ? AND understood", (item, DROP))
    drops = [
        one
        for (block,) in rows.fetchall()
        if (one := decoded(block)).author == me or has_admin_right(db, one)
    ]
    erased = frozenset(cid for one in drops for cid in (*one.replaces, *read_drop(one).over))
    state = state_of(db, item)
    return Page(state, made, erased - set(state.wording.merged))


def read_start(db: sqlite3.Connection, files: BlockFiles, page: Page, after: Start | None) -> Start | None:
    """Make a start of the page's text that wins against `after`.

    None if the text is no Markdown, is too long or is not held, or if this machine lags behind `after`.
    """
    now = read_wording(db, files, page.state.wording)
    if now is None or now.media_type != MARKDOWN or len(now.ids) > REPLACES:
        return None
    # A version has no hidden comments, but a merge can make code look like one.
    if len(now.text.encode()) > MOST_TEXT_BYTES or without_comments(now.text, MARKDOWN) != now.text:
        return None
    time = max(one.record.time for one in now.versions)
    if after is not None and time <= after.time:
        if any(time_of(db, cid) is None for cid in after.versions):
            return None
        time = after.time + 1
    return Start(now.ids, time, now.title, now.tags, now.text)
