"""Markdown with conflicts. Each wording is parsed by itself, as a part of the code or table around it.

The marks never reach the parser, which would make headings and quotations of them.
"""

from __future__ import annotations

import html
import re
from collections.abc import Sequence

from markdown_it import MarkdownIt
from markdown_it.rules_block import StateBlock
from markdown_it.rules_core import StateCore, block
from markdown_it.token import Token

from pkn_protocol.text.conflicts import BEGIN_MARKER, END_MARKER, ConflictBlock, find_conflicts, split_lines
from pknd.base.prefixes import common_prefix
from pknd.formats.html.wordings import NOTHING, as_written, frame

_Line = tuple[str, int]
"""A line to parse, and its number in the text. Tasks are found by that number."""
_ADDED = -1
_PLACE = re.compile(r"<!--\0([0-9]+)-->")
"""Stand-in for a conflict. The parser has replaced each NUL of the text."""
_INDENT = re.compile(r"[ \t>]*")
_BULLET = re.compile(r"[ \t>]*(?:[-*+]|[0-9]+[.)]) +")
_HEAD_LINES = {"fence": 1, "math_block": 1, "table_open": 2, "code_block": 0}
"""The blocks that a conflict interrupts, and how many of their first lines each part needs."""


def conflicts_plugin(markdown: MarkdownIt) -> None:
    markdown.core.ruler.at("block", _blocks)
    markdown.block.ruler.before("blockquote", "stray_mark", _stray_mark, {"alt": ["paragraph", "blockquote"]})


def _stray_mark(state: StateBlock, line: int, end: int, silent: bool) -> bool:
    """Read a mark whose fellows were deleted."""
    mark = state.src[state.bMarks[line] + state.tShift[line] : state.eMarks[line]]
    if mark in (BEGIN_MARKER, END_MARKER) and not silent:
        state.push("html_block", "", 0).content = f"<p><code>{html.escape(mark)}</code></p>\n"
        state.line = line + 1
    return mark in (BEGIN_MARKER, END_MARKER)


def _blocks(state: StateCore) -> None:
    lines = split_lines(state.src) if BEGIN_MARKER in state.src and not state.inlineMode else []
    if not (places := find_conflicts(lines)):
        block(state)
        return
    mark = state.env.get("tasks", "")
    around, wordings = _parted(state.md, lines, places)
    placed = 0
    for token in _parsed(state, around):
        parts = _PLACE.split(token.content) if token.type == "html_block" else []
        if len(parts) < 2:
            state.tokens.append(token)
            continue
        state.tokens.append(_html(parts[0]))
        for number, behind in zip(map(int, parts[1::2]), parts[2::2], strict=True):
            first, *others = frame(places[number], mark)
            state.tokens.append(_html(first))
            for wording, end in zip(wordings[number], others, strict=True):
                state.tokens += [*_wording(state, wording), _html(end)]
            state.tokens.append(_html(behind))
            placed += 1
    if placed < len(places):
        # Some construct has swallowed a conflict, and no wording may be hidden.
        state.tokens[:] = [_html(as_written(state.src, mark))]


def _parted(
    markdown: MarkdownIt, lines: Sequence[str], places: Sequence[ConflictBlock]
) -> tuple[list[_Line], list[list[list[_Line]]]]:
    """Part a text into the lines around its conflicts, with stand-ins, and the lines of each wording."""
    sample, spans = _sample(lines, places)
    tokens = list[Token]()
    markdown.block.parse("".join(sample), markdown, {}, tokens)
    within = {at: one for one in tokens if one.type in _HEAD_LINES and one.map for at in range(*one.map)[1:]}
    around, wordings, done = list[_Line](), [], 0
    for number, (place, (begin, end)) in enumerate(zip(places, spans, strict=True)):
        before, after = within.get(begin), within.get(end)
        head = _head(sample, before, begin)
        written = [lines[at] for one in place.wordings for at in one if lines[at].strip()]
        indent = common_prefix(*map(_indent, head[:1] or written))
        if any(one.type == "code_block" for one in filter(None, (before, after))):
            indent = ""
        around += [(lines[at], at) for at in range(done, place.begin)]
        closing = [f"{indent}{before.markup}\n"] if before and before.type in ("fence", "math_block") else []
        added = (
            *closing,
            f"{indent}<!--\0{number}-->\n",
            *_items(sample, tokens, begin, end),
            *_head(sample, after, end),
        )
        around += [(one, _ADDED) for one in added]
        wordings.append(
            [
                [(line.removeprefix(indent), at) for line, at in _between(head, lines, one, closing, after)]
                for one in place.wordings
            ]
        )
        done = place.end
    return around + [(lines[at], at) for at in range(done, len(lines))], wordings


def _between(
    head: Sequence[str], lines: Sequence[str], wording: Sequence[int], closing: list[str], after: Token | None
) -> list[_Line]:
    if not any(lines[at].strip() for at in wording):
        return []
    # Code ends by itself, and a formula does not.
    end = closing if after is not None and after.type == "math_block" else []
    return [
        *((one, _ADDED) for one in head),
        *((lines[at], at) for at in wording),
        *((one, _ADDED) for one in end),
    ]


def _sample(lines: Sequence[str], places: Sequence[ConflictBlock]) -> tuple[list[str], list[tuple[int, int]]]:
    """Make a text with one wording in each place, which shows the blocks. Also return where each one lies."""
    sample, spans, done = list[str](), [], 0
    for place in places:
        sample += lines[done : place.begin]
        wording = max(place.wordings, key=len)
        spans.append((len(sample), len(sample) + len(wording)))
        sample += [lines[at] for at in wording]
        done = place.end
    return sample + list(lines[done:]), spans


def _head(sample: Sequence[str], token: Token | None, until: int) -> list[str]:
    """Return the lines that open a block again."""
    if token is None or token.map is None:
        return []
    head = list(sample[token.map[0] : min(token.map[0] + _HEAD_LINES[token.type], until)])
    if token.type == "fence":
        # Its line may begin an item of a list.
        lead, fence, rest = head[0].partition(token.markup)
        return [re.sub(r"[^\s>]", " ", lead) + fence + rest]
    return head


def _items(sample: Sequence[str], tokens: Sequence[Token], begin: int, end: int) -> list[str]:
    """Return lines that open again the items of lists that begin within a conflict and go on behind it."""
    spans = (one.map for one in tokens if one.type == "list_item_open" and one.map)
    firsts = (first for first, last in spans if begin <= first < end and "".join(sample[end:last]).strip())
    return [f"{found[0]}…\n" for at in firsts if (found := _BULLET.match(sample[at]))]


def _indent(line: str) -> str:
    found = _INDENT.match(line)
    return found[0] if found else ""


def _wording(state: StateCore, lines: Sequence[_Line]) -> list[Token]:
    if not lines:
        return [_html(NOTHING)]
    tokens = _parsed(state, lines)
    # The definition of a link or footnote would show nothing here.
    if not tokens or tokens[0].type in ("front_matter", "footnote_reference_open"):
        return [*tokens, _html(as_written("".join(line for line, _ in lines)))]
    return tokens


def _parsed(state: StateCore, lines: Sequence[_Line]) -> list[Token]:
    tokens = list[Token]()
    state.md.block.parse("".join(line for line, _ in lines), state.md, state.env, tokens)
    for token in tokens:
        if token.map is not None and token.map[0] < len(lines):
            token.map = [lines[token.map[0]][1], token.map[1]]
    return tokens


def _html(content: str) -> Token:
    return Token("html_block", "", 0, content=content, block=True)
