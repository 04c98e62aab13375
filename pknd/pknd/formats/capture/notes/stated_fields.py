"""Interpretation of front matter fields, whichever program wrote them.

pkn ignores values meant for other programs, such as `kind: book` or Hugo's `url: /posts/x/`.
It warns the user about invalid values meant for pkn.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from pkn_protocol.control.kinds import Kind
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.records.limits import URL_BYTES
from pkn_protocol.values import value_class
from pknd.formats.capture.fields.audience import (
    PRIVATE,
    GuessedLine,
    StatedAudience,
    determine_audience,
    is_password_field,
    with_guess,
)
from pknd.formats.capture.fields.dates import parse_date
from pknd.formats.capture.fields.front_matter import FrontMatter, ProseFields
from pknd.formats.capture.fields.language import parse_language
from pknd.formats.capture.fields.parsing import FIELD_KEY, Field, flatten_strings, strip_separators
from pknd.formats.capture.notes.stated_tags import names_subjects, tags_in_field, validate_tags
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.headings import is_placeholder

_TITLE_FIELDS = ("title", "doctitle")
# The first valid date counts. `published` may be a date or a boolean.
_DATE_FIELDS = (
    *("dated", "date", "created", "createdat", "createdtime", "creationdate", "datecreated", "createddate"),
    *("publishdate", "publishedat", "published", "pubdate", "hugodate", "hugopublishdate", "revdate"),
)
_DATE_FIELDS_THAT_WARN = frozenset({"dated", "date", "created"})
_ALIAS_FIELDS = ("aliases", "alias", "roamaliases", "roamalias")
_LANGUAGE_FIELDS = ("lang", "language", "locale")
_COMMAS = lazy_pattern("[,;，、；]")
_SINGLE_VALUE_FIELDS = frozenset({*_TITLE_FIELDS, "dated", "date", "lang", "kind", "url"})
_MAX_QUOTED_CHARS = 40


@value_class
class StatedMetadata:
    """Title, tags, date, audience and other metadata that a text states in its front matter and hashtags."""

    title: str | None
    kind: Kind
    is_kind_given: bool
    tags: tuple[str, ...]
    lang: str | None
    dated: int | None
    """Date that the text states, in ms since 1970."""
    url: str | None
    aliases: tuple[str, ...]
    readers: StatedAudience
    warnings: tuple[str, ...]


_NO_METADATA = StatedMetadata(
    title=None,
    kind=Kind.NOTE,
    is_kind_given=False,
    tags=(),
    lang=None,
    dated=None,
    url=None,
    aliases=(),
    readers=StatedAudience(),
    warnings=(),
)
"""Shared result for the many texts that have neither fields nor tags."""


def extract_metadata(
    front_matter: FrontMatter, tags_in_text: Sequence[str] = (), possible_tags: Sequence[str] = ()
) -> StatedMetadata:
    """Extract title, tags, date, audience and other metadata from a text's front matter and hashtags.

    `possible_tags` are doubtful hashtags, such as a `#private` in a hidden comment. They can restrict the
    audience, but do not become tags.
    """
    entries = front_matter.entries
    if not (
        entries
        or tags_in_text
        or possible_tags
        or front_matter.audience_error
        or front_matter.unclosed_line
        or front_matter.invalid_lines
    ):
        return _NO_METADATA
    fields_by_name: dict[str, list[Field]] = {}
    for entry in entries:
        fields_by_name.setdefault(strip_separators(entry.name), []).append(entry)
    warnings = [*_syntax_warnings(front_matter, fields_by_name), *_duplicate_warnings(fields_by_name)]
    tags, tag_errors = validate_tags(
        [*(tag for entry in entries for tag in tags_in_field(entry.name, entry.value)), *tags_in_text]
    )
    warnings += (f"a tag was left out: {problem}" for problem in tag_errors)
    readers = _determine_by_fields(entries, (*tags_in_text, *possible_tags), front_matter.audience_error)
    if readers.audience == PRIVATE and front_matter.prose is not None:
        readers = _separate_guess(entries, front_matter.prose, (*tags_in_text, *possible_tags)) or readers
    url = _extract_url(fields_by_name)
    kind = _extract_kind(fields_by_name)
    return StatedMetadata(
        title=_extract_title(fields_by_name),
        kind=kind or (Kind.NOTE if url is None else Kind.BOOKMARK),
        is_kind_given=kind is not None and url is None,  # Beside an address, "note" only says "no bookmark".
        tags=tags,
        lang=_extract_language(fields_by_name, warnings),
        dated=_extract_date(fields_by_name, warnings),
        url=url,
        aliases=_extract_aliases(fields_by_name),
        readers=readers,
        warnings=tuple(warnings),
    )


def _separate_guess(
    entries: Sequence[Field], prose: ProseFields, tags: Sequence[str]
) -> StatedAudience | None:
    """Work out a text's audience with its lines of prose as a guess. Return None if none of them matters."""
    texts = [text for index, text in prose.entries.items() if _determine_by_fields([entries[index]]).audience]
    lines = tuple(map(_as_guessed_line, dict.fromkeys((*texts, *prose.markers))))
    if not lines:
        return None
    real_entries = [entry for index, entry in enumerate(entries) if index not in prose.entries]
    return with_guess(_determine_by_fields(real_entries, tags, prose.audience_error), lines)


def _determine_by_fields(
    entries: Sequence[Field], tags: Sequence[str] = (), error: str = ""
) -> StatedAudience:
    marks = (entry for entry in entries if not names_subjects(entry.name))
    field_tags, _ = validate_tags(tag for entry in marks for tag in tags_in_field(entry.name, entry.value))
    return determine_audience(entries, (*field_tags, *validate_tags(tags)[0], *tags), parse_error=error)


def _as_guessed_line(text: str) -> GuessedLine:
    field = FIELD_KEY.match(text)
    return GuessedLine(text, is_password=field is not None and is_password_field(field["key"].casefold()))


def is_field_used(entry: Field, metadata: StatedMetadata) -> bool:
    """Tell whether one of the fields that pkn knows is empty, or has gone into the text's `metadata`."""
    texts = [
        text.strip() for text in flatten_strings(entry.value) if text.strip() and not is_placeholder(text)
    ]
    name = strip_separators(entry.name)
    if not texts or name in ("title", "audience"):
        return True
    if name in _DATE_FIELDS:
        return metadata.dated is not None and parse_date(texts[0]) == metadata.dated
    if name in _LANGUAGE_FIELDS:
        return metadata.lang is not None
    if name == "url":
        return texts[0] == metadata.url
    if name == "kind":
        return texts[0].lower() == metadata.kind
    return any(tags_in_field(entry.name, entry.value))


def _field_strings(
    fields_by_name: dict[str, list[Field]], names: Iterable[str]
) -> Iterator[tuple[Field, str]]:
    """Yield (field, string) for each string in the front matter fields called `names`, ordered as `names`."""
    for name in names:
        for entry in fields_by_name.get(name, ()):
            for text in flatten_strings(entry.value):
                if text := " ".join(text.split()):
                    yield entry, text


def _extract_title(fields_by_name: dict[str, list[Field]]) -> str | None:
    for name in _TITLE_FIELDS:
        for entry in fields_by_name.get(name, ()):
            title = " ".join(" ".join(flatten_strings(entry.value)).split())
            if isinstance(entry.value, list) and all(isinstance(part, str) for part in entry.value):
                # To YAML a title in brackets is a list.
                title = f"[{', '.join(flatten_strings(entry.value))}]"
            if title and not is_placeholder(title):
                return title
    return None


def _extract_url(fields_by_name: dict[str, list[Field]]) -> str | None:
    for _, text in _field_strings(fields_by_name, ("url",)):
        if text.lower().startswith(("http://", "https://")) and text.isprintable() and " " not in text:
            return text if len(text.encode()) <= URL_BYTES else None
    return None


def _extract_kind(fields_by_name: dict[str, list[Field]]) -> Kind | None:
    for _, text in _field_strings(fields_by_name, ("kind",)):
        if text.lower() in frozenset(Kind):
            return Kind(text.lower())
    return None


def _extract_language(fields_by_name: dict[str, list[Field]], warnings: list[str]) -> str | None:
    for entry, text in _field_strings(fields_by_name, _LANGUAGE_FIELDS):
        if (tag := parse_language(text)) is not None:
            return tag
        if not is_placeholder(text):
            warnings.append(
                f'line {entry.line}: "{text[:_MAX_QUOTED_CHARS]}" is not a language; write a tag such as en'
            )
    return None


def _extract_date(fields_by_name: dict[str, list[Field]], warnings: list[str]) -> int | None:
    date_warnings = []
    for entry, text in _field_strings(fields_by_name, _DATE_FIELDS):
        if (moment := parse_date(text)) is not None:
            return moment
        if entry.name in _DATE_FIELDS_THAT_WARN and not is_placeholder(text):
            date_warnings.append(
                f'line {entry.line}: "{text[:_MAX_QUOTED_CHARS]}" is not a clear date; write it as 2024-03-05'
            )
    warnings += date_warnings[:1]
    return None


def _extract_aliases(fields_by_name: dict[str, list[Field]]) -> tuple[str, ...]:
    aliases = {
        alias.strip(" \"'[]"): None
        for _, text in _field_strings(fields_by_name, _ALIAS_FIELDS)
        for alias in _COMMAS.split(text)
        # Hugo's aliases are former addresses of the web page.
        if not alias.startswith("/") and not is_placeholder(alias)
    }
    return tuple(alias for alias in aliases if alias)


def _syntax_warnings(front_matter: FrontMatter, fields_by_name: dict[str, list[Field]]) -> Iterator[str]:
    """Yield warnings about invalid front matter, except for fields that pkn does not use."""
    if front_matter.audience_error:
        return
    if front_matter.unclosed_line:
        yield (
            f"line {front_matter.unclosed_line}: the front matter does not end; put a line --- "
            "after its last field"
        )
    unused_lines = {
        entry.line
        for name, entries in fields_by_name.items()
        if name not in _SINGLE_VALUE_FIELDS and name != "tags"
        for entry in entries
    }
    lines = [str(line) for line in front_matter.invalid_lines if line not in unused_lines]
    if lines:
        yield (
            f"line{'s' if len(lines) > 1 else ''} {', '.join(lines[:8])}: not valid YAML, so read as written;"
            " put quotes around a value with a colon"
        )


def _duplicate_warnings(fields_by_name: dict[str, list[Field]]) -> Iterator[str]:
    for name, entries in fields_by_name.items():
        if name in _SINGLE_VALUE_FIELDS and len({str(entry.value) for entry in entries if entry.value}) > 1:
            yield f"line {entries[1].line}: the text says {name} twice; the first counts"


def with_metadata(parsed: ParsedContent, metadata: StatedMetadata) -> ParsedContent:
    """Return a copy of a parsed file with the tags, date, audience and other fields of `metadata`."""
    parsed = with_readers(parsed, metadata.readers)
    return replace(
        parsed,
        tags=metadata.tags,
        lang=metadata.lang,
        dated=metadata.dated,
        url=metadata.url,
        stated_title=metadata.title,
        aliases=metadata.aliases,
        warnings=(*parsed.warnings, *metadata.warnings),
    )


def with_readers(parsed: ParsedContent, readers: StatedAudience) -> ParsedContent:
    """Return a copy of a parsed file whose audience is set to `readers`."""
    warnings = (*parsed.warnings, readers.warning) if readers.warning else parsed.warnings
    return replace(
        parsed,
        audience=readers.audience,
        audience_reason=readers.reason,
        warnings=warnings,
        circle=readers.circle,
        guess=readers.guess,
    )
