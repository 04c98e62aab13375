"""Display names of folders: "team-norms" is shown as "Team norms"."""

from pkn_protocol.patterns import lazy_pattern

_SLUG_PATTERN = lazy_pattern(r"[^\W_]+(?:[-_ ][^\W_]+)*")
_WORD_SEPARATOR_PATTERN = lazy_pattern(r"(?<!\d)(?<!\b\w)-|(?<=\ba)-|(?<=\d)-(?!\d)|_| ")
"""Word separators in a name. A hyphen is kept in a date, and after one letter as in "e-mail"."""
_ABBREVIATIONS = lazy_pattern(
    r"(adr|api|faq|kpi|nda|okr|pdf|rfc|sdk|sla|sop)s?"
    r"|ai|aws|ceo|ci|cli|crm|css|cto|eu|gdpr|hr|html|iso|pr|qa|seo|sql|sre|sso|ui|uk|usa|ux|vpn|q[1-4]"
)
_LEADING_ABBREVIATIONS = ("it", "us")
"""Words that are abbreviations only at the start of a name, unlike in "about-us"."""


def readable_name(name: str) -> str:
    """Turn a lower-case slug into words. A name with capitals, dots or other signs is returned unchanged."""
    if not (name.islower() and _SLUG_PATTERN.fullmatch(name)):
        return name
    first, *others = map(_capitalise_abbreviation, _WORD_SEPARATOR_PATTERN.split(name))
    return " ".join(
        (first.upper() if first in _LEADING_ABBREVIATIONS else first[:1].title() + first[1:], *others)
    )


def comparable_name(name: str) -> str:
    """Reduce a name for comparison, since a tree shows "board-minutes" as "Board minutes"."""
    return readable_name(name.casefold()).casefold()


def _capitalise_abbreviation(word: str) -> str:
    match = _ABBREVIATIONS.fullmatch(word)
    capitals = len(match[1] or word) if match else 0
    return word[:capitals].upper() + word[capitals:]
