"""The text of an enclosure: a note or section, without anything that tells of its writer's other notes."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from itertools import pairwise
from pathlib import PurePosixPath
from typing import NamedTuple

from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.syntax.blocks import Kind
from pknd.formats.capture.syntax.code import stretches_of, without_code
from pknd.formats.capture.syntax.comments import MARKDOWN, without_comments
from pknd.formats.capture.syntax.headings import heading_of
from pknd.formats.capture.syntax.links import FoundLink, LinkForm, found_links
from pknd.library.links.targets import local_hrefs, named_item

LEFT_OUT = "(link left out)"
_HEADING = re.compile(r"^ {0,3}(?:(#{1,6})[ \t].*|[^\s#>*+|-].*\n {0,3}(=+|--+)[ \t]*$)", re.MULTILINE)
_TAG_LINE = re.compile(r"^(?>#[^\W\d][\w/-]*+[ \t,]*+)++(?:\n|\Z)", re.MULTILINE)
_LINK_END = re.compile(r""">?\s*(?:"[^"]*"|'[^']*'|\([^()]*\))?[^()\n]*\)""")
_REST_OF_LINE = re.compile(".*")
_FRAGMENT = re.compile(r"(?:#[\w%^-]*)?")
_LABEL_CHARS = 1000
_BRACKET = re.compile(r"(?<!\\)[\[\]]")
_SHOWN_LABELS = re.compile(r"!\[([^\[\]]*+)\](?:\[([^\[\]]*+)\])?")
_DESCRIPTIONS = (
    # In `![label]` and `![label][]` the words also name the definition, so they must stay.
    re.compile(r"!\[(?P<alt>(?>\\.|[^\[\]\\|\n])++)(?:\|[\dx]++)?\](?=\(|\[[^\]])"),
    re.compile(r"""\bpkn:\w++>?[ \t]++["'(](?P<title>[^"'()\n]++)"""),
    re.compile(r"""\b(?:alt|title)=(?:"(?P<double>[^"\n]++)"|'(?P<single>[^'\n]++)')""", re.IGNORECASE),
)


class LocalLink(NamedTuple):
    found: FoundLink
    opening: int
    """The start of its label, or of the link itself."""
    is_embedded: bool


def snapshot(text: str, media_type: str, title: str, section: str | None) -> str:
    """Make Markdown of a note or of one section, without its hidden comments, fields and lines of tags."""
    text = without_comments(text, media_type).replace("\r\n", "\n")
    if media_type == MARKDOWN:
        front = read_front_matter(text)
        text = front.body[front.begin :]
        text = _spliced(text, [(*line.span(), "") for line in _TAG_LINE.finditer(without_code(text))])
    text = (_section(text, section) if section else text).strip("\n")
    if media_type != MARKDOWN:
        fence = max(re.findall("``+", text), key=len, default="``") + "`"
        text = f"{fence}\n{text}\n{fence}"
    return text if section or heading_of(text) else f"# {title}\n\n{text}"


def _section(text: str, words: str) -> str:
    """Cut out the section that has the words in its heading, or else in its text."""
    wanted, found = _folded(words), list(_HEADING.finditer(without_code(text)))
    levels = {head.start(): len(head[1]) if head[1] else 1 + head[2].startswith("-") for head in found}
    names = {head.start(): _folded(_heading_words(text[slice(*head.span())])) for head in found}
    named = [at for at in names if names[at] == wanted] or [at for at in names if wanted in names[at]]
    spans = [
        (at, next((end for end in levels if end > at and levels[end] <= levels[at]), len(text)))
        for at in named[:2]
    ]
    # Where a text has only its title, a paragraph counts as a section.
    starts = levels if len(levels) > 1 else [gap.end() for gap in re.finditer(r"\n\s*\n", without_code(text))]
    spans = spans or [
        span for span in pairwise((0, *starts, len(text))) if wanted in _folded(text[slice(*span)])
    ]
    if len(spans) != 1:
        problem = f"{'several sections have' if spans else 'no section has'} the words {words!r}"
        raise DomainError(ErrorCode.CONFLICT, problem, "name a heading, or words that occur once")
    part = text[slice(*spans[0])].strip("\n")
    definitions = (text[at:end].strip() for at, end, kind in stretches_of(text) if kind is Kind.DEFINITION)
    used = (line for line in definitions if line not in part and line.partition("]")[0] + "]" in part)
    return "\n\n".join((part, *used))


def _heading_words(heading: str) -> str:
    """Take the marks off a heading. A sign that ends a word, as in "C#", is none."""
    words = heading.partition("\n")[0].split()
    return " ".join(word for word in words if word.strip("#"))


def local_links(text: str) -> list[LocalLink]:
    """Find the links to items and files. The text may be a peer's, so it is read a fixed number of times."""
    links = [link for link in found_links(text) if named_item(link.target) or local_hrefs([link.target])]
    openings = _openings(text) if links else {}
    shown = {label.casefold() for labels in _SHOWN_LABELS.findall(text) for label in labels}

    def described(link: FoundLink) -> LocalLink:
        if link.form is LinkForm.INLINE and not text.startswith("](", link.at):
            label = text[link.at : link.begin].partition("[")[2].partition("]")[0]
            return LocalLink(link, link.at, label.casefold() in shown)
        at = openings.get(link.at, link.at) if link.form is LinkForm.INLINE else link.at
        return LocalLink(link, at, text.endswith("!", 0, at) or text[at : at + 4].lower() == "<img")

    return [described(link) for link in links]


def relinked(text: str, pictures: Mapping[str, str]) -> str:
    """Point the links that `pictures` names at these ids. Of other local links only the labels stay."""
    edits: list[tuple[int, int, str]] = []
    for link, opening, is_embedded in local_links(text):
        address = f"pkn:{pictures[link.target]}" if link.target in pictures and is_embedded else ""
        if link.form is LinkForm.WIKI:
            label = text[link.begin : link.end].partition("|")[2]
            words = f"![]({address})" if address else label if label.strip("0123456789x ") else LEFT_OUT
            edits.append((link.at - text.endswith("!", 0, link.at), link.end + 2, words))
        elif link.form is LinkForm.ID and (part := _FRAGMENT.match(text, link.end)):
            edits.append((link.begin, part.end(), LEFT_OUT))
        elif address or link.form is not LinkForm.INLINE:
            edits.append((link.begin, link.end, address))
        else:
            is_inline = text.startswith("](", link.at)
            rest = (_LINK_END if is_inline else _REST_OF_LINE).match(text, link.end)
            edits.append(
                (link.at, rest.end() if rest else link.end, LEFT_OUT if opening + 1 == link.at else "")
            )
            if opening < link.at:
                edits.append((opening - text.endswith("!", 0, opening), opening + 1, ""))
    return _spliced(text, edits)


def without_names(text: str, names: Iterable[str]) -> str:
    """Blank the descriptions and titles of pictures that only repeat a file's name, as editors write them."""
    known = {_letters(part) for name in names for part in (name, PurePosixPath(name).stem)}
    prose = without_code(text, keeps_elements=True)
    edits = [
        (*found.span(found.lastgroup), "")
        for pattern in _DESCRIPTIONS
        for found in pattern.finditer(prose)
        if found.lastgroup and _letters(text[slice(*found.span(found.lastgroup))]) in known
    ]
    return _spliced(text, edits)


def _letters(name: str) -> str:
    return "".join(filter(str.isalnum, name)).casefold()


def _openings(text: str) -> dict[int, int]:
    """Map each bracket that closes a label to the one that opens it."""
    pairs, unclosed = {}, list[int]()
    for bracket in _BRACKET.finditer(text):
        if bracket[0] == "[":
            unclosed.append(bracket.start())
        elif unclosed and bracket.start() - (opening := unclosed.pop()) < _LABEL_CHARS:
            pairs[bracket.start()] = opening
    return pairs


def _spliced(text: str, edits: list[tuple[int, int, str]]) -> str:
    parts, at = [], 0
    for begin, end, new in sorted(edits):
        parts += [text[at:begin], new] if begin >= at else []
        at = max(at, end)
    joined: list[str] = []
    for part in filter(None, (*parts, text[at:])):
        # "[1]" and "(link left out)" would form a new link.
        if joined and joined[-1].endswith("]") and part.startswith("("):
            joined.append(" ")
        joined.append(part)
    return "".join(joined)


def _folded(words: str) -> str:
    return " ".join(words.casefold().split())
