"""Sync of a team's change log and keys: answering a peer's request, and storing a peer's answer."""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping
from typing import Protocol

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.handshake import PeerAuthenticated
from pkn_protocol.records.bodies import KEY_BYTES
from pkn_protocol.records.circles import seal_box
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.teams.changes import Change, Lost, Remove
from pkn_protocol.teams.disputes import (
    WITNESS_PERIOD_MS,
    Judgement,
    find_removed_inviter,
    is_witness,
    judge_changes,
    must_notify_members,
)
from pkn_protocol.teams.log import MAX_CHANGES, ORIGINAL, ChangeLog, root_begun_by
from pkn_protocol.teams.team import Team
from pkn_protocol.values import value_class
from pknd.social.circles.rosters import MAX_CIRCLES
from pknd.social.circles.sections import stored_due
from pknd.social.circles.team_upkeep import ABSENCE_MS, compared_at, is_behind, note_compared
from pknd.storage.environment import Environment
from pknd.storage.store.records.ingest import ingest
from pknd.storage.store.records.removed_devices import removed_at
from pknd.storage.store.social.disputes import RemovalRefusal, forgotten_changes, save_removal_refusal
from pknd.storage.store.social.teams import (
    add_changes,
    add_secret,
    change_arrival_times,
    device_blocks,
    known_circle,
    secret_of,
    team_from_root,
    team_of,
)

_MAX_TAKEOVER_OFFERS = 16
"""Limit on the stored offers to take over one circle."""


class Sender(Protocol):
    """A connected peer, or the signer of a mailbox's letter."""

    @property
    def author(self) -> AuthorId: ...
    @property
    def device(self) -> DeviceId: ...


@value_class
class Pulled:
    """A peer's verified reply to a team sync: member changes with their signers' devices, and keys."""

    circle: str
    changes: Mapping[Change, bytes]
    secrets: Mapping[Cid, bytes]
    member: bool


@value_class
class Outcome:
    """The result of syncing a team's member list and keys from a peer.

    `new` is True if changes or keys arrived. `compared` is True if the list is now known to be up to date.
    """

    new: bool = False
    compared: bool = False
    refused: bool = False
    """True if the peer sent outdated removals that would have removed an admin, and they were refused."""


def answer_pull(
    db: sqlite3.Connection, env: Environment, peer: PeerAuthenticated, pull: m.Pull, *, with_keys: bool
) -> m.Changes:
    """Answer a peer's sync request with the team's member changes that the peer lacks and may read.

    Add the keys that it may have, if `with_keys` or if it is the user's own device. Strangers get nothing.
    """
    team, is_own = team_of(db, pull.circle), peer.author == env.keys.author
    if team is None or _is_lost(db, team.log, peer):
        return m.Changes()
    if not is_own and stored_due(db, team) & {peer.author, env.keys.author}:
        return m.Changes()
    changes = team.log.between(pull.ids, team.log.heads if is_own else team.log.heads_for(peer.author))
    may_give = with_keys and env.keys.author in team.people
    tags = set(team.epochs if is_own else team.readable_by(peer.author) if may_give else ())
    return m.Changes(
        (*device_blocks(db, changes), *(one.block for one in changes)),
        tuple(
            (team.epochs[tag], seal_box(secret_of(db, team, tag), peer.device, env.random_bytes(KEY_BYTES)))
            for tag in sorted(tags.difference(pull.tags))
        ),
        member=peer.author in team.people,
    )


def take_pulled(
    db: sqlite3.Connection,
    env: Environment,
    peer: Sender,
    pulled: Pulled,
    *,
    wanted: bool,
    judged_by: ChangeLog | None = None,
) -> Outcome:
    """Store the member changes and keys that a peer sent for a circle.

    `wanted` means that the user asked for this circle, so the limit on stored circles does not apply.
    `judged_by` is an earlier log, for answers that count as simultaneous.
    """
    me, now, before = env.keys.author, env.now(), team_of(db, pulled.circle)
    if peer.author != me and peer.author in stored_due(db, before):
        return Outcome()
    changes, followed = list(pulled.changes), ORIGINAL if before is None else before.log.root
    # A peer with another root holds none of the ids that were named, and so begins with its first change.
    root = next((root_begun_by(one) for one in changes if one.seat is None), followed)
    other = team_from_root(db, pulled.circle, root)
    held = ChangeLog(pulled.circle, root) if other is None else other.log
    basis = judged_by if judged_by is not None and judged_by.root == root else held
    judged = _judged(db, env, peer, basis, changes)
    log = judged.log if basis is held else held.extended(judged.log.changes[len(basis.changes) :])
    # `wanted` means that the user asked for this team. Other teams are stored only while there is room.
    if _is_lost(db, log, peer) or not log.all_seats(me) or not (wanted or _has_room(db, len(changes))):
        return Outcome()
    # A person who is out of the team must not come into its section by their own answer.
    if peer.author != me and peer.author in stored_due(db, Team(log, {})):
        return Outcome()
    new = log.changes[len(held.changes) :]
    # An own device gives only what the user has chosen, whose founder may be unknown here.
    if root != followed and peer.author != me and not _has_room_beside(db, log, followed):
        return Outcome()
    add_changes(db, {one: pulled.changes[one] for one in new}, root=root, now=now)
    for change in new:
        if isinstance(change.act, Lost) and log.all_seats(change.act.retraction.author):
            ingest(db, change.act.retraction, now=now)
    for cid, secret in pulled.secrets.items():
        if cid in log and (peer.author == me or log.seats(peer.author)):
            add_secret(db, log, cid, secret, now=now)
    team = team_of(db, pulled.circle)
    is_whole = pulled.member and root == followed and all(one.id in log for one in changes)
    compared = team is not None and is_whole and is_informed(db, env, team, peer.author)
    if compared:
        note_compared(db, pulled.circle, now)
    refused = judged.refused if root == followed else ()
    # People whom this machine has never heard of could be invented in any number.
    for remover in {one.author for one in refused if held.all_seats(one.author)}:
        people = {one.act.person for one in refused if one.author == remover and isinstance(one.act, Remove)}
        save_removal_refusal(
            db, RemovalRefusal(pulled.circle, remover, frozenset(filter(held.seats, people)), now)
        )
    return Outcome(bool(new) or (team and team.epochs) != (before and before.epochs), compared, bool(refused))


def people_to_tell(db: sqlite3.Connection, env: Environment, team: Team) -> tuple[bool, set[AuthorId]]:
    """Find the people whom this machine must still inform after the user was removed from a team.

    Return (is_disputed, people). `is_disputed` is True if the user is out because admins recently made
    conflicting removals. `people` then has all members, since they may have seen only one of the removals.
    It also has those whom the user recently added while being removed, who may wrongly think they are in.
    """
    me, log, now, arrivals = env.keys.author, team.log, env.now(), change_arrival_times(db, team.id)
    guests = {
        person
        for person in team.voided
        if find_removed_inviter(log, person) == me
        and any(abs(now - arrivals.get(one, 0)) <= WITNESS_PERIOD_MS for one in log.heads_for(person))
    }
    is_disputed = must_notify_members(log, me, arrivals, now)
    return is_disputed, guests.union(team.people if is_disputed else ())


def _judged(
    db: sqlite3.Connection, env: Environment, peer: Sender, held: ChangeLog, changes: list[Change]
) -> Judgement:
    if peer.author == env.keys.author:
        # The other device may not have heard yet that the user forgot them.
        forgotten = forgotten_changes(db)
        return Judgement(held.extended(one for one in changes if one.id not in forgotten))
    is_known = bool(held.seats(peer.author)) or is_witness(
        held, peer.author, change_arrival_times(db, held.circle), env.now()
    )
    return judge_changes(held, changes, peer.author, peer.device, is_witness=is_known)


def is_informed(db: sqlite3.Connection, env: Environment, team: Team, peer: AuthorId) -> bool:
    """Tell whether a sync with this peer proves that a circle's member list is up to date."""
    seats = [seat for seat, _ in team.log.seats(peer)]
    # A peer whom this machine has just admitted knows only what we sent, and so proves nothing.
    if is_behind(db, env, team) and peer not in team.admins:
        # An own change that came back after a restore has arrived later than it was made.
        since, arrivals = (
            max(compared_at(db, team.id), env.now() - ABSENCE_MS),
            change_arrival_times(db, team.id),
        )
        seats = [
            one
            for one in seats
            if one.by != env.keys.device or not since < one.time == arrivals[one.id] <= env.now()
        ]
    return bool(seats) and peer != env.keys.author


def _is_lost(db: sqlite3.Connection, log: ChangeLog, peer: Sender) -> bool:
    return (peer.author, peer.device) in log.lost or removed_at(db, peer.author, peer.device) is not None


def _has_room_beside(db: sqlite3.Connection, log: ChangeLog, followed: bytes) -> bool:
    """Tell whether to store `log`, the member changes of a person who offers to be a circle's new admin.

    If the circle is known, the person must be or have been a member. The offers must fit the size limits.
    `followed` identifies the log that the user now uses, which does not count towards the limits.
    """
    known, founder = known_circle(db, log.circle), log.changes[0].author
    changes, roots = db.execute(
        "SELECT count(*), count(DISTINCT root) FROM circle_change WHERE circle = ? AND root NOT IN (?, ?)",
        (log.circle, followed, log.root),
    ).fetchone()
    is_known = known is None or founder in known.people | known.former
    return is_known and bool(changes + len(log.changes) <= MAX_CHANGES and roots < _MAX_TAKEOVER_OFFERS)


def _has_room(db: sqlite3.Connection, more: int) -> bool:
    changes, circles = db.execute("SELECT count(*), count(DISTINCT circle) FROM circle_change").fetchone()
    return bool(changes + more <= MAX_CHANGES and circles < MAX_CIRCLES)
