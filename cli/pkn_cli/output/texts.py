"""Texts of items and comments: Markdown rendered on a terminal, any other text as it was typed."""

import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from functools import cache

from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import terminal_width
from pkn_cli.output.wrapping import wrap

_MAX_RENDERED_CHARS = 100_000
"""Length of the longest text that is rendered as Markdown. A longer one would take a second to parse."""
_FRONT_MATTER_FENCES = ("---", "+++")
_FRONT_MATTER_FIELD = re.compile(r"[\w\"'-][^:=]*[:=]")


def text_lines(
    text: str, *, markdown: bool, title: str = "", indent: int = 0, targets: Mapping[str, str] | None = None
) -> Iterable[str]:
    """Lay out a text, leaving room for an indent of `indent` columns.

    On a terminal, a first heading or a whole text that only repeats `title` is left out.
    """
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    width = terminal_width()
    if width is None:
        return sanitized(text, lines=True, prose=True).rstrip("\n").expandtabs(4).split("\n")
    if markdown:
        text = _strip_front_matter(text)
    if text.strip() in ("", title):
        return ()
    if markdown and len(text) <= _MAX_RENDERED_CHARS:
        lines = _rendered_lines(text, width - indent, title, targets)
        if lines is not None:
            return lines
    return _plain_lines(text, width - indent)


def _rendered_lines(
    text: str, width: int, title: str, targets: Mapping[str, str] | None
) -> Iterator[str] | None:
    try:
        from pkn_cli.output.markdown import render_markdown
    except ImportError as error:
        _warn_once(f"texts are not formatted, since a library does not load ({error}); install pkn again")
        return None
    return render_markdown(text, width, title=title, targets=targets)


@cache
def _warn_once(problem: str) -> None:
    print(f"pkn: {sanitized(problem)}", file=sys.stderr)


def _plain_lines(text: str, width: int) -> Iterator[str]:
    """Yield a text's lines without rendering them. A long line is wrapped, and keeps its indent."""
    for line in sanitized(text, lines=True, prose=True).strip("\n").expandtabs(4).split("\n"):
        yield from wrap(line, width, indent=" " * min(len(line) - len(line.lstrip(" ")), width // 2))


def _strip_front_matter(text: str) -> str:
    """Remove the front matter, since the item already has its fields."""
    fence, _, rest = text.lstrip("\ufeff \t\n").partition("\n")
    lines = rest.split("\n")
    end = next((index for index, line in enumerate(lines) if line.rstrip() in (fence.rstrip(), "...")), 0)
    first_line = next((line for line in lines[:end] if line.strip() and not line.startswith("#")), "")
    return (
        "\n".join(lines[end + 1 :])
        if fence.rstrip() in _FRONT_MATTER_FENCES and _FRONT_MATTER_FIELD.match(first_line)
        else text
    )
