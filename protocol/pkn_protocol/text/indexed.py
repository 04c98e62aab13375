"""The stems and words of a whole text, as the local index takes them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection

from pkn_protocol.text.analysis import ANALYSER
from pkn_protocol.text.sketch import CLASS_OF_COUNT, Sketch, length_code, length_of_code
from pkn_protocol.text.term_vector import TermVector, term_vector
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
    classes = {
        stem: CLASS_OF_COUNT[count] if count < 5 else 3 for stem, count in Counter(stems.whole).items()
    }
    return IndexedText(
        ANALYSER,
        length_of_code(length_code(len(stems.analysed))),
        classes,
        term_vector(stems),
        "\n".join(words),
    )
