"""Callouts as GitHub, Obsidian, MkDocs, Docusaurus, VitePress, MyST, GitBook, Wiki.js and HedgeDoc
write them."""

from __future__ import annotations

import re

from markdown_it import MarkdownIt
from markdown_it.rules_block import StateBlock
from markdown_it.rules_core import StateCore
from markdown_it.token import Token
from mdit_py_plugins.admon import admon_plugin

from pknd.formats.capture.syntax.blocks import FENCE
from pknd.formats.capture.syntax.extensions import COLONS, DIAGRAM, TONES

_QUOTED = re.compile(r"\[!([\w-]+)(?:\|[^\]\n]*)?\]([+-]?)(.*)\n?")
_HINT = re.compile(r"""\{% *hint(?: +style=["'](\w+)["'])?[^%]*%\}(.*)""")
_HINT_END = re.compile(r"\{% *endhint *%\}$")
_CLASS = re.compile(r"(?:^|\s)\{:? ?\.(?:is-(info|success|warning|danger)|(note|tip|warning|important)) ?\}$")
_FENCE = re.compile(FENCE)
_FOLDS = {"???": "-", "???+": "+"}


def callouts_plugin(markdown: MarkdownIt) -> None:
    markdown.use(admon_plugin)
    markdown.block.ruler.before("fence", "callout", _fenced, {"alt": ["paragraph", "blockquote", "list"]})
    markdown.block.ruler.before("fence", "diagram", _diagram, {"alt": ["paragraph", "blockquote", "list"]})
    markdown.core.ruler.before("inline", "callouts", _callouts)


def _diagram(state: StateBlock, line: int, end: int, silent: bool) -> bool:
    """Read a diagram between `::: mermaid` and `:::`, as Azure DevOps writes it."""
    if state.is_code_block(line) or not DIAGRAM.fullmatch(_line(state, line)):
        return False
    if (last := _last_line(state, line, end, is_hint=False)) is None:
        return False
    if not silent:
        fence = state.push("fence", "code", 0)
        fence.info, fence.content = "mermaid", state.getLines(line + 1, last, state.sCount[line], True)
        fence.map, state.line = [line, last + 1], last + 1
    return True


def _fenced(state: StateBlock, line: int, end: int, silent: bool) -> bool:
    """Read a callout between `:::tip` and `:::`, or between `{% hint %}` and `{% endhint %}`."""
    text = _line(state, line)
    if hint := _HINT.fullmatch(text):
        kind, title = hint[1] or "info", ""
    elif (colons := COLONS.fullmatch(text)) and colons[1].lower() in TONES:
        kind, title = colons[1], colons[2] or colons[3] or ""
    else:
        return False
    if state.is_code_block(line) or (last := _last_line(state, line, end, is_hint=bool(hint))) is None:
        return False
    if silent:
        return True
    opening = state.push("admonition_open", "", 1)
    opening.meta, opening.content = {"tag": kind}, title
    opening.markup = "???" if kind in ("details", "spoiler") else ""
    if hint:
        _beside_tag(state, hint[2])
    line_max, state.lineMax = state.lineMax, last
    state.md.block.tokenize(state, line + 1, last)
    if hint and last > line:
        _beside_tag(state, _line(state, last))
    state.push("admonition_close", "", -1)
    state.lineMax, state.line = line_max, last + 1
    return True


def _beside_tag(state: StateBlock, text: str) -> None:
    """Keep the words that share a line with a tag of GitBook."""
    if words := _HINT_END.sub("", text).strip():
        state.tokens += _block("p", words)


def _last_line(state: StateBlock, first: int, end: int, *, is_hint: bool) -> int | None:
    """Find the line that closes a callout, past code and other callouts within it."""
    depth, fence = 0, ""
    for line in range(first, end):
        text = _line(state, line)
        if text and state.sCount[line] < min(state.blkIndent, state.sCount[first]):
            break
        if fence:
            fence = "" if text.startswith(fence) and not text.strip(fence[0]) else fence
        elif code := _FENCE.match(text):
            fence = code[0]
        elif is_hint:
            depth += bool(_HINT.match(text)) - bool(_HINT_END.search(text))
        elif text.startswith(":::"):
            depth += 1 if text.strip(":") else -1
        if depth == 0:
            return line
    return None


def _line(state: StateBlock, line: int) -> str:
    return state.src[state.bMarks[line] + state.tShift[line] : state.eMarks[line]].rstrip()


def _callouts(state: StateCore) -> None:
    """Give the callouts of all dialects the same elements."""
    tokens, at = state.tokens, 0
    opened: list[Token] = []
    while at < len(tokens):
        token = tokens[at]
        at += 1
        if token.type == "admonition_open":
            opened.append(token)
            old_title = 3 if tokens[at].type == "admonition_title_open" else 0
            fold = _FOLDS.get(token.markup, "")
            tokens[at : at + old_title] = _open(token, token.meta["tag"], token.content.strip('"'), fold)
        elif token.type == "blockquote_open":
            opened.append(token)
            if tokens[at].type == "paragraph_open" and (found := _QUOTED.match(tokens[at + 1].content)):
                rest = tokens[at + 1].content = tokens[at + 1].content[found.end() :]
                tokens[at : at + (0 if rest else 3)] = _open(token, found[1], found[3].strip(), found[2])
        elif token.type in ("admonition_close", "blockquote_close"):
            first = opened.pop()
            token.tag = first.tag
            last = next(tokens[to] for to in range(at - 1, -1, -1) if tokens[to].nesting >= 0)
            # Wiki.js and Jekyll end a quotation with its class.
            if not first.attrs and last.type == "inline" and (found := _CLASS.search(last.content[-40:])):
                last.content = last.content.removesuffix(found[0])
                first.meta["title"] = _open(first, found[1] or found[2], "", "")
    state.tokens = [one for token in tokens for one in (token, *token.meta.pop("title", ()))]


def _open(token: Token, kind: str, title: str, fold: str) -> list[Token]:
    """Make a token open a callout, and return its title. With `fold` "-" it begins closed, with "+" open."""
    tone, name = TONES.get(kind.lower(), "note"), kind.replace("-", " ").capitalize()
    token.tag = "details" if fold else "blockquote"
    token.attrs = {"class": f"callout callout-{tone}", **({"open": ""} if fold == "+" else {})}
    # Colour alone would not tell every reader that this is a warning.
    label = f"<small>{name}</small> " if title and tone != "note" and name not in title.title() else ""
    return _block("summary" if fold else "p", f"{label}<strong>{title or name}</strong>")


def _block(tag: str, words: str) -> list[Token]:
    text = Token("inline", "", 0, content=words, children=[])
    return [Token("callout_open", tag, 1, block=True), text, Token("callout_close", tag, -1, block=True)]
