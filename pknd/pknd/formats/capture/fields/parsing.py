"""Parsers for front matter in YAML, TOML and JSON.

All values stay strings, since YAML would misread `1.10`, `no` and `2024-01-01`.
"""

from __future__ import annotations

import datetime
import json
import re
import tomllib
import unicodedata
from collections.abc import Iterator, Sequence
from typing import NamedTuple, TypeAlias

import yaml

from pkn_protocol.caches import word_cache

Value: TypeAlias = "str | list[Value] | dict[str, Value] | None"
KEY = re.compile(
    r"[\s>*+-]*[\"'“”„‘’]?(?P<key>[^\W\d][\w.-]*(?: [\w-]+){0,2})[\"'“”‘’]?\s*[:=：](?P<space>\s|$)?"
)
# With libyaml where PyYAML has it: ten times as fast.
_Loader: type[yaml.SafeLoader] = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_NULL = "tag:yaml.org,2002:null"
# A line at the left edge that begins a field.
_FIELD = re.compile(r"[\"']?(?P<key>[^\W\d][\w. /-]*?)[\"']?[ \t]*(?::(?=\s|$)|[:=：])[ \t]*(?P<value>.*)")
_LIST_ITEM = re.compile(r"[ \t]*-[ \t]+(.+)")
_JOINERS = re.compile(r"[\s._-]+")
# Fields in which people write a # without quotes.
_HASHES = frozenset({"title", "tags", "tag", "keywords", "aliases", "alias"})
_HASH = re.compile(r"\s*#[^\s#]")
# Values nest no deeper and have no more parts than this; YAML's aliases can make any number of them.
_MAX_LEVELS = 16
_MAX_PARTS = 2048


class Field(NamedTuple):
    """One front matter field: its name in lower case, its value, and its line number from 1."""

    name: str
    value: Value
    line: int


class ReadFields(NamedTuple):
    """Parsed fields in their order, and the numbers of the lines that are invalid."""

    entries: Sequence[Field]
    broken: Sequence[int] = ()


class NotFields(Exception):
    """Error for a block of text that cannot be parsed as fields."""


def yaml_fields(block: str, first: int) -> ReadFields:
    """Parse a YAML block into fields. `first` is the number of its first line in the whole text.

    Raises:
        NotFields: it is not a YAML mapping.
    """
    lines = block.splitlines() if "#" in block else ()
    try:
        node = _Loader(block).get_single_node()
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        raise NotFields from error
    if node is None:
        return ReadFields(())
    if not isinstance(node, yaml.MappingNode):
        raise NotFields
    known: dict[int, Value] = {}
    return ReadFields(
        [
            Field(
                name, _plain(value, known, 0, lines if name in _HASHES else ()), first + key.start_mark.line
            )
            for key, value in node.value
            if isinstance(key, yaml.ScalarNode)
            for name in (folded(str(key.value)),)
        ]
    )


def _plain(node: yaml.Node, known: dict[int, Value], level: int, lines: Sequence[str] = ()) -> Value:
    """Convert a YAML node, nested `level` deep, into strings, lists and dicts. An empty value becomes None.

    `known` caches converted nodes by `id()`, since YAML aliases can repeat a node or form a cycle.
    """
    if isinstance(node, yaml.ScalarNode):
        value = "" if node.tag == _NULL else str(node.value)
        # YAML reads the hashtags in `tags: #a #b` as a comment, so take them from the source `lines`.
        if lines and not node.style and node.end_mark.line < len(lines):
            rest = lines[node.end_mark.line][node.end_mark.column :]
            value += rest.rstrip() if _HASH.match(rest) else ""
        return value.strip() or None
    if id(node) not in known:
        # An alias may stand within what it names.
        known[id(node)] = None
        if level > _MAX_LEVELS:
            return None
        if isinstance(node, yaml.MappingNode):
            known[id(node)] = {
                folded(str(key.value)): _plain(value, known, level + 1)
                for key, value in node.value
                if isinstance(key, yaml.ScalarNode)
            }
        else:
            known[id(node)] = [_plain(one, known, level + 1, lines) for one in node.value]
    return known[id(node)]


def toml_fields(block: str, first: int) -> ReadFields:
    """Parse a TOML block into fields. `first` is the number of its first line in the whole text.

    Raises:
        NotFields: it is not valid TOML.
    """
    try:
        table = tomllib.loads(block)
    except (tomllib.TOMLDecodeError, RecursionError) as error:
        raise NotFields from error
    numbers = {
        folded(match["key"]): first + place
        for place, line in reversed(list(enumerate(block.splitlines())))
        if (match := KEY.match(visible(line))) is not None
    }
    return ReadFields(
        [
            Field(name, _written(value), numbers.get(name, first))
            for key, value in table.items()
            for name in (folded(key),)
        ]
    )


def json_fields(text: str) -> tuple[ReadFields, int]:
    """Parse the JSON object at the start of a text into fields. Also return its end offset.

    Raises:
        NotFields: the text does not start with one.
    """
    begin = len(text) - len(text.lstrip())
    decoder = json.JSONDecoder(object_pairs_hook=_Pairs)
    try:
        pairs, end = decoder.raw_decode(text, begin)
    except (ValueError, RecursionError) as error:
        raise NotFields from error
    if not isinstance(pairs, _Pairs) or not pairs:
        raise NotFields
    return ReadFields([Field(folded(key), _written(value), 1) for key, value in pairs]), end


class _Pairs(list[tuple[str, object]]):
    """JSON object as a list of pairs, so that duplicate keys are kept."""


def _written(value: object) -> Value:
    """Convert a TOML or JSON value into strings, lists and dicts."""
    match value:
        case None:
            return None
        case bool():
            return str(value).lower()
        case datetime.date() | datetime.time():
            return value.isoformat()
        case _Pairs():
            return {folded(key): _written(one) for key, one in value}
        case dict():
            return {folded(str(key)): _written(one) for key, one in value.items()}
        case list():
            return [_written(one) for one in value]
        case _:
            return str(value)


def loose_fields(lines: Sequence[str], first: int) -> ReadFields:
    """Recover as many fields as possible from invalid YAML, by parsing each field separately.

    `first` is the line number of `lines[0]` in the whole text.
    """
    entries: list[Field] = []
    broken: list[int] = []
    for at, part in _parts(lines):
        match = _FIELD.match(visible(part[0]))
        if match is None:
            broken.append(first + at)
            continue
        try:
            found = yaml_fields("".join(part), first + at).entries
        except NotFields:
            found = ()
        if not found:  # An invalid field keeps its raw text.
            items = [item[1].strip() for line in part[1:] if (item := _LIST_ITEM.match(line))]
            value = match["value"].strip().strip("\"'")
            found = [Field(folded(match["key"]), list(items) if items and not value else value, first + at)]
            broken.append(first + at)
        entries.extend(found)
    return ReadFields(entries, broken)


def _parts(lines: Sequence[str]) -> Iterator[tuple[int, Sequence[str]]]:
    """Split YAML lines into one group for each field. Yield each group's start index and lines."""
    begin: int | None = None
    for at, line in enumerate(lines):
        if line[:1] in " \t-]})" and begin is not None:
            continue
        if begin is not None:
            yield begin, lines[begin:at]
        begin = at if line.strip() and not line.startswith("#") else None
    if begin is not None:
        yield begin, lines[begin:]


def flat(value: Value) -> Iterator[str]:
    """Yield the strings in a value, flattening nested lists."""
    waiting: list[Iterator[Value]] = [iter((value,))]
    for _ in range(_MAX_PARTS):
        one = next(waiting[-1], _END)
        if one is _END:
            waiting.pop()
            if not waiting:
                return
        elif isinstance(one, str):
            yield one
        elif isinstance(one, list):
            waiting.append(iter(one))


_END = "\0end"


@word_cache(maxsize=1024)
def joined(name: str) -> str:
    """Remove the separators from a lower-case field name, so `created_at` equals `createdat`."""
    return _JOINERS.sub("", name)


def folded(key: str) -> str:
    return " ".join(visible(key).split()).casefold()


def visible(text: str) -> str:
    """Remove invisible characters, such as a byte order mark or a zero-width space."""
    return text if text.isascii() else "".join(char for char in text if unicodedata.category(char) != "Cf")
