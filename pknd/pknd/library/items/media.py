"""Facts and small pictures of contents that are here, worked out when somebody looks at them."""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Callable
from typing import TypeVar

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Payload
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.search.believed import PDF
from pknd.base.threads import background_threads
from pknd.formats.media.facts import Facts
from pknd.formats.media.reader import MediaReader, Read, is_medium
from pknd.network.contents.content import part_reader
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.records.lookup import Held
from pknd.storage.store.store import Store

SMALL_PIXELS = 480
_MOST_REMEMBERED = 256
"""Facts, and as many small pictures of some 20 KB."""
_Found = TypeVar("_Found")


class Media:
    """Contents are read one after the other, in a thread of their own."""

    def __init__(self, store: Store, reader: MediaReader) -> None:
        self._store = store
        self.reader = reader
        self._thread = background_threads(1, "pkn-media")
        self._facts: OrderedDict[Cid, Facts | None] = OrderedDict()
        self._small: OrderedDict[Cid, bytes | None] = OrderedDict()

    async def facts(self, held: Held) -> Facts:
        """Return what is known of an item's content; nothing where it is not here, or cannot be read."""

        def read(payload: Payload, part: Read) -> Facts | None:
            return self.reader.facts(payload.type, part, payload.size, text=False)

        return await self._read(held, self._facts, read) or Facts()

    async def text(self, held: Held) -> str | None:
        """Return the text of a PDF; None where there is none."""

        def read(payload: Payload, part: Read) -> Facts | None:
            return self.reader.facts(payload.type, part, payload.size) if payload.type == PDF else None

        facts = await self._read(held, OrderedDict[Cid, Facts | None](), read)
        return None if facts is None else facts.text or None

    async def small_picture(self, held: Held) -> bytes | None:
        """Return a small JPEG of a picture, or of the cover of a recording."""

        def read(payload: Payload, part: Read) -> bytes | None:
            return self.reader.small_picture(payload.type, part, payload.size, most=SMALL_PIXELS)

        return await self._read(held, self._small, read)

    async def _read(
        self,
        held: Held,
        known: OrderedDict[Cid, _Found | None],
        read: Callable[[Payload, Read], _Found | None],
    ) -> _Found | None:
        item = held.record.body
        payload = item.payload if isinstance(item, Item) else None
        if payload is None or not is_medium(payload.type):
            return None
        # The id of a record, not of its content: that of a sealed one is another each time anyway.
        key = held.record.id
        if key not in known:
            if not await self._store.read(lambda db: is_complete(db, held.rowid)):
                return None

            def work() -> _Found | None:
                try:
                    return read(payload, part_reader(self._store, payload))
                except (LookupError, OriginalChanged, BadManifest, BadChunk):
                    return None

            known[key] = await asyncio.get_running_loop().run_in_executor(self._thread, work)
            if len(known) > _MOST_REMEMBERED:
                known.popitem(last=False)
        return known[key]

    def close(self) -> None:
        """End the thread and the process."""
        self.reader.close()
        self._thread.shutdown(cancel_futures=True)
