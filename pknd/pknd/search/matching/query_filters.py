"""The filters of a query, which come from options and from query words such as `tag:physics`."""

import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.query import QueryRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.state import Trash
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.search.query import BadQuery, EmptyQuery, has_phrase
from pkn_protocol.search.typed_query import TypedQuery, read_query
from pknd.base.errors import DomainError
from pknd.items.reading.filters import checked_conditions, resolve_filters
from pknd.items.reading.periods import format_moment
from pknd.search.matching.matcher import Matcher
from pknd.search.matching.parsing.query_parsing import ParsedQuery
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.deleting.retract import retraction_against, retraction_of
from pknd.storage.store.records.folders.typed_titles import with_folder_titles
from pknd.storage.store.records.items.own_trash import hiding_record_of, trash_holding
from pknd.storage.store.records.lookup import ItemFilter


def read_request(request: QueryRequest) -> TypedQuery:
    """Read the user's query, with the conditions and the order that stand beside it. Raises DomainError."""
    typed = read_query(request.query)
    conditions = tuple(dict.fromkeys((*typed.conditions, *checked_conditions(request.conditions))))
    return replace(typed, conditions=conditions, newest_first=typed.newest_first or request.newest_first)


def build_filter(
    db: sqlite3.Connection,
    view: PeopleView,
    request: QueryRequest,
    typed: TypedQuery,
    now: int,
    names: Mapping[AuthorId, str],
) -> ItemFilter:
    """Resolve all filters of a query. `names` has the authors of recent results. Raises DomainError."""
    item_filter = resolve_filters(db, view, Filters.of(request), now, names, typed.conditions)
    return with_folder_titles(db, replace(item_filter, private_items=request.private_items))


def parse_words(
    matcher: Matcher, request: QueryRequest, typed: TypedQuery, filters: ItemFilter
) -> ParsedQuery:
    """Turn the words of the user's query into terms. Raises DomainError."""
    try:
        return matcher.parse_query(typed.words, filters, request.limit, as_typed=request.as_typed)
    except BadQuery as error:
        if isinstance(error, EmptyQuery) and (options := _list_options(Filters.of(request), typed)):
            message = "there are filters but no words to search for"
            raise DomainError(ErrorCode.BAD_QUERY, message, NextStep(Step.FILTER_ITEMS, options)) from error
        raise DomainError(ErrorCode.BAD_QUERY, str(error)) from error


def _list_options(chosen: Filters, typed: TypedQuery) -> dict[str, str]:
    """Return the options that list the items which pass a query's filters. Spaces join repeated values."""
    chosen_options = replace(chosen, conditions=()).as_options(since=format_moment(chosen.since))
    typed_options = []
    for condition in typed.conditions:
        is_taken = condition.type.is_single and condition.name in dict(chosen_options)
        if condition.type.field and condition.is_plain and not is_taken:
            typed_options.append((condition.name, condition.values[0]))
        else:
            typed_options.append(("filter", str(condition)))
    values: dict[str, list[str]] = defaultdict(list)
    for name, value in sorted((*typed_options, *chosen_options), key=lambda option: option[0] != "tag"):
        values[name].append("-".join(value.split()) if name == "tag" else value)
    return {name: " ".join(entries) for name, entries in values.items()}


def may_find_leads(view: PeopleView, typed: TypedQuery, filters: ItemFilter) -> bool:
    """Tell whether a query may find items by leads (friends of the user's friends or colleagues).

    Only the summaries of such items are stored.
    """
    if not view.leads:
        return False
    is_any_author = filters.author is None or filters.author in view.leads
    return is_any_author and filters.audience in (None, PUBLIC) and not has_phrase(typed.words)


def find_obsolete_ids(db: sqlite3.Connection, records: Iterable[Record]) -> set[Cid]:
    """Return the ids of those `records` that the local store knows to be retracted or replaced.

    The `records` themselves need not be stored. A peer that answers with an obsolete record is out of date or
    dishonest.
    """
    return {
        record.id
        for record in records
        if retraction_of(db, record.id) is not None
        or retraction_against(db, record.item_id, record.author) is not None
        or trash_holding(db, record.item_id) >= Trash.HIDDEN
        or _is_hidden_by_near_author(db, record)
        or _is_replaced(db, record)
    }


def _is_hidden_by_near_author(db: sqlite3.Connection, record: Record) -> bool:
    """Tell whether a hit is in its author's trash. Only sync would bring the record that restores it."""
    is_hidden = hiding_record_of(db, record.item_id, record.author) is not None
    return (
        is_hidden
        and db.execute("SELECT 1 FROM near WHERE author = ?", (record.author,)).fetchone() is not None
    )


def _is_replaced(db: sqlite3.Connection, record: Record) -> bool:
    """Tell whether a newer stored version replaces `record`.

    The newer version must be by the same author. For a page, it may also be by anyone whom the user knows.

    A version lists only the most recent of the versions that it replaces. So a version by the same author
    also counts if it merely has a later timestamp.
    """
    row = db.execute(
        "SELECT 1 FROM replaced JOIN record ON record.rowid = replaced.record"
        " WHERE replaced.old = ?1 AND record.shown AND (record.author = ?2 OR ?3 = 'page'"
        " AND record.kind = 'page' AND record.author IN (SELECT author FROM near))"
        " UNION ALL SELECT 1 FROM record WHERE item = ?4 AND author = ?2 AND head AND shown"
        " AND (time, id) > (?5, ?1) LIMIT 1",
        (record.id, record.author, record.kind, record.item_id, record.time),
    ).fetchone()
    return row is not None
