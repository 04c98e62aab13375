"""Size-limited reading of a site's configuration and pages. An unreadable file counts as empty."""

from __future__ import annotations

import os
from collections.abc import Iterable
from functools import cached_property
from pathlib import Path

import yaml

from pknd.base.errors import DomainError
from pknd.formats.capture.captured import REFERENCE_ABOVE_BYTES, Captured
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.fields.parsing import Value
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.encodings import decode_other
from pknd.formats.capture.syntax.headings import leading_heading


def text_at(path: Path, most_bytes: int = REFERENCE_ABOVE_BYTES) -> str:
    """Read the beginning of a text file. A symbolic link is not followed."""
    try:
        if path.is_symlink():
            return ""
        with open_regular(path) as file:
            data = file.read(most_bytes)
    except (OSError, ValueError):
        return ""
    try:
        text = data.decode("utf-8-sig")
    except UnicodeDecodeError:
        text = (decode_other(data) or (data.decode("utf-8-sig", "replace"), ""))[0]
    return text.replace("\r\n", "\n")


def settings_at(path: Path) -> dict[str, Value]:
    """Read a YAML or JSON mapping. All values are strings, and tags such as `!ENV` have no effect."""
    try:
        # Tabs indent JSON, and YAML refuses them.
        found = yaml.load(text_at(path).expandtabs(2), yaml.BaseLoader)  # noqa: S506 - it makes no objects
    except (yaml.YAMLError, RecursionError):
        return {}
    return found if isinstance(found, dict) else {}


def names_in(folder: Path) -> frozenset[str]:
    try:
        return frozenset(os.listdir(folder))  # noqa: PTH208 - only the names are needed
    except OSError:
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


class Page:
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

    def shared(self) -> Captured | None:
        """Parse the page so that other pages can quote it. Return None if it is unreadable or restricted."""
        try:
            found = capture_file(self.path)
        except DomainError:
            return None
        return found if found.audience in (None, "public") and found.circle is None else None
