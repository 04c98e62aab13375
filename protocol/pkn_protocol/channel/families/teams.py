"""Encoding of the messages that carry the membership changes and keys of circles with several admins."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import KIB, Row, Stage, Table, blocks, flag, links, listed
from pkn_protocol.records.bodies import BOX_BYTES, TAG_BYTES
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.fields import Fields, checked_bytes, checked_list, checked_record
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import AUDIENCE_BYTES


def _read_pull_message(fields: Fields) -> m.Pull:
    tags = tuple(
        checked_bytes(tag, "tags", TAG_BYTES, TAG_BYTES) for tag in listed(fields, "tags", m.MAX_PROOFS)
    )
    return m.Pull(fields.text("circle", AUDIENCE_BYTES), links(fields, "ids", m.MAX_FETCHED_RECORDS), tags)


def _read_key_box(value: Value) -> tuple[Cid, bytes]:
    change, box = checked_list(value, "keys", 2, 2)
    return checked_record(change, "keys"), checked_bytes(box, "keys", BOX_BYTES, BOX_BYTES)


TEAMS: Table = (
    (
        "changed",
        Row(
            m.Changed,
            KIB,
            Stage.OPEN,
            lambda f: m.Changed(f.text("circle", AUDIENCE_BYTES)),
            lambda x: {"circle": x.circle},
        ),
    ),
    (
        "pull",
        Row(
            m.Pull,
            128 * KIB,
            Stage.OPEN,
            _read_pull_message,
            lambda x: {"circle": x.circle, "ids": list(map(CidLink, x.ids)), "tags": list(x.tags)},
        ),
    ),
    (
        "changes",
        Row(
            m.Changes,
            256 * KIB,
            Stage.OPEN,
            lambda f: m.Changes(
                blocks(f),
                tuple(map(_read_key_box, listed(f, "keys", m.MAX_FETCHED_RECORDS))),
                flag(f, "member"),
                flag(f, "more"),
                flag(f, "refused"),
            ),
            lambda x: {
                "blocks": list(x.blocks),
                "keys": [[CidLink(change), box] for change, box in x.keys],
                "member": x.member,
                "more": x.more,
                "refused": x.refused,
            },
        ),
    ),
)
