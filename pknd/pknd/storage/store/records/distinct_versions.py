"""SQL for an item's distinct versions, which stand for all others. `version_list` keeps them."""

from __future__ import annotations


def distinct_rows_sql(item_sql: str) -> str:
    """Build SQL that selects the rows of the distinct versions of the item that an expression gives."""
    return (
        f"SELECT version.record FROM version WHERE version.item = {item_sql} AND is_distinct"  # noqa: S608
        f" UNION ALL SELECT root.rowid FROM record AS root WHERE root.id = {item_sql} AND "
        "+root.item = root.id"
    )


def distinct_records_sql(item_sql: str) -> str:
    """Build SQL for these versions as the table `record`. Further conditions follow with AND."""
    return f"record NOT INDEXED WHERE record.rowid IN ({distinct_rows_sql(item_sql)})"
