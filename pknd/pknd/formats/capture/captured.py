"""What a capture module hands on: an item's content, before it is analysed and signed."""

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
    """A source that cannot be captured."""


class ItemKind(StrEnum):
    NOTE = "note"
    PAGE = "page"
    BOOKMARK = "bookmark"
    QUESTION = "question"
    FILE = "file"


@value_class
class Captured:
    """One item's content.

    `title` is what it is called; `stated_title` is what its front matter calls it, `heading` the text's (of a
    page its title), None where there is none. `text` is what is analysed (None: nothing to read in it),
    `excerpt` what is shown of it where that is not its own first lines; `data` the payload's bytes, None
    where `path` names a file that is referenced in place or where there is no payload. `links` are hrefs as
    written, `aliases` other names under which notes link to it. `is_copied`: the file at `path` will not
    stay, so its bytes are copied. `audience_reason` says in words why the text itself narrows its `audience`,
    `warnings` are for the user. `circle` is the audience that the text names, where that may be a circle or a
    person; until that is known the text is private.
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
    """Tells the user why a document gave no text, or only a part."""
    hidden_links: tuple[str, ...] = ()
    """Hrefs that stand only in hidden comments. `text` and `data` still have these comments."""


def first_line(text: str, *, strip: str = "") -> str:
    """The first line that says something, without `strip` at its ends; empty where there is none. What opens
    or closes front matter, or is a rule, is no title."""
    lines = (line.strip().strip(strip + " ") for line in text.splitlines())
    return next((line for line in lines if line and line not in FENCES), "")
