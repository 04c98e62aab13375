"""Reading and writing of rosters, the member lists that a circle's single owner signs.

Until a circle has several admins, every change of its members goes through `write_roster`.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterator, Mapping, Sequence

from pkn_protocol.records.bodies import KEY_BYTES, NONCE_BYTES
from pkn_protocol.records.circles import EpochKey, seal_box
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.limits import EARLIER_KEYS
from pkn_protocol.records.membership import Membership
from pkn_protocol.records.model import Device, Grant, Record
from pkn_protocol.records.recovery import BLOCKED
from pkn_protocol.records.rosters import (
    ROSTER_FIELD,
    NamedCircle,
    member_name,
    name_in,
    named_circle,
    named_circles,
    open_roster,
    seal_roster,
)
from pkn_protocol.teams.team import AnyCircle
from pknd.social.circles.members.departures import write_departure
from pknd.social.trust.own_circles import TRUSTED, begin_epoch, sign_grants
from pknd.storage.environment import Environment
from pknd.storage.own_records import sign_own
from pknd.storage.store.records.admission.ingest import IngestStatus, ingest
from pknd.storage.store.records.admission.removed_devices import is_void
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.social.circles import (
    add_epoch,
    epoch_of,
    epochs,
    epochs_of,
    latest_grants,
    rostered_circles,
    rosters,
)
from pknd.storage.store.social.people import claimed_names, device_block, opinions
from pknd.storage.store.social.teams import owned_roster_circles

MAX_CIRCLES = 256
"""Limit on stored circles. Once it is reached, only trusted people can add the user to another circle."""
_NAMES_FIELD_BYTES = 64
"""Space reserved in a roster for encoding the field `names`."""


def write_roster(
    db: sqlite3.Connection,
    env: Environment,
    name: str,
    members: Mapping[AuthorId, int],
    *,
    new_key: bool,
    min_key_number: int = 0,
    names: Mapping[AuthorId, str] | None = None,
    barred: Collection[AuthorId] = (),
    strict: bool = False,
) -> list[Record]:
    """Sign a new member list for the user's circle `name`. Return the records to send.

    The circle's keys are numbered. `members` maps each person to the number of the oldest key that the person
    may have. Nobody gets a key whose number is below `min_key_number`. `new_key` forces a new key.

    `names` sets members' names.

    People in `barred` count as removed now, even if they had already left. If `strict`, a removed person's
    record stays valid only if this machine already has that record.
    """
    me = env.keys.author
    circle = named_circle(me, name)
    previous = rostered_circles(db).get(circle)
    stored_epochs = epochs_of(db, me, circle)
    time = max(env.now(), 0 if previous is None else previous.last.time + 1)
    member_names = {**claimed_names(db), **({} if previous is None else previous.names), **(names or {})}
    member_names = {person: member_name(member_names.get(person, "")) for person in (me, *members)}
    if previous is None:
        membership = Membership().changed((), members, time)
    else:
        # People in `barred` count as removed now, also if they were out before.
        membership = previous.last.membership.changed(previous.members.union(barred), members, time)
        new_key |= previous.is_forked
        min_key_number = max(min_key_number, previous.last.start)
    farewell = [] if previous is None else write_farewell_roster(db, env, previous, members, membership)
    # Callers pass `new_key` when a person leaves, or joins without access to earlier items. Any other key
    # than that of the last roster may be known to a person who has left since.
    if (
        new_key
        or previous is None
        or not stored_epochs[0].current
        or stored_epochs[0].key.tag != previous.last.tag
    ):
        begin_epoch(db, env, circle)
        stored_epochs = epochs_of(db, me, circle)
    epoch = stored_epochs[0].key
    key_numbers = {} if previous is None else previous.epochs
    number = key_numbers.get(epoch.tag, next_key_number(previous))
    # Keys are numbered. `members` gives each person's oldest key, and all start at `min_key_number` or later.
    first_common_key = max([min_key_number, *members.values()])
    nonce = env.random_bytes(NONCE_BYTES)
    # A grant has no room for both the names and all earlier keys. Members also get those keys one by one.
    max_earlier_keys = (
        EARLIER_KEYS - (len("/".join(member_names.values()).encode()) + _NAMES_FIELD_BYTES) // KEY_BYTES
    )
    grants = farewell + sign_grants(
        db,
        env,
        epoch,
        members,
        earlier=[
            older.key for older in stored_epochs[1:] if key_numbers.get(older.key.tag, -1) >= first_common_key
        ][:max_earlier_keys],
        extra={
            ROSTER_FIELD: seal_roster(
                name,
                number,
                members,
                owner=me,
                epoch=epoch,
                nonce=nonce,
                membership=membership,
                start=min_key_number,
                names=member_names,
            )
        },
        # The last roster counts, also if the clock was set back.
        not_before=0 if previous is None else (farewell[-1].time if farewell else previous.last.time) + 1,
    )
    for person in () if previous is None else sorted(previous.members - members.keys()):
        grants += write_departure(db, env, circle, epoch, person, strict=strict)
    return grants


def write_farewell_roster(
    db: sqlite3.Connection,
    env: Environment,
    circle: NamedCircle,
    members: Mapping[AuthorId, int],
    membership: Membership,
    log_head: Cid | None = None,
) -> list[Record]:
    """Sign a member list under the old key, so that removed people can read that they were removed.

    `members` are the people who stay. Return the records to send, or [] if no one is removed.
    """
    # Use the old key, which the removed members can still read.
    last = circle.last
    epoch = epoch_of(db, circle.last.tag)
    if epoch is None or circle.members <= members.keys():
        return []
    staying = {person: first_epoch for person, first_epoch in last.members.items() if person in members}
    nonce = env.random_bytes(NONCE_BYTES)
    roster = seal_roster(
        last.name,
        last.number,
        staying,
        owner=last.owner,
        epoch=epoch.key,
        nonce=nonce,
        membership=membership,
        start=min(last.start, last.number),
        changes=log_head,
    )
    return sign_grants(
        db, env, epoch.key, circle.members, earlier=[], extra={ROSTER_FIELD: roster}, not_before=last.time + 1
    )


def farewell_records(db: sqlite3.Connection, person: AuthorId) -> list[bytes]:
    """Collect the records that tell a person which circles they are no longer in."""
    circles = rostered_circles(db)
    last_rosters = {roster.circle: roster for roster in rosters(db) if person in roster.members}
    return [
        block
        for name, roster in last_rosters.items()
        if person not in circles[name].people
        for block in _owner_grant_blocks(db, roster.owner, roster.tag)
    ]


def grant_to_new_devices(db: sqlite3.Connection, env: Environment, audience: str) -> list[Record]:
    """Sign a circle's member list again, which also encrypts the circle's key for the members' new devices.

    A new device needs this if it runs an older pkn. `audience` is the circle's id. Return the records to
    send.
    """
    circle = owned_roster_circles(db, env.keys.author).get(audience)
    stored_roster = None if circle is None else get_record(db, circle.last.id)
    # Only the device that signed the list does this. Another device might have an outdated list.
    if circle is None or stored_roster is None or stored_roster.record.by != env.keys.device:
        return []
    return write_roster(db, env, circle.name, circle.last.members, new_key=False)


def remove_from_circles(db: sqlite3.Connection, env: Environment, person: AuthorId) -> list[Record]:
    """Remove a person from all circles that the user alone manages, and return the records to send."""
    grants: list[Record] = []
    for circle in owned_roster_circles(db, env.keys.author).values():
        if person in circle.members:
            grants += write_roster(db, env, circle.name, members_without(circle, [person]), new_key=True)
    return grants


def circles_needing_repair(db: sqlite3.Connection, me: AuthorId) -> dict[str, dict[AuthorId, int]]:
    """Find the user's circles that have conflicting member lists or blocked members.

    Map each circle's name to its corrected member list, which leaves out blocked people.
    """
    blocked_people = {author for author, opinion in opinions(db).items() if opinion.trust == BLOCKED}
    return {
        circle.name: members_without(circle, blocked_people)
        for circle in owned_roster_circles(db, me).values()
        if circle.is_forked or circle.members & blocked_people  # Forked: it has conflicting member lists.
    }


def repair_circles(db: sqlite3.Connection, env: Environment) -> list[Record]:
    """Repair the user's circles that have conflicting member lists or blocked members.

    Return the records to send to peers.
    """
    corrected_members = circles_needing_repair(db, env.keys.author)
    return [
        grant
        for name, members in corrected_members.items()
        for grant in write_roster(db, env, name, members, new_key=True)
    ]


def members_without(circle: NamedCircle, people: Collection[AuthorId]) -> dict[AuthorId, int]:
    """Return a circle's member list without the given people."""
    # Each value is the number of the oldest key that the member may have.
    return {
        person: first_epoch for person, first_epoch in circle.last.members.items() if person not in people
    }


def next_key_number(circle: NamedCircle | None) -> int:
    """Return the sequence number for a circle's next key."""
    return 0 if circle is None else max(circle.epochs.values()) + 1


def ingest_rosters(
    db: sqlite3.Connection, env: Environment, received: Sequence[tuple[Record, Sequence[EpochKey]]]
) -> bool:
    """Store the member lists and keys that a peer sent, and return whether anything was new.

    `received` pairs each verified record with the keys decrypted from that record.
    """
    me = env.keys.author
    now = env.now()
    keys = {decrypted_keys[0].tag: decrypted_keys[0] for _, decrypted_keys in received if decrypted_keys}
    stored_epochs = {epoch.key.tag: epoch for epoch in epochs(db)}
    keys |= {tag: epoch.key for tag, epoch in stored_epochs.items()}
    opened_rosters = [
        (record, roster)
        for record, _ in received
        if isinstance(record.body, Grant)
        and record.body.tag in keys
        and (record.body.tag not in stored_epochs or stored_epochs[record.body.tag].author == record.author)
        and not is_void(db, record)
        and (roster := open_roster(record, keys[record.body.tag])) is not None
        and (
            roster.tag not in stored_epochs
            or name_in(stored_epochs[roster.tag].circle) in (None, roster.name)
        )
    ]
    known_circles = rostered_circles(db)
    circles = named_circles([*rosters(db), *(roster for _, roster in opened_rosters)])
    owners = {record.author for record, _ in opened_rosters}
    for record, _ in received:
        if isinstance(record.body, Device) and record.author in owners:
            ingest(db, record, now=now)
    trusted_owners = {me, *(author for author, opinion in opinions(db).items() if opinion.trust == TRUSTED)}
    changed = False
    for record, roster in opened_rosters:
        circle = circles[roster.circle]
        has_room = circle.owner in trusted_owners or len(circles) <= MAX_CIRCLES
        if circle.id not in known_circles and not (me in circle.people and has_room):
            continue
        if ingest(db, record, now=now).status not in (IngestStatus.ADDED, IngestStatus.KNOWN):
            continue
        is_latest_roster = roster.tag == circle.last.tag
        key = keys[roster.tag]
        changed |= add_epoch(db, key, circle.owner, circle.id, now=record.time, current=is_latest_roster)
        changed |= circle.id not in known_circles or known_circles[circle.id].last != circle.last
    return changed


def past_rosters(db: sqlite3.Connection) -> dict[Cid, bytes]:
    """Find the stored member lists that were encrypted with a key that their circle has since replaced.

    Return a map from the id of each list to the id of its key. The caller can skip these lists when a peer
    sends them again.
    """
    past_epochs = {(epoch.circle, epoch.key.tag) for epoch in epochs(db)}
    past_epochs -= {(name, circle.last.tag) for name, circle in rostered_circles(db).items()}
    return {roster.id: roster.tag for roster in rosters(db) if (roster.circle, roster.tag) in past_epochs}


def key_grants_for_device(
    db: sqlite3.Connection, env: Environment, circle: AnyCircle, tags: Sequence[bytes], device: DeviceId
) -> Iterator[bytes]:
    """Yield encoded records that give circle keys to a member's device. `tags` are the keys' ids.

    Each key is encrypted for the device, and comes with a record signed by the circle's owner as proof.
    """
    for tag in tags:
        epoch = epoch_of(db, tag)
        grants = list(_owner_grant_blocks(db, circle.owner, tag))
        if epoch is not None and grants:
            yield from grants
            yield _sign_device_grant(env, epoch.key, circle.owner, device).block


def _owner_grant_blocks(db: sqlite3.Connection, owner: AuthorId, tag: bytes) -> Iterator[bytes]:
    """Yield the encoded records in which a circle's owner last gave out the key with the id `tag`.

    Each of these grants is preceded by the record that registers the device which signed the grant.
    """
    for grant in latest_grants(db, owner, tag):
        if (block := device_block(db, grant.by)) is not None:
            yield block
        yield grant.block


def _sign_device_grant(env: Environment, epoch: EpochKey, owner: AuthorId, device: DeviceId) -> Record:
    box = seal_box(epoch.secret, device, env.random_bytes(KEY_BYTES))
    # Only that device gets this grant, so it is not stored.
    return sign_own(env, "grant", Grant(epoch.tag, epoch.epoch_id, (box,), owner=owner), time=env.now())
