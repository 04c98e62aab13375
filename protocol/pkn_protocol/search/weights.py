"""The one table of the weights by which hits are scored, in the order of their signals (SPEC, Search).

A *multiple* is one of the summed weights of the query's terms. A note that has each term once scores about 1.
"""

from collections.abc import Mapping
from dataclasses import field

from pkn_protocol.values import value_class


@value_class
class Weights:
    """The factors of the signal `standing`, which the user's settings can change."""

    distance: Mapping[int | None, float] = field(
        default_factory=lambda: {0: 1.0, 1: 1.0, 2: 0.9, 3: 0.8, None: 0.6}
    )
    """The factor by trust distance, with None for strangers."""
    claim: float = 0.001
    """The factor for a stranger's summary of a long, unseen text, which may be a list of frequent words."""
    in_vain: float = 0.5
    """The factor for a summary whose author lacks the text."""
    crowd: float = 8.0
    """The number of people whom one person can vouch for before they share their lead over strangers."""
    ratings: float = 0.2
    """The largest share that ratings add or remove."""
    age_share: float = 0.1
    """The largest share that age removes."""
    half_life_days: float = 365.0

    def most(self, *, rated: bool = True) -> float:
        """Return the largest factor of a text score. `rated` says whether any ratings exist."""
        return max(self.distance.values()) * (1.0 + self.ratings if rated else 1.0)

    def most_by_supplier(self) -> float:
        """Return the largest factor for trust that an item gets by its supplier."""
        return max(factor for distance, factor in self.distance.items() if distance not in (0, 1))


DEFAULT_WEIGHTS = Weights()
PASSER_BY_FACTOR = 1e-9
"""A stranger's item that no friend has supplied or shared stays below all others, whatever its text."""

# words, full_text
K1 = 1.2
"""BM25's usual limit on what repetition adds. A word in a text then scores at most 2.2."""
B = 0.75
"""BM25's usual share by which a text's length counts against it."""
NAME_WEIGHTS = (2.0, 4.2, 4.6, 5.0)
"""The multiple for each role in `names.Name`. Titles exceed 2.2, since short queries recall a title."""
HEADING_WEIGHT = 0.3
"""The weight with which a word in a heading counts a second time, since a section is about it."""

# best_part
FULL_PART_SHARE = 0.5
"""The share of the query from which a part scores in full. A book has a part for any single word."""

# compounds
IN_COMPOUND_WORTH = 0.5
"""The worth of a word inside a longer one, which names something narrower."""

# word_order
IN_TEXT_BOOST = 2.0
"""The multiple for the words in their typed order, which then were probably copied from the text."""
IN_TITLE_BOOST = 2.5
"""The multiple for that order within the title, which must outweigh it in a text."""
WHOLE_TITLE_BOOST = 5.0
"""The multiple for the whole title, which must win over a title with the words in another order."""

# spelling
OTHER_ACCENTS_PENALTY = 0.9
"""The loss of "zahlen" for `zählen`, another word. It outweighs a match in the title."""
NEAR_SPELLING_PENALTY = 0.5
"""The loss of a spelling that may well be the same word, as "Haus" for `Häuser` or "café" for `cafe`."""

# form
VARIANT_WORTH = 0.7
"""The worth of "colour" for `color`. It is the same word, but the user may remember the spelling."""
WEAK_WORTH = 0.3
"""The worth of a part of a name, and of a stem that only another language gives. Both may be chance."""

# comments
COMMENT_SHARE = 0.5
"""The most that a word in a comment counts, so that an item which has the word itself comes first."""

# codes
CODE_BOOST = 2.0
"""The share of the best text score that an exact code adds. It outweighs age and a lower trust."""

# solved
SOLVED_FACTOR = 1.5
"""The factor for a known person's solved question, which lifts it above a newer duplicate."""

# meaning
QUESTION_WEIGHT = 0.4
"""The share of meaning in the text score for a question, whose answer often uses other words."""
SHORT_TEXTS_WEIGHT = 0.7
"""Its share for a question among short texts, which a few vectors describe well."""
KEYWORD_WEIGHT = 0.1
"""Its share for keywords, which are often names that the model does not know."""

# reranker
LOGIT_DIVISOR = 6.0
"""A hit's score is multiplied by e to the power of its best logit divided by this."""
SHORT_LOGIT_DIVISOR = 24.0
"""The same among short texts, which meaning orders better than the reranker does."""

# form, summary, answer
JUST_BELOW = 0.9
"""The share of a score at which a hit stands if it must follow that one, but deserves no further loss."""
MIN_CEILING_RELEVANCE = 0.1
"""A hit below this multiple was lowered for another reason, or by a peer, and must drag no other along."""
