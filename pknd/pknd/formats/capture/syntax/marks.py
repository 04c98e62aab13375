"""Conversion of Markdown to plain text for titles and excerpts."""

# The input may be any fragment of a text. A parser needs the whole text, so this uses regular expressions.

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from typing import TypeAlias

from pknd.formats.capture.syntax.blocks import Kind, Stretch
from pknd.formats.capture.syntax.code import inline_code_of, stretches_of
from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.capture.syntax.traced import Traced

_Rule: TypeAlias = tuple[str, re.Pattern[str], str | Callable[[re.Match[str]], str]]
"""Rewrite rule: a substring that must be present, a pattern, and its replacement."""

_TARGET = r"\((?>[^()\n]++|\([^()\n]*+\))*+(?:\)|\Z)"
_WORDS = r"((?>[^\[\]]++|\[[^\[\]]*+\])*+)"
# Only elements of HTML: the <T> of Vec<T> is none.
_WITHIN_WORDS = "a|abbr|b|big|cite|code|del|em|font|i|ins|kbd|mark|s|samp|small|span|strong|sub|sup|tt|u|var"
_BETWEEN_WORDS = (
    "aside|audio|blockquote|br|center|dd|details|div|dl|dt|figcaption|figure|h[1-6]|hr|iframe|img|li|ol|p"
    "|path|picture|pre|section|source|summary|svg|table|tbody|td|th|thead|tr|ul|video"
)
_TAG_WITHIN_WORDS = re.compile(rf"</?(?:{_WITHIN_WORDS})(?:\s[^<>]*)?/?>")
_DEFINITION = re.compile(r"""^ *\[[^\[\]^\n]+\]: *\S+(?: +["'(].*)?\r?$""", re.MULTILINE)
_BLOCKS: Sequence[_Rule] = (
    # A passage begins inside of a link.
    ("](", re.compile(r"\A([^\[\]\n]*)\]\([^()\s]*\)"), r"\1"),
    (">", re.compile(r"^[ \t]*>[> \t]*(?:\[![\w-]+\][+-]? *)?", re.MULTILINE), ""),
    # Lines of marks alone: fences, rules, underlines of headings, the lines below the heads of tables.
    ("", re.compile(r"^[ \t]*(?:(?:```|~~~|:::)[^\n`]*|[-=*_|:+][-=*_|:+ \t]{2,})\r?$", re.MULTILINE), ""),
    ("]:", _DEFINITION, ""),
    ("!!!", re.compile(r'^ *!!! +\w+(?: +"(.*)")?', re.MULTILINE), r"\1"),
    ("#", re.compile(r"^[ \t]*#{1,6}[ \t]+|[ \t]#+$", re.MULTILINE), ""),
    ("", re.compile(r"^[ \t]*[-*+][ \t]+(?:\[[ xX]\][ \t]+)?", re.MULTILINE), ""),
)
_PICTURES: Sequence[_Rule] = (("![", re.compile(rf"!\[\[[^\[\]]*\]\]|!\[{_WORDS}\]{_TARGET}"), ""),)
_INLINE: Sequence[_Rule] = (
    ("<!--", re.compile(r"<!--(?:(?!<!--).)*?-->", re.DOTALL), ""),
    ("<s", re.compile(r"<(script|style)\b[^<>]*>(?:(?!<\1).)*?</\1>", re.DOTALL), ""),
    # Anchors and footnotes.
    ("{", re.compile(r"\{ ?[#:.][^{}\n]*\}(?=[ \t]*\r?$)", re.MULTILINE), ""),
    ("^", re.compile(r"(?<!\S)\^[\w-]+(?=[ \t]*\r?$)|\[\^[\w-]+\]:?", re.MULTILINE), ""),
    # Links and pictures keep their words.
    ("![", re.compile(rf"!\[{_WORDS}\]{_TARGET}"), r"\1"),
    ("](", re.compile(rf"\[{_WORDS}\]{_TARGET}"), r"\1"),
    ("[[", re.compile(r"!?\[\[(?:[^\[\]|\n]*\||#)?([^\[\]\n]+)\]\]"), r"\1"),
    ("][", re.compile(r"!?\[(?<![A-Za-z0-9_]\[)([^\[\]]+)\]\[[^\[\]\n]*\]"), r"\1"),
    ("<", re.compile(r"<((?:https?://|mailto:|[\w.+-]+@)[^<>\s]+)>"), r"\1"),
    ("</", _TAG_WITHIN_WORDS, ""),
    ("<", re.compile(rf"</?(?:{_BETWEEN_WORDS})(?:\s[^<>]*)?/?>"), " "),
    ("**", re.compile(r"\*\*(?=[^\s*]|\*\w)(.{1,500}?)(?<=\S)\*\*(?!\*)", re.DOTALL), r"\1"),
    ("__", re.compile(r"(?<!\w)__(?=\S)(.{1,500}?)(?<=\S)__(?!\w|\.\w|\()"), r"\1"),
    ("*", re.compile(r"\*(?<![\w*]\*)(?=\S)([^*]+)(?<=\S)\*(?![\w*])"), r"\1"),
    ("_", re.compile(r"_(?<!\w_)(?=\S)([^_]+)(?<=\S)_(?!\w)"), r"\1"),
    ("~~", re.compile(r"~~(?=\S)([^~\n]+)(?<=\S)~~"), r"\1"),
    ("==", re.compile(r"(?<![\w=])==(?=\S)([^=\n]+)(?<=\S)=="), r"\1"),
)
_RARE: Sequence[_Rule] = (
    ("*", re.compile(r"\*(?=\S)([^*\n]+)(?<=\S)\*"), r"\1"),
    ("\\", re.compile(r"\\(?=\r?\n)"), ""),
    ("<wbr", re.compile(r"<wbr ?/?>"), ""),
    ("|", re.compile(r"(?<=\s)\|(?=\s)"), " "),
    ("[", re.compile(r"\[(?<![\w\]]\[)([^\[\]\n]+)\](?!\w)"), r"\1"),
)
"""Signs that may be syntax. An excerpt keeps them, and a search for words looks past them."""
_SEEN: Sequence[_Rule] = (
    # A picture in the web is shown as a link with its words.
    ("![", re.compile(rf"!\[\[[^\[\]]*\]\]|!\[{_WORDS}\](?!\(https?:){_TARGET}"), " "),
    ("[x] ", re.compile(r"(?<=[-*+] )\[x\] "), ""),
    *_INLINE,
    *_RARE,
    # The other half of these stands in another passage, or they stand within a word.
    ("](", re.compile(rf"\]{_TARGET}"), ""),
    ("<", _TAG_WITHIN_WORDS, ""),
    ("", re.compile(r"[\[\]*]"), ""),
)
_FENCE_LABEL = re.compile(r"```\w[^`\n]*+$", re.MULTILINE)
_AFFECTS_WORDS = re.compile(
    r"[\]\[<&*`~=\\{](?:(?<=\])[(\[\]\w]|(?<=\[)(?:\^|x\])|(?<=&)#?\w{1,30};|(?<=\{) ?[#:.]"
    r"|(?<=\w[\[*`])[*`]{0,2}\w|(?<=\w[~=])[~=]\w|(?<=\w\\)[-_.#+]"
    rf"|(?<=<)(?:[!/]|(?:{_WITHIN_WORDS}|{_BETWEEN_WORDS}|wbr)[\s/>]))"
)
"""Markup that has words of its own, or stands within a word."""
_ESCAPED = re.compile(r"\\([!-/:-@\[-`{-~])")
_SIGNS = "!#*+-:<=>[\\]^_`{|~"
_MASKS = "".join(chr(0xFDD0 + number) for number in range(len(_SIGNS)))
"""Unicode's noncharacters. They stand in for the signs that are no syntax, while syntax is stripped."""
_MASKING = str.maketrans(_SIGNS, _MASKS)
_ANY_MARK = re.compile(r"[\]`~<*_\\&={^]|^[ \t]*[-|:+>#!]", re.MULTILINE)
"""Quick test for any Markdown syntax. Most titles and passages have none."""
_LITERAL = re.compile(
    r"\\(?P<escaped>[!-/:-@\[-`{}~])|<code>(?P<element>[^<]*)</code>|(?P<entity>&#?\w{1,30};)"
)
_LITERAL_MARKS = ("\\", "<code>", "&")
_HOLE = "\0"
"""Delimiter of the numbered placeholder that protects code while syntax is stripped."""
_HOLES = re.compile(f"{_HOLE}([0-9]+){_HOLE}")
_TABLE_ROW = re.compile(r"^[ \t]*\|.*", re.MULTILINE)

_MORE_THAN_PROSE = re.compile(r"\n(?![^\W\d_]|`[^`]|\[)|[\r|]|\]:")
"""Most passages are lines of one paragraph, which need no scan for blocks."""
_CONFLICT_MARK = re.compile(r"^(?:<{7}|={7}|>{7})\r?$", re.MULTILINE)


def without_conflict_marks(text: str) -> str:
    """Remove the `<<<<<<<`, `=======` and `>>>>>>>` lines of merge conflicts, and keep both sides' text."""
    has_marks = "<<<<<<<" in text or ">>>>>>>" in text
    # Git's marks have names, and a text that quotes them keeps all three.
    is_merged = has_marks and any(mark[0] != "=" for mark in _CONFLICT_MARK.findall(text))
    return _CONFLICT_MARK.sub("", text) if is_merged else text


def plain_inline(text: str) -> str:
    """Strip inline Markdown syntax and pictures from one line."""
    return _plain(text, (*_PICTURES, *_INLINE), has_blocks=False)


def plain_markdown(text: str) -> str:
    """Convert Markdown to plain text."""
    # Pictures' alt text stays, since searches match it.
    return _plain(text, (*_BLOCKS, *_INLINE))


def plain_prose(text: str) -> str:
    """Strip Markdown syntax, pictures and table borders."""
    return _plain(text, (*_BLOCKS, *_PICTURES, *_INLINE, ("|", _TABLE_ROW, _cells)))


def seen_words(passage: str) -> str:
    """Strip the markup of a passage if readers see other words than its source has. Otherwise return it."""
    if "```" in passage:
        passage = _FENCE_LABEL.sub("```", passage)
    if "]:" in passage:
        passage = _DEFINITION.sub("", passage)
    return _plain(passage, _SEEN, has_blocks=False) if _AFFECTS_WORDS.search(passage) else passage


def markup_reader(media_type: str) -> Callable[[str], str] | None:
    """Return `seen_words` for Markdown. Other texts are searched as they stand."""
    return seen_words if media_type.startswith("text/markdown") else None


def traced_markdown(text: str) -> Traced:
    """Strip the syntax of a whole text, and keep track of each character. Entities stay."""
    traced = Traced(text)
    if _ANY_MARK.search(text) is None:
        return traced
    parts, ticks, at = list[str](), list[tuple[int, int, str]](), 0
    for begin, end, kind in _code_in(text) if "`" in text or "~~~" in text else ():
        code = text[begin:end]
        parts += [text[at:begin], code.translate(_MASKING)]
        if kind is Kind.INLINE_CODE:
            run = len(code) - len(code.lstrip("`"))
            ticks += [(begin, begin + run, ""), (end - run, end, "")]
        at = end
    traced = Traced("".join([*parts, text[at:]])).edited(ticks)
    traced = traced.edited(
        (*one.span(), one[1].translate(_MASKING)) for one in _ESCAPED.finditer(traced.text)
    )
    for mark, pattern, kept in (*_BLOCKS, *_INLINE, *_RARE):
        if mark in traced.text:
            traced = traced.edited(cut for one in pattern.finditer(traced.text) for cut in _cuts(one, kept))
    for mask, sign in zip(_MASKS, _SIGNS, strict=True):
        traced.text = traced.text.replace(mask, sign)
    return traced


def _cuts(found: re.Match[str], kept: object) -> list[tuple[int, int, str]]:
    if kept == r"\1" and found[1] is not None:
        return [(found.start(), found.start(1), ""), (found.end(1), found.end(), "")]
    return [(*found.span(), " " if kept == " " else "")]


def _plain(text: str, rules: Sequence[_Rule], *, has_blocks: bool = True) -> str:
    if _ANY_MARK.search(text) is None:
        return text
    literals: dict[str, str] = {}

    def filled(part: str) -> str:
        return _HOLES.sub(lambda hole: literals.get(hole[1], ""), part)

    def set_aside(words: str) -> str:
        literals[number := str(len(literals))] = words
        return f"{_HOLE}{number}{_HOLE}"

    def literal(found: re.Match[str]) -> str:
        return set_aside(found["escaped"] or filled(unescape(found["element"] or found["entity"] or "")))

    text = without_conflict_marks(text.replace(_HOLE, ""))
    if "`" in text or "~~~" in text:
        parts, at = [], 0
        for begin, end, kind in _code_in(text) if has_blocks else inline_code_of(text, 0, len(text)):
            code = text[begin:end]
            words = "".join(code.splitlines(keepends=True)[1:-1]) if kind is Kind.FENCED else code.strip("`")
            parts += [text[at:begin], set_aside(words)]
            at = end
        text = "".join([*parts, text[at:]])
    if any(mark in text for mark in _LITERAL_MARKS):
        text = _LITERAL.sub(literal, text)
    for mark, pattern, kept in rules:
        if mark in text:
            text = pattern.sub(kept, text)
    return filled(text.replace("\\|", "|"))


def _code_in(fragment: str) -> Iterator[Stretch]:
    """Find the code of a fragment. Its indentation may be a list's, and a lone fence may be a closing one."""
    if not _MORE_THAN_PROSE.search(f"\n{fragment.strip()}"):
        yield from inline_code_of(fragment, 0, len(fragment))
        return
    for stretch in stretches_of(fragment, has_indented=False):
        if stretch.kind in (Kind.FENCED, Kind.INLINE_CODE):
            yield stretch
        elif stretch.kind is Kind.UNCLOSED:
            below = fragment.find("\n", stretch.begin, stretch.end) + 1 or stretch.end
            yield from inline_code_of(fragment, below, stretch.end)
        elif stretch.kind is Kind.HTML:
            yield from inline_code_of(fragment, stretch.begin, stretch.end)


def _cells(row: re.Match[str]) -> str:
    return " · ".join(filter(None, map(str.strip, re.split(r"(?<!\\)\|", row[0]))))
