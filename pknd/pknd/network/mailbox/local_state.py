"""Reads from the store for the rules of a round."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterator
from dataclasses import replace

from pkn_protocol.mailbox.catalogue import DAY_MS
from pkn_protocol.mailbox.files import derive
from pkn_protocol.mailbox.parts import part_names
from pkn_protocol.mailbox.shelf import Holding, MailboxLocalState
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Payload, Record
from pkn_protocol.records.payload import SEALED_CHUNK_BYTES
from pkn_protocol.teams.team import Team
from pknd.network.mailbox.state import MailboxDependencies
from pknd.social.circles.sections import stored_due
from pknd.social.circles.team_membership import TeamMembership
from pknd.social.trust.view import PeopleView, is_in
from pknd.storage.store.records.lookup import current, decoded
from pknd.storage.store.records.removed_devices import removed_devices
from pknd.storage.store.social.circles import choices_of_circles, epoch_of
from pknd.storage.store.social.disputes import refusals
from pknd.storage.store.social.people import devices_of
from pknd.storage.store.social.teams import arrivals_of, team_of

_MAX_RECORDS_PER_KIND = 64
"""Of one person and kind in a letter. One member must not be able to make all letters too large."""


def carried_teams(view: PeopleView, circle: str | None) -> list[Team]:
    """List a team, then its sections."""
    teams = (one for one in view.teams.values() if circle and circle in (one.id, one.follows))
    return sorted(teams, key=lambda one: one.id != circle)


def read_membership(db: sqlite3.Connection, around: MailboxDependencies, known: Team) -> MailboxLocalState:
    """Read enough to tell sound files from void ones, and to take packs."""
    env, team = around.env, team_of(db, known.id) or known
    me, now = env.keys.author, env.now()
    deciding = db.execute(
        "SELECT count(*), max(rowid) FROM record WHERE kind IN ('device', 'retraction', 'drop', 'departure')"
    ).fetchone()
    # Each day, since a record may have been dated ahead, or have found no room.
    facts = repr((deciding, now // DAY_MS, sorted(around.people.view.blocked))).encode()
    return MailboxLocalState(
        team,
        me,
        env.keys.device,
        now,
        removed=removed_devices(db),
        due=stored_due(db, team),
        basis=derive(facts, *sorted(team.log.heads), *sorted(team.epochs)),
        takes_part=is_in(db, me, team),
    )


def read_local_state(
    db: sqlite3.Connection, around: MailboxDependencies, known: Team, unreadable: Collection[Cid]
) -> MailboxLocalState:
    """`unreadable` are the records whose payload the store has claimed in vain."""
    here = read_membership(db, around, known)
    team, everybody = here.team, sorted(here.team.people | here.team.former)
    has_left = choices_of_circles(db).get(team.id) is False
    return replace(
        here,
        held=dict(_holdings(db, here, unreadable)),
        devices={one: devices_of(db, one) for one in everybody},
        arrivals=arrivals_of(db, team.id),
        records=tuple(cid for one in everybody for cid in _standing_records(db, one)),
        refused=tuple(
            one.remover for one in refusals(db) if one.circle == team.id and one.people & team.people
        ),
        is_leaving=has_left and TeamMembership(team).is_leaving_due(db, here.me),
        is_paused=around.env.store.pause.is_on,
        without_keys={one for one in team.people if not around.people.may_get_key(team.id, one)},
    )


def read_stamp(db: sqlite3.Connection, teams: Collection[Team]) -> object:
    """Read a small value that changes with the teams' logs, records and payloads."""
    query = "SELECT value FROM period_sum WHERE scope = ? ORDER BY author, period"
    stored = [team_of(db, one.id) or one for one in teams]
    sums = [value for team in stored for tag in team.epochs for (value,) in db.execute(query, (tag,))]
    missing = db.execute("SELECT count(*) FROM payload WHERE NOT complete").fetchone()
    return derive(b"sums", *sums), missing, [one.log.heads for one in stored]


def epoch_secrets(db: sqlite3.Connection, team: Team) -> dict[bytes, bytes]:
    return {tag: epoch.key.secret for tag in team.epochs if (epoch := epoch_of(db, tag))}


def payload_of(record: Record) -> Payload | None:
    return record.body.payload if isinstance(record.body, Item) else None


def _holdings(
    db: sqlite3.Connection, here: MailboxLocalState, unreadable: Collection[Cid]
) -> Iterator[tuple[Cid, Holding]]:
    for tag in here.team.epochs:
        rows = db.execute(
            "SELECT id, length(block), author = ?2, size, complete,"
            " iif(size > ?3, (SELECT block FROM record WHERE rowid = sealed.inner), NULL)"
            " FROM record AS sealed LEFT JOIN payload ON payload.record = sealed.inner"
            " WHERE wire AND scope = ?1 AND +kind = 'sealed' AND (expires IS NULL OR expires > ?4)"
            " ORDER BY +time",
            (tag, here.me, SEALED_CHUNK_BYTES, here.now),
        )
        for cid, length, is_own, size, complete, large in rows:
            is_here = None if size is None else bool(complete) and cid not in unreadable
            if large and (payload := payload_of(decoded(large))):
                yield cid, Holding(tag, length, is_own, is_here, part_names(here.team.id, payload))
            else:
                yield cid, Holding(tag, length + (size if is_here else 0), is_own, is_here)


def _standing_records(db: sqlite3.Connection, person: AuthorId) -> list[Cid]:
    found = []
    for rows in (
        "device AS said JOIN record ON id = said.record",
        "device_retraction AS said JOIN record ON record.rowid = said.record",
    ):
        query = f"SELECT id FROM {rows} WHERE said.author = ? ORDER BY record.time DESC, id LIMIT ?"  # noqa: S608
        found += [cid for (cid,) in db.execute(query, (person, _MAX_RECORDS_PER_KIND))]
    profile = current(db, person, "profile")
    return [*found, profile.record.id] if profile else found
