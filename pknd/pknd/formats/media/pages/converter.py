"""Conversion of a Word, OpenDocument, RTF or HTML file, or of wiki markup, to a page with its pictures."""

import re
from base64 import b64decode
from collections.abc import Iterator
from dataclasses import field, replace
from functools import cache
from hashlib import blake2b
from pathlib import Path
from sys import getsizeof
from urllib.parse import quote

from pkn_protocol import amounts
from pkn_protocol.control.kinds import Kind
from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX, WORD_PROCESSOR_SUFFIXES, suffix_of, text_format
from pkn_protocol.text.encodings import decode_text
from pkn_protocol.values import dataclass, value_class
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.files.parse_cache import parse_once
from pknd.formats.capture.files.reading import file_stem, format_path, title_from_file_name, utf8_file_name
from pknd.formats.capture.notes.properties import with_properties
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES, CaptureError, ParsedContent
from pknd.formats.capture.secrets.credentials import credentials_in_document
from pknd.formats.capture.syntax.html_documents import (
    clear_hidden,
    escape_document_text,
    markdown_of_document,
)
from pknd.formats.capture.syntax.html_markdown import Element, parsed_html
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.capture.syntax.lost_words import displayed_text, lost_words, lost_words_warning
from pknd.formats.capture.traces.changes import reader_of
from pknd.formats.media.facts import PICTURE_TYPES, Facts, covered_picture_warnings
from pknd.formats.media.pages import asciidoc, dokuwiki, mediawiki, sphinx
from pknd.formats.media.pages.covered_images import find_covered_images
from pknd.formats.media.pages.labels import collect_labels, find_project_root
from pknd.formats.media.pages.losses import words_lost_by_pandoc
from pknd.formats.media.pages.tidying import convert_footnotes, raw_markdown_of
from pknd.formats.media.reader import MediaReader
from pknd.formats.pandoc import Pandoc

STAYS_SOURCE_REASON = "pkn does not convert Org or LaTeX to Markdown"
DOCUMENT = "document"
HTML = "html"
MARKUP_SYNTAXES = ("dokuwiki", "mediawiki", "rst", "asciidoc")
"""The wiki markups that can be converted, under pandoc's names for them."""
MAX_FILE_BYTES = 128 * 1024 * 1024
"""Size limit for a file, and also for all its pictures together. Both are kept in memory."""
LOST_PICTURE_ADVICE = "paste a screenshot of each from the original"
_SUFFIX_BY_TYPE = {kind: suffix for suffix, kind in reversed(PICTURE_TYPES.items())}
_PICTURE_DATA_URL_PREFIX = re.compile(r"data:(image/[\w+]+);base64,")
_UNSUPPORTED_PICTURES_XPATH = (
    "//img[starts-with(@src, 'data:')] | //svg[.//text or .//image or parent::figure] | //canvas"
)
"""XPath for the pictures that Markdown cannot hold. Other inline SVG is mostly icons, and is not counted."""
_UNSAFE_NAME_CHARS = re.compile(r"[^\w-]+")


@dataclass(slots=True)
class ConversionLosses:
    """The parts of a file that were lost in its conversion to a page."""

    words: tuple[str, ...] = ()
    picture_count: int = 0
    unconverted: list[str] = field(default_factory=list)
    """Names of the wiki templates and plugins that were not converted, and remain as plain text."""
    covered_pictures: tuple[str, ...] = ()
    """The numbers of the pictures that a shape may have covered in the original."""

    def warnings(self) -> Iterator[str]:
        yield from covered_picture_warnings(self.covered_pictures)
        if self.words:
            yield lost_words_warning(self.words)
        if self.picture_count:
            yield (
                f"the page lacks {amounts.count(self.picture_count, 'picture')} of the file; "
                f"{LOST_PICTURE_ADVICE}"
            )


@value_class
class ConvertedPage:
    """A file converted to a page. Its text links to the `pictures` and the `original` file by name."""

    parsed: ParsedContent
    pictures: dict[str, bytes] = field(default_factory=dict)
    original: str | None = None
    losses: ConversionLosses = field(default_factory=ConversionLosses)


def stays_source(path: Path) -> bool:
    """Tell whether a file has markup that `detect_syntax` does not know, so that a page keeps its source."""
    return suffix_of(path.name) in (".org", ".tex", ".ltx")


def detect_syntax(path: Path) -> str | None:
    """Return a file's syntax, such as "html", or None if it cannot be converted to a page. Blocking."""
    suffix = suffix_of(path.name)
    if suffix in WORD_PROCESSOR_SUFFIXES:
        return DOCUMENT
    if suffix in (".mediawiki", ".wiki"):
        return "mediawiki"
    if suffix == ".txt":
        return "dokuwiki" if dokuwiki.is_page(path) else None
    # `.asc` is mostly a key or a signature.
    reader = text_format(path.name).reader
    return reader if reader in (HTML, *MARKUP_SYNTAXES) and suffix != ".asc" else None


class PageConverter:
    """Converter for the files of one import. All its methods block."""

    def __init__(self, media: MediaReader) -> None:
        self._media = media
        self._pandoc = Pandoc()
        self._find_project_root = cache(find_project_root)
        self._collect_labels = cache(collect_labels)

    def convert(self, path: Path, syntax: str, source_content: ParsedContent) -> ConvertedPage:
        """Convert a file to a Markdown page, which keeps the audience, tags and date of `source_content`.

        Raises:
            CaptureError: the file cannot be converted. The error is a `NoPandoc` if pandoc is missing.
        """
        if source_content.size > (MAX_FILE_BYTES if syntax in (DOCUMENT, HTML) else LARGE_FILE_BYTES):
            raise _conversion_error(path, "it is too large")
        data = path.read_bytes() if source_content.data is None else source_content.data
        pictures = _PagePictures(file_stem(path))
        title = source_content.stated_title
        losses = ConversionLosses()
        if syntax == DOCUMENT:
            root, source_content = self._read_document(path, data, source_content, pictures, losses)
            title = source_content.heading
        else:
            has_full_text = source_content.text is not None and source_content.data is not None
            whole_text = (source_content.text or "") if has_full_text else decode_text(data)
            front_matter = read_front_matter(whole_text)
            source = front_matter.body
            source_content = with_properties(source_content, whole_text, front_matter)
            if syntax == HTML:
                root = _parse_html(path, source)
                title = title or source_content.heading
                clear_hidden(root)
                pictures.extract_data_urls(root)
                losses.picture_count = len(root.xpath(_UNSUPPORTED_PICTURES_XPATH))
                losses.covered_pictures = find_covered_images(root, path)
            else:
                root = self._read_markup(path, syntax, source.replace("\r\n", "\n"), losses)
        if syntax == "mediawiki":
            title = title or file_stem(path).replace("_", " ")
        title = title or _leading_heading(root, may_come_late=syntax in MARKUP_SYNTAXES)
        from lxml import etree

        text, unwritten_words = parse_once(
            etree.tostring(root), "to Markdown", lambda: _write_markdown(root), _size_of_text
        )
        losses.words += unwritten_words
        original = None if syntax in MARKUP_SYNTAXES else pictures.make_name(data, suffix_of(path.name))
        if original is not None:
            text += f"\n\n*Made from [{escape_document_text(utf8_file_name(path))}]({quote(original)}).*"
        content = f"{text.strip()}\n".encode("utf-8", "replace")
        if len(content) > LARGE_FILE_BYTES:
            raise _conversion_error(path, "its text is too long to be edited")
        parsed = replace(
            source_content,
            kind=Kind.NOTE,
            title=title or title_from_file_name(path),
            media_type="text/markdown",
            text=content.decode(),
            excerpt=None,
            data=content,
            path=None,
            size=len(content),
            name=page_name(path),
            links=links_of(text),
            hidden_links=(),
            is_converted=original is None,
            # Readers get the original only if the page links to it.
            hidden=() if original is None else source_content.hidden,
            credentials=source_content.credentials or credentials_in_document(text, path.name),
        )
        used_pictures = {name: picture for name, picture in pictures.by_name.items() if quote(name) in text}
        return ConvertedPage(parsed, used_pictures, original, losses)

    def _read_document(
        self,
        path: Path,
        data: bytes,
        source_content: ParsedContent,
        pictures: _PagePictures,
        losses: ConversionLosses,
    ) -> tuple[Element, ParsedContent]:
        facts, picture_data = parse_once(
            data, (DOCUMENT, path.suffix), lambda: self._read_layout(path, data), _size_of_layout
        )
        root = _parse_html(path, facts.html or "")
        losses.words = facts.lost_words
        losses.picture_count = facts.lost_pictures or 0
        losses.covered_pictures = facts.covered
        names = {
            str(number): pictures.add(picture_data[number], suffix_of(name))
            for number, name in enumerate(facts.pictures)
        }
        for picture in root.iter("img"):
            picture.set("src", names.get(picture.get("src"), "missing"))
        lines = ("".join(block.itertext()).strip() for block in root.iter("h1", "h2", "p"))
        title = replace(facts, text=next(filter(None, lines), "")).choose_title(path.name)
        return root, replace(
            source_content,
            heading=title or None,
            dated=source_content.dated or facts.dated,
            hidden=facts.hidden,
            asides=facts.asides,
        )

    def _read_layout(self, path: Path, data: bytes) -> tuple[Facts, list[bytes | None]]:
        """Read a document's text as HTML, and as many of its pictures as fit into memory."""
        read_range = reader_of(data)
        facts = self._media.read_layout(DOCUMENT_BY_SUFFIX[suffix_of(path.name)], read_range, len(data))
        if facts.problem is not None or not facts.html:
            raise _conversion_error(path, facts.library_failure or facts.problem or "it has no text")
        pictures: list[bytes | None] = []
        bytes_left = MAX_FILE_BYTES
        for name in facts.pictures:
            picture = self._media.extract_picture(name, read_range, len(data)) or b""
            fits = len(picture) <= bytes_left
            pictures.append(picture if fits else None)
            bytes_left -= len(picture) if fits else 0
        return facts, pictures

    def _read_markup(self, path: Path, syntax: str, source: str, losses: ConversionLosses) -> Element:
        def to_html(text: str) -> tuple[str | None, tuple[str, ...]]:
            # A refusal is cached too, since it may take pandoc's whole time limit.
            html = self._pandoc.to_html(text, syntax, path)
            return html, () if html is None else words_lost_by_pandoc(text, syntax, html)

        def run_pandoc(text: str) -> Element:
            html, losses.words = parse_once(text, ("pandoc", syntax), lambda: to_html(text), _size_of_text)
            if html is None:
                reason = "pandoc refuses its markup, or exceeds the limits of time, memory and size"
                raise _conversion_error(path, reason)
            return _parse_html(path, html)

        unconverted = losses.unconverted
        if syntax == "dokuwiki":
            return dokuwiki.resolve_links(run_pandoc(dokuwiki.preprocess(source, unconverted)), path)
        if syntax == "mediawiki":
            return mediawiki.resolve_links(run_pandoc(mediawiki.preprocess(source, unconverted)), path.suffix)
        project = self._find_project_root(path.parent, path.suffix)
        labels = self._collect_labels(project, path.suffix)
        if syntax == "rst":
            return sphinx.resolve_links(
                run_pandoc(sphinx.preprocess(source, path, project)), path, project, labels
            )
        return asciidoc.resolve_links(run_pandoc(asciidoc.preprocess(source, unconverted)), path, labels)


def _write_markdown(root: Element) -> tuple[str, tuple[str, ...]]:
    """Return a document as Markdown, and the words that this has lost."""
    expected_text = displayed_text(root := convert_footnotes(root))
    text = markdown_of_document(root, raw_markdown_of)
    return text, lost_words(expected_text, text)


def _size_of_text(result: tuple[str | None, tuple[str, ...]]) -> int:
    text, words = result
    return sum(map(getsizeof, (text, *words)))


def _size_of_layout(result: tuple[Facts, list[bytes | None]]) -> int:
    facts, pictures = result
    return sum(map(getsizeof, (facts.html, facts.text, *pictures)))


def page_name(path: Path) -> str:
    return f"{file_stem(path)}.md"


def name_ending(data: bytes, suffix: str) -> str:
    return f"-{blake2b(data, digest_size=5).hexdigest()}{suffix}"


class _PagePictures:
    """The pictures of one page.

    Each picture is named by its hash, so that an unchanged picture stays the same item in the next import.
    """

    def __init__(self, stem: str) -> None:
        self._stem = _UNSAFE_NAME_CHARS.sub("-", stem)[:40].strip("-") or "document"
        self.by_name: dict[str, bytes] = {}
        self._bytes_left = MAX_FILE_BYTES

    def make_name(self, data: bytes, suffix: str) -> str:
        return self._stem + name_ending(data, suffix)

    def add(self, data: bytes | None, suffix: str) -> str:
        """Keep a picture and return its href. If `data` is missing, the href is reported as a dead link."""
        name = self.make_name(data or b"", suffix)
        if data and len(data) <= self._bytes_left:
            self.by_name[name] = data
            self._bytes_left -= len(data)
        return quote(name)

    def extract_data_urls(self, root: Element) -> None:
        for picture in root.iter("img"):
            match = _PICTURE_DATA_URL_PREFIX.match(source := picture.get("src", ""))
            if match is not None and match[1] in _SUFFIX_BY_TYPE:
                try:
                    data = b64decode(source[match.end() :] + "==")
                except ValueError:
                    data = None
                picture.set("src", self.add(data, _SUFFIX_BY_TYPE[match[1]]))


def _leading_heading(root: Element, *, may_come_late: bool) -> str:
    """Return the heading that begins a text, or "".

    With `may_come_late`, an `h1` counts even if other text, such as a notice, comes before it.
    """
    if (first := next(root.iter("h1", "h2", "h3"), None)) is None:
        return ""
    text = str(first.xpath("normalize-space()"))
    is_first = root.xpath("normalize-space(body)").startswith(text)
    return text if is_first or (may_come_late and first.tag == "h1") else ""


def _parse_html(path: Path, html: str) -> Element:
    if (root := parsed_html(html if html.strip() else "<p></p>")) is None:
        raise _conversion_error(path, "it is nested too deeply")
    return root


def _conversion_error(path: Path, reason: str) -> CaptureError:
    return CaptureError("not-captured", f"{format_path(path)} cannot become a page: {reason}")
