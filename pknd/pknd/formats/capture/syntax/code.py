"""Removal of code from a text, so that nothing in it counts as a link or a tag."""

from __future__ import annotations

import re

_FENCE = re.compile(r"^(?:[ \t>]|[-*+][ \t]|\d{1,9}[.)][ \t])*(`{3,}+[^`\n]*$|~{3,})", re.MULTILINE)
_BACKTICKS = re.compile(r"`+")
# Elements that show code: a sign to look for first, their beginning and their end.
_CODE = (
    ("<", re.compile(r"<pre\b", re.IGNORECASE), re.compile(r"</pre\s*>", re.IGNORECASE)),
    ("<", re.compile(r"<code\b", re.IGNORECASE), re.compile(r"</code\s*>", re.IGNORECASE)),
    ("<", re.compile(r"<script\b", re.IGNORECASE), re.compile(r"</script\s*>", re.IGNORECASE)),
    (
        "#+",
        re.compile(r"^[ \t]*#\+begin_(?:src|example)\b", re.IGNORECASE | re.MULTILINE),
        re.compile(r"^[ \t]*#\+end_(?:src|example)\b", re.IGNORECASE | re.MULTILINE),
    ),
    ("{%", re.compile(r"\{%-?\s*(?:highlight|raw)\b"), re.compile(r"\{%-?\s*end(?:highlight|raw)\b")),
    ("{{", re.compile(r"\{\{[<%]\s*highlight\b"), re.compile(r"\{\{[<%]\s*/\s*highlight\b")),
)
_HTML = re.compile(
    r"\ufeff?(?:---\r?\n.{0,4000}?\n---)?\s*+(?><!--.*?-->\s*+)*+"
    r"<(?:(?P<document>!doctype|\?xml|(?:html|head|body|meta|title)[\s>])|[a-z][a-z0-9]*[\s>])",
    re.IGNORECASE | re.DOTALL,
)
_ITEM = re.compile(r"[ \t]*(?:[-*+]|\d{1,9}[.)]|\[\^[^\]]*\]:|:|!!!|\?\?\?\+?|===[!+]*(?= +\S))(?:[ \t]|$)")


def without_code(body: str, span: str = "") -> str:
    """Remove all code from a text. Each piece of inline code is replaced with the string `span`."""
    # Signs are looked for first: most texts have none, and expressions try every character.
    if "```" in body or "~~~" in body:
        body = _without_fenced(body)
    if "`" in body:
        body = _without_spans(body, span)  # `span` replaces the code, to keep the words around it apart.
    # HTML is indented for its writer's eyes.
    if ("\n    " in body or "\n\t" in body) and not _is_html(body):
        body = _without_indented(body)
    for sign, begin, end in _CODE:
        if sign in body:
            body = _without(body, begin, end)
    return body


def _is_html(body: str) -> bool:
    """Tell whether a text is really HTML, and not just Markdown that begins with an HTML tag."""
    found = _HTML.match(body)
    return found is not None and (bool(found["document"]) or body.rstrip().endswith(">"))


def _without(body: str, begin: re.Pattern[str], end: re.Pattern[str]) -> str:
    """Remove each section of a text that starts with `begin` and ends with `end`."""
    kept, at = [], 0
    while (opening := begin.search(body, at)) and (closing := end.search(body, opening.end())):
        kept.append(body[at : opening.start()])
        at = closing.end()
    return "".join([*kept, body[at:]]) if at else body


def _without_fenced(body: str) -> str:
    """Remove fenced code. As in Markdown, an open fence reaches to the end of the text."""
    kept, at = [], 0
    while opening := _FENCE.search(body, at):
        kept.append(body[at : opening.start()])
        fence = opening[1]
        length = len(fence) - len(fence.lstrip(fence[0]))
        closing = re.compile(rf"^[ \t>]*{re.escape(fence[0])}{{{length},}}[ \t\r]*$", re.MULTILINE)
        end = closing.search(body, opening.end())
        if end is None:
            return "".join(kept)
        at = end.end()
    return "".join([*kept, body[at:]]) if at else body


def _without_spans(body: str, span: str) -> str:
    """Replace each piece of Markdown inline code with the string `span`."""
    runs = [(match.start(), match.end()) for match in _BACKTICKS.finditer(body)]
    after: dict[int, int] = {}
    closing: list[int | None] = [None] * len(runs)
    for number in range(len(runs) - 1, -1, -1):
        length = runs[number][1] - runs[number][0]
        closing[number] = after.get(length)
        after[length] = number
    kept, at, number = [], 0, 0
    while number < len(runs):
        end = closing[number]
        # Inline code must end within its paragraph.
        if end is None or "\n\n" in body[runs[number][1] : min(runs[end][0], runs[number][1] + 10_000)]:
            number += 1
            continue
        kept.append(body[at : runs[number][0]])
        at, number = runs[end][1], end + 1
    return span.join([*kept, body[at:]]) if at else body


def _without_indented(body: str) -> str:
    """Remove indented code blocks, which follow a blank line outside a list."""
    kept = []
    blank, listed, code = True, False, False
    for line in body.split("\n"):
        if not line.strip():
            blank = True
        elif line.startswith(("    ", "\t")):
            code = not listed and (blank or code)
            blank = False
        else:
            listed = _ITEM.match(line) is not None or (listed and line[0] in " \t")
            blank, code = False, False
        if not code:
            kept.append(line)
    return "\n".join(kept)
