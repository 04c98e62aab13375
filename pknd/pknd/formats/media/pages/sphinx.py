"""What Sphinx adds to reStructuredText: tables of contents, and links by roles."""

from __future__ import annotations

import os
import re
from pathlib import Path

from pknd.formats.capture.syntax.html_markdown import Element
from pknd.formats.media.pages.labels import Labels, label_key
from pknd.formats.media.pages.tidying import become, href, tidied

_TOCTREE = re.compile(r"(?m)^( *)\.\. toctree::.*\n((?>\1 +.*\n?| *\n)*+)")
_INCLUDE = re.compile(r"(?m)^( *)\.\. (?:literal)?include:: +([^<\s].*)\n(?>\1 +:.*\n)*+")
_FROM_FILE = re.compile(
    r"(?m)^( *)\.\. (?:csv-table|raw)::.*\n(?:\1 +:.*\n)*?\1 +:file: +(.+)\n(?>\1 +:.*\n)*+"
)
_TITLED = re.compile(r"(?s)(.*?)\s*<([^<>]+)>")
_PROSE = frozenset({"term", "abbr", "guilabel", "menuselection", "dfn"})


def prepared(source: str, path: Path, project: Path) -> str:
    """Write tables of contents and included files as links. pandoc would run them together, or drop them."""

    def listed(tree: re.Match[str]) -> str:
        lines = [line.strip() for line in tree[2].splitlines()]
        entries = [one for one in lines if one and not one.startswith(":") and one != "self"]
        names = [name for one in entries for name in _matching(one, path, project)]
        return "".join(f"{tree[1]}* :doc:`{name}`\n" for name in names) + "\n"

    text = _TOCTREE.sub(listed, source + "\n")
    for included in (_INCLUDE, _FROM_FILE):
        text = included.sub(r"\1See :download:`\2`.\n\n", text)
    return text


def _matching(entry: str, path: Path, project: Path) -> list[str]:
    if "*" not in entry or ".." in entry or "<" in entry:
        return [entry]
    # Python refuses two stars within a name.
    pattern = re.sub(r"\*{2,}(?!/)|(?<=[^/])\*{2,}", "*", entry.strip("/"))
    found = sorted((project if entry.startswith("/") else path.parent).glob(pattern + path.suffix))
    return [Path(os.path.relpath(one, path.parent)).as_posix() for one in found if one != path]


def linked(root: Element, path: Path, project: Path, labels: Labels) -> Element:
    def file(name: str) -> Path:
        return Path(
            os.path.normpath(project / name.lstrip("/") if name.startswith("/") else path.parent / name)
        )

    for one in root.xpath("//code[@role]"):
        role, text = one.get("role").rpartition(":")[2], " ".join("".join(one.itertext()).split())
        titled = _TITLED.fullmatch(text)
        words, name = (titled[1], titled[2]) if titled else ("", text)
        if role == "doc" and "://" in name:
            become(one, "a", words or name, href=name)
        elif role == "doc":
            target = file(name.removesuffix(path.suffix) + path.suffix)
            become(one, "a", words or labels.titles.get(target, name), href=href(target, path))
        elif role == "download":
            become(one, "a", words or name, href=href(file(name), path))
        elif role in ("ref", "numref", "any") and (label := labels.by_name.get(label_key(name))):
            become(one, "a", words or label.title or name, href=href(label.path, path, label.anchor))
        elif role in ("pep", "rfc"):
            become(one, "span", words or f"{role.upper()} {name}")
        else:
            short = name.rpartition(".")[2] if name.startswith("~") else name.lstrip("!")
            become(one, "span" if role in (*_PROSE, "ref") else "code", words or short)
    for picture in root.xpath("//img[starts-with(@src, '/')]"):
        picture.set("src", href(file(picture.get("src")), path))
    return tidied(root)
