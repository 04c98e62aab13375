"""The path through a folder tree to the current view, with the names and addresses that templates need."""

from collections.abc import Mapping
from functools import lru_cache
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, quote, urlencode

from pkn_protocol.control.items import ItemDetail
from pkn_protocol.records.ids import cid_text, did_key
from pkn_protocol.records.paths import TOP, typed_path
from pknd.frontends.web.context import KnownPeople, WebContext, form_field
from pknd.items.reading.collections import Branch
from pknd.storage.store.records.folders.trees import Child, Folder, FolderEntry

SIDEBAR_ROWS = 50
"""The most items and subfolders that the sidebar shows of one folder. The folder's own view has all."""


class TreeRoot(NamedTuple):
    """The root of a folder tree, which belongs to a `circle` (a team) or to another person (`author`).

    If both fields are None, the tree is the user's own.
    """

    circle: str | None = None
    author: str | None = None

    @property
    def query(self) -> str:
        return _root_query(self)

    @property
    def questions_address(self) -> str:
        return f"/folder/questions?{self.query}"

    def address(self, path: str = TOP) -> str:
        # Paths stand in the query, where no browser shortens them.
        if path != TOP:
            return f"/folder?{self.query}{'&' if any(self) else ''}path={quote(path)}"
        if self.circle is not None:
            return "/circle?name=" + self.query.partition("=")[2]
        return "/mine" if self.author is None else f"/people/{self.author}"


@lru_cache(maxsize=256)
def _root_query(root: TreeRoot) -> str:
    return urlencode({name: value for name, value in root._asdict().items() if value})


class TreeView:
    """An open folder and the folders above it, for templates."""

    row_limit = SIDEBAR_ROWS

    def __init__(self, branch: Branch, known_people: KnownPeople) -> None:
        self.levels = branch.levels
        self.circle = branch.circle
        self._known_people = known_people
        self.folder = branch.levels[-1]
        self.is_writable = not branch.is_read_only
        if branch.circle is not None:
            self.name = branch.circle
            self.root = TreeRoot(branch.circle)
            self.query = TreeRoot(branch.circle).query
        else:
            owner = known_people.speaker_by_id(branch.author or "", "somebody", claimed=False)
            self.name = "My notes" if owner.own else owner.name
            self.query = TreeRoot(author=owner.id).query
            self.root = TreeRoot(author=None if owner.own else owner.id)
            self.is_writable = owner.own

    def address(self, path: str = TOP) -> str:
        return self.root.address(path)

    def new_page_address(self, title: str = "") -> str:
        values = {"to": self.circle, "folder": self.folder.path[1:], "title": title, "draft": "new"}
        return "/write?" + urlencode({name: value for name, value in values.items() if value})

    def new_question_address(self) -> str:
        return f"{self.new_page_address()}&kind=question&onward=1"

    def is_front_page(self, item: str) -> bool:
        return any(entry.is_front and cid_text(entry.item) == item for entry in self.folder.entries[:1])

    @staticmethod
    def is_folder(child: Child) -> bool:
        return isinstance(child, Folder)

    @staticmethod
    def key_of(child: Child) -> str:
        """Return the id by which a move request names an item or a folder."""
        return child.path + "/" if isinstance(child, Folder) else cid_text(child.item)

    def owner_name(self, entry: FolderEntry) -> str:
        return self._known_people.speaker_by_id(did_key(entry.owner), "somebody", claimed=False).name


def expand_destination(form: Mapping[str, Any]) -> dict[str, Any]:
    """Return the Move form's fields, with its destination (`place`) split into an audience and a path.

    The audience goes into the field `to`. If an item is moved, the path goes into the field `folder`. If a
    folder is moved, the path goes into `parent`. Only a folder's form has the field `name`.
    """
    if not (destination := dict(parse_qsl(form_field(form, "place")))):
        return dict(form)
    path = typed_path(f"{destination.get('path', '')}/{form_field(form, 'new')}")
    return {**form, "to": destination.get("to", ""), "parent" if "name" in form else "folder": path}


async def load_item_tree(context: WebContext, item: ItemDetail, known_people: KnownPeople) -> TreeView | None:
    """Load the folders from a tree's root down to an item. Return None if the item is in no tree."""
    branch = await context.items.collections.branch_of(item.id, limit=SIDEBAR_ROWS)
    return None if branch is None else TreeView(branch, known_people)
