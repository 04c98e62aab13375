"""Readable text of a web page: only for `pknd.formats.media.process`, which confines it."""

from __future__ import annotations

import lxml.html
import trafilatura

from pknd.formats.media.facts import Facts, packed


def read_article(data: bytes) -> bytes:
    """Read the title of a web page in UTF-8, and its text without menus, banners and comments."""
    parser = lxml.html.HTMLParser(encoding="utf-8", remove_comments=True, remove_pis=True)
    document = lxml.html.document_fromstring(data, parser=parser)
    # The title for previews mostly lacks the name of the site.
    places = ("//meta[@property='og:title']/@content", "//title[not(ancestor::svg)]", "//h1")
    title = next(filter(None, (str(document.xpath(f"normalize-space({place})")) for place in places)), "")
    return packed(Facts(title=title, text=trafilatura.extract(document, include_comments=False) or ""))


# The process opens no file once it has begun. A short input makes the library load all its fallbacks.
read_article(b"<html><body><div>short</div><p>text</p></body></html>")
