"""Shapes of `/v1/export/…`: exports as Markdown files, as a web site, or as a bundle of records."""

from __future__ import annotations

from dataclasses import field

from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.work import FileNote, Work
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class ExportRequest:
    """A request to export items into the folder `path`, which must be absolute.

    The items are the user's own, or those of `author`, or with `everybody` those of all people. `since` is in
    ms since 1970. `timeout_ms` limits the wait for each content that is still on another computer.
    """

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
    """The sections of that team that are exported too, each in a folder of its own."""


@dataclass(frozen=True, slots=True)
class SiteRequest(ExportRequest):
    """A request to export items as a web site. Of the chosen items only the public ones are written.

    `title` names the site, by default after the user. `base` is the address at which the site will be served.
    Without it the links of the site's feed are relative.
    """

    title: str = ""
    base: str = ""


@dataclass(frozen=True, slots=True)
class ExportSummary:
    """The result of an export into a folder.

    `items` counts the chosen items, and `written` and `unchanged` count their files. `removed` counts files
    of retracted or renamed items. `kept` are files that were not overwritten, because no export wrote them or
    they were changed since.

    `missing` are items whose content no connected computer has. Their path is the item's title. `last_copies`
    are files of earlier exports that stay, because this computer does not have their contents. `notes` name,
    by title, items with conflicts or unmerged versions, and pages that are left out because the user only
    co-wrote them.
    """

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
    """A request to export signed records into one file, at the absolute `path`.

    `to` is public or trusted. With trusted, the file also has the records that are sealed for trusted people.
    The other fields are as in `ExportRequest`, but `since` selects records.
    """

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
    """The result of exporting a bundle: its numbers of `records` and `items`, and its `size` in bytes.

    `missing` are items whose content is not in the file. Their path is the item's title. `earlier` is the new
    path of the file that was there before, if that has something that this computer lacks.
    """

    path: str
    items: int
    records: int
    size: int
    missing: tuple[FileNote, ...] = ()
    earlier: str | None = None


EXPORT_MARKDOWN = Work("POST /v1/export/markdown", ExportRequest, ExportSummary, "Write Markdown files")
EXPORT_SITE = Work("POST /v1/export/site", SiteRequest, ExportSummary, "Write a web site")
EXPORT_BUNDLE = Work("POST /v1/export/bundle", BundleRequest, BundleWritten, "Write a file of records")
