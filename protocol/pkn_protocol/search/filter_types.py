"""The filters that a query may have, each with its syntax, help and test (SPEC, Search, Filters).

A row of `FILTER_TYPES` is all that a filter needs to be typed, negated, joined by OR, saved and sent.
"""

import re
from enum import Enum, auto

from pkn_protocol.control.kinds import Kind
from pkn_protocol.values import value_class

MAX_FILTER_VALUES = 32
"""Limit on the values in the conditions of one query. Each is tested for every match."""
MAX_FILTER_VALUE_BYTES = 1024

_TIME_AGO = r"\d{1,6}[hdwmy]"
DATE_PATTERN = rf"[12]\d{{3}}([-/]\d\d?){{0,2}}|{_TIME_AGO}|today|yesterday"


class ValueType(Enum):
    """What a filter's value names. The daemon checks and resolves each type in its own way."""

    TEXT = auto()
    TAG = auto()
    PERSON = auto()
    KIND = auto()
    MOMENT = auto()
    PERIOD = auto()
    AUDIENCE = auto()
    FOLDER = auto()


@value_class
class FilterType:
    """A filter that is typed as `name:value`."""

    name: str
    example: str
    help: str
    test: str
    """An SQL condition on an item's facts, which stand in braces. Each `?` is the value.

    The store supplies the facts, for its own items and for peers' hits. `filter_functions` has the functions.
    """
    value_type: ValueType = ValueType.TEXT
    pattern: str = r"(?!:|//).+"
    """The values that make the word a filter. With any other it is text, as in pasted code."""
    field: str | None = None
    """The field of `Filters` that means the same as this filter with one value and no minus."""
    is_single: bool = False
    """Whether an item has only one such value, so that two of these filters contradict each other."""

    @property
    def is_private(self) -> bool:
        """Whether the value is one of the user's own names, which must not leave this computer."""
        return self.value_type in (ValueType.PERSON, ValueType.AUDIENCE, ValueType.FOLDER)

    def accepts(self, value: str) -> bool:
        return re.fullmatch(self.pattern, value, re.IGNORECASE) is not None


_ROWS = (
    FilterType("tag", "physics", "with this tag, or one below it", "{has_tag}", ValueType.TAG, field="tags"),
    FilterType(
        "author", "Ada", "by this person", "{author} = ?", ValueType.PERSON, field="author", is_single=True
    ),
    FilterType(
        "team",
        "aero",
        "in this team; only its readers are asked",
        "coalesce({audience}, 'public') = ?",
        ValueType.AUDIENCE,
        field="circle",
        is_single=True,
    ),
    FilterType(
        "folder",
        "archive",
        "in or below a folder of this name or title",
        "is_in_folder({folder}, ?, {audience}, {owner}, {folder_titles})",
        ValueType.FOLDER,
    ),
    FilterType(
        "title",
        "kiln",
        "with this word or phrase in the title",
        "title_has({title}, {record}, ?)",
        pattern=r"(?![:/${<])(?=.*\w).*[^}]",
    ),
    FilterType(
        "kind",
        "page",
        "of this kind",
        "{kind} = ?",
        ValueType.KIND,
        pattern="|".join(Kind),
        field="kind",
        is_single=True,
    ),
    FilterType(
        "ext",
        "pdf",
        "from a file with this extension",
        "has_extension({file_name}, {record}, ?)",
        pattern=r"(\*?\.)?\w+(\.\w+)?",
        is_single=True,
    ),
    FilterType(
        "before",
        "2024-03",
        "dated before this year, month or day",
        "substr({day}, 1, length(?)) < ?",
        ValueType.PERIOD,
        pattern=DATE_PATTERN,
    ),
    FilterType(
        "after",
        "2023",
        "dated after this year, month or day",
        "substr({day}, 1, length(?)) > ?",
        ValueType.PERIOD,
        pattern=DATE_PATTERN,
    ),
    FilterType(
        "since",
        "7d",
        "written, imported or changed since this day or time",
        "{time} >= ?",
        ValueType.MOMENT,
        pattern=r"\d.*",
        field="since",
        is_single=True,
    ),
)
FILTER_TYPES = {row.name: row for row in _ROWS}


@value_class
class Condition:
    """A filter with its values. An item must have one of them, or none if the condition is negated."""

    name: str
    values: tuple[str, ...]
    is_negated: bool = False

    @property
    def type(self) -> FilterType:
        return FILTER_TYPES[self.name]

    @property
    def is_plain(self) -> bool:
        """Whether the condition requires one value."""
        return len(self.values) == 1 and not self.is_negated

    def parts(self) -> list[Condition]:
        """Split a negated condition into one for each value, as it is read back from its text."""
        if not self.is_negated:
            return [self]
        return [Condition(self.name, (value,), is_negated=True) for value in self.values]

    def __str__(self) -> str:
        """Write the condition as it is typed."""
        words = [spell_filter(self.name, value) for value in self.values]
        return " ".join(f"-{word}" for word in words) if self.is_negated else " OR ".join(words)


def spell_filter(name: str, value: str) -> str:
    """Write a filter as it is typed, with quotes if its value needs them."""
    if re.fullmatch(r"""[^\s"'(),;]+""", value):
        return f"{name}:{value}"
    return f"{name}:'{value}'" if '"' in value else f'{name}:"{value}"'
