"""Records that move an item or put it into the trash, and that title and order folders (SPEC, Pages).

Earlier programs keep this kind unread, so it has the form of an unknown kind here too.
"""

from __future__ import annotations

from pkn_protocol.records import limits
from pkn_protocol.records.batches import BATCH_FIELD, batch_of
from pkn_protocol.records.bodies import read_path, read_rank
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import MAX_FOLDER_DEPTH
from pkn_protocol.values import value_class

KIND = "place"


@value_class
class Placement:
    """The settings of one record. None means that it leaves a setting alone."""

    trash: tuple[Cid, ...] | None = None
    """The heads that the writer saw; empty to restore the item."""
    path: str | None = None
    rank: str | None = None
    """The position of the item, or of `folder`."""
    folder: str | None = None
    title: str | None = None
    """The title of `folder`; empty for none."""
    below: int | None = None
    """The item moved or was trashed with a folder. So many last names of its path lie below that folder."""
    batch: bytes | None = None


def read_placement(record: Record) -> Placement:
    """Read a record of this kind. A malformed field counts as absent."""
    fields = Fields(dict(record.extra))
    is_restore, clears_title = record.extra.get("trash") is False, record.extra.get("title") == ""
    below = record.extra.get("below")
    return Placement(
        () if is_restore else fields.added("trash", Fields.records, limits.MAX_TRASHED_HEADS),
        fields.added("path", read_path, limits.PATH_BYTES),
        fields.added("rank", read_rank, limits.MAX_RANK_BYTES),
        fields.added("folder", read_path, limits.PATH_BYTES),
        "" if clears_title else fields.added("title", Fields.text, limits.TITLE_BYTES),
        below if type(below) is int and 0 <= below <= MAX_FOLDER_DEPTH else None,
        batch_of(record),
    )


def placement_fields(placement: Placement) -> dict[str, Value]:
    """Make the fields of a record of this kind."""
    trash = placement.trash
    fields: dict[str, Value | None] = {
        "trash": None if trash is None else [CidLink(cid) for cid in trash] or False,
        "path": placement.path,
        "rank": placement.rank,
        "folder": placement.folder,
        "title": placement.title,
        "below": placement.below,
        BATCH_FIELD: placement.batch,
    }
    return {name: value for name, value in fields.items() if value is not None}
