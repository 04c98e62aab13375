"""Shapes of answers that send one person a copy of a note (an enclosure), or an offer to connect."""

from pkn_protocol.amounts import size
from pkn_protocol.control.remarks import Remark
from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class PreviewRequest:
    """A request to preview a note before the note is sent along with an answer.

    The request has either `note`, one of the user's notes, or the edited `text` of an earlier preview.
    """

    note: str | None = None
    section: str | None = None
    """Words that choose one section of the note."""
    text: str | None = None
    source: str | None = None
    """Internal: with `text`, the `note` of the first preview."""


@dataclass(frozen=True, slots=True)
class EnclosedPicture:
    """A picture that would be sent with the note of an answer.

    `id` is the version of the picture that the note links to. The copy that is sent gets a new id and name.
    """

    id: str
    item: str
    title: str
    size: int
    is_cleaned: bool = False
    """Whether the sent copy is stripped of camera data."""

    @property
    def fate_in_words(self) -> str:
        """A clause that tells the user whether the picture is sent with or without its hidden data."""
        fate = (
            "without its file name and camera data"
            if self.is_cleaned
            else "under a new name, but with any names or other data hidden inside it"
        )
        return f'the picture "{self.title}" ({size(self.size)}) goes along, {fate}'


@dataclass(frozen=True, slots=True)
class EnclosurePreview:
    """A preview of the note that would be sent along with an answer, and of the note's readers.

    `text` and `pictures` would go to the people named in `readers`. `about` is the reference that the client
    must send the answer to. `comment_readers` says who gets the user's name and the answer's own text.
    `left_out` says which things are not sent.
    """

    about: str
    question: str
    text: str
    readers: tuple[str, ...]
    comment_readers: str
    pictures: tuple[EnclosedPicture, ...] = ()
    left_out: tuple[str, ...] = ()
    delay: str = ""
    """A warning that the copy of the note cannot be sent at once."""
    choices: tuple[str, ...] = ()
    """The labels of two ways to send the note: with and without `EncloseRequest.for_readers`.

    The user must choose, since there is no default. The tuple is empty if there is no choice.
    """
    for_readers_notice: str = ""
    """A notice on the consequences of sending the note with `EncloseRequest.for_readers`."""
    note: str | None = None
    """The id of the user's note that the text was taken from."""
    team_notice: str = ""
    """For a team's page, sentences that name the team, and the readers of the copy who are outside it."""

    @property
    def readers_in_words(self) -> str:
        """Sentences that say who can read the note's copy, and who gets the answer."""
        return f"Only {' and '.join(self.readers)} can read this copy. {self.answer_in_words}"

    @property
    def answer_in_words(self) -> str:
        """Sentences that say who gets the user's name and answer, with any warning of a delay."""
        words = f"Your name and your answer's words go to {self.comment_readers}, who see that a note went."
        return f"{words} {self.delay}".rstrip()


@dataclass(frozen=True, slots=True)
class EncloseRequest:
    """A request to answer a question, and to send a note along with the answer.

    `enclosure` is the note's text, from a preview that the user has agreed to. `text` is the answer's own
    text.
    """

    enclosure: str
    text: str = ""
    for_readers: bool = False
    """Whether the asker may keep a copy of the note for all readers of the question.

    This is allowed only if the preview had `choices`.
    """
    note: str | None = None
    """The `note` of the first preview. That note then shows where its copy went. It is not sent."""


@dataclass(frozen=True, slots=True)
class IntroduceRequest:
    """A request to offer one person a direct connection (a team of two), or to accept that person's offer."""

    text: str = ""
    yes: bool = False
    """The user's confirmation, after the error `unconfirmed` has said what the other person gets."""


PREVIEW_ENCLOSURE = Route(
    "POST /v1/items/{item}/enclosures/preview",
    PreviewRequest,
    EnclosurePreview,
    "Preview an answer's note",
    large=True,
)
ENCLOSE = Route(
    "POST /v1/items/{item}/enclosures", EncloseRequest, Remark, "Answer with a note", status=201, large=True
)
INTRODUCE = Route(
    "POST /v1/items/{item}/introduction",
    IntroduceRequest,
    Remark,
    "Offer or accept an introduction",
    status=201,
)
