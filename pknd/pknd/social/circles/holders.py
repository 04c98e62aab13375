"""Lookup of the members who have a copy of each file in the user's circles."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection
from typing import NamedTuple

from pkn_protocol.records.ids import AuthorId
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.circle_contents import Content, Copies, files_in, stated_copies


class KeptFile(NamedTuple):
    """A file shared in a circle, the circle's members, and the devices that have a copy."""

    content: Content
    members: frozenset[AuthorId]
    copies: Copies

    @property
    def holders(self) -> set[AuthorId]:
        return {member for member, _ in self.copies} - {self.content.author}


def kept_files(
    db: sqlite3.Connection, view: PeopleView, circles: Collection[str], *, now: int
) -> list[KeptFile]:
    stated, members = stated_copies(db, now=now), {one: view.members(one) for one in circles}
    return [
        KeptFile(one, members[one.circle], present_copies(stated.get(one.id, {}), members[one.circle], view))
        for one in files_in(db, circles)
    ]


def present_copies(copies: Copies, members: Collection[AuthorId], view: PeopleView) -> Copies:
    """Filter out the copies on removed devices and on the devices of former members."""
    return {one: time for one, time in copies.items() if one[0] in members and one not in view.removed}
