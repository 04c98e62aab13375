"""Import of bookmarks in Netscape's HTML format, which browsers and many services export."""

from __future__ import annotations

import re
from collections.abc import Generator, Iterator
from pathlib import Path

from pkn_protocol.text.encodings import decode_html
from pknd.formats.capture.exports.bookmarks import TO_READ, Bookmark, write_bookmarks
from pknd.formats.capture.exports.conversion import ConversionOutput
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.syntax.entities import unescape

MAX_BOOKMARK_FILE_BYTES = 256 * 1024 * 1024
"""Maximum size of a bookmark file, enough for about 500,000 bookmarks with their icons."""
_TAG = re.compile(
    r"<(/?)(a|h1|h3|dl|dt|dd|li|ul)(?=[\s/>])"
    r"((?>[^>\"']++|\"[^\"]{0,500000}+\"|'[^'>]{0,4000}+'|[\"'])*+)>",
    re.IGNORECASE,
)
_ATTRIBUTE = re.compile(r"([\w-]+)\s*=\s*(?:\"([^\"]*)\"|'([^']*)'|([^\s\"'>]+))")
_ANY_TAG = re.compile(r"<[^<>]{0,2000}>")
_OWN_NOTES = re.compile(r"\[linkding-notes\](.*?)\[/linkding-notes\]", re.DOTALL)
_ROOTS = frozenset(
    {
        *("bookmarks", "bookmarks bar", "bookmarks toolbar", "bookmarks menu", "bookmarksmenu"),
        *("bookmarksbar", "favorites", "favourites", "favorites bar", "other favorites"),
        *("other bookmarks", "mobile bookmarks"),
    }
)
"""Built-in folders of browsers, which do not become tags."""
_ROOT_MARKS = ("personal_toolbar_folder", "unfiled_bookmarks_folder")
_READING_LIST = "com.apple.readinglist"


def convert_html_bookmarks(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write the bookmarks of an HTML export as note files. Yield the count so far."""
    yield from write_bookmarks(_bookmarks(read_text(path, out.name)), out)


def read_text(path: Path, name: str) -> str:
    """Read and decode a whole export file.

    Raises:
        CaptureError: it is too large.
    """
    if path.stat().st_size > MAX_BOOKMARK_FILE_BYTES:
        raise CaptureError("too-large", f"{name} is larger than 256 MiB", "export fewer bookmarks at once")
    return decode_html(path.read_bytes(), None)


def _bookmarks(source: str) -> Iterator[Bookmark]:
    folders: list[str] = []
    folder, is_unread = "", False
    one: Bookmark | None = None
    tags = list(_TAG.finditer(source))
    for tag, after in zip(tags, [*tags[1:], None], strict=True):
        if tag[1]:
            if tag[2].lower() == "dl" and folders:
                folders.pop()
            continue
        text = source[tag.end() : None if after is None else after.start()]
        match tag[2].lower():
            case "a":
                if one is not None:
                    yield one
                one = _bookmark(_attributes(tag[3]), _plain(text), folders, is_unread=is_unread)
            case "dd" if one is not None:
                one.note = _note(text)
            case "h1":
                # Pocket has what was not read yet under a heading.
                is_unread = _plain(text) == "Unread"
            case "h3":
                # A description that follows is the folder's.
                if one is not None:
                    yield one
                one = None
                folder = _folder(_attributes(tag[3]), _plain(text))
            case "dl":
                folders.append(folder)
                folder = ""
    if one is not None:
        yield one


def _bookmark(said: dict[str, str], title: str, folders: list[str], *, is_unread: bool) -> Bookmark:
    tags = [tag for tag in said.get("tags", "").split(",") if tag.strip()]
    tags = [tag.removeprefix("linkding:") for tag in tags]
    if nested := "/".join(filter(None, folders)):
        tags.append(nested)
    if is_unread or said.get("toread") == "1":
        tags.append(TO_READ)
    added = said.get("add_date") or said.get("time_added") or ""
    keyword = said.get("shortcuturl")
    return Bookmark(
        said.get("href", ""),
        title,
        created=int(added) if re.fullmatch(r"[0-9]{1,20}", added) else None,
        tags=tags,
        aliases=(keyword,) if keyword else (),
        held_back=("private", "1") if said.get("private") == "1" else None,
    )


def _folder(said: dict[str, str], name: str) -> str:
    """Turn a bookmark folder's name into a tag. Return "" for a built-in folder, such as the toolbar.

    `said` has the HTML attributes of the folder's heading.
    """
    if said.get("id", "").lower() == _READING_LIST:
        return TO_READ
    if name.casefold() in _ROOTS or any(mark in said for mark in _ROOT_MARKS):
        return ""  # a folder that the browser made
    return name.replace("/", "-")


def _attributes(text: str) -> dict[str, str]:
    return {
        name.lower(): unescape(double or single or bare)
        for name, double, single, bare in _ATTRIBUTE.findall(text)
        if name.lower() != "icon"
    }


def _note(text: str) -> str:
    own = _OWN_NOTES.findall(text)
    parts = [_OWN_NOTES.sub("", text), *own]
    return "\n\n".join(part for one in parts if (part := unescape(_ANY_TAG.sub("", one)).strip()))


def _plain(text: str) -> str:
    return " ".join(unescape(_ANY_TAG.sub("", text)).split())
