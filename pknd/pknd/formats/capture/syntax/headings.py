"""Extraction of a Markdown text's title from the top-level heading that it begins with."""

from __future__ import annotations

import re

from pknd.formats.capture.syntax.marks import plain_inline

# A line that is no prose may stand before a title: tags, pictures, links that lead upwards, comments, rules.
# Behind properties of Logseq a heading is a section: its pages are called by their file.
_LINE_BEFORE = re.compile(
    r"""(?>
      <!--.*?-->|%%.*?%%
    | \[!\[[^\]\n]*\]\([^)\n]*\)\]\([^)\n]*\)
    | !?\[\[[^\]\n]*\]\]|!?\[[^\]\n]*\]\([^)\n]*\)
    | \#[^\s\#]\S*
    | </?(?:p|div|a|img|br|center|picture|source|span|sub|sup)\b[^>\n]*>
    | [ \t\r|<>«»/→·•,*-]
    )*+(?:\n|\Z)""",
    re.VERBOSE | re.DOTALL,
)
_HEADING = re.compile(
    r"""[ ]{0,3}(?:
      \#[ \t]+(?P<atx>[^\n]*)
    | <h1\b[^>]*>(?P<html>.*?)</h1>
    | (?P<setext>(?![ \t]*(?:[-*+>|]|\d+[.)])[ \t])[^\s\#<`~][^\n]*)\r?\n[ ]{0,3}=+[ \t]*(?:\r?\n|\Z)
    )""",
    re.VERBOSE | re.DOTALL | re.IGNORECASE,
)
# A title stands in the first lines, or the text has none.
_LOOKED_AT_CHARS = 4096
_CONFLICT = re.compile(r"^<{7}\r?$", re.MULTILINE)
_CLOSING = re.compile(r"(?:^|[ \t]+)#+[ \t]*$")
_PLACEHOLDER = re.compile(r"\{\{(.*?)\}\}|<%.*?%>|\$\{.*?\}|\{%.*?%\}")


def heading_of(body: str) -> str:
    """Return the top-level heading that a text begins with, as plain text, or else ""."""
    begin = body[:_LOOKED_AT_CHARS]
    # The middle mark of a conflict is no underline.
    begin, at = _CONFLICT.split(begin, 1)[0], 0
    while at < len(begin):
        if (match := _HEADING.match(begin, at)) is not None:
            return plain_title(match["atx"] or match["html"] or match["setext"] or "")
        if (line := _LINE_BEFORE.match(begin, at)) is None:
            break
        at = line.end()
    return ""


def plain_title(text: str) -> str:
    """Strip the Markdown syntax from a title."""
    text = _CLOSING.sub("", text.strip()) if "#" in text else text.strip()
    text = plain_inline(text[:_LOOKED_AT_CHARS])
    return "" if is_placeholder(text) else " ".join(text.split())


def is_placeholder(text: str) -> bool:
    """Tell whether a text is an unfilled template, such as `{{title}}` or `<% tp.file.title %>`."""
    if "{" not in text and "<%" not in text:
        return False
    holes = [match[1] or "title" for match in _PLACEHOLDER.finditer(text)]
    rest = _PLACEHOLDER.sub("", text)
    return bool(holes) and (not re.search(r"\w", rest) or any("title" in hole.lower() for hole in holes))
