"""Detection of passages that are unchanged since an earlier version, so that their vectors can be reused."""

from collections.abc import Sequence
from itertools import pairwise

from pkn_protocol.values import value_class


@value_class
class PassageEmbedding:
    """Embedding of one passage."""

    vector: bytes
    """The passage's vector, with one byte per dimension."""
    sentence_count: int


def find_unchanged_passages(
    old: Sequence[tuple[int, str]],
    old_starts: Sequence[int],
    old_vectors: Sequence[bytes],
    new: Sequence[tuple[int, str]],
) -> dict[int, PassageEmbedding]:
    """Find the passages of the `old` text that are unchanged in the `new` text.

    Return the embedding of each such passage, by the passage's offset in the new text.

    Both texts are lists of (offset, sentence). Each old passage has an offset and a vector.
    """
    position_by_start = {start: position for position, (start, _) in enumerate(old)}
    if not position_by_start.keys() >= set(old_starts):
        # Another release split the text into different sentences.
        return {}
    bounds = [*(position_by_start[start] for start in old_starts), len(old)]
    by_first_sentence: dict[str, tuple[list[str], bytes]] = {}
    for (first, end), vector in zip(pairwise(bounds), old_vectors, strict=True):
        old_sentences = [text for _, text in old[first:end]]
        by_first_sentence[old_sentences[0]] = old_sentences, vector
    texts = [text for _, text in new]
    unchanged_by_start = {}
    for position, (start, text) in enumerate(new):
        if text in by_first_sentence:
            old_sentences, vector = by_first_sentence[text]
            if texts[position : position + len(old_sentences)] == old_sentences:
                unchanged_by_start[start] = PassageEmbedding(vector, len(old_sentences))
    return unchanged_by_start
