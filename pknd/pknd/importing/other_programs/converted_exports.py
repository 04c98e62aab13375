"""Exports of other programs during an import, each converted into a temporary folder.

An export's entry, such as a note, is identified by its program and its key, not by a path. So a newer export
updates the same items, even if the export's file has another name.
"""

import os
import re
import shutil
from collections.abc import Iterator, Sequence
from dataclasses import field, replace
from pathlib import Path, PurePath
from typing import TypeVar

from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.work import (
    FailedFile,
    FileNote,
    FoundExport,
    GoneFile,
    IgnoredFile,
    ImportRequest,
    ImportSummary,
    LeftItem,
    PlannedFile,
    Progress,
    UnshownFile,
)
from pkn_protocol.values import dataclass, value_class
from pknd.formats.capture.exports.archive_privacy import (
    is_archive_or_export,
    make_private_if_archive,
    mark_export_part_private,
    mark_notion_page_private,
    mark_private,
    private_export_omission,
)
from pknd.formats.capture.exports.conversion import ConversionOutput
from pknd.formats.capture.exports.layouts import DetectedExport, ExportFolders
from pknd.formats.capture.exports.notion_folders import NOTION_FILE_NAME, NotionFolders
from pknd.formats.capture.exports.programs import MAIL_PROGRAM
from pknd.formats.capture.exports.signs import ExportFormat
from pknd.formats.capture.fields.audience import determine_audience
from pknd.formats.capture.files.reading import depends_on_place, format_path
from pknd.formats.capture.notes.guesses import overrule_guess, restore_guess
from pknd.formats.capture.notes.stated_fields import with_readers
from pknd.formats.capture.omissions import Omissions
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.importing.other_programs.conversions import PageConversions
from pknd.importing.other_programs.vault_folders import nested_tag, with_tag
from pknd.items.sources.converted_files import may_convert
from pknd.storage.store.sources.canonical_paths import EXPORTS_ROOT

_MARKDOWN_TYPE = "text/markdown"

SummaryLine = TypeVar(
    "SummaryLine", FailedFile, FileNote, GoneFile, IgnoredFile, LeftItem, PlannedFile, UnshownFile
)


@value_class
class ConvertedExport:
    """An export at `file`, converted into the temporary folder of `output`."""

    file: Path
    format: ExportFormat
    output: ConversionOutput
    is_unpacked: bool = False

    @property
    def stable_root(self) -> Path:
        """The virtual folder that identifies this program's entries from one import to the next."""
        return EXPORTS_ROOT / self.format.slug


@dataclass(slots=True)
class ConvertedExports:
    """All converted exports of one import.

    Files outside the exports are read at their real paths, and are identified by those paths.
    """

    exports: list[ConvertedExport] = field(default_factory=list)
    cache_key: tuple[object, ...] = ()
    """The size and modification time of each file that the user named, to match a cached conversion."""
    omissions: Omissions = field(default_factory=Omissions)
    """The things that the import could not carry over, for its report. Imports without exports use it too."""
    conversions: PageConversions = field(default_factory=PageConversions)
    export_folders: ExportFolders = field(default_factory=ExportFolders)
    unreadable_paths: dict[Path, OSError] = field(default_factory=dict)
    """Named files and folders that could not be read. They are postponed, because they may be exports."""
    _private_files_by_export: dict[DetectedExport, dict[Path, None]] = field(default_factory=dict)
    """The files of unpacked exports that stay private."""
    _notion_folders: NotionFolders = field(default_factory=NotionFolders)
    _display_paths: dict[Path, str] = field(default_factory=dict)
    _folder_tags: dict[Path, str] = field(default_factory=dict)
    """The tag that each note has only from its folders."""

    @property
    def folders(self) -> list[Path]:
        return [export.output.folder for export in self.exports]

    @property
    def stable_roots(self) -> list[Path]:
        return [export.stable_root for export in self.exports]

    def redirect_request(self, request: ImportRequest) -> ImportRequest:
        """Return the request with each export's path replaced by its temporary folder."""
        folders = {format_path(export.file): str(export.output.folder) for export in self.exports}
        paths = tuple(
            folders.get(path, path) for path in request.paths if Path(path) not in self.unreadable_paths
        )
        # A team's index lists its files, so none of them is clutter.
        team_folders = (str(export.output.folder) for export in self.exports if export.output.team_index)
        return replace(request, paths=paths, also=(*request.also, *team_folders))

    def all_omissions(self) -> Omissions:
        omissions = Omissions()
        for converted_export in self.exports:
            omissions.update(converted_export.output.omissions)
        for export, files in self._private_files_by_export.items():
            omissions.add(
                private_export_omission(export),
                PurePath(self.display_path(f"{format_path(Path(export.folder))}/-")).parent.name,
                len(files),
            )
        omissions.update(self.omissions)
        return omissions

    def without_exports(self, paths: Sequence[Path]) -> list[Path]:
        """Return the paths that are not in the temporary folder of an export."""
        return [path for path in paths if self._locate_in_export(path / "-") is None]

    def convertible_files(self, files: Sequence[Path]) -> list[Path]:
        """Select the files that may be converted to pages.

        Inside an export, only files of wiki markup are selected, and attachments are not.
        """
        convertible_paths = []
        for path in filter(may_convert, files):
            with self.conversions.deferring_read_error(path):
                is_text = (
                    path.suffix == ".mediawiki"
                    if self._locate_in_export(path)
                    else not self._unconverted_export_of(path)
                )
                # As a page, a file of bookmarks would no longer say which of them are private.
                if is_text and not is_archive_or_export(path):
                    convertible_paths.append(path)
        return convertible_paths

    def is_export(self, path: Path) -> bool:
        """Tell whether a file is an archive, an export or part of one, and so stays private. Blocking."""
        return self._unconverted_export_of(path) is not None or is_archive_or_export(path)

    def list_private_parts(self, own_folder: Path) -> Iterator[Path]:
        """Yield the files and folders that stay private, of all unpacked exports that the import has met.

        A file in `own_folder` does not count merely for lying beside an export.
        """
        for export in self._private_files_by_export:
            if export.program is MAIL_PROGRAM:
                continue  # Its first mail tells a store, and one alert names what earlier releases shared.
            folder = Path(export.folder)
            names = export.members if folder == own_folder else export.members | export.extra_names
            yield from (folder / name for name in sorted(names))
        yield from self._notion_folders.private_paths

    def is_converted_entry(self, path: Path) -> bool:
        """Tell whether pkn wrote a file from an export, and so left out all that it does not understand."""
        location = self._locate_in_export(path)
        return location is not None and not location[0].format.is_zipped_folder

    def may_be_restricted(self, path: Path) -> bool:
        """Tell whether a file is a page of an export that does not say who could read it."""
        location = self._locate_in_export(path)
        if location is None:
            return False
        export, inner_path = location
        return export.output.hides_restrictions and inner_path in export.output.pages

    def needs_link(self, path: Path) -> bool:
        """Tell whether an export's file is shared only with the readers of pages linking to it. Blocking."""
        if (location := self._locate_in_export(path)) is not None and not location[0].format.is_zipped_folder:
            # A wiki's reader writes only the files that its pages list.
            return not location[0].format.is_wiki and location[1] not in location[0].output.pages
        export = self.export_folders.find_export(str(path))
        return bool(
            export and export.layout.page_pattern and not re.fullmatch(export.layout.page_pattern, path.name)
        )

    def stable_path(self, path: Path) -> Path:
        """Return the path that identifies a file from one import to the next."""
        location = self._locate_in_export(path)
        if location is None:
            stable_path = self.conversions.stable_path(path)
            if stable_path is not path:
                self._display_paths[stable_path] = format_path(self.conversions.shown_path(path))
            return stable_path
        export, inner_path = location
        stable_path = export.stable_root / (
            export.output.keys.get(inner_path, inner_path) + PurePath(inner_path).suffix.lower()
        )
        self._display_paths[stable_path] = f"{format_path(export.file)}/{inner_path}"
        return stable_path

    def needs_other_files(self, path: Path) -> bool:
        """Tell whether `capture` may give another result for an unchanged file. Raises OSError. Blocking."""
        is_converted = self.conversions.has_tried(path) or self.conversions.is_restricted(path)
        # Google Keep's JSON says that the page beside it is in the trash.
        has_json = path.name.lower().endswith(".html") and path.with_suffix(".json").exists()
        is_exported = NOTION_FILE_NAME.fullmatch(path.name) or self.export_folders.find_export(str(path))
        return bool(is_converted or has_json or is_exported) or depends_on_place(path)

    def capture(self, path: Path) -> ParsedContent:
        """Read a file. Notes of an export get their folders as a nested tag. Archives stay private."""
        return restore_guess(self._apply_export_rules(overrule_guess(self.conversions.capture(path)), path))

    def _apply_export_rules(self, parsed: ParsedContent, path: Path) -> ParsedContent:
        location = self._locate_in_export(path)
        is_converted = location is not None and location[0].format.is_wiki
        if not is_converted and (export := self._unconverted_export_of(path)) is not None:
            parts = self._private_files_by_export.setdefault(export, {})
            parts[path] = None
            parsed = mark_export_part_private(parsed, export, already_warned=next(iter(parts)) != path)
        if not is_converted and NOTION_FILE_NAME.fullmatch(path.name):
            parsed = self._with_notion_privacy(parsed, path)
        parsed = make_private_if_archive(parsed, self.conversions.path_on_disk(path))
        if location is None:
            return parsed
        if reason := location[0].output.private.get(location[1]):
            parsed = parsed.kept_private(reason)
        if location[1] in location[0].output.data_files and parsed.audience is None:
            parsed = mark_private(parsed, "a data file in an archive of notes")
        if parsed.path is not None:
            parsed = replace(parsed, is_temporary=True)
        if parsed.media_type != _MARKDOWN_TYPE or is_converted:
            return parsed
        if parsed.kind is Kind.BOOKMARK and parsed.url is not None:
            return _as_bookmark(parsed, parsed.url)
        tagged = _with_folder_tag(parsed, location[1].split("/")[:-1])
        # A tag that keeps the note private must stay.
        if tagged.tags != parsed.tags and tagged.audience == parsed.audience:
            self._folder_tags[path] = tagged.tags[-1]
        return tagged

    def without_folder_tag(self, path: Path, parsed: ParsedContent) -> ParsedContent:
        """Take from a note or bookmark the tags that it has only from its folders in an export."""
        folder_tags = {self._folder_tags.get(path)}
        # A tag may be what keeps the bookmark private.
        if parsed.url is not None and parsed.audience is None:
            for export in self.exports:
                folders = export.output.bookmark_folders.get(parsed.url, ())
                folder_tags.update(nested_tag([folder]) for folder in folders)
        return replace(parsed, tags=tuple(tag for tag in parsed.tags if tag not in folder_tags))

    def with_display_paths(self, step: Progress | ImportSummary) -> Progress | ImportSummary:
        """Replace the internal paths in a progress event or summary by paths below the user's export files.

        Also add the exports' own problems, notices and ignored files to a summary.
        """
        if not (self.exports or self._display_paths):
            return step
        if isinstance(step, Progress):
            return replace(step, what=self.display_path(step.what))
        return replace(
            step,
            failed=(
                *(problem for export in self.exports for problem in export.output.problems),
                *self._rewrite_paths(step.failed),
            ),
            skipped=self._rewrite_paths(step.skipped),
            notes=(
                *(
                    FileNote(format_path(export.file), remark)
                    for export in self.exports
                    for remark in export.output.notices
                ),
                *self._rewrite_paths(step.notes),
            ),
            left=self._rewrite_paths(step.left),
            gone=self._rewrite_paths(step.gone),
            trashed=self._rewrite_paths(step.trashed),
            withheld=tuple(map(self.display_path, step.withheld)),
            doubled=self._rewrite_paths(step.doubled),
            continued=self._rewrite_paths(step.continued),
            unconfirmed=self._rewrite_paths(step.unconfirmed),
            cautions=self._rewrite_paths(step.cautions),
            kept_back=self._rewrite_paths(step.kept_back),
            unshown=self._rewrite_paths(step.unshown),
            credentials=self._rewrite_paths(step.credentials),
            files=self._rewrite_paths(step.files),
            ignored=(
                *(file for export in self.exports for file in export.output.ignored),
                *self._rewrite_paths(step.ignored),
            ),
            exports=tuple(
                FoundExport(
                    format_path(export.file),
                    export.format.name,
                    export.format.entry_noun,
                    export.output.note_count,
                )
                for export in self.exports
            ),
        )

    def remove_temp_folders(self) -> None:
        """Delete the temporary folders of the exports. Blocking."""
        for folder in self.folders:
            shutil.rmtree(folder, ignore_errors=True)

    def _unconverted_export_of(self, path: Path) -> DetectedExport | None:
        export = self.export_folders.find_export(str(path))
        return None if export is None or export.layout.page_pattern else export

    def _with_notion_privacy(self, parsed: ParsedContent, path: Path) -> ParsedContent:
        # A page that names its own readers needs no answer. But it may have made other files private.
        export = self.export_folders.find_export(str(path))
        reason = self._notion_folders.find_privacy_reason(path, None if export is None else export.folder)
        return mark_notion_page_private(parsed, reason) if reason and parsed.audience is None else parsed

    def _locate_in_export(self, path: Path) -> tuple[ConvertedExport, str] | None:
        text = str(path)
        for export in self.exports:
            folder = f"{export.output.folder}{os.sep}"
            if text.startswith(folder):
                return export, text[len(folder) :].replace(os.sep, "/")
        return None

    def display_path(self, path: str) -> str:
        """Return the path by which the user knows a file, also an entry of an export."""
        if (display_path := self._display_paths.get(Path(path))) is not None:
            return display_path
        location = self._locate_in_export(Path(path))
        return path if location is None else f"{format_path(location[0].file)}/{location[1]}"

    def _rewrite_paths[
        SummaryLine: (FailedFile, FileNote, GoneFile, IgnoredFile, LeftItem, PlannedFile, UnshownFile)
    ](self, lines: Sequence[SummaryLine]) -> tuple[SummaryLine, ...]:
        return tuple(replace(line, path=self.display_path(line.path)) for line in lines)


def _as_bookmark(parsed: ParsedContent, url: str) -> ParsedContent:
    """Turn a parsed file into a bookmark like that of `pkn publish URL`, which has no file name."""
    text = (parsed.text or "").strip("\n")
    return replace(
        parsed,
        name=None,
        text=text,
        excerpt=f"{text}\n{url}",
        data=text.encode() if text else None,
        size=len(text.encode()),
    )


def _with_folder_tag(parsed: ParsedContent, folders: Sequence[str]) -> ParsedContent:
    tag = nested_tag(folders)
    if tag is None:
        return parsed
    parsed = with_tag(parsed, tag)
    return with_readers(parsed, determine_audience((), (tag,))) if parsed.audience is None else parsed
