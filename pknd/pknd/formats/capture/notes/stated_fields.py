"""Interpretation of front matter fields, whichever program wrote them.

pkn ignores values meant for other programs, such as `kind: book` or Hugo's `url: /posts/x/`.
It warns the user about invalid values meant for pkn.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from pkn_protocol.records.limits import URL_BYTES
from pkn_protocol.values import value_class
from pknd.formats.capture.fields.audience import Readers, readers_of
from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.capture.fields.front_matter import FrontMatter
from pknd.formats.capture.fields.language import language_named
from pknd.formats.capture.fields.parsing import Field, flat, joined
from pknd.formats.capture.notes.stated_tags import cleaned, tags_in
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.formats.capture.syntax.headings import is_placeholder

_TITLES = ("title", "doctitle")
# The first that can be read counts. `published` may be a date or a switch.
_DATES = (
    *("dated", "date", "created", "createdat", "createdtime", "creationdate", "datecreated", "createddate"),
    *("publishdate", "publishedat", "published", "pubdate", "hugodate", "hugopublishdate", "revdate"),
)
_SURELY_DATES = frozenset({"dated", "date", "created"})
_ALIASES = ("aliases", "alias", "roamaliases", "roamalias")
_LANGUAGES = ("lang", "language", "locale")
_COMMAS = re.compile("[,;，、；]")
_ONCE = frozenset({*_TITLES, "dated", "date", "lang", "kind", "url"})
_SHOWN_CHARS = 40


@value_class
class Stated:
    """Title, tags, date, audience and other metadata that a text states in its front matter and hashtags."""

    title: str | None
    kind: ItemKind
    tags: tuple[str, ...]
    lang: str | None
    dated: int | None
    url: str | None
    aliases: tuple[str, ...]
    readers: Readers
    warnings: tuple[str, ...]


_NOTHING = Stated(
    title=None,
    kind=ItemKind.NOTE,
    tags=(),
    lang=None,
    dated=None,
    url=None,
    aliases=(),
    readers=Readers(),
    warnings=(),
)
"""Shared result for the many texts that have neither fields nor tags."""


def stated(front: FrontMatter, tags_in_text: Sequence[str] = (), possible_tags: Sequence[str] = ()) -> Stated:
    """Extract title, tags, date, audience and other metadata from a text's front matter and hashtags.

    `possible_tags` only count for the audience.
    """
    entries = front.entries
    if not (entries or tags_in_text or possible_tags or front.unread or front.unclosed or front.broken):
        return _NOTHING
    named: dict[str, list[Field]] = {}
    for entry in entries:
        named.setdefault(joined(entry.name), []).append(entry)
    warnings = [*_broken(front, named), *_twice(named)]
    tags, no_tags = cleaned(
        [*(tag for entry in entries for tag in tags_in(entry.name, entry.value)), *tags_in_text]
    )
    warnings += (f"a tag was left out: {problem}" for problem in no_tags)
    readers = readers_of(entries, (*tags, *possible_tags), unread=front.unread)
    url = _url(named)
    return Stated(
        title=_title(named),
        kind=_kind(named, url),
        tags=tags,
        lang=_lang(named, warnings),
        dated=_date(named, warnings),
        url=url,
        aliases=_aliases(named),
        readers=readers,
        warnings=tuple(warnings),
    )


def _texts(named: dict[str, list[Field]], names: Iterable[str]) -> Iterator[tuple[Field, str]]:
    """Yield (field, value) for each string in the front matter fields called `names`, in that order."""
    for name in names:
        for entry in named.get(name, ()):
            for text in flat(entry.value):
                if text := " ".join(text.split()):
                    yield entry, text


def _title(named: dict[str, list[Field]]) -> str | None:
    for name in _TITLES:
        for entry in named.get(name, ()):
            title = " ".join(" ".join(flat(entry.value)).split())
            if isinstance(entry.value, list) and all(isinstance(one, str) for one in entry.value):
                # To YAML a title in brackets is a list.
                title = f"[{', '.join(flat(entry.value))}]"
            if title and not is_placeholder(title):
                return title
    return None


def _url(named: dict[str, list[Field]]) -> str | None:
    for _, text in _texts(named, ("url",)):
        if text.lower().startswith(("http://", "https://")) and text.isprintable() and " " not in text:
            return text if len(text.encode()) <= URL_BYTES else None
    return None


def _kind(named: dict[str, list[Field]], url: str | None) -> ItemKind:
    for _, text in _texts(named, ("kind",)):
        if text.lower() in frozenset(ItemKind):
            return ItemKind(text.lower())
    return ItemKind.NOTE if url is None else ItemKind.BOOKMARK


def _lang(named: dict[str, list[Field]], warnings: list[str]) -> str | None:
    for entry, text in _texts(named, _LANGUAGES):
        if (tag := language_named(text)) is not None:
            return tag
        if not is_placeholder(text):
            warnings.append(
                f'line {entry.line}: "{text[:_SHOWN_CHARS]}" is not a language; write a tag such as en'
            )
    return None


def _date(named: dict[str, list[Field]], warnings: list[str]) -> int | None:
    unread = []
    for entry, text in _texts(named, _DATES):
        if (moment := moment_of(text)) is not None:
            return moment
        if entry.name in _SURELY_DATES and not is_placeholder(text):
            unread.append(
                f'line {entry.line}: "{text[:_SHOWN_CHARS]}" is not a clear date; write it as 2024-03-05'
            )
    warnings += unread[:1]
    return None


def _aliases(named: dict[str, list[Field]]) -> tuple[str, ...]:
    found = {
        alias.strip(" \"'[]"): None
        for _, text in _texts(named, _ALIASES)
        for alias in _COMMAS.split(text)
        # Hugo's aliases are former addresses of the web page.
        if not alias.startswith("/") and not is_placeholder(alias)
    }
    return tuple(alias for alias in found if alias)


def _broken(front: FrontMatter, named: dict[str, list[Field]]) -> Iterator[str]:
    """Yield warnings about invalid front matter, except for fields that pkn does not use."""
    if front.unread:
        return
    if front.unclosed:
        yield f"line {front.unclosed}: the front matter does not end; put a line --- after its last field"
    foreign = {
        entry.line
        for name, entries in named.items()
        if name not in _ONCE and name != "tags"
        for entry in entries
    }
    lines = [str(line) for line in front.broken if line not in foreign]
    if lines:
        yield (
            f"line{'s' if len(lines) > 1 else ''} {', '.join(lines[:8])}: not valid YAML, so read as written;"
            " put quotes around a value with a colon"
        )


def _twice(named: dict[str, list[Field]]) -> Iterator[str]:
    for name, entries in named.items():
        if name in _ONCE and len({str(entry.value) for entry in entries if entry.value}) > 1:
            yield f"line {entries[1].line}: the text says {name} twice; the first counts"


def with_stated(parsed: ParsedContent, said: Stated) -> ParsedContent:
    """Return a copy of a parsed file with the tags, date, audience and so on of its front matter (`said`)."""
    parsed = narrowed(parsed, said.readers)
    return replace(
        parsed,
        tags=said.tags,
        lang=said.lang,
        dated=said.dated,
        url=said.url,
        stated_title=said.title,
        aliases=said.aliases,
        warnings=(*parsed.warnings, *said.warnings),
    )


def narrowed(parsed: ParsedContent, readers: Readers) -> ParsedContent:
    """Return a copy of a parsed file whose audience is set to `readers`."""
    warnings = (*parsed.warnings, readers.warning) if readers.warning else parsed.warnings
    return replace(
        parsed,
        audience=readers.audience,
        audience_reason=readers.reason,
        warnings=warnings,
        circle=readers.circle,
    )
