"""Detection of websites among an import's folders: their pages, scaffolding and hidden pictures.

Scaffolding means the files that only serve to build a site.
"""

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cache
from pathlib import Path
from urllib.parse import unquote

from pkn_protocol.file_formats import suffix_of
from pkn_system import presence
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.sites.generators import Generator, SiteLayout, detect_layout
from pknd.formats.capture.sites.links import PICTURE_SUFFIXES
from pknd.formats.capture.sites.navigation import (
    FOLDER_ORDER_FILES,
    POSITION_FIELDS,
    MenuEntry,
    read_navigation,
)
from pknd.formats.capture.sites.scaffolding import is_scaffolding
from pknd.formats.capture.sites.site import MARKDOWN_SUFFIXES, Site
from pknd.formats.capture.sites.sources import (
    FILES_WITH_EXCLUDES,
    join_normalised,
    list_folder_names,
    read_site_file,
)
from pknd.formats.capture.sites.translation import translate_page
from pknd.formats.capture.syntax.comments import without_comments
from pknd.importing.other_programs.converted_exports import ConvertedExports
from pknd.importing.other_programs.former_addresses import FormerAddresses
from pknd.importing.structure.book_outline import read_chapters
from pknd.storage.store.sources.canonical_paths import ZIPPED_FOLDERS

SCAFFOLDING = OmissionKind(
    "file for building a website",
    "files for building a website",
    "left out of the tree",
    "import one by itself if you need it",
)
_EXCLUDED_PAGE_OMISSION = OmissionKind(
    "page that the site excludes",
    "pages that the site excludes",
    "kept private",
    "you can share each by itself",
)
_MEDIA_SUFFIXES = (*PICTURE_SUFFIXES, ".mp4", ".webm", ".mov", ".mp3")
UPLOAD_FOLDERS = re.compile(r"/\.(?:gitbook/assets|attachments|assets)/")
"""Matches the hidden folders in which wikis keep their attachments."""
_MAX_CONFIG_SEARCH_LEVELS = 3
"""How many levels above an imported folder to search for a site's configuration.

The user may import only the site's folder of pages, or a subfolder of it.
"""
_WIKI_GENERATORS = (Generator.WIKI, Generator.WIKI_JS)
_PAGE_HEAD_BYTES = 4096


class SiteFinder:
    """Finder of the website or wiki that each file of an import belongs to.

    `named_paths` are the files and folders that the user named. `forced_paths` are imported even if they are
    scaffolding (files that only serve to build a site).

    All methods block. They raise OSError for a file whose site has unreadable settings.
    """

    def __init__(
        self,
        named_paths: Sequence[Path] = (),
        converted: ConvertedExports | None = None,
        addresses: FormerAddresses | None = None,
        *,
        as_pages: bool = False,
        forced_paths: Iterable[Path] = (),
        everything: bool = False,
    ) -> None:
        converted = converted or ConvertedExports()
        self.addresses = addresses or FormerAddresses()
        for export in converted.exports:
            if export.format.is_wiki:
                self.addresses.for_export(export.format.slug)  # Given ones are remembered.
        self.as_pages = as_pages
        self.unlinked_scaffolding: set[Path] = set()
        """Scaffolding that no page has linked to so far."""
        self._converted_exports = converted
        # Other exports are finished Markdown.
        markdown_folders = {
            export.output.folder for export in converted.exports if export.stable_root not in ZIPPED_FOLDERS
        }
        self._roots = {path for path in named_paths if path.is_dir()} - markdown_folders
        self._named_files = {path for path in named_paths if not path.is_dir()}
        self._imports_every_file = everything
        self._forced_paths = {*forced_paths, *self._named_files}
        self._sites: dict[Path, Site | OSError | None] = {}
        self._sites_with_navigation: dict[Site, None] = {}
        self._translated_paths: set[Path] = set()
        self._linked_paths: set[Path] = set()
        self._read_paths: set[Path] = set()
        self._site_of_single_file = cache(self._find_outer_site)
        self._cached_read_navigation = cache(read_navigation)
        self._cached_page_labels = cache(self._labels_of)

    def is_unused_scaffolding(self, path: Path) -> bool:
        """Tell whether a file is left out: it only serves to build a site, and no page links to it yet."""
        try:
            site = self._site_of(path)
        except OSError:
            return False  # `translate_page` raises it again.
        if (
            site is None
            or self._imports_every_file
            or not is_scaffolding(path, site.layout, as_pages=self.as_pages)
        ):
            return False
        return path not in self._linked_paths and self._forced_paths.isdisjoint((path, *path.parents))

    def check_repeated_read(self, path: Path) -> bool:
        """Tell whether a scaffolding file was read before, and record that it is read now.

        The same file may be found twice: in its folder, and through a page's link.
        """
        is_repeated = path in self._read_paths
        if path in self._linked_paths or self.is_unused_scaffolding(path):
            self._read_paths.add(path)
        return is_repeated

    def is_table_of_contents(self, path: Path) -> bool:
        """Tell whether a file is a book's table of contents, which pkn's folder tree makes unnecessary."""
        site = self._site_of(path) if self.as_pages and path.name == "SUMMARY.md" else None
        return site is not None and site.generator is not Generator.NONE and path.parent == site.docs_folder

    def is_page(self, path: Path) -> bool:
        """Tell whether a file is a page of a site that a known site generator builds."""
        site = self._site_of(path) if suffix_of(path.name) in MARKDOWN_SUFFIXES else None
        return site is not None and site.generator is not Generator.NONE

    def needs_site(self, path: Path) -> bool:
        """Tell whether a page's text, place or readers may depend on other files, as an include makes it."""
        site = self._site_of(path) if suffix_of(path.name) in MARKDOWN_SUFFIXES else None
        is_site = site is not None and bool(site.addresses or site in self._sites_with_navigation)
        return is_site or path in self._translated_paths

    def translate_page(self, path: Path, parsed: ParsedContent, *, as_legacy: bool = False) -> ParsedContent:
        """Translate a page from its site's syntax. With `as_legacy`, do it as release 0.4 did."""
        site = self._site_of(path)
        if suffix_of(path.name) not in MARKDOWN_SUFFIXES:
            return parsed
        site = site.legacy_view if site and as_legacy else site
        # Braces among a person's notes are words, or templates that are meant to stay as they are.
        if site is None or not (self.as_pages or site.addresses or site.generator is not Generator.NONE):
            return parsed
        if self.as_pages and not as_legacy and site not in self._sites_with_navigation:
            head = read_site_file(path, _PAGE_HEAD_BYTES)
            if "{toctree}" in (parsed.text or "") or any(f"\n{name}:" in head for name in POSITION_FIELDS):
                self._sites_with_navigation[site] = None
        page = translate_page(parsed, path, site, self._cached_page_labels(site).get(path, ""))
        if site.excludes(path) and path not in self._named_files:
            omissions = (*page.omissions, (_EXCLUDED_PAGE_OMISSION, ""))
            reason = "the site's settings exclude it"
            page = replace(page.kept_private(reason), omissions=omissions)
        if page == parsed:
            return parsed
        self._translated_paths.add(path)
        # A text that pkn has exported returns as it left.
        return parsed if read_front_matter(read_site_file(path)).is_exported else page

    def find_linked_extras(self, path: Path, hrefs: Iterable[str]) -> Iterator[Path]:
        """Yield the files that an import would skip, but must take because a page refers to them.

        These are the site's scaffolding (build files), and pictures and attachments in hidden folders.
        """
        if (site := self._site_of(path)) is None or path in self._named_files or self._imports_every_file:
            return
        has_no_generator = site.generator is Generator.NONE
        for href in hrefs:
            name = unquote(re.split("[?#|]", href.strip("[]") if href.startswith("[[") else href)[0])
            suffix = suffix_of(name)
            may_be_left_out = not has_no_generator or self.as_pages or "/." in f"/{name}"
            if "\0" in name or suffix in MARKDOWN_SUFFIXES or not may_be_left_out:
                continue
            # GitBook leaves the dots of a link as they were when it moves a page.
            relative_name = re.sub(r"^(?:\.\./)+", "", name)
            for file in (
                join_normalised(path.parent, name),
                *(join_normalised(top, relative_name) for top in (site.docs_folder, site.root)),
            ):
                is_attachment = suffix in _MEDIA_SUFFIXES or UPLOAD_FOLDERS.search(file.as_posix())
                if file in self._linked_paths:
                    break
                if file in self.unlinked_scaffolding or (
                    is_attachment
                    and site.hidden_files.is_only_hidden(file)
                    and self._forced_paths.isdisjoint((file, *file.parents))
                ):
                    self._linked_paths.add(file)
                    self.unlinked_scaffolding.discard(file)
                    yield file
                    break
                if has_no_generator and not (os.path.lexists(file) and self.is_unused_scaffolding(file)):
                    continue
                if file in site.files:
                    # A follower may have passed over it before any page linked to it.
                    was_left_out = self.is_unused_scaffolding(file) and file.is_relative_to(site.root)
                    self._linked_paths.add(file)
                    if was_left_out:
                        yield file
                    break

    def navigations(self) -> Iterator[tuple[Path, list[MenuEntry]]]:
        """Yield (path, menu entries) for each site. The path identifies the site across imports."""
        for site in self._sites_with_navigation:
            # A SUMMARY.md is imported, and the tree is ordered by its item.
            if "SUMMARY.md" not in list_folder_names(site.docs_folder) or site.layout.navigation_file:
                entries = self._cached_read_navigation(site)
                stable_path = site.docs_folder
                if site.root in self._converted_exports.folders:
                    stable_path = self._converted_exports.stable_path(
                        next((entry.page for entry in entries if entry.page), stable_path)
                    )
                yield stable_path, entries

    def _labels_of(self, site: Site) -> dict[Path | None, str]:
        """Map pages to their names in the site's menu."""
        if site.generator is Generator.GITBOOK and site.may_quote(
            contents := site.docs_folder / "SUMMARY.md"
        ):
            chapters = read_chapters(without_comments(read_site_file(contents)))
            return {
                join_normalised(site.docs_folder, unquote(chapter.href)): chapter.label
                for chapter in chapters
            }
        entries = self._cached_read_navigation(site) if site.generator is Generator.MKDOCS else ()
        return {entry.page: entry.label for entry in entries}

    def _site_of(self, path: Path) -> Site | None:
        site = self._site_at(path.parent)
        return self._site_of_single_file(path.parent) if site is None and path in self._named_files else site

    def _site_at(self, folder: Path) -> Site | None:
        if folder not in self._sites:
            outer_site = None if folder == folder.parent else self._site_at(folder.parent)
            try:
                if outer_site is None and folder in self._roots:
                    outer_site = self._find_outer_site(folder)
                self._sites[folder] = site = outer_site and self._find_inner_site(folder, outer_site)
                if site is not None and site.generator is not Generator.NONE:
                    self._sites_with_navigation[site] = None
            except OSError as error:
                self._sites[folder] = error
        if isinstance(cached := self._sites[folder], OSError):
            raise cached.with_traceback(None)
        return cached

    def _find_outer_site(self, root: Path) -> Site:
        """Find the site of a folder that the user named. The folder may be only a part of that site."""
        ancestors = (
            () if root in self._converted_exports.folders else root.parents[:_MAX_CONFIG_SEARCH_LEVELS]
        )
        layouts = (
            detect_layout(folder, list_folder_names(folder) or _find_site_settings_files(folder))
            for folder in ancestors
        )
        layout = (
            detect_layout(
                root, list_folder_names(root, strict=root in self._roots), guess_from_names=self.as_pages
            )
            or next(
                (
                    outer_layout
                    for outer_layout in layouts
                    if outer_layout and _has_pages_in(outer_layout, root)
                ),
                None,
            )
            or SiteLayout(Generator.NONE, root, root)
        )
        stable_path = next(
            (export.file for export in self._converted_exports.exports if export.output.folder == root), root
        )
        return Site(
            layout, root, self.addresses.for_folder(root, stable_path), self._converted_exports.is_export
        )

    def _find_inner_site(self, folder: Path, outer: Site) -> Site:
        names = list_folder_names(folder, strict=True)
        if not FOLDER_ORDER_FILES.isdisjoint(names):
            self._sites_with_navigation[outer] = None
        is_only_child_of_root = folder.parent == outer.root and len(list_folder_names(outer.root)) == 1
        layout = (
            None
            if folder == outer.root
            else detect_layout(folder, names, guess_from_names=is_only_child_of_root and self.as_pages)
        )
        if layout is None or layout.docs_folder == outer.docs_folder:
            return outer
        is_part = outer.generator is not Generator.NONE and layout.generator in _WIKI_GENERATORS
        return (
            outer if is_part else Site(layout, outer.root, outer.addresses, self._converted_exports.is_export)
        )


def _find_site_settings_files(folder: Path) -> set[str]:
    """Find the names of the site settings files that can exclude pages, without listing the folder.

    This serves for a folder that cannot be listed.
    """
    return {name for name in FILES_WITH_EXCLUDES if presence.entry_exists(folder / name)}


def _has_pages_in(layout: SiteLayout, folder: Path) -> bool:
    return folder.is_relative_to(layout.docs_folder) and folder.is_relative_to(layout.top_folder)
