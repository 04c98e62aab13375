"""The friends' latest notes and their folders, for Home and People."""

import math
from collections.abc import Sequence
from typing import NamedTuple

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.people import Person
from pkn_protocol.control.summaries import ItemSummary, ListFilter
from pkn_protocol.records.folder_names import readable_name
from pknd.frontends.web.common.trees import TreeRoot
from pknd.frontends.web.context import KnownPeople, WebContext

_MAX_FRIENDS = 6
_MAX_NOTES = 6
_MIN_NOTES_PER_FRIEND = 2
_MAX_FOLDERS_PER_FRIEND = 8


class FolderLink(NamedTuple):
    name: str
    address: str
    items: int


class FriendFolders(NamedTuple):
    """A friend's largest top folders. `more` counts the others."""

    friend: Person
    folders: list[FolderLink]
    more: int


async def recent_friends(context: WebContext, known_people: KnownPeople) -> list[Person]:
    """List the friends who have notes here, beginning with the one who wrote last."""
    friends = (known_people[friend] for friend in await context.social.people.friends_by_last_note())
    return [friend for friend in friends if friend and friend.items][:_MAX_FRIENDS]


async def newest_notes(context: WebContext, friends: Sequence[Person]) -> list[ItemSummary]:
    """List the friends' latest notes outside of teams. One friend's import does not hide the others."""
    if not friends:
        return []
    limit = max(_MIN_NOTES_PER_FRIEND, math.ceil(_MAX_NOTES / len(friends)))
    audiences = ("trusted", "public") if context.items.collections.circle_names() else (None,)
    notes: list[ItemSummary] = []
    for friend in friends:
        friend_notes: list[ItemSummary] = []
        for audience in audiences:
            list_filter = ListFilter(author=friend.id, audience=audience, limit=limit, attachments=False)
            friend_notes += (await context.items.service.list_items(list_filter)).items
        notes += _newest(friend_notes, limit)
    return _newest(notes, _MAX_NOTES)


async def top_folders(context: WebContext, friends: Sequence[Person]) -> list[FriendFolders]:
    """List the top folders of each friend who has folders outside of teams."""
    rows = []
    for friend in friends:
        request = TreeRequest(author=friend.id, depth=1, limit=1)
        tree = await context.items.collections.tree(request, include_circles=False)
        largest = sorted(tree.folders, key=lambda folder: -folder.items)[:_MAX_FOLDERS_PER_FRIEND]
        root = TreeRoot(author=friend.id)
        links = [
            FolderLink(
                folder.title or readable_name(folder.path.strip("/")), root.address(folder.path), folder.items
            )
            for folder in sorted(largest, key=lambda folder: folder.order)
        ]
        if links:
            rows.append(FriendFolders(friend, links, len(tree.folders) - len(links)))
    return rows


def _newest(notes: list[ItemSummary], limit: int) -> list[ItemSummary]:
    return sorted(notes, key=lambda note: -note.time)[:limit]
