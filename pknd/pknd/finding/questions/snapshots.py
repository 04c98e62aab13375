"""Preparation of an enclosure's text: a note or section, without any trace of its writer's other notes."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from itertools import pairwise
from pathlib import PurePosixPath
from typing import NamedTuple

from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.syntax.blocks import StretchKind
from pknd.formats.capture.syntax.code import find_non_prose, without_code
from pknd.formats.capture.syntax.comments import MARKDOWN, without_comments
from pknd.formats.capture.syntax.headings import title_heading
from pknd.formats.capture.syntax.links import FoundLink, LinkForm, find_links
from pknd.library.links.targets import item_id_in_link, local_hrefs

OMITTED_LINK_TEXT = "(link left out)"
_HEADING = re.compile(r"^ {0,3}(?:(#{1,6})[ \t].*|[^\s#>*+|-].*\n {0,3}(=+|--+)[ \t]*$)", re.MULTILINE)
_TAG_LINE = re.compile(r"^(?>#[^\W\d][\w/-]*+[ \t,]*+)++(?:\n|\Z)", re.MULTILINE)
_LINK_END = re.compile(r""">?\s*(?:"[^"]*"|'[^']*'|\([^()]*\))?[^()\n]*\)""")
_REST_OF_LINE = re.compile(".*")
_FRAGMENT = re.compile(r"(?:#[\w%^-]*)?")
_MAX_LABEL_CHARS = 1000
_BRACKET = re.compile(r"(?<!\\)[\[\]]")
_PICTURE_LABELS = re.compile(r"!\[([^\[\]]*+)\](?:\[([^\[\]]*+)\])?")
_PICTURE_DESCRIPTIONS = (
    # In `![label]` and `![label][]` the words also name the definition, so they must stay.
    re.compile(r"!\[(?P<alt>(?>\\.|[^\[\]\\|\n])++)(?:\|[\dx]++)?\](?=\(|\[[^\]])"),
    re.compile(r"""\bpkn:\w++>?[ \t]++["'(](?P<title>[^"'()\n]++)"""),
    re.compile(r"""\b(?:alt|title)=(?:"(?P<double>[^"\n]++)"|'(?P<single>[^'\n]++)')""", re.IGNORECASE),
)


class LocalLink(NamedTuple):
    """A link to an item or file, found in a text. `is_embedded` marks a picture."""

    link: FoundLink
    label_start: int
    """The start of its label, or of the link itself."""
    is_embedded: bool


def snapshot_markdown(text: str, media_type: str, title: str, section: str | None) -> str:
    """Return a note or one section as Markdown, without hidden comments, front matter and lines of tags."""
    text = without_comments(text, media_type).replace("\r\n", "\n")
    if media_type == MARKDOWN:
        front = read_front_matter(text)
        text = front.body[front.content_start :]
        text = _apply_edits(text, [(*line.span(), "") for line in _TAG_LINE.finditer(without_code(text))])
    text = (_extract_section(text, section) if section else text).strip("\n")
    if media_type != MARKDOWN:
        fence = max(re.findall("``+", text), key=len, default="``") + "`"
        text = f"{fence}\n{text}\n{fence}"
    return text if section or title_heading(text) else f"# {title}\n\n{text}"


def _extract_section(text: str, search_text: str) -> str:
    """Return the section that has `search_text` in its heading, or else in its text.

    Raises DomainError unless exactly one section matches.
    """
    needle = _normalise(search_text)
    headings = list(_HEADING.finditer(without_code(text)))
    levels = {
        heading.start(): len(heading[1]) if heading[1] else 1 + heading[2].startswith("-")
        for heading in headings
    }
    titles = {
        heading.start(): _normalise(_heading_text(text[slice(*heading.span())])) for heading in headings
    }
    matching_starts = [start for start in titles if titles[start] == needle] or [
        start for start in titles if needle in titles[start]
    ]
    spans = [
        (start, next((end for end in levels if end > start and levels[end] <= levels[start]), len(text)))
        for start in matching_starts[:2]
    ]
    # Where a text has only its title, a paragraph counts as a section.
    starts = levels if len(levels) > 1 else [gap.end() for gap in re.finditer(r"\n\s*\n", without_code(text))]
    spans = spans or [
        span for span in pairwise((0, *starts, len(text))) if needle in _normalise(text[slice(*span)])
    ]
    if len(spans) != 1:
        problem = f"{'several sections have' if spans else 'no section has'} the words {search_text!r}"
        raise DomainError(ErrorCode.CONFLICT, problem, "name a heading, or words that occur once")
    part = text[slice(*spans[0])].strip("\n")
    definitions = (
        text[start:end].strip() for start, end, kind in find_non_prose(text) if kind is StretchKind.DEFINITION
    )
    used_definitions = (
        line for line in definitions if line not in part and line.partition("]")[0] + "]" in part
    )
    return "\n\n".join((part, *used_definitions))


def _heading_text(heading: str) -> str:
    """Return a heading's text without its Markdown marks. A "#" that ends a word, as in "C#", stays."""
    words = heading.partition("\n")[0].split()
    return " ".join(word for word in words if word.strip("#"))


def find_local_links(text: str) -> list[LocalLink]:
    """Find a text's links to items and files.

    A peer may have written the text, so it is scanned only a fixed number of times.
    """
    links = [link for link in find_links(text) if item_id_in_link(link.target) or local_hrefs([link.target])]
    openings = _match_brackets(text) if links else {}
    picture_labels = {label.casefold() for labels in _PICTURE_LABELS.findall(text) for label in labels}

    def describe(link: FoundLink) -> LocalLink:
        if link.form is LinkForm.INLINE and not text.startswith("](", link.link_start):
            label = text[link.link_start : link.begin].partition("[")[2].partition("]")[0]
            return LocalLink(link, link.link_start, label.casefold() in picture_labels)
        start = (
            openings.get(link.link_start, link.link_start)
            if link.form is LinkForm.INLINE
            else link.link_start
        )
        return LocalLink(
            link, start, text.endswith("!", 0, start) or text[start : start + 4].lower() == "<img"
        )

    return [describe(link) for link in links]


def rewrite_local_links(text: str, pictures: Mapping[str, str]) -> str:
    """Point each embedded link in `pictures` at its new id. Reduce all other local links to their labels."""
    edits: list[tuple[int, int, str]] = []
    for link, label_start, is_embedded in find_local_links(text):
        address = f"pkn:{pictures[link.target]}" if link.target in pictures and is_embedded else ""
        if link.form is LinkForm.WIKI:
            label = text[link.begin : link.end].partition("|")[2]
            replacement = (
                f"![]({address})" if address else label if label.strip("0123456789x ") else OMITTED_LINK_TEXT
            )
            edits.append(
                (link.link_start - text.endswith("!", 0, link.link_start), link.end + 2, replacement)
            )
        elif link.form is LinkForm.ID and (fragment := _FRAGMENT.match(text, link.end)):
            edits.append((link.begin, fragment.end(), OMITTED_LINK_TEXT))
        elif address or link.form is not LinkForm.INLINE:
            edits.append((link.begin, link.end, address))
        else:
            is_inline = text.startswith("](", link.link_start)
            rest = (_LINK_END if is_inline else _REST_OF_LINE).match(text, link.end)
            edits.append(
                (
                    link.link_start,
                    rest.end() if rest else link.end,
                    OMITTED_LINK_TEXT if label_start + 1 == link.link_start else "",
                )
            )
            if label_start < link.link_start:
                edits.append((label_start - text.endswith("!", 0, label_start), label_start + 1, ""))
    return _apply_edits(text, edits)


def without_file_names(text: str, names: Iterable[str]) -> str:
    """Blank the descriptions and titles of pictures that only repeat a file's name, as editors write them."""
    name_keys = {_alphanumeric_key(part) for name in names for part in (name, PurePosixPath(name).stem)}
    prose = without_code(text, keep_html_code=True)
    edits = [
        (*match.span(match.lastgroup), "")
        for pattern in _PICTURE_DESCRIPTIONS
        for match in pattern.finditer(prose)
        if match.lastgroup and _alphanumeric_key(text[slice(*match.span(match.lastgroup))]) in name_keys
    ]
    return _apply_edits(text, edits)


def _alphanumeric_key(name: str) -> str:
    return "".join(filter(str.isalnum, name)).casefold()


def _match_brackets(text: str) -> dict[int, int]:
    """Map the position of each bracket that closes a label to the position of its opening bracket."""
    pairs = {}
    unclosed = list[int]()
    for bracket in _BRACKET.finditer(text):
        if bracket[0] == "[":
            unclosed.append(bracket.start())
        elif unclosed and bracket.start() - (opening := unclosed.pop()) < _MAX_LABEL_CHARS:
            pairs[bracket.start()] = opening
    return pairs


def _apply_edits(text: str, edits: list[tuple[int, int, str]]) -> str:
    """Apply (begin, end, replacement) edits to a text, without forming new links."""
    parts = []
    position = 0
    for begin, end, replacement in sorted(edits):
        parts += [text[position:begin], replacement] if begin >= position else []
        position = max(position, end)
    joined: list[str] = []
    for part in filter(None, (*parts, text[position:])):
        # "[1]" and "(link left out)" would form a new link.
        if joined and joined[-1].endswith("]") and part.startswith("("):
            joined.append(" ")
        joined.append(part)
    return "".join(joined)


def _normalise(text: str) -> str:
    return " ".join(text.casefold().split())
