"""Import of Confluence's HTML export, which has one file per page and the page tree in `index.html`."""

from __future__ import annotations

import posixpath
import re
from collections import Counter
from collections.abc import Generator
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import unquote
from zipfile import ZipFile, ZipInfo

from pkn_protocol.text.encodings import decode_html
from pknd.formats.capture.exports.confluence.elements import (
    CALLOUTS,
    MACROS,
    add,
    add_box,
    become,
    emoji,
    words,
)
from pknd.formats.capture.exports.confluence.links import note_anchors
from pknd.formats.capture.exports.confluence.space import (
    MAX_PAGE_BYTES,
    MAX_TAGS,
    TITLE_CHARS,
    Attachment,
    ConfluencePage,
    arrange,
)
from pknd.formats.capture.exports.confluence.writing import PageWriter
from pknd.formats.capture.exports.conversion import STRAYS, ConversionOutput
from pknd.formats.capture.exports.unpacked import open_export
from pknd.formats.capture.exports.zips import read_entry, visible_files
from pknd.formats.capture.omissions import OmissionKind, Omissions
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.syntax.html_markdown import CONTROLS, Element, parsed_html

_ID = re.compile(r"(?:.*_)?(\d+)\.html?")
_FILE = re.compile(r"attachments/(\d+)/(\d+)(\.[^/]*)?")
_SCAFFOLDING = re.compile(r"(?:^|/)(?:index\.html$|images/|styles/|attachments/thumbnails/)")
_LOST_PAGES = OmissionKind("page", "pages", "listed, but not in the export", "export the space again")
_DATE = re.compile(r"\b(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)[a-z]* (\d\d?), (\d{4})")
_CONTROLS_OF_MACROS = frozenset(
    {
        *("aui-icon", "icon", "hidden", "userLogoLink", "expand-control", "plugin_attachments_container"),
        *("label-details", "labels-edit-container", "issue-placeholder", "refresh-action-group"),
        "page-metadata",
    }
)
_LIVE_MACROS = {
    "confluence-jim-macro": "jira",
    "content-by-label": "contentbylabel",
    "recently-updated": "recently-updated",
    "plugin_pagetree": "pagetree",
    "profile-macro": "profile",
    "office-container": "view-file",
    "blog-post-listing": "blog-posts",
    "labels-section-content": "labels",
    "ap-container": "app",
}
_DRAWN = (
    "descendant::*[@class and not(self::td or self::th) or @data-macro-name or self::img or self::iframe]"
)
_KEPT_MACROS = (*CALLOUTS, "code", "noformat", "panel", "expand", "toc", "status", "anchor", "children")


def convert_confluence_html(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write a Confluence HTML export's pages and attachments as files. Yield the count of pages so far."""
    with open_export(path, out) as archive:
        reader = _HtmlExportReader(archive, out)
        yield from reader.read()
        pages = arrange(reader.pages(), out)
        out.remarks.append(
            "an HTML export does not mark restricted pages, so all its pages get the same readers; "
            "the CSV and XML exports mark them"
        )
        writer = PageWriter(pages, [*out.former_addresses, *reader.addresses()], out)
        yield from writer.write(archive, reader.body_of)


class _HtmlExportReader:
    """Reader of a Confluence HTML export. It reads all titles, parents and anchors first, then the texts."""

    def __init__(self, archive: ZipFile, out: ConversionOutput) -> None:
        self._archive, self._out = archive, out
        self._entries = {unquote(one.filename): one for one in visible_files(archive)}
        self._pages: dict[str, ConfluencePage] = {}
        self._names: dict[ConfluencePage, str] = {}
        self._parents: dict[str, str] = {}
        self._listed: dict[str, str] = {}
        self._keys: dict[str, str] = {}
        self._shown_names: dict[str, str] = {}
        self._addresses = Counter[str]()

    def read(self) -> Generator[int, None, None]:
        names = [name for name in self._entries if name.endswith(".html") and "attachments/" not in name]
        for name in sorted(names, key=lambda name: not _is_index(name)):
            root = self._parsed(self._entries[name])
            is_own = name in self._listed or root.find(".//*[@id='title-text']") is not None
            if is_own and _is_index(name):
                self._read_index(name, root)
            elif is_own:
                self._read_page(name, root)
            yield 0
        for name in (name for name in self._listed if name not in self._pages):
            self._out.omissions.add(_LOST_PAGES, name)
        by_id = {(posixpath.dirname(name), page.id): page for name, page in self._pages.items()}
        for name, entry in self._entries.items():
            found = _FILE.search(name)
            if found and (page := by_id.get((name[: found.start()].rstrip("/"), found[1]))):
                shown = self._shown_names.get(found[2]) or posixpath.basename(name)
                page.attachments.append(Attachment(found[2], shown, entry, page))
            elif name not in self._pages and not _SCAFFOLDING.search(name):
                self._out.omissions.add(STRAYS, name)

    def pages(self) -> list[ConfluencePage]:
        """Set each page's parent, and return the pages in the order of `index.html`."""
        for name, page in self._pages.items():
            above = self._parents.get(name, "")
            page.parent = self._pages.get(above) or self._pages.get(self._parents.get(above, ""))
            if len(self._keys) > 1:
                page.section = (page.space,)
        pages = [self._pages[name] for name in self._listed | self._pages if name in self._pages]
        roots = [one for one in pages if one.parent is None]
        if roots and not any(one.is_home for one in roots):
            roots[0].is_home = len(roots) == 1 and len(pages) > 1
        return pages

    def addresses(self) -> list[str]:
        """Return the URL at which the Confluence wiki ran, as a list of one, or [] if it is unknown.

        The URL is the most frequent `data-base-url` attribute in the exported pages.
        """
        return [address for address, _ in self._addresses.most_common(1)]

    def body_of(self, page: ConfluencePage) -> Element:
        return _body(self._parsed(self._entries[self._names[page]]), page, self._out.omissions)

    def _parsed(self, entry: ZipInfo) -> Element:
        data = read_entry(self._archive, entry, self._out.name, most_bytes=MAX_PAGE_BYTES)
        place = f"{entry.filename} in {self._out.name}"
        if data.count(b"<") > MAX_TAGS:
            raise CaptureError("too-large", f"{place} is too large", "split the page and export again")
        root = parsed_html(CONTROLS.sub(" ", decode_html(data, None)))
        is_page = root is not None and root.find(".//*[@id='title-text']") is not None
        if root is None or (is_page and b"</html>" not in data[-4096:].lower().replace(b"\0", b"")):
            raise CaptureError("damaged", f"{place} is damaged: it is incomplete", "export it again")
        return root

    def _read_index(self, name: str, root: Element) -> None:
        folder = posixpath.dirname(name)
        self._keys[folder] = words(root.find(".//*[@id='main-content']//td")) or folder
        for entry in root.iterfind(".//*[@id='content']//li"):
            if (own := _linked(entry.find("a"), folder)) and _ID.fullmatch(own):
                self._listed[own] = "home" if entry.xpath("img[contains(@src, 'home_page')]") else ""
                above = next(entry.iterancestors("li"), None)
                self._parents[own] = "" if above is None else _linked(above.find("a"), folder)

    def _read_page(self, name: str, root: Element) -> None:
        folder, file = posixpath.split(name)
        crumbs = root.findall(".//*[@id='breadcrumbs']//a")
        space = words(crumbs[0]) if crumbs else ""
        title = words(root.find(".//*[@id='title-text']")) or words(root.find(".//title")) or file
        title = title.removeprefix(f"{space} : ") if space else title.partition(" : ")[2] or title
        number = _ID.fullmatch(file)
        page = ConfluencePage(
            number[1] if number else file, self._keys.get(folder) or space, title[:TITLE_CHARS]
        )
        page.is_home = self._listed.get(name) == "home"
        page.created = _moment(words(root.find(".//*[@class='page-metadata']")))
        self._pages[name], self._names[page] = page, name
        if crumbs:
            self._parents.setdefault(name, _linked(crumbs[-1], folder))
        self._addresses.update(map(str, root.xpath("//@data-base-url")))
        for one in root.iter("a", "img"):
            if found := _FILE.match(one.get("href") or one.get("src") or ""):
                alias = one.get("data-linked-resource-default-alias")
                is_listed = one.getparent().get("class") == "greybox"
                if shown := words(one) if is_listed else alias:
                    self._shown_names[found[2]] = shown
        _body(root, page, Omissions())


def _is_index(name: str) -> bool:
    return posixpath.basename(name) == "index.html"


def _linked(link: Element | None, folder: str) -> str:
    return "" if link is None else posixpath.join(folder, unquote(link.get("href") or ""))


def _moment(byline: str) -> int | None:
    if (found := _DATE.search(byline)) is None:
        return None
    try:
        month = "JanFebMarAprMayJunJulAugSepOctNovDec".index(found[1]) // 3 + 1
        return int(datetime(int(found[3]), month, int(found[2]), 12, tzinfo=UTC).timestamp()) * 1000
    except ValueError:
        return None


def _body(root: Element, page: ConfluencePage, omissions: Omissions) -> Element:
    """Extract the body and the comments from an exported Confluence page, as plain HTML."""
    found = (root.find(f".//*[@id='{name}']") for name in ("main-content", "content"))
    body = next((one for one in found if one is not None), root)
    for section in root.xpath("//*[@id='comments']/ancestor::div[contains(@class, 'pageSection ')][1]"):
        if body not in section.iterancestors():
            comments = add(body, "div")
            add(comments, "h2", "Comments")
            for cell in section.xpath(
                ".//table[not(ancestor::table)]/tr/td | .//table/tbody/tr/td[a[@name]]"
            ):
                comments.append(become(cell, "blockquote"))
    for one in body.xpath(_DRAWN):
        _plain(one, omissions)
    note_anchors(page, body)
    return body


def _plain(element: Element, omissions: Omissions) -> None:
    """Simplify the HTML that a Confluence macro rendered to plain HTML, in place."""
    classes = set((element.get("class") or "").split())
    macro = element.get("data-macro-name") or next(
        (_LIVE_MACROS[c] for c in classes & _LIVE_MACROS.keys()), ""
    )
    if macro and macro not in _KEPT_MACROS:
        omissions.add(MACROS, macro)
    if "emoticon" in classes:
        name = element.get("data-emoticon-name") or max(classes, key=len).removeprefix("emoticon-")
        said = element.get("data-emoji-shortname") or element.get("alt")
        become(element, "span", emoji(element.get("data-emoji-id"), name, said))
    elif classes & _CONTROLS_OF_MACROS or (element.get("src") or "").startswith("images/icons/"):
        become(element, "span", "")
    elif "confluence-information-macro" in classes:
        kinds = (CALLOUTS.get(one.removeprefix("confluence-information-macro-")) for one in sorted(classes))
        _callout(element, "blockquote", next(filter(None, kinds), "info"), "title")
    elif "expand-container" in classes:
        _callout(element, "details", "note", "expand-control")
    elif "panel" in classes and not classes & {"code", "preformatted"}:
        _callout(element, "blockquote", "note", "panelHeader")
    elif "jira-issue" in classes and element.xpath(".//*[contains(@class, 'issue-placeholder')]"):
        # The export has not waited for Jira's answer.
        link = element.find(".//a[@href]")
        become(element, "a", words(link), href="" if link is None else link.get("href"))
    else:
        _plain_inline(element, classes)


def _plain_inline(element: Element, classes: set[str]) -> None:
    if "aui-lozenge" in classes:
        become(element, "code", words(element))
    elif "confluence-userlink" in classes:
        become(element, "span")
    elif "confluence-anchor-link" in classes:
        element.set("data-anchor", "")
    elif "confluence-embedded-file" in classes:
        become(
            element,
            "a",
            element.get("data-linked-resource-default-alias") or "",
            href=element.get("href", ""),
        )
    elif any(one.startswith("image-") and one.endswith("-wrapper") for one in classes):
        become(element, "p")
    elif "office-container" in classes and (picture := element.find(".//img")) is not None:
        # Its address has a token that has expired.
        become(element, "p", unquote(picture.get("src", "").partition("&name=")[2]))
    elif "inline-task-list" in classes:
        for entry in element.findall("li"):
            add_box(entry, is_checked="checked" in (entry.get("class") or "").split())
    elif element.tag == "iframe" and (source := element.get("src")):
        become(element, "a", source, href=source)
    elif element.tag == "img" and (name := element.get("data-linked-resource-default-alias")):
        element.set("alt", element.get("alt") or name)


def _callout(element: Element, tag: str, kind: str, title_class: str) -> None:
    head = next((one for one in element if title_class in (one.get("class") or "").split()), None)
    become(element, tag, data_callout=kind, title=words(head))
    if head is not None:
        become(head, "span", "")
