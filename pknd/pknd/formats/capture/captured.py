"""Result of parsing a file or text: an item's content before it is analysed and signed."""

from __future__ import annotations

from dataclasses import field
from enum import StrEnum
from pathlib import Path

from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.lines import FENCES

# Text beyond this is stored whole but not read for the sketch: a sketch holds 1,024 stems at most, and a
# text of 4 MiB has long since shown them.
ANALYSED_TEXT_BYTES = 4 * 1024 * 1024
# Own files above this stay where they lie and are referenced (DESIGN: own files are not held twice).
REFERENCE_ABOVE_BYTES = 1024 * 1024


class CaptureError(DomainError):
    """Error for a file or text that cannot be read as an item."""


class ItemKind(StrEnum):
    NOTE = "note"
    PAGE = "page"
    BOOKMARK = "bookmark"
    QUESTION = "question"
    FILE = "file"


@value_class
class Captured:
    """Parsed content and metadata of one file or text, ready to be published.

    `title` is the chosen title. `stated_title` is the front matter's, and `heading` the first heading.
    `text` is what gets indexed, if anything. `excerpt` replaces it as the source of the excerpt.
    `data` has the content's bytes, unless they are in the file `path` or there is no content.
    `is_copied` means that the file is temporary, so its bytes must be copied into the store.
    `links` are hrefs as written. `aliases` are other names by which notes link to it.
    `audience` is a limit that the text itself sets, and `audience_reason` explains it to the user.
    `circle` is the name of a circle or person that the text gives. It stays private until that is resolved.
    """

    kind: ItemKind
    title: str
    media_type: str
    text: str | None = None
    excerpt: str | None = None
    data: bytes | None = None
    path: Path | None = None
    is_copied: bool = False
    size: int = 0
    name: str | None = None
    tags: tuple[str, ...] = ()
    lang: str | None = None
    audience: str | None = None
    dated: int | None = None
    url: str | None = None
    links: tuple[str, ...] = ()
    stated_title: str | None = None
    heading: str | None = None
    aliases: tuple[str, ...] = ()
    audience_reason: str = ""
    warnings: tuple[str, ...] = field(default=())
    circle: str | None = None
    missing_text: str | None = None
    """Explanation for the user of why a document gave no text, or only a part."""
    hidden_links: tuple[str, ...] = ()
    """Hrefs that occur only in hidden comments. `text` and `data` still contain those comments."""


def first_line(text: str, *, strip: str = "") -> str:
    """Return the first line that is not blank or a `---` fence, with `strip` removed from its ends."""
    lines = (line.strip().strip(strip + " ") for line in text.splitlines())
    return next((line for line in lines if line and line not in FENCES), "")
