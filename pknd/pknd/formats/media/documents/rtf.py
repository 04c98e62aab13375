"""Reader of Rich Text Format.

striprtf decodes the text, and drops all formatting. So marks are first put into the source, as characters
that no text may have. They tell afterwards what is hidden or struck out, and where cells and pictures are.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from typing import BinaryIO

from striprtf.striprtf import remove_pict_groups, rtf_to_text

from pkn_protocol.values import value_class
from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.media.documents.blocks import BULLET, COVERED, Element, element, entry_mark, write
from pknd.formats.media.documents.covers import covered_in_rtf
from pknd.formats.media.documents.extraction import Extraction, whole
from pknd.formats.media.documents.pictures import picture_name
from pknd.formats.media.facts import Hidden

_TITLE = re.compile(r"\{\\title\b ?((?:\\.|[^\\{}]){1,4000})\}")
_CREATED = re.compile(r"\\creatim\s*\\yr(\d{4})\s*\\mo(\d\d?)\s*\\dy(\d\d?)")
_CODE_PAGE = re.compile(r"\\ansicpg(\d+)")
_TOKEN = re.compile(r"\\([a-z]{1,32})(-?\d{1,10})? ?|\\[^a-z]|[{}]")
_HEADING_STYLE = re.compile(r"(?i)\\s(\d+)[^{};]{0,1000}?heading ([1-6]);")
_PICTURE = re.compile(
    r"\{\\pict\b((?>\\[a-z]+-?\d*|\{(?>[^{}]++|\{(?>[^{}]++|\{[^{}]*+\})*+\})*+\}|\s)*+)([0-9a-fA-F\s]*+)"
)
"""The settings of a picture, and its bytes."""
_EMBEDDED = re.compile(r"(?s)(?=\{\\(?:object\b|shp\b(?:(?!\\shp\b).){0,4000}?\\sn pib\}))")
"""The place of an object or a floating picture. striprtf skips both."""
_TEXT_BOX = re.compile(r"\{\\shptxt\b")
_MARK = re.compile("\ufdd2([a-z]+)([-0-9 ]*)\ufdd3")


@value_class
class _Format:
    is_hidden: bool = False
    is_deleted: bool = False
    is_struck: bool = False
    is_label: bool = False
    heading: int = 0
    depth: int = 0
    is_in_table: bool = False
    is_note: bool = False

    @property
    def look(self) -> str:
        """Name the mark for text in this format."""
        looks = {"hidden": self.is_hidden, "deleted": self.is_deleted, "label": self.is_label}
        return next(
            (name for name, applies in looks.items() if applies), "struck" if self.is_struck else "plain"
        )


def read_rtf(file: BinaryIO, found: Extraction) -> None:
    data = whole(file)
    encoding = _encoding(data[:1024].decode("latin-1"))
    # The format is ASCII, but some programs write other characters as they are.
    try:
        source = data.decode("utf-8")
    except UnicodeDecodeError:
        # Binary pictures state their length in bytes.
        source = data.decode("latin-1" if b"\\bin" in data else encoding, "replace")
    if title := _TITLE.search(source):
        found.offer_title(_plain("{" + title[1] + "}", encoding))
    if day := _CREATED.search(source):
        found.offer_date(moment_of("-".join(part.zfill(2) for part in day.groups())))
    found.covered = covered_in_rtf(source)
    pictures: list[str] = [""]

    def marked_picture(picture: re.Match[str]) -> str:
        pictures.append(_picture_name(len(pictures) - 1, picture[1], found))
        rest = picture[0] if re.search(r"\\bin[1-9]", picture[1]) else "{\\pict "
        return _mark("picture", len(pictures) - 1) + rest

    source = _EMBEDDED.sub(_mark("picture", 0), _PICTURE.sub(marked_picture, source))
    # Word gives each picture twice, and striprtf would skip both.
    source = source.replace("\\*\\shppict", "").replace("\\pntext", "\\listtext")
    source = source.replace("\\*\\footnote", "\\footnote").replace("{\\nonshppict", "{\\*\\nonshppict")
    source = remove_pict_groups(source)  # type: ignore[no-untyped-call]
    found.show(_blocks(_plain("".join(_marked(source)), encoding), pictures, found))
    if found.layout is not None and (boxes := "".join(_text_boxes(source))):
        skipped = _blocks(_plain("".join(_marked(f"{{{boxes}}}")), encoding), pictures, found)
        found.expected = " ".join((*found.layout.itertext(), *skipped.itertext()))


def _text_boxes(source: str) -> Iterator[str]:
    """Yield the content of each text box as a group. striprtf skips them."""
    at = 0
    while box := _TEXT_BOX.search(source, at):
        depth, at = 0, len(source)
        for token in _TOKEN.finditer(source, box.start()):
            if not (depth := depth + (token[0] == "{") - (token[0] == "}")):
                at = token.end()
                break
        yield "{" + source[box.end() : at]


def _picture_name(number: int, settings: str, found: Extraction) -> str:
    stated = {word: int(value or 0) for word, value in _TOKEN.findall(settings)}
    kind = next((one for one in ("png", "jpeg") if f"{one}blip" in stated and not stated.get("bin")), "other")
    # Edges and goals are in twips, of which a pixel has 15.
    sides = [stated.get(f"pic{side}goal") or 15 * stated.get(f"pic{side}", 0) or 1 for side in "whwh"]
    edges = (stated.get(f"piccrop{edge}", 0) / side for edge, side in zip("ltrb", sides, strict=True))
    return picture_name(f"{number}.{kind}", edges, found)


def rtf_picture(data: bytes, name: str) -> bytes:
    """Decode the picture that a layout names by its number."""
    pictures = islice(_PICTURE.finditer(data.decode("latin-1")), int(name.partition(".")[0]), None)
    return bytes.fromhex("".join(next(pictures)[2].split()))


def _mark(name: str, *numbers: int) -> str:
    return f"{{\ufdd2{name}{' '.join(map(str, numbers))}\ufdd3}}"


def _marked(source: str) -> Iterator[str]:
    headings = {int(style): int(level) for style, level in _HEADING_STYLE.findall(source)}
    outer: list[_Format] = []
    edges = [0]  # Of a row: where it begins, and where each cell ends.
    now, at = _Format(), 0
    for token in _TOKEN.finditer(source):
        word, number, look, was_note = token[1], int(token[2] or 1), now.look, now.is_note
        yield source[at : token.start()]
        at = token.end()
        if word in ("par", "cell", "sect") or token[0] in ("\\\n", "\\\r"):
            end = "cell" if word == "cell" else "inner" if now.is_in_table else "par"
            yield " " if now.is_note else _mark(end, now.heading, now.depth)
            continue
        if word == "row":
            yield " " if now.is_note else _mark("row", *edges)
        elif word != "footnote":  # striprtf would skip it.
            yield token[0]
        if token[0] == "{":
            outer.append(now)
        elif token[0] == "}" and outer:
            now = outer.pop()
        elif word == "trowd":
            edges = [0]
        elif word == "trleft":
            edges[0] = number
        elif word == "cellx":
            edges.append(number)
        elif word is not None:
            now = _changed(now, word, number, headings)
        if now.is_note != was_note:
            yield _mark("note" if now.is_note else "body")
        if now.look != look:
            yield _mark(now.look)
    yield source[at:]


def _changed(now: _Format, word: str, number: int, headings: dict[int, int]) -> _Format:
    match word:
        case "v":
            return replace(now, is_hidden=bool(number))
        case "footnote":
            return replace(now, is_note=True)
        case "deleted" | "mvf":
            return replace(now, is_deleted=bool(number))
        case "strike" | "striked":
            return replace(now, is_struck=bool(number))
        case "plain":
            return replace(now, is_hidden=False, is_deleted=False, is_struck=False)
        case "listtext":
            return replace(now, is_label=True)
        case "pard":
            return replace(now, heading=0, depth=0, is_in_table=False)
        case "intbl":
            return replace(now, is_in_table=True)
        case "s":
            return replace(now, heading=headings.get(number, 0))
        case "outlinelevel":
            return replace(now, heading=number + 1 if 0 <= number < 6 else 0)
        case "ilvl":
            return replace(now, depth=number)
    return now


def _blocks(text: str, pictures: list[str], found: Extraction) -> Element:
    """Build paragraphs and tables from marked text."""
    root, paragraph, look, label = element("div"), element("p"), "plain", ""
    cells: list[Element] = []
    inner: list[Element] = []
    notes: list[Element] = []
    body = paragraph
    rows: dict[Element, list[int]] = {}
    parts = _MARK.split(f"\ufdd2plain\ufdd3{text}\ufdd2par0 0\ufdd3")
    for name, stated, words in zip(parts[1::3], parts[2::3], parts[3::3], strict=True):
        numbers = [int(one) for one in stated.split()]
        if name in ("par", "inner", "cell"):
            if (label := label.strip()) and "".join(paragraph.itertext()).strip():
                is_number = any(one.isalnum() for one in label) and label != "o"
                paragraph.text = entry_mark(numbers[1], label if is_number else BULLET) + paragraph.text
            paragraph.tag = f"h{numbers[0]}" if numbers[0] else "p"
            inner.append(paragraph)
            if name == "cell":
                cells.append(element("td"))
            if name != "inner":
                (cells[-1] if name == "cell" else root).extend(inner)
                inner = []
            paragraph, label = element("p"), ""
        elif name == "row":
            table = root[-1] if len(root) and root[-1].tag == "table" else element("table", root)
            rows[row := element("tr", table)] = numbers
            row.extend(cells)
            cells = []
        elif name == "note":
            body, paragraph = paragraph, element("p")
            if look not in ("hidden", "deleted"):
                notes.append(paragraph)
                element("sup", body, f"[{len(notes)}]")
                paragraph.text = f"[{len(notes)}] "
        elif name == "body":
            paragraph = body
        elif name == "picture":
            if look not in ("hidden", "deleted"):
                element("img", paragraph, src=pictures[numbers[0]], alt="")
        else:
            look = name
        if look in ("hidden", "deleted"):
            if words.strip():
                found.hidden.add(Hidden.TEXT if look == "hidden" else Hidden.DELETIONS)
        elif look == "label":
            label += words
        else:
            write(element("s", paragraph) if look == "struck" and words else paragraph, words)
    root.extend(one for unended in cells for one in list(unended))
    for table in root.iterfind("table"):
        _span(table, rows)
    root.extend([element("hr"), *notes] if notes else [])
    return root


def _span(table: Element, edges: dict[Element, list[int]]) -> None:
    """Widen merged cells. RTF states only where each cell ends, and rows differ by a few twips."""
    ends = sorted({end for row in table for end in edges[row][1:]})
    ends = [end for end, after in zip(ends, [*ends[1:], None], strict=False) if not after or after - end > 40]
    for row in table:
        cells, column = list(row), sum(end <= edges[row][0] + 40 for end in ends[:-1])
        row[:0] = [element("td") for _ in range(column)]
        for one, edge in zip(cells, edges[row][1:], strict=False):
            width = sum(end < edge for end in ends) + 1 - column
            column += max(width, 1)
            if width > 1:
                one.set("colspan", str(width))
                for _ in range(width - 1):
                    one.addnext(element(COVERED))


def _encoding(head: str) -> str:
    try:
        return codecs.lookup(f"cp{page[1]}").name if (page := _CODE_PAGE.search(head)) else "cp1252"
    except LookupError:
        return "cp1252"


def _plain(source: str, encoding: str) -> str:
    text: str = rtf_to_text(source, encoding, "replace")  # type: ignore[no-untyped-call]
    # Characters beyond 16 bits come as two halves.
    return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
