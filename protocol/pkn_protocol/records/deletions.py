"""What counts as a deletion, for all that delivers, awaits or reports one (SPEC, Pages, The own trash)."""

from pkn_protocol.records import drops
from pkn_protocol.records.model import Record
from pkn_protocol.records.places import hides_item


def is_deletion(record: Record) -> bool:
    """Tell whether a record takes something from its readers. A team's trash takes nothing."""
    return record.kind in ("retraction", drops.KIND) or hides_item(record)
