"""Contents of exported items, fetched from peers where they are missing."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Iterator, Sequence

from pkn_protocol.amounts import count
from pkn_protocol.control.work import FileNote, Progress
from pkn_protocol.records.model import Payload
from pknd.base.errors import DomainError
from pknd.library.contents.parts import make_range_reader
from pknd.library.contents.reader import ContentReader
from pknd.library.versions.incomplete_text import AWAITED_CHANGE_WARNING, incomplete_text_warning
from pknd.library.versions.item_text import ItemText
from pknd.library.versions.shown_text import fetch_current_text
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.lookup import get_by_rowid
from pknd.storage.store.records.states import state_of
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
        self.joined: dict[int, ItemText] = {}
        """The texts of items with several current versions, by row."""
        self.unshown: dict[int, str] = {}
        """Sentences for readers about the versions that these texts lack, by row."""
        self.earlier: set[int] = set()
        """The rows whose texts lack a change that has not arrived."""
        self.notes: list[FileNote] = []
        """Conflicts, versions beside the exported ones, and changes that have not arrived."""

    async def fetch(self, items: Sequence[Exported]) -> AsyncGenerator[Progress, None]:
        """Fetch what is missing of these items, a few at once."""

        def incomplete(db: sqlite3.Connection) -> list[Exported]:
            return [one for one in items if one.size is not None and not is_complete(db, one.row)]

        wanted = await self._env.store.read(incomplete)
        for at in range(0, len(wanted), _AT_ONCE):
            yield Progress(at, len(wanted), f"fetching {wanted[at].title}")
            await asyncio.gather(*map(self._fetch, wanted[at : at + _AT_ONCE]))

        for one in items:
            if not one.is_plain:
                await self._merge(one)

    async def _merge(self, one: Exported) -> None:
        store = self._env.store
        # The peers were asked for a missing content just now.
        text = await fetch_current_text(
            store, self._contents, one.item, self._timeout_s * (one.row not in self.missing)
        )
        state = await store.read(lambda db: state_of(db, one.item))
        is_awaited = not set(state.heads) <= set(state.readable_versions)
        self.unshown[one.row] = incomplete_text_warning(len(state.text_merge.unmerged), is_awaited=is_awaited)
        notes = [incomplete_text_warning(len(state.text_merge.unmerged), is_awaited=False)]
        if text is not None:
            self.joined[one.row] = text
            if is_awaited:
                self.missing.pop(one.row, None)
                self.earlier.add(one.row)
                one.time = text.versions[0].record.time
                notes.append(AWAITED_CHANGE_WARNING)
            if text.conflicts:
                notes.append(f"It has more than one wording in {count(text.conflicts, 'place')}.")
        self.notes += [FileNote(one.title, said[0].lower() + said[1:-1]) for said in notes if said]

    async def _fetch(self, one: Exported) -> None:
        held = await self._env.store.read(lambda db: get_by_rowid(db, one.row))
        problem = "no connected computer has its content"
        if held is not None:
            try:
                if await self._contents.download(held, self._timeout_s):
                    return
            except DomainError as error:
                problem = error.line()
        self.missing[one.row] = FileNote(one.title, problem)


def pieces(store: Store, payload: Payload) -> Iterator[bytes]:
    """Read a complete content piece by piece; blocking.

    Raises, as `make_range_reader`:
        LookupError, BadManifest, BadChunk, OriginalChanged.
    """
    read = make_range_reader(store, payload)
    for at in range(0, payload.size, _PIECE_BYTES):
        yield read(at, _PIECE_BYTES)
