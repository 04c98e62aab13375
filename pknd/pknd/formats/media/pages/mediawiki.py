"""What pandoc leaves of MediaWiki's markup: templates, and links by title."""

from __future__ import annotations

import re
from urllib.parse import quote, unquote

from pknd.formats.capture.exports.conversion import file_name
from pknd.formats.capture.syntax.html_markdown import Element
from pknd.formats.media.pages.tidying import become, tidied

_LITERAL_OR_BRACES = re.compile(
    r"(?is)<(nowiki|pre|math|code|source|syntaxhighlight)\b.*?(?:</\1>|\Z)|\{\{|\}\}|\|"
)
_TEMPLATE_NAME = re.compile(r"[^|{}:\n]{0,60}")
_FILE = re.compile(r"(?i)^:?(?:media|file|image):")


def prepared(source: str, unconverted: list[str]) -> str:
    """Escape templates, so that their text stays. pandoc would drop them."""
    depth = 0

    def escaped(found: re.Match[str]) -> str:
        nonlocal depth
        if found[0] == "{{":
            if not depth and (name := _TEMPLATE_NAME.match(source, found.end())):
                unconverted.append(name[0].strip())
            depth += 1
            return "&#123;&#123;"
        if found[0] == "}}":
            depth = max(depth - 1, 0)
        is_in_link = source.rfind("[[", max(found.start() - 300, 0), found.start()) > source.rfind(
            "]]", max(found.start() - 300, 0), found.start()
        )
        return " &#124; " if depth and found[0] == "|" and not is_in_link else found[0]

    return re.sub(r"__[A-Z]+__", "", _LITERAL_OR_BRACES.sub(escaped, source))


def linked(root: Element, suffix: str) -> Element:
    """Lead links to the files that are named after their titles."""
    for link in root.xpath("//a[contains(@class, 'wikilink') or @title = 'wikilink']"):
        title, _, anchor = unquote(link.get("href", "")).partition("#")
        if title.lower().startswith("category:"):
            become(link, "em", title.replace("_", " ").replace(":", ": ", 1))
            continue
        page = title and file_name(title.strip(":").replace("_", " ")) + suffix
        name = _FILE.sub("", title) if _FILE.match(title) else page
        link.set("href", quote(name) + (f"#{quote(anchor)}" if anchor else ""))
    return tidied(root)
