"""Size-limited reading of a site's configuration and pages.

By default, an unreadable file counts as empty. With `strict`, the functions raise OSError instead. Use
`strict` for a file that may exclude other files from publication.
"""

import os
from collections.abc import Iterable
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from pkn_protocol.text.encodings import decode_text
from pkn_system import presence
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.fields.parsing import Value
from pknd.formats.capture.fields.yaml_loading import BadYaml, load_yaml
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import read_error, suppress_missing
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES, ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.headings import leading_heading

EXCLUDE_SETTINGS = ("exclude_docs", "draft_docs")
"""The settings by which MkDocs leaves out pages."""
FILES_WITH_EXCLUDES = ("mkdocs.yml", "mkdocs.yaml", "conf.py")
"""Names of the configuration files that can exclude pages from a site."""


def read_site_file(path: Path, max_bytes: int = LARGE_FILE_BYTES, *, strict: bool = False) -> str:
    """Read the beginning of a text file. A symbolic link is not followed."""
    data = b""
    with suppress(ValueError, *(() if strict else (OSError,))), suppress_missing(path):
        if not presence.is_symlink(path) and presence.is_file(path):
            with open_regular(path) as file:
                data = file.read(max_bytes)
    return decode_text(data).replace("\r\n", "\n")


def read_site_settings(path: Path, *, strict: bool = False) -> dict[str, Value]:
    """Read a YAML or JSON mapping. All values are strings, and tags such as `!ENV` have no effect."""
    text = read_site_file(path, strict=strict)
    try:
        # Tabs indent JSON, and YAML refuses them.
        settings = load_yaml(text.expandtabs(2))
    except BadYaml as error:
        if strict and any(key in text for key in EXCLUDE_SETTINGS):
            raise read_error(path, str(error)) from None
        return {}
    return settings if isinstance(settings, dict) else {}


def list_folder_names(folder: Path, *, strict: bool = False) -> frozenset[str]:
    with suppress(*(() if strict else (OSError,))), suppress_missing(folder):
        return frozenset(os.listdir(folder))  # noqa: PTH208 - only the names are needed
    return frozenset()


def first_existing_path(folder: Path, names: Iterable[str]) -> Path | None:
    return next((folder / name for name in names if os.path.lexists(folder / name)), None)


def join_normalised(folder: Path, relative: str) -> Path:
    return Path(os.path.normpath(f"{folder}/{relative}"))


def as_text(value: Value) -> str:
    return value if isinstance(value, str) else ""


def as_list(value: Value) -> list[Value]:
    return value if isinstance(value, list) else []


def as_mapping(value: Value) -> dict[str, Value]:
    return value if isinstance(value, dict) else {}


class PageHeader:
    """Lazy reader of the title and front matter of one page of an imported site."""

    def __init__(self, path: Path) -> None:
        self.path = path

    @cached_property
    def fields(self) -> dict[str, str]:
        return {
            entry.name: as_text(entry.value) for entry in read_front_matter(read_site_file(self.path)).entries
        }

    @cached_property
    def title(self) -> str | None:
        """The page's title, or "" if the page has no title.

        The value is None if the page is unreadable or has a restricted audience. Other pages must then not
        show its title.
        """
        parsed = self.parse_if_quotable()
        if parsed is None:
            return None
        return (
            parsed.stated_title
            or leading_heading(without_comments(parsed.text or ""))[1]
            or parsed.heading
            or ""
        )

    def parse_if_quotable(self) -> ParsedContent | None:
        """Parse the page so that other pages can quote it. Return None if it is unreadable or restricted."""
        try:
            parsed = capture_file(self.path)
        except DomainError:
            return None
        return parsed if parsed.audience in (None, "public") and parsed.circle is None else None
