"""The marks of sign-offs, and the requests that follow from them (SPEC, Sign-offs)."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import date

from pkn_protocol.control.sign_offs import APPROVED, PLEASE_READ, READ, REQUEST_ENDED
from pkn_protocol.records import limits
from pkn_protocol.records.bodies import KEY_BYTES
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class

WORDS = {
    PLEASE_READ: "Please read this",
    REQUEST_ENDED: "Nobody has to read this any more.",
    READ: "I have read this.",
    APPROVED: "Approved.",
}
"""The words that begin a comment with each mark, for programs that know no sign-offs."""
MAX_ANSWERED_REQUESTS = 16
SIGNER_BYTES = 512
"""As long as the name in a profile."""
_DAY_BYTES = 10


@value_class
class SignOff:
    """A comment with the fields of its mark. `request` and `asker` are its own, if it begins a request."""

    record: Record
    mark: str
    base: tuple[Cid, ...]
    request: Cid
    asker: AuthorId
    people: tuple[AuthorId, ...]
    due: str | None
    note: str
    reminds: tuple[AuthorId, ...] | None
    """Empty for all who have not signed."""
    answers: tuple[Cid, ...]
    signer: str

    @property
    def is_first(self) -> bool:
        return self.mark == PLEASE_READ and self.request == self.record.id

    @property
    def needs_admin(self) -> bool:
        return self.mark == APPROVED or (self.mark != READ and self.asker != self.record.author)


@value_class
class SignOffRequest:
    """The records that count for a request. `said` begins with the first, and ends with the newest."""

    said: tuple[SignOff, ...]
    ended: SignOff | None

    @property
    def first(self) -> SignOff:
        return self.said[0]

    @property
    def newest(self) -> SignOff:
        return self.said[-1]

    @property
    def name(self) -> Cid:
        return self.first.request

    def asks(self, member: AuthorId) -> bool:
        return not self.newest.people or member in self.newest.people

    def reminded(self, member: AuthorId) -> int | None:
        """Return the time of the last reminder for a member. Nobody reminds themselves."""
        others = (one for one in reversed(self.said) if one.record.author != member)
        reminders = (one for one in others if one.reminds is not None)
        return next((one.record.time for one in reminders if member in (one.reminds or [member])), None)


def sign_off_of(record: Record) -> SignOff | None:
    """Read a sign-off. None for any other record."""
    body = record.body
    if not isinstance(body, Comment) or body.mark not in WORDS:
        return None
    if record.replaces or name_in(record.audience or "") is None:
        return None
    fields = Fields(dict(record.extra))
    request = fields.added("request", lambda fields, name, _: fields.record(name), 0)
    if not (request if body.mark == REQUEST_ENDED else body.base):
        return None
    asker = fields.added("asker", Fields.bytes, KEY_BYTES) if request else None
    reminds = fields.added("reminds", Fields.authors, limits.MENTIONS)
    return SignOff(
        record,
        body.mark,
        body.base,
        request or record.id,
        AuthorId(asker or record.author),
        body.mentions,
        calendar_day(fields.added("due", Fields.text, _DAY_BYTES) or ""),
        body.text.partition("\n\n")[2].strip(),
        None if request is None else () if record.extra.get("reminds") is True else reminds,
        fields.added("answers", Fields.records, MAX_ANSWERED_REQUESTS) or (),
        fields.added("signer", Fields.text, SIGNER_BYTES) or "",
    )


def calendar_day(text: str) -> str | None:
    """Return a text if it is a day as YYYY-MM-DD."""
    try:
        return text if date.fromisoformat(text).isoformat() == text else None
    except ValueError:
        return None


def age(one: SignOff) -> tuple[int, Cid]:
    return one.record.time, one.record.id


def requests_among(
    marks: Iterable[SignOff], has_admin_right: Callable[[Record], bool]
) -> list[SignOffRequest]:
    """Find the requests on one item, newest first."""
    named: dict[tuple[Cid, AuthorId], list[SignOff]] = {}
    askers: dict[Cid, AuthorId] = {}
    for one in sorted(marks, key=lambda one: (not one.is_first, age(one))):
        if one.mark in (PLEASE_READ, REQUEST_ENDED) and (not one.needs_admin or has_admin_right(one.record)):
            if one.is_first:
                askers[one.request] = one.asker
            # Without the first record, a member who claims to be the asker must not take the request over.
            named.setdefault((one.request, askers.get(one.request, one.asker)), []).append(one)
    found = []
    for group in named.values():
        first = next((one for one in group if one.mark == PLEASE_READ), None)
        if first is None:
            continue
        counting = [one for one in group if one.record.author == first.asker or has_admin_right(one.record)]
        ended = next((one for one in counting if one.mark == REQUEST_ENDED), None)
        found.append(SignOffRequest(tuple(one for one in counting if one.mark == PLEASE_READ), ended))
    return sorted(found, key=lambda one: age(one.first), reverse=True)
