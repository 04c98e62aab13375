"""A table of contents, such as that of a GitBook or mdBook, and the order and titles that it gives a tree."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Container, Iterator, Mapping, Sequence
from typing import NamedTuple

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import TITLE_BYTES
from pkn_protocol.records.paths import TOP, UNFIT, path_problem, trail, typed_path
from pknd.formats.capture.syntax.entities import unescape
from pknd.library.editing.ranks import EntryKey
from pknd.storage.store.records.places import FRONT_PAGE_NAMES

_MAX_LINE_CHARS = 2000
_HEADING_LEVELS = 6
_MAX_INDENT = 128
_HEADING = re.compile(r"(#{1,6}) (.*)")
_BULLET = re.compile(r"(?:[-*+]|[0-9]+[.)]) +")
_LINK = re.compile(r"\[(.*)\]\((?:<([^>]*)>|(\S*))(?: +\"[^\"]*\")?\)")
_MARKUP = re.compile(r"\\(\W|_)|</?a\b[^<>]*>|\*\*|`")


class OutlineEntry(NamedTuple):
    """A line of the contents. It contains the following lines of greater `depth`."""

    depth: int
    label: str
    href: str = ""
    item: Cid | None = None


class Spot(NamedTuple):
    """The place of an item in a tree."""

    folder: str
    is_front: bool


def read_chapters(text: str) -> Iterator[OutlineEntry]:
    """Read the headings, list entries and links of a `SUMMARY.md`."""
    is_first = True
    shown = "".join(part.partition("-->")[2] for part in f"-->{text}".split("<!--"))
    for line in shown.expandtabs(4).splitlines():
        words = line[:_MAX_LINE_CHARS].strip()
        depth, bullet = min(len(line) - len(line.lstrip()), _MAX_INDENT), _BULLET.match(words)
        words = words[bullet.end() :] if bullet else words
        if heading := _HEADING.match(words):
            # The first heading is the title of the contents themselves.
            if not (is_first and heading[1] == "#"):
                yield OutlineEntry(len(heading[1]) - _HEADING_LEVELS - 1, plain_label(heading[2]))
        elif link := _LINK.match(words):
            yield OutlineEntry(depth, plain_label(link[1]), link[2] or link[3] or "")
        elif bullet:
            yield OutlineEntry(depth, plain_label(words))
        else:
            continue
        is_first = False


def orders(chapters: Sequence[OutlineEntry], spots: Mapping[Cid, Spot]) -> dict[str, list[EntryKey]]:
    """List the items and subfolders of each folder in the order of their first mention."""
    found: dict[str, dict[EntryKey, None]] = {}
    for one in chapters:
        if one.item is not None and (spot := spots.get(one.item)):
            way = trail(spot.folder)
            children: list[EntryKey] = [*way[1:], *(() if spot.is_front else (one.item,))]
            for parent, child in zip(way, children, strict=False):
                found.setdefault(parent, {})[child] = None
    return {parent: list(children) for parent, children in found.items()}


def titles(chapters: Sequence[OutlineEntry], spots: Mapping[Cid, Spot]) -> dict[str, str]:
    """Title folders by the outermost line that contains just their pages, else by their front page's line."""
    own = [None if one.item is None else spots.get(one.item) for one in chapters]
    totals = Counter(path for spot in own if spot for path in trail(spot.folder))
    found: dict[str, str] = {}
    for at, (one, spot) in enumerate(zip(chapters, own, strict=True)):
        end = next((to for to in range(at + 1, len(own)) if chapters[to].depth <= one.depth), len(own))
        inner = [other.folder for other in own[at + 1 : end] if other]
        counts = Counter(path for folder in inner for path in trail(folder))
        whole = [path for path, count in counts.items() if count == len(inner) == totals[path]]
        if spot and spot.is_front:
            # "Home" tells the page's role, and nothing about its folder.
            found.setdefault(spot.folder, "" if one.label.casefold() in FRONT_PAGE_NAMES else one.label)
        elif free := [path for path in whole if path != TOP and path not in found]:
            found[free[0]] = one.label
    return {path: label for path, label in found.items() if path != TOP and label}


def section_folders(
    chapters: Sequence[OutlineEntry], spots: Mapping[Cid, Spot], new: Container[Cid]
) -> dict[Cid, str]:
    """Choose folders for the `new` pages of a wiki whose files lie in one folder, by the lines above them.

    A section that has pages already keeps their folder, wherever people have put it.
    """
    own = [None if one.item is None else spots.get(one.item) for one in chapters]
    listed = sum(spot is not None and not spot.is_front for spot in own)
    found: dict[Cid, str] = {}
    above: list[tuple[int, str]] = []  # The end of each open section, and its folder.
    top = next(
        (spot.folder for one, spot in zip(chapters, own, strict=True) if spot and one.item in new), TOP
    )
    for at, (one, spot) in enumerate(zip(chapters, own, strict=True)):
        above = [section for section in above if section[0] > at]
        end = next((to for to in range(at + 1, len(own)) if chapters[to].depth <= one.depth), len(own))
        inner = [
            (chapters[to].item, page) for to in range(at, end) if (page := own[to]) and not page.is_front
        ]
        if one.label and (2 if spot else 0) < len(inner) < listed:
            earlier = [page.folder for item, page in inner if item not in new]
            path = typed_path(
                f"{above[-1][1] if above else top}/{UNFIT.sub('-', one.label.replace('/', '-'))}"
            )
            if earlier:
                above.append((end, min(earlier, key=len)))
            elif path_problem(path) is None:
                above.append((end, path))
        if above and spot and not spot.is_front and one.item is not None and one.item in new:
            found[one.item] = above[-1][1]
    return {item: path for item, path in found.items() if path != spots[item].folder}


def plain_label(label: str) -> str:
    words = " ".join(unescape(_MARKUP.sub(r"\1", label)).split())
    return words.encode(errors="replace")[:TITLE_BYTES].decode(errors="ignore")
