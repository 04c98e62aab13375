"""Drawings and canvases of note programs, and the files that they show.

pkn does not render these files. It needs their contents only to keep a private drawing's pictures back.
"""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.fields.front_matter import FrontMatter
from pknd.formats.capture.notes.org_attachments import attached_files
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.links import possible_links
from pknd.formats.capture.syntax.org import ORG

CANVAS_SUFFIXES = (".canvas", ".excalidraw", ".edn")
"""Suffixes of Obsidian's canvases, Excalidraw's own files and Logseq's whiteboards."""
MARKDOWN_DRAWING_SUFFIX = ".excalidraw.md"
_DRAWING_FIELDS = ("excalidraw-plugin", "tldraw-file")
_STRING = lazy_pattern(
    r'(?P<file_key>"(?:file|background)"\s*+:\s*+|:src\s++)?"(?P<string>(?>[^"\\]|\\.)*+)"?', re.DOTALL
)
_RENDERING_SUFFIXES = tuple(f"{theme}.{kind}" for theme in ("", ".light", ".dark") for kind in ("svg", "png"))
"""Endings of the pictures that Obsidian's Excalidraw plugin saves beside a drawing."""


def is_markdown_drawing(name: str, front_matter: FrontMatter) -> bool:
    """Tell whether a Markdown file is a drawing, which notes embed like a picture."""
    has_field = any(entry.name in _DRAWING_FIELDS for entry in front_matter.entries)
    return has_field or name.lower().endswith(MARKDOWN_DRAWING_SUFFIX)


def is_canvas(name: str) -> bool:
    return name.lower().endswith(CANVAS_SUFFIXES)


def shown_files(path: Path, text: str, *, is_drawing: bool) -> tuple[str, ...]:
    """List, as links, the files that a file shows without a link in Markdown. Blocking.

    A drawing and the pictures that were rendered from it show each other. An Org note shows its attachments.
    """
    if path.name.lower().endswith(".org"):
        return tuple(attached_files(path, without_comments(text, ORG)))
    links = list(_canvas_links(text)) if is_canvas(path.name) else []
    siblings = []
    name = path.name.removesuffix(".md")
    if is_drawing or name.endswith(".excalidraw"):
        stems = dict.fromkeys((name, name.removesuffix(".excalidraw")))
        siblings = [stem + suffix for stem in stems for suffix in _RENDERING_SUFFIXES]
    elif ".excalidraw." in name and name.endswith(_RENDERING_SUFFIXES):
        stem = name.rpartition(".excalidraw.")[0]
        siblings = [stem + MARKDOWN_DRAWING_SUFFIX, f"{stem}.excalidraw"]
    for sibling in siblings:
        with suppress(OSError):  # The name is too long.
            if path.with_name(sibling).is_file():
                links.append(f"[[./{sibling}]]")
    return tuple(dict.fromkeys(links))


def _canvas_links(text: str) -> Iterator[str]:
    # The strings are read one by one, so that a cut or half-written file still names its pictures.
    for match in _STRING.finditer(text):
        # An unclosed string ends with the file.
        try:
            string = json.loads(f'"{match["string"]}"', strict=False)
        except ValueError:
            continue
        if match["file_key"]:
            yield f"[[{string}]]"
        else:
            yield from possible_links(string)
