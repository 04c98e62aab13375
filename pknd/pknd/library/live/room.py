"""A page open in this machine's editor tabs: its editing session with peers, and its drafts on disk."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from pkn_protocol.channel import messages as m
from pkn_protocol.live.batches import Clock, clock_covers, merge_clocks
from pkn_protocol.live.presence import REPEAT_SECONDS
from pkn_protocol.live.session import LiveSession
from pkn_protocol.live.tree import MAX_TREE_BYTES, StepTree
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import DeviceId
from pknd.base.wakeup import Wakeup
from pknd.library.live.colleagues import Colleagues
from pknd.library.live.page import Page, is_member, is_writer, read_page, read_start
from pknd.library.live.point import forget_texts_of
from pknd.library.live.stored import StoredDraft
from pknd.network.channel.connection import Connection
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.drafts import Standing, delete_drafts, discarded_batches

_PATIENCE_SECONDS = 2.5
"""Time to wait for the draft of people already editing. Then the user starts one, and the two merge later."""
_MAX_DIALLED_WRITERS = 3
_MAX_DIALS_PER_ROUND = 12
"""Maximum number of devices dialled between two announcements. Any member can announce fake writers."""
_REDIAL_SECONDS = 5.0
_MAX_PEERS = 64
_MAX_EARLIER_DRAFTS = 4
_RETURN_MS = 10 * 60_000
"""A writer who is back within this time goes on with her colleagues. Later she is asked first."""
_PAGE_TOPICS = (Topic.STATES, Topic.REMOVALS, Topic.REMARKS, Topic.PEOPLE)


class Room:
    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        colleagues: Colleagues,
        page: Page,
        drafts: Sequence[StoredDraft],
        *,
        resumes: bool,
    ) -> None:
        self._env, self.people, self.colleagues, self.page = env, people, colleagues, page
        self.item, self.circle = page.state.item, page.state.circle or ""
        self.tabs: dict[bytes, Wakeup] = {}
        self.ended: str | None = None
        self.is_behind = False
        """Whether the page has changes, made outside the draft, that the draft lacks."""
        self.drafts = list(drafts)
        self.current = self._resumed(resumes=resumes)
        self.inherited: Clock = self.current.tree.merged_clock() if self.current and not resumes else {}
        """The batches that came from the disk. Their writers may have discarded them since."""
        self._discarded: dict[m.Contact, Clock] = {}
        self.keys = {one.tree.key for one in drafts}
        """All drafts that the room has had. A tab in any other one must keep its own text."""
        # A clock that is behind must not make a newcomer the host.
        since = min(max([0, *(one.count + 1 for one in self._others())]), env.now() + MAX_AHEAD_MS)
        self.session = LiveSession(
            self.item, colleagues.me, max(since, env.now()), self.current.tree if self.current else None
        )
        self._patience = env.monotonic() + (_PATIENCE_SECONDS if self._others() else 0)
        self._connections: dict[DeviceId, Connection] = {}
        self._greeted: set[Connection] = set()
        self._dialled: dict[m.Contact, float] = {}
        self._saving = asyncio.Lock()
        self._timer: asyncio.TimerHandle | None = None
        self._changed = env.store.changes.wakeup(*_PAGE_TOPICS, Topic.WRITING, Topic.CONNECTIONS)

    def _others(self) -> list[m.Writing]:
        found = self.colleagues.writing(self.item)
        return [one for one in found if one.writer != self.colleagues.me and one.circle == self.circle]

    def _resumed(self, *, resumes: bool) -> StoredDraft | None:
        """Choose the saved draft for the editor to continue, or None. `resumes`: a tab is reconnecting.

        The other saved drafts are set aside, and merged in only if the user agrees.
        """
        last = next((one for one in reversed(self.drafts) if one.standing is not Standing.EARLIER), None)
        if last is not None and not resumes:
            has_company = any(one.writer.author != self.colleagues.me.author for one in self._others())
            is_old = last.time + _RETURN_MS < self._env.now()
            is_private = has_company and (last.standing is Standing.ALONE or is_old)
            is_outdated = not self._others() and self.page.is_ahead_of(last.tree)
            is_outdated |= self.page.has_erased(last.tree.start.versions)
            if is_private or is_outdated or clock_covers(self.page.published, last.tree.merged_clock()):
                last = None
        for one in self.drafts:
            if one is last:
                one.was_open = resumes
            else:
                one.standing = Standing.EARLIER
        return last

    async def run(self) -> None:
        """Keep the editing session up to date with the page, permissions and other writers, until it ends."""
        env, seen, repeat = self._env, -1, 0.0
        while self.ended is None:
            if (count := env.store.changes.count(*_PAGE_TOPICS)) != seen:
                seen = count
                self.page = await env.store.read(
                    lambda db: read_page(db, env.store.files, self.item, env.keys.author)
                )
            is_erased = self.current is not None and self._is_erased(self.current)
            own = await env.store.read(lambda db: discarded_batches(db, self.item))
            self._discarded[self.colleagues.me] = own
            # The room may have ended meanwhile, and must not announce itself again.
            if reason := self.ended or ("erased" if is_erased else self.page.obstacle(self.people.view)):
                self.end(reason)
                return
            if env.monotonic() >= repeat:
                repeat = env.monotonic() + REPEAT_SECONDS
                self._greeted.clear()
                self._dialled.clear()
                self.colleagues.announce(self.item, self.circle)
            self._seek()
            await self._renew()
            self.is_behind = self.session.tree is not None and self.page.is_ahead_of(self.session.tree)
            self.advance()
            # A tab that reads no events saves nothing, and so would let the drafts pile up.
            if len(self.drafts) > _MAX_EARLIER_DRAFTS + 1:
                await self.save()
            due = min(repeat, self._patience) if self.session.tree is None else repeat
            await self._changed.wait(max(due - env.monotonic(), 0))

    def _seek(self) -> None:
        """Contact the page's other editors: greet those already connected, and connect to a few more."""
        session, connections = self.session, self.colleagues.network.connections
        others = sorted((one.writer for one in self._others()), key=lambda one: one.device)
        for connection in (connections[one.device] for one in others if one.device in connections):
            is_new = connection.peer.device not in session.peers and connection not in self._greeted
            if is_new and self._admits(connection):
                self._greeted.add(connection)
                self.colleagues.send(connection, session.greeting())
        # Each writer calls the first few, so all meet without a connection between every two.
        for one in others[:_MAX_DIALLED_WRITERS]:
            is_due = self._dialled.get(one, 0) <= self._env.monotonic()
            if is_due and one.device not in connections and len(self._dialled) < _MAX_DIALS_PER_ROUND:
                self._dialled[one] = self._env.monotonic() + _REDIAL_SECONDS
                self.colleagues.dial(self.item, one)

    async def _renew(self) -> None:
        """Start a new shared draft from the page's text, if none exists or the current one is obsolete."""
        tree, store = self.session.tree, self._env.store
        if not self._needs_start():
            return
        start = await store.read(
            lambda db: read_start(db, store.files, self.page, tree.start if tree else None)
        )
        if self.session.tree is tree and self._needs_start():
            if start is not None:
                self.session.adopt_start(start)
            elif tree is None:
                self.end("reader")

    def _needs_start(self) -> bool:
        if (tree := self.session.tree) is None:
            return self._env.monotonic() >= self._patience or not self._others()
        is_outdated = self.page.is_ahead_of(tree) or tree.size > MAX_TREE_BYTES // 4
        return (
            is_outdated
            and self.session.is_idle_host
            and clock_covers(self.page.published, tree.merged_clock())
        )

    def _admits(self, connection: Connection) -> bool:
        return is_writer(self.people.view, self.circle, connection.peer.author)

    def receive(self, connection: Connection, message: m.Message) -> int:
        """Handle a peer's message. Return its cost: the number of tree nodes and clock entries visited."""
        tree = self.session.tree
        before = tree.visited_nodes if tree else 0
        self._receive(connection, message)
        return tree.visited_nodes - before + tree.clock_entry_count if tree else 0

    def _receive(self, connection: Connection, message: m.Message) -> None:
        device, peers = connection.peer.device, self.session.peers
        if isinstance(message, m.Discarded):
            self._hear_discarded(m.Contact(device, connection.peer.author), dict(message.tabs))
            return
        if not self._admits(connection) or (device not in peers and len(peers) >= _MAX_PEERS):
            return
        if isinstance(message, m.Begin) and (
            self.page.has_erased(message.start.versions)
            or message.start.time > self._env.now() + MAX_AHEAD_MS
        ):
            return
        if self._connections.get(device) is not connection:
            self.session.remove_peer(device)
        self._connections[device] = connection
        was_peer = device in peers
        self.session.receive(device, message)
        if device not in peers and was_peer:
            self._greeted.discard(connection)
        if isinstance(message, m.Steps) and self.current is not None:
            self.current.was_open = True
        self.advance()

    def _hear_discarded(self, sender: m.Contact, clock: Clock) -> None:
        has_room = sender in self._discarded or len(self._discarded) < _MAX_PEERS
        # A writer who has become a reader can still discard.
        if has_room and is_member(self.people.view, self.circle, sender.author):
            self._discarded[sender] = clock
            self.advance()

    def is_discarded(self, tree: StepTree, tab: bytes) -> bool:
        """Tell whether a tab's own writer has discarded all its batches in a tree's line."""
        clocks = (clock for by, clock in self._discarded.items() if by.author == tree.author_of_tab(tab))
        return any(tree.clock[tab] <= clock.get(tab, 0) for clock in clocks)

    def advance(self) -> None:
        """Advance the editing session: drop lost peers, send pending messages, and wake the browser tabs."""
        if self.ended is not None:
            return
        session = self.session
        for device, connection in list(self._connections.items()):
            if connection.closed or device not in session.peers or not self._admits(connection):
                if device in session.peers and not connection.closed:
                    self.colleagues.send(connection, m.Attend(self.item))
                session.remove_peer(device)
                del self._connections[device]
                self._changed.set()
        for device, message in session.advance(self._env.monotonic()):
            self.colleagues.send(self._connections[device], message)
        if session.suspect is not None:
            self._connections[session.suspect].check_alive()
        self._follow_draft()
        if self._timer is not None:
            self._timer.cancel()
        if (due := session.deadline) is not None:
            self._timer = asyncio.get_running_loop().call_later(due - self._env.monotonic(), self.advance)
        for wakeup in self.tabs.values():
            wakeup.set()

    def _follow_draft(self) -> None:
        if (tree := self.session.tree) is None:
            return
        if self.current is None or self.current.tree is not tree:
            if self.current is not None:
                self.current.standing = Standing.EARLIER
            self.current = StoredDraft(self.item, tree, self._env.now())
            self.is_behind = False
            self._changed.set()
            self.drafts.append(self.current)
            self.keys.add(tree.key)
        if any(one.peer.author != self.colleagues.me.author for one in self._connections.values()):
            self.current.standing = Standing.SHARED

    def known(self) -> Clock:
        """Return a vector clock of all published edits plus the edits applied to the current draft."""
        return merge_clocks((self.page.published, self.session.tree.clock if self.session.tree else {}))

    def earlier(self) -> list[StoredDraft]:
        """List the page's older drafts with edits that are neither published nor in the current draft."""
        others = [one for one in self.drafts if one is not self.current]
        known = self.known() if others else {}
        found = [
            one for one in others if not clock_covers(known, one.tree.clock) and not self._is_erased(one)
        ]
        # A hostile writer could fill the disk with starts. Drafts in which the user typed all stay.
        return [one for one in found if one.has_own or one in found[-_MAX_EARLIER_DRAFTS:]]

    def _is_erased(self, draft: StoredDraft) -> bool:
        return self.page.has_erased(draft.tree.start.versions, draft.number)

    async def save(self, *, touch: bool = False) -> None:
        """Save the page's drafts to disk, and delete the older ones that are no longer needed.

        With `touch`, update the current draft's timestamp even if it has not changed.
        """
        # A write goes on when its caller is cancelled, and must be noted then too.
        await asyncio.shield(self._save(touch=touch))

    async def _save(self, *, touch: bool) -> None:
        async with self._saving:
            kept = [*self.earlier(), *filter(None, [self.current])]
            done = [one for one in self.drafts if one not in kept and not self._is_erased(one)]
            for one in (one for one in kept if not self._is_erased(one)):
                await one.save(self._env, touch=touch and one is self.current)
            await self._delete(done)

    async def forget(self, draft: StoredDraft) -> None:
        tree, me = draft.tree, self.colleagues.me.author
        kept = {} if draft is self.current else self.known()
        own = {
            tab: seq
            for tab, seq in tree.merged_clock().items()
            if tree.author_of_tab(tab) == me and seq > kept.get(tab, 0)
        }
        if draft is self.current:
            self.end("discarded")
            self.current = None
        async with self._saving:
            await self.colleagues.discard(self.item, own)
            await self._delete([draft])
            await self._env.store.write(lambda db: forget_texts_of(db, self.item, draft.tree.merged_clock()))
        self.advance()

    async def _delete(self, drafts: Sequence[StoredDraft]) -> None:
        self.drafts = [one for one in self.drafts if one not in drafts]
        if numbers := [one.number for one in drafts if one.number]:
            await self._env.store.write(lambda db: delete_drafts(db, numbers))

    def end(self, reason: str) -> None:
        """Leave the live editing session, and tell the browser tabs the `reason`. The drafts stay on disk."""
        if self.ended is not None:
            return
        self.ended = reason
        if self._timer is not None:
            self._timer.cancel()
        for connection in self._connections.values():
            self.colleagues.send(connection, m.Attend(self.item))
        self.colleagues.announce(self.item, self.circle, left=True)
        for wakeup in (self._changed, *self.tabs.values()):
            wakeup.set()
