"""Reader of an imported site's menu, which gives the order and nesting of its pages.

The source may be a wiki's sidebar, the `nav` setting of MkDocs or a Sphinx toctree, among others.
"""

from __future__ import annotations

import math
import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote

from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.fields.parsing import Value
from pknd.formats.capture.sites.generators import Generator
from pknd.formats.capture.sites.scripts import exported_value
from pknd.formats.capture.sites.site import NUMBER_PREFIX, Site, bare_address, spaced_name
from pknd.formats.capture.sites.sources import (
    PageHeader,
    as_list,
    as_mapping,
    as_text,
    first_of,
    joined_path,
    settings_at,
    text_at,
)
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.headings import plain_title

CATEGORIES = ("_category_.json", "_category_.yml", "_category_.yaml")
_LISTS = (".pages", ".pages.yml", ".nav.yml")
FOLDER_ORDERS = frozenset({*CATEGORIES, *_LISTS, ".order"})
"""Names of files that set the page order or the title of their folder."""
POSITIONS = ("sidebar_position", "nav_order")
TITLED = re.compile(r"(.*?)\s*<([^<>]+)>", re.DOTALL)
"""Pattern for Sphinx's link syntax `Link text <target>`."""
_TOCTREE = re.compile(
    r"^[ \t]*(?:```+|:::+|~~~+) *\{toctree\}(.*?)^[ \t]*(?:```|:::|~~~|\Z)"
    r"|^\.\. toctree::[^\n]*\n((?>[ \t][^\n]*\n?|\n)*+)",
    re.MULTILINE | re.DOTALL,
)
_SIDEBAR_LINK = re.compile(
    r"\[\[([^\[\]\n]{1,999})\]\]|\]\(<?((?>[^()\s<>]|\([^()\s]*\)){1,999})|href=[\"']([^\"'\n]{1,999})"
)
_LINE_START = re.compile(r"( *)(?:(#{1,6}) |([-*+] |[0-9]+[.)] |<li>))?")
_WIKI_ADDRESS = re.compile(r"(https?://[\w./-]{1,200}?)/wiki/")
_LABEL_CHARS = 60
"""Maximum length of a section title in a sidebar. A longer line is treated as prose."""
_MAX_DEPTH = 40
_MAX_STEPS = 200_000
"""Work limit for reading a navigation, since YAML aliases can repeat a list any number of times."""


class MenuEntry(NamedTuple):
    """A page or section title in a site's menu. It contains the following entries of greater `depth`."""

    depth: int
    label: str
    page: Path | None = None


def navigation_of(site: Site) -> list[MenuEntry]:
    return list(_MenuReader(site).entries())


def toctree_pages(site: Site, page: Path, line: str) -> list[Path]:
    """Find the pages that one `line` of the Sphinx toctree in `page` names, such as `intro` or `guide/*`."""
    name = titled[2] if (titled := TITLED.fullmatch(line)) else line
    if "*" not in name:
        return list(filter(None, [site.document(name, page.parent)]))
    pattern = joined_path(site.docs if name.startswith("/") else page.parent, name)
    return [
        path
        for path in site.pages
        if path != page
        and ("**" in name or len(path.parts) == len(pattern.parts))
        and any(fnmatchcase(str(one), str(pattern)) for one in (path, path.with_suffix("")))
    ]


class _MenuReader:
    def __init__(self, site: Site) -> None:
        self._site = site
        self._steps = 0
        self._seen: set[Path] = set()

    def entries(self) -> Iterator[MenuEntry]:
        site, file = self._site, self._site.layout.navigation
        if file is not None and site.generator is Generator.WIKI:
            yield from self._sidebar(file)
        elif file is not None and site.generator is Generator.MKDOCS:
            settings = settings_at(file)
            yield from self._nav(settings.get("nav") or settings.get("pages"), site.docs, 0)
        elif file is not None and site.generator is Generator.DOCUSAURUS:
            sidebars = {} if ".config." in file.name else as_mapping(exported_value(text_at(file)))
            for sidebar in sidebars.values():
                yield from self._docusaurus(sidebar, 0)
        elif file is not None and file.suffix == ".yml":
            settings = settings_at(file)
            yield from self._toc(as_mapping(settings.get("project")).get("toc") or settings, 0)
        elif file is not None:
            yield from self._toctree(file, "", 0)
        elif site.generator is Generator.NONE:
            for path in sorted(site.pages, key=lambda path: (len(path.parts), path.stem != "index")):
                if path not in self._seen and _TOCTREE.search(text_at(path)):
                    yield from self._toctree(path, "", 0)
        if not self._seen:
            yield from self._contents(site.docs, 0)

    def _is_over(self, depth: int) -> bool:
        self._steps += 1
        return depth > _MAX_DEPTH or self._steps > _MAX_STEPS

    def _page(self, page: Path | None, label: str, depth: int) -> Iterator[MenuEntry]:
        """Yield a table of contents entry for a page, unless the page is already listed."""
        if page is not None and page not in self._seen:
            self._seen.add(page)
            yield MenuEntry(depth, label, page)

    def _sidebar(self, file: Path) -> Iterator[MenuEntry]:
        """Read a wiki's sidebar, which is free Markdown or HTML. A line without a link names a section."""
        is_quoted = PageHeader(file).title is not None
        for line in without_comments(read_front_matter(text_at(file)).body).expandtabs(4).split("\n"):
            start = _LINE_START.match(line)
            margin, marks, bullet = start.groups() if start else ("", "", "")
            depth = len(marks) - 8 if marks else len(margin) if bullet else -1
            links = list(_SIDEBAR_LINK.finditer(line))
            words = plain_title(line[start.end() if start else 0 :]).rstrip(":") if is_quoted else ""
            if not links and re.search(r"\w", words) and len(words) <= _LABEL_CHARS:
                yield MenuEntry(depth, words)
            for link in links:
                page = self._linked(
                    link[1].rpartition("|")[2].strip() if link[1] else link[2] or link[3], file
                )
                # A link without a bullet belongs to the section above it.
                own = depth if marks else max(depth, 0)
                if page in self._site.pages and page and page not in self._seen:
                    yield from self._page(page, spaced_name(page), own)
                else:
                    yield MenuEntry(own, "")

    def _linked(self, target: str, file: Path) -> Path | None:
        site, name = self._site, unquote(target.partition("#")[0])
        if bare_address(target) == target:
            return site.find(name, file) if name else None
        route = site.route_in(target)
        if not site.addresses:
            # The wiki's own address is the one that the sidebar names most.
            wiki, _, rest = name.partition("/wiki/")
            route = rest if rest and wiki == self._own_wiki else None
        return None if route is None else site.at_route(route)

    @cached_property
    def _own_wiki(self) -> str:
        file = self._site.layout.navigation
        named = Counter(_WIKI_ADDRESS.findall(text_at(file) if file else ""))
        return next((wiki for wiki, count in named.most_common(1) if count > 1), "")

    def _nav(self, value: Value, folder: Path, depth: int, label: str = "") -> Iterator[MenuEntry]:
        """Yield table of contents entries for a MkDocs menu: the `nav` setting in mkdocs.yml or `.pages`."""
        if self._is_over(depth):
            return
        if isinstance(value, dict):
            for key, inner in value.items():
                yield from self._nav(inner, folder, depth, key)
        elif isinstance(value, list):
            if label:
                yield MenuEntry(depth, label)
            named = {
                joined_path(folder, as_text(name))
                for one in value
                for name in (one.values() if isinstance(one, dict) else (one,))
            }
            for one in value:
                if as_text(one).startswith(("...", "*")):
                    for child in self._sorted(folder):
                        if child not in named and _is_rest(child, as_text(one)):
                            yield from self._child(child, "", depth + bool(label))
                else:
                    yield from self._nav(one, folder, depth + bool(label))
        elif value:
            path = joined_path(folder, value.partition("#")[0])
            found = path if path in self._children else self._site.document(value, folder)
            yield from self._child(found, label, depth) if found else ()

    def _docusaurus(self, value: Value, depth: int) -> Iterator[MenuEntry]:
        site, item = self._site, as_mapping(value)
        if self._is_over(depth):
            return
        if isinstance(value, str):
            yield from self._page(site.document(value, site.docs), "", depth)
        elif isinstance(value, list):
            for one in value:
                yield from self._docusaurus(one, depth + 1)
        elif item.get("type") == "autogenerated":
            yield from self._contents(joined_path(site.docs, as_text(item.get("dirName"))), depth)
        elif "items" in item:
            yield MenuEntry(depth, as_text(item.get("label")))
            yield from self._docusaurus([as_mapping(item.get("link")).get("id"), item["items"]], depth)
        elif "type" in item or "id" in item:
            yield from self._docusaurus(item.get("id"), depth)
        else:
            for label, items in item.items():
                yield from self._docusaurus({"label": label, "items": items}, depth)

    def _toc(self, value: Value, depth: int) -> Iterator[MenuEntry]:
        """Read Jupyter Book's _toc.yml, or the `toc` of myst.yml."""
        site = self._site
        for item in map(as_mapping, as_list(value) or [value]):
            if self._is_over(depth):
                return
            label = as_text(item.get("title") or item.get("caption"))
            name = as_text(next(filter(None, map(item.get, ("root", "file", "glob", "pattern"))), None))
            for page in toctree_pages(site, site.docs / "_toc", name) if name else ():
                yield from self._page(page, label, depth)
            if not name:
                yield MenuEntry(depth, label)
            for key in ("parts", "chapters", "sections", "subtrees", "entries", "children"):
                yield from self._toc(item[key], depth + 1) if item.get(key) else ()

    def _toctree(self, page: Path, label: str, depth: int) -> Iterator[MenuEntry]:
        if page in self._seen or self._is_over(depth):
            return
        yield from self._page(page, label, depth)
        for tree in _TOCTREE.finditer(without_comments(text_at(page))):
            lines = [line.strip() for line in (tree[1] or tree[2] or "").splitlines()]
            options = dict(line.lstrip(":").partition(":")[::2] for line in lines)
            is_quoted = PageHeader(page).title is not None
            yield MenuEntry(depth + 1, options.get("caption", "").strip() if is_quoted else "")
            named = [one for line in lines if line for one in toctree_pages(self._site, page, line)]
            for child in reversed(named) if "reversed" in options else named:
                yield from self._toctree(child, "", depth + 2)

    @cached_property
    def _children(self) -> dict[Path, dict[Path, None]]:
        """Map from each folder that has pages below it to the pages and subfolders directly in it."""
        found = defaultdict[Path, dict[Path, None]](dict)
        for path in self._site.pages:
            while path != self._site.docs and path.is_relative_to(self._site.docs):
                is_known = path.parent in found
                found[path.parent][path] = None
                path = self._site.docs if is_known else path.parent
        return dict(found)

    def _child(self, path: Path, label: str, depth: int) -> Iterator[MenuEntry]:
        if path not in self._children:
            yield from self._page(path, label, depth)
        elif path not in self._seen:
            self._seen.add(path)
            settings = _folder_settings(path)
            yield MenuEntry(depth, label or as_text(settings.get("label") or settings.get("title")))
            yield from self._contents(path, depth + 1)

    def _contents(self, folder: Path, depth: int) -> Iterator[MenuEntry]:
        """Yield table of contents entries for the pages and subfolders of `folder`.

        A file such as `.order`, or a front matter field such as `sidebar_position`, sets their order.
        """
        settings = _folder_settings(folder)
        listed = as_list(settings.get("nav") or settings.get("arrange"))
        for name in text_at(folder / ".order").split("\n"):
            listed += [f"{name.strip()}.md", name.strip()] if name.strip() else []
        yield from self._nav([*listed, "..."], folder, depth)

    def _sorted(self, folder: Path) -> list[Path]:
        def key(path: Path) -> tuple[float, bool, str]:
            is_folder = path in self._children
            if is_folder:
                stated = as_text(_folder_settings(path).get("position"))
                front = self._site.pages.get(self._site.document(".", path) or path)
            else:
                stated, front = "", self._site.pages[path]
            fields = front.fields if front else {}
            stated = stated or next(filter(None, map(fields.get, POSITIONS)), "")
            if not stated and not is_mkdocs and (prefix := NUMBER_PREFIX.match(path.name)):
                stated = prefix[1]
            position = float(stated) if re.fullmatch(r"-?[0-9]{1,9}(?:\.[0-9]+)?", stated) else math.inf
            return position, is_folder and is_mkdocs, path.name.casefold()

        is_mkdocs = self._site.generator is Generator.MKDOCS
        is_reversed = _folder_settings(folder).get("order") == "desc"
        return sorted(self._children.get(folder, ()), key=key, reverse=is_reversed)


def _folder_settings(folder: Path) -> dict[str, Value]:
    file = first_of(folder, (*CATEGORIES, *_LISTS))
    return {} if file is None else settings_at(file)


def _is_rest(path: Path, entry: str) -> bool:
    """Tell whether a file matches a wildcard in a MkDocs menu, such as `...` or `... | intro-*.md`.

    Such an entry stands for the pages that the menu does not list by name.
    """
    pattern = entry.rpartition("|")[2].strip().removeprefix("glob=")
    return pattern in ("...", "flat") or fnmatchcase(path.name, pattern)
