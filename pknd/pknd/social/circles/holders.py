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


class SharedFile(NamedTuple):
    """A file shared in a circle, the circle's members, and the devices that have a copy."""

    content: CircleContent
    members: frozenset[AuthorId]
    copies: CopyHolders

    @property
    def holders(self) -> set[AuthorId]:
        """The members other than the author who have a copy."""
        return {member for member, _ in self.copies} - {self.content.author}


def list_shared_files(
    db: sqlite3.Connection, view: PeopleView, circles: Collection[str], *, now: int
) -> list[SharedFile]:
    reported_copies = read_copy_holders(db, now=now)
    members = {circle: view.members(circle) for circle in circles}
    return [
        SharedFile(
            content,
            members[content.circle],
            valid_copies(reported_copies.get(content.id, {}), members[content.circle], view),
        )
        for content in list_circle_files(db, circles)
    ]


def valid_copies(copies: CopyHolders, members: Collection[AuthorId], view: PeopleView) -> CopyHolders:
    """Filter out the copies on removed devices and on the devices of former members."""
    return {
        holder: time
        for holder, time in copies.items()
        if holder[0] in members and holder not in view.removed_devices
    }
