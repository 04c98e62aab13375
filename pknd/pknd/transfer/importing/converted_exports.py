"""Exports of other programs while they are imported: the folder that each was written out into.

An entry is known by its program and its key, not by a path. So a newer export in another file continues its
items.
"""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Sequence
from dataclasses import field, replace
from pathlib import Path, PurePath
from typing import TypeVar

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
)
from pkn_protocol.values import dataclass, value_class
from pknd.formats.capture.exports.conversion import ConversionOutput
from pknd.formats.capture.exports.layouts import ExportFolders, Found
from pknd.formats.capture.exports.signs import Format
from pknd.formats.capture.exports.unread import (
    is_archive_or_export,
    kept_private,
    part_of_export,
    unpacked_omission,
    with_archive_private,
)
from pknd.formats.capture.fields.audience import PRIVATE, readers_of
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.notes.stated_fields import narrowed
from pknd.formats.capture.omissions import Omissions
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.library.sources.canonical_paths import EXPORTS_ROOT
from pknd.library.sources.converted_files import may_convert
from pknd.transfer.importing.conversions import Conversions
from pknd.transfer.importing.vault_folders import nested_tag, with_tag

_NOTE = "text/markdown"

_Line = TypeVar("_Line", FailedFile, FileNote, GoneFile, IgnoredFile, LeftItem, PlannedFile)


@value_class
class Export:
    """Export that is imported from `file`, and was written out."""

    file: Path
    format: Format
    out: ConversionOutput
    is_unpacked: bool = False

    @property
    def place(self) -> Path:
        return EXPORTS_ROOT / self.format.place


@dataclass(slots=True)
class ConvertedExports:
    """All exports of one import; without any, files are read and known where they lie. `state` has the size
    and the time of each file that was named."""

    exports: list[Export] = field(default_factory=list)
    state: tuple[object, ...] = ()
    omissions: Omissions = field(default_factory=Omissions)
    """For the account of the whole import, also of one without exports."""
    conversions: Conversions = field(default_factory=Conversions)
    export_folders: ExportFolders = field(default_factory=ExportFolders)
    unread: dict[Path, OSError] = field(default_factory=dict)
    """Named files and folders that wait, because they may be exports."""
    _parts: dict[Found, dict[Path, None]] = field(default_factory=dict)
    """The files of unpacked exports that stay private."""
    _paths: dict[Path, str] = field(default_factory=dict)

    @property
    def folders(self) -> list[Path]:
        return [one.out.folder for one in self.exports]

    @property
    def places(self) -> list[Path]:
        return [one.place for one in self.exports]

    def request(self, request: ImportRequest) -> ImportRequest:
        """Ask for the folders in place of the exports."""
        folders = {shown(one.file): str(one.out.folder) for one in self.exports}
        paths = tuple(folders.get(path, path) for path in request.paths if Path(path) not in self.unread)
        # A team's index lists its files, so none of them is clutter.
        teams = (str(one.out.folder) for one in self.exports if one.out.team)
        return replace(request, paths=paths, also=(*request.also, *teams))

    def all_omissions(self) -> Omissions:
        found = Omissions()
        for one in self.exports:
            found.update(one.out.omissions)
        for export, files in self._parts.items():
            found.add(
                unpacked_omission(export),
                PurePath(self._named(f"{shown(Path(export.folder))}/-")).parent.name,
                len(files),
            )
        found.update(self.omissions)
        return found

    def others(self, paths: Sequence[Path]) -> list[Path]:
        """Select paths that are no exports."""
        return [path for path in paths if self._within(path / "-") is None]

    def convertible(self, files: Sequence[Path]) -> list[Path]:
        """Select the files that may become pages. Those in an export are its attachments, or wiki markup."""
        found = []
        for path in filter(may_convert, files):
            with self.conversions.reading(path):
                is_text = path.suffix == ".mediawiki" if self._within(path) else not self._unread_around(path)
                # As a page, a file of bookmarks would no longer say which of them are private.
                if is_text and not is_archive_or_export(path):
                    found.append(path)
        return found

    def is_export(self, path: Path) -> bool:
        """Tell whether a file stays private as an archive, an export or a part of one. Blocking."""
        return self._unread_around(path) is not None or is_archive_or_export(path)

    def needs_link(self, path: Path) -> bool:
        """Tell whether a file is an export's, and so only for the readers of pages that link it. Blocking."""
        if (found := self._within(path)) is not None and not found[0].format.is_folder:
            # A wiki's reader writes only the files that its pages list.
            return not found[0].format.is_wiki and found[1] not in found[0].out.pages
        export = self.export_folders.around(str(path))
        return bool(export and export.layout.pages and not re.fullmatch(export.layout.pages, path.name))

    def place(self, path: Path) -> Path:
        """Return the place by which a file is known from one import to the next."""
        found = self._within(path)
        if found is None:
            place = self.conversions.place(path)
            if place is not path:
                self._paths[place] = shown(path.with_name(self.conversions.name_of(path)))
            return place
        one, within = found
        place = one.place / (one.out.keys.get(within, within) + PurePath(within).suffix.lower())
        self._paths[place] = f"{shown(one.file)}/{within}"
        return place

    def capture(self, path: Path) -> ParsedContent:
        """Read a file. Notes of an export get their folders as a nested tag. Archives stay private."""
        parsed, found = self.conversions.capture(path), self._within(path)
        is_converted = found is not None and found[0].format.is_wiki
        if not is_converted and (export := self._unread_around(path)) is not None:
            parts = self._parts.setdefault(export, {})
            parts[path] = None
            parsed = part_of_export(parsed, export, is_told=next(iter(parts)) != path)
        parsed = with_archive_private(parsed, self.conversions.on_disk(path))
        if found is None:
            return parsed
        if reason := found[0].out.private.get(found[1]):
            parsed = replace(parsed, audience=PRIVATE, audience_reason=reason, circle=None)
        if found[1] in found[0].out.unread and parsed.audience is None:
            parsed = kept_private(parsed, "a data file in an archive of notes")
        if parsed.path is not None:
            parsed = replace(parsed, is_copied=True)
        if parsed.media_type != _NOTE or is_converted:
            return parsed
        if parsed.kind is ItemKind.BOOKMARK and parsed.url is not None:
            return _bookmark(parsed, parsed.url)
        return _filed(parsed, found[1].split("/")[:-1])

    def told(self, step: Progress | ImportSummary) -> Progress | ImportSummary:
        """Name entries by the export that the user gave."""
        if not (self.exports or self._paths):
            return step
        if isinstance(step, Progress):
            return replace(step, what=self._named(step.what))
        return replace(
            step,
            failed=(
                *(problem for one in self.exports for problem in one.out.problems),
                *self._all(step.failed),
            ),
            skipped=self._all(step.skipped),
            notes=(
                *(FileNote(shown(one.file), remark) for one in self.exports for remark in one.out.remarks),
                *self._all(step.notes),
            ),
            left=self._all(step.left),
            withheld=tuple(map(self._named, step.withheld)),
            doubled=self._all(step.doubled),
            continued=self._all(step.continued),
            unconfirmed=self._all(step.unconfirmed),
            cautions=self._all(step.cautions),
            gone=self._all(step.gone),
            files=self._all(step.files),
            ignored=(*(file for one in self.exports for file in one.out.ignored), *self._all(step.ignored)),
            exports=tuple(
                FoundExport(shown(one.file), one.format.name, one.format.entry, one.out.notes)
                for one in self.exports
            ),
        )

    def remove(self) -> None:
        """Delete what was written out; blocking."""
        for folder in self.folders:
            shutil.rmtree(folder, ignore_errors=True)

    def _unread_around(self, path: Path) -> Found | None:
        export = self.export_folders.around(str(path))
        return None if export is None or export.layout.pages else export

    def _within(self, path: Path) -> tuple[Export, str] | None:
        text = str(path)
        for one in self.exports:
            folder = f"{one.out.folder}{os.sep}"
            if text.startswith(folder):
                return one, text[len(folder) :].replace(os.sep, "/")
        return None

    def _named(self, path: str) -> str:
        if (known := self._paths.get(Path(path))) is not None:
            return known
        found = self._within(Path(path))
        return path if found is None else f"{shown(found[0].file)}/{found[1]}"

    def _all(self, lines: Sequence[_Line]) -> tuple[_Line, ...]:
        return tuple(replace(line, path=self._named(line.path)) for line in lines)


def _bookmark(parsed: ParsedContent, url: str) -> ParsedContent:
    """Make a bookmark as `pkn publish URL` does, without the name of a file."""
    text = (parsed.text or "").strip("\n")
    return replace(
        parsed,
        name=None,
        text=text,
        excerpt=f"{text}\n{url}",
        data=text.encode() if text else None,
        size=len(text.encode()),
    )


def _filed(parsed: ParsedContent, folders: Sequence[str]) -> ParsedContent:
    tag = nested_tag(folders)
    if tag is None:
        return parsed
    parsed = with_tag(parsed, tag)
    return narrowed(parsed, readers_of((), (tag,))) if parsed.audience is None else parsed
