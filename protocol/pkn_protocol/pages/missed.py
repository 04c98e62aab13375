"""The edits that missed an erasure or a move, and the text that each began with (SPEC, Pages, Levels)."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import NamedTuple

from pkn_protocol.pages.history import VersionHistory
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId


class MissedEdit(NamedTuple):
    head: Cid
    versions: tuple[Cid, ...]
    """The writer's missed versions up to `head`."""
    bases: tuple[Cid, ...]
    """The nearest versions before `head` that the surviving text follows too, newest first."""


def find_missed_edits(
    history: VersionHistory,
    missed: Collection[Cid],
    surviving_ancestors: set[Cid],
    me: AuthorId,
    device: DeviceId,
) -> Iterator[MissedEdit]:
    """Find the edits that this device makes drafts of.

    The surviving text follows the versions in `surviving_ancestors`.
    """
    own_versions = sorted((cid for cid in missed if history.versions[cid].author == me), key=history.sort_key)
    for head in history.newest(own_versions):
        if history.versions[head].by == device:
            ancestors = history.upto([head])
            bases = sorted(
                history.newest(ancestors & surviving_ancestors), key=history.sort_key, reverse=True
            )
            yield MissedEdit(head, tuple(cid for cid in own_versions if cid in ancestors), tuple(bases))
