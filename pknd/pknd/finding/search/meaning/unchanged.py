"""Detection of passages that are unchanged since an earlier version, so that their vectors can be reused."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.values import value_class
from pknd.finding.search.meaning.vectors import sentence_dtype


@value_class
class PassageEmbedding:
    """Embedding of one passage: its `vector` as bytes, and in `signs` a coarse vector for each sentence.

    A coarse vector has one bit per dimension.
    """

    vector: bytes
    signs: NDArray[np.uint8]


def find_unchanged_passages(
    old: Sequence[tuple[int, str]],
    vectors: bytes,
    sentences: bytes,
    width: int,
    new: Sequence[tuple[int, str]],
) -> dict[int, PassageEmbedding]:
    """Find the passages that are the same in the `old` and `new` text. Map new offsets to their embeddings.

    Both texts are lists of (offset, sentence). `vectors` and `sentences` are the stored embeddings of the old
    passages and sentences. `width` is the number of dimensions of a vector.
    """
    rows = np.frombuffer(sentences, sentence_dtype(width))
    if rows["start"].tolist() != [start for start, _ in old]:
        # Another release split the text into different sentences.
        return {}
    by_first_sentence: dict[str, tuple[list[str], PassageEmbedding]] = {}
    for number in np.unique(rows["vector"]).tolist():
        positions = np.flatnonzero(rows["vector"] == number)
        old_sentences = [old[position][1] for position in positions.tolist()]
        by_first_sentence[old_sentences[0]] = (
            old_sentences,
            PassageEmbedding(vectors[number * width :][:width], rows["signs"][positions]),
        )
    texts = [text for _, text in new]
    unchanged = {}
    for position, (start, text) in enumerate(new):
        if text in by_first_sentence:
            old_sentences, passage = by_first_sentence[text]
            if texts[position : position + len(old_sentences)] == old_sentences:
                unchanged[start] = passage
    return unchanged
