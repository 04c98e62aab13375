"""Conversion between the filters that a user names and the store's filter, which has keys and ids."""

import re
import sqlite3
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from unicodedata import category

from pkn_protocol.control.audiences import NAME_SEPARATOR
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.kinds import Kind
from pkn_protocol.records.ids import AuthorId, did_key, parse_did_key
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.reader_sets import is_for_named_people
from pkn_protocol.search.filter_types import FILTER_TYPES, MAX_FILTER_VALUES, Condition, ValueType
from pkn_protocol.search.typed_query import read_conditions
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.tags import clean_tag
from pknd.items.publishing.typed_folders import checked_folder
from pknd.items.reading.periods import checked_moment, checked_period, format_moment
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.references import find_author
from pknd.social.trust.view import PeopleView
from pknd.storage.store.news.watches import SavedWatch
from pknd.storage.store.records.lookup import ItemFilter


def resolve_filters(
    db: sqlite3.Connection,
    view: PeopleView,
    filters: Filters,
    now: int,
    names: Mapping[AuthorId, str],
    typed: Sequence[Condition] = (),
) -> ItemFilter:
    """Check the user's filters and those `typed` among the words, and resolve their names.

    `names` has further people whom they may name.

    Raises:
        DomainError: a filter has an unknown or invalid value, or two filters contradict each other.
    """
    if filters.circle and NAME_SEPARATOR in filters.circle:
        filters = replace(filters, circle=find_audience(view, filters.circle))
    resolver = _Resolver(db, view, now, names)
    given = (*_conditions_of_fields(filters), *checked_conditions(filters.conditions), *typed)
    conditions = list(dict.fromkeys(part for entry in given for part in resolver.resolve(entry).parts()))
    _check_combination(conditions)
    # A filter that has a field goes there, since indexes and peers go by the fields.
    values: dict[str, list[str]] = defaultdict(list)
    further_conditions = []
    for condition in conditions:
        if condition.type.field and condition.is_plain:
            values[condition.name] += condition.values
        else:
            further_conditions.append(condition)
    _check_storable(further_conditions)
    times = (filters.since, *(checked_moment(moment, now) for moment in values["since"]))
    item_filter = ItemFilter(
        tags=tuple(values["tag"]),
        author=next(map(parse_did_key, values["author"]), None),
        kind=next(iter(values["kind"]), None),
        since=max((time for time in times if time is not None), default=None),
        audience=next(iter(values["team"]), None),
        folder=None if filters.folder is None else checked_folder(filters.folder).rstrip("/"),
        dated_from=checked_period(filters.dated_from, now),
        dated_until=checked_period(filters.dated_until, now),
        only_texts=filters.only_texts,
        conditions=tuple(further_conditions),
        now=now,
    )
    return with_sections(item_filter, view) if filters.sections else item_filter


def checked_conditions(texts: Iterable[str]) -> tuple[Condition, ...]:
    """Read the `conditions` of a request. Raises DomainError."""
    try:
        return read_conditions(texts)
    except ValueError as error:
        raise DomainError(ErrorCode.BAD_QUERY, str(error), "write it as in ext:pdf or -tag:sold") from error


def _conditions_of_fields(filters: Filters) -> Iterator[Condition]:
    for filter_type in FILTER_TYPES.values():
        chosen = getattr(filters, filter_type.field) if filter_type.field else None
        for value in chosen if isinstance(chosen, tuple) else (chosen,):
            if isinstance(value, str):
                yield Condition(filter_type.name, (str(value),))


def _check_combination(conditions: Sequence[Condition]) -> None:
    required = [condition for condition in conditions if not condition.is_negated]
    if sum(len(condition.values) for condition in required if condition.name == "team") > 1:
        raise DomainError(ErrorCode.BAD_QUERY, "a search goes to only one team", "search one at a time")
    counts = Counter(condition.name for condition in required if condition.is_plain)
    for name, count in counts.items():
        if count > 1 and FILTER_TYPES[name].is_single:
            hint = f"leave out all but one {name}:, or type OR between them"
            raise DomainError(ErrorCode.BAD_QUERY, f"a result has only one {name}", hint)


def _check_storable(conditions: Sequence[Condition]) -> None:
    """Check that there are few conditions, and that each can be stored and sent as its text."""
    if sum(len(condition.values) for condition in conditions) > MAX_FILTER_VALUES:
        raise DomainError(
            ErrorCode.BAD_QUERY, f"there are more than {MAX_FILTER_VALUES} filters", "use fewer"
        )
    for condition in conditions:
        if checked_conditions([str(condition)]) != (condition,):
            raise DomainError(ErrorCode.BAD_QUERY, f"{condition.name}: has unpaired quotes", "leave them out")


@value_class
class _Resolver:
    """Resolver of typed values to those that mean the same on any day and any computer."""

    db: sqlite3.Connection
    view: PeopleView
    now: int
    names: Mapping[AuthorId, str]

    def resolve(self, condition: Condition) -> Condition:
        for value in condition.values:
            # Control characters, and halves of surrogate pairs.
            if any(category(char) in ("Cc", "Cs") for char in value):
                raise DomainError(
                    ErrorCode.BAD_QUERY,
                    f"{value[:80]!r} is neither a name nor a tag",
                    "leave that filter out, or write it as in tag:physics",
                )
        values = (self._resolve_value(condition, value) for value in condition.values)
        return replace(condition, values=tuple(dict.fromkeys(values)))

    def _resolve_value(self, condition: Condition, value: str) -> str:
        match condition.type.value_type:
            case ValueType.TAG:
                return clean_tag(value)
            case ValueType.PERSON:
                return did_key(find_author(self.db, self.view, value, self.names))
            case ValueType.KIND:
                return _checked_kind(value)
            case ValueType.MOMENT:
                return format_moment(checked_moment(value, self.now), in_utc=True) or ""
            case ValueType.PERIOD:
                date = "-".join(part.zfill(2) for part in re.split("[-/]", value))
                return checked_period(date, self.now) or ""
            case ValueType.AUDIENCE:
                # A stored search goes on leaving out a team that the user has left.
                is_id = value in self.view.left_circles or is_for_named_people(value)
                return value if condition.is_negated and is_id else find_audience(self.view, value)
            case ValueType.FOLDER:
                path = checked_folder(value)
                return path if value.startswith(TOP) or path == TOP else path.removeprefix(TOP)
            case ValueType.TEXT:
                return value


def _checked_kind(typed: str) -> str:
    if typed.lower() not in tuple(Kind):
        raise DomainError(ErrorCode.BAD_QUERY, f"there is no kind {typed!r}", f"kinds are {', '.join(Kind)}")
    return typed.lower()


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
        conditions=tuple(map(str, stored.conditions)),
    )
