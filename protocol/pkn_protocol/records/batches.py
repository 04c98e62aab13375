"""The field that the records of one act share, such as an import (SPEC, Pages, Batches)."""

from __future__ import annotations

from pkn_protocol.records.model import Record

BATCH_FIELD, BATCH_BYTES = "batch", 8


def batch_of(record: Record) -> bytes | None:
    """Read the field of a version or a `place` record. A malformed one counts as absent."""
    value = record.extra.get(BATCH_FIELD)
    return value if type(value) is bytes and len(value) == BATCH_BYTES else None
