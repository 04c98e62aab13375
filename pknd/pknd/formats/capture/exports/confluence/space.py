"""Pages and attachments of a Confluence export, and the assignment of their output file paths."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import field
from pathlib import PurePosixPath
from zipfile import ZipInfo

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.values import dataclass
from pknd.formats.capture.exports.conversion import ConversionOutput, file_name
from pknd.formats.capture.parsed_content import CaptureError

MAX_PAGE_BYTES = 32 * 1024 * 1024
MAX_TAGS = 400_000
"""Maximum number of HTML tags in one page. That many take about 100 MiB once parsed."""
MAX_PAGES = 100_000
TITLE_CHARS = 255
"""Maximum length of a page title, the same as in Confluence."""
_FOLDER_CHARS = 60
"""Maximum length of a folder name. It can be short, since pkn shows the full title of its index page."""
_PATH_BYTES, _MAX_LEVELS = 600, 24
"""Maximum length and depth of a folder path, which leave room for the `--folder` prefix in a record.

Pages nested more deeply go into the same folder as their parent page.
"""
_RESERVED = ("readme", "index", "_index", "home", "summary", "_sidebar", "_footer")
"""File names with a special meaning, such as a folder's index page. Ordinary pages must not get them."""


@dataclass(slots=True, eq=False)
class Attachment:
    id: str
    name: str
    entry: ZipInfo
    page: ConfluencePage
    path: str = ""


@dataclass(slots=True, eq=False)
class ConfluencePage:
    """Confluence page or blog post.

    `private` is the reason why the imported page must stay private, such as being a draft, or "" for none.
    """

    id: str
    space: str
    title: str
    parent: ConfluencePage | None = None
    section: tuple[str, ...] = ()  # Folders above a page without a parent, such as "Blog".
    is_home: bool = False
    private: str = ""
    created: int | None = None
    labels: list[str] = field(default_factory=list)
    attachments: list[Attachment] = field(default_factory=list)
    children: list[ConfluencePage] = field(default_factory=list)
    anchors: dict[str, str] = field(default_factory=dict)  # Fragments, by `squeezed` names of Confluence.
    path: str = ""


def arrange(pages: Iterable[ConfluencePage], out: ConversionOutput) -> list[ConfluencePage]:
    """Assign an output path to each page and attachment. Return the pages in depth-first order.

    Siblings keep their order. A page with children becomes the `index.md` of a new folder.
    """
    pages = list(pages)
    if len(pages) > MAX_PAGES:
        raise CaptureError("too-large", f"{out.name} has more than {MAX_PAGES:,} pages", "export it in parts")
    _cut_loops(pages)
    for page in pages:
        if page.parent is not None:
            page.parent.children.append(page)
    roots = sorted(
        (one for one in pages if one.parent is None), key=lambda one: (one.section, not one.is_home)
    )
    found: list[ConfluencePage] = []
    waiting = [(one, tuple(map(file_name, one.section)), 0) for one in reversed(roots)]
    fronts: set[tuple[str, ...]] = set()
    while waiting:
        page, folders, depth = waiting.pop()
        has_room = len(folders) < _MAX_LEVELS and len("/".join(folders).encode()) < _PATH_BYTES
        if page.is_home and page.parent is None and not page.private and folders not in fronts:
            fronts.add(folders)
            page.path = out.place(folders, "index", ".md")
        elif page.children and has_room:
            name = out.place(folders, page.title[:_FOLDER_CHARS], ".md").rpartition("/")[2]
            # An attachment without a suffix must not get the folder's name.
            folders = tuple(out.place(folders, name.removesuffix(".md")).split("/"))
            page.path = out.place(folders, "index", ".md")
        else:
            page.path = out.place(folders, _unreserved(page.title), ".md")
        out.outline.append((depth, page.title, page.path))
        found.append(page)
        waiting += [(one, folders, depth + 1) for one in reversed(page.children)]
    _place_attachments(found, out)
    return found


def _place_attachments(pages: list[ConfluencePage], out: ConversionOutput) -> None:
    # The older of two equal names keeps it, so a newer export changes few links.
    for one in sorted((one for page in pages for one in page.attachments), key=lambda one: one.id.zfill(20)):
        name = PurePosixPath(file_name(one.name) or one.id)
        stem = _unreserved(name.stem) if name.suffix.lower() in ("", *NOTE_SUFFIXES) else name.stem
        one.path = out.place(one.page.path.split("/")[:-1], stem, name.suffix)


def _unreserved(name: str) -> str:
    return f"{name} 1" if file_name(name).casefold() in _RESERVED else name


def _cut_loops(pages: list[ConfluencePage]) -> None:
    """Break each parent cycle in a damaged export by making one of its pages a top-level page."""
    walks = defaultdict[ConfluencePage, int](int)
    for number, page in enumerate(pages, 1):
        at: ConfluencePage | None = page
        while at is not None and not walks[at]:
            walks[at], at = number, at.parent
        if at is not None and walks[at] == number:
            at.parent = None
