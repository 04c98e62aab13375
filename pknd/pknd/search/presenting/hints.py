"""Hints that tell the user when a query finds little or nothing because of how it is worded."""

import re

from pkn_protocol.control.query import describe_exclusions
from pkn_protocol.search.query import Query, excluded_parts, stop_languages, wanted_text
from pkn_protocol.text.analysis import is_single_unspaced
from pkn_protocol.text.asked import asked_words
from pknd.search.matching.parsing.query_parsing import (
    MAX_PEER_PREFIXES,
    MAX_PREFIXES,
    MIN_PEER_PREFIX_CHARS,
)

_LETTER_PATTERN = r"[^\W\d_]"
# Within a word of letters: no `A*` or `C*-algebra`, no `*args`, no `**bold**`.
_STAR_INSIDE_WORD = re.compile(rf"(?<![\w*-]){_LETTER_PATTERN}+\*{_LETTER_PATTERN}+(?![\w*-])")
_STAR_BEFORE_WORD = re.compile(rf"(?<![\w*-])\*{_LETTER_PATTERN}{{2,}}(?![\w*-])")


def hint_for(query: Query, *, has_results: bool, is_sent_to_peers: bool = False) -> str:
    """Return a hint on the wording of a query, or "" if there is none.

    The hint says which words the query excludes, why it matches nothing, or why a `*` in it does not work.
    """
    if _STAR_INSIDE_WORD.search(query.text) or (not has_results and _STAR_BEFORE_WORD.search(query.text)):
        return "* works only at the end of a word, as in postg*"
    parts = (wanted_text(query.text), *excluded_parts(query.text)) if "*" in query.text else ()
    prefixes = {word.word for part in parts for word in asked_words(part) if word.is_beginning}
    if len(prefixes) > MAX_PREFIXES:
        return f"* works for up to {MAX_PREFIXES} words; the others were searched as whole words"
    has_short_prefix = any(len(word) < MIN_PEER_PREFIX_CHARS for word in prefixes)
    if is_sent_to_peers and (len(prefixes) > MAX_PEER_PREFIXES or has_short_prefix):
        return "on other computers * needs three letters before it, and works for up to three words"
    if excluded := excluded_parts(query.text):
        return describe_exclusions(excluded)
    if has_results:
        return ""
    words = list(dict.fromkeys(term.word for term in query.terms))
    word_list = ", ".join(words)
    if all(stop_languages(word) for word in words):
        return f"too common to search for: {word_list}; add another word"
    if all(is_single_unspaced(word) for word in words):
        return (
            f"{word_list} is found only where it stands alone: in texts without spaces between words, "
            "search for two characters or more"
        )
    return ""
