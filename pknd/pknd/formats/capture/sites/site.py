"""Index of an imported wiki or documentation site, for finding the file that a link points to."""

from __future__ import annotations

import os
import posixpath
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote, unquote

from pkn_protocol.file_formats import note_suffixes
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.files.folder import HiddenFiles, walk
from pknd.formats.capture.files.ignore_rules import IgnoreRules, stated_rules
from pknd.formats.capture.sites.generators import Generator, SiteLayout
from pknd.formats.capture.sites.sources import PageHeader, as_text, joined_path, text_at
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.headings import leading_heading, plain_title

MARKDOWN = note_suffixes("markdown")
PAGES = (*MARKDOWN, ".rst")
NUMBER_PREFIX = re.compile(r"(?<![^/])(\d+)\s*[-_.]+\s*(?=[^\d/])")
"""Number prefix of a file name, as in `01-intro`. Docusaurus sorts by it, and omits it from ids and URLs."""
_SUFFIX = re.compile(r"\.(?:mdx?|markdown|rst|ipynb|html?)$")
_FRONT = re.compile(r"(?:^|/)(?:index|readme)$")
_LABEL = re.compile(
    r"^[ \t]*(?:\(([^()\n]{1,200})\)=|:(?:name|label): +(\S+)|\.\. _([^:\n]{1,200}):)[ \t]*$"
    r"(?=(?:\s{1,9}\([^()\n]*\)=){0,9}\s{1,9}#+ ([^\n]*))?",
    re.MULTILINE,
)
_GITHUB = re.compile(r"github\.com/([^/]+/[^/]+)/wiki")
_WEB = re.compile(r"(?:https?:)?//(?:www\.)?", re.IGNORECASE)
_MAX_SAME_NAME_PAGES = 50
"""Limit on pages with the same file name. Above it, a link must match exactly, not just by file name."""


class SiteLabel(NamedTuple):
    page: Path
    heading: str


class Site:
    """A wiki or documentation site that is being imported from the folder `root`.

    `addresses` are the base URLs at which the site used to be published.
    """

    def __init__(
        self, layout: SiteLayout, root: Path, addresses: Sequence[str], is_export: Callable[[Path], bool]
    ) -> None:
        self.layout, self.root = layout, root
        self.generator, self.docs = layout.generator, layout.docs
        self.hidden = HiddenFiles(root)
        self._is_export = is_export
        stated = [bare_address(one).lower().rstrip("/") for one in (*addresses, layout.address) if one]
        raw = [f"raw.githubusercontent.com/wiki/{wiki[1]}" for one in stated if (wiki := _GITHUB.match(one))]
        self.addresses = sorted({*stated, *raw}, key=len, reverse=True)
        self._given_addresses = addresses
        self.is_as_released = False

    @cached_property
    def as_released(self) -> Site:
        """The site as release 0.4 read it. That kept digests of its readings, and none of the files."""
        layout = replace(self.layout, titles_by_name=False, is_azure=False)
        if layout.was_plain:
            layout = SiteLayout(Generator.NONE, self.root, self.root)
        site = Site(layout, self.root, self._given_addresses, self._is_export)
        site.is_as_released = True
        return site

    @cached_property
    def files(self) -> frozenset[Path]:
        """The site's files that an import reads, without the ignored and unreadable ones."""
        top = self.layout.top
        if not top.is_relative_to(self.root):
            top = self.docs if self.root.is_relative_to(self.docs) else self.root
        return frozenset(one.path for one in walk([top]) if one.problem is None and one.ignored is None)

    @cached_property
    def pages(self) -> dict[Path, PageHeader]:
        return {path: PageHeader(path) for path in sorted(self.files) if path.suffix.lower() in PAGES}

    @cached_property
    def labels(self) -> dict[str, SiteLabel]:
        """Map from each link label in the site, such as MyST's `(intro)=`, to its page and heading."""
        found: dict[str, SiteLabel] = {}
        for path in self.pages:
            for one in _LABEL.finditer(without_comments(text_at(path))):
                found.setdefault(
                    (one[1] or one[2] or one[3]).lower(), SiteLabel(path, plain_title(one[4] or ""))
                )
        return found

    @cached_property
    def title_counts(self) -> Counter[str]:
        """The number of pages that begin with each heading."""
        return Counter(leading_heading(read_front_matter(text_at(path)).body)[1] for path in self.pages)

    @cached_property
    def _exclusions(self) -> IgnoreRules:
        return stated_rules(self.docs, "\n".join(self.layout.excluded))

    def excludes(self, page: Path) -> bool:
        """Tell whether the site's configuration excludes a page from publication."""
        is_subject = self.layout.excluded and page.is_relative_to(self.docs)
        return bool(is_subject and self._exclusions.ignoring(str(page), is_folder=False))

    def title(self, path: Path) -> str:
        """Return a link text for `path`: its title. A private, untitled or wiki page gets its file name."""
        page = self.pages.get(path) if self.may_quote(path) else None
        if page is not None and page.title and self.generator is not Generator.WIKI:
            return page.title
        return spaced_name(path) if path in self.pages else path.name

    def may_quote(self, path: Path) -> bool:
        is_published = path.is_relative_to(self.root) and path in self.pages and not self.excludes(path)
        return is_published and self.pages[path].title is not None

    def included(self, target: str, page: Path) -> tuple[Path, str] | None:
        """Resolve an include directive in `page`: return the path and text of the file that `target` names.

        Return None if the file is missing, skipped by the import, or meant for a restricted audience.
        """
        for base in (page.parent, self.docs, self.layout.top, self.layout.top / "_includes"):
            path = joined_path(base, target.removeprefix("@site"))
            is_part = ".gitbook" in path.parts and self.hidden.has(path)
            if is_part or (path in self.files and path.is_relative_to(self.root)):
                found = None if self._is_export(path) else PageHeader(path).shared()
                return (
                    None if found is None or found.data is None or found.text is None else (path, found.text)
                )
        return None

    def find(self, target: str, page: Path) -> Path | None:
        """Find the file that a link in `page` points to. `target` is the link's path, without `#fragment`."""
        target = target.removeprefix("pathname://")
        if target.startswith("@site/"):
            return self._at(joined_path(self._home, target.removeprefix("@site")))
        if target.startswith("/"):
            return self.at_route(target)
        # The address of `a/b.md` is `a/b/`, and some links count from there.
        for base in (page.parent, page.with_suffix(""), self.docs):
            path = joined_path(base, target)
            if found := self._at(path) or self._routes.get(self._route(path)):
                return found
        if self.generator is Generator.WIKI:
            return self._namesake(target) or self._namesake(target.replace("/", "-"))
        if self.generator is Generator.DOCUSAURUS and page in self.pages:
            own = posixpath.dirname(self._docusaurus_route(page))
            return self._routes.get(_key(posixpath.normpath(f"/{own}/{target}")))
        return None

    @cached_property
    def path_parts(self) -> frozenset[str]:
        """The names of all pages' files and folders."""
        return frozenset(part for path in self.pages for part in path.parts)

    def at_route(self, route: str) -> Path | None:
        """Find the source file for a URL path: `/en/latest/setup/` may give `docs/setup.md`."""
        parts = [part for part in route.split("/") if part]
        if not parts and self.generator is Generator.WIKI:
            parts = ["Home"]
        for skipped in range(min(len(parts), 4) or 1):
            rest = "/".join(parts[skipped:])
            places = (joined_path(base, rest) for base in (self.docs, self._home / "static", self.layout.top))
            if found := self._routes.get(_key(rest)) or next(filter(None, map(self._at, places)), None):
                return found
        if parts in (["docs"], ["en", "latest"], ["en", "stable"]):
            return self._routes.get("")
        # GitBook's addresses follow its contents, and a wiki's have no folders.
        return self._namesake(route) if self.generator in (Generator.GITBOOK, Generator.WIKI) else None

    def route_in(self, url: str) -> str | None:
        """Return the part of `url` after the site's old base URL, or None if the URL points elsewhere.

        For a site at `example.org/docs`, `https://example.org/docs/setup#top` gives `/setup`.
        """
        bare = re.split(r"[?#]", bare_address(url))[0]
        for address in self.addresses:
            if f"{bare.lower()}/".startswith(f"{address}/"):
                return unquote(bare[len(address) :])
        return None

    def document(self, name: str, folder: Path) -> Path | None:
        """Find the page that a menu entry names, by Docusaurus id or by a path relative to `folder`."""
        path = joined_path(self.docs if name.startswith("/") else folder, name)
        found = self._ids.get(name) or self._at(path)
        return found if found in self.pages or (found and found.suffix == ".ipynb") else None

    @property
    def _home(self) -> Path:
        """The folder that contains the site's configuration."""
        return self.layout.navigation.parent if self.layout.navigation else self.layout.top

    def _at(self, path: Path) -> Path | None:
        return path if path in self.files else self._by_key.get(_key(path.as_posix()))

    def _route(self, path: Path) -> str:
        return _key(path.relative_to(self.docs).as_posix()) if path.is_relative_to(self.docs) else "/"

    @cached_property
    def _by_key(self) -> dict[str, Path]:
        # Of `a.md` and `a.html` the page wins.
        return {_key(path.as_posix()): path for path in (*sorted(self.files), *reversed(self.pages))}

    @cached_property
    def _ids(self) -> dict[str, Path]:
        is_named = self.generator is Generator.DOCUSAURUS
        return {self._id(path): path for path in self._documents() if is_named}

    @cached_property
    def _routes(self) -> dict[str, Path]:
        found = {self._route(path): path for path in self._documents()}
        if self.generator is Generator.DOCUSAURUS:
            found |= {_key(self._docusaurus_route(path)): path for path in self._documents()}
        for old, new in self.layout.redirects.items():
            if moved := self._at(joined_path(self.docs, as_text(new).partition("#")[0])):
                found.setdefault(_key(old), moved)
        return found

    def _documents(self) -> Iterator[Path]:
        return (path for path in self.pages if path.is_relative_to(self.docs))

    def _id(self, path: Path) -> str:
        inner = path.relative_to(self.docs) if path.is_relative_to(self.docs) else Path(path.name)
        folder, name = posixpath.split(NUMBER_PREFIX.sub("", inner.with_suffix("").as_posix()))
        return posixpath.join(folder, self.pages[path].fields.get("id") or name)

    def _docusaurus_route(self, path: Path) -> str:
        name = self._id(path)
        slug = self.pages[path].fields.get("slug")
        return posixpath.join(posixpath.dirname(name), slug).lstrip("/") if slug else name

    @cached_property
    def _by_name(self) -> dict[str, list[Path]]:
        found = defaultdict[str, list[Path]](list)
        for path in self.pages:
            found[posixpath.basename(_key(path.as_posix()))].append(path)
        return found

    def _namesake(self, route: str) -> Path | None:
        """Find a page by its file name alone: the URL path `old/setup` finds `guide/setup.md`.

        If several pages have that name, pick the one whose path is most like `route`. Return None on a tie.
        """
        parts = _key(route).split("/")
        pages = self._by_name.get(parts[-1], [])
        if len(pages) > _MAX_SAME_NAME_PAGES:
            return None
        shared = {path: len(set(parts) & set(self._route(path).split("/"))) for path in pages}
        best = [path for path in pages if shared[path] == max(shared.values())]
        return best[0] if len(best) == 1 else None


def bare_address(url: str) -> str:
    """Remove the scheme and `www.` from a web address."""
    return url[found.end() :] if (found := _WEB.match(url)) else url


def href_to(target: Path, page: Path) -> str:
    """Return the URL-encoded relative path from `page` to the file `target`."""
    return quote(os.fsencode(os.path.relpath(target, page.parent).replace(os.sep, "/")))


def spaced_name(path: Path) -> str:
    """Turn a file name into a title, replacing hyphens with spaces."""
    # GitHub writes a real hyphen as U+2010, and Azure DevOps as %2D.
    name = os.fsencode(path.stem).decode(errors="replace")
    return " ".join(unquote(name.replace("-", " ")).replace("\u2010", "-").split()) or name


def _key(path: str) -> str:
    """Normalize a page's path for lookup, so that `A b.md` and `a-b/index.html` give the same key."""
    path = _SUFFIX.sub("", path.lower().strip("/")).replace(" ", "-").replace("\u2010", "-")
    return "" if path == "." else _FRONT.sub("", path)
