"""Real-time editing of one page that is open in this machine's browser tabs.

A `Room` runs the page's editing session with peers, and saves the page's drafts to disk.
"""

import asyncio
from collections.abc import Sequence

from pkn_protocol.channel import messages as m
from pkn_protocol.live.batches import Clock, clock_covers, merge_clocks
from pkn_protocol.live.deleted_words import may_hold_deleted_words
from pkn_protocol.live.presence import REPEAT_SECONDS
from pkn_protocol.live.session import LiveSession
from pkn_protocol.live.tree import MAX_TREE_BYTES, StepTree
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import DeviceId
from pknd.base.wakeup import Wakeup
from pknd.items.live.colleagues import Colleagues
from pknd.items.live.page import Page, is_member, is_writer, read_draft_start, read_page
from pknd.items.live.point import delete_discarded_texts
from pknd.items.live.stored import StoredDraft
from pknd.network.channel.connection import Connection
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.drafts import DraftStatus, delete_drafts, discarded_batches

_PEER_DRAFT_TIMEOUT_SECONDS = 2.5
"""Time to wait for the shared draft to arrive from people who are already editing the page.

After that time this machine starts a draft of its own. The two drafts are merged later.
"""
_MAX_DIALLED_WRITERS = 3
_MAX_DIALS_PER_ROUND = 12
"""Maximum number of devices to connect to between two of this machine's "I am editing" announcements.

The limit is needed because any member can announce editors who do not exist.
"""
_REDIAL_SECONDS = 5.0
_MAX_PEERS = 64
_MAX_EARLIER_DRAFTS = 4
_RESUME_WINDOW_MS = 10 * 60_000
"""Maximum age of a saved shared draft that is resumed without asking while colleagues are editing.

An older draft is merged into the colleagues' draft only if the user agrees.
"""
_PAGE_TOPICS = (Topic.STATES, Topic.REMOVALS, Topic.REMARKS, Topic.PEOPLE)


class Room:
    """Live editing of one page on this machine: its browser tabs, its session with peers, and its drafts."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        colleagues: Colleagues,
        page: Page,
        drafts: Sequence[StoredDraft],
        *,
        is_reconnecting: bool,
    ) -> None:
        self._env = env
        self.people = people
        self.colleagues = colleagues
        self.page = page
        self.item = page.state.item
        self.circle = page.state.circle or ""
        self.tabs: dict[bytes, Wakeup] = {}
        self.end_reason: str | None = None
        self.is_behind = False
        """Whether the page has changes that the shared draft lacks, because they were made elsewhere."""
        self.drafts = list(drafts)
        self.current_draft = self._choose_draft_to_resume(is_reconnecting=is_reconnecting)
        self.loaded_clock: Clock = (
            self.current_draft.tree.merged_clock() if self.current_draft and not is_reconnecting else {}
        )
        """The vector clock of the edits that were loaded from disk when the room opened.

        The authors of those edits may have discarded them in the meantime.
        """
        self._discarded_edits_by_sender: dict[m.Contact, Clock] = {}
        self.draft_keys = {draft.tree.key for draft in drafts}
        """The ids of all shared drafts that this room has held.

        A browser tab whose draft is not among them must keep its own text, which the room does not have.
        """
        # A clock that is behind must not make a newcomer the host.
        min_join_time = min(
            max([0, *(announcement.count + 1 for announcement in self._other_announcements())]),
            env.now() + MAX_AHEAD_MS,
        )
        self.session = LiveSession(
            self.item,
            colleagues.me,
            max(min_join_time, env.now()),
            self.current_draft.tree if self.current_draft else None,
            self._may_join,
        )
        self._unsent_tree: StepTree | None = None
        """A draft that a newcomer may not get. A new start takes its place."""
        self._peer_draft_deadline = env.monotonic() + (
            _PEER_DRAFT_TIMEOUT_SECONDS if self._other_announcements() else 0
        )
        self._connections: dict[DeviceId, Connection] = {}
        self._greeted_connections: set[Connection] = set()
        self._redial_times: dict[m.Contact, float] = {}
        self._save_lock = asyncio.Lock()
        self._timer: asyncio.TimerHandle | None = None
        self._changed = env.store.changes.wakeup(*_PAGE_TOPICS, Topic.WRITING, Topic.CONNECTIONS)

    def _other_announcements(self) -> list[m.Writing]:
        announcements = self.colleagues.announcements(self.item)
        return [
            announcement
            for announcement in announcements
            if announcement.writer != self.colleagues.me and announcement.circle == self.circle
        ]

    def _choose_draft_to_resume(self, *, is_reconnecting: bool) -> StoredDraft | None:
        """Choose the saved draft that the editor continues. Return None if no draft is suitable.

        The other saved drafts are set aside. They are merged into the current draft only if the user agrees.
        """
        last = next(
            (draft for draft in reversed(self.drafts) if draft.standing is not DraftStatus.EARLIER), None
        )
        if last is not None and not is_reconnecting:
            has_cowriters = any(
                announcement.writer.author != self.colleagues.me.author
                for announcement in self._other_announcements()
            )
            is_old = last.time + _RESUME_WINDOW_MS < self._env.now()
            needs_consent_to_share = has_cowriters and (last.standing is DraftStatus.ALONE or is_old)
            is_outdated = not self._other_announcements() and self.page.is_ahead_of(last.tree)
            is_outdated |= self.page.has_erased(last.tree.start.versions)
            if (
                needs_consent_to_share
                or is_outdated
                or clock_covers(self.page.published_clock, last.tree.merged_clock())
            ):
                last = None
        for draft in self.drafts:
            if draft is last:
                draft.was_open = is_reconnecting
            else:
                draft.standing = DraftStatus.EARLIER
        return last

    async def run(self) -> None:
        """Run the editing session until it ends, reacting to changes of the page, permissions and editors."""
        env = self._env
        seen_change_count = -1
        next_announcement = 0.0
        while self.end_reason is None:
            if (count := env.store.changes.count(*_PAGE_TOPICS)) != seen_change_count:
                seen_change_count = count
                self.page = await env.store.read(
                    lambda db: read_page(db, env.store.files, self.item, env.keys.author)
                )
            is_erased = self.current_draft is not None and self._is_erased(self.current_draft)
            own_discarded_clock = await env.store.read(lambda db: discarded_batches(db, self.item))
            self._discarded_edits_by_sender[self.colleagues.me] = own_discarded_clock
            # The room may have ended meanwhile, and must not announce itself again.
            if reason := self.end_reason or (
                "erased" if is_erased else self.page.refusal_reason(self.people.view)
            ):
                self.end(reason)
                return
            if env.monotonic() >= next_announcement:
                next_announcement = env.monotonic() + REPEAT_SECONDS
                self._greeted_connections.clear()
                self._redial_times.clear()
                self.colleagues.announce(self.item, self.circle)
            self._contact_writers()
            await self._start_draft_if_needed()
            self.is_behind = self.session.tree is not None and self.page.is_ahead_of(self.session.tree)
            self.advance()
            # A tab that reads no events saves nothing, and so would let the drafts pile up.
            if len(self.drafts) > _MAX_EARLIER_DRAFTS + 1:
                await self.save()
            wake_time = (
                min(next_announcement, self._peer_draft_deadline)
                if self.session.tree is None
                else next_announcement
            )
            await self._changed.wait(max(wake_time - env.monotonic(), 0))

    def _contact_writers(self) -> None:
        """Contact the page's other editors: greet those already connected, and connect to a few more."""
        session = self.session
        connections = self.colleagues.network.connections
        other_writers = sorted(
            (announcement.writer for announcement in self._other_announcements()),
            key=lambda contact: contact.device,
        )
        for connection in (
            connections[contact.device] for contact in other_writers if contact.device in connections
        ):
            is_new = (
                connection.peer.device not in session.peers and connection not in self._greeted_connections
            )
            if is_new and self._is_peer_writer(connection):
                self._greeted_connections.add(connection)
                self.colleagues.send(connection, session.greeting())
        # Each writer calls the first few, so all meet without a connection between every two.
        for contact in other_writers[:_MAX_DIALLED_WRITERS]:
            is_redial_due = self._redial_times.get(contact, 0) <= self._env.monotonic()
            if (
                is_redial_due
                and contact.device not in connections
                and len(self._redial_times) < _MAX_DIALS_PER_ROUND
            ):
                self._redial_times[contact] = self._env.monotonic() + _REDIAL_SECONDS
                self.colleagues.dial(self.item, contact)

    async def _start_draft_if_needed(self) -> None:
        """Start a new shared draft from the page's text, if none exists or the current one is obsolete."""
        tree = self.session.tree
        store = self._env.store
        if not self._needs_new_draft():
            return
        initial_content = await store.read(
            lambda db: read_draft_start(db, store.files, self.page, tree.start if tree else None)
        )
        if self.session.tree is tree and self._needs_new_draft():
            if initial_content is not None:
                self.session.adopt_start(initial_content)
            elif tree is None:
                self.end("reader")

    def _needs_new_draft(self) -> bool:
        if (tree := self.session.tree) is None:
            return self._env.monotonic() >= self._peer_draft_deadline or not self._other_announcements()
        if tree is self._unsent_tree:
            return True
        is_outdated = self.page.is_ahead_of(tree) or tree.size > MAX_TREE_BYTES // 4
        return (
            is_outdated
            and self.session.is_idle_host
            and clock_covers(self.page.published_clock, tree.merged_clock())
        )

    def _may_join(self, device: DeviceId, tree: StepTree) -> bool:
        """Keep a draft with deleted words from a newcomer. The editors bring its text into a new start."""
        if self._connections[device].peer.author == self.colleagues.me.author:
            return True
        if tree is not self._unsent_tree:
            if not may_hold_deleted_words(tree.batches(tree.order)):
                return True
            # Only the host is sure to have all batches. The newcomer calls it too.
            if self.session.upstream is None and self.current_draft is not None:
                self.current_draft.was_open = True
                self._unsent_tree = tree
                self._changed.set()
        return False

    def _is_peer_writer(self, connection: Connection) -> bool:
        return is_writer(self.people.view, self.circle, connection.peer.author)

    def receive(self, connection: Connection, message: m.Message) -> int:
        """Handle a peer's message. Return its cost: the number of tree nodes and clock entries visited."""
        tree = self.session.tree
        old_visited_node_count = tree.visited_nodes if tree else 0
        self._handle_message(connection, message)
        return tree.visited_nodes - old_visited_node_count + tree.clock_entry_count if tree else 0

    def _handle_message(self, connection: Connection, message: m.Message) -> None:
        device = connection.peer.device
        peers = self.session.peers
        if isinstance(message, m.Discarded):
            self._on_edits_discarded(m.Contact(device, connection.peer.author), dict(message.tabs))
            return
        if not self._is_peer_writer(connection) or (device not in peers and len(peers) >= _MAX_PEERS):
            return
        if isinstance(message, m.Begin) and (
            self.page.has_erased(message.start.versions)
            or message.start.time > self._env.now() + MAX_AHEAD_MS
        ):
            return
        if self._connections.get(device) is not connection:
            self.session.remove_peer(device)
        self._connections[device] = connection
        was_session_peer = device in peers
        self.session.receive(device, message)
        if device not in peers and was_session_peer:
            self._greeted_connections.discard(connection)
        if isinstance(message, m.Steps) and self.current_draft is not None:
            self.current_draft.was_open = True
        self.advance()

    def _on_edits_discarded(self, sender: m.Contact, clock: Clock) -> None:
        is_within_peer_limit = (
            sender in self._discarded_edits_by_sender or len(self._discarded_edits_by_sender) < _MAX_PEERS
        )
        # A writer who has become a reader can still discard.
        if is_within_peer_limit and is_member(self.people.view, self.circle, sender.author):
            self._discarded_edits_by_sender[sender] = clock
            self.advance()

    def is_discarded(self, tree: StepTree, tab: bytes) -> bool:
        """Tell whether a browser tab's edits in the draft `tree` were all discarded by their author."""
        clocks = (
            clock
            for sender, clock in self._discarded_edits_by_sender.items()
            if sender.author == tree.author_of_tab(tab)
        )
        return any(tree.clock[tab] <= clock.get(tab, 0) for clock in clocks)

    def advance(self) -> None:
        """Advance the editing session: drop lost peers, send pending messages, and wake the browser tabs."""
        if self.end_reason is not None:
            return
        session = self.session
        for device, connection in list(self._connections.items()):
            if connection.closed or device not in session.peers or not self._is_peer_writer(connection):
                if device in session.peers and not connection.closed:
                    self.colleagues.send(connection, m.Attend(self.item))
                session.remove_peer(device)
                del self._connections[device]
                self._changed.set()
        for device, message in session.advance(self._env.monotonic()):
            self.colleagues.send(self._connections[device], message)
        if session.suspect is not None:
            self._connections[session.suspect].check_alive()
        self._update_current_draft()
        if self._timer is not None:
            self._timer.cancel()
        if (due := session.deadline) is not None:
            self._timer = asyncio.get_running_loop().call_later(due - self._env.monotonic(), self.advance)
        for wakeup in self.tabs.values():
            wakeup.set()

    def _update_current_draft(self) -> None:
        if (tree := self.session.tree) is None:
            return
        if self.current_draft is None or self.current_draft.tree is not tree:
            if self.current_draft is not None:
                self.current_draft.standing = DraftStatus.EARLIER
            self.current_draft = StoredDraft(self.item, tree, self._env.now())
            self.is_behind = False
            self._changed.set()
            self.drafts.append(self.current_draft)
            self.draft_keys.add(tree.key)
        if any(
            connection.peer.author != self.colleagues.me.author for connection in self._connections.values()
        ):
            self.current_draft.standing = DraftStatus.SHARED

    def known_clock(self) -> Clock:
        """Return a vector clock of all published edits plus the edits applied to the current draft."""
        return merge_clocks((self.page.published_clock, self.session.tree.clock if self.session.tree else {}))

    def earlier_drafts(self) -> list[StoredDraft]:
        """List the page's older drafts that still have unmerged edits.

        An edit is unmerged if it is missing from both the published versions and the current draft.
        """
        other_drafts = [draft for draft in self.drafts if draft is not self.current_draft]
        known_edits_clock = self.known_clock() if other_drafts else {}
        unmerged = [
            draft
            for draft in other_drafts
            if not clock_covers(known_edits_clock, draft.tree.clock) and not self._is_erased(draft)
        ]
        # A hostile writer could fill the disk with new drafts. All drafts in which the user typed stay.
        return [
            draft for draft in unmerged if draft.has_own_edits or draft in unmerged[-_MAX_EARLIER_DRAFTS:]
        ]

    def _is_erased(self, draft: StoredDraft) -> bool:
        return self.page.has_erased(draft.tree.start.versions, draft.number)

    async def save(self, *, touch: bool = False) -> None:
        """Save the page's drafts to disk, and delete the older ones that are no longer needed.

        With `touch`, update the current draft's timestamp even if it has not changed.
        """
        # A write continues when its caller is cancelled, and its result must still be recorded.
        await asyncio.shield(self._save(touch=touch))

    async def _save(self, *, touch: bool) -> None:
        async with self._save_lock:
            needed = [*self.earlier_drafts(), *filter(None, [self.current_draft])]
            obsolete = [draft for draft in self.drafts if draft not in needed and not self._is_erased(draft)]
            for draft in (draft for draft in needed if not self._is_erased(draft)):
                await draft.save(self._env, touch=touch and draft is self.current_draft)
            await self._delete_drafts(obsolete)

    async def discard_draft(self, draft: StoredDraft) -> None:
        """Delete a draft, and tell colleagues that the user's edits in it are discarded.

        Discarding the current draft ends the session.
        """
        tree = draft.tree
        me = self.colleagues.me.author
        remaining_clock = {} if draft is self.current_draft else self.known_clock()
        own_clock = {
            tab: seq
            for tab, seq in tree.merged_clock().items()
            if tree.author_of_tab(tab) == me and seq > remaining_clock.get(tab, 0)
        }
        if draft is self.current_draft:
            self.end("discarded")
            self.current_draft = None
        async with self._save_lock:
            await self.colleagues.record_discarded(self.item, own_clock)
            await self._delete_drafts([draft])
            await self._env.store.write(
                lambda db: delete_discarded_texts(db, self.item, draft.tree.merged_clock())
            )
        self.advance()

    async def _delete_drafts(self, drafts: Sequence[StoredDraft]) -> None:
        self.drafts = [draft for draft in self.drafts if draft not in drafts]
        if numbers := [draft.number for draft in drafts if draft.number]:
            await self._env.store.write(lambda db: delete_drafts(db, numbers))

    def end(self, reason: str) -> None:
        """Leave the live editing session, and tell the browser tabs the `reason`. The drafts stay on disk."""
        if self.end_reason is not None:
            return
        self.end_reason = reason
        if self._timer is not None:
            self._timer.cancel()
        for connection in self._connections.values():
            self.colleagues.send(connection, m.Attend(self.item))
        self.colleagues.announce(self.item, self.circle, has_left=True)
        for wakeup in (self._changed, *self.tabs.values()):
            wakeup.set()
