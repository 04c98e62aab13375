"""A helper's copies of what trusted people have published, for the time when they are offline."""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import Cid
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.wakeup import Wakeup
from pknd.network.channel.network import Network
from pknd.network.contents.fetcher import Fetcher
from pknd.network.retention import Retention
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import missing_payloads
from pknd.storage.store.records.lookup import get_row

LARGEST_SHARE = 10
"""One content may take a tenth of `max_disk`. So much is free while `has_room` holds, so none is evicted."""
_AGAIN_SECONDS = 600.0
_PAUSE_SECONDS = 1.0
_PATIENCE_SECONDS = 600.0
_BATCH = 256


class Holding:
    """Fetcher of whole contents, the newest first, while the setting `helper` is on."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        network: Network,
        fetcher: Fetcher,
        room: Retention,
    ) -> None:
        self._env = env
        self._config = config
        self._people = people
        self._network = network
        self._fetcher = fetcher
        self._room = room
        self._failed: set[Cid] = set()
        self._wake = Wakeup()

    def look_for_work(self, *, retry: bool = False) -> None:
        """Look for missing contents; with `retry` also for those that no peer had."""
        if retry:
            self._failed = set()
        self._wake.set()

    async def run(self) -> None:
        while True:
            self._failed = set()
            until = asyncio.get_running_loop().time() + _AGAIN_SECONDS
            with contextlib.suppress(TimeoutError):
                while True:
                    while self._config.config.helper and self._network.links and await self._fetch_some():
                        pass
                    async with asyncio.timeout_at(until):
                        await asyncio.sleep(_PAUSE_SECONDS)
                        await self._wake.wait()

    async def _fetch_some(self) -> bool:
        """Fetch a batch, and return whether there may be more to do."""
        store, failed = self._env.store, self._failed
        missing = partial(
            missing_payloads,
            authors=self._people.view.trusted,
            most_bytes=self._config.config.disk_ceiling(self._env.home) // LARGEST_SHARE,
            limit=_BATCH,
            without=frozenset(failed),
        )
        batch = await store.read(missing)
        for row, cid in batch:
            if not (self._config.config.helper and await self._room.has_room()):
                return False
            failed.add(cid)
            held = await store.read(partial(get_row, rowid=row))
            try:
                if held is not None and await self._fetcher.fetch(held, _PATIENCE_SECONDS):
                    failed.discard(cid)
            except DomainError as error:
                log.event("fetch.failed", LogLevel.WARNING, error=error.message)
        return bool(batch)
