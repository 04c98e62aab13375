"""Moving many items into the trash that each has: the user's own, or their team's."""

import sqlite3
from collections.abc import AsyncGenerator, Callable
from dataclasses import replace

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.work import Progress, RetractRequest
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.places import Placement
from pknd.items.deleting.plans import has_own_trash
from pknd.items.deleting.retract import RetractionTarget
from pknd.items.publishing.attachments import AttachmentPlan
from pknd.items.reading.folders import Folders, TrashPlan
from pknd.items.service import Items
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.states import current_version


class Trasher:
    """Service that trashes the items of a folder, or those whose files are gone."""

    def __init__(self, env: Environment, items: Items, folders: Folders) -> None:
        self._env = env
        self._items = items
        self._folders = folders

    def trash_folder(self, plan: TrashPlan) -> AsyncGenerator[Progress | UnmovedItem]:
        """Move a folder's items into the trash that each has. Yield progress, and each item that stays."""
        return self.trash_items(self._folders.draft_trashing(plan))

    async def trash_items(
        self,
        placements: dict[Cid, Placement],
        spare: Callable[[sqlite3.Connection, AttachmentPlan], AttachmentPlan] | None = None,
    ) -> AsyncGenerator[Progress | UnmovedItem]:
        """Move items into the trash that each has. `spare` is as in `Retractor.retract_many`."""
        request = RetractRequest(trash=True)

        def plan_own_items(db: sqlite3.Connection) -> list[RetractionTarget]:
            versions = filter(None, (current_version(db, item) for item in placements))
            own_versions = [version for version in versions if has_own_trash(db, version)]
            return [
                replace(target, trash=replace(placements[target.item], trash=None, is_restorable=True))
                for target in self._items.retracting.plan_retractions(db, own_versions, request)
            ]

        targets = await self._env.store.read(plan_own_items)
        async for step in self._items.retracting.retract_many(targets, request, is_single=True, spare=spare):
            if isinstance(step, Progress):
                yield step
        for target in targets:
            del placements[target.item]
        async for outcome in self._folders.write_placements(placements):
            yield outcome
