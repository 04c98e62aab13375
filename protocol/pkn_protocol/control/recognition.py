"""Shapes of text recognition: the transcription of recordings, and OCR of scans."""

from __future__ import annotations

from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass

OFF, MINE, TEAM = "off", "mine", "team"
"""The values of the setting `recognise`."""
READ = "read"
NO_WORDS = "no-words"
UNREADABLE = "unreadable"
MODEL_BYTES = {"tiny": 153_544_121, "base": 292_886_385, "small": 969_477_513}
"""Size of the download of each model that the setting `speech_model` can name."""
READERS = "everybody who can read a file also gets its words, and can search them"
"""The privacy notice on who gets a file's recognised words."""


@dataclass(frozen=True, slots=True)
class Obstacle:
    """A reason why some files wait for recognition. `command` installs what is missing."""

    problem: str
    command: str | None = None


@dataclass(frozen=True, slots=True)
class UnrecognisedFile:
    """A file in which some or all words could not be recognised, and the reason."""

    item: str
    title: str
    problem: str


@dataclass(frozen=True, slots=True)
class RecognitionState:
    """The progress of recognising words in recordings and scans. `setting` is the value of `recognise`.

    `done` of `total` files are finished, and `absent` files wait for their content. `title` names the file in
    progress, of which `percent` is done if its length is known. `downloaded` counts the model's bytes during
    a download.

    `failures` counts the files that lack some words, and `failed` has the latest of them. `empty` counts the
    finished files that have no words. `offered` counts the files that could be recognised again, since they
    were read with another language, model or release.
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
    """The outcome of recognising the words of one file.

    `result` is "read", "no-words" or "unreadable", wholly or in part. The last two have a `reason`.
    """

    result: str
    reason: str = ""


@dataclass(frozen=True, slots=True)
class AgainRequest:
    """A request to recognise words again: in an `item`, in `all` files, or else in the offered files.

    `decline` only ends the offer. With the `warning_id` of an earlier reply, `confirmed` does not cover
    erasures that came after that warning.
    """

    item: str | None = None
    all: bool = False
    decline: bool = False
    confirmed: bool = False
    warning_id: str | None = None


@dataclass(frozen=True, slots=True)
class AgainQueued:
    """The reply to `AgainRequest`. `files` counts the files that are queued for recognition.

    `warning` names further files that need the same request with `confirmed`.
    """

    files: int
    notes: tuple[str, ...] = ()
    warning: str | None = None
    warning_id: str | None = None


@dataclass(frozen=True, slots=True)
class CorrectRequest:
    """A request to replace the recognised words `wrong` by `right`, ignoring case.

    An empty `right` removes them.
    """

    wrong: str
    right: str = ""


@dataclass(frozen=True, slots=True)
class Corrected:
    """The result of correcting recognised words. `places` counts the occurrences that were replaced."""

    item: str
    places: int


CORRECT = Route(
    "POST /v1/items/{item}/corrections", CorrectRequest, Corrected, "Correct a file's recognised words"
)
AGAIN = Route("POST /v1/recognition/again", AgainRequest, AgainQueued, "Recognise files again")
