"""Shapes of a question's conversation, and of its way through a friend."""

from __future__ import annotations

from pkn_protocol.control.summaries import Contributor
from pkn_protocol.values import dataclass

_READERS_TEMPLATES = {
    "asker": "{0}",
    "trusted": "{0} and all whom {0} trusts",
    "circle": "{0} and {0}'s team",
}


@dataclass(frozen=True, slots=True)
class MatchingNote:
    id: str
    title: str
    author: str


@dataclass(frozen=True, slots=True)
class Passing:
    """`allowed`: the question's readers may pass it on. `may_know` are friends and colleagues who wrote
    on its subject. `passed_to` have got it from the user.

    A question that was passed on has the name of its `asker`, as its author says. `readers` get the answers
    that go back: `asker`, `trusted`, `circle` or `public`.
    """

    allowed: bool = False
    may_know: tuple[Contributor, ...] = ()
    passed_to: tuple[Contributor, ...] = ()
    asker: str | None = None
    readers: str | None = None
    because: tuple[MatchingNote, ...] = ()
    """The best note of each person who may know."""
    notes: tuple[MatchingNote, ...] = ()
    """The user's own notes that may answer it, private ones too."""
    takes_notes: bool = False
    """An answer can enclose a note."""
    to_teams: bool = False
    """The asker's consent covers teams."""
    passed_to_teams: tuple[str, ...] = ()
    problem: str = ""
    """The reason why the user's answer would not reach the `asker`."""
    disclosure: str = ""
    """A sentence on what the asker learns if the user passes it on."""

    @property
    def recipients(self) -> tuple[str, ...]:
        return (*(person.author_name for person in self.passed_to), *self.passed_to_teams)

    @property
    def reach_in_words(self) -> str:
        return "a friend, colleague or team" if self.to_teams else "a friend or colleague"

    @property
    def readers_in_words(self) -> str:
        return _READERS_TEMPLATES.get(self.readers or "", "{0} and the public").format(self.asker)


@dataclass(frozen=True, slots=True)
class PassedOn:
    """A go-between's word that she passed the user's question on. `ended`: nothing crosses any more."""

    carrier: str
    carrier_name: str
    time: int
    ended: bool = False

    @property
    def words(self) -> str:
        return f"{self.carrier_name} {'no longer passes' if self.ended else 'passed'} it on"


@dataclass(frozen=True, slots=True)
class Conversation:
    """`state` is open, answered, solved or closed. A referral has the state of its question."""

    state: str
    own: bool = False
    """The user asked it, and can close it or mark a solution."""
    solution: str | None = None
    """The answer that solved it."""
    solved_by: str | None = None
    """That answer's writer, such as "Bea, through Carla"."""
    edited_solution: str | None = None
    """The answer whose edit has ended the asker's mark."""
    progress: tuple[PassedOn, ...] = ()
    referrals: tuple[str, ...] = ()
    """The items by which the user passes it on."""
    skipped: bool = False
    connected: bool = False
    """It was passed on to the user, who is connected with a person of its asker's name."""

    @property
    def waits(self) -> bool:
        return self.state not in ("solved", "closed")


@dataclass(frozen=True, slots=True)
class NoteOrigin:
    """The source of a note that came with an answer. Its `carrier` says that the `writer` wrote it.

    `comment` is that answer, on the item `question`. Both are null if the user does not have it.
    """

    writer: str
    carrier: str | None = None
    question: str | None = None
    comment: str | None = None
    kept: bool = False
    """The asker has kept it for the readers of her question."""
    reply_name: str | None = None
    """The person whom the user's reply to that answer can reach."""
