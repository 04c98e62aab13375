"""Contents of exported items, fetched from peers where they are missing."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Iterator, Sequence

from pkn_protocol.control.work import FileNote, Progress
from pkn_protocol.records.model import Payload
from pknd.base.errors import DomainError
from pknd.library.contents.reader import ContentReader
from pknd.library.versions.joined import Joined, heads_beside
from pknd.library.versions.joined_text import fetch_joined
from pknd.network.contents.content import part_reader
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.lookup import Held, get_row
from pknd.storage.store.records.versions import head_times
from pknd.storage.store.store import Store
from pknd.transfer.exporting.layout import Exported

_AT_ONCE = 8
_PIECE_BYTES = 1 << 20


class MissingContents:
    """Contents that are not on this machine. `missing` names those that could not be had."""

    def __init__(self, env: Environment, contents: ContentReader, *, timeout_s: float) -> None:
        self._env = env
        self._contents = contents
        self._timeout_s = timeout_s
        self.missing: dict[int, FileNote] = {}
        self.joined: dict[int, Joined] = {}
        """The texts of items with several current versions, by row."""

    async def fetch(self, items: Sequence[Exported]) -> AsyncGenerator[Progress, None]:
        """Fetch what is missing of these items, a few at once."""

        def incomplete(db: sqlite3.Connection) -> list[Exported]:
            return [one for one in items if one.size is not None and not is_complete(db, one.row)]

        wanted = await self._env.store.read(incomplete)
        for at in range(0, len(wanted), _AT_ONCE):
            yield Progress(at, len(wanted), f"fetching {wanted[at].title}")
            await asyncio.gather(*map(self._fetch, wanted[at : at + _AT_ONCE]))

        def forked(db: sqlite3.Connection) -> list[tuple[int, list[Held]]]:
            found = (get_row(db, one.row) for one in items if len(head_times(db, one.item)) > 1)
            return [(held.rowid, heads_beside(db, held)) for held in found if held is not None]

        for row, heads in await self._env.store.read(forked):
            if joined := await fetch_joined(self._env.store, self._contents, heads, self._timeout_s):
                self.joined[row] = joined

    async def _fetch(self, one: Exported) -> None:
        held = await self._env.store.read(lambda db: get_row(db, one.row))
        problem = "no connected machine has its content"
        if held is not None:
            try:
                if await self._contents.bring(held, self._timeout_s):
                    return
            except DomainError as error:
                problem = error.line()
        self.missing[one.row] = FileNote(one.title, problem)


def pieces(store: Store, payload: Payload) -> Iterator[bytes]:
    """Read a complete content piece by piece; blocking.

    Raises, as `part_reader`:
        LookupError, BadManifest, BadChunk, OriginalChanged.
    """
    read = part_reader(store, payload)
    for at in range(0, payload.size, _PIECE_BYTES):
        yield read(at, _PIECE_BYTES)
