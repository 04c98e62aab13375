"""Folders and files that programs make and nobody wrote: packages, caches, builds, trash, leftovers."""

from __future__ import annotations

import re
from collections.abc import Set as AbstractSet
from fnmatch import fnmatchcase

NEVER_TAKEN = frozenset(
    {
        *(".git", ".hg", ".svn", ".jj", ".bzr"),
        *(".gitignore", ".pknignore", ".gitkeep", ".gitattributes", ".gitmodules"),
        *(".DS_Store", ".localized", "Thumbs.db", "ehthumbs.db", "desktop.ini", "Icon\r"),
        *(".directory", ".nomedia", ".stfolder", ".stignore", ".pkn-export.json"),
    }
)
"""The innards of version control, and what file managers and exports leave behind: not worth a word."""

_FOLDERS = {
    "node_modules": "installed packages",
    "bower_components": "installed packages",
    "__pycache__": "a cache",
    "__MACOSX": "metadata of an archive",
    ".trash": "trash",
    ".Trash": "trash",
    ".Trashes": "trash",
    "$RECYCLE.BIN": "trash",
    "#recycle": "trash",
    "@Recycle": "trash",
    "@eaDir": "a cache",
    ".stversions": "old versions",
    "lost+found": "trash",
    "System Volume Information": "system data",
}
_TRASH_OF_A_VOLUME = re.compile(r"\.Trash-[0-9]+")

_BUILDS = {
    "target": ("Cargo.toml", "pom.xml", "build.sbt"),
    "build": (
        *("build.gradle", "build.gradle.kts", "CMakeLists.txt", "setup.py", "pyproject.toml"),
        *("package.json", "pubspec.yaml", "meson.build"),
    ),
    "dist": ("package.json", "pyproject.toml", "setup.py", "*.cabal"),
    "out": ("package.json", "*.iml"),
    "bin": ("*.csproj", "*.fsproj", "*.vbproj"),
    "obj": ("*.csproj", "*.fsproj", "*.vbproj"),
    "vendor": ("composer.json", "go.mod", "Gemfile"),
    "Pods": ("Podfile",),
    "coverage": ("package.json",),
    "site": ("mkdocs.yml", "mkdocs.yaml"),
    "_site": ("_config.yml", "_config.yaml", ".eleventy.js", "eleventy.config.js"),
    "public": (
        *("hugo.toml", "hugo.yaml", "hugo.json", ".hugo_build.lock", "quartz.config.ts"),
        *("gatsby-config.js", "gatsby-config.ts"),
    ),
    "_build": ("conf.py", "mix.exs", "dune-project"),
    "deps": ("mix.exs",),
    "_book": ("book.json", "_bookdown.yml", "_quarto.yml"),
    "book": ("book.toml",),
}
"""Folders that hold what a program built, where one of these files lies beside them: a folder of notes may
have any of these names."""
_LOGSEQ = {"bak": "old versions", ".recycle": "trash"}

# CACHEDIR.TAG: the Cache Directory Tagging Specification; Cargo, pytest, restic and others write it.
_MARKS = {"CACHEDIR.TAG": "a cache", "pyvenv.cfg": "installed packages", "conda-meta": "installed packages"}

_UNFINISHED = (".crdownload", ".partial", ".part")
_IN_THE_CLOUD = (".icloud", ".nextcloud", ".owncloud")
_VIM_TEST = "4913"
"""Vim makes a file of this name to see whether it can write in a folder."""
# Syncthing; Dropbox and Nextcloud; older ownCloud.
_CONFLICT = re.compile(r"\.sync-conflict-\d{8}-\d{6}|\([^()]*conflicted copy[^()]*\)|_conflict-\d{8}-\d{6}")


def clutter_folder(name: str, beside: AbstractSet[str]) -> str | None:
    """Say why a folder is clutter by its name and by the names `beside` it."""
    if name in _FOLDERS:
        return _FOLDERS[name]
    if _TRASH_OF_A_VOLUME.fullmatch(name):
        return "trash"
    if name in _LOGSEQ and "config.edn" in beside:
        return _LOGSEQ[name]
    if name.endswith(".egg-info") and beside & {"setup.py", "pyproject.toml", "setup.cfg"}:
        return "built files"
    for project in _BUILDS.get(name, ()):
        if project in beside or ("*" in project and any(fnmatchcase(one, project) for one in beside)):
            return f"built files, by {project} beside it"
    return None


def clutter_by_content(names: AbstractSet[str]) -> str | None:
    """Say why a folder is clutter by what lies in it."""
    return next((reason for mark, reason in _MARKS.items() if mark in names), None)


def clutter_file(name: str) -> str | None:
    """Say why a file is clutter."""
    if name.startswith(("~$", ".~lock.")):
        return "a lock file"
    if name.endswith(("~", ".swp", ".swo")) or (name.startswith("#") and name.endswith("#")):
        return "an editor's backup"
    if name.startswith("._"):
        return "metadata of macOS"
    if name.endswith(_UNFINISHED):
        return "an unfinished download"
    if name.endswith(_IN_THE_CLOUD):
        return "a placeholder for a file in the cloud"
    if name.endswith(".tmp") or name == _VIM_TEST:
        return "a temporary file"
    return "a copy from a sync conflict" if _CONFLICT.search(name) else None
