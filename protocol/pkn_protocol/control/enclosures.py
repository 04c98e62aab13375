"""Shapes of answers that bring a note or an introduction to one person."""

from __future__ import annotations

from pkn_protocol.amounts import size
from pkn_protocol.control.remarks import Remark
from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class PreviewRequest:
    """Either one of the user's notes, or the edited `text` of an earlier preview."""

    note: str | None = None
    section: str | None = None
    """Words that choose one section of the note."""
    text: str | None = None


@dataclass(frozen=True, slots=True)
class EnclosedPicture:
    """`id` is the version that the text links to. Its copy gets a new id and name."""

    id: str
    item: str
    title: str
    size: int
    is_cleaned: bool = False
    """Its copy has no camera data. Formats such as SVG and GIF go byte for byte."""

    @property
    def fate_in_words(self) -> str:
        fate = (
            "without its file name and camera data"
            if self.is_cleaned
            else "under a new name, but with any names or other data hidden inside it"
        )
        return f'the picture "{self.title}" ({size(self.size)}) goes along, {fate}'


@dataclass(frozen=True, slots=True)
class EnclosurePreview:
    """`text` and `pictures` would go to the people named in `readers`. Send them to the reference `about`.

    `comment_readers` says who gets the user's name and words. `left_out` says which things stay.
    """

    about: str
    question: str
    text: str
    readers: tuple[str, ...]
    comment_readers: str
    pictures: tuple[EnclosedPicture, ...] = ()
    left_out: tuple[str, ...] = ()
    delay: str = ""
    """A warning that the copy cannot go at once."""
    choices: tuple[str, ...] = ()
    """Empty, or the labels for sending it with `for_readers` and without. Neither is the default."""
    for_readers_notice: str = ""
    """The consequences of the first choice."""

    @property
    def readers_in_words(self) -> str:
        return f"Only {' and '.join(self.readers)} can read this copy. {self.answer_in_words}"

    @property
    def answer_in_words(self) -> str:
        words = f"Your name and your answer's words go to {self.comment_readers}, who see that a note went."
        return f"{words} {self.delay}".rstrip()


@dataclass(frozen=True, slots=True)
class EncloseRequest:
    """`enclosure` is the text of a preview that the user has agreed to. `text` has the answer's own words."""

    enclosure: str
    text: str = ""
    for_readers: bool = False
    """The asker may keep the note for the readers of the question. The preview must have `choices`."""


@dataclass(frozen=True, slots=True)
class IntroduceRequest:
    text: str = ""
    yes: bool = False
    """The answer to the error `unconfirmed`, which says what the other person gets."""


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
