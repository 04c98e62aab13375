"""Frames around the wordings of a conflict, and buttons that choose among them."""

from __future__ import annotations

import html
import re
from collections.abc import Callable, Sequence
from typing import NamedTuple

from markupsafe import Markup

from pkn_protocol.text.conflicts import (
    BEGIN_MARKER,
    ConflictBlock,
    conflicts_by_name,
    find_conflicts,
    split_lines,
)

NOTHING = "<p><em>(nothing)</em></p>"
FRAME, SIDE = '<div class="callout-wordings">', '<div class="callout-wording">'
_BUTTON = Markup('<button form="tasks" formaction="/items/{}/merge" name="keep" value="{}">{}</button>')


class Version(NamedTuple):
    owner: str
    """As in "Keep Bruno's" and "Keep yours"."""
    text: str


def frame(place: ConflictBlock, mark: str) -> list[str]:
    """Return the HTML before, between and behind the wordings of a place. `mark` leaves room for buttons."""
    count = len(place.wordings)

    def button(choice: object) -> str:
        return f'<p><input value="{mark}-keep-{place.begin}-{choice}"></p>' if mark else ""

    title = f"<p><strong>{'Two' if count == 2 else count} wordings, written at the same time</strong></p>"
    return [
        f"{FRAME}{title}{SIDE}",
        *(f"{button(at)}</div>{SIDE}" for at in range(count - 1)),
        f"{button(count - 1)}</div>{button('all')}</div>\n",
    ]


def framed(text: str, render: Callable[[str], str], mark: str = "") -> str:
    """Render a text in pieces, for formats whose lines do not depend on each other."""
    lines, parts, done = split_lines(text), list[str](), 0

    def rendered(numbers: Sequence[int]) -> str:
        piece = "".join(lines[at] for at in numbers)
        return render(piece) if piece.strip() else ""

    for place in find_conflicts(lines):
        first, *others = frame(place, mark)
        parts += [rendered(range(done, place.begin)), first]
        parts += [(rendered(one) or NOTHING) + end for one, end in zip(place.wordings, others, strict=True)]
        done = place.end
    return "".join([*parts, rendered(range(done, len(lines)))]) if parts else render(text)


def as_written(text: str, mark: str = "") -> str:
    """Show a text letter by letter."""
    return framed(text, lambda piece: f"<pre><code>{html.escape(piece)}</code></pre>", mark)


def with_remark(markup: str, remark: str) -> str:
    """Put a sentence about the versions that a text lacks above it."""
    return (
        f'<blockquote class="callout"><p>{html.escape(remark)}</p></blockquote>{markup}' if remark else markup
    )


def with_choices(clean: Markup, text: str, mark: str, item: str, versions: Sequence[Version]) -> Markup:
    """Put buttons where `frame` has left room. They belong to the form "tasks".

    `versions` are those that were merged into the text.
    """
    if f"{mark}-keep-" not in clean:
        return clean
    lines = split_lines(text)
    places = {one.begin: (name, one) for name, one in conflicts_by_name(lines).items()}

    def button(room: re.Match[str]) -> str:
        if int(room[1]) not in places:
            return ""
        name, place = places[int(room[1])]
        wordings = ["".join(lines[at] for at in one).strip() for one in place.wordings]
        owners = dict(enumerate(_owners(wordings, versions)))
        if room[2] == "all":
            kept = "both" if len(wordings) == 2 else "all"
        else:
            kept = owners.get(int(room[2])) or "this one"
        return _BUTTON.format(item, f"{name}.{room[2]}", f"Keep {kept}")

    return Markup(re.sub(rf'<input value="{mark}-keep-(\d+)-(\d+|all)"[^<>]*>', button, clean))  # noqa: S704


def _owners(wordings: Sequence[str], versions: Sequence[Version]) -> list[str | None]:
    """Name the version that each wording comes from, where only one has its words."""
    # A version with marks has taken over other people's wordings.
    if len({one.owner for one in versions}) < len(versions) or any(
        BEGIN_MARKER in one.text for one in versions
    ):
        return []
    having = [[one.owner for one in versions if words and words in one.text] for words in wordings]
    owners = [one[0] if len(one) == 1 else None for one in having]
    others = [one.owner for one in versions if one.owner not in owners]
    # A deletion has no words, and a shortened sentence may stand in both versions.
    if len(versions) == len(wordings) and len(others) == 1 == owners.count(None):
        return [one or others[0] for one in owners]
    return owners if len(set(owners)) == len(owners) else []
