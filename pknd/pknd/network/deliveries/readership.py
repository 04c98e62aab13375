"""Reports on the readers who have a version or a deletion, by their devices' marks (SPEC, Sync, Marks)."""

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.items import ItemDetail, Retracted
from pkn_protocol.control.people import Trust
from pkn_protocol.control.readership import (
    Holder,
    Holders,
    LastNote,
    Possession,
    Reader,
    Readership,
    Refusal,
    RefusedReader,
)
from pkn_protocol.control.status import Alert
from pkn_protocol.control.work import RetractSummary
from pkn_protocol.pages.history import body_of
from pkn_protocol.readership_words import not_trusted_yet
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, cid_text, did_key, parse_cid
from pkn_protocol.sync.marks import Mark, OwnRecord
from pknd.network.channel.network import Network
from pknd.social.trust.former_readers import former_friends, refused_readers, refused_readers_of_item
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import decode_stored, get_record
from pknd.storage.store.records.sync.left_records import confirming_devices, heard_resets, helpers_with
from pknd.storage.store.records.sync.marks import (
    MetDevice,
    OwnDeletion,
    audience_of,
    had_record,
    met_devices,
    own_deletions,
    trust_shown,
    wire_forms,
)
from pknd.storage.store.rows import select_from_values
from pknd.storage.store.settings import COMMENTED_AT
from pknd.storage.store.social.people import author_of, devices_of, untrust_times

_DELETION_MEMORY_MS = 30 * 24 * 3_600_000
"""Time for which the status names a deletion. A lost computer would otherwise keep it there for ever."""
_SELECT_LAST_NOTE = (
    # The limit spares a home of private notes the search through all of them.
    "SELECT block FROM record"
    " WHERE rowid IN (SELECT rowid FROM record WHERE author = ? ORDER BY time DESC LIMIT 200)"
    " AND +head AND +shown AND +kind IN ('note', 'page', 'question', 'bookmark')"
    " AND audience IS NOT 'private' AND NOT is_notice ORDER BY time DESC LIMIT 1"
)


class ReadershipReports:
    """Service that tells who is known to have the user's writing, and who may still have deleted items."""

    def __init__(self, env: Environment, people: CurrentView, network: Network) -> None:
        self._store = env.store
        self._now = env.now
        self._people = people
        self._network = network

    async def of_item(self, item: ItemDetail) -> Readership | None:
        """List the readers of the shown version, if the user wrote it and any are known."""
        if item.trust is not Trust.SELF or item.audience == "private" or item.in_own_trash:
            return None
        view = self._people.view
        online = self._network.connected_authors()
        return await self._store.read(lambda db: _read_readership(db, view, online, parse_cid(item.id)))

    async def add_holders[Deleted: (Retracted, RetractSummary)](self, result: Deleted) -> Deleted:
        """Add to the result of a deletion the readers who may still have its items."""
        if isinstance(result, RetractSummary) and result.dry_run:
            return result
        items = result.items if isinstance(result, RetractSummary) else (result,)
        # An erasure's result names a version as ITEM@N, and a draft by its own reference.
        item_ids = {item.id.partition("@")[0] for item in items}
        recent_deletions = await self._recent_deletions()
        deletions = [deletion for deletion in recent_deletions if cid_text(deletion.item) in item_ids]
        return replace(result, holders=await self._find_holders(deletions, only_expected=False))

    async def holders_of_recent_deletions(self) -> Holders | None:
        """List the readers who are expected to confirm a recent deletion, and have not done so."""
        if self._store.is_damaged:
            return None
        return await self._find_holders(await self._recent_deletions(), only_expected=True)

    async def alerts(self) -> list[Alert]:
        """Name the friends who had not trusted the user when they last met, which is no fault."""
        view = self._people.view
        has_trusted = await self._store.read(lambda db: trust_shown(db, view.me))
        names = sorted(view.label(friend) for friend in view.trusted if has_trusted.get(friend) is False)
        return [AlertKind.NOT_TRUSTED_BACK.note(not_trusted_yet(names))] if names else []

    async def _recent_deletions(self) -> list[OwnDeletion]:
        since = self._now() - _DELETION_MEMORY_MS
        return await self._store.read(lambda db: own_deletions(db, since=since))

    async def _find_holders(self, deletions: Sequence[OwnDeletion], *, only_expected: bool) -> Holders | None:
        if not deletions:
            return None
        view = self._people.view
        online = frozenset(self._network.connections)
        return await self._store.read(
            lambda db: _read_holders(db, view, online, deletions, only_expected=only_expected)
        )


def read_last_note(db: sqlite3.Connection, view: PeopleView, online: Collection[AuthorId]) -> LastNote | None:
    """Describe the text that the user has shared last, if it is among her newest records."""
    row = db.execute(_SELECT_LAST_NOTE, (view.me,)).fetchone()
    if row is None:
        return None
    version = decode_stored(row[0])
    readership = _read_readership(db, view, online, version.id)
    if readership is None:
        return None
    # The list names missing trust by itself. It is needed only to say why a connected reader gets nothing.
    readers = (
        reader if reader.online else replace(reader, trusted_you=None) for reader in readership.readers
    )
    readership = replace(readership, readers=tuple(readers))
    title = body_of(version).title
    return LastNote(cid_text(version.item_id), title, readership, is_edited=version.item is not None)


def _read_readership(
    db: sqlite3.Connection, view: PeopleView, online: Collection[AuthorId], version: Cid
) -> Readership | None:
    forms = wire_forms(db, version)
    audience = audience_of(db, version)
    devices = _devices_by_person(db, view)
    people = _known_readers(view, audience)
    # Colleagues and friends' friends may keep a public item too, but nobody waits for them.
    candidates = people if audience else view.neighbours & devices.keys()
    confirmed = {person for person in candidates if _has_record(devices[person], forms)}
    confirmed |= people.intersection(
        author_of(db, device) for form in forms for device in _receipts(db, view, form.serial)
    )
    confirmed |= _commenters(db, version, people - confirmed)
    parcels = helpers_with(db, (form.serial for form in forms))
    # A helper that has read a note has given its receipt, which only waits for the other readers' keys.
    confirmed |= people & {helper for helper, reader in parcels if reader is None}
    circle = view.circles.get(audience or "")
    if circle is not None:
        # A newcomer may have been let in without the team's past.
        scopes = {form.scope for form in forms}
        people -= {person for person in people - confirmed if scopes.isdisjoint(circle.readable_by(person))}
    has_trusted = {} if circle or audience is None else trust_shown(db, view.me)
    end_times = {} if circle or audience is None else untrust_times(db)
    untrusted = {person for person, time in end_times.items() if any(form.time <= time for form in forms)}
    readers = [
        Reader(
            did_key(person),
            *view.name(person),
            confirmed=person in confirmed,
            online=person in online,
            last_connected=_last_connected(devices[person]),
            trusted_you=has_trusted.get(person),
            left_with=() if person in confirmed else _helpers_for(view, parcels, person),
            held_back=person in untrusted - confirmed,
        )
        for person in people | confirmed
    ]
    readers.sort(key=lambda reader: reader.author_name.casefold())
    refused = tuple(_read_refused_readers(db, view, version, forms, devices))
    return Readership(tuple(readers), audience is None, refused) if readers or refused else None


def _read_refused_readers(
    db: sqlite3.Connection,
    view: PeopleView,
    version: Cid,
    forms: Sequence[OwnRecord],
    devices: defaultdict[AuthorId, list[MetDevice]],
) -> Iterator[RefusedReader]:
    """Tell what the blocked, untrusted and removed people have of a version, or can still get."""
    if (stored := get_record(db, version)) is None:
        return
    audience = stored.record.audience
    if audience is None:
        # Anybody can get a public item, so only a known copy is worth a word.
        key_holders = set()
        refused = (view.blocked | view.untrusted) - view.neighbours
        people = {person for person in refused if _has_record(devices[person], forms)}
    else:
        key_holders = refused_readers(db, view, audience, {form.scope: form.time for form in forms})
        people = refused_readers_of_item(db, view, stored.record.item_id, audience)
    confirmed = {author_of(db, device) for form in forms for device in _receipts(db, view, form.serial)}
    confirmed |= _commenters(db, version, people)
    for person in sorted(people, key=view.label):
        is_former_member = audience in view.circles and person not in view.members(audience or "")
        had_it = any(had_record(db, met.device, form) for met in devices[person] for form in forms)
        if had_it or person in confirmed or _has_record(devices[person], forms):
            possession = Possession.CONFIRMED
        elif person not in key_holders:
            possession = Possession.EARLIER_VERSION
        elif is_former_member or only_member(audience or ""):
            possession = Possession.POSSIBLE
        else:
            possession = Possession.THROUGH_OTHERS
        refusal = Refusal.OUT_OF_TEAM if is_former_member else Refusal.UNTRUSTED
        reader = Reader(did_key(person), *view.name(person), confirmed=possession is Possession.CONFIRMED)
        yield RefusedReader(reader, Refusal.BLOCKED if person in view.blocked else refusal, possession)


def _read_holders(
    db: sqlite3.Connection,
    view: PeopleView,
    online: Collection[bytes],
    deletions: Sequence[OwnDeletion],
    *,
    only_expected: bool,
) -> Holders | None:
    """Find the readers with a device that has not confirmed a deletion.

    With `only_expected`, leave out the people who do not compare with this computer, as in a large team.
    """
    devices_by_person = _devices_by_person(db, view)
    deletions_by_scope = defaultdict(list)
    for deletion in deletions:
        deletions_by_scope[deletion.scope].append(deletion)
    readers = {scope: _readers_of_deletions(db, view, group) for scope, group in deletions_by_scope.items()}
    receipts = {deletion: _receipts(db, view, deletion.serial) for deletion in deletions}
    holders = []
    is_public = False
    awaited_people = view.trusted | view.blocked | view.untrusted
    for person in frozenset[AuthorId]().union(*readers.values()):
        devices = devices_by_person[person]
        if only_expected and person not in awaited_people:
            devices = [device for device in devices if device.mark]
        if only_expected and not devices:
            continue
        readable = [deletion for deletion in deletions if person in readers[deletion.scope]]
        unconfirmed_by_device = {
            met: [
                deletion
                for deletion in _unconfirmed(readable, met.mark)
                if met.device not in receipts[deletion]
            ]
            for met in devices
        }
        lagging = [device for device, unconfirmed in unconfirmed_by_device.items() if unconfirmed]
        pending = set[OwnDeletion]().union(*unconfirmed_by_device.values())
        if not devices:
            unmet_devices = devices_of(db, person)
            pending = {deletion for deletion in readable if receipts[deletion].isdisjoint(unmet_devices)}
        if pending:
            reader = Reader(
                did_key(person),
                *view.name(person),
                online=bool(lagging) and all(device.device in online for device in lagging),
                last_connected=_last_connected([device for device in lagging if device.device not in online]),
            )
            holders.append(Holder(reader, len({deletion.item for deletion in pending})))
            is_public |= any(deletion.audience is None for deletion in pending)
    holders.sort(key=lambda holder: holder.reader.author_name.casefold())
    return Holders(tuple(holders), is_public) if holders else None


def _readers_of_deletions(
    db: sqlite3.Connection, view: PeopleView, deletions: Sequence[OwnDeletion]
) -> frozenset[AuthorId]:
    """Return the people who should hear of the deletions of one scope, even if the user now refuses them."""
    first = min(deletions, key=lambda deletion: deletion.time)
    if first.audience is None:
        refused = former_friends(db, view.me, view.blocked | view.untrusted)
    else:
        refused = refused_readers(db, view, first.audience, {first.scope: first.time})
    return _known_readers(view, first.audience) | refused


def _unconfirmed(deletions: list[OwnDeletion], mark: Mark | None) -> list[OwnDeletion]:
    """Pick the deletions that a device may lack.

    Scope and floor do not matter here: a device without the key, or with a later floor, lacks the item too.
    """
    if mark is None:
        return deletions
    return [
        deletion
        for deletion in deletions
        if deletion.serial > mark.serial or deletion.time > mark.instant or deletion.id in mark.refused
    ]


def _commenters(db: sqlite3.Connection, version: Cid, people: Collection[AuthorId]) -> set[AuthorId]:
    """Find those of some people who have commented on a version, and have announced no loss since."""
    resets = heard_resets(db)
    # SQLite uses the partial index only if the query repeats its list of kinds.
    rows = select_from_values(
        db,
        "SELECT author, time FROM found CROSS JOIN record INDEXED BY record_remark ON author = column1"
        " WHERE kind IN ('comment', 'rating', 'share', 'tagging') AND kind = 'comment'"
        " AND (shown OR NOT understood)"
        " AND item = (SELECT item FROM record WHERE id = ?) AND subject = ?",
        [(person,) for person in people],
        version,
        version,
    )
    deleted = [(person, COMMENTED_AT.of(person, version).get(db) or 0) for person in people]
    return {author for author, time in (*rows, *deleted) if time > resets.get(author, 0)}


def _helpers_for(
    view: PeopleView, parcels: Iterable[tuple[AuthorId, AuthorId | None]], person: AuthorId
) -> tuple[str, ...]:
    return tuple(sorted(view.label(helper) for helper, reader in parcels if reader == person))


def _receipts(db: sqlite3.Connection, view: PeopleView, serial: int) -> set[DeviceId]:
    """Return the devices that have given a receipt of their own for a sealed record, except removed ones."""
    devices = confirming_devices(db, serial)
    return {device for device in devices if (author_of(db, device), device) not in view.removed_devices}


def _known_readers(view: PeopleView, audience: str | None) -> frozenset[AuthorId]:
    """Return the other people who should get an audience's items. For public ones, these are the friends."""
    return view.trusted if audience is None else view.readers(audience) - view.blocked


def _devices_by_person(db: sqlite3.Connection, view: PeopleView) -> defaultdict[AuthorId, list[MetDevice]]:
    devices = defaultdict[AuthorId, list[MetDevice]](list)
    for device in met_devices(db):
        if device.author != view.me and (device.author, device.device) not in view.removed_devices:
            devices[device.author].append(device)
    return devices


def _has_record(devices: Iterable[MetDevice], forms: Sequence[OwnRecord]) -> bool:
    return any(device.mark and device.mark.covers(form) for device in devices for form in forms)


def _last_connected(devices: Iterable[MetDevice]) -> int | None:
    return max((device.last_connected for device in devices), default=None)
