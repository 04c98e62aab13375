"""Resolution of Confluence links to exported pages and attachments, for the URL forms of all its versions."""

from __future__ import annotations

import base64
import binascii
import re
from collections import Counter
from collections.abc import Iterable, Sequence
from urllib.parse import parse_qs, unquote, unquote_plus, urlsplit

from pknd.formats.capture.exports.confluence.space import Attachment, ConfluencePage
from pknd.formats.capture.syntax.html_markdown import HEADINGS, Element

_PAGE_FILE = re.compile(r"(?:[^/]*_)?(\d+)\.html")
_ATTACHMENT_FILE = re.compile(r"attachments/(?:thumbnails/)?\d+/(\d+)(?:\.[^/]*)?")
_BY_ID = re.compile(r"/spaces/[^/]+/(?:pages|blog)/(?:edit(?:-v2)?/|\d{4}/\d\d/\d\d/)?(\d+)(?:/|$)")
_BY_TITLE = re.compile(r"/display/([^/]+)/(?:\d{4}/\d\d/\d\d/)?([^/]+)/?$")
_HOME = re.compile(r"/(?:display|spaces)/([^/]+)(?:/overview)?/?$")
_TINY = re.compile(r"/x/([\w-]{1,11})/?$")
_DOWNLOAD = re.compile(r"/download/(?:attachments|thumbnails)/(\d+)/([^/]+)$")


def squeezed(name: str) -> str:
    """Reduce a heading or anchor name to lower-case letters and digits, so Confluence's variants match."""
    return re.sub(r"[\W_]", "", re.sub(r"\\u[0-9a-f]{4}", "", name.casefold()))


def note_anchors(page: ConfluencePage, body: Element) -> None:
    """Record in `page.anchors` the new URL fragment of each heading and anchor in a Confluence page.

    With these, a link to `#MyPage-FirstSteps` can be rewritten to `#first-steps`.
    """
    seen, prefix = Counter[str](), squeezed(page.title)
    for heading in body.iter(*HEADINGS):
        words = "".join(heading.itertext())
        slug = "-".join(re.sub(r"[^\w\s-]", "", words.lower()).replace("_", " ").replace("-", " ").split())
        if not slug:
            continue
        if next(heading.iterancestors("td", "th"), None) is not None:
            # Within a cell it becomes a line in bold, which needs an anchor of its own.
            heading.set("data-anchor", "")
            heading.set("id", heading.get("id") or slug)
            fragment, number = heading.get("id"), ""
        else:
            number = str(seen[slug] or "")
            fragment = f"{slug}-{number}" if number else slug
            seen[slug] += 1
        for name in (*(one.get("id") for one in heading.iter() if one.get("id")), words + number):
            page.anchors.setdefault(squeezed(name), fragment)
            page.anchors.setdefault(prefix + squeezed(name), fragment)
        for one in heading.iter():
            if one.get("id") != fragment or one.get("data-anchor") is None:
                one.attrib.pop("id", None)
    for one in body.iterfind(".//*[@data-anchor][@id]"):
        page.anchors.setdefault(squeezed(one.get("id")), one.get("id"))
        page.anchors.setdefault(prefix + squeezed(one.get("id")), one.get("id"))


class Targets:
    """Index that finds the exported page or attachment that a Confluence link points at.

    `addresses` are the URLs at which the wiki ran, such as `https://wiki.example.com`.
    """

    def __init__(self, pages: Sequence[ConfluencePage], addresses: Iterable[str]) -> None:
        self._hosts = {_host(one if "//" in one else f"//{one}") for one in addresses}
        self._by_id = {one.id: one for one in pages}
        # A draft may have the title of a page.
        ranked = sorted(pages, key=lambda one: not one.private)
        self._by_title = {(one.space.casefold(), one.title.casefold()): one for one in ranked}
        self._homes = {one.space.casefold(): one for one in pages if one.is_home}
        self._files = {one.id: one for page in pages for one in page.attachments}
        self._named = {(one.page.id, one.name): one for one in self._files.values()}

    def titled(self, space: str, title: str) -> ConfluencePage | None:
        return self._by_title.get((space.casefold(), title.casefold()))

    def attached(self, page: str, name: str) -> Attachment | None:
        return self._named.get((page, name))

    def find(self, href: str) -> ConfluencePage | Attachment | None:
        """Return the exported page or attachment that a link points at, or None."""
        host = _host(href)
        if not host or host in self._hosts:
            return self._at(href)
        # No other site has the same id in a space of the same key.
        page = self._at(href) if _BY_ID.search(href.partition("#")[0].partition("?")[0]) else None
        return page if isinstance(page, ConfluencePage) and f"/spaces/{page.space}/" in href else None

    def would_find(self, href: str) -> str:
        """Return the host name of a link that, ignoring its host, points at an exported page. Else return "".

        Such a host is probably an address of the old wiki.
        """
        return _host(href) if isinstance(self._at(href), ConfluencePage) else ""

    def _at(self, href: str) -> ConfluencePage | Attachment | None:
        try:
            parts = urlsplit(href)
        except ValueError:
            return None
        path, query = parts.path.removeprefix("./"), parse_qs(parts.query)
        if found := _ATTACHMENT_FILE.fullmatch(path):
            return self._files.get(found[1])
        if found := _DOWNLOAD.search(path):
            return self._named.get((found[1], unquote(found[2]))) or self._named.get(
                (found[1], unquote_plus(found[2]))
            )
        if found := _PAGE_FILE.fullmatch(path) or _BY_ID.search(path):
            return self._by_id.get(found[1])
        if found := _BY_TITLE.search(path):
            return self.titled(unquote(found[1]), unquote_plus(found[2]))
        if found := _HOME.search(path):
            return self._homes.get(unquote(found[1]).casefold())
        if found := _TINY.search(path):
            return self._by_id.get(_tiny_id(found[1]))
        if path == "index.html":
            return next(iter(self._homes.values()), None)
        if not path.endswith("/viewpage.action"):
            return None
        said = {name: values[0] for name, values in query.items()}
        return self._by_id.get(said.get("pageId", "")) or self.titled(
            said.get("spaceKey", ""), said.get("title", "")
        )


def _host(href: str) -> str:
    try:
        parts = urlsplit(href.strip())
    except ValueError:
        return "?"
    return parts.hostname or parts.scheme


def _tiny_id(code: str) -> str:
    """Decode the `code` of a Confluence short link, `/x/<code>`, into a page id. Return "" if it is invalid.

    The code is the id in Base64, with the low byte first.
    """
    try:
        data = base64.b64decode(code.replace("-", "/").replace("_", "+").ljust(12, "A"))
    except (binascii.Error, ValueError):
        return ""
    return str(int.from_bytes(data, "little"))
