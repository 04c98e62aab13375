"""Shapes of `/v1/folders`: folders on the disk whose changes pkn publishes by itself."""

from __future__ import annotations

from pkn_protocol.aliases import add_aliases
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.control.work import (
    FailedFile,
    FileNote,
    GoneFile,
    IgnoredFile,
    ImportSummary,
    LeftItem,
    Work,
)
from pkn_protocol.values import dataclass

DEFAULT_REST_S = 60.0
"""The seconds for which a file must be unchanged before it is published.

Editors save while people think. Within a minute most people have finished the line.
"""
MAX_REST_S = 86_400.0
MAX_FOLDERS = 100

WATCHED = "watched"
SCANNED = "scanned"
AWAY = "away"
STARTING = "starting"
PAUSED = "paused"


@dataclass(frozen=True, slots=True)
class FollowRequest:
    """A request to import the folder at the absolute `path`, and then to follow its changes.

    A folder that is followed already is imported again. Without `audience` and `rest_s` it keeps its
    settings, or gets the defaults. `widen` is the user's consent to more readers than the files had. It
    counts for this import alone.
    """

    path: str
    audience: str | None = None
    rest_s: float | None = None
    widen: bool | None = None
    folder: str | None = None
    """The folder of the audience's tree that the files are put under."""
    folder_names: bool | None = None
    """Whether readers see the names of subfolders. Null means yes, unless it was imported without before."""
    pages: bool | None = None
    """Its notes become pages. With false, new files become notes again."""
    continues: bool = False
    """The user's consent to continue the items that other present members made of the same files."""


@dataclass(frozen=True, slots=True)
class UnfollowRequest:
    """A request to stop following the folder `path`. Its items stay."""

    path: str


@dataclass(frozen=True, slots=True)
class ShareKeptRequest:
    """A request to share `files` that are listed in `kept_back` of the followed folder `path`."""

    path: str
    files: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class FollowedFolder:
    """A folder whose changes are published after `rest_s` seconds without a further change.

    `audience` is that of new files. `state` is `watched`, `scanned` (the system reports no changes there, so
    the daemon checks now and then), `away` (no volume, or no files), `starting` or `paused` (until
    `/v1/review`). Later releases may add others. `note` explains the state.

    `files` counts the files that were published from the folder, and `waiting` those whose changes are not
    published yet. `gone` are the items of deleted files. `left`, `failed`, `notes` and `ignored` are as in
    `ImportSummary`.
    """

    path: str
    audience: str
    rest_s: float
    state: str
    note: str = ""
    files: int = 0
    waiting: int = 0
    gone: tuple[GoneFile, ...] = ()
    left: tuple[LeftItem, ...] = ()
    failed: tuple[FailedFile, ...] = ()
    notes: tuple[FileNote, ...] = ()
    ignored: tuple[IgnoredFile, ...] = ()
    unasked: bool = False
    """The user has not yet decided, by `folder_names`, whether readers see the names of its subfolders."""
    pages: bool = False
    kept_back: tuple[FileNote, ...] = ()
    """Files and folders that are not shared until the user agrees. The `note` of each is the reason."""


@dataclass(frozen=True, slots=True)
class FollowedFolders:
    folders: tuple[FollowedFolder, ...]


FOLDERS = Route("GET /v1/folders", NOTHING, FollowedFolders, "List followed folders")
FOLLOW = Work("POST /v1/folders", FollowRequest, ImportSummary, "Import a folder, then follow it")
SHARE_KEPT = Work(
    "POST /v1/folders/share", ShareKeptRequest, ImportSummary, "Share files that wait for a yes"
)
UNFOLLOW = Route("DELETE /v1/folders", UnfollowRequest, FollowedFolder, "Stop following a folder")

add_aliases(globals())
