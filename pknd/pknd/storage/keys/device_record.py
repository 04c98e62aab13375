"""The record that binds this device to its author. It is saved beside the keys, to outlive the database."""

from pathlib import Path

from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.codec import RecordError, decode_record, verify_record
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.model import Device, Record
from pkn_system import presence
from pknd.storage.keys.secrets import write_private

_FILE_NAME = "device.record"


def save_device_record(folder: Path, block: bytes) -> None:
    """Write the device record beside the keys, unless the same record is already there."""
    path = folder / _FILE_NAME
    if not presence.exists(path) or path.read_bytes() != block:
        write_private(path, block)


def read_device_record(folder: Path, author: AuthorId, device: DeviceId) -> Record | None:
    """Read the saved device record. Return None if it is missing, damaged or another device's."""
    try:
        record = decode_record((folder / _FILE_NAME).read_bytes())
        verify_record(record)
    except OSError, RecordError, BadEncoding:
        return None
    is_for_this_device = isinstance(record.body, Device) and record.body.device == device
    return record if is_for_this_device and record.author == author else None
