"""The kinds of signs by which a program's export is recognised. `programs.py` lists them for each program.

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
    """Regex that is found in the name of one entry of a zip."""

    name: str
    format: ExportFormat


@value_class
class TruncatedZipPattern:
    """Regex that is found in the name of an early entry of a zip. It identifies a truncated export."""

    name: str


@value_class
class ArchivePattern:
    """Regex for the first bytes of an archive that is no zip, and a test of its content."""

    start: bytes
    test: Callable[[Path], object]
    format: ExportFormat


@value_class
class ExportLayout:
    """Files that identify an export in a folder or a zip. A path is one regex per level, joined by "/".

    The export takes all other files of its folder if it has a `descriptor`, or is most of that folder.
    A lone file among notes, or an export in a vault, has strayed. It takes only its `markers` and `members`.
    """

    markers: tuple[tuple[str, str], ...]  # Paths that all exist, each with a regex found in the file's start.
    members: tuple[str, ...] = ()  # Further paths. A folder belongs to the export if it has one.
    format: ExportFormat | None = None
    descriptor: str = ""  # The name of a member that lies only in an export's own folder.
    excluded_names: str = ""  # The names that it never takes.
    needs_majority: bool = False  # Most files that have a mark's path must have its content.
    page_pattern: str = ""  # The names of its pages, if these are ordinary notes that need no unfolding.


class SourceProgram:
    """Program with the signs of its exports, which may have the private things that `private_content`
    names.
    """

    def __init__(
        self,
        name: str,
        *signs: TextPattern | ZipEntryPattern | TruncatedZipPattern | ArchivePattern | ExportLayout,
        private_content: str = "private notes",
    ) -> None:
        self.name, self.signs, self.private_content = name, signs, private_content
