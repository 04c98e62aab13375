"""Shapes for removing a device by `/v1/devices/{device}/remove`. Times are in ms since the epoch."""

from __future__ import annotations

from dataclasses import field

from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class RemoveDeviceRequest:
    """A request to remove one of the user's devices. `since` is the time at which it was lost.

    Its records that are dated later become invalid. So do those that arrived later, unless `by_date` is set.

    `as_of` comes from a dry run. Records that arrived after it were not shown, and become invalid. `force`
    removes the device even if some of its records may be missing on this computer. `words` are the recovery
    words, which are needed if the identity's secret key is not on the disk.
    """

    since: int | None = None
    by_date: bool = False
    dry_run: bool = False
    as_of: int | None = None
    force: bool = False
    words: str | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class SignedRecord:
    """A record that the device signed. `time` is the time that it claims, `received` when it arrived."""

    id: str
    kind: str
    title: str
    time: int
    received: int


@dataclass(frozen=True, slots=True)
class RemovedDevice:
    """The result of removing a device, or of a dry run.

    `kept` and `deleted` count the device's versions, remarks, retractions, vouches and profiles. `last_kept`
    and `last_deleted` list the ones that arrived last. `trusted` has the people who get the new keys, and is
    empty in a dry run.
    """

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
