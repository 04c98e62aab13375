"""Conversion of Confluence's storage format, which is XHTML with macros, to plain HTML."""

from __future__ import annotations

import html
import re
from collections.abc import Mapping, Sequence
from urllib.parse import quote, quote_plus, unquote

from pknd.formats.capture.exports.confluence.elements import (
    CALLOUTS,
    MACROS,
    PICTURES,
    add,
    add_box,
    become,
    emoji,
    words,
)
from pknd.formats.capture.exports.confluence.links import Targets, squeezed
from pknd.formats.capture.exports.confluence.space import ConfluencePage
from pknd.formats.capture.omissions import OmissionKind, Omissions
from pknd.formats.capture.syntax.html import visible_text
from pknd.formats.capture.syntax.html_markdown import CONTROLS, HEADINGS, Element, parsed_html
from pknd.formats.capture.syntax.lost_words import lost_words, shown_text

_CONDITIONAL = OmissionKind(
    "passage for some readers only", "passages for some readers only", "left out", "copy it from the old wiki"
)
# The export writes the end of a section within its own as `]] >`.
_CDATA = re.compile(r"<!\[CDATA\[(.*?)(?:\]\] ?>|\Z)", re.DOTALL)
_PREFIX = re.compile(r"<(/?)(ac|ri|at):")
_EMPTY = re.compile(r"<(?!br|hr|img|col)([\w-]++)((?>[^<>/]++|/(?!>))*+)/>")
_CODE = ("code", "noformat", "paste-code-macro", "code-block")
_LAYOUT = ("section", "column", "excerpt", "details", "div", "span", "center", "toc-zone", "attachments")
_FILES = ("view-file", "viewpdf", "viewdoc", "viewxls", "viewppt", "multimedia")
_HIDDEN = ("show-if", "hide-if", "show-to", "hide-from", "restrict", "secure", "secret", "hide")
_FORMULAS = ("mathinline", "mathblock", "latex")
_NO_CONTENT = re.compile(
    r"ac-(?:(?:default-|adf-)?parameter|adf-(?:attribute|fallback)|placeholder|task-(?:id|uuid|status))"
)
"""Tags of settings, and of second copies."""
_PANELS = {**CALLOUTS, "note": "note", "success": "tip", "error": "warning"}
_MAX_LISTED_PAGES = 500
"""Maximum number of child pages that macros list on one page. A record holds about that many links."""
_SAID = ("", "title", "text", "label", "name", "key", "body", "jqlQuery", "url")
"""Names of the macro parameters with visible text, which is kept when a macro is unsupported."""
_DIAGRAM_NAMES = ("diagramname", "name", "filename")
"""Parameters that name a diagram's file in draw.io, Gliffy and Mermaid. Its picture's name adds a suffix."""


def parsed_storage(source: str) -> Element:
    """Parse Confluence's storage format as HTML. Its `ac:…` and `ri:…` tags become `ac-…` and `ri-…`."""
    plain = _CDATA.sub(lambda text: html.escape(text[1]), CONTROLS.sub(" ", source))
    plain = _EMPTY.sub(r"<\1\2></\1>", _PREFIX.sub(r"<\1\2-", plain))
    root = parsed_html(f"<body><div>{plain}</div>")
    if root is None:
        return parsed_storage(html.escape(visible_text(plain)))
    return root.find("body")


class StorageConverter:
    """Converter of one page from Confluence's storage format (XHTML with macros) to plain HTML.

    Links get URLs as Confluence writes them, such as `/display/SPACE/Title`. A later step rewrites these.
    """

    def __init__(
        self, page: ConfluencePage, targets: Targets, people: Mapping[str, str], omissions: Omissions
    ) -> None:
        self._page, self._targets, self._people, self._omissions = page, targets, people, omissions
        self._room = _MAX_LISTED_PAGES

    def convert(self, body: Element) -> None:
        expected = shown_text(body, _is_no_prose)
        # The innermost come first, so that a macro finds its content converted.
        for one in reversed(list(body.iter("*"))):
            if one.tag in ("ac-structured-macro", "ac-macro"):
                self._macro(one)
            elif one.tag == "ac-link":
                self._link(one)
            elif one.tag == "ac-image":
                self._picture(one)
            elif one.tag == "ac-adf-extension":
                self._extension(one)
            else:
                _simple(one)
        self._omissions.add_lost_words(self._page.title, lost_words(expected, shown_text(body)))

    def _address(self, element: Element) -> tuple[str, str]:
        """Return the URL and display name of the page, file or user that a Confluence link or picture names.

        Confluence puts this target in a child element, such as `ri-page` or `ri-attachment`.
        """
        found = next((one for one in element.iterchildren("*") if one.tag.startswith("ri-")), None)
        if found is None:
            return "", ""
        space, title = found.get("ri:space-key") or self._page.space, found.get("ri:content-title") or ""
        if found.tag == "ri-url":
            return found.get("ri:value") or "", found.get("ri:value") or ""
        if found.tag == "ri-user":
            key = found.get("ri:userkey") or found.get("ri:account-id") or ""
            return "", "@" + (self._people.get(key) or found.get("ri:username") or "unknown user")
        if found.tag == "ri-attachment":
            address, name = self._address(found)[0], found.get("ri:filename") or ""
            owner = self._targets.find(address) if address else self._page
            return f"/download/attachments/{owner.id if owner else 0}/{quote(name, safe='')}", name
        if found.tag == "ri-content-entity":
            return f"/pages/viewpage.action?pageId={found.get('ri:content-id')}", ""
        if found.tag == "ri-space" or title == "@home":
            return f"/display/{quote(space)}", space
        title = self._page.title if title in ("", "@self") else title
        return f"/display/{quote(space)}/{quote_plus(title)}", title

    def _link(self, element: Element) -> None:
        (address, name), anchor = self._address(element), element.get("ac:anchor") or ""
        address += f"#{quote(anchor)}" if anchor else "" if name or address else f"{self._page.id}.html"
        has_words = words(element) or element.find(".//img") is not None
        become(element, "a", None if has_words else name or anchor or self._page.title, href=address)

    def _picture(self, element: Element) -> None:
        (address, name), caption = self._address(element), element.find("ac-caption")
        alt, width = element.get("ac:alt") or name, element.get("ac:width") or ""
        if "emoticon" in (kind := element.get("ac:class") or ""):
            become(element, "span", emoji(None, kind.rpartition("emoticon-")[2], alt))
            return
        is_block = element.get("ac:layout") is not None or caption is not None
        add(become(element, "div" if is_block else "span", ""), "img", src=address, alt=alt, width=width)
        if caption is not None:
            element.append(become(caption, "figcaption"))

    def _macro(self, element: Element) -> None:
        name = (element.get("ac:name") or "").lower()
        parts = {
            one.get("ac:name") or "": one
            for one in element.iterchildren("ac-parameter", "ac-default-parameter")
        }
        said = {key: words(one) for key, one in parts.items()}
        rich, code = element.find("ac-rich-text-body"), element.find("ac-plain-text-body")
        text = "" if code is None else "".join(code.itertext())
        become(element, "span", "")
        if name in _HIDDEN:
            self._omissions.add(_CONDITIONAL, self._page.title)
            return
        if name in CALLOUTS or name in ("panel", "expand"):
            tag, title = (
                "details" if name == "expand" else "blockquote",
                said.get("title") or said.get("", ""),
            )
            become(element, tag, data_callout=CALLOUTS.get(name, "note"), title=title)
        elif name in _CODE:
            add(add(element, "p"), "b", said.get("title", ""))
            add(element, "pre", text, data_code=f"language-{said.get('language') or said.get('', '')}")
        elif name in _FORMULAS and (formula := text or said.get("body", "")):
            formula = unquote(formula[14:]) if formula.startswith("--uriencoded--") else formula
            sign, tag = ("$", "span") if name == "mathinline" else ("$$", "p")
            add(become(element, tag), "span", data_formula=sign + " ".join(formula.split()) + sign)
        elif self._inline_macro(element, name, parts) or name in _LAYOUT:
            pass
        elif self._diagram(element, parts) and not _says_more(parts):
            if text:
                add(element, "pre", text)
        else:
            self._omissions.add(MACROS, name)
            for link in (link for one in parts.values() for link in one.iter("a")):
                add(element, "a", words(link), href=link.get("href", "")).tail = " "
            address = next((self._address(one)[0] for one in parts.values() if len(one)), "")
            shown = " ".join(said[key] for key in _SAID if said.get(key) and not len(parts[key]))
            if address.startswith("http"):
                add(element, "a", address, href=address)
            add(element, "span", shown)
            if text:
                add(element, "pre", text, data_code="language-mermaid" if "mermaid" in name else "")
            if not words(element) and rich is None and element.find(".//img") is None:
                add(element, "em", f"({name})")
        if rich is not None:
            rich.tail = None
            element.append(become(rich, "span"))

    def _diagram(self, element: Element, parts: Mapping[str, Element]) -> bool:
        """Replace a macro by the attached picture that its parameters name. Return False for none."""
        said = {squeezed(key): self._address(part)[1] or words(part) for key, part in parts.items()}
        names = [said[key] + suffix for key in _DIAGRAM_NAMES if key in said for suffix in PICTURES]
        names += [name for name in said.values() if name.lower().endswith(PICTURES)]
        titled = self._targets.titled(said.get("space") or self._page.space, said.get("page", ""))
        # An embedded diagram belongs to another page. A copied page may still name its original.
        owners = [titled.id if titled else self._page.id, said.get("pageid", "")]
        if "includeddiagram" in said:
            owners.reverse()
        found = (self._targets.attached(owner, name) for owner in owners for name in names)
        if (picture := next(filter(None, found), None)) is None:
            return False
        alt = said.get("diagramdisplayname") or said.get("displayname") or picture.name.rpartition(".")[0]
        address = f"/download/attachments/{picture.page.id}/{quote(picture.name, safe='')}"
        add(add(become(element, "div", ""), "p"), "img", src=address, alt=alt)
        return True

    def _extension(self, element: Element) -> None:
        """Convert an `ac-adf-extension`, such as a panel or diagram made in Confluence Cloud, to plain HTML.

        Such an element has its content twice, in the editor's format and as fallback HTML. One copy is kept.
        """
        node, fallback = element.find("ac-adf-node"), element.find("ac-adf-fallback")
        if node is None:
            return
        parts = {part.get("key") or "": part for part in node.iter("ac-adf-parameter")}
        if node.find("ac-adf-content") is None and self._diagram(element, parts):
            return
        kind = words(node.find("ac-adf-attribute[@key='panel-type']"))
        app = words(node.find("ac-adf-attribute[@key='extension-key']")).rpartition("/")[2]
        for one in list(element.iter("ac-adf-attribute")):
            become(one, "span", "")
        if kind:
            become(node, "blockquote", data_callout=_PANELS.get(kind, "note"))
        if fallback is not None:
            become(fallback if kind else node, "span", "")
        if app:
            self._omissions.add(MACROS, app)
            if not words(element):
                add(element, "em", f"({app})")

    def _inline_macro(self, element: Element, name: str, parts: Mapping[str, Element]) -> bool:
        """Convert a Confluence macro without a body, such as `status`, to HTML. Return False if unsupported.

        `name` is the macro's name, and `parts` are its parameters by name.
        """
        if name == "status":
            become(element, "code", words(parts.get("title", parts.get("colour"))).upper())
        elif name == "anchor":
            become(element, "span", "", id=words(parts.get("")), data_anchor="")
        elif name == "toc":
            become(element, "div", "", data_contents="")
        elif name in _FILES and "name" in parts:
            address, shown = self._address(parts["name"])
            shown = shown or words(parts["name"])
            link = next(parts["page"].iter("a"), None) if "page" in parts else None
            owner = None if link is None else self._targets.find(link.get("href", ""))
            file = f"/download/attachments/{(owner or self._page).id}/{quote(shown, safe='')}"
            become(element, "a", shown, href=file if owner else address or file)
        elif name in ("children", "pagetree"):
            link = next((link for one in parts.values() for link in one.iter("a")), None)
            top = None if link is None else self._targets.find(link.get("href", ""))
            self._list(element, (top if isinstance(top, ConfluencePage) else self._page).children)
        else:
            return False
        return True

    def _list(self, element: Element, pages: Sequence[ConfluencePage]) -> None:
        become(element, "ul", "")
        if len(pages) > self._room:
            self._omissions.add(MACROS, "children")
            return
        self._room -= len(pages)
        for one in pages:
            if self._page.private or not one.private:
                add(add(element, "li"), "a", one.title, href=f"/pages/viewpage.action?pageId={one.id}")


def _is_no_prose(element: Element) -> bool:
    name = (element.get("ac:name") or "").lower()
    return name in _HIDDEN or name in _FORMULAS or bool(_NO_CONTENT.fullmatch(element.tag))


def fill_contents(body: Element) -> None:
    """Fill the page's first table-of-contents placeholder with a nested list of links to the headings."""
    if (place := body.find(".//*[@data-contents]")) is None:
        return
    lists = [(0, add(place, "ul"))]
    for heading in [one for one in body.iter(*HEADINGS) if words(one)]:
        level = int(heading.tag[1])
        while len(lists) > 1 and level < lists[-1][0]:
            lists.pop()
        if not lists[-1][0]:
            lists[-1] = level, lists[-1][1]
        elif level > lists[-1][0]:
            lists.append((level, add(lists[-1][1][-1], "ul")))
        add(add(lists[-1][1], "li"), "a", words(heading), href=f"#{quote(words(heading))}")


def _says_more(parts: Mapping[str, Element]) -> bool:
    """Tell whether a macro has words or links beside its picture, as a banner or a button does."""
    said = (words(parts[key]) for key in _SAID if key in parts and key not in _DIAGRAM_NAMES)
    has_link = any(one.xpath(".//a | .//ri-url") for one in parts.values())
    return has_link or any(one and not one.lower().endswith(PICTURES) for one in said)


def _simple(element: Element) -> None:
    """Convert a Confluence task, emoticon, layout, date or similar element to plain HTML, in place."""
    match element.tag:
        case "ac-emoticon":
            drawn = element.get("ac:emoji-fallback") or ""
            said = (element.get("ac:emoji-shortname") or drawn) if drawn.isascii() else drawn
            become(element, "span", emoji(element.get("ac:emoji-id"), element.get("ac:name"), said))
        case "ac-task":
            status = element.find("ac-task-status")
            add_box(become(element, "li"), is_checked=words(status) == "complete")
            if status is not None:
                become(status, "span", "")
        case "ac-task-list":
            become(element, "ul")
        case "ac-layout" | "ac-layout-section" | "ac-layout-cell":
            become(element, "div")
        case "ac-placeholder" | "ac-task-id" | "ac-task-uuid":
            # Readers never see a template's instructions.
            become(element, "span", "")
        case "time" if not words(element):
            become(element, "span", element.get("datetime") or "")
        case "table":
            element.set("class", "confluenceTable")
