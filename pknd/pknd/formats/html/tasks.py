"""Tasks of a Markdown text: buttons for them, and the text after a tick.

A task is named by its line's words and its place among equal lines. So a tick finds it after other edits.
"""

from __future__ import annotations

import re
from collections import defaultdict
from hashlib import blake2b

from markupsafe import Markup

from pkn_protocol.values import value_class
from pknd.formats.capture.syntax.comments import comment_spans, without_comments
from pknd.formats.capture.syntax.marks import plain_inline

_MARKDOWN = "text/markdown"
_LINE = re.compile(r"([^\r\n]*)(?:\r\n?|\n|$)")
_TASK = re.compile(r"[\s>:*+.)\d-]+\[([ xX])\](.*)")
_LABEL_CHARS = 200
_BUTTON = Markup(
    '<button class="task" id="task-{0}" form="tasks" name="{1}" value="{0}" role="checkbox"'
    ' aria-checked="{2}" aria-label="{3}"></button>'
)


@value_class
class _TaskLine:
    """A line that looks like a task. `at` is the place of the letter in its box."""

    line: int
    at: int
    words: str


def with_buttons(clean: Markup, text: str, mark: str) -> Markup:
    """Turn the checkboxes that were rendered with `tasks=mark` into buttons of the form "tasks"."""
    if mark not in clean:
        return clean
    by_line = {task.line: (name, task) for name, task in _tasks(text).items()}

    def button(box: re.Match[str]) -> str:
        if int(box[1]) not in by_line:
            return box[0]
        name, task = by_line[int(box[1])]
        wish, state = ("done", "false") if text[task.at] == " " else ("open", "true")
        return _BUTTON.format(name, wish, state, plain_inline(task.words[:_LABEL_CHARS]) or "Done")

    return Markup(re.sub(rf'<input value="{mark}-(\d+)"[^<>]*>', button, clean))  # noqa: S704 - both are clean


def ticked(text: str, name: str, *, done: bool) -> str | None:
    """Tick a task or open it again, in a text with its hidden comments. None: the task is gone."""
    if (task := _tasks(without_comments(text, _MARKDOWN)).get(name)) is None:
        return None
    at = task.at
    for begin, end in comment_spans(text, _MARKDOWN):
        if begin <= at:
            at += end - begin
    return text if (text[at] != " ") == done else f"{text[:at]}{'x' if done else ' '}{text[at + 1 :]}"


def _tasks(text: str) -> dict[str, _TaskLine]:
    alike = defaultdict(list)
    for number, line in enumerate(_LINE.finditer(text)):
        if found := _TASK.match(line[1]):
            words = found[2].strip()
            digest = blake2b(words.encode(errors="replace"), digest_size=6).hexdigest()
            alike[digest].append(_TaskLine(number, line.start() + found.start(1), words))
    return {
        f"{digest}-{place}-{len(tasks)}": task
        for digest, tasks in alike.items()
        for place, task in enumerate(tasks)
    }
