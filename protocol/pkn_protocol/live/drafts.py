"""A private draft meets the text that survived an erasure, a move or tidying (SPEC, Live, Private drafts)."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.text.gaps import ANY_GAP, FRONT_MATTER, GAP, split_at_gaps
from pkn_protocol.text.matching import LineMatcher, TooDifferent, lines_of
from pkn_protocol.text.merge import merge_tags, merge_texts, merge_values
from pkn_protocol.values import value_class

_MIN_ERASED_CHARS = 4
"""No shorter words can be erased."""
_AROUND_CHARS = 24
"""The text on each side of a gap by which its place is found in an earlier text."""
_MIN_CONTEXT_WORDS = 3
"""With fewer words around a gap, as in "Call [erased]", a lone writer's new lines match it by chance."""
_MAX_GAPS = 64
_MAX_PHRASE_CHARS = 200
_WORD = re.compile(r"\w+")
_PIECE = lazy_pattern(r"\s+|[\u2e80-\u9fff]|[^\W\u2e80-\u9fff]+|.")
_SPACED = lazy_pattern(r"[^\W\d_\u0e00-\u109f\u1780-\u17ff\u2e80-\ud7af]+")
"""Letters of the scripts that put spaces between words."""


@value_class
class Content:
    title: str = ""
    tags: tuple[str, ...] = ()
    text: str = ""

    @property
    def whole(self) -> str:
        return "\n".join((self.title, *self.tags, self.text))

    def cleaned(self, clean: Callable[[str], str]) -> Content:
        tags = tuple(tag for tag in self.tags if clean(tag) == tag)
        return Content(clean(self.title), tags, clean(self.text))


def merge_draft(
    start: Content | None, present: Content, survivor: Content, *, has_risen: bool, is_shared: bool = False
) -> Content:
    """Carry the changes from `start` to `present` over to `survivor`. Conflicts get marks.

    `has_risen` says that the page's level is above the draft's. Without a start every difference gets marks.
    `is_shared` says that colleagues had the draft open, and may have published its typing.
    """
    clean = eraser(start, present, survivor, has_risen=has_risen, is_shared=is_shared)
    start, present = start and start.cleaned(clean), present.cleaned(clean)
    try:
        text = merge_texts(start.text if start else None, survivor.text, present.text, ("", "")).text
    except TooDifferent:
        known = set(lines_of((start or survivor).text))
        added = (line for line in lines_of(present.text) if line not in known)
        text = "\n\n".join((survivor.text.rstrip(), *added)) + "\n"
    if start is None:
        return Content(survivor.title, survivor.tags, text)
    title, _ = merge_values(start.title, [survivor.title, present.title])
    return Content(title, merge_tags(start.tags, [survivor.tags, present.tags]), text)


def eraser(
    start: Content | None, present: Content, survivor: Content, *, has_risen: bool, is_shared: bool = False
) -> Callable[[str], str]:
    """Make the function that takes the erased words out of a draft. No record names them."""
    before, after = start.whole if start else "", survivor.whole
    least_words = 1 if is_shared or start is None else _MIN_CONTEXT_WORDS
    phrases = sorted(
        set(_in_gaps(before, present.whole, survivor, least_words)), key=lambda one: (-len(one), one)
    )
    pattern = re.compile("|".join(map(_pattern_of, phrases)) or "(?!)", re.IGNORECASE)
    gone = _words(before) - _words(f"{after} {GAP}") if has_risen else set()

    def clean(text: str) -> str:
        return _WORD.sub(lambda word: GAP if word[0].casefold() in gone else word[0], pattern.sub(GAP, text))

    return clean


def cleaned_like(start: Content | None, present: Content, saved: Content) -> Content:
    """Take out of an open editor's text the words that were erased in its `saved` draft."""
    # The start explains its gaps first, or a line typed since could pass for the erased one.
    present = present.cleaned(eraser(start, Content(), saved, has_risen=False))
    return present.cleaned(eraser(present, Content(), saved, has_risen=False))


def _words(text: str) -> set[str]:
    return {word.casefold() for word in _WORD.findall(text) if len(word) >= _MIN_ERASED_CHARS}


def _pattern_of(phrase: str) -> str:
    spelt = r"\s+".join(map(re.escape, phrase.split()))
    return rf"\b{spelt}\b" if _SPACED.fullmatch("".join(phrase.split())) else spelt


def _in_gaps(before: str, present: str, survivor: Content, least_words: int) -> Iterator[str]:
    """Find the phrases that stood where the survivor has new gaps. A secret may consist of short words."""
    after, front = survivor.whole, FRONT_MATTER.match(survivor.text)
    old, new, fields = lines_of(before), lines_of(after), set(lines_of(front[0]) if front else ())
    known, kept = set(old), set(new)
    changed = [line for line in old if line not in kept]
    # A version that this machine never got may have had a colleague's typing.
    typed = [line for line in lines_of(present) if line not in kept and line not in known]
    parts = (split_at_gaps(line, is_field=line in fields) for line in new if line not in known)
    gaps = [(one[at], one[at + 1]) for one in parts for at in range(len(one) - 1)]
    for left, right in gaps[:_MAX_GAPS]:
        found = _between(left, right, changed)
        if not found and len(_WORD.findall(f"{left} {right}")) >= least_words:
            found = [one if right else one.split()[0] for one in _between(left, right, typed)]
        for one in found[:_MAX_GAPS]:
            if (
                len(one) >= _MIN_ERASED_CHARS
                and not ANY_GAP.search(one)
                and not re.search(_pattern_of(one), after)
            ):
                yield one


def _between(left: str, right: str, lines: Sequence[str]) -> list[str]:
    begin, end = re.escape(left[-_AROUND_CHARS:]) or "^", re.escape(right[:_AROUND_CHARS]) or "$"
    pattern = re.compile(rf"{begin}(\S.{{0,{_MAX_PHRASE_CHARS}}}?){end}")
    return [found[1] for line in lines if (found := pattern.search(line))]


def own_words(start: Content, present: Content) -> list[str]:
    """List the passages that a draft added, for a page that its writer can no longer read."""
    old, new = lines_of(start.whole), lines_of(present.whole)
    known, kept = set(old) - {""}, set(new)
    removed = _PIECE.findall("\n".join(line for line in old if line not in kept))
    added = _PIECE.findall("\n".join("" if line in known else line for line in new))
    try:
        blocks = LineMatcher(None, removed, added).get_matching_blocks()
    except TooDifferent:
        blocks = []
    passages, done = [], 0
    for _, at, size in blocks:
        # A space or a short word that both have does not part a new sentence.
        if len("".join(added[at : at + size]).strip()) >= _MIN_ERASED_CHARS:
            passages.append("".join(added[done:at]))
            done = at + size
    found = (re.sub(r"\n{3,}", "\n\n", one).strip() for one in (*passages, "".join(added[done:])))
    return [one for one in found if _WORD.search(one)]
