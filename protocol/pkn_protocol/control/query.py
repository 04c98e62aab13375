"""Shapes of a search and its results, for `/v1/query`."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum

from pkn_protocol.aliases import add_aliases
from pkn_protocol.control.comments import Comment
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.routes import Stream, between
from pkn_protocol.control.stream import StreamEvent
from pkn_protocol.control.summaries import ItemSummary, ParentNote
from pkn_protocol.values import dataclass

DEFAULT_HITS = 10
MAX_HITS = 200
DEFAULT_TIMEOUT_MS = 5_000
ENOUGH_MS = 2_000
"""With the default timeout, a query that has results waits no longer."""
MAX_TIMEOUT_MS = 60_000


class Scope(StrEnum):
    """The peers that a query asks after searching this computer.

    `local` asks none, `horizon` asks people within the horizon and colleagues, and `everyone` asks strangers
    too.
    """

    LOCAL = "local"
    HORIZON = "horizon"
    EVERYONE = "everyone"


@dataclass(frozen=True, slots=True)
class QueryRequest:
    """A search. `query` is as the user typed it: words, "a phrase", -without.

    `since` is in ms since the epoch. With `each`, copies and cuttings of one text are separate results.
    `circle` selects the items for this audience. With `as_typed`, no word is corrected and no phrase is given
    up. With `words_only`, meaning does not count, so the query waits for no model.
    """

    query: str
    tags: tuple[str, ...] = ()
    author: str | None = None
    kind: Kind | None = None
    since: int | None = None
    limit: int = between(1, MAX_HITS, DEFAULT_HITS)
    scope: Scope = Scope.HORIZON
    explain: bool = False
    each: bool = False
    timeout_ms: int = between(1, MAX_TIMEOUT_MS, DEFAULT_TIMEOUT_MS)
    circle: str | None = None
    as_typed: bool = False
    words_only: bool = False
    folder: str | None = None
    """Only items in or below this folder."""
    sections: bool = False
    """The sections of `circle` count as that circle."""
    patient: bool = False
    """Wait the whole `timeout_ms` even if it is the default, which may end after 2 s with results."""
    dated_from: str | None = None
    dated_until: str | None = None
    """The first and last year, month or day, such as 2019-03. An item without a date counts by its time."""
    leads: bool = True
    """Search the local summaries of friends' friends too."""


@dataclass(frozen=True, slots=True)
class Mark:
    """The position of a matched word in `passage`, in code points: `start` inclusive, `end` exclusive."""

    start: int
    end: int


MAX_VARIANTS = 50
"""The most variants of one hit, so that a text with a thousand copies gives no reply of megabytes."""


@dataclass(frozen=True, slots=True)
class Variant(ItemSummary):
    """Another item with the same text as a hit: `likeness` is same, near-duplicate or cutting."""

    score: float
    likeness: str


MAX_FOUND_COMMENTS = 3
"""The most comments that are shown with a hit."""


@dataclass(frozen=True, slots=True)
class FoundComment(Comment):
    """A comment or answer that matches a query; `passage` is the part of its text that does."""

    passage: str = ""
    marks: tuple[Mark, ...] = ()


@dataclass(frozen=True, slots=True)
class Hit(ItemSummary):
    """One search result: an item with its score and its matching passage.

    `explain` has the factors of the score by name, if the request asks for them. Their product is the score.
    If meaning counts, `text_parts` then has `words` and `meaning`, whose sum is the factor `text`.
    `by_meaning` says that the item has no word of the query.

    `confirmed` says that the query's phrases are in its text, title or excerpt, as this computer saw or a
    peer with the item says. Otherwise only their words are known to be in it. `variants` are other matches
    with the same text, best first, at most `MAX_VARIANTS`. `remarks` are its matching comments by the user
    and people within the horizon, best first, at most `MAX_FOUND_COMMENTS`.

    `section` is the heading above the passage. `fragment`, after a `#`, opens the page at the passage in the
    web interface.
    """

    score: float
    passage: str | None = None
    marks: tuple[Mark, ...] = ()
    explain: Mapping[str, float] | None = None
    variants: tuple[Variant, ...] = ()
    confirmed: bool = True
    remarks: tuple[FoundComment, ...] = ()
    folder: str = "/"
    attached_to: ParentNote | None = None
    by_meaning: bool = False
    text_parts: Mapping[str, float] | None = None
    section: str = ""
    fragment: str = ""
    page: int | None = None
    """The number of the page or slide with the passage, in a PDF or a presentation."""
    seconds: int | None = None
    """The time in a recording at which the passage's paragraph begins."""


@dataclass(frozen=True, slots=True)
class Suggestion:
    """A spelling suggestion for a `word` of a query that no item on this computer has.

    `word` is normalised. `instead` is the word that may have been meant, as one item spells it. `documents`
    counts the items that have it.
    """

    word: str
    instead: str
    documents: int


@dataclass(frozen=True, slots=True)
class QueryResult:
    """The hits of a query so far, with a report on the peers that were asked.

    `complete` says that all asked peers answered, and that none reported a silent peer of its own. `arriving`
    says that items are still being fetched or read, so a result without hits is not complete.

    `hint` says why nothing or too little was found, if the query itself is the reason. `did_you_mean`, only
    in the final result, has suggestions for words that no item has. `corrected` has the suggestions that were
    searched for instead. `unquoted` is the query without its phrases, if no item has them and that query
    finds something. Any `hits` are then those of that query.

    `meaning_problem` says why the chosen model was not used. `meaning_may_help` says that no model is chosen,
    and the result is poor.
    """

    query: str
    complete: bool
    peers_known: int
    peers_asked: int
    peers_answered: int
    elapsed_ms: float
    hits: tuple[Hit, ...]
    hint: str = ""
    did_you_mean: tuple[Suggestion, ...] = ()
    corrected: tuple[Suggestion, ...] = ()
    unquoted: str = ""
    arriving: bool = False
    meaning_problem: str = ""
    meaning_may_help: bool = False
    silent: tuple[str, ...] = ()
    """The names of people who were asked and did not answer."""
    silent_behind: tuple[str, ...] = ()
    """The names of people who passed the query on to a peer that did not answer."""
    offline: tuple[str, ...] = ()
    """The names of trusted people who are not connected. They do not affect `complete`."""
    unasked: tuple[str, ...] = ()
    """The names of connected people whom the query's budget left out. They do not affect `complete`."""
    unasked_behind: tuple[str, ...] = ()
    """The names of people whose budget left out a peer of theirs."""
    excluded: tuple[str, ...] = ()
    """The words and phrases that the query excludes. `hint` names them too."""
    asked: tuple[str, ...] = ()
    """The names of the people who got the query's words, in the final result."""
    forwarders: tuple[str, ...] = ()
    """The names of the people who forwarded the query."""
    colleagues: int = 0
    """The number of people whom this query may ask only because they share a team with the user."""
    colleagues_asked: int = 0
    colleagues_missed: int = 0
    """The number of these colleagues who were not asked, and may know further people."""
    offered_teams: tuple[str, ...] = ()
    """The teams that get no queries, because the user has not decided on that yet."""
    teams_off: tuple[str, ...] = ()
    """The teams for which the user has switched queries off."""
    askable: tuple[str, ...] = ()
    """In a final result, the audiences in which a question would have readers.

    These are `trusted`, teams, and people with whom the user is connected.
    """
    ordering: bool = False
    """All hits have arrived, ranked by words. The next result ranks the remote ones by meaning."""

    def reach(self) -> list[str]:
        """Return clauses that tell the user who got the query."""
        clauses = [
            f"the search went to {_join_names(self.asked)}"
            if self.asked
            else "no other computer got the search"
        ]
        if self.forwarders:
            clauses.append(f"{_join_names(self.forwarders)} forwarded it, without your name")
        if self.colleagues_missed and self.colleagues_asked:
            clauses += [
                "searched the team's notes on this computer",
                f"asked {self.colleagues_asked} of {self.colleagues} colleagues for their contacts' notes",
            ]
        elif missed := self.colleagues_missed:
            clauses.append(f"{missed} colleague{' was' if missed == 1 else 's were'} not reached")
        if self.teams_off:
            clauses.append(f"your searches do not go to {_join_names(self.teams_off)}")
        return clauses

    def gaps(self) -> list[str]:
        """Return clauses that tell the user whose answers are missing, one for each reason."""
        clauses = (
            (self.silent, "{} did not answer"),
            (self.silent_behind, "a contact of {} did not answer"),
            (self.offline, "{} was not reached" if len(self.offline) == 1 else "{} were not reached"),
            (self.unasked, "the search left out {}"),
            (self.unasked_behind, "the search left out some contacts of {}"),
        )
        return [clause.format(_join_names(names)) for names, clause in clauses if names]


def _join_names(names: tuple[str, ...]) -> str:
    """Join names as in "Anna, Bea and Carla". Of more than four, name three and count the rest."""
    *first, last = names if len(names) <= 4 else (*names[:3], f"{len(names) - 3} others")
    return f"{', '.join(first)} and {last}" if first else last


_EVENTS = {StreamEvent.SNAPSHOT: QueryResult, StreamEvent.FINAL: QueryResult}
QUERY = Stream("POST /v1/query", QueryRequest, QueryResult, "Search the disk, then ask peers", _EVENTS)

add_aliases(globals())
