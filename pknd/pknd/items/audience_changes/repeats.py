"""Repair of the items that were made private after a backup was taken, once that backup is restored.

To make an item private, pkn writes a private copy and deletes the shared item. The backup lacks the private
copy, and peers may send back only the deletion. So pkn writes the private copy again before it applies the
deletion.
"""

import sqlite3
from functools import partial

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.status import Alert, LogLevel
from pkn_protocol.records.ids import Cid, cid_text
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.audience_changes.service import AudienceChanger
from pknd.items.editing.copies import require_item_body
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.records.admission.ingest import restore_effect
from pknd.storage.store.records.items.lost_audience_changes import lacks_successor, waiting_retractions
from pknd.storage.store.records.items.states import current_version


class RepeatedAudienceChanges:
    """Service that makes items private again if restoring a backup lost their private copies."""

    def __init__(self, env: Environment, audience_changer: AudienceChanger) -> None:
        self._env = env
        self._audience_changer = audience_changer
        self._failures: list[Alert] = []

    async def alerts(self) -> list[Alert]:
        """Return an alert for each private item that could not be recreated after a backup was restored.

        Only the failures since the daemon's start are reported.
        """
        return self._failures

    async def is_due(self) -> bool:
        return bool(await self._env.store.read(partial(waiting_retractions, me=self._env.keys.author)))

    async def repair(self) -> None:
        store = self._env.store
        for retraction in await store.read(partial(waiting_retractions, me=self._env.keys.author)):
            await self._recreate_private_copy(retraction.record.item_id)
            await store.write(partial(restore_effect, stored=retraction))

    async def _recreate_private_copy(self, item: Cid) -> None:
        def title_if_lost(db: sqlite3.Connection) -> str | None:
            version = current_version(db, item) if lacks_successor(db, item) else None
            return None if version is None else require_item_body(version).title

        if (title := await self._env.store.read(title_if_lost)) is None:
            return
        try:
            await self._audience_changer.change(cid_text(item), ReadersRequest(PRIVATE, confirmed=True))
        except DomainError as error:
            if error.code == ErrorCode.NO_ROOM:
                raise
            # The retraction goes ahead, since the item must not keep its readers.
            log.event("items.not_kept_private", LogLevel.WARNING, item=cid_text(item), error=error.code)
            text = f"{title!r} was made private after the backup, and could not be kept: {error.message}"
            self._failures.append(AlertKind.NOT_KEPT.fault(text))
