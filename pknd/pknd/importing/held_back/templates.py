"""Recognition of templates: files whose copies are meant to be filled in, and then are ordinary notes."""

import json
import os
import re
from pathlib import Path

from pknd.items.sources.file_hashes import read_file_head

_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[^\W\d_A-Z]+")
"""Matches the words of a name, also those of "DailyTemplate" and "99_templates"."""
_OBSIDIAN_SETTINGS = (
    ("templates.json", "folder"),
    ("daily-notes.json", "template"),
    ("zk-prefixer.json", "template"),
    ("plugins/templater-obsidian/data.json", "templates_folder"),
)
"""Files in `.obsidian`, each with the key that names a template or a folder of templates."""


class TemplateFinder:
    """Finder of templates, by their names and by the settings of their Obsidian vault. Blocking."""

    def __init__(self) -> None:
        self._configured_by_folder: dict[Path, tuple[Path, ...]] = {}

    def is_template(self, path: Path) -> bool:
        """Tell whether a path is a template, or a folder of templates."""
        if _has_word(path.name, "template", "templates"):
            return True
        if path.suffix and _has_word(path.parent.name, "templates"):
            return True
        return any(map(path.is_relative_to, self._configured_paths(path.parent)))

    def _configured_paths(self, folder: Path) -> tuple[Path, ...]:
        """List the templates and their folders that the vault around `folder` names."""
        if folder not in self._configured_by_folder:
            paths: tuple[Path, ...] = ()
            if os.path.isdir(folder / ".obsidian"):  # noqa: PTH112
                paths = _read_obsidian_settings(folder)
            elif folder != folder.parent:
                paths = self._configured_paths(folder.parent)
            self._configured_by_folder[folder] = paths
        return self._configured_by_folder[folder]


def _has_word(name: str, *words: str) -> bool:
    return "template" in name.lower() and any(word.lower() in words for word in _WORD.findall(name))


def _read_obsidian_settings(vault: Path) -> tuple[Path, ...]:
    paths: list[Path] = []
    for name, key in _OBSIDIAN_SETTINGS:
        try:
            settings = json.loads(read_file_head(vault / ".obsidian" / name))
        except ValueError, RecursionError:
            # Without the setting more files wait, and none goes out.
            continue
        value = settings.get(key) if isinstance(settings, dict) else None
        if isinstance(value, str) and (path := vault / value.strip("/")) != vault:
            # Obsidian leaves out a note's suffix.
            paths += [path, Path(f"{path}.md")]
    return tuple(paths)
