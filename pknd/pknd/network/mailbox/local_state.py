"""Reading from the store what this machine knows of a team, as input for a mailbox's sync round."""

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from typing import NamedTuple

from pkn_protocol.mailbox.catalogue import DAY_MS
from pkn_protocol.mailbox.files import derive_key
from pkn_protocol.mailbox.parcels import ParcelState
from pkn_protocol.mailbox.parts import part_names
from pkn_protocol.mailbox.snapshot import LocalRecord, MailboxLocalState
from pkn_protocol.mailbox.writing import RETENTION_MS
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Payload, Record
from pkn_protocol.records.payload import SEALED_CHUNK_BYTES
from pkn_protocol.records.reader_sets import is_reader_set
from pkn_protocol.teams.team import LogCircle
from pknd.network.contents.carried_records import identity_record_ids
from pknd.network.mailbox.state import MailboxDependencies
from pknd.social.circles.teams.sections import read_stale_members
from pknd.social.circles.teams.team_membership import TeamMembership
from pknd.social.trust.view import PeopleView, is_participant
from pknd.storage.store.records.admission.removed_devices import removal_notice_ids, removed_devices
from pknd.storage.store.records.lookup import decode_stored
from pknd.storage.store.records.sync.deliveries import pending_deliveries
from pknd.storage.store.records.sync.past import past_among
from pknd.storage.store.social.circles import circle_choices, epoch_of, latest_grants
from pknd.storage.store.social.disputes import removal_refusals
from pknd.storage.store.social.people import devices_of
from pknd.storage.store.social.reader_sets import IS_SET_EPOCH, reader_sets, stray_tags
from pknd.storage.store.social.teams import change_arrival_times, team_of

_MAX_KEYS_PER_PARCEL = 8
"""Most keys whose grants go into a parcel. The newest grant also has the keys before it."""


def carried_teams(view: PeopleView, circle: str | None) -> list[LogCircle]:
    """List the teams that share a mailbox: the team itself, then its sections (restricted parts)."""
    teams = (team for team in view.teams.values() if circle and circle in (team.id, team.followed_team_id))
    return sorted(teams, key=lambda team: team.id != circle)


def read_membership(
    db: sqlite3.Connection, deps: MailboxDependencies, cached_team: LogCircle
) -> MailboxLocalState:
    """Read the part of the local state that says who belongs to a team.

    That part is enough to tell valid mailbox files from void ones, such as those signed by a removed member
    or device. It is also enough to store the records in packs (a mailbox's batches of records).
    """
    env = deps.env
    team = team_of(db, cached_team.id) or cached_team
    me = env.keys.author
    now = env.now()
    record_stamp = db.execute(
        "SELECT count(*), max(rowid) FROM record WHERE kind IN ('device', 'retraction', 'drop', 'departure')"
    ).fetchone()
    # The basis changes each day, since a record may have been dated ahead, or have found no room.
    state_hash_input = repr((record_stamp, now // DAY_MS, sorted(deps.people.view.blocked))).encode()
    return MailboxLocalState(
        team,
        me,
        env.keys.device,
        now,
        removed_devices=removed_devices(db),
        due_for_removal=read_stale_members(db, team),
        state_hash=derive_key(state_hash_input, *sorted(team.log.heads), *sorted(team.epochs)),
        is_participating=is_participant(db, me, team),
    )


def read_local_state(
    db: sqlite3.Connection, deps: MailboxDependencies, cached_team: LogCircle, unreadable: Collection[Cid]
) -> MailboxLocalState:
    """Read this machine's complete local state of a team.

    `unreadable` are the records whose payload counts as missing, although the store lists it.
    """
    local_state = read_membership(db, deps, cached_team)
    team = local_state.team
    everybody = sorted(local_state.team.people | local_state.team.former)
    has_left = circle_choices(db).get(team.id) is False
    return replace(
        local_state,
        stored_records=dict(_read_stored_records(db, local_state, team.id, team.epochs, unreadable)),
        devices={person: devices_of(db, person) for person in everybody},
        device_retractions=removal_notice_ids(db, everybody),
        change_arrivals=change_arrival_times(db, team.id),
        letter_records=tuple(cid for person in everybody for cid in identity_record_ids(db, person)),
        refused_removers=tuple(
            refusal.remover
            for refusal in removal_refusals(db)
            if refusal.circle == team.id and refusal.people & team.people
        ),
        is_leaving=has_left and TeamMembership(team).is_leave_pending(db, local_state.me),
        is_paused=deps.env.store.pause.is_active,
        without_keys={person for person in team.people if not deps.people.may_get_key(team.id, person)},
    )


def read_parcel_state(
    db: sqlite3.Connection,
    deps: MailboxDependencies,
    local_state: MailboxLocalState,
    unreadable: Collection[Cid],
    *,
    for_sets: bool,
) -> ParcelState:
    """Read what the user and the members of a team have written for each other by name.

    The user's own records are those of reader sets, or else those of circles of one.
    """
    me = local_state.me
    everybody = local_state.team.people | local_state.team.former
    outgoing: dict[AuthorId, dict[Cid, LocalRecord]] = {}
    grants: dict[AuthorId, tuple[Cid, ...]] = {}
    circles: dict[AuthorId, list[str]] = {}
    incoming: dict[Cid, LocalRecord] = {}
    recent = set[Cid]()
    without_keys = set[AuthorId]()
    for circle, writer, all_readers, tags in _read_personal_circles(db, me):
        readers = (all_readers & everybody) - {writer}
        if writer not in everybody or not readers:
            continue
        records = _read_stored_records(db, local_state, circle, tags, unreadable)
        if me in readers:
            incoming.update(records)
        elif writer == me and is_reader_set(circle) == for_sets:
            own_records = {cid: record for cid, record in records if record.is_own}
            for cid in past_among(db, list(own_records)):
                del own_records[cid]
            # A parcel may serve many sets. The newest grant of each has its earlier keys.
            newest_tags = tags[: 1 if for_sets else _MAX_KEYS_PER_PARCEL]
            grant_ids = tuple(grant.id for tag in newest_tags for grant in latest_grants(db, me, tag))
            recent.update(_read_recent_ids(db, circle, tags, since=local_state.now - RETENTION_MS))
            without_keys.update(reader for reader in readers if not deps.people.may_get_key(circle, reader))
            for reader in readers:
                outgoing.setdefault(reader, {}).update(own_records)
                grants[reader] = grants.get(reader, ()) + grant_ids
                circles.setdefault(reader, []).append(circle)
    pending = pending_deliveries(db, set[str]().union(*circles.values()))
    return ParcelState(
        deps.env.keys.device_key.seed,
        outgoing,
        {delivery.sealed_id for delivery in pending},
        recent,
        grants,
        incoming,
        deps.people.view.blocked,
        without_keys,
        circles,
        for_sets,
    )


def read_change_stamp(db: sqlite3.Connection, me: AuthorId, teams: Collection[LogCircle]) -> object:
    """Read a small value that changes with the teams' logs, and with all that their mailbox carries."""
    query = "SELECT value FROM period_sum WHERE scope = ? ORDER BY author, period"
    stored_teams = [team_of(db, team.id) or team for team in teams]
    tags = [tag for team in stored_teams for tag in team.epochs]
    people = {person for team in stored_teams for person in team.people}
    tags += [
        tag for circle in _read_personal_circles(db, me) if circle.readers & people for tag in circle.tags
    ]
    sums = [value for tag in tags for (value,) in db.execute(query, (tag,))]
    missing = db.execute("SELECT count(*) FROM payload WHERE NOT complete").fetchone()
    return derive_key(b"sums", *sums), missing, [team.log.heads for team in stored_teams]


def epoch_secrets(db: sqlite3.Connection, team: LogCircle) -> dict[bytes, bytes]:
    return {tag: epoch.key.secret for tag in team.epochs if (epoch := epoch_of(db, tag))}


def payload_of(record: Record) -> Payload | None:
    return record.body.payload if isinstance(record.body, Item) else None


def _read_stored_records(
    db: sqlite3.Connection,
    local_state: MailboxLocalState,
    circle: str,
    tags: Iterable[bytes],
    unreadable: Collection[Cid],
) -> Iterator[tuple[Cid, LocalRecord]]:
    for tag in tags:
        rows = db.execute(
            "SELECT id, length(block), author = ?2, size, complete,"
            " iif(size > ?3, (SELECT block FROM record WHERE rowid = sealed.inner), NULL)"
            " FROM record AS sealed LEFT JOIN payload ON payload.record = sealed.inner"
            " WHERE wire AND scope = ?1 AND +kind = 'sealed' AND (expires IS NULL OR expires > ?4)"
            " ORDER BY +time",
            (tag, local_state.me, SEALED_CHUNK_BYTES, local_state.now),
        )
        for cid, length, is_own, size, is_payload_complete, large_item_block in rows:
            has_payload = None if size is None else bool(is_payload_complete) and cid not in unreadable
            if large_item_block and (payload := payload_of(decode_stored(large_item_block))):
                yield cid, LocalRecord(tag, length, is_own, has_payload, part_names(circle, payload))
            else:
                yield cid, LocalRecord(tag, length + (size if has_payload else 0), is_own, has_payload)


class _PersonalCircle(NamedTuple):
    """A circle of one or a reader set, with the tags of its keys, newest first."""

    audience: str
    owner: AuthorId
    readers: frozenset[AuthorId]
    tags: list[bytes]


def _read_personal_circles(db: sqlite3.Connection, me: AuthorId) -> Iterator[_PersonalCircle]:
    rows = db.execute(
        f"SELECT author, circle, tag FROM epoch WHERE circle GLOB 'did:key:*' OR {IS_SET_EPOCH}"  # noqa: S608
        " ORDER BY circle, current DESC, made DESC, tag"
    )
    sets = reader_sets(db, me)
    skipped_tags = stray_tags(db, me)
    tags_by_circle = defaultdict(list)
    for owner, circle, tag in rows:
        if tag not in skipped_tags:
            tags_by_circle[owner, circle].append(tag)
    for (owner, circle), tags in tags_by_circle.items():
        if member := only_member(circle):
            yield _PersonalCircle(circle, owner, frozenset({member}), tags)
        elif circle in sets and sets[circle].owner == owner:
            yield _PersonalCircle(circle, owner, sets[circle].readers, tags)


def _read_recent_ids(db: sqlite3.Connection, circle: str, tags: Iterable[bytes], *, since: int) -> list[Cid]:
    """List a circle's sealed records that were stored after `since`. Their own dates may be wrong."""
    query = (
        "SELECT sealed.id FROM record AS sealed CROSS JOIN record ON record.rowid = sealed.inner"
        " WHERE sealed.wire AND sealed.scope = ? AND +sealed.received > ? AND +record.audience = ?"
    )
    return [cid for tag in tags for (cid,) in db.execute(query, (tag, since, circle))]
