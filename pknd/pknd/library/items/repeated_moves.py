"""Repetition of moves to `private` that a restored home has lost. Their retractions wait for it."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import cid_text
from pkn_protocol.records.model import Record
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.wakeup import Wakeup
from pknd.library.items.readers import ItemReaders
from pknd.social.trust.circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.records.ingest import take_effect
from pknd.storage.store.records.lost_moves import waiting_retractions


class RepeatedMoves:
    def __init__(self, env: Environment, readers: ItemReaders) -> None:
        self._env = env
        self._readers = readers
        self._woken = Wakeup()

    def arrived(self, records: Sequence[Record]) -> None:
        if any(one.author == self._env.keys.author and not one.is_item for one in records):
            self._woken.set()

    async def run(self) -> None:
        """Make each such item private, and then let its retraction take effect."""
        store = self._env.store
        while True:
            for held in await store.read(partial(waiting_retractions, me=self._env.keys.author)):
                await self._repeat(cid_text(held.record.item_id))
                await store.write(partial(take_effect, held=held))
            await self._woken.wait()

    async def _repeat(self, item: str) -> None:
        try:
            await self._readers.change(item, ReadersRequest(PRIVATE, confirmed=True))
        except DomainError as error:
            if error.code == ErrorCode.NO_ROOM:
                raise
            # The item must not keep its readers. Its text is still in the backup.
            log.event("items.not_kept_private", LogLevel.WARNING, item=item, error=error.message)
