"""The words by which comments and answers are found (SPEC, Search)."""

from __future__ import annotations

from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.text.sketch import length_code, length_of_code
from pkn_protocol.text.whole import both_stems
from pkn_protocol.values import value_class


@value_class
class CommentTerms:
    """The stems of a comment, and its length in stems."""

    stems: frozenset[int]
    length: int


def comment_terms(text: str, item: Item | None) -> CommentTerms:
    """What a comment is found by. It is read in the language of its item, as that is what a query is read
    in too."""
    analysed, whole = both_stems(text, language_of_comments(item))
    return CommentTerms(frozenset(whole), length_of_code(length_code(max(len(analysed), 1))))


def language_of_comments(item: Item | None) -> str:
    """The language in which comments on an item are read."""
    return "" if item is None else analysed_as(item)


LEAST_SHARE = 0.1
"""Less have people whose voucher vouches for dozens."""
MOST_BROUGHT_UP = 3
"""Items that comments by people behind one trusted person may bring up in a result."""


def may_bring_up(share: float, items: int) -> bool:
    """Whether a comment brings up an item that the query does not find itself.

    `share` is what the words of its author count (`rank.comment_share`); `items`: how many items people
    behind the same trusted person would bring up. A crowd that writes every word below everything brings up
    nothing.
    """
    return share >= LEAST_SHARE and items <= MOST_BROUGHT_UP
