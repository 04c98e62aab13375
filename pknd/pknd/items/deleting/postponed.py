"""Narrowing of the attachments for whose copies the disk had no room when their note was deleted."""

import math
import sqlite3
from functools import partial

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.status import Alert
from pkn_protocol.records.ids import Cid
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.deleting.retract import Retractor
from pknd.items.publishing.attachments import AttachmentPlan, plan_narrowing
from pknd.items.publishing.preconditions import retry_on_conflict
from pknd.items.repairs import Retry
from pknd.social.trust.audiences import describe_audience
from pknd.social.trust.view import CurrentView
from pknd.storage.store.room import lacks_room
from pknd.storage.store.settings import UNNARROWED_FILE
from pknd.storage.store.store import Store


class PostponedNarrowing:
    """Service that narrows such attachments once there is room, and has an alert for each until then."""

    def __init__(self, store: Store, people: CurrentView, retractor: Retractor) -> None:
        self._store = store
        self._people = people
        self._retractor = retractor
        self._errors_by_file: dict[Cid, DomainError] = {}

    async def is_due(self) -> bool:
        return bool(await self._store.read(_postponed_files))

    async def repair(self) -> Retry | None:
        files = await self._store.read(_postponed_files)
        for file in files:
            await self._try_to_narrow(file)
        errors = filter(None, map(self._errors_by_file.get, files))
        return Retry(math.inf, needs_room=True) if any(map(lacks_room, errors)) else None

    async def alerts(self) -> list[Alert]:
        def plan_all(db: sqlite3.Connection) -> list[AttachmentPlan | None]:
            return [plan_narrowing(db, file, self._people.view) for file in _postponed_files(db)]

        return [self._alert_for(plan) for plan in await self._store.read(plan_all) if plan]

    def _alert_for(self, plan: AttachmentPlan) -> Alert:
        file = plan.stored.record.item_id
        error = self._errors_by_file.get(file)
        reason = "the disk lacks room for its copy" if error is None or lacks_room(error) else error.message
        readers = describe_audience(self._people.view, plan.audience)
        text = f"{plan.item.title!r} is still for {readers}, although you took its note back: {reason}"
        return AlertKind.NOT_NARROWED.fault(text)

    async def _try_to_narrow(self, file: Cid) -> None:
        try:
            await retry_on_conflict(partial(self._narrow, file))
            self._errors_by_file.pop(file, None)
        except DomainError as error:
            log.failure("items.file_stays", error)
            self._errors_by_file[file] = error

    async def _narrow(self, file: Cid) -> None:
        forget = UNNARROWED_FILE.of(file).remove
        plan = await self._store.read(lambda db: plan_narrowing(db, file, self._people.view))
        if plan is None:
            await self._store.write(forget)
        else:
            await self._retractor.withdraw_attachment(plan, forget)


def _postponed_files(db: sqlite3.Connection) -> list[Cid]:
    return [Cid(bytes.fromhex(file)) for file in UNNARROWED_FILE.members(db)]
