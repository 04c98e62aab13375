"""Import of Notion's exports: zips with pages in Markdown or HTML, and databases in CSV.

Notion adds a page's id to its file name. The import identifies the page by this id, and removes the id from
file names and links.
"""

import csv
import io
import re
from collections.abc import Generator, Iterator
from contextlib import ExitStack
from functools import partial
from itertools import islice
from pathlib import Path, PurePosixPath
from posixpath import dirname, join, normpath
from unicodedata import normalize
from urllib.parse import unquote
from zipfile import ZipFile, ZipInfo

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.text.encodings import decode_text
from pkn_protocol.text.tables import read_csv
from pknd.formats.capture.exports.conversion import ConversionOutput, make_import_key, relative_href
from pknd.formats.capture.exports.notion_html import convert_html_page
from pknd.formats.capture.exports.notion_markup import (
    NOTION_ID,
    convert_callouts,
    convert_properties,
    render_property_value,
    table_head,
    table_row,
)
from pknd.formats.capture.exports.unpacked import open_export
from pknd.formats.capture.exports.zips import copy_entry, open_zip, read_entry, visible_files
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.notes.properties import seal_fields
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.syntax.html_documents import escape_document_text

_WRAPPER_FOLDER_PATTERN = lazy_pattern(
    r"(?:[0-9a-f-]{36}_)?Export(?:Block)?-[0-9a-f-]{36}(?:-Part-\d+)?|Private & Shared", re.IGNORECASE
)
_LINK_TARGET_PATTERN = lazy_pattern(r"\]\(<?([^()\s<>]*(?:\([^()\s]*\)[^()\s<>]*)*)>?\)")
_PAGE_URL = lazy_pattern(r"https?://(?:[\w-]+\.)?notion\.(?:so|site|com)/\S*?([0-9a-f]{32})(?:[?#]\S*)?$")
_PROPERTY_VALUE_PATTERN = lazy_pattern(r"(?m)\| ([^|\n]{1,100}) \|$")
_HEAD_OR_LINK = lazy_pattern(r"^(?:Value|---)$|\]\(")
_MAX_TABLE_BYTES = 4 * 1024 * 1024
"""Maximum number of bytes read from a database's CSV file, to build the page that shows it as a table."""
_MAX_ROWS, _MAX_TABLE_CHARS = 1000, 200_000
"""Maximum numbers of rows and of characters in a table. A page with a longer table is too slow to edit."""
_PRIVATE_ROW_OMISSION = OmissionKind(
    "row of a database", "rows of databases", "left out of the table, because the row's page may be private"
)
_PRIVATE_ROW_LINK_OMISSION = OmissionKind(
    "link to a private row", "links to private rows", "shown without the row's title"
)
_COMPUTED_VALUES_OMISSION = OmissionKind(
    "row related to a private page",
    "rows related to private pages",
    "shown without its values, which rollups or formulas may have taken from there",
)
_PROPERTY_TABLE = lazy_pattern(r"(?m)^\| Property \| Value \|\n\| --- \| --- \|\n((?:\| .*\n)++)")
_PRIVATE_MARK = "(private)"
_MARKDOWN_LINK = lazy_pattern(r"\[(?:\\.|[^\[\]\\\n]|\[[^\[\]\n]*\]){0,2000}" + _LINK_TARGET_PATTERN.pattern)
_NOTION_ID_PATTERN = lazy_pattern("[0-9a-f]{32}")
_TRUNCATED_TABLE_OMISSION = OmissionKind(
    "long database", "long databases", "shown with the first rows; the CSV file has all"
)
_PAGE_SUFFIXES = (".md", ".html")
_NESTED_ZIP_NAME_PATTERN = lazy_pattern(
    r"(?:ExportBlock-[^/]+|Export-[^/]+-Part-\d+|Export-[0-9a-f-]{36})\.zip$"
)


def convert_notion(path: Path, out: ConversionOutput) -> Generator[int]:
    """Write a Notion export's pages, tables and attachments as files. Yield the count of pages so far."""
    with ExitStack() as stack:
        archives = [stack.enter_context(open_export(path, out))]
        for number, entry in enumerate(visible_files(archives[0])):
            if _NESTED_ZIP_NAME_PATTERN.search(entry.filename):
                part_path = out.folder / f".part-{number}"
                stack.callback(part_path.unlink, missing_ok=True)
                with part_path.open("xb") as file:
                    copy_entry(archives[0], entry, file, out)
                archives.append(stack.enter_context(open_zip(part_path, entry.filename)))
        entries = {
            entry.filename: (archive, entry)
            for archive in archives
            for entry in visible_files(archive)
            if _should_import(entry.filename)
        }
        yield from _WorkspaceWriter(entries, out).write()


def find_private_files(archive: ZipFile, out: ConversionOutput) -> dict[str, str]:
    """Find the pages and databases that cannot be shared unconverted. Map their names to the reasons."""
    entries = {entry.filename: (archive, entry) for entry in archive.infolist()}
    reasons = _WorkspaceWriter(entries, out).find_private_files()
    # A view shows some rows of its database.
    views = {name.replace("_all.csv", ".csv"): reason for name, reason in reasons.items()}
    return views | reasons


class _WorkspaceWriter:
    """Writer that converts the files of a Notion export into Markdown pages and attachments.

    Throughout this class, `name` means a file's name in the zip, and `path` means the path of an output file.
    """

    def __init__(self, entries: dict[str, tuple[ZipFile, ZipInfo]], out: ConversionOutput) -> None:
        # A database has two CSV files: the current view, and `_all.csv` with all rows. Links name the view.
        views = {
            name: full_table
            for name in entries
            if (full_table := f"{name.removesuffix('.csv')}_all.csv") in entries
        }
        self._entries = {name: entries[name] for name in sorted(entries) if name not in views}
        """The export's files, by name.

        They are sorted, so that files with the same title are numbered alike, whether the export is a zip or
        a folder.
        """
        self._source_folders = set(map(dirname, entries))
        self._out = out
        self._output_paths: dict[str, str] = {}
        self._output_folders: dict[str, str] = {}
        """The output folder for a page's subpages and attachments, by the folder's name in the export.

        The output folder is the page's output path without `.md`. Notion names such a folder in several ways,
        so each possible name is a key.
        """
        self._database_pages: dict[str, str] = {}
        """The output path of the page that shows a database as a table, by the name of its CSV file."""
        self._columns: dict[str, list[str]] = {}
        self._row_pages: dict[str, dict[str, list[str]]] = {}
        """The output paths of the pages that are rows of a database, by folder and then by title."""
        self._row_values: dict[str, set[str]] = {}
        """The short property values of each database row, by the output path of the row's page."""
        self._private_titles: dict[str, str] = {}
        """The titles of the private pages, and of others with a restricted audience, by output path."""
        self._linking_pages_by_target: dict[str, set[str]] = {}
        self._relations: dict[str, set[str]] = {}
        """The pages that the properties of each page link to, all by output path."""
        self._repeating_rows: set[str] = set()
        """The rows that repeat a value of a private row, to which they are related through a third row."""
        self._page_titles: dict[str, str] = {}
        """The titles of all pages, by path."""
        self._pages_showing_row: dict[str, set[str]] = {}
        """For each database row, the paths of the pages that show the row in a table.

        The key is the output path of the row's own page.
        """
        self._pages_with_rows: set[str] = set()
        """The names of the HTML pages that show rows of a database."""
        for name in sorted(self._entries, key=lambda name: (name.count("/"), name.endswith(".csv"))):
            self._assign_path(name)
        self._link_targets = self._output_paths | self._database_pages
        self._targets_by_id = {
            id_match[1]: path
            for name, path in self._link_targets.items()
            if (id_match := NOTION_ID.search(name))
        }

    def write(self) -> Generator[int]:
        """Write all pages, tables and attachments. Yield the count of pages so far."""
        out = self._out
        database_sources = dict.fromkeys(self._database_pages.values(), "")
        for name, (archive, entry) in self._entries.items():
            if not name.lower().endswith(_PAGE_SUFFIXES):
                with out.create_file(self._output_paths[name], _entry_key(entry)) as file:
                    copy_entry(archive, entry, file, out)
            elif self._output_paths[name] in database_sources:
                database_sources[self._output_paths[name]] = name
                self._convert_page(name, is_final=False)
            elif (text := self._convert_page(name, is_final=False)) and name in self._pages_with_rows:
                yield out.note_count
            else:
                yield self._write_page(self._output_paths[name], _entry_key(entry), text)
        # Tables come last, when all private pages are known.
        self._keep_rows_private()
        for name in sorted(self._pages_with_rows.difference(database_sources.values())):
            yield self._write_page(
                self._output_paths[name], _entry_key(self._entries[name][1]), self._convert_page(name)
            )
        for name, path in self._database_pages.items():
            if page := database_sources[path]:
                key = _entry_key(self._entries[page][1])
                text = self._convert_page(page)
            else:
                key, text = (
                    make_import_key(_entry_key(self._entries[name][1]), "page"),
                    f"# {escape_document_text(_title_from_name(name))}",
                )
            table = self._render_table(name, include_rows=page not in self._pages_with_rows)
            yield self._write_page(path, key, f"{text.rstrip()}\n\n{table}")
        related_rows = {row for row in self._relations if self._has_private_relation(row)}
        linking_pages = {
            page
            for path in (*self._private_titles, *related_rows)
            for page in self._linking_pages_by_target.get(path, ())
        }
        for path in sorted(linking_pages - self._private_titles.keys()):
            self._hide_private_words(path)
        pages = [name for name in self._entries if name.lower().endswith(_PAGE_SUFFIXES)]
        # Notion gives each page an id. Other texts are attached, unless the zip is mostly the user's notes.
        if 2 * len(names_without_id := [name for name in pages if not NOTION_ID.search(name)]) <= len(pages):
            out.pages -= {self._output_paths[name] for name in names_without_id}

    def find_private_files(self) -> dict[str, str]:
        """Map the names of the files that are private, or name a private row, to the reasons.

        This takes the place of `write`.
        """
        pages = [name for name in self._entries if name.lower().endswith(_PAGE_SUFFIXES)]
        for name in pages:
            self._convert_page(name, is_final=False)
        self._keep_rows_private()
        if not self._private_titles:
            return {}
        reasons = {}
        for name in pages:
            if (path := self._output_paths[name]) in self._private_titles:
                reasons[name] = self._out.private.get(path, "its properties restrict its readers")
            elif self._names_private_row(name):
                reasons[name] = "it names a private row"
            elif path in self._repeating_rows:
                reasons[name] = "it repeats a value of a private row"
        for name, path in self._database_pages.items():
            self._render_table(name, include_rows=False)
            if path in self._private_titles:
                reasons[name] = "only private pages show it"
            elif reason := self._out.private.get(self._output_paths[name]):
                reasons[name] = reason
        return reasons

    def _names_private_row(self, name: str) -> bool:
        """Tell whether a page has the title of a private row, or a relation to any private page."""
        path = self._output_paths[name]
        source = decode_text(read_entry(*self._entries[name], self._out.name), "utf-8")
        # HTML writes the id of a table's row with hyphens.
        keys = _NOTION_ID_PATTERN.findall(unquote(source).replace("-", ""))
        keys += _NOTION_ID_PATTERN.findall(unquote(source))
        private_targets = self._private_titles.keys() & set(map(self._targets_by_id.get, keys))
        if not private_targets:
            return False
        lines = self._convert_page(name, is_final=False).split("\n")
        return not private_targets.isdisjoint(self._pages_showing_row) or any(
            self._shows_private_title(link, path) for line in lines for link in _MARKDOWN_LINK.finditer(line)
        )

    def _shows_private_title(self, link: re.Match[str], path: str) -> bool:
        """Tell whether a link in a line of the page `path` is to a private row, or is a private relation."""
        target = normpath(join(dirname(path), unquote(link[1])))
        return target in self._private_titles and (
            target in self._pages_showing_row or link.string.startswith("|")
        )

    def _keep_rows_private(self) -> None:
        """Make a database private if all the pages that show it are private.

        The database's rows and their subpages become private with it.
        """
        tables = {path: name for name, path in self._database_pages.items()}
        # An HTML export may have no CSV file.
        databases = {
            *tables,
            *(
                _parent_page(row)
                for row, pages in self._pages_showing_row.items()
                if _parent_page(row) in pages
            ),
        }
        orphan_rows: dict[tuple[str, str], list[str]] = {}
        for path, title in self._page_titles.items():
            if _parent_page(path) in tables:
                self._pages_showing_row[path] = {_parent_page(path)}
            elif dirname(path) and _parent_page(path) not in self._page_titles:
                # Notion has named the folder of these rows otherwise than their database.
                orphan_rows.setdefault((dirname(dirname(path)), title), []).append(path)
        for path, name in tables.items() if orphan_rows else ():
            for title, *_ in self._read_rows(name)[1:]:
                for row in orphan_rows.get((dirname(path), _normalise_title(title)), ()):
                    self._pages_showing_row.setdefault(row, set()).add(path)
        for path in sorted({*self._page_titles, *tables}, key=len):
            if _parent_page(path) in self._pages_showing_row:
                self._pages_showing_row.setdefault(path, {_parent_page(path)})
        pages_showing_row = dict(self._pages_showing_row)
        for path in databases - pages_showing_row.keys():
            subfolder = path.removesuffix(".md") + "/"
            linking_pages = {
                page for page in self._linking_pages_by_target.get(path, ()) if not page.startswith(subfolder)
            }
            pages_showing_row[path] = linking_pages or {_parent_page(path)}
        private = self._private_titles.keys()
        while newly_private_paths := [
            path for path, pages in pages_showing_row.items() if path not in private and pages <= private
        ]:
            for path in newly_private_paths:
                self._private_titles[path] = self._page_titles.get(path, "")
                self._out.private[path] = "only private pages show it or its database"
        self._repeating_rows = set(self._find_repeating_rows())

    def _find_repeating_rows(self) -> Iterator[str]:
        """Compare values, since hiding every row at that distance would blank much of a workspace."""
        private = self._private_titles.keys()
        shared = {
            row: values
            for row, values in self._row_values.items()
            if row not in private and private.isdisjoint(self._relations.get(row, ()))
        }
        # Each private value comes with the folder of its database.
        secrets_by_neighbour = {
            row: {
                value: dirname(target)
                for target in sorted(targets & private)
                for value in self._row_values.get(target, ())
                if not _HEAD_OR_LINK.search(value)
            }
            for row, targets in self._relations.items()
        }
        repeated = {
            row: {
                value: secrets_by_neighbour[near][value]
                for near in sorted(self._relations.get(row, ()))
                for value in values
                if value in secrets_by_neighbour.get(near, ())
            }
            for row, values in shared.items()
        }
        # A value such as "Done" tells nothing if unrelated rows of either database have it too.
        usual = {(dirname(row), value) for row in shared for value in shared[row] - repeated[row].keys()}
        for row, secrets in repeated.items():
            if any(usual.isdisjoint({(dirname(row), value), (secrets[value], value)}) for value in secrets):
                yield row

    def _has_private_relation(self, row: str) -> bool:
        is_related = not self._private_titles.keys().isdisjoint(self._relations.get(row, ()))
        return is_related or row in self._repeating_rows

    def _hide_private_words(self, path: str) -> None:
        """Remove what Notion has taken from private pages from the output file `path`, which is not private.

        Their titles are in relations (properties that link to other pages), and in links to database rows.
        Their values are in rollups and formulas. An export does not say which properties those are, so a row
        with such a relation shows none.
        """
        file = self._out.folder / path
        text = file.read_bytes().decode()
        is_database = path in self._database_pages.values()

        def hide_title(link: re.Match[str]) -> str:
            if not self._shows_private_title(link, path):
                return link[0]
            self._out.omissions.add(_PRIVATE_ROW_LINK_OMISSION, PurePosixPath(path).stem)
            return _PRIVATE_MARK

        def find_related_title(cells: list[str]) -> int | None:
            """Find the title's column, if the cells are those of a row with a relation to a private page."""
            targets = [_link_targets_in(cell, path) for cell in cells]
            for column, rows in enumerate(targets):
                for row in filter(self._has_private_relation, rows):
                    if path in self._pages_showing_row.get(row, ()) or (is_database and column == 0):
                        return column
            # A row of a CSV file may have no page.
            return 0 if is_database and any(rows & self._private_titles.keys() for rows in targets) else None

        def hide(line: str) -> str:
            cells = _split_row(line)
            if line.startswith("| ") and (column := find_related_title(cells)) is not None:
                hidden = [cell and _PRIVATE_MARK for cell in cells]
                hidden[column] = cells[column]
                line = table_row(hidden).rstrip()
            return _MARKDOWN_LINK.sub(hide_title, line)

        if self._has_private_relation(path):
            self._out.omissions.add(_COMPUTED_VALUES_OMISSION, PurePosixPath(path).stem)
            text = _seal_properties(text)
        file.write_bytes("\n".join(map(hide, text.split("\n"))).encode())

    def _mentions_private_page(self, text: str) -> bool:
        # An id follows an encoded space.
        return any(
            self._targets_by_id.get(key) in self._private_titles
            for key in _NOTION_ID_PATTERN.findall(unquote(text))
        )

    def _write_page(self, path: str, key: str, text: str) -> int:
        self._out.write_page(path, key, text.encode())
        self._out.note_count += 1
        return self._out.note_count

    def _assign_path(self, name: str) -> None:
        folder = self._output_folder(dirname(name))
        suffix = PurePosixPath(name).suffix
        reserve_path = partial(self._out.reserve_path, folder.split("/"), _title_from_name(name))
        path = self._output_paths[name] = reserve_path(".md" if suffix == ".html" else suffix)
        if (id_match := NOTION_ID.search(name)) is None:
            return
        name_without_id = name[: id_match.start()]
        name_with_id = name[: id_match.end()]
        if suffix == ".csv" and (rows := self._read_rows(name)):
            path = (
                self._output_paths.get(f"{name_with_id}.md")
                or self._output_paths.get(f"{name_with_id}.html")
                or reserve_path(".md")
            )
            self._database_pages[name], self._columns[path.removesuffix(".md")] = path, rows[0]
        # Newer exports give a folder no id, or only the ends of it for a namesake.
        names = [name_with_id, f"{name_without_id} {id_match[1][:4]}-{id_match[1][-4:]}"]
        if self._source_folders.isdisjoint(names) and (
            name_without_id not in self._output_folders or self._has_link_into(name, name_without_id)
        ):
            names.append(name_without_id)
        if path.endswith(".md"):
            self._output_folders |= dict.fromkeys(names, path.removesuffix(".md"))

    def _has_link_into(self, name: str, folder: str) -> bool:
        """Tell whether the page `name` links to a file in `folder`, a folder next to the page."""
        data = read_entry(*self._entries[name], self._out.name) if name.endswith(_PAGE_SUFFIXES) else b""
        return any(f"{opener}{PurePosixPath(folder).name}/" in unquote(data) for opener in '("')

    def _output_folder(self, name: str) -> str:
        parts: list[str] = []
        while name and name not in self._output_folders:
            name, _, last = name.rpartition("/")
            parts += [] if _WRAPPER_FOLDER_PATTERN.fullmatch(last) else [NOTION_ID.sub("", last)]
        return join(self._output_folders.get(name, ""), *reversed(parts))

    def _read_rows(self, name: str) -> list[list[str]]:
        """Read the first rows of a database."""
        archive, entry = self._entries[name]
        with archive.open(entry) as file:
            text = decode_text(file.read(_MAX_TABLE_BYTES), "utf-8")
        # The limit holds for the whole process, so it is only ever raised.
        csv.field_size_limit(max(csv.field_size_limit(), _MAX_TABLE_BYTES))
        return list(islice(filter(None, read_csv(text)), _MAX_ROWS + 2))

    def _convert_page(self, name: str, *, is_final: bool = True) -> str:
        """Convert a page to Markdown.

        A page that shows database rows is converted twice, since the private rows are known only after all
        pages have been read. `is_final` is false in the first pass, which reports no omissions for such a
        page.
        """
        path = self._output_paths[name]
        data = read_entry(*self._entries[name], self._out.name)
        text = decode_text(data, "utf-8").replace("\r\n", "\n")
        columns = self._columns.get(dirname(path), [])[1:]
        is_first_pass = name not in self._pages_with_rows

        def should_show_row(target: str) -> bool:
            self._pages_with_rows.add(name)
            if row := self._resolve_link(name, target):
                self._pages_showing_row.setdefault(row, set()).add(path)
            title = self._private_titles[row] if row and self._is_row_hidden(row, path) else None
            if is_final and title:
                self._out.omissions.add(_PRIVATE_ROW_OMISSION, title)
            return is_final and not title

        if name.lower().endswith(".html"):
            text, columns, words_lost_in_conversion = convert_html_page(text, should_show_row)
            if is_final or not (name in self._pages_with_rows or path.removesuffix(".md") in self._columns):
                self._out.omissions.add_lost_words(_title_from_name(name), words_lost_in_conversion)
        self._page_titles[path] = title = _normalise_title(
            text.partition("\n\n")[0][2:] if text.startswith("# ") else _title_from_name(name)
        )
        text = convert_callouts(convert_properties(text, set(columns), partial(self._is_internal_link, name)))
        if is_first_pass and dirname(path) in self._columns:
            self._row_pages.setdefault(dirname(path), {}).setdefault(title, []).append(path)
            self._row_values[path] = set(_PROPERTY_VALUE_PATTERN.findall(text)[: len(columns) + 2])
        if capture_markdown(text, fallback_title=title, is_typed=False).audience not in (None, "public"):
            self._private_titles[path] = title
        text = self._rewrite_links(text, name)
        if properties := _PROPERTY_TABLE.search(text):
            self._relations[path] = _link_targets_in(properties[1], path)
        return text

    def _is_row_hidden(self, row: str, table: str) -> bool:
        """Tell whether a table must leave out a row, because the row's page is private.

        The row is not left out if its page is private only because the whole table is private.
        """
        return row in self._private_titles and not (
            row in self._out.private and table in self._private_titles
        )

    def _render_table(self, name: str, *, include_rows: bool) -> str:
        """Render a database as a Markdown table, with links to its rows' pages and to its CSV file."""
        path, (columns, *rows) = self._database_pages[name], self._read_rows(name)
        pages = self._find_row_pages(path.removesuffix(".md"), columns)
        private = {page for page in self._private_titles if self._is_row_hidden(page, path)}
        titles = {_normalise_title(row[0]) for row in rows}
        has_private = not private.isdisjoint(page for candidates in pages.values() for page in candidates)
        # The pages may lie in a folder that Notion has named otherwise.
        private_elsewhere = (titles - pages.keys()).intersection(
            self._private_titles[page] for page in private
        )
        text = table_head([*map(escape_document_text, columns)]) if include_rows else ""
        for number, (title, *values) in enumerate(rows if include_rows else ()):
            candidates = pages.get(_normalise_title(title), [])
            # A row without a page may be the private one, with its title spelled otherwise.
            is_shared = candidates and private.isdisjoint(candidates)
            if (has_private and not is_shared) or _normalise_title(title) in private_elsewhere:
                self._out.omissions.add(_PRIVATE_ROW_OMISSION, title)
                continue
            title_cell = escape_document_text(title).strip() or "Untitled"
            if candidates:
                row_page = self._choose_row_page(candidates, values)
                title_cell = f"[{title_cell}]({relative_href(row_page, path)})"
                self._linking_pages_by_target.setdefault(row_page, set()).add(path)
            cells = (
                render_property_value(value, partial(self._is_internal_link, name), escape_document_text)
                for value in values
            )
            row = table_row([title_cell, *(self._rewrite_links(cell, name) for cell in cells)])
            if number >= _MAX_ROWS or len(text) + len(row) > _MAX_TABLE_CHARS:
                self._out.omissions.add(_TRUNCATED_TABLE_OMISSION, _title_from_name(name))
                text += "\n*The table shows only the first rows.*\n"
                break
            text += row
        archive, entry = self._entries[name]
        with io.TextIOWrapper(archive.open(entry), encoding="utf-8", errors="replace") as file:
            has_relation = (
                bool(private)
                and path not in self._private_titles
                and any(map(self._mentions_private_page, file))
            )
        # A view may show a rollup without its relation.
        if path not in self._private_titles and not has_relation:
            has_relation = any(
                self._has_private_relation(row) for title in titles for row in pages.get(title, ())
            )
        if not (has_private or private_elsewhere or has_relation):
            return f"{text}\n[All rows as CSV]({relative_href(self._output_paths[name], path)})\n"
        self._out.private[self._output_paths[name]] = "its database has or names a private page"
        return text

    def _find_row_pages(self, folder: str, columns: list[str]) -> dict[str, list[str]]:
        """Return the paths of the pages that belong to a table's rows, by title.

        If the table's `folder` has no such pages, the table may be a view of another database. The pages of
        all databases that have the table's `columns` are returned then.
        """
        if folder in self._row_pages:
            return self._row_pages[folder]
        row_pages: dict[str, list[str]] = {}
        for other_folder, pages in self._row_pages.items():
            for title, paths in pages.items() if set(columns) <= set(self._columns[other_folder]) else ():
                row_pages.setdefault(title, []).extend(paths)
        return row_pages

    def _choose_row_page(self, candidates: list[str], values: list[str]) -> str:
        """Choose the page of a CSV row from `candidates`, which all have the row's title.

        A CSV row does not name its page. So the page that shares the most property values with the row is
        chosen.
        """
        if len(candidates) == 1:
            return candidates[0]
        cells = {"<br>".join(value.splitlines()) for value in values}
        best = max(candidates, key=lambda path: len(cells & self._row_values[path]))
        # An identical row then gets the next candidate.
        candidates.remove(best)
        candidates.append(best)
        return best

    def _is_internal_link(self, name: str, target: str) -> bool:
        return self._resolve_link(name, target) is not None

    def _resolve_link(self, name: str, target: str) -> str | None:
        """Return the output path that a link in the file `name` points at, or None."""
        if "://" in target:
            return self._targets_by_id.get(id_match[1]) if (id_match := _PAGE_URL.match(target)) else None
        link_path = normalize("NFC", unquote(target.partition("#")[0]))
        # The addresses in a table begin at the exported page.
        folders = map(str, PurePosixPath(name).parents) if name in self._database_pages else [dirname(name)]
        path = next(
            filter(None, (self._link_targets.get(normpath(join(folder, link_path))) for folder in folders)),
            None,
        )
        # The page may lie in another part, or Notion may have shortened its name.
        return path or (
            self._targets_by_id.get(id_match[1]) if (id_match := NOTION_ID.search(link_path)) else None
        )

    def _rewrite_links(self, text: str, name: str) -> str:
        """Rewrite a page's links to point at the output files."""

        def rewrite(link: re.Match[str]) -> str:
            if (target := self._resolve_link(name, link[1])) is None:
                return link[0]
            if target != self._output_paths[name]:
                self._linking_pages_by_target.setdefault(target, set()).add(self._link_targets[name])
            return f"]({relative_href(target, self._output_paths[name])})"

        return _LINK_TARGET_PATTERN.sub(rewrite, text)


def _link_targets_in(text: str, path: str) -> set[str]:
    """Return the output paths that a part of the output file `path` links to."""
    return {normpath(join(dirname(path), unquote(href))) for href in _LINK_TARGET_PATTERN.findall(text)}


def _split_row(line: str) -> list[str]:
    return line.removeprefix("| ").removesuffix(" |").split(" | ")


def _seal_properties(text: str) -> str:
    """Turn a page's table of properties into fields that only the user sees."""
    before, rows, after = _PROPERTY_TABLE.split(text, maxsplit=1)
    values = {name: " ".join(value) for name, *value in map(_split_row, rows.rstrip().split("\n"))}
    # The front matter repeats them, and would share some as tags.
    title = before.partition("\n---\n")[2] if before.startswith("---\n") else before
    return f"---\n{seal_fields(values)}\n---\n{title}{after.lstrip('\n')}"


def _parent_page(path: str) -> str:
    """Return the path of a file's parent page: the path of the file's folder, plus `.md`."""
    return f"{dirname(path)}.md"


def _should_import(name: str) -> bool:
    return PurePosixPath(name).name != "index.html" and not _NESTED_ZIP_NAME_PATTERN.search(name)


def _title_from_name(name: str) -> str:
    return (
        PurePosixPath(NOTION_ID.sub("", PurePosixPath(name).name).replace("_all.csv", ".csv")).stem
        or "Untitled"
    )


def _normalise_title(title: str) -> str:
    """Remove markup from a title, so that its forms in a table and in a heading compare equal."""
    return " ".join(re.sub(r"[*_`~@\\]", "", title).split()) or "Untitled"


def _entry_key(entry: ZipInfo) -> str:
    if id_match := NOTION_ID.search(entry.filename):
        return id_match[1]
    if entry.filename.lower().endswith(_PAGE_SUFFIXES) or re.search("[0-9a-f]{32}/", entry.filename):
        return make_import_key(entry.orig_filename)
    # Without the id of a page in its path, another export has another image.png in the same place.
    return make_import_key(entry.orig_filename, str(entry.CRC))
