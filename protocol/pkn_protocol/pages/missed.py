"""Edits written without knowledge of an erasure or a move, and their bases (SPEC, Pages, Levels)."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import NamedTuple

from pkn_protocol.pages.history import VersionHistory
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId


class MissedEdit(NamedTuple):
    """An edit that missed an erasure or a move. `head` is its newest version."""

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
    """Find the user's missed edits that this device signed, and so has to turn into drafts.

    `surviving_ancestors` are the versions that the surviving text follows.
    """
    own_versions = sorted((cid for cid in missed if history.versions[cid].author == me), key=history.sort_key)
    for head in history.newest(own_versions):
        if history.versions[head].by == device:
            ancestors = history.upto([head])
            bases = sorted(
                history.newest(ancestors & surviving_ancestors), key=history.sort_key, reverse=True
            )
            yield MissedEdit(head, tuple(cid for cid in own_versions if cid in ancestors), tuple(bases))
