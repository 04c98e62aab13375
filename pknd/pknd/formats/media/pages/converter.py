"""Conversion of a Word, OpenDocument, RTF or HTML file, or of wiki markup, to a page with its pictures."""

from __future__ import annotations

import re
from base64 import b64decode
from collections.abc import Iterator
from dataclasses import field, replace
from functools import cache
from hashlib import blake2b
from pathlib import Path
from urllib.parse import quote

from pkn_protocol import amounts
from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX, WORD_PROCESSOR_SUFFIXES, suffix_of, text_format
from pkn_protocol.text.encodings import decode_html
from pkn_protocol.values import dataclass, value_class
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.files.reading import file_name, shown, stem_of, title_of
from pknd.formats.capture.parsed_content import REFERENCE_ABOVE_BYTES, CaptureError, ItemKind, ParsedContent
from pknd.formats.capture.syntax.html_documents import clear_hidden, document_text, markdown_of_document
from pknd.formats.capture.syntax.html_markdown import Element, parsed_html
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.capture.syntax.lost_words import lost_words, lost_words_warning, shown_text
from pknd.formats.capture.traces.changes import reader_of
from pknd.formats.media.facts import PICTURE_TYPES, cover_warnings
from pknd.formats.media.pages import asciidoc, dokuwiki, mediawiki, sphinx
from pknd.formats.media.pages.labels import labels_below, project_of
from pknd.formats.media.pages.losses import lost_by_pandoc
from pknd.formats.media.pages.pandoc import Pandoc
from pknd.formats.media.pages.tidying import as_markdown, with_footnotes
from pknd.formats.media.reader import MediaReader

DOCUMENT, HTML = "document", "html"
MARKUPS = ("dokuwiki", "mediawiki", "rst", "asciidoc")
"""By pandoc's names."""
MAX_FILE_BYTES = 128 * 1024 * 1024
"""Of a file, and of its pictures together. They are held in memory."""
PICTURE_CURE = "paste a screenshot of each from the original"
_SUFFIX_BY_TYPE = {kind: suffix for suffix, kind in reversed(PICTURE_TYPES.items())}
_DATA_PICTURE = re.compile(r"data:(image/[\w+]+);base64,")
_UNSHOWN = "//img[starts-with(@src, 'data:')] | //svg[.//text or .//image or parent::figure] | //canvas"
"""Pictures that Markdown cannot hold. Other drawings within HTML are mostly icons."""
_NOT_IN_NAMES = re.compile(r"[^\w-]+")


@dataclass(slots=True)
class Losses:
    """The parts of a file that its page lacks."""

    words: tuple[str, ...] = ()
    pictures: int = 0
    unconverted: list[str] = field(default_factory=list)
    """Names of the templates and plugins that stay as text."""
    covered: tuple[str, ...] = ()
    """The numbers of the pictures that may lack a covering shape."""

    def warnings(self) -> Iterator[str]:
        yield from cover_warnings(self.covered)
        if self.words:
            yield lost_words_warning(self.words)
        if self.pictures:
            yield f"the page lacks {amounts.count(self.pictures, 'picture')} of the file; {PICTURE_CURE}"


@value_class
class ConvertedPage:
    """A converted file. Its text links to `pictures` and to the `original` by their names."""

    parsed: ParsedContent
    pictures: dict[str, bytes] = field(default_factory=dict)
    original: str | None = None
    losses: Losses = field(default_factory=Losses)


def syntax_of(path: Path) -> str | None:
    """Tell how a file can become a page; None if it cannot. Blocking."""
    suffix = suffix_of(path.name)
    if suffix in WORD_PROCESSOR_SUFFIXES:
        return DOCUMENT
    if suffix in (".mediawiki", ".wiki"):
        return "mediawiki"
    if suffix == ".txt":
        return "dokuwiki" if dokuwiki.is_page(path) else None
    # `.asc` is mostly a key or a signature.
    reader = text_format(path.name).reader
    return reader if reader in (HTML, *MARKUPS) and suffix != ".asc" else None


class PageConverter:
    """Converter for the files of one import. All its methods block."""

    def __init__(self, media: MediaReader) -> None:
        self._media = media
        self._pandoc = Pandoc()
        self._project_of = cache(project_of)
        self._labels = cache(labels_below)

    def page(self, path: Path, syntax: str, read: ParsedContent) -> ConvertedPage:
        """Convert a file. The page keeps the readers, tags and date that were `read` from it.

        Raises:
            CaptureError: the file cannot be converted. It is a `NoPandoc` if that program is missing.
        """
        if read.size > (MAX_FILE_BYTES if syntax in (DOCUMENT, HTML) else REFERENCE_ABOVE_BYTES):
            raise _refusal(path, "it is too large")
        data = path.read_bytes() if read.data is None else read.data
        pictures = _Pictures(stem_of(path))
        title, losses = read.stated_title, Losses()
        if syntax == DOCUMENT:
            root, read = self._document(path, data, read, pictures, losses)
            title = read.heading
        else:
            is_whole = read.text is not None and read.data is not None
            source = read_front_matter((read.text or "") if is_whole else decode_html(data, None)).body
            if syntax == HTML:
                root, title = _parsed(path, source), title or read.heading
                clear_hidden(root)
                pictures.take_inline(root)
                losses.pictures = len(root.xpath(_UNSHOWN))
                losses.covered = _covered(root)
            else:
                root = self._markup(path, syntax, source.replace("\r\n", "\n"), losses)
        if syntax == "mediawiki":
            title = title or stem_of(path).replace("_", " ")
        title = title or _heading(root, may_come_late=syntax in MARKUPS)
        expected = shown_text(root := with_footnotes(root))
        text = markdown_of_document(root, as_markdown)
        losses.words += lost_words(expected, text)
        original = None if syntax in MARKUPS else pictures.name(data, suffix_of(path.name))
        if original is not None:
            text += f"\n\n*Made from [{document_text(file_name(path))}]({quote(original)}).*"
        content = f"{text.strip()}\n".encode("utf-8", "replace")
        if len(content) > REFERENCE_ABOVE_BYTES:
            raise _refusal(path, "its text is too long to be edited")
        parsed = replace(
            read,
            kind=ItemKind.NOTE,
            title=title or title_of(path),
            media_type="text/markdown",
            text=content.decode(),
            excerpt=None,
            data=content,
            path=None,
            size=len(content),
            name=page_name(path),
            links=links_of(text),
            hidden_links=(),
        )
        seen = {name: one for name, one in pictures.by_name.items() if quote(name) in text}
        return ConvertedPage(parsed, seen, original, losses)

    def _document(
        self, path: Path, data: bytes, read: ParsedContent, pictures: _Pictures, losses: Losses
    ) -> tuple[Element, ParsedContent]:
        part = reader_of(data)
        facts = self._media.layout(DOCUMENT_BY_SUFFIX[suffix_of(path.name)], part, len(data))
        if facts.problem is not None or not facts.html:
            raise _refusal(path, facts.problem or "it has no text")
        root = _parsed(path, facts.html)
        losses.words, losses.pictures = facts.lost_words, facts.lost_pictures or 0
        losses.covered = facts.covered
        names = {
            str(number): pictures.add(self._media.picture(name, part, len(data)), suffix_of(name))
            for number, name in enumerate(facts.pictures)
        }
        for picture in root.iter("img"):
            picture.set("src", names.get(picture.get("src"), "missing"))
        lines = ("".join(one.itertext()).strip() for one in root.iter("h1", "h2", "p"))
        title = replace(facts, text=next(filter(None, lines), "")).title_of(path.name)
        return root, replace(read, heading=title or None, dated=read.dated or facts.dated)

    def _markup(self, path: Path, syntax: str, source: str, losses: Losses) -> Element:
        def converted(text: str) -> Element:
            html = self._pandoc.html(text, syntax, path)
            losses.words = lost_by_pandoc(text, syntax, html)
            return _parsed(path, html)

        unconverted = losses.unconverted
        if syntax == "dokuwiki":
            return dokuwiki.linked(converted(dokuwiki.prepared(source, unconverted)), path)
        if syntax == "mediawiki":
            return mediawiki.linked(converted(mediawiki.prepared(source, unconverted)), path.suffix)
        project = self._project_of(path.parent, path.suffix)
        labels = self._labels(project, path.suffix)
        if syntax == "rst":
            return sphinx.linked(converted(sphinx.prepared(source, path, project)), path, project, labels)
        return asciidoc.linked(converted(asciidoc.prepared(source, unconverted)), path, labels)


def page_name(path: Path) -> str:
    return f"{stem_of(path)}.md"


class _Pictures:
    """Pictures of one page. Each is named after its content, so that an unchanged one stays one item."""

    def __init__(self, stem: str) -> None:
        self._stem = _NOT_IN_NAMES.sub("-", stem)[:40].strip("-") or "document"
        self.by_name: dict[str, bytes] = {}
        self._left = MAX_FILE_BYTES

    def name(self, data: bytes, suffix: str) -> str:
        return f"{self._stem}-{blake2b(data, digest_size=5).hexdigest()}{suffix}"

    def add(self, data: bytes | None, suffix: str) -> str:
        """Keep a picture, and return its href. A missing one is reported as a dead link."""
        name = self.name(data or b"", suffix)
        if data and len(data) <= self._left:
            self.by_name[name] = data
            self._left -= len(data)
        return quote(name)

    def take_inline(self, root: Element) -> None:
        for picture in root.iter("img"):
            found = _DATA_PICTURE.match(source := picture.get("src", ""))
            if found is not None and found[1] in _SUFFIX_BY_TYPE:
                try:
                    data = b64decode(source[found.end() :] + "==")
                except ValueError:
                    data = None
                picture.set("src", self.add(data, _SUFFIX_BY_TYPE[found[1]]))


def _covered(root: Element) -> tuple[str, ...]:
    """Number the pictures in HTML that have a filled box floating beside them."""
    covered = set(root.xpath("//*[contains(@style, 'absolute')][contains(@style, 'background')]/..//img"))
    return tuple(str(number) for number, picture in enumerate(root.iter("img"), 1) if picture in covered)


def _heading(root: Element, *, may_come_late: bool) -> str:
    """Find the heading with which a text begins. Notices may stand before one of the highest level."""
    if (first := next(root.iter("h1", "h2", "h3"), None)) is None:
        return ""
    words = str(first.xpath("normalize-space()"))
    is_first = root.xpath("normalize-space(body)").startswith(words)
    return words if is_first or (may_come_late and first.tag == "h1") else ""


def _parsed(path: Path, html: str) -> Element:
    if (root := parsed_html(html if html.strip() else "<p></p>")) is None:
        raise _refusal(path, "it is nested too deeply")
    return root


def _refusal(path: Path, reason: str) -> CaptureError:
    return CaptureError("not-captured", f"{shown(path)} cannot become a page: {reason}")
