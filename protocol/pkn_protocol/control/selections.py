"""Shapes for acting on many items by one plan."""

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.work import Work
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class SelectionRequest:
    """A request to move, share or tag the `items` with these references, or all that match `conditions`.

    It either changes tags, as `TagRequest` does, or gives the items a `folder`, an `audience` or both.
    `ReadersRequest` explains `kind`, `keep`, `others`, `signatures` and `confirmed`. Items that are as
    requested already are left alone, so an interrupted request can be repeated.
    """

    items: tuple[str, ...] = ()
    conditions: tuple[str, ...] = ()
    """Filters, as in `ListFilter`. They give more readers only what moving the items' folder would."""
    add: tuple[str, ...] = ()
    remove: tuple[str, ...] = ()
    clear: bool = False
    folder: str | None = None
    audience: str | None = None
    kind: Kind | None = None
    keep: bool = False
    others: bool = False
    signatures: bool = False
    dry_run: bool = False
    confirmed: bool = False
    shown: str | None = None
    """The token `SelectionChanged.shown` from a dry run. Nothing changes if the plan differs by now."""


@dataclass(frozen=True, slots=True)
class RenameTagRequest:
    """A request to rename the tag `old`, with those nested below it, or to merge it into `new`.

    It changes the user's own items, her teams' items that she may edit, and her tags on all others. It also
    holds for files that she imports later. `SelectionRequest` explains `shown`.
    """

    old: str
    new: str
    dry_run: bool = False
    shown: str | None = None


@dataclass(frozen=True, slots=True)
class SelectedItem:
    """An item that an act changes. After a change of readers, `item` is its new id."""

    item: str
    title: str


@dataclass(frozen=True, slots=True)
class SelectionChanged:
    """The result of an act on a selection, or the plan of a dry run. `plan` has it in sentences."""

    plan: tuple[str, ...] = ()
    changed: tuple[SelectedItem, ...] = ()
    unchanged: int = 0
    """The number of items that were as requested already."""
    staying: tuple[UnmovedItem, ...] = ()
    """The items that a filter matches and the act leaves out, each with the reason."""
    failed: tuple[UnmovedItem, ...] = ()
    """The items that were named or planned, and cannot be changed."""
    shown: str = ""
    erases: bool = False
    new_readers: tuple[str, ...] = ()
    """See `ReadersChanged`, which explains `erases` too."""
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class RestoreSelectionRequest:
    """A request to bring many items back from the trash.

    It selects them by `items`, `paths`, `last_import`, `conditions`, or `folder` and `circle`, as a
    `RetractRequest` does. `RestoreRequest` explains `private`, and `SelectionRequest` the rest.
    """

    items: tuple[str, ...] = ()
    paths: tuple[str, ...] = ()
    last_import: bool = False
    conditions: tuple[str, ...] = ()
    folder: str | None = None
    circle: str | None = None
    private: bool = False
    dry_run: bool = False
    confirmed: bool = False
    shown: str | None = None


RESTORE_SELECTION = Work(
    "POST /v1/trash/restore", RestoreSelectionRequest, SelectionChanged, "Restore many items", large=True
)
CHANGE_SELECTION = Work(
    "POST /v1/selection", SelectionRequest, SelectionChanged, "Move, share or tag many items", large=True
)
RENAME_TAG = Work("POST /v1/tags/rename", RenameTagRequest, SelectionChanged, "Rename or merge a tag")
