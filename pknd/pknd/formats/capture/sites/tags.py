"""Conversion of template syntax in imported pages, such as GitBook's `{% tabs %}` and MkDocs' `///`."""

from __future__ import annotations

import re
from functools import partial
from textwrap import indent
from urllib.parse import unquote

from pknd.formats.capture.sites.source_page import (
    TEMPLATE,
    SourcePage,
    bold,
    destination,
    literal,
    replace_between,
)

_COMMENTS = [
    (re.compile(begin), re.compile(end))
    for begin, end in (
        (r"\{%-?\s*comment\b[^%{}]*%\}", r"\{%-?\s*endcomment\s*-?%\}"),  # Liquid
        (r"\{%-?\s*#", r"%\}"),
        (r"\{#(?<![$\\{]..)(?![\w.:-]+(?: [^{}#\n]*)?\})", r"#\}"),  # Jinja, but not a heading's {#id}
        (r"\{\{-?\s*/\*", r"\*/\s*-?\}\}"),  # Hugo
        (r"\{\{[<%]\s*comment\s*[>%]\}\}", r"\{\{[<%]\s*/comment\s*[>%]\}\}"),
        (r"\{\{!--", r"--\}\}"),  # Handlebars
        (r"\{\s?/\*", r"\*/\s?\}"),  # MDX
        (r"\{::comment\}", r"\{:/(?:comment)?\}"),  # kramdown
    )
]
_TAG = re.compile(r"\{%-?\s*([\w-]+)((?>[^%{]|%(?!\})|\{(?!%)){0,2000}+)%\}")
_CAPTIONED = re.compile(
    r"\{% *(embed|file|content-ref) ((?>[^%\n]|%(?!\})){0,2000}+)%\}((?>[^{]|\{(?!%))*+)\{% *end\1 *%\}"
)
_ATTRIBUTE = re.compile(r"""([\w-]+)=(?:"([^"]*)"|'([^']*)')""")
_FRAMES = ("tabs", "tab", "stepper", "step", "columns", "column", "code", "updates", "update")
_RENDERED = ("hint", "endhint", "link", "post_url")
_PLACEHOLDER = re.compile(
    r"\{\{(?<![$\\]..)(?!\s*site\.(?:base)?url)[<%-]?\s*/?([^\s{}|(>%]{1,60})[^{}]{0,400}\}\}"
)
_SNIPPET = re.compile(r"""^([ \t]*)-+8<-+ +["']([^"'\n]+)["'][ \t]*$""", re.MULTILINE)
_BLOCK = re.compile(r"^([ \t]*)/{3,}(?: *([\w-]+)(?: *\| *(.*))?)?[ \t]*$(?:\n\1 {4}\w+: .*)*", re.MULTILINE)
_KEYS = re.compile(r"(?<![\w+])\+\+([a-z0-9-]+(?:\+[a-z0-9-]+)*)\+\+(?![\w+])")
_OUTLINE = re.compile(r"^(?:\[TOC\]|\[\[_TOC_\]\]|\[\[_TOSP_\]\])[ \t]*$", re.MULTILINE)


def without_template_comments(text: str, page: SourcePage) -> str:
    for begin, end in _COMMENTS:
        text = replace_between(text, begin, end, lambda _, inner: page.drop_comment(inner))
    return text


def without_tags(text: str, page: SourcePage) -> str:
    """Convert template tags such as `{% embed … %}` to Markdown. List unknown ones in the import's report."""
    text = _CAPTIONED.sub(lambda found: _link(found[1], found[2], found[3], page), text)
    return _TAG.sub(partial(_tag, page=page), text)


def count_placeholders(text: str, page: SourcePage) -> None:
    """List unfilled shortcodes and template variables, such as `{{ version }}`, in the import's report.

    Hugo's `{{< ref … >}}` links are not listed, because pkn resolves them.
    """
    page.omissions += [
        (TEMPLATE, f"{{{{ {name} }}}}") for name in _PLACEHOLDER.findall(text) if "ref" not in name[-3:]
    ]


def without_extensions(text: str, page: SourcePage) -> str:
    """Convert MkDocs `///` blocks and `++ctrl+c++` keys to syntax that pkn's renderer supports."""
    ends: list[str] = []

    def block(found: re.Match[str]) -> str:
        margin, kind, title = found[1], found[2], found[3] or ""
        if not kind:
            return margin + ends.pop() if ends else found[0]
        is_plain = kind in ("tab", "html", "define") or kind.endswith("caption")
        ends.append("" if is_plain else ":::")
        if is_plain:
            return indent(bold(title if kind == "tab" else ""), margin)
        return f"{margin}:::{'note' if kind == 'admonition' else kind} {title}".rstrip()

    def keys(found: re.Match[str]) -> str:
        return "+".join(f"<kbd>{key.title()}</kbd>" for key in found[1].split("+"))

    return _KEYS.sub(keys, _BLOCK.sub(block, text))


def with_snippets(text: str, page: SourcePage) -> str:
    def snippet(found: re.Match[str]) -> str:
        if (included := page.include(found[2])) is None:
            page.omissions.append((TEMPLATE, "--8<--"))
        return found[0] if included is None else indent(included, found[1])

    return _SNIPPET.sub(snippet, text)


def without_outline(text: str) -> str:
    """Remove table of contents markers such as `[TOC]`, since pkn shows an outline beside each page."""
    return _OUTLINE.sub("", text)


def _tag(found: re.Match[str], page: SourcePage) -> str:
    name, rest = found[1], found[2]
    if name in ("embed", "file", "page-ref", "content-ref"):
        return _link(name, rest, "", page)
    if name.removeprefix("end") in _FRAMES:
        return bold(literal(_attributes(rest).get("title", "")))
    if name in ("include", "include_relative", "include-markdown"):
        included = page.include(rest.strip(" -").strip("\"'"))
        if included is not None:
            return included
    if name not in _RENDERED and not name.startswith("end"):
        page.omissions.append((TEMPLATE, f"{{% {name} %}}"))
    return found[0]


def _attributes(written: str) -> dict[str, str]:
    return {name: double or single for name, double, single in _ATTRIBUTE.findall(written)}


def _link(name: str, written: str, caption: str, page: SourcePage) -> str:
    """Convert a GitBook tag that embeds a URL, a file or another page into a Markdown link."""
    said = _attributes(written)
    target = (said.get("url") or said.get("src") or said.get("page") or "").strip("<>")
    words = " ".join((caption or said.get("caption", "")).split())
    if name.endswith("-ref") and (found := page.site.find(unquote(target.partition("#")[0]), page.path)):
        return f"\n{page.link(found, fragment=target.partition('#')[2])}\n"
    shown = literal(unquote(target.rpartition("/")[2]) if name == "file" else target)
    if "](" in words:
        return f"\n{words}\n" if name.endswith("-ref") else f"\n[{shown}]({destination(target)}) {words}\n"
    return f"\n[{words or shown}]({destination(target)})\n"
