"""The facts that filters test, as SQL: those of a stored item, and those of a hit that only a peer has."""

import json
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime

from pkn_protocol.control.moments import moment_of
from pkn_protocol.records.ids import parse_did_key
from pkn_protocol.search.filter_functions import FolderTitle
from pkn_protocol.search.filter_types import FILTER_TYPES, Condition, ValueType
from pknd.base.time_zone import USER_ZONE
from pknd.storage.store.records.visibility import in_circle_sql
from pknd.storage.store.settings import OWNER_SQL

type Facts = Mapping[str, str]
"""An SQL expression for each name that the test of a `FilterType` may use."""
type Clause = tuple[str, list[object]]
"""An SQL condition with its parameters."""

TAGGINGS = (
    "record AS said JOIN tag ON tag.record = said.rowid"  # noqa: S608
    " WHERE said.kind = 'tagging' AND said.shown"
    " AND (said.author IN (SELECT author FROM person WHERE trust = 'trusted')"
    f" OR {in_circle_sql('said')}"
    f" OR said.author = {OWNER_SQL})"
)
"""SQL for the tags that the user, trusted people and members of a circle have given to items.

Tags by anybody else are ignored, since such people could give every tag to every item.
"""
# Tags nest by "/", and a tag includes its descendants.
_TAG_MATCHES = "(tag.tag = ? OR (tag.tag >= ? || '/' AND tag.tag < ? || '0'))"
_TAGGED_ITEMS = f"SELECT said.item FROM {TAGGINGS} AND {_TAG_MATCHES}"  # noqa: S608


def tagged_rows_clause(tag: str) -> Clause:
    """Return a query for all rows of `record` that may have a tag, and its parameters."""
    query = (
        f"SELECT record FROM tag WHERE {_TAG_MATCHES}"  # noqa: S608
        f" UNION ALL SELECT rowid FROM record WHERE head AND item IN ({_TAGGED_ITEMS})"
    )
    return query, [tag.casefold()] * query.count("?")


def own_date_sql(alias: str = "record") -> str:
    """Return SQL for the date that a record states for its item, or else the record's time."""
    return f"coalesce({alias}.dated, {alias}.time)"


def stored_facts(alias: str, *, only_author_tags: bool) -> Facts:
    """Return the facts of a row of the table `record`."""
    has_tag = f"EXISTS (SELECT 1 FROM tag WHERE tag.record = {alias}.rowid AND {_TAG_MATCHES})"  # noqa: S608
    return {
        **_record_facts(alias),
        "folder": _state_sql(alias, "folder"),
        "title": _state_sql(alias, "title"),
        "file_name": _state_sql(alias, "name"),
        "has_tag": has_tag if only_author_tags else f"({has_tag} OR {alias}.item IN ({_TAGGED_ITEMS}))",
    }


def received_facts(alias: str) -> Facts:
    """Return the facts of a row with the columns of `record`, and with `folder`, `title`, `name` and `tags`.

    Moves and others' tags are records of their own, so they count wherever this computer knows them.
    """
    own_tags = f"SELECT value AS tag FROM json_each({alias}.tags)"  # noqa: S608
    has_tag = f"EXISTS (SELECT 1 FROM ({own_tags}) AS tag WHERE {_TAG_MATCHES})"  # noqa: S608
    return {
        **_record_facts(alias),
        "folder": f"coalesce({_state_sql(alias, 'folder')}, {alias}.folder)",
        "title": f"{alias}.title",
        "file_name": f"{alias}.name",
        "has_tag": f"({has_tag} OR {alias}.item IN ({_TAGGED_ITEMS}))",
    }


def title_facts(alias: str, titles: Sequence[FolderTitle] | None) -> Facts:
    """Return the facts by which a folder's title is matched. An item's owner tells in whose tree it lies."""
    if not titles:
        return {"owner": "NULL", "folder_titles": "NULL" if titles is None else "'[]'"}
    # In hex, no title can be taken for SQL or for a parameter.
    literal = f"CAST(x'{json.dumps(titles).encode().hex()}' AS TEXT)"
    return {"owner": f"coalesce({_state_sql(alias, 'owner')}, {alias}.author)", "folder_titles": literal}


def filter_clause(facts: Facts, name: str, *values: object, is_negated: bool = False) -> Clause:
    """Apply a filter's test to some values, of which an item must have one."""
    test = FILTER_TYPES[name].test.format_map(facts)
    alternatives = " OR ".join([test] * len(values))
    parameters = [value for value in values for _ in range(test.count("?"))]
    return f"NOT ({alternatives})" if is_negated else f"({alternatives})", parameters


def condition_clause(facts: Facts, condition: Condition) -> Clause:
    """Return the SQL of a condition whose values are resolved."""
    return filter_clause(facts, condition.name, *_parameters_of(condition), is_negated=condition.is_negated)


def _parameters_of(condition: Condition) -> Iterator[object]:
    for value in condition.values:
        match condition.type.value_type:
            case ValueType.PERSON:
                yield parse_did_key(value)
            case ValueType.MOMENT:
                yield moment_of(value, datetime.fromtimestamp(0, UTC))
            case ValueType.TAG:
                yield value.casefold()
            case _:
                yield value


def _record_facts(alias: str) -> Facts:
    # A date without a time is stored as midnight in UTC, and counts as the same day in every time zone.
    user_zone = USER_ZONE.get()
    shift = f"{user_zone.utcoffset(None).total_seconds():+} seconds" if user_zone else "localtime"
    zone = f"iif({alias}.dated % 86400000 = 0, '+0 days', '{shift}')"
    return {
        **{column: f"{alias}.{column}" for column in ("author", "kind", "time", "audience")},
        "record": f"{alias}.block",
        "day": f"date({own_date_sql(alias)} / 1000, 'unixepoch', {zone})",
    }


def _state_sql(alias: str, column: str) -> str:
    return f"(SELECT placed.{column} FROM item_state AS placed WHERE placed.item = {alias}.item)"  # noqa: S608
