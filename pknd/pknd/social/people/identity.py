"""The user's own identity on this machine: ids, name, recovery words."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Protocol

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.status import Identity as IdentityShape
from pkn_protocol.records.ids import Cid, did_key
from pkn_protocol.records.model import Body, Profile, Record
from pknd.base.errors import DomainError
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.keys.secrets import has_author_secret, read_author_seed, remove_author_secret
from pknd.storage.keys.words import are_words_unseen, fingerprint, mark_words_shown, recovery_words
from pknd.storage.store.records.lookup import current_record
from pknd.storage.store.settings import STARTED_WITHOUT_NAME


class RecordWriter(Protocol):
    """The methods of the publisher that are needed to write profile records and vouch records."""

    async def write_public(
        self,
        kind: str,
        body: Body,
        *,
        replaces: tuple[Cid, ...] = (),
        in_transaction: Callable[[sqlite3.Connection], object] | None = None,
    ) -> object: ...

    def announce_stored(self, records: Sequence[Record]) -> None: ...


class Identity:
    """Service for the user's own ids, name, recovery words and author secret."""

    def __init__(
        self, env: Environment, keys_folder: Path, publisher: RecordWriter, people: CurrentView
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._keys_folder = keys_folder
        self._people = people

    async def identity(self) -> IdentityShape:
        author = self._env.keys.author
        return IdentityShape(
            id=did_key(author),
            device=self._env.keys.device.hex(),
            name=self._people.view.names.get(author, ""),
            fingerprint=fingerprint(author),
            author_secret_on_disk=await self.has_secret_on_disk(),
        )

    async def needs_name(self) -> bool:
        """Tell whether the web interface must ask for the user's name.

        A recovered home gets its name from friends instead.
        """
        if self._people.view.names.get(self._env.keys.author):
            return False
        return await self._env.store.read(STARTED_WITHOUT_NAME.get) is not None

    async def has_secret_on_disk(self) -> bool:
        return await asyncio.to_thread(has_author_secret, self._keys_folder)

    async def rename(self, name: str) -> None:
        """Publish a profile with another name; nothing is written if the name is the same."""
        me = self._env.keys.author
        stored_profile = await self._env.store.read(lambda db: current_record(db, me, "profile"))
        profile = stored_profile.record.body if stored_profile is not None else None
        description = profile.description if isinstance(profile, Profile) else ""
        if isinstance(profile, Profile) and profile.name == name:
            return
        replaced_ids = () if stored_profile is None else (stored_profile.record.id,)
        await self._publisher.write_public("profile", Profile(name, description), replaces=replaced_ids)

    async def recovery_words(self) -> str:
        """Return the 24 recovery words, and record that the user has seen them."""
        seed = await asyncio.to_thread(read_author_seed, self._keys_folder)
        if seed is None:
            raise _secret_removed_error()
        # A full disk must not withhold the words. It only leaves the reminder on.
        with suppress(OSError):
            await asyncio.to_thread(mark_words_shown, self._env.home)
        return recovery_words(seed)

    async def are_recovery_words_unseen(self) -> bool:
        return await asyncio.to_thread(are_words_unseen, self._env.home, self._keys_folder)

    async def remove_author_secret(self) -> None:
        if not await self.has_secret_on_disk():
            raise _secret_removed_error()
        await asyncio.to_thread(remove_author_secret, self._keys_folder)


def _secret_removed_error() -> DomainError:
    return DomainError(
        ErrorCode.CONFLICT,
        "the author's secret is no longer on this computer",
        "the 24 words on your paper are the only copy",
    )
