"""The code in a text. Nothing in it counts as a link, a tag, a mention or a site's syntax."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.syntax.blocks import Kind, Stretch, blocks_of, with_line_feeds
from pknd.formats.capture.syntax.elements import TAG, closed_elements, is_markup
from pknd.formats.capture.syntax.extensions import ADDRESS_SIGNS, DESTINATION, VARIABLES, WIKI, is_in_address
from pknd.formats.capture.syntax.recent import scanned

CODE = (Kind.FENCED, Kind.UNCLOSED, Kind.INDENTED, Kind.FORMULA, Kind.INLINE_CODE)
CODE_MARKS = ("`", "~~~", "$", ":::")
_CODE_SIGNS = (*CODE_MARKS, "    ", "\t")
_SIGN = re.compile(r"[\\`$<\[\]]")
_PLAIN = re.compile(r"(?>[^\\`$<\[\]]++|\[[^\\`$<\[\]]*+\])*+")
"""Prose with nothing but simple links, as most is."""
_TICKS = re.compile("`+")
_AUTOLINK = re.compile(r"<[a-zA-Z][a-zA-Z0-9+.-]{1,31}:[^<>\0- ]*+>")
_TARGET = re.compile(
    r"""\(\s*+(?:<[^<>\n]*+>|(?>[^\s()\\]++|\\.|\([^\s()]*+\)){0,99}+)(?:\s++(?:"[^"]*+"|'[^']*+'))?\s*+\)"""
)
_FORMULA = re.compile(
    r"(?<!\d)(?:\$\$(?>[^$\\]++|\\.|\$(?!\$))++\$\$|\$(?!\s)(?>[^$\\]++|\\.)++(?<!\s)\$)(?!\d)", re.DOTALL
)
# Code in HTML, Org, Jekyll and Hugo: a sign to look for first, its beginning and its end.
_Sections = list[tuple[str, re.Pattern[str], re.Pattern[str]]]
_FOREIGN: _Sections = [
    ("</", re.compile(r"(?i)<(?:script|style)[\s>]"), re.compile(r"(?i)</(?:script|style)\s*>")),
    ("#+", re.compile(r"(?i)#\+begin_(?:src|example)\b"), re.compile(r"(?i)#\+end_(?:src|example)\b")),
    ("{%", re.compile(r"\{%-?\s*highlight\b"), re.compile(r"\{%-?\s*endhighlight\b")),
    ("{{", re.compile(r"\{\{[<%]\s*highlight\b"), re.compile(r"\{\{[<%]\s*/\s*highlight\b")),
]
_ELEMENTS: _Sections = [
    ("</", re.compile(rf"(?i)<{name}[\s>]"), re.compile(rf"(?i)</{name}\s*>")) for name in ("pre", "code")
]
_HTML = lazy_pattern(
    r"\ufeff?(?:--- ?\n.{0,4000}?\n---)?\s*+(?><!--.*?-->\s*+)*+"
    r"<(?:(?P<document>!doctype|\?xml|(?:html|head|body|meta|title)[\s>])|[a-z][a-z0-9]*[\s>])",
    re.IGNORECASE | re.DOTALL,
)


def stretches_of(text: str, *, has_indented: bool = True) -> list[Stretch]:
    """List all that the renderer does not read as prose, in order. MDX has no indented code."""
    return scanned(_scan, text, has_indented)


def _scan(written: str, has_indented: bool) -> list[Stretch]:
    text, found = with_line_feeds(written), list[Stretch]()
    closed = closed_elements(text)
    # HTML is indented for its writer's eyes.
    for block in blocks_of(written, closed, has_indented=has_indented and not _is_html(text)):
        if block.kind is not Kind.PROSE:
            found.append(block)
        elif not _PLAIN.fullmatch(text, block.begin, block.end):
            found += _within_prose(text, block, closed)
    return found


def code_of(text: str, *, has_indented: bool = True) -> list[Stretch]:
    """List the code and the formulas of a Markdown text, in order."""
    if not any(sign in text for sign in _CODE_SIGNS):
        return []
    return [stretch for stretch in stretches_of(text, has_indented=has_indented) if stretch.kind in CODE]


def inline_code_of(text: str, begin: int, end: int) -> list[Stretch]:
    """List the code between backticks in a part of a text that has no blocks, such as a title."""
    found = _within_prose(text, Stretch(begin, end, Kind.PROSE), frozenset())
    return [stretch for stretch in found if stretch.kind is Kind.INLINE_CODE]


def without_code(text: str, code: Iterable[Stretch] | None = None, *, keeps_elements: bool = False) -> str:
    """Overwrite a text's `code`, by default all of it. Lines end with line feeds, and offsets stay the same.

    `keeps_elements` spares `<pre>` and `<code>`, in which links work.
    """
    text = blanked(with_line_feeds(text), code_of(text) if code is None else code)
    for sign, begin, end in _FOREIGN if keeps_elements else _FOREIGN + _ELEMENTS:
        if sign in text:
            text = blanked(text, _between(text, begin, end))
    return f" {text[1:]}" if text.startswith("\ufeff") else text


def blanked(text: str, stretches: Iterable[Stretch], filler: str = "`") -> str:
    """Overwrite stretches. Backticks are neither space nor a part of a word."""
    parts, at = [], 0
    for begin, end, _ in stretches:
        parts += [text[at:begin], filler * (end - begin)]
        at = end
    return "".join([*parts, text[at:]])


def _is_html(text: str) -> bool:
    """Tell whether a text is really HTML, and not just Markdown that begins with an HTML tag."""
    if (found := _HTML.match(text)) is None:
        return False
    is_markdown = any(sign in text for sign in ("](", "[[", "```", "\n# ", "\n## "))
    return bool(found["document"]) or (text.rstrip().endswith(">") and "</" in text and not is_markdown)


def _between(text: str, begin: re.Pattern[str], end: re.Pattern[str]) -> Iterator[Stretch]:
    at = 0
    while (opening := begin.search(text, at)) and (closing := end.search(text, opening.end())):
        yield Stretch(opening.start(), at := closing.end(), Kind.FENCED)


def _within_prose(text: str, block: Stretch, closed: frozenset[str]) -> Iterator[Stretch]:
    """Read a paragraph from left to right, since the first sign decides what the later ones mean."""
    at, end = block.begin, block.end
    runs = defaultdict[int, list[int]](list)
    for run in _TICKS.finditer(text, at, end):
        runs[len(run[0])].append(run.end())
    brackets, last_link = list[int](), -1
    while found := _SIGN.search(text, at, end):
        sign, (begin, at), kind = found[0], found.span(), None
        if sign == "\\":
            at += 1
            kind = Kind.LITERAL if text.startswith(("[", "]", "<"), begin + 1) else None
        elif sign == "`" and (ticks := _TICKS.match(text, begin, end)):
            at, ends = ticks.end(), runs[len(ticks[0])]
            if (number := bisect_left(ends, at + 1)) < len(ends):
                at, kind = ends[number], Kind.INLINE_CODE
        elif sign == "$":
            if formula := _formula(text, begin, end):
                at, kind = formula.end(), Kind.FORMULA
        elif sign == "<":
            if tag := (TAG if is_markup(text, begin, closed) else _AUTOLINK).match(text, begin, end):
                at, kind = tag.end(), Kind.HTML
        elif sign == "[":
            if (wiki := WIKI.match(text, begin, end)) and not DESTINATION.match(text, wiki.end()):
                at = wiki.end()
            else:
                brackets.append(begin)
        else:
            opening = brackets.pop() if brackets else -1
            is_picture = opening > 0 and text[opening - 1] == "!"
            if text.startswith("(", at) and opening <= last_link and not is_picture:
                # It has no opening bracket, or another link inside.
                begin, at, kind = at, at + 1, Kind.LITERAL
            elif target := _TARGET.match(text, at, end):
                at, last_link = target.end(), last_link if is_picture else opening
        if kind is not None:
            yield Stretch(begin, at, kind)


def _formula(text: str, at: int, end: int) -> re.Match[str] | None:
    if (found := _FORMULA.match(text, at, end)) is None or VARIABLES.match(text, at, end):
        return None
    return None if ADDRESS_SIGNS.match(text, at) and is_in_address(text, at) else found
