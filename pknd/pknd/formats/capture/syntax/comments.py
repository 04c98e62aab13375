"""Detection and removal of hidden comments: `%%…%%` and `<!-- … -->` outside code, and what Org hides.

Other people receive a text without these comments. See SPEC, Records, Hidden comments.

Comment syntax inside code is not a comment, so other people do receive it. To be safe, two parsers must agree
that it lies in code. The first parser is `code.py`, which follows the renderer. The second is the scanner in
this module, which reads the text as its author probably meant it: a backtick or fence inside a comment does
not start code that continues after the comment.

Released versions of pkn hid everything that this scanner finds. So a change to the scanner must never make it
find fewer comments.
"""

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.syntax.code import without_code
from pknd.formats.capture.syntax.org import ORG, hidden_spans
from pknd.formats.capture.syntax.scan_cache import cached_scan

MARKDOWN = "text/markdown"
HTML = "text/html"
SYNTAXES_WITH_COMMENTS = (MARKDOWN, HTML, ORG)
COMMENT_OPENERS = ("%%", "<!--")
Span = tuple[int, int]

_BULLET = r"(?:[-*+]|\d{1,9}[.)]|\[\^[^\]\n]{1,99}\]:|:|!!!|\?\?\?\+?|===)[ \t]"
_INDENT_AND_BULLETS = rf"(?>[ \t>\ufeff]|{_BULLET})*+"
# Four in a row end one comment and begin the next. Other runs are ornaments.
_PERCENT_DELIMITER = r"(?<!%)%%(?!%)|(?<=[^%\n])%%(?=%%[^%\n])|(?<=[^%\n]%%)%%(?=[^%\n])"
_COMMENT_OR_CODE_TOKEN = lazy_pattern(
    # The lookahead spares most characters the other alternatives.
    r"(?:^|(?=[\\\]`<{%]))(?:"
    rf"^(?P<margin>{_INDENT_AND_BULLETS})(?P<fence>`{{3,}}+(?=[^`\n]*$)|~{{3,}}|:::(?= ?mermaid))"
    r"|^(?P<indent>[ \t]++)(?=\S)"
    r"|\\[\\`<%]|\]\([^\s()]*+\)"
    r"|(?P<ticks>`+)"
    r"|<(?P<element>pre|code|script|style|textarea|div(?= class=.mermaid))(?=[\s>])"
    r"|\{(?:%-?|\{[<%]) ?(?P<shortcode>highlight|mermaid)\b"
    rf"|(?P<html><!--)|(?P<percents>{_PERCENT_DELIMITER}))",
    re.MULTILINE | re.IGNORECASE,
)
_HTML_TOKEN = lazy_pattern(
    r"(?P<comment><!--(?:>|->|.*?(?:--!?>|\Z)))"
    r"|<(script|style|textarea|title|xmp)(?=[\s>]).*?(?:</\2|\Z)"
    r"""|<[a-z](?>[^>=]++|=\s*+(?:"[^"]*+"?|'[^']*+'?)?)*+""",
    re.IGNORECASE | re.DOTALL,
)
_LINE_MARGIN = lazy_pattern(_INDENT_AND_BULLETS)
_BLANK_LINE = r"\n[ \t\r>]*(?=\n)"
# A span of code ends with its paragraph, and these lines begin another block.
_BLOCK_END = rf"{_BLANK_LINE}|\n[ \t>]*(?:{_BULLET}|#+ |<!--|%%|```|~~~)"
_LINE_END = lazy_pattern(r"[ \t\r]*(?:\n|\Z)")
# "100%%" and "%d%%" are percent signs of format strings.
_FORMAT_STRING_PREFIX = lazy_pattern(r"(?:\d|%(?:\(\w+\))?[\d.]*[dfgis])\Z")
# `for %%i in (*) do echo %%~ni` is a loop of a Windows batch file.
_BATCH_LOOP_START = lazy_pattern(r"""\bfor(?: +/\w(?: +(?:"[^"\n]*"|[^\s"/]\S*))?){0,2} +\Z""", re.IGNORECASE)
_BATCH_LOOP_VARIABLE = lazy_pattern(r"%%[a-z] +in +\(", re.IGNORECASE)
_PERCENTS_NOT_BATCH_VARIABLE = r"(?i)%%(?!(?:~[a-z]*)?[a-z](?![a-z]))"
_LONE_CARRIAGE_RETURN = lazy_pattern(r"\r(?!\n)")
_MAX_SCAN_PASSES = 8
"""Work limit for finding the ends of comments, in passes over the text. Texts from peers may be hostile."""
_LOOKBEHIND_CHARS = 80
"""Number of characters to look back in a line.

Without a limit, a very long line would take quadratic time.
"""


def comment_spans(text: str, media_type: str | None) -> list[Span]:
    """Find where each hidden comment of a text starts and ends. `media_type` comes from `text_syntax`."""
    if media_type == ORG:
        return cached_scan(hidden_spans, text)
    if media_type not in (MARKDOWN, HTML) or not _has_comment_opener(text):
        return []
    if media_type == HTML:
        return _spans_to_remove(
            text, (match.span() for match in _HTML_TOKEN.finditer(text) if match["comment"])
        )
    if text[0] == "\ufeff":
        return [(begin + 1, end + 1) for begin, end in cached_scan(_markdown_comment_spans, text[1:])]
    return cached_scan(_markdown_comment_spans, text)


def _markdown_comment_spans(text: str) -> list[Span]:
    text = _LONE_CARRIAGE_RETURN.sub("\n", text)
    spans = _spans_to_remove(text, _CommentScanner(text).find_comments())
    if not _has_comment_opener(rest := without_spans(text, spans)) or not _has_comment_opener(
        prose := without_code(rest)
    ):
        return spans
    candidates = _CommentScanner(prose, skip_code=False).find_comments()
    # An unclosed comment in what may be code must not hide the rest of the page.
    closed_spans = (span for span in candidates if rest.endswith(("%%", "-->"), span[0] + 2, span[1]))
    cumulative_removed_chars = [0, *accumulate(end - begin for begin, end in spans)]
    cut_offsets = [
        begin - chars_removed_before
        for (begin, _), chars_removed_before in zip(spans, cumulative_removed_chars, strict=False)
    ]
    second_pass_spans = [
        (
            begin + cumulative_removed_chars[bisect_right(cut_offsets, begin)],
            end + cumulative_removed_chars[bisect_left(cut_offsets, end)],
        )
        for begin, end in _spans_to_remove(rest, closed_spans)
    ]
    return merge_spans([*spans, *second_pass_spans])


def legacy_comment_spans(text: str) -> list[Span]:
    """Find the comments that pkn 0.4.0 saw in Markdown.

    That release recognised neither the `%%i` loops of Windows batch files nor a lone CR as a line end.
    """
    return (
        _spans_to_remove(text, _CommentScanner(text, skip_batch_loops=False).find_comments())
        if _has_comment_opener(text)
        else []
    )


def merge_spans(spans: Iterable[Span]) -> list[Span]:
    """Sort spans, and join those that overlap."""
    merged: list[Span] = []
    for begin, end in sorted(spans):
        if merged and begin < merged[-1][1]:
            merged[-1] = (merged[-1][0], max(end, merged[-1][1]))
        else:
            merged.append((begin, end))
    return merged


def _has_comment_opener(text: str) -> bool:
    # A single character is found many times faster than two.
    return ("%" in text and "%%" in text) or ("<" in text and "<!--" in text)


def _spans_to_remove(text: str, comments: Iterable[Span]) -> list[Span]:
    spans: list[Span] = []
    for begin, end in comments:
        # An empty comment hides nothing, and keeps two lists apart.
        if text[begin:end].strip("<!->% \t\r\n"):
            # A span includes the whitespace to remove with the comment.
            spans.append(_extend_over_whitespace(text, begin, end, spans[-1][1] if spans else 0))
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


def _extend_over_whitespace(text: str, begin: int, end: int, min_offset: int) -> Span:
    space_start = begin
    while space_start > min_offset and text[space_start - 1] in " \t":
        space_start -= 1
    if space_start == 0 or text[space_start - 1] == "\n":
        line_end = _LINE_END.match(text, end)
        return (space_start, line_end.end()) if line_end else (begin, end + text.startswith(" ", end))
    return (begin if text[end : end + 1].strip() else space_start), end


class _CommentScanner:
    """Scanner that finds hidden comments in Markdown in one pass, skipping those inside code."""

    def __init__(self, text: str, *, skip_code: bool = True, skip_batch_loops: bool = True) -> None:
        self._text = text
        self._skip_code = skip_code
        self._skip_batch_loops = skip_batch_loops
        self._batch_loop_end = 0
        self._scan_chars_left = _MAX_SCAN_PASSES * len(text)
        self._offsets_by_pattern: dict[str, list[int]] = {}
        self._backtick_runs: dict[int, list[int]] = defaultdict(list)
        for run in re.finditer("`+", text):
            self._backtick_runs[len(run[0])].append(run.start())

    def find_comments(self) -> Iterator[Span]:
        offset = 0
        last_mark = max(map(self._text.rfind, COMMENT_OPENERS))
        while offset <= last_mark and (token := _COMMENT_OR_CODE_TOKEN.search(self._text, offset)):
            if token["html"] or token["percents"]:
                end = (
                    self._html_comment_end(token.start())
                    if token["html"]
                    else self._percent_comment_end(token.start())
                )
                if end is not None:
                    yield token.start(), end
                offset = end or token.end()
            else:
                offset = self._code_end(token)

    def _html_comment_end(self, begin: int) -> int | None:
        end = self._next_match_offset("-->", begin + 2)
        size = len(self._text)
        if self._begins_line(begin):
            return min(end + 3, size)
        only_mentions_syntax = (
            self._next_match_offset(_BLANK_LINE, begin) < self._next_match_offset("<!--", begin + 1) < end
        )
        return None if end == size or only_mentions_syntax else end + 3

    def _percent_comment_end(self, begin: int) -> int | None:
        text = self._text
        content_start = begin + 2
        end = self._next_match_offset(_PERCENT_DELIMITER, content_start)
        size = len(text)
        if self._skip_batch_loops and self._is_in_batch_loop(begin):
            return None
        if _FORMAT_STRING_PREFIX.search(text, max(0, begin - _LOOKBEHIND_CHARS), begin):
            if end >= self._next_match_offset("\n", begin):
                return None
            is_closed = text[end - 1] == " " and _LINE_END.match(text, end + 2)
            return end + 2 if text[content_start].isalpha() or is_closed else None
        if self._begins_line(begin) and text[content_start : content_start + 1].isspace():
            # As in Obsidian, an open block reaches to the end.
            return min((self._find_closing_percents(content_start, size) or end) + 2, size)
        if closing := self._find_closing_percents(content_start, self._next_match_offset(_BLANK_LINE, begin)):
            return closing + 2
        if end == size:
            return None
        # Across paragraphs two marks may be unrelated, unless the second looks like an end.
        marks = self._match_offsets(_PERCENT_DELIMITER)
        can_pair_with_opener = (len(marks) - bisect_left(marks, content_start)) % 2 or text[end - 1].strip()
        follows_number = text[end - 1].isdigit() and not self._begins_line(begin)
        looks_like_comment_end = _LINE_END.match(text, end + 2) or (
            text[end - 1] not in " \n`" and not text[end + 2].isalnum()
        )
        if looks_like_comment_end and can_pair_with_opener and not follows_number:
            return end + 2
        return None

    def _is_in_batch_loop(self, offset: int) -> bool:
        """Tell whether the `%%` at `offset` begins a loop variable of a Windows batch file, such as `%%i`.

        The answer is no if the rest of the loop's paragraph has any `%%` that is not such a variable.
        """
        if _BATCH_LOOP_VARIABLE.match(self._text, offset) and _BATCH_LOOP_START.search(
            self._text, max(0, offset - _LOOKBEHIND_CHARS), offset
        ):
            end = self._next_match_offset(_BLANK_LINE, offset)
            self._batch_loop_end = (
                end if self._next_match_offset(_PERCENTS_NOT_BATCH_VARIABLE, offset) >= end else 0
            )
        return offset < self._batch_loop_end

    def _find_closing_percents(self, offset: int, limit: int) -> int | None:
        """Return the position of the `%%` that closes a comment, between `offset` and `limit`, or None."""
        while self._scan_chars_left > 0:  # Skip over code only while the work limit lasts.
            token = _COMMENT_OR_CODE_TOKEN.search(self._text, offset, limit)
            self._scan_chars_left -= max(0, (limit if token is None else token.end()) - offset)
            if token is None:
                return None
            if token["percents"]:
                return token.start()
            if token[0] == "\\%":
                offset = token.start() + 1
                continue
            # A backtick within a word is an apostrophe.
            is_code = token["fence"] or (token["ticks"] and not self._text[token.start() - 1].isalnum())
            end = self._code_end(token) if is_code else token.end()
            self._scan_chars_left -= end - token.end()
            offset = token.end() if token["fence"] and end == len(self._text) else end
        end = self._next_match_offset(_PERCENT_DELIMITER, offset)
        return end if end < limit else None

    def _code_end(self, token: re.Match[str]) -> int:
        """Return the offset where the code that starts at `token` ends.

        If the token starts no code, return the token's own end.
        """
        offset = token.end()  # the result if the token opens no code
        if token["fence"] and self._skip_code:
            return self._fence_end(token)
        if token["indent"] and self._skip_code:
            return self._indented_code_end(token)
        if token["ticks"] and self._skip_code:
            runs = self._backtick_runs[len(token[0])]
            index = bisect_left(runs, offset)
            is_closed = index < len(runs) and runs[index] < self._next_match_offset(_BLOCK_END, offset)
            return runs[index] + len(token[0]) if is_closed else offset
        if name := (token["element"] or token["shortcode"] or "").lower():
            end = self._next_match_offset(
                rf"(?i)</{name}\s*>" if token["element"] else rf"(?:end|/ ?){name}\b", offset
            )
            return end if end < len(self._text) else offset
        return offset

    def _fence_end(self, token: re.Match[str]) -> int:
        fence = token["fence"]
        margin = token["margin"]
        max_indent = len(margin.expandtabs(4)) + 3
        closing = rf"\n[ \t>]{{0,{max_indent}}}{fence[0]}{{{len(fence)},}}[ \t\r]*$"
        # An open fence ends with its quotation or its list.
        if ">" in margin:
            closing += r"|(?=\n(?![ \t]*>))"
        elif margin.strip(" \ufeff") or len(margin) > 3:
            closing += r"|(?=\n\S)"
        end = re.compile(closing, re.MULTILINE).search(self._text, token.end())
        return len(self._text) if end is None else end.end()

    def _indented_code_end(self, token: re.Match[str]) -> int:
        """Return the offset where an indented code block ends. `token` is the indent of its first line."""
        text = self._text
        previous_end = token.start()
        min_indent = 4
        while previous_end and text[previous_end - 1].isspace():
            previous_end -= 1
        if previous_end:
            line = text[text.rfind("\n", 0, previous_end) + 1 : previous_end]
            margin = _LINE_MARGIN.match(line)
            can_begin_block = text.count("\n", previous_end, token.start()) > 1 or line.startswith(
                ("# ", "##")
            )
            if margin is None or not can_begin_block:
                return token.end()  # not a code block
            min_indent += len(margin[0].expandtabs(4))
        offset = token.start()
        while offset < len(text):
            end = self._next_match_offset("\n", offset)
            if text[offset : min(end, offset + min_indent)].expandtabs(4)[:min_indent].strip():
                break
            offset = end + 1
        return max(offset, token.end())

    def _begins_line(self, offset: int) -> bool:
        line_prefix = self._text[max(0, offset - _LOOKBEHIND_CHARS) : offset].rpartition("\n")[2]
        return not line_prefix.strip(" \t>\ufeff")

    def _next_match_offset(self, pattern: str, offset: int) -> int:
        """Return the offset of a pattern's first match from `offset` on, or else the text's length."""
        offsets = self._match_offsets(pattern)
        index = bisect_left(offsets, offset)
        return offsets[index] if index < len(offsets) else len(self._text)

    def _match_offsets(self, pattern: str) -> list[int]:
        if pattern not in self._offsets_by_pattern:
            self._offsets_by_pattern[pattern] = [match.start() for match in re.finditer(pattern, self._text)]
        return self._offsets_by_pattern[pattern]
