"""HTML frames around the wordings (sides) of a merge conflict, and buttons that choose among them."""

import html
import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pkn_protocol.text.conflicts import (
    BEGIN_MARKER,
    ConflictBlock,
    conflicts_by_name,
    find_conflicts,
    split_lines,
)
from pkn_protocol.text.keep_both import find_keepable

if TYPE_CHECKING:
    from markupsafe import Markup
from pknd.formats.html.directions import RTL, direction_of, has_rtl_letters

EMPTY_WORDING_HTML = "<p><em>(nothing)</em></p>"
FRAME_START = '<div class="callout-wordings">'
SIDE_START = '<div class="callout-wording">'


class MergedVersion(NamedTuple):
    """One of the versions that were merged into a text."""

    owner: str
    """Author of the version, as a possessive such as "Bruno's" or "yours".

    It is used in a button's label, as in "Keep Bruno's".
    """
    text: str


def conflict_frame(conflict: ConflictBlock, task_mark: str) -> list[str]:
    """Return the pieces of HTML that go before, between and after the sides of a merge conflict.

    If `task_mark` is not empty, the HTML has placeholders for the buttons that choose a side. `task_mark` is
    a random token by which `add_choice_buttons` finds those placeholders.
    """
    count = len(conflict.wordings)

    def placeholder(choice: object) -> str:
        return f'<p><input value="{task_mark}-keep-{conflict.begin}-{choice}"></p>' if task_mark else ""

    title = f"<p><strong>{'Two' if count == 2 else count} wordings, written at the same time</strong></p>"
    return [
        f"{FRAME_START}{title}{SIDE_START}",
        *(f"{placeholder(index)}</div>{SIDE_START}" for index in range(count - 1)),
        f"{placeholder(count - 1)}</div>{placeholder('all')}</div>\n",
    ]


def render_with_frames(text: str, render: Callable[[str], str], task_mark: str = "") -> str:
    """Render a text with an HTML frame around each merge conflict.

    `render` is called separately for each side of a conflict and for the text between conflicts. So this
    suits only formats in which a line does not depend on the lines around it.
    """
    lines = split_lines(text)
    parts = list[str]()
    next_line = 0

    def render_lines(numbers: Sequence[int]) -> str:
        piece = "".join(lines[index] for index in numbers)
        return render(piece) if piece.strip() else ""

    for conflict in find_conflicts(lines):
        frame_opening_html, *html_after_wordings = conflict_frame(conflict, task_mark)
        parts += [render_lines(range(next_line, conflict.begin)), frame_opening_html]
        parts += [
            (render_lines(wording) or EMPTY_WORDING_HTML) + end
            for wording, end in zip(conflict.wordings, html_after_wordings, strict=True)
        ]
        next_line = conflict.end
    return "".join([*parts, render_lines(range(next_line, len(lines)))]) if parts else render(text)


def render_verbatim(text: str, task_mark: str = "") -> str:
    """Render a text unchanged as a block of code, with a frame around each conflict."""
    return render_with_frames(text, _render_lines, task_mark)


def _render_lines(text: str) -> str:
    if has_rtl_letters(text) and direction_of(text) == RTL:
        # Such a text is prose, and the browser directs each of its lines.
        return f'<pre dir="auto">{html.escape(text)}</pre>'
    return f"<pre><code>{html.escape(text)}</code></pre>"


def prepend_notice(markup: str, notice: str) -> str:
    """Put a notice above a text's HTML, such as a warning that some versions of the text are not shown."""
    return (
        f'<blockquote class="callout"><p>{html.escape(notice)}</p></blockquote>{markup}' if notice else markup
    )


def add_choice_buttons(
    sanitized: Markup, text: str, task_mark: str, item_id: str, versions: Sequence[MergedVersion]
) -> Markup:
    """Replace the placeholders of `conflict_frame` with buttons that each keep a side of a conflict.

    The buttons submit the HTML form whose id is "tasks". `versions` are the versions that were merged into
    the text.
    """
    from markupsafe import Markup  # A daemon starts without it.

    if f"{task_mark}-keep-" not in sanitized:
        return sanitized
    lines = split_lines(text)
    conflicts = {conflict.begin: (name, conflict) for name, conflict in conflicts_by_name(lines).items()}
    keepable = find_keepable(lines, [conflict for _, conflict in conflicts.values()])

    def make_button(placeholder: re.Match[str]) -> str:
        if int(placeholder[1]) not in (keepable if placeholder[2] == "all" else conflicts):
            return ""
        name, conflict = conflicts[int(placeholder[1])]
        wordings = ["".join(lines[index] for index in wording).strip() for wording in conflict.wordings]
        owners = dict(enumerate(_wording_owners(wordings, versions)))
        if placeholder[2] == "all":
            label = "both" if len(wordings) == 2 else "all"
        else:
            label = owners.get(int(placeholder[2])) or "this one"
        button = Markup(
            '<button form="tasks" formaction="/items/{}/merge" name="keep" value="{}">{}</button>'
        )
        return button.format(item_id, f"{name}.{placeholder[2]}", f"Keep {label}")

    return Markup(re.sub(rf'<input value="{task_mark}-keep-(\d+)-(\d+|all)"[^<>]*>', make_button, sanitized))  # noqa: S704


def _wording_owners(wordings: Sequence[str], versions: Sequence[MergedVersion]) -> list[str | None]:
    """Return the author's label, such as "Bruno's", for each wording (side) of a merge conflict.

    `versions` are newest first. Among more than two, the author is found by looking for the wording in each
    version's text. Where that is ambiguous, the label is None or the whole list is empty.
    """
    # A version with marks has taken over other people's wordings.
    if len({version.owner for version in versions}) < len(versions) or any(
        BEGIN_MARKER in version.text for version in versions
    ):
        return []
    if len(versions) == len(wordings) == 2:
        # A merged row is in neither version, but the older one's wording always comes first.
        return [version.owner for version in reversed(versions)]
    candidates = [
        [version.owner for version in versions if wording and wording in version.text] for wording in wordings
    ]
    owners = [names[0] if len(names) == 1 else None for names in candidates]
    unmatched = [version.owner for version in versions if version.owner not in owners]
    # A deletion has no words, and a shortened sentence may stand in both versions.
    if len(versions) == len(wordings) and len(unmatched) == 1 == owners.count(None):
        return [owner or unmatched[0] for owner in owners]
    return owners if len(set(owners)) == len(owners) else []
