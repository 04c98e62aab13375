"""Detection of `from:Ben` in a query. It stays a search word, since mails and code contain it."""

from __future__ import annotations

import re
from typing import NamedTuple

_AUTHOR_GUESS = re.compile(r'(?<!\S)(?:from|by):([^\s@"]+)(?!\S)')


class AuthorGuess(NamedTuple):
    """The person whom a word such as `from:Ben` names, and the query with `author:Ben` in its place."""

    person: str
    query: str


def find_author_guess(query: str) -> AuthorGuess | None:
    match = _AUTHOR_GUESS.search(query)
    if match is None:
        return None
    return AuthorGuess(match[1], f"{query[: match.start()]}author:{match[1]}{query[match.end() :]}")
