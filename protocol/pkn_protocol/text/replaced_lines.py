"""The lines that edits took out of a text, and whether a comment repeats them (SPEC, Pages, The past)."""

import re
from collections.abc import Iterable, Sequence

from pkn_protocol.records.model import Comment
from pkn_protocol.records.suggestions import unpack_patch

_NO_LETTER_PATTERN = re.compile(r"[\W_]+")
_PIECE_SIZES = (4, 12)
"""The lengths of the pieces by which a copied passage is compared: for a lost word, and for a lost phrase."""
_MIN_EMBEDDED_LETTERS = 12
"""A shorter line may stand within a comment's sentence by chance."""
_SENTENCE_END_PATTERN = re.compile(r"[.!?…।؟][^\w\s]{0,4}\s|[。！？]")
_MIN_SENTENCE_LETTERS = 6
"""Anything shorter is a list's number, an abbreviation, or a word that anybody writes."""


def find_replaced_lines(earlier_texts: Iterable[str], present_text: str) -> set[str]:
    """Return the lines of `earlier_texts` whose words `present_text` lacks, as their bare letters."""
    changed_lines = _find_changed_lines(earlier_texts, present_text)
    present_letters = _letters(present_text) if changed_lines else ""
    return {line for line in map(_letters, changed_lines) if line not in present_letters}


class ReplacedLines:
    """The replaced lines of a text. Only letters and digits are compared, since a quote has no markup."""

    def __init__(self, earlier_texts: Iterable[str], present_text: str) -> None:
        changed_lines = _find_changed_lines(earlier_texts, present_text)
        self._present_letters = _letters(present_text)
        self._lines = self._absent_among(map(_letters, changed_lines))
        self._sentences = self._absent_among(_sentences_of(changed_lines))
        self._replaced_letters = "\n".join(self._lines)

    def are_repeated_by(self, comment: Comment) -> bool:
        """Tell whether a comment has a whole replaced line or sentence, or has copied a part of a line."""
        if not self._lines:
            return False
        written_lines = comment.text.splitlines()
        if comment.patch and (patch := unpack_patch(comment.patch)):
            written_lines += [*patch.diff.splitlines(), patch.title or ""]
        return self._is_retyped_in(written_lines) or any(
            piece in self._replaced_letters and piece not in self._present_letters
            for piece in _copied_pieces(comment)
        )

    def _absent_among(self, passages: Iterable[str]) -> set[str]:
        return {passage for passage in passages if passage not in self._present_letters}

    def _is_retyped_in(self, written_lines: Sequence[str]) -> bool:
        lines = [_letters(line) for line in written_lines]
        if self._lines.intersection(lines) or self._sentences.intersection(_sentences_of(written_lines)):
            return True
        text = "".join(lines)
        replaced = self._lines | self._sentences
        return any(passage in text for passage in replaced if len(passage) >= _MIN_EMBEDDED_LETTERS)


def copies_absent_words(comment: Comment, present_text: str) -> bool:
    """Tell whether a comment has copied words that the present text lacks. No earlier text is needed."""
    pieces = _copied_pieces(comment)
    present_letters = _letters(present_text) if pieces else ""
    return any(piece not in present_letters for piece in pieces)


def _copied_pieces(comment: Comment) -> set[str]:
    """Cut a comment's quote, its lines after `>`, and the old lines of its patch into overlapping pieces."""
    passages = [line for line in comment.text.splitlines() if line.startswith(">")]
    if comment.quote:
        passages.append(comment.quote.before + comment.quote.exact + comment.quote.after)
    if comment.patch and (patch := unpack_patch(comment.patch)):
        passages += [line for line in patch.diff.splitlines() if line.startswith((" ", "-"))]
    return {
        passage[start : start + size]
        for passage in map(_letters, passages)
        for size in _PIECE_SIZES
        for start in range(max(len(passage) - size, 0) + 1)
    }


def _find_changed_lines(earlier_texts: Iterable[str], present_text: str) -> set[str]:
    earlier_lines = {line for text in earlier_texts for line in text.splitlines()}
    return earlier_lines.difference(present_text.splitlines())


def _sentences_of(lines: Iterable[str]) -> set[str]:
    sentences = (_letters(sentence) for line in lines for sentence in _SENTENCE_END_PATTERN.split(line))
    return {sentence for sentence in sentences if len(sentence) >= _MIN_SENTENCE_LETTERS}


def _letters(text: str) -> str:
    return _NO_LETTER_PATTERN.sub("", text).casefold()
