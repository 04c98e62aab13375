"""Rewriting of links that depend on a site's generator or its former URL into plain relative links."""

from __future__ import annotations

import os
import re
from functools import partial
from pathlib import Path
from urllib.parse import unquote

from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.sites.generators import Generator
from pknd.formats.capture.sites.myst import reference
from pknd.formats.capture.sites.site import bare_address, href_to
from pknd.formats.capture.sites.source_page import SourcePage, destination, literal
from pknd.formats.capture.sites.sources import joined_path
from pknd.formats.capture.syntax.links import LinkForm, found_links

UNMATCHED = OmissionKind(
    "link to the former address",
    "links to the former address",
    "no imported page matches, so they still lead there",
)
FORMER = OmissionKind(
    "link to a site with the same pages",
    "links to a site with the same pages",
    "they still lead to the web",
    "if that is the wiki's former address, import again with --former-address",
)
REMOTE = OmissionKind(
    "picture from the web",
    "pictures from the web",
    "shown as links, since pkn loads nothing from other sites",
    "save them and add them to the pages",
)
PICTURES = (".png", ".jpg", ".jpeg", ".gif", ".webp", ".avif", ".bmp", ".svg")
_WIKI = re.compile(r"(?<![!\\])\[\[([^\[\]\n]{1,1000})\]\](?![(\[])")
_BARE = re.compile(
    r"(?<![^\s(*_])(?<!\]\()(?<!\]: )<?(https?://[^\s<>\[\]()\0|*]*[^\s<>\[\]()\0|*_.,;:!?'\"])>?"
)
_UNTITLED = re.compile(r"""(?<!!)\[([^\[\]\n]{0,200})\]\(([^()\s]{1,400})( "mention")?\)""")
_WEB_PICTURE = re.compile(r"""(?:!\[[^\[\]\n]{0,400}\]\(<?|<img\s[^<>]{0,400}?src=["']?)https?://""")
_SCHEME = re.compile(r"(?!pathname:)[a-zA-Z][\w+.-]*:|//|\{")


def without_wiki_links(text: str, page: SourcePage) -> str:
    """Convert the `[[text|Page]]` links of GitHub and Gollum wikis to Markdown links.

    pkn and other programs expect the opposite order, `[[Page|text]]`.
    """

    def link(found: re.Match[str]) -> str:
        parts = [part.strip() for part in re.split(r"\\?\|", found[1])]
        words, target = parts[0], parts[-1]
        if words.lower().endswith(PICTURES) and (len(parts) == 1 or not find(target)):
            alt = next((one[4:] for one in re.split("[|,]", found[1]) if one.startswith("alt=")), "")
            alt = alt or (target if len(parts) > 1 and re.fullmatch(r"[^=]+ [^=]+", target) else "")
            return f"![{literal(alt)}]({destination(words)})"
        if words.startswith("include:") and (included := page.include(f"{words[8:]}.md")) is not None:
            return included
        if re.match(r"(?:https?://|mailto:|#)", target):
            return f"[{words}]({destination(target)})"
        if not find(target) and find(words):
            words, target = target, words
        if (path := find(target)) is not None:
            return page.link(path, words, destination(target.partition("#")[2]))
        bar = "\\|" if "\\|" in found[1] else "|"
        return found[0] if len(parts) == 1 else f"[[{target}{bar}{words}]]"

    def find(target: str) -> Path | None:
        name = target.partition("#")[0]
        return page.site.find(name, page.path) or page.site.find(unquote(name), page.path) if name else None

    return _WIKI.sub(link, text)


def with_plain_links(text: str, page: SourcePage, *, is_myst: bool) -> str:
    """Rewrite each link to one of the site's files as a relative path."""
    site = page.site
    if is_myst or site.generator is Generator.GITBOOK:
        text = _UNTITLED.sub(partial(_titled, page=page, is_myst=is_myst), text)
    if site.addresses:
        text = _BARE.sub(lambda found: _bare(found, page), text)
    parts, at = [], 0
    for link in found_links(text):
        if link.form in (LinkForm.INLINE, LinkForm.ELEMENT) and (path := _target(link.target, page)):
            _, mark, fragment = link.target.partition("#")
            parts += [text[at : link.begin], href_to(path, page.path), mark, destination(fragment)]
            at = link.end
    text = "".join([*parts, text[at:]])
    page.omissions += [(REMOTE, "")] * len(_WEB_PICTURE.findall(text))
    return text


def _titled(found: re.Match[str], page: SourcePage, is_myst: bool) -> str:
    """Complete a MyST or GitBook link: `[](setup.md)` gets that page's title as its text.

    In MyST the target may also be a label, which is replaced by a link to the labelled place.
    """
    words, target = "" if found[3] else found[1], unquote(found[2])
    name, _, fragment = target.removeprefix("project:").partition("#")
    if _SCHEME.match(name):
        return found[0]
    path = page.site.find(name, page.path) if name else None
    if path is None:
        return (reference(name or fragment, words, page) if is_myst else None) or found[0]
    return found[0] if words else page.link(path, fragment=destination(fragment))


def _bare(found: re.Match[str], page: SourcePage) -> str:
    before = found.string[max(0, found.start() - 200) : found.start()]
    route = page.site.route_in(found[1])
    if route is None or before.rfind("[") > before.rfind("]") or not (path := page.site.at_route(route)):
        return found[0]
    return page.link(path, fragment=found[1].partition("#")[2])


def _target(href: str, page: SourcePage) -> Path | None:
    """Find the site's file that a link such as `/docs/setup` means. None means: leave the link as it is."""
    site, name = page.site, unquote(re.split(r"[?#]", href)[0])
    if bare_address(href) != href:
        if (route := site.route_in(href)) is None:
            _note_likeness(bare_address(name), page)
            return None
        if (found := site.at_route(route)) is None:
            page.omissions.append((UNMATCHED, name))
        return found
    is_plain = site.generator is Generator.NONE and not name.startswith("@site/")
    if is_plain or not name or _SCHEME.match(name) or "\0" in name:
        return None
    is_there = not name.startswith("/") and os.path.isfile(joined_path(page.path.parent, name))  # noqa: PTH113 - Path.is_file raises for a long name
    return None if is_there else site.find(name, page.path)


def _note_likeness(address: str, page: SourcePage) -> None:
    """Add a hint to the import's report if an external link has the same URL path as an imported page.

    The link's host may be the site's old address, which the user can then pass as `--former-address`.
    """
    site = page.site
    host, slash, route = address.partition("/wiki/" if site.generator is Generator.WIKI else "/")
    is_telling = "/" in route.strip("/") or site.generator is Generator.WIKI
    if site.generator is Generator.NONE or site.addresses or not route or not is_telling:
        return
    if slash == "/" and route.partition("/")[0] not in site.path_parts:
        return
    found = site.at_route(route) if "wikipedia" not in host else None
    if found in site.pages and found and (slash != "/" or route.partition("/")[0] in found.parts):
        page.omissions.append((FORMER, f"https://{host}{slash.rstrip('/')}"))
