"""The stems and words of a whole text, as the local index takes them."""

from __future__ import annotations

from collections.abc import Collection

from pkn_protocol.text.sketch import Sketch
from pkn_protocol.text.term_vector import TermVector, term_vector, whole_sketch
from pkn_protocol.text.whole import TextStems
from pkn_protocol.values import value_class


@value_class
class IndexedText(Sketch):
    """All stems of a text for the local index: a sketch of any size. `words` has its `listed_words`, one a
    line."""

    vector: TermVector
    words: str = ""


def stems_for_index(stems: TextStems, words: Collection[str]) -> IndexedText:
    """Count the stems of `whole_stems`. Those of analysis 1 say how long the text is."""
    sketch = whole_sketch(stems.whole, len(stems.analysed))
    return IndexedText(sketch.analyser, sketch.length, sketch.classes, term_vector(stems), "\n".join(words))
