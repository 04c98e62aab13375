"""The folder from which Zensical builds: the pages, and the files that they link."""

from __future__ import annotations

import shutil
from collections.abc import Collection, Mapping
from pathlib import Path

from tools.docs.website.pages import Page

_KEPT_AS_THEY_ARE = (".md", ".png", ".svg", ".jpg", ".json")
_UNSEARCHED = "---\nsearch:\n  exclude: true\n---\n"


def source_path(path: str) -> str:
    """Return a file's path among the sources. Text that a browser would download gets a page."""
    if path.endswith(_KEPT_AS_THEY_ARE):
        return path
    return f"{path}.md"


def write_sources(root: Path, pages: Mapping[str, Page], listed: Collection[str], folder: Path) -> None:
    """Fill `folder`. The search covers the files in `listed`."""
    linked = {link.target for page in pages.values() for link in page.links()}
    for path in {*pages, *linked}:
        original = root / path
        source = folder / source_path(path)
        source.parent.mkdir(parents=True, exist_ok=True)
        if source.name == original.name:
            shutil.copyfile(original, source)
            continue
        front_matter = "" if path in listed else _UNSEARCHED
        language = original.suffix.removeprefix(".")
        text = original.read_text("utf-8")
        source.write_text(f"{front_matter}# {original.name}\n\n`````{language}\n{text}`````\n", "utf-8")
