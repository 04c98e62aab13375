"""Shapes for texts by several people: merges, excerpts (cuttings), and the changes between versions."""

from pkn_protocol.control.items import Published, Version, Wait
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class MergeRequest:
    """A request to merge versions of an item.

    `others` are references to the versions to merge. A reference may also name a cutting (an item that was
    cut from this item), or the original that this item was cut from. Without `others`, all current versions
    are merged. `text` is the result of a merge by hand.

    To accept a suggestion, name the suggestion in place of the item or among `others`.
    """

    others: tuple[str, ...] = ()
    text: str | None = None
    title: str | None = None
    path: str | None = None
    """The file that `text` was read from. Its name and origin may say that it is not for these readers."""


@dataclass(frozen=True, slots=True)
class Merged:
    """The result of a merge. `published` is the new version.

    If there are `conflicts`, nothing was written and `published` is null. `text` then has both wordings
    between conflict markers. `merged` has the ids of all merged versions. To finish the merge, send these ids
    as `others` with the finished text.

    `is_based` is false if the common ancestor of the versions is not available. Each difference then has
    conflict markers.
    """

    item: str
    merged: tuple[str, ...]
    conflicts: int = 0
    text: str | None = None
    is_based: bool = True
    published: Published | None = None
    accepted: bool = False
    """Whether the merge accepted a suggestion."""


@dataclass(frozen=True, slots=True)
class CutRequest:
    """A request to make a cutting: the user's own item, made from a part of another item.

    The request has either `path` (absolute) or `text`.

    If the original is encrypted and `audience` is absent, the readers depend on whose item it is. A cutting
    of the user's own item gets that item's readers. A cutting of another person's item is private.

    `widen` is the user's consent to giving the cutting more readers than the user's original has.
    """

    path: str | None = None
    text: str | None = None
    title: str | None = None
    audience: str | None = None
    widen: bool = False


@dataclass(frozen=True, slots=True)
class Changes:
    """The differences between two versions. `diff` is a unified diff, and empty if the text is the same."""

    item: str
    before: Version
    after: Version
    diff: str
    tags_added: tuple[str, ...] = ()
    tags_removed: tuple[str, ...] = ()
    moved_to: str | None = None
    """The folder of the later version, if it differs from the folder of the earlier version."""


@dataclass(frozen=True, slots=True)
class Dropped:
    """The result of deleting an item's old versions.

    `versions` counts the deleted versions. `warnings` say what stays.
    """

    item: str
    versions: int
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class DropPlan:
    """A preview of deleting an item's old versions.

    `warnings` name what would be deleted too: attachments or their old versions, and for a question the
    notes that came with answers, and the copies of them that the asker kept.
    """

    warnings: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Comparison(Wait):
    """The parameters for comparing two versions.

    `before` and `after` are numbers or references of versions. The default is the last change.
    """

    before: str | None = None
    after: str | None = None
    fetch: bool = True
    """Whether peers may be asked for what is missing or out of date here."""


MERGE = Route(
    "POST /v1/items/{item}/merge", MergeRequest, Merged, "Merge", parameters=Wait, large=True, slow=True
)
CUT = Route(
    "POST /v1/items/{item}/cut", CutRequest, Published, "Make a cutting", status=201, large=True, slow=True
)
CHANGES = Route("GET /v1/items/{item}/changes", Comparison, Changes, "Compare two versions", slow=True)
DROP_HISTORY = Route("DELETE /v1/items/{item}/history", NOTHING, Dropped, "Delete old versions", slow=True)
PLAN_DROP = Route("GET /v1/items/{item}/history/plan", NOTHING, DropPlan, "Name what goes with old versions")
"""The route that previews the deletion of an item's old versions."""
