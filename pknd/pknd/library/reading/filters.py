"""Conversion between the filters that a user names and the store's filter, which has keys and ids."""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.kinds import Kind
from pkn_protocol.records.ids import AuthorId, did_key
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.tags import clean_tags
from pknd.library.publishing.typed_folders import checked_folder
from pknd.library.reading.periods import checked_period
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.references import find_author
from pknd.social.trust.view import PeopleView
from pknd.storage.store.news.watches import SavedWatch
from pknd.storage.store.records.lookup import ItemFilter


def resolve_filters(
    db: sqlite3.Connection, view: PeopleView, filters: Filters, now: int, names: Mapping[AuthorId, str]
) -> ItemFilter:
    """Check the user's filters, and resolve their names. `names` has further people whom they may name.

    Raises:
        DomainError: a filter has an unknown or invalid value.
    """
    if filters.kind not in (None, *Kind):
        raise DomainError(
            ErrorCode.BAD_QUERY, f"there is no kind {filters.kind!r}", f"kinds are {', '.join(Kind)}"
        )
    item_filter = ItemFilter(
        tags=clean_tags(filters.tags),
        author=None if filters.author is None else find_author(db, view, filters.author, names),
        kind=None if filters.kind is None else str(filters.kind),
        since=filters.since,
        audience=None if filters.circle is None else find_audience(view, filters.circle),
        folder=None if filters.folder is None else checked_folder(filters.folder).rstrip("/"),
        dated_from=checked_period(filters.dated_from, now),
        dated_until=checked_period(filters.dated_until, now),
        only_texts=filters.only_texts,
        now=now,
    )
    return with_sections(item_filter, view) if filters.sections else item_filter


def with_sections(item_filter: ItemFilter, view: PeopleView) -> ItemFilter:
    """Widen a filter for a team to the sections that the team has now."""
    if item_filter.audience is None:
        return item_filter
    return replace(
        item_filter, sections=tuple(section.id for section in view.sections_of(item_filter.audience))
    )


def saved_filters(watch: SavedWatch, view: PeopleView) -> Filters:
    """Return a saved search's filters as a request names them."""
    stored = watch.filters
    return replace(
        Filters.of(stored),
        author=None if stored.author is None else did_key(stored.author),
        circle=None if stored.audience is None else audience_label(view, stored.audience),
        sections=watch.sections,
    )
