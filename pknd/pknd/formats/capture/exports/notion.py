"""Import of Notion's exports: zips of pages in Markdown or HTML, and of databases in CSV.

The id that Notion adds to each file name identifies the page, and is removed from names and links.
"""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Generator
from contextlib import ExitStack
from functools import partial
from itertools import islice
from pathlib import Path, PurePosixPath
from posixpath import dirname, join, normpath
from unicodedata import normalize
from urllib.parse import unquote
from zipfile import ZipFile, ZipInfo

from pknd.formats.capture.exports.conversion import ConversionOutput, href, key_of
from pknd.formats.capture.exports.notion_html import page_in_html
from pknd.formats.capture.exports.notion_markup import (
    ID,
    linked_value,
    table_head,
    table_row,
    with_callouts,
    with_property_table,
)
from pknd.formats.capture.exports.unpacked import open_export
from pknd.formats.capture.exports.zips import copy_entry, open_zip, read_entry, visible_files
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.syntax.html_documents import document_text

_EXPORT = re.compile(
    r"(?:[0-9a-f-]{36}_)?Export(?:Block)?-[0-9a-f-]{36}(?:-Part-\d+)?|Private & Shared", re.IGNORECASE
)
_LINK = re.compile(r"\]\(<?([^()\s<>]*(?:\([^()\s]*\)[^()\s<>]*)*)>?\)")
_PAGE = re.compile(r"https?://(?:[\w-]+\.)?notion\.(?:so|site|com)/\S*?([0-9a-f]{32})(?:[?#]\S*)?$")
_VALUE = re.compile(r"(?m)\| ([^|\n]{1,100}) \|$")
_TABLE_BYTES = 4 * 1024 * 1024
"""So much of a database is read for its page."""
_MAX_ROWS, _TABLE_CHARS = 1000, 200_000
"""A page with a longer table is too slow to edit."""
_PRIVATE_ROWS = OmissionKind(
    "row of a database", "rows of databases", "left out of the table, because the row's page may be private"
)
_PRIVATE_LINKS = OmissionKind(
    "link to a private row", "links to private rows", "shown without the row's title"
)
_WORDED_LINK = re.compile(r"\[(?:\\.|[^\[\]\\\n]|\[[^\[\]\n]*\]){0,2000}" + _LINK.pattern)
_ANY_ID = re.compile("[0-9a-f]{32}")
_LONG_TABLES = OmissionKind(
    "long database", "long databases", "shown with the first rows; the CSV file has all"
)
_PAGES = (".md", ".html")
_PART = re.compile(r"(?:ExportBlock-[^/]+|Export-[^/]+-Part-\d+|Export-[0-9a-f-]{36})\.zip$")


def convert_notion(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write a Notion export's pages, tables and attachments as files. Yield the count of pages so far."""
    with ExitStack() as opened:
        archives = [opened.enter_context(open_export(path, out))]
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
        yield from _Workspace(entries, out).write()


class _Workspace:
    """Writer of an export's files, which it knows by their names in the zip."""

    def __init__(self, entries: dict[str, tuple[ZipFile, ZipInfo]], out: ConversionOutput) -> None:
        # A database has one table as it was shown, and one with all rows. Links name the first.
        views = {
            name: whole for name in entries if (whole := f"{name.removesuffix('.csv')}_all.csv") in entries
        }
        self._entries = {name: entries[name] for name in sorted(entries) if name not in views}
        """Sorted, so that namesakes get the same numbers in a zip and in a folder."""
        self._parents = set(map(dirname, entries))
        self._out = out
        self._paths: dict[str, str] = {}
        self._folders: dict[str, str] = {}
        """By each name that a page's folder may have, the path of that page without its suffix."""
        self._databases: dict[str, str] = {}
        """The path of each table's page."""
        self._columns: dict[str, list[str]] = {}
        self._titles: dict[str, dict[str, list[str]]] = {}
        """The paths of the written pages, by folder and title."""
        self._values: dict[str, set[str]] = {}
        """The short values of each row's properties, by the path of its page."""
        self._private: dict[str, str] = {}
        """The titles of the pages that narrow their readers, by path."""
        self._linked_from: dict[str, set[str]] = {}
        self._headings: dict[str, str] = {}
        """The titles of all pages, by path."""
        self._shown_in: dict[str, set[str]] = {}
        """The pages whose tables have a row, by the path of its page."""
        self._with_rows: set[str] = set()
        """The names of the HTML pages that show rows of a database."""
        for name in sorted(self._entries, key=lambda name: (name.count("/"), name.endswith(".csv"))):
            self._place(name)
        self._targets = self._paths | self._databases
        self._by_id = {found[1]: path for name, path in self._targets.items() if (found := ID.search(name))}

    def write(self) -> Generator[int, None, None]:
        out, fronts = self._out, dict.fromkeys(self._databases.values(), "")
        for name, (archive, entry) in self._entries.items():
            if not name.lower().endswith(_PAGES):
                with out.create(self._paths[name], _key(entry)) as file:
                    copy_entry(archive, entry, file, out)
            elif self._paths[name] in fronts:
                fronts[self._paths[name]] = name
                self._page(name, is_final=False)
            elif (text := self._page(name, is_final=False)) and name in self._with_rows:
                yield out.notes
            else:
                yield self._write(self._paths[name], _key(entry), text)
        # Tables come last, when all private pages are known.
        self._keep_rows_private()
        for name in sorted(self._with_rows.difference(fronts.values())):
            yield self._write(self._paths[name], _key(self._entries[name][1]), self._page(name))
        for name, path in self._databases.items():
            if page := fronts[path]:
                key, text = _key(self._entries[page][1]), self._page(page)
            else:
                key, text = key_of(_key(self._entries[name][1]), "page"), f"# {document_text(_title(name))}"
            table = self._table(name, has_rows=page not in self._with_rows)
            yield self._write(path, key, f"{text.rstrip()}\n\n{table}")
        linking = {page for path in self._private for page in self._linked_from.get(path, ())}
        for path in sorted(linking - self._private.keys()):
            self._hide_private_titles(path)
        pages = [name for name in self._entries if name.lower().endswith(_PAGES)]
        # Notion gives each page an id. Other texts are attached, unless the zip is mostly the user's notes.
        if 2 * len(others := [name for name in pages if not ID.search(name)]) <= len(pages):
            out.pages -= {self._paths[name] for name in others}

    def _keep_rows_private(self) -> None:
        """Make the databases that only private pages show private, with their rows and the pages below."""
        tables = {path: name for name, path in self._databases.items()}
        # An HTML export may have no CSV file.
        databases = {
            *tables,
            *(_parent(row) for row, pages in self._shown_in.items() if _parent(row) in pages),
        }
        strays: dict[tuple[str, str], list[str]] = {}
        for path, title in self._headings.items():
            if _parent(path) in tables:
                self._shown_in[path] = {_parent(path)}
            elif dirname(path) and _parent(path) not in self._headings:
                # Notion has named the folder of these rows otherwise than their database.
                strays.setdefault((dirname(dirname(path)), title), []).append(path)
        for path, name in tables.items() if strays else ():
            for title, *_ in self._rows(name)[1:]:
                for row in strays.get((dirname(path), _plain(title)), ()):
                    self._shown_in.setdefault(row, set()).add(path)
        for path in sorted({*self._headings, *tables}, key=len):
            if _parent(path) in self._shown_in:
                self._shown_in.setdefault(path, {_parent(path)})
        showing = dict(self._shown_in)
        for path in databases - showing.keys():
            inner = path.removesuffix(".md") + "/"
            linking = {page for page in self._linked_from.get(path, ()) if not page.startswith(inner)}
            showing[path] = linking or {_parent(path)}
        private = self._private.keys()
        while found := [path for path, pages in showing.items() if path not in private and pages <= private]:
            for path in found:
                self._private[path] = self._headings.get(path, "")
                self._out.private[path] = "only private pages show it or its database"

    def _hide_private_titles(self, path: str) -> None:
        """Rewrite a shared page without the titles that Notion has put into relations and links to rows."""
        file = self._out.folder / path

        def hide(link: re.Match[str]) -> str:
            target = normpath(join(dirname(path), unquote(link[1])))
            if target not in self._private or not (target in self._shown_in or link.string.startswith("|")):
                return link[0]
            self._out.omissions.add(_PRIVATE_LINKS, PurePosixPath(path).stem)
            return "(private)"

        lines = [_WORDED_LINK.sub(hide, line) for line in file.read_bytes().decode().split("\n")]
        # The front matter repeats the relations.
        end = lines.index("---", 1) if lines[0] == "---" and "---" in lines[1:] else 0
        lines[:end] = [line for line in lines[:end] if not _ANY_ID.search(line)]
        file.write_bytes("\n".join(lines[2:] if lines[:2] == ["---", "---"] else lines).encode())

    def _names_private(self, text: str) -> bool:
        # An id follows an encoded space.
        return any(self._by_id.get(key) in self._private for key in _ANY_ID.findall(unquote(text)))

    def _write(self, path: str, key: str, text: str) -> int:
        self._out.write(path, key, text.encode())
        self._out.notes += 1
        return self._out.notes

    def _place(self, name: str) -> None:
        folder, suffix = self._folder(dirname(name)), PurePosixPath(name).suffix
        place = partial(self._out.place, folder.split("/"), _title(name))
        path = self._paths[name] = place(".md" if suffix == ".html" else suffix)
        if (found := ID.search(name)) is None:
            return
        plain, whole = name[: found.start()], name[: found.end()]
        if suffix == ".csv" and (rows := self._rows(name)):
            path = self._paths.get(f"{whole}.md") or self._paths.get(f"{whole}.html") or place(".md")
            self._databases[name], self._columns[path.removesuffix(".md")] = path, rows[0]
        # Newer exports give a folder no id, or only the ends of it for a namesake.
        names = [whole, f"{plain} {found[1][:4]}-{found[1][-4:]}"]
        if self._parents.isdisjoint(names) and (plain not in self._folders or self._leads_into(name, plain)):
            names.append(plain)
        if path.endswith(".md"):
            self._folders |= dict.fromkeys(names, path.removesuffix(".md"))

    def _leads_into(self, name: str, folder: str) -> bool:
        """Tell whether a page links to a file in the folder beside it."""
        data = read_entry(*self._entries[name], self._out.name) if name.endswith(_PAGES) else b""
        return any(f"{sign}{PurePosixPath(folder).name}/" in unquote(data) for sign in '("')

    def _folder(self, name: str) -> str:
        parts: list[str] = []
        while name and name not in self._folders:
            name, _, last = name.rpartition("/")
            parts += [] if _EXPORT.fullmatch(last) else [ID.sub("", last)]
        return join(self._folders.get(name, ""), *reversed(parts))

    def _rows(self, name: str) -> list[list[str]]:
        """Read the first rows of a database."""
        archive, entry = self._entries[name]
        with archive.open(entry) as file:
            text = file.read(_TABLE_BYTES).decode("utf-8-sig", "replace")
        # The limit holds for the whole process, so it is only ever raised.
        csv.field_size_limit(max(csv.field_size_limit(), _TABLE_BYTES))
        return list(islice(filter(None, csv.reader(io.StringIO(text, newline=""))), _MAX_ROWS + 2))

    def _page(self, name: str, *, is_final: bool = True) -> str:
        """Convert a page. One with rows of a database is converted again, and reported when it `is_final`."""
        path, data = self._paths[name], read_entry(*self._entries[name], self._out.name)
        text = data.decode("utf-8-sig", "replace").replace("\r\n", "\n")
        columns, is_new = self._columns.get(dirname(path), [])[1:], name not in self._with_rows

        def shows_row(target: str) -> bool:
            self._with_rows.add(name)
            if row := self._target(name, target):
                self._shown_in.setdefault(row, set()).add(path)
            title = self._private[row] if row and self._hides(row, path) else None
            if is_final and title:
                self._out.omissions.add(_PRIVATE_ROWS, title)
            return is_final and not title

        if name.lower().endswith(".html"):
            text, columns, lost = page_in_html(text, shows_row)
            if is_final or not (name in self._with_rows or path.removesuffix(".md") in self._columns):
                self._out.omissions.add_lost_words(_title(name), lost)
        self._headings[path] = title = _plain(
            text.partition("\n\n")[0][2:] if text.startswith("# ") else _title(name)
        )
        text = with_callouts(with_property_table(text, set(columns), partial(self._knows, name)))
        if is_new and dirname(path) in self._columns:
            self._titles.setdefault(dirname(path), {}).setdefault(title, []).append(path)
            self._values[path] = set(_VALUE.findall(text)[: len(columns) + 2])
        if capture_markdown(text, fallback_title=title, is_typed=False).audience not in (None, "public"):
            self._private[path] = title
        return self._relinked(text, name)

    def _hides(self, row: str, table: str) -> bool:
        """Tell whether a table leaves out a row. One that is private only through its table stays."""
        return row in self._private and not (row in self._out.private and table in self._private)

    def _table(self, name: str, *, has_rows: bool) -> str:
        """Write a database as a table that leads to the pages of its rows, and to its file."""
        path, (columns, *rows) = self._databases[name], self._rows(name)
        pages = self._pages_of(path.removesuffix(".md"), columns)
        private = {page for page in self._private if self._hides(page, path)}
        titles = {_plain(row[0]) for row in rows}
        has_private = not private.isdisjoint(page for namesakes in pages.values() for page in namesakes)
        # The pages may lie in a folder that Notion has named otherwise.
        elsewhere = (titles - pages.keys()).intersection(self._private[page] for page in private)
        text = table_head([*map(document_text, columns)]) if has_rows else ""
        for number, (title, *values) in enumerate(rows if has_rows else ()):
            namesakes = pages.get(_plain(title), [])
            # A row without a page may be the private one, with its title spelled otherwise.
            is_shared = namesakes and private.isdisjoint(namesakes)
            if (has_private and not is_shared) or _plain(title) in elsewhere:
                self._out.omissions.add(_PRIVATE_ROWS, title)
                continue
            first = document_text(title).strip() or "Untitled"
            if namesakes:
                first = f"[{first}]({href(self._likeliest(namesakes, values), path)})"
            cells = (linked_value(one, partial(self._knows, name), document_text) for one in values)
            row = table_row([first, *(self._relinked(one, name) for one in cells)])
            if number >= _MAX_ROWS or len(text) + len(row) > _TABLE_CHARS:
                self._out.omissions.add(_LONG_TABLES, _title(name))
                text += "\n*The table shows only the first rows.*\n"
                break
            text += row
        with (self._out.folder / self._paths[name]).open(encoding="utf-8", errors="replace") as file:
            has_relation = bool(private) and path not in self._private and any(map(self._names_private, file))
        if not (has_private or elsewhere or has_relation):
            return f"{text}\n[All rows as CSV]({href(self._paths[name], path)})\n"
        self._out.private[self._paths[name]] = "its database has or names a private page"
        return text

    def _pages_of(self, folder: str, columns: list[str]) -> dict[str, list[str]]:
        """Find the pages of a table's rows by title. A linked view shows those of another database."""
        if folder in self._titles:
            return self._titles[folder]
        found: dict[str, list[str]] = {}
        for other, pages in self._titles.items():
            for title, paths in pages.items() if set(columns) <= set(self._columns[other]) else ():
                found.setdefault(title, []).extend(paths)
        return found

    def _likeliest(self, namesakes: list[str], values: list[str]) -> str:
        """Choose the page that has most of a row's values, since a row does not name its page."""
        if len(namesakes) == 1:
            return namesakes[0]
        cells = {"<br>".join(one.splitlines()) for one in values}
        best = max(namesakes, key=lambda path: len(cells & self._values[path]))
        # An equal row gets the next one.
        namesakes.remove(best)
        namesakes.append(best)
        return best

    def _knows(self, name: str, target: str) -> bool:
        return self._target(name, target) is not None

    def _target(self, name: str, target: str) -> str | None:
        """Find the path that a link in the file `name` means."""
        if "://" in target:
            return self._by_id.get(page[1]) if (page := _PAGE.match(target)) else None
        plain = normalize("NFC", unquote(target.partition("#")[0]))
        # The addresses in a table begin at the exported page.
        folders = map(str, PurePosixPath(name).parents) if name in self._databases else [dirname(name)]
        found = next(filter(None, (self._targets.get(normpath(join(one, plain))) for one in folders)), None)
        # The page may lie in another part, or Notion may have shortened its name.
        return found or (self._by_id.get(page[1]) if (page := ID.search(plain)) else None)

    def _relinked(self, text: str, name: str) -> str:
        """Lead the links of a page to the unpacked files."""

        def replaced(link: re.Match[str]) -> str:
            if (found := self._target(name, link[1])) is None:
                return link[0]
            if found != self._paths[name]:
                self._linked_from.setdefault(found, set()).add(self._targets[name])
            return f"]({href(found, self._paths[name])})"

        return _LINK.sub(replaced, text)


def _parent(path: str) -> str:
    """Name the page whose folder has a file."""
    return f"{dirname(path)}.md"


def _is_wanted(name: str) -> bool:
    return PurePosixPath(name).name != "index.html" and not _PART.search(name)


def _title(name: str) -> str:
    return PurePosixPath(ID.sub("", PurePosixPath(name).name).replace("_all.csv", ".csv")).stem or "Untitled"


def _plain(title: str) -> str:
    """Spell a title as both a table and a heading have it."""
    return " ".join(re.sub(r"[*_`~@\\]", "", title).split()) or "Untitled"


def _key(entry: ZipInfo) -> str:
    if found := ID.search(entry.filename):
        return found[1]
    if entry.filename.lower().endswith(_PAGES) or re.search("[0-9a-f]{32}/", entry.filename):
        return key_of(entry.orig_filename)
    # Without the id of a page in its path, another export has another image.png in the same place.
    return key_of(entry.orig_filename, str(entry.CRC))
