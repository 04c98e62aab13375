"""Shapes of texts by several people: merging, cuttings, and what changed between versions."""

from __future__ import annotations

from pkn_protocol.control.items import Published, Version, Wait
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class MergeRequest:
    """`others` are references to versions of the item, to cuttings of it, or to the item that it is a cutting
    of; without them all current versions are merged. `text` is the result of a merge by hand.

    A suggestion, in place of the item or among `others`, is accepted.
    """

    others: tuple[str, ...] = ()
    text: str | None = None
    title: str | None = None


@dataclass(frozen=True, slots=True)
class Merged:
    """`published` is the new version. It is null while there are `conflicts`: then `text` has both wordings
    between marks, and nothing was written.

    `merged` has the ids of all versions that were merged: give them as `others` with the finished text.
    `is_based` is false where the version that all were written from cannot be had: then each difference has
    marks.
    """

    item: str
    merged: tuple[str, ...]
    conflicts: int = 0
    text: str | None = None
    is_based: bool = True
    published: Published | None = None
    accepted: bool = False


@dataclass(frozen=True, slots=True)
class CutRequest:
    """One of `path` (absolute) and `text`. Without `audience` a cutting of a sealed item keeps its readers if
    the item is the user's, and else is private. `widen`: the user's yes to more readers than their own item
    has."""

    path: str | None = None
    text: str | None = None
    title: str | None = None
    audience: str | None = None
    widen: bool = False


@dataclass(frozen=True, slots=True)
class Changes:
    """What changed between two versions; `diff` is a unified diff, empty where the text is the same."""

    item: str
    before: Version
    after: Version
    diff: str
    tags_added: tuple[str, ...] = ()
    tags_removed: tuple[str, ...] = ()
    moved_to: str | None = None
    """The folder that the later version states, if it is another one."""


@dataclass(frozen=True, slots=True)
class Dropped:
    """The number of old versions that were deleted. `warnings` say what stays."""

    item: str
    versions: int
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class DropPlan:
    """`warnings` name the received and kept notes that go with the old versions of a question."""

    warnings: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Comparison(Wait):
    before: str | None = None
    after: str | None = None


MERGE = Route(
    "POST /v1/items/{item}/merge", MergeRequest, Merged, "Merge", parameters=Wait, large=True, slow=True
)
CUT = Route(
    "POST /v1/items/{item}/cut", CutRequest, Published, "Make a cutting", status=201, large=True, slow=True
)
CHANGES = Route("GET /v1/items/{item}/changes", Comparison, Changes, "Compare two versions", slow=True)
DROP_HISTORY = Route("DELETE /v1/items/{item}/history", NOTHING, Dropped, "Delete old versions", slow=True)
PLAN_DROP = Route(
    "GET /v1/items/{item}/history/plan", NOTHING, DropPlan, "Name the notes that go with old versions"
)
