"""A plugin for markdown-it that shows the cells which a table's row has beyond its head.

The library drops them, although every reader gets them with the text.
"""

from markdown_it import MarkdownIt
from markdown_it.rules_block import StateBlock, table
from markdown_it.rules_block.table import escapedSplit, getLine
from markdown_it.token import Token


def wide_tables_plugin(parser: MarkdownIt) -> None:
    parser.block.ruler.at("table", _parse_table, {"alt": ["paragraph", "reference"]})


def _parse_table(state: StateBlock, start: int, end: int, silent: bool) -> bool:
    first = len(state.tokens)
    is_table = table(state, start, end, silent)
    if not is_table or silent:
        return is_table
    tokens = state.tokens[first:]
    head_width = sum(token.type == "th_open" for token in tokens)
    lines = [start, *range(start + 2, state.line)]
    surplus = [_split_cells(getLine(state, line))[head_width:] for line in lines]
    if any(surplus):
        # Only the head is filled up, since one long row must not multiply the cells of all others.
        surplus[0] = [""] * max(map(len, surplus))
        rows = zip(lines, surplus, strict=True)
        del state.tokens[first:]
        for token in tokens:
            if token.type == "tr_close":
                line, texts = next(rows)
                _add_cells(state, "th" if line == start else "td", texts, line, token.level + 1)
            state.tokens.append(token)
    return True


def _split_cells(line: str) -> list[str]:
    return [cell.strip() for cell in escapedSplit(line.strip().removeprefix("|").rstrip("| \t"))]


def _add_cells(state: StateBlock, tag: str, texts: list[str], line: int, level: int) -> None:
    for text in texts:
        state.tokens += [
            Token(f"{tag}_open", tag, 1, level=level, block=True),
            Token(
                "inline", "", 0, map=[line, line + 1], level=level + 1, children=[], content=text, block=True
            ),
            Token(f"{tag}_close", tag, -1, level=level, block=True),
        ]
