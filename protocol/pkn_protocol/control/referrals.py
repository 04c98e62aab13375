"""Shapes of a question's conversation, and of passing the question on through a friend."""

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
    """A note that may answer a question."""

    id: str
    title: str
    author: str


@dataclass(frozen=True, slots=True)
class Passing:
    """The facts on passing a question on: whether it is allowed, to whom, and who gets the answers.

    `allowed` says that the question's readers may pass it on. `may_know` are friends and colleagues who wrote
    on its subject. `passed_to` are the people to whom the user has passed it on.

    A question that was passed on has the name of its `asker`, as its author says. `readers` says who gets the
    answers that go back: `asker`, `trusted`, `circle` or `public`.
    """

    allowed: bool = False
    may_know: tuple[Contributor, ...] = ()
    passed_to: tuple[Contributor, ...] = ()
    asker: str | None = None
    readers: str | None = None
    because: tuple[MatchingNote, ...] = ()
    """The best matching note of each person in `may_know`."""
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
        """The names of the people and teams to whom the user has passed the question on."""
        return (*(person.author_name for person in self.passed_to), *self.passed_to_teams)

    @property
    def reach_in_words(self) -> str:
        """A phrase that says to whom the question may be passed on."""
        return "a friend, colleague or team" if self.to_teams else "a friend or colleague"

    @property
    def readers_in_words(self) -> str:
        """A phrase that says who gets the answers that go back."""
        return _READERS_TEMPLATES.get(self.readers or "", "{0} and the public").format(self.asker)


@dataclass(frozen=True, slots=True)
class PassedOn:
    """A notice that a go-between, the `carrier`, has passed the user's question on.

    `ended` says that they no longer relay anything.
    """

    carrier: str
    carrier_name: str
    time: int
    ended: bool = False

    @property
    def words(self) -> str:
        """The notice as a clause, such as "Carla passed it on"."""
        return f"{self.carrier_name} {'no longer passes' if self.ended else 'passed'} it on"


@dataclass(frozen=True, slots=True)
class Conversation:
    """The state of a question and its answers.

    `state` is open, answered, solved or closed. A referral (a passed-on copy) has the state of its question.
    """

    state: str
    own: bool = False
    """The user asked it, and can close it or mark a solution."""
    solution: str | None = None
    """The answer that solved it."""
    solved_by: str | None = None
    """That answer's writer, such as "Bea, through Carla"."""
    edited_solution: str | None = None
    """The answer that was marked as the solution, until an edit of it ended that mark."""
    progress: tuple[PassedOn, ...] = ()
    """The notices of go-betweens who have passed the question on."""
    referrals: tuple[str, ...] = ()
    """The items by which the user passes it on."""
    skipped: bool = False
    connected: bool = False
    """It was passed on to the user, who is connected with a person of its asker's name."""

    @property
    def waits(self) -> bool:
        """Whether the question is neither solved nor closed."""
        return self.state not in ("solved", "closed")


@dataclass(frozen=True, slots=True)
class NoteOrigin:
    """The source of a note that came with an answer. The go-between `carrier` says that `writer` wrote it.

    `comment` is that answer, on the item `question`. Both are null if the user does not have it.
    """

    writer: str
    carrier: str | None = None
    question: str | None = None
    comment: str | None = None
    kept: bool = False
    """The asker has kept it for the readers of their question."""
    reply_name: str | None = None
    """The person whom the user's reply to that answer can reach."""
