"""The stems and words of a whole text, as the local index takes them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import field, replace

from pkn_protocol.text.headings import heading_frequencies
from pkn_protocol.text.passage_index import PassageIndex, index_passages
from pkn_protocol.text.sketch import Sketch, sketch_of_counts
from pkn_protocol.text.term_vector import TermVector, packed_stems, term_vector
from pkn_protocol.text.whole import BothStems, TextStems
from pkn_protocol.values import value_class


@value_class
class IndexedText(Sketch):
    """All stems of a text for the local index: a sketch of any size. `words` has its `listed_words`, one a
    line. `title` has `both_stems` of the item's title, if they were made with the others. `headings` has
    the classes of the `heading_keys`."""

    vector: TermVector
    words: str = ""
    title: BothStems | None = None
    passages: PassageIndex | None = None
    headings: Mapping[int, int] = field(default_factory=dict)


def stems_for_index(stems: TextStems, words: Collection[str], title: BothStems | None = None) -> IndexedText:
    """Count the stems of `whole_stems`. Those of analysis 1 say how long the text is."""
    sketch = sketch_of_counts(Counter(stems.whole).items(), len(stems.analysed))
    return IndexedText(
        sketch.analyser, sketch.length, sketch.classes, term_vector(stems), "\n".join(words), title
    )


def with_passages(
    indexed: IndexedText, text: str, stems: TextStems, *, title: str, excerpt: str, media_type: str
) -> IndexedText:
    """Add the passages and the headings of a text. `stems` are those that `indexed` was made from."""
    is_markdown = media_type.startswith("text/markdown")
    passages, headings = index_passages(text, stems, title=title, excerpt=excerpt, is_markdown=is_markdown)
    named = set(stems.whole[: sum(stems.sizes[: len(title.split())])])
    # A document has one posting under a key, also where hashes collide.
    counts = [pair for pair in heading_frequencies(headings, named).items() if pair[0] not in indexed.classes]
    if not counts:
        return replace(indexed, passages=passages)
    keys = packed_stems([key for key, count in counts for _ in range(count)])
    vector = indexed.vector._replace(stems=indexed.vector.stems + keys)
    return replace(indexed, vector=vector, passages=passages, headings=sketch_of_counts(counts, 0).classes)
