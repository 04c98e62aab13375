"""The user's opinions of people (trusted or blocked), and people's vouches and profiles."""

import math
import sqlite3
from collections.abc import Mapping

from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import ITEM_KINDS, Profile, Vouch
from pkn_protocol.trust.vouches import standing_vouches
from pkn_protocol.values import value_class
from pknd.storage.store.records.lookup import records_of_kind
from pknd.storage.store.settings import CHOSEN_NAME, KEEPS_PAST, UNTRUSTED_AT
from pknd.storage.store.social.own_settings import has_met_other_device


@value_class
class Opinion:
    """The user's opinion of a person. `trust` is "trusted", "blocked", or "none" after a withdrawal."""

    trust: str
    petname: str | None


def opinions(db: sqlite3.Connection) -> dict[AuthorId, Opinion]:
    return {
        AuthorId(author): Opinion(trust, petname)
        for author, trust, petname in db.execute("SELECT author, trust, petname FROM person")
    }


def blocked_people(db: sqlite3.Connection) -> set[AuthorId]:
    return {author for (author,) in db.execute("SELECT author FROM person WHERE trust = 'blocked'")}


def set_opinion(db: sqlite3.Connection, author: AuthorId, trust: str, petname: str | None, now: int) -> None:
    """Store an opinion and a petname.

    Among several devices the latest opinion wins. So a change of the petname alone must not renew the
    opinion's time.
    """
    db.execute(
        "INSERT INTO person (author, trust, petname, since) VALUES (?1, ?2, ?3, ?4) ON CONFLICT (author)"
        " DO UPDATE SET trust = ?2, petname = ?3,"
        " since = CASE WHEN trust = ?2 AND ?5 THEN since ELSE max(?4, since + 1) END",
        (author, trust, petname, now, has_met_other_device(db)),
    )


def withdraw_opinion(db: sqlite3.Connection, author: AuthorId, now: int) -> None:
    """Stop trusting or blocking a person, keeping the petname for an undo.

    The row stays, so that neither an older opinion from another device nor a friend's vouch outweighs it.
    """
    db.execute("UPDATE person SET trust = 'none', since = max(?, since + 1) WHERE author = ?", (now, author))


def forget_opinion(db: sqlite3.Connection, author: AuthorId) -> None:
    """Delete the user's withdrawn opinion of a person, except the time of the withdrawal.

    If the user has other devices, only the petname is deleted, since those devices must still learn that the
    trust has ended.
    """
    if has_met_other_device(db):
        db.execute("UPDATE person SET petname = NULL WHERE author = ?", (author,))
        return
    rows = db.execute("DELETE FROM person WHERE author = ? RETURNING since", (author,)).fetchall()
    for (since,) in rows:
        UNTRUSTED_AT.of(author).put(db, since)


def untrust_times(db: sqlite3.Connection) -> dict[AuthorId, int]:
    """Map each person whom the user has ceased to trust or to block to the time of that."""
    times = {AuthorId(bytes.fromhex(key)): time for key, time in UNTRUSTED_AT.members(db).items()}
    for author, trust, since in db.execute("SELECT author, trust, since FROM person"):
        if trust == "none":
            times[author] = since
        else:
            times.pop(author, None)
    return times


def mark_petname_chosen(db: sqlite3.Connection, author: AuthorId, petname: str) -> None:
    """Record that the user typed a petname. Other petnames come from the names that people claim."""
    CHOSEN_NAME.of(author).put(db, petname)


def chosen_petnames(db: sqlite3.Connection) -> dict[AuthorId, str]:
    """Return the petname last typed for each person, which may be outdated."""
    return {AuthorId(bytes.fromhex(key)): name for key, name in CHOSEN_NAME.members(db).items()}


def holder_of_petname(db: sqlite3.Connection, petname: str) -> AuthorId | None:
    row = db.execute("SELECT author FROM person WHERE petname = ?", (petname,)).fetchone()
    return None if row is None else AuthorId(row[0])


@value_class
class Claims:
    """A cache entry with an author's claimed name, and the people whom the author vouches for.

    The entry is valid while the author's `stamp` in the database is unchanged, and only for times (ms) with
    `since <= time < until`.
    """

    stamp: bytes
    since: float
    until: float
    name: str | None
    vouched: frozenset[AuthorId]


def read_claims(
    db: sqlite3.Connection, cached: Mapping[AuthorId, Claims], *, now: int
) -> dict[AuthorId, Claims]:
    """Read all authors' claims at `now` (ms since 1970), reusing the `cached` ones that are still valid."""
    claims_by_author = {}
    for author, stamp in db.execute("SELECT author, stamp FROM claim_stamp"):
        claims = cached.get(author)
        if claims is None or claims.stamp != stamp or not claims.since <= now < claims.until:
            vouches = [stored.record for stored in records_of_kind(db, "vouch", author)]
            change_times = [
                time for vouch in vouches for time in (vouch.time - MAX_AHEAD_MS, vouch.expires or 0)
            ]
            claims = Claims(
                stamp,
                max((time for time in change_times if time <= now), default=-math.inf),
                min((time for time in change_times if time > now), default=math.inf),
                claimed_names(db, author).get(author),
                standing_vouches(vouches, now=now).get(author, frozenset()),
            )
        claims_by_author[author] = claims
    return claims_by_author


def current_vouch(db: sqlite3.Connection, author: AuthorId, person: AuthorId) -> Cid | None:
    """Return the id of an author's latest vouch or withdrawal for a person."""
    latest_id = None
    for stored in records_of_kind(db, "vouch", author):
        if isinstance(stored.record.body, Vouch) and stored.record.body.person == person:
            latest_id = stored.record.id
    return latest_id


def claimed_names(db: sqlite3.Connection, author: AuthorId | None = None) -> dict[AuthorId, str]:
    """Map authors to the name in their current profile. With `author`, read only that author's profile.

    A blocked person keeps the name that he had at the block, since a new one could be a message.
    """
    name_times = dict(db.execute("SELECT author, since FROM person WHERE trust = 'blocked'"))
    profiles = [
        stored.record
        for stored in records_of_kind(db, "profile", author)
        if stored.record.understood
        and stored.received <= name_times.get(stored.record.author, stored.received)
    ]
    replaced = {(record.author, old) for record in profiles for old in record.replaces}
    return {
        record.author: record.body.name
        for record in profiles
        if isinstance(record.body, Profile) and record.body.name
        if (record.author, record.id) not in replaced
    }


def known_authors(db: sqlite3.Connection) -> set[AuthorId]:
    """Return all authors with a record, a device or an opinion."""
    return {
        AuthorId(author)
        for (author,) in db.execute(
            "SELECT author FROM author_total"
            " UNION SELECT author FROM peer WHERE author IS NOT NULL UNION SELECT author FROM person"
        )
    }


def devices_of(db: sqlite3.Connection, author: AuthorId) -> list[DeviceId]:
    """List a person's devices, except removed ones."""
    rows = db.execute(
        "SELECT device FROM device WHERE author = ?1"
        " EXCEPT SELECT device FROM device_retraction WHERE author = ?1 ORDER BY device",
        (author,),
    )
    return [DeviceId(device) for (device,) in rows]


def devices_without_past(db: sqlite3.Connection, me: AuthorId, this_device: DeviceId) -> list[DeviceId]:
    """List the user's devices that have not said that they keep the past.

    An ancestry record would delete it there.
    """
    others = (device for device in devices_of(db, me) if device != this_device)
    return [device for device in others if not KEEPS_PAST.of(device).exists(db)]


def author_of(db: sqlite3.Connection, device: DeviceId) -> AuthorId | None:
    row = db.execute("SELECT author FROM device WHERE device = ?", (device,)).fetchone()
    return None if row is None else AuthorId(row[0])


def authors_by_device_prefix(db: sqlite3.Connection, prefix: str) -> list[AuthorId]:
    """List the authors of the known peers whose device key begins with these hexadecimal digits."""
    rows = db.execute(
        "SELECT DISTINCT author FROM peer WHERE author IS NOT NULL AND instr(hex(device), ?) = 1",
        (prefix.upper(),),
    )
    return [AuthorId(author) for (author,) in rows]


def device_block(db: sqlite3.Connection, device: DeviceId) -> bytes | None:
    """Return a device's encoded `device` record, if it is stored."""
    row = db.execute(
        "SELECT record.block FROM device JOIN record ON record.id = device.record WHERE device.device = ?",
        (device,),
    ).fetchone()
    return None if row is None else bytes(row[0])


def device_record_id(db: sqlite3.Connection, device: DeviceId) -> Cid | None:
    row = db.execute("SELECT record FROM device WHERE device = ?", (device,)).fetchone()
    return None if row is None else Cid(row[0])


def listed_authors(db: sqlite3.Connection) -> set[AuthorId]:
    """Return the `known_authors`, except those who appear only in search results.

    These are second-degree contacts (leads), and the authors of nothing but reserved copies.
    """
    hidden_lead_rows = db.execute(
        "SELECT author FROM supplied WHERE reserved_for NOT NULL EXCEPT SELECT author FROM near"
        " EXCEPT SELECT author FROM peer EXCEPT SELECT author FROM supplied WHERE reserved_for IS NULL"
        " UNION SELECT author FROM lead EXCEPT SELECT author FROM person"
        " EXCEPT SELECT author FROM supplied WHERE opened EXCEPT SELECT author FROM record"
        " WHERE head AND item IN (SELECT item FROM record WHERE kind = 'share' AND shown AND author IN near)"
    )
    return known_authors(db).difference(author for (author,) in hidden_lead_rows)


def last_note_time(db: sqlite3.Connection, author: AuthorId) -> int:
    """Return the time of a person's newest version of any item, or 0 if there is none."""
    query = "SELECT coalesce(max(time), 0) FROM record WHERE kind = ? AND author = ?"
    return max(int(db.execute(query, (kind, author)).fetchone()[0]) for kind in ITEM_KINDS)


def has_items_outside_circles(db: sqlite3.Connection, author: AuthorId) -> bool:
    """Tell whether the store has a live item of this author that belongs to no circle."""
    query = "SELECT 1 FROM item_state WHERE owner = ? AND live AND NOT attached AND circle IS NULL LIMIT 1"
    return db.execute(query, (author,)).fetchone() is not None
