"""Shapes of a question's conversation, and of passing the question on through a friend."""

from pkn_protocol.control.deliveries import stage_mark
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.values import dataclass

_READERS_TEMPLATES = {
    "asker": "{0}",
    "named": "{0} and the people whom {0} has asked",
    "trusted": "{0} and all whom {0} trusts",
    "circle": "{0} and {0}'s team",
}


@dataclass(frozen=True, slots=True)
class MatchingNote:
    """A note that may answer a question, or a similar question that is solved."""

    id: str
    title: str
    author: str
    solved: bool = False
    """Whether this is a question. In `Passing.because`, `author` then wrote its solution."""
    can_link: bool = False
    """For the user's own text: whether everybody who would get an answer can open it."""

    @property
    def verb(self) -> str:
        return "solved" if self.solved else "wrote"


@dataclass(frozen=True, slots=True)
class Passing:
    """The facts on forwarding a question: whether that is allowed, to whom, and who gets the answers.

    `allowed` says that the question's readers may forward it. `may_know` are the friends and colleagues who
    wrote on the question's subject. `passed_to` are the people to whom the user has forwarded the question.

    A forwarded question names its original `asker`, according to the person who forwarded it. `readers` says
    who gets the answers that are relayed back: `asker`, `trusted`, `circle` or `public`.
    """

    allowed: bool = False
    may_know: tuple[Contributor, ...] = ()
    passed_to: tuple[Contributor, ...] = ()
    asker: str | None = None
    readers: str | None = None
    because: tuple[MatchingNote, ...] = ()
    """The best matching note or solved question of each person in `may_know`."""
    notes: tuple[MatchingNote, ...] = ()
    """The user's own notes that may answer the question, including private ones and team pages to send."""
    takes_notes: bool = False
    """Whether the user can send a note along with an answer."""
    to_teams: bool = False
    """Whether the asker also allows the question to be forwarded to teams."""
    passed_to_teams: tuple[str, ...] = ()
    problem: str = ""
    """The reason why the user's answer would not reach the `asker`."""
    disclosure: str = ""
    """A sentence that says what the asker learns if the user forwards the question."""
    solved: tuple[MatchingNote, ...] = ()
    """Earlier questions that are like this one, and are solved."""
    team_pages: tuple[MatchingNote, ...] = ()
    """The user's texts in teams that may answer the question, unless they are among `notes`."""
    caveat: str = ""
    """For the asker, a sentence that says that the question may be personal news for nobody."""

    @property
    def page_to_link(self) -> MatchingNote | None:
        """The best of `team_pages` to which the user's answer can link."""
        return next((page for page in self.team_pages if page.can_link), None)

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
        """A phrase that says who gets the answers that are relayed back to the asker."""
        return _READERS_TEMPLATES.get(self.readers or "", "{0} and the public").format(self.asker)


@dataclass(frozen=True, slots=True)
class PassedOn:
    """A notice that another person, the `carrier`, has forwarded the user's question.

    `ended` says that this person no longer relays anything.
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
class UndeliveredReferral:
    """A question that the user has forwarded, and that its `recipient` is not known to have.

    `item` is the forwarded copy. `stage` and `helpers` are as in `Undelivered`.
    """

    item: str
    recipient: str
    stage: str
    helpers: tuple[str, ...] = ()

    @property
    def mark(self) -> str:
        """The delivery mark, such as "on this computer only"."""
        return stage_mark(self.stage, self.helpers)


@dataclass(frozen=True, slots=True)
class Conversation:
    """The state of a question and its answers.

    `state` is open, answered, solved or closed. A forwarded copy has the state of the original question.
    """

    state: str
    own: bool = False
    """Whether the user asked the question, and so can close it or mark a solution."""
    solution: str | None = None
    """The answer that solved the question."""
    solved_by: str | None = None
    """The writer of the `solution`, such as "Bea, through Carla"."""
    edited_solution: str | None = None
    """An answer that was marked as the solution, and lost that mark because the answer was edited."""
    progress: tuple[PassedOn, ...] = ()
    """The notices from the people who have forwarded the question."""
    referrals: tuple[str, ...] = ()
    """The copies of the question that the user has forwarded."""
    skipped: bool = False
    connected: bool = False
    """Whether the user already has a team of two with a person who has the asker's name.

    This applies only to a question that was forwarded to the user.
    """
    note_withdrawn: bool = False
    """Whether the note that came with the `solution` was withdrawn."""
    undelivered: tuple[UndeliveredReferral, ...] = ()
    """Those of the `referrals` that have not arrived."""

    @property
    def waits(self) -> bool:
        """Whether the question is neither solved nor closed."""
        return self.state not in ("solved", "closed")


@dataclass(frozen=True, slots=True)
class NoteOrigin:
    """The source of a note that came with an answer.

    `carrier` is the person who relayed the note, if any. `writer` wrote the note, according to the carrier.

    `comment` is the answer, and `question` is the item that was answered. Both fields are null if the user
    does not have the answer.
    """

    writer: str
    carrier: str | None = None
    question: str | None = None
    comment: str | None = None
    kept: bool = False
    """Whether the note is a copy that the asker has kept for the question's readers."""
    reply_name: str | None = None
    """The name of the person whom the user can reach by replying to the answer."""
    withdrawn: bool = False
    """Whether a kept note was taken back, and stays only because the asker can no longer delete it."""


@dataclass(frozen=True, slots=True)
class SentCopy:
    """A copy of one of the user's notes that went with the comment `answer` on `question`.

    Deleting the answer takes the copy back. `carrier` is the person who passes it on to the `recipient`.
    """

    question: str
    title: str
    """The question's title."""
    answer: str
    recipient: str
    carrier: str | None = None
    for_readers: bool = False
    """Whether the user lets the recipient keep the note for the question's readers."""
    kept: bool = False

    @property
    def fate_in_words(self) -> str:
        """A clause such as "sent to Anna, kept for the readers of the question"."""
        if self.kept:
            return f"sent to {self.recipient}, kept for the readers of the question"
        if self.for_readers:
            return f"sent to {self.recipient}, who may keep it for the readers of the question"
        return f"sent to {self.recipient}"
