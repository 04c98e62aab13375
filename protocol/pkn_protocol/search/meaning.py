"""Blending of keyword score and embedding similarity into one text score (SPEC, Search, Meaning)."""

from __future__ import annotations

from pkn_protocol.aliases import add_aliases
from pkn_protocol.text.analysis import is_single_unspaced
from pkn_protocol.values import value_class

QUESTION_WEIGHT, KEYWORD_WEIGHT = 0.4, 0.1
"""Share of meaning in the score. Keywords are often names, which a model does not know."""
MAX_KEYWORDS = 3
"""A query with more words than this counts as a question."""
SURE_PLACE = 3
"""The position in the results to which the item nearest in meaning to a question is lifted.

The blended score alone would put it behind all texts that share a word such as "get".
"""
MIN_COSINE = 0.4
"""The cosine similarity that an item needs if it has no word of the query."""
MAX_EMBEDDED_REMOTE_HITS = 30
"""Remote results whose titles and excerpts the asker embeds for one question, in about a second."""


def is_question(text: str) -> bool:
    """Tell whether a query is more than keywords. Without spaces, two characters count as a word."""
    return sum(max(1, sum(map(is_single_unspaced, word)) // 2) for word in text.split()) > MAX_KEYWORDS


def least_cosine(unrelated: float) -> float:
    """Return the minimum cosine for a match, given the model's cosine for unrelated texts.

    Some models give unrelated texts a cosine of 0.7.
    """
    return max(MIN_COSINE, unrelated + (1 - unrelated) / 3)


@value_class
class Blend:
    """The parameters that blend keyword score and embedding similarity for one query.

    Blended scores keep the unit of keyword scores, so that they can be compared with peers' answers. `weight`
    is the share of meaning, and `best_words` the keyword score of the best hit.

    `known` is the share of the query's terms that the index has, for a multilingual model. The few words of a
    foreign question that match mostly do so by chance.
    """

    weight: float
    best_words: float
    mean_cosine: float
    best_cosine: float
    known: float = 1.0

    def parts(self, words: float, cosine: float | None) -> tuple[float, float]:
        """Return what words and meaning add to the text score. Without a vector, words count for both."""
        words *= self.known**2
        if cosine is None:
            return words, 0.0
        spread = self.best_cosine - self.mean_cosine
        # A home of one item has no spread.
        nearness = min(1.0, max(0.0, cosine - self.mean_cosine) / spread) if spread > 0 else 1.0
        return (1 - self.weight) * words, self.weight * self.best_words * nearness


add_aliases(globals())
