"""Parsing of sign-off comments, and their grouping into requests to read (SPEC, Sign-offs)."""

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

MARK_TEXTS = {
    PLEASE_READ: "Please read this",
    REQUEST_ENDED: "Nobody has to read this any more.",
    READ: "I have read this.",
    APPROVED: "Approved.",
}
"""The opening words of the comment for each kind of sign-off (its "mark")."""
MAX_ANSWERED_REQUESTS = 16
MAX_SIGNER_NAME_BYTES = 512
"""Length limit of the signer's name, the same as for the name in a profile."""
_DATE_BYTES = 10


@value_class
class SignOff:
    """A parsed sign-off comment.

    A sign-off does one of four things. It asks people to read a text, ends such a request, confirms that its
    author has read the text, or approves the text.
    """

    record: Record
    mark: str
    """The kind of sign-off, one of the keys of `MARK_TEXTS`."""
    base: tuple[Cid, ...]
    """The ids of the versions that the sign-off refers to."""
    request: Cid
    """The id of the sign-off that started the request. A sign-off that starts one has its own id here."""
    asker: AuthorId
    """The person who started the request. A sign-off that starts one has its own author here."""
    people: tuple[AuthorId, ...]
    """The members who are asked to read. Empty means all members."""
    due: str | None
    note: str
    reminds: tuple[AuthorId, ...] | None
    """The members whom this sign-off reminds, or None if it is not a reminder.

    An empty tuple means all members who have not signed.
    """
    answers: tuple[Cid, ...]
    """For a confirmation of reading, the ids of the requests that it answers."""
    signer: str
    """The name by which the author signs."""

    @property
    def starts_request(self) -> bool:
        return self.mark == PLEASE_READ and self.request == self.record.id

    @property
    def needs_admin(self) -> bool:
        return self.mark == APPROVED or (self.mark != READ and self.asker != self.record.author)


@value_class
class SignOffRequest:
    """A request to read an item, with the valid records that belong to it.

    `sign_offs` has the first request and then its repeats, the newest last. `ended_by` is the sign-off that
    ended the request, if any.
    """

    sign_offs: tuple[SignOff, ...]
    ended_by: SignOff | None

    @property
    def first(self) -> SignOff:
        return self.sign_offs[0]

    @property
    def newest(self) -> SignOff:
        return self.sign_offs[-1]

    @property
    def request_id(self) -> Cid:
        return self.first.request

    def is_addressed_to(self, member: AuthorId) -> bool:
        return not self.newest.people or member in self.newest.people

    def last_reminder_time(self, member: AuthorId) -> int | None:
        """Return the time at which a member was last reminded by somebody else, or None."""
        by_others = (sign_off for sign_off in reversed(self.sign_offs) if sign_off.record.author != member)
        reminders = (sign_off for sign_off in by_others if sign_off.reminds is not None)
        return next(
            (reminder.record.time for reminder in reminders if member in (reminder.reminds or [member])), None
        )


def parse_sign_off(record: Record) -> SignOff | None:
    """Parse a record as a sign-off, or return None if it is not one."""
    body = record.body
    if not isinstance(body, Comment) or body.mark not in MARK_TEXTS:
        return None
    if record.replaces or name_in(record.audience or "") is None:
        return None
    fields = Fields(dict(record.extra))
    request = fields.added("request", lambda fields, name, _: fields.record(name), 0)
    if not (request if body.mark == REQUEST_ENDED else body.base):
        return None
    asker = fields.added("asker", Fields.bytes, KEY_BYTES) if request else None
    reminded_people = fields.added("reminds", Fields.authors, limits.MENTIONS)
    if record.extra.get("reminds") is True:
        reminded_people = ()
    return SignOff(
        record,
        body.mark,
        body.base,
        request or record.id,
        AuthorId(asker or record.author),
        body.mentions,
        valid_date_or_none(fields.added("due", Fields.text, _DATE_BYTES) or ""),
        body.text.partition("\n\n")[2].strip(),
        None if request is None else reminded_people,
        fields.added("answers", Fields.records, MAX_ANSWERED_REQUESTS) or (),
        fields.added("signer", Fields.text, MAX_SIGNER_NAME_BYTES) or "",
    )


def valid_date_or_none(text: str) -> str | None:
    """Return `text` if it is a valid date in the form YYYY-MM-DD, else None."""
    try:
        return text if date.fromisoformat(text).isoformat() == text else None
    except ValueError:
        return None


def sign_off_sort_key(sign_off: SignOff) -> tuple[int, Cid]:
    """Return the key that sorts sign-offs from oldest to newest."""
    return sign_off.record.time, sign_off.record.id


def find_requests(
    sign_offs: Iterable[SignOff], has_admin_right: Callable[[Record], bool]
) -> list[SignOffRequest]:
    """Group the sign-offs of one item into requests to read, newest first."""
    sign_offs_by_request: dict[tuple[Cid, AuthorId], list[SignOff]] = {}
    askers: dict[Cid, AuthorId] = {}
    for sign_off in sorted(
        sign_offs, key=lambda sign_off: (not sign_off.starts_request, sign_off_sort_key(sign_off))
    ):
        if sign_off.mark in (PLEASE_READ, REQUEST_ENDED) and (
            not sign_off.needs_admin or has_admin_right(sign_off.record)
        ):
            if sign_off.starts_request:
                askers[sign_off.request] = sign_off.asker
            # Without the first record, a member who claims to be the asker must not take the request over.
            sign_offs_by_request.setdefault(
                (sign_off.request, askers.get(sign_off.request, sign_off.asker)), []
            ).append(sign_off)
    requests = []
    for group in sign_offs_by_request.values():
        first_request = next((sign_off for sign_off in group if sign_off.mark == PLEASE_READ), None)
        if first_request is None:
            continue
        authorised = [
            sign_off
            for sign_off in group
            if sign_off.record.author == first_request.asker or has_admin_right(sign_off.record)
        ]
        ended = next((sign_off for sign_off in authorised if sign_off.mark == REQUEST_ENDED), None)
        requests.append(
            SignOffRequest(tuple(sign_off for sign_off in authorised if sign_off.mark == PLEASE_READ), ended)
        )
    return sorted(requests, key=lambda request: sign_off_sort_key(request.first), reverse=True)
