"""Translation of a wiki's callouts, tabs, classes and sized pictures into the Markdown that pkn writes.

The renderer still reads these dialects, for personal notes and for pages that were stored with them.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from textwrap import dedent, indent

from pknd.formats.capture.sites.generators import Generator
from pknd.formats.capture.sites.source_page import SourcePage, bold, destination, fenced, literal
from pknd.formats.capture.syntax.comments import MARKDOWN, comment_spans
from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.capture.syntax.extensions import COLONS

_INDENTED = re.compile(
    r'(?P<mark>!!!|\?\?\?\+?) *(?P<kind>[\w-]+)(?:[\w -]*"(?P<title>.*)"|(?: inline(?: end)?)?(?P<bare>.*))'
    r'|===[!+]{0,2} +"(?P<tab>.*)"'
)
_HINT = re.compile(r"""\{% *hint(?: +style=["'](\w+)["'])?[^%]*%\}(.*)""")
_HINT_END = re.compile(r"\{% *endhint *%\}$")
_TONE = re.compile(r"\{:? ?\.(?:is-(info|success|warning|danger)|(note|tip|warning|important)) ?\}$")
_BLOCK_START = re.compile(r"\s*(?:$|#+ |[-*+] |\d+[.)] |\0)")
_CLASSES = r"""\{:? ?(?>(?:\.[\w-]+|(?!id=)[\w-]+=(?:"[^"\n{}]*"|[\w%]+)) ?){1,12}\}"""
_CLASS_LINE = re.compile(rf"^[ \t>]*+(?=\{{:? ?\.){_CLASSES}[ \t]*(?:\n|\Z)", re.MULTILINE)
_CLASS_BEHIND = re.compile(rf"(\]\([^()\n]{{0,999}}\)|[*\0]){_CLASSES}|^(#+ .*) {_CLASSES} *$", re.MULTILINE)
_CLASS_AT_END = re.compile(rf" ?(?=\{{\.){_CLASSES} *$", re.MULTILINE)
_TAB_SET = re.compile(r"^#+ .*\{\.tabset\} *$", re.MULTILINE)
_SIZED = re.compile(r"!\[([^\[\]\n]{0,400})\]\(((?>[^()\n]|\([^()\n]*\)){1,999}?) =(\d*%?)x\d*%? *\)")
_FIGURE = re.compile(
    r'^<figure><img src="([^"\n]+)" alt="([^"\n]*)"(?: width="(\d+)")?>'
    r"<figcaption>(?:<p>([^<>\n\0]*)</p>)?</figcaption></figure>$",
    re.MULTILINE,
)
_TIGHT_HEADING = re.compile(r"^#{1,6}(?=[^\W\d]|\*\*)", re.MULTILINE)
_MAX_DEPTH = 8
"""Deeper blocks stay as written, since each level reads its lines again."""


def without_dialect(text: str, page: SourcePage) -> str:
    """Translate a page whose code and hidden comments are masked."""
    new = "\n".join(_blocks(text.split("\n"), 0))
    if page.site.generator is Generator.WIKI_JS:
        # Wiki.js does not show the heading above a set of tabs.
        new = _CLASS_AT_END.sub("", _CLASS_LINE.sub("", _TAB_SET.sub("", new)))
    if page.site.layout.is_azure:
        new = _TIGHT_HEADING.sub(r"\g<0> ", new)
    new = _FIGURE.sub(_figure, _SIZED.sub(_sized, new))
    if "{" in new:
        new = _CLASS_BEHIND.sub(r"\1\2", _CLASS_LINE.sub("", new))
    # Within a quotation, a hidden comment may end elsewhere.
    return new if new == text or _hidden_words(new, page) == _hidden_words(text, page) else text


def _hidden_words(masked: str, page: SourcePage) -> list[list[str]]:
    text = page.unmasked(masked)
    return [re.findall(r"\w+", text[begin:end]) for begin, end in comment_spans(text, MARKDOWN)]


def _blocks(lines: Sequence[str], level: int) -> list[str]:
    if level > _MAX_DEPTH:
        return list(lines)
    found: list[str] = []
    closing, at = _closing_lines(lines), 0
    quote: int | None = None  # Where the open quotation begins in `found`.
    while at < len(lines):
        line, words = lines[at], lines[at].strip()
        margin, end = _margin(line), at + 1
        if at in closing:
            end = closing[at] + 1
            block = _enclosed(words, lines[at + 1 : end], level)
        elif opening := _INDENTED.fullmatch(words):
            deeper = " " * (len(margin.expandtabs(4)) + 2)
            while end < len(lines) and (
                not lines[end].strip() or lines[end].expandtabs(4).startswith(deeper)
            ):
                end += 1
            block = _indented(opening, _inner(lines[at + 1 : end], level))
        else:
            if words.startswith(">"):
                quote = len(found) if quote is None else quote
            elif _BLOCK_START.match(line):
                quote = None
            if quote is None or not (tone := _TONE.search(words)):
                found.append(line)
                at = end
                continue
            quoted = [*found[quote:], words[: tone.start()]]
            margin = _margin(found[quote]) if quote < len(found) else margin
            del found[quote:]
            block = _callout(tone[1] or tone[2], "", "\n".join(re.sub(r"^\s*> ?", "", one) for one in quoted))
        found += indent(block, margin).split("\n")
        at, quote = end, None
    return found


def _closing_lines(lines: Sequence[str]) -> dict[int, int]:
    """Map each line that opens a block, such as `:::tip` or `{% hint %}`, to the line that closes it."""
    found: dict[int, int] = {}
    colons: list[int] = []
    hints: list[int] = []
    for at, words in enumerate(map(str.strip, lines)):
        if words.startswith(":::"):
            if words.strip(":"):
                colons.append(at)
            elif colons and COLONS.fullmatch(lines[first := colons.pop()].strip()):
                found[first] = at
        if _HINT.match(words):
            hints.append(at)
        if hints and _HINT_END.search(words):
            found[hints.pop()] = at
    return found


def _enclosed(opening: str, rest: Sequence[str], level: int) -> str:
    """Translate a block whose last line closes it."""
    if colons := COLONS.fullmatch(opening):
        if colons[1] == "mermaid":
            return fenced(dedent("\n".join(rest[:-1])), "mermaid")
        fold = "-" * (colons[1] in ("details", "spoiler"))
        return _callout(colons[1], colons[2] or colons[3] or "", _inner(rest[:-1], level), fold)
    body = _HINT.sub(r"\2", opening).strip() + "\n" + _inner(rest, level)
    return _callout(_HINT.sub(r"\1", opening) or "info", "", _HINT_END.sub("", body.rstrip()))


def _indented(opening: re.Match[str], body: str) -> str:
    """Translate an admonition or a tab of MkDocs."""
    if opening["tab"] is not None:
        return f"{bold(opening['tab'])}{body}\n"
    fold = {"!!!": "", "???": "-", "???+": "+"}[opening["mark"]]
    return _callout(opening["kind"], (opening["title"] or opening["bare"] or "").strip(": "), body, fold)


def _callout(kind: str, title: str, body: str, fold: str = "") -> str:
    lines = body.rstrip().lstrip("\n").split("\n")
    # Some blocks cannot interrupt the paragraph that has the callout's mark.
    gap = [] if re.match(r"[*\[]*[^\W\d]|$", lines[0]) else [""]
    mark = f"[!{kind.upper()}]{fold} {title}".rstrip()
    return "\n" + "".join(f"> {line}\n" if line.strip() else ">\n" for line in (mark, *gap, *lines))


def _inner(lines: Sequence[str], level: int) -> str:
    width = min((len(_margin(line).expandtabs(4)) for line in lines if line.strip()), default=0)
    return "\n".join(_blocks([_outdented(line, width) for line in lines], level + 1))


def _outdented(line: str, width: int) -> str:
    """Remove `width` columns of a margin. Tabs behind them stay, since they may be code."""
    at = column = 0
    while column < width and at < len(line):
        column += 4 - column % 4 if line[at] == "\t" else 1
        at += 1
    return line[at:]


def _margin(line: str) -> str:
    return line.removesuffix(line.lstrip(" \t"))


def _sized(found: re.Match[str]) -> str:
    begin = max(0, found.start() - 999)
    is_cell = "|" in found.string[begin : found.start()].rpartition("\n")[2]
    return _picture(found[1], found[2].strip(), "" if is_cell else found[3])


def _figure(found: re.Match[str]) -> str:
    source, words, width, caption = (unescape(one or "") for one in found.groups())
    title = caption and ' "' + re.sub(r'(["\\])', r"\\\1", caption) + '"'
    return f"\n{_picture(literal(words), destination(source) + title, width)}\n"


def _picture(words: str, target: str, width: str) -> str:
    # Several words become the caption, which would show the width.
    is_sized = width.isdigit() and " " not in words
    return f"![{words}|{width}]({target})" if is_sized else f"![{words}]({target})"
