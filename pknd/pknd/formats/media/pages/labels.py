"""The labels of a Sphinx or AsciiDoc project, by which its files link to each other."""

from __future__ import annotations

import re
from itertools import islice
from pathlib import Path

from pkn_protocol.values import value_class
from pknd.formats.capture.files.regular_files import NotRegular, open_regular

_MAX_FILES = 20_000
_MAX_FILE_BYTES = 1024 * 1024
_MAX_FOLDER_LEVELS = 8
_RST_TITLE = r"(?:[!-/:-@\[-`{-~]{2,}\n)? ?(?P<title>\S.*)\n(?P<line>[!-/:-@\[-`{-~])(?P=line)+ *$"
_RST_LABEL = re.compile(rf"(?m)^ *\.\. _`?(?P<name>[^:`\n]+)`?: *$(?=(?>\s+\.\. _.*)*+\s*{_RST_TITLE}|)")
_ADOC_TITLE = r"=+ +(?P<title>.*)"
_ADOC_LABEL = re.compile(
    rf"""(?m)\[(?:\[|#|id=["']?)(?P<name>[\w:{{}}-]+)[^\]\n]*\]+(?=\s*^{_ADOC_TITLE}|)"""
)
_RST_FIRST, _ADOC_FIRST = re.compile(f"(?m)^{_RST_TITLE}"), re.compile(f"(?m)^{_ADOC_TITLE}")


@value_class
class Label:
    """A place in a file. `title` is the heading there, if any."""

    path: Path
    title: str
    anchor: str


@value_class
class Labels:
    by_name: dict[str, Label]
    titles: dict[Path, str]


def project_of(folder: Path, suffix: str) -> Path:
    """Find the top of the project in which a folder lies."""
    above = [folder, *folder.parents][:_MAX_FOLDER_LEVELS]
    for one in above:
        if (one / "conf.py").is_file() or (one / "antora.yml").is_file():
            return one
    for one in above[1:]:
        if next(one.glob(f"*{suffix}"), None) is None:
            break
        folder = one
    return folder


def labels_below(project: Path, suffix: str) -> Labels:
    label, first = (_RST_LABEL, _RST_FIRST) if suffix.lower().startswith(".r") else (_ADOC_LABEL, _ADOC_FIRST)
    found = Labels({}, {})
    for path in sorted(islice(project.rglob(f"*{suffix}"), _MAX_FILES)):
        try:
            with open_regular(path) as file:
                text = file.read(_MAX_FILE_BYTES).decode("utf-8", "replace").replace("\r\n", "\n")
        except (OSError, NotRegular):
            continue
        if title := first.search(text):
            found.titles[path] = _plain(title["title"])
        for one in label.finditer(text):
            words = _plain(one["title"] or "")
            found.by_name.setdefault(label_key(one["name"]), Label(path, words, words or one["name"]))
    return found


def label_key(name: str) -> str:
    """Reduce a label to what all its spellings share. Modular AsciiDoc appends a context."""
    return " ".join(name.casefold().removesuffix("_{context}").split())


def _plain(title: str) -> str:
    return re.sub(r":[\w:-]+:(?=`)|[`*]", "", title).strip()
