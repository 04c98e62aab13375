"""The words of clean HTML, and highlights on some of them.

`static/workplace/passages.js` reads the same words in the browser.
"""

from __future__ import annotations

import html
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from itertools import pairwise
from typing import NamedTuple

from markupsafe import Markup

from pkn_protocol.records.model import Quote
from pkn_protocol.text.passages import QuotableText, Span, remove_whitespace
from pkn_protocol.values import value_class
from pknd.formats.capture.syntax.entities import unescape

_TAG = re.compile(r'(<(?>"[^"]*"|[^">])*+>)')
_NAME = re.compile(r"</?([a-zA-Z0-9]*)")
_FOREIGN = re.compile(r'<(?:button|form)\b|<\w+ class="(?:embed|missing-picture|diagram-source)"')
"""Parts that are not the text's own. An embedded note may have fewer readers."""
_EMPTY = frozenset({"br", "col", "hr", "img", "input", "source", "wbr"})
_INLINE = frozenset(
    "a abbr b bdi bdo cite code data del dfn em i ins kbd mark q s samp small span strike strong sub sup"  # noqa: SIM905
    " time tt u var wbr".split()
)
_SOFT_BREAK = "\t"
"""Stands for a line feed within a block, which readers see as a space."""
_LISTS = frozenset({"ul", "ol", "li"})


class _OpenElement(NamedTuple):
    """An element that has begun at some part of the HTML."""

    name: str
    part: int
    is_foreign: bool


@value_class
class Highlighted:
    """`parts` are pieces of HTML, and between them the names of the quotes whose threads stand there.

    `words` has the present words of each quote that was found.
    """

    parts: tuple[Markup | tuple[str, ...], ...]
    words: Mapping[str, str]


def words_of(clean: str) -> str:
    """Read the words of clean HTML, with line feeds between blocks."""
    parts = _TAG.split(clean)
    return "".join(words for _, words, _ in _walk(parts, {}))


def highlighted(clean: Markup, quotes: Mapping[str, Quote]) -> Highlighted:
    """Mark the passages of some quotes, and make room for their threads. The names must be safe in HTML."""
    parts, ends = _TAG.split(str(clean)), dict[int, int]()
    nodes = list(_walk(parts, ends))
    text = QuotableText("".join(words for _, words, _ in nodes))
    found = sorted((span, name) for name, quote in quotes.items() if (span := text.find(quote)))
    waiting = [(text.to_compact_span(span), name) for span, name in reversed(found)]
    threads, active, at = defaultdict[_OpenElement, list[str]](list), list[tuple[Span, str]](), 0
    for part, words, around in nodes:
        if part % 2:
            continue
        end = at + len(remove_whitespace(words))
        while waiting and waiting[-1][0].begin < end:
            active.append(waiting.pop())
            threads[_holder(around) or _OpenElement("", part, False)].append(active[-1][1])
        active = [one for one in active if one[0].end > at]
        # A formula has no room for a mark, and neither has the space between rows.
        if active and (end > at or words == " ") and all(one.name != "math" for one in around):
            parts[part] = _marked(unescape(parts[part]), at, active)
        at = end
    return Highlighted(
        tuple(_with_room(parts, threads, ends)), {name: text.text[slice(*span)] for span, name in found}
    )


def _walk(parts: list[str], ends: dict[int, int]) -> Iterator[tuple[int, str, tuple[_OpenElement, ...]]]:
    """Yield the parts that have words, with the elements around them. `ends` gets their last parts."""
    around: tuple[_OpenElement, ...] = ()
    for number, part in enumerate(parts):
        is_foreign = bool(around) and around[-1].is_foreign
        if number % 2 == 0:
            if part and not is_foreign:
                is_code = any(one.name == "pre" for one in around)
                yield number, unescape(part if is_code else part.replace("\n", _SOFT_BREAK)), around
            continue
        name = found[1] if (found := _NAME.match(part)) else ""
        if name not in _INLINE:
            # The names of MathML's elements begin with this letter.
            yield number, " " if name.startswith("m") else "\n", around
        if part.startswith("</"):
            if around:
                ends[around[-1].part], around = number, around[:-1]
        elif name and name not in _EMPTY and not part.endswith("/>"):
            around = (*around, _OpenElement(name, number, is_foreign or _FOREIGN.match(part) is not None))


def _holder(around: tuple[_OpenElement, ...]) -> _OpenElement | None:
    """Choose the element beside which a thread stands: an item of a list, or else a whole block."""
    holder = next(iter(around), None)
    for one in around:
        if one.name not in _LISTS:
            break
        holder = one if one.name == "li" else holder
    return holder


def _marked(words: str, start: int, spans: list[tuple[Span, str]]) -> str:
    """Highlight the parts of a text node that lie in some spans, which count no white space."""
    offsets = [at for at, char in enumerate(words) if not char.isspace()]
    ranges = [
        (
            offsets[span.begin - start] if span.begin >= start else 0,
            offsets[span.end - start - 1] + 1 if span.end <= start + len(offsets) else len(words),
            name,
        )
        for span, name in spans
    ]
    cuts, pieces = sorted({0, len(words), *(at for *both, _ in ranges for at in both)}), []
    for begin, end in pairwise(cuts):
        piece = html.escape(words[begin:end], quote=False)
        names = " ".join(f"thread-{name}" for first, last, name in ranges if first <= begin and end <= last)
        pieces.append(f'<mark class="anchor" aria-details="{names}">{piece}</mark>' if names else piece)
    return "".join(pieces)


def _with_room(
    parts: list[str], threads: Mapping[_OpenElement, list[str]], ends: Mapping[int, int]
) -> Iterator[Markup | tuple[str, ...]]:
    before: dict[int, tuple[str, tuple[str, ...]]] = {}
    for holder, names in threads.items():
        last = ends.get(holder.part, holder.part)
        if holder.name == "li":
            # Before the lists within the item.
            inner = (at for at in range(holder.part, last, 2) if parts[at].startswith(("<ul", "<ol")))
            before[next(inner, last)] = "", tuple(names)
        else:
            # A float must come first to stand beside the block. Narrow screens turn the order round.
            before[holder.part] = '<div class="commented">', tuple(names)
            parts[last] += "</div>"
    done = 0
    for at, (opening, beside) in sorted(before.items()):
        yield Markup("".join(parts[done:at]) + opening)  # noqa: S704 - only marks and frames were added
        yield beside
        done = at
    yield Markup("".join(parts[done:]))  # noqa: S704
