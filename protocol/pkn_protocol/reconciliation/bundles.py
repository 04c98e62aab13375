"""Splitting of the record ids that two peers compare into messages of bounded size.

This serves the second level of a comparison, which looks at the ids in the rows that differ.
"""

from collections.abc import Iterable, Iterator, Sequence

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
from pkn_protocol.chunks import split_bytes
from pkn_protocol.reconciliation.rows import NAME_BYTES

_PART_OVERHEAD_BYTES, _BYTES_PER_PERIOD = 48, 5
"""The most bytes that a part takes besides its data, and that each period of a group takes."""
_NAMES_PER_MESSAGE = 16_384
"""Limit on the row names (hash prefixes) in one message. They take 64 KiB, and leave room for groups."""


def groups_messages(
    number: int, names: bytes, groups: Sequence[Group], rest: Sequence[Part]
) -> Iterator[Groups | Parts]:
    """Yield the `Groups` messages with `names` and `groups`, then `Parts` messages with `rest`."""
    *full_chunks, last_chunk = split_bytes(names, _NAMES_PER_MESSAGE * NAME_BYTES) or [b""]
    for chunk in full_chunks:
        yield Groups(number, chunk, (), more=True)
    for bundle, has_more_bundles in _split_into_bundles(groups):
        yield Groups(number, last_chunk, tuple(bundle), more=has_more_bundles or bool(rest))
        last_chunk = b""
    if rest:
        yield from parts_messages(number, rest)


def parts_messages(number: int, parts: Iterable[Part]) -> Iterator[Parts]:
    for bundle, has_more_bundles in _split_into_bundles(parts):
        yield Parts(number, tuple(bundle), has_more_bundles)


def asks_messages(number: int, asks: Sequence[IdsAsk]) -> Iterator[MoreIds]:
    """Yield the `MoreIds` messages that carry requests for the ids of groups."""
    for start in range(0, len(asks), MAX_PARTS):
        yield MoreIds(number, tuple(asks[start : start + MAX_PARTS]), more=start + MAX_PARTS < len(asks))


def lacks_messages(number: int, groups: Sequence[Part], rows: Sequence[RowIds]) -> Iterator[Lacks]:
    """Yield the `Lacks` messages that tell the initiator which ids it is missing."""
    parts: list[Part | RowIds] = [*groups, *rows]
    for bundle, has_more_bundles in _split_into_bundles(parts):
        yield Lacks(
            number,
            tuple(part for part in bundle if isinstance(part, Part)),
            tuple(part for part in bundle if isinstance(part, RowIds)),
            has_more_bundles,
        )


def _split_into_bundles[T: Group | Part | RowIds](parts: Iterable[T]) -> Iterator[tuple[list[T], bool]]:
    """Split `parts` into lists that each fit into one message.

    Yield each list with a flag that says whether more lists follow. Without parts, yield one empty list.
    """
    bundle: list[T] = []
    bytes_left = MAX_DATA_BYTES
    for part in parts:
        periods = len(part.periods) if isinstance(part, Group) else 0
        size = len(part.data) + _PART_OVERHEAD_BYTES + periods * _BYTES_PER_PERIOD
        if bundle and (size > bytes_left or len(bundle) >= MAX_PARTS):
            yield bundle, True
            bundle = []
            bytes_left = MAX_DATA_BYTES
        bundle.append(part)
        bytes_left -= size
    yield bundle, False
