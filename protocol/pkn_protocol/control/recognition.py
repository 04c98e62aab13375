"""Shapes of the recognition of words in recordings and scans."""

from __future__ import annotations

from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass

OFF, MINE, TEAM = "off", "mine", "team"
"""The values of the setting `recognise`."""
READ, NO_WORDS, UNREADABLE = "read", "no-words", "unreadable"
MODEL_BYTES = {"tiny": 153_544_121, "base": 292_886_385, "small": 969_477_513}
"""Size of the download of each model that the setting `speech_model` can name."""
READERS = "everybody who can read a file also gets its words, and can search them"


@dataclass(frozen=True, slots=True)
class Obstacle:
    """A reason why some files wait. `command` installs what is missing."""

    problem: str
    command: str | None = None


@dataclass(frozen=True, slots=True)
class UnrecognisedFile:
    item: str
    title: str
    problem: str


@dataclass(frozen=True, slots=True)
class RecognitionState:
    """`setting` is `recognise`. `done` of `total` files are through, and `absent` wait for their content.

    `title` names the file in progress, of which `percent` is done if its length is known. `downloaded` counts
    the model's bytes during a download. `failed` has the latest of `failures` files that lack some words.
    Of those done, `empty` have no words. `offered` were read with another language, model or release.
    """

    setting: str
    done: int = 0
    total: int = 0
    absent: int = 0
    title: str | None = None
    percent: int | None = None
    downloaded: int | None = None
    obstacles: tuple[Obstacle, ...] = ()
    failures: int = 0
    failed: tuple[UnrecognisedFile, ...] = ()
    empty: int = 0
    offered: int = 0


@dataclass(frozen=True, slots=True)
class RecognitionOutcome:
    """`result` is "read", "no-words" or "unreadable", wholly or in part. The last two have a `reason`."""

    result: str
    reason: str = ""


@dataclass(frozen=True, slots=True)
class AgainRequest:
    """Recognise an `item` again, or `all` files, or else the offered ones. `decline` only ends the offer.

    With the `warning_id` of an answer, `confirmed` does not cover erasures that came after that warning.
    """

    item: str | None = None
    all: bool = False
    decline: bool = False
    confirmed: bool = False
    warning_id: str | None = None


@dataclass(frozen=True, slots=True)
class AgainQueued:
    """`files` are queued. `warning` names further ones that need the same request with `confirmed`."""

    files: int
    notes: tuple[str, ...] = ()
    warning: str | None = None
    warning_id: str | None = None


@dataclass(frozen=True, slots=True)
class CorrectRequest:
    """Replace the words `wrong` by `right`, in capital and small letters. An empty `right` takes them out."""

    wrong: str
    right: str = ""


@dataclass(frozen=True, slots=True)
class Corrected:
    item: str
    places: int


CORRECT = Route(
    "POST /v1/items/{item}/corrections", CorrectRequest, Corrected, "Correct a file's recognised words"
)
AGAIN = Route("POST /v1/recognition/again", AgainRequest, AgainQueued, "Recognise files again")
