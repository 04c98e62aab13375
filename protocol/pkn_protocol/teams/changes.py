"""Reading, signing and verifying of `change` records (SPEC, Several admins, Changes).

A change is one entry in the log that defines a team's members. What a change does is called its act.
"""

from collections.abc import Container, Iterable, Sequence
from contextlib import suppress
from hashlib import blake2b

from pkn_protocol.records.bodies import KEY_BYTES, TAG_BYTES
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.codec import decode_record, sign_record, verify_record  # noqa: TID251
from pkn_protocol.records.fields import BadField, Fields
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, dag_cbor_cid
from pkn_protocol.records.limits import KIND_BYTES, TIME_MOST
from pkn_protocol.records.model import Device, DeviceRetraction, Record, Unknown
from pkn_protocol.records.names import (
    CIRCLE_NAME_BYTES,
    MEMBER_NAME_BYTES,
    is_circle_name,
    member_name,
    read_member_name,
)
from pkn_protocol.records.rosters import MAX_EPOCHS, name_in, named_circle
from pkn_protocol.records.signing import SigningKey
from pkn_protocol.values import value_class

KIND = "change"
CHANGE_BYTES = 2048
"""Maximum size of a change, with room for 16 parents and a device retraction.

A `device` record that is sent with a change has the same limit.
"""
RETRACTION_BYTES = 768
"""Maximum size of a device retraction that is embedded in a change.

A retraction that lists no records needs less than half of this size.
"""
MAX_HINT_BYTES = 200
"""Maximum size of the sentence that tells members where a mailbox is."""
MAX_LINK_USES = 500
"""Maximum number of people that one link admits, which is as many as a team holds."""
ADMIN, WRITER, READER = ROLES = "admin", "writer", "reader"
"""The roles of members.

`Add.role` is only ever writer or reader, because `Add` has a separate field `admin`.
"""


@value_class
class Add:
    """Act that admits a person to the circle. Each such admission is called a seat."""

    person: AuthorId
    name: str = ""
    admin: bool = False
    past: bool = True
    """Whether the person may read the circle's history."""
    first: int | None = None
    """The number of the first old epoch that a person without `past` may read.

    Old epochs are those from before the circle's first change, when rosters listed the members. With None,
    such a person may read no old epoch.
    """
    continues: bool = False
    """Whether this is the first change of a continuation: a new beginning of the circle.

    Anybody may write such a change.
    """
    role: str | None = None
    """The person's new role, or None if they keep their role."""
    link: bytes | None = None
    """The key of the invitation link of which this seat takes one use. An admin's own decision takes none."""


@value_class
class Remove:
    """Act that removes a person from the circle by ending all their seats (admissions)."""

    person: AuthorId
    quit: bool = False
    """Whether the person wanted to leave, in the form that keeps invitation links open."""
    asked: bool = False
    """Whether the person wanted to leave. Unlike `quit`, this does not keep invitation links open."""
    floor: int | None = None
    """The floor of the person's departure, for members who cannot open that record."""


@value_class
class Key:
    """Act that begins a new key epoch. `hash` is the `secret_hash` of the epoch's secret."""

    hash: bytes


@value_class
class Link:
    """Act that opens an invitation link, identified by its public `key`. It admits readers if `reader`.

    The link admits people `until` a time in ms since 1970. The time 0 ends the link.
    """

    key: bytes
    until: int
    uses: int | None = None
    """How many people it admits. A link from before links were counted has None, and admits one."""
    reader: bool = False

    @property
    def needs_admin(self) -> bool:
        """Whether it is valid only from an admin. Any other link by a member is valid, but ignored."""
        return self.uses is None and not self.reader


@value_class
class GuestRequest:
    """Act that records a guest who has proved the used-up link `key`, or that an admin has refused her."""

    key: bytes
    person: AuthorId
    name: str = ""
    refused: bool = False


@value_class
class Follows:
    """Act that makes the circle a section (a restricted part) of a team. `team` is that team's audience."""

    team: str


@value_class
class Rename:
    """Act that gives the circle another name. Its audience, which has the first name, stays."""

    name: str


@value_class
class SetMailbox:
    """Act that sets up, moves or ends the circle's mailbox (its encrypted files on a shared drive)."""

    hint: str
    """The sentence that tells members where the mailbox is. An empty hint ends the mailbox."""
    moves: bool = False
    """Whether the mailbox has moved, so that members must stop using its former location.

    Release 0.5 reads a move as the end of the mailbox.
    """


@value_class
class Lost:
    """Act that announces the removal of a device, with the device's `retraction` as proof."""

    retraction: Record
    final: bool = False
    """Whether the device's owner also voids the device's unseen changes.

    These are the changes that the device signed and that are not ancestors of this change.
    """

    @property
    def device(self) -> tuple[AuthorId, DeviceId]:
        """Return the removed device's person and id. Raises BadField if the record removes no device."""
        record = self.retraction
        if not isinstance(record.body, DeviceRetraction) or record.audience or not record.understood:
            raise BadField("retraction: a public retraction of a device is expected")
        return record.author, record.body.device


@value_class
class OldEpoch:
    """Act that lists a key epoch from before the circle's first change."""

    tag: bytes
    number: int


@value_class
class Former:
    """Act that lists a former member from before the circle's first change."""

    person: AuthorId
    name: str = ""
    quit: bool = False
    past: bool = False
    floor: int | None = None
    """The floor of the person's departure, for members who cannot open that record."""


@value_class
class Merge:
    """Act with no effect of its own: its change only joins several branches of the log.

    An unknown act from a later release is read as a merge.
    """


type Act = (
    Add
    | Remove
    | Key
    | Link
    | GuestRequest
    | Follows
    | Rename
    | SetMailbox
    | Lost
    | OldEpoch
    | Former
    | Merge
)


@value_class
class Change:
    """One signed entry in a circle's log."""

    id: Cid
    circle: str
    """The circle's audience."""
    author: AuthorId
    by: DeviceId
    """The device that signed the change."""
    time: int
    parents: tuple[Cid, ...]
    seat: Cid | None
    """The id of the `Add` change that admitted the author, and so entitles them to this change.

    It is None for a circle's first change.
    """
    act: Act
    block: bytes

    def __hash__(self) -> int:
        return hash(self.id)


def secret_hash(secret: bytes) -> bytes:
    """Hash an epoch's secret for the `Key` act that announces the epoch."""
    return blake2b(secret, digest_size=KEY_BYTES, person=b"pkn team secret1").digest()


def epoch_key(secret: bytes, change: Cid) -> EpochKey:
    """Derive an epoch's key from its secret and from the id of the `Key` change that announces it.

    Since the key depends on that id, no other change can claim the same epoch.
    """
    return EpochKey(blake2b(change, digest_size=KEY_BYTES, key=secret, person=b"pkn team epoch 1").digest())


def sign_change(
    act: Act,
    *,
    circle: str,
    author: AuthorId,
    key: SigningKey,
    time: int,
    seat: Cid | None = None,
    parents: Sequence[Cid] = (),
) -> Change:
    """Sign a change. Raises RecordError if a peer could not read it."""
    fields = {**_act_fields(act), "seat": None if seat is None else CidLink(seat)}
    record = sign_record(
        author=author,
        key=key,
        time=time,
        kind=KIND,
        body=Unknown(),
        audience=circle,
        replaces=tuple(parents),
        extra={name: value for name, value in fields.items() if value is not None},
    )
    return read_change(record)


def read_change(record: Record) -> Change:
    """Read a change without verifying it. Raises RecordError, BadEncoding."""
    circle = record.audience or ""
    name = name_in(circle) or ""
    if record.kind != KIND or not record.understood or not is_circle_name(name):
        raise BadField("a change of a named circle is expected")
    if len(record.block) > CHANGE_BYTES:
        raise BadField(f"{len(record.block)} bytes; a change has at most {CHANGE_BYTES}")
    fields = Fields(record.extra)
    seat = fields.optional_record("seat")
    act = _read_act(fields)
    if seat is None:
        is_founding = isinstance(act, Add) and act.admin and act.person == record.author
        is_entitled = (isinstance(act, Add) and act.continues) or named_circle(record.author, name) == circle
        if not (is_founding and is_entitled) or record.replaces:
            raise BadField("seat: only the founder's first change has none")
    if isinstance(act, Lost):
        person, device = act.device
        if (person, device) == (record.author, record.by) or (act.final and person != record.author):
            raise BadField("retraction: this device cannot say that")
    return Change(
        record.id, circle, record.author, record.by, record.time, record.replaces, seat, act, record.block
    )


def verified_changes(blocks: Iterable[bytes], held: Container[Cid] = ()) -> dict[Change, bytes]:
    """Verify the changes among `blocks`, except for those whose ids are in `held`.

    Return a map from each change to its signer's `device` record. In `blocks`, the `device` record must come
    before the change.

    Raises:
        RecordError,
        BadEncoding: a block is invalid, or is neither a change nor a `device` record.
    """
    device_records: dict[tuple[AuthorId, DeviceId], bytes] = {}
    device_record_by_change = {}
    for block in dict.fromkeys(blocks):
        if dag_cbor_cid(block) in held:
            continue
        record = decode_record(block)
        verify_record(record)
        if isinstance(record.body, Device) and record.understood and len(block) <= CHANGE_BYTES:
            device_records[record.author, record.body.device] = block
            continue
        change = read_change(record)
        if (change.author, change.by) not in device_records:
            raise BadField("by: the record of this device is missing")
        if isinstance(change.act, Lost):
            verify_record(change.act.retraction)
        device_record_by_change[change] = device_records[change.author, change.by]
    return device_record_by_change


def _read_act(fields: Fields) -> Act:
    act: Act = Merge()
    match name := fields.text("act", KIND_BYTES):
        case "add":
            first_readable_epoch = fields.optional_integer("first", 0, MAX_EPOCHS)
            continues = fields.take("continues") is True
            stated_role = fields.take("role")
            role = next((known_role for known_role in (READER, WRITER) if known_role == stated_role), None)
            link = fields.take("link")
            act = Add(
                _read_person(fields),
                _read_name(fields),
                fields.flag("admin"),
                fields.flag("past"),
                first_readable_epoch,
                continues,
                role,
                link if isinstance(link, bytes) and len(link) == KEY_BYTES else None,
            )
        case "remove":
            asked = fields.take("asked") is True
            act = Remove(_read_person(fields), fields.flag("quit"), asked, _read_floor(fields))
        case "key":
            act = Key(fields.bytes("hash", KEY_BYTES))
        case "link":
            act = Link(fields.bytes("key", KEY_BYTES), fields.integer("until", 0, TIME_MOST))
        case "lost":
            act = Lost(decode_record(fields.bytes("retraction", 1, RETRACTION_BYTES)), fields.flag("final"))
        case "epoch":
            act = OldEpoch(fields.bytes("tag", TAG_BYTES), fields.integer("number", 0, MAX_EPOCHS))
        case "former":
            act = Former(
                _read_person(fields),
                _read_name(fields),
                fields.flag("quit"),
                fields.flag("past"),
                _read_floor(fields),
            )
        case "reader_link" | "counted_link" | "guest" | "follows" | "rename" | "mailbox":
            # Older releases take these for merges, so a malformed one must stay valid.
            with suppress(BadField):
                act = _read_newer_act(name, fields)
    return act


def _read_newer_act(name: str, fields: Fields) -> Act:
    """Read an act that older releases do not know. Raises BadField if it is malformed."""
    if name == "reader_link":
        return Link(fields.bytes("key", KEY_BYTES), fields.integer("until", 0, TIME_MOST), reader=True)
    if name == "counted_link":
        return Link(
            fields.bytes("key", KEY_BYTES),
            fields.integer("until", 0, TIME_MOST),
            fields.integer("uses", 1, MAX_LINK_USES),
            fields.flag("reader"),
        )
    if name == "guest":
        key = fields.bytes("key", KEY_BYTES)
        return GuestRequest(key, _read_person(fields), _read_name(fields), fields.flag("refused"))
    if name == "rename":
        new_name = fields.text("name", CIRCLE_NAME_BYTES)
        return Rename(new_name) if is_circle_name(new_name) else Merge()
    if name == "mailbox":
        hint = fields.text("hint", MAX_HINT_BYTES, least=0)
        with suppress(BadField):
            if not hint:
                return SetMailbox(fields.text("moved", MAX_HINT_BYTES), moves=True)
        return SetMailbox(hint)
    team = fields.text("team", CHANGE_BYTES)
    return Follows(team) if is_circle_name(name_in(team) or "") else Merge()


def _read_person(fields: Fields) -> AuthorId:
    return AuthorId(fields.bytes("person", KEY_BYTES))


def _read_floor(fields: Fields) -> int | None:
    # Older releases accept any value here.
    with suppress(BadField):
        return fields.optional_integer("floor", 0, TIME_MOST)
    return None


def _read_name(fields: Fields) -> str:
    # Printable characters differ among versions of Unicode, so a name must not decide on validity.
    return read_member_name(fields.text("name", MEMBER_NAME_BYTES, least=0))


def _act_fields(act: Act) -> dict[str, Value | None]:
    fields: dict[str, Value | None] = {"act": "merge"}
    match act:
        case Add(person, name, admin, past, first, continues, role, link):
            fields = {"act": "add", "person": person, "name": member_name(name), "admin": admin, "past": past}
            fields |= {"first": first, "continues": continues or None, "role": role, "link": link}
        case Remove(person, quits, asked, floor):
            fields = {
                "act": "remove",
                "person": person,
                "quit": quits,
                "asked": asked or None,
                "floor": floor,
            }
        case Key(key_hash):
            fields = {"act": "key", "hash": key_hash}
        case Link(key, until, None, reader):
            fields = {"act": "reader_link" if reader else "link", "key": key, "until": until}
        case Link(key, until, uses, reader):
            fields = {"act": "counted_link", "key": key, "until": until, "uses": uses, "reader": reader}
        case GuestRequest(key, person, name, refused):
            fields = {"act": "guest", "key": key, "person": person, "name": member_name(name)}
            fields["refused"] = refused
        case Follows(team):
            fields = {"act": "follows", "team": team}
        case Rename(name):
            fields = {"act": "rename", "name": name}
        case SetMailbox(hint, moves):
            fields = {"act": "mailbox", "hint": "" if moves else hint, "moved": hint if moves else None}
        case Lost(retraction, final):
            fields = {"act": "lost", "retraction": retraction.block, "final": final}
        case OldEpoch(tag, number):
            fields = {"act": "epoch", "tag": tag, "number": number}
        case Former(person, name, quits, past, floor):
            fields = {
                "act": "former",
                "person": person,
                "name": member_name(name),
                "quit": quits,
                "past": past,
                "floor": floor,
            }
    return fields
