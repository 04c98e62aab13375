"""Reading of the front matter fields that say who may see a text, such as `audience` and `draft`.

These fields can only restrict who sees the text. Unclear fields make the text private, with a warning.
"""

import re
from collections.abc import Iterable, Iterator, Sequence

from pkn_protocol.amounts import join_with_and
from pkn_protocol.caches import word_cache
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.values import value_class
from pknd.formats.capture.fields.parsing import FIELD_KEY, Field, Value, flatten_strings, strip_separators

AUDIENCE_FIELD = "audience"
PRIVATE = "private"
_AUDIENCES = (PRIVATE, "trusted", "public")

# Field names are compared without spaces, hyphens, underscores and dots, and without these prefixes.
_IGNORED_FIELD_NAME_PREFIX = lazy_pattern(r"^(?:hugo|dg|jekyll|export|is|page|post(?=status))")
# Any of these fields makes a text private unless its value is in `_FALSE_WORDS`. `draft.of` is TiddlyWiki's.
_PRIVATE_FIELDS = frozenset(
    {
        *(
            "draft",
            "draftof",
            "private",
            "hidden",
            "unlisted",
            "unpublished",
            "secret",
            "confidential",
            "headless",
        ),
        *("nopublish", "donotpublish", "noexport", "notpublic", "password"),
    }
)
# These fields make a text private if their value is in `_FALSE_WORDS`. `permalink: false` is Eleventy's.
_PUBLISH_FIELDS = frozenset(
    {
        *("publish", "published", "public", "share", "shared", "visible", "listed", "online", "render"),
        "permalink",
    }
)
# These also count when nested, as in Hugo's `params`. Other nested names may refer to a part of a web page.
_NESTED_PRIVACY_FIELDS = frozenset({"draft", "private", "publish", "published"})
_STATUS_FIELDS = frozenset({"status", "state", "publishstatus", "publicationstatus"})
_VISIBILITY_FIELDS = frozenset({"visibility", "privacy", "access", "sharing"})
# Hugo: whether a web page is made, and whether lists show it.
_SITE_BUILD_OPTION_FIELDS = frozenset({"build"})
_FALSE_WORDS = frozenset(
    {"false", "no", "n", "f", "off", "0", "nil", "none", "never", "nein", "non", "not yet", "later", "soon"}
)
_TRUE_WORDS = frozenset({"true", "yes", "y", "t", "on", "1", "ja", "oui"})
_PRIVATE_WORDS = frozenset(
    [
        "draft",
        "drafts",
        "private",
        "hidden",
        "unpublished",
        "unlisted",
        "secret",
        "confidential",
        "wip",
        "pending",
        "scheduled",
        "entwurf",
        "privat",
        "brouillon",
        "privé",
        "borrador",
        "privado",
        "черновик",
    ]
)
_PUBLIC_WORDS = frozenset(
    "public published everyone everybody all open world anyone visible listed true yes 1".split()  # noqa: SIM905
)
_NEGATIONS = frozenset({"not", "non", "never", "no"})
# Tags that make a text private. `noexport` is Org's.
_PRIVATE_TAGS = frozenset({"draft", "private", "secret", "confidential", "noexport", "unpublished"})
_MASKED_FIELDS = ("password", "secret")
_MAX_QUOTED_CHARS = 60


@value_class
class GuessedLine:
    """A line of prose that looks like a field which keeps a text private, such as "Status: pending"."""

    text: str
    is_password: bool = False

    def __str__(self) -> str:
        return quote_line(self.text)


@value_class
class Guess:
    """The lines of prose that keep a text private unless the user overrules them."""

    lines: tuple[GuessedLine, ...]
    otherwise: StatedAudience  # What the rest of the text says.


@value_class
class StatedAudience:
    """Audience that a text's front matter asks for."""

    audience: str | None = None  # None if the text does not say.
    reason: str = ""  # Explains the audience to the user.
    warning: str = ""  # Tells the user what to fix.
    circle: str | None = None  # A circle or person named instead. It is private until they are found.
    guess: Guess | None = None  # Set if only a guess makes the text private.

    @property
    def stays_private(self) -> bool:
        """Whether the text is private even after a circle or person that it names has been found."""
        return self.audience == PRIVATE and self.circle is None


def with_guess(readers: StatedAudience, lines: tuple[GuessedLine, ...]) -> StatedAudience:
    """Let guessed lines make a text private, unless a binding mark does that already."""
    if readers.stays_private:
        return readers
    return StatedAudience(PRIVATE, describe_guess(list(map(str, lines))), guess=Guess(lines, readers))


def describe_guess(quotes: Sequence[str]) -> str:
    noun = "line" if len(quotes) == 1 else "lines"
    return f"its {noun} {join_with_and(quotes)} may be meant to keep it private"


def quote_line(line: str) -> str:
    """Quote a line for a message, without the value of a password or secret."""
    field = FIELD_KEY.match(line)
    if field is not None and _normalise_name(field["key"].casefold()) in _MASKED_FIELDS:
        return f'"{field[0].strip()} …"'
    words = " ".join(line.split())
    return f'"{words}"' if len(words) <= _MAX_QUOTED_CHARS else f'"{words[:_MAX_QUOTED_CHARS]}…"'


def is_password_field(name: str) -> bool:
    return _normalise_name(name) == "password"


def determine_audience(
    entries: Sequence[Field], tags: Iterable[str] = (), *, parse_error: str = ""
) -> StatedAudience:
    """Work out who may see a text, from its front matter fields (`entries`) and its tags.

    `parse_error` is an error message about a broken `audience` line, if any. It makes the text private.
    """
    if parse_error:
        problem = Notice(parse_error, code=NoticeCode.UNKNOWN_AUDIENCE)
        return StatedAudience(PRIVATE, problem, f"{parse_error}; it is kept private")
    audience_fields = [entry for entry in entries if entry.name == AUDIENCE_FIELD]
    stated_audience = _parse_audience_field(audience_fields) if audience_fields else StatedAudience()
    if not stated_audience.stays_private:
        for entry in entries:
            if (reason := _private_reason(entry.name, entry.value)) is not None:
                return StatedAudience(PRIVATE, reason)
        # One part of a nested tag is enough, as in `status/draft`. The `audience` field overrides a tag,
        # which may only name the text's subject.
        private_tag = next(
            (tag for tag in tags if not _PRIVATE_TAGS.isdisjoint(tag.casefold().split("/"))), None
        )
        if private_tag is not None and stated_audience.audience is None:
            return StatedAudience(PRIVATE, f"it is tagged {private_tag}")
    return stated_audience


def _parse_audience_field(fields: Sequence[Field]) -> StatedAudience:
    line = fields[0].line
    value = fields[0].value
    circle = None
    if len(fields) > 1:
        problem = f"line {fields[1].line}: the text says its audience twice"
    elif not isinstance(value, str) or not value.strip():
        problem = f"line {line}: the audience is not one word"
    elif (name := " ".join(value.split()).casefold()) not in _AUDIENCES:
        problem = f'line {line}: there is no audience "{name[:40]}"'
        circle = " ".join(value.split())
    else:
        return StatedAudience(name, f"it says audience: {name}" if name != "public" else "")
    warning = f"{problem}; it is kept private: write private, trusted, public, or a team's or person's name"
    code = NoticeCode.UNKNOWN_AUDIENCE
    return StatedAudience(PRIVATE, Notice(problem, code=code), Notice(warning, code=code), circle)


def _private_reason(name: str, value: Value) -> str | None:
    """Return the reason why a field such as `draft: true` makes a text private, or None."""
    if isinstance(value, dict):
        return _nested_private_reason(name, value)
    field_name = _normalise_name(name)
    if field_name not in _PRIVACY_FIELD_NAMES:
        return None
    texts = [text for text in (" ".join(part.split()) for part in flatten_strings(value)) if text]
    if not texts:
        return None
    if _means_private(field_name, " ".join(texts).casefold()):
        return f"it says {name}: {texts[0][:40]}" if field_name != "password" else f"it says {name}: …"
    return None


def _means_private(field_name: str, text: str) -> bool:
    if field_name in _PRIVATE_FIELDS:
        return text not in _FALSE_WORDS
    if field_name in _PUBLISH_FIELDS:
        return text in _FALSE_WORDS
    words = set(re.findall(r"\w+", text))
    negates_public_word = not words.isdisjoint(_NEGATIONS) and not words.isdisjoint(_PUBLIC_WORDS)
    return (
        bool(words & _PRIVATE_WORDS)
        or negates_public_word
        or (field_name in _VISIBILITY_FIELDS and not words & _PUBLIC_WORDS)
    )


def _nested_private_reason(name: str, value: dict[str, Value]) -> str | None:
    if _normalise_name(name) in _SITE_BUILD_OPTION_FIELDS:
        for key in ("render", "list"):
            setting = next(flatten_strings(value.get(key)), "").casefold()
            if setting in _FALSE_WORDS or (key == "render" and setting == "link"):
                return f"it says {name}: {key}: {setting}"
    for key, inner in _iter_leaf_fields(value):
        if (
            _normalise_name(key) in _NESTED_PRIVACY_FIELDS
            and (reason := _private_reason(key, inner)) is not None
        ):
            return reason
    return None


def _iter_leaf_fields(value: dict[str, Value]) -> Iterator[tuple[str, Value]]:
    for key, inner in value.items():
        if not isinstance(inner, dict):
            yield key, inner


@word_cache(maxsize=1024)
def _normalise_name(name: str) -> str:
    """Normalise a field name: `dg-publish` becomes `publish`, and `isPublished` becomes `published`."""
    field_name = strip_separators(name)
    unprefixed_name = _IGNORED_FIELD_NAME_PREFIX.sub("", field_name)
    return unprefixed_name if unprefixed_name in _PRIVACY_FIELD_NAMES else field_name


_PRIVACY_FIELD_NAMES = (
    _PRIVATE_FIELDS | _PUBLISH_FIELDS | _STATUS_FIELDS | _VISIBILITY_FIELDS | _SITE_BUILD_OPTION_FIELDS
)


def is_privacy_marker(name: str, value: str, *, in_prose: bool) -> bool:
    """Tell whether a field found outside the front matter looks meant to keep the text private.

    It does if the same field inside the front matter would make the text private.

    With `in_prose`, the value must also be a keyword such as `true` or `draft`. This is because ordinary
    prose has lines such as `Secret: butter`.
    """
    words = re.findall(r"[\w/]+", value.casefold())
    if name in ("tag", "tags"):
        return determine_audience((), words).audience is not None
    value = value.strip(" \t\r\n\"'“”„‘’,;:")
    is_keyword = (
        value.casefold() in _FALSE_WORDS
        or value.casefold() in _TRUE_WORDS
        or value.casefold() in _PRIVATE_WORDS
    )
    return (is_keyword or not in_prose) and _private_reason(name, value) is not None


def has_privacy_marker(value: Value) -> bool:
    """Tell whether a value contains a field such as `draft: true`, at any depth."""
    if isinstance(value, list):
        return any(map(has_privacy_marker, value))
    return isinstance(value, dict) and any(
        (_normalise_name(key) in _NESTED_PRIVACY_FIELDS and _private_reason(key, inner) is not None)
        or has_privacy_marker(inner)
        for key, inner in value.items()
    )


def affects_audience(name: str) -> bool:
    """Tell whether a field of this name can affect a text's audience."""
    return name == AUDIENCE_FIELD or _normalise_name(name) in _PRIVACY_FIELD_NAMES
