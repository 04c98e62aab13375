"""Records that tell which files a device has, and whose turn it is to copy one (SPEC, Keeping, Copies).

Earlier programs keep this kind unread, so it has the form of an unknown kind here too.
"""

from __future__ import annotations

from collections.abc import Iterable, Set
from hashlib import blake2b

from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import BadField, Fields
from pkn_protocol.records.id_lists import packed_ids, read_ids
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record

KIND = "copies"
HOLDERS = 3
"""Members who keep each file, beside its author."""


def copies_fields(versions: Iterable[Cid], *, held: bool) -> list[dict[str, Value]]:
    """Make the fields of the records that say that these files are here, or no longer."""
    return [{"ids": id_list, "held": held} for id_list in packed_ids(versions)]


def read_copies(record: Record) -> dict[Cid, bool]:
    """Read a record of this kind; empty if it breaks a rule."""
    fields = Fields(dict(record.extra))
    try:
        return dict.fromkeys(read_ids(fields), fields.flag("held"))
    except BadField:
        return {}


def holder_hash(member: AuthorId, payload: Cid) -> bytes:
    return blake2b(member + payload, digest_size=8, person=b"pkn file holder1").digest()


def rank_among(people: Iterable[AuthorId], me: AuthorId, payload: Cid) -> int:
    """Count the people who come before one in the order for a file (rendezvous hashing)."""
    own_hash = holder_hash(me, payload)
    return sum(holder_hash(person, payload) < own_hash for person in people)


def turns_to_wait(me: AuthorId, payload: Cid, members: Set[AuthorId], holders: Set[AuthorId]) -> int | None:
    """Return the turns after which a member copies a file, if at all. `members` are all but its author."""
    missing = HOLDERS - len(holders)
    if missing <= 0 or me in holders or me not in members:
        return None
    return max(0, rank_among(members - holders, me, payload) - missing + 1).bit_length()
