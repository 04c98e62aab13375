"""Texts of items and comments: Markdown rendered on a terminal, any other text as it was typed."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

from pkn_cli.output.foreign import sanitized
from pkn_cli.output.terminal import columns
from pkn_cli.output.wrapping import wrap

_MAX_RENDERED_CHARS = 100_000
"""Characters. The parser would take a second for a longer text."""
_FENCES = ("---", "+++")
_FIELD = re.compile(r"[\w\"'-][^:=]*[:=]")


def text_lines(
    text: str, *, markdown: bool, title: str = "", indent: int = 0, targets: Mapping[str, str] | None = None
) -> Iterable[str]:
    """Lay out a text that is indented by `indent` columns. On a terminal it does not repeat its `title`."""
    room = columns()
    if room is None:
        return sanitized(text, lines=True, prose=True).rstrip("\n").expandtabs(4).split("\n")
    text = text.replace("\r\n", "\n")
    if markdown:
        text = _without_fields(text)
    if text.strip() in ("", title):
        return ()
    if markdown and len(text) <= _MAX_RENDERED_CHARS:
        from pkn_cli.output.markdown import rendered

        lines = rendered(text, room - indent, title=title, targets=targets)
        if lines is not None:
            return lines
    return _as_typed(text, room - indent)


def _as_typed(text: str, room: int) -> Iterator[str]:
    """Yield the lines as they are. A long one is wrapped, and continues below its first word."""
    for line in sanitized(text, lines=True, prose=True).strip("\n").expandtabs(4).split("\n"):
        yield from wrap(line, room, indent=" " * min(len(line) - len(line.lstrip(" ")), room // 2))


def _without_fields(text: str) -> str:
    """Remove the front matter, whose fields the item has."""
    fence, _, rest = text.lstrip("\ufeff \t\n").partition("\n")
    lines = rest.split("\n")
    end = next((at for at, line in enumerate(lines) if line.rstrip() in (fence.rstrip(), "...")), 0)
    first = next((line for line in lines[:end] if line.strip() and not line.startswith("#")), "")
    return "\n".join(lines[end + 1 :]) if fence.rstrip() in _FENCES and _FIELD.match(first) else text
