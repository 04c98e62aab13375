"""Detection and removal of hidden comments: `%%…%%` and `<!-- … -->` outside code.

Other people receive a text without these comments. See SPEC, Records, Hidden comments.

A comment is shared as code only if two readings agree. `code.py` has the renderer's. The scanner here sees
the text as its author may: a backtick or a fence within a comment opens no code behind it. Released versions
hid what this scanner finds, so it must never find less.
"""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.syntax.code import without_code
from pknd.formats.capture.syntax.recent import scanned

MARKDOWN, HTML = "text/markdown", "text/html"
MARKS = ("%%", "<!--")
Span = tuple[int, int]

_BULLET = r"(?:[-*+]|\d{1,9}[.)]|\[\^[^\]\n]{1,99}\]:|:|!!!|\?\?\?\+?|===)[ \t]"
_MARGIN = rf"(?>[ \t>\ufeff]|{_BULLET})*+"
# Four in a row end one comment and begin the next. Other runs are ornaments.
_PERCENTS = r"(?<!%)%%(?!%)|(?<=[^%\n])%%(?=%%[^%\n])|(?<=[^%\n]%%)%%(?=[^%\n])"
_TOKEN = lazy_pattern(
    # The first look spares most characters the other tries.
    r"(?:^|(?=[\\\]`<{%]))(?:"
    rf"^(?P<margin>{_MARGIN})(?P<fence>`{{3,}}+(?=[^`\n]*$)|~{{3,}}|:::(?= ?mermaid))"
    r"|^(?P<indent>[ \t]++)(?=\S)"
    r"|\\[\\`<%]|\]\([^\s()]*+\)"
    r"|(?P<ticks>`+)"
    r"|<(?P<element>pre|code|script|style|textarea|div(?= class=.mermaid))(?=[\s>])"
    r"|\{(?:%-?|\{[<%]) ?(?P<shortcode>highlight|mermaid)\b"
    rf"|(?P<html><!--)|(?P<percents>{_PERCENTS}))",
    re.MULTILINE | re.IGNORECASE,
)
_IN_HTML = re.compile(
    r"(?P<comment><!--(?:>|->|.*?(?:--!?>|\Z)))"
    r"|<(script|style|textarea|title|xmp)(?=[\s>]).*?(?:</\2|\Z)"
    r"""|<[a-z](?>[^>=]++|=\s*+(?:"[^"]*+"?|'[^']*+'?)?)*+""",
    re.IGNORECASE | re.DOTALL,
)
_LINE_MARGIN = re.compile(_MARGIN)
_BLANK_LINE = r"\n[ \t\r>]*(?=\n)"
# A span of code ends with its paragraph, and these lines begin another block.
_BLOCK_END = rf"{_BLANK_LINE}|\n[ \t>]*(?:{_BULLET}|#+ |<!--|%%|```|~~~)"
_LINE_END = re.compile(r"[ \t\r]*(?:\n|\Z)")
# "100%%" and "%d%%" are percent signs of format strings.
_AMOUNT = re.compile(r"(?:\d|%(?:\(\w+\))?[\d.]*[dfgis])\Z")
# `for %%i in (*) do echo %%~ni` is a loop of a Windows batch file.
_LOOP = re.compile(r"""\bfor(?: +/\w(?: +(?:"[^"\n]*"|[^\s"/]\S*))?){0,2} +\Z""", re.IGNORECASE)
_LOOP_VARIABLE = re.compile(r"%%[a-z] +in +\(", re.IGNORECASE)
_NO_VARIABLE = r"(?i)%%(?!(?:~[a-z]*)?[a-z](?![a-z]))"
_LONE_RETURN = re.compile(r"\r(?!\n)")
_MAX_PASSES = 8
"""Work limit for finding the ends of comments, in passes over the text. Texts from peers may be hostile."""
_NEAR_CHARS = 80
"""How far to look back in a line. The limit keeps the time for a very long line linear."""


def comment_spans(text: str, media_type: str | None) -> list[Span]:
    """Find where each `%%…%%` or `<!-- … -->` comment in a text starts and ends."""
    if media_type not in (MARKDOWN, HTML) or not _is_marked(text):
        return []
    if media_type == HTML:
        return _spans(text, (one.span() for one in _IN_HTML.finditer(text) if one["comment"]))
    if text[0] == "\ufeff":
        return [(begin + 1, end + 1) for begin, end in scanned(_in_markdown, text[1:])]
    return scanned(_in_markdown, text)


def _in_markdown(text: str) -> list[Span]:
    text = _LONE_RETURN.sub("\n", text)
    spans = _spans(text, _Scanner(text).comments())
    if not _is_marked(rest := without_spans(text, spans)) or not _is_marked(prose := without_code(rest)):
        return spans
    found = _Scanner(prose, knows_code=False).comments()
    # An open mark in doubtful code must not take the rest of the page along.
    closed = (span for span in found if rest.endswith(("%%", "-->"), span[0] + 2, span[1]))
    removed = [0, *accumulate(end - begin for begin, end in spans)]
    cuts = [begin - before for (begin, _), before in zip(spans, removed, strict=False)]
    more = [
        (begin + removed[bisect_right(cuts, begin)], end + removed[bisect_left(cuts, end)])
        for begin, end in _spans(rest, closed)
    ]
    return joined_spans([*spans, *more])


def former_comment_spans(text: str) -> list[Span]:
    """Find the comments that pkn 0.4.0 saw in Markdown. It knew no batch loops, and no lone CR."""
    return _spans(text, _Scanner(text, knows_loops=False).comments()) if _is_marked(text) else []


def joined_spans(spans: Iterable[Span]) -> list[Span]:
    """Sort spans, and join those that overlap."""
    joined: list[Span] = []
    for begin, end in sorted(spans):
        if joined and begin < joined[-1][1]:
            joined[-1] = (joined[-1][0], max(end, joined[-1][1]))
        else:
            joined.append((begin, end))
    return joined


def _is_marked(text: str) -> bool:
    # A single character is found many times faster than two.
    return ("%" in text and "%%" in text) or ("<" in text and "<!--" in text)


def _spans(text: str, found: Iterable[Span]) -> list[Span]:
    spans: list[Span] = []
    for begin, end in found:
        # An empty comment hides nothing, and keeps two lists apart.
        if text[begin:end].strip("<!->% \t\r\n"):
            # A span includes the whitespace to remove with the comment.
            spans.append(_with_space(text, begin, end, spans[-1][1] if spans else 0))
    return spans


def without_comments(text: str, media_type: str | None = MARKDOWN) -> str:
    """Remove the `%%…%%` and `<!-- … -->` comments from a text. Other people receive this version."""
    return without_spans(text, comment_spans(text, media_type))


def without_spans(text: str, spans: Sequence[Span]) -> str:
    if not spans:
        return text
    edges = [0, *(edge for span in spans for edge in span), len(text)]
    return "".join(text[begin:end] for begin, end in zip(edges[::2], edges[1::2], strict=True))


def comments_in(text: str, media_type: str | None = MARKDOWN) -> tuple[str, ...]:
    """List a text's hidden comments, including their `%%` or `<!--` delimiters."""
    return tuple(text[begin:end].strip() for begin, end in comment_spans(text, media_type))


def _with_space(text: str, begin: int, end: int, least: int) -> Span:
    first = begin
    while first > least and text[first - 1] in " \t":
        first -= 1
    if first == 0 or text[first - 1] == "\n":
        rest = _LINE_END.match(text, end)
        return (first, rest.end()) if rest else (begin, end + text.startswith(" ", end))
    return (begin if text[end : end + 1].strip() else first), end


class _Scanner:
    """Scanner that finds hidden comments in Markdown in one pass, skipping those inside code."""

    def __init__(self, text: str, *, knows_code: bool = True, knows_loops: bool = True) -> None:
        self._text, self._knows_code, self._knows_loops = text, knows_code, knows_loops
        self._loop_end = 0
        self._budget = _MAX_PASSES * len(text)
        self._places: dict[str, list[int]] = {}
        self._ticks: dict[int, list[int]] = defaultdict(list)
        for run in re.finditer("`+", text):
            self._ticks[len(run[0])].append(run.start())

    def comments(self) -> Iterator[Span]:
        at, last_mark = 0, max(map(self._text.rfind, MARKS))
        while at <= last_mark and (token := _TOKEN.search(self._text, at)):
            if token["html"] or token["percents"]:
                end = self._html_end(token.start()) if token["html"] else self._percents_end(token.start())
                if end is not None:
                    yield token.start(), end
                at = end or token.end()
            else:
                at = self._code_end(token)

    def _html_end(self, begin: int) -> int | None:
        end, size = self._next("-->", begin + 2), len(self._text)
        if self._begins_line(begin):
            return min(end + 3, size)
        is_mention = self._next(_BLANK_LINE, begin) < self._next("<!--", begin + 1) < end
        return None if end == size or is_mention else end + 3

    def _percents_end(self, begin: int) -> int | None:
        text, inside = self._text, begin + 2
        end, size = self._next(_PERCENTS, inside), len(text)
        if self._knows_loops and self._is_in_loop(begin):
            return None
        if _AMOUNT.search(text, max(0, begin - _NEAR_CHARS), begin):
            if end >= self._next("\n", begin):
                return None
            is_closed = text[end - 1] == " " and _LINE_END.match(text, end + 2)
            return end + 2 if text[inside].isalpha() or is_closed else None
        if self._begins_line(begin) and text[inside : inside + 1].isspace():
            # As in Obsidian, an open block reaches to the end.
            return min((self._closing(inside, size) or end) + 2, size)
        if closing := self._closing(inside, self._next(_BLANK_LINE, begin)):
            return closing + 2
        if end == size:
            return None
        # Across paragraphs two marks may be unrelated, unless the second looks like an end.
        marks = self._all(_PERCENTS)
        is_paired = (len(marks) - bisect_left(marks, inside)) % 2 or text[end - 1].strip()
        is_amount = text[end - 1].isdigit() and not self._begins_line(begin)
        is_end = _LINE_END.match(text, end + 2) or (
            text[end - 1] not in " \n`" and not text[end + 2].isalnum()
        )
        if is_end and is_paired and not is_amount:
            return end + 2
        return None

    def _is_in_loop(self, at: int) -> bool:
        """Tell whether a `%%` begins a loop's variable. Any other mark in the paragraph rules that out."""
        if _LOOP_VARIABLE.match(self._text, at) and _LOOP.search(self._text, max(0, at - _NEAR_CHARS), at):
            end = self._next(_BLANK_LINE, at)
            self._loop_end = end if self._next(_NO_VARIABLE, at) >= end else 0
        return at < self._loop_end

    def _closing(self, at: int, limit: int) -> int | None:
        """Return the offset of the `%%` that closes a comment, searching from `at` to `limit`, or None."""
        while self._budget > 0:  # Skip over code only while the work limit lasts.
            token = _TOKEN.search(self._text, at, limit)
            self._budget -= max(0, (limit if token is None else token.end()) - at)
            if token is None:
                return None
            if token["percents"]:
                return token.start()
            if token[0] == "\\%":
                at = token.start() + 1
                continue
            # A backtick within a word is an apostrophe.
            is_code = token["fence"] or (token["ticks"] and not self._text[token.start() - 1].isalnum())
            end = self._code_end(token) if is_code else token.end()
            self._budget -= end - token.end()
            at = token.end() if token["fence"] and end == len(self._text) else end
        end = self._next(_PERCENTS, at)
        return end if end < limit else None

    def _code_end(self, token: re.Match[str]) -> int:
        """Return the end offset of the code that `token` opens, or of the token if it opens no code."""
        at = token.end()  # the result if the token opens no code
        if token["fence"] and self._knows_code:
            return self._fence_end(token)
        if token["indent"] and self._knows_code:
            return self._indented_end(token)
        if token["ticks"] and self._knows_code:
            runs = self._ticks[len(token[0])]
            number = bisect_left(runs, at)
            is_closed = number < len(runs) and runs[number] < self._next(_BLOCK_END, at)
            return runs[number] + len(token[0]) if is_closed else at
        if name := (token["element"] or token["shortcode"] or "").lower():
            end = self._next(rf"(?i)</{name}\s*>" if token["element"] else rf"(?:end|/ ?){name}\b", at)
            return end if end < len(self._text) else at
        return at

    def _fence_end(self, token: re.Match[str]) -> int:
        fence, margin = token["fence"], token["margin"]
        deepest = len(margin.expandtabs(4)) + 3
        closing = rf"\n[ \t>]{{0,{deepest}}}{fence[0]}{{{len(fence)},}}[ \t\r]*$"
        # An open fence ends with its quotation or its list.
        if ">" in margin:
            closing += r"|(?=\n(?![ \t]*>))"
        elif margin.strip(" \ufeff") or len(margin) > 3:
            closing += r"|(?=\n\S)"
        end = re.compile(closing, re.MULTILINE).search(self._text, token.end())
        return len(self._text) if end is None else end.end()

    def _indented_end(self, token: re.Match[str]) -> int:
        """Return the offset where an indented code block ends. `token` is the indent of its first line."""
        text, above, least = self._text, token.start(), 4
        while above and text[above - 1].isspace():
            above -= 1
        if above:
            line = text[text.rfind("\n", 0, above) + 1 : above]
            margin = _LINE_MARGIN.match(line)
            is_apart = text.count("\n", above, token.start()) > 1 or line.startswith(("# ", "##"))
            if margin is None or not is_apart:
                return token.end()  # not a code block
            least += len(margin[0].expandtabs(4))
        at = token.start()
        while at < len(text):
            end = self._next("\n", at)
            if text[at : min(end, at + least)].expandtabs(4)[:least].strip():
                break
            at = end + 1
        return max(at, token.end())

    def _begins_line(self, at: int) -> bool:
        before = self._text[max(0, at - _NEAR_CHARS) : at].rpartition("\n")[2]
        return not before.strip(" \t>\ufeff")

    def _next(self, pattern: str, at: int) -> int:
        """Return the offset of a pattern's first match from `at` on, or else the text's length."""
        places = self._all(pattern)
        number = bisect_left(places, at)
        return places[number] if number < len(places) else len(self._text)

    def _all(self, pattern: str) -> list[int]:
        if pattern not in self._places:
            self._places[pattern] = [one.start() for one in re.finditer(pattern, self._text)]
        return self._places[pattern]
