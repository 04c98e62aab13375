"""The parts of an Org text that its author hides from every export, such as `:noexport:` subtrees.

pkn treats them as hidden comments. The text is scanned by lines, since a parser's tree has no offsets.
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

from pkn_protocol.file_formats import suffix_of
from pkn_protocol.patterns import lazy_pattern

ORG = "text/org"
"""The syntax of Org notes. Their media type is `text/plain`, which every release can show."""
_EXCLUDE_TAGS = ("noexport", "private", "draft", "secret", "confidential", "unpublished")
"""Org's own tag, and the others that would make a whole note private."""
Span = tuple[int, int]

_LINE_START = r"(?:^|(?<=\A\ufeff))"
_HEADING = lazy_pattern(_LINE_START + r"(\*++)[ \t]([^\n]*+)", re.MULTILINE)
_TAGS = lazy_pattern(r":[\w@#%:-]+:")
_COMMENT_TITLE = lazy_pattern(r"\s*+(?:(?!COMMENT)[A-Z_-]++\s++)?(?:\[#\w++\]\s*+)?COMMENT(?!\S)")
_TAG_SETTING = lazy_pattern(_LINE_START + r"[ \t]*+#\+(exclude|select)_tags:([^\n]*+)", re.I | re.M)
_ELEMENT = lazy_pattern(
    _LINE_START + r"[ \t]*+(?:(?P<comment>#(?![^ \t\r\n]))|(?P<drawer>:LOGBOOK:)"
    r"|#\+begin_(?P<block>comment|src|example|export|verse)\b)(?P<rest>[^\n]*+)\n?"
    r"|(?P<snippet>@@comment:(?>[^@]|@(?!@))*+(?:@@)?)",
    re.IGNORECASE | re.MULTILINE,
)
_EXPORTS_NOTHING = lazy_pattern(r":exports\s++none\b")
_SIGNS = ("comment", ":logbook:", ":exports", "_tags:", *(f":{tag}:" for tag in _EXCLUDE_TAGS))
_LONE_HASH = lazy_pattern(r"#(?!\S)")
_EDITOR_SETTING = lazy_pattern(r"\s*+-\*-")


class _Heading(NamedTuple):
    start: int
    level: int
    tags: frozenset[str]
    is_comment: bool


def text_syntax(media_type: str | None, name: str | None) -> str | None:
    """Return the syntax by which a text's comments are found and the text is rendered.

    That is its media type, except for an Org note, which only its file's name tells from plain text.
    """
    return ORG if media_type == "text/plain" and suffix_of(name or "") == ".org" else media_type


def hidden_spans(text: str) -> list[Span]:
    """Find the hidden subtrees, comments and logbooks of an Org text. Adjacent ones are joined."""
    if not _may_hide(text):
        return []
    if "\n" not in text:
        # Emacs keeps the line ends of old Macs.
        text = text.replace("\r", "\n")
    headings = [_read_heading(match) for match in _HEADING.finditer(text)]
    is_hidden = [False, *_flag_hidden(headings, text)]
    starts = [0, *(heading.start for heading in headings)]
    spans: list[Span] = []
    # A heading ends every block, so each section is scanned by itself.
    for start, end, is_whole in zip(starts, [*starts[1:], len(text)], is_hidden, strict=True):
        for span in [(start, end)] if is_whole else _comments_in_section(text, start, end):
            if spans and spans[-1][1] == span[0]:
                spans[-1] = (spans[-1][0], span[1])
            else:
                spans.append(span)
    return spans


def has_unselected_subtrees(text: str) -> bool:
    """Tell whether a tag `:export:` leaves other subtrees off the page, although nothing hides them."""
    if ":export:" not in text:
        return False
    headings = [_read_heading(match) for match in _HEADING.finditer(text)]
    return 0 < len(_find_selected(headings, {"export"})) < len(headings)


def _may_hide(text: str) -> bool:
    """Tell quickly whether a text has any sign of a hidden part. Most notes have none."""
    folded = text.casefold()
    return any(word in folded for word in _SIGNS) or _LONE_HASH.search(text) is not None


def _read_heading(match: re.Match[str]) -> _Heading:
    last_word = "".join(match[2].rsplit(maxsplit=1)[-1:])
    tags = last_word.casefold().split(":") if _TAGS.fullmatch(last_word) else ()
    is_comment = _COMMENT_TITLE.match(match[2]) is not None
    return _Heading(match.start(), len(match[1]), frozenset(tags), is_comment)


def _flag_hidden(headings: list[_Heading], text: str) -> Iterator[bool]:
    """Tell for each heading whether it or one of its ancestors is hidden."""
    tags = {"exclude": set(_EXCLUDE_TAGS), "select": set[str]()}
    for setting, names in _TAG_SETTING.findall(text):
        tags[setting.lower()].update(names.casefold().replace(":", " ").split())
    selected = _find_selected(headings, tags["select"])
    hidden_level = 0
    for heading in headings:
        if not hidden_level or heading.level <= hidden_level:
            is_unselected = bool(selected) and heading.start not in selected
            is_marked = heading.is_comment or not heading.tags.isdisjoint(tags["exclude"])
            hidden_level = heading.level if is_marked or is_unselected else 0
        yield hidden_level > 0


def _find_selected(headings: list[_Heading], select_tags: set[str]) -> set[int]:
    """Return the starts of the headings that `#+SELECT_TAGS` exports, with their ancestors and subtrees."""
    selected = set[int]()
    ancestors: list[_Heading] = []
    selected_level = 0
    for heading in headings if select_tags else ():
        while ancestors and ancestors[-1].level >= heading.level:
            ancestors.pop()
        ancestors.append(heading)
        if not selected_level or heading.level <= selected_level:
            selected_level = 0 if heading.tags.isdisjoint(select_tags) else heading.level
        if selected_level:
            selected.update(ancestor.start for ancestor in ancestors)
            ancestors.clear()
    return selected


def _comments_in_section(text: str, offset: int, end: int) -> Iterator[Span]:
    unclosed = set[str]()
    while element := _ELEMENT.search(text, offset, end):
        offset = element.end()
        name = (element["block"] or element["drawer"] or "").lower()
        if not name:
            if not (element["comment"] and _EDITOR_SETTING.match(element["rest"])):
                yield element.span()
            continue
        is_hidden = name in ("comment", ":logbook:") or _EXPORTS_NOTHING.search(element["rest"])
        last_line = ":END:" if element["drawer"] else rf"#\+end_{name}\b"
        pattern = re.compile(rf"^[ \t]*+{last_line}[^\n]*+\n?", re.IGNORECASE | re.MULTILINE)
        closing = None if name in unclosed else pattern.search(text, offset, end)
        if is_hidden:
            # In doubt, an unclosed comment reaches to the next heading.
            offset = end if closing is None else closing.end()
            yield element.start(), offset
        elif closing is None:
            unclosed.add(name)
        else:
            offset = closing.end()
