"""Recovery of the user's typed text from a shared draft that must be deleted after an erasure.

It replays the edits of the browser's editor (ProseMirror) as plain text, so formatting is lost.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import groupby
from typing import Any

from pkn_protocol.live.batches import Batch
from pkn_protocol.live.tree import StepTree
from pkn_protocol.text.gaps import GAP

_LEAVES = frozenset(("horizontal_rule", "hard_break", "image", "wiki_link", "math", "raw_inline"))
"""ProseMirror node types that occupy one position. Other nodes occupy one position at each end."""
_MAX_POSITIONS = 2_000_000
_WORD = re.compile(r"\w{4,}")
_BAD_STEP = (ValueError, TypeError, LookupError, AttributeError, RecursionError)

_Cell = tuple[str, bool]
"""The text at one document position, and whether it comes from an edit that is to be recovered."""
_UNTOUCHED: _Cell = "", False


def typed_text(tree: StepTree, tip: bytes, is_wanted: Callable[[Batch], bool], remaining: str) -> list[str]:
    """Replay a draft's edits up to the one with id `tip`. List the text typed in those that pass `is_wanted`.

    `remaining` is the page's text after an erasure. It is used to blank out erased words in pasted passages.
    """
    batches, start = tree.batches(tree.branch(tip)), tree.start
    others = _replayed(batches, lambda one: not is_wanted(one), str)
    foreign = set(_WORD.findall("\n".join((start.title, *start.tags, start.text, *others))))
    erased = foreign - set(_WORD.findall(remaining))

    def without_erased(text: str) -> str:
        """Blank out erased words in `text` if at least half its words are by others, as after pasting."""
        words = _WORD.findall(text)
        if 2 * sum(one in foreign for one in words) < len(words):
            return text
        return _WORD.sub(lambda word: GAP if word[0] in erased else word[0], text)

    return _replayed(batches, is_wanted, without_erased)


def all_text(tree: StepTree) -> list[str]:
    """List a draft's starting text, and the passages that its writers have typed."""
    tips = filter(None, (tree.head, tree.find_unmerged_tip()))
    typed = (text for tip in tips for text in _replayed(tree.batches(tree.branch(tip)), lambda _: True, str))
    return [tree.start.title, *tree.start.tags, tree.start.text, *typed]


def _replayed(
    batches: list[Batch], is_wanted: Callable[[Batch], bool], clean: Callable[[str], str]
) -> list[str]:
    cells: list[_Cell] = []
    fields: dict[str, str] = {}
    for batch in batches:
        wanted = is_wanted(batch)
        with suppress(*_BAD_STEP):
            content = json.loads(batch.steps)
            for step in filter(None, content.get("steps", ())):
                _apply(cells, step, clean, wanted=wanted)
            fields |= {one: clean(content[one]) * wanted for one in ("title", "tags") if one in content}
    runs = ("".join(text for text, _ in run) for wanted, run in groupby(cells, lambda one: one[1]) if wanted)
    found = (re.sub(r"\n{3,}", "\n\n", one).strip() for one in (*fields.values(), *runs))
    # A step may have half of a surrogate pair.
    return [one.encode(errors="replace").decode() for one in found if one]


def _apply(cells: list[_Cell], step: Any, clean: Callable[[str], str], *, wanted: bool) -> None:
    if step["stepType"] not in ("replace", "replaceAround") or not 0 <= step["to"] <= _MAX_POSITIONS:
        return
    piece = step.get("slice", {})
    texts = list(_positions(piece.get("content", ()), clean))
    new = [(one, wanted) for one in texts[piece.get("openStart", 0) : len(texts) - piece.get("openEnd", 0)]]
    cells += [_UNTOUCHED] * (step["to"] - len(cells))
    if step["stepType"] == "replaceAround":
        new[step["insert"] : step["insert"]] = cells[step["gapFrom"] : step["gapTo"]]
    cells[step["from"] : step["to"]] = new
    del cells[_MAX_POSITIONS:]


def _positions(nodes: Any, clean: Callable[[str], str]) -> Iterator[str]:
    for node in nodes:
        if node["type"] == "text":
            text, cleaned = node["text"], clean(node["text"])
            # Positions count units of UTF-16.
            units = [part for char in text for part in ((char, "") if char > "\uffff" else char)]
            yield from units if cleaned == text else (cleaned, *[""] * (len(units) - 1))
        elif node["type"] in _LEAVES:
            said = (one for one in node.get("attrs", {}).values() if isinstance(one, str))
            yield clean(" ".join(said)) or "\n"
        else:
            yield from ("\n", *_positions(node.get("content", ()), clean), "\n")
