"""Shapes of `/v1/folders`: followed folders."""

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
"""Editors save while people think. Within a minute most people have finished the line."""
MAX_REST_S = 86_400.0
MAX_FOLDERS = 100

WATCHED = "watched"
SCANNED = "scanned"
AWAY = "away"
STARTING = "starting"
PAUSED = "paused"


@dataclass(frozen=True, slots=True)
class FollowRequest:
    """Import the folder `path` (absolute), then follow it. A folder that is followed already is imported
    again. Without `audience` and `rest_s` it keeps its own, or gets the defaults. `widen`: the user's yes to
    more readers than files had; it counts for this import alone."""

    path: str
    audience: str | None = None
    rest_s: float | None = None
    widen: bool | None = None
    folder: str | None = None
    """The folder of the tree that the files lie below."""
    folder_names: bool | None = None
    """Whether readers see the names of subfolders. If it is null they do, unless it came without before."""
    pages: bool | None = None
    """Its notes become pages. False: new files are notes again."""
    continues: bool = False
    """The user's yes to continuing the items that other present members made of the same files."""


@dataclass(frozen=True, slots=True)
class UnfollowRequest:
    """Stop following the folder `path`; its items stay."""

    path: str


@dataclass(frozen=True, slots=True)
class ShareKeptRequest:
    """The user's yes to these `files` among the `kept_back` of the followed folder `path`."""

    path: str
    files: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class FollowedFolder:
    """Folder whose changes are published after `rest_s` seconds without a change.

    `audience` is that of new files. `state` is `watched`, `scanned` (the system tells of no changes there, so
    the daemon looks now and then), `away` (no volume, or no files), `starting` or `paused` (until
    `/v1/review`); later releases may add others.

    `note` has the reason in words. `files` were published from the folder, `waiting` have changed and
    are not out yet. `gone` are items of deleted files; `left`, `failed`, `notes` and `ignored` are as in a
    summary of an import.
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
    """The names of its subfolders wait for `folder_names`."""
    pages: bool = False
    kept_back: tuple[FileNote, ...] = ()
    """Files and folders that wait for a yes; `note` is the reason."""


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
