"""Shapes of `/v1/devices/{device}/remove`. Times are in ms since the epoch."""

from __future__ import annotations

from dataclasses import field

from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class RemoveDeviceRequest:
    """`since`: when the device was lost. Its records that are dated later become invalid. So do those that
    arrived later, unless `by_date`.

    `as_of` comes from a dry run: records that arrived after it were not shown, and become invalid. `force`:
    also if records may be missing here. `words`: the recovery words, where the secret is off the disk.
    """

    since: int | None = None
    by_date: bool = False
    dry_run: bool = False
    as_of: int | None = None
    force: bool = False
    words: str | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class SignedRecord:
    """Something that the device wrote. `time` is what it claims, `received` when it arrived here."""

    id: str
    kind: str
    title: str
    time: int
    received: int


@dataclass(frozen=True, slots=True)
class RemovedDevice:
    """`kept` and `deleted` count the device's versions, remarks, retractions, vouches and profiles. The lists
    have those that arrived last. `trusted`: the people who get the new keys; empty in a dry run."""

    id: str
    name: str
    as_of: int
    kept: int
    deleted: int
    last_kept: tuple[SignedRecord, ...]
    last_deleted: tuple[SignedRecord, ...]
    dry_run: bool
    trusted: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()


REMOVE_DEVICE = Route(
    "POST /v1/devices/{device}/remove", RemoveDeviceRequest, RemovedDevice, "Remove a machine", slow=True
)
