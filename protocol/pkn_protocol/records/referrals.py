"""Rules for passing a question on, and its answers back (SPEC, Questions, Referrals)."""

from __future__ import annotations

from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import LINKS, MAX_REFERRAL_NAME_BYTES, REPLACES, TEXT_BYTES
from pkn_protocol.records.model import Comment, Item, Record, Referral
from pkn_protocol.records.rosters import name_in

PASSED_ON = "passed-on"
"""The mark of a go-between's copy of an answer or reply."""
SOLVED, CLOSED = "solved", "closed"
"""The asker's marks, and the statuses that report them on a referral."""
CLOSED_TEXT = "Closed."
REFERRED = "referred"
ENDED = "ended"
STATUS_TEXTS = {REFERRED: "Passed on.", ENDED: "Ended.", SOLVED: "Solved.", CLOSED: CLOSED_TEXT}
ANSWER_SEPARATOR = " answers: "
REPLY_SEPARATOR = " replies: "
MAX_ANSWER_BYTES = TEXT_BYTES - MAX_REFERRAL_NAME_BYTES - len(ANSWER_SEPARATOR)
"""The longest answer that fits into its copy."""
MAX_RECIPIENTS, MAX_ANSWERS = 3, 10
"""The limits for the recipients of a question, and for the answers of each recipient.

They bound what strangers can write to the asker's readers.
"""
MAX_PICTURES, MAX_TOTAL_PICTURE_BYTES = LINKS - 1, 32 * 1024 * 1024
"""Limits on the number and total size of an enclosure's pictures, which the go-between keeps in memory."""


def referral_in(record: Record) -> Referral | None:
    """Return the asker's name and kind of audience if a record is a referral, or else None."""
    body = record.body
    audience = record.audience or ""
    if record.kind != "question" or not isinstance(body, Item) or not body.derived_from:
        return None
    return body.referral if only_member(audience) or (body.relays and name_in(audience)) else None


def is_enclosure(record: Record) -> bool:
    """Tell whether a record is an enclosure: a note for one person that is attached to a comment."""
    is_marked = record.kind == "note" and isinstance(record.body, Item) and record.body.onward
    return is_marked and only_member(record.audience or "") is not None


def is_kept_note(record: Record) -> bool:
    """Tell whether a record is the asker's copy of an enclosure for the readers of her question."""
    body = record.body
    is_marked = record.kind == "note" and isinstance(body, Item) and body.onward and bool(body.derived_from)
    return is_marked and only_member(record.audience or "") is None


def status_of(record: Record) -> str | None:
    """Return the status that a go-between's comment reports, or None for any other record."""
    return record.body.status if isinstance(record.body, Comment) else None


def original_of(record: Record) -> Cid | None:
    """Return the id of the comment that a record is a forwarded copy of, or None if it is not a copy."""
    body = record.body
    is_copy = isinstance(body, Comment) and body.mark == PASSED_ON and body.status is None
    return body.base[0] if is_copy and isinstance(body, Comment) and body.base else None


def forbidding_fields(original: Cid) -> dict[str, Value]:
    """Make the fields by which the retraction of a copy forbids further copies of its original."""
    return {"base": [CidLink(original)]}


def forbidden_originals_of(retraction: Record) -> tuple[Cid, ...]:
    """List the originals that the author of a retraction never copies again."""
    return Fields(dict(retraction.extra)).added("base", Fields.records, REPLACES) or ()


def may_pass_on(version: Record, owner: AuthorId | None) -> bool:
    """Tell whether the readers of a question's version may pass it on to a friend."""
    body = version.body
    if version.kind != "question" or version.author != owner or not isinstance(body, Item):
        return False
    return body.referral is None and (body.onward or version.audience is None)


def audience_kind_of(audience: str | None) -> str:
    """Describe a question's audience without naming a circle or a person."""
    if audience is None:
        return "public"
    return "asker" if only_member(audience) else "circle" if name_in(audience) else "trusted"
