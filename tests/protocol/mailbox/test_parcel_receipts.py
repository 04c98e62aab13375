"""No member crowds another's parcel out of a receipt, or confirms it for its reader."""

from dataclasses import replace

from pkn_protocol.mailbox.bodies import MailboxReceipt
from pkn_protocol.mailbox.catalogue import CatalogueEntry, FileStatus
from pkn_protocol.mailbox.files import MAX_FILE_NAMES, FileKind
from pkn_protocol.mailbox.parcels import Inbox, Outbox, ParcelState
from pkn_protocol.mailbox.snapshot import LocalRecord, MailboxSnapshot
from tests.protocol.mailbox.parcel_lives import ParcelLife
from tests.protocol.mailbox.post import Personal


def open_entry(life, kind, signer, **fields):
    cover = signer.membership().make_cover()
    return CatalogueEntry(life.new_name(kind), kind, 1, life.now, FileStatus.OPEN, cover=cover, **fields)


def test_a_member_with_countless_parcels_leaves_room_in_the_receipt_for_the_others():
    life = ParcelLife(2)
    anna, bruno, carla = life.machines[:3]
    last_hash = b"\xff" * 32
    parcels = [open_entry(life, FileKind.PARCEL, carla, confirmation=last_hash)]
    brunos = open_entry(life, FileKind.PARCEL, bruno)
    parcels += [
        replace(brunos, name=life.new_name(FileKind.PARCEL), confirmation=number.to_bytes(32))
        for number in range(MAX_FILE_NAMES)
    ]
    snapshot = MailboxSnapshot(anna.membership(), {parcel.name: parcel for parcel in parcels})
    confirmations = Inbox(snapshot, ParcelState(anna.device)).confirmations()
    assert last_hash in confirmations and len(confirmations) == MAX_FILE_NAMES


def test_only_the_readers_own_receipt_delivers():
    life = ParcelLife(2)
    anna, bruno, carla = life.machines[:3]
    life.calm()
    note = Personal(life.new_id(), anna.me, bruno.me)
    anna.post.take([note])
    anna.round()
    [parcel] = anna.shelf().own_files(FileKind.PARCEL)
    state = ParcelState(anna.device, {bruno.me: {note.id: LocalRecord(b"", 1, True)}})
    message = MailboxReceipt(confirmations=(parcel.entry.confirmation,))
    for signer, delivered in ((carla, set()), (bruno, {note.id})):
        receipt = open_entry(life, FileKind.RECEIPT, signer, message=message)
        snapshot = MailboxSnapshot(anna.membership(), {parcel.name: parcel.entry, receipt.name: receipt})
        assert Outbox(snapshot, state).delivered_records() == delivered
