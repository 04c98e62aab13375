"""Rendering of Markdown as lines for a terminal: headings, lists, code, quotes and tables.

This module loads the library rich, so commands import the module only where they use it. HTML and other
programs' extensions of Markdown are shown as they were typed.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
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

from pkn_cli.output.inline import DIM_STYLE, formula_rule, inline_text
from pkn_cli.output.references import item_ref
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_use_colour
from pkn_cli.output.wrapping import find_line_starts
from pkn_protocol.text.conflicts import BEGIN_MARKER, find_conflicts, split_lines
from pkn_protocol.text.markdown_limits import MarkdownTooLarge, limits_plugin
from pkn_protocol.text.markdown_tables import wide_tables_plugin

_WIKI_LINK_PATTERN = re.compile(r"\[\[([^\[\]\n]+)\]\]")
_MAX_PROSE_COLUMNS = 96
_MIN_COLUMNS = 24  # for text in lists and quotes; deeper ones are not indented
_MAX_NESTING = 40
_HEADING_STYLES = {"h1": "bold underline", "h2": "bold", "h3": "bold italic"}
_CODE_INDENT = "    "
_MAX_HIGHLIGHT_CHARS = 20_000  # characters that are coloured
_MIN_CELL_WIDTH = 9
_MAX_TABLE_CELLS = 10_000  # short lines below a wide head become wide rows, which take seconds to lay out
_ALIGNMENTS: dict[str, JustifyMethod] = {"text-align:right": "right", "text-align:center": "center"}
_PLAIN_TOKEN_TYPES = frozenset(
    {"paragraph_open", "paragraph_close", "inline", "text", "softbreak", "formula", "code_block"}
)
_TASK_CHECKBOX = re.compile(r"\[([ xX])\] ")


def render_markdown(
    text: str, columns: int, *, title: str = "", targets: Mapping[str, str] | None = None
) -> Iterator[str] | None:
    """Lay out a text in lines of at most `columns`. Only code and long words may be wider.

    A first heading that repeats the `title` is left out. `targets` maps the address of each link to the id of
    the linked item.

    Return None if the text has no Markdown, is nested too deeply, or unfolds too far.
    """
    try:
        tokens = _parse(sanitized(text, lines=True, prose=True))
    except MarkdownTooLarge:
        return None
    if any(token.level >= _MAX_NESTING - 1 for token in tokens) or not (
        tokens and (targets or any(map(_is_markup, tokens)))
    ):
        return None
    if sum(token.type == "td_open" for token in tokens) > _MAX_TABLE_CELLS:
        return None
    _insert_link_refs(tokens, targets or {})
    nodes = SyntaxTreeNode(tokens).children
    if nodes[0].type == "heading" and inline_text(nodes[0], styled=True).plain == title:
        nodes = nodes[1:]
    return _Renderer(columns).render(nodes)


def _parse(text: str) -> list[Token]:
    """Parse a Markdown text into tokens.

    A block with a merge conflict is not parsed, because its conflict markers would be read as headings and
    quotes.
    """
    lines = split_lines(text)
    conflicts = find_conflicts(lines) if BEGIN_MARKER in text else []
    if not conflicts:
        return _parser().parse(text)
    # To find the blocks, parse the first wording of each conflict, with a dummy word for its other lines.
    placeholder_lines = list(lines)
    for conflict in conflicts:
        for index in set(range(conflict.begin, conflict.end)).difference(conflict.wordings[0]):
            placeholder_lines[index] = "x\n"
    env: dict[str, object] = {}
    block_start_lines = {
        token.map[0]
        for token in _parser().parse("".join(placeholder_lines), env)
        if token.map and not token.level
    }
    conflict_lines = {index for conflict in conflicts for index in range(conflict.begin, conflict.end)}
    tokens = list[Token]()
    for begin, end in pairwise(
        sorted({0, len(lines), *(index for index in block_start_lines if index - 1 not in conflict_lines)})
    ):
        part = "".join(lines[begin:end])
        if conflict_lines.isdisjoint(range(begin, end)):
            tokens += _parser().parse(part, env)
        else:
            tokens.append(Token("conflict", "", 0, content=part.strip("\n").expandtabs(4), block=True))
    return tokens


@cache
def _parser() -> MarkdownIt:
    parser = MarkdownIt("commonmark", {"html": False, "maxNesting": _MAX_NESTING})
    parser.enable(["table", "strikethrough"]).inline.ruler.before("escape", "formula", formula_rule)
    return parser.use(wide_tables_plugin).use(limits_plugin)


def _is_markup(token: Token) -> bool:
    """Tell whether a token is Markdown formatting. Plain or merely indented lines do not count."""
    return token.type not in _PLAIN_TOKEN_TYPES or any(
        child.type not in _PLAIN_TOKEN_TYPES for child in token.children or ()
    )


class _Renderer:
    """Renderer of a text's Markdown blocks as lines of styled text."""

    def __init__(self, columns: int) -> None:
        self._use_colour = can_use_colour()
        self._console = Console(width=columns, color_system="standard", force_terminal=True)
        # Tables may be wider than lines that are read.
        self._extra_table_width = max(columns - _MAX_PROSE_COLUMNS, 0)
        self._width = min(columns, _MAX_PROSE_COLUMNS)

    def render(self, nodes: Sequence[SyntaxTreeNode]) -> Iterator[str]:
        """Yield printable lines block by block, so that a pager opens before a long text is done."""
        for number, node in enumerate(nodes):
            if number:
                yield ""
            yield from map(self._to_ansi, self._render_block(node, self._width))

    def _to_ansi(self, line: Text) -> str:
        """Return a line with its styles as ANSI escape sequences. No escape sequence contains a URL."""
        line.rstrip()
        if not self._use_colour:
            return line.plain
        return "".join(
            piece.style.render(piece.text) if isinstance(piece.style, Style) else piece.text
            for piece in line.render(self._console)
        )

    def _render_blocks(self, nodes: Sequence[SyntaxTreeNode], width: int) -> list[Text]:
        """Lay out blocks with blank lines between them, except in tight lists."""
        lines: list[Text] = []
        omit_blank_line = True
        for node in nodes:
            lines += [*([] if omit_blank_line else [Text()]), *self._render_block(node, width)]
            omit_blank_line = node.hidden
        return lines

    def _render_block(self, node: SyntaxTreeNode, width: int) -> list[Text]:
        match node.type:
            case "heading":
                return self._render_heading(node, width)
            case "paragraph":
                return wrap_styled(self._render_inline(node), width)
            case "bullet_list" | "ordered_list":
                return self._render_list(node, width)
            case "blockquote":
                quote_bar = Text("│ ", DIM_STYLE)
                return _prefix_lines(
                    quote_bar, quote_bar, self._render_blocks(node.children, _inner_width(width, 2)), width
                )
            case "fence" | "code_block":
                return self._render_code(node, width)
            case "table":
                return self._render_table(node, width + self._extra_table_width)
            case "hr":
                return [Text("─" * width, DIM_STYLE)]
            case _:
                return wrap_styled(Text(sanitized(node.content, lines=True, prose=True)), width)

    def _render_inline(self, node: SyntaxTreeNode) -> Text:
        return inline_text(node, styled=self._use_colour)

    def _render_heading(self, node: SyntaxTreeNode, width: int) -> list[Text]:
        text = self._render_inline(node)
        if not self._use_colour:
            text = Text.assemble("#" * int(node.tag[1:]), " ", text)
        text.stylize(_HEADING_STYLES.get(node.tag, "italic"))
        return wrap_styled(text, width)

    def _render_list(self, node: SyntaxTreeNode, width: int) -> list[Text]:
        first_number = int(node.attrs.get("start", 1))
        number_width = len(str(first_number + len(node.children) - 1))
        omit_blank_lines = all(inner.hidden for item in node.children for inner in item.children[:1])
        lines: list[Text] = []
        for number, item in enumerate(node.children, first_number):
            mark = f"{number:{number_width}}. " if node.type == "ordered_list" else "• "
            inner = self._render_blocks(item.children, _inner_width(width, len(mark)))
            if inner and (task := _TASK_CHECKBOX.match(inner[0].plain)):
                mark, inner[0] = ("☐ " if task[1] == " " else "☑ "), inner[0][task.end() :]
            if lines and not omit_blank_lines:
                lines.append(Text())
            lines += _prefix_lines(Text(mark, DIM_STYLE), Text(" " * len(mark)), inner or [Text()], width)
        return lines

    def _render_code(self, node: SyntaxTreeNode, width: int) -> list[Text]:
        code = sanitized(node.content, lines=True, prose=True).rstrip("\n").expandtabs(4)
        language = node.info.split(" ")[0] if node.type == "fence" else ""
        text = Text(code)
        if self._use_colour and language and len(code) <= _MAX_HIGHLIGHT_CHARS:
            with suppress(ImportError):  # `pkn doctor` names the library.
                from pkn_cli.output.code import highlight_code

                text = highlight_code(code, sanitized(language))
        # The terminal itself wraps long lines: a command that is copied stays one line.
        return _prefix_lines(
            Text(_CODE_INDENT), Text(_CODE_INDENT), [*text.split("\n", allow_blank=True)], width
        )

    def _render_table(self, node: SyntaxTreeNode, width: int) -> list[Text]:
        from rich.table import Table

        head, *rows = [row.children for part in node.children for row in part.children]
        if width < _MIN_CELL_WIDTH * len(head):
            return self._render_narrow_table(head, rows, width)
        table = Table(box=SIMPLE_HEAD, pad_edge=False, border_style=DIM_STYLE, header_style="bold")
        table.show_edge = False
        for cell in head:
            align = _ALIGNMENTS.get(str(cell.attrs.get("style")), "left")
            table.add_column(self._render_inline(cell), justify=align, overflow="fold")
        for row in rows:
            table.add_row(*map(self._render_inline, row))
        lines = self._console.render_lines(table, self._console.options.update_width(width), pad=False)
        return [Text.assemble(*((piece.text, piece.style or "") for piece in line)) for line in lines]

    def _render_narrow_table(
        self, head: Sequence[SyntaxTreeNode], rows: Sequence[Sequence[SyntaxTreeNode]], width: int
    ) -> list[Text]:
        """Lay out a table that is too wide for the terminal: each row as a list of names and values."""
        lines: list[Text] = []
        for row in rows:
            lines += [Text()] if lines else []
            for name, cell in zip(head, row, strict=False):
                label = self._render_inline(name)
                label.stylize("bold")
                lines += wrap_styled(Text.assemble(label, "  ", self._render_inline(cell)), width)
        return lines


def wrap_styled(text: Text, width: int) -> list[Text]:
    """Wrap text to at most `width` columns; a longer word gets a line of its own."""
    return [
        part
        for line in text.split("\n", allow_blank=True)
        for part in line.divide(find_line_starts(line.plain, width)[1:])
    ]


def _inner_width(width: int, indent: int) -> int:
    """Return the width that is left for a block after indenting it by `indent`.

    If that would be too narrow, return the full `width`, and the block is not indented.
    """
    return width - indent if width - indent >= _MIN_COLUMNS else width


def _prefix_lines(first_prefix: Text, other_prefix: Text, lines: Sequence[Text], width: int) -> list[Text]:
    """Put `first_prefix` before the first line, and `other_prefix` before the rest if there is room."""
    if _inner_width(width, len(first_prefix)) == width:
        other_prefix = Text()
    return [
        Text.assemble(other_prefix if number else first_prefix, line) for number, line in enumerate(lines)
    ]


def _insert_link_refs(tokens: Sequence[Token], targets: Mapping[str, str]) -> None:
    """Make the links in the tokens show the short references of the items that they point to.

    In a Markdown link, the reference replaces the path. In a wiki link, the reference is appended.
    """
    refs = {unquote(href).replace("\\|", "|"): item_ref(item) for href, item in targets.items()}

    def with_ref(link: re.Match[str]) -> str:
        ref = refs.get(unquote(f"[[{link[1].strip()}]]"))
        return link[0] if ref is None else f"{link[0]} ({ref})"

    for token in (child for block in tokens for child in block.children or ()):
        if token.type == "text":
            token.content = _WIKI_LINK_PATTERN.sub(with_ref, token.content)
        for name in {"href", "src"} & token.attrs.keys():
            token.attrs[name] = refs.get(unquote(str(token.attrs[name])), token.attrs[name])
