"""The differences between two cleaned texts, marked in their paragraphs, lists and table cells."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from itertools import groupby
from typing import NamedTuple

from markupsafe import Markup

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.html.wordings import FRAME, SIDE

_MAX_STEPS = 6_000_000
"""Pairs of words or blocks compared for one view. Beyond that, whole blocks count as replaced."""
_MAX_DEPTH = 40
"""Deeper elements are compared as a whole."""
_MIN_SIMILARITY = 0.4
"""The share of words that makes one block an edit of another."""
_MIN_FOLDED_BLOCKS = 3
_AUTOJUNK_THRESHOLD = 200
"""In longer rows of words the matcher does not begin at frequent ones, which would take cubic time."""
# Cleaning has closed each element, and has written each tag in one way.
_PART = re.compile(r'<(/?)([a-zA-Z0-9]+)(?>"[^"]*"|[^">])*+>|[^<]+')
_WORD = lazy_pattern(
    r"&#?\w+;|\s+|\d++(?>[.,:]\d++)++|[\u3040-\u30ff\u3400-\u9fff]|[^\W\u3040-\u30ff\u3400-\u9fff]+|.",
    re.DOTALL,
)
_ID = re.compile(r' id="[^"]*"|("[^"]*")')
_ATTRIBUTE = re.compile(r' [a-z-]+="[^"]*"')
_EMPTY = frozenset({"br", "col", "hr", "img", "input", "source", "wbr"})
_WHOLE = _EMPTY | {"math", "audio", "video"}
_BLOCKS = frozenset(
    {"p", "h1", "h2", "h3", "h4", "h5", "h6", "ul", "ol", "li", "dl", "dt", "dd", "blockquote", "pre", "hr"}
    | {"table", "caption", "colgroup", "col", "thead", "tbody", "tfoot", "tr", "th", "td", "figure"}
    | {"figcaption", "div", "section", "details", "summary", "article", "aside", "header", "footer", "nav"}
)
_ADDED, _REMOVED = "ins", "del"


class _Word(NamedTuple):
    """A word, space, sign or picture, with the start and end tags around it."""

    html: str
    within: tuple[tuple[str, str], ...] = ()


class _Node(NamedTuple):
    """An element with all its `html`. Text has no `name`, nor has a run of text and inline elements."""

    html: str
    name: str = ""
    start: str = ""
    children: Sequence[_Node] = ()

    @property
    def end(self) -> str:
        return f"</{self.name}>" if self.name and self.name not in _EMPTY else ""


def compared(before: Markup, after: Markup) -> Markup | None:
    """Mark insertions and deletions in a text, and fold what stayed. None if both look the same; blocking."""
    pieces = list(_Comparison().blocks(_parsed(before), _parsed(after)))
    if not any(is_changed for _, is_changed in pieces):
        return None
    runs = [(changed, [html for html, _ in run]) for changed, run in groupby(pieces, lambda one: one[1])]
    shown = []
    for number, (is_changed, run) in enumerate(runs):
        # One block beside each change shows where it is.
        first, last = int(number > 0), len(run) - int(number < len(runs) - 1)
        if not is_changed and last - first >= _MIN_FOLDED_BLOCKS:
            folded = "".join(run[first:last])
            run[first:last] = [f'<details class="same"><summary>Unchanged text</summary>{folded}</details>']
        shown += run
    return Markup("".join(shown))  # noqa: S704 - whole elements of clean texts


def with_wordings_compared(clean: Markup) -> Markup:
    """Mark in each wording of a conflict the words that the other one lacks; blocking."""
    comparison, parts = _Comparison(removals=False), []
    for node in _parsed(clean):
        sides = [one for one in node.children if one.start == SIDE] if node.start == FRAME else []
        html = node.html
        for side, other in zip(sides, reversed(sides), strict=True) if len(sides) == 2 else ():
            own, buttons = (
                [one for one in side.children if _is_choice(one) == is_so] for is_so in (False, True)
            )
            marked = [piece for piece, _ in comparison.blocks(other.children, own)]
            html = html.replace(
                side.html, "".join([SIDE, *marked, *(one.html for one in buttons), side.end]), 1
            )
        parts.append(html)
    return Markup("".join(parts))  # noqa: S704 - whole elements of a clean text


def _is_choice(node: _Node) -> bool:
    return node.html.startswith("<p><button ")


def _parsed(clean: Markup) -> list[_Node]:
    text = _PART.sub(_comparable, clean)
    stack: list[tuple[re.Match[str] | None, list[_Node]]] = [(None, [])]
    for part in _PART.finditer(text):
        if part[1] and (start := stack[-1][0]) is not None:
            children = stack.pop()[1]
            if len(stack) <= _MAX_DEPTH:
                whole = text[start.start() : part.end()]
                is_deep = len(stack) == _MAX_DEPTH
                stack[-1][1].append(_Node(whole) if is_deep else _Node(whole, start[2], start[0], children))
        elif part[2] is None:
            stack[-1][1].append(_Node(part[0]))
        elif part[2] in _EMPTY:
            stack[-1][1].append(_Node(part[0], part[2], part[0]))
        elif not part[1]:
            stack.append((part, []))
    return stack[0][1]


def _comparable(part: re.Match[str]) -> str:
    if part[2] in (_ADDED, _REMOVED):
        # A text's own marks must not pass for changes.
        return f"<{part[1]}{'u' if part[2] == _ADDED else 's'}>"
    if part[2] in ("input", "audio", "video") and not part[1]:
        # The cleaner adds its attributes in any order.
        return f"<{part[2]}{''.join(sorted(_ATTRIBUTE.findall(part[0])))}>"
    return part[0]


def _blocks(nodes: Sequence[_Node]) -> list[_Node]:
    """List the blocks among some nodes. Each run of others is one block without a name."""
    found: list[_Node] = []
    for is_block, group in groupby(nodes, lambda one: one.name in _BLOCKS):
        run = list(group)
        if is_block:
            found += run
        elif (html := "".join(one.html for one in run)).strip():
            found.append(_Node(html, children=run))
    return found


def _words(nodes: Sequence[_Node], within: tuple[tuple[str, str], ...] = ()) -> Iterator[_Word]:
    for node in nodes:
        if node.name in _WHOLE or (not node.children and node.html.startswith("<")):
            yield _Word(node.html, within)
        elif node.children:
            yield from _words(node.children, (*within, (node.start, node.end)) if node.name else within)
        else:
            yield from (_Word(word, within) for word in _WORD.findall(node.html))


def _written(words: Sequence[_Word], mark: str = "", depth: int = 0) -> str:
    parts = []
    for tags, run in groupby(words, lambda one: one.within[depth : depth + 1]):
        alike = list(run)
        inner = _written(alike, "", depth + 1) if tags else "".join(one.html for one in alike)
        parts.append(f"{tags[0][0]}{inner}{tags[0][1]}" if tags else inner)
    return _in_mark("".join(parts), mark)


def _in_mark(html: str, mark: str) -> str:
    if not (mark and html):
        return html
    return f"<{mark}>{_without_ids(html) if mark == _REMOVED else html}</{mark}>"


def _without_ids(html: str) -> str:
    def plain(part: re.Match[str]) -> str:
        return _ID.sub(lambda one: one[1] or "", part[0]) if part[2] else part[0]

    return _PART.sub(plain, html) if ' id="' in html else html


def _expanded_start_tag(block: _Node) -> str:
    """Return a block's start tag, so that no change is hidden in it."""
    is_folded = block.name == "details" and ' open="' not in block.start
    return f'{block.start[:-1]} open="">' if is_folded else block.start


def _marked(block: _Node, mark: str) -> str:
    """Write a block that is new or gone as a whole."""
    if not block.name:
        return _in_mark(block.html, mark)
    start = _without_ids(_expanded_start_tag(block)) if mark == _REMOVED else _expanded_start_tag(block)
    inner = "".join(_marked(one, mark) for one in _blocks(block.children))
    return f'{start[:-1]} data-change="{mark}">{inner}{block.end}'


class _Comparison:
    def __init__(self, *, removals: bool = True) -> None:
        self._steps = _MAX_STEPS
        self._removals = removals

    def _gone(self, blocks: Sequence[_Node]) -> str:
        return "".join(_marked(one, _REMOVED) for one in blocks) if self._removals else ""

    def blocks(self, old: Sequence[_Node], new: Sequence[_Node]) -> Iterator[tuple[str, bool]]:
        """Yield the HTML of each block, and whether it has changed."""
        before, after = _blocks(old), _blocks(new)
        # Headings of equal words are numbered, so an id may change by itself.
        one, other = ([_without_ids(block.html) for block in side] for side in (before, after))
        for is_same, was, now in self._runs(one, other):
            if is_same:
                yield from ((block.html, False) for block in after[now])
            else:
                yield "".join(self._replaced(before[was], after[now])), True

    def _replaced(self, before: list[_Node], after: list[_Node]) -> Iterator[str]:
        done = 0
        in_place = len(before) == len(after)
        kinds = [_kind(one) for one in before]
        known = [_vocabulary(one) for one in before]
        for number, block in enumerate(after):
            words, kind, best, match = _vocabulary(block), _kind(block), 0.0, None
            for at in range(done, len(before)):
                if not self._afford(len(words) + 1):
                    break
                if kinds[at] == kind:
                    shared = 2 * len(words & known[at]) / (len(words) + len(known[at]) or 1)
                    if shared >= _MIN_SIMILARITY and shared > best:
                        best, match = shared, at
            # A cell keeps its column, and a list its place, whatever they say now.
            is_like = in_place and done <= number and before[number].start == block.start
            if is_like and (block.name in ("td", "th") or (match is None and not _is_prose(block))):
                match = number
            if match is None:
                if in_place and done == number and not _is_awaited(known[done], after[number + 1 :][:3]):
                    yield self._gone([before[done]])
                    done += 1
                yield _marked(block, _ADDED)
                continue
            yield self._gone(before[done:match])
            yield self._edited(before[match], block)
            done = match + 1
        yield self._gone(before[done:])

    def _edited(self, old: _Node, new: _Node) -> str:
        if new.name:
            inner = "".join(html for html, _ in self.blocks(old.children, new.children))
            return f"{_expanded_start_tag(new)}{inner}{new.end}"
        before, after = list(_words(old.children)), list(_words(new.children))
        parts, was, now = [], list[_Word](), list[_Word]()
        runs = list(self._runs(before, after))
        for number, (is_same, one, other) in enumerate(runs):
            # A space between two changes is easier to read as a part of them.
            is_gap = 0 < number < len(runs) - 1 and all(word.html.isspace() for word in after[other])
            if is_same and not is_gap:
                parts += [_written(was, _REMOVED), _written(now, _ADDED), _written(after[other])]
                was, now = [], []
            else:
                was += before[one] if self._removals else []
                now += after[other]
        return "".join([*parts, _written(was, _REMOVED), _written(now, _ADDED)])

    def _runs(self, old: Sequence[object], new: Sequence[object]) -> Iterator[tuple[bool, slice, slice]]:
        """Cut two rows into pairs of runs, and say of each pair whether its runs are equal."""
        most = min(len(old), len(new))
        head = next((at for at in range(most) if old[at] != new[at]), most)
        tail = next((at for at in range(most - head) if old[-1 - at] != new[-1 - at]), most - head)
        one, other = old[head : len(old) - tail], new[head : len(new) - tail]
        if head:
            yield True, slice(head), slice(head)
        if one and other and self._afford(len(one) * len(other)):
            matcher = SequenceMatcher(None, one, other, autojunk=len(other) > _AUTOJUNK_THRESHOLD)
            for kind, a, b, c, d in matcher.get_opcodes():
                yield kind == "equal", slice(head + a, head + b), slice(head + c, head + d)
        elif one or other:
            yield False, slice(head, len(old) - tail), slice(head, len(new) - tail)
        if tail:
            yield True, slice(len(old) - tail, None), slice(len(new) - tail, None)

    def _afford(self, steps: int) -> bool:
        if steps > self._steps:
            return False
        self._steps -= steps
        return True


def _vocabulary(block: _Node) -> set[str]:
    text = " ".join(part[0] for part in _PART.finditer(block.html) if not part[2])
    return {word for word in _WORD.findall(text.casefold()) if word.isalnum()}


def _kind(block: _Node) -> str:
    """Return what an edit keeps of a block. One empty line turns all entries of a list into paragraphs."""
    return _without_ids(block.start) or "<p>"


def _is_prose(block: _Node) -> bool:
    return block.name in ("p", "li")


def _is_awaited(words: set[str], later: Sequence[_Node]) -> bool:
    """Tell whether one of the next blocks is an edit of the block with these words."""
    return any(
        2 * len(words & (other := _vocabulary(one))) >= _MIN_SIMILARITY * (len(words) + len(other))
        for one in later
    )
