"""Shapes of `/v1/query`."""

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
    """Who is asked beside our own disk."""

    LOCAL = "local"
    HORIZON = "horizon"
    EVERYONE = "everyone"


@dataclass(frozen=True, slots=True)
class QueryRequest:
    """`query` as typed: words, "a phrase", -without; `since` in ms since the epoch. `each`: copies and
    cuttings of one text are results of their own. `circle`: only items for this audience. `as_typed`: no word
    is corrected, and no phrase given up.

    `words_only`: meaning does not count, so the query waits for no model.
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
    """A matched word in `passage`, in code points: `start` inclusive, `end` exclusive."""

    start: int
    end: int


MAX_VARIANTS = 50
"""A text that was copied a thousand times makes no answer of megabytes."""


@dataclass(frozen=True, slots=True)
class Variant(ItemSummary):
    """Another item with the same text as a hit: `likeness` is same, near-duplicate or cutting."""

    score: float
    likeness: str


MAX_FOUND_COMMENTS = 3
"""Comments that are shown with a hit."""


@dataclass(frozen=True, slots=True)
class FoundComment(Comment):
    """A comment or answer that matches a query; `passage` is the part of its text that does."""

    passage: str = ""
    marks: tuple[Mark, ...] = ()


@dataclass(frozen=True, slots=True)
class Hit(ItemSummary):
    """`explain` holds the factors of the score by name, when asked for; their product is the score.
    `confirmed`: the phrases that were asked for are in its text, title or excerpt, as was seen here or as
    somebody says who holds it; otherwise only their words are known to be in it. `variants` are other matches
    that are the same text, best first, MAX_VARIANTS at most. `remarks` are comments on it that match, by the
    user and people within the horizon, best first, MAX_FOUND_COMMENTS at most.

    `by_meaning`: it has no word of the query. `text_parts` comes with `explain` where meaning counts: `words`
    and `meaning`, whose sum is the factor `text`. `section` is the heading above the passage. `fragment`,
    behind a `#`, opens the page at the passage in the web interface.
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
    """A `word` that nothing here has, in its normal form; what may have been meant `instead`, as it was
    written in one of so many `documents`."""

    word: str
    instead: str
    documents: int


@dataclass(frozen=True, slots=True)
class QueryResult:
    """`complete`: all who were asked answered, and none reported a silent peer of theirs. `hint` says why
    nothing was found, or less than was meant, where the question itself is the reason; `did_you_mean`, in the
    final result alone, what may have been meant by words that nothing has. `corrected`: those that were
    looked for instead. `unquoted`: nothing has the phrases, and this query without them finds something; any
    `hits` are its. `arriving`: items are still being fetched or read, so a result without hits is not
    complete.

    `meaning_problem` says why the chosen model was not used. `meaning_may_help`: none is chosen, and the
    result is poor.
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
    """The names of the people who got the words, in the final result."""
    forwarders: tuple[str, ...] = ()
    """The names of those who passed the words on."""
    colleagues: int = 0
    """The people whom only a team lets this query ask."""
    colleagues_asked: int = 0
    colleagues_missed: int = 0
    """Those who were not asked, and may know further people."""
    offered_teams: tuple[str, ...] = ()
    """The teams that get no queries, because the user has not decided on that yet."""
    teams_off: tuple[str, ...] = ()
    """The teams that the user has switched off."""
    askable: tuple[str, ...] = ()
    """In a final result, the audiences in which a question would have readers: `trusted`, teams, and
    people with whom the user is connected."""
    ordering: bool = False
    """All hits are here, in their order by words. The next result orders the far ones by meaning."""

    def reach(self) -> list[str]:
        """Say who was asked, in clauses."""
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
        """Say whose answers are missing, in a clause for each reason."""
        clauses = (
            (self.silent, "{} did not answer"),
            (self.silent_behind, "a contact of {} did not answer"),
            (self.offline, "{} was not reached" if len(self.offline) == 1 else "{} were not reached"),
            (self.unasked, "the search left out {}"),
            (self.unasked_behind, "the search left out some contacts of {}"),
        )
        return [clause.format(_join_names(names)) for names, clause in clauses if names]


def _join_names(names: tuple[str, ...]) -> str:
    *first, last = names if len(names) <= 4 else (*names[:3], f"{len(names) - 3} others")
    return f"{', '.join(first)} and {last}" if first else last


_EVENTS = {StreamEvent.SNAPSHOT: QueryResult, StreamEvent.FINAL: QueryResult}
QUERY = Stream("POST /v1/query", QueryRequest, QueryResult, "Search the disk, then ask peers", _EVENTS)

add_aliases(globals())
