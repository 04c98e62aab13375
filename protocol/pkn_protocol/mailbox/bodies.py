"""Encoding of the bodies of a mailbox's files (SPEC, Mailbox, Bodies).

A body is a list of frames (byte strings with a length prefix). The reading functions raise BadFile.
"""

from collections.abc import Mapping, Sequence

from pkn_protocol.channel.messages import JoinState
from pkn_protocol.invitations.links import link_proof, proves_link
from pkn_protocol.mailbox.files import (
    MAX_FILE_NAMES,
    MAX_NAME_BYTES,
    BadFile,
    Cover,
    FileKind,
    FileSigner,
    KeySlot,
    derive_key,
    errors_as_bad_file,
    join_frames,
    read_fields,
    seal,
    seal_file,
    split_evenly,
    split_frames,
    unseal,
    verify_device_record,
    write_fields,
)
from pkn_protocol.records.cbor import CidLink
from pkn_protocol.records.ids import CID_BYTES, KEY_BYTES, AuthorId, Cid, DeviceId
from pkn_protocol.records.limits import AUDIENCE_BYTES
from pkn_protocol.records.names import MEMBER_NAME_BYTES, member_name, read_member_name
from pkn_protocol.records.signing import SIGNATURE_BYTES
from pkn_protocol.teams.changes import CHANGE_BYTES
from pkn_protocol.teams.log import MAX_CHANGES
from pkn_protocol.values import value_class

MAX_PACK_ERASURES = 131_072
"""Limit on the erased records that one pack lists. Even the largest merge of packs stays below it."""
REFUSAL_KINDS = {
    **dict.fromkeys(
        (JoinState.UNKNOWN, JoinState.EXPIRED, JoinState.SUSPENDED, JoinState.FULL), FileKind.REFUSAL
    ),
    # Older releases would take a refusal with these states for a damaged file.
    **dict.fromkeys((JoinState.WAITING, JoinState.USED), FileKind.DECISION),
}
"""The outcomes of a join request that a `Refusal` can state, each with its kind of file."""


@value_class
class Letter:
    """The body of a letter or notice, the files that carry a circle's membership changes."""

    circle: str
    changes: Sequence[bytes]
    """The `device` records of those who signed the changes, followed by the changes."""
    records: Sequence[bytes] = ()
    """Records about the circle's people: `device` records, device retractions and profiles."""


@value_class
class Pack:
    """The body of a pack, a file with a batch of sealed records. A parcel has the same form."""

    records: Sequence[tuple[bytes, bytes]]
    """Pairs of a sealed record and its payload. The payload is empty unless it is a single block."""
    erasures: Mapping[Cid, Cid]
    """A map from each erased record's id to the id of a key change in the team's log.

    The record that ordered the erasure was encrypted with that change's key.
    """


@value_class
class MailboxReceipt:
    """The body of a receipt: one device's report of what it has read, refused or found damaged."""

    seen_packs: tuple[str, ...] = ()
    """Names of other people's packs that the signer has stored completely."""
    refused_removers: tuple[AuthorId, ...] = ()
    """The people whose removals of members the signer has refused."""
    given_up_seats: tuple[Cid, ...] = ()
    """The ids of the signer's admissions to the team (seats), if the signer asks to leave."""
    last_packs: tuple[str, ...] = ()
    """The packs of a leaving signer that nobody has acknowledged yet.

    An admin reads these packs before removing the signer from the team.
    """
    damaged_files: tuple[str, ...] = ()
    """The names of damaged files. The signer asks the devices that have the content to post it again."""
    agent: str | None = None
    """The name and version of the signer's program, as in the message `hello`."""
    confirmations: tuple[bytes, ...] = ()
    """Hashes that tell the writers of parcels, and nobody else, what the signer has stored."""


@value_class
class Knock:
    """A guest's request to join, with the proof that the guest holds an invitation link."""

    name: str
    proof: bytes
    device_record: bytes


@value_class
class Refusal:
    """An admin's rejection of the join request in the file `knock`. It is final unless it is WAITING."""

    circle: str
    knock: str
    state: JoinState


type MessageBody = MailboxReceipt | Knock | Refusal
"""A body that needs no epoch key: the secret that decrypts the file's metadata decrypts it too."""


def seal_letter(
    kind: FileKind,
    cover: Cover,
    letter: Letter,
    keys: Mapping[bytes, Mapping[Cid, bytes]],
    signer: FileSigner,
    seed: bytes,
) -> bytes:
    """Return the encrypted file of a letter or notice.

    `keys` maps each recipient's public key to the epoch secrets that this recipient gets.
    """
    key_rings = {
        recipient: b"".join(cid + secret for cid, secret in sorted(key_ring.items()))
        for recipient, key_ring in keys.items()
    }
    ring_keys = {key_ring: derive_key(b"ring", seed, key_ring) for key_ring in set(key_rings.values())}
    boxes = sorted(derive_key(b"ring name", key) + seal(key, key_ring) for key_ring, key in ring_keys.items())
    body = [write_fields(circle=letter.circle), *map(join_frames, (letter.changes, letter.records, boxes))]
    return seal_file(
        kind,
        cover,
        body,
        signer,
        seed,
        ring_keys={recipient: ring_keys[key_ring] for recipient, key_ring in key_rings.items()},
    )


def read_letter(body: Sequence[bytes], slot: KeySlot) -> tuple[Letter, dict[Cid, bytes]]:
    """Decode a letter's body.

    Return the letter, and the epoch secrets for the recipient who opened `slot`.
    """
    with errors_as_bad_file():
        fields, changes, records, boxes = body[:4]
        circle = read_fields(fields).text("circle", AUDIENCE_BYTES)
        ring_name = derive_key(b"ring name", slot.ring_key)
        [box] = (frame[KEY_BYTES:] for frame in split_frames(boxes) if frame.startswith(ring_name))
    ring = split_evenly(unseal(slot.ring_key, box), CID_BYTES + KEY_BYTES, MAX_CHANGES)
    secrets = {Cid(pair[:CID_BYTES]): pair[CID_BYTES:] for pair in ring}
    return Letter(circle, split_frames(changes), split_frames(records)), secrets


def write_pack(pack: Pack) -> list[bytes]:
    erasures = b"".join(record + key for record, key in sorted(pack.erasures.items()))
    return [erasures, *(block for pair in pack.records for block in pair)]


def read_pack(body: Sequence[bytes]) -> Pack:
    if len(body) % 2 == 0:
        raise BadFile("a frame of the pack is missing")
    erasures = split_evenly(body[0], 2 * CID_BYTES, MAX_PACK_ERASURES)
    records = list(zip(body[1::2], body[2::2], strict=True))
    return Pack(records, {Cid(pair[:CID_BYTES]): Cid(pair[CID_BYTES:]) for pair in erasures})


def write_message(message: MessageBody) -> bytes:
    match message:
        case MailboxReceipt(seen, refused, leaves, last, damaged, agent, confirmations):
            return write_fields(
                seen=seen,
                refused=refused,
                leaves=[*map(CidLink, leaves)],
                last=last,
                damaged=damaged,
                agent=agent or (),
                parcels=confirmations,
            )
        case Knock(name, proof, device_record):
            return write_fields(name=name, proof=proof, device=device_record)
        case Refusal(circle, knock, state):
            return write_fields(circle=circle, knock=knock, state=state.value)


def read_message(kind: FileKind, cover: Cover, body: Sequence[bytes]) -> MessageBody:
    """Decode the body of a receipt, a refusal or a knock (a join request).

    For a knock, also verify the proof that the guest has the invitation link.
    """
    with errors_as_bad_file():
        [fields] = map(read_fields, body[:1])
        if kind is FileKind.RECEIPT:
            return MailboxReceipt(
                fields.texts("seen", MAX_FILE_NAMES, MAX_NAME_BYTES),
                fields.authors("refused", MAX_CHANGES),
                fields.records("leaves", MAX_CHANGES),
                fields.texts("last", MAX_FILE_NAMES, MAX_NAME_BYTES),
                fields.texts("damaged", MAX_FILE_NAMES, MAX_NAME_BYTES),
                fields.optional_text("agent", 64),
                fields.authors("parcels", MAX_FILE_NAMES),  # A hash has the size of a key.
            )
        if kind in REFUSAL_KINDS.values():
            state = JoinState(fields.integer("state", 0, 255))
            if REFUSAL_KINDS.get(state) is not kind:
                raise BadFile("state: no refusal")
            return Refusal(fields.text("circle", AUDIENCE_BYTES), fields.text("knock", MAX_NAME_BYTES), state)
        proof = fields.bytes("proof", SIGNATURE_BYTES)
        record = fields.bytes("device", 1, CHANGE_BYTES)
        guest = cover.author, cover.device
        if verify_device_record(record) != guest or not proves_link(
            cover.secret, derive_key(b"guest", *guest), proof
        ):
            raise BadFile("the guest has not proved the link")
        return Knock(read_member_name(fields.text("name", MEMBER_NAME_BYTES, least=0)), proof, record)


def make_knock(link_secret: bytes, name: str, author: AuthorId, device: DeviceId, record: bytes) -> Knock:
    return Knock(member_name(name), link_proof(link_secret, derive_key(b"guest", author, device))[1], record)
