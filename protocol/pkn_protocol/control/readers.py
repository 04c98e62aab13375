"""Shapes for changing the audience of an item, or of a circle's folder."""

from __future__ import annotations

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
    """A request to change an item's audience. A new item for `audience` replaces the item.

    With `keep` the new item is a copy, and the old one stays. `kind` and `folder` are those of the new item.
    `confirmed` is needed for more readers, and for deleting old versions or comments.
    """

    audience: str
    kind: Kind | None = None
    folder: str | None = None
    keep: bool = False
    dry_run: bool = False
    confirmed: bool = False
    others: bool = False
    """An admin who moves other people's work into another circle agrees to erase it in the old one."""
    circle: str | None = None
    """If it is set, the reference in the route is the path of a folder in this circle."""
    signatures: bool = False
    """Signatures and comments go into a section, even if some of its members could not read them before."""


@dataclass(frozen=True, slots=True)
class ReadersChanged:
    """The result of changing an audience, or of a dry run.

    `plan` says in sentences what happens. `published` is the new item. It is null after a dry run, and for a
    folder.
    """

    plan: tuple[str, ...]
    published: Published | None = None
    erases: bool = False
    """The plan erases other people's work."""
    moved: tuple[Published, ...] = ()
    """The new items of a folder."""
    left: tuple[UnmovedItem, ...] = ()
    """The items of a folder that stay where they were."""
    losses: Losses | None = None
    """The things that are deleted in the old audience."""
    new_readers: tuple[str, ...] = ()
    """Names of the members who could not read the signatures and comments, and need `signatures`."""
    pages: int | None = None
    """The number of a folder's items that the plan moves, copies or updates."""
    updates: int = 0
    """The number of these items that update an earlier copy."""


CHANGE_READERS = Route(
    "POST /v1/items/{item}/readers", ReadersRequest, ReadersChanged, "Change the readers", slow=True
)
MAKE_PRIVATE = Work("POST /v1/readable/private", NOTHING, Readable, "Make all items for `trusted` private")
