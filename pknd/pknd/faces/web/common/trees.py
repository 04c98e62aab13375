"""The open branch of a collection, with the names and addresses that its templates need."""

from __future__ import annotations

import posixpath
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, quote, urlencode

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.records.ids import cid_text, did_key
from pkn_protocol.records.paths import TOP, names_in, path_problem, typed_path
from pknd.base.errors import DomainError
from pknd.faces.web.face import Face, Near, field
from pknd.library.reading.collections import Branch
from pknd.storage.store.records.trees import Child, Folder, FolderEntry

SIDEBAR_ROWS = 50
"""Items and subfolders of one level beside a text. The folder's own view has all."""
_MAX_SIBLINGS = 1000


class Root(NamedTuple):
    """The tree of a circle or of another person, or else the user's own."""

    circle: str | None = None
    author: str | None = None

    @property
    def query(self) -> str:
        return _query(self)

    def address(self, path: str = TOP) -> str:
        # Paths stand in the query, where no browser shortens them.
        if path != TOP:
            return f"/folder?{self.query}{'&' if any(self) else ''}path={quote(path)}"
        if self.circle is not None:
            return "/circle?name=" + self.query.partition("=")[2]
        return "/mine" if self.author is None else f"/people/{self.author}"


@lru_cache(maxsize=256)
def _query(root: Root) -> str:
    return urlencode({name: value for name, value in root._asdict().items() if value})


class TreeView:
    rows = SIDEBAR_ROWS

    def __init__(self, branch: Branch, near: Near) -> None:
        self.levels, self.circle, self._near = branch.levels, branch.circle, near
        self.folder = branch.levels[-1]
        self.is_writable = not branch.is_read_only
        if branch.circle is not None:
            self.name, self.root, self.query = branch.circle, Root(branch.circle), Root(branch.circle).query
        else:
            by = near.by_id(branch.author or "", "somebody", claimed=False)
            self.name, self.query = "My notes" if by.own else by.name, Root(author=by.id).query
            self.root, self.is_writable = Root(author=None if by.own else by.id), by.own

    def address(self, path: str = TOP) -> str:
        return self.root.address(path)

    def write_address(self, title: str = "") -> str:
        values = {"to": self.circle, "folder": self.folder.path[1:], "title": title, "draft": "new"}
        return "/write?" + urlencode({name: value for name, value in values.items() if value})

    def is_front(self, item: str) -> bool:
        return any(one.is_front and cid_text(one.item) == item for one in self.folder.entries[:1])

    @staticmethod
    def is_folder(child: Child) -> bool:
        return isinstance(child, Folder)

    @staticmethod
    def key_of(child: Child) -> str:
        """Name an item or a folder as a move does."""
        return child.path + "/" if isinstance(child, Folder) else cid_text(child.item)

    def owner_of(self, entry: FolderEntry) -> str:
        return self._near.by_id(did_key(entry.owner), "somebody", claimed=False).name


def with_destination(form: Mapping[str, Any]) -> dict[str, Any]:
    """Spell out the place that was chosen in the tree of Move. Only a folder's form has a `name`."""
    if not (place := dict(parse_qsl(field(form, "place")))):
        return dict(form)
    path = typed_path(f"{place.get('path', '')}/{field(form, 'new')}")
    return {**form, "to": place.get("to", ""), "parent" if "name" in form else "folder": path}


async def folder_meant(face: Face, circle: str | None, typed: str) -> str:
    """Find the team's folder that a user typed as the tree shows it: by titles, and in any letter case.

    Raises:
        DomainError: it is a section's name. The tree shows those like folders, but they have fewer readers.
    """
    collections, path = face.library.collections, typed_path(typed)
    if circle is None or circle not in collections.circle_names() or path == TOP or path_problem(path):
        return typed
    found = TOP
    for name in names_in(path):
        [level] = await collections.list_folders([TreeRequest(circle, folder=found, limit=_MAX_SIBLINGS)])
        below = [one for one in level.children if isinstance(one, Folder)] if level else []
        found = posixpath.join(found, name)
        if all(one.path != found for one in below):
            alike = [
                one.path
                for one in below
                if name.casefold() in (one.label.casefold(), posixpath.basename(one.path).casefold())
            ]
            if not alike and posixpath.dirname(found) == TOP:
                _check_is_no_section(face, circle, name)
            found = alike[0] if len(alike) == 1 else found
    return found


def _check_is_no_section(face: Face, team: str, name: str) -> None:
    sections = next((one.sections for one in face.library.collections.teams() if one.name == team), ())
    if name.casefold() in map(str.casefold, sections):
        raise DomainError(
            ErrorCode.CONFLICT,
            f"“{name}” is a restricted section, but everyone in {team} could read a folder of that name",
            "choose the section itself or another folder, or first make this one with “New folder”",
        )


async def tree_around(face: Face, item: ItemDetail, near: Near) -> TreeView | None:
    branch = await face.library.collections.branch_of(item.id, limit=SIDEBAR_ROWS)
    return None if branch is None else TreeView(branch, near)
