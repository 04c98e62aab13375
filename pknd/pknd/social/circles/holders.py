"""Lookup of the members who have a copy of each file in the user's circles."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection
from typing import NamedTuple

from pkn_protocol.records.ids import AuthorId
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.circle_contents import (
    CircleContent,
    CopyHolders,
    list_circle_files,
    read_copy_holders,
)


class KeptFile(NamedTuple):
    """A file shared in a circle, the circle's members, and the devices that have a copy."""

    content: CircleContent
    members: frozenset[AuthorId]
    copies: CopyHolders

    @property
    def holders(self) -> set[AuthorId]:
        return {member for member, _ in self.copies} - {self.content.author}


def kept_files(
    db: sqlite3.Connection, view: PeopleView, circles: Collection[str], *, now: int
) -> list[KeptFile]:
    stated, members = read_copy_holders(db, now=now), {one: view.members(one) for one in circles}
    return [
        KeptFile(one, members[one.circle], present_copies(stated.get(one.id, {}), members[one.circle], view))
        for one in list_circle_files(db, circles)
    ]


def present_copies(copies: CopyHolders, members: Collection[AuthorId], view: PeopleView) -> CopyHolders:
    """Filter out the copies on removed devices and on the devices of former members."""
    return {one: time for one, time in copies.items() if one[0] in members and one not in view.removed}
