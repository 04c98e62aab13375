"""Words that the user has erased lately, for texts that only a browser's tab holds. They reach no disk."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Container

from pkn_protocol.records.ids import Cid
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.library.deleting.words import WordMatcher
from pknd.storage.environment import Environment
from pknd.storage.store.records.states import state_of

_RETENTION_SECONDS = 3600
"""An open tab asks at once, and one that sleeps asks when it is shown."""


class RecentlyErasedWords:
    def __init__(self, env: Environment) -> None:
        self._env = env
        self._erasures: list[tuple[int, WordMatcher, Container[str | None]]] = []

    def add(self, words: WordMatcher, circles: Container[str | None]) -> None:
        self._erasures.append((self._env.now(), words, circles))
        asyncio.get_running_loop().call_later(_RETENTION_SECONDS, self._erasures.pop, 0)

    async def remove_from(self, text: str, item: Cid, since: int) -> str:
        """Take out of a text the words that were erased in an item's circle since some time."""
        erasures = [(words, circles) for time, words, circles in self._erasures if time >= since]

        def clean_text(db: sqlite3.Connection) -> str:
            circle, cleaned_text = state_of(db, item).circle, text
            for words, circles in erasures:
                cleaned_text = words.erase_from(cleaned_text, MARKDOWN) if circle in circles else cleaned_text
            return cleaned_text

        return await self._env.store.read(clean_text) if erasures else text
