"""`place` records, which move or trash an item, or set a folder's title or order (SPEC, Pages).

Earlier programs store this kind without reading it, so it is decoded as an unknown kind here too.
"""

from pkn_protocol.records import limits
from pkn_protocol.records.batches import BATCH_FIELD, batch_of
from pkn_protocol.records.bodies import read_path, read_rank
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import MAX_FOLDER_DEPTH
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class

KIND = "place"


@value_class
class Placement:
    """The settings in one `place` record. None means that the record leaves a setting unchanged."""

    trash: tuple[Cid, ...] | None = None
    """The item's newest versions as the writer saw them when trashing it.

    An empty tuple restores the item.
    """
    path: str | None = None
    rank: str | None = None
    """The sort key of the item, or of `folder`, within its parent folder."""
    folder: str | None = None
    title: str | None = None
    """The title of `folder`; empty for none."""
    below: int | None = None
    """The number of levels by which the item's path lies below a folder that was moved or trashed.

    It is set only if the item was moved or trashed together with that folder.
    """
    batch: bytes | None = None
    is_restorable: bool = False
    """Whether the record puts the item into its owner's own trash. A retraction may have this field too."""
    is_along: bool = False
    """Whether the item is there only as a part of another one, as an attachment is."""
    is_fileless: bool = False
    """Whether the item is there because its file is gone. It returns with the file, and never expires."""
    renamed: str | None = None
    """The path that `folder` has got, with all its items."""
    is_barred: bool = False
    """With `is_fileless`: its file was marked, ignored or emptied, so another copy does not restore it."""


def read_placement(record: Record) -> Placement:
    """Parse a `place` record. A malformed field counts as absent."""
    fields = Fields(dict(record.extra))
    is_restore = record.extra.get("trash") is False
    clears_title = record.extra.get("title") == ""
    below = record.extra.get("below")
    return Placement(
        () if is_restore else fields.added("trash", Fields.records, limits.MAX_TRASHED_HEADS),
        fields.added("path", read_path, limits.PATH_BYTES),
        fields.added("rank", read_rank, limits.MAX_RANK_BYTES),
        fields.added("folder", read_path, limits.PATH_BYTES),
        "" if clears_title else fields.added("title", Fields.text, limits.TITLE_BYTES),
        below if type(below) is int and 0 <= below <= MAX_FOLDER_DEPTH else None,
        batch_of(record),
        record.extra.get("restorable") is True,
        record.extra.get("along") is True,
        record.extra.get("fileless") is True,
        fields.added("renamed", read_path, limits.PATH_BYTES),
        record.extra.get("barred") is True,
    )


def hides_item(record: Record) -> bool:
    """Tell whether a record puts a shared item into its writer's own trash, if she is its owner."""
    if record.kind != KIND or record.audience == "private" or name_in(record.audience or "") is not None:
        return False
    placement = read_placement(record)
    return bool(record.item and placement.trash and placement.batch and placement.is_restorable)


def placement_fields(placement: Placement) -> dict[str, Value]:
    """Build the fields of a `place` record."""
    trash = placement.trash
    fields: dict[str, Value | None] = {
        "trash": None if trash is None else [CidLink(cid) for cid in trash] or False,
        "path": placement.path,
        "rank": placement.rank,
        "folder": placement.folder,
        "title": placement.title,
        "renamed": placement.renamed,
        "below": placement.below,
        BATCH_FIELD: placement.batch,
        "restorable": placement.is_restorable or None,
        "along": placement.is_along or None,
        "fileless": placement.is_fileless or None,
        "barred": placement.is_barred or None,
    }
    return {name: value for name, value in fields.items() if value is not None}
