"""Words that the user has erased lately, for texts that only a browser's tab holds. They reach no disk."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Container

from pkn_protocol.records.ids import Cid
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.library.deleting.words import Words
from pknd.storage.environment import Environment
from pknd.storage.store.records.states import state_of

_KEPT_SECONDS = 3600
"""An open tab asks at once, and one that sleeps asks when it is shown."""


class RecentWords:
    def __init__(self, env: Environment) -> None:
        self._env = env
        self._erasures: list[tuple[int, Words, Container[str | None]]] = []

    def note(self, words: Words, circles: Container[str | None]) -> None:
        self._erasures.append((self._env.now(), words, circles))
        asyncio.get_running_loop().call_later(_KEPT_SECONDS, self._erasures.pop, 0)

    async def clean(self, text: str, item: Cid, since: int) -> str:
        """Take out of a text the words that were erased in an item's circle since some time."""
        erasures = [(words, circles) for time, words, circles in self._erasures if time >= since]

        def cleaned(db: sqlite3.Connection) -> str:
            circle, left = state_of(db, item).circle, text
            for words, circles in erasures:
                left = words.cleaned(left, MARKDOWN) if circle in circles else left
            return left

        return await self._env.store.read(cleaned) if erasures else text
