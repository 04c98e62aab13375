"""Splitting of a comparison's second level, the ids of differing rows, into messages of bounded size."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import TypeVar

from pkn_protocol.channel.messages import (
    MAX_DATA_BYTES,
    MAX_PARTS,
    Group,
    Groups,
    IdsAsk,
    Lacks,
    MoreIds,
    Part,
    Parts,
    RowIds,
)
from pkn_protocol.reconciliation.rows import NAME_BYTES
from pkn_protocol.reconciliation.short_ids import cut

_T = TypeVar("_T", bound=Group | Part | RowIds)
_ENVELOPE_BYTES, _PERIOD_BYTES = 48, 5
"""The maximum overhead of a part besides its data, and of each period in a group."""
_NAMES_PER_MESSAGE = 16_384
"""So many row names take 64 KiB, which fit into a message beside the groups."""


def groups_messages(
    number: int, names: bytes, groups: Sequence[Group], rest: Sequence[Part]
) -> Iterator[Groups | Parts]:
    """Yield `Groups` messages with the row names and groups, then `Parts` messages with the `rest`."""
    *full_chunks, last_chunk = cut(names, _NAMES_PER_MESSAGE * NAME_BYTES) or [b""]
    for chunk in full_chunks:
        yield Groups(number, chunk, (), more=True)
    for bundle, more in _split_into_bundles(groups):
        yield Groups(number, last_chunk, tuple(bundle), more=more or bool(rest))
        last_chunk = b""
    if rest:
        yield from parts_messages(number, rest)


def parts_messages(number: int, parts: Iterable[Part]) -> Iterator[Parts]:
    for bundle, more in _split_into_bundles(parts):
        yield Parts(number, tuple(bundle), more)


def asks_messages(number: int, asks: Sequence[IdsAsk]) -> Iterator[MoreIds]:
    """Yield the `MoreIds` messages that carry requests for the ids of groups."""
    for start in range(0, len(asks), MAX_PARTS):
        yield MoreIds(number, tuple(asks[start : start + MAX_PARTS]), more=start + MAX_PARTS < len(asks))


def lacks_messages(number: int, groups: Sequence[Part], rows: Sequence[RowIds]) -> Iterator[Lacks]:
    """Yield the `Lacks` messages that tell the initiator which ids it is missing."""
    parts: list[Part | RowIds] = [*groups, *rows]
    for bundle, more in _split_into_bundles(parts):
        yield Lacks(
            number,
            tuple(part for part in bundle if isinstance(part, Part)),
            tuple(part for part in bundle if isinstance(part, RowIds)),
            more,
        )


def _split_into_bundles(parts: Iterable[_T]) -> Iterator[tuple[list[_T], bool]]:
    """Yield the parts for each message, and whether more follow. Yield at least one list, even if empty."""
    bundle: list[_T] = []
    bytes_left = MAX_DATA_BYTES
    for part in parts:
        periods = len(part.periods) if isinstance(part, Group) else 0
        size = len(part.data) + _ENVELOPE_BYTES + periods * _PERIOD_BYTES
        if bundle and (size > bytes_left or len(bundle) >= MAX_PARTS):
            yield bundle, True
            bundle = []
            bytes_left = MAX_DATA_BYTES
        bundle.append(part)
        bytes_left -= size
    yield bundle, False
