"""Shapes of exports: `/v1/export/…`."""

from __future__ import annotations

from dataclasses import field

from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.work import FileNote, Work
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class ExportRequest:
    """`path` is the absolute path of the folder to write. Without `author` the items are the user's own, with
    `everybody` those of all people. `since` in ms since 1970. `timeout_ms` bounds the wait for each content
    that is still on another machine."""

    path: str
    everybody: bool = False
    author: str | None = None
    tags: tuple[str, ...] = ()
    kind: Kind | None = None
    since: int | None = None
    timeout_ms: int = 10_000
    circle: str | None = field(default=None, kw_only=True)
    """For Markdown: the team whose whole wiki is written, as one tree."""
    sections: tuple[str, ...] = field(default=(), kw_only=True)
    """The sections of that team that go along, each in a folder of its own."""


@dataclass(frozen=True, slots=True)
class SiteRequest(ExportRequest):
    """Of the chosen items only the public ones are written. `title` names the site, by default after the
    user. `base` is the address where the site will lie; without it the links of its feed are relative."""

    title: str = ""
    base: str = ""


@dataclass(frozen=True, slots=True)
class ExportSummary:
    """`items` were chosen; of their files so many were `written` or are `unchanged`. `removed` counts files
    of retracted or renamed items. `kept` are files that no export wrote, or that were changed since: they
    are not overwritten. `missing` are items without their content, since no connected machine has it; the
    path is the item's title. `last_copies` are files of earlier exports that stay, since this machine lacks
    what they have. `notes` name, by their titles, items with conflicts or with versions beside them, and
    pages that are left out because the user only co-wrote them."""

    path: str
    items: int
    written: int
    unchanged: int
    removed: int = 0
    kept: tuple[FileNote, ...] = ()
    missing: tuple[FileNote, ...] = ()
    last_copies: tuple[FileNote, ...] = ()
    notes: tuple[FileNote, ...] = ()


@dataclass(frozen=True, slots=True)
class BundleRequest:
    """`path` is the absolute path of the file to write. `to` is public or trusted: then the file has
    what is sealed for trusted people, too. The other fields are those of `ExportRequest`; `since`
    chooses records."""

    path: str
    to: str | None = None
    everybody: bool = False
    author: str | None = None
    tags: tuple[str, ...] = ()
    kind: Kind | None = None
    since: int | None = None
    timeout_ms: int = 10_000


@dataclass(frozen=True, slots=True)
class BundleWritten:
    """The file has so many `records`, about so many `items`, in `size` bytes. `missing` are items whose
    content is not in it; the path is the item's title. `earlier` is the new path of the file that was
    there, if it has something that this machine lacks."""

    path: str
    items: int
    records: int
    size: int
    missing: tuple[FileNote, ...] = ()
    earlier: str | None = None


EXPORT_MARKDOWN = Work("POST /v1/export/markdown", ExportRequest, ExportSummary, "Write Markdown files")
EXPORT_SITE = Work("POST /v1/export/site", SiteRequest, ExportSummary, "Write a web site")
EXPORT_BUNDLE = Work("POST /v1/export/bundle", BundleRequest, BundleWritten, "Write a file of records")
