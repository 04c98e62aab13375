"""The services that a clean-up step works with."""

import asyncio
from collections.abc import AsyncIterator, Sequence

from pkn_protocol.values import value_class
from pknd.items.publishing.publisher import Publisher
from pknd.network.wiring import NetworkServices
from pknd.social.people.service import People
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.engine.database import report_upgrade

BATCH_SIZE = 200
"""Rows that a step handles in one transaction."""


class RepeatAtNextStart(Exception):
    """A step has done its work only for this run of the daemon."""


@value_class
class Upgrade:
    env: Environment
    people: People
    network: NetworkServices
    publisher: Publisher
    config: ConfigFile

    async def report(self, progress: str) -> None:
        """Show progress. `pkn up` waits for as long as it changes."""
        await asyncio.to_thread(report_upgrade, self.env.home, progress)

    async def in_batches[T](self, work: str, rows: Sequence[T]) -> AsyncIterator[Sequence[T]]:
        """Yield the rows in batches, and report the progress of `work`."""
        for start in range(0, len(rows), BATCH_SIZE):
            await self.report(f"{work}, {start:,} of {len(rows):,}")
            yield rows[start : start + BATCH_SIZE]
