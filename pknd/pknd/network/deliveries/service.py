"""Reports on the user's writing that no other person is known to have."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import NamedTuple, Protocol

from pkn_protocol.channel.messages import MAX_IDS_PER_REQUEST
from pkn_protocol.control.deliveries import (
    LOCAL,
    MAILBOX,
    OWN_DEVICES,
    LastHeard,
    Undelivered,
    UndeliveredList,
)
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.people import Trust
from pkn_protocol.control.status import Alert
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, parse_cid
from pknd.base.errors import DomainError
from pknd.network.channel.network import Network
from pknd.network.deliveries.receipts import Receipts, recipients
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import TRUSTED
from pknd.social.trust.view import CurrentView
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.deliveries import (
    Stage,
    Tally,
    comment_stages,
    count_undelivered,
    linked_files,
    stages_of,
    waiting_stage,
)
from pknd.storage.store.records.lookup import get
from pknd.storage.store.records.removed_devices import removed_devices
from pknd.storage.store.social.circle_members import changes_after
from pknd.storage.store.social.peers import last_heard
from pknd.storage.store.social.people import devices_of
from pknd.storage.store.store import Store

SAFE, FAILING = "safe", "failing"
_NAMES: Mapping[int, str] = {Stage.LOCAL: LOCAL, Stage.OWN_DEVICES: OWN_DEVICES, Stage.MAILBOX: MAILBOX}
_ASKING_SECONDS = 0.3
_POSTING_SECONDS = 3.0
_PARTING_SECONDS = 2.0
"""Time that `pkn down` gives connected readers to fetch the last texts."""
_TOPICS = (Topic.UNDELIVERED, Topic.RECEIPTS, Topic.STATES)


class PageStages(NamedTuple):
    """The stages of a page's text, of the files in it, and of its comments by their ids."""

    text: str | None
    files: str | None
    comments: Mapping[str, str]
    reason: str | None = None


_DELIVERED = PageStages(None, None, {})


class Carrier(Protocol):
    """The mailboxes of this machine."""

    async def flush(self, circle: str | None = None) -> None: ...
    def troubles(self) -> list[str]: ...
    def obstacle(self, audience: str, *, is_posted: bool = False) -> str | None: ...


class Deliveries:
    def __init__(
        self,
        store: Store,
        people: CurrentView,
        network: Network,
        receipts: Receipts,
        mailboxes: Carrier,
    ) -> None:
        self._mailboxes = mailboxes
        self._store, self._people, self._network, self._receipts = store, people, network, receipts
        self._counts: list[Tally] = []
        self._counted_at = self._staged_at = -1
        self._stage: Stage | None = None

    async def undelivered(self) -> tuple[Undelivered, ...]:
        """Count what waits. This reads the store only after a change."""
        if (stamp := self._store.changes.count(*_TOPICS)) != self._counted_at and not self._store.is_damaged:
            self._counts, self._counted_at = await self._store.read(count_undelivered), stamp
        groups = (self._group(row) for row in self._counts if self._has_readers(row.audience))
        return tuple(filter(_size, groups))

    async def alerts(self) -> list[Alert]:
        """Name friends who fetch no notes. Missing receipts alone decide, so this shows nobody's trust."""
        stalled, view = self._stalled(), self._people.view
        if not stalled or not any(
            group.audience == TRUSTED and group.pages for group in await self.undelivered()
        ):
            return []
        text = f"your newest notes were not fetched by {view.listed(stalled)}, though you are connected"
        hint = "ask whether they trust you too and have free space; if not, they get a text when they open it"
        return [Alert("not-fetched", text, hint=hint, since=min(stalled.values()))]

    def _stalled(self) -> dict[AuthorId, int]:
        trusted = self._people.view.trusted
        return {person: since for person, since in self._receipts.stalled().items() if person in trusted}

    async def deliver(self) -> UndeliveredList:
        """Count what waits, after a moment for the mailboxes."""
        if any(not one.online and one.stage != MAILBOX for one in await self.undelivered()):
            await self._post(None)
        return UndeliveredList(await self.undelivered())

    async def stage_in_teams(self) -> str | None:
        """Return the stage of the user's work for teams, SAFE, FAILING, or None if that is not known.

        Each view asks, so this counts nothing.
        """
        if self._store.is_damaged:
            return None
        if self._mailboxes.troubles():
            return FAILING
        if (stamp := self._store.changes.count(*_TOPICS, Topic.PEOPLE)) != self._staged_at:
            work = partial(waiting_stage, audiences=self._people.view.circles)
            self._stage, self._staged_at = await self._store.read(work), stamp
        if self._stage is not None:
            return _NAMES.get(self._stage)
        return None if await self._may_rest_on_leaver() else SAFE

    async def _may_rest_on_leaver(self) -> bool:
        """Tell whether a team has been silent since it lost a member, who may have given the only receipt."""
        view, online = self._people.view, self._network.authors()
        silent = {team: people for team, people in view.colleagues.items() if online.isdisjoint(people)}

        def work(db: sqlite3.Connection) -> bool:
            heard = last_heard(db)
            return any(
                all(heard.get(person, 0) < change.time for person in silent[change.circle])
                for change in changes_after(db, 0)
                if change.circle in silent and not change.present
            )

        return any(view.circles[team].former for team in silent) and await self._store.read(work)

    async def checked(self) -> tuple[Undelivered, ...]:
        """Count what waits, after asking the connected readers if one request can do that."""
        sizes = (_size(one) for one in await self.undelivered() if one.online)
        if 0 < sum(sizes) <= MAX_IDS_PER_REQUEST:
            await self._receipts.ask_all(_ASKING_SECONDS)
        return await self.undelivered()

    async def at_parting(self) -> tuple[Undelivered, ...]:
        """Count what waits, after a moment for the texts that are on their way."""

        async def is_sent() -> bool:
            return not any(one.online and _size(one) > one.files for one in await self.checked())

        # A damaged store must not keep the daemon from ending. Every command tells of it.
        with suppress(DomainError):
            await self._mailboxes.flush()
            await self._store.changes.until(is_sent, Topic.RECEIPTS, seconds=_PARTING_SECONDS)
            return await self.undelivered()
        return ()

    async def last_heard(self) -> tuple[LastHeard, ...]:
        """Name the colleague who was heard last, for each team in which nobody else is online."""
        view, online = self._people.view, self._network.authors()
        silent = {team: people for team, people in view.colleagues.items() if online.isdisjoint(people)}
        heard = await self._store.read(last_heard) if silent and not self._store.is_damaged else {}
        return tuple(
            LastHeard(audience_label(view, team), view.name(person)[0], heard[person])
            for team, people in silent.items()
            if (person := max(heard.keys() & people, key=heard.__getitem__, default=None))
        )

    async def of_record(self, record: str) -> Undelivered | None:
        """Say where a new record is. With no reader connected, the mailbox first gets a moment."""
        stages, stamp = partial(stages_of, ids=[parse_cid(record)]), self._store.changes.count(Topic.RECEIPTS)
        if (found := await self._store.read(stages)) and not self._is_online(audience := found[0][2]):
            await self._post(audience)
        if stamp != self._store.changes.count(Topic.RECEIPTS):
            found = await self._store.read(stages)
        for _, kind, audience, stage in found:
            if self._has_readers(audience):
                files, comments = int(kind == "file"), int(kind == "comment")
                return self._group(Tally(audience, stage, 1 - files - comments, files, comments))
        return await self._of_private(record)

    async def _of_private(self, record: str) -> Undelivered | None:
        """Warn a user who may expect a mailbox to carry a private item to their other machine."""
        me, reason = self._people.view.me, self._mailboxes.obstacle("private")
        if reason is None or me in self._network.authors():
            return None

        def work(db: sqlite3.Connection) -> Undelivered | None:
            held, removed = get(db, parse_cid(record)), removed_devices(db)
            machines = sum((me, one) not in removed for one in devices_of(db, me))
            is_meant = held and held.record.audience == "private" and machines > 1
            return Undelivered("private", LOCAL, reason=reason) if is_meant else None

        return await self._store.read(work)

    async def _post(self, circle: str | None) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(_POSTING_SECONDS):
                await self._mailboxes.flush(circle)

    async def of_page(self, item: ItemDetail) -> PageStages:
        # An edited comment keeps the id of its first wording.
        own = {comment.edited or comment.time: comment.id for comment in item.comments if comment.own}
        is_all_delivered = not self._counts and self._counted_at == self._store.changes.count(*_TOPICS)
        if is_all_delivered or not (own or item.trust is Trust.SELF or item.versions > 1):
            return _DELIVERED

        def work(db: sqlite3.Connection) -> PageStages:
            heads = [parse_cid(head) for head in item.heads or (item.id,)]
            text, files = (
                min((stage for *_, to, stage in stages_of(db, ids) if self._has_readers(to)), default=0)
                for ids in (heads, linked_files(db, heads[0]))
            )
            comments = {
                own[time]: _NAMES[stage]
                for time, to, stage in (comment_stages(db, own) if own else ())
                if self._has_readers(to)
            }
            held, is_posted = get(db, heads[0]) if text or files else None, (text or files) == Stage.MAILBOX
            reason = (
                self._mailboxes.obstacle(held.record.audience or "", is_posted=is_posted) if held else None
            )
            return PageStages(_NAMES.get(text), _NAMES.get(files), comments, reason)

        return await self._store.read(work)

    def _has_readers(self, audience: str) -> bool:
        """Tell whether anybody waits. A team of one counts, since its invitations may be out."""
        return audience in self._people.view.circles or bool(recipients(self._people.view, audience))

    def _group(self, tally: Tally) -> Undelivered:
        audience, stage, pages, files, comments, deletions, changes = tally
        view, person = self._people.view, only_member(audience)
        label = audience_label(view, audience) if person is None else view.name(person)[0]
        if not recipients(view, audience):
            deletions = changes = 0
        reason = self._mailboxes.obstacle(audience, is_posted=stage == Stage.MAILBOX)
        if audience == TRUSTED and pages and (stalled := self._stalled()):
            reason = f"{view.listed(stalled)} may have the title, but not the whole text"
        return Undelivered(
            label,
            _NAMES[stage],
            pages,
            files,
            comments,
            self._is_online(audience),
            deletions,
            changes,
            reason,
        )

    def _is_online(self, audience: str) -> bool:
        return not recipients(self._people.view, audience).isdisjoint(self._network.authors())


def _size(group: Undelivered) -> int:
    return group.pages + group.files + group.comments + group.deletions + group.member_changes
