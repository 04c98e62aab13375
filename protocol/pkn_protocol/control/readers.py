"""Shapes for giving an item, or a circle's folder, other readers."""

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
    """A new item for `audience` takes the place of the item. With `keep` it is a copy, and the item stays.
    `kind` and `folder` are those of the new item. More readers, and deleting old versions or comments, need
    `confirmed`."""

    audience: str
    kind: Kind | None = None
    folder: str | None = None
    keep: bool = False
    dry_run: bool = False
    confirmed: bool = False
    others: bool = False
    """An admin who moves other people's work into another circle agrees to erase it in the old one."""
    circle: str | None = None
    """With it, the reference is the path of a folder in this circle."""
    signatures: bool = False
    """Signatures and comments go into a section, even if some of its members could not read them before."""


@dataclass(frozen=True, slots=True)
class ReadersChanged:
    """`plan` says in sentences what happens. `published` is null after a dry run, and for a folder."""

    plan: tuple[str, ...]
    published: Published | None = None
    erases: bool = False
    """The plan erases other people's work."""
    moved: tuple[Published, ...] = ()
    """The new items of a folder."""
    left: tuple[UnmovedItem, ...] = ()
    """The items of a folder that stay where they were."""
    losses: Losses | None = None
    """The losses in the old place."""
    new_readers: tuple[str, ...] = ()
    """Names of the members who could not read the signatures and comments, and need `signatures`."""
    pages: int | None = None
    """The number of a folder's items that the plan moves, copies or updates."""
    updates: int = 0
    """The number of those that update an earlier copy."""


CHANGE_READERS = Route(
    "POST /v1/items/{item}/readers", ReadersRequest, ReadersChanged, "Change the readers", slow=True
)
MAKE_PRIVATE = Work("POST /v1/readable/private", NOTHING, Readable, "Make all items for `trusted` private")
