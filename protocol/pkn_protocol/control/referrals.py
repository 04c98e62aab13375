"""The shape of a question's way through a friend."""

from __future__ import annotations

from pkn_protocol.control.summaries import Contributor
from pkn_protocol.values import dataclass

_READERS = {"asker": "{0}", "trusted": "{0} and all whom {0} trusts", "circle": "{0} and a team of theirs"}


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

    @property
    def recipients(self) -> tuple[str, ...]:
        return (*(person.author_name for person in self.passed_to), *self.passed_to_teams)

    @property
    def reach_in_words(self) -> str:
        return "a friend, colleague or team" if self.to_teams else "a friend or colleague"

    @property
    def readers_in_words(self) -> str:
        return _READERS.get(self.readers or "", "{0} and the public").format(self.asker)
