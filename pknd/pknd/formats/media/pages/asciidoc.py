"""What pandoc leaves of AsciiDoc: conditions, included files, and links between files."""

from __future__ import annotations

import re
from pathlib import Path
from urllib.parse import quote, unquote

from pknd.formats.capture.syntax.html_markdown import Element
from pknd.formats.media.pages.labels import Labels, label_key
from pknd.formats.media.pages.tidying import MARKDOWN, become, href, tidied

_CONDITION = re.compile(r"(ifdef|ifndef|ifeval|endif)::([^\[]*)\[(.*)\]\s*")
_ATTRIBUTE = re.compile(r":(!?)([\w-]+)(!?):\s*(.*)")
_INCLUDE = re.compile(r"include::([^\[]+)\[.*\]\s*")
_PICTURE = re.compile(r"(?<!\w)(image::?+)(?![/:\s]|\w+://)(?=[^\[\s]+\[)")
_FENCE = re.compile(r"-{4,}|\.{4,}|/{4,}")
_HEADING = re.compile(r"={1,5} +\S")
_INCLUDED = "pkn-included/"


def prepared(source: str, unconverted: list[str]) -> str:
    """Settle conditions and includes, on which pandoc fails in its sandbox."""
    values: dict[str, str] = {}
    conditions: list[bool] = []
    lines: list[str] = []
    fence = ""

    def filled(text: str) -> str:
        return re.sub(r"\{([\w-]+)\}", lambda name: values.get(name[1], name[0]), text)[:1000]

    for written in source.split("\n"):
        line = written
        if found := _CONDITION.fullmatch(line):
            defined = [name in values for name in re.split("[,+]", found[2])]
            holds = (all if "+" in found[2] else any)(defined) != (found[1] == "ifndef")
            if found[1] == "endif":
                del conditions[-1:]
            elif found[1] == "ifeval":
                # Its text may be meant for other readers.
                unconverted.append("ifeval")
                conditions.append(False)
            elif not found[3]:
                conditions.append(holds)
            if found[1] in ("endif", "ifeval") or not (found[3] and holds):
                continue
            line = found[3]
        if not all(conditions):
            continue
        if _FENCE.fullmatch(line) and fence in ("", line):
            fence = "" if fence else line
        elif found := _INCLUDE.fullmatch(line):
            name = filled(found[1])
            line = f"({name})" if fence else f"\nlink:{_INCLUDED}{quote(name)}[included]\n"
        elif not fence and (found := _ATTRIBUTE.fullmatch(line)):
            values[found[2]] = filled(found[4])
            if found[1] or found[3]:
                del values[found[2]]
        elif not fence:
            if folder := values.get("imagesdir"):
                line = _PICTURE.sub(lambda start: f"{start[1]}{folder}/", line)
            # pandoc leaves a document's title out, and moves the other headings up.
            line = f"={line}" if _HEADING.match(line) else line
        lines.append(line)
    return "\n".join(lines) + "\n"


def linked(root: Element, path: Path, labels: Labels) -> Element:
    for link in root.xpath("//a[@href]"):
        address, words = unquote(link.get("href")), "".join(link.itertext())
        if address.startswith(_INCLUDED):
            name = re.sub(r"[\[\]|]", "", address.removeprefix(_INCLUDED).rpartition("$")[2])
            become(link, MARKDOWN, text=f"![[{name if name.startswith('../') else './' + name}]]")
        elif "cross-reference" in link.get("class", ""):
            name, has_anchor, anchor = address.removeprefix("#").partition("#")
            is_file = has_anchor or name.endswith(path.suffix)
            wanted = label_key(anchor if is_file else name)
            label = labels.by_name.get(wanted) or labels.by_name.get(wanted.rpartition("_")[0])
            if is_file:
                # Antora writes a module before the file.
                target = path.parent / (name.rpartition(":")[2].removesuffix(path.suffix) + path.suffix)
                title, anchor = labels.titles.get(target, ""), label.anchor if label else anchor
            elif label is not None:
                target, title, anchor = label.path, label.title, label.anchor
            else:
                continue
            is_bare = words in ("", address.removeprefix("#"))
            become(link, "a", title or words if is_bare else words, href=href(target, path, anchor))
    for picture in root.xpath("//img[starts-with(@src, ':')]"):
        # pandoc reads `image::` right below a line of text as `image:`.
        picture.set("src", picture.get("src")[1:])
    return tidied(root)
