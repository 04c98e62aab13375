"""The stems and words of a whole text, as the local index takes them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection

from pkn_protocol.text.sketch import Sketch, sketch_of_counts
from pkn_protocol.text.term_vector import TermVector, term_vector
from pkn_protocol.text.whole import BothStems, TextStems
from pkn_protocol.values import value_class


@value_class
class IndexedText(Sketch):
    """All stems of a text for the local index: a sketch of any size. `words` has its `listed_words`, one a
    line. `title` has `both_stems` of the item's title, if they were made with the others."""

    vector: TermVector
    words: str = ""
    title: BothStems | None = None


def stems_for_index(stems: TextStems, words: Collection[str], title: BothStems | None = None) -> IndexedText:
    """Count the stems of `whole_stems`. Those of analysis 1 say how long the text is."""
    sketch = sketch_of_counts(Counter(stems.whole).items(), len(stems.analysed))
    return IndexedText(
        sketch.analyser, sketch.length, sketch.classes, term_vector(stems), "\n".join(words), title
    )
