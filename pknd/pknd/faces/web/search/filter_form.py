"""The lists from which the search page's filters are chosen."""

from __future__ import annotations

from typing import NamedTuple

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.people import Person
from pkn_protocol.records.paths import MAX_FOLDER_DEPTH, TOP, trail, typed_path
from pknd.faces.web.face import Face, KnownPeople
from pknd.faces.web.search.addresses import SearchParams
from pknd.storage.store.records.folders.trees import Folder
from pknd.storage.store.records.items.places import name_sort_key

_MAX_FOLDERS = 200
_AUDIENCES = {"private": "Private notes", "trusted": "Notes for friends", "public": "Public notes"}
_KINDS = {
    "": "Any kind",
    "text": "Pages and notes",
    "file": "Files",
    "question": "Questions",
    "bookmark": "Bookmarks",
}
_REACHES = {"": "Other computers too", "here": "Only this computer"}


class FilterList(NamedTuple):
    """A drop-down list for the URL's parameter `name`. `labels` has the words for each value."""

    name: str
    title: str
    labels: dict[str, str]
    chosen: str | None

    @property
    def options(self) -> list[tuple[str, str]]:
        """The values with their labels. The chosen one is always among them, so the form sends it again."""
        options = list(self.labels.items())
        if self.chosen and self.chosen not in self.labels:
            options.append((self.chosen, self.chosen))
        return options


async def filter_lists(face: Face, params: SearchParams, known_people: KnownPeople) -> list[FilterList]:
    filters = params.filters
    author = chosen_author(params, known_people)
    folders = dict(await _folder_choices(face, params))
    kinds = dict(_KINDS)
    if filters.kind:
        kinds.setdefault(filters.kind, f"{filters.kind.capitalize()}s")
    lists = [
        FilterList("team", "Team", _audience_labels(face, known_people), filters.circle),
        FilterList("folder", "Folder", {"": "Any folder", **folders}, filters.folder),
        FilterList(
            "by", "Person", _people_labels(known_people, author), author.id if author else filters.author
        ),
        FilterList("kind", "Kind", kinds, params.kind_choice),
        FilterList("only", "Where to search", _REACHES, "here" if params.local_only else None),
        FilterList("since", "Time", dict(params.time_choices()), params.since),
    ]
    return [filter_list for filter_list in lists if len(filter_list.options) > 1]


def chosen_author(params: SearchParams, known_people: KnownPeople) -> Person | None:
    author = params.filters.author
    return known_people.me if author == "me" else known_people[author or ""]


def _audience_labels(face: Face, known_people: KnownPeople) -> dict[str, str]:
    teams = face.library.collections.circle_names()
    partners = face.teams_of_two()
    labels = {"": "All teams" if teams else "Everywhere"}
    for team in teams:
        partner = known_people[partners.get(team) or ""]
        labels[team] = f"With {known_people.display_name(partner)}" if partner else f"Team: {team}"
    return labels | _AUDIENCES


def _people_labels(known_people: KnownPeople, author: Person | None) -> dict[str, str]:
    labels = {"": "Any person"}
    for person in known_people.people:
        is_known = person.distance is not None or person.circles or person.former_circles
        if person == known_people.me:
            labels[person.id] = "You"
        elif is_known or person == author:
            labels[person.id] = known_people.display_name(person)
    return labels


async def _folder_choices(face: Face, params: SearchParams) -> list[tuple[str, str]]:
    """List the folders that the search's folder filter offers, as paths and labels.

    These are the top-level folders, and the subfolders of the chosen folder and of each folder above it.
    """
    collections = face.library.collections
    labels = dict[str, str]()
    teams: list[str | None] = [
        name for name in collections.circle_names() if params.filters.circle in (None, name)
    ]
    paths = trail(typed_path(params.filters.folder or TOP))[:MAX_FOLDER_DEPTH]
    tree_requests = [
        TreeRequest(team, folder=path, limit=_MAX_FOLDERS) for team in teams or [None] for path in paths
    ]
    for level in filter(None, await collections.list_folders(tree_requests)):
        labels |= {child.path: child.label for child in level.children if isinstance(child, Folder)}
    labels = {path: path.rpartition("/")[2] for path in paths[1:]} | labels
    full_labels = {path: " / ".join(labels[ancestor] for ancestor in trail(path)[1:][-2:]) for path in labels}
    return sorted(
        full_labels.items(),
        key=lambda pair: [name_sort_key(labels[ancestor]) for ancestor in trail(pair[0])[1:]],
    )
