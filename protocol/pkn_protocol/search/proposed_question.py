"""The question that every front end proposes when a search finds no answer."""

from pkn_protocol.control.comments import PRIVATE
from pkn_protocol.control.query import QueryResult, Scope
from pkn_protocol.search.typed_query import read_query

_TELLING_HITS = 3
"""The number of first hits that show what a search is about."""


def proposed_question(result: QueryResult) -> str:
    """Return the words of a search as a question for people, or "" if the user should word one.

    Words that she kept on this computer, or that lead to a private note, may be about a private matter.
    """
    if result.scope == Scope.LOCAL or any(hit.audience == PRIVATE for hit in result.hits[:_TELLING_HITS]):
        return ""
    return read_query(result.query).shared_words
