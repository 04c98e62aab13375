"""Rewriting of an imported site's links into plain relative links.

The original links may work only with the site's generator, or may point to the site's former URL.
"""

import re
from functools import partial
from pathlib import Path
from urllib.parse import unquote

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.sites.generators import Generator
from pknd.formats.capture.sites.myst import link_to_label
from pknd.formats.capture.sites.site import relative_href, strip_scheme
from pknd.formats.capture.sites.source_page import SourcePage, escape_link_target, escape_markdown
from pknd.formats.capture.sites.sources import join_normalised
from pknd.formats.capture.syntax.links import LinkForm, find_links

UNMATCHED_LINK_OMISSION = OmissionKind(
    "link to the former address",
    "links to the former address",
    "no imported page matches, so they still lead there",
)
POSSIBLE_OLD_ADDRESS_OMISSION = OmissionKind(
    "link to a site with the same pages",
    "links to a site with the same pages",
    "they still lead to the web",
    "if that is the wiki's former address, import again with --former-address",
)
REMOTE_PICTURE_OMISSION = OmissionKind(
    "picture from the web",
    "pictures from the web",
    "shown as links, since pkn loads nothing from other sites",
    "save them and add them to the pages",
)
PICTURE_SUFFIXES = (".png", ".jpg", ".jpeg", ".gif", ".webp", ".avif", ".bmp", ".svg")
_WIKI_LINK = lazy_pattern(r"(?<![!\\])\[\[([^\[\]\n]{1,1000})\]\](?![(\[])")
_BARE_URL = lazy_pattern(
    r"(?<![^\s(*_])(?<!\]\()(?<!\]: )<?(https?://[^\s<>\[\]()\0|*]*[^\s<>\[\]()\0|*_.,;:!?'\"])>?"
)
_INLINE_LINK = lazy_pattern(r"""(?<!!)\[([^\[\]\n]{0,200})\]\(([^()\s]{1,400})( "mention")?\)""")
_WEB_PICTURE = lazy_pattern(r"""(?:!\[[^\[\]\n]{0,400}\]\(<?|<img\s[^<>]{0,400}?src=["']?)https?://""")
_SCHEME = lazy_pattern(r"(?!pathname:)[a-zA-Z][\w+.-]*:|//|\{")


def convert_wiki_links(text: str, page: SourcePage) -> str:
    """Convert the `[[text|Page]]` links of GitHub and Gollum wikis to Markdown links.

    pkn and other programs expect the opposite order, `[[Page|text]]`.
    """

    def convert_link(match: re.Match[str]) -> str:
        parts = [part.strip() for part in re.split(r"\\?\|", match[1])]
        link_text = parts[0]
        target = parts[-1]
        if link_text.lower().endswith(PICTURE_SUFFIXES) and (len(parts) == 1 or not find_page(target)):
            alt = next((option[4:] for option in re.split("[|,]", match[1]) if option.startswith("alt=")), "")
            alt = alt or (target if len(parts) > 1 and re.fullmatch(r"[^=]+ [^=]+", target) else "")
            return f"![{escape_markdown(alt)}]({escape_link_target(link_text)})"
        if link_text.startswith("include:") and (included := page.include(f"{link_text[8:]}.md")) is not None:
            return included
        if re.match(r"(?:https?://|mailto:|#)", target):
            return f"[{link_text}]({escape_link_target(target)})"
        if not find_page(target) and find_page(link_text):
            link_text, target = target, link_text
        if (path := find_page(target)) is not None:
            return page.format_link(path, link_text, escape_link_target(target.partition("#")[2]))
        pipe_separator = "\\|" if "\\|" in match[1] else "|"
        return match[0] if len(parts) == 1 else f"[[{target}{pipe_separator}{link_text}]]"

    def find_page(target: str) -> Path | None:
        name = target.partition("#")[0]
        return (
            page.site.resolve_link(name, page.path) or page.site.resolve_link(unquote(name), page.path)
            if name
            else None
        )

    return _WIKI_LINK.sub(convert_link, text)


def rewrite_site_links(text: str, page: SourcePage, *, is_myst: bool) -> str:
    """Rewrite each link to one of the site's files as a relative path."""
    site = page.site
    if is_myst or site.generator is Generator.GITBOOK:
        text = _INLINE_LINK.sub(partial(_fill_in_link_details, page=page, is_myst=is_myst), text)
    if site.addresses:
        text = _BARE_URL.sub(lambda match: _convert_bare_url(match, page), text)
    parts = []
    offset = 0
    for link in find_links(text):
        if link.form in (LinkForm.INLINE, LinkForm.ELEMENT) and (path := _resolve_target(link.target, page)):
            _, hash_sign, fragment = link.target.partition("#")
            parts += [
                text[offset : link.begin],
                relative_href(path, page.path),
                hash_sign,
                escape_link_target(fragment),
            ]
            offset = link.end
    text = "".join([*parts, text[offset:]])
    page.omissions += [(REMOTE_PICTURE_OMISSION, "")] * len(_WEB_PICTURE.findall(text))
    return text


def _fill_in_link_details(match: re.Match[str], page: SourcePage, is_myst: bool) -> str:
    """Complete a MyST or GitBook link: an empty link such as `[](setup.md)` gets the title of its target.

    In MyST the target may also be a label (a named anchor). The link then points to where the label is
    defined.
    """
    link_text = "" if match[3] else match[1]
    target = unquote(match[2])
    name, _, fragment = target.removeprefix("project:").partition("#")
    if _SCHEME.match(name):
        return match[0]
    path = page.site.resolve_link(name, page.path) if name else None
    if path is None:
        return (link_to_label(name or fragment, link_text, page) if is_myst else None) or match[0]
    return match[0] if link_text else page.format_link(path, fragment=escape_link_target(fragment))


def _convert_bare_url(match: re.Match[str], page: SourcePage) -> str:
    before = match.string[max(0, match.start() - 200) : match.start()]
    route = page.site.route_of_url(match[1])
    if route is None or before.rfind("[") > before.rfind("]") or not (path := page.site.find_by_route(route)):
        return match[0]
    return page.format_link(path, fragment=match[1].partition("#")[2])


def _resolve_target(href: str, page: SourcePage) -> Path | None:
    """Find the site's file that a link such as `/docs/setup` points to.

    Return None if the link should stay as it is.
    """
    site, name = page.site, unquote(re.split(r"[?#]", href)[0])
    if strip_scheme(href) != href:
        if (route := site.route_of_url(href)) is None:
            _report_former_address(strip_scheme(name), page)
            return None
        if (path := site.find_by_route(route)) is None:
            page.omissions.append((UNMATCHED_LINK_OMISSION, name))
        return path
    is_plain_folder = site.generator is Generator.NONE and not name.startswith("@site/")
    if is_plain_folder or not name or _SCHEME.match(name) or "\0" in name:
        return None
    exists = not name.startswith("/") and join_normalised(page.path.parent, name).is_file()
    return None if exists else site.resolve_link(name, page.path)


def _report_former_address(address: str, page: SourcePage) -> None:
    """Add a hint to the import's report if an external link has the same URL path as an imported page.

    The link's host may be the site's old address, which the user can then pass as `--former-address`.
    """
    site = page.site
    host, separator, route = address.partition("/wiki/" if site.generator is Generator.WIKI else "/")
    is_route_distinctive = "/" in route.strip("/") or site.generator is Generator.WIKI
    if site.generator is Generator.NONE or site.addresses or not route or not is_route_distinctive:
        return
    if separator == "/" and route.partition("/")[0] not in site.path_parts:
        return
    path = site.find_by_route(route) if "wikipedia" not in host else None
    if path in site.pages and path and (separator != "/" or route.partition("/")[0] in path.parts):
        page.omissions.append((POSSIBLE_OLD_ADDRESS_OMISSION, f"https://{host}{separator.rstrip('/')}"))
