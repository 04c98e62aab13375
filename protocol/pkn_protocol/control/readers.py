"""Shapes for changing the audience of an item, or of a folder."""

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.items import Published
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.losses import Losses
from pkn_protocol.control.people import Readable
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.control.work import Work
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class ReadersRequest:
    """A request to change an item's audience, by replacing the item with a new item for `audience`.

    With `keep` the new item is a copy, and the old item stays. `kind` and `folder` apply to the new item.
    `confirmed` is required if the change adds readers, or deletes old versions or comments.
    """

    audience: str
    kind: Kind | None = None
    folder: str | None = None
    keep: bool = False
    dry_run: bool = False
    confirmed: bool = False
    others: bool = False
    """An admin's consent to erasing other people's work in the old circle, when it moves to another."""
    circle: str | None = None
    """The circle of the folder to move. If set, the reference in the route is that folder's path."""
    signatures: bool = False
    """The user's consent to copying signatures and comments into a section with new readers.

    The new readers are members of the section who could not read the signatures and comments before.
    """
    next_file: str | None = None
    """Internal: the path of the item's file. A dry run checks the item as if that were published first."""


@dataclass(frozen=True, slots=True)
class ReadersChanged:
    """The result of changing an audience, or of a dry run.

    `plan` says in sentences what happens. `published` is the new item. `published` is null after a dry run,
    and for a folder.
    """

    plan: tuple[str, ...]
    published: Published | None = None
    erases: bool = False
    """The plan erases other people's work."""
    moved: tuple[Published, ...] = ()
    """The new items that were published for the items of a folder."""
    left: tuple[UnmovedItem, ...] = ()
    """The items of a folder that stay where they were."""
    losses: Losses | None = None
    """The things that are deleted in the old audience."""
    new_readers: tuple[str, ...] = ()
    """The names of the members who could not read the signatures and comments so far.

    These members get them only with `ReadersRequest.signatures`.
    """
    pages: int | None = None
    """The number of a folder's items that the plan moves, copies or updates."""
    updates: int = 0
    """The number of items among `pages` that update an earlier copy."""


@dataclass(frozen=True, slots=True)
class FolderReadersRequest:
    """A request to give the user's own items in a folder another audience. Items of teams stay as they are.

    `folder` is a folder of the user's tree. If the tree has no such folder, the absolute `path` names an
    imported folder on disk. `confirmed` is required if the change adds readers, or deletes old versions or
    comments.
    """

    audience: str
    folder: str | None = None
    path: str | None = None
    dry_run: bool = False
    confirmed: bool = False
    shown: str | None = None
    """The token `FolderReadersChanged.shown` from a dry run. Nothing changes if the plan differs by now."""


@dataclass(frozen=True, slots=True)
class FolderReadersChanged:
    """The result of changing a folder's audience, or the plan of a dry run.

    `plan` says in sentences what happens. `titles` names the items that get the new readers.
    """

    plan: tuple[str, ...]
    titles: tuple[str, ...] = ()
    staying: tuple[UnmovedItem, ...] = ()
    """The items that keep their readers by the plan, such as drafts, each with the reason."""
    failed: tuple[UnmovedItem, ...] = ()
    """The items that were to get the new readers, and did not."""
    folders: tuple[str, ...] = ()
    """The folders on disk whose later files get the new readers."""
    shown: str = ""
    warnings: tuple[str, ...] = ()
    """The passwords and hidden content that a script has shared."""


@dataclass(frozen=True, slots=True)
class RestoreRequest:
    """A request to bring an item back from the trash.

    An item that its readers have lost gets them again, which needs `confirmed`. With `private` it comes back
    for the user alone.
    """

    dry_run: bool = False
    confirmed: bool = False
    private: bool = False


@dataclass(frozen=True, slots=True)
class Restored:
    """The result of restoring an item, or of a dry run, which has no `published`.

    `plan` says in sentences who will read the item. It is empty if nobody gets to read it anew.
    """

    plan: tuple[str, ...] = ()
    published: Published | None = None


RESTORE = Route(
    "POST /v1/items/{item}/restore", RestoreRequest, Restored, "Bring it back from the trash", slow=True
)
FOLDER_READERS = Work(
    "POST /v1/readers/folder", FolderReadersRequest, FolderReadersChanged, "Change a folder's readers"
)
CHANGE_READERS = Route(
    "POST /v1/items/{item}/readers", ReadersRequest, ReadersChanged, "Change the readers", slow=True
)
MAKE_PRIVATE = Work("POST /v1/readable/private", NOTHING, Readable, "Make all items for `trusted` private")
