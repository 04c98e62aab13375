"""Service for real-time collaborative editing (SPEC, Live). It sends nothing while no page is edited."""

import asyncio
import sqlite3
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from functools import partial

from pkn_protocol.channel import messages as m
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, Published
from pkn_protocol.control.steps import Notice, Step
from pkn_protocol.live.batches import NAME_BYTES, TAB_BYTES, Clock, read_draft_clock, write_draft_field
from pkn_protocol.records.ids import Cid, did_key, parse_cid
from pkn_protocol.records.limits import MAX_CO_WRITERS
from pkn_protocol.records.model import Record
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.base.tasks import run_with_restarts
from pknd.items.editing.plan import SharedEdit
from pknd.items.live.colleagues import Colleagues
from pknd.items.live.page import Page, read_draft_start, read_page
from pknd.items.live.point import DraftPoint, trees_to_keep
from pknd.items.live.publishing import plan_merge, plan_version
from pknd.items.live.room import Room
from pknd.items.live.stored import load_drafts
from pknd.items.live.tab import Tab, from_hex
from pknd.items.publishing.publisher import Publisher
from pknd.items.references import find_item
from pknd.items.service import Items
from pknd.network.channel.connection import Connection
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.drafts import delete_drafts, draft_rows, mark_batches_published
from pknd.storage.store.private_drafts import DraftBase

_CONCURRENT_VERSION_WATCH_MS = 24 * 3_600_000
"""How long after publishing a version this machine watches for concurrent versions of the same shared draft.

A concurrent version that arrives within this time is merged with the published one.
"""


@value_class
class Writer:
    """Person who has a page open in the editor. `own` is true for the user."""

    id: str
    name: str
    own: bool


class LiveEditing:
    """Service that runs real-time editing, with one `Room` per open page, and publishes shared drafts."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        colleagues: Colleagues,
        publisher: Publisher,
        items: Items,
    ) -> None:
        self._env = env
        self._people = people
        self._publisher = publisher
        self._items = items
        self.colleagues = colleagues
        self._rooms: dict[Cid, Room] = {}
        self._tabs: dict[str, Tab] = {}
        self.rooms_lock = asyncio.Lock()
        """Lock that is held while a `Room` opens or closes, and while a closed page's drafts are deleted."""
        self._last_publication_by_item: dict[Cid, tuple[Cid, int]] = {}
        """For each item, the last version that this machine published from a shared draft, and its time."""

    async def can_edit_live(self, ref: str) -> bool:
        """Tell whether the user can edit an item in a shared draft."""
        return await self._env.store.read(lambda db: self._read_editable_page(db, ref)) is not None

    def _read_editable_page(self, db: sqlite3.Connection, ref: str) -> Page | None:
        page = read_page(db, self._env.store.files, find_item(db, ref).record.item_id, self._env.keys.author)
        is_editable = page.refusal_reason(self._people.view) is None
        return page if is_editable and read_draft_start(db, self._env.store.files, page, None) else None

    def current_writers(self, item: str) -> tuple[Writer, ...]:
        """List the people who have an item open in the editor. Subscribe to `Topic.WRITING` for updates."""
        view = self._people.view
        authors = dict.fromkeys(
            announcement.writer.author for announcement in self.colleagues.announcements(parse_cid(item))
        )
        return tuple(Writer(did_key(author), view.name(author)[0], author == view.me) for author in authors)

    def is_open(self, item: Cid) -> bool:
        return item in self._rooms

    def has_open_edits(self, clock: Clock) -> bool:
        """Tell whether an open shared draft has edits from any browser tab listed in a vector clock."""
        trees = (room.session.tree for room in list(self._rooms.values()) if room.end_reason is None)
        return any(tab in tree.authors for tree in trees if tree is not None for tab in clock)

    @asynccontextmanager
    async def open_tab(self, ref: str, name: str, *, is_reconnecting: bool = False) -> AsyncIterator[Tab]:
        """Connect a browser tab to an item's shared draft, for the duration of an `async with` block.

        `name` is the tab's id in hex. Set `is_reconnecting` if the tab is reconnecting.
        """
        tab_id = from_hex(name, TAB_BYTES)
        async with self.rooms_lock:
            room = await self._open_room(ref, is_reconnecting=is_reconnecting)
            tab = self._tabs[name] = Tab(room, tab_id)
            if (replaced_tab := room.tabs.get(tab.id)) is not None:
                replaced_tab.set()
            room.tabs[tab.id] = tab.wakeup
        try:
            yield tab
        finally:
            if self._tabs.get(name) is tab:
                del self._tabs[name]
            if room.tabs.get(tab.id) is tab.wakeup:
                del room.tabs[tab.id]
                room.session.move_cursor(tab.id, "")
                room.advance()
            await asyncio.shield(self.colleagues.tasks.begin(self._close_if_empty(room)))

    async def _open_room(self, ref: str, *, is_reconnecting: bool) -> Room:
        store = self._env.store
        if (page := await store.read(lambda db: self._read_editable_page(db, ref))) is None:
            raise DomainError(ErrorCode.CONFLICT, "it cannot be written together")
        item = page.state.item
        if (room := self._rooms.get(item)) is None or room.end_reason is not None:
            if room is not None:
                await room.save()
            if not is_reconnecting:
                # Stored steps also contain text that was deleted again, or that a colleague has discarded
                # since.
                await store.write(partial(_delete_unneeded_drafts, page=page))
            drafts = await store.read(lambda db: load_drafts(db, item))
            drafts = [
                draft for draft in drafts if not page.has_erased(draft.tree.start.versions, draft.number)
            ]
            room = Room(
                self._env, self._people, self.colleagues, page, drafts, is_reconnecting=is_reconnecting
            )
            self._rooms[item] = room
            self.colleagues.tasks.begin(run_with_restarts("live", room.run))
        return room

    async def _close_if_empty(self, room: Room) -> None:
        async with self.rooms_lock:
            if room.tabs or self._rooms.get(room.item) is not room:
                return
            room.end("closed")
            del self._rooms[room.item]
            await room.save(touch=True)
            self._env.store.changes.notify(Topic.DRAFTS)

    async def publish(self, ref: str, key: str, head: str, request: EditRequest) -> Published:
        """Publish the shared draft with id `key` as a new page version, up to the edit with id `head`.

        If others published versions meanwhile, each reader's machine merges them with this one.
        """
        store = self._env.store
        me = self._env.keys.author
        draft_key = from_hex(key, NAME_BYTES)
        head_id = from_hex(head, NAME_BYTES)

        def plan(db: sqlite3.Connection) -> tuple[Cid, tuple[EditRequest, SharedEdit] | Record]:
            item = find_item(db, ref).record.item_id
            page = read_page(db, store.files, item, me)
            for draft in reversed(load_drafts(db, item)):
                tree = draft.tree
                if (
                    tree.key == draft_key
                    and tree.has_node(head_id)
                    and not page.has_erased(tree.start.versions)
                ):
                    return item, plan_version(db, store.files, page, draft, head_id, request, me)
            raise DomainError(ErrorCode.NO_SUCH_ITEM, "the shared draft has gone", "edit it again")

        item, edit_or_unchanged_record = await store.read(plan)
        if isinstance(edit_or_unchanged_record, Record):
            return await self._items.build_publish_reply(edit_or_unchanged_record, (), unchanged=True)
        return await self._publish_edit(ref, item, *edit_or_unchanged_record)

    async def publish_detached(
        self, ref: str, base: DraftBase, point: DraftPoint, request: EditRequest
    ) -> Published:
        """Publish a text that began in a shared draft, and that the user then continued alone.

        `point` says which edits of the shared draft the text contains. The new version records that, so that
        a merge with the colleagues' drafts and versions does not duplicate those edits.
        """
        store = self._env.store
        me = self._env.keys.author
        page = await store.read(lambda db: read_page(db, store.files, base.item, me))
        # No other version of the draft has this tab, so none replaces this one.
        clock = {**point.clock, self._env.random_bytes(TAB_BYTES): 1}
        writers = tuple(point.other_writers(me, page.published_clock))[:MAX_CO_WRITERS]
        shared = SharedEdit(base.versions, writers, write_draft_field(point.key, clock), is_by_others=True)
        return await self._publish_edit(ref, base.item, request, shared)

    async def _publish_edit(self, ref: str, item: Cid, request: EditRequest, shared: SharedEdit) -> Published:
        publish_reply = await self._items.edit(ref, request, shared_edit=shared)
        # The version may be erased before the next sweep sees it.
        await self._env.store.write(
            lambda db: mark_batches_published(db, item, read_draft_clock(shared.draft_field))
        )
        self._last_publication_by_item[item] = parse_cid(publish_reply.id), self._env.now()
        if not await self._merge_concurrent_versions(item, is_new=True):
            return publish_reply
        # The warning of rival versions is older than the merge.
        warnings = tuple(warning for warning in publish_reply.warnings if not _advises_merge(warning))
        return replace(publish_reply, warnings=warnings)

    async def _merge_concurrent_versions(self, item: Cid, *, is_new: bool = False) -> bool:
        """Merge the versions that came from one draft, and tell whether a merge was published."""
        store, me, (own_version, _) = (
            self._env.store,
            self._env.keys.author,
            self._last_publication_by_item[item],
        )
        draft = await store.read(
            lambda db: plan_merge(
                db, store.files, read_page(db, store.files, item, me), own_version, me, is_new=is_new
            )
        )
        # Without the merge, readers see both wordings and can choose.
        with suppress(DomainError):
            if draft is not None:
                [signed_draft] = await self._publisher.publish([draft])
                self._last_publication_by_item[item] = signed_draft.record.id, self._env.now()
                return True
        return False

    async def is_due(self) -> bool:
        now = self._env.now()
        self._last_publication_by_item = {
            item: publication
            for item, publication in self._last_publication_by_item.items()
            if publication[1] + _CONCURRENT_VERSION_WATCH_MS > now
        }
        return bool(self._last_publication_by_item)

    async def repair(self) -> None:
        """Merge newly published versions with concurrent ones from the same draft."""
        for item in list(self._last_publication_by_item):
            await self._merge_concurrent_versions(item)

    async def receive(self, connection: Connection, message: m.LiveMessage) -> None:
        room = self._rooms.get(message.item)
        visited_node_count = 0
        if isinstance(message, m.Writing):
            self.colleagues.on_announcement(connection, message)
            if not message.left and message.writer.device == connection.peer.device:
                await self.colleagues.send_discarded(message.item, [message.writer.device])
        elif room is not None and room.end_reason is None:
            visited_node_count = room.receive(connection, message)
        elif isinstance(message, m.Attend) and message.path:
            self.colleagues.send(connection, m.Attend(message.item))
        await self.colleagues.throttle(connection, message, visited_node_count)

    def on_connected(self, connection: Connection) -> None:
        self.colleagues.on_connected(connection)

    def on_disconnected(self, connection: Connection) -> None:
        self.colleagues.on_disconnected(connection)
        for room in self._rooms.values():
            if room.end_reason is None:
                self.colleagues.announce(room.item, room.circle)
                room.advance()

    async def close(self) -> None:
        for room in self._rooms.values():
            room.end("closed")
        await self.colleagues.tasks.stop(grace=1)


def _delete_unneeded_drafts(db: sqlite3.Connection, page: Page) -> None:
    needed = trees_to_keep(db, page)
    rows = draft_rows(db, page.state.item)
    # The sweep erases the others, which also clears the disk of them.
    delete_drafts(db, [row.number for row in rows if row not in needed and not page.has_erased(row.versions)])


def _advises_merge(warning: str) -> bool:
    next_step = warning.next_step if isinstance(warning, Notice) else None
    return next_step is not None and next_step.step is Step.MERGE_VERSIONS
