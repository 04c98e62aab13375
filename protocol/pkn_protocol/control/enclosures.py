"""Shapes of answers that enclose a note, or offer an introduction, for one person."""

from __future__ import annotations

from pkn_protocol.amounts import size
from pkn_protocol.control.remarks import Remark
from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class PreviewRequest:
    """A request to preview a note before it is enclosed with an answer.

    It has either one of the user's notes, or the edited `text` of an earlier preview.
    """

    note: str | None = None
    section: str | None = None
    """Words that choose one section of the note."""
    text: str | None = None


@dataclass(frozen=True, slots=True)
class EnclosedPicture:
    """A picture that would be sent with an enclosed note.

    `id` is the version that the text links to. Its copy gets a new id and name.
    """

    id: str
    item: str
    title: str
    size: int
    is_cleaned: bool = False
    """Its copy has no camera data. Formats such as SVG and GIF are copied unchanged."""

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
    """A preview of the note that an answer would enclose, and of its readers.

    `text` and `pictures` would go to the people named in `readers`. Send the answer to the reference `about`.
    `comment_readers` says who gets the user's name and the answer's own words. `left_out` says which things
    are not sent.
    """

    about: str
    question: str
    text: str
    readers: tuple[str, ...]
    comment_readers: str
    pictures: tuple[EnclosedPicture, ...] = ()
    left_out: tuple[str, ...] = ()
    delay: str = ""
    """A warning that the copy cannot be sent at once."""
    choices: tuple[str, ...] = ()
    """Empty, or the labels for sending it with `for_readers` and without. Neither is the default."""
    for_readers_notice: str = ""
    """The consequences of sending it with `for_readers`."""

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
    """A request to answer a question with an enclosed note.

    `enclosure` is the text of a preview that the user has agreed to. `text` has the answer's own words.
    """

    enclosure: str
    text: str = ""
    for_readers: bool = False
    """The asker may keep the note for the readers of the question. The preview must have `choices`."""


@dataclass(frozen=True, slots=True)
class IntroduceRequest:
    """A request to offer an introduction to one person, or to accept their offer."""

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
