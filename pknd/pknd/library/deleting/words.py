"""Search for the words that an admin erases, in a text as readers see it, in its addresses and its source."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import chain
from unicodedata import category, normalize

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.text.gaps import ANY_GAP, GAP
from pkn_protocol.text.passages import UNSPACED_RANGES, remove_whitespace
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.formats.capture.syntax.elements import TAG, closed_elements, is_markup
from pknd.formats.capture.syntax.marks import traced_markdown
from pknd.formats.capture.syntax.traced import Traced
from pknd.library.deleting.gaps import markdown_gaps

_MIN_CHARS = 4
"""Minimum length of the words to erase. A shorter string would match most texts."""
_CONTEXT_CHARS = 60
_UNBOUNDED = lazy_pattern(f"[{UNSPACED_RANGES}\u1100-\u11ff\uac00-\ud7a3]")
"""Scripts in which no space ends a name. Korean appends its particles."""
_ALIKE = ("'\u2018\u2019", '"\u201c\u201d', "-\u2010\u2011")
_WITHIN_WORD = r"(?>\]\([^)]{0,999}+\)|\]\[[^\]]{0,99}+\]|<[^<>]*+>|[^\w\s]|_)*+"
"""Generous pattern for the syntax between two letters of one word."""
_SPACE = re.compile(r"[^\S\n]*+(\n)?[^\S\n]*+")
_NAME_IN_TAG = re.compile(r"""=\s*(?:"[^"]*"|'[^']*'|[^\s>]+)|([\w-]+)""")


@value_class
class Hit:
    """One occurrence in its line. `pieces` are its places in the source, between which syntax may stand."""

    before: str
    words: str
    after: str
    pieces: tuple[tuple[int, int], ...]
    is_spared: bool
    """It is only a part of a longer word, and stays."""


class Words:
    """Matcher for the words to erase. Ignores case, Unicode normalization, spacing and formatting.

    Words of letters alone match only as whole words, unless `inside` is true.
    """

    def __init__(self, typed: str, *, inside: bool = False) -> None:
        if len(remove_whitespace(typed)) < _MIN_CHARS:
            raise DomainError(
                ErrorCode.BAD_REQUEST, "the words are too short", f"give {_MIN_CHARS} or more characters"
            )
        self.typed = typed
        self._are_letters = all(category(char)[0] in "LM" for char in remove_whitespace(typed))
        self.are_whole = self._are_letters and not inside
        forms = dict.fromkeys(normalize(form, typed) for form in ("NFC", "NFD"))
        # An address has a plus, a hyphen or an underscore for a space.
        spelt = (
            r"(?:\s+|[+_-])".join("".join(map(_character, one)) for one in form.split()) for form in forms
        )
        self._pattern = re.compile("|".join(spelt), re.IGNORECASE)
        longest = (max(re.findall(r"[^\W_]+", form), key=len, default="") for form in forms)
        self._sign = re.compile("|".join(map(_WITHIN_WORD.join, longest)), re.IGNORECASE)
        """Quick test that spares most texts the stripping of their syntax."""

    def are_in(self, *texts: str | None) -> bool:
        return any(not hit.is_spared for text in texts if text for hit in self.hits(text))

    def cleaned(self, text: str, media_type: str = "text/plain") -> str:
        """Put "[erased]" in place of the words. The syntax around and between them stays."""
        pieces = sorted(piece for hit in self.hits(text) if not hit.is_spared for piece in hit.pieces)
        is_markdown = pieces and media_type == MARKDOWN
        gaps = markdown_gaps(text, pieces) if is_markdown else ((*piece, GAP) for piece in pieces)
        return Traced(text).edited(gaps).text

    def masked(self, line: str) -> str:
        """Hide the words in any spelling, also inside longer words."""
        pieces = sorted(piece for hit in self.hits(line) if not hit.is_spared for piece in hit.pieces)
        return self._pattern.sub("…", Traced(line).edited((*piece, "…") for piece in pieces).text)

    def hits(self, text: str) -> Iterator[Hit]:
        """Yield each occurrence once. The readers' view comes first, and decides whether a word is whole."""
        decoded = (source := Traced(text)).decoded()
        if not any(self._sign.search(one.text) for one in {source, decoded}):
            return
        shown = traced_markdown(text)
        readings = {one.text: one for one in (shown.decoded(), shown, decoded, source)}
        known: set[int] | None = None
        for reading in readings.values():
            at, seen = 0, list[tuple[int, int]]()
            while found := self._pattern.search(reading.text, at):
                known = self._no_words(text) if known is None else known
                hit = self._hit(text, reading, *found.span(), known)
                at = found.start() + 1 if hit.is_spared else found.end()
                if hit.pieces:
                    seen += hit.pieces
                    yield hit
            if known is not None:
                known.update(*(range(*piece) for piece in seen))

    def _hit(self, source: str, reading: Traced, begin: int, end: int, known: set[int]) -> Hit:
        text, pieces = reading.text, list[tuple[int, int]]()
        for first, last in (reading.source_of(at) for at in range(begin, end) if not text[at].isspace()):
            if first in known:
                continue
            if pieces and _is_space(source, pieces[-1][1], first):
                pieces[-1] = pieces[-1][0], last
            else:
                pieces.append((first, last))
        before, after = text[max(begin - _CONTEXT_CHARS, 0) : begin], text[end : end + _CONTEXT_CHARS]
        is_inside = _are_one_word(before[-1:], text[begin]) or _are_one_word(text[end - 1], after[:1])
        # A cut word at the rim could be a part of the same secret.
        if "\n" not in before and begin > _CONTEXT_CHARS:
            before = "…" + before.split(" ", 1)[-1]
        if "\n" not in after and end + _CONTEXT_CHARS < len(text):
            after = after.rsplit(" ", 1)[0] + "…"
        return Hit(
            before.rpartition("\n")[2].lstrip(),
            " ".join(text[begin:end].split()),
            after.partition("\n")[0].rstrip(),
            tuple(pieces),
            self.are_whole and is_inside,
        )

    def _no_words(self, text: str) -> set[int]:
        """Find the offsets of letters that are no words: earlier gaps, and names such as `<mark>`."""
        spans = [found.span() for found in ANY_GAP.finditer(text)]
        closed = closed_elements(text)
        for tag in TAG.finditer(text) if self._are_letters else ():
            if is_markup(text, tag.start(), closed):
                spans += [name.span(1) for name in _NAME_IN_TAG.finditer(text, *tag.span())]
        return set(chain.from_iterable(range(*span) for span in spans))


def _is_space(source: str, begin: int, end: int) -> bool:
    """Tell whether a part of the source can go with the words around it. The end of a block cannot."""
    found = _SPACE.fullmatch(Traced(source[begin:end]).decoded().text)
    if found is None or not found[1]:
        return found is not None
    line = source[source.rfind("\n", 0, begin) + 1 : begin]
    return not any(sign in line for sign in ("# ", "|", "```", "~~~"))


def _are_one_word(*neighbours: str) -> bool:
    return all(char and category(char)[0] in "LMN" and not _UNBOUNDED.match(char) for char in neighbours)


def _character(char: str) -> str:
    alike = next((group for group in _ALIKE if char in group), char)
    return char if char.isalnum() else rf"\\?[{re.escape(alike)}]"
