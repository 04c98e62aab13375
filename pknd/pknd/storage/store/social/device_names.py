"""Names of the user's devices. They are not in the `device` records, which everybody can read."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import DeviceId
from pknd.storage.store.settings import put_setting

_PREFIX = "device-name:"


def device_names(db: sqlite3.Connection) -> dict[DeviceId, str]:
    rows = db.execute("SELECT key, value FROM setting WHERE key GLOB ?", (_PREFIX + "*",))
    return {DeviceId(bytes.fromhex(key.removeprefix(_PREFIX))): value.decode() for key, value in rows}


def name_device(db: sqlite3.Connection, device: DeviceId, name: str) -> None:
    put_setting(db, _PREFIX + device.hex(), name.encode())
