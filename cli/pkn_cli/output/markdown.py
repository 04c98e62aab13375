"""Markdown as lines for a terminal: headings, lists, code, quotes and tables.

It loads rich, so commands import it where they use it. HTML, and what other programs add to Markdown, stay as
they were typed.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from itertools import pairwise
from urllib.parse import unquote

from markdown_it import MarkdownIt
from markdown_it.token import Token
from markdown_it.tree import SyntaxTreeNode
from rich.box import SIMPLE_HEAD
from rich.console import Console, JustifyMethod
from rich.style import Style
from rich.text import Text

from pkn_cli.output.foreign import sanitized
from pkn_cli.output.inline import QUIET, formula, inline_text
from pkn_cli.output.references import item_ref
from pkn_cli.output.terminal import coloured
from pkn_cli.output.wrapping import line_starts
from pkn_protocol.text.conflicts import BEGIN_MARKER, find_conflicts, split_lines

_WIKI = re.compile(r"\[\[([^\[\]\n]+)\]\]")
_READING_COLUMNS = 96
_MIN_COLUMNS = 24  # for text in lists and quotes; deeper ones are not indented
_MAX_NESTING = 40
_HEADINGS = {"h1": "bold underline", "h2": "bold", "h3": "bold italic"}
_CODE = "    "
_MAX_HIGHLIGHT_CHARS = 20_000  # characters that are coloured
_MIN_CELL_WIDTH = 9
_MAX_CELLS = 10_000  # short lines below a wide head become wide rows, which take seconds to lay out
_ALIGNED: dict[str, JustifyMethod] = {"text-align:right": "right", "text-align:center": "center"}
_PLAIN = frozenset(
    {"paragraph_open", "paragraph_close", "inline", "text", "softbreak", "formula", "code_block"}
)
_TASK = re.compile(r"\[([ xX])\] ")


def rendered(
    text: str, columns: int, *, title: str = "", targets: Mapping[str, str] | None = None
) -> Iterator[str] | None:
    """Lay out a text in lines of at most `columns`; only code and long words may be wider.

    A first heading that repeats the `title` is left out. `targets` has the id of each link's item.

    Returns None for a text without Markdown, and for one that is nested too deep or has too many cells.
    """
    tokens = _parse(sanitized(text, lines=True, prose=True))
    if any(token.level >= _MAX_NESTING - 1 for token in tokens) or not (
        tokens and (targets or any(map(_is_markup, tokens)))
    ):
        return None
    if sum(token.type == "td_open" for token in tokens) > _MAX_CELLS:
        return None
    _name_targets(tokens, targets or {})
    nodes = SyntaxTreeNode(tokens).children
    if nodes[0].type == "heading" and inline_text(nodes[0], styled=True).plain == title:
        nodes = nodes[1:]
    return _Page(columns).lines(nodes)


def _parse(text: str) -> list[Token]:
    """Parse a text. A block with a conflict stays as typed, or its marks would be headings and quotations."""
    lines = split_lines(text)
    places = find_conflicts(lines) if BEGIN_MARKER in text else []
    if not places:
        return _parser().parse(text)
    # The blocks are found with the first wording in each place, and with a word for each other line.
    sample = list(lines)
    for place in places:
        for at in set(range(place.begin, place.end)).difference(place.wordings[0]):
            sample[at] = "x\n"
    env: dict[str, object] = {}
    starts = {one.map[0] for one in _parser().parse("".join(sample), env) if one.map and not one.level}
    disputed = {at for place in places for at in range(place.begin, place.end)}
    tokens = list[Token]()
    for begin, end in pairwise(sorted({0, len(lines), *(at for at in starts if at - 1 not in disputed)})):
        part = "".join(lines[begin:end])
        if disputed.isdisjoint(range(begin, end)):
            tokens += _parser().parse(part, env)
        else:
            tokens.append(Token("conflict", "", 0, content=part.strip("\n").expandtabs(4), block=True))
    return tokens


@cache
def _parser() -> MarkdownIt:
    parser = MarkdownIt("commonmark", {"html": False, "maxNesting": _MAX_NESTING})
    parser.enable(["table", "strikethrough"]).inline.ruler.before("escape", "formula", formula)
    return parser


def _is_markup(token: Token) -> bool:
    """Tell whether a token stands for more than plain lines, which may be indented."""
    return token.type not in _PLAIN or any(child.type not in _PLAIN for child in token.children or ())


class _Page:
    """Blocks of one text, each as lines of styled text."""

    def __init__(self, columns: int) -> None:
        self._styled = coloured()
        self._console = Console(width=columns, color_system="standard", force_terminal=True)
        # Tables may be wider than lines that are read.
        self._spare = max(columns - _READING_COLUMNS, 0)
        self._width = min(columns, _READING_COLUMNS)

    def lines(self, nodes: Sequence[SyntaxTreeNode]) -> Iterator[str]:
        """Yield printable lines block by block, so that a pager opens before a long text is done."""
        for number, node in enumerate(nodes):
            if number:
                yield ""
            yield from map(self._printable, self._block(node, self._width))

    def _printable(self, line: Text) -> str:
        """Write a line with its styles as escape sequences. None of them holds an address."""
        line.rstrip()
        if not self._styled:
            return line.plain
        return "".join(
            piece.style.render(piece.text) if isinstance(piece.style, Style) else piece.text
            for piece in line.render(self._console)
        )

    def _blocks(self, nodes: Sequence[SyntaxTreeNode], width: int) -> list[Text]:
        """Lay out blocks with blank lines between them, except in tight lists."""
        lines: list[Text] = []
        tight = True
        for node in nodes:
            lines += [*([] if tight else [Text()]), *self._block(node, width)]
            tight = node.hidden
        return lines

    def _block(self, node: SyntaxTreeNode, width: int) -> list[Text]:
        match node.type:
            case "heading":
                return self._heading(node, width)
            case "paragraph":
                return wrapped(self._inline(node), width)
            case "bullet_list" | "ordered_list":
                return self._list(node, width)
            case "blockquote":
                bar = Text("│ ", QUIET)
                return _beside(bar, bar, self._blocks(node.children, _within(width, 2)), width)
            case "fence" | "code_block":
                return self._code(node, width)
            case "table":
                return self._table(node, width + self._spare)
            case "hr":
                return [Text("─" * width, QUIET)]
            case _:
                return wrapped(Text(sanitized(node.content, lines=True, prose=True)), width)

    def _inline(self, node: SyntaxTreeNode) -> Text:
        return inline_text(node, styled=self._styled)

    def _heading(self, node: SyntaxTreeNode, width: int) -> list[Text]:
        text = self._inline(node)
        if not self._styled:
            text = Text.assemble("#" * int(node.tag[1:]), " ", text)
        text.stylize(_HEADINGS.get(node.tag, "italic"))
        return wrapped(text, width)

    def _list(self, node: SyntaxTreeNode, width: int) -> list[Text]:
        first = int(node.attrs.get("start", 1))
        last = len(str(first + len(node.children) - 1))
        tight = all(inner.hidden for item in node.children for inner in item.children[:1])
        lines: list[Text] = []
        for number, item in enumerate(node.children, first):
            mark = f"{number:{last}}. " if node.type == "ordered_list" else "• "
            inner = self._blocks(item.children, _within(width, len(mark)))
            if inner and (task := _TASK.match(inner[0].plain)):
                mark, inner[0] = ("☐ " if task[1] == " " else "☑ "), inner[0][task.end() :]
            if lines and not tight:
                lines.append(Text())
            lines += _beside(Text(mark, QUIET), Text(" " * len(mark)), inner or [Text()], width)
        return lines

    def _code(self, node: SyntaxTreeNode, width: int) -> list[Text]:
        code = sanitized(node.content, lines=True, prose=True).rstrip("\n").expandtabs(4)
        language = node.info.split(" ")[0] if node.type == "fence" else ""
        text = Text(code)
        if self._styled and language and len(code) <= _MAX_HIGHLIGHT_CHARS:
            from pkn_cli.output.code import highlighted

            text = highlighted(code, sanitized(language))
        # The terminal itself wraps long lines: a command that is copied stays one line.
        return _beside(Text(_CODE), Text(_CODE), [*text.split("\n", allow_blank=True)], width)

    def _table(self, node: SyntaxTreeNode, width: int) -> list[Text]:
        from rich.table import Table

        head, *rows = [row.children for part in node.children for row in part.children]
        if width < _MIN_CELL_WIDTH * len(head):
            return self._cards(head, rows, width)
        table = Table(box=SIMPLE_HEAD, pad_edge=False, border_style=QUIET, header_style="bold")
        table.show_edge = False
        for cell in head:
            align = _ALIGNED.get(str(cell.attrs.get("style")), "left")
            table.add_column(self._inline(cell), justify=align, overflow="fold")
        for row in rows:
            table.add_row(*map(self._inline, row))
        lines = self._console.render_lines(table, self._console.options.update_width(width), pad=False)
        return [Text.assemble(*((piece.text, piece.style or "") for piece in line)) for line in lines]

    def _cards(
        self, head: Sequence[SyntaxTreeNode], rows: Sequence[Sequence[SyntaxTreeNode]], width: int
    ) -> list[Text]:
        """Lay out a table that is too wide for the terminal: each row as a list of names and values."""
        lines: list[Text] = []
        for row in rows:
            lines += [Text()] if lines else []
            for name, cell in zip(head, row, strict=False):
                called = self._inline(name)
                called.stylize("bold")
                lines += wrapped(Text.assemble(called, "  ", self._inline(cell)), width)
        return lines


def wrapped(text: Text, width: int) -> list[Text]:
    """Wrap text to at most `width` columns; a longer word gets a line of its own."""
    return [
        part
        for line in text.split("\n", allow_blank=True)
        for part in line.divide(line_starts(line.plain, width)[1:])
    ]


def _within(width: int, indent: int) -> int:
    """Return the width of an indented block. Where it would be too narrow, the block is not indented."""
    return width - indent if width - indent >= _MIN_COLUMNS else width


def _beside(first: Text, others: Text, lines: Sequence[Text], width: int) -> list[Text]:
    """Put `first` before the first line and `others` before the rest, unless `_within` found no room."""
    if _within(width, len(first)) == width:
        others = Text()
    return [Text.assemble(others if number else first, line) for number, line in enumerate(lines)]


def _name_targets(tokens: Sequence[Token], targets: Mapping[str, str]) -> None:
    """Put the reference of its item in place of each path, and behind each wiki link."""
    refs = {unquote(href).replace("\\|", "|"): item_ref(item) for href, item in targets.items()}

    def with_ref(link: re.Match[str]) -> str:
        ref = refs.get(unquote(f"[[{link[1].strip()}]]"))
        return link[0] if ref is None else f"{link[0]} ({ref})"

    for token in (child for block in tokens for child in block.children or ()):
        if token.type == "text":
            token.content = _WIKI.sub(with_ref, token.content)
        for name in {"href", "src"} & token.attrs.keys():
            token.attrs[name] = refs.get(unquote(str(token.attrs[name])), token.attrs[name])
