"""Files that an import turns into Markdown pages: documents, HTML and the markup of other wikis.

A converted file keeps its path. So links to the file lead to the page, and a change of the file updates the
same page.

The page's pictures and the attached original document are imported as further files. They get virtual paths
beside the converted file, which do not exist on disk.
"""

import asyncio
import shutil
import sqlite3
from collections.abc import AsyncGenerator, Callable, Container, Iterator, KeysView, Sequence
from contextlib import contextmanager
from dataclasses import field, replace
from functools import cache, partial
from pathlib import Path

from pkn_protocol.control.work import Progress
from pkn_protocol.mails import name_in_mail
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.base.threads import wait_for_thread
from pknd.formats.capture.exports.archive_privacy import is_kept_private, make_private_if_archive
from pknd.formats.capture.files.parse_cache import ParseCache
from pknd.formats.capture.files.reading import capture_file, format_path, utf8_file_name
from pknd.formats.capture.files.unreadable import UNREADABLE
from pknd.formats.capture.omissions import OmissionKind, Omissions
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.lost_words import lost_words_warning
from pknd.formats.media.facts import covered_picture_warnings
from pknd.formats.media.pages.converter import (
    LOST_PICTURE_ADVICE,
    STAYS_SOURCE_REASON,
    ConvertedPage,
    PageConverter,
    detect_syntax,
    page_name,
    stays_source,
)
from pknd.formats.media.pages.dokuwiki import AccessControlList, find_data_folder, is_internal_file
from pknd.formats.media.pages.mails import UnreadableMail, capture_attachment, convert_mail
from pknd.formats.media.reader import MediaReader
from pknd.formats.pandoc import NoPandoc
from pknd.items.publishing.mails import WHOLE_MAIL_ADVICE
from pknd.items.sources.converted_files import is_converted, source_path_of_attachment
from pknd.storage.environment import Environment
from pknd.storage.store.sources.source_files import SourceFile

_WIKI_INTERNALS_OMISSION = OmissionKind(
    "old revision or internal file of DokuWiki",
    "old revisions and internal files of DokuWiki",
    "left out, because they may hold what its readers could not see",
)
_RESTRICTED_FILE_OMISSION = OmissionKind(
    "file that DokuWiki's access rules restrict",
    "files that DokuWiki's access rules restrict",
    "kept private",
    "share each by hand",
)
_WIKI_TEMPLATE_OMISSION = OmissionKind(
    "template or plugin of another wiki",
    "templates and plugins of another wiki",
    "not carried out",
    "edit the page",
)
_SOURCE_TEXT_OMISSION = OmissionKind(
    "file of markup", "files of markup", f"imported as source text, because {STAYS_SOURCE_REASON}"
)
_LOST_PICTURE_OMISSION = OmissionKind(
    "picture that a page cannot show",
    "pictures that a page cannot show",
    "left in the attached original, as are all charts and EMF drawings",
    LOST_PICTURE_ADVICE,
)


@dataclass(slots=True)
class PageConversions:
    """The files that one import converts to pages, and the attachments of these pages.

    All other files are read unconverted.
    """

    lost_pictures: dict[Path, int] = field(default_factory=dict)
    """The number of pictures that each page cannot show."""
    shape_warnings: dict[Path, str] = field(default_factory=dict)
    """A warning for each page whose pictures may reveal a part that a shape hid in the original."""
    _pages: dict[Path, ParsedContent | DomainError | OSError] = field(default_factory=dict)
    _attachments: dict[Path, tuple[Path, Path]] = field(default_factory=dict)
    """For each attachment, by the path that its page links to: (converted file, path of the real bytes)."""
    _documents: set[Path] = field(default_factory=set)
    _warnings: dict[Path, str] = field(default_factory=dict)
    _restricted: set[Path] = field(default_factory=set)
    _mail_files: set[Path] = field(default_factory=set)
    files_by_mail: dict[Path, list[Path]] = field(default_factory=dict)
    """The paths of each converted mail's attachments."""
    _unreadable_mails: set[Path] = field(default_factory=set)
    _temp_folder: Path | None = None

    @contextmanager
    def deferring_read_error(self, path: Path) -> Iterator[None]:
        """Catch an OSError in the `with` block, and store it so that `capture` raises it for this file.

        The file's import then fails, so that no file is imported unchecked or unconverted.
        """
        try:
            yield
        except OSError as error:
            self._pages[path] = error

    def without_wiki_internals(
        self, files: Sequence[Path], named_paths: Container[Path], omissions: Omissions
    ) -> list[Path]:
        """Filter out a DokuWiki's old revisions and settings, and record its restricted files. Blocking."""
        data_dir_of = cache(find_data_folder)
        access_rules = cache(AccessControlList)
        remaining_paths = []
        for path in files:
            with self.deferring_read_error(path):
                data_dir = data_dir_of(path.parent)
                if data_dir and is_internal_file(path, data_dir) and path not in named_paths:
                    omissions.add(_WIKI_INTERNALS_OMISSION)
                    continue
                if data_dir and access_rules(data_dir).is_restricted(path):
                    self._restricted.add(path)
                    omissions.add(_RESTRICTED_FILE_OMISSION, utf8_file_name(path))
            remaining_paths.append(path)
        return remaining_paths

    def name_unconverted(self, files: Sequence[Path], omissions: Omissions) -> None:
        """Report the files whose markup stays as it is, although the user has asked for pages."""
        for path in filter(stays_source, files):
            omissions.add(_SOURCE_TEXT_OMISSION, utf8_file_name(path))

    async def convert(
        self,
        env: Environment,
        media: MediaReader,
        parse_cache: ParseCache,
        files: Sequence[Path],
        omissions: Omissions,
        *,
        wants_page: Callable[[Path], bool],
    ) -> AsyncGenerator[Progress]:
        """Convert files to pages, and yield progress.

        A suitable file is converted if `wants_page` says so, or if an earlier import made it into a page.
        """

        def select_files(db: sqlite3.Connection) -> list[tuple[Path, str, bool]]:
            selected = []
            for path in files:
                with self.deferring_read_error(path):
                    was_page = is_converted(db, path)
                    if (
                        (wants_page(path) or was_page)
                        and path not in self._pages
                        and (syntax := detect_syntax(path))
                    ):
                        selected.append((path, syntax, was_page))
            return selected

        converter = PageConverter(media)
        jobs = await env.store.read(select_files)
        if jobs:
            await asyncio.to_thread(self._make_temp_folder, env)
        for done_count, (path, syntax, was_page) in enumerate(jobs, 1):
            step = partial(self._convert_file, converter, path, syntax, omissions, was_page=was_page)
            # The thread writes into the folder until it ends.
            with parse_cache.in_use():
                await wait_for_thread(future := asyncio.ensure_future(asyncio.to_thread(step)))
            future.result()
            yield Progress(done_count, len(jobs), format_path(path))

    def convert_mail(self, env: Environment, media: MediaReader, path: Path, file: SourceFile) -> list[Path]:
        """Convert a mail, which is known as `file`. Return the paths of its new attachments. Blocking."""
        try:
            page = convert_mail(media, capture_file(path))
        except UnreadableMail as error:
            self._unreadable_mails.add(path)
            self._warnings[path] = f"{error.message}; {WHOLE_MAIL_ADVICE}"
            return []
        # Raw or converted, it is the same file: it does not come back after a retraction, and can move.
        self._pages[path] = replace(page.parsed, file_digests=(file.digest, file.content))
        self._documents.add(path)
        self.files_by_mail[path] = [path.with_name(name) for name in page.files]
        new_paths = [attached for attached in self.files_by_mail[path] if attached not in self._attachments]
        self._mail_files.update(new_paths)
        self._make_temp_folder(env)
        self._add_attachments(path, ConvertedPage(page.parsed, page.files))
        return new_paths

    def is_in_mail(self, path: Path) -> bool:
        return path in self._mail_files

    def _make_temp_folder(self, env: Environment) -> None:
        if self._temp_folder is None:
            self._temp_folder = env.store.files.make_temporary_folder(f"import-{env.random_bytes(8).hex()}")

    def _convert_file(
        self, converter: PageConverter, path: Path, syntax: str, omissions: Omissions, *, was_page: bool
    ) -> None:
        try:
            original_content = make_private_if_archive(capture_file(path), path)
            if is_kept_private(original_content):
                return
            page = converter.convert(path, syntax, original_content)
            self._add_attachments(path, page)
        except (DomainError, OSError) as error:
            if was_page or isinstance(error, OSError) or error.code == UNREADABLE:
                # Fail the file, so that its unconverted source does not replace the page.
                self._pages[path] = error
            elif isinstance(error, NoPandoc):
                outcome = f"imported as source text, because {error.required_version} is not installed"
                advice = "install it from https://pandoc.org, and import again"
                omissions.add(
                    OmissionKind("file of wiki markup", "files of wiki markup", outcome, advice), path.name
                )
            else:
                self._warnings[path] = "it" + error.message.removeprefix(format_path(path))
            return
        self._pages[path] = page.parsed
        for warning in covered_picture_warnings(page.losses.covered_pictures):
            self.shape_warnings[path] = warning
        self.lost_pictures[path] = page.losses.picture_count
        omissions.add(_LOST_PICTURE_OMISSION, utf8_file_name(path), page.losses.picture_count)
        if page.losses.words:
            self._warnings[path] = lost_words_warning(page.losses.words)
            omissions.add_lost_words(utf8_file_name(path), page.losses.words)
        for name in page.losses.unconverted:
            omissions.add(_WIKI_TEMPLATE_OMISSION, name)

    def _add_attachments(self, path: Path, page: ConvertedPage) -> None:
        for name, data in page.pictures.items() if self._temp_folder else ():
            (stored_path := Path(self._temp_folder or "", name)).write_bytes(data)
            self._attachments.setdefault(path.with_name(name), (path, stored_path))
        if page.original is not None:
            self._attachments[path.with_name(page.original)] = (path, path)
            self._documents.add(path)

    @property
    def attachment_paths(self) -> KeysView[Path]:
        """The paths of the pictures and original documents that are attached to the pages."""
        return self._attachments.keys()

    def stable_path(self, path: Path) -> Path:
        """Return the path that identifies a file from one import to the next."""
        if path not in self._attachments:
            return path
        file, stored_path = self._attachments[path]
        # A changed original has another name in its page, and is the same item.
        return source_path_of_attachment(file, stored_path.name)

    def shown_path(self, path: Path) -> Path:
        """Return the path by which messages name an attachment. A mail's file lies within its mail."""
        if path in self._mail_files:
            return self._attachments[path][0] / name_in_mail(path.name)
        return path.with_name(self.item_name(path))

    def path_on_disk(self, path: Path) -> Path:
        """Return the path of a file's bytes. Attached pictures and originals are stored under other paths."""
        return self._attachments[path][1] if path in self._attachments else path

    def has_tried(self, path: Path) -> bool:
        """Tell whether a file has become a page, or is a mail that cannot become one."""
        return path in self._pages or path in self._unreadable_mails

    def is_page(self, path: Path) -> bool:
        return path in self._pages

    def is_document(self, path: Path) -> bool:
        """Tell whether a page was converted from a document, which a note may have as its attachment."""
        return path in self._documents

    def item_name(self, path: Path) -> str:
        """Return the name of a file's item."""
        if path in self._attachments and (attachment := self._attachments[path])[0] == attachment[1]:
            return utf8_file_name(attachment[0])
        return page_name(path) if path in self._pages else utf8_file_name(path)

    def is_restricted(self, path: Path) -> bool:
        return path in self._restricted

    def capture(self, path: Path) -> ParsedContent:
        """Parse a file, or return the page that it was converted to. Blocking."""
        if isinstance(parsed := self._pages.get(path), Exception):
            raise parsed
        if path in self._mail_files:
            parsed = capture_attachment(path.name, self.path_on_disk(path).read_bytes())
        elif path in self._attachments:
            parsed = capture_file(self.path_on_disk(path))
            parsed = replace(parsed, title=self.item_name(path), is_temporary=parsed.path is not None)
        parsed = parsed or capture_file(path)
        if path in self._unreadable_mails:
            parsed = replace(parsed, stays_whole=True)
        if path in self._warnings:
            parsed = replace(parsed, warnings=(*parsed.warnings, self._warnings[path]))
        if path in self._restricted:
            reason = "DokuWiki's access rules restrict it"
            return parsed.kept_private(reason)
        return parsed

    def remove_temp_files(self) -> None:
        """Delete the unpacked pictures. Blocking."""
        if self._temp_folder is not None:
            shutil.rmtree(self._temp_folder, ignore_errors=True)
