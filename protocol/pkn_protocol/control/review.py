"""Shapes of `/v1/review`: sharing that waits for the user after an earlier state came back."""

from __future__ import annotations

from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.control.work import PlannedFile
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class ReviewEntry:
    """One thing to check. `kind` is `person`, `circle`, `device`, `folder`, `feed`, `invitation`, `join`,
    `remarks` or `setting`; more may come. `ref` names it in the routes of its kind. `files` are those of a
    folder that would be published."""

    kind: str
    ref: str
    text: str
    files: tuple[PlannedFile, ...] = ()


@dataclass(frozen=True, slots=True)
class Review:
    """`waiting`: sharing is paused, and `cause` says why in words. `digest` stands for the entries."""

    waiting: bool
    cause: str = ""
    entries: tuple[ReviewEntry, ...] = ()
    digest: str = ""


@dataclass(frozen=True, slots=True)
class ResumeRequest:
    """With the `digest` of a review, the request is refused if the entries have changed since."""

    digest: str | None = None


REVIEW = Route("GET /v1/review", NOTHING, Review, "List what waits after a restore or repair", slow=True)
RESUME = Route("POST /v1/review", ResumeRequest, Review, "Resume sharing", slow=True)
