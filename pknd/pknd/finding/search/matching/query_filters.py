"""Filters of a query, which come from options and from query words such as `tag:physics`.

This module parses the filters, and applies them to peers' answers. For stored records, the store applies the
same filters in SQL (`store.records.lookup.filter_clauses`).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from unicodedata import category

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.kinds import TEXT_KINDS
from pkn_protocol.control.query import QueryRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.filters import TypedFilters, split_filters
from pkn_protocol.search.query import BadQuery, EmptyQuery, has_phrase
from pknd.base.errors import DomainError
from pknd.finding.search.matching.matcher import Matcher
from pknd.finding.search.matching.query_parsing import ParsedQuery
from pknd.library.reading.filters import resolve_filters
from pknd.library.reading.periods import checked_moment, format_moment
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.references import find_author
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.deleting.retract import retraction_against, retraction_of
from pknd.storage.store.records.lookup import ItemFilter


def parse_request(
    matcher: Matcher, view: PeopleView, request: QueryRequest, now: int, names: Mapping[AuthorId, str]
) -> tuple[ParsedQuery, ItemFilter]:
    """Read the words and the filters of the user's query. Raises DomainError."""
    chosen = Filters.of(request)
    typed = TypedFilters()
    try:
        query_text, typed = split_filters(request.query)
        filters = build_filter(matcher.db, view, chosen, typed, now, names)
        return matcher.parse_query(query_text, filters, request.limit, as_typed=request.as_typed), filters
    except BadQuery as error:
        if isinstance(error, EmptyQuery) and (options := _list_options(chosen, typed, now)):
            message = "there are filters but no words to search for"
            raise DomainError(ErrorCode.BAD_QUERY, message, NextStep(Step.FILTER_ITEMS, options)) from error
        raise DomainError(ErrorCode.BAD_QUERY, str(error)) from error


def _list_options(chosen: Filters, typed: TypedFilters, now: int) -> dict[str, str]:
    """Return the options that list the items which pass a query's filters. Tags are joined with spaces."""
    filters = _merge_filters(chosen, typed, now)
    since = format_moment(filters.since) if filters.since == chosen.since else typed.since
    options = dict(filters.as_options(since=since))
    if filters.tags:
        options["tag"] = " ".join("-".join(tag.split()) for tag in (*typed.tags, *chosen.tags))
    return options


def _merge_filters(chosen: Filters, typed: TypedFilters, now: int) -> Filters:
    times = [time for time in (chosen.since, checked_moment(typed.since, now)) if time is not None]
    return replace(
        chosen,
        tags=(*chosen.tags, *typed.tags),
        author=typed.author if chosen.author is None else chosen.author,
        kind=chosen.kind or typed.kind,
        since=max(times, default=None),
    )


def may_find_leads(
    db: sqlite3.Connection, view: PeopleView, request: QueryRequest, now: int, names: Mapping[AuthorId, str]
) -> bool:
    """Tell whether a query may find items by leads (friends of the user's friends or colleagues).

    Only the summaries of such items are stored. Raises DomainError.
    """
    if not (view.leads and request.leads):
        return False
    try:
        query_text, typed = split_filters(request.query)
    except BadQuery:
        return False
    filters = build_filter(db, view, Filters.of(request), typed, now, names)
    is_any_author = filters.author is None or filters.author in view.leads
    return is_any_author and filters.audience in (None, PUBLIC) and not has_phrase(query_text)


def build_filter(
    db: sqlite3.Connection,
    view: PeopleView,
    chosen: Filters,
    typed: TypedFilters,
    now: int,
    names: Mapping[AuthorId, str],
) -> ItemFilter:
    """Combine the filters that were `chosen` by options with those that were `typed` among the words.

    `now` is in ms. `names` has the names of the authors of recent results, so that a filter can name these
    authors.

    Raises:
        DomainError: a filter has an unknown or invalid value, or two filters contradict each other.
    """
    for typed_text in (chosen.author, typed.author, *chosen.tags, *typed.tags):
        if typed_text is not None and not _is_valid_filter_text(typed_text):
            raise DomainError(
                ErrorCode.BAD_QUERY,
                f"{typed_text[:80]!r} is neither a name nor a tag",
                "leave that filter out, or write it as in tag:physics",
            )
    item_filter = resolve_filters(db, view, _merge_filters(chosen, typed, now), now, names)
    has_two_authors = (
        chosen.author is not None
        and typed.author is not None
        and find_author(db, view, typed.author, names) != item_filter.author
    )
    kinds = {str(kind) for kind in (chosen.kind, typed.kind) if kind is not None}
    if has_two_authors or len(kinds) > 1:
        raise DomainError(
            ErrorCode.BAD_QUERY, "a result has only one author and one kind", "leave out all but one"
        )
    return item_filter


def passes_filter(filters: ItemFilter, record: Record) -> bool:
    """Tell whether a record, stored or not, passes a query's filters, such as author or tag."""
    item = record.body
    if not isinstance(item, Item) or not record.understood:
        return False
    tags = {tag.casefold() for tag in item.tags}
    return (
        (filters.author is None or record.author == filters.author)
        and (filters.audience is None or (record.audience or PUBLIC) in (filters.audience, *filters.sections))
        and (filters.folder is None or f"{item.path or ''}/".startswith(filters.folder + "/"))
        and (filters.kind is None or record.kind == filters.kind)
        and (not filters.only_texts or record.kind in TEXT_KINDS)
        and (filters.since is None or record.time >= filters.since)
        and (filters.dated_from is None or _record_date(record) >= filters.dated_from)
        and (
            filters.dated_until is None
            or _record_date(record)[: len(filters.dated_until)] <= filters.dated_until
        )
        and record.time <= filters.now + MAX_AHEAD_MS
        and (record.expires is None or record.expires > filters.now)
        and all(
            any(item_tag == required_tag or item_tag.startswith(required_tag + "/") for item_tag in tags)
            for required_tag in map(str.casefold, filters.tags)
        )
    )


def _record_date(record: Record) -> str:
    """Return a record's date as YYYY-MM-DD: the date that it states, or else the day when it was written."""
    time = record.time if record.dated is None else record.dated
    try:
        moment = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=time)
        return (moment.astimezone() if time % 86_400_000 else moment).date().isoformat()
    except (OverflowError, OSError, ValueError):
        return "0000" if time < 0 else "9999"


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
        or _is_replaced(db, record)
    }


def _is_valid_filter_text(text: str) -> bool:
    """Tell whether the value of a filter is text: no control characters, no halves of a surrogate pair."""
    return all(category(char) not in ("Cc", "Cs") for char in text)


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
