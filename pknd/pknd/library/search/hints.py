"""Hints for the user when the wording of a query is the reason that it finds little or nothing."""

from __future__ import annotations

import re
from collections.abc import Sequence

from pkn_protocol.control.query import Hit, QueryRequest
from pkn_protocol.search.filters import TypedFilters
from pkn_protocol.search.meaning import is_question
from pkn_protocol.search.query import Query, stop_languages
from pkn_protocol.text.analysis import is_single_unspaced

_LETTERS = r"[^\W\d_]"
# Within a word of letters: no `A*` or `C*-algebra`, no `*args`, no `**bold**`.
_WITHIN = re.compile(rf"(?<![\w*-]){_LETTERS}+\*{_LETTERS}+(?![\w*-])")
_AT_THE_BEGINNING = re.compile(rf"(?<![\w*-])\*{_LETTERS}{{2,}}(?![\w*-])")


def hint_for(query: Query, *, found: bool) -> str:
    """Explain why a query cannot match anything, or why its `*` does not work. Otherwise return ""."""
    if _WITHIN.search(query.text) or (not found and _AT_THE_BEGINNING.search(query.text)):
        return "* works only at the end of a word, as in postg*"
    if found:
        return ""
    words = list(dict.fromkeys(term.word for term in query.terms))
    asked = ", ".join(words)
    if all(stop_languages(word) for word in words):
        return f"too common to search for: {asked}; add another word"
    if all(is_single_unspaced(word) for word in words):
        return (
            f"{asked} is found only where it stands alone: in texts without spaces between words, "
            "search for two characters or more"
        )
    return ""


def is_poor(query: Query, hits: Sequence[Hit]) -> bool:
    """Tell whether a query's results are poor. A query with a quoted phrase never counts as poor.

    Poor means no hits or, for a long query, no hit whose passage has more than half of the query's words.
    """
    if query.phrases or not (hits and is_question(query.text)):
        return not (hits or query.phrases)
    marked = ({(hit.passage or "")[one.start : one.end].casefold() for one in hit.marks} for hit in hits)
    return 2 * max(map(len, marked)) <= len({term.word for term in query.terms})


def typed_filters(request: QueryRequest, typed: TypedFilters) -> dict[str, str]:
    """Return a query's filters by name, as typed. Several tags are joined with spaces."""
    filters = {
        "tag": " ".join("-".join(tag.split()) for tag in (*typed.tags, *request.tags)),
        "author": request.author or typed.author,
        "kind": request.kind or typed.kind,
        "since": typed.since,
    }
    return {name: str(value) for name, value in filters.items() if value}
