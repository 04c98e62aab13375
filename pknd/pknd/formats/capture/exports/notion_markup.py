"""Notion's properties, relations and callouts, as Markdown tables, links and callouts."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Collection, Iterable, Sequence
from urllib.parse import unquote

from pknd.formats.capture.fields.front_matter import leading_properties, read_front_matter
from pknd.formats.capture.syntax.code import code_of
from pknd.formats.capture.syntax.html_markdown import literal

ID = re.compile(r"[ -]?([0-9a-f]{32})(?=(?:_all)?(?:\.\w{1,5})?$)")
Knows = Callable[[str], bool]
"""Tells whether an address leads to a file of the export."""
_RELATION = re.compile(r" \((\S{0,2000}?[0-9a-f]{32}(?:\.(?:md|csv|html)|\?[\w=&]*)?)\)(?:, |$)")
"""The address behind the title of a related page."""
_PROPERTY = re.compile(r"(?![-+*>#|] |\d+\. |[!\[<`*\s])([^:]{1,60}): (.*)")
_ICON = re.compile(r"<img [^<>]*> *|([^\w\s\0-\u203b]+|ℹ\ufe0f?)(?: +|$)")
_ASIDE = re.compile(rf"(?m)^( *)(?:</aside> *$|<aside> *(\n *)(?:{_ICON.pattern})?)")
_MAX_CALLOUT_DEPTH = 20
"""Of callouts within callouts. Each level lengthens every line."""
_MAX_PROPERTIES = 500
"""Of a database in Notion."""
_FIELD_CHARS = 1000
"""Of a property in the front matter, which has a limit."""


def table_row(cells: Iterable[str]) -> str:
    return "| " + " | ".join("<br>".join(one.replace("|", "\\|").splitlines()) for one in cells) + " |\n"


def table_head(names: Sequence[str]) -> str:
    return table_row(names) + table_row(["---"] * len(names))


def linked_value(value: str, knows: Knows, escape: Callable[[str], str] = str) -> str:
    """Write the value of a property, with links for its relations and files."""
    *parts, rest = _RELATION.split(value)
    if parts:
        links = (_link(title, target) for title, target in zip(parts[::2], parts[1::2], strict=True))
        return ", ".join(filter(None, (*links, escape(rest))))
    # Files have only an address, and so have the relations of older exports.
    return ", ".join(
        _link(ID.sub("", unquote(one.rpartition("/")[2])).removesuffix(".md"), one)
        if "." in one and " " not in one and knows(one)
        else "\n".join(map(escape, one.splitlines()))
        for one in value.split(", ")
    )


def _link(title: str, target: str) -> str:
    return f"[{literal(title) or 'Untitled'}]({target.replace('(', '%28').replace(')', '%29')})"


def with_property_table(text: str, columns: Collection[str], knows: Knows) -> str:
    """Turn the properties below a page's title into a table. `columns` are those of its database."""
    title, *paragraphs = text.split("\n\n")
    values: dict[str, list[str]] = {}
    used = 0
    odd = [one for one in columns if ": " in one][:_MAX_PROPERTIES]

    def column_of(line: str) -> str | None:
        name = next((one for one in odd if line.startswith(f"{one}: ")), line.partition(": ")[0])
        return name if name != line and name in columns and name not in values else None

    for paragraph in paragraphs if title.startswith("# ") else ():
        lines = paragraph.strip("\n").split("\n")
        # A page that is exported by itself comes without its database.
        # A dialogue looks like its properties, but repeats names.
        names = {line.partition(": ")[0] for line in lines}
        is_listing = not used and len(names) == len(lines) > 1 and all(map(_PROPERTY.fullmatch, lines))
        # A value may have an empty line, and the other properties follow its last one.
        goes_on = used and lines[0][:1].isalnum() and column_of(lines[-1]) and len(lines) > 1
        if not (is_listing or goes_on or (not used and column_of(lines[0]))):
            break
        used += 1
        for line in lines:
            if name := column_of(line) or (line.partition(": ")[0] if is_listing else None):
                values.setdefault(name, []).append(line[len(name) + 2 :])
            else:
                next(reversed(values.values())).append(line)
    if not values:
        return text
    rows = (
        table_row((literal(name), linked_value("\n".join(lines), knows))) for name, lines in values.items()
    )
    table = table_head(("Property", "Value")) + "".join(rows)
    return f"{_front_matter(text, values)}{title}\n\n{table}\n" + "\n\n".join(paragraphs[used:])


def _front_matter(text: str, values: dict[str, list[str]]) -> str:
    """Restate the properties as fields. They give a page its tags and date, or keep it private."""
    front = read_front_matter(text)
    # One name such as "Done?" makes the whole paragraph prose, so each property is also read by itself.
    alone = (
        field for name, lines in values.items() for field in leading_properties(f"{name}: {lines[0]}")[0]
    )
    fields = {one.name: str(one.value)[:_FIELD_CHARS] for one in (*alone, *front.entries) if one.value}
    # The page's title is its heading. A property of that name is mostly a job's.
    fields.pop("title", None)
    if front.unread:
        fields["private"] = "true"
    lines = (f"{name}: {json.dumps(value, ensure_ascii=False)}\n" for name, value in fields.items())
    return f"---\n{''.join(lines)}---\n" if fields else ""


def with_callouts(text: str) -> str:
    """Turn each `<aside>` into a callout, with its icon as the title."""
    if "</aside>" not in text:
        return text
    lines: list[str] = []
    opened = [("", "")]  # For each level, its indentation and the marks that replace it.
    code, is_first = _lines_within_code(text), False
    for number, written in enumerate(text.split("\n")):
        indent, marks = opened[-1]
        line = written.removeprefix(indent)
        if is_first and (icon := _ICON.match(line)):
            lines[-2] = f"{lines[-2]} {icon[1] or ''}".rstrip()
            line = line[icon.end() :]
        bare, is_first = "" if number in code else line.strip(), False
        if bare == "<aside>" and len(opened) <= _MAX_CALLOUT_DEPTH:
            more, is_first = line[: line.index("<")], True
            opened.append((indent + more, f"{marks}{more}> "))
            lines += (f"{marks}{more}> [!note]", f"{marks}{more}>")
            continue
        if bare == "</aside>" and len(opened) > 1:
            if lines[-1] == opened.pop()[1].rstrip():
                lines.pop()
            line, marks = "", opened[-1][1]
        if line.strip() or number in code:
            lines.append(marks + line)
        elif lines[-1:] != [marks.rstrip()]:
            lines.append(marks.rstrip())
    return "\n".join(lines)


def _lines_within_code(text: str) -> set[int]:
    # An aside would begin a block of HTML, in which no fence counts. A rule stands in for its tags.
    text = _ASIDE.sub(r"\1***\2", text)
    found, number, at = set[int](), 0, 0
    for begin, end, _ in code_of(text, has_indented=False):
        number, at = number + text.count("\n", at, begin), begin
        found.update(range(number + 1, number + 1 + text.count("\n", begin, end - 1)))
    return found
