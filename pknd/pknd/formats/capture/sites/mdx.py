"""Conversion of MDX (Markdown with JSX imports, exports and components) to plain Markdown."""

from __future__ import annotations

import html
import re
from collections import Counter
from collections.abc import Mapping
from textwrap import dedent, indent
from typing import NamedTuple

from pknd.formats.capture.sites.site import MARKDOWN
from pknd.formats.capture.sites.source_page import (
    COMPONENT,
    TEMPLATE,
    SourcePage,
    bold,
    callout,
    destination,
    fenced,
    fenced_blocks,
    literal,
    replace_between,
)
from pknd.formats.capture.syntax.entities import unescape

_IMPORT = re.compile(
    r"""^import\s+(?:([\w$]*+)[\w$\s{},*]{0,999}?from\s*)?["']([^"'\n]+)["'];?[ \t]*(?:\n|\Z)""", re.MULTILINE
)
_EXPORT = re.compile(r"^export (?:const|let|var|function|default|\{)", re.MULTILINE)
_AFTER_EXPORT = re.compile(r"\n\n(?=[^\s})\]])|\Z")
_WRAPPER = "mdx-code-block"
_BRACES = r"\{(?>[^{}]++|\{(?>[^{}]++|\{[^{}]*+\})*+\})*+\}"
_ATTRIBUTE = re.compile(rf"""([\w:-]+)(?:\s*=\s*("[^"]*"|'[^']*'|{_BRACES}))?""")
_TAG = re.compile(
    rf"""<(/?)([A-Za-z][\w.]*)((?:\s(?>[^<>"'{{}}]++|"[^"]*+"|'[^']*+'|{_BRACES}){{0,99}}+)?/?)>"""
)
_STRING = re.compile(r"""["'`]([^\n]*?)["'`]\s*(?:\)|\}$)""")
_TAB = re.compile(r"""\{[^{}]*\}""")
_EXPRESSION = re.compile(r"\{(?:props|frontMatter|siteConfig)\.[\w.]+\}")
_GROUPS = ("Tabs", "BrowserOnly", "Fragment", "Steps", "CardGroup", "CardGrid", "DocCardList", "TOCInline")
_CALLOUTS = ("Admonition", "Callout", "Aside", "Note", "Tip", "Info", "Warning")
_MAX_DEPTH = 40


class _OpenComponent(NamedTuple):
    name: str
    attributes: Mapping[str, str]
    at: int  # The number of its tag among the parts of the text.


def has_mdx(text: str) -> bool:
    return "from '@theme/" in text or 'from "@theme/' in text or "@site/" in text


def unwrapped(text: str) -> str:
    """Replace each `mdx-code-block` code fence with its content, which is MDX hidden from code formatters."""
    if _WRAPPER not in text:
        return text
    lines, done, at = text.split("\n"), [], 0
    for first, (end, behind) in fenced_blocks(text).items():
        if lines[first].strip("` \t") == _WRAPPER:
            done += [*lines[at:first], *lines[first + 1 : end], ""]
            at = behind
    return "\n".join([*done, *lines[at:]])


def without_mdx(text: str, page: SourcePage) -> str:
    """Convert MDX to plain Markdown. Call `page.without_code` first, so that code samples stay unchanged."""
    imported = dict(_IMPORT.findall(text))
    text = replace_between(_IMPORT.sub("", text), _EXPORT, _AFTER_EXPORT, lambda *_: "")
    parts: list[str] = []
    opened: list[_OpenComponent] = []
    waiting, at = Counter[str](), 0
    for tag in _TAG.finditer(text):
        parts.append(text[at : tag.start()])
        at, name = tag.end(), tag[2]
        attributes = {
            key: _value(page.unmasked(value), imported) for key, value in _ATTRIBUTE.findall(tag[3])
        }
        if name[0].islower():
            parts.append(_element(name, attributes) if "={" in tag[3] else tag[0])
        elif tag[3].endswith("/"):
            parts.append(_placed(_component(name, attributes, "", imported, page), parts))
        elif tag[1] and waiting[name]:
            while (one := opened.pop()).name != name:
                waiting[one.name] -= 1
            waiting[name] -= 1
            first, newline, rest = "".join(parts[one.at + 1 :]).partition("\n")
            del parts[one.at :]
            if name == "TabItem" and opened and "label" not in one.attributes:
                one = one._replace(attributes=_tab(one.attributes, opened[-1].attributes))
            body = first + newline + dedent(rest)
            parts.append(_placed(_component(name, one.attributes, body, imported, page), parts))
        else:
            # Without an end it stays as written, like <Name> in prose.
            if not tag[1] and len(opened) < _MAX_DEPTH:
                opened.append(_OpenComponent(name, attributes, len(parts)))
                waiting[name] += 1
            parts.append(tag[0])
    text = "".join([*parts, text[at:]]).replace("{' '}", " ").replace('{" "}', " ")
    page.omissions += [(TEMPLATE, found) for found in _EXPRESSION.findall(text)]
    return text


def _value(written: str, imported: Mapping[str, str]) -> str:
    """Reduce a JSX attribute's value to a string: `{require('./a.png')}` gives `./a.png`.

    `imported` maps the page's imported names to their paths, for values such as `{logo}`.
    """
    if not written.startswith("{"):
        return unescape(written[1:-1])
    inner = written[1:-1].strip()
    if inner.startswith(("[", "{")) or inner.isdigit():
        return inner
    return found[1] if (found := _STRING.search(written)) else imported.get(inner, "")


def _element(name: str, attributes: Mapping[str, str]) -> str:
    plain = (f' {key}="{html.escape(value)}"' for key, value in attributes.items() if key != "style")
    return f"<{name}{''.join(plain)}>"


def _tab(own: Mapping[str, str], tabs: Mapping[str, str]) -> Mapping[str, str]:
    """Find a `<TabItem>`'s label and other attributes in the `values` list of its parent `<Tabs>`.

    `own` and `tabs` are the attributes of the two elements. Return `own` if the list has no matching entry.
    """
    for entry in _TAB.findall(tabs.get("values", "")):
        said = dict(re.findall(r"""(\w+)\s*:\s*["']([^"']*)""", entry))
        if said.get("value") == own.get("value"):
            return said
    return own


def _placed(markdown: str, before: list[str]) -> str:
    """Indent `markdown` as deeply as the JSX tag that it replaces. `before` is the output up to that tag."""
    margin = before[-1].rpartition("\n")[2]
    first, newline, rest = markdown.partition("\n")
    return first + newline + (rest if margin.strip() else indent(rest, margin))


def _component(
    name: str, attributes: Mapping[str, str], body: str, imported: Mapping[str, str], page: SourcePage
) -> str:
    title = literal(attributes.get("label") or attributes.get("title") or attributes.get("summary") or "")
    target = attributes.get("to") or attributes.get("href") or attributes.get("url")
    source = imported.get(name, "")
    if source.endswith(MARKDOWN) and (text := page.include(source)) is not None:
        return f"\n{text}\n"
    if name in ("TabItem", "Tab"):
        return bold(title or literal(attributes.get("value", ""))) + f"{body.strip()}\n"
    if name in _GROUPS:
        return f"\n{body}\n"
    if name in _CALLOUTS:
        return callout(attributes.get("type") or (name if name in _CALLOUTS[3:] else "note"), title, body)
    if name in ("Details", "DetailedExplanation", "Accordion", "Collapsible"):
        return callout("note", title or "Details", body, is_folded=True)
    if name == "CodeBlock" and not (code := page.unmasked(body).strip()).isidentifier():
        code = code.removeprefix("{`").removesuffix("`}")
        return bold(title) + "\n" + page.mask(fenced(code, attributes.get("language", "")))
    if "YouTube" in name and (video := attributes.get("id") or attributes.get("videoId")):
        return f"[{title or 'Video'}](https://www.youtube.com/watch?v={destination(video)})"
    if picture := attributes.get("img") or attributes.get("src") or _light(attributes.get("sources", "")):
        return f"![{literal(attributes.get('alt', ''))}]({destination(picture)}){body}"
    if target and not (title and body.strip()):
        return f"[{' '.join(body.split()) or title or target}]({destination(target)})"
    page.omissions.append((COMPONENT, f"<{name}>"))
    if target or title:
        return bold(f"[{title}]({destination(target)})" if target else title) + body
    return f"\n{body}\n" if "\n" in body else body


def _light(sources: str) -> str:
    """Return the light-theme picture from the `sources` attribute of a `<ThemedImage>`."""
    found = re.search(r"""light\s*:[^"',]*["']([^"']+)""", sources)
    return found[1] if found else ""
