"""Detection of passages that are unchanged since an earlier version, so that their vectors can be reused."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.values import value_class
from pknd.finding.search.meaning.vectors import sentence_type


@value_class
class Embedded:
    """Embedding of one passage: its `vector` as bytes, and in `signs` a coarse vector for each sentence.

    A coarse vector has one bit per dimension.
    """

    vector: bytes
    signs: NDArray[np.uint8]


def unchanged_passages(
    old: Sequence[tuple[int, str]],
    vectors: bytes,
    sentences: bytes,
    width: int,
    new: Sequence[tuple[int, str]],
) -> dict[int, Embedded]:
    """Find the passages that are the same in the `old` and `new` text. Map new offsets to their embeddings.

    Both texts are lists of (offset, sentence). `vectors` and `sentences` are the stored embeddings of the old
    passages and sentences. `width` is the number of dimensions of a vector.
    """
    rows = np.frombuffer(sentences, sentence_type(width))
    if rows["start"].tolist() != [start for start, _ in old]:
        # Another release has cut the sentences.
        return {}
    by_first: dict[str, tuple[list[str], Embedded]] = {}
    for number in np.unique(rows["vector"]).tolist():
        places = np.flatnonzero(rows["vector"] == number)
        words = [old[at][1] for at in places.tolist()]
        by_first[words[0]] = words, Embedded(vectors[number * width :][:width], rows["signs"][places])
    texts, found = [text for _, text in new], {}
    for at, (start, text) in enumerate(new):
        if text in by_first:
            words, passage = by_first[text]
            if texts[at : at + len(words)] == words:
                found[start] = passage
    return found
