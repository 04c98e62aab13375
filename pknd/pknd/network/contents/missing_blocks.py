"""Tracker of the blocks of a payload that are not stored yet, as far as its manifests are known."""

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
    StoredBlock,
    attach_stored_blocks,
    count_record_blocks,
    find_stored_blocks,
    get_block,
    set_complete,
)
from pknd.storage.store.contents.originals import cids_of_lost_originals, lost_original_error
from pknd.storage.store.contents.reading import first_missing_block
from pknd.storage.store.errors import ReadBackFailed

WINDOW_BLOCKS = 256
"""Number of blocks that are requested at a time, which is one `have` message."""
_MAX_RESCANS = 5
"""A download fails when received blocks have vanished this many times, as the disk does not keep them."""
_RESCAN_DELAY_S = 0.125
"""Delay before all blocks are checked again. It doubles each time."""


class MissingBlocks:
    """Next missing blocks of a payload (`window`), in reading order.

    Methods raise BadManifest if the author's tree is invalid, ItemGone if the item was retracted, and
    DomainError if the disk does not keep blocks.
    """

    def __init__(self, env: Environment, item: FetchedItem, payload: Payload) -> None:
        self.window: dict[Cid, WantedBlock] = {}
        self.is_window_filled = False
        """Whether `window` has been filled at least once."""
        self._env = env
        self._item = item
        self._payload = payload
        self._walk: PayloadWalk
        self._read_offset = 0
        self._missing: set[Cid] = set()
        self._needs_refill = True
        self._rescan_count = 0
        self._received_manifests: set[Cid] = set()
        """Ids of the manifests that this download has stored."""

    def start_walk(self) -> None:
        """Start from the root of the payload, the first time or again."""
        self._walk = PayloadWalk(self._payload)
        self._missing.clear()
        self._needs_refill = True

    @property
    def is_empty(self) -> bool:
        """Whether every block was found in the store."""
        return self._walk.wanted is None

    def __contains__(self, cid: Cid) -> bool:
        return cid in self._missing

    def prioritise_from(self, offset: int) -> bool:
        """Put the blocks from this offset of the stored bytes first. Tell whether the offset changed."""
        has_moved = offset != self._read_offset
        self._read_offset = offset
        self._needs_refill = self._needs_refill or has_moved
        return has_moved

    async def refill_window(self, get_received: Callable[[], Collection[Cid]]) -> bool:
        """Fill the window with blocks that are neither stored nor received. Tell whether it may differ."""
        if not self._needs_refill:
            return False
        self._needs_refill = False
        while True:
            # More blocks may have arrived while the store was read.
            received_cids = get_received()
            next_blocks = self._walk.ahead(WINDOW_BLOCKS, begin=self._read_offset)
            unchecked = [
                block
                for block in next_blocks
                if block.cid not in self._missing and block.cid not in received_cids
            ]
            if not unchecked:
                break
            await self._skip_stored_blocks(unchecked)
        self.window = {block.cid: block for block in next_blocks if block.cid not in received_cids}
        self.is_window_filled = True
        return True

    def on_blocks_written(self, blocks: Sequence[ReceivedBlock]) -> None:
        """Mark blocks as stored, and descend into the manifests among them."""
        by_cid = {block.cid: block for block in blocks}
        for wanted in self._walk.ahead(WINDOW_BLOCKS, begin=self._read_offset):
            received = by_cid.get(wanted.cid)
            if received is None:
                continue
            check_length(wanted, received.size)
            if wanted.level == 0:
                self._walk.pass_over(wanted)
                continue
            self._received_manifests.add(wanted.cid)
            if isinstance(received.block, bytes):
                self._walk.receive(received.block, wanted)
        self._missing -= by_cid.keys()
        self._needs_refill = True

    async def try_mark_complete(self) -> bool:
        """Mark the payload complete if all blocks are stored, and tell whether they are.

        Otherwise restart the walk after a growing delay.

        Retention may have removed a block meanwhile, or the disk may have damaged one.

        Raises:
            ReadBackFailed: blocks were gone again too often.
        """
        files = self._env.store.files
        row = self._item.row
        payload = self._payload

        def count_if_complete(db: sqlite3.Connection) -> int | None:
            if (
                first_missing_block(db, files, payload) is not None
                or lost_original_error(db, row) is not None
            ):
                return None
            return count_record_blocks(db, row)

        count = await self._env.store.read(count_if_complete)

        def mark_if_unchanged(db: sqlite3.Connection) -> bool:
            if count is None or count_record_blocks(db, row) != count:
                return False
            set_complete(db, row)
            return True

        if await self._item.write(mark_if_unchanged):
            return True
        self._count_rescan()
        await asyncio.sleep(_RESCAN_DELAY_S * 2**self._rescan_count)
        self.start_walk()
        return False

    def _count_rescan(self) -> None:
        self._rescan_count += 1
        if self._rescan_count > _MAX_RESCANS:
            raise ReadBackFailed(self._env.store.path)

    async def _skip_stored_blocks(self, unchecked: Sequence[WantedBlock]) -> None:
        files = self._env.store.files
        row = self._item.row

        def read_stored(db: sqlite3.Connection) -> tuple[dict[Cid, StoredBlock], dict[Cid, bytes]]:
            # Blocks that the disk has damaged, and those of an own file that has changed, count as missing.
            cids = {wanted.cid for wanted in unchecked}
            stored_blocks = find_stored_blocks(
                db, cids - files.damaged_cids - cids_of_lost_originals(db, cids), record=row
            )
            manifests = {}
            for wanted in unchecked:
                if (
                    wanted.level
                    and wanted.cid in stored_blocks
                    and (block := get_block(db, files, wanted.cid)) is not None
                ):
                    manifests[wanted.cid] = block
            return stored_blocks, manifests

        stored_blocks, manifests = await self._env.store.read(read_stored)
        for wanted in unchecked:
            if wanted.level and wanted.cid in manifests:
                self._walk.chunks_below(manifests[wanted.cid], wanted)
            elif wanted.level == 0 and wanted.cid in stored_blocks:
                # Another item may have brought the same block, at another place of its tree.
                check_length(wanted, stored_blocks[wanted.cid].size)
                self._walk.pass_over(wanted)
            else:
                if wanted.cid in self._received_manifests:
                    self._count_rescan()
                self._missing.add(wanted.cid)
        if unused := [cid for cid, block in stored_blocks.items() if not block.is_used]:
            await self._item.write(lambda db: attach_stored_blocks(db, unused, record=row))
