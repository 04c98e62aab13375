"""The settings by which a Quarto project holds pages back: its lists of drafts, and `_metadata.yml`."""

import os
from functools import lru_cache
from pathlib import Path

from pkn_protocol.values import value_class
from pkn_system import presence
from pknd.formats.capture.fields.audience import has_privacy_marker
from pknd.formats.capture.fields.parsing import Value
from pknd.formats.capture.fields.yaml_loading import BadYaml, load_yaml
from pknd.formats.capture.files.rule_files import read_rule_file, simplify_wildcards
from pknd.formats.capture.files.unreadable import libraries_for, read_error

_PROJECT_FILES = ("_quarto.yml", "_quarto.yaml")
_FOLDER_FILES = ("_metadata.yml", "_metadata.yaml")


@value_class
class QuartoProject:
    """A folder with `_quarto.yml`. Its methods block, and raise OSError if settings cannot be read."""

    settings_path: Path

    def draft_reason(self, path: Path) -> str | None:
        """Say why the project does not publish a file, or return None if it does."""
        with libraries_for(self.settings_path):
            from wcmatch import glob

        relative = path.relative_to(self.settings_path.parent)
        settings = _read_settings(self.settings_path)
        patterns = [
            *(pattern for kind in ("website", "book") for pattern in _strings(settings, kind, "drafts")),
            *(pattern[1:] for pattern in _strings(settings, "project", "render") if pattern[:1] == "!"),
        ]
        patterns = [
            simplify_wildcards(pattern.removeprefix("./").strip("/"), self.settings_path)
            for pattern in patterns
        ]
        flags = glob.GLOBSTAR | glob.IGNORECASE | glob.FORCEUNIX
        for part in (relative, *relative.parents[:-1]) if patterns else ():
            if glob.globmatch(part.as_posix(), patterns, flags=flags, limit=0):
                return f"{self.settings_path.name} does not publish it"
        for folder in path.parents[: len(relative.parts)]:
            for name in _FOLDER_FILES:
                draft = _read_settings(folder / name).get("draft")
                if isinstance(draft, str) and has_privacy_marker({"draft": draft}):
                    return f"{name} in the folder {folder.name} says that it is a draft"
        return None

    def place_of_source(self, path: Path) -> Path:
        """Return the path that a file in the project's output folder would have among the sources."""
        top = self.settings_path.parent
        settings = _read_settings(self.settings_path)
        for name in (*_strings(settings, "project", "output-dir"), "_site", "_book"):
            if path.is_relative_to(top / name):
                return top / path.relative_to(top / name)
        return path


def find_quarto_project(path: Path) -> QuartoProject | None:
    """Find the nearest Quarto project above a file. Blocking."""
    # An import asks for every file, and strings are several times faster than paths.
    folder = str(path)
    while os.sep in folder:
        folder = folder.rpartition(os.sep)[0]
        for name in _PROJECT_FILES:
            if presence.exists(folder + os.sep + name):
                return QuartoProject(Path(folder + os.sep + name))
    return None


def _read_settings(path: Path) -> dict[str, Value]:
    settings = _parse_settings(read_rule_file(path) or "")
    if isinstance(settings, str):
        raise read_error(path, settings)
    return settings


@lru_cache(maxsize=16)
def _parse_settings(text: str) -> dict[str, Value] | str:
    """Return the settings, or why they cannot be read. An error would not be cached."""
    try:
        settings = load_yaml(text)
    except BadYaml as error:
        return str(error)
    return settings if isinstance(settings, dict) else {}


def _strings(settings: dict[str, Value], section: str, key: str) -> list[str]:
    fields = settings.get(section)
    value = fields.get(key) if isinstance(fields, dict) else None
    return [text for text in (value if isinstance(value, list) else [value]) if isinstance(text, str)]
