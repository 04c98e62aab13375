"""Reading of the front matter fields that say who may see a text, such as `audience` and `draft`.

These fields can only restrict who sees the text. Unclear fields make the text private, with a warning.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence

from pkn_protocol.caches import word_cache
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.values import value_class
from pknd.formats.capture.fields.parsing import Field, Value, flat, joined

AUDIENCE = "audience"
PRIVATE = "private"
_AUDIENCES = (PRIVATE, "trusted", "public")

# Names are compared without spaces, hyphens, underscores and dots, and without these beginnings.
_OF_PROGRAMS = re.compile(r"^(?:hugo|dg|jekyll|export|is|page|post(?=status))")
# Any of these fields makes a text private unless its value is in `_NO`. `draft.of` is TiddlyWiki's.
_HOLDS_BACK = frozenset(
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
# Any of these fields makes a text private if its value is in `_NO`. `permalink: false` is Eleventy's.
_LETS_OUT = frozenset(
    {
        *("publish", "published", "public", "share", "shared", "visible", "listed", "online", "render"),
        "permalink",
    }
)
# These also count within another field, as in Hugo's `params`. Others may mean a part of a web page there.
_ANYWHERE = frozenset({"draft", "private", "publish", "published"})
_STATUS = frozenset({"status", "state", "publishstatus", "publicationstatus"})
_VISIBILITY = frozenset({"visibility", "privacy", "access", "sharing"})
# Hugo: whether a web page is made, and whether lists show it.
_BUILD = frozenset({"build"})
_NO = frozenset(
    {"false", "no", "n", "f", "off", "0", "nil", "none", "never", "nein", "non", "not yet", "later", "soon"}
)
_YES = frozenset({"true", "yes", "y", "t", "on", "1", "ja", "oui"})
_HELD_BACK = frozenset(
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
_OPEN = frozenset(
    "public published everyone everybody all open world anyone visible listed true yes 1".split()  # noqa: SIM905
)
_NOT = frozenset({"not", "non", "never", "no"})
# A tag that says the same; `noexport` is Org's.
_TAGS = frozenset({"draft", "private", "secret", "confidential", "noexport", "unpublished"})


@value_class
class Readers:
    """Audience that a text's front matter asks for."""

    audience: str | None = None  # None if the text does not say.
    reason: str = ""  # Explains the audience to the user.
    warning: str = ""  # Tells the user what to fix.
    circle: str | None = None  # A circle or person named instead. It is private until they are found.


def readers_of(entries: Sequence[Field], tags: Iterable[str] = (), *, unread: str = "") -> Readers:
    """Work out who may see a text, from its front matter fields (`entries`) and its tags.

    `unread` is an error message about a broken `audience` line, if any. It makes the text private.
    """
    if unread:
        return Readers(PRIVATE, unread, f"{unread}; it is kept private")
    said = [entry for entry in entries if entry.name == AUDIENCE]
    found = _stated(said) if said else Readers()
    if found.audience != PRIVATE or found.circle is not None:
        for entry in entries:
            if (reason := _held_back(entry.name, entry.value)) is not None:
                return Readers(PRIVATE, reason)
        # Of `status/draft` and `private/diary` a part says it. A tag is a weaker word than the field: it may
        # only be what the text is about.
        held = next((tag for tag in tags if not _TAGS.isdisjoint(tag.casefold().split("/"))), None)
        if held is not None and found.audience is None:
            return Readers(PRIVATE, f"it is tagged {held}")
    return found


def _stated(said: Sequence[Field]) -> Readers:
    line, value, circle = said[0].line, said[0].value, None
    if len(said) > 1:
        problem = f"line {said[1].line}: the text says its audience twice"
    elif not isinstance(value, str) or not value.strip():
        problem = f"line {line}: the audience is not one word"
    elif (name := " ".join(value.split()).casefold()) not in _AUDIENCES:
        problem = f'line {line}: there is no audience "{name[:40]}"'
        circle = " ".join(value.split())
    else:
        return Readers(name, f"it says audience: {name}" if name != "public" else "")
    warning = f"{problem}; it is kept private: write private, trusted, public, or a team's or person's name"
    return Readers(PRIVATE, problem, Notice(warning, code=NoticeCode.UNKNOWN_AUDIENCE), circle)


def _held_back(name: str, value: Value) -> str | None:
    """Return the reason why a field such as `draft: true` makes a text private, or None."""
    if isinstance(value, dict):
        return _held_back_within(name, value)
    bare = _bare(name)
    if bare not in _NAMES:
        return None
    texts = [text for text in (" ".join(one.split()) for one in flat(value)) if text]
    if not texts:
        return None
    if _holds_back(bare, " ".join(texts).casefold()):
        return f"it says {name}: {texts[0][:40]}" if bare != "password" else "it has a password"
    return None


def _holds_back(bare: str, text: str) -> bool:
    if bare in _HOLDS_BACK:
        return text not in _NO
    if bare in _LETS_OUT:
        return text in _NO
    words = set(re.findall(r"\w+", text))
    is_denied = not words.isdisjoint(_NOT) and not words.isdisjoint(_OPEN)
    return bool(words & _HELD_BACK) or is_denied or (bare in _VISIBILITY and not words & _OPEN)


def _held_back_within(name: str, value: dict[str, Value]) -> str | None:
    if _bare(name) in _BUILD:
        for key in ("render", "list"):
            said = next(flat(value.get(key)), "").casefold()
            if said in _NO or (key == "render" and said == "link"):
                return f"it says {name}: {key}: {said}"
    for key, one in _within(value):
        if _bare(key) in _ANYWHERE and (reason := _held_back(key, one)) is not None:
            return reason
    return None


def _within(value: dict[str, Value]) -> Iterator[tuple[str, Value]]:
    for key, one in value.items():
        if not isinstance(one, dict):
            yield key, one


@word_cache(maxsize=1024)
def _bare(name: str) -> str:
    """Normalize a field name: `dg-publish` becomes `publish`, and `isPublished` becomes `published`."""
    bare = joined(name)
    short = _OF_PROGRAMS.sub("", bare)
    return short if short in _NAMES else bare


_NAMES = _HOLDS_BACK | _LETS_OUT | _STATUS | _VISIBILITY | _BUILD


def is_mark(name: str, value: str, *, in_prose: bool) -> bool:
    """Tell whether a stray field would keep a text private as front matter.

    Prose has lines such as `Secret: butter`, so only plain words count there.
    """
    words = re.findall(r"[\w/]+", value.casefold())
    if name in ("tag", "tags"):
        return readers_of((), words).audience is not None
    value = value.strip(" \t\r\n\"'“”„‘’,;:")
    is_plain = value.casefold() in _NO or value.casefold() in _YES or value.casefold() in _HELD_BACK
    return (is_plain or not in_prose) and _held_back(name, value) is not None


def holds_back_within(value: Value) -> bool:
    """Tell whether a field such as `draft: true` stands at any depth of a value."""
    if isinstance(value, list):
        return any(map(holds_back_within, value))
    return isinstance(value, dict) and any(
        (_bare(key) in _ANYWHERE and _held_back(key, inner) is not None) or holds_back_within(inner)
        for key, inner in value.items()
    )


def names_readers(name: str) -> bool:
    """Tell whether a field of this name can affect a text's audience."""
    return name == AUDIENCE or _bare(name) in _NAMES
