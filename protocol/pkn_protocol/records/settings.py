"""A person's own state as `setting` records: of each key the last one counts (SPEC, Devices, Own state)."""

from __future__ import annotations

from pkn_protocol.records.codec import sign_record
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record, Setting
from pkn_protocol.records.signing import SigningKey
from pkn_protocol.values import value_class

UNSET = b""
TRUST, PETNAME, ADDRESS, CONFIG = "trust", "petname", "address", "config"
_AUDIENCE = "private"


@value_class
class OwnSetting:
    """A `setting` record. Its key is a topic, a slash and a name."""

    record: Record
    key: str
    value: bytes

    @property
    def topic(self) -> str:
        return self.key.partition("/")[0]

    @property
    def name(self) -> str:
        return self.key.partition("/")[2]

    def follows(self, other: OwnSetting | None) -> bool:
        """Tell whether this one takes the place of another one with the same key."""
        return other is None or (self.record.time, self.record.id) > (other.record.time, other.record.id)


def own_setting(record: Record, author: AuthorId) -> OwnSetting | None:
    """Read a record as a part of a person's own state; None if it is something else."""
    body = record.body
    if (
        isinstance(body, Setting)
        and record.understood
        and (record.author, record.audience) == (author, _AUDIENCE)
    ):
        return OwnSetting(record, body.key, body.value)
    return None


def sign_setting(
    key: str, value: bytes, *, author: AuthorId, device_key: SigningKey, time: int, after: OwnSetting | None
) -> OwnSetting:
    """Sign a value. It follows the one that it was changed from, also where that one's clock was ahead."""
    record = sign_record(
        author=author,
        key=device_key,
        time=time if after is None else max(time, after.record.time + 1),
        kind="setting",
        body=Setting(key, value),
        audience=_AUDIENCE,
    )
    return OwnSetting(record, key, value)
