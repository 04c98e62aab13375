"""Reports on the user's writing that no other person is known to have.

`Deliveries` reports on all of it first, then on teams, and last on one record or page.
"""

import asyncio
import sqlite3
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple, Protocol

from pkn_protocol.alerts import AlertKind
from pkn_protocol.channel.messages import MAX_IDS_PER_REQUEST
from pkn_protocol.control.deliveries import (
    HELPER,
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
from pkn_protocol.readership_words import not_trusted_yet
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, Cid, parse_cid
from pkn_protocol.records.model import Comment
from pknd.base.errors import DomainError
from pknd.network.channel.network import Network
from pknd.network.deliveries.receipts import Receipts, recipients, unreadable_tags
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import TRUSTED
from pknd.social.trust.peer_releases import DueUpgrades, read_due_upgrades
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.admission.removed_devices import removed_devices
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.records.sync.deliveries import (
    PUBLIC_AUDIENCE,
    DeliveryStage,
    UndeliveredCounts,
    comment_stages,
    count_undelivered,
    delivery_stages,
    has_content_under,
    has_undelivered,
    linked_files,
)
from pknd.storage.store.records.sync.left_records import (
    friends_without_key,
    helpers_by_audience,
    largest_unleft,
    readers_with_parcels,
)
from pknd.storage.store.records.sync.marks import trust_shown
from pknd.storage.store.social.peers import last_heard_times
from pknd.storage.store.social.people import devices_of, untrust_times
from pknd.storage.store.store import Store

STAGE_NAMES: Mapping[int, str] = {
    DeliveryStage.LOCAL: LOCAL,
    DeliveryStage.OWN_DEVICES: OWN_DEVICES,
    DeliveryStage.MAILBOX: MAILBOX,
    DeliveryStage.HELPER: HELPER,
}
_RECEIPT_WAIT_SECONDS = 0.3
_MAILBOX_WAIT_SECONDS = 3.0
_HELPER_WAIT_SECONDS = 3.0
_SHUTDOWN_WAIT_SECONDS = 2.0
"""Time that `pkn down` gives connected readers to fetch the last texts."""


class PageStages(NamedTuple):
    """Delivery stages of a page's text, of the files in it, and of its comments by their ids."""

    text: str | None
    files: str | None
    comments: Mapping[str, str]
    reason: str | None = None
    helpers: tuple[str, ...] = ()
    """The names of the helpers who have some of these."""


class Unleft(NamedTuple):
    """The stored facts that explain why records are in no parcel."""

    largest_bytes: Mapping[str, int] = {}
    """By audience, the size of the largest content that is on the user's computers only."""
    addressable: Collection[AuthorId] = ()
    """The people with a known device."""
    untrusted: Collection[AuthorId] = ()


class _Parcels(NamedTuple):
    """What helpers have of the user's undelivered records."""

    helpers: Mapping[str, Collection[AuthorId]] = {}
    """By audience, the helpers who have some of them."""
    served: Mapping[str, Collection[AuthorId]] = {}
    """By audience, the readers for whom all of these lie in parcels."""
    without_key: Mapping[AuthorId, bool] = {}
    """The friends who lack the key of a note that a helper has read, each with whether a helper keeps it."""
    unleft: Unleft = Unleft()

    @staticmethod
    def read(db: sqlite3.Connection, view: PeopleView, only: Collection[Cid] | None) -> _Parcels:
        """Read the facts for all undelivered records, or `only` for some."""
        addressable = {author for (author,) in db.execute("SELECT DISTINCT author FROM device")}
        return _Parcels(
            helpers_by_audience(db, only),
            readers_with_parcels(db, only),
            friends_without_key(db, view.trusted),
            Unleft(largest_unleft(db, only), addressable, untrust_times(db).keys()),
        )

    def need_meeting(self, view: PeopleView, audience: str) -> bool:
        return bool(self._unserved(view, audience)) or (
            audience == TRUSTED and not all(self.without_key.values())
        )

    def explain(self, view: PeopleView, audience: str) -> str | None:
        if unserved := self._unserved(view, audience):
            return f"not for {view.join_names(unserved)}, for whom it is on your computer only"
        if audience != TRUSTED or not self.without_key:
            return None
        if keyless := [friend for friend, is_left in self.without_key.items() if not is_left]:
            return f"the key for {view.join_names(keyless)} is on your computer only"
        return f"the key waits there for {view.join_names(self.without_key)}"

    def _unserved(self, view: PeopleView, audience: str) -> frozenset[AuthorId]:
        readers = recipients(view, audience)
        return readers.difference(self.served.get(audience, readers))


class _Obstacles(NamedTuple):
    """The facts that explain why records wait."""

    untrusting: frozenset[AuthorId] = frozenset()
    """The people who had not trusted the user when they last met. Colleagues fetch texts anyway."""
    parcels: _Parcels = _Parcels()
    upgrades: DueUpgrades = DueUpgrades()
    unreadable: Collection[str] = ()
    """The teams with waiting pages from before all their other members joined."""


_FULLY_DELIVERED_STAGES = PageStages(None, None, {})


class MailboxAccess(Protocol):
    """The part of this machine's mailboxes that delivery reports need."""

    async def flush(self, circle: str | None = None) -> None: ...
    def explain_obstacle(self, audience: str, *, is_posted: bool = False) -> str | None: ...


class CourierAccess(Protocol):
    """The part of the service for parcels at helpers that delivery reports need."""

    async def flush(self, *, with_large: bool) -> None: ...
    def has_helpers(self) -> bool: ...
    def explain_obstacle(self, audience: str, unleft: Unleft) -> str | None: ...
    def find_doubtful_readers(self, helpers: Collection[AuthorId], audience: str) -> frozenset[AuthorId]: ...


class Deliveries:
    """Service that reports which of the user's records have not reached another person yet."""

    def __init__(
        self,
        store: Store,
        people: CurrentView,
        network: Network,
        receipts: Receipts,
        mailboxes: MailboxAccess,
        courier: CourierAccess,
    ) -> None:
        self._courier = courier
        self._mailboxes = mailboxes
        self._store = store
        self._people = people
        self._network = network
        self._receipts = receipts

    async def undelivered(self) -> tuple[Undelivered, ...]:
        """Count the undelivered records by audience and stage."""
        counts = [] if self._store.is_damaged else await self._store.read(count_undelivered)
        tallies = [row for row in counts if self._has_readers(row.audience)]
        obstacles = await self._read_obstacles(tallies) if tallies else _Obstacles()
        groups = (self._describe_tally(tally, obstacles) for tally in tallies)
        return tuple(group for group in groups if _count_records(group))

    async def flush_and_count(self) -> UndeliveredList:
        """Give the mailboxes and helpers a moment to take records, then count the undelivered ones."""
        groups = await self.undelivered()
        if any(not group.online and group.stage != MAILBOX for group in groups):
            await self._flush(None, with_large=True)
        return UndeliveredList(await self.undelivered())

    async def confirm_and_count(self) -> tuple[Undelivered, ...]:
        """Ask connected readers for receipts if one request suffices, then count the undelivered records."""
        groups = await self.undelivered()
        record_count = sum(_count_records(group) for group in groups if group.online)
        if 0 < record_count <= MAX_IDS_PER_REQUEST:
            await self._receipts.ask_all(_RECEIPT_WAIT_SECONDS)
        return await self.undelivered()

    async def drain_before_shutdown(self) -> tuple[Undelivered, ...]:
        """Wait a moment for the texts in transit, then count the undelivered records."""

        async def is_sent() -> bool:
            groups = await self.confirm_and_count()
            return not any(group.online and _count_records(group) > group.files for group in groups)

        # A damaged store must not keep the daemon from stopping. Every command reports the damage anyway.
        with suppress(DomainError):
            await asyncio.gather(self._mailboxes.flush(), self._flush_helpers(with_large=True))
            await self._store.changes.wait_until(is_sent, Topic.RECEIPTS, seconds=_SHUTDOWN_WAIT_SECONDS)
            return await self.undelivered()
        return ()

    async def alerts(self) -> list[Alert]:
        """Warn about connected friends who do not fetch the user's notes.

        Only missing receipts decide, so the alert does not reveal that a friend has ended their trust.
        """
        stalled = self._stalled_friends()
        view = self._people.view
        if not stalled:
            return []
        groups = await self.undelivered()
        if not any(group.audience == TRUSTED and group.pages for group in groups):
            return []
        text = f"your newest notes were not fetched by {view.join_names(stalled)}, though you are connected"
        return [AlertKind.NOT_FETCHED.note(text, since=min(stalled.values()))]

    async def last_heard(self) -> tuple[LastHeard, ...]:
        """Return the most recently seen colleague of each team in which no colleague is online."""
        view = self._people.view
        offline_teams = self._offline_teams(view)
        if not offline_teams or self._store.is_damaged:
            return ()
        last_seen = await self._store.read(last_heard_times)
        latest = []
        for team, colleagues in offline_teams.items():
            seen_colleagues = last_seen.keys() & colleagues
            if seen_colleagues:
                person = max(seen_colleagues, key=lambda colleague: last_seen[colleague])
                latest.append(LastHeard(audience_label(view, team), view.label(person), last_seen[person]))
        return tuple(latest)

    async def status_of_record(self, record: str) -> Undelivered | None:
        """Report how far a new record has been delivered, or None if there is nothing to report.

        If no reader is connected, mailbox and helpers first get a moment to take it. An answer has got
        no further than its note and the note's pictures.
        """
        version = parse_cid(record)

        def read_stages(db: sqlite3.Connection) -> list[tuple[Cid, str, str, int]]:
            rows = delivery_stages(db, [version, *_enclosed_versions(db, version)])
            return [row for row in rows if self._has_readers(row[2])]

        stamp = self._store.changes.count(Topic.RECEIPTS)
        rows = await self._store.read(read_stages)
        offline_audiences = {audience for _, _, audience, _ in rows if not self._is_online(audience)}
        has_file = any(kind == "file" for _, kind, _, _ in rows)
        await asyncio.gather(*(self._flush(audience, with_large=has_file) for audience in offline_audiences))
        if stamp != self._store.changes.count(Topic.RECEIPTS):
            rows = await self._store.read(read_stages)
        if not rows:
            return await self._status_of_private(record)
        cid, kind, audience, stage = min(rows, key=lambda row: (row[3], row[2] not in offline_audiences))
        tally = _tally_of_record(kind if cid == version else "comment", audience, stage)
        group = self._describe_tally(tally, await self._read_obstacles([tally], [row[0] for row in rows]))
        return replace(group, online=group.online and not offline_audiences)

    async def stages_of_page(self, item: ItemDetail) -> PageStages:
        """Return the delivery stages of a page's text, its files and the user's comments on it."""
        # An edited comment keeps the id of its first wording.
        own_comments = {
            comment.edited or comment.time: comment.id for comment in item.comments if comment.own
        }
        may_have_own_records = own_comments or item.trust is Trust.SELF or item.versions > 1
        if not may_have_own_records:
            return _FULLY_DELIVERED_STAGES
        return await self._store.read(lambda db: self._read_page_stages(db, item, own_comments))

    def _read_page_stages(
        self, db: sqlite3.Connection, item: ItemDetail, own_comments: Mapping[int, str]
    ) -> PageStages:
        if not has_undelivered(db):
            return _FULLY_DELIVERED_STAGES
        heads = [parse_cid(head) for head in item.heads or (item.id,)]
        file_ids = linked_files(db, heads[0])
        text_stage = self._lowest_stage(db, heads)
        files_stage = self._lowest_stage(db, file_ids)
        comments = self._read_comment_stages(db, item, own_comments)
        reason = self._explain_stage(db, [*heads, *file_ids], text_stage or files_stage)
        audiences = {row[2] for row in delivery_stages(db, [*heads, *file_ids])}
        audiences.update(row[1] for row in comment_stages(db, own_comments))
        helpers = helper_names(db, self._people.view, audiences)
        return PageStages(
            STAGE_NAMES.get(text_stage), STAGE_NAMES.get(files_stage), comments, reason, helpers
        )

    def _lowest_stage(self, db: sqlite3.Connection, ids: Sequence[Cid]) -> int:
        """Return the stage of the record that has got least far, or 0 if none waits for a receipt."""
        stages = [stage for _, _, audience, stage in delivery_stages(db, ids) if self._has_readers(audience)]
        return min(stages, default=0)

    def _read_comment_stages(
        self, db: sqlite3.Connection, item: ItemDetail, ids_by_time: Mapping[int, str]
    ) -> dict[str, str]:
        """Read the stages of the user's comments. An answer has got no further than its note."""
        if not ids_by_time:
            return {}
        stages = {
            ids_by_time[time]: stage
            for time, audience, stage in comment_stages(db, ids_by_time)
            if self._has_readers(audience)
        }
        for comment in item.comments:
            if comment.own and comment.enclosure:
                note_stage = self._lowest_stage(db, _note_with_pictures(db, parse_cid(comment.enclosure)))
                if note_stage:
                    stages[comment.id] = min(note_stage, stages.get(comment.id, note_stage))
        return {comment_id: STAGE_NAMES[stage] for comment_id, stage in stages.items()}

    def _explain_stage(self, db: sqlite3.Connection, versions: Sequence[Cid], stage: int) -> str | None:
        """Return the reason why a page's versions or files get no further, if there is one."""
        stored = get_record(db, versions[0]) if stage else None
        if stored is None:
            return None
        audience = stored.record.audience or PUBLIC_AUDIENCE
        return self._explain_obstacle(audience, stage, _Parcels.read(db, self._people.view, versions))

    def _explain_obstacle(self, audience: str, stage: int, parcels: _Parcels) -> str | None:
        if stage == DeliveryStage.HELPER:
            return parcels.explain(self._people.view, audience) or self._explain_doubt(audience, parcels)
        is_posted = stage == DeliveryStage.MAILBOX
        helper_obstacle = None if is_posted else self._courier.explain_obstacle(audience, parcels.unleft)
        return helper_obstacle or self._mailboxes.explain_obstacle(audience, is_posted=is_posted)

    def _explain_doubt(self, audience: str, parcels: _Parcels) -> str | None:
        view = self._people.view
        helpers = parcels.helpers.get(audience, ())
        readers = self._courier.find_doubtful_readers(helpers, audience) if helpers else ()
        if not readers:
            return None
        cause = f"{view.join_names(helpers)} is in no team with them"
        return f"it may not reach {view.join_names(readers)}, since {cause}"

    async def _status_of_private(self, record: str) -> Undelivered | None:
        """Warn a user who may expect a mailbox to carry a private item to their other machine."""
        me = self._people.view.me
        reason = self._mailboxes.explain_obstacle("private")
        if reason is None or me in self._network.connected_authors():
            return None

        def read_status(db: sqlite3.Connection) -> Undelivered | None:
            stored = get_record(db, parse_cid(record))
            removed = removed_devices(db)
            machines = [device for device in devices_of(db, me) if (me, device) not in removed]
            is_private = stored is not None and stored.record.audience == "private"
            if is_private and len(machines) > 1:
                return Undelivered("private", LOCAL, reason=reason)
            return None

        return await self._store.read(read_status)

    def _offline_teams(self, view: PeopleView) -> dict[str, Collection[AuthorId]]:
        """Return the teams in which no colleague is connected, each with its colleagues."""
        online_authors = self._network.connected_authors()
        return {team: people for team, people in view.colleagues.items() if online_authors.isdisjoint(people)}

    def _stalled_friends(self) -> dict[AuthorId, int]:
        trusted = self._people.view.trusted
        stalled_readers = self._receipts.find_stalled_readers()
        return {person: since for person, since in stalled_readers.items() if person in trusted}

    async def _flush(self, circle: str | None, *, with_large: bool) -> None:
        if circle in self._people.view.circles:
            await self._flush_mailboxes(circle)
        else:
            await asyncio.gather(self._flush_mailboxes(circle), self._flush_helpers(with_large=with_large))

    async def _flush_helpers(self, *, with_large: bool) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(_HELPER_WAIT_SECONDS):
                await self._courier.flush(with_large=with_large)

    async def _flush_mailboxes(self, circle: str | None) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(_MAILBOX_WAIT_SECONDS):
                await self._mailboxes.flush(circle)

    def _has_readers(self, audience: str) -> bool:
        """Tell whether an audience has readers. A team of one counts, since its invitations may be open."""
        return audience in self._people.view.circles or bool(recipients(self._people.view, audience))

    async def _read_obstacles(
        self, tallies: Collection[UndeliveredCounts], only: Collection[Cid] | None = None
    ) -> _Obstacles:
        view = self._people.view
        # The facts on parcels take a pass through all waiting records, which may be a whole archive.
        is_any_left = any(tally.stage == DeliveryStage.HELPER for tally in tallies)
        needs_parcels = is_any_left or self._courier.has_helpers()
        # A new record has the present key.
        audiences = {tally.audience for tally in tallies} if only is None else ()

        def read(db: sqlite3.Connection) -> _Obstacles:
            has_trusted = trust_shown(db, view.me)
            untrusting = frozenset(person for person, has_done_so in has_trusted.items() if not has_done_so)
            return _Obstacles(
                untrusting.difference(*view.colleagues.values()),
                _Parcels.read(db, view, only) if needs_parcels else _Parcels(),
                read_due_upgrades(db),
                {team for team in audiences if has_content_under(db, team, unreadable_tags(view, team))},
            )

        return _Obstacles() if self._store.is_damaged else await self._store.read(read)

    def _describe_tally(self, tally: UndeliveredCounts, obstacles: _Obstacles) -> Undelivered:
        untrusting = obstacles.untrusting
        audience, stage, pages, files, comments, deletions, changes = tally
        view = self._people.view
        person = only_member(audience)
        label = audience_label(view, audience) if person is None else view.label(person)
        if not recipients(view, audience):
            deletions = 0
            changes = 0
        reason = self._explain_obstacle(audience, stage, obstacles.parcels)
        helpers = obstacles.parcels.helpers.get(audience, ()) if stage == DeliveryStage.HELPER else ()
        stalled = self._stalled_friends() if audience == TRUSTED and pages else {}
        if stalled:
            reason = f"{view.join_names(stalled)} may have the title, but not the whole text"
        readers = recipients(view, audience)
        if audience in obstacles.unreadable and (pages or files):
            reason = f"{view.join_names(readers)} cannot get what was written before they were added"
        untrusting_readers = readers & untrusting if pages else frozenset()
        if untrusting_readers:
            missing_trust = not_trusted_yet(sorted(map(view.label, untrusting_readers)))
            reason = (
                f"{reason}; {missing_trust}" if reason else f"{missing_trust}, so the whole text may wait"
            )
        # Old releases read a team's files in a mailbox, but may be unable to open a parcel.
        is_posted = stage == DeliveryStage.MAILBOX
        is_in_parcel = is_posted and audience not in view.circles
        needs_upgrade = (is_in_parcel or not is_posted) and obstacles.upgrades.are_all_cut_off(readers)
        if needs_upgrade or is_in_parcel:
            reason = obstacles.upgrades.demand(view, readers) or reason
        is_doubtful = bool(helpers and self._courier.find_doubtful_readers(helpers, audience))
        is_fetched_soon = not (readers - untrusting).isdisjoint(self._network.connected_authors())
        return Undelivered(
            label,
            STAGE_NAMES[stage],
            pages=pages,
            files=files,
            comments=comments,
            online=not readers.difference(helpers).isdisjoint(self._network.connected_authors()),
            deletions=deletions,
            member_changes=changes,
            reason=reason,
            needs_trust=bool(untrusting_readers) and not is_fetched_soon,
            helpers=tuple(sorted(map(view.label, helpers))),
            needs_meeting=bool(helpers) and (is_doubtful or obstacles.parcels.need_meeting(view, audience)),
            needs_upgrade=needs_upgrade,
        )

    def _is_online(self, audience: str) -> bool:
        return not recipients(self._people.view, audience).isdisjoint(self._network.connected_authors())


def helper_names(db: sqlite3.Connection, view: PeopleView, audiences: Collection[str]) -> tuple[str, ...]:
    """Name the helpers who have some of the undelivered records of these audiences."""
    helpers = helpers_by_audience(db)
    return tuple(
        sorted({view.label(helper) for audience in audiences for helper in helpers.get(audience, ())})
    )


def _enclosed_versions(db: sqlite3.Connection, version: Cid) -> list[Cid]:
    """List the note that a comment encloses, and the note's pictures. Other records enclose nothing."""
    stored = get_record(db, version)
    body = stored.record.body if stored else None
    if not isinstance(body, Comment) or body.encloses is None:
        return []
    return _note_with_pictures(db, body.encloses)


def _note_with_pictures(db: sqlite3.Connection, note: Cid) -> list[Cid]:
    current = current_version(db, note)
    return [current.record.id, *linked_files(db, current.record.id)] if current else []


def _tally_of_record(kind: str, audience: str, stage: int) -> UndeliveredCounts:
    """Count a single record as a file, a comment or a page."""
    if kind == "file":
        return UndeliveredCounts(audience, stage, pages=0, files=1, comments=0)
    if kind == "comment":
        return UndeliveredCounts(audience, stage, pages=0, files=0, comments=1)
    return UndeliveredCounts(audience, stage, pages=1, files=0, comments=0)


def _count_records(group: Undelivered) -> int:
    return group.pages + group.files + group.comments + group.deletions + group.member_changes
