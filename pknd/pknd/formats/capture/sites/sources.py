"""Size-limited reading of a site's configuration and pages.

An unreadable file counts as empty. With `strict`, for files that may restrict others, it raises OSError.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from contextlib import suppress
from functools import cached_property
from pathlib import Path

import yaml

from pkn_protocol.text.encodings import decode_non_utf8
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.fields.parsing import Value
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import read_error, unless_absent
from pknd.formats.capture.parsed_content import REFERENCE_ABOVE_BYTES, ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.headings import leading_heading

EXCLUDING = ("exclude_docs", "draft_docs")
"""The settings by which MkDocs leaves out pages."""
EXCLUDING_FILES = ("mkdocs.yml", "mkdocs.yaml", "conf.py")


def text_at(path: Path, most_bytes: int = REFERENCE_ABOVE_BYTES, *, strict: bool = False) -> str:
    """Read the beginning of a text file. A symbolic link is not followed."""
    data = b""
    with suppress(ValueError, *(() if strict else (OSError,))), unless_absent(path):
        if not path.is_symlink() and path.is_file():
            with open_regular(path) as file:
                data = file.read(most_bytes)
    try:
        text = data.decode("utf-8-sig")
    except UnicodeDecodeError:
        text = (decode_non_utf8(data) or (data.decode("utf-8-sig", "replace"), ""))[0]
    return text.replace("\r\n", "\n")


def settings_at(path: Path, *, strict: bool = False) -> dict[str, Value]:
    """Read a YAML or JSON mapping. All values are strings, and tags such as `!ENV` have no effect."""
    text = text_at(path, strict=strict)
    try:
        # Tabs indent JSON, and YAML refuses them.
        found = yaml.load(text.expandtabs(2), yaml.BaseLoader)  # noqa: S506 - it makes no objects
    except (yaml.YAMLError, RecursionError):
        if strict and any(key in text for key in EXCLUDING):
            raise read_error(path, "it is not valid YAML") from None
        return {}
    return found if isinstance(found, dict) else {}


def names_in(folder: Path, *, strict: bool = False) -> frozenset[str]:
    with suppress(*(() if strict else (OSError,))), unless_absent(folder):
        return frozenset(os.listdir(folder))  # noqa: PTH208 - only the names are needed
    return frozenset()


def first_of(folder: Path, names: Iterable[str]) -> Path | None:
    return next((folder / name for name in names if os.path.lexists(folder / name)), None)


def joined_path(folder: Path, relative: str) -> Path:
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
        return {one.name: as_text(one.value) for one in read_front_matter(text_at(self.path)).entries}

    @cached_property
    def title(self) -> str | None:
        """The page's title, or "" if it has none.

        None if the page is unreadable or has a restricted audience, so other pages must not show its title.
        """
        found = self.shared()
        if found is None:
            return None
        return (
            found.stated_title
            or leading_heading(without_comments(found.text or ""))[1]
            or found.heading
            or ""
        )

    def shared(self) -> ParsedContent | None:
        """Parse the page so that other pages can quote it. Return None if it is unreadable or restricted."""
        try:
            found = capture_file(self.path)
        except DomainError:
            return None
        return found if found.audience in (None, "public") and found.circle is None else None
