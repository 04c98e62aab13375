"""Conversion of the directives, roles and labels of MyST (Markdown for Sphinx) to plain Markdown."""

from __future__ import annotations

import csv
import html
import re
from collections.abc import Mapping, Sequence
from textwrap import dedent, indent

from pknd.formats.capture.sites.navigation import TITLED, toctree_pages
from pknd.formats.capture.sites.source_page import (
    COMPONENT,
    ROLE,
    TEMPLATE,
    SourcePage,
    bold,
    callout,
    destination,
    fenced,
    fenced_blocks,
    literal,
)

_CALLOUTS = (
    "note",
    "tip",
    "hint",
    "important",
    "warning",
    "caution",
    "attention",
    "danger",
    "error",
    "seealso",
)
_CHANGES = {"versionadded": "New in", "versionchanged": "Changed in", "deprecated": "Deprecated since"}
_CODE = ("code", "code-block", "code-cell", "sourcecode")
_TITLED = ("tab-item", "tab", "card", "grid-item-card", "topic", "sidebar", "margin", "rubric", "table")
_GROUPS = (
    "tab-set",
    "tabs",
    "grid",
    "grid-item",
    "div",
    "container",
    "glossary",
    "epigraph",
    "only",
    "hlist",
)
_GENERATED = ("contents", "tableofcontents", "index", "meta")
"""Directives that are dropped, since pkn shows an outline and the page tree beside each page."""
_SIGN = re.compile(
    r"^\([\w:. -]+\)=$|\{(?:doc|ref|numref|term|download|abbr|kbd|guilabel|math|sub|sup)\}`"
    rf"|^[ \t]*(?:```+|:::+) ?\{{(?:{'|'.join((*_CALLOUTS, *_CODE, *_TITLED, *_GROUPS))}"
    r"|admonition|dropdown|toctree|figure|image|list-table|include|math)\}",
    re.MULTILINE,
)
_DIRECTIVE = re.compile(r"([ \t]*)(`{3,}|~{3,}|:{3,}) *\{([a-z][\w:-]*)\}(.*)")
_OPTION = re.compile(r":([\w-]+):(?: +(.*))?")
_ROLE = re.compile(rf"{ROLE}(\0[0-9]+\0)")
"""A role's name, and the placeholder of its content."""
_LABELS = re.compile(r"((?:^[ \t]*\([^()\n]{1,200}\)=[ \t]*(?:\n+|\Z))+)(# [^\n]*\n?)?", re.MULTILINE)
_COMMENT = re.compile(r"^ {0,3}%(?!%)[^\n]*\n?", re.MULTILINE)
_BREAK = re.compile(r"^(?:\+\+\+|\^\^\^)(?: [^\n]*)?$", re.MULTILINE)
_ELEMENTS = {"kbd": "kbd", "sub": "sub", "subscript": "sub", "sup": "sup", "superscript": "sup", "del": "del"}
_CODE_ROLES = ("code", "literal", "file", "command", "samp", "program", "option", "envvar")
_PYTHON_ROLES = ("func", "class", "meth", "mod", "attr", "obj", "data", "exc")
_MAX_DEPTH = 20


def has_myst(text: str) -> bool:
    # The first look is many times faster.
    return bool((")=" in text or re.search(ROLE, text)) and _SIGN.search(text))


def without_directives(text: str, page: SourcePage, level: int = 0) -> str:
    """Convert MyST directives, such as `:::{note}`, to plain Markdown. `level` is the nesting depth.

    A directive may look like a fenced code block, so call this before `page.without_code` hides those.
    """
    lines, done, at = text.split("\n"), [], 0
    directives = [_DIRECTIVE.fullmatch(line) for line in lines]
    if level >= _MAX_DEPTH or not any(directives):
        return text
    # With a backtick in its title, a directive would be no fence.
    bare = (line[: one.start(4)] if one else line for line, one in zip(lines, directives, strict=True))
    blocks = fenced_blocks("\n".join(bare))
    while at < len(lines):
        end, behind = blocks.get(at, (at, at + 1))
        if directive := directives[at]:
            if at not in blocks:
                below = range(at + 1, len(lines))
                end = next((to for to in below if _closes(lines[to], directive[2])), len(lines))
                behind = end + 1
            options, body = _options(dedent("\n".join(lines[at + 1 : end])).split("\n"))
            said = _directive(directive[3], directive[4].strip(), options, body, page, level + 1)
            name = options.get("name") or options.get("label")
            done.append(indent(f"\n{_anchor(name)}\n\n{said}" if name else f"\n{said}", directive[1]))
        else:
            done += lines[at:behind]
        at = behind
    return "\n".join(done)


def _closes(line: str, fence: str) -> bool:
    bare = line.strip(" \t>")
    return bare.startswith(fence) and not bare.strip(fence[0])


def without_roles(text: str, page: SourcePage) -> str:
    """Convert MyST roles such as {ref}`intro` and labels such as `(intro)=` to Markdown. Drop `%` comments.

    Call `page.without_code` first, so that code samples stay unchanged.
    """

    def anchors(found: re.Match[str]) -> str:
        places = "".join(map(_anchor, re.findall(r"\((.*)\)=", found[1])))
        # The title stays first.
        return f"{found[2].rstrip()}\n\n{places}\n\n" if found[2] else f"\n{places}\n\n"

    def role(found: re.Match[str]) -> str:
        code = page.unmasked(found[2])
        return _role(found[1], " ".join(code.strip("`").split()), page) if code[0] == "`" else found[0]

    text = _COMMENT.sub(lambda found: page.drop_comment(found[0]), text)
    text = _ROLE.sub(role, text)
    return _LABELS.sub(anchors, _BREAK.sub("", text))


def reference(label: str, words: str, page: SourcePage) -> str | None:
    """Build a Markdown link with the text `words` to a MyST label. Return None if no page defines it."""
    if (found := page.site.labels.get(label.lower())) is None:
        return None
    heading = found.heading if page.site.may_quote(found.page) else ""
    return page.link(found.page, words or literal(heading or label), destination(label))


def _anchor(name: str) -> str:
    return f'<a id="{html.escape(name)}"></a>'


def _options(lines: Sequence[str]) -> tuple[dict[str, str], str]:
    if lines[0] == "---" and "---" in lines[1:]:
        end = lines.index("---", 1)
        pairs = (line.partition(":") for line in lines[1:end])
        return {name.strip(): value.strip() for name, _, value in pairs}, "\n".join(lines[end + 1 :])
    options = {}
    for at, line in enumerate(lines):
        if option := _OPTION.fullmatch(line.strip()):
            options[option[1]] = (option[2] or "").strip()
        elif line.strip() or options:
            return options, "\n".join(lines[at:])
    return options, ""


def _directive(
    name: str, said: str, options: Mapping[str, str], body: str, page: SourcePage, level: int
) -> str:
    """Convert one MyST directive to Markdown. `said` is its argument, the text after `{name}`."""
    if (found := _verbatim(name, said, options, body, page)) is not None:
        return found
    body = without_directives(body, page, level).strip("\n")
    classes = options.get("class", "").split()
    if name in _CALLOUTS:
        return callout(name, "", f"{said}\n{body}", is_folded="dropdown" in classes)
    if name in ("admonition", "dropdown", "toggle", *_CHANGES):
        kind = next((one for one in classes if one in _CALLOUTS), "note")
        is_folded = name in ("dropdown", "toggle") or "dropdown" in classes
        return callout(kind, f"{_CHANGES.get(name, '')} {said}".strip(), body, is_folded=is_folded)
    if name in ("image", "figure"):
        picture = f"![{literal(options.get('alt', ''))}]({destination(said)})"
        target = options.get("target")
        return (f"[{picture}]({destination(target)})" if target else picture) + f"\n\n{body}\n"
    if name in ("button-link", "button-ref"):
        return f"[{body.strip() or said}]({destination(said)})\n"
    if name == "list-table":
        rows = re.split(r"^[*-] +(?=[*-](?: |$))", body, flags=re.MULTILINE)[1:]
        cells = [re.split(r"^ {0,4}[*-](?: |$)", row, flags=re.MULTILINE)[1:] for row in rows]
        return bold(said) + (_table(cells, has_head=options.get("header-rows", "0") != "0") or body)
    if name in _GROUPS:
        return f"{body}\n"
    if name not in _TITLED:
        page.omissions.append((COMPONENT, f"{{{name}}}"))
    link = options.get("link")
    return bold(f"[{said or link}]({destination(link)})" if link else said) + f"{body}\n"


def _verbatim(name: str, said: str, options: Mapping[str, str], body: str, page: SourcePage) -> str | None:
    """Convert a directive whose body is not Markdown, such as code or math. Return None for any other."""
    if name in _CODE or name == "mermaid":
        return bold(options.get("caption", "")) + fenced(body, "mermaid" if name == "mermaid" else said)
    if name == "math":
        return "$$\n" + f"{said}\n{body}".strip() + "\n$$\n"
    if name in _GENERATED:
        return ""
    if name == "toctree":
        return "" if "hidden" in options else bold(options.get("caption", "")) + _toctree(body, page)
    if name == "raw" and said == "html":
        return f"{body}\n"
    if name == "csv-table" and "file" not in options:
        lines = filter(str.strip, [options.get("header", ""), *body.split("\n")])
        rows = [next(csv.reader([line[: csv.field_size_limit()]], skipinitialspace=True)) for line in lines]
        return bold(said) + _table(rows, has_head="header" in options or "header-rows" in options)
    # Options may select a part, and the rest was not meant for this page's readers.
    is_whole = not any(key.startswith(("start", "end", "lines", "pyobject")) for key in options)
    if name == "include" and is_whole and (text := page.include(said)) is not None:
        return text
    if name == "literalinclude" and is_whole and (code := page.site.included(said, page.path)):
        return fenced(code[1], options.get("language", ""))
    if name in ("include", "literalinclude", "eval-rst", "raw", "csv-table", "graphviz", "uml"):
        page.omissions.append((TEMPLATE, f"{{{name}}}"))
        return fenced(f"{{{name}}} {said or options.get('file', '')}\n{body}")
    return None


def _toctree(body: str, page: SourcePage) -> str:
    links = []
    for line in filter(None, map(str.strip, body.split("\n"))):
        words, target = titled.groups() if (titled := TITLED.fullmatch(line)) else ("", line)
        if "://" in target:
            links.append(f"[{words or target}]({destination(target)})")
        elif found := toctree_pages(page.site, page.path, line):
            # A pattern does not give away the name of a private page.
            links += [page.link(one, words) for one in found if "*" not in target or page.site.may_quote(one)]
        elif "*" not in target and target != "self":
            links.append(f"[{words or target}]({destination(target)})")
    return "".join(f"- {link}\n" for link in links)


def _table(rows: Sequence[Sequence[str]], *, has_head: bool) -> str:
    if not (width := max(map(len, rows), default=0)):
        return ""
    cells = [[" ".join(cell.split()).replace("|", "\\|") for cell in row] for row in rows]
    head = cells.pop(0) if has_head else []
    lines = ([*head, *[""] * (width - len(head))], ["---"] * width, *cells)
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def _role(name: str, content: str, page: SourcePage) -> str:
    words, target = titled.groups() if (titled := TITLED.fullmatch(content)) else ("", content)
    name = name.removeprefix("std:")
    if name in ("ref", "numref", "any", "eq") and (link := reference(target, words.replace("%s", ""), page)):
        return link
    if name in ("doc", "download", "any"):
        found = page.site.find(target, page.path)
        return page.link(found, words) if found else f"[{words or target}]({destination(target)})"
    if name in _ELEMENTS:
        return page.mask(f"<{_ELEMENTS[name]}>{html.escape(content)}</{_ELEMENTS[name]}>")
    if name == "math":
        return page.mask(f"${content}$")
    if name in ("guilabel", "menuselection", "strong"):
        return f"**{content.replace('-->', '→')}**"
    if name in _CODE_ROLES or name.rpartition(":")[2] in _PYTHON_ROLES:
        return page.mask(f"`{words or target.lstrip('~')}`")
    if name not in ("term", "abbr", "emphasis"):
        page.omissions.append((COMPONENT, f"{{{name}}}"))
    return literal(words or target)
