"""Storage of the change logs and keys of teams."""

import sqlite3
from collections import deque
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import NamedTuple

from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, dag_cbor_cid
from pkn_protocol.records.rosters import Roster
from pkn_protocol.teams.changes import Change, Key, OldEpoch, epoch_key, read_change, secret_hash
from pkn_protocol.teams.log import ORIGINAL, ChangeLog
from pkn_protocol.teams.outdated_rosters import missed_removals
from pkn_protocol.teams.sections import people_due_for_removal
from pkn_protocol.teams.team import AnyCircle, LogCircle
from pknd.storage.store.settings import CONTINUATION_ROOT, EPOCH_BEFORE_SPLIT, HAS_LOG
from pknd.storage.store.social.circles import add_epoch, rostered_circles, rosters


class _TeamSnapshot(NamedTuple):
    """A cached team, built from `row_count` rows. `rowid` and `stamp` are those of the last row."""

    row_count: int
    rowid: int
    stamp: int
    team: LogCircle


def team_of(db: sqlite3.Connection, circle: str) -> LogCircle | None:
    """Read a team from the change log that the user follows, or return None if the circle has no log."""
    # Another device's choice may come before the changes.
    root = CONTINUATION_ROOT.of(circle).get(db)
    return (team_from_root(db, circle, root) if root else None) or team_from_root(db, circle, ORIGINAL)


def choose_log_root(db: sqlite3.Connection, circle: str, root: bytes) -> None:
    """Record which change log of a circle the user follows. `root` is the id of the log's first change.

    A circle has several logs if an admin has begun it anew; see `continuations`.
    """
    if root != (CONTINUATION_ROOT.of(circle).get(db) or ORIGINAL):
        _mark_items_stale(db, circle)
    CONTINUATION_ROOT.of(circle).put(db, root)


def _mark_items_stale(db: sqlite3.Connection, circle: str) -> None:
    """Have a circle's items computed again, since their states depend on `rival_epoch_tags`."""
    db.execute(
        "REPLACE INTO stale_item (item, by_records) SELECT item, 1 FROM item_state WHERE circle = ?",
        (circle,),
    )


def chosen_log_roots(db: sqlite3.Connection) -> dict[str, bytes]:
    return {circle: root for circle, root in CONTINUATION_ROOT.members(db).items() if root}


def continuations(db: sqlite3.Connection) -> list[LogCircle]:
    """Read the continuations of all circles, followed or not, in the order of arrival.

    A continuation is a team's new beginning under another admin, with a change log of its own.
    """
    rows = db.execute(
        "SELECT circle, root FROM circle_change WHERE root <> x'' GROUP BY circle, root ORDER BY min(rowid)"
    )
    return [
        team for circle, root in rows.fetchall() if (team := team_from_root(db, circle, root)) is not None
    ]


def present_epoch_tags(circle: AnyCircle) -> set[bytes]:
    return set(circle.epochs if isinstance(circle, LogCircle) else circle.epoch_tags_in_order())


def rival_epoch_tags(db: sqlite3.Connection, audience: str) -> set[bytes]:
    """List the epochs that only the other sides of a split team have, which the user does not follow."""
    query = "SELECT DISTINCT root FROM circle_change WHERE circle = ? AND root > x''"
    roots = db.execute(query, (audience,)).fetchall()
    if not roots or (circle := known_circle(db, audience)) is None:
        return set()
    other_teams = (team_from_root(db, audience, root) for (root,) in roots if root != circle.root)
    tags = {tag for team in other_teams if team for tag in team.epochs}
    if isinstance(circle, LogCircle) and circle.root != ORIGINAL:
        has_original = team_from_root(db, audience, ORIGINAL) is not None
        rostered = None if has_original else rostered_circles(db).get(audience)
        # A device that missed the split gets the original's keys from another device, but not its log.
        tags.update(_stored_tags(db, audience).difference(rostered.epochs if rostered else ()))
        tags -= list_tags_before_split(db, circle)
    return tags - present_epoch_tags(circle)


def list_tags_before_split(db: sqlite3.Connection, continuation: LogCircle) -> set[bytes]:
    """List the epochs that a continuation lacks, but that are known to precede one of its own.

    They are the team's own past, even if the continuation's founder cannot read them.
    """
    circle = continuation.id
    query = "SELECT DISTINCT root FROM circle_change WHERE circle = ? AND root <> ?"
    roots = db.execute(query, (circle, continuation.root)).fetchall()
    other_teams = [team for (root,) in roots if (team := team_from_root(db, circle, root))]
    tags = set(continuation.epochs)
    tags.update(map(bytes.fromhex, EPOCH_BEFORE_SPLIT.of(continuation.root, "").members(db)))
    # A continuation of a continuation reaches the original only through the log between them.
    while earlier_tags := {tag for team in other_teams for tag in _list_earlier_tags(team, tags)}:
        tags |= earlier_tags
    return tags - continuation.epochs.keys()


def _list_earlier_tags(team: LogCircle, tags: set[bytes]) -> set[bytes]:
    """List the team's other epochs that precede one of `tags`."""
    later_keys = [key for tag, key in team.epochs.items() if tag in tags]
    return {
        tag
        for tag, key in team.epochs.items()
        if tag not in tags and any(team.log.knows(later_key, key) for later_key in later_keys)
    }


def add_tag_before_split(db: sqlite3.Connection, circle: str, root: bytes, tag: bytes) -> None:
    """Store another device's finding that an epoch precedes the continuation that begins at `root`."""
    EPOCH_BEFORE_SPLIT.of(root, tag).put(db, b"")
    _mark_items_stale(db, circle)


def team_from_root(db: sqlite3.Connection, circle: str, root: bytes) -> LogCircle | None:
    """Read a team from the change log that begins at `root`. Decode only rows that are not yet cached."""
    first_row = db.execute(
        "SELECT stamp FROM circle_change WHERE circle = ? AND root = ? ORDER BY rowid LIMIT 1", (circle, root)
    ).fetchone()
    if first_row is None:
        return None
    snapshots = _recent_snapshots(first_row[0])
    empty = _TeamSnapshot(0, 0, 0, LogCircle(ChangeLog(circle, root), {}))
    base = next((snapshot for snapshot in tuple(snapshots) if _is_snapshot_valid(db, snapshot)), empty)
    rows = db.execute(
        "SELECT rowid, stamp, id, block FROM circle_change"
        " WHERE circle = ? AND root = ? AND rowid > ? ORDER BY rowid",
        (circle, root, base.rowid),
    ).fetchall()
    # A repair copies rows unchecked. Skip a damaged change, since members will send it again.
    new_changes = [
        read_change(decode_record(block))
        for _, _, cid, block in rows
        if isinstance(block, bytes) and dag_cbor_cid(block) == cid
    ]
    log = base.team.log.extended(new_changes) if new_changes else base.team.log
    if not log.changes:
        return None
    team = LogCircle(log, _stored_epochs(db, log))
    if not rows and team == base.team:
        return base.team
    rowid, stamp = rows[-1][:2] if rows else (base.rowid, base.stamp)
    snapshots.appendleft(_TeamSnapshot(base.row_count + len(rows), rowid, stamp, team))
    return team


def teams(db: sqlite3.Connection) -> dict[str, LogCircle]:
    """Read all circles that have a change log, by `audience`."""
    circles = db.execute("SELECT DISTINCT circle FROM circle_change").fetchall()
    return {circle: team for (circle,) in circles if (team := team_of(db, circle)) is not None}


def known_circle(db: sqlite3.Connection, circle: str) -> AnyCircle | None:
    """Read a named circle from its change log, or from its rosters (member lists) if it never had a log."""
    if team := team_of(db, circle):
        return team
    return None if circle in _logged_circles(db) else rostered_circles(db).get(circle)


def known_circles(db: sqlite3.Connection) -> dict[str, AnyCircle]:
    superseded = _logged_circles(db)
    roster_circles = {name: circle for name, circle in rostered_circles(db).items() if name not in superseded}
    return {**roster_circles, **teams(db)}


def lost_logs(db: sqlite3.Connection) -> frozenset[str]:
    """Find the circles whose log a repair has lost. They are unknown until a member brings it back."""
    return frozenset(_logged_circles(db) - teams(db).keys())


def _logged_circles(db: sqlite3.Connection) -> set[str]:
    """Find the circles whose rosters a log has superseded, whether or not that log is stored."""
    return HAS_LOG.members(db).keys() | chosen_log_roots(db).keys()


def converted_rosters(db: sqlite3.Connection, circle: str) -> list[Roster]:
    """List a circle's rosters, without those that only repeat its log."""
    return [roster for roster in rosters(db) if roster.circle == circle and not roster.changes]


def stale_members_of(
    db: sqlite3.Connection, circle: AnyCircle, team: AnyCircle | None
) -> frozenset[AuthorId]:
    """Find the members whom an admin still has to remove. `team` is the team of a section."""
    if not isinstance(circle, LogCircle):
        return frozenset()
    return people_due_for_removal(circle, team) | missed_removals(circle, converted_rosters(db, circle.id))


def circle_people(db: sqlite3.Connection) -> set[AuthorId]:
    """Find everybody who is or was in a known circle."""
    roster_people = {person for roster in rosters(db) for person in (roster.owner, *roster.members)}
    return roster_people.union(*(team.people | team.former for team in teams(db).values()))


def add_changes(db: sqlite3.Connection, changes: Mapping[Change, bytes], *, root: bytes, now: int) -> None:
    """Store valid changes, parents first, each with its `device` record."""
    db.executemany(
        "INSERT OR REPLACE INTO circle_change (id, circle, block, device, received, root)"
        " VALUES (?, ?, ?, ?, ?, ?)",
        [(change.id, change.circle, change.block, device, now, root) for change, device in changes.items()],
    )
    if root == ORIGINAL:
        for circle in {change.circle for change in changes}:
            HAS_LOG.of(circle).put(db, True)
    else:
        # The choice of a root may have come before these changes, which tell what precedes the split.
        for circle in {change.circle for change in changes if isinstance(change.act, OldEpoch)}:
            if CONTINUATION_ROOT.of(circle).get(db):
                _mark_items_stale(db, circle)


def device_blocks(db: sqlite3.Connection, changes: Iterable[Change]) -> list[bytes]:
    """Read the encoded `device` records of the devices that signed `changes`."""
    signers: dict[tuple[AuthorId, DeviceId], Cid] = {
        (change.author, change.by): change.id for change in changes
    }
    return [
        db.execute("SELECT device FROM circle_change WHERE id = ?", (change_id,)).fetchone()[0]
        for change_id in signers.values()
    ]


def change_arrival_times(db: sqlite3.Connection, circle: str) -> dict[Cid, int]:
    """Read when each change of a circle was received, in ms since 1970."""
    return dict(db.execute("SELECT id, received FROM circle_change WHERE circle = ?", (circle,)))


def change_arrival_time(db: sqlite3.Connection, change: Cid) -> int:
    """Read when a change was received, in ms since 1970, or 0 if it is not stored."""
    row = db.execute("SELECT received FROM circle_change WHERE id = ?", (change,)).fetchone()
    return 0 if row is None else int(row[0])


def add_secret(db: sqlite3.Connection, log: ChangeLog, change: Cid, secret: bytes, *, now: int) -> bool:
    """Store the secret of a `key` or `epoch` change. Return False if it does not match the change."""
    act = log[change].act
    founder = log.changes[0].author
    if isinstance(act, Key) and act.hash == secret_hash(secret):
        key = epoch_key(secret, change)
    elif isinstance(act, OldEpoch) and act.tag == EpochKey(secret).tag:
        key = EpochKey(secret)
    else:
        return False
    is_new = db.execute("SELECT 1 FROM circle_key WHERE change = ?", (change,)).fetchone() is None
    db.execute("INSERT OR REPLACE INTO circle_key VALUES (?, ?, ?)", (change, key.tag, secret))
    if db.execute("SELECT 1 FROM epoch WHERE tag = ?", (key.tag,)).fetchone() is None:
        add_epoch(db, key, founder, log.circle, now=now, current=False)
    elif is_new and log.root != ORIGINAL and isinstance(act, Key):
        # The key came from another device before its change, and counted as a rival's until now.
        _mark_items_stale(db, log.circle)
    return True


def secret_of(db: sqlite3.Connection, team: LogCircle, tag: bytes) -> bytes:
    """Read the secret of the team's key that has this `tag`. The tag must be in `team.epochs`."""
    change = team.epochs[tag]
    if isinstance(team.log[change].act, Key):
        return bytes(db.execute("SELECT secret FROM circle_key WHERE change = ?", (change,)).fetchone()[0])
    return bytes(db.execute("SELECT secret FROM epoch WHERE tag = ?", (tag,)).fetchone()[0])


@lru_cache(maxsize=512)
def _recent_snapshots(first_stamp: int) -> deque[_TeamSnapshot]:
    """Return the cache with the last states of one circle in one database.

    The cache keeps several states, since a reading thread may see an older state of the database than the
    writer.
    """
    return deque(maxlen=3)


def _is_snapshot_valid(db: sqlite3.Connection, snapshot: _TeamSnapshot) -> bool:
    row = db.execute(
        "SELECT count(*), (SELECT stamp FROM circle_change WHERE rowid = ?2) FROM circle_change"
        " WHERE circle = ?1 AND root = ?3 AND rowid <= ?2",
        (snapshot.team.id, snapshot.rowid, snapshot.team.log.root),
    ).fetchone()
    return tuple(row) == (snapshot.row_count, snapshot.stamp)


def _stored_tags(db: sqlite3.Connection, circle: str) -> set[bytes]:
    return {tag for (tag,) in db.execute("SELECT tag FROM epoch WHERE circle = ?", (circle,))}


def _stored_epochs(db: sqlite3.Connection, log: ChangeLog) -> dict[bytes, Cid]:
    # An `epoch` change may name any tag, and must not make members give away the key of another circle.
    circle_tags = _stored_tags(db, log.circle)
    tag_by_change = dict(db.execute("SELECT change, tag FROM circle_key JOIN epoch USING (tag)"))
    old_epochs = {
        act.tag: change.id
        for change, act in log.acts(OldEpoch)
        if act.tag in circle_tags and change.author == log.changes[0].author and not log.is_void(change.id)
    }
    return old_epochs | {
        tag_by_change[change.id]: change.id for change, _ in log.acts(Key) if change.id in tag_by_change
    }
