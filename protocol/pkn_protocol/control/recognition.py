"""Shapes of text recognition: the transcription of recordings, and OCR of scans."""

from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass

OFF, MINE, TEAM = "off", "mine", "team"
"""The values of the setting `recognise`. `speech_model` can be off too."""
READ = "read"
"""The `RecognitionOutcome.result` of a file whose words were recognised."""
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

    `done` of `total` files are finished. `absent` counts the files whose content has not arrived. `title`
    names the file in progress. `percent` is the progress in that file, if its length is known. `downloaded`
    counts the model's bytes during a download.

    `failures` counts the files in which some words could not be recognised. `failed` lists the latest of
    these files. `empty` counts the finished files that have no words. `offered` counts the files that could
    be recognised again, since they were read with another language, model or release.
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
    speech_off: bool = False
    """Internal: whether `speech_model` is off, so that no number counts recordings."""


@dataclass(frozen=True, slots=True)
class RecognitionOutcome:
    """The outcome of recognising the words of one file.

    `result` is `read`, `no-words` or `unreadable`. An unreadable file may be unreadable only in part.
    `reason` explains the results `no-words` and `unreadable`.
    """

    result: str
    reason: str = ""


@dataclass(frozen=True, slots=True)
class AgainRequest:
    """A request to run OCR or speech recognition again on some files.

    The request covers one `item`, or `all` files. By default it covers the files that
    `RecognitionState.offered` counts. `decline` only ends that offer, and recognises nothing.

    `confirmed` accepts the warning of an earlier reply. With that reply's `warning_id`, the confirmation does
    not cover erasures that came after the warning.
    """

    item: str | None = None
    all: bool = False
    decline: bool = False
    confirmed: bool = False
    warning_id: str | None = None


@dataclass(frozen=True, slots=True)
class AgainQueued:
    """The reply to `AgainRequest`. `files` counts the files that are queued for recognition.

    `warning` names further files, which are queued only if the request is repeated with `confirmed`.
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
"""The route that queues files for another run of recognition."""
