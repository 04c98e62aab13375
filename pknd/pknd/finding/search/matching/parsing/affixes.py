"""Expansion of a query by Hebrew prefixes and Persian plurals (SPEC, Search, Affixes)."""

from __future__ import annotations

from collections.abc import Collection

from pkn_protocol.search.query import Query
from pkn_protocol.text.affixes import affixed_forms
from pkn_protocol.text.inflection import word_stems
from pknd.storage.store.index.comments import any_comment_has
from pknd.storage.store.index.index import IndexReader

_MAX_EXPANDED_WORDS = 12
"""Each word costs some fifty index lookups. The further words of a pasted text add little."""


def with_affixed_forms(query: Query, langs: Collection[str], index: IndexReader | None) -> Query:
    """Let a query's words match their affixed forms too. With an `index`, add only the forms that it has.

    Excluded words stay as typed, since a guessed form may be another word.
    """
    if query.text.isascii():
        return query
    words = [word for word in dict.fromkeys(term.word for term in query.unquoted) if affixed_forms(word)]
    for word in words[:_MAX_EXPANDED_WORDS]:
        stems_by_form = {form: word_stems(form, langs) for form in affixed_forms(word)}
        if index is not None:
            stems_by_form = _keep_indexed_forms(stems_by_form, index)
        query = query.also_matching({word: frozenset().union(*stems_by_form.values())}, stems_by_form)
    return query


def _keep_indexed_forms(
    stems_by_form: dict[str, frozenset[int]], index: IndexReader
) -> dict[str, frozenset[int]]:
    indexed_stems = index.indexed_stems(stem for stems in stems_by_form.values() for stem in stems)
    return {
        form: stems
        for form, stems in stems_by_form.items()
        if stems & indexed_stems or any_comment_has(index, stems)
    }
