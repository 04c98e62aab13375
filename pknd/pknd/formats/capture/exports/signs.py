"""Types of signs, the patterns that identify a program's export. `programs.py` lists them by program.

A sign's `format` is None if pkn cannot read such an export. It then stays private.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from pathlib import Path

from pkn_protocol.values import value_class
from pknd.formats.capture.exports.conversion import ConversionOutput


@value_class
class ExportFormat:
    """Export format of one program, with the function that unpacks it into files."""

    name: str
    slug: str  # The program's name in the paths under which imported entries are remembered.
    entry_noun: str  # The word for one entry, such as "note".
    convert: Callable[[Path, ConversionOutput], Generator[int, None, None]]
    has_ids: bool = True  # If not, different notes of two exports may get the same key.
    is_wiki: bool = False  # Its folders are parent pages, and make no tags.
    is_zipped_folder: bool = False  # It is the user's own folder in a zip, so its files need no link.


@value_class
class TextPattern:
    """Regex for the beginning of an export that is one text file."""

    start: str
    format: ExportFormat | None = None


@value_class
class ZipEntryPattern:
    """Regex that identifies a zip as an export, by the name of any of its entries."""

    name: str
    format: ExportFormat


@value_class
class TruncatedZipPattern:
    """Regex that identifies a truncated zip as an export, by the name of one of its first entries."""

    name: str


@value_class
class ArchivePattern:
    """Regex for the first bytes of a non-zip archive, with a function that checks its content."""

    start: bytes
    test: Callable[[Path], object]
    format: ExportFormat


@value_class
class ExportLayout:
    """Files that identify an export in a folder or a zip. A path is one regex per level, joined by "/".

    The export claims all other files in its folder if it has a `descriptor`, or makes up most of that folder.
    A lone file among notes, or an export inside a vault, claims only its `markers` and `members`.
    """

    markers: tuple[tuple[str, str], ...]  # Paths that all exist, each with a regex found in the file's start.
    members: tuple[str, ...] = ()  # Further paths. A folder belongs to the export if it has one.
    format: ExportFormat | None = None
    descriptor: str = ""  # The name of a member that lies only in an export's own folder.
    excluded_names: str = ""  # The names that it never takes.
    needs_majority: bool = False  # Most files that have a mark's path must have its content.
    page_pattern: str = ""  # The names of its pages, if these are ordinary notes that need no conversion.


class SourceProgram:
    """Program whose exports pkn detects, with the signs that identify them.

    `private_content` tells the user what such an export may contain, such as "restricted pages".
    """

    def __init__(
        self,
        name: str,
        *signs: TextPattern | ZipEntryPattern | TruncatedZipPattern | ArchivePattern | ExportLayout,
        private_content: str = "private notes",
    ) -> None:
        self.name = name
        self.signs = signs
        self.private_content = private_content
