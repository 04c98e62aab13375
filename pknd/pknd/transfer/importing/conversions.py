"""Files that an import turns into Markdown pages: documents, HTML and the markup of other wikis.

Such a file keeps its path, so links to it lead to its page, and a changed file continues that page. Its
pictures and its attached original count as further files beside it, which are not on the disk there.
"""

from __future__ import annotations

import asyncio
import shutil
import sqlite3
from collections.abc import AsyncGenerator, Container, Iterator, KeysView, Sequence
from contextlib import contextmanager
from dataclasses import field, replace
from functools import cache, partial
from pathlib import Path

from pkn_protocol.control.work import Progress
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.base.threads import over
from pknd.formats.capture.exports.conversion import key_of
from pknd.formats.capture.exports.unread import is_kept_private, with_archive_private
from pknd.formats.capture.fields.audience import PRIVATE
from pknd.formats.capture.files.reading import capture_file, file_name, shown
from pknd.formats.capture.files.unreadable import UNREADABLE
from pknd.formats.capture.omissions import OmissionKind, Omissions
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.lost_words import lost_words_warning
from pknd.formats.media.facts import cover_warnings
from pknd.formats.media.pages.converter import (
    PICTURE_CURE,
    ConvertedPage,
    PageConverter,
    page_name,
    syntax_of,
)
from pknd.formats.media.pages.dokuwiki import Access, data_folder, is_machinery
from pknd.formats.media.pages.pandoc import NoPandoc
from pknd.formats.media.reader import MediaReader
from pknd.library.sources.canonical_paths import EXPORTS_ROOT
from pknd.library.sources.converted_files import is_converted
from pknd.storage.environment import Environment

_PLACES = EXPORTS_ROOT / "converted"
_MACHINERY = OmissionKind(
    "old revision or internal file of DokuWiki",
    "old revisions and internal files of DokuWiki",
    "left out, because they may hold what its readers could not see",
)
_RESTRICTED = OmissionKind(
    "file that DokuWiki's access rules restrict",
    "files that DokuWiki's access rules restrict",
    "kept private",
    "share each by hand",
)
_TEMPLATES = OmissionKind(
    "template or plugin of another wiki",
    "templates and plugins of another wiki",
    "not carried out",
    "edit the page",
)
_LOST_PICTURES = OmissionKind(
    "picture that a page cannot show",
    "pictures that a page cannot show",
    "left in the attached original, as are all charts and EMF drawings",
    PICTURE_CURE,
)


@dataclass(slots=True)
class Conversions:
    """The converted files of one import. Without any, it reads files as they are."""

    lost_pictures: dict[Path, int] = field(default_factory=dict)
    """The number of pictures that each page cannot show."""
    covers: dict[Path, str] = field(default_factory=dict)
    """The warning for each page whose pictures may lack a covering shape."""
    _pages: dict[Path, ParsedContent | DomainError | OSError] = field(default_factory=dict)
    _attached: dict[Path, tuple[Path, Path]] = field(default_factory=dict)
    """The converted file, and where the bytes lie, by the path that its page links to."""
    _documents: set[Path] = field(default_factory=set)
    _warnings: dict[Path, str] = field(default_factory=dict)
    _restricted: set[Path] = field(default_factory=set)
    _folder: Path | None = None

    @contextmanager
    def reading(self, path: Path) -> Iterator[None]:
        """Keep a failed read for `capture`, so that the file does not come in unchecked or unconverted."""
        try:
            yield
        except OSError as error:
            self._pages[path] = error

    def without_machinery(
        self, files: Sequence[Path], named: Container[Path], omissions: Omissions
    ) -> list[Path]:
        """Leave out a DokuWiki's attic and settings, and note what its access rules restrict. Blocking."""
        wiki_of, access, kept = cache(data_folder), cache(Access), []
        for path in files:
            with self.reading(path):
                data = wiki_of(path.parent)
                if data and is_machinery(path, data) and path not in named:
                    omissions.add(_MACHINERY)
                    continue
                if data and access(data).is_restricted(path):
                    self._restricted.add(path)
                    omissions.add(_RESTRICTED, file_name(path))
            kept.append(path)
        return kept

    async def convert(
        self,
        env: Environment,
        media: MediaReader,
        files: Sequence[Path],
        omissions: Omissions,
        *,
        asked: bool,
    ) -> AsyncGenerator[Progress, None]:
        """Convert files if the user has `asked` for pages, and else those that became pages before."""

        def chosen(db: sqlite3.Connection) -> list[tuple[Path, str, bool]]:
            found = []
            for path in files:
                with self.reading(path):
                    was = is_converted(db, path)
                    if (asked or was) and path not in self._pages and (how := syntax_of(path)):
                        found.append((path, how, was))
            return found

        converter, work = PageConverter(media), await env.store.read(chosen)
        if work:
            name = f"import-{env.random_bytes(8).hex()}"
            self._folder = await asyncio.to_thread(env.store.files.make_temporary_folder, name)
        for done, (path, syntax, was_page) in enumerate(work, 1):
            step = partial(self._convert, converter, path, syntax, omissions, was_page=was_page)
            # The thread writes into the folder until it ends.
            await over(future := asyncio.ensure_future(asyncio.to_thread(step)))
            future.result()
            yield Progress(done, len(work), shown(path))

    def _convert(
        self, converter: PageConverter, path: Path, syntax: str, omissions: Omissions, *, was_page: bool
    ) -> None:
        try:
            read = with_archive_private(capture_file(path), path)
            if is_kept_private(read):
                return
            page = converter.page(path, syntax, read)
            self._attach(path, page)
        except (DomainError, OSError) as error:
            if was_page or isinstance(error, OSError) or error.code == UNREADABLE:
                # Its source must not take the place of the page.
                self._pages[path] = error
            elif isinstance(error, NoPandoc):
                outcome = f"imported as source text, because {error.needed} is not installed"
                cure = "install it from https://pandoc.org, and import again"
                omissions.add(
                    OmissionKind("file of wiki markup", "files of wiki markup", outcome, cure), path.name
                )
            else:
                self._warnings[path] = "it" + error.message.removeprefix(shown(path))
            return
        self._pages[path] = page.parsed
        for warning in cover_warnings(page.losses.covered):
            self.covers[path] = warning
        self.lost_pictures[path] = page.losses.pictures
        omissions.add(_LOST_PICTURES, file_name(path), page.losses.pictures)
        if page.losses.words:
            self._warnings[path] = lost_words_warning(page.losses.words)
            omissions.add_lost_words(file_name(path), page.losses.words)
        for name in page.losses.unconverted:
            omissions.add(_TEMPLATES, name)

    def _attach(self, path: Path, page: ConvertedPage) -> None:
        for name, data in page.pictures.items() if self._folder else ():
            (stored := Path(self._folder or "", name)).write_bytes(data)
            self._attached.setdefault(path.with_name(name), (path, stored))
        if page.original is not None:
            self._attached[path.with_name(page.original)] = (path, path)
            self._documents.add(path)

    @property
    def attached(self) -> KeysView[Path]:
        """The pictures and originals of the pages."""
        return self._attached.keys()

    def place(self, path: Path) -> Path:
        """Return the place by which a file is known from one import to the next."""
        if path not in self._attached:
            return path
        file, stored = self._attached[path]
        # A changed original has another name in its page, and is the same item.
        return _PLACES / key_of(str(file.parent)) / stored.name

    def on_disk(self, path: Path) -> Path:
        """Return where a file's bytes are. Pictures and originals do not lie at their names."""
        return self._attached[path][1] if path in self._attached else path

    def is_page(self, path: Path) -> bool:
        return path in self._pages

    def is_document(self, path: Path) -> bool:
        """Tell whether a page was a file that a note may have as its attachment."""
        return path in self._documents

    def name_of(self, path: Path) -> str:
        """Return the name of a file's item."""
        if path in self._attached and (of := self._attached[path])[0] == of[1]:
            return file_name(of[0])
        return page_name(path) if path in self._pages else file_name(path)

    def capture(self, path: Path) -> ParsedContent:
        """Read a file, or what it has become. Blocking."""
        if isinstance(parsed := self._pages.get(path), Exception):
            raise parsed
        if path in self._attached:
            parsed = capture_file(self.on_disk(path))
            parsed = replace(parsed, title=self.name_of(path), is_copied=parsed.path is not None)
        parsed = parsed or capture_file(path)
        if path in self._warnings:
            parsed = replace(parsed, warnings=(*parsed.warnings, self._warnings[path]))
        if path in self._restricted:
            reason = "DokuWiki's access rules restrict it"
            return replace(parsed, audience=PRIVATE, audience_reason=reason, circle=None)
        return parsed

    def remove(self) -> None:
        """Delete the unpacked pictures. Blocking."""
        if self._folder is not None:
            shutil.rmtree(self._folder, ignore_errors=True)
