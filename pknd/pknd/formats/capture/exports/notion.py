"""Import of Notion's exports: zips of pages in Markdown or HTML, and of databases in CSV.

The id that Notion adds to each file name identifies the page, and is removed from names and links.
"""

from __future__ import annotations

import re
from collections.abc import Generator
from contextlib import ExitStack
from pathlib import Path, PurePosixPath
from posixpath import dirname, join, normpath
from unicodedata import normalize
from urllib.parse import unquote
from zipfile import ZipInfo

from pknd.formats.capture.exports.unfolding import Unfolding, href, key_of
from pknd.formats.capture.exports.unpacked import open_export
from pknd.formats.capture.exports.zips import copy_entry, open_zip, read_entry, visible_files
from pknd.formats.capture.syntax.html_markdown import (
    Element,
    markdown_of_element,
    markdown_of_html,
    parsed_html,
)

_ID = re.compile(r"[ -]?([0-9a-f]{32})(?=(?:_all)?(?:\.\w{1,5})?$)")
_EXPORT = re.compile(
    r"(?:[0-9a-f-]{36}_)?Export(?:Block)?-[0-9a-f-]{36}(?:-Part-\d+)?|Private & Shared", re.IGNORECASE
)
_LINK = re.compile(r"\]\(<?([^()\s<>]*(?:\([^()\s]*\)[^()\s<>]*)*)>?\)")
_PAGE = re.compile(r"https?://(?:[\w-]+\.)?notion\.(?:so|site|com)/\S*?([0-9a-f]{32})(?:[?#]\S*)?$")
_PAGES = (".md", ".html")
_PART = re.compile(r"(?:ExportBlock-[^/]+|Export-[^/]+-Part-\d+|Export-[0-9a-f-]{36})\.zip$")


def unfold_notion(path: Path, out: Unfolding) -> Generator[int, None, None]:
    """Write a Notion export's pages, tables and attachments as files. Yield the count of pages so far."""
    with ExitStack() as opened:
        archives = [opened.enter_context(open_export(path, out.name))]
        for number, entry in enumerate(visible_files(archives[0])):
            if _PART.search(entry.filename):
                inner = out.folder / f".part-{number}"
                opened.callback(inner.unlink, missing_ok=True)
                with inner.open("xb") as file:
                    copy_entry(archives[0], entry, file, out)
                archives.append(opened.enter_context(open_zip(inner, entry.filename)))
        entries = {
            entry.filename: (archive, entry)
            for archive in archives
            for entry in visible_files(archive)
            if _is_wanted(entry.filename)
        }
        # A database has one table as it was shown, and one with all rows. Links name the first.
        views = {
            name: whole for name in entries if (whole := f"{name.removesuffix('.csv')}_all.csv") in entries
        }
        paths = {name: _place(name, out) for name in entries if name not in views}
        paths |= {name: paths[whole] for name, whole in views.items() if whole in paths}
        pages = {found[1]: path for name, path in paths.items() if (found := _ID.search(name))}
        for name, (archive, entry) in entries.items():
            if name in views:
                continue
            if name.lower().endswith(_PAGES):
                text = read_entry(archive, entry, out.name).decode("utf-8", "replace")
                text = _page_in_html(text) if name.lower().endswith(".html") else text
                out.write(paths[name], _key(entry), _relinked(text, name, paths, pages).encode())
                out.notes += 1
                yield out.notes
            else:
                with out.create(paths[name], _key(entry)) as file:
                    copy_entry(archive, entry, file, out)


def _is_wanted(name: str) -> bool:
    return PurePosixPath(name).name != "index.html" and not _PART.search(name)


def _place(name: str, out: Unfolding) -> str:
    *folders, last = PurePosixPath(name).parts
    plain = [_ID.sub("", folder) for folder in folders if not _EXPORT.fullmatch(folder)]
    file = PurePosixPath(_ID.sub("", last).replace("_all.csv", ".csv"))
    suffix = ".md" if file.suffix == ".html" else file.suffix
    return out.place(plain, file.stem or "Untitled", suffix)


def _key(entry: ZipInfo) -> str:
    if found := _ID.search(entry.filename):
        return found[1]
    if entry.filename.lower().endswith(_PAGES) or re.search("[0-9a-f]{32}/", entry.filename):
        return key_of(entry.orig_filename)
    # Without the id of a page in its path, another export has another image.png in the same place.
    return key_of(entry.orig_filename, str(entry.CRC))


def _relinked(text: str, name: str, paths: dict[str, str], pages: dict[str, str]) -> str:
    """Rewrite the links in a Notion page's Markdown to point at the unpacked files.

    `name` is the page's name in the zip. `paths` maps such names to new paths, and `pages` maps Notion's
    page ids to new paths.
    """

    def replaced(link: re.Match[str]) -> str:
        target = link[1]
        if (page := _PAGE.match(target)) is not None:
            found = pages.get(page[1])
        elif "://" in target:
            return link[0]
        else:
            plain = normalize("NFC", unquote(target.partition("#")[0]))
            found = paths.get(normpath(join(dirname(name), plain)))
            if found is None and (page := _ID.search(plain)) is not None:
                # The page lies in another part, or Notion has shortened its name.
                found = pages.get(page[1])
        return link[0] if found is None else f"]({href(found, paths[name])})"

    return _LINK.sub(replaced, text)


def _page_in_html(source: str) -> str:
    """Convert a Notion page from HTML to Markdown."""
    root = parsed_html(source)
    body = None if root is None else _first(root, "div", "page-body")
    if root is None or body is None:
        return markdown_of_html(source)
    title = _first(root, "h1", "page-title")
    lines = []
    for row in root.iter("tr"):
        if "property-row" in (row.get("class") or ""):
            cells = [_words(cell) for cell in row if cell.tag in ("th", "td")]
            if len(cells) == 2 and all(cells):
                lines.append(f"{cells[0]}: {cells[1]}")
    parts = ("" if title is None else f"# {_words(title)}", "\n".join(lines), markdown_of_element(body))
    return "\n\n".join(part for part in parts if part) + "\n"


def _first(root: Element, tag: str, kind: str) -> Element | None:
    return next((one for one in root.iter(tag) if kind in (one.get("class") or "").split()), None)


def _words(element: Element) -> str:
    """Extract the plain text from an HTML element of a Notion page."""
    values = [one for one in element.iter("span") if "selected-value" in (one.get("class") or "")]
    texts = ["".join(one.itertext()) for one in values or [element]]
    return ", ".join(" ".join(text.split()) for text in texts).removeprefix("@")
