"""Rendering of a static site's files from its entries."""

import json
from collections.abc import Iterator, Sequence
from importlib.resources import files
from itertools import batched, pairwise

from jinja2 import Environment, PackageLoader, StrictUndefined

from pkn_protocol import amounts
from pkn_protocol.text.languages import known_language
from pkn_protocol.values import dataclass, value_class
from pknd.exporting.atom import format_timestamp
from pknd.exporting.site.addresses import SEARCH_INDEX_FILE, SlugAllocator
from pknd.exporting.site.contents import Chapter, flatten_pages
from pknd.formats.html.directions import LTR, direct_view, direction_of
from pknd.formats.html.sanitizer import read_text_style_sheet

ENTRIES_PER_LIST = 100


@value_class
class Attachment:
    """An item's content as a separate file of the site. A browser saves it under `name`."""

    path: str
    name: str
    media_type: str
    size: int


@dataclass(slots=True)
class SiteEntry:
    """An item as the site shows it."""

    path: str
    title: str
    author: str
    date: int
    """The item's date, in ms since 1970."""
    excerpt: str
    tags: Sequence[str]
    lang: str | None
    url: str | None
    file: Attachment | None
    words: str = ""
    """The distinct words of the item's text, for the site's search index."""


class SiteRenderer:
    """Renderer of one site's files. Links are relative, so the site works at any address and from disk."""

    def __init__(self, title: str, entries: Sequence[SiteEntry], contents: Sequence[Chapter] = ()) -> None:
        self._entries = entries
        pages = list(flatten_pages(contents))
        self._next_pages = {page.path: next_page for page, next_page in pairwise(pages)}
        self._previous_pages = {next_page.path: page for page, next_page in pairwise(pages)}
        self._entries_by_tag: dict[str, list[SiteEntry]] = {}
        for entry in entries:
            for tag in entry.tags:
                self._entries_by_tag.setdefault(tag, []).append(entry)
        slugs = SlugAllocator()
        self._tag_paths = {tag: f"tags/{slugs.allocate(tag)}" for tag in sorted(self._entries_by_tag)}
        self._templates = Environment(
            loader=PackageLoader(__package__),
            autoescape=True,
            undefined=StrictUndefined,
            trim_blocks=True,
            auto_reload=False,
        )
        self._templates.globals.update(site=title, tags=self._tag_paths, contents=contents)
        self._templates.filters.update(day=_format_day, size=amounts.size, language=known_language)

    def render_item(self, entry: SiteEntry, text: str, backlinks: Sequence[SiteEntry]) -> bytes:
        neighbours = {
            "previous": self._previous_pages.get(entry.path),
            "next": self._next_pages.get(entry.path),
        }
        return self._render(
            "item", entry.path, title=entry.title, entry=entry, text=text, backlinks=backlinks, **neighbours
        )

    def render_other_files(self) -> Iterator[tuple[str, bytes]]:
        """Yield the path and bytes of each list page, the table of contents, the search and the style."""
        yield from self._render_lists("index", "", self._entries)
        for tag, stem in self._tag_paths.items():
            yield from self._render_lists(stem, f"#{tag}", self._entries_by_tag[tag])
        yield "tags/index.html", self._render("tags", "tags/", title="Tags", by_tag=self._entries_by_tag)
        if self._templates.globals["contents"]:
            yield "contents.html", self._render("contents", "", title="Contents")
        yield "search.html", self._render("search", "", title="Search")
        # A script, since a web page on the disk may not fetch a file of JSON.
        rows = [
            (entry.path, entry.title, entry.excerpt, " ".join(entry.tags), entry.words, *_directions(entry))
            for entry in self._entries
        ]
        yield SEARCH_INDEX_FILE, f"const ENTRIES = {json.dumps(rows, ensure_ascii=False)};\n".encode()
        static_folder = files(__package__) / "static"
        yield "search.js", (static_folder / "search.js").read_bytes()
        yield "style.css", (static_folder / "style.css").read_bytes() + read_text_style_sheet()

    def _render_lists(
        self, stem: str, title: str, entries: Sequence[SiteEntry]
    ) -> Iterator[tuple[str, bytes]]:
        parts = list(batched(entries, ENTRIES_PER_LIST)) or [()]
        paths = ["", f"{stem}.html", *(f"{stem}.{number}.html" for number in range(2, len(parts) + 1)), ""]
        for index, part in enumerate(parts):
            newer, path, older = paths[index : index + 3]
            yield path, self._render("list", path, title=title, entries=part, newer=newer, older=older)

    def _render(self, template: str, path: str, **values: object) -> bytes:
        text = self._templates.get_template(f"{template}.html").render(top="../" * path.count("/"), **values)
        return direct_view(text).encode("utf-8", "replace")


def _directions(entry: SiteEntry) -> list[str]:
    return [direction_of(text) or LTR for text in (entry.title, entry.excerpt)]


def _format_day(time: int) -> str:
    return format_timestamp(time).partition("T")[0]
