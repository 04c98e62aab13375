"""The changes of a collection as lines of a list. Many like changes by one person make one line."""

from __future__ import annotations

import posixpath
from typing import NamedTuple

from pkn_protocol.control.collections import TreeRequest
from pknd.faces.web.face import Face
from pknd.library.reading.recent_changes import EDITED, MOVED, Change

_BUNDLED = 4
"""So many pages that one person added, moved or deleted are likely one act, such as a folder's move."""


class Line(NamedTuple):
    """`place` has the titles of the folder, and `pages` counts the changes that the line stands for."""

    change: Change
    pages: int
    place: str


class Lines(NamedTuple):
    lines: list[Line]
    has_more: bool


async def recent_lines(
    face: Face, wanted: TreeRequest, *, limit: int, skip: int = 0, since: int | None = None
) -> Lines:
    collections = face.library.collections
    changes = await collections.recent_changes(wanted, since=since, skip=skip, limit=limit)
    groups: dict[object, list[Change]] = {}
    for one in changes.entries:
        is_alone = since is None or one.action == EDITED or one.batch_size
        act = one.action, one.people, one.audience, one.action == MOVED and one.folder.split("/")[1]
        groups.setdefault(one.id if is_alone else act, []).append(one)
    shown: list[tuple[Change, int]] = []
    for group in groups.values():
        if len(group) < _BUNDLED:
            shown += ((one, 1) for one in group)
        else:
            folder = posixpath.commonpath([one.folder for one in group])
            shown.append((group[0]._replace(folder=folder), len(group)))
    times = [change.time for change in changes.entries]
    shown.sort(key=lambda pair: times.index(pair[0].time))
    places = await collections.folder_labels({(one.audience, one.folder) for one, _ in shown})
    return Lines(
        [Line(one, pages, places[one.audience, one.folder]) for one, pages in shown], changes.has_more
    )
