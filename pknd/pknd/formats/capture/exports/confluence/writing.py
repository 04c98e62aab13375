"""Writing of a Confluence export's pages as Markdown, with their links and attachments."""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Generator, Sequence
from urllib.parse import quote, unquote
from zipfile import ZipFile

from pknd.formats.capture.exports.confluence.elements import PICTURES, add, become, words
from pknd.formats.capture.exports.confluence.links import Targets, squeezed
from pknd.formats.capture.exports.confluence.space import Attachment, ConfluencePage
from pknd.formats.capture.exports.conversion import ConversionOutput, Note, href, key_of
from pknd.formats.capture.exports.zips import copy_entry
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.syntax.html_documents import markdown_of_document
from pknd.formats.capture.syntax.html_markdown import Element
from pknd.formats.capture.syntax.lost_words import lost_words, shown_text

_MISSING_FILES = OmissionKind(
    "picture or attachment",
    "pictures and attachments",
    "not in the export",
    "export the space again with its attachments",
)
_MISSING_PAGES = OmissionKind(
    "link to a page outside the export",
    "links to pages outside the export",
    "only the words are kept",
    "give --former-address URL to let them lead to the old wiki",
)
_TO_PRIVATE = OmissionKind(
    "link to a private page or its file", "links to private pages or their files", "only the words are kept"
)
_ABSOLUTE = OmissionKind(
    "link to the old wiki",
    "links to the old wiki",
    "unchanged, although the page is imported",
    "import again with --former-address URL",
)


class PageWriter:
    """Writer of Confluence pages as Markdown files. Call `arrange` first, to give each page its file path.

    `addresses` are the URLs at which the wiki ran, such as `https://wiki.example.com`.
    """

    def __init__(
        self, pages: Sequence[ConfluencePage], addresses: Sequence[str], out: ConversionOutput
    ) -> None:
        self._pages, self._out = pages, out
        self._address = next((one.rstrip("/") for one in addresses if "://" in one), "")
        self.targets = Targets(pages, addresses)

    def write(
        self, archive: ZipFile, body_of: Callable[[ConfluencePage], Element]
    ) -> Generator[int, None, None]:
        """Write all pages and their attachments as files. Yield the count of pages so far.

        `body_of` returns a page's body as plain HTML, whose links still have Confluence URLs.
        """
        out = self._out
        out.family = "confluence"
        for page in self._pages:
            body = body_of(page)
            linked = {self._relink(one, page) for one in list(body.iter("a", "img"))}
            if others := [one for one in page.attachments if one not in linked]:
                # Each attachment is linked, so that it stays with its page and out of the tree.
                listed = add(add(body, "details", title="Attachments"), "ul")
                for one in others:
                    add(add(listed, "li"), "a", one.name, href=href(one.path, page.path))
            expected = shown_text(body)
            text = markdown_of_document(body, lambda one: one.get("data-formula"))
            out.omissions.add_lost_words(page.title, lost_words(expected, text))
            if page.private:
                paths = (page.path, *(one.path for one in page.attachments))
                out.private.update(dict.fromkeys(paths, page.private))
            held_back = ("private", "true") if page.private else None
            note = Note(page.title, text, page.created, page.labels, held_back=held_back)
            out.write_note(page.path, key_of(page.space, page.id), note)
            for one in page.attachments:
                with out.create(one.path, key_of(page.space, "attachment", one.id)) as file:
                    copy_entry(archive, one.entry, file, out)
                yield out.notes
            yield out.notes

    def _relink(self, element: Element, page: ConfluencePage) -> ConfluencePage | Attachment | None:
        """Rewrite a Confluence link or picture in `page` to point at the file written for its target.

        Return the target, or None if it is not in the export, or is private while `page` is not.
        """
        attribute = "src" if element.tag == "img" else "href"
        if not (link := (element.get(attribute) or "").strip()):
            return None
        target = page if link.startswith("#") else self.targets.find(link)
        if target is None:
            self._leave(element, attribute, link)
            return None
        owner = target if isinstance(target, ConfluencePage) else target.page
        if owner.private and not page.private:
            # Its path would tell the titles of the pages above it.
            self._out.omissions.add(_TO_PRIVATE, page.title)
            become(element, "span", element.get("alt") or "" if element.tag == "img" else None)
            return None
        address, fragment = href(target.path, page.path), ""
        if isinstance(target, ConfluencePage):
            name = unquote(link.partition("#")[2])
            fragment = name and "#" + quote(target.anchors.get(squeezed(name), name), safe="-_.~")
            address = "" if target is page and fragment else address
        name = target.title if isinstance(target, ConfluencePage) else target.name
        if element.tag == "img" and posixpath.splitext(name)[1].lower() in (*PICTURES, ""):
            element.set("src", address)
        elif element.tag == "img" or words(element) == link or not (words(element) or len(element)):
            # Confluence shows a pasted address as the title of its page.
            become(element, "a", name, href=address + fragment)
        else:
            element.set("href", address + fragment)
        return target

    def _leave(self, element: Element, attribute: str, link: str) -> None:
        """Keep, complete or remove a link or picture whose target is not in the Confluence export.

        A full URL stays. A link such as `/display/X` gets the old wiki's address, if that is known.
        Other links, and missing files, become plain text and are reported to the user.
        """
        omissions, name = self._out.omissions, element.get("alt") or words(element)
        if "://" in link[:12] or link.startswith(("mailto:", "tel:", "data:", "//")):
            if host := self.targets.would_find(link):
                omissions.add(_ABSOLUTE, host)
        elif element.tag == "img" or "attachments/" in link:
            name = name or unquote(posixpath.basename(link.partition("?")[0]))
            omissions.add(_MISSING_FILES, name)
            become(element, "em", f"({name} was not in the export)")
        elif self._address and link.startswith("/"):
            site = "/".join(self._address.split("/")[:3])
            has_context = link.startswith(self._address.removeprefix(site) + "/")
            element.set(attribute, (site if has_context else self._address) + link)
        else:
            omissions.add(_MISSING_PAGES, name)
            become(element, "span")
