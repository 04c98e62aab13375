"""Tabs and `<figure markdown>` of site generators. CommonMark does not read the Markdown in them."""

from __future__ import annotations

import html
import re

from markdown_it.rules_block import StateBlock

_TAB = re.compile(r'===[!+]{0,2} +"(.*)"')
_ELEMENT = re.compile(r"""<[a-z]+(?=[^<>]*\smarkdown(?:[\s>]|=["']?(?:1|block|span)))[^<>]*>""")


def container(state: StateBlock, line: int, end: int, silent: bool) -> bool:
    """Read the first line of a container, and what is indented below it."""
    text = state.src[state.bMarks[line] + state.tShift[line] : state.eMarks[line]].rstrip()
    tab = _TAB.fullmatch(text)
    if state.is_code_block(line) or not (tab or _ELEMENT.fullmatch(text)):
        return False
    if silent:
        return True
    opening = state.push("html_block", "", 0)
    opening.content = f"<p><strong>{html.escape(tab[1])}</strong></p>" if tab else text
    state.line = line + 1
    first, indent = state.skipEmptyLines(state.line), state.blkIndent
    if first < end and state.sCount[first] > state.sCount[line]:
        state.blkIndent = min(state.sCount[first], state.sCount[line] + 4)
        state.level += 1
        state.md.block.tokenize(state, first, end)
        state.level -= 1
        state.blkIndent = indent
    return True
