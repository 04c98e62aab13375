"""Blocks of a payload that are missing here, as far as its manifests are known."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Collection, Sequence

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Payload
from pkn_protocol.records.walk import PayloadWalk, WantedBlock, check_length
from pknd.network.contents.block_writer import ReceivedBlock
from pknd.network.contents.fetched_item import FetchedItem
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import (
    HeldBlock,
    count_used,
    get_block,
    held_blocks,
    set_complete,
    use_blocks,
)
from pknd.storage.store.contents.originals import cids_of_lost_originals, lost_original
from pknd.storage.store.contents.reading import missing_block
from pknd.storage.store.errors import NothingStays

WINDOW = 256
"""Blocks that are looked for at a time: one `have` message."""
_MAX_RESCANS = 5
"""A fetch ends when received blocks were gone again so many times: the disk does not keep them."""
_ANEW_S = 0.125
"""Pause before all blocks are looked for again. It doubles each time."""


class MissingBlocks:
    """Next missing blocks of a payload (`window`), in reading order.

    Methods raise BadManifest if the author's tree is invalid, ItemGone if the item was retracted, and
    DomainError if the disk does not keep blocks.
    """

    def __init__(self, env: Environment, item: FetchedItem, payload: Payload) -> None:
        self.window: dict[Cid, WantedBlock] = {}
        self.has_looked = False
        """Whether `window` was filled."""
        self._env = env
        self._item = item
        self._payload = payload
        self._walk: PayloadWalk
        self._focus = 0
        self._missing: set[Cid] = set()
        self._moved = True
        self._looks = 0
        self._had: set[Cid] = set()
        """Received manifests."""

    def begin(self) -> None:
        """Start from the root of the payload, the first time or again."""
        self._walk = PayloadWalk(self._payload)
        self._missing.clear()
        self._moved = True

    @property
    def is_empty(self) -> bool:
        """Whether every block was found here."""
        return self._walk.wanted is None

    def __contains__(self, cid: Cid) -> bool:
        return cid in self._missing

    def read_at(self, stored: int) -> bool:
        """Put the blocks from this stored byte on first. Return whether the position changed."""
        moved = stored != self._focus
        self._focus = stored
        self._moved = self._moved or moved
        return moved

    async def look(self, received: Callable[[], Collection[Cid]]) -> bool:
        """Fill the window with blocks that are neither here nor `received`. Return whether it may have
        changed."""
        if not self._moved:
            return False
        self._moved = False
        while True:
            # More blocks may have arrived while the store was read.
            coming = received()
            ahead = self._walk.ahead(WINDOW, begin=self._focus)
            unseen = [one for one in ahead if one.cid not in self._missing and one.cid not in coming]
            if not unseen:
                break
            await self._pass_over(unseen)
        self.window = {one.cid: one for one in ahead if one.cid not in coming}
        self.has_looked = True
        return True

    def kept(self, blocks: Sequence[ReceivedBlock]) -> None:
        """Note blocks that are on disk now, and look below the manifests among them."""
        by_cid = {block.cid: block for block in blocks}
        for one in self._walk.ahead(WINDOW, begin=self._focus):
            received = by_cid.get(one.cid)
            if received is None:
                continue
            check_length(one, received.size)
            if one.level == 0:
                self._walk.pass_over(one)
                continue
            self._had.add(one.cid)
            if isinstance(received.block, bytes):
                self._walk.receive(received.block, one)
        self._missing -= by_cid.keys()
        self._moved = True

    async def note_complete(self) -> bool:
        """Mark the payload complete if all blocks are here; otherwise look again after a growing pause.

        Retention may have removed a block meanwhile, or the disk may have damaged one.

        Raises:
            NothingStays: blocks were gone again too often.
        """
        files, record, payload = self._env.store.files, self._item.row, self._payload

        def look(db: sqlite3.Connection) -> int | None:
            if missing_block(db, files, payload) is not None or lost_original(db, record) is not None:
                return None
            return count_used(db, record)

        count = await self._env.store.read(look)

        def work(db: sqlite3.Connection) -> bool:
            if count is None or count_used(db, record) != count:
                return False
            set_complete(db, record)
            return True

        if await self._item.write(work):
            return True
        self._look_anew()
        await asyncio.sleep(_ANEW_S * 2**self._looks)
        self.begin()
        return False

    def _look_anew(self) -> None:
        self._looks += 1
        if self._looks > _MAX_RESCANS:
            raise NothingStays(self._env.store.path)

    async def _pass_over(self, unseen: Sequence[WantedBlock]) -> None:
        files, record = self._env.store.files, self._item.row

        def work(db: sqlite3.Connection) -> tuple[dict[Cid, HeldBlock], dict[Cid, bytes]]:
            # Blocks that the disk has damaged, and those of an own file that has changed, count as missing.
            cids = {one.cid for one in unseen}
            held = held_blocks(db, cids - files.spoiled - cids_of_lost_originals(db, cids), record=record)
            manifests = {}
            for one in unseen:
                if one.level and one.cid in held and (block := get_block(db, files, one.cid)) is not None:
                    manifests[one.cid] = block
            return held, manifests

        held, manifests = await self._env.store.read(work)
        for one in unseen:
            if one.level and one.cid in manifests:
                self._walk.chunks_below(manifests[one.cid], one)
            elif one.level == 0 and one.cid in held:
                # Another item may have brought the same block, at another place of its tree.
                check_length(one, held[one.cid].size)
                self._walk.pass_over(one)
            else:
                if one.cid in self._had:
                    self._look_anew()
                self._missing.add(one.cid)
        if unused := [cid for cid, block in held.items() if not block.is_used]:
            await self._item.write(lambda db: use_blocks(db, unused, record=record))
